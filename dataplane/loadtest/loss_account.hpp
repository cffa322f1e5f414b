// Reads the router's counters after a trial, until they show where its messages were lost. Main
// thread.
#pragma once

#include <functional>
#include <optional>

#include "sluice/loadtest/loss_places.hpp"

namespace sluice::loadtest {

struct Outcome;

// Returns nothing if the counters are not available.
using ReadRouter = std::function<std::optional<RouterCounts>(CountsRequest)>;

GeneratorCounts generator_counts(const Outcome& trial);

// Sets the account of a trial that has just ended, unless the router has restarted, does not answer
// or carries other traffic. `before` is the reading from the trial's start. This can take two
// seconds.
void account_for(Outcome& trial, const std::optional<RouterCounts>& before, const ReadRouter& read);

}  // namespace sluice::loadtest
