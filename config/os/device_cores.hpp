// Finds the cores from which a program should drive a DPDK device. It reads only sysfs, so it works
// before DPDK starts. One thread.
#pragma once

#include <string_view>

#include "config/os/device.hpp"
#include "config/os/machine.hpp"

namespace sluice::config {

// Returns the cores of a NIC's NUMA node, or all cores if the device is virtual or has no node.
inline CoreSet cores_near_device(const Machine& machine, std::string_view text) {
  if (const auto device = parse_device(text); device && device->is_pci()) {
    const int node = machine.pci_device(device->name).value_or(PciDevice{}).node;
    if (auto cores = machine.cores_of_node(node); !cores.empty()) return cores;
  }
  return machine.online_cores();
}

}  // namespace sluice::config
