// Checks the kernel interfaces that the dataplane creates when it starts: the kernel's end of each
// TAP port, and the host interface of every port. An interface with the same name may already
// exist, because a killed dataplane left it or a user created it. The dataplane takes it over if it
// is of the same kind and no process has it open.
#include <fmt/format.h>
#include <linux/if_tun.h>

#include "dataplane/app/preflight.hpp"
#include "dataplane/io/device.hpp"

namespace sluice::dataplane::detail {
namespace {

struct Wanted {
  std::string name;
  std::string key;        // configuration key
  bool many_queues;       // true for DPDK's TAP interfaces, false for host interfaces
  std::string elsewhere;  // remedy: how to choose another name
};

std::vector<Wanted> wanted_interfaces(const config::Config& config) {
  std::vector<Wanted> wanted;
  for (std::size_t i = 0; i < config.ports.size(); ++i) {
    const auto& port = config.ports[i];
    const auto device = parse_device(port.device);
    const bool makes = device && !device->is_pci() && device->driver->needs_tun;
    const auto wire = makes ? device->argument("iface") : std::nullopt;
    if (wire) {
      wanted.push_back({*wire, fmt::format("ports[{}].device", i), true,
                        fmt::format("choose another iface= in ports[{}].device", i)});
    }
    wanted.push_back({port.host_interface, fmt::format("ports[{}].host-interface", i), false,
                      fmt::format("set ports[{}].host-interface to another name", i)});
  }
  return wanted;
}

bool check_interface(const PreflightContext& context, const Wanted& wanted) {
  if (!context.machine.has_interface(wanted.name)) return true;
  const auto flags = context.machine.tun_flags(wanted.name).value_or(0);
  const bool tap = (flags & IFF_TAP) != 0;
  const bool same_kind = tap && ((flags & IFF_MULTI_QUEUE) != 0) == wanted.many_queues;
  if (!same_kind) {
    context.fail("interfaces",
                 fmt::format("{}: {} already exists and is {}, so it cannot be taken over",
                             wanted.key, wanted.name,
                             !tap                 ? "not a TAP interface"
                             : wanted.many_queues ? "a single-queue TAP interface"
                                                  : "a multi-queue TAP interface"),
                 fmt::format("{}, or delete the existing interface: ip link delete dev {}",
                             wanted.elsewhere, wanted.name),
                 "configuration");
    return false;
  }
  if (!context.machine.has_carrier(wanted.name)) return true;
  context.fail(
      "interfaces",
      fmt::format("{}: {} already exists and is in use by another process", wanted.key,
                  wanted.name),
      fmt::format("stop that process (find it with grep -l {} /proc/[0-9]*/fdinfo/*), or {}",
                  wanted.name, wanted.elsewhere));
  return false;
}

}  // namespace

void check_interfaces(const PreflightContext& context) {
  // If another dataplane is running, the interfaces may belong to it; another check reports that
  // dataplane.
  if (other_dataplane_runs(context.config, context.machine)) return;
  bool ok = true;
  for (const auto& wanted : wanted_interfaces(context.config))
    ok = check_interface(context, wanted) && ok;
  if (ok) context.pass("interfaces", "the ports' kernel interfaces can be created or taken over");
}

}  // namespace sluice::dataplane::detail
