// Matches the calls that wait for a capability with the replicas that have become free. Routers do
// not know which replicas are busy, so most offers would miss the few free ones. A replica counts
// only while the router keeps choosing it. Has no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "sdk/core/engine/caller/call.hpp"

namespace sluice::agentlib {

class WaitingCalls {
 public:
  // A replica gets targeted offers for this long after the router has last chosen it.
  static constexpr std::uint64_t kMemberNs = kNsPerSecond;

  // Adds a call in ReplicaSelection that has met a busy replica, unless it is already waiting.
  void add(Call& call, std::uint64_t now_ns);
  void remove(const Call& call);
  bool has_calls_like(const Call& call) const;

  // Notes a replica's answer to an offer that the router has delivered. Returns true if the replica
  // was not heard recently, which suggests that another offer would also find a new one.
  bool note_member(const Call& call, const Id& replica, std::uint64_t now_ns);
  // Notes that a replica has finished a request. Returns the first waiting call that the replica
  // does not know. Without one, the replica is remembered for pop_free().
  Call* note_free(const Call& finished, const Id& replica, std::uint64_t now_ns) {
    return lines_.empty() ? nullptr : match(finished, replica, now_ns);
  }
  // Removes and returns a remembered replica that does not know this waiting call.
  std::optional<Id> pop_free(const Call& call, std::uint64_t now_ns);

 private:
  static constexpr std::size_t kMaxIdleLines = 256;

  // Urgent calls come first, and then the older ones.
  using Position = std::pair<int, std::uint64_t>;

  struct Line {
    std::map<Position, Call*> calls;
    std::unordered_map<Id, std::uint64_t, IdHash> members;  // until when each replica counts
    std::vector<Id> free;                                   // The latest one comes last.
    std::uint64_t period_end_ns = 0;
    std::uint32_t new_members = 0;  // how often note_member() has found one in this period
    std::uint64_t ignores_keys_until_ns = 0;  // Until then, the policy is known not to be sticky.

    bool may_target(const Call& call, const Id& replica, std::uint64_t now_ns) const;
    bool is_eligible(const Id& replica, std::uint64_t now_ns) const;
  };

  static Position position_of(const Call& call) noexcept {
    return {-call.priority(), call.attempts.order};
  }
  Call* match(const Call& finished, const Id& replica, std::uint64_t now_ns);

  std::map<Id, Line> lines_;               // by capability
  std::size_t max_lines_ = kMaxIdleLines;  // At this size, the lines without calls are forgotten.
};

}  // namespace sluice::agentlib
