#include "controlplane/cli/console/site.hpp"

#include <fmt/format.h>
#include <openssl/crypto.h>

#include <algorithm>

#include "config/os/read_file.hpp"
#include "controlplane/cli/shell/guide/vocabulary.hpp"
#include "sluice/base/parse_number.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::cli::web {
namespace {

constexpr std::string_view kApi = "/api/";
constexpr std::size_t kMostFileBytes = 4 << 20;
constexpr const char* kJson = "application/json";
constexpr const char* kScript = "text/javascript; charset=utf-8";
constexpr const char* kChartLibrary = "/usr/share/javascript/chart.js/chart.min.js";

// With trusted types, the browser itself refuses to turn any text into markup.
constexpr const char* kPolicy =
    "default-src 'self'; object-src 'none'; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

Response refuse(int status, std::string_view why) {
  return {status, "text/plain; charset=utf-8", fmt::format("{}\n", why), {}};
}

bool has_only(std::string_view text, std::string_view besides_letters_and_digits) {
  return !text.empty() && std::ranges::all_of(text, [&](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ||
           besides_letters_and_digits.contains(c);
  });
}

std::string_view without_port(std::string_view host) {
  return host.ends_with(']') ? host : host.substr(0, host.rfind(':'));
}

// Null: no page has such a file.
const char* type_of_file(std::string_view name) {
  const std::size_t dot = std::min(name.find('.'), name.size());
  if (!has_only(name.substr(0, dot), "-")) return nullptr;
  const std::string_view ending = name.substr(dot);
  if (ending == ".html") return "text/html; charset=utf-8";
  if (ending == ".css") return "text/css; charset=utf-8";
  if (ending == ".svg") return "image/svg+xml";
  return ending == ".js" ? kScript : nullptr;
}

}  // namespace

Result<std::string> origin_of(std::string_view url) {
  const std::string lower = lower_case(url);
  const bool secure = lower.starts_with("https://");
  const std::string_view scheme = secure ? "https://" : "http://";
  std::string_view host = std::string_view(lower).substr(std::min(scheme.size(), lower.size()));
  host = host.substr(0, host.find('/'));
  const std::string_view usual_port = secure ? ":443" : ":80";
  if (host.ends_with(usual_port)) host.remove_suffix(usual_port.size());
  if (!lower.starts_with(scheme) || !has_only(host, "-_.:[]") || lower.contains('#')) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("--url: '{}' is not an address such as https://sluice.example.com or "
                            "http://localhost:8000",
                            url));
  }
  return fmt::format("{}{}", scheme, host);
}

bool Site::has_secret(const Request& request) const {
  const auto equal = [](const std::string& given, const std::string& wanted) {
    return given.size() == wanted.size() &&
           ::CRYPTO_memcmp(given.data(), wanted.data(), wanted.size()) == 0;
  };
  return equal(request.secret, options_.secret) ||
         equal(request.authorization, "Bearer " + options_.secret);
}

Response Site::file(std::string_view name) const {
  if (name == "chart-library.js") {  // without it, the pages say which package is missing
    return {200, kScript, config::read_bytes(kChartLibrary, kMostFileBytes).value_or(""), {}};
  }
  if (name == "old-phrases.js") {
    JsonWriter json(false);
    json.begin_array();
    for (const auto& [old, current, context] : old_phrases())
      json.begin_array().value(old).value(current).value(context).end_array();
    return {200, kScript, "export default " + json.end_array().take(), {}};
  }
  if (const char* const type = type_of_file(name)) {
    auto text = config::read_bytes(fmt::format("{}/{}", options_.pages, name), kMostFileBytes);
    if (text) return {200, type, std::move(*text), {}};
  }
  return refuse(404, "the console has no such page");
}

Response Site::rates(const Pairs& query) const {
  constexpr std::chrono::milliseconds kNearlyASecond{800};
  std::uint64_t after_ms = 0;
  for (const auto& [name, value] : query) {
    const auto number = parse_number<std::uint64_t>(value.empty() ? "0" : value);
    if (name != "after" || !number)
      return refuse(400, "this query accepts only the option 'after', which must be a number");
    after_ms = *number;
  }
  sampler_.sample_after(kNearlyASecond);
  JsonWriter json(false);
  json.begin_object().member("command", queries_.command_line({"stats", "--watch"}));
  json.key("answer").begin_object();
  sampler_.write(json, after_ms);
  return {200, kJson, json.end_object().end_object().take(), {}};
}

Response Site::route(const Request& request, std::uint16_t port) const {
  std::vector<std::string> origins = options_.origins;
  for (const char* const name : {"127.0.0.1", "localhost"})
    origins.push_back(origin_of(fmt::format("http://{}:{}", name, port)).value_or(""));
  const std::string host = lower_case(request.host);
  const auto has_host = [&](const std::string& origin) { return origin.ends_with("://" + host); };
  // Proxies often leave the port out, or add the usual one.
  const auto has_name = [&](const std::string& origin) {
    const std::string_view own =
        without_port(std::string_view(origin).substr(origin.find('/') + 2));
    return own == host ||
           (own == without_port(host) && (host.ends_with(":80") || host.ends_with(":443")));
  };
  if (std::ranges::none_of(origins, has_host) && std::ranges::none_of(options_.origins, has_name)) {
    return refuse(
        403,
        fmt::format("the HTTP header Host says '{}', which is not an address of the console; "
                    "behind a proxy or tunnel, start the console with --url set to that address",
                    without_controls(host.substr(0, 256))));
  }
  if (request.origin && std::ranges::find(origins, *request.origin) == origins.end())
    return refuse(403, "the console rejects cross-origin requests");
  if (request.method != "GET" && request.method != "HEAD") {
    Response response = refuse(405, "the console is read-only");
    response.headers.emplace_back("Allow", "GET, HEAD");
    return response;
  }
  const std::string_view path = request.path;
  if (!path.starts_with(kApi))
    return file(path.size() <= 1 ? std::string_view("index.html") : path.substr(1));
  if (!has_secret(request)) {
    Response response = refuse(401, "the secret is missing or wrong; open the console's link");
    response.headers.emplace_back("WWW-Authenticate", "Bearer");
    return response;
  }
  const std::string_view name = path.substr(kApi.size());
  if (name == "rates") return rates(request.query);
  const auto words = words_of(name, request.query);
  if (words) return {200, kJson, queries_.ask(*words), {}};
  return refuse(words.error().code() == ErrorCode::kNotFound ? 404 : 400, words.error().message());
}

Response Site::answer(const Request& request, std::uint16_t port) const {
  Response response = route(request, port);
  response.headers.insert(response.headers.end(), {{"Content-Security-Policy", kPolicy},
                                                   {"X-Content-Type-Options", "nosniff"},
                                                   {"Cross-Origin-Resource-Policy", "same-origin"},
                                                   {"Referrer-Policy", "no-referrer"},
                                                   {"Cache-Control", "no-store"}});
  return response;
}

}  // namespace sluice::cli::web
