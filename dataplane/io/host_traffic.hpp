// Carries frames between the kernel and the workers: from the workers' to_host rings to the host
// interfaces, and from a host interface to the transmit ring of a worker that serves the port.
// Manager thread only; every turn is bounded. On a port with a VLAN, the kernel receives frames of
// that VLAN without the tag and frames with other tags unchanged; untagged frames are dropped,
// except LLDP.
#pragma once

#include <rte_mempool.h>

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "dataplane/io/host_interface.hpp"
#include "dataplane/pipeline/ports.hpp"
#include "dataplane/worker/context.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

struct HostTrafficOptions {
  std::vector<const WorkerContext*> workers;  // by index
  const PortTable* ports = nullptr;
  rte_mempool* mempool = nullptr;
  link::WorkerCounters* counters = nullptr;  // the manager's
  // Set if no kernel answers ARP: whether a port has this address.
  std::function<bool(std::uint16_t, const IpAddress&)> answers_arp_for = {};
};

class HostTraffic {
 public:
  // `interfaces` has one element for each port, by index.
  HostTraffic(HostTrafficOptions options, std::vector<HostInterface> interfaces);

  // Sets the interface of a port, and returns the previous one.
  HostInterface exchange(std::uint16_t port, HostInterface interface);

  std::vector<HostInterface>& interfaces() noexcept { return interfaces_; }

  // Passes a burst from each worker to the kernel. Returns true if there may be more.
  bool to_kernel() noexcept;
  // Sends a burst from the kernel through a port. Frames that do not fit into the worker's ring
  // stay in the kernel's queue; if that queue overflows, the kernel drops and counts them.
  enum class Taken : std::uint8_t { kAll, kMore, kNoRoom };
  Taken from_kernel(std::uint16_t port) noexcept;

  // Sends a short frame without a VLAN tag as if it came from the kernel; drops it if there is no
  // room.
  void send(std::uint16_t port, std::span<const std::uint8_t> bytes) noexcept;

  // Returns true if the to_host rings are empty. Call before the manager sleeps.
  bool idle() const noexcept;

 private:
  void to_kernel(rte_mbuf& frame) noexcept;
  bool answer_arp(std::uint16_t port, const rte_mbuf& frame) noexcept;
  bool write(std::uint16_t port, const rte_mbuf& frame, std::uint32_t vlan_bytes) noexcept;

  HostTrafficOptions options_;
  std::vector<HostInterface> interfaces_;
};

}  // namespace sluice::dataplane
