#include "controlplane/api/metrics/exchange.hpp"

#include <prometheus/metric_family.h>

#include <array>
#include <cstdint>
#include <string>

#include "controlplane/api/metrics/family.hpp"
#include "controlplane/cluster/replication/audit.hpp"

namespace sluice::controlplane {
namespace {

using replication::FindingKind;
using replication::FleetRouterStatus;
using replication::FleetStatus;
using replication::StreamCounters;

// Metrics of each other router. Label: router.
struct RouterRow {
  const char* name;
  const char* help;
  Kind kind;
  double (*value)(const FleetRouterStatus&);
};
constexpr RouterRow kRouterRows[] = {
    {"sluice_sync_connected", "1 while this router is connected to the other router", Kind::kGauge,
     [](const FleetRouterStatus& s) { return s.connected ? 1.0 : 0.0; }},
    {"sluice_sync_silent", "1 while messages cannot reach the other router", Kind::kGauge,
     [](const FleetRouterStatus& s) { return s.silent ? 1.0 : 0.0; }},
    {"sluice_sync_agents", "Agents of the other router that are known to this router", Kind::kGauge,
     [](const FleetRouterStatus& s) { return static_cast<double>(s.agents); }},
    {"sluice_sync_missing_agents",
     "Agents of the other router for which this router has no capacity", Kind::kGauge,
     [](const FleetRouterStatus& s) { return static_cast<double>(s.missing); }},
    {"sluice_sync_unused_agents",
     "Agents of the other router that are unreachable because their tenant's number belongs to a "
     "different tenant on this router",
     Kind::kGauge, [](const FleetRouterStatus& s) { return static_cast<double>(s.unused); }},
    {"sluice_sync_clock_offset_seconds",
     "How far the other router's clock is ahead of this router's", Kind::kGauge,
     [](const FleetRouterStatus& s) { return static_cast<double>(s.clock_ahead_ns) * 1e-9; }},
    {"sluice_sync_unsent_batches",
     "Batches of changes to this router's agents that the other router has not confirmed in time",
     Kind::kGauge, [](const FleetRouterStatus& s) { return static_cast<double>(s.behind); }},
    {"sluice_sync_peer_behind_seconds", "How long the other router has been behind this router",
     Kind::kGauge,
     [](const FleetRouterStatus& s) { return static_cast<double>(s.behind_ns) * 1e-9; }},
    {"sluice_sync_self_behind_seconds", "How long this router has been behind the other router",
     Kind::kGauge,
     [](const FleetRouterStatus& s) { return static_cast<double>(s.our_lag_ns) * 1e-9; }},
    {"sluice_sync_revocations_confirmed",
     "1 while the other router has confirmed all revocations that this router has", Kind::kGauge,
     [](const FleetRouterStatus& s) { return s.has_revocations ? 1.0 : 0.0; }},
    {"sluice_sync_repaired_agents_total",
     "Agents of the other router whose entries on this router were wrong and have been corrected",
     Kind::kCounter, [](const FleetRouterStatus& s) { return static_cast<double>(s.repaired); }},
};

struct ConnectionRow {
  const char* name;
  const char* help;
  std::uint64_t StreamCounters::* value;
};
constexpr ConnectionRow kConnectionRows[] = {
    {"sluice_sync_dialed_connections_total", "Connections that this router has established",
     &StreamCounters::dialed},
    {"sluice_sync_failed_dials_total", "Attempts to connect to another router that failed",
     &StreamCounters::dial_failures},
    {"sluice_sync_accepted_connections_total", "Connections that other routers have established",
     &StreamCounters::accepted},
    {"sluice_sync_refused_connections_total",
     "Incoming connections from hosts that did not authenticate as routers of the cluster",
     &StreamCounters::refused},
    {"sluice_sync_broken_connections_total", "Connections that were closed",
     &StreamCounters::broken},
};

void add_directions(const char* name, const char* help, std::uint64_t in, std::uint64_t out,
                    Families& families) {
  Family family(name, help, Kind::kCounter);
  family.add(static_cast<double>(in), {{"direction", "in"}});
  family.add(static_cast<double>(out), {{"direction", "out"}});
  family.into(families);
}

void collect_connections(const StreamCounters& streams, Families& families) {
  for (const auto& row : kConnectionRows) {
    Family family(row.name, row.help, Kind::kCounter);
    family.add(static_cast<double>(streams.*row.value));
    family.into(families);
  }
  add_directions("sluice_sync_frames_total", "Frames exchanged with other routers",
                 streams.frames_in, streams.frames_out, families);
  add_directions("sluice_sync_bytes_total", "Bytes exchanged with other routers", streams.bytes_in,
                 streams.bytes_out, families);
}

void collect_handovers(const replication::HandoverCounters& counters, Families& families) {
  Family handovers(
      "sluice_sync_handovers_total",
      "Agents of other routers that registered at this router, by the other router's answer",
      Kind::kCounter);
  const auto add = [&](const char* answer, std::uint64_t value) {
    handovers.add(static_cast<double>(value), {{"answer", answer}});
  };
  add("given", counters.given);
  add("outdated", counters.outdated);
  add("refused", counters.refused);
  add("silent", counters.silent);
  handovers.into(families);
  Family displaced("sluice_sync_displaced_agents_total",
                   "Agents that registered at this router and were removed because another router "
                   "has their id in its configuration, or had it first under another tenant",
                   Kind::kCounter);
  displaced.add(static_cast<double>(counters.displaced));
  displaced.into(families);
}

void collect_findings(const FleetStatus& fleet, Families& families) {
  constexpr auto kKinds = static_cast<std::size_t>(FindingKind::kCount);
  std::array<std::size_t, kKinds> counts{};
  const replication::Audit audit(fleet);
  for (const auto& finding : audit.findings())
    ++counts[static_cast<std::size_t>(finding.kind)];
  Family findings("sluice_sync_findings",
                  "Problems that `sluice cluster check` finds at the moment, by kind",
                  Kind::kGauge);
  for (std::size_t kind = 0; kind < kKinds; ++kind) {
    findings.add(static_cast<double>(counts[kind]),
                 {{"kind", std::string(to_string(static_cast<FindingKind>(kind)))}});
  }
  findings.into(families);
}

}  // namespace

std::vector<prometheus::MetricFamily> collect_exchange(const FleetStatus& fleet,
                                                       const StreamCounters& streams) {
  Families families;
  for (const auto& row : kRouterRows) {
    Family family(row.name, row.help, row.kind);
    for (const FleetRouterStatus& status : fleet.routers)
      family.add(row.value(status), {{"router", status.router.name}});
    family.into(families);
  }
  collect_connections(streams, families);
  Family invalid("sluice_sync_invalid_frames_total",
                 "Frames from other routers that were rejected, which closes the connection",
                 Kind::kCounter);
  invalid.add(static_cast<double>(fleet.invalid_frames + streams.too_long));
  invalid.into(families);
  Family informed("sluice_sync_revocations_learned",
                  "1 once this router has learned the revocations of the cluster after its start",
                  Kind::kGauge);
  informed.add(fleet.is_informed ? 1.0 : 0.0);
  informed.into(families);
  collect_handovers(fleet.handovers, families);
  collect_findings(fleet, families);
  return families;
}

}  // namespace sluice::controlplane
