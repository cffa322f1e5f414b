// Decides which worker polls each receive queue of a port, and through which queue each worker
// sends, from the configuration and the driver's limits. No DPDK; a pure function.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "sluice/base/result.hpp"

namespace sluice::dataplane {

struct QueueWish {
  std::optional<std::uint32_t> rx_queues;  // as configured; nullopt: one per serving worker
  std::vector<std::uint16_t> serving;      // workers that receive from the port, never empty
  std::uint16_t workers = 1;               // all workers; each must be able to send
  // The serving workers, in the order in which they take on work that not all of them can share.
  // If this is empty, the order is that of `serving`.
  std::vector<std::uint16_t> preferred{};
  // Ports with too few queues for their workers take turns, so that every worker gets some queue.
  std::size_t turn = 0;
};

struct QueueLimits {
  std::uint16_t max_rx = 1;
  std::uint16_t max_tx = 1;
  bool equal = false;            // the driver requires as many receive as transmit queues
  bool power_of_two_rx = false;  // the number of receive queues must be a power of two
};

struct QueuePlan {
  std::uint16_t rx_queues = 0;
  std::uint16_t tx_queues = 0;
  std::vector<std::uint16_t> poller;  // by receive queue: the worker that polls it
  // True if there are at least twice as many serving workers as receive queues. Workers without a
  // queue then receive frames over rings. Otherwise, they receive nothing from this port.
  bool dispatch = false;
  std::vector<std::uint16_t> sender;    // by worker: the worker through whose queue it sends
  std::vector<std::uint16_t> tx_owner;  // by transmit queue: the worker that uses it
  std::uint16_t kernel_sender = 0;      // the worker that transmits the kernel's frames

  // Returns whether the worker has a transmit queue of its own.
  bool own_tx(std::uint16_t worker) const noexcept { return sender[worker] == worker; }
  std::uint16_t tx_queue_of(std::uint16_t owner) const noexcept {
    return static_cast<std::uint16_t>(std::ranges::find(tx_owner, owner) - tx_owner.begin());
  }
};

// Returns a value for QueueWish::preferred. `load` is the number of ports that each worker serves.
// The workers with the lowest load come first, and ports with consecutive numbers begin with
// different ones. The order descends, because the first worker polls a NIC's queue 0, which also
// receives all frames that RSS cannot hash.
std::vector<std::uint16_t> rank_workers(std::vector<std::uint16_t> serving,
                                        const std::vector<unsigned>& load, std::size_t port_number);

Result<QueuePlan> plan_queues(const QueueWish& wish, const QueueLimits& limits);

}  // namespace sluice::dataplane
