// Reads how many test messages each worker has processed, so that the load test can report how
// evenly they share the traffic. One thread.
#pragma once

#include "controlplane/cli/shell/context.hpp"
#include "sluice/loadtest/worker_shares.hpp"

namespace sluice::cli::load_run {

// Returns the counts of the workers that serve the port, or none if the router does not answer.
loadtest::WorkerCounts worker_counts(const Context& c, const api::Port& port);

}  // namespace sluice::cli::load_run
