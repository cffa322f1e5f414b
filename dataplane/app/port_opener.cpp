#include "dataplane/app/port_opener.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "config/load/device_names.hpp"
#include "config/load/ports_request.hpp"
#include "dataplane/app/hotplug.hpp"
#include "dataplane/app/memory_plan.hpp"
#include "dataplane/app/preflight.hpp"
#include "dataplane/app/restart_checks.hpp"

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
Status check_running_buffers(const config::Config& wanted, const Ports& ports) {
  const config::Config& running = *ports.options().config;
  config::Config next = running;
  next.ports = wanted.ports;
  next.hold = wanted.hold;
  for (std::uint16_t index = 0; index < ports.count(); ++index) {
    const OpenPort* open = ports.at(index);
    if (open == nullptr || open->dark) continue;
    // Its receive rings may have been rounded up.
    const auto port = std::ranges::find(next.ports, open->wanted.name, &config::Port::name);
    if (port != next.ports.end() && open->plan.rx_descriptors == std::bit_ceil(port->descriptors))
      port->descriptors = open->plan.rx_descriptors;
  }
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
      if (common.empty() || ports.at(i)->wanted.name == port.name) continue;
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

// A port that is not open takes the settings of its device at once, if the running dataplane can
// support them. Returns such ports with these settings.
std::vector<ChangedPort> find_repairs(const config::Config& wanted, const Ports& ports,
                                      const Machine& machine) {
  config::Config next = wanted;
  next.ports.clear();
  for (std::uint16_t index = 0; index < ports.count(); ++index)
    if (ports.at(index) != nullptr) next.ports.push_back(ports.at(index)->wanted);
  std::vector<ChangedPort> repairs;
  for (std::uint16_t index = 0; index < ports.count(); ++index) {
    if (ports.at(index) == nullptr || !ports.at(index)->dark) continue;
    const config::Port& old = ports.at(index)->wanted;
    const auto asked = std::ranges::find(wanted.ports, old.name, &config::Port::name);
    if (asked == wanted.ports.end() || config::is_local_device(asked->device)) continue;
    config::Port& port = *std::ranges::find(next.ports, old.name, &config::Port::name);
    port.device = asked->device;
    port.members = asked->members;
    port.bond = asked->bond;
    port.lacp_rate = asked->lacp_rate;
    port.rx_queues = asked->rx_queues;
    port.descriptors = asked->descriptors;
    port.speed_mbps = asked->speed_mbps;
    if (port != old && check_running_buffers(next, ports) &&
        check_devices({port}, ports, machine)) {
      repairs.push_back({index, port, static_cast<std::size_t>(asked - wanted.ports.begin())});
    } else {
      port = old;
    }
  }
  return repairs;
}

// Calls compare_ports(), and adds the repairs.
PortDifferences find_differences(config::Config& wanted, const Ports& ports,
                                 const Machine& machine) {
  std::vector<const config::Port*> now;
  for (std::uint16_t index = 0; index < ports.count(); ++index)
    now.push_back(ports.at(index) != nullptr ? &ports.at(index)->wanted : nullptr);
  const auto repairs = find_repairs(wanted, ports, machine);
  for (const auto& repair : repairs)
    now[repair.index] = &repair.wanted;
  auto found = compare_ports(wanted.ports, now, *ports.options().config);
  for (const auto& repair : repairs) {
    if (std::ranges::count(found.changed, repair.index, &ChangedPort::index) == 0)
      found.changed.push_back(repair);
  }
  return found;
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
                            const Machine& machine, std::vector<config::Port>& checked) {
  auto request = config::read_ports_request(text);
  // The control plane has already checked the text, so an error means that it knows newer values.
  if (!request) return fail(ErrorCode::kUnsupported, request.error().message());
  config::Config& wanted = request->config;
  config::resolve_devices(wanted.ports, machine);
  if (auto ok = check_restart(wanted.ports, ports); !ok) return std::unexpected(ok.error());
  const Status enough = check_buffers(wanted);
  auto asked = wanted.ports;
  PortPlan plan{find_differences(wanted, ports, machine), {}};
  std::ranges::move(request->unknown, std::back_inserter(plan.waiting));
  Status can_add;
  if (!plan.added.empty()) {
    can_add = enough;
    if (can_add) can_add = check_running_buffers(wanted, ports);
    if (can_add) can_add = check_devices(plan.added, ports, machine);
    if (can_add) can_add = check_machine(plan.added, machine);
  }
  for (const auto& port : asked) {
    if (has_same_demands(checked, port) || (can_add && has_same_demands(plan.added, port)))
      continue;
    if (auto ok = check_unused_nics(port, ports, pools, machine); !ok)
      return std::unexpected(ok.error());
  }
  if (!can_add) {
    if (can_add.error().code() == ErrorCode::kUnsupported) checked = std::move(asked);
    return std::unexpected(can_add.error());
  }
  for (const auto& port : plan.added) {
    auto open = open_port(port, ports, pools);
    if (!open) {
      close_ports(std::move(plan.opened));
      return fail(open.error(), fmt::format("port {} ({})", port.name, devices_text(port)));
    }
    plan.opened.push_back(std::move(*open));
  }
  checked = std::move(asked);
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
