// A set of content rules as text: the control plane writes it, sluice-rules reads and compiles it.
// The first line has the format's version and the limit on the cost of scanning a message; each
// further line is a rule, made of fields "key=value" separated by spaces. Spaces, control
// characters and % within a value are written as % and two hex digits.
//
//   rules 1 cycles=1000
//   name=no-secrets tenant=1 bytes=64 action=0 match=password\s*=
//
// Any thread; no state; nothing throws but std::bad_alloc.
#pragma once

#include <charconv>
#include <concepts>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/base/ids.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/text.hpp"
#include "sluice/link/rule_messages.hpp"

namespace sluice::link {

// A bit of Region::features: the dataplane knows RuleLine::unreadable, and counts such messages.
inline constexpr std::uint32_t kUnreadRules = 16384;
// As RuleCounts::rule: the messages of the tenant whose payload was compressed or encrypted.
inline constexpr std::uint32_t kUnreadCounts = 0xfffffffe;
// As RecordedMessage::bytes: such a message; no payload follows.
inline constexpr std::uint16_t kUnreadBytes = 0xffff;
// A fault begins with this if the pattern can be compiled, but would surprise its author. Only a
// check reports it.
inline constexpr std::string_view kDoubtful = "would not mean what it says: ";

struct RuleLine {
  std::string name;
  std::uint16_t tenant = 0;  // of the sender
  // A regular expression or, if `literal`, the bytes themselves. Empty: the rule looks only at
  // sender and destination.
  std::string pattern;
  bool literal = false;
  // A match must end within this many bytes from the start of the payload.
  std::uint32_t bytes = 64;
  // Ids of senders and destinations to which the rule is limited; nullopt: no limit.
  std::optional<std::vector<Id>> from;
  std::optional<std::vector<Id>> to;
  RuleAction action = RuleAction::kDrop;
  std::uint32_t traffic_class = 0;  // kClass
  std::uint32_t rate = 0;           // kLimit: messages per second
  std::uint32_t burst = 0;
  Id address;               // kSteer, kMirror: the capability
  std::uint32_t every = 1;  // kMirror: copies one of this many messages
  bool unreadable = false;  // without a pattern: only for payloads that are compressed or encrypted

  friend bool operator==(const RuleLine&, const RuleLine&) = default;
};

struct RuleText {
  std::uint32_t cycles = 1000;  // limit on the cost of scanning one message, in TSC cycles
  std::vector<RuleLine> rules;

  friend bool operator==(const RuleText&, const RuleText&) = default;
};

namespace detail {

// Calls visit(key, field) for each field of a rule; `Rule` may be const.
template <class Rule, class Visit>
void for_each_field(Rule& rule, Visit&& visit) {
  visit("name", rule.name);
  visit("tenant", rule.tenant);
  visit(rule.literal ? "literal" : "match", rule.pattern);
  visit("bytes", rule.bytes);
  visit("from", rule.from);
  visit("to", rule.to);
  visit("action", rule.action);
  visit("class", rule.traffic_class);
  visit("rate", rule.rate);
  visit("burst", rule.burst);
  visit("address", rule.address);
  visit("every", rule.every);
  visit("unreadable", rule.unreadable);
}

inline std::string to_field(const std::string& value) {
  static constexpr char kHex[] = "0123456789abcdef";
  std::string text;
  for (const char c : value) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte > 0x20 && byte != 0x7f && c != '%') {
      text += c;
    } else {
      text.append({'%', kHex[byte >> 4], kHex[byte & 15]});
    }
  }
  return text;
}
inline std::string to_field(std::unsigned_integral auto value) {
  return std::to_string(value);
}
inline std::string to_field(bool value) {
  return value ? "1" : "0";
}
inline std::string to_field(RuleAction value) {
  return std::to_string(static_cast<unsigned>(value));
}
inline std::string to_field(const Id& value) {
  return to_string(value);
}
inline std::string to_field(const std::optional<std::vector<Id>>& value) {
  std::string text;
  for (const Id& id : *value)
    text.append(text.empty() ? "" : ",").append(to_string(id));
  return text;
}

