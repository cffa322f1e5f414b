// Names every threshold of the health rules (health_rules.cpp) and of the verdicts that are built
// on them (api/calls/verdict.cpp). A share is a fraction of calls from 0 to 1, and a bad call has
// failed or was abandoned. The page reference/call-statistics.md describes the resulting rules.
#pragma once

#include <cstdint>

#include "sluice/agent/call_report.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::calls {

struct HealthTuning {
  // An operator can override these two values for a capability.
  static constexpr std::uint32_t kDefaultErrorPercent = 10;
  static constexpr std::uint32_t kDefaultSlowFactor = 4;
  // A threshold is divided by this value to test whether a problem persists.
  static constexpr std::uint32_t kHysteresis = 2;

  // An incident needs this many calls that found no replica, or this many bad calls. Fewer can be a
  // typing error.
  static constexpr std::uint64_t kLeastAbsences = 3;
  static constexpr std::uint64_t kLeastFaults = 5;
  // A judgement about durations or unanswered calls needs this many calls.
  static constexpr std::uint64_t kLeastSamples = 10;
  // With fewer calls in the latest window, the whole minute decides whether most calls fail.
  static constexpr std::uint64_t kLeastLatestCalls = 3;
  // These numbers of standard deviations rule out chance. Replicas need more than a service,
  // because one of many is likely to be unlucky.
  static constexpr double kServiceDeviations = 3;
  static constexpr double kReplicaDeviations = 6;
  static constexpr double kLatencyDeviations = 4;

  // Above this share of bad calls, most calls count as bad.
  static constexpr double kMajorityShare = 0.5;
  // A problem is an outage, and not only partial, if more than one in this many calls fails.
  static constexpr std::uint64_t kOutageOneIn = 2;
  // Errors count as stopped if the minute's share predicts this many, but none is recent.
  static constexpr double kMissedErrors = 8;
  // A problem's text shows the latest share if it exceeds the minute's by this factor.
  static constexpr double kRisingFactor = 1.5;
  // From this episode on, an incident stays open until the service has been better for a minute.
  static constexpr std::uint32_t kRecurringEpisodes = 3;

  // A replica is an outlier if its share of bad calls is this many times that of the others.
  static constexpr double kOutlierFactor = 4;
  // The others need enough calls that, at the outlier's share, this many of them would be bad.
  static constexpr double kLeastExpectedFaults = 3;

  // A service hangs at this share of abandoned calls, or at its error threshold if that is higher.
  // The share is high, because callers also abandon calls for reasons of their own.
  static constexpr double kAbandonedShare = 0.4;
  // It also hangs if callers wait in vain for this many times its median duration.
  static constexpr double kHangFactor = 10;
  // During a hang, this quantile replaces the median, which the hang itself raises.
  static constexpr double kFastestQuantile = 0.001;
  // Overdue calls indicate a new hang only if this quantile of the durations is below this time.
  static constexpr double kQuickQuantile = 0.99;
  static constexpr std::uint64_t kQuickUs = kOverdueAfterUs / 2;

  // Timeouts eject a replica only if its calls typically last this long, which is a second less the
  // error of the histogram. They must also last kLeastSlowFactor times as long as at the others.
  static constexpr std::uint64_t kFairTimeoutNs = 800 * kNsPerMs;

  // This many network round trips are deducted from a replica's duration before it is compared.
  static constexpr std::uint64_t kDeductedRoundTrips = 2;
  // The distance of the other replicas lowers the slow factor, but not below these values. The
  // second applies to the test for persistence, and is then divided by kHysteresis.
  static constexpr double kLeastSlowFactor = 2;
  static constexpr double kLeastPersistingSlowFactor = 3;
  // A smaller difference in duration is ignored, because scheduling alone can cause it.
  static constexpr std::uint64_t kLeastSlowdownNs = 20 * kNsPerMs;

  // A deeper service can delay a service if it gets more than one call for this many of the
  // latter's calls.
  static constexpr std::uint64_t kDependencyOneIn = 4;
  // Each call that a service loses to a deeper one explains this many of its own handler errors.
  static constexpr std::uint64_t kHandlerErrorsPerLostCall = 2;
  // This many more may remain unexplained, because reports arrive at different times.
  static constexpr std::uint64_t kHandlerErrorMargin = 25;
  // Each lost call explains this many bad or overdue calls in total.
  static constexpr std::uint64_t kBadCallsPerLostCall = 20;
};

}  // namespace sluice::calls
