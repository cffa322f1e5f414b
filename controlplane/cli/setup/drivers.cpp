#include "controlplane/cli/setup/drivers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>

#include "sluice/base/parse_number.hpp"

namespace sluice::cli::setup {
namespace {

constexpr std::uint32_t kAmazon = 0x1d0f;
constexpr std::uint32_t kGoogle = 0x1ae0;

// The kernel drivers of NICs whose DPDK driver does not list uio_pci_generic (see the field "kmod"
// of dpdk-pmdinfo.py). ENA lists it, but then gets no interrupts for its admin queue.
constexpr auto kDriversWithoutUio = std::to_array<std::string_view>(
    {"LiquidIO_VF", "cxgb4vf", "ena", "gve", "gvnic", "hns3", "i40evf", "iavf", "idpf", "igbvf",
     "ixgbevf", "octeon_ep", "octeon_ep_vf", "txgbevf"});
// The virtual functions of bnx2x and qede, which share a kernel driver with their physical
// functions.
constexpr auto kModelsWithoutUio =
    std::to_array<std::uint32_t>({0x1077'16ad, 0x14e4'16a9, 0x14e4'16af, 0x14e4'163f, 0x14e4'16ad,
                                  0x1077'1630, 0x1077'1664, 0x1077'8090});

bool works_with_uio(const System& system, const config::PciDevice& device) {
  // uio_pci_generic supports only legacy interrupts, which no virtual function has.
  return !system.machine().exists("/sys/bus/pci/devices/" + device.address + "/physfn") &&
         device.vendor != kAmazon && device.vendor != kGoogle &&
         std::ranges::count(kDriversWithoutUio, device.driver) == 0 &&
         std::ranges::count(kModelsWithoutUio, device.vendor << 16 | device.model) == 0;
}

// Loading the module to find out would already change the machine.
bool vfio_has_no_iommu_mode(const System& system) {
  const auto& machine = system.machine();
  return machine.exists(kNoIommuSwitch) ||
         machine.read("/boot/config-" + system.line("/proc/sys/kernel/osrelease"))
             .contains("CONFIG_VFIO_NOIOMMU=y");
}

}  // namespace

bool requires_iommu(const System& system, const config::PciDevice& device) {
  return !works_with_uio(system, device) && !vfio_has_no_iommu_mode(system);
}

bool can_poll_admin_queue(const System& system, const config::PciDevice& device) {
  constexpr unsigned kFirstRelease = 2403;
  return device.vendor == kAmazon && system.dpdk_release() >= kFirstRelease;
}

Result<bool> polls_admin_queue(const System& system, const config::PciDevice& device,
                               const std::string& text) {
  constexpr std::string_view kKey = "control_path_poll_interval=";
  constexpr unsigned kLongestMs = 1000;
  const Words arguments = split(text, ',');
  const auto found =
      std::ranges::find_if(arguments, [&](const auto& one) { return one.starts_with(kKey); });
  if (device.vendor != kAmazon || found == arguments.end()) return false;
  if (!can_poll_admin_queue(system, device)) {
    return fail(ErrorCode::kUnsupported,
                fmt::format("{}: control_path_poll_interval needs DPDK 24.03 or later, but Sluice "
                            "was built with {}.{:02}; remove the argument",
                            text, system.dpdk_release() / 100, system.dpdk_release() % 100));
  }
  const auto interval_ms = parse_number<unsigned>(std::string_view(*found).substr(kKey.size()));
  if (interval_ms && *interval_ms <= kLongestMs) return *interval_ms > 0;  // 0 selects interrupts.
  return fail(ErrorCode::kInvalidArgument,
              fmt::format("{}: control_path_poll_interval must be 0 to {} (milliseconds)", text,
                          kLongestMs));
}

bool is_netvsc(const System& system, const std::string& interface) {
  return system.machine().link_name("/sys/class/net/" + interface + "/device/driver") ==
         "hv_netvsc";
}

std::uint32_t instance_speed_mbit(const System& system, const config::PciDevice& device) {
  constexpr std::uint32_t kMbitPerCpu = 1000;  // An EC2 instance's bandwidth grows with its size.
  if (device.vendor != kAmazon) return 0;
  return kMbitPerCpu * static_cast<std::uint32_t>(system.machine().online_cores().size());
}

}  // namespace sluice::cli::setup
