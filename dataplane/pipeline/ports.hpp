// The ports as the pipeline sees them: their properties, and one bit per port whose link is up. The
// manager thread describes a port before it gives the port to the workers (Worker::change_ports).
// While they use it, only `up`, the MTU, which they do not read, and the indexes of ports change.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "sluice/base/cacheline.hpp"
#include "sluice/route/limits.hpp"
#include "sluice/wire/inet.hpp"

struct rte_ring;

namespace sluice::dataplane {

class TransmitPaths;

inline constexpr std::uint16_t kNoPort = UINT16_MAX;

// For the indexes in the table. Relaxed, because a worker uses only ports that it has been given.
inline std::uint16_t load_index(const std::uint16_t& index) noexcept {
  return __atomic_load_n(&index, __ATOMIC_RELAXED);
}
inline void store_index(std::uint16_t& index, std::uint16_t value) noexcept {
  std::atomic_ref(index).store(value, std::memory_order_relaxed);
}

struct PortFacts {
  MacAddress mac{};
  std::uint16_t dpdk_port = kNoPort;
  std::uint16_t vlan = 0;  // 0: messages have no VLAN tag
  std::uint16_t mtu = 1500;
  std::uint16_t latency_probes_to = kNoPort;  // port index; see latency_probe.hpp
  // Whether the driver can send frames of several segments (RTE_ETH_TX_OFFLOAD_MULTI_SEGS). If so,
  // the copies for the members of a group share one payload; otherwise each copy has its own.
  // RTE_ETH_TX_OFFLOAD_MBUF_FAST_FREE must not be enabled on any port, because shared payloads are
  // reference-counted.
  bool sends_segments = false;
  // The driver of a bond answers marker frames only when it is called, so workers call it
  // regularly.
  bool bond = false;
};

// Indexed by the port's position in the configuration, as in PortInfo and Adjacency::port.
struct PortTable {
  std::array<PortFacts, kMaxPorts> port{};
  std::array<std::uint16_t, kMaxPorts> index_of_dpdk_port;  // kNoPort: not in this table
  std::uint16_t count = 0;
  // The worker that transmits the kernel's frames on each port. Only the manager uses this.
  std::array<std::uint16_t, kMaxPorts> kernel_sender{};
  alignas(kCacheLineBytes) std::atomic<std::uint32_t> up{0};  // bit per port; a hint, relaxed

  PortTable() { index_of_dpdk_port.fill(kNoPort); }
};
static_assert(kMaxPorts == 32, "`up` has one bit per port");

inline constexpr std::uint16_t kNoQueue = UINT16_MAX;

// How a worker sends through a port: with its own transmit queue, or through a ring to a worker
// that has one.
struct PortEgress {
  std::uint16_t tx_queue = kNoQueue;
  rte_ring* through = nullptr;       // used without a tx_queue; if neither is set: unreachable
  std::uint16_t through_worker = 0;  // the worker that reads the ring `through`
  TransmitPaths* paths = nullptr;    // only with a tx_queue; a bond must have them

  bool exists() const noexcept { return tx_queue != kNoQueue || through != nullptr; }
  friend bool operator==(const PortEgress&, const PortEgress&) = default;
};

// Returns a bit for each port that the worker can reach.
inline std::uint32_t reachable_ports(const std::array<PortEgress, kMaxPorts>& ways) noexcept {
  std::uint32_t ports = 0;
  for (unsigned port = 0; port < kMaxPorts; ++port)
    ports |= std::uint32_t{ways[port].exists()} << port;
  return ports;
}

}  // namespace sluice::dataplane
