// Checks each port: its device, its driver, the required privileges, and that the administrator
// does not need the device to reach this machine.
#include <fmt/format.h>
#include <rte_version.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "config/load/drop_ins.hpp"
#include "config/os/lifelines.hpp"
#include "config/os/processor.hpp"
#include "config/os/taken_cards.hpp"
#include "dataplane/app/preflight.hpp"
#include "dataplane/io/device.hpp"

namespace sluice::dataplane::detail {
namespace {

constexpr std::string_view kVfio = "vfio-pci";
// Kernel drivers through which DPDK can use a device. With some, DPDK controls the whole device;
// with others (mlx), the kernel keeps its interface.
constexpr std::array<std::string_view, 5> kUsableDrivers = {kVfio, "uio_pci_generic", "igb_uio",
                                                            "mlx5_core", "mlx4_core"};

std::string first_common(const std::vector<std::string>& interfaces,
                         const std::set<std::string>& lifelines) {
  for (const auto& name : interfaces) {
    if (lifelines.contains(name)) return name;
  }
  return {};
}

bool refuse_lifeline(const PreflightContext& context, const std::string& check,
                     const std::vector<std::string>& interfaces) {
  const auto name = first_common(interfaces, context.machine.lifelines());
  if (name.empty()) {
    // No reason to refuse: any host of the port's network can send an advertisement.
    const auto other = first_common(interfaces, config::advertised_lifelines(context.machine));
    if (other.empty()) return false;
    context.warn(check,
                 fmt::format("{} has this machine's only default route, from an IPv6 router "
                             "advertisement",
                             other),
                 fmt::format("if the machine is not reached through it: sysctl "
                             "net.ipv6.conf.{}.accept_ra_defrtr=0",
                             other));
    return false;
  }
  context.fail(check,
               fmt::format("{} carries this machine's default route or an ssh session; using it as "
                           "a port would make the machine unreachable",
                           name),
               "choose another device, or first move the route and the sessions to another "
               "interface",
               "configuration");
  return true;
}

// vfio refuses a device while a kernel driver uses another device of the same IOMMU group.
bool check_iommu(const PreflightContext& context, const std::string& check,
                 const PciDevice& device) {
  if (device.driver != kVfio) return true;
  if (!device.iommu_group) {
    const auto iommu = config::iommu_setup(context.machine);
    std::string remedy = fmt::format("enable {} in the firmware", iommu.firmware_name);
    if (!iommu.kernel_switch.empty())
      remedy += fmt::format(", and add {} to the kernel command line", iommu.boot_parameters);
    if (context.machine.vfio_without_iommu()) {
      context.warn(check, "vfio without an IOMMU: the device can write to any memory", remedy);
      return true;
    }
    context.fail(check, fmt::format("{} is not in an IOMMU group", device.address),
                 remedy + "; or bind the NIC to uio_pci_generic, as sluice setup --no-iommu does");
    return false;
  }
  for (const auto& member : context.machine.iommu_group_members(*device.iommu_group)) {
    if (!member.blocks_group()) continue;
    context.fail(check,
                 fmt::format("IOMMU group {} is not viable: its device {} is bound to {}",
                             *device.iommu_group, member.address, member.driver),
                 fmt::format("dpdk-devbind.py -b vfio-pci {} (or move the NIC to another slot)",
                             member.address));
    return false;
  }
  return true;
}

// The models of Intel's E810 and E82x families, from DPDK's list (ice_devids.h).
bool is_ice(const PciDevice& device) {
  constexpr std::uint32_t kIntel = 0x8086;
  constexpr std::array<std::uint32_t, 32> kModels = {
      0x0dbd, 0x0dcd, 0x124c, 0x124d, 0x124e, 0x124f, 0x151d, 0x1591, 0x1592, 0x1593, 0x1599,
      0x159a, 0x159b, 0x1888, 0x188a, 0x188b, 0x188c, 0x188d, 0x188e, 0x1890, 0x1891, 0x1892,
      0x1893, 0x1894, 0x1897, 0x1898, 0x1899, 0x189a, 0x579c, 0x579d, 0x579e, 0x579f};
  return device.vendor == kIntel && std::ranges::find(kModels, device.model) != kModels.end();
}

struct FirmwareFormat {
  std::string_view suffix;
  std::string_view decompressor;
  bool is_readable;  // by this build of DPDK
};
#ifdef RTE_HAS_LIBARCHIVE
constexpr bool kHasLibarchive = true;
#else
constexpr bool kHasLibarchive = false;
#endif
constexpr bool kKnowsZstd = RTE_VERSION >= RTE_VERSION_NUM(24, 7, 0, 0);
constexpr std::array kFirmwareFormats = {
    FirmwareFormat{"", "", true}, FirmwareFormat{".xz", "xz", kHasLibarchive},
    FirmwareFormat{".zst", "zstd", (kHasLibarchive) && kKnowsZstd}};

// Without its firmware package, the card has no receive side scaling, and DPDK refuses it by
// default. The package is for all cards (ice.pkg) or for one (ice-<serial number>.pkg).
bool check_firmware(const PreflightContext& context, const std::string& check,
                    const PciDevice& device, const Device& wanted) {
  constexpr std::array kFolders = {"/lib/firmware/updates/intel/ice/ddp",
                                   "/lib/firmware/intel/ice/ddp"};
  constexpr std::size_t kOwnPackage = std::string_view("ice-0123456789abcdef.pkg").size();
  if (!is_ice(device) || wanted.argument("safe-mode-support") == "1") return true;
  std::string unpack;
  for (const auto* folder : kFolders) {
    for (const auto& file : context.machine.list(folder)) {
      for (const auto& format : kFirmwareFormats) {
        if (!file.ends_with(fmt::format(".pkg{}", format.suffix))) continue;
        const auto name = file.substr(0, file.size() - format.suffix.size());
        if (name != "ice.pkg" && !(name.starts_with("ice-") && name.size() == kOwnPackage))
          continue;
        if (format.is_readable) return true;
        unpack = fmt::format("{0} -d < {1}/{2} > {1}/{3}", format.decompressor, folder, file, name);
      }
    }
  }
  if (!unpack.empty()) {
    context.fail(check,
                 fmt::format("the firmware package for {} is compressed, and this build of DPDK "
                             "cannot decompress it",
                             wanted.name),
                 "unpack it: " + unpack);
    return false;
  }
  context.fail(
      check, fmt::format("{} needs the firmware package {}/ice.pkg", wanted.name, kFolders.back()),
      "install it; on Debian, it is in the section non-free-firmware: apt install "
      "firmware-misc-nonfree");
  return false;
}

bool check_pci(const PreflightContext& context, const std::string& check, const Device& wanted) {
  const auto device = context.machine.pci_device(wanted.name);
  if (!device) {
    context.fail(check, fmt::format("no PCI device {}", wanted.name),
                 "list the devices with dpdk-devbind.py --status-dev net");
    return false;
  }
  if (refuse_lifeline(context, check, device->interfaces)) return false;
  if (std::ranges::find(kUsableDrivers, device->driver) == kUsableDrivers.end()) {
    context.fail(
        check,
        device->driver.empty()
            ? fmt::format("{} has no driver; it must be bound to vfio-pci", wanted.name)
            : fmt::format("{} is bound to {} instead of vfio-pci", wanted.name, device->driver),
        fmt::format("sluice setup (or until the next boot: modprobe vfio-pci; dpdk-devbind.py -b "
                    "vfio-pci {})",
                    wanted.name));
    return false;
  }
  if (device->driver == kVfio && !context.machine.exists("/dev/vfio/vfio")) {
    context.fail(check, "/dev/vfio/vfio is missing", "modprobe vfio-pci", "environment");
    return false;
  }
  return check_iommu(context, check, *device) && check_firmware(context, check, *device, wanted);
}

bool check_interface(const PreflightContext& context, const std::string& check,
                     const Device& wanted) {
  const auto key = wanted.driver->interface_argument;
  if (key.empty()) return true;
  const auto name = wanted.argument(key).value_or("");
  if (!context.machine.has_interface(name)) {
    context.fail(check, fmt::format("no interface {}", name), "list the interfaces with ip link");
    return false;
  }
  if (refuse_lifeline(context, check, {name})) return false;
  if (wanted.name.starts_with(config::kThroughKernel) &&
      !config::card_of_interface(name, context.machine).empty()) {
    context.warn(check,
                 fmt::format("the NIC {} is still bound to its kernel driver, which is slow", name),
                 "sluice setup");
  }
  return true;
}

bool check_software(const PreflightContext& context, const std::string& check,
                    const Device& wanted) {
  const auto& driver = *wanted.driver;
  const auto& machine = context.machine;
  const auto library = fmt::format("{}/{}.{}", kPluginFolder, driver.library, kPluginVersion);
  if (!machine.exists(library)) {
    context.fail(check, fmt::format("driver {} is not installed ({})", driver.name, library),
                 fmt::format("apt install {}{}", driver.package, kPluginVersion));
    return false;
  }
  if (driver.needs_net_raw && !machine.has_privilege(Privilege::kNetRaw)) {
    context.fail(check, fmt::format("CAP_NET_RAW is missing, which {} needs", driver.name),
                 "run the dataplane as root, or add CAP_NET_RAW to its capabilities",
                 "environment");
    return false;
  }
  if (driver.needs_bpf && !machine.has_privilege(Privilege::kSysAdmin)) {
    context.fail(
        check,
        fmt::format("CAP_SYS_ADMIN is missing, which {} needs to load a BPF program", driver.name),
        fmt::format("run the dataplane as root; under systemd: {}", config::kInstallDropIns),
        "environment");
    return false;
  }
  return check_interface(context, check, wanted);
}

bool lacks_iommu(const PreflightContext& context, std::string_view text) {
  const auto wanted = parse_device(text);
  return wanted && wanted->is_pci() && config::has_no_iommu(wanted->name, context.machine);
}

bool check_privileges_of_pci(const PreflightContext& context, const std::string& check,
                             std::string_view text) {
  if (!context.machine.has_privilege(Privilege::kIpcLock)) {
    context.fail(check, "CAP_IPC_LOCK is missing: the device's memory cannot be locked",
                 "run the dataplane as root, or add CAP_IPC_LOCK to its capabilities",
                 "environment");
    return false;
  }
  if (!lacks_iommu(context, text) || context.machine.has_privilege(Privilege::kSysAdmin))
    return true;
  context.fail(check, "CAP_SYS_ADMIN is missing, which a NIC without an IOMMU needs",
               fmt::format("run the dataplane as root; under systemd: {}", config::kInstallDropIns),
               "environment");
  return false;
}

using PortsByDevice = std::map<std::string, std::string>;  // both by name

bool check_one(const PreflightContext& context, const std::string& check, const config::Port& port,
               std::string_view text, PortsByDevice& taken) {
  const auto device = parse_device(text);
  // Loading has checked all but the devices that were Linux names.
  if (auto why = device ? config::why_unusable(text, port.mtu) : device.error().message();
      !why.empty()) {
    const bool may_appear = !device && !config::interface_name_of(text).empty();
    context.fail(check, std::move(why),
                 is_bond(port) ? "correct ports[].members" : "correct ports[].device",
                 may_appear ? "" : "configuration");
    return false;
  }
  const auto [other, fresh] = taken.emplace(device->name, port.name);
  if (!fresh) {
    context.fail(check, fmt::format("{} is already used by port {}", device->name, other->second),
                 is_bond(port) ? "give each member a device name of its own"
                               : "use a different device for each port",
                 "configuration");
    return false;
  }
  if (device->is_pci())
    return check_pci(context, check, *device) && check_privileges_of_pci(context, check, text);
  return check_software(context, check, *device);
}

bool is_absent(const std::string& text, const Machine& machine) {
  const auto device = parse_device(text);
  if (!device) return !config::interface_name_of(text).empty();
  if (device->is_pci()) {
    const auto card = machine.pci_device(device->name);
    return !card || std::ranges::find(kUsableDrivers, card->driver) == kUsableDrivers.end();
  }
  const auto key = device->driver->interface_argument;
  const auto name = key.empty() ? std::nullopt : device->argument(key);
  return name && !machine.has_interface(*name);
}

// The members without which the port starts.
std::vector<std::string> absent_members(const config::Port& port, const Machine& machine) {
  std::vector<std::string> absent;
  for (const auto& member : port.members)
    if (is_absent(member, machine)) absent.push_back(member);
  if (absent.size() == port.members.size()) absent.clear();
  return absent;
}

void warn_of_member(const PreflightContext& context, const std::string& check,
                    const config::Port& port, const std::string& member, PortsByDevice& taken) {
  std::vector<Finding> findings;
  check_one({context.config, context.machine, findings}, check, port, member, taken);
  for (Finding& finding : findings)
    context.warn(check, "the bond starts without a member: " + finding.message, finding.remedy);
}

// All members get the same queues, which are planned for the first one.
bool check_members(const PreflightContext& context, const std::string& check,
                   const config::Port& port) {
  const auto first = parse_device(devices_of(port).front());
  for (const auto& text : port.members) {
    const auto other = parse_device(text);
    if (!first || !other) continue;
    if (first->driver != other->driver) {
      context.fail(check, fmt::format("{} and {} are not of the same type", first->text, text),
                   "make all members NICs that DPDK drives, or give all the same software driver",
                   "configuration");
      return false;
    }
    if (!first->is_pci()) continue;
    const auto a = context.machine.pci_device(first->name);
    const auto b = context.machine.pci_device(other->name);
    if (!a || !b || (a->vendor == b->vendor && a->model == b->model)) continue;
    context.warn(
        check,
        fmt::format(
            "{} and {} are different models; the second may reject the queues that suit the first",
            first->name, other->name),
        "use NICs of the same model in a bond");
  }
  return true;
}

}  // namespace

std::string port_without_iommu(const PreflightContext& context) {
  for (const auto& port : context.config.ports) {
    for (const auto& text : devices_of(port))
      if (lacks_iommu(context, text)) return port.name;
  }
  return {};
}

void check_ports(const PreflightContext& context) {
  PortsByDevice taken;
  for (const auto& port : context.config.ports) {
    const auto check = "port " + port.name;
    bool ok = true;
    const auto absent = absent_members(port, context.machine);
    for (const auto& text : devices_of(port)) {
      if (std::ranges::find(absent, text) != absent.end()) {
        warn_of_member(context, check, port, text, taken);
      } else {
        ok = check_one(context, check, port, text, taken) && ok;
      }
    }
    if (ok && check_members(context, check, port) && absent.empty())
      context.pass(check, devices_text(port));
  }
}

}  // namespace sluice::dataplane::detail

