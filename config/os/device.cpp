#include "config/os/device.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <utility>

namespace sluice::config {
namespace {

constexpr std::array kSoftwareDrivers = {
    SoftwareDriver{.name = "local",
                   .library = "librte_net_null.so",
                   .package = "librte-net-null",
                   .is_local = true,
                   .random_mac = true,
                   .max_mtu = 9000},
    SoftwareDriver{.name = "net_tap",
                   .library = "librte_net_tap.so",
                   .package = "librte-net-tap",
                   .needs_tun = true,
                   .equal_queues = true,
                   .neighbour_mac = true,
                   .max_descriptors = 64,
                   .max_mtu = 1504,
                   .shares_wire = true,
                   .overflows = true},
    SoftwareDriver{.name = "net_af_xdp",
                   .library = "librte_net_af_xdp.so",
                   .package = "librte-net-af-xdp",
                   .needs_net_raw = true,
                   .needs_bpf = true,
                   .equal_queues = true,
                   .partial_checksums = true,
                   .overflows = true,
                   .interface_argument = "iface"},
    SoftwareDriver{.name = "net_af_packet",
                   .library = "librte_net_af_packet.so",
                   .package = "librte-net-af-packet",
                   .needs_net_raw = true,
                   .equal_queues = true,
                   .partial_checksums = true,
                   .shares_wire = true,
                   .overflows = true,
                   .interface_argument = "iface"},
    SoftwareDriver{.name = "net_memif",
                   .library = "librte_net_memif.so",
                   .package = "librte-net-memif",
                   .sharing = SoftwareDriver::Sharing::kZeroCopy,
                   .random_mac = true,
                   .start_hint = "the side with role=server must be started first"},
    SoftwareDriver{.name = "net_vhost",
                   .library = "librte_net_vhost.so",
                   .package = "librte-net-vhost",
                   .equal_queues = true},
    SoftwareDriver{.name = "net_virtio_user",
                   .library = "librte_net_virtio.so",
                   .package = "librte-net-virtio",
                   .sharing = SoftwareDriver::Sharing::kAlways,
                   .equal_queues = true,
                   .random_mac = true,
                   .start_hint = "start the vhost-user server that listens on this path first"},
    SoftwareDriver{.name = "net_null",
                   .library = "librte_net_null.so",
                   .package = "librte-net-null",
                   .random_mac = true,
                   .shares_wire = true},
    SoftwareDriver{
        .name = "net_ring", .library = "librte_net_ring.so", .package = "librte-net-ring"},
    SoftwareDriver{
        .name = "net_pcap", .library = "librte_net_pcap.so", .package = "librte-net-pcap"},
};

bool is_hex(std::string_view text) noexcept {
  return !text.empty() && std::ranges::all_of(text, [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
  });
}

// Completes a PCI address "[dddd:]bb:dd.f" to the form used in sysfs: with the domain, in lower
// case.
std::optional<std::string> pci_address(std::string_view text) {
  std::string full(text);
  if (std::ranges::count(text, ':') == 1) full.insert(0, "0000:");
  if (full.size() != 12 || full[4] != ':' || full[7] != ':' || full[10] != '.') return std::nullopt;
  const std::string_view view = full;
  if (!is_hex(view.substr(0, 4)) || !is_hex(view.substr(5, 2)) || !is_hex(view.substr(8, 2)) ||
      view[11] < '0' || view[11] > '7') {
    return std::nullopt;
  }
  std::ranges::transform(full, full.begin(), [](char c) {
    return c >= 'A' && c <= 'F' ? static_cast<char>(c - 'A' + 'a') : c;
  });
  return full;
}

std::string driver_names() {
  std::string names;
  for (const auto& driver : kSoftwareDrivers)
    names += fmt::format("{}{}", names.empty() ? "" : ", ", driver.name);
  return names;
}

}  // namespace

std::span<const SoftwareDriver> software_drivers() noexcept {
  return kSoftwareDrivers;
}

std::optional<std::string> Device::argument(std::string_view key) const {
  std::string_view rest = arguments;
  while (!rest.empty()) {
    const auto part = rest.substr(0, rest.find(','));
    rest.remove_prefix(std::min(rest.size(), part.size() + 1));
    const auto equals = part.find('=');
    if (equals != std::string_view::npos && part.substr(0, equals) == key)
      return std::string(part.substr(equals + 1));
  }
  return std::nullopt;
}

bool Device::shares_memory() const {
  using Sharing = SoftwareDriver::Sharing;
  if (driver == nullptr || driver->sharing == Sharing::kNever) return false;
  return driver->sharing == Sharing::kAlways || argument("zero-copy") == "yes";
}

namespace {

// Returns whether the device name belongs to this driver: the driver's name and a suffix. DPDK
// accepts any suffix, but one that begins with a letter is a typo.
bool is_of_driver(std::string_view device, std::string_view driver) noexcept {
  if (!device.starts_with(driver)) return false;
  const auto rest = device.substr(driver.size());
  return rest.empty() || std::isalpha(static_cast<unsigned char>(rest.front())) == 0;
}

// The memif driver neither reports how many queues its peer has, nor has an argument to limit its
// own. Sluice therefore adds the argument queues=N, which the driver must not see.
Result<Device> with_queue_limit(Device device) {
  const auto value = device.argument("queues");
  if (!value) return device;
  std::uint8_t queues = 0;
  const char* end = value->data() + value->size();
  if (std::from_chars(value->data(), end, queues).ptr != end || queues == 0) {
    return fail(
        ErrorCode::kInvalidArgument,
        fmt::format("{} needs a number from 1 to 255 after queues=, not '{}'", device.name, *value),
        ErrorSource::kConfig);
  }
  device.max_queues = queues;
  const std::string own = ",queues=" + *value;
  std::string rest = "," + device.arguments;
  rest.erase(rest.find(own), own.size());
  device.arguments = rest.erase(0, 1);
  return device;
}

}  // namespace

Result<Device> parse_device(std::string_view text) {
  Device device;
  device.text = text;
  const auto comma = text.find(',');
  const auto name = text.substr(0, comma);
  if (comma != std::string_view::npos) device.arguments = text.substr(comma + 1);
  if (auto address = pci_address(name)) {
    device.name = std::move(*address);
    return device;
  }
  device.name = name;
  for (const auto& driver : kSoftwareDrivers) {
    if (is_of_driver(name, driver.name)) device.driver = &driver;
  }
  if (device.driver != nullptr && device.driver->is_local) {
    if (!device.arguments.empty()) {
      return fail(ErrorCode::kInvalidArgument, fmt::format("device '{}' has no options", name),
                  ErrorSource::kConfig);
    }
    device.name = fmt::format("net_null_{}", name);
    device.arguments = "no-rx=1";
  }
  if (is_of_driver(name, "net_memif")) return with_queue_limit(std::move(device));
  if (device.driver != nullptr) return device;
  if (name.starts_with("net_bonding")) {
    return fail(ErrorCode::kInvalidArgument,
                "a bond is not a device; list its NICs in ports[].members", ErrorSource::kConfig);
  }
  if (!interface_name_of(text).empty()) {
    return fail(
        ErrorCode::kInvalidArgument,
        fmt::format("this machine has no interface or NIC '{}'; see: sluice setup --list", name),
        ErrorSource::kConfig);
  }
  return fail(
      ErrorCode::kInvalidArgument,
      fmt::format("'{}' is neither a PCI address (such as 0000:03:00.0), nor the name of an "
                  "interface, nor a name that begins with a known driver: {}",
                  name, driver_names()),
      ErrorSource::kConfig);
}

std::string_view interface_name_of(std::string_view text) {
  constexpr std::size_t kMaxBytes = 15;  // IFNAMSIZ without the final NUL
  const auto name = text.substr(0, text.find(','));
  const auto is_allowed = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '.' || c == '_' || c == '-';
  };
  const bool is_name = name.size() <= kMaxBytes && std::ranges::all_of(name, is_allowed) &&
                       !name.starts_with('.') && !name.starts_with("net_") &&
                       !is_of_driver(name, "local");
  return is_name ? name : std::string_view();
}

std::string why_unusable(std::string_view text, std::uint32_t mtu) {
  if (!interface_name_of(text).empty()) return {};
  const auto device = parse_device(text);
  if (!device) return device.error().message();
  if (device->is_pci()) return {};
  const auto& driver = *device->driver;
  if (const auto key = driver.interface_argument; !key.empty() && !device->argument(key)) {
    return fmt::format("{} needs {}=<interface>, for example {},{}=eth1", driver.name, key,
                       device->name, key);
  }
  if (driver.max_mtu == 0 || mtu <= driver.max_mtu) return {};
  return fmt::format("{} truncates or drops longer frames, so its mtu must not exceed {}",
                     driver.name, driver.max_mtu);
}

bool is_local_device(std::string_view device) {
  const auto parsed = parse_device(device);
  return parsed && !parsed->is_pci() && parsed->driver->is_local;
}

bool is_exclusive(std::string_view device) {
  const auto parsed = parse_device(device);
  return parsed && (parsed->is_pci() || !parsed->driver->shares_wire);
}

std::string stand_in(std::string_view port_name) {
  return fmt::format("net_null_for_{},no-rx=1", port_name);
}

}  // namespace sluice::config
