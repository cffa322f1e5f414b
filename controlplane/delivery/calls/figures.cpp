#include "controlplane/delivery/calls/figures.hpp"

namespace sluice::calls {

Outcomes<std::uint64_t> outcomes_of(const CallRow& row) {
  Outcomes<std::uint64_t> sum{.calls = row.calls,
                              .failed = faults_in(row.failed),
                              .caller_faults = row.client_errors,
                              .cancelled = row.failed_as(CallFailure::kCancelled),
                              .abandoned = row.abandoned,
                              .open = row.open,
                              .overdue = row.overdue};
  if (row.kind == CallKind::kHandled)
    return {.handled = row.calls, .handler_failures = sum.errors()};
  if (row.period_ms == 0) {  // An older agent reports less, so these counts are estimates.
    if (row.last_error && is_client_error(row.last_error->reason, row.last_error->code))
      sum.caller_faults = row.failed_as(CallFailure::kHandlerError);
    if (sum.cancelled == row.calls && row.taken.sum_us >= row.calls * kAbandonedAfterUs)
      sum.abandoned = sum.cancelled;
  }
  for (std::size_t i = 0; i < kCallFailures; ++i) {
    const auto reason = static_cast<CallFailure>(i);
    if (reason != CallFailure::kCancelled && is_caller_fault(reason))
      sum.caller_faults += row.failed[i];
  }
  for (const MemberCalls& member : row.members) {
    sum.timed += member.timed;
    sum.bucket_sum += member.bucket_sum;
  }
  sum.caller_faults = std::min(sum.caller_faults, sum.failed);
  return sum;
}

void OutcomeWindow::add(const Outcomes<std::uint64_t>& outcomes, std::uint32_t now_s) {
  constexpr std::uint32_t kLongestGapS = 330;
  constexpr std::uint64_t kLongestStreak = 10;
  steps_.at(now_s / kStepS).add(outcomes);
  added_s_ = now_s;
  const std::uint64_t errors = outcomes.errors();
  if (errors + outcomes.abandoned + outcomes.overdue != 0 && failed_s_ != now_s) {
    if (now_s - failed_s_ > kLongestGapS) streak_ = 0;
    // The gap grows gradually, because two bursts of errors do not predict a third one.
    gap_s_ = streak_ == 0 ? 0 : std::clamp(now_s - failed_s_, gap_s_, (2 * gap_s_) + 30);
    failed_s_ = now_s;
  }
  const std::uint64_t ended = outcomes.calls + outcomes.handled;
  const std::uint64_t answers = ended - std::min(ended, errors + outcomes.cancelled);
  const std::uint64_t sum = streak_ + errors;
  streak_ = static_cast<std::uint32_t>(std::min(sum - std::min(sum, answers), kLongestStreak));
  if (streak_ == 0) gap_s_ = 0;
}

RecentOutcomes OutcomeWindow::recent(std::uint32_t now_s, std::uint32_t fresh_s) const {
  RecentOutcomes sum;
  sum.is_fresh = has_failed(now_s, fresh_s);
  sum.streak = sum.is_fresh ? streak_ : 0;
  steps_.for_each_recent(now_s, [&](const auto& step) { sum.minute.add(step); });
  steps_.for_each_recent(now_s, [&](const auto& step) { sum.latest.add(step); }, 2);
  return sum;
}

}  // namespace sluice::calls
