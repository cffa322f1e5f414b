#include "dataplane/gateway/sign_in/discovery.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/common/refusals.hpp"
#include "dataplane/gateway/common/request.hpp"
#include "sluice/base/names.hpp"

namespace sluice::gateway {
namespace {

constexpr std::string_view kResourcePath = "/.well-known/oauth-protected-resource";

std::vector<std::string> metadata_urls(std::string_view issuer) {
  issuer = without_last_slash(issuer);
  const std::string_view path = parts_of_url(issuer).second;
  const std::string_view origin = issuer.substr(0, issuer.size() - path.size());
  std::vector urls{fmt::format("{}/.well-known/oauth-authorization-server{}", origin, path),
                   fmt::format("{}/.well-known/openid-configuration{}", origin, path)};
  if (!path.empty()) urls.push_back(fmt::format("{}/.well-known/openid-configuration", issuer));
  return urls;
}

// The error says what the metadata has instead.
Result<std::string> keys_url_in(const JsonObject& metadata, const std::string& issuer) {
  const auto wrong = [](std::string text) {
    return fail(ErrorCode::kInvalidArgument, std::move(text));
  };
  if (const std::string named = metadata["issuer"].text().value_or(""); named != issuer)
    return wrong(fmt::format("names the issuer {}, not '{}'", cited_text(named), issuer));
  std::string url = metadata["jwks_uri"].text().value_or("");
  const auto is_plain = [](char c) { return c > ' ' && c <= '~' && c != '\\'; };
  const bool may_be_clear = config::is_loopback_url(issuer) && config::is_loopback_url(url);
  if ((url.starts_with("https://") || (url.starts_with("http://") && may_be_clear)) &&
      std::ranges::all_of(url, is_plain)) {
    return url;
  }
  return wrong(fmt::format("has the jwks_uri {}, which is not an https URL", cited_text(url)));
}

Result<std::string> find_keys_url(const std::string& issuer, const Download& download) {
  std::string problems;
  for (const std::string& url : metadata_urls(issuer)) {
    auto body = download(url);
    problems += problems.empty() ? "" : "; ";
    if (!body) {
      problems += body.error().message();
    } else if (const auto metadata = JsonObject::parse(*body); !metadata) {
      problems += fmt::format("{}: {}", url, metadata.error().message());
    } else if (auto found = keys_url_in(*metadata, issuer)) {
      return found;
    } else {
      problems += fmt::format("{} {}", url, found.error().message());
    }
  }
  return fail(ErrorCode::kUnavailable, std::move(problems));
}

bool is_mcp_endpoint(std::string_view path) {
  constexpr std::string_view kServers = "/mcp/";
  path = without_last_slash(path);
  return path == "/mcp" ||
         (path.starts_with(kServers) && check_capability_name(path.substr(kServers.size())));
}

// Returns what follows gateway.url in the resource's identifier. An MCP endpoint is named exactly
// as the client has written it (RFC 9728, 3.3), unless its query does not fit into a header.
std::string resource_suffix(std::string_view path, std::string_view query) {
  constexpr std::size_t kMaxQueryBytes = 2048;
  if (!is_mcp_endpoint(path)) return {};
  const auto is_plain = [](char c) { return c > ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (query.empty() || query.size() > kMaxQueryBytes || !std::ranges::all_of(query, is_plain))
    return std::string(path);
  return fmt::format("{}?{}", path, query);
}

}  // namespace

Result<FetchedKeys> fetch_keys(const KeyRequest& request, const Download& download) {
  auto url = request.keys_url.empty() ? find_keys_url(request.issuer, download) : request.keys_url;
  if (!url) return std::unexpected(url.error());
  const auto body = download(*url);
  if (!body) return std::unexpected(body.error());
  auto set = KeySet::parse(*body);
  if (!set) return fail(set.error(), *url);
  return FetchedKeys{*std::move(url), *std::move(set)};
}

std::optional<std::string> resource_metadata(const config::Gateway& settings,
                                             const HttpRequest& request) {
  std::string_view path = request.path;
  if (settings.sign_in.issuer.empty() || !path.starts_with(kResourcePath)) return std::nullopt;
  path.remove_prefix(kResourcePath.size());
  // By the RFC, the path of gateway.url follows the well-known part.
  const std::string_view prefix = parts_of_url(settings.url).second;
  if (without_last_slash(path) == prefix ||
      (path.starts_with(prefix) && is_mcp_endpoint(path.substr(prefix.size()))))
    path.remove_prefix(prefix.size());
  if (!without_last_slash(path).empty() && !is_mcp_endpoint(path)) return std::nullopt;
  auto json = JsonWriter::object();
  json.member("resource", settings.url + resource_suffix(path, request.query))
      .raw("authorization_servers", json_array({json_text(settings.sign_in.issuer)}));
  if (!settings.sign_in.scopes.empty()) json.list("scopes_supported", settings.sign_in.scopes);
  return json.raw("bearer_methods_supported", R"(["header"])").take();
}

std::string resource_metadata_url(const config::Gateway& settings, const HttpRequest& request) {
  return fmt::format("{}{}{}", settings.url, kResourcePath,
                     resource_suffix(request.path, request.query));
}

}  // namespace sluice::gateway
