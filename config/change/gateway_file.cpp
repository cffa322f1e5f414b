// Reads, checks and compares gateway.yaml.
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "config/gateway.hpp"
#include "config/load/reader.hpp"
#include "config/load/shorthand.hpp"
#include "config/os/read_file.hpp"
#include "config/schema/keys.hpp"
#include "config/schema/table_gateway.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/misleading_text.hpp"
#include "sluice/base/text.hpp"

namespace sluice::config {
namespace gateway_file {
namespace {

// Calls visit(name, rule, value) for each key, but not for lists of maps.
template <class S, class Keys, class Visit>
void each_key(S& section, const Keys& keys, const Visit& visit, const std::string& prefix = {}) {
  const auto entry = [&](const auto& key) {
    const std::string name = prefix + std::string(key.name);
    if constexpr (requires { key.rule; }) {
      visit(name, key.rule, section.*key.member);
    } else if constexpr (!requires { key.by_name; }) {
      each_key(section.*key.member, key.keys, visit, name + '.');
    }
  };
  std::apply([&](const auto&... all) { (entry(all), ...); }, keys);
}

// Returns what follows the host and port, or nothing if the text is no plain URL.
std::optional<std::string_view> path_of(std::string_view url, bool any_scheme) {
  const std::size_t colon = url.find("://");
  if (colon == 0 || colon == std::string_view::npos) return std::nullopt;
  if (!any_scheme && url.substr(0, colon) != "http" && url.substr(0, colon) != "https")
    return std::nullopt;
  const std::string_view rest = url.substr(colon + 3);
  const auto is_odd = [](char c) {
    return c <= ' ' || c > '~' || std::string_view("?#@*\"\\").contains(c);
  };
  if (rest.empty() || rest.starts_with('/') || std::ranges::any_of(url, is_odd))
    return std::nullopt;
  return rest.substr(std::min(rest.find('/'), rest.size()));
}

void check_sign_in(const Node& document, Report& report, const GatewaySignIn& sign_in) {
  const auto wrong = [&](const Steps& within, std::string message) {
    Steps steps{"gateway", "sign-in"};
    steps.insert(steps.end(), within.begin(), within.end());
    report.add(mark_of(document, steps), text_of(steps), std::move(message));
  };
  if (sign_in.issuer.empty()) {
    if (!sign_in.pass_file.empty() || !sign_in.grants.empty())
      wrong({"issuer"}, "is missing; set it to the value of the tokens' iss claim");
    return;
  }
  if (!path_of(sign_in.issuer, false) ||
      (sign_in.issuer.starts_with("http:") && !is_loopback_url(sign_in.issuer))) {
    wrong({"issuer"},
          "must be like https://id.example.com/realms/acme; http is allowed only on loopback");
  }
  if (const std::string url = sign_in.keys.substr(0, sign_in.keys.find('?'));
      sign_in.keys.contains("://") &&
      (!path_of(url, false) || (url.starts_with("http:") && !is_loopback_url(url)))) {
    wrong({"keys"}, "must be a file or an https URL; http is allowed only on loopback");
  }
  if (sign_in.pass_file.empty())
    wrong({"pass-file"},
          "is missing; set it to a file that contains a pass from 'sluice pass create --users'");
  for (const std::string& scope : sign_in.scopes) {
    const auto is_odd = [](char c) { return c <= ' ' || c > '~' || c == '"' || c == '\\'; };
    if (std::ranges::any_of(scope, is_odd))
      wrong({"scopes"}, config::cited(scope) + " must be one word, without quotes");
  }
  for (std::size_t i = 0; i < sign_in.grants.size(); ++i) {
    const Grant& grant = sign_in.grants[i];
    if (grant.claim.empty() != grant.has.empty())
      wrong({"grants", i}, "needs both 'claim' and 'has', or neither to match all users");
    if (grant.call.empty() && grant.tools.empty())
      wrong({"grants", i}, "grants nothing; set 'call' or 'tools'");
    for (const std::string& tool : grant.tools) {
      if (const auto ok = agent::check_tool_pattern(tool); !ok)
        wrong({"grants", i, "tools"}, ok.error().message());
    }
  }
}

// Returns why a header must not become metadata, or an empty text.
std::string_view flaw_of_metadata_header(std::string_view header) {
  const std::string name = lower_case(header);
  if (name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") != std::string::npos)
    return "must be the name of one header, such as x-request-id";
  if (name == "authorization" || name == "proxy-authorization" || name == "cookie")
    return "contains credentials, which must not spread to other services as metadata";
  return name.starts_with("sluice-") ? "is reserved, like all headers that begin with Sluice-" : "";
}

void complete(const Node& document, Report& report, Gateway& gateway) {
  const auto wrong = [&](const char* key, std::string message) {
    report.add(mark_of(document, {"gateway", key}), text_of({"gateway", key}), std::move(message));
  };
  const bool has_tls = !gateway.certificate.empty();
  if (has_tls == gateway.key.empty()) {
    wrong(has_tls ? "key" : "certificate", "is missing; TLS needs both certificate and key");
  } else if (!has_tls && !gateway.behind_proxy && !gateway.insecure &&
             !is_loopback(gateway.listen.address)) {
    wrong("listen",
          "is not on loopback, so passes would be sent in plaintext; set certificate and key, or "
          "behind-proxy if a proxy terminates TLS");
  }
  if (gateway.url.empty()) {
    Endpoint known = gateway.listen;
    if (gateway.insecure && known.address.is_unspecified())
      known.address = Gateway().listen.address;
    if (gateway.behind_proxy || known.address.is_unspecified())
      wrong("url",
            "is missing; set it to the URL that clients use, such as https://agents.example.com");
    gateway.url = (has_tls ? "https://" : "http://") + sluice::to_string(known);
  }
  while (gateway.url.ends_with('/'))
    gateway.url.pop_back();
  if (!path_of(gateway.url, false)) wrong("url", "must be like https://agents.example.com");
  for (const std::string& origin : gateway.origins) {
    const std::size_t wildcard = origin.ends_with(":*") ? 2 : 0;
    if (path_of(std::string_view(origin).substr(0, origin.size() - wildcard), true) == "") continue;
    wrong("origins",
          config::cited(origin) + " must be like https://app.example.com, without a path");
  }
  for (const std::string& header : gateway.metadata_headers) {
    if (const std::string_view flaw = flaw_of_metadata_header(header); !flaw.empty())
      wrong("metadata-headers", (config::cited(header) + ' ').append(flaw));
  }
  if (gateway.metrics_listen == gateway.listen) wrong("metrics-listen", "is the same as listen");
  check_sign_in(document, report, gateway.sign_in);
  if (!gateway.traces.url.empty() && path_of(gateway.traces.url, false).value_or("").size() < 2) {
    const Steps steps{"gateway", "traces", "url"};
    report.add(mark_of(document, steps), text_of(steps),
               "must be like http://127.0.0.1:4318/v1/traces, with its path; put an API key in "
               "headers-file");
  }
  const auto folder = std::filesystem::path(report.file()).parent_path();
  for (std::string* path :
       {&gateway.certificate, &gateway.key, &gateway.sign_in.pass_file, &gateway.sign_in.ca_file,
        &gateway.traces.headers_file, &gateway.traces.ca_file}) {
    if (!path->empty()) *path = folder / *path;
  }
  if (gateway.sign_in.has_keys_file()) gateway.sign_in.keys = folder / gateway.sign_in.keys;
}

Status outcome_of(Report& report) {
  Checked checked;
  report.finish(checked);
  const auto result = as_result(std::move(checked));
  return result ? Status() : std::unexpected(result.error());
}

}  // namespace
}  // namespace gateway_file

bool is_loopback(const IpAddress& address) {
  return address.is_v4() ? address.v4_part().get() >> 24 == 127 : address == parse_ip("::1");
}

bool is_loopback_url(std::string_view url) {
  const std::size_t colon = url.find("://");
  if (colon == std::string_view::npos) return false;
  url.remove_prefix(colon + 3);
  const std::string_view host = url.substr(0, url.find_first_of("/?#"));
  if (const auto endpoint = parse_endpoint(host, 1)) return is_loopback(endpoint->address);
  return host == "localhost" ||
         (host.starts_with("localhost:") &&
          host.find_last_not_of("0123456789") == std::string_view("localhost").size());
}

Result<Gateway> parse_gateway(std::string_view text, const std::string& file) {
  Report report{file};
  GatewayFile read;
  if (auto document = parse_yaml(text, report)) {
    expand_shorthand(all_gateway_keys(), *document, *document);
    read_gateway_file(*document, report, read);
    if (report.count() == 0) gateway_file::complete(*document, report, read.gateway);
  }
  if (auto ok = gateway_file::outcome_of(report); !ok) return std::unexpected(ok.error());
  return std::move(read.gateway);
}

Result<Gateway> load_gateway(const std::string& file) {
  const auto text = read_file(file, kMaxFileBytes);
  if (!text) return std::unexpected(text.error());
  return parse_gateway(*text, file);
}

std::vector<GatewayKey> gateway_keys(const Gateway& gateway) {
  std::vector<GatewayKey> keys;
  gateway_file::each_key(gateway, kGatewayKeys,
                         [&](std::string name, const Rule& rule, const auto& typed) {
                           Value value = write(rule, typed);
                           for (const Value& item : value.children)
                             value.text += (value.text.empty() ? "" : ",") + item.text;
                           keys.push_back({std::move(name), std::move(value.text),
                                           std::string(rule.help), rule.change == Change::kLive});
                         });
  return keys;
}

std::vector<std::string> gateway_restart_keys(const Gateway& before, const Gateway& after) {
  const auto old = gateway_keys(before);
  const auto next = gateway_keys(after);
  std::vector<std::string> keys;
  for (std::size_t i = 0; i < old.size(); ++i)
    if (!old[i].is_live && old[i].value != next[i].value) keys.push_back(old[i].name);
  // A reload can replace the certificate, but cannot turn TLS on or off.
  if (before.certificate.empty() != after.certificate.empty())
    keys.insert(keys.end(), {"certificate", "key"});
  return keys;
}

std::vector<std::string> gateway_warnings(const Gateway& gateway) {
  std::vector<std::string> warnings;
  for (const std::string& user : gateway.sign_in.blocked) {
    if (!user.contains(' ') || !user.contains('@')) continue;
    warnings.push_back(fmt::format(
        "gateway.sign-in.blocked: {} is one name, including its blank; separate users with commas",
        config::cited(user)));
  }
  const auto check = [&](std::string_view key, std::span<const std::string> texts) {
    for (const std::string& text : texts) {
      if (!has_foreign_blank(text)) continue;
      warnings.push_back(
          fmt::format("gateway.{}: {} {}", key, config::cited(text), kHasForeignBlank));
    }
  };
  for (const GatewayKey& key : gateway_keys(gateway))
    check(key.name, {&key.value, 1});
  for (const Grant& grant : gateway.sign_in.grants) {
    check("sign-in.grants", {&grant.claim, 1});
    check("sign-in.grants", {&grant.has, 1});
    check("sign-in.grants", grant.tools);
  }
  return warnings;
}

}  // namespace sluice::config
