// The content rules of each tenant are compiled and put into use separately, so that a tenant whose
// rules fail does not affect the others. This header splits a rule set (rule_text.hpp) by tenant,
// and defines how the dataplane reports each tenant's state. Any thread; no state.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/link/rule_text.hpp"

namespace sluice::link {

inline constexpr std::size_t kMaxRuleTextBytes = std::size_t{64} << 20;  // of a rule set
inline constexpr std::size_t kMaxRuleIds = 1'000'000;  // in all `from` and `to` of one tenant
// Factor for limits.rule-cycles in the dataplane and at a start, when the cost is measured again on
// a machine that may be busy.
inline constexpr std::uint32_t kRuleCycleTolerance = 4;

struct TenantRuleText {
  std::string text;                      // a rule set that contains only this tenant's rules
  std::vector<std::uint32_t> positions;  // of these rules in the whole set
  bool has_drop_rule = false;
};
using RulesByTenant = std::map<std::uint16_t, TenantRuleText>;

// Reads only the tenant and the action of each rule, so it is fast, and any other invalid field
// affects only its own tenant. Returns nullopt if a rule has no valid tenant.
inline std::optional<RulesByTenant> split_rules(std::string_view text) {
  const std::string_view head = cut(text, '\n');
  RulesByTenant tenants;
  for (std::uint32_t position = 0; !text.empty(); ++position) {
    const std::string_view line = cut(text, '\n');
    std::optional<std::uint16_t> tenant;
    RuleAction action = RuleAction::kDrop;
    for (std::string_view rest = line; !rest.empty();) {
      std::string_view value = cut(rest, ' ');
      const std::string_view key = cut(value, '=');
      if (key == "tenant" && !detail::from_field(value, tenant.emplace())) return std::nullopt;
      if (key == "action") detail::from_field(value, action);
    }
    if (!tenant) return std::nullopt;
    TenantRuleText& own = tenants[*tenant];
    if (own.text.empty()) own.text.append(head).append("\n");
    own.text.append(line).append("\n");
    own.positions.push_back(position);
    own.has_drop_rule = own.has_drop_rule || action == RuleAction::kDrop;
  }
  return tenants;
}

// What the dataplane does with the messages of a tenant.
enum class RulesEffect : std::uint8_t {
  kUnknown = 0,  // an older dataplane does not report it
  kApplied = 1,  // the rules of the set apply
  kPrevious = 2,
  kUnchecked = 3,  // no rules apply
  kRejected = 4,   // all messages are dropped as rules_loading
};

// Why the last attempt to compile a tenant's rules failed.
enum class RulesFailure : std::uint8_t {
  kNone = 0,
  kProgram = 1,  // sluice-rules is missing, was killed, or its output is unusable
  kRule = 2,     // sluice-rules rejected a rule
};

// As RuleCounts::rule: the event's body is a TenantRuleState. An older control plane ignores it.
inline constexpr std::uint32_t kTenantRuleState = 0xfffffffd;

// Sent for each tenant of a set as soon as the set is offered, and whenever the state changes. A
// dataplane that sends it accepts the set's commit at once, puts each tenant's rules into use when
// they are compiled, and retries failed compilations by itself.
struct TenantRuleState {
  std::uint64_t set = 0;
  std::uint32_t marker = kTenantRuleState;
  std::uint16_t tenant = 0;
  RulesEffect effect = RulesEffect::kUnknown;
  RulesFailure failure = RulesFailure::kNone;
  std::uint32_t rule = 0;  // RulesFailure::kRule: its position in the set
  std::array<std::uint32_t, 5> reserved{};

  friend bool operator==(const TenantRuleState&, const TenantRuleState&) = default;
};
static_assert(sizeof(TenantRuleState) == sizeof(RuleCounts) &&
              offsetof(TenantRuleState, marker) == offsetof(RuleCounts, rule));

}  // namespace sluice::link
