// Parses DPDK device arguments, and describes each software driver: what it needs from the machine
// and how it must be configured. No DPDK, so that the preflight can use this before DPDK starts.
// Any thread; plain values.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sluice/base/result.hpp"

namespace sluice::config {

// A driver of virtual devices, and its properties in DPDK 22.11.
struct SoftwareDriver {
  std::string_view name;     // device names add a suffix: "net_tap0"
  std::string_view library;  // file name of the plug-in, without its version
  std::string_view package;  // Debian's package of the driver, without its version
  bool needs_tun = false;
  bool needs_net_raw = false;
  bool needs_bpf = false;
  // Another process maps our packet memory, so huge pages must be backed by files.
  enum class Sharing : std::uint8_t {
    kNever,
    kAlways,
    kZeroCopy
  };  // kZeroCopy: with zero-copy=yes
  Sharing sharing = Sharing::kNever;
  // A port for programs on this host (local_port.hpp), which has one queue of each kind.
  bool is_local = false;
  // The device starts only with as many receive queues as transmit queues.
  bool equal_queues = false;
  // The driver reports the MAC address of the kernel's end, which is our neighbour; the port needs
  // another address.
  bool neighbour_mac = false;
  // Frames that this machine itself sent arrive without a complete checksum (partial_checksum.hpp).
  bool partial_checksums = false;
  // The driver invents a MAC address at each start, unless the argument mac= sets it. Other
  // machines would continue to send to the old address.
  bool random_mac = false;
  // The driver allocates a buffer for every descriptor at once, but does not use them, so more
  // descriptors than this are useless. 0: no limit.
  std::uint32_t max_descriptors = 0;
  std::uint32_t max_mtu = 0;  // 0: no limit of its own
  // Two processes can receive from the same interface, so a new dataplane can start beside the old
  // one.
  bool shares_wire = false;
  // A full receive queue loses frames. With other drivers, the sender can wait for room.
  bool overflows = false;
  std::string_view start_hint;  // the usual reason if the device does not start
  // The argument that names the kernel interface for the driver to take over; empty: there is none.
  std::string_view interface_argument;
};

std::span<const SoftwareDriver> software_drivers() noexcept;

struct Device {
  std::string text;                        // as configured
  std::string name;                        // PCI address or device name: "0000:03:00.0", "net_tap0"
  std::string arguments;                   // after the first comma
  const SoftwareDriver* driver = nullptr;  // null: a PCI device
  std::uint16_t max_queues = UINT16_MAX;   // in each direction

  bool is_pci() const noexcept { return driver == nullptr; }
  // Returns the value of key=value in the arguments.
  std::optional<std::string> argument(std::string_view key) const;
  bool shares_memory() const;
};

// The domain of a PCI address may be omitted. Fails if the text is not a PCI address and does not
// begin with the name of a known driver; the message then lists the drivers.
Result<Device> parse_device(std::string_view text);

// Returns the name of the Linux interface if the text names a device by it: "eth1" for "eth1" and
// for "eth1,txq_inline=1"; otherwise empty. parse_device() takes such a text only after
// resolve_device() (taken_cards.hpp) has replaced the name.
std::string_view interface_name_of(std::string_view text);
// Returns why no machine could run this device with this MTU, and what to write instead; empty if
// one can.
std::string why_unusable(std::string_view text, std::uint32_t mtu);

// Whether the text names a port for programs on this host.
bool is_local_device(std::string_view device);
// Whether only one process at a time can use the device: a network card, memif, virtio-user.
bool is_exclusive(std::string_view device);
// Returns the text of a device that neither receives nor sends. A dataplane that replaces another
// one uses it for a port whose device is exclusive, until the other one has closed that device.
std::string stand_in(std::string_view port_name);
inline constexpr std::string_view kStandInLibrary = "librte_net_null.so";

}  // namespace sluice::config