inline bool from_field(std::string_view text, std::string& out) {
  out.clear();
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      out += text[i];
      continue;
    }
    unsigned byte = 0;
    if (text.size() - i < 3) return false;
    const char* end = text.data() + i + 3;
    if (std::from_chars(text.data() + i + 1, end, byte, 16).ptr != end) return false;
    out += static_cast<char>(byte);
    i += 2;
  }
  return true;
}
inline bool from_field(std::string_view text, bool& out) {
  out = text == "1";
  return out;
}
template <std::unsigned_integral T>
bool from_field(std::string_view text, T& out) {
  const char* end = text.data() + text.size();
  const auto [at, error] = std::from_chars(text.data(), end, out);
  return error == std::errc() && at == end;
}
inline bool from_field(std::string_view text, RuleAction& out) {
  std::uint8_t number = 0;
  if (!from_field(text, number) || number > kMaxRuleAction) return false;
  out = static_cast<RuleAction>(number);
  return true;
}
inline bool from_field(std::string_view text, Id& out) {
  const auto id = parse_id(text);
  if (id) out = *id;
  return id.has_value();
}
inline bool from_field(std::string_view text, std::optional<std::vector<Id>>& out) {
  out.emplace();
  while (!text.empty()) {
    const auto comma = std::min(text.find(','), text.size());
    if (!from_field(text.substr(0, comma), out->emplace_back())) return false;
    text.remove_prefix(std::min(comma + 1, text.size()));
  }
  return true;
}

// Returns the invalid key; empty if the line is valid.
inline std::string_view read_line(std::string_view line, RuleLine& rule) {
  while (!line.empty()) {
    std::string_view value = cut(line, ' ');
    const std::string_view key = cut(value, '=');
    if (key == "literal") rule.literal = true;
    bool good = false;
    for_each_field(rule, [&](std::string_view name, auto& field) {
      if (name == key) good = from_field(value, field);
    });
    if (!good) return key.empty() ? "?" : key;
  }
  const bool fits = rule.pattern.size() <= kMaxPatternBytes && rule.bytes >= 1 &&
                    rule.bytes <= kMaxScannedBytes && rule.traffic_class <= 7 && rule.every != 0;
  return fits ? "" : "a value out of range";
}

}  // namespace detail

inline std::string write_rules(const RuleText& set) {
  std::string text = "rules 1 cycles=" + std::to_string(set.cycles) + "\n";
  for (const RuleLine& rule : set.rules) {
    bool first = true;
    detail::for_each_field(rule, [&](std::string_view key, const auto& field) {
      if constexpr (requires { field.has_value(); } || std::same_as<decltype(field), const bool&>) {
        if (!field) return;
      }
      text.append(first ? "" : " ").append(key).append("=").append(detail::to_field(field));
      first = false;
    });
    text += '\n';
  }
  return text;
}

// Errors name the line.
inline Result<RuleText> read_rules(std::string_view text) {
  constexpr std::string_view kBegin = "rules 1 cycles=";
  const auto wrong = [](std::size_t line, std::string_view what) {
    return fail(ErrorCode::kCorrupt,
                "line " + std::to_string(line) + " of the rules: " + std::string(what));
  };
  RuleText set;
  std::string_view first = cut(text, '\n');
  if (!first.starts_with(kBegin) || !detail::from_field(first.substr(kBegin.size()), set.cycles)) {
    return wrong(1, "is not the beginning of a rule set of this version");
  }
  while (!text.empty()) {
    if (set.rules.size() == kMaxRules) return wrong(kMaxRules + 2, "exceeds the number of rules");
    const auto fault = detail::read_line(cut(text, '\n'), set.rules.emplace_back());
    if (!fault.empty()) return wrong(set.rules.size() + 1, "wrong: " + std::string(fault));
  }
  return set;
}

}  // namespace sluice::link
