// Decides how DPDK configures a port: queues, descriptors, offloads, buffers. A pure function of
// what the driver reports, what the user wants, and the limits that a driver has but does not
// report. Tests use the values from the drivers' source code, because few of the cards are
// available.
#pragma once

#include <rte_ethdev.h>

#include <cerrno>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "dataplane/io/device.hpp"
#include "dataplane/io/queue_plan.hpp"
#include "sluice/base/result.hpp"

namespace sluice::dataplane {

struct DeviceWish {
  std::uint32_t mtu = 1500;
  std::uint32_t descriptors = 1024;
  QueueWish queues;
  bool rx_interrupts = false;                // workers sleep until frames arrive
  const SoftwareDriver* software = nullptr;  // null: a card
  std::uint32_t buffer_bytes = 2048;         // room for data in a buffer, without headroom
  bool has_vlan = false;
  bool rounds_up = false;  // there are enough buffers for rings of the next power of two
  std::uint16_t max_queues = UINT16_MAX;  // lowered after the device has rejected a plan
};

struct DevicePlan {
  rte_eth_conf conf{};
  rte_eth_rxconf rx{};
  rte_eth_txconf tx{};
  QueuePlan queues;
  std::uint16_t rx_descriptors = 0;
  std::uint16_t tx_descriptors = 0;
  // The longest frame that fits into one buffer as the card uses it. The pipeline drops longer
  // ones.
  std::uint32_t longest_frame = 0;
  bool loses_vlan_tags = false;  // the card takes them out of received frames, unasked

  // Whether the device gets the frames of a VLAN only after it has asked for them.
  bool filters_vlans() const noexcept {
    return (conf.rxmode.offloads & RTE_ETH_RX_OFFLOAD_VLAN_FILTER) != 0;
  }
  bool sends_segments() const noexcept {
    return (conf.txmode.offloads & RTE_ETH_TX_OFFLOAD_MULTI_SEGS) != 0;
  }
};

inline bool is_virtual_function(std::string_view driver) noexcept {
  return driver.ends_with("_vf") || driver == "net_iavf";
}

// The driver of igb's virtual functions can miss the reset of their card, and then reports a link
// for a function that receives nothing. The link's return is the only sign.
inline bool misses_resets(std::string_view driver) noexcept {
  return driver == "net_e1000_igb_vf";
}

Result<DevicePlan> plan_device(const rte_eth_dev_info& info, const DeviceWish& wish);

// Calls `set_up` with the NUMA node of a device. If DPDK has no memory on that node, calls it again
// for memory on any node (-1), as an explicit node never falls back. Returns its last result.
template <class SetUp>
int on_node_or_any(int node, SetUp&& set_up) {
  const int code = set_up(node);
  return code == -ENOMEM && node >= 0 ? set_up(-1) : code;
}

// Names a DPDK port by its own name and by the device that it belongs to.
struct NamedPort {
  std::uint16_t id = 0;
  std::string_view port;
  std::string_view device;
};
// Returns the port of a device: the one with its name, otherwise the first of the device. Ports of
// mlx5 in a kernel bond are named "<PCI address>_<interface>", those of mlx4 "<device> port <n>".
std::optional<std::uint16_t> find_port(std::string_view device,
                                       const std::vector<NamedPort>& ports) noexcept;

}  // namespace sluice::dataplane
