#include "controlplane/api/metrics/dataplane.hpp"

#include <prometheus/metric_family.h>

#include <algorithm>
#include <iterator>

#include "controlplane/api/metrics/bonds.hpp"
#include "controlplane/api/metrics/family.hpp"
#include "controlplane/api/metrics/table.hpp"

namespace sluice::controlplane {

namespace {

void collect_ports(const link::StatusRegion& status, std::span<const std::string> names, bool runs,
                   Families& families) {
  const auto ports = std::min<std::size_t>(names.size(), kMaxPorts);
  const auto sum = [&](std::size_t port, const auto& counter) {
    std::uint64_t total = 0;
    for (const auto& block : status.counters)
      total += link::read(counter(block.port[port]));
    return static_cast<double>(total);
  };
  for (const auto& row : kPortRows) {
    if (row.counter == &link::PortCounters::general && status.counts_general == 0) continue;
    Family family(row.name, row.help, Kind::kCounter);
    for (std::size_t port = 0; port < ports; ++port) {
      if (names[port].empty()) continue;
      const auto member = [&](const link::PortCounters& c) -> const std::uint64_t& {
        return c.*row.counter;
      };
      family.add(sum(port, member), {{"port", names[port]}});
    }
    family.into(families);
  }
  Family dropped(kDroppedName, kDroppedHelp, Kind::kCounter);
  for (std::size_t port = 0; port < ports; ++port) {
    for (std::size_t reason = 0; !names[port].empty() && reason < kDropReasons; ++reason) {
      const auto member = [&](const link::PortCounters& c) -> const std::uint64_t& {
        return c.dropped[reason];
      };
      dropped.add(sum(port, member),
                  {{"port", names[port]}, {"reason", std::string(kDropReasonInfo[reason].label)}});
    }
  }
  dropped.into(families);
  Family up("sluice_port_link_up", "1 while the port's link is up", Kind::kGauge);
  Family missed("sluice_port_missed_frames_total",
                "Received frames that the NIC or its driver lost because a queue was full or the "
                "frame was damaged",
                Kind::kCounter);
  Family lacked("sluice_port_lacked_buffers_total",
                "Receive buffer allocations that failed in the driver; not a number of frames",
                Kind::kCounter);
  Family resets("sluice_port_resets_total",
                "Times that a device of the port was reset and had to be opened again",
                Kind::kCounter);
  for (std::size_t port = 0; port < ports; ++port) {
    if (names[port].empty()) continue;
    up.add(runs && status.port[port].link_up != 0 ? 1 : 0, {{"port", names[port]}});
    missed.add(static_cast<double>(link::read(status.port[port].missed)), {{"port", names[port]}});
    const link::PortHealth& health = status.port_health[port];
    lacked.add(static_cast<double>(link::read(health.rx_nombuf)), {{"port", names[port]}});
    resets.add(static_cast<double>(link::read(health.resets)), {{"port", names[port]}});
  }
  up.into(families);
  missed.into(families);
  lacked.into(families);
  resets.into(families);
}

void collect_workers(const link::StatusRegion& status, Families& families) {
  const auto add = [&](const char* name, const char* help, auto value_of) {
    Family family(name, help, Kind::kCounter);
    for (std::size_t worker = 0; worker < kMaxWorkers; ++worker) {
      if (status.worker[worker].used == 0) continue;
      family.add(value_of(worker), {{"worker", std::to_string(worker)},
                                    {"core", std::to_string(status.worker[worker].core)}});
    }
    family.into(families);
  };
  for (const auto& row : kWorkerRows) {
    add(row.name, row.help, [&](std::size_t worker) {
      return static_cast<double>(link::read(status.counters[worker].*row.counter)) * row.unit;
    });
  }
  for (const auto& row : kCoreTimeRows) {
    add(row.name, row.help, [&](std::size_t worker) {
      return static_cast<double>(link::read(status.core_time[worker].*row.time_ns)) * 1e-9;
    });
  }
}

void collect_tables(const link::StatusRegion& status, bool runs, Families& families) {
  for (const auto& row : kTableRows) {
    if (row.kind == Kind::kGauge && !runs) continue;
    Family family(row.name, row.help, row.kind);
    family.add(static_cast<double>(link::read(status.tables.*row.value)));
    family.into(families);
  }
  if (!runs || status.lookups == link::Lookups::kUnknown) return;
  Family library(kLibraryLookupsName, kLibraryLookupsHelp, Kind::kGauge);
  library.add(status.lookups == link::Lookups::kLibrary ? 1 : 0);
  library.into(families);
}

void collect_capabilities(const link::StatusRegion& status, bool runs, Families& families) {
  Family chosen(kChosenName, kChosenHelp, Kind::kCounter);
  for (std::size_t policy = 0; policy < std::size(kPolicyNames); ++policy) {
    std::uint64_t total = 0;
    for (const auto& block : status.counters)
      total += link::read(block.chosen[policy]);
    chosen.add(static_cast<double>(total), {{"policy", kPolicyNames[policy]}});
  }
  chosen.into(families);
  if (!runs) return;
  for (const auto& row : kMemberRows) {
    Family family(row.name, row.help, Kind::kGauge);
    family.add(static_cast<double>(link::read(status.members.*row.value)));
    family.into(families);
  }
}

}  // namespace

Families collect_dataplane(const link::StatusRegion& status, std::span<const std::string> ports,
                           bool runs) {
  Families families;
  collect_tables(status, runs, families);
  collect_ports(status, ports, runs, families);
  collect_bonds(status, ports, runs, families);
  collect_workers(status, families);
  collect_capabilities(status, runs, families);
  return families;
}

}  // namespace sluice::controlplane
