#include "dataplane/app/port_opener.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "config/load/device_names.hpp"
#include "config/load/ports_request.hpp"
#include "dataplane/app/hotplug.hpp"
#include "dataplane/app/memory_plan.hpp"
#include "dataplane/app/preflight.hpp"

namespace sluice::dataplane {
namespace {

// Checks that there are enough buffers for the ports. A dataplane that starts with these ports
// would refuse to run without them, so a running one must not accept the ports either.
Status check_buffers(const config::Config& wanted) {
  const auto needed = mbufs_in_use(wanted);
  if (needed <= wanted.dataplane.mbufs) return {};
  return fail(ErrorCode::kExhausted,
              fmt::format("the ports can use {} buffers, but dataplane.mbufs is {}; set it and "
                          "dataplane.memory-mb to auto, or lower ports[].descriptors",
                          needed, wanted.dataplane.mbufs),
              ErrorSource::kConfig);
}

// Checks that the running dataplane has enough buffers. `wanted` contains the ports that the
// dataplane will have until its next start.
Status check_running_buffers(const config::Config& wanted, const config::Config& running) {
  config::Config next = running;
  next.ports = wanted.ports;
  next.hold = wanted.hold;
  const auto needed = mbufs_in_use(next);
  if (needed <= running.dataplane.mbufs) return {};
  return fail(
      ErrorCode::kUnsupported,
      fmt::format("the ports can need {} packet buffers, but the running dataplane has only {}",
                  needed, running.dataplane.mbufs),
      ErrorSource::kDataplane);
}

// Returns the name of a device that both ports have; empty if there is none.
std::string common_device(const config::Port& a, const config::Port& b) {
  for (const auto& text : devices_of(a)) {
    const auto device = parse_device(text);
    for (const auto& other_text : devices_of(b)) {
      const auto other = parse_device(other_text);
      if (device && other && device->name == other->name) return device->name;
    }
  }
  return {};
}

// Checks that the running dataplane can use the device of each new port.
Status check_devices(const std::vector<config::Port>& added, const Ports& ports,
                     const Machine& machine) {
  const bool shares = plan_memory(*ports.options().config, machine).shared;
  for (const auto& port : added) {
    const auto device = parse_device(port.device);
    if (device && device->shares_memory() && !shares) {
      return fail(ErrorCode::kUnsupported,
                  fmt::format("port {}: cannot add a port that shares memory with another process, "
                              "because the dataplane was started without such a port",
                              port.name),
                  ErrorSource::kDataplane);
    }
    for (std::uint16_t i = 0; i < ports.count(); ++i) {
      const auto common = ports.at(i) != nullptr ? common_device(port, ports.at(i)->wanted) : "";
      if (common.empty()) continue;
      return fail(ErrorCode::kUnsupported,
                  fmt::format("port {}: port {} still uses {}", port.name, ports.at(i)->wanted.name,
                              common),
                  ErrorSource::kDataplane);
    }
  }
  return {};
}

Status check_machine(const std::vector<config::Port>& added, const Machine& machine) {
  config::Config alone;
  alone.ports = added;
  std::vector<Finding> findings;
  detail::check_ports({alone, machine, findings});
  const auto wrong = std::ranges::find(findings, Level::kFail, &Finding::level);
  if (wrong == findings.end()) return {};
  return fail(ErrorCode::kInvalidArgument,
              fmt::format("{}: {}; {}", wrong->check, wrong->message, wrong->remedy),
              ErrorSource::kConfig);
}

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

// Some changes wait for a restart, but those that a device cannot take are rejected immediately.
Status check_restart(const config::Port& next, const Ports& ports, const Mempools& pools,
                     const Machine& machine) {
  for (const auto& text : devices_of(next)) {
    const auto device = parse_device(text);
    if (!device) continue;
    Status ok;
    if (const OpenPort* port = port_with(*device, ports)) {
      ok = port->check_restart(next);
    } else if (device->is_pci() && check_device(next, text, machine)) {
      ok = check_unused_nic(next, text, ports.options(), pools);
    }
    if (!ok) return fail(ok.error(), "port " + next.name);
  }
  return {};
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

Result<NewPort> open_port(const config::Port& wanted, const Ports& ports, const Mempools& pools) {
  auto port = plug_port(wanted, devices_of(wanted), ports.options(), pools);
  if (!port) return std::unexpected(port.error());
  if (const auto ok = (*port)->check_settings(); !ok) {
    unplug(std::move(*port));
    return std::unexpected(ok.error());
  }
  auto interface = HostInterface::open(ports.options().config->router, wanted, (*port)->mac);
  if (interface) return NewPort{std::move(*port), std::move(*interface)};
  unplug(std::move(*port));
  return std::unexpected(interface.error());
}

}  // namespace

Result<PortPlan> open_ports(const std::string& text, const Ports& ports, const Mempools& pools,
                            const Machine& machine) {
  auto request = config::read_ports_request(text);
  // The control plane has already checked the text, so an error means that it knows newer values.
  if (!request) return fail(ErrorCode::kUnsupported, request.error().message());
  const config::Config& running = *ports.options().config;
  config::Config& wanted = request->config;
  config::resolve_devices(wanted.ports, machine);
  for (const auto& port : wanted.ports)
    if (auto ok = check_restart(port, ports, pools, machine); !ok)
      return std::unexpected(ok.error());
  if (auto ok = check_network_remains(wanted.ports, ports); !ok) return std::unexpected(ok.error());
  const Status enough = check_buffers(wanted);
  std::vector<const config::Port*> now;
  for (std::uint16_t index = 0; index < ports.count(); ++index)
    now.push_back(ports.at(index) != nullptr ? &ports.at(index)->wanted : nullptr);
  PortPlan plan{compare_ports(wanted.ports, now, running), {}};
  std::ranges::move(request->unknown, std::back_inserter(plan.waiting));
  if (!plan.added.empty()) {
    Status ok = enough;
    if (ok) ok = check_running_buffers(wanted, running);
    if (ok) ok = check_devices(plan.added, ports, machine);
    if (ok) ok = check_machine(plan.added, machine);
    if (!ok) return std::unexpected(ok.error());
  }
  for (const auto& port : plan.added) {
    auto open = open_port(port, ports, pools);
    if (!open) {
      close_ports(std::move(plan.opened));
      return fail(open.error(), fmt::format("port {} ({})", port.name, devices_text(port)));
    }
    plan.opened.push_back(std::move(*open));
  }
  return plan;
}

void close_ports(std::vector<NewPort> ports) {
  for (auto& [port, interface] : ports) {
    interface.remove();
    interface = {};  // closed, so that the manager gets no more events of it
  }
  for (auto& opened : ports)
    unplug(std::move(opened.port));
}

}  // namespace sluice::dataplane
