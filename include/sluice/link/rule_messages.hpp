// Content rules: what both processes must agree on. The control plane offers a set of rules as text
// (rule_text.hpp, ObjectKind::kRules); the dataplane reports in events how often each rule matched.
// Plain values, used by both processes.
#pragma once

#include <cstddef>
#include <cstdint>

#include "sluice/base/ids.hpp"

namespace sluice::link {

// What happens to a message that a rule matches. The positions are part of the rules' text.
enum class RuleAction : std::uint8_t {
  kDrop = 0,
  kCount = 1,   // only counts it
  kClass = 2,   // sets its traffic class
  kLimit = 3,   // drops it if such messages exceed a rate
  kSteer = 4,   // sends it to a capability instead of its destination
  kMirror = 5,  // also sends a copy to a capability
};
inline constexpr std::uint8_t kMaxRuleAction = 5;

inline constexpr std::size_t kMaxRulesPerTenant = 1000;
inline constexpr std::size_t kMaxRules = 16'384;
inline constexpr std::size_t kMaxPatternBytes = 512;
inline constexpr std::size_t kMinMatchBytes = 3;        // a shorter match would fit most messages
inline constexpr std::uint32_t kMaxScannedBytes = 256;  // of each message

// A bit of Region::features: the dataplane accepts CommandKind::kNameMatch.
inline constexpr std::uint32_t kNameMatches = 1U << 18;

// States whether an agent's name matches a pattern such as acme/prod/*/*. A rule that lists the
// pattern's id in `from` or `to` applies to all matching agents, without being compiled again.
struct NameMatch {
  Id agent;
  Id pattern;
  std::uint32_t matches;  // 0 or 1
};
static_assert(sizeof(NameMatch) == 36);

// The counters of one rule, or of all scans for one tenant, since the rule set came into use. Sent
// about once a second if they have changed.
struct RuleCounts {
  std::uint64_t set;   // the first eight bytes of the rule set's ObjectId
  std::uint32_t rule;  // position in the set; kNoIndex: the scans for `tenant`
  std::uint16_t tenant;
  std::uint16_t reserved;
  std::uint64_t messages;  // matched; for a tenant: scanned
  std::uint64_t bytes;     // payload of the matched messages; for a tenant: scanned bytes
  std::uint64_t cycles;    // TSC cycles of the scans; 0 for a rule
};
static_assert(sizeof(RuleCounts) == 40);

// A message of recorded traffic, which is tried against rules; its payload follows.
struct RecordedMessage {
  Id source;
  Id destination;
  std::uint16_t tenant;
  std::uint16_t bytes;  // of the payload
};
static_assert(sizeof(RecordedMessage) == 36);

}  // namespace sluice::link
