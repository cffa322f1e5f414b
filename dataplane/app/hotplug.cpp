#include "dataplane/app/hotplug.hpp"

#include <dlfcn.h>
#include <fmt/format.h>
#include <rte_dev.h>
#include <rte_eal.h>
#include <rte_errno.h>
#include <rte_ethdev.h>

#include <algorithm>
#include <span>
#include <string>
#include <vector>

#include "dataplane/app/preflight.hpp"
#include "dataplane/app/socket_files.hpp"

namespace sluice::dataplane {

Status load_driver(const Device& device) {
  if (device.is_pci()) return {};
  const auto file = fmt::format("{}/{}.{}", kPluginFolder, device.driver->library, kPluginVersion);
  if (::dlopen(file.c_str(), RTLD_NOW) != nullptr) return {};
  return fail(ErrorCode::kNotFound, fmt::format("cannot load {}: {}", file, ::dlerror()));
}

Status plug(const Device& device) {
  if (device.is_pci() && ::rte_eal_has_pci() == 0) {
    return fail(ErrorCode::kUnsupported,
                "the dataplane was started without a NIC, and can use one only after a restart");
  }
  if (auto ok = load_driver(device); !ok) return ok;
  if (auto ok = free_socket_file(device); !ok) return ok;
  const std::string text =
      device.arguments.empty() ? device.name : device.name + "," + device.arguments;
  const int code = ::rte_dev_probe(text.c_str());
  if (code == 0) {
    ignore_outgoing(device);
    return {};
  }
  return fail(
      ErrorCode::kUnavailable,
      fmt::format("DPDK does not accept the device: {}; see the dataplane's log for details",
                  ::rte_strerror(code < 0 ? -code : code)),
      ErrorSource::kDataplane);
}

void unplug(const Device& device) {
  ::rte_eal_hotplug_remove(device.is_pci() ? "pci" : "vdev", device.name.c_str());
}

namespace {

void unplug_each(std::span<const std::string> devices) {
  for (const auto& text : devices)
    if (const auto device = parse_device(text)) unplug(*device);
}

Status plug_named(const std::string& text) {
  const auto device = parse_device(text);
  return device ? plug(*device) : std::unexpected(device.error());
}

Result<std::unique_ptr<OpenPort>> plug_unstarted(const config::Port& wanted,
                                                 std::span<const std::string> devices,
                                                 const PortsOptions& options, const Mempools& pools,
                                                 Probed probed = Probed::kNo) {
  std::vector<std::string> plugged;
  Status last;
  for (const auto& text : devices) {
    if (probed == Probed::kNo) last = plug_named(text);
    if (last) plugged.push_back(text);
  }
  if (plugged.empty() && !last) return std::unexpected(last.error());
  auto port = OpenPort::open(wanted, options, pools);
  if (!port) unplug_each(plugged);
  return port;
}

Result<std::unique_ptr<OpenPort>> start_or_unplug(std::unique_ptr<OpenPort> port) {
  const auto ok = port->start();
  if (ok) return port;
  unplug(std::move(port));
  return std::unexpected(ok.error());
}

Result<std::unique_ptr<OpenPort>> plug_and_start(const config::Port& wanted,
                                                 std::span<const std::string> devices,
                                                 const PortsOptions& options, const Mempools& pools,
                                                 Probed probed = Probed::kNo) {
  auto port = plug_unstarted(wanted, devices, options, pools, probed);
  return port ? start_or_unplug(std::move(*port)) : std::move(port);
}

bool opens(const config::Port& wanted, std::span<const std::string> devices,
           const PortsOptions& options, const Mempools& pools) {
  auto port = plug_and_start(wanted, devices, options, pools);
  if (!port) return false;
  unplug(std::move(*port));
  return true;
}

}  // namespace

bool opens_alone(const config::Port& bond, const std::string& member, const PortsOptions& options,
                 const Mempools& pools) {
  config::Port alone = bond;
  alone.members.clear();
  alone.device = member;
  return opens(alone, devices_of(alone), options, pools);
}

void unplug(std::unique_ptr<OpenPort> port) {
  if (port->bond) {
    std::vector<std::string> members;
    for (const auto& member : port->bond->members())
      if (member) members.push_back(member->device());
    port.reset();
    return unplug_each(members);
  }
  port->stop();  // ends the device's thread, which may be in a driver call
  rte_eth_dev_info info{};
  const bool known = ::rte_eth_dev_info_get(port->id, &info) == 0 && info.device != nullptr;
  port.reset();
  // Keeps the device if it still has other ports, as some cards do.
  if (known && ::rte_eth_find_next_of(0, info.device) >= RTE_MAX_ETHPORTS)
    ::rte_dev_remove(info.device);
}

Result<std::unique_ptr<OpenPort>> plug_port(const config::Port& wanted,
                                            std::span<const std::string> devices,
                                            const PortsOptions& options, const Mempools& pools,
                                            Probed probed) {
  auto whole = plug_and_start(wanted, devices, options, pools, probed);
  if (whole || devices.size() == 1) return whole;
  std::vector<std::string> opening;
  for (const auto& member : devices) {
    opening.push_back(member);
    if (!opens(wanted, opening, options, pools)) opening.pop_back();
  }
  if (opening.empty()) return whole;
  return plug_and_start(wanted, opening, options, pools);
}

Result<std::unique_ptr<OpenPort>> plug_at_start(const config::Port& wanted, const Machine& machine,
                                                const PortsOptions& options,
                                                const Mempools& pools) {
  const auto devices = usable_devices(wanted, machine);
  auto port = devices ? plug_port(wanted, *devices, options, pools, Probed::kYes)
                      : std::unexpected(devices.error());
  if (port || config::is_local_device(wanted.device)) return port;
  auto null = plug_null_device(wanted, options, pools);
  if (!null) return port;
  (*null)->open_error = port.error().message();
  (*null)->failed_attempts = devices ? 1 : 0;
  return null;
}

Status check_unused_nic(const config::Port& next, const std::string& device,
                        const PortsOptions& options, const Mempools& pools) {
  // The running dataplane may lack the workers and buffers for `next` itself.
  config::Port small;
  small.name = next.name;
  small.device = device;
  small.mtu = std::min(small.mtu, next.mtu);
  small.workers = {options.config->dataplane.workers.front()};
  auto port = plug_unstarted(small, devices_of(small), options, pools);
  if (!port && port.error().code() == ErrorCode::kUnsupported) return {};  // DPDK has no PCI bus
  if (!port) return std::unexpected(port.error());
  auto ok = (*port)->check_restart(next);
  unplug(std::move(*port));
  return ok;
}

Result<std::unique_ptr<BondMember>> plug_member(const OpenPort& bond, const std::string& device,
                                                Readers& workers) {
  if (auto ok = plug_named(device); !ok) return std::unexpected(ok.error());
  const auto id = dpdk_port_of(device);
  if (!id) {
    unplug_each({&device, 1});
    return std::unexpected(id.error());
  }
  auto member = std::make_unique<BondMember>(device, *id);
  const auto ok = bond.admit(*member);
  if (ok) return member;
  unplug_member(bond, std::move(member), workers);
  return std::unexpected(ok.error());
}

void unplug_member(const OpenPort& bond, std::unique_ptr<BondMember> member, Readers& workers) {
  const std::string device = member->device();
  bond.dismiss(*member);
  workers.synchronize();
  member.reset();
  unplug_each({&device, 1});
}

Result<std::unique_ptr<OpenPort>> plug_null_device(const config::Port& wanted,
                                                   const PortsOptions& options,
                                                   const Mempools& pools) {
  config::Port null = wanted;
  null.device = stand_in(wanted.name);
  null.members.clear();
  auto made = plug_unstarted(null, devices_of(null), options, pools);
  if (!made) return made;
  (*made)->dark = true;
  (*made)->wanted = wanted;
  (*made)->driver.clear();
  return start_or_unplug(std::move(*made));
}

Result<std::unique_ptr<OpenPort>> plug_stand_in(const OpenPort& port, const PortsOptions& options,
                                                const Mempools& pools) {
  auto made = plug_null_device(port.wanted, options, pools);
  if (!made) return made;
  OpenPort& other = **made;
  other.keep_limits_of(port);
  other.driver = port.driver;
  other.mac = port.mac;
  other.interface = port.interface;
  other.interface_index = port.interface_index;
  return made;
}

}  // namespace sluice::dataplane
