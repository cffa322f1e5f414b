// Reads, shows and changes gateway.yaml.
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "config/change/edit.hpp"
#include "config/change/rewrite.hpp"
#include "config/gateway.hpp"
#include "config/os/read_file.hpp"
#include "config/schema/keys.hpp"
#include "config/schema/table_gateway.hpp"

namespace sluice::config {
namespace gateway_file {
namespace {

// Calls visit(name, rule, value) for each key.
template <class G, class Visit>
void each_key(G& gateway, const Visit& visit) {
  const auto limit = [&](const auto& key) {
    visit("limits." + std::string(key.name), key.rule, gateway.limits.*key.member);
  };
  const auto entry = [&](const auto& key) {
    if constexpr (requires { key.rule; }) {
      visit(std::string(key.name), key.rule, gateway.*key.member);
    } else {
      std::apply([&](const auto&... keys) { (limit(keys), ...); }, key.keys);
    }
  };
  std::apply([&](const auto&... keys) { (entry(keys), ...); }, kGatewayKeys);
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
          "is not on loopback, so passes would travel in the clear; set certificate and key, or "
          "behind-proxy if a proxy ends TLS");
  }
  if (gateway.url.empty()) {
    Endpoint known = gateway.listen;
    if (gateway.insecure && known.address.is_unspecified())
      known.address = Gateway().listen.address;
    if (gateway.behind_proxy || known.address.is_unspecified())
      wrong("url", "is missing; it is what clients use, such as https://agents.example.com");
    gateway.url = (has_tls ? "https://" : "http://") + sluice::to_string(known);
  }
  while (gateway.url.ends_with('/'))
    gateway.url.pop_back();
  if (!path_of(gateway.url, false)) wrong("url", "must be like https://agents.example.com");
  for (const std::string& origin : gateway.origins) {
    if (path_of(origin, true) == "") continue;
    wrong("origins",
          config::cited(origin) + " must be like https://app.example.com, without a path");
  }
  if (gateway.metrics_listen == gateway.listen) wrong("metrics-listen", "is the same as listen");
  const auto folder = std::filesystem::path(report.file()).parent_path();
  for (std::string* path : {&gateway.certificate, &gateway.key})
    if (!path->empty()) *path = folder / *path;
}

Status outcome_of(Report& report) {
  Checked checked;
  report.finish(checked);
  const auto result = as_result(std::move(checked));
  return result ? Status() : std::unexpected(result.error());
}

// Returns the value for a key, in the form in which the file has it.
Result<Value> value_of(const std::string& name, const std::string& text) {
  Report report{"the new value"};
  Value value;
  Gateway scratch;
  each_key(scratch, [&]<class T>(const std::string& key, const Rule& rule, T& out) {
    if (key != name) return;
    Node node{.kind = Node::Kind::kScalar, .text = text};
    if constexpr (std::is_same_v<T, std::vector<std::string>>) {
      node = {.kind = Node::Kind::kList};
      for (std::size_t at = 0; at < text.size();) {
        const std::size_t end = std::min(text.find(',', at), text.size());
        node.children.push_back({.kind = Node::Kind::kScalar, .text = text.substr(at, end - at)});
        at = end + 1;
      }
    }
    const Path path{.name = name};
    read(Place{path, report}, node, rule, out);
    value = write(rule, out);
  });
  if (auto ok = outcome_of(report); !ok) return std::unexpected(ok.error());
  value.key = name.substr(name.find('.') + 1);
  return value;
}

Result<std::string> without(const std::string& text, const std::string& name) {
  Report report{std::string()};
  auto document = parse_yaml(text, report);
  if (!document) return fail(ErrorCode::kInvalidArgument, "it is not valid YAML");
  Node* map = &*document;
  for (const std::string_view key : {"gateway", "limits"}) {
    if (key == "limits" && !name.contains('.')) break;
    const auto child = std::ranges::find(map->children, key, &Node::key);
    if (child == map->children.end()) return text;
    map = &*child;
  }
  const std::string key = name.substr(name.find('.') + 1);
  std::erase_if(map->children, [&](const Node& node) { return node.key == key; });
  return rewrite(text, *document);
}

Status check_name(const std::string& name) {
  const std::vector<GatewayKey> keys = gateway_keys({});
  std::vector<std::string_view> names(keys.size());
  std::ranges::transform(keys, names.begin(),
                         [](const GatewayKey& key) { return std::string_view(key.name); });
  if (std::ranges::find(names, name) != names.end()) return {};
  const std::string_view meant = nearest_key(name, names);
  return fail(ErrorCode::kInvalidArgument,
              fmt::format("unknown key {}; {}", config::cited(name),
                          meant.empty() ? "'sluice gateway show' lists the keys"
                                        : fmt::format("did you mean '{}'?", meant)));
}

}  // namespace
}  // namespace gateway_file

bool is_loopback(const IpAddress& address) {
  return address.is_v4() ? address.v4_part().get() >> 24 == 127 : address == parse_ip("::1");
}

Result<Gateway> parse_gateway(std::string_view text, const std::string& file) {
  Report report{file};
  GatewayFile read;
  if (const auto document = parse_yaml(text, report)) {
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
  gateway_file::each_key(gateway, [&](std::string name, const Rule& rule, const auto& typed) {
    Value value = write(rule, typed);
    for (const Value& item : value.children)
      value.text += (value.text.empty() ? "" : ",") + item.text;
    keys.push_back({std::move(name), std::move(value.text), std::string(rule.help),
                    rule.change == Change::kLive});
  });
  return keys;
}

Result<std::string> change_gateway(std::string_view text, const std::string& file,
                                   const GatewayChanges& changes) {
  Result<std::string> next = text.empty()
                                 ? "# Change it with `sluice gateway set` or with an editor; see "
                                   "sluice-gateway(8).\ngateway:\n  listen: " +
                                       sluice::to_string(Gateway().listen) + "\n"
                                 : std::string(text);
  for (const auto& [name, given] : changes) {
    if (auto ok = gateway_file::check_name(name); !ok) return std::unexpected(ok.error());
    if (given) {
      const auto value = gateway_file::value_of(name, *given);
      if (!value) return std::unexpected(value.error());
      next = set_keys(*next, name.contains('.') ? Steps{"gateway", "limits"} : Steps{"gateway"},
                      {*value});
    } else {
      next = gateway_file::without(*next, name);
    }
    if (!next) return fail(next.error(), "cannot change " + file);
  }
  if (const auto checked = parse_gateway(*next, file); !checked)
    return std::unexpected(checked.error());
  return next;
}

}  // namespace sluice::config
