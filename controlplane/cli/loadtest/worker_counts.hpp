// Reads how many test messages each worker has processed, and passes these counts to the generator,
// which has no access to the router's API. One thread.
#pragma once

#include <chrono>

#include "controlplane/cli/shell/context.hpp"
#include "sluice/loadtest/worker_shares.hpp"

namespace sluice::cli::load_run {

// Returns the counts of the workers that serve the port, or none if the router does not answer.
loadtest::WorkerCounts worker_counts(const Context& c, const api::Port& port);

// Waits up to `timeout` for a request from the generator, and answers it.
void serve_worker_counts(const Context& c, const api::Port& port, int socket,
                         std::chrono::milliseconds timeout);

}  // namespace sluice::cli::load_run
