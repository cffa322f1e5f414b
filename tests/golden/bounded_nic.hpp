// Replaces the drivers of the golden world's ports by NICs with bounded receive rings, in virtual
// time. Frames arrive at random times, and a full ring misses them. Time advances by a fixed cost
// for each frame that the worker reads or sends, so the results do not depend on the machine.
// One object at a time; one thread.
#pragma once

#include <rte_ethdev.h>

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <queue>
#include <random>
#include <utility>
#include <vector>

#include "tests/golden/world.hpp"

namespace sluice::golden {

// Frames of one kind. The NIC recognises them by their last two bytes, which it overwrites.
struct Flow {
  Bytes frame;
  std::uint16_t port = 0;
  double load = 0;  // 1 is the rate that the worker can forward

  std::uint64_t offered = 0;
  std::uint64_t missed = 0;   // by the ring
  std::uint64_t arrived = 0;  // at an egress port, the kernel or the control plane
  std::uint64_t lost() const { return offered - arrived; }
};

class BoundedNic {
 public:
  static constexpr std::uint64_t kForwardTicks = 1000;  // to read and forward a message

  // Reading and discarding a message costs `discard_ticks`.
  BoundedNic(World& world, std::uint32_t ring_frames, std::uint64_t discard_ticks);
  ~BoundedNic();
  BoundedNic(const BoundedNic&) = delete;
  BoundedNic& operator=(const BoundedNic&) = delete;

  static std::uint64_t now() noexcept;
  void pass(std::uint64_t ticks) { now_ += ticks; }
  // Forwarding costs so much more while many buffers are in use, as they no longer fit in a cache.
  void set_cold_ticks(std::uint64_t ticks) { cold_ticks_ = ticks; }

  // The reference stays valid. With a load of 0, frames arrive only through inject().
  Flow& add(Bytes frame, double load, std::uint16_t port = 0);
  void inject(const Flow& flow, unsigned frames);
  void stop_flows();
  bool is_empty() const;
  // Counts the frames that have left for the kernel and the control plane.
  void collect();

 private:
  using Arrival = std::pair<std::uint64_t, std::uint16_t>;  // time and flow

  static std::uint16_t receive(void* ring, rte_mbuf** frames, std::uint16_t most);
  static std::uint16_t transmit(void* ring, rte_mbuf** frames, std::uint16_t n);
  void schedule(std::uint16_t flow, std::uint64_t after);
  void arrive(std::uint16_t flow);
  void catch_up();

  World& world_;
  std::uint32_t ring_frames_;
  std::uint64_t discard_ticks_;
  std::uint64_t cold_ticks_ = 0;
  std::uint64_t now_;
  std::deque<Flow> flows_;
  std::priority_queue<Arrival, std::vector<Arrival>, std::greater<>> arrivals_;
  std::array<std::deque<std::uint16_t>, kPorts> rings_;
  std::array<void*, kPorts> queue_data_{};
  std::array<struct rte_eth_fp_ops, kPorts> drivers_{};
  std::mt19937_64 random_{1};  // NOLINT(cert-msc51-cpp): the runs must be repeatable
};

}  // namespace sluice::golden
