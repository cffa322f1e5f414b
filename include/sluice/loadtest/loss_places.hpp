// Finds where the messages of a load test were lost, by comparing the generator's counters with the
// router's. The four places always add up to the loss. Plain values; any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>

#include "sluice/loadtest/router_counts.hpp"

namespace sluice::loadtest {

// A reply counts as one more message on the same path.
struct GeneratorCounts {
  std::uint64_t sent = 0;
  std::uint64_t received = 0;  // at most `sent`
  std::uint64_t unsent = 0;    // the part of `sent` that its devices failed to transmit
  std::uint64_t missed = 0;    // frames for which its devices had no room

  std::uint64_t lost() const noexcept { return sent - received; }
  GeneratorCounts& operator+=(const GeneratorCounts& other) noexcept {
    sent += other.sent;
    received += other.received;
    unsent += other.unsent;
    missed += other.missed;
    return *this;
  }
};

// The user carries the totals of a generator on another machine to this file, in the directory of
// `sluice loadtest run --files`.
inline constexpr std::string_view kTotalsFile = "generator-totals";

inline std::string totals_text(const GeneratorCounts& counts) {
  return std::to_string(counts.sent) + ' ' + std::to_string(counts.received) + ' ' +
         std::to_string(counts.unsent) + ' ' + std::to_string(counts.missed);
}

inline std::optional<GeneratorCounts> parse_totals(const std::string& text) {
  GeneratorCounts counts;
  std::istringstream words(text);
  words >> counts.sent >> counts.received >> counts.unsent >> counts.missed;
  if (std::string more; !words || words >> more || text.contains('-')) return std::nullopt;
  return counts.received <= counts.sent ? std::optional(counts) : std::nullopt;
}

struct LossAccount {
  std::uint64_t generator = 0;
  std::uint64_t way_in = 0;  // includes the frames that reached the router damaged
  std::uint64_t router = 0;
  std::uint64_t way_out = 0;
  std::uint64_t rejected = 0;          // the part of `router` that congestion does not explain
  bool way_in_includes_queue = false;  // of the router's port, which counts no overflows
  bool is_router_link_down = false;
};

// The router's counters cover whole ports. Returns nothing if other traffic on those ports makes
// them inconclusive. `has_other_traffic` says that the caller has already seen such traffic.
inline std::optional<LossAccount> locate_losses(const GeneratorCounts& generator,
                                                const RouterCounts& router,
                                                bool has_other_traffic = false) {
  const auto without = [](std::uint64_t all, std::uint64_t part) {
    return all - std::min(all, part);
  };
  const std::uint64_t offered = generator.sent;
  const std::uint64_t arrived = generator.received;
  const bool is_mixed =
      has_other_traffic || 2 * without(router.received, offered) >= generator.lost();
  if (is_mixed && router.overflows + router.unsent < generator.lost()) return std::nullopt;
  // These are the messages that passed each point of the path. NICs also count other frames, so
  // each count is bounded by its neighbours, and a surplus never makes up for the router's losses.
  const std::uint64_t reached = router.received + router.overflows;
  const std::uint64_t counted = std::clamp(reached, arrived, offered);
  const std::uint64_t left_generator = std::max(without(offered, generator.unsent), counted);
  const std::uint64_t at_router = router.counting == Overflows::kImplied ? left_generator : counted;
  const std::uint64_t left_router = std::clamp(
      without(router.forwarded, router.unsent + without(reached, offered)), arrived, at_router);
  const std::uint64_t at_generator = arrived + std::min(generator.missed, left_router - arrived);
  return LossAccount{.generator = (offered - left_generator) + (at_generator - arrived),
                     .way_in = left_generator - at_router,
                     .router = at_router - left_router,
                     .way_out = left_router - at_generator,
                     .rejected = std::min(router.rejected, at_router - left_router),
                     .way_in_includes_queue = router.counting == Overflows::kUnknown,
                     .is_router_link_down = router.links_down != 0};
}

// Lists the places with losses, as in "3 on the way in, 40 in the router".
inline std::string places_text(const LossAccount& lost) {
  std::string text;
  const auto add = [&](std::uint64_t count, const char* place) {
    if (count == 0) return;
    text.append(text.empty() ? "" : ", ").append(std::to_string(count)).append(" ").append(place);
  };
  add(lost.generator, "in the generator");
  add(lost.way_in, lost.way_in_includes_queue ? "on the way in or in the router's receive queue"
                                              : "on the way in");
  add(lost.router, "in the router");
  add(lost.way_out, "on the way out");
  return text;
}

}  // namespace sluice::loadtest
