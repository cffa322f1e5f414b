// Checks that each port has either a device or the members of a bond, and that no device serves
// twice.
#include <fmt/format.h>

#include <map>

#include "config/load/reader.hpp"
#include "config/os/device.hpp"
#include "config/port_devices.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::config {
namespace {

class BondChecks {
 public:
  BondChecks(const Node& document, Report& report, const Config& config)
      : document_(document), report_(report), ports_(config.ports) {}

  void run() {
    std::size_t dpdk_ports = 0;
    for (std::size_t i = 0; i < ports_.size(); ++i) {
      check_keys(i);
      check_unique(i);
      check_members(i);
      dpdk_ports += 1 + ports_[i].members.size();
    }
    if (dpdk_ports <= kMaxPorts) return;
    wrong({"ports"}, fmt::format("has {} ports and members of bonds; at most {} are supported",
                                 dpdk_ports, kMaxPorts));
  }

 private:
  void wrong(const Steps& where, std::string message) {
    report_.add(mark_of(document_, where), text_of(where), std::move(message));
  }
  bool has(std::size_t i, const char* key) const { return is_given(document_, {"ports", i, key}); }

  void check_keys(std::size_t i) {
    const Node* port = node_of(document_, {"ports", i});
    if (port == nullptr || port->is_scalar() || port->is_list()) return;  // already reported
    const Node* members = node_of(document_, {"ports", i, "members"});
    if (members == nullptr) return check_single(i);
    if (has(i, "device")) {
      wrong({"ports", i, "members"},
            "cannot be combined with device; list all NICs of the bond here, and remove device");
    } else if (!members->is_scalar() && members->children.empty()) {
      wrong({"ports", i, "members"}, "is empty; list the NICs of the bond");
    }
    if (has(i, "lacp-rate") && ports_[i].bond != BondMode::kLacp)
      wrong({"ports", i, "lacp-rate"}, "is only for 'bond: lacp'; remove it");
  }

  void check_single(std::size_t i) {
    if (!has(i, "device")) {
      return wrong({"ports", i, "device"},
                   "is missing; a port needs a device, such as 0000:3b:00.0, or the members of a "
                   "bond");
    }
    for (const char* key : {"bond", "lacp-rate"}) {
      if (!has(i, key)) continue;
      wrong({"ports", i, key},
            "is only for a bond; remove it, or list the NICs in members instead of device");
    }
  }

  void check_members(std::size_t i) {
    for (std::size_t m = 0; m < ports_[i].members.size(); ++m) {
      const auto device = parse_device(ports_[i].members[m]);
      if (!device || device->is_pci() || !device->driver->interface_argument.empty()) continue;
      wrong({"ports", i, "members", m},
            fmt::format(
                "{} has no physical link; a bond member must be a NIC, net_af_packet or net_af_xdp",
                device->driver->name));
    }
  }

  void check_unique(std::size_t i) {
    const auto devices = devices_of(ports_[i]);
    for (std::size_t d = 0; d < devices.size(); ++d) {
      if (devices[d].empty()) continue;
      const auto [first, fresh] = users_.emplace(devices[d], i);
      if (fresh) continue;
      wrong(steps_to_device(ports_[i], i, d),
            fmt::format("{} is already used by ports[{}]; must be unique",
                        config::cited(devices[d]), first->second));
    }
  }

  const Node& document_;
  Report& report_;
  const std::vector<Port>& ports_;
  std::map<std::string_view, std::size_t> users_;  // by device: the first port that has it
};

}  // namespace

Steps steps_to_device(const Port& port, std::size_t index, std::size_t device) {
  if (is_bond(port)) return {"ports", index, "members", device};
  return {"ports", index, "device"};
}

void check_bonds(const Node& document, Report& report, const Config& config) {
  BondChecks(document, report, config).run();
}

}  // namespace sluice::config
