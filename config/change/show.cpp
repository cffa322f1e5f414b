// `config show`: the configuration in effect as YAML that can be read again, and as JSON.
#include <fmt/format.h>

#include <algorithm>

#include "config/change/added.hpp"
#include "config/change/join_token.hpp"
#include "config/change/yaml_text.hpp"
#include "config/load/ports_request.hpp"
#include "config/port_devices.hpp"
#include "config/schema/table.hpp"
#include "sluice/base/json_writer.hpp"
#include "sluice/base/text.hpp"

namespace sluice::config {
namespace {

template <class S, class Keys>
Value to_map(const Keys& keys, const S& object);

bool is_empty(const std::string& text) {
  return text.empty();
}
bool is_empty(const Id& id) {
  return id.is_nil();
}
template <class T>
bool is_empty(const T&) {
  return false;
}

// These functions return whether to omit a key. An agent's id is omitted if the agent has a name,
// because the id is derived from the name.
template <class S>
bool follows(const S&, std::string_view) {
  return false;
}
bool follows(const StaticAgent& agent, std::string_view key) {
  return key == "id" && !agent.name.empty();
}
// A token key that was read from a file is omitted; the path of the file is shown instead.
bool follows(const Tenant& tenant, std::string_view key) {
  if (key == "jobs") return !tenant.jobs;  // Earlier releases cannot read this key.
  return (key == "token-key" && !tenant.token_key_file.empty()) ||
         (key == "previous-token-key" && !tenant.previous_token_key_file.empty());
}
// Earlier releases cannot read the section of jobs, so it is omitted while it is not used.
bool follows(const Config& config, std::string_view key) {
  return key == "jobs" && config.jobs == Jobs() &&
         std::ranges::none_of(config.tenants, &Tenant::jobs);
}
// Earlier releases cannot read the health thresholds, so their defaults are omitted.
bool follows(const Capability& capability, std::string_view key) {
  // Without any threshold, the entry would set the policy when it is read again.
  if (key == "error-percent" && !capability.sets_policy) return false;
  if (key == "circuit-breaker") return !capability.circuit_breaker;
  return (key == "error-percent" && capability.error_percent == Capability().error_percent) ||
         (key == "slow-factor" && capability.slow_factor == Capability().slow_factor);
}
// The keys of bonds and gateways are omitted for other ports. Link settings are omitted while
// they have their defaults, so that earlier releases can read the output.
bool follows(const Port& port, std::string_view key) {
  if (key == "enabled") return port.enabled;
  if (key == "speed-mbps") return !port.speed_mbps;
  if (key == "fec") return port.fec == Fec::kDefault;
  if (key == "pause") return port.pause == Pause::kDefault;
  if (key == "segmentation-offload") return port.segmentation_offload == Offload::kAuto;
  if (key == "early-discard") return port.early_discard == Offload::kAuto;
  if (key == "gateway") return !port.gateway;
  if (key == "members" || key == "bond") return !is_bond(port);
  return key == "lacp-rate" && (!is_bond(port) || port.bond != BondMode::kLacp);
}
// Keys that the rule's action does not use are omitted, because the reader refuses them.
bool follows(const ContentRule& rule, std::string_view key) {
  using enum RuleAction;
  if (key == "unreadable") return !rule.unreadable;
  if (key == "class") return rule.action != kClass;
  if (key == "rate" || key == "burst") return rule.action != kLimit;
  return key == "every" && rule.action != kMirror;
}

template <class S, class T>
void append(Value& map, const Key<S, T>& key, const S& object) {
  const T& value = object.*key.member;
  if (key.rule.omit_empty && is_empty(value)) return;
  if (follows(object, key.name)) return;
  map.children.push_back(write(key.rule, value));
  map.children.back().key = key.name;
}

template <class S, class T, class Keys>
void append(Value& map, const Section<S, T, Keys>& section, const S& object) {
  if (follows(object, section.name)) return;
  map.children.push_back(to_map(section.keys, object.*section.member));
  map.children.back().key = section.name;
}

template <class S, class T, class Keys>
void append(Value& map, const List<S, T, Keys>& list, const S& object) {
  Value values{.kind = Value::Kind::kList, .key = std::string(list.name)};
  for (const T& item : object.*list.member)
    values.children.push_back(to_map(list.keys, item));
  map.children.push_back(std::move(values));
}

template <class S, class Keys>
Value to_map(const Keys& keys, const S& object) {
  Value map{.kind = Value::Kind::kMap};
  for_each(keys, [&](const auto& entry) { append(map, entry, object); });
  return map;
}

// Writes only the keys that differ from `usual`.
template <class S, class Keys>
Value to_short_map(std::string_view name, const Keys& keys, const S& object, const S& usual) {
  Value map{.kind = Value::Kind::kMap, .key = std::string(name)};
  for_each(keys, [&](const auto& entry) {
    if (object.*entry.member != usual.*entry.member) append(map, entry, object);
  });
  return map;
}

// Whether YAML reads the text back unchanged without quotes. Numbers and words such as "true" are
// quoted: this program reads them as text, but other YAML readers would change their type.
bool is_plain(std::string_view text) {
  const auto word = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '/' || c == '_';
  };
  const auto inner = [&](char c) {
    return word(c) || (c >= '0' && c <= '9') || c == '.' || c == '-' || c == '=' || c == ',';
  };
  if (text.empty() || !word(text.front())) return false;
  for (const char c : text) {
    if (!inner(c)) return false;
  }
  for (const std::string_view special :
       {"null", "Null", "NULL", "true", "false", "yes", "no", "on", "off", "y", "n"}) {
    if (text == special) return false;
  }
  return true;
}

std::string yaml_scalar(const Value& value) {
  if (value.kind == Value::Kind::kBare || is_plain(value.text)) return value.text;
  return with_quotes(value.text);
}

void yaml(std::string& out, const Value& value, std::size_t indent, bool first_on_line);

void yaml_list(std::string& out, const Value& list, std::size_t indent) {
  const auto is_number = [](const Value& item) { return item.kind == Value::Kind::kBare; };
  if (std::ranges::all_of(list.children, is_number)) {
    out += " [";
    for (std::size_t i = 0; i < list.children.size(); ++i) {
      out += (i > 0 ? ", " : "") + list.children[i].text;
    }
    out += "]\n";
    return;
  }
  out += '\n';
  for (const Value& item : list.children) {
    out += std::string(indent, ' ') + "- ";
    if (item.kind == Value::Kind::kMap) {
      yaml(out, item, indent + 2, true);
    } else {
      out += yaml_scalar(item) + '\n';
    }
  }
}

void yaml(std::string& out, const Value& map, std::size_t indent, bool first_on_line) {
  for (const Value& child : map.children) {
    if (!first_on_line) out += std::string(indent, ' ');
    const bool marked = first_on_line && !map.origin.empty();
    first_on_line = false;
    out += child.key + ":";
    if (child.kind == Value::Kind::kMap) {
      out += '\n';
      yaml(out, child, indent + 2, false);
    } else if (child.kind == Value::Kind::kList) {
      yaml_list(out, child, indent + 2);
    } else {
      out.append(" ").append(yaml_scalar(child));
      out += marked ? "  # added by " + map.origin + "\n" : "\n";
    }
  }
}

void write_json(JsonWriter& json, const Value& value) {
  if (value.kind == Value::Kind::kBare) {
    json.raw(value.text);
  } else if (value.kind == Value::Kind::kText) {
    json.value(value.text);
  } else if (value.kind == Value::Kind::kMap) {
    json.begin_object();
    for (const Value& child : value.children)
      write_json(json.key(child.key), child);
    json.end_object();
  } else {
    json.begin_array();
    for (const Value& child : value.children)
      write_json(json, child);
    json.end_array();
  }
}

template <class T, class Keys>
void append_added(Value& document, std::string_view list, const Keys& keys,
                  const std::vector<T>& added) {
  const auto values = std::ranges::find(document.children, list, &Value::key);
  for (const T& item : added) {
    values->children.push_back(to_map(keys, item));
    values->children.back().origin = "command";
  }
}

template <class T, class Keys>
Value list_of(std::string_view key, const Keys& keys, const std::vector<T>& items) {
  Value list{.kind = Value::Kind::kList, .text = {}, .key = std::string(key), .children = {}};
  for (const T& item : items)
    list.children.push_back(to_map(keys, item));
  return list;
}

// The YAML must mean the same when it is read again, whereas programs expect these keys in JSON.
void omit_unset_policies(const Config& config, Value& document) {
  Value& list = *std::ranges::find(document.children, "capabilities", &Value::key);
  for (std::size_t i = 0; i < config.capabilities.size(); ++i) {
    if (config.capabilities[i].sets_policy) continue;
    std::erase_if(list.children[i].children, [](const Value& value) {
      return value.key == "policy" || value.key == "prefer" || value.key == "drain-s";
    });
  }
}

Value with_added(const Config& config, const AddedByCommand& added) {
  Value document = to_map(kConfigKeys, config);
  omit_unset_policies(config, document);
  append_added(document, "agents", kAgentKeys, added.agents);
  append_added(document, "peers", kPeerKeys, added.peers);
  return document;
}

}  // namespace

