#include "controlplane/delivery/calls/health_rules.hpp"

#include <cmath>

#include "sluice/base/clock.hpp"

namespace sluice::calls {
namespace {

using Sums = Outcomes<std::uint64_t>;
using Measure = Ratio (*)(const Sums&);

double real(std::uint64_t count) {
  return static_cast<double>(count);
}

std::uint64_t answered(const Sums& sums) {
  const Ratio errors = error_ratio(sums);
  return errors.all - std::min(errors.all, errors.bad);
}

// A distant replica must not look slow.
std::uint64_t time_without_travel_ns(const Sums& sums) {
  const std::uint64_t time_ns = typical_time_ns(sums);
  return time_ns - std::min(time_ns, HealthTuning::kDeductedRoundTrips * sums.round_trips_ms *
                                         kNsPerMs / sums.timed);
}

// Nor must the distance of the others hide a slow replica, so the factor applies only to this share
// of their time. The round trip is an estimate, which is why the factor keeps a lower limit.
double share_without_travel(const Sums& sums) {
  return 1 - Ratio{sums.round_trips_ms * kNsPerMs / sums.timed, typical_time_ns(sums)}.share();
}

// Whether chance is an unlikely explanation for so many bad calls at this true share.
bool is_clearly_above(Ratio ratio, double share, double deviations) {
  const double expected = share * real(ratio.all);
  return ratio.bad >= HealthTuning::kLeastFaults &&
         real(ratio.bad) > expected + (deviations * std::sqrt(expected * (1 - share)));
}

bool exceeds(const RecentOutcomes& calls, Measure measure, double limit, bool was_active) {
  const Ratio minute = measure(calls.minute);
  const Ratio latest = measure(calls.latest);
  const double lower_limit = limit / HealthTuning::kHysteresis;
  if (was_active) {
    // The errors need not leave the minute if they have stopped abruptly, or if the calls have.
    const bool has_stopped =
        !calls.is_fresh &&
        (latest.all == 0 ? minute.share() > HealthTuning::kMajorityShare
                         : real(latest.all) * minute.share() >= HealthTuning::kMissedErrors);
    return !has_stopped && std::max(minute.share(), latest.share()) >= lower_limit;
  }
  return (latest.share() >= limit &&
          is_clearly_above(latest, lower_limit, HealthTuning::kServiceDeviations)) ||
         (minute.share() >= limit && minute.bad >= HealthTuning::kLeastFaults &&
          latest.share() >= lower_limit);
}

bool stands_out(const RecentOutcomes& replica, const RecentOutcomes& others, Measure measure,
                bool was_active) {
  const auto in = [&](Sums RecentOutcomes::* window) {
    const Ratio own = measure(replica.*window);
    const Ratio rest = measure(others.*window);
    if (was_active)
      return rest.all != 0 &&
             own.share() > HealthTuning::kOutlierFactor / HealthTuning::kHysteresis * rest.share();
    // The others need enough calls to show the same problem.
    return own.share() >= HealthTuning::kOutlierFactor * rest.share() &&
           is_clearly_above(own, rest.share(), HealthTuning::kReplicaDeviations) &&
           real(rest.all) * own.share() >= HealthTuning::kLeastExpectedFaults;
  };
  return in(&RecentOutcomes::minute) || in(&RecentOutcomes::latest);
}

}  // namespace

Ratio error_ratio(const Sums& outcomes) {
  const std::uint64_t ended = outcomes.calls - std::min(outcomes.calls, outcomes.cancelled);
  return {outcomes.errors(), std::max(ended, outcomes.handled)};
}

Ratio abandoned_ratio(const Sums& outcomes) {
  return {outcomes.abandoned, outcomes.calls};
}

std::uint64_t typical_time_ns(const Sums& outcomes) {
  if (outcomes.timed == 0) return 0;
  return bucket_middle_ns(
      std::min((outcomes.bucket_sum + (outcomes.timed / 2)) / outcomes.timed, kTimeBuckets - 1));
}

RecentOutcomes without(RecentOutcomes whole, const RecentOutcomes& part) {
  for (const auto field : Sums::kFields) {
    whole.minute.*field -= std::min(whole.minute.*field, part.minute.*field);
    whole.latest.*field -= std::min(whole.latest.*field, part.latest.*field);
  }
  whole.streak -= std::min(whole.streak, part.streak);
  return whole;
}

HealthRules::HealthRules(Thresholds thresholds, const Histogram<std::uint64_t>& times)
    : thresholds_(thresholds),
      median_ns_(times.quantile_ns(0.5)),
      fastest_ns_(times.quantile_ns(HealthTuning::kFastestQuantile)),
      is_quick_(times.total() >= HealthTuning::kLeastSamples &&
                times.quantile_ns(HealthTuning::kQuickQuantile) / 1000 < HealthTuning::kQuickUs) {
  double sum = 0;
  double squares = 0;
  for (std::size_t i = 0; i < times.counts.size(); ++i) {
    sum += real(times.counts[i]) * real(i);
    squares += real(times.counts[i]) * real(i * i);
  }
  const double count = std::max(real(times.total()), 1.0);
  spread_ = std::sqrt(std::max((squares / count) - std::pow(sum / count, 2), 0.0));
}

bool HealthRules::fails(const RecentOutcomes& calls, bool was_active) const {
  const double limit = thresholds_.error_percent / 100.0;
  const bool is_rare_and_failing =
      calls.streak >= HealthTuning::kLeastFaults &&
      (answered(calls.minute) == 0 ||
       error_ratio(calls.minute).share() > std::max(limit, HealthTuning::kMajorityShare));
  return limit > 0 && (is_rare_and_failing || exceeds(calls, error_ratio, limit, was_active));
}

bool HealthRules::hangs(const RecentOutcomes& calls, bool was_active) const {
  const double limit = std::max(HealthTuning::kAbandonedShare, thresholds_.error_percent / 100.0);
  const Sums& latest = calls.latest;
  const bool is_waited_for =
      was_active
          ? latest.overdue != 0 ||
                is_much_slower(typical_time_ns(latest), fastest_ns_,
                               HealthTuning::kHangFactor / HealthTuning::kHysteresis)
          : (is_quick_ && latest.overdue >= HealthTuning::kLeastSamples) ||
                (latest.cancelled >= HealthTuning::kLeastSamples &&
                 is_much_slower(typical_time_ns(latest), median_ns_, HealthTuning::kHangFactor));
  return thresholds_.error_percent != 0 && ((is_waited_for && answered(latest) == 0) ||
                                            exceeds(calls, abandoned_ratio, limit, was_active));
}

ReplicaFault HealthRules::fault_of(const RecentOutcomes& replica, std::uint64_t open,
                                   const RecentOutcomes& others, ReplicaFault before) const {
  const bool was_active = before >= ReplicaFault::kHangs;
  if (fails(replica, was_active) && stands_out(replica, others, error_ratio, was_active))
    return ReplicaFault::kFails;
  const bool is_abandoned =
      answered(others.minute) != 0 &&
      exceeds(replica, abandoned_ratio, thresholds_.error_percent / 100.0, was_active) &&
      stands_out(replica, others, abandoned_ratio, was_active);
  // Once all of its handlers are stuck, a replica gets no further calls that could fail.
  const bool is_stuck =
      answered(replica.latest) == 0 &&
      (was_active
           ? open + replica.latest.overdue != 0 && answered(others.minute) != 0
           : is_quick_ && answered(others.latest) >= HealthTuning::kLeastSamples &&
                 (replica.latest.overdue != 0 ||
                  (open != 0 && replica.minute.errors() + replica.minute.abandoned >= open)));
  if (thresholds_.error_percent != 0 && (is_abandoned || is_stuck)) return ReplicaFault::kHangs;
  return is_slow(replica, others, before == ReplicaFault::kSlow) ? ReplicaFault::kSlow
                                                                 : ReplicaFault::kNone;
}

bool HealthRules::is_slow(const RecentOutcomes& replica, const RecentOutcomes& others,
                          bool was_active) const {
  if (thresholds_.slow_factor == 0) return false;
  const auto is_slower = [&](const Sums& own, const Sums& rest) {
    return own.timed != 0 && rest.timed != 0 &&
           is_much_slower(HealthTuning::kHysteresis * time_without_travel_ns(own),
                          typical_time_ns(rest),
                          std::max(thresholds_.slow_factor * share_without_travel(rest),
                                   HealthTuning::kLeastPersistingSlowFactor));
  };
  const auto is_clearly_slow = [&](const Sums& own, const Sums& rest) {
    if (std::min(own.timed, rest.timed) < HealthTuning::kLeastSamples) return false;
    const double excess =
        (real(own.bucket_sum) / real(own.timed)) - (real(rest.bucket_sum) / real(rest.timed));
    return is_much_slower(time_without_travel_ns(own), typical_time_ns(rest),
                          std::max(thresholds_.slow_factor * share_without_travel(rest),
                                   HealthTuning::kLeastSlowFactor)) &&
           excess >= HealthTuning::kLatencyDeviations * spread_ *
                         std::sqrt((1 / real(own.timed)) + (1 / real(rest.timed)));
  };
  const bool is_slower_now = is_slower(replica.latest, others.latest);
  if (was_active) return is_slower_now || is_slower(replica.minute, others.minute);
  return is_slower_now && (is_clearly_slow(replica.minute, others.minute) ||
                           is_clearly_slow(replica.latest, others.latest));
}

bool may_be_unhealthy(const RecentOutcomes& calls, Thresholds thresholds) {
  const auto in = [&](const Sums& sums) {
    const double share = std::max(error_ratio(sums).share(), abandoned_ratio(sums).share());
    return share > 0 && (100 * share >= thresholds.error_percent || answered(calls.latest) == 0);
  };
  return in(calls.minute) || in(calls.latest) || calls.streak != 0 ||
         (calls.latest.overdue + calls.latest.cancelled != 0 && answered(calls.latest) == 0);
}

bool is_much_slower(std::uint64_t time_ns, std::uint64_t others_ns, double factor) {
  return real(time_ns) >= factor * real(others_ns) &&
         time_ns >= others_ns + HealthTuning::kLeastSlowdownNs;
}

}  // namespace sluice::calls
