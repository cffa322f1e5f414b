// The router's ports by index: publishes their properties to the workers and the control plane, and
// monitors their links. Main thread, which later runs the manager loop. Workers see only PortTable
// and the queue plans. Ports can be added and removed while the workers run. A port keeps its
// index, so there can be gaps.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "dataplane/io/card/transmit_watch.hpp"
#include "dataplane/io/mempools.hpp"
#include "dataplane/io/open_port.hpp"
#include "dataplane/io/placement.hpp"
#include "dataplane/io/queue_plan.hpp"
#include "dataplane/io/wires.hpp"
#include "dataplane/pipeline/ports.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/link/nics.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

struct LinkChange {
  std::uint16_t port = 0;
  bool up = false;
  std::uint32_t speed_mbps = 0;
};

// Writes the state of a link into the status segment, where the control plane polls it.
void publish_link(link::PortInfo& info, bool up, std::uint32_t speed_mbps) noexcept;

class Ports {
 public:
  using Opener = std::function<Result<std::unique_ptr<OpenPort>>(
      const config::Port&, const PortsOptions&, const Mempools&)>;
  // Opens all ports in the order of the configuration. Fails if there are network ports and
  // `open` returns only stand-ins for them. `pools`, `status` and `nics` must outlive this object.
  static Result<std::unique_ptr<Ports>> create(const PortsOptions& options, const Mempools& pools,
                                               link::StatusRegion& status, link::NicRegion& nics,
                                               const Opener& open = OpenPort::open);
  Ports(const Ports&) = delete;
  Ports& operator=(const Ports&) = delete;

  Status start();  // starts the ports that do not run yet
  void stop() noexcept;

  std::uint16_t count() const noexcept { return table_.count; }  // one more than the last index
  const PortTable& table() const noexcept { return table_; }
  OpenPort* at(std::uint16_t port) const noexcept { return ports_[port].get(); }  // null: a gap
  const PortsOptions& options() const noexcept { return options_; }
  std::vector<PlacedPort> placement() const;
  Wire wire(std::uint16_t port) const { return ports_[port]->wire(); }
  // Frees the frames that a started port has received.
  void discard_received(std::uint16_t port) noexcept;

  // Adds a started port at the index of a gap, or at count(). Workers do not use it yet.
  void add(std::uint16_t index, std::unique_ptr<OpenPort> port);
  // From now on, no message is sent to the port. Workers may still use the port until they have
  // switched to the new set of ports; then call forget().
  std::unique_ptr<OpenPort> remove(std::uint16_t index);
  void forget(std::uint16_t index, const OpenPort& port);
  // Publishes properties of OpenPort::wanted that have changed.
  void publish(std::uint16_t index);

  // Takes the last known links, updates the workers' bits and PortInfo, and returns the changes.
  // The drivers are queried in the background, so call this again after NicEvents::link_changed.
  // Bonds speak LACP in this call.
  std::vector<LinkChange> poll_links();
  // See LocalPort::set_out_of_service().
  void set_out_of_service(bool is_out) noexcept;
  // The longest time between two calls of poll_links().
  std::uint64_t link_poll_ns() const noexcept;
  // Has the port's addresses announced as soon as it has a link. A new link does so by itself.
  void announce_soon(std::uint16_t port) noexcept;
  // Call after poll_links(). Returns the ports whose addresses must be announced now.
  std::vector<std::uint16_t> take_announcements(std::uint64_t now_ns);
  bool is_up(std::uint16_t port) const noexcept {
    return (table_.up.load(std::memory_order_relaxed) >> port & 1) != 0;
  }
  bool all_up() const noexcept;  // except for ports that are disabled or not open
  // Whether the transmitter of the port's NIC, or of a bond member, has hung for long enough.
  bool must_reopen(std::uint16_t port, std::size_t position) const noexcept {
    return transmitters_[port][position].must_reopen();
  }
  // Requests the drivers' counters, such as those of lost frames. Call this every second.
  void poll_counters();
  // Call this after NicEvents::reading_ready.
  void publish_counters();
  // The counter of a receive queue, for the worker that polls the queue.
  link::ReceiveQueueInfo* queue_counters(std::uint16_t port, std::uint16_t queue) const noexcept {
    return &nics_.port[port].queue[queue];
  }

 private:
  Ports(const PortsOptions& options, link::StatusRegion& status, link::NicRegion& nics);
  LinkChange ask_link(std::uint16_t index);
  LinkChange ask_driver(std::uint16_t index) const;
  LinkChange ask_tap(std::uint16_t index);
  Status check_network() const;
  void publish_open_error(std::uint16_t index);
  void publish_reading(const Nic& nic, std::uint16_t index, std::size_t position);
  void watch_transmitters(std::uint16_t index, std::uint64_t now_ns);
  void count_transmitted(std::uint16_t index, std::size_t position, const DriverCounters& counters);
  link::TransmitterInfo transmitter_info(std::uint16_t index, std::size_t position) const;

  PortsOptions options_;
  link::StatusRegion& status_;
  link::NicRegion& nics_;
  UniqueFd link_changed_;
  UniqueFd reading_ready_;
  std::array<std::shared_ptr<const NicReading>, kMaxPorts> published_;  // by DPDK port
  UniqueFd control_;  // for questions about kernel interfaces (interface_request.hpp)
  PortTable table_;
  std::array<std::unique_ptr<OpenPort>, kMaxPorts> ports_;
  struct Announcing {
    unsigned left = 0;
    std::uint64_t next_ns = 0;
  };
  std::array<Announcing, kMaxPorts> announcing_;
  std::array<std::array<TransmitWatch, kMaxTransmitters>, kMaxPorts> transmitters_;
};

}  // namespace sluice::dataplane