std::string show_yaml(const Config& config, const AddedByCommand& added) {
  std::string out;
  yaml(out, with_added(config, added), 0, false);
  return out;
}

std::string show_json(const Config& config, const AddedByCommand& added) {
  Value document = to_map(kConfigKeys, config);
  if (!added.agents.empty() || !added.peers.empty()) {
    document.children.push_back({.kind = Value::Kind::kMap,
                                 .text = {},
                                 .key = "added",
                                 .children = {list_of("agents", kAgentKeys, added.agents),
                                              list_of("peers", kPeerKeys, added.peers)}});
  }
  JsonWriter json;
  write_json(json, document);
  return json.take();
}

// Always writes the keys whose defaults depend on other keys, because the reader may have other
// defaults for them.
std::string ports_request(const Config& wanted) {
  Config text;
  text.router.name = wanted.router.name;
  text.dataplane.workers = wanted.dataplane.workers;
  text.dataplane.mbufs = wanted.dataplane.mbufs;
  text.hold.per_id = wanted.hold.per_id;
  text.hold.total = wanted.hold.total;
  Config usual;
  if (!wanted.dataplane.automatic.mbufs) usual.dataplane.mbufs = ~text.dataplane.mbufs;
  usual.hold.total = ~text.hold.total;
  Value ports{.kind = Value::Kind::kList, .key = "ports"};
  for (const Port& port : wanted.ports) {
    Port other;
    other.source_guard = !port.source_guard;
    ports.children.push_back(to_short_map("", kPortKeys, port, other));
  }
  const Value document{
      .kind = Value::Kind::kMap,
      .children = {to_short_map("router", kRouterKeys, text.router, usual.router),
                   to_short_map("dataplane", kDataplaneKeys, text.dataplane, usual.dataplane),
                   to_short_map("hold", kHoldKeys, text.hold, usual.hold), std::move(ports)}};
  std::string out;
  yaml(out, document, 0, false);
  return out;
}

std::string tenants_with_keys(const std::vector<Tenant>& tenants) {
  Value list{.kind = Value::Kind::kList, .key = "tenants"};
  for (Tenant tenant : tenants) {
    tenant.token_key_file.clear();
    tenant.previous_token_key_file.clear();
    Value& map = list.children.emplace_back(to_short_map("", kTenantKeys, tenant, Tenant{}));
    for (Value& value : map.children) {
      if (!value.key.ends_with("token-key")) continue;
      value.kind = Value::Kind::kText;
      value.text = hex_of(value.key == "token-key" ? tenant.token_key : tenant.previous_token_key);
    }
  }
  std::string out;
  yaml(out, {.kind = Value::Kind::kMap, .children = {std::move(list)}}, 0, false);
  return out;
}

std::string show_yaml(const Config& config) {
  return show_yaml(config, {});
}

std::string show_json(const Config& config) {
  return show_json(config, {});
}

}  // namespace sluice::config
