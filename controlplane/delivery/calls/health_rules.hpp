// Decides from recent outcomes whether a service or a replica is unhealthy. Each rule has
// hysteresis: `was_active` says that it applied last time, and then half of its threshold is
// enough. The page reference/call-statistics.md has the same rules. Any thread may call these
// functions.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "controlplane/delivery/calls/figures.hpp"
#include "controlplane/delivery/calls/health_tuning.hpp"

namespace sluice::calls {

// An operator can set these thresholds for a capability. A threshold of 0 turns its rules off.
struct Thresholds {
  std::uint32_t error_percent = HealthTuning::kDefaultErrorPercent;
  std::uint32_t slow_factor = HealthTuning::kDefaultSlowFactor;

  friend bool operator==(const Thresholds&, const Thresholds&) = default;
};

// The numbers of these two enumerations travel between routers. Later values are more severe.
enum class Health : std::uint8_t { kIdle, kGood, kDegraded, kFailing, kMissing };
enum class ReplicaFault : std::uint8_t { kNone, kSlow, kHangs, kFails };

// Describes a service's current problem. Every router with callers of the service stores it, so
// that all routers apply the same hysteresis.
struct Incident {
  Health health = Health::kIdle;  // kIdle means that there is no problem.
  std::map<Id, ReplicaFault> replicas = {};
  std::string cause = {};  // This names a deeper service whose problem explains this one.
  // This counts the recoveries from `worst` while the incident changes at least every minute.
  std::uint32_t episodes = 0;
  Health worst = Health::kIdle;
  bool is_cooling_down = false;  // The symptoms are gone, but are expected to return.

  friend bool operator==(const Incident&, const Incident&) = default;
};

struct Ratio {
  std::uint64_t bad = 0;
  std::uint64_t all = 0;

  double share() const {
    return bad == 0 ? 0 : static_cast<double>(bad) / static_cast<double>(std::max(all, bad));
  }
};
Ratio error_ratio(const Outcomes<std::uint64_t>& outcomes);
Ratio abandoned_ratio(const Outcomes<std::uint64_t>& outcomes);
// Returns the geometric mean of the durations, or 0 if no call was timed.
std::uint64_t typical_time_ns(const Outcomes<std::uint64_t>& outcomes);
RecentOutcomes without(RecentOutcomes whole, const RecentOutcomes& part);

// Applies the rules with the thresholds and the usual call durations of one service.
class HealthRules {
 public:
  // `times` has the durations of all of the service's calls so far.
  HealthRules(Thresholds thresholds, const Histogram<std::uint64_t>& times);

  // Returns whether too many of these calls fail through the service's fault.
  bool fails(const RecentOutcomes& calls, bool was_active) const;
  // Returns whether many of these calls are abandoned, or callers wait unusually long and none is
  // answered.
  bool hangs(const RecentOutcomes& calls, bool was_active) const;
  // Returns how a replica is clearly worse than the others. `open` counts its running handlers.
  ReplicaFault fault_of(const RecentOutcomes& replica, std::uint64_t open,
                        const RecentOutcomes& others, ReplicaFault before) const;

 private:
  bool is_slow(const RecentOutcomes& replica, const RecentOutcomes& others, bool was_active) const;

  Thresholds thresholds_;
  std::uint64_t median_ns_;
  std::uint64_t fastest_ns_;  // Unlike the median, this does not follow a long hang.
  double spread_ = 0;         // The durations have this standard deviation, in buckets.
  bool is_quick_;             // An overdue call is unusual.
};

// This loose test is true at some router whenever a rule applies to the sum of all routers.
bool may_be_unhealthy(const RecentOutcomes& calls, Thresholds thresholds);
// Returns whether `time_ns` exceeds `others_ns` by this factor, and also by a fixed minimum.
bool is_much_slower(std::uint64_t time_ns, std::uint64_t others_ns, double factor);

}  // namespace sluice::calls
