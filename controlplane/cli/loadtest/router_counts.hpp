// Reads the router's counters for the ports of a load test, and serves them to the generator. One
// thread.
#pragma once

#include <chrono>
#include <optional>

#include "controlplane/cli/loadtest/load_inputs.hpp"
#include "sluice/loadtest/router_counts.hpp"

namespace sluice::cli::load_run {

// Adds the counters of a port on which the test's messages arrive. Messages that an overloaded
// worker discards count as overflows, because the receive queue would otherwise have lost them.
void add_ingress(const api::PortStats& stats, loadtest::RouterCounts& to);

// Returns nothing if the router does not answer.
std::optional<loadtest::RouterCounts> router_counts(const Context& c, const Tested& router);

// Waits until the router has read the counters of its NICs again, which it does once a second.
void wait_for_nic_counters(const Context& c, const Tested& router);

// Waits up to `timeout` for a request from the generator, and answers it.
void serve_counts(const Context& c, const Tested& router, int socket,
                  std::chrono::milliseconds timeout);

}  // namespace sluice::cli::load_run
