// Reports the devices that the dataplane would refuse on every machine. What depends on the machine
// is in the dataplane's preflight, which `sluice config check` runs, too.
#include <fmt/format.h>

#include <algorithm>

#include "config/load/reader.hpp"
#include "config/os/device.hpp"
#include "config/port_devices.hpp"

namespace sluice::config {
namespace {

// Whether two different texts mean one device, such as 3b:00.0 and 0000:3b:00.0. Equal texts, and
// equal values of iface=, are reported by other checks.
bool is_other_spelling(std::string_view a, std::string_view b) {
  if (a == b) return false;
  if (interface_name_of(a).empty()) std::swap(a, b);
  const auto name = interface_name_of(a);
  const auto other = parse_device(b);
  if (!name.empty())
    return name == interface_name_of(b) || (other && other->argument("iface") == name);
  const auto one = parse_device(a);
  return one && other && one->name == other->name;
}

bool is_for_programs(const Port& port) {
  const auto device = parse_device(port.device);
  return device && !device->is_pci() && device->driver->is_local;
}

}  // namespace

void check_devices(const Node& document, Report& report, const Config& config) {
  std::vector<std::pair<std::string, std::size_t>> earlier;  // with the index of the port
  for (std::size_t i = 0; i < config.ports.size(); ++i) {
    const Port& port = config.ports[i];
    if (port.gateway && !is_for_programs(port)) {
      const Steps where = {"ports", i, "gateway"};
      report.add(mark_of(document, where), text_of(where),
                 "is only for a port with 'device: local'; remove it");
    }
    const auto devices = devices_of(port);
    for (std::size_t d = 0; d < devices.size(); ++d) {
      const std::string& device = devices[d];
      if (device.empty()) continue;  // already reported
      auto why = why_unusable(device, port.mtu);
      const auto same = std::ranges::find_if(
          earlier, [&](const auto& other) { return is_other_spelling(device, other.first); });
      if (why.empty() && same != earlier.end()) {
        why = fmt::format("is the same device as {} of ports[{}]; must be unique",
                          config::cited(same->first), same->second);
      }
      const Steps where = steps_to_device(port, i, d);
      if (!why.empty()) report.add(mark_of(document, where), text_of(where), std::move(why));
      earlier.emplace_back(device, i);
    }
  }
}

}  // namespace sluice::config
