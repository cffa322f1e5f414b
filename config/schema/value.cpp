#include "config/schema/value.hpp"
#include "config/seal.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "config/schema/endpoint_hint.hpp"
#include "config/schema/units.hpp"
#include "sluice/base/misleading_text.hpp"
#include "sluice/base/text.hpp"

namespace sluice::config {
namespace {

// The names of an enumeration's values, in the order of the values.
template <class E>
struct Words;
template <>
struct Words<IdlePolicy> {
  static constexpr std::array<std::string_view, 2> kAll{"poll", "adaptive"};
};
template <>
struct Words<HugePages> {
  static constexpr std::array<std::string_view, 3> kAll{"auto", "on", "off"};
};
template <>
struct Words<Seal> {
  static constexpr std::array<std::string_view, 3> kAll{"off", "offered", "required"};
};
template <>
struct Words<PortRole> {
  static constexpr std::array<std::string_view, 2> kAll{"edge", "trunk"};
};
template <>
struct Words<BondMode> {
  static constexpr std::array<std::string_view, 2> kAll{"lacp", "active-backup"};
};
template <>
struct Words<LacpRate> {
  static constexpr std::array<std::string_view, 2> kAll{"fast", "slow"};
};
template <>
struct Words<Fec> {
  static constexpr std::array<std::string_view, 5> kAll{"default", "auto", "off", "baser", "rs"};
};
template <>
struct Words<Pause> {
  static constexpr std::array<std::string_view, 5> kAll{"default", "off", "rx", "tx", "on"};
};
template <>
struct Words<Offload> {
  static constexpr std::array<std::string_view, 3> kAll{"auto", "off", "on"};
};
template <>
struct Words<StoreSync> {
  static constexpr std::array<std::string_view, 3> kAll{"each", "interval", "never"};
};
template <>
struct Words<ClusterProfile> {
  static constexpr std::array<std::string_view, 3> kAll{"lan", "wan", "local"};
};
template <>
struct Words<CapabilityPolicy> {
  static constexpr std::array<std::string_view, 4> kAll{"turn", "hash", "least", "range"};
};
template <>
struct Words<CapabilityPlace> {
  static constexpr std::array<std::string_view, 2> kAll{"local", "zone"};
};
template <>
struct Words<LogLevel> {
  static constexpr std::array<std::string_view, 5> kAll{"trace", "debug", "info", "warn", "error"};
};
template <>
struct Words<RuleAction> {
  static constexpr std::array<std::string_view, link::kMaxRuleAction + 1> kAll{
      "drop", "count", "class", "limit", "steer", "mirror"};
};

template <class E>
std::string_view word_of(E value) noexcept {
  const auto index = static_cast<std::size_t>(value);
  return index < Words<E>::kAll.size() ? Words<E>::kAll[index] : "?";
}

template <class E>
std::string words_of() {
  return fmt::format("{}", fmt::join(Words<E>::kAll, " | "));
}

// Returns the text of a single value. For anything else, reports an error and returns nullptr.
const std::string* scalar(const Place& place, const Node& node, const std::string& wanted) {
  if (node.is_scalar()) return &node.text;
  if (node.is_null()) {
    // The parser reports a missing value at the position of the next node, so the error is reported
    // at the key instead.
    place.wrong(node.key_mark.line != 0 ? node.key_mark : node.mark,
                fmt::format("has no value; must be {}", wanted));
  } else {
    place.wrong(node.mark, fmt::format("must be {}, but is {}", wanted, to_string(node.kind)));
  }
  return nullptr;
}

void refuse(const Place& place, const Node& node, const std::string& wanted) {
  place.wrong(node.mark,
              fmt::format("{} is not allowed; must be {}", config::cited(node.text), wanted));
}

std::string number_allowed(const Rule& rule) {
  std::string text = fmt::format("a whole number from {} to {}", rule.min, rule.max);
  if (!rule.unit.empty()) text += fmt::format(" ({})", rule.unit);
  if (!rule.word.empty()) text += fmt::format(", or {}", rule.word);
  return text;
}

std::optional<std::uint64_t> number_in(const Rule& rule, std::string_view text) noexcept {
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  if (value < rule.min || value > rule.max) return std::nullopt;
  return value;
}

template <class T>
void read_number(const Place& place, const Node& node, const Rule& rule, T& out) {
  const auto* text = scalar(place, node, number_allowed(rule));
  if (text == nullptr) return;
  if (!rule.word.empty() && equal_ignoring_case(*text, rule.word)) return;  // keeps the default
  const auto value = number_in(rule, in_unit(rule.unit, *text));
  if (!value) return refuse(place, node, number_allowed(rule).append(unit_hint(rule.unit, *text)));
  out = static_cast<T>(*value);
}

// Editors and other tools write True, ON or Adaptive.
template <class E>
void read_word(const Place& place, const Node& node, E& out) {
  const auto* text = scalar(place, node, words_of<E>());
  if (text == nullptr) return;
  for (std::size_t i = 0; i < Words<E>::kAll.size(); ++i) {
    if (equal_ignoring_case(*text, Words<E>::kAll[i])) {
      out = static_cast<E>(i);
      return;
    }
  }
  refuse(place, node, words_of<E>());
}

// Parses an address with a port. If the rule names a default port, the address alone is also valid
// and gives port 0.
std::optional<Endpoint> endpoint_of(const Place& place, const Node& node, const Rule& rule) {
  auto endpoint = parse_endpoint(node.text);
  if (!endpoint && !rule.fallback.empty()) {
    endpoint = parse_endpoint(node.text, 1);
    if (endpoint) endpoint->port = 0;
  }
  if (!endpoint) return endpoint;
  auto hint = port_hint(node.text);
  if (hint.empty()) hint = link_local_hint(sluice::to_string(endpoint->address));
  if (!hint.empty()) place.report.warn(node.mark, to_string(place.path), std::move(hint));
  return endpoint;
}

// Parses "02:00:00:00:00:05"; nullopt if it is not the address of one host.
std::optional<MacAddress> mac_of(std::string_view text) noexcept {
  MacAddress mac{};
  if (text.size() != 3 * mac.size() - 1) return std::nullopt;
  for (std::size_t i = 0; i < mac.size(); ++i) {
    const char* digits = text.data() + 3 * i;
    const auto [end, error] = std::from_chars(digits, digits + 2, mac[i], 16);
    const bool separated = i + 1 == mac.size() || digits[2] == ':' || digits[2] == '-';
    if (error != std::errc() || end != digits + 2 || !separated) return std::nullopt;
  }
  const bool group = (mac[0] & 1) != 0;
  if (group || mac == MacAddress{}) return std::nullopt;
  return mac;
}

Value text_value(std::string text) {
  return {.kind = Value::Kind::kText, .text = std::move(text)};
}
Value bare_value(std::string text) {
  return {.kind = Value::Kind::kBare, .text = std::move(text)};
}

}  // namespace

std::string_view to_string(IdlePolicy value) noexcept {
  return word_of(value);
}
std::string_view to_string(HugePages value) noexcept {
  return word_of(value);
}
std::string_view to_string(Seal value) noexcept {
  return word_of(value);
}
std::optional<Seal> parse_seal(std::string_view word) noexcept {
  const auto& words = Words<Seal>::kAll;
  const auto at = std::ranges::find(words, word);
  return at == words.end() ? std::nullopt : std::optional(static_cast<Seal>(at - words.begin()));
}
std::string_view to_string(PortRole value) noexcept {
  return word_of(value);
}
std::string_view to_string(BondMode value) noexcept {
  return word_of(value);
}
std::string_view to_string(LacpRate value) noexcept {
  return word_of(value);
}
std::string_view to_string(Fec value) noexcept {
  return word_of(value);
}
std::string_view to_string(Pause value) noexcept {
  return word_of(value);
}
std::string_view to_string(Offload value) noexcept {
  return word_of(value);
}
std::string_view to_string(StoreSync value) noexcept {
  return word_of(value);
}
std::string_view to_string(ClusterProfile value) noexcept {
  return word_of(value);
}
std::string_view to_string(CapabilityPolicy value) noexcept {
  return word_of(value);
}
std::string_view to_string(CapabilityPlace value) noexcept {
  return word_of(value);
}
std::string_view to_string(LogLevel value) noexcept {
  return word_of(value);
}
std::string_view to_string(RuleAction value) noexcept {
  return word_of(value);
}

std::string to_string(const Prefix& prefix) {
  return sluice::to_string(prefix.address) + "/" + std::to_string(prefix.length);
}

std::string allowed(const Rule&, bool) {
  return "true | false";
}
std::string allowed(const Rule& rule, std::uint16_t) {
  return number_allowed(rule);
}
std::string allowed(const Rule& rule, std::uint32_t) {
  return number_allowed(rule);
}
std::string allowed(const Rule& rule, const std::optional<std::uint32_t>&) {
  return number_allowed(rule);
}
std::string allowed(const Rule& rule, double) {
  return fmt::format("a number from {} to {}, such as 0.25", rule.min, rule.max);
}
std::string allowed(const Rule& rule, const std::string&) {
  return std::string(rule.secret ? kKeyAllowed : (rule.syntax ? *rule.syntax : kAnyText).allowed);
}
std::string allowed(const Rule&, IdlePolicy) {
  return words_of<IdlePolicy>();
}
std::string allowed(const Rule&, HugePages) {
  return words_of<HugePages>();
}
std::string allowed(const Rule&, Seal) {
  return words_of<Seal>();
}
std::string allowed(const Rule&, PortRole) {
  return words_of<PortRole>();
}
std::string allowed(const Rule&, BondMode) {
  return words_of<BondMode>();
}
std::string allowed(const Rule&, LacpRate) {
  return words_of<LacpRate>();
}
std::string allowed(const Rule&, Fec) {
  return words_of<Fec>();
}
std::string allowed(const Rule&, Pause) {
  return words_of<Pause>();
}
std::string allowed(const Rule&, Offload) {
  return words_of<Offload>();
}
std::string allowed(const Rule&, StoreSync) {
  return words_of<StoreSync>();
}
std::string allowed(const Rule&, ClusterProfile) {
  return words_of<ClusterProfile>();
}
std::string allowed(const Rule&, CapabilityPolicy) {
  return words_of<CapabilityPolicy>();
}
std::string allowed(const Rule&, CapabilityPlace) {
  return words_of<CapabilityPlace>();
}
std::string allowed(const Rule&, LogLevel) {
  return words_of<LogLevel>();
}
std::string allowed(const Rule&, RuleAction) {
  return words_of<RuleAction>();
}
std::string allowed(const Rule& rule, const Allowed& value) {
  return allowed(rule, value.tenant) + ", or {tenant: NUMBER, capabilities: [PATTERN, ...]}";
}
std::string allowed(const Rule&, const Id&) {
  return "a UUID such as 0a1b2c3d-4e5f-8071-9283-a4b5c6d7e8f9, not all zero";
}
std::string allowed(const Rule&, const IpAddress&) {
  return "the address of a host: 203.0.113.7 or 2001:db8::7";
}
std::string allowed(const Rule& rule, const Prefix&) {
  if (rule.network) return "a network with its prefix length: 10.50.0.0/16 or fd50::/32";
  return "an address with its prefix length: 10.0.0.1/24 or fd00::1/64";
}
std::string allowed(const Rule&, const MacAddress&) {
  return "the MAC address of a host: 02:00:00:00:00:05";
}
std::string allowed(const Rule& rule, const Endpoint&) {
  return rule.fallback.empty() ? "an address and port: 10.0.0.1:7600 or [fd00::1]:7600"
                               : "an address, with or without port: 10.0.0.1, 10.0.0.1:7600 or "
                                 "[fd00::1]:7600";
}
std::string allowed(const Rule& rule, const std::optional<Endpoint>&) {
  return fmt::format("{}, or {}", allowed(rule, Endpoint{}), rule.word);
}

void read(const Place& place, const Node& node, const Rule& rule, bool& out) {
  const auto* text = scalar(place, node, allowed(rule, out));
  if (text == nullptr) return;
  const bool yes = equal_ignoring_case(*text, "true");
  if (!yes && !equal_ignoring_case(*text, "false")) return refuse(place, node, allowed(rule, out));
  out = yes;
}

void read(const Place& place, const Node& node, const Rule& rule, std::uint16_t& out) {
  read_number(place, node, rule, out);
}
void read(const Place& place, const Node& node, const Rule& rule, std::uint32_t& out) {
  read_number(place, node, rule, out);
}

void read(const Place& place, const Node& node, const Rule& rule,
          std::optional<std::uint32_t>& out) {
  const auto* text = scalar(place, node, allowed(rule, out));
  if (text == nullptr) return;
  if (*text == rule.word) return out.reset();
  const auto value = number_in(rule, in_unit(rule.unit, *text));
  if (!value) return refuse(place, node, allowed(rule, out));
  out = static_cast<std::uint32_t>(*value);
}

void read(const Place& place, const Node& node, const Rule& rule, double& out) {
  const auto* text = scalar(place, node, allowed(rule, out));
  if (text == nullptr) return;
  double value = 0;
  const auto [end, error] = std::from_chars(text->data(), text->data() + text->size(), value);
  const bool fits =
      value >= static_cast<double>(rule.min) && value <= static_cast<double>(rule.max);
  if (error != std::errc() || end != text->data() + text->size() || !fits)
    return refuse(place, node, allowed(rule, out));
  out = value;
}

void read(const Place& place, const Node& node, const Rule& rule, std::string& out) {
  const auto* text = scalar(place, node, allowed(rule, out));
  if (text == nullptr) return;
  if (rule.secret) {
    // The value is secret, so no message quotes it.
    if (*text == kHidden) {
      return place.wrong(node.mark,
                         "is the placeholder that 'config show' prints; enter the key itself");
    }
    auto key = decode_key(*text);
    if (!key) return place.wrong(node.mark, fmt::format("must be {}", kKeyAllowed));
    out = std::move(*key);
    return;
  }
  const Syntax& syntax = rule.syntax ? *rule.syntax : kAnyText;
  if (!syntax.ok(*text)) return refuse(place, node, allowed(rule, out));
  if (has_foreign_blank(*text)) {
    place.report.warn(node.mark, to_string(place.path),
                      fmt::format("{} {}", config::cited(*text), kHasForeignBlank));
  }
  out = *text;
}

void read(const Place& place, const Node& node, const Rule&, IdlePolicy& out) {
  read_word(place, node, out);
}
void read(const Place& place, const Node& node, const Rule&, HugePages& out) {
  read_word(place, node, out);
}
void read(const Place& place, const Node& node, const Rule&, Seal& out) {
  read_word(place, node, out);
}
void read(const Place& place, const Node& node, const Rule&, PortRole& out) {
  read_word(place, node, out);
}
void read(const Place& place, const Node& node, const Rule&, BondMode& out) {
  read_word(place, node, out);
}
void read(const Place& place, const Node& node, const Rule&, LacpRate& out) {
  read_word(place, node, out);
}
void read(const Place& place, const Node& node, const Rule&, Fec& out) {
  read_word(place, node, out);
}
void read(const Place& place, const Node& node, const Rule&, Pause& out) {
  read_word(place, node, out);
}
void read(const Place& place, const Node& node, const Rule&, Offload& out) {
  read_word(place, node, out);
}
void read(const Place& place, const Node& node, const Rule&, StoreSync& out) {
  read_word(place, node, out);
}
void read(const Place& place, const Node& node, const Rule&, ClusterProfile& out) {
  read_word(place, node, out);
}
void read(const Place& place, const Node& node, const Rule&, CapabilityPolicy& out) {
  read_word(place, node, out);
}
void read(const Place& place, const Node& node, const Rule&, CapabilityPlace& out) {
  read_word(place, node, out);
}
void read(const Place& place, const Node& node, const Rule&, LogLevel& out) {
  read_word(place, node, out);
}
void read(const Place& place, const Node& node, const Rule&, RuleAction& out) {
  read_word(place, node, out);
}

void read(const Place& place, const Node& node, const Rule& rule, Allowed& out) {
  if (!node.is_map()) return read(place, node, rule, out.tenant);
  const Node* tenant = node.find("tenant");
  const Node* capabilities = node.find("capabilities");
  if (tenant == nullptr || capabilities == nullptr || node.children.size() != 2) {
    return place.wrong(
        node.mark,
        "must have the keys tenant and capabilities, and no others; capabilities: [] "
        "allows only replies and messages by name, and ['**'] all capabilities");
  }
  read(Place{place.path.in("tenant"), place.report}, *tenant, rule, out.tenant);
  read(Place{place.path.in("capabilities"), place.report}, *capabilities,
       Rule{.syntax = &kCapabilityPattern, .max_items = 256}, out.capabilities.emplace());
}

void read(const Place& place, const Node& node, const Rule& rule, Id& out) {
  const auto* text = scalar(place, node, allowed(rule, out));
  if (text == nullptr) return;
  const auto id = parse_id(*text);
  if (!id || id->is_nil()) return refuse(place, node, allowed(rule, out));
  out = *id;
}

void read(const Place& place, const Node& node, const Rule& rule, IpAddress& out) {
  const auto* text = scalar(place, node, allowed(rule, out));
  if (text == nullptr) return;
  const auto address = parse_ip(*text);
  if (!address || !why_no_host(*address).empty()) return refuse(place, node, allowed(rule, out));
  out = *address;
}

void read(const Place& place, const Node& node, const Rule& rule, Prefix& out) {
  const auto* text = scalar(place, node, allowed(rule, out));
  if (text == nullptr) return;
  const auto slash = text->find('/');
  const auto address = parse_ip(text->substr(0, slash));
  if (slash == std::string::npos || !address || (address->is_unspecified() && !rule.network)) {
    return refuse(place, node, allowed(rule, out));
  }
  const Rule range{.min = rule.network ? 0U : 1U, .max = address->is_v4() ? 32U : 128U};
  const auto length = number_in(range, std::string_view(*text).substr(slash + 1));
  if (!length) return refuse(place, node, allowed(rule, out));
  out = {*address, static_cast<std::uint8_t>(*length)};
}

void read(const Place& place, const Node& node, const Rule& rule, MacAddress& out) {
  const auto* text = scalar(place, node, allowed(rule, out));
  if (text == nullptr) return;
  const auto mac = mac_of(*text);
  if (!mac) return refuse(place, node, allowed(rule, out));
  out = *mac;
}

void read(const Place& place, const Node& node, const Rule& rule, Endpoint& out) {
  const auto* text = scalar(place, node, allowed(rule, out));
  if (text == nullptr) return;
  const auto endpoint = endpoint_of(place, node, rule);
  if (!endpoint) return refuse(place, node, allowed(rule, out));
  out = *endpoint;
}

void read(const Place& place, const Node& node, const Rule& rule, std::optional<Endpoint>& out) {
  const auto* text = scalar(place, node, allowed(rule, out));
  if (text == nullptr) return;
  if (*text == rule.word) return out.reset();
  const auto endpoint = endpoint_of(place, node, rule);
  if (!endpoint) return refuse(place, node, allowed(rule, out));
  out = *endpoint;
}

Value write(const Rule&, bool value) {
  return bare_value(value ? "true" : "false");
}
Value write(const Rule& rule, std::uint16_t value) {
  return write(rule, std::uint32_t{value});
}
Value write(const Rule&, std::uint32_t value) {
  return bare_value(std::to_string(value));
}
Value write(const Rule& rule, const std::optional<std::uint32_t>& value) {
  return value ? bare_value(std::to_string(*value)) : text_value(std::string(rule.word));
}
Value write(const Rule&, double value) {
  return bare_value(fmt::format("{}", value));
}
Value write(const Rule& rule, const std::string& value) {
  return text_value(rule.secret && !value.empty() ? std::string(kHidden) : value);
}
Value write(const Rule&, IdlePolicy value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule&, HugePages value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule&, Seal value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule&, PortRole value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule&, BondMode value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule&, LacpRate value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule&, Fec value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule&, Pause value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule&, Offload value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule&, StoreSync value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule&, ClusterProfile value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule&, CapabilityPolicy value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule&, CapabilityPlace value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule&, LogLevel value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule&, RuleAction value) {
  return text_value(std::string(to_string(value)));
}
Value write(const Rule& rule, const Allowed& value) {
  if (!value.capabilities) return write(rule, value.tenant);
  Value map{.kind = Value::Kind::kMap,
            .children = {write(rule, value.tenant), write(rule, *value.capabilities)}};
  map.children[0].key = "tenant";
  map.children[1].key = "capabilities";
  return map;
}
Value write(const Rule&, const Id& value) {
  return text_value(sluice::to_string(value));
}
Value write(const Rule&, const IpAddress& value) {
  return text_value(sluice::to_string(value));
}
Value write(const Rule&, const Prefix& value) {
  return text_value(to_string(value));
}
Value write(const Rule&, const MacAddress& value) {
  return text_value(sluice::to_string(value));
}
Value write(const Rule&, const Endpoint& value) {
  return text_value(sluice::to_string(value));
}
Value write(const Rule& rule, const std::optional<Endpoint>& value) {
  return text_value(value ? sluice::to_string(*value) : std::string(rule.word));
}

}  // namespace sluice::config
