#include "dataplane/loadtest/loss_account.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "dataplane/loadtest/generator.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::loadtest {
namespace {

// Counts the messages that passed each point of the path. NICs also count other frames, so each
// count is bounded by its neighbours. A reply is one more message on the same path.
LossAccount account_of(const Outcome& trial, const RouterCounts& router) {
  const auto without = [](std::uint64_t all, std::uint64_t part) {
    return all - std::min(all, part);
  };
  const std::uint64_t offered = trial.sent + trial.replies;
  const std::uint64_t arrived = std::min(trial.sent, trial.received) + trial.replies;
  const std::uint64_t counted = std::clamp(router.received + router.overflows, arrived, offered);
  const std::uint64_t left_generator = std::max(without(offered, trial.unsent), counted);
  const std::uint64_t at_router = router.counting == Overflows::kImplied ? left_generator : counted;
  const std::uint64_t left_router =
      std::clamp(without(router.forwarded, router.unsent), arrived, at_router);
  const std::uint64_t at_generator = std::min(arrived + trial.missed, left_router);
  return {.generator = (offered - left_generator) + (at_generator - arrived),
          .way_in = left_generator - at_router,
          .router = at_router - left_router,
          .way_out = left_router - at_generator,
          .rejected = std::min(router.rejected, at_router - left_router),
          .way_in_includes_queue = router.counting == Overflows::kUnknown,
          .is_router_link_down = router.links_down != 0};
}

}  // namespace

void account_for(Outcome& trial, const std::optional<RouterCounts>& before,
                 const ReadRouter& read) {
  const auto at_end = counts_between(before, read(CountsRequest::kRouter));
  if (!at_end) return;
  if (trial.includes_other_frames) trial.received = std::min(trial.received, at_end->forwarded);
  if (const LossAccount lost = account_of(trial, *at_end); lost.way_in + lost.way_out == 0) {
    trial.lost = lost;
    return;
  }
  // The router's NICs may have lost these messages without having reported it yet.
  const std::uint64_t begin_ns = monotonic_ns();
  auto settled = counts_between(before, read(CountsRequest::kSettled));
  trial.waited_seconds += static_cast<double>(monotonic_ns() - begin_ns) / 1e9;
  if (!settled) return;
  // A message that the router forwarded after the trial's end counts as lost in the router.
  settled->forwarded = at_end->forwarded;
  trial.lost = account_of(trial, *settled);
}

std::string places_text(const LossAccount& lost) {
  std::string text;
  const auto add = [&](std::uint64_t count, std::string_view place) {
    if (count != 0) text += fmt::format("{}{} {}", text.empty() ? "" : ", ", count, place);
  };
  add(lost.generator, "in the generator");
  add(lost.way_in, lost.way_in_includes_queue ? "on the way in or in the router's receive queue"
                                              : "on the way in");
  add(lost.router, "in the router");
  add(lost.way_out, "on the way out");
  return text;
}

}  // namespace sluice::loadtest
