// Finds where the messages of a trial were lost, by comparing the generator's counters with the
// router's. The four places always add up to the trial's loss. Main thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "sluice/loadtest/router_counts.hpp"

namespace sluice::loadtest {

struct Outcome;

struct LossAccount {
  std::uint64_t generator = 0;
  std::uint64_t way_in = 0;  // includes the frames that reached the router damaged
  std::uint64_t router = 0;
  std::uint64_t way_out = 0;
  std::uint64_t rejected = 0;          // the part of `router` that congestion does not explain
  bool way_in_includes_queue = false;  // of the router's port, which counts no overflows
  bool is_router_link_down = false;
};

// Returns nothing if the counters are not available.
using ReadRouter = std::function<std::optional<RouterCounts>(CountsRequest)>;

// Sets the account of a trial that has just ended, unless the router has restarted or does not
// answer. `before` is the reading from the trial's start. This can take a second.
void account_for(Outcome& trial, const std::optional<RouterCounts>& before, const ReadRouter& read);

// Lists the places with losses, as in "3 on the way in, 40 in the router".
std::string places_text(const LossAccount& lost);

}  // namespace sluice::loadtest
