#include "dataplane/app/port_differences.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "dataplane/app/memory_plan.hpp"
#include "dataplane/io/device.hpp"

namespace sluice::dataplane {
namespace {

// Collects the keys of one wanted port that take effect only after a restart.
class Waiting {
 public:
  Waiting(config::Port& port, std::size_t place, std::vector<std::string>& keys)
      : port_(port), place_(place), keys_(keys) {}

  template <class T>
  void keep(std::string_view key, T config::Port::* member, const T& value) {
    if (port_.*member == value) return;
    port_.*member = value;
    keys_.push_back(fmt::format("ports[{}].{}", place_, key));
  }

 private:
  config::Port& port_;
  std::size_t place_;
  std::vector<std::string>& keys_;
};

// A frame must fit into one buffer, and the buffers stay as large as they are.
bool fits(const config::Port& port, const config::Config& running) {
  config::Config alone;
  alone.ports = {port};
  return mbuf_data_room(alone) <= mbuf_data_room(running);
}

// Keys of the queues of a port, or of its interfaces in the kernel, need a restart.
void keep_fixed(Waiting& waiting, const config::Port& now) {
  using config::Port;
  waiting.keep("device", &Port::device, now.device);
  waiting.keep("members", &Port::members, now.members);
  waiting.keep("bond", &Port::bond, now.bond);
  waiting.keep("lacp-rate", &Port::lacp_rate, now.lacp_rate);
  waiting.keep("rx-queues", &Port::rx_queues, now.rx_queues);
  waiting.keep("descriptors", &Port::descriptors, now.descriptors);
  waiting.keep("speed-mbps", &Port::speed_mbps, now.speed_mbps);
  waiting.keep("vlan", &Port::vlan, now.vlan);
  waiting.keep("host-interface", &Port::host_interface, now.host_interface);
  waiting.keep("workers", &Port::workers, now.workers);
  waiting.keep("gateway", &Port::gateway, now.gateway);
  const auto device = parse_device(now.device);
  if (!device || device->driver == nullptr || !device->driver->is_local) return;
  // Attached programs have received these values, and do not learn of changes.
  waiting.keep("addresses", &Port::addresses, now.addresses);
  waiting.keep("mtu", &Port::mtu, now.mtu);
}

// Limits a new port to running workers, and to the size of the largest port at the start.
void keep_possible(Waiting& waiting, const config::Port& port, const config::Config& running) {
  const auto& cores = running.dataplane.workers;
  std::vector<std::uint32_t> present;
  std::ranges::copy_if(port.workers, std::back_inserter(present), [&](std::uint32_t core) {
    return std::ranges::find(cores, core) != cores.end();
  });
  waiting.keep("workers", &config::Port::workers, present.empty() ? cores : present);
  if (fits(port, running)) return;
  const auto largest = std::ranges::max_element(running.ports, {}, &config::Port::mtu);
  waiting.keep("mtu", &config::Port::mtu, largest->mtu);
}

}  // namespace

PortDifferences compare_ports(std::vector<config::Port>& wanted,
                              std::span<const config::Port* const> now,
                              const config::Config& running) {
  PortDifferences found;
  std::vector<bool> stays(now.size());
  for (std::size_t place = 0; place < wanted.size(); ++place) {
    config::Port& port = wanted[place];
    Waiting waiting(port, place, found.waiting);
    const auto old = std::ranges::find_if(now, [&](const config::Port* present) {
      return present != nullptr && present->name == port.name;
    });
    if (old == now.end()) {
      keep_possible(waiting, port, running);
      found.added.push_back(port);
      continue;
    }
    const auto index = static_cast<std::uint16_t>(old - now.begin());
    stays[index] = true;
    keep_fixed(waiting, **old);
    if (!fits(port, running)) waiting.keep("mtu", &config::Port::mtu, (*old)->mtu);
    if (port != **old) found.changed.push_back({index, port, place});
  }
  for (std::uint16_t index = 0; index < now.size(); ++index)
    if (now[index] != nullptr && !stays[index]) found.removed.push_back(index);
  return found;
}

}  // namespace sluice::dataplane
