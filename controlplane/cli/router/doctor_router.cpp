// Finds the problems that the status of a running router shows.
#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "controlplane/cli/router/doctor.hpp"
#include "controlplane/cli/router/doctor_host.hpp"
#include "controlplane/cli/router/port_text.hpp"
#include "controlplane/cli/shell/text.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::cli {
namespace {

constexpr std::uint64_t kFullPercent = 95;

void add_link(const api::StatusReply& status, Findings& to) {
  const auto& link = status.link();
  if (!status.has_dataplane()) {
    to.push_back({Severity::kStops, "dataplane",
                  link.detail().empty() ? "not connected" : "not connected: " + link.detail(),
                  "systemctl start sluice-dataplane"});
  } else if (link.stalled()) {
    to.push_back(
        {Severity::kStops, "dataplane",
         fmt::format("has not responded for {}", duration_text(link.dataplane_heartbeat_age_ns())),
         "systemctl restart sluice-dataplane"});
  }
}

// Whether the file of a running program was replaced after its start. The name is checked because a
// process in another container reports the id that it has there.
bool is_outdated(std::string_view program, std::uint32_t pid, std::uint64_t started_ns) {
  constexpr std::size_t kNameBytes = 15;  // that the kernel keeps
  const std::string process = fmt::format("/proc/{}", pid);
  if (Host().read(process + "/comm") != program.substr(0, kNameBytes)) return false;
  std::error_code error;
  const std::string running = std::filesystem::read_symlink(process + "/exe", error);
  if (!error) return running.ends_with(" (deleted)");
  // Only root may follow that link.
  const std::string words = Host().read(process + "/cmdline");  // a zero byte ends the first one
  struct stat file{};
  return words.starts_with('/') && ::stat(words.c_str(), &file) == 0 &&
         static_cast<std::uint64_t>(file.st_ctim.tv_sec) * kNsPerSecond > started_ns;
}

void add_programs(const api::StatusReply& status, Findings& to) {
  const auto& control = status.control_plane();
  if (is_outdated("sluice-controlplane", control.pid(), status.now_ns() - control.uptime_ns())) {
    to.push_back({Severity::kNote, "control plane",
                  "the old one still runs: its program was installed again after its start",
                  "systemctl restart sluice-controlplane"});
  }
  const auto& dataplane = status.dataplane();
  if (is_outdated("sluice-dataplane", dataplane.pid(), status.now_ns() - dataplane.uptime_ns())) {
    to.push_back({Severity::kNote, "dataplane",
                  "the old one still runs: its program was installed again after its start",
                  "sluice dataplane replace"});
  }
}

void add_store(const api::StoreStatus& store, Findings& to) {
  if (!store.error().empty()) {
    to.push_back({Severity::kStops, "store",
                  fmt::format("cannot write, so new agents are refused: {}", store.error()),
                  "df -h " + store.directory()});
  }
  if (store.not_restored() != 0) {
    to.push_back({Severity::kHarms, "store",
                  counted(store.not_restored(), "agent") + " could not be restored",
                  "sluice store verify"});
  }
}

// The store has space in reserve, so its writes fail only some time after the disk has become full.
void add_disks(const api::StatusReply& status, Findings& to) {
  constexpr std::uint64_t kEnoughBytes = 64 << 20;  // or a fiftieth of a small disk
  for (const auto& disk : status.disks()) {
    if (disk.free_bytes() >= std::min(kEnoughBytes, disk.total_bytes() / 50)) continue;
    to.push_back({Severity::kHarms, "disk",
                  fmt::format("the disk of the {} is full: {} of {} are free", disk.use(),
                              bytes_text(disk.free_bytes()), bytes_text(disk.total_bytes())),
                  fmt::format("delete other files on it, or enlarge it; `df -h {}` names it",
                              disk.directory())});
  }
}

void add_routers(const api::ClusterStatus& cluster, Findings& to) {
  std::vector<std::string> others(cluster.obstacles().begin(), cluster.obstacles().end());
  for (const auto& router : cluster.unreachable()) {
    const auto remedy = fmt::format(
        "run `sluice doctor` on {0}, and check the cables to it; if it will not return: `sluice "
        "node force-leave {0}`",
        router);
    const auto is_about = [&](const std::string& text) { return text.starts_with(router + ": "); };
    for (const auto& obstacle : others)
      if (is_about(obstacle)) to.push_back({Severity::kHarms, "cluster", obstacle, remedy});
    if (std::erase_if(others, is_about) == 0)
      to.push_back({Severity::kHarms, "cluster", router + ": it is not responding", remedy});
  }
  for (const auto& obstacle : others)
    to.push_back({Severity::kHarms, "cluster", obstacle, "sluice cluster check"});
}

void add_tables(const api::TableStatus& tables, Findings& to) {
  struct Table {
    std::string_view name;
    std::uint64_t used;
    std::uint64_t capacity;
  };
  for (const auto& [name, used, capacity] :
       {Table{"routes", tables.routes(), tables.routes_capacity()},
        Table{"adjacencies", tables.adjacencies(), tables.adjacencies_capacity()},
        Table{"groups", tables.groups(), tables.groups_capacity()}}) {
    if (capacity == 0 || used * 100 < capacity * kFullPercent) continue;
    to.push_back(
        {Severity::kHarms, std::string(name),
         fmt::format("the table is {} full: {} of {}", percent_text(used, capacity),
                     with_commas(used), with_commas(capacity)),
         fmt::format("raise dataplane.{}, then: systemctl restart sluice-dataplane", name)});
  }
}

// Says how near the router is to the limits that follow from the number of its agents.
void add_load(const api::StatusReply& status, Findings& to) {
  constexpr std::uint64_t kNearRatePercent = 80;
  constexpr std::uint64_t kNearAgentsPercent = 95;  // `sluice store estimate` plans with 94
  const auto& load = status.renewals();
  const auto add = [&](std::string_view what, std::uint64_t used, std::uint64_t limit,
                       std::string_view unit, std::string_view remedy) {
    const std::uint64_t near = unit.empty() ? kNearAgentsPercent : kNearRatePercent;
    if (limit == 0 || used * 100 < limit * near) return;
    to.push_back({Severity::kNote, std::string(what),
                  fmt::format("at {} of the limit: {} of {}{}", percent_text(used, limit),
                              with_commas(used), with_commas(limit), unit),
                  std::string(remedy)});
  };
  const auto& registry = status.registry();
  constexpr auto kMoreAgents =
      "raise store.agents; `sluice store estimate` says what else that needs";
  if (registry.agents_limit() != 0 && registry.agents() >= registry.agents_limit()) {
    to.push_back({Severity::kHarms, "agents",
                  fmt::format("the limit of {} is reached: new agents are refused",
                              with_commas(registry.agents_limit())),
                  kMoreAgents});
  } else {
    add("agents", registry.agents(), registry.agents_limit(), "", kMoreAgents);
  }
  add("heartbeats", load.heartbeats(), load.heartbeats_limit(), " a second",
      "lengthen leases.default-s and leases.min-s, or raise limits.heartbeats-per-second");
  add("requests", load.requests(), load.requests_limit(), " a second",
      "if it lasts, give the agents a library with short heartbeats, or raise "
      "limits.punts-per-second");
  if (load.dropped() == 0) return;
  to.push_back({Severity::kHarms, "overload",
                fmt::format("{} requests and heartbeats a second find no room: new agents wait, "
                            "and dead ones are noticed later",
                            with_commas(load.dropped())),
                "nothing, if many agents have just started; otherwise `sluice drops` names the "
                "port, and `sluice status` the limit that is reached"});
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
  const auto flags = Host().read(fmt::format("/sys/class/net/{}/flags", interface));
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
std::pair<std::string, std::string> fault_of(const api::BondMember& member) {
  const auto& state = member.state();
  const auto partner =
      fmt::format("{} (key {})", member.partner().system(), member.partner().key());
  if (state == "down") return {"has no link", remedy_for_link(member.device())};
  if (state == "no-partner") {
    return {"has a link, but receives no LACP frames",
            "turn on LACP for its port on the switch, or set ports[].bond to active-backup"};
  }
  if (state == "other-partner") {
    return {fmt::format("leads to {}, and the bond uses another switch or group", partner),
            "put all members into one group of one switch or MLAG pair, or set ports[].bond to "
            "active-backup"};
  }
  if (state == "looped") return {"receives the bond's own LACP frames", "cable it to the switch"};
  if (state != "negotiating") return {};
  return {member.has_partner() ? fmt::format("is not accepted by its partner {}", partner)
                               : "waits for the first LACP frame",
          "if this lasts, check that the switch receives on this cable, and that the ports of its "
          "group have the same speed"};
}

void add_members(const api::Port& port, Findings& to) {
  for (const auto& member : port.bond().members()) {
    const auto [fault, remedy] = fault_of(member);
    if (fault.empty()) continue;
    to.push_back({Severity::kHarms, "port " + port.name(),
                  fmt::format("member {} {}", member.device(), fault), remedy});
  }
}

void add_ports(const api::DataplaneStatus& dataplane, Findings& to) {
  for (const auto& port : dataplane.ports()) {
    if (has_host_interface(port) && port.host_ifindex() == 0) {
      to.push_back({Severity::kStops, "port " + port.name(),
                    fmt::format("the control plane does not see the interface {}, so no agent is "
                                "reached: somebody deleted it, or the two processes run in "
                                "different network namespaces",
                                port.host_interface()),
                    "systemctl restart sluice-dataplane"});
    }
    if (!port.link_up()) {
      to.push_back(
          {Severity::kHarms, "port " + port.name(), "has no link",
           port.has_bond() ? "sluice port show " + port.name() : remedy_for_link(port.device())});
    }
    add_members(port, to);
  }
}

}  // namespace

void advise_for_development(Findings& findings) {
  for (Finding& finding : findings) {
    std::string& remedy = finding.remedy;
    const auto restart =
        std::min({remedy.find("systemctl"), remedy.find("sluice-dataplane &"),
                  remedy.find("sluice-controlplane &"), remedy.find("sluice dataplane replace")});
    if (restart != std::string::npos)
      remedy.replace(restart, remedy.size(), "start sluice dev anew");
  }
}

Findings problems_of(const api::StatusReply& status) {
  Findings found;
  add_link(status, found);
  add_programs(status, found);
  add_store(status.store(), found);
  add_disks(status, found);
  // The way to the other routers leads through the dataplane: without it, nothing is known of them.
  if (status.has_dataplane()) add_routers(status.cluster(), found);
  add_ports(status.dataplane(), found);
  add_tables(status.dataplane().tables(), found);
  if (status.has_renewals()) add_load(status, found);
  const auto& ports = status.dataplane().ports();
  if (!ports.empty() && !has_host_interface(ports[0])) advise_for_development(found);
  std::ranges::stable_sort(found, {}, &Finding::severity);
  return found;
}

Findings ending_passes(const api::ListPassesReply& ending) {
  Findings found;
  for (const auto& pass : ending.passes()) {
    found.push_back(
        {Severity::kHarms, "passes",
         fmt::format("pass {} of {} ends at {}, and with it the leases of {}", pass.id(),
                     pass.service(),
                     agent::pass_date_text(static_cast<std::uint32_t>(pass.expires_s())),
                     counted(pass.agents(), "agent")),
         fmt::format("sluice pass create {} --tenant {} --file FILE, with the offers that `sluice "
                     "pass show FILE` lists",
                     pass.service(), pass.tenant())});
  }
  if (ending.more())
    found.push_back({Severity::kHarms, "passes", "more end soon", "sluice pass list --ending"});
  return found;
}

Findings unguarded_tenants(const config::Config& config) {
  Findings found;
  const auto& tenants = config.tenants;
  if (tenants.size() < 2) return found;
  const auto without = [&](const auto& lacks, std::string_view harm, const std::string& setting) {
    const auto first = std::ranges::find_if(tenants, lacks);
    if (first == tenants.end()) return;
    const auto others = std::count_if(first + 1, tenants.end(), lacks);
    found.push_back({Severity::kNote, "tenants",
                     fmt::format("tenant {}{} can {}", first->name,
                                 others == 0 ? "" : fmt::format(" and {} more", others), harm),
                     fmt::format("sluice config set tenants.{}.{}", first->name, setting)});
  };
  const auto fills = [&](const config::Tenant& tenant) {
    return tenant.agents == 0 || tenant.agents >= config.store.agents;
  };
  without(fills, "fill store.agents, so that no other tenant's agent can register",
          fmt::format("agents {}", std::max<std::size_t>(config.store.agents / tenants.size(), 1)));
  without([](const config::Tenant& tenant) { return tenant.names.empty(); },
          "lose a name to another tenant that registers it first", "names 'ORGANISATION/**'");
  if (config.limits.reserved_percent == 0) {
    found.push_back(
        {Severity::kNote, "tenants",
         "one tenant can fill the table of groups, and delay the requests of all others",
         "sluice config set limits.reserved-percent 25"});
  }
  return found;
}

Findings missing_addresses(const config::Config& config, const api::StatusReply& status) {
  Findings found;
  for (const auto& port : status.dataplane().ports()) {
    const auto wanted = std::ranges::find(config.ports, port.name(), &config::Port::name);
    if (wanted == config.ports.end() || port.host_ifindex() == 0) continue;
    for (const auto& own : wanted->addresses) {
      const auto text = fmt::format("{}/{}", to_string(own.address), own.length);
      if (std::ranges::find(port.addresses(), text) != port.addresses().end()) continue;
      found.push_back({Severity::kHarms, "port " + port.name(),
                       fmt::format("{} does not have the address {}; see the control plane's log "
                                   "for the reason (event=kernel_refused)",
                                   port.host_interface(), text),
                       fmt::format("ip address add {} dev {}", text, port.host_interface())});
    }
  }
  return found;
}

}  // namespace sluice::cli