namespace sluice::dataplane {

Status check_device(const config::Port& port, const std::string& device, const Machine& machine) {
  const config::Config none;
  std::vector<Finding> findings;
  detail::PortsByDevice taken;
  if (detail::check_one({none, machine, findings}, {}, port, device, taken)) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("{}; {}", findings.back().message, findings.back().remedy));
}

Result<std::vector<std::string>> usable_devices(const config::Port& port, const Machine& machine) {
  std::vector<std::string> usable;
  Status first;
  for (const auto& device : devices_of(port)) {
    const auto ok = check_device(port, device, machine);
    if (ok) usable.push_back(device);
    if (first) first = ok;
  }
  if (usable.empty()) return std::unexpected(first.error());
  return usable;
}

config::Config with_usable_devices(config::Config config, const Machine& machine) {
  for (auto& port : std::exchange(config.ports, {})) {
    auto devices = usable_devices(port, machine);
    if (!devices) continue;
    if (is_bond(port)) port.members = std::move(*devices);
    config.ports.push_back(std::move(port));
  }
  return config;
}

void tolerate_unusable_devices(PreflightReport& report, const config::Config& config,
                               const Machine& machine) {
  if (report.ok()) return;
  const auto rest = with_usable_devices(config, machine);
  const auto is_local = [](const auto& port) { return config::is_local_device(port.device); };
  if (std::ranges::all_of(rest.ports, is_local)) return;
  for (const auto& port : config.ports)
    if (!is_local(port)) tolerate_port(report, port);
}

void tolerate_port(PreflightReport& report, const config::Port& port) {
  for (Finding& finding : report.findings) {
    if (finding.level != Level::kFail || finding.check != "port " + port.name ||
        finding.cause == "configuration") {
      continue;
    }
    finding.level = Level::kWarn;
    if (finding.cause.empty()) finding.cause = "device";
  }
}

}  // namespace sluice::dataplane
