#include "dataplane/io/receive_ring.hpp"

#include <algorithm>
#include <string>
#include <string_view>

#include "sluice/base/parse_number.hpp"

namespace sluice::dataplane {
namespace {

std::uint32_t number_argument(const config::Device& device, std::string_view key) {
  return leading_number<std::uint32_t>(device.argument(key).value_or(""));
}

}  // namespace

bool wants_early_discard(const config::Port& port, const config::SoftwareDriver* software,
                         bool driver_pauses) noexcept {
  if (port.early_discard != config::Offload::kAuto)
    return port.early_discard == config::Offload::kOn;
  if (software != nullptr) return software->overflows;
  if (port.pause == config::Pause::kDefault) return !driver_pauses;
  return port.pause != config::Pause::kTx && port.pause != config::Pause::kOn;
}

std::uint32_t frames_in_ring(const config::Device& device, std::uint32_t devices,
                             std::uint32_t descriptors, std::uint32_t buffers) {
  // Linux does not tell how many frames can wait. A TAP interface's txqueuelen can change in any
  // namespace, and a slot of an AF_PACKET ring holds up to 64 joined datagrams.
  constexpr std::uint32_t kInLinux = 8192;
  constexpr std::uint32_t kInXdpRing = 2048;  // fixed by the driver
  constexpr std::uint32_t kLargestMemifOrder = 14;
  const std::string_view driver = device.is_pci() ? "" : device.driver->name;
  std::uint32_t each = descriptors;
  if (driver == "net_af_xdp") each = kInXdpRing;
  if (driver == "net_af_packet") each = number_argument(device, "framecnt");
  if (driver == "net_memif")
    each = std::max(each, 1U << std::min(number_argument(device, "rsize"), kLargestMemifOrder));
  const auto all =
      static_cast<std::uint32_t>(std::min<std::uint64_t>(std::uint64_t{each} * devices, buffers));
  const bool is_in_linux = driver == "net_tap" || driver == "net_af_packet";
  return is_in_linux ? std::max(all, std::min(kInLinux, buffers / 3)) : all;
}

}  // namespace sluice::dataplane
