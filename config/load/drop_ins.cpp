#include "config/load/drop_ins.hpp"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "config/os/device.hpp"
#include "config/os/processor.hpp"
#include "config/os/taken_cards.hpp"
#include "config/port_devices.hpp"

namespace sluice::config {
namespace {

enum DropInIndex : std::uint8_t {
  kForVirtualMachine,
  kForAfXdp,
  kForNoIommu,
  kForTap,
  kForOtherUsers
};

constexpr std::array kDropIns = {
    // If the clock advances while the machine is paused, systemd takes the pause for a hang.
    DropIn{.name = "virtual-machine",
           .needed_for = "pauses of a virtual machine",
           .settings = "WatchdogSec=180\n",
           .grants_privileges = false},
    DropIn{.name = "af-xdp",
           .needed_for = "AF_XDP ports",
           .settings = "CapabilityBoundingSet=CAP_BPF CAP_SYS_ADMIN\n"
                       "RestrictAddressFamilies=AF_XDP\n"
                       "SystemCallFilter=bpf\n",
           .is_vital = true},
    // SYS_ADMIN shows physical addresses, SYS_RAWIO opens the card; old virtio cards have I/O
    // ports.
    DropIn{.name = "no-iommu",
           .needed_for = "cards without an IOMMU",
           .settings = "CapabilityBoundingSet=CAP_SYS_ADMIN CAP_SYS_RAWIO\n"
                       "SystemCallFilter=ioperm iopl\n",
           .is_vital = true},
    // For FirstQueueOnly in dataplane/io/wires.hpp.
    DropIn{.name = "tap",
           .needed_for = "replacing the dataplane without a loss on TAP ports",
           .settings = "CapabilityBoundingSet=CAP_BPF\n"
                       "SystemCallFilter=bpf\n"},
    DropIn{.name = "other-users",
           .needed_for = "files and sockets that belong to other users",
           .settings = "CapabilityBoundingSet=CAP_DAC_OVERRIDE\n"}};

bool asks_for_physical_addresses(const std::vector<std::string>& eal_args) {
  constexpr std::array<std::string_view, 2> kTwoWords = {"--iova-mode", "pa"};
  return std::ranges::find(eal_args, "--iova-mode=pa") != eal_args.end() ||
         !std::ranges::search(eal_args, kTwoWords).empty();
}

// Whether root without its privileges lacks `access` (bits for others) to a path, or to the folder
// in which it would be made.
bool is_closed_to_root(std::filesystem::path path, mode_t access, const Machine& machine) {
  struct stat top{};  // A simulated machine belongs to the user who runs the test.
  ::stat(machine.path("/").c_str(), &top);
  for (; path.has_relative_path(); path = path.parent_path()) {
    struct stat about{};
    if (::stat(machine.path(path.string()).c_str(), &about) != 0) continue;
    const unsigned shift = about.st_uid == 0 || about.st_uid == top.st_uid ? 6
                           : about.st_gid == 0                             ? 3
                                                                           : 0;
    if ((about.st_mode >> shift & access) != access) return true;
    access = S_IXOTH;
  }
  return false;
}

}  // namespace

std::string DropIn::path() const {
  // systemd reads drop-ins in alphabetical order, and `systemctl edit` writes override.conf.
  return fmt::format("/etc/systemd/system/sluice-dataplane.service.d/{}sluice-{}.conf",
                     grants_privileges ? "" : "10-", name);
}

std::string DropIn::text() const {
  return fmt::format("# Written by `sluice setup` for {}.\n[Service]\n{}", needed_for, settings);
}

std::span<const DropIn> all_drop_ins() noexcept {
  return kDropIns;
}

bool has_no_iommu(const std::string& address, const Machine& machine) {
  const auto card = machine.pci_device(address);
  if (!card || card->is_bifurcated()) return false;
  if (card->driver == "uio_pci_generic" || card->driver == "igb_uio") return true;
  // In this mode of vfio, DPDK wants physical addresses even behind a real IOMMU.
  return machine.vfio_without_iommu();
}

std::vector<const DropIn*> needed_drop_ins(const Config& config, const std::string& file,
                                           bool no_iommu, const Machine& machine) {
  std::array<bool, kDropIns.size()> needs{};
  needs[kForVirtualMachine] = is_virtual_machine(machine);
  needs[kForNoIommu] = no_iommu || asks_for_physical_addresses(config.dataplane.eal_args);
  needs[kForOtherUsers] = is_closed_to_root(file, S_IROTH, machine) ||
                          is_closed_to_root(config.log.file, S_IWOTH, machine) ||
                          is_closed_to_root(config.router.run_dir, S_IWOTH, machine) ||
                          is_closed_to_root("/dev/hugepages", S_IWOTH, machine);
  for (const auto& port : config.ports) {
    for (const auto& text : devices_of(port)) {
      const auto device = parse_device(resolve_device(text, machine));
      if (!device) continue;
      if (device->is_pci()) {
        needs[kForNoIommu] |= has_no_iommu(device->name, machine);
        continue;
      }
      needs[kForAfXdp] |= device->driver->needs_bpf;
      needs[kForTap] |= device->driver->needs_tun;
      // The other side of a socket may not run now, so its owner is not known.
      needs[kForOtherUsers] |= device->arguments.contains("=/");
    }
  }
  std::vector<const DropIn*> needed;
  for (std::size_t i = 0; i < needs.size(); ++i)
    if (needs[i]) needed.push_back(&kDropIns[i]);
  return needed;
}

}  // namespace sluice::config
