// Rows for the network: ports, members of bonds, addresses, routes, and the other routers.
#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <utility>

#include "controlplane/api/health/facts.hpp"
#include "controlplane/api/health/stuck_ports.hpp"
#include "controlplane/api/health/table.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/quantities.hpp"

namespace sluice::health {
namespace network {
namespace {

using quantities::counted;
using quantities::percent_text;

const auto& ports_of(const Facts& facts) {
  return facts.status.dataplane().ports();
}

// The value of key=value in device arguments; empty if the key is missing.
std::string_view argument(std::string_view device, std::string_view key) {
  const auto at = device.find(fmt::format(",{}=", key));
  if (at == std::string_view::npos) return {};
  const auto value = device.substr(at + key.size() + 2);
  return value.substr(0, value.find(','));
}

bool is_set_up(std::string_view interface) {
  constexpr unsigned long kUp = 1;  // IFF_UP
  std::string flags;
  std::ifstream(fmt::format("/sys/class/net/{}/flags", interface)) >> flags;
  return (std::strtoul(flags.c_str(), nullptr, 16) & kUp) != 0;
}

// What the operator can do about a port without a link. The kernel's end of a TAP port can be in
// any network namespace; interfaces of other drivers are in that of the router.
std::string remedy_for_link(std::string_view device) {
  const auto interface = argument(device, "iface");
  const auto socket = interface.contains('/') ? interface : argument(device, "socket");
  if (!socket.empty())
    return fmt::format("start the virtual machine or program that connects to {}", socket);
  if (interface.empty()) return "check the cable and the port at its other end";
  if (device.starts_with("net_tap"))
    return fmt::format("ip link set {} up (in the interface's network namespace)", interface);
  if (!is_set_up(interface)) return fmt::format("ip link set {} up", interface);
  return fmt::format(
      "check the cable of {} and the port at its other end; a new port needs a moment", interface);
}

// What keeps a member out of its bond, and the remedy; the message is empty if nothing does.
std::pair<std::string, std::string> fault_of(const api::BondMember& member, const Facts& facts) {
  if (std::ranges::count(facts.missing_members, member.device()) != 0) {
    return {"is missing or cannot be opened",
            "the dataplane's log says why (event=device_not_opened); if the NIC is bound to its "
            "kernel driver again: sluice setup"};
  }
  const auto& state = member.state();
  const auto partner =
      fmt::format("{} (key {})", member.partner().system(), member.partner().key());
  if (state == "down") return {"has no link", remedy_for_link(member.device())};
  if (state == "stalled") {
    return {"is not used, because it does not transmit",
            "see the problem port_stuck; the bond uses the member again when it has recovered"};
  }
  if (state == "no-partner") {
    return {"has a link, but receives no LACP frames",
            "turn on LACP for its port on the switch, or set ports[].bond to active-backup"};
  }
  if (state == "other-partner") {
    return {fmt::format("is connected to {}, and the bond uses another switch or group", partner),
            "put all members into one group of one switch or MLAG pair, or set ports[].bond to "
            "active-backup"};
  }
  if (state == "looped") return {"receives the bond's own LACP frames", "cable it to the switch"};
  if (state != "negotiating") return {};
  return {member.has_partner() ? fmt::format("is not accepted by its LACP partner {}", partner)
                               : "waits for the first LACP frame",
          "if this persists, check that the switch receives on this cable, and that the ports of "
          "its group have the same speed"};
}

void interface_missing(const Facts& facts, Found& found) {
  for (const auto& port : ports_of(facts)) {
    if (port.host_interface().empty() || port.host_ifindex() != 0) continue;
    found.add("port " + port.name(),
              fmt::format("the control plane does not see the interface {}, so no agent is "
                          "reached: somebody deleted it, or the two processes run in different "
                          "network namespaces",
                          port.host_interface()));
  }
}

void interface_down(const Facts& facts, Found& found) {
  if (!facts.recent["interface_down"].holds()) return;
  for (const PortAddress& down : facts.interfaces_down) {
    found.add("port " + down.port,
              fmt::format("its interface {} is down, so no agent can register or be reached there",
                          down.interface),
              fmt::format("ip link set {} up", down.interface));
  }
}

void port_down(const Facts& facts, Found& found) {
  for (const auto& port : ports_of(facts)) {
    if (port.link_up() || port.disabled()) continue;
    if (port.has_device_error()) {
      found
          .add("port " + port.name(),
               fmt::format("{} is missing or cannot be opened: {}",
                           port.has_bond() ? "every member" : "the device " + port.device(),
                           port.device_error()),
               "fix the cause, or disable the port; the dataplane keeps trying to open it")
          .labels = {{"port", port.name()}};
      continue;
    }
    found
        .add("port " + port.name(), "has no link",
             port.has_bond() ? "sluice port show " + port.name() : remedy_for_link(port.device()))
        .labels = {{"port", port.name()}};
  }
}

// As in the metrics of bonds, a member is identified by its position.
std::map<std::string, std::string> labels_of(const api::Port& port, const api::BondMember& member) {
  const auto& members = port.bond().members();
  const auto at = std::ranges::find(members, member.device(), &api::BondMember::device);
  return {{"port", port.name()}, {"member", std::to_string(at - members.begin())}};
}

void member_unusable(const Facts& facts, Found& found) {
  for (const auto& port : ports_of(facts)) {
    for (const auto& member : port.bond().members()) {
      const auto [fault, remedy] = fault_of(member, facts);
      if (fault.empty() || port.disabled()) continue;
      found.add("port " + port.name(), fmt::format("member {} {}", member.device(), fault), remedy)
          .labels = labels_of(port, member);
    }
  }
}

void member_flaps(const Facts& facts, Found& found) {
  for (const auto& port : ports_of(facts)) {
    for (const auto& member : port.bond().members()) {
      const Trend failures = facts.recent[key_of("failures", member.device())];
      if (failures.growth < 3) continue;
      found
          .add("port " + port.name(), fmt::format("member {} keeps failing: {} times in {} s",
                                                  member.device(), failures.growth, kTrendSeconds))
          .labels = labels_of(port, member);
    }
  }
}

void member_congested(const Facts& facts, Found& found) {
  for (const auto& port : ports_of(facts)) {
    for (int position = 0; position < port.bond().members_size(); ++position) {
      const Trend unsent = device_trend(facts, "unsent", port, position);
      const api::BondMember& member = port.bond().members(position);
      if (!unsent.keeps_growing() || member.state() != "active" ||
          transmitter_of(facts, port, position) != link::Transmitter::kWorking) {
        continue;
      }
      found
          .add("port " + port.name(),
               fmt::format("member {} is congested: {} for it dropped in {} s", member.device(),
                           counted(unsent.growth, "frame"), kTrendSeconds))
          .labels = labels_of(port, member);
    }
  }
}

std::string remedy_for_damage(const api::Port& port) {
  return "check the cable, the optical levels and the FEC mode: sluice port show " + port.name();
}

// The frames of the other members can hide the losses of one. Returns whether it has named any.
bool members_miss_frames(const Facts& facts, const api::Port& port, Found& found) {
  bool any = false;
  for (const auto& member : port.bond().members()) {
    const auto text = fmt::format("member {} loses more than 0.1 % of its frames", member.device());
    const std::string check = "port " + port.name();
    if (facts.recent[key_of("member_damaged", member.device())].holds()) {
      found.add(check, text + ": they arrive damaged", remedy_for_damage(port)).labels = {
          {"port", port.name()}};
    } else if (facts.recent[key_of("member_overflows", member.device())].holds()) {
      found.add(check, text + ": the receive queues overflow").labels = {{"port", port.name()}};
    } else {
      continue;
    }
    any = true;
  }
  return any;
}

void frames_missed(const Facts& facts, Found& found) {
  for (const auto& port : ports_of(facts)) {
    if (members_miss_frames(facts, port, found)) continue;
    const Trend missed = facts.recent[key_of("missed", port.name())];
    const std::uint64_t all = missed.growth + facts.recent[key_of("frames", port.name())].growth;
    if (!missed.keeps_growing() || missed.growth * 1000 <= all) continue;
    const std::uint64_t damaged = facts.recent[key_of("damaged", port.name())].growth;
    if (damaged * 2 > missed.growth) {
      found
          .add("port " + port.name(),
               fmt::format("{} of its frames arrive damaged", percent_text(damaged, all)),
               remedy_for_damage(port))
          .labels = {{"port", port.name()}};
      continue;
    }
    found
        .add("port " + port.name(),
             fmt::format("loses {} of its frames: the receive queues overflow{}",
                         percent_text(missed.growth, all),
                         port.has_losses() ? "" : ", or frames arrive damaged"))
        .labels = {{"port", port.name()}};
  }
}

// Returns the cause and the remedy.
std::pair<std::string, std::string> explain_stall(link::Transmitter state) {
  if (state == link::Transmitter::kPaused) {
    return {"the link partner keeps sending pause frames",
            "find the cause on the switch, or set ports[].pause to off"};
  }
  if (state == link::Transmitter::kHung) {
    return {"the transmitter hangs",
            "the dataplane reopens the NIC, after up to 128 s if the hang keeps returning; in that "
            "case, check for pause frames on the switch, and update or replace the NIC"};
  }
  return {"the device accepts no frames",
          "check the interface, virtual machine or program at its other end"};
}

void port_stuck(const Facts& facts, Found& found) {
  for (const StuckPort& stuck : stuck_ports(facts)) {
    const std::string check = "port " + stuck.port;
    if (stuck.state == link::Transmitter::kUnknown) {
      found.add(check, stuck.core.empty()
                           ? "is stuck: it has a link and frames are waiting, but it sends nothing"
                           : fmt::format("the transmit queue of the worker on core {} is stuck",
                                         stuck.core));
      continue;
    }
    const auto [cause, remedy] = explain_stall(stuck.state);
    std::string text = "is stuck: it has a link, but sends nothing";
    if (stuck.stalled_queues != 0 && stuck.stalled_queues < stuck.queues)
      text += fmt::format(" on {} of its {} transmit queues", stuck.stalled_queues, stuck.queues);
    if (!stuck.member.empty()) text = fmt::format("member {} {}", stuck.member, text);
    found.add(check, fmt::format("{}, because {}", text, cause), remedy);
  }
}

std::string about_nic(const api::Port& port, const api::Nic& nic, const std::string& text) {
  return port.has_bond() ? fmt::format("member {}: {}", nic.device(), text) : text;
}

void nic_unresponsive(const Facts& facts, Found& found) {
  if (facts.status.link().stalled()) return;  // nothing requests the counters
  for (const auto& port : ports_of(facts)) {
    for (const auto& nic : port.nics()) {
      if (nic.counters_age_ns() < 10 * kNsPerSecond) continue;
      const auto text = fmt::format(
          "the driver {} is not responding, so its counters and link state may be outdated",
          nic.driver());
      found.add("port " + port.name(), about_nic(port, nic, text));
    }
  }
}

void link_setting_refused(const Facts& facts, Found& found) {
  for (const auto& port : ports_of(facts)) {
    for (const auto& nic : port.nics()) {
      if (!nic.refused().empty())
        found.add("port " + port.name(), about_nic(port, nic, nic.refused()));
    }
  }
}

void kernel_flooded(const Facts& facts, Found& found) {
  constexpr std::uint64_t kLeastPerSecond = 100;
  for (const auto& port : ports_of(facts)) {
    const Trend dropped = facts.recent[key_of("to_host_dropped", port.name())];
    if (!dropped.keeps_growing() || dropped.growth < kLeastPerSecond * kTrendSeconds) continue;
    found.add("port " + port.name(), fmt::format("{} for the kernel dropped in {} s",
                                                 counted(dropped.growth, "frame"), kTrendSeconds));
  }
}

void local_port_full(const Facts& facts, Found& found) {
  for (const Use& port : facts.local_ports) {
    if (!port.reaches(100)) continue;
    found.add("port " + port.name,
              fmt::format("has {} attached, which is its limit", counted(port.used, "program")));
  }
}

void address_missing(const Facts& facts, Found& found) {
  if (!facts.recent["address_missing"].holds()) return;
  for (const auto& [port, interface, address] : facts.missing_addresses) {
    found.add("port " + port,
              fmt::format("{} does not have the address {}; see the control plane's log for the "
                          "reason (event=kernel_refused)",
                          interface, address),
              fmt::format("ip address add {} dev {}", address, interface));
  }
}

// Behind a port without a link, nobody answers.
void next_hop_down(const Facts& facts, Found& found) {
  for (const PortAddress& hop : facts.dead_next_hops) {
    const auto is_down = [&](const api::Port& port) {
      return port.name() == hop.port && !port.link_up();
    };
    if (std::ranges::any_of(ports_of(facts), is_down)) continue;
    found.add("routes",
              fmt::format("the gateway {} at port {} is not responding", hop.address, hop.port));
  }
}

void agents_without_route(const Facts& facts, Found& found) {
  if (facts.agents_without_route == 0 || !facts.recent["no_route"].holds()) return;
  found.add("routes", "no route through a router port leads to " +
                          counted(facts.agents_without_route, "agent"));
}

// The way to the other routers leads through the dataplane: without it, nothing is known of them.
const api::ClusterStatus& cluster_of(const Facts& facts) {
  return facts.status.has_dataplane() ? facts.status.cluster()
                                      : api::ClusterStatus::default_instance();
}

bool is_about(const std::string& obstacle, const std::string& router) {
  return obstacle.starts_with(router + ": ");
}

void router_unreachable(const Facts& facts, Found& found) {
  const auto& cluster = cluster_of(facts);
  for (const auto& router : cluster.unreachable()) {
    const auto remedy = fmt::format(
        "run `sluice doctor` on {0}, and check the cables to it; if it will not return: `sluice "
        "node force-leave {0}`",
        router);
    bool is_told = false;
    for (const auto& obstacle : cluster.obstacles()) {
      if (!is_about(obstacle, router)) continue;
      found.add("cluster", obstacle, remedy).labels = {{"router", router}};
      is_told = true;
    }
    if (!is_told)
      found.add("cluster", router + ": it is not responding", remedy).labels = {{"router", router}};
  }
}

void cluster_obstacle(const Facts& facts, Found& found) {
  const auto& cluster = cluster_of(facts);
  for (const auto& obstacle : cluster.obstacles()) {
    const auto concerns = [&](const std::string& router) { return is_about(obstacle, router); };
    if (std::ranges::none_of(cluster.unreachable(), concerns)) found.add("cluster", obstacle);
  }
}

void link_silent(const Facts& facts, Found& found) {
  if (facts.silent_links == 0 || !cluster_of(facts).unreachable().empty()) return;
  found.add("routers", fmt::format("no message gets through {} to other routers",
                                   counted(facts.silent_links, "link")));
}

constexpr Alert kPortDown{.name = "SluicePortDown", .labels = "port", .is_critical = true};
constexpr Alert kMemberFlaps{
    .name = "SluiceBondMemberFlaps",
    .after = "0s",
    .labels = "port, member",
    .also = "increase(sluice_bond_member_failures_total[15m]) > 3",
    .also_when = "a member has failed more than three times in 15 minutes"};
constexpr Alert kMemberCongested{.name = "SluiceBondMemberCongested",
                                 .after = "5m",
                                 .labels = "port, member",
                                 .bridges_gaps = true};
constexpr Alert kFramesMissed{
    .name = "SluiceFramesMissed",
    .after = "5m",
    .labels = "port",
    .also =
        "rate(sluice_port_missed_frames_total[5m]) / (rate(sluice_port_missed_frames_total[5m]) + "
        "rate(sluice_port_received_frames_total[5m])) > 0.001",
    .also_when = "short bursts add up to that share over 5 minutes"};
constexpr Alert kRouterUnreachable{.name = "SluiceRouterUnreachable",
                                   .labels = "router",
                                   .is_critical = true,
                                   .is_cluster_wide = true,
                                   .also = "sluice_sync_connected == 0 or sluice_sync_silent == 1",
                                   .also_when = "only its replication connection is down"};
// sluice_sync_findings counts the same findings as the row, and adds the label `kind`.
constexpr Alert kReplicationDrift{
    .name = "SluiceReplicationDrift",
    .after = "10m",
    .also =
        "sum by (job, instance, kind) (sluice_sync_findings{kind!~\"down|obstacle\"}) > 0 or sum "
        "by (job, instance, router) (increase(sluice_sync_repaired_agents_total[1h])) > 0",
    .also_when = "replicated agents had to be repaired in the last hour"};

// clang-format off
constexpr Row kRows[] = {
    {"interface_missing", Severity::kStops, {"SluiceInterfaceMissing", "1m"},
     "The control plane does not see the host interface of a port",
     "systemctl restart sluice-dataplane", interface_missing},
    {"interface_down", Severity::kStops, {"SluiceInterfaceDown", "1m"},
     "The host interface of a port has been set down",
     "bring the interface up with `ip link`", interface_down},
    {"port_down", Severity::kHarms, kPortDown,
     "A port has no link",
     "check the cable and the port at its other end", port_down},
    {"member_unusable", Severity::kHarms, {"SluiceBondDegraded", "2m", "port, member"},
     "A member of a bond is neither active nor on standby",
     "check its cable and its port on the switch", member_unusable},
    {"member_flaps", Severity::kHarms, kMemberFlaps,
     "A member of a bond keeps failing",
     "check its cable and its port on the switch", member_flaps},
    {"member_congested", Severity::kHarms, kMemberCongested,
     "A member of a bond keeps dropping frames, because it is given more than it can send",
     "look for pause frames in `sluice port show`; one flow uses one member, so spread the traffic "
     "over more agents, or use faster links", member_congested},
    {"frames_missed", Severity::kHarms, kFramesMissed,
     "A port keeps losing more than 0.1 % of its frames",
     "if `sluice stats --watch` shows busy workers, add workers; otherwise check the cable, or "
     "the programs at a local port", frames_missed},
    {"port_stuck", Severity::kHarms, {"SluicePortStuck", "1m"},
     "A port, a bond member or a transmit queue has sent nothing for 3 s, although frames wait",
     "look for pause frames and errors in `sluice port show`; if there are none, restart the "
     "dataplane", port_stuck},
    {"nic_unresponsive", Severity::kHarms, {"SluiceNicUnresponsive", "1m"},
     "A driver has not returned its counters for 10 s",
     "see the dataplane's log; for a virtual function, check its host", nic_unresponsive},
    {"link_setting_refused", Severity::kHarms, {"SluiceLinkSettingRefused", "5m"},
     "A port runs without its configured speed, FEC or pause setting",
     "remove the setting from the port, or choose a value that the driver supports",
     link_setting_refused},
    {"kernel_flooded", Severity::kNote, {},
     "A port keeps receiving more frames for the kernel than the dataplane can pass on",
     "find the sender with `sluice port capture`; its frames can delay ARP, BGP and BFD",
     kernel_flooded},
    {"local_port_full", Severity::kHarms, {"SluiceLocalPortFull", "5m"},
     "A local port has reached its limit of attached programs",
     "give the port a larger network, for up to 64 programs, or add a local port", local_port_full},
    {"address_missing", Severity::kHarms, {"SluiceAddressMissing", "1m"},
     "The host interface of a port lacks a configured address",
     "see the log for the reason (event=kernel_refused)", address_missing},
    {"next_hop_down", Severity::kHarms, {"SluiceNextHopDown", "1m"},
     "A gateway through which agents or routers are reached is not responding",
     "check that gateway and the cable to it; `sluice neighbor list` shows its state",
     next_hop_down},
    {"agents_without_route", Severity::kHarms, {"SluiceAgentsWithoutRoute", "10m"},
     "Some agents have no route through any port of the router",
     "compare their endpoints in `sluice agent list` with `ip route`", agents_without_route},
    {"router_unreachable", Severity::kHarms, kRouterUnreachable,
     "A router of the cluster is not responding",
     "run `sluice doctor` on it, and check the cables to it", router_unreachable},
    {"cluster_obstacle", Severity::kHarms, kReplicationDrift,
     "Routers cannot discover each other, or disagree about agents, tenants, rules or the time",
     "sluice cluster check", cluster_obstacle},
    {"link_silent", Severity::kHarms, {"SluiceLinkSilent", "2m"},
     "No message gets through a link to a peer or another router",
     "`sluice peer list` or `sluice node list` names the router; check it and the cables to it",
     link_silent},
};
// clang-format on

}  // namespace
}  // namespace network

std::span<const Row> network_rows() {
  return network::kRows;
}

}  // namespace sluice::health
