// The ports to which a worker sends from now on. The manager prepares it, because a worker never
// allocates; the worker adopts it between two bursts, and leaves the parts in it that it no longer
// needs. One owner at a time.
#pragma once

#include <array>
#include <cstdint>
#include <memory>

#include "dataplane/pipeline/ports.hpp"
#include "dataplane/pipeline/transmit_backlog.hpp"

namespace sluice::dataplane {

struct PortChange {
  void prepare(const std::array<PortEgress, kMaxPorts>& next) {
    ways = next;
    for (unsigned port = 0; port < kMaxPorts; ++port) {
      // lint: allow allocation: by the manager
      if (ways[port].exists()) backlogs[port] = std::make_unique<TransmitBacklog>(ways[port]);
    }
  }

  std::array<PortEgress, kMaxPorts> ways{};
  // Before the change: one for each reachable port. After it: those that the worker does not use.
  std::array<std::unique_ptr<TransmitBacklog>, kMaxPorts> backlogs;
  std::uint32_t fresh = 0;  // bit per port whose counters start at zero
};

}  // namespace sluice::dataplane
