// Decides what made a trial fail, and what limited a search.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <ranges>

#include "dataplane/loadtest/report.hpp"

namespace sluice::loadtest {
namespace {

constexpr double kRateWithoutLink = 20e6;  // the first of a search, if the line rate is unknown

double share(std::uint64_t part, std::uint64_t whole) {
  return whole == 0 ? 0 : static_cast<double>(part) / static_cast<double>(whole);
}

// Returns the messages per second that the link carries; 0: not known.
double line_rate(const Series& series, const Method& method) {
  constexpr double kAroundBytes = 24;  // preamble, frame check sequence and gap of Ethernet
  return method.link_bits_per_s / ((series.mean_bytes + kAroundBytes) * 8);
}

Verdict disturbed(const Outcome& trial) {
  return {Limit::kCore,
          fmt::format("other programs used the core of {} for {:.1f} % of the time",
                      trial.lost_core >= trial.router_lost_core ? "the generator" : "a worker",
                      trial.worst_lost_core() * 100)};
}

// Whether the generator or a worker was without its core for long enough to explain the loss.
bool is_lost_in_pauses(const Outcome& trial, std::uint64_t lost) {
  constexpr double kQueued = 256;  // a pause in which fewer messages arrive fills no queue
  const double in_pauses = trial.worst_lost_core() * static_cast<double>(trial.sent);
  return in_pauses >= std::max(kQueued, static_cast<double>(lost) / 2);
}

// Says which losses of the generator look like losses on the way out.
std::string_view way_out_caveat(const Method& method) {
  if (method.hides_overflows) return ", which includes the kernel's queue for the generator";
  if (method.is_pktgen && !method.is_virtual)
    return ", which includes drops that Pktgen's NIC reports only in its extended counters";
  return {};
}

// Names the place that lost the most messages. A pause explains only the overflow of a queue.
Verdict verdict_on_account(const Outcome& trial, const LossAccount& lost, const Method& method) {
  const std::uint64_t all = trial.sent - trial.received;
  const std::uint64_t hidden = method.hides_overflows ? lost.way_out : 0;
  const std::string why =
      fmt::format("{} of {} messages were lost: {}{}", all, trial.sent, places_text(lost),
                  lost.way_out != 0 ? way_out_caveat(method) : "");
  const std::uint64_t in_queues = lost.generator + lost.router - lost.rejected + hidden +
                                  (lost.way_in_includes_queue ? lost.way_in : 0);
  if (2 * in_queues >= all && is_lost_in_pauses(trial, all))
    return {Limit::kCore, fmt::format("{}, and {}", disturbed(trial).why, why)};
  const Limit way_in = lost.way_in_includes_queue ? Limit::kWayInOrQueue : Limit::kWayIn;
  const Limit way_out = method.hides_overflows ? Limit::kWayOutOrQueue : Limit::kWayOut;
  using Place = std::pair<std::uint64_t, Limit>;
  const std::array<Place, 4> places = {{{lost.router, Limit::kRouter},
                                        {lost.generator, Limit::kGenerator},
                                        {lost.way_in, way_in},
                                        {lost.way_out, way_out}}};
  return {std::ranges::max(places, {}, &Place::first).second, why};
}

Verdict verdict_on_loss(const Outcome& trial, const Method& method) {
  if (trial.lost) return verdict_on_account(trial, *trial.lost, method);
  const std::uint64_t lost = trial.sent - std::min(trial.sent, trial.received);
  if (is_lost_in_pauses(trial, lost)) return disturbed(trial);
  if (trial.missed != 0 && 2 * trial.missed >= lost) {
    return {Limit::kGenerator,
            fmt::format("the generator's device had no buffer space for {} frames", trial.missed)};
  }
  if (2 * trial.unsent >= lost) {
    return {Limit::kGenerator,
            fmt::format("the generator's device failed to transmit {} frames", trial.unsent)};
  }
  return {method.crosses_network ? Limit::kRouterOrNetwork : Limit::kRouter,
          fmt::format("{} of {} messages were lost{}", lost, trial.sent,
                      method.is_virtual && !method.crosses_network
                          ? " by the router or its virtual ports"
                          : "")};
}

Verdict verdict_on_rate(const Outcome& trial, const Series& series, const Method& method) {
  const double line = line_rate(series, method);
  if (line > 0 && trial.sent_rate() >= line * (1 - 2 * Method::kWidth))
    return {Limit::kLink, fmt::format("the link carries at most {}", rate_text(line))};
  const double done = share(trial.sent, trial.wanted);
  const double lost = trial.worst_lost_core();
  const bool is_held_up = trial.held_up_share >= Method::kWidth;
  // A pause can cost twice its time. Far above its rate, the generator fails on a whole core too.
  const double despite_pauses = is_held_up ? 1 - 2 * lost : (1 - lost) * (1 - lost);
  if (lost >= Method::kWidth && done >= despite_pauses - Method::kWidth) return disturbed(trial);
  const std::string reached = rate_text(trial.sent_rate());
  if (!is_held_up)
    return {Limit::kGenerator, fmt::format("the generator could send only {}", reached)};
  if (method.is_virtual && method.crosses_network) {
    return {Limit::kRouterOrNetwork,
            fmt::format("the generator's interface accepted only {}", reached)};
  }
  if (method.is_virtual) {
    return {
        Limit::kRouter,
        fmt::format("the router, which also does the work of its virtual ports, accepted only {}",
                    reached)};
  }
  return {Limit::kLink,
          fmt::format("the generator's NIC accepted only {}; check its slot and pause frames",
                      reached)};
}

}  // namespace

double first_rate(const Series& series, const Method& method) {
  if (method.most != 0) return method.most;
  return method.link_bits_per_s != 0 ? line_rate(series, method) : kRateWithoutLink;
}

Verdict verdict_of(const Outcome& trial, double tolerated, const Series& series,
                   const Method& method) {
  if (trial.sent != 0 && trial.loss() > tolerated) return verdict_on_loss(trial, method);
  return trial.kept_rate() ? Verdict{} : verdict_on_rate(trial, series, method);
}

Verdict verdict_of(const Rate& rate, const Series& series, const Method& method) {
  // Of trials at the same rate, the last one is the longest.
  for (const Outcome& trial : series.trials | std::views::reverse) {
    if (trial.rate != rate.above) continue;
    Verdict verdict = verdict_of(trial, rate.tolerated, series, method);
    if (verdict.limit == Limit::kNone) continue;
    verdict.why = fmt::format("at {}, {}", rate_text(trial.rate), verdict.why);
    return verdict;
  }
  const double first = first_rate(series, method);
  if (method.most == 0 && method.link_bits_per_s != 0)
    return {Limit::kLink, fmt::format("the router carried the line rate of {}", rate_text(first))};
  return {Limit::kCeiling,
          fmt::format("no rate above {} was tried; raise --most", rate_text(first))};
}

}  // namespace sluice::loadtest
