// The table of all metrics: name, help, type and source. Names are
// sluice_<area>_<what>_<unit>[_total], in base units. Constant data; call the functions on the
// control thread.
#pragma once

#include <cstdint>

#include "controlplane/api/metrics/family.hpp"
#include "controlplane/api/metrics/metrics.hpp"
#include "controlplane/registry/renewals.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/link/status.hpp"

namespace sluice::controlplane {

// Metrics per port, summed over the workers. Label: port.
struct PortRow {
  const char* name;
  const char* help;
  std::uint64_t link::PortCounters::* counter;
};
inline constexpr PortRow kPortRows[] = {
    {"sluice_port_received_frames_total", "Frames received from the port",
     &link::PortCounters::frames},
    {"sluice_port_received_bytes_total", "Bytes received from the port",
     &link::PortCounters::bytes},
    {"sluice_port_received_messages_total", "Frames addressed to the message port",
     &link::PortCounters::messages},
    {"sluice_port_general_path_messages_total",
     "Received messages that took the slower general path; absent if the dataplane is too old to "
     "report it",
     &link::PortCounters::general},
    {"sluice_port_received_probes_total",
     "Link probes received from other routers; they do not count as messages",
     &link::PortCounters::probes},
    {"sluice_port_missed_dead_letters_total",
     "Undelivered messages that were not kept because there were too many at once, or because the "
     "control plane was not running",
     &link::PortCounters::dead_letters_missed},
    {"sluice_port_too_big_dead_letters_total",
     "Undelivered messages that were not kept because they are larger than 1984 bytes",
     &link::PortCounters::dead_letters_too_big},
    {"sluice_port_load_reports_total", "Load reports of agents; they do not count as messages",
     &link::PortCounters::load_reports},
    {"sluice_port_host_frames_total", "Frames passed to the kernel", &link::PortCounters::to_host},
    {"sluice_port_host_dropped_frames_total",
     "Frames for the kernel that were dropped because its queue was full or their VLAN was wrong",
     &link::PortCounters::to_host_dropped},
    {"sluice_port_released_messages_total", "Messages released from the hold queue",
     &link::PortCounters::released},
    {"sluice_port_forwarded_messages_total",
     "Messages forwarded to a single destination, by ingress port", &link::PortCounters::forwarded},
    {"sluice_port_replicated_messages_total",
     "Messages delivered to several members of a capability", &link::PortCounters::replicated},
    {"sluice_port_copies_total", "Copies created for replicated messages",
     &link::PortCounters::copies},
    {"sluice_port_held_messages_total", "Messages put into the hold queue",
     &link::PortCounters::held},
    {"sluice_port_punted_messages_total", "Messages passed to the control plane",
     &link::PortCounters::punted},
    {"sluice_port_answered_messages_total",
     "Echo requests, heartbeats and call reports that the dataplane answered itself",
     &link::PortCounters::answered},
    {"sluice_port_notices_total", "Notices sent back to senders", &link::PortCounters::notices},
    {"sluice_port_limited_notices_total", "Notices not sent because of the rate limit",
     &link::PortCounters::notices_limited},
    {"sluice_port_sent_frames_total", "Frames passed to the port for transmission",
     &link::PortCounters::egress_frames},
    {"sluice_port_sent_bytes_total", "Bytes passed to the port for transmission",
     &link::PortCounters::egress_bytes},
    {"sluice_port_queued_messages_total",
     "Messages that waited in one of the port's traffic-class queues",
     &link::PortCounters::egress_queued},
};
inline constexpr const char* kDroppedName = "sluice_port_dropped_messages_total";
inline constexpr const char* kDroppedHelp = "Messages dropped, by ingress port and reason";

// Metrics per worker. Labels: worker, core.
struct WorkerRow {
  const char* name;
  const char* help;
  std::uint64_t link::WorkerCounters::* counter;
  double unit;  // value of one count in base units
};
inline constexpr WorkerRow kWorkerRows[] = {
    {"sluice_worker_loops_total", "Iterations of the poll loop", &link::WorkerCounters::loops, 1},
    {"sluice_worker_busy_loops_total", "Iterations that received frames",
     &link::WorkerCounters::busy_loops, 1},
    {"sluice_worker_busy_cycles_total", "TSC cycles spent in busy iterations",
     &link::WorkerCounters::busy_tsc, 1},
    {"sluice_worker_sleeps_total", "Times that the worker went to sleep",
     &link::WorkerCounters::sleeps, 1},
    {"sluice_worker_slept_seconds_total", "Total time that the worker spent asleep",
     &link::WorkerCounters::slept_ns, 1e-9},
    {"sluice_worker_negative_hits_total", "Lookups of unknown ids answered by the negative cache",
     &link::WorkerCounters::negative_hits, 1},
    {"sluice_worker_traced_messages_total", "Messages traced", &link::WorkerCounters::traced, 1},
    {"sluice_worker_limited_discoveries_total",
     "Discovery requests not sent because of the rate limit",
     &link::WorkerCounters::discoveries_limited, 1},
    {"sluice_worker_redrawn_messages_total",
     "Messages to a capability for which another member had to be chosen, because the first choice "
     "was not usable",
     &link::WorkerCounters::drawn_again, 1},
};

// How the kernel divided the workers' cores between the workers and other programs, in seconds.
// Labels: worker, core.
struct CoreTimeRow {
  const char* name;
  const char* help;
  std::uint64_t link::CoreTime::* time_ns;
};
inline constexpr CoreTimeRow kCoreTimeRows[] = {
    {"sluice_worker_ran_seconds_total", "CPU time of the worker's thread", &link::CoreTime::ran_ns},
    {"sluice_worker_waited_seconds_total",
     "Time that the worker had to wait because other programs used its core",
     &link::CoreTime::waited_ns},
};

inline constexpr const char* kLibraryLookupsName = "sluice_table_library_lookups";
inline constexpr const char* kLibraryLookupsHelp =
    "1 if route look-ups have fallen back to DPDK's own, which are slower; absent if the dataplane "
    "is too old to report it";

// Metrics of the whole dataplane; present once a dataplane has been connected.
struct TableRow {
  const char* name;
  const char* help;
  Kind kind;
  std::uint64_t link::TableInfo::* value;
};
inline constexpr TableRow kTableRows[] = {
    {"sluice_table_routes", "Entries in the route table", Kind::kGauge, &link::TableInfo::routes},
    {"sluice_table_routes_capacity", "Capacity of the route table", Kind::kGauge,
     &link::TableInfo::routes_capacity},
    {"sluice_table_routes_bytes", "Memory used by the route table", Kind::kGauge,
     &link::TableInfo::route_table_bytes},
    {"sluice_table_adjacencies", "Adjacencies in use", Kind::kGauge, &link::TableInfo::adjacencies},
    {"sluice_table_adjacencies_capacity", "Maximum number of adjacencies", Kind::kGauge,
     &link::TableInfo::adjacencies_capacity},
    {"sluice_table_groups", "Groups in use", Kind::kGauge, &link::TableInfo::groups},
    {"sluice_table_groups_capacity", "Maximum number of groups", Kind::kGauge,
     &link::TableInfo::groups_capacity},
    {"sluice_hold_messages", "Messages in the hold queue", Kind::kGauge, &link::TableInfo::held},
    {"sluice_hold_expired_messages_total",
     "Held messages that expired before their destination appeared", Kind::kCounter,
     &link::TableInfo::hold_expired},
    {"sluice_hold_released_messages_total", "Held messages that were forwarded later",
     Kind::kCounter, &link::TableInfo::hold_released},
    {"sluice_table_commands_applied_total", "Commands that the dataplane applied", Kind::kCounter,
     &link::TableInfo::commands_applied},
    {"sluice_table_commands_refused_total", "Commands that the dataplane rejected", Kind::kCounter,
     &link::TableInfo::commands_refused},
    {"sluice_buffers_capacity", "Packet buffers of the dataplane", Kind::kGauge,
     &link::TableInfo::mbufs},
    {"sluice_buffers_free", "Packet buffers not in use", Kind::kGauge,
     &link::TableInfo::mbufs_free},
};

inline constexpr const char* kChosenName = "sluice_capability_messages_total";
inline constexpr const char* kChosenHelp =
    "Messages for which a member of a capability was chosen, by policy";
inline constexpr const char* kPolicyNames[] = {"turn", "hash", "least", "range"};

// Members of capabilities in the dataplane, and the memory of the lists of members.
struct MemberRow {
  const char* name;
  const char* help;
  std::uint64_t link::MemberInfo::* value;
};
inline constexpr MemberRow kMemberRows[] = {
    {"sluice_capability_members", "Agents and routers that are members of capabilities",
     &link::MemberInfo::members},
    {"sluice_capability_members_capacity", "Maximum number of members",
     &link::MemberInfo::members_capacity},
    {"sluice_capability_list_bytes", "Memory used by the lists of members",
     &link::MemberInfo::slot_bytes},
    {"sluice_capability_list_capacity_bytes", "Maximum memory for the lists of members",
     &link::MemberInfo::slot_bytes_capacity},
};

inline double of_renewals(const MetricSources& sources, auto part, auto value) {
  return static_cast<double>((sources.inband.renewals().*part)().*value);
}

// Metrics of the control plane itself.
struct OwnRow {
  const char* name;
  const char* help;
  Kind kind;
  double (*value)(const MetricSources&);
};
inline constexpr OwnRow kOwnRows[] = {
    {"sluice_link_state", "0 disconnected, 1 connecting, 2 syncing, 3 ready", Kind::kGauge,
     [](const MetricSources& s) { return static_cast<double>(s.link.info().state); }},
    {"sluice_link_stalled", "1 while the connected dataplane is not sending heartbeats",
     Kind::kGauge, [](const MetricSources& s) { return s.link.info().stalled ? 1.0 : 0.0; }},
    {"sluice_link_connections_total", "Connections to a dataplane", Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.link.info().connections); }},
    {"sluice_link_commands_waiting", "Commands waiting for space in the ring to the dataplane",
     Kind::kGauge,
     [](const MetricSources& s) { return static_cast<double>(s.link.info().commands_waiting); }},
    {"sluice_link_commands_refused_total",
     "Commands that the dataplane rejected, as reported by events", Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.link.info().commands_refused); }},
    {"sluice_link_events_total", "Events from the dataplane", Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.link.info().events); }},
    {"sluice_link_punts_total", "Messages from the dataplane", Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.link.info().punts); }},
    {"sluice_link_invalid_elements_total",
     "Events, messages and traces from the dataplane that were ignored because a field was invalid",
     Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.link.info().invalid); }},
    {"sluice_link_injects_total", "Messages passed to the dataplane for sending", Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.link.info().injects); }},
    {"sluice_link_lost_injects_total",
     "Messages that could not be passed to the dataplane for sending because its ring was full",
     Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.link.info().injects_lost); }},
    {"sluice_link_heartbeat_age_seconds", "Age of the dataplane's heartbeat", Kind::kGauge,
     [](const MetricSources& s) {
       return static_cast<double>(s.link.info().dataplane_heartbeat_age_ns) * 1e-9;
     }},
    {"sluice_link_last_sync_seconds", "Duration of the last synchronisation", Kind::kGauge,
     [](const MetricSources& s) { return static_cast<double>(s.link.info().last_sync_ns) * 1e-9; }},
    {"sluice_registry_available_agents",
     "Agents with a resolved next hop; 0 while no dataplane is connected", Kind::kGauge,
     [](const MetricSources& s) {
       return s.link.info().is_live() ? static_cast<double>(s.forwarding.available()) : 0;
     }},
    {"sluice_registry_unreachable_agents", "Agents without a route through any port", Kind::kGauge,
     [](const MetricSources& s) { return static_cast<double>(s.forwarding.unreachable()); }},
    {"sluice_cluster_silent_links", "Links to other routers over which no messages get through",
     Kind::kGauge,
     [](const MetricSources& s) { return static_cast<double>(s.next_hops.counts().silent); }},
    {"sluice_registry_capabilities", "Capabilities offered by agents", Kind::kGauge,
     [](const MetricSources& s) {
       return static_cast<double>(s.registry.agents().capabilities().count());
     }},
    {"sluice_registry_programmed_routes", "Routes that the control plane has programmed",
     Kind::kGauge,
     [](const MetricSources& s) { return static_cast<double>(s.programmer.routes().count()); }},
    {"sluice_registry_memory_bytes", "Estimated memory used for agents and routes", Kind::kGauge,
     [](const MetricSources& s) {
       return static_cast<double>(s.registry.memory_bytes() + s.forwarding.memory_bytes() +
                                  s.programmer.routes().memory_bytes());
     }},
    {"sluice_controlplane_longest_pause_seconds",
     "Longest CPU time for which a single task has blocked the control thread since startup",
     Kind::kGauge,
     [](const MetricSources& s) { return static_cast<double>(s.longest_pause_ns()) * 1e-9; }},
    {"sluice_registry_revocations", "Revocations of passes and tokens that are in force",
     Kind::kGauge,
     [](const MetricSources& s) { return static_cast<double>(s.registry.revocations.in_force()); }},
    {"sluice_registry_revocations_over_limit_total",
     "Revocations that were rejected because their tenant has too many", Kind::kCounter,
     [](const MetricSources& s) {
       return static_cast<double>(s.registry.revocations.over_limit());
     }},
    {"sluice_lease_registrations_total", "Agents that registered in-band", Kind::kCounter,
     [](const MetricSources& s) {
       return static_cast<double>(s.registry.leases.counters().registered);
     }},
    {"sluice_lease_renewals_total", "Leases renewed", Kind::kCounter,
     [](const MetricSources& s) {
       return static_cast<double>(s.registry.leases.counters().renewed);
     }},
    {"sluice_lease_moves_total", "Agents that moved to another endpoint", Kind::kCounter,
     [](const MetricSources& s) {
       return static_cast<double>(s.registry.leases.counters().moved);
     }},
    {"sluice_lease_expirations_total", "Leases that expired without renewal", Kind::kCounter,
     [](const MetricSources& s) {
       return static_cast<double>(s.registry.leases.counters().expired);
     }},
    {"sluice_lease_unregistrations_total", "Agents that unregistered", Kind::kCounter,
     [](const MetricSources& s) {
       return static_cast<double>(s.registry.leases.counters().unregistered);
     }},
    {"sluice_lease_excuses_total",
     "Times that a lease did not expire because the router may have dropped its heartbeats",
     Kind::kCounter,
     [](const MetricSources& s) {
       return of_renewals(s, &Renewals::counters, &RenewalCounters::excused);
     }},
    {"sluice_heartbeat_accepted_total", "Short heartbeats that renewed a lease", Kind::kCounter,
     [](const MetricSources& s) {
       return of_renewals(s, &Renewals::counters, &RenewalCounters::renewed);
     }},
    {"sluice_heartbeat_refused_total",
     "Short heartbeats after which the control plane told the agent to register", Kind::kCounter,
     [](const MetricSources& s) {
       return of_renewals(s, &Renewals::counters, &RenewalCounters::refused);
     }},
    {"sluice_heartbeat_rate_limit",
     "Maximum number of short heartbeats that the router accepts per second", Kind::kGauge,
     [](const MetricSources& s) {
       return of_renewals(s, &Renewals::policy, &RenewalPolicy::heartbeats_per_second);
     }},
    {"sluice_request_rate_limit",
     "Maximum number of in-band requests that the router accepts per second", Kind::kGauge,
     [](const MetricSources& s) {
       return of_renewals(s, &Renewals::policy, &RenewalPolicy::requests_per_second);
     }},
    {"sluice_registry_agents_capacity", "Maximum number of agents (store.agents)", Kind::kGauge,
     [](const MetricSources& s) {
       return static_cast<double>(s.registry.directory.admission().limit());
     }},
    {"sluice_request_accepted_total", "In-band requests accepted", Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.inband.counters().accepted); }},
    {"sluice_request_refused_total", "In-band requests rejected", Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.inband.counters().refused); }},
    {"sluice_request_malformed_total", "In-band requests that were malformed", Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.inband.counters().malformed); }},
    {"sluice_request_limited_total", "In-band requests that exceeded the sender's rate limit",
     Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.inband.counters().rate_limited); }},
    {"sluice_store_failing", "1 while writes to the store fail", Kind::kGauge,
     [](const MetricSources& s) { return s.store().error.empty() ? 0.0 : 1.0; }},
    {"sluice_store_waiting_records", "Changed agents and peers that are not yet durable",
     Kind::kGauge, [](const MetricSources& s) { return static_cast<double>(s.store().waiting); }},
    {"sluice_store_written_records_total", "Agents and peers written to the store", Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.store().written); }},
    {"sluice_store_failed_batches_total", "Batches that could not be written to the store",
     Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.store().failures); }},
    {"sluice_base_routes", "Routes in the route image in use", Kind::kGauge,
     [](const MetricSources& s) { return static_cast<double>(s.image().entries); }},
    {"sluice_base_bytes", "Size of the route image in use", Kind::kGauge,
     [](const MetricSources& s) { return static_cast<double>(s.image().bytes); }},
    {"sluice_base_uncovered_routes", "Routes that differ from the route image", Kind::kGauge,
     [](const MetricSources& s) {
       const auto info = s.image();
       return static_cast<double>(info.uncovered + info.deleted);
     }},
    {"sluice_base_builds_total", "Route images built", Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.image().built); }},
    {"sluice_base_failures_total", "Route images that could not be built or were rejected",
     Kind::kCounter,
     [](const MetricSources& s) {
       const auto info = s.image();
       return static_cast<double>(info.failed + info.refused);
     }},
    {"sluice_base_last_build_seconds", "Duration of the last build of a route image", Kind::kGauge,
     [](const MetricSources& s) { return static_cast<double>(s.image().last_build_ns) * 1e-9; }},
    {"sluice_log_lost_lines_total", "Log lines that could not be written", Kind::kCounter,
     [](const MetricSources& s) { return static_cast<double>(s.logs_lost()); }},
};

}  // namespace sluice::controlplane
