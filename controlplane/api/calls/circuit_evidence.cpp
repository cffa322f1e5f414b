#include "controlplane/api/calls/circuit_evidence.hpp"

#include <algorithm>
#include <utility>

#include "controlplane/api/calls/verdict.hpp"
#include "sluice/base/expression.hpp"

namespace sluice::calls {
namespace circuits {
namespace {

using controlplane::CircuitEvidence;
using Sums = Outcomes<std::uint64_t>;

// Reports do not list the reasons by replica, so this is an upper bound. A request is timed unless
// it has failed for another reason than a timeout.
std::uint64_t timeouts_in(const Sums& own, const Figures& service) {
  std::uint64_t most = service.failed[std::to_underlying(CallFailure::kTimeout)];
  if (service.calls[std::to_underlying(CallKind::kSend)] == 0)
    most = std::min(most, own.timed + own.failed - std::min(own.timed + own.failed, own.calls));
  return most;
}

// Moves the failures that callers may have caused to the callers' faults. These are short timeouts,
// and failures without a category, such as invalid calls.
void excuse(Sums& own, const Sums& others, const Figures& service) {
  const std::uint64_t time_ns = typical_time_ns(own);
  const bool has_had_time =
      time_ns >= HealthTuning::kFairTimeoutNs &&
      is_much_slower(time_ns, typical_time_ns(others), HealthTuning::kLeastSlowFactor);
  const std::uint64_t excused = (has_had_time ? 0 : timeouts_in(own, service)) +
                                service.failed[std::to_underlying(CallFailure::kOther)];
  own.caller_faults = std::min(own.failed, own.caller_faults + excused);
}

void add_calls(const RecentOutcomes& calls, RecentOutcomes& to) {
  to.minute.add(calls.minute);
  to.latest.add(calls.latest);
}

std::map<Id, RecentOutcomes> own_faults(const ServiceSums& service) {
  RecentOutcomes all;
  for (const auto& [id, replica] : service.members)
    add_calls(replica, all);
  std::map<Id, RecentOutcomes> replicas;
  for (const auto& [id, replica] : service.members) {
    RecentOutcomes& own = replicas[id] = replica;
    const Sums others = without(all, replica).minute;
    excuse(own.minute, others, service.recent);
    excuse(own.latest, others, service.recent);
    own.streak = std::min(own.streak, own.minute.errors());
  }
  return replicas;
}

// One call can decide a trial. A replica passes if the others are about as bad, because they then
// share the cause.
CircuitEvidence::Latest rate_latest(const Sums& own, const Sums& others, double limit) {
  const Ratio errors = error_ratio(own);
  if (errors.all == 0)
    return own.open != 0 ? CircuitEvidence::Latest::kOpen : CircuitEvidence::Latest::kNoCalls;
  const bool is_bad = errors.share() >= limit && errors.share() > HealthTuning::kOutlierFactor /
                                                                      HealthTuning::kHysteresis *
                                                                      error_ratio(others).share();
  return is_bad ? CircuitEvidence::Latest::kBad : CircuitEvidence::Latest::kGood;
}

}  // namespace
}  // namespace circuits

controlplane::CircuitEvidence circuit_evidence(const ServiceSums& service, bool is_complete) {
  const auto address = Expression::parse(service.key.name);
  controlplane::CircuitEvidence evidence{
      .key = {address ? address->id() : Id(), service.key.tenant},
      .name = service.key.name,
      .census = service.census,
      .is_complete = is_complete};
  if (service.is_job_daemon) return evidence;
  const HealthRules rules = rules_of(service);
  const auto replicas = circuits::own_faults(service);
  RecentOutcomes all;
  RecentOutcomes healthy;  // An idle replica does not show that the service can work now.
  for (const auto& [id, replica] : replicas) {
    circuits::add_calls(replica, all);
    if (!rules.fails(replica, false) && error_ratio(replica.latest).all != 0)
      circuits::add_calls(replica, healthy);
  }
  const double limit = service.error_percent.value_or(Thresholds().error_percent) / 100.0;
  for (const auto& [id, replica] : replicas) {
    evidence.replicas[id] = {
        .is_outlier =
            rules.fault_of(replica, 0, healthy, ReplicaFault::kNone) == ReplicaFault::kFails,
        // Long timeouts dominate the shorter window first.
        .errors = std::max(replica.minute.errors(), replica.latest.errors()),
        .latest = circuits::rate_latest(replica.latest, without(all, replica).latest, limit)};
  }
  return evidence;
}

}  // namespace sluice::calls
