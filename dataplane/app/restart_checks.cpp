#include "dataplane/app/restart_checks.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "dataplane/app/hotplug.hpp"
#include "dataplane/app/preflight.hpp"

namespace sluice::dataplane {
namespace {

// Returns the port that has the device now. The limits of a software device depend on its
// arguments.
const OpenPort* port_with(const Device& device, const Ports& ports) {
  for (std::uint16_t index = 0; index < ports.count(); ++index) {
    if (ports.at(index) == nullptr) continue;
    for (const auto& text : devices_of(ports.at(index)->wanted)) {
      const auto other = parse_device(text);
      if (text == device.text || (other && other->is_pci() && other->name == device.name))
        return ports.at(index);
    }
  }
  return nullptr;
}

// A dataplane does not start if it has network ports and cannot open any of them.
Status check_network_remains(const std::vector<config::Port>& wanted, const Ports& ports) {
  std::vector<std::string> unopened;
  bool has_open_port = false;
  for (std::uint16_t index = 0; index < ports.count(); ++index) {
    const OpenPort* port = ports.at(index);
    if (port == nullptr || port->local() != nullptr) continue;
    has_open_port = has_open_port || port->open_error.empty();
    if (!port->open_error.empty()) unopened.push_back(devices_text(port->wanted));
  }
  std::string remaining;
  for (const auto& port : wanted) {
    if (config::is_local_device(port.device)) continue;
    if (std::ranges::count(unopened, devices_text(port)) == 0) return {};
    remaining = port.name;
  }
  if (!has_open_port || remaining.empty()) return {};
  return fail(ErrorCode::kInvalidArgument,
              fmt::format("the next start would fail, because no remaining network port can be "
                          "opened; first fix or delete port {}",
                          remaining),
              ErrorSource::kConfig);
}

}  // namespace

Status check_restart(const std::vector<config::Port>& wanted, const Ports& ports) {
  for (const auto& next : wanted) {
    for (const auto& text : devices_of(next)) {
      const auto device = parse_device(text);
      const OpenPort* port = device ? port_with(*device, ports) : nullptr;
      if (port == nullptr) continue;
      if (auto ok = port->check_restart(next); !ok) return fail(ok.error(), "port " + next.name);
    }
  }
  return check_network_remains(wanted, ports);
}

Status check_unused_nics(const config::Port& next, const Ports& ports, const Mempools& pools,
                         const Machine& machine) {
  for (const auto& text : devices_of(next)) {
    const auto device = parse_device(text);
    if (!device || !device->is_pci() || port_with(*device, ports) != nullptr) continue;
    if (!check_device(next, text, machine)) continue;
    if (auto ok = check_unused_nic(next, text, ports.options(), pools); !ok)
      return fail(ok.error(), "port " + next.name);
  }
  return {};
}

bool has_same_demands(const std::vector<config::Port>& others, const config::Port& port) {
  return std::ranges::any_of(others, [&](const config::Port& other) {
    return other.device == port.device && other.members == port.members && other.mtu == port.mtu &&
           other.rx_queues == port.rx_queues && other.speed_mbps == port.speed_mbps;
  });
}

}  // namespace sluice::dataplane
