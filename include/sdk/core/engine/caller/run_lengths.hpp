// Decides how many requests a busy caller sends to one replica before it makes another offer. The
// router chooses the replica of each run, and all runs to a capability are equally long, which
// keeps weights and policies. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "sdk/core/engine/caller/slot_table.hpp"

namespace sluice::agentlib {

class RunLengths {
 public:
  static constexpr std::uint32_t kMaxRunLength = 32;
  // This limit exists because the router may have removed the replica meanwhile.
  static constexpr std::uint64_t kRunNs = 100 * kNsPerMs;

  // Counts a call, and returns the run that it would begin. That is empty unless the call follows a
  // reply within SlotTable::kPauseNs.
  Run count_call(const Id& capability, std::uint64_t now_ns) {
    if (capabilities_.size() > kMaxCapabilities) capabilities_.clear();
    Activity& activity = capabilities_[capability];
    if (now_ns >= activity.replied_ns + kNsPerSecond) activity.calls = 0;
    if (now_ns >= activity.replied_ns + SlotTable::kPauseNs) return {};
    if (now_ns >= activity.shortened_ns + kNsPerSecond)
      activity.calls = std::min(activity.calls + 1, kMaxRunLength * kCallsPerStep);
    return {now_ns + kRunNs, std::max(activity.calls / kCallsPerStep, 1U) - 1};
  }

  // Notes a reply, and returns whether its run continues. If the run's time is over, later runs are
  // only as long as this one has become, but at least half as long as before.
  bool note_reply(const Id& capability, const Run& run, std::uint64_t now_ns) {
    const auto known = capabilities_.find(capability);
    if (known == capabilities_.end()) return false;
    Activity& activity = known->second;
    activity.replied_ns = now_ns;
    if (run.left == 0) return false;
    if (now_ns + SlotTable::kPauseNs <= run.until_ns) return true;
    if (run.until_ns > activity.shortened_ns + kRunNs) {  // once for concurrent runs
      // Otherwise slow replicas would get less than their shares.
      activity.calls = std::clamp(run.used * kCallsPerStep, activity.calls / 2, activity.calls);
      activity.shortened_ns = now_ns;
    }
    return false;
  }

 private:
  // Runs grow by one request after this many calls, so few calls still alternate between replicas.
  static constexpr std::uint32_t kCallsPerStep = 128;
  static constexpr std::size_t kMaxCapabilities = 1024;  // Beyond this, all are forgotten.

  struct Activity {
    std::uint64_t replied_ns = 0;  // when the latest reply arrived
    // When `calls` was last reduced. It does not grow for a second after that.
    std::uint64_t shortened_ns = 0;
    // The number of calls that have followed a reply at once. It determines the length of new runs.
    std::uint32_t calls = 0;
  };

  std::unordered_map<Id, Activity, IdHash> capabilities_;
};

}  // namespace sluice::agentlib
