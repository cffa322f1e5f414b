#include "dataplane/loadtest/loss_account.hpp"

#include <algorithm>
#include <cstdint>

#include "dataplane/loadtest/generator.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::loadtest {

GeneratorCounts generator_counts(const Outcome& trial) {
  return {.sent = trial.sent + trial.replies,
          .received = std::min(trial.sent, trial.received) + trial.replies,
          .unsent = trial.unsent,
          .missed = trial.missed};
}

void account_for(Outcome& trial, const std::optional<RouterCounts>& before,
                 const ReadRouter& read) {
  const auto since_start = [&](CountsRequest request) {
    auto counts = counts_between(before, read(request));
    if (counts) counts->overflows += trial.refused;  // which only the generator can count
    return counts;
  };
  const auto at_end = since_start(CountsRequest::kRouter);
  if (!at_end) return;
  if (trial.includes_other_frames) trial.received = std::min(trial.received, at_end->forwarded);
  const GeneratorCounts own = generator_counts(trial);
  if (const auto lost = locate_losses(own, *at_end); lost && lost->way_in + lost->way_out == 0) {
    trial.lost = lost;
    return;
  }
  // The router's NICs may have lost these messages without having reported it yet.
  const std::uint64_t begin_ns = monotonic_ns();
  auto settled = since_start(CountsRequest::kSettled);
  // A stalled router empties its queues once, whereas other traffic keeps arriving.
  const auto later = settled && settled->received != at_end->received
                         ? since_start(CountsRequest::kSettled)
                         : settled;
  trial.waited_seconds += static_cast<double>(monotonic_ns() - begin_ns) / 1e9;
  if (!settled || !later) return;
  // A message that the router forwarded after the trial's end counts as lost in the router.
  settled->forwarded = at_end->forwarded;
  trial.lost = locate_losses(own, *settled, later->received != settled->received);
  trial.has_other_traffic = !trial.lost;
}

}  // namespace sluice::loadtest
