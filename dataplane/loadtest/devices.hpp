// Starts DPDK for the generator, and opens its devices with one queue in each direction. Main
// thread.
#pragma once

#include <rte_mbuf.h>
#include <rte_mempool.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sluice/base/result.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::loadtest {

struct GeneratorPort {
  std::uint16_t id = 0;
  // The simulated hosts share a NIC's own address, because a virtual function may use no other. On
  // a virtual device they do not, because the kernel would route frames to its interface's address.
  std::optional<MacAddress> mac;
};

// The frames that a device has lost since it was opened.
struct DeviceLosses {
  std::uint64_t missed = 0;  // for lack of room
  std::uint64_t unsent = 0;
};

// Whether this process may run on the core.
bool is_usable_core(int core);
// Returns DPDK's options for devices and memory, with which a program leaves no file behind.
std::vector<std::string> dpdk_arguments(const std::vector<std::string>& devices, bool huge_pages,
                                        unsigned megabytes);
// Returns an error message, or nothing.
std::optional<std::string> start_dpdk(const std::vector<std::string>& devices, int core,
                                      bool huge_pages);
// Returns the port of a device that was given to start_dpdk(), or nothing if it cannot be used.
// `mtu`: 0 for the usual one.
std::optional<GeneratorPort> open_port(const std::string& device, rte_mempool* pool,
                                       std::uint16_t descriptors, std::uint32_t mtu = 0);
// Whether DPDK makes the device out of software.
inline bool is_virtual_device(const std::string& device) {
  return device.starts_with("net_");
}
// Waits until the port has a link, unless its device is virtual.
Status wait_for_port(const std::string& device, std::uint16_t port);
DeviceLosses losses_of(std::uint16_t port);
// Returns the speed of a network card's link; 0 if it is not known.
double link_bits_per_s(std::uint16_t port);

}  // namespace sluice::loadtest
