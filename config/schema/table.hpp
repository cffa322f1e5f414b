// The table of all configuration keys: name, C++ member (which determines type and default), range,
// unit, whether the key can change while running, and help. Reading, showing and comparing
// configurations and the manual page all use this table; keys are defined nowhere else. Constant
// data; any thread.
#pragma once

#include "config/port_devices.hpp"
#include "config/schema/table_capabilities.hpp"
#include "config/schema/table_control.hpp"
#include "config/schema/table_entry.hpp"
#include "config/schema/table_jobs.hpp"
#include "config/schema/table_routes.hpp"
#include "config/schema/table_rules.hpp"
#include "config/schema/table_tenants.hpp"
#include "sluice/route/capacity.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::config {

inline constexpr std::tuple kRouterKeys{
    Key{"name",
        &Router::name,
        {.help = "Name of this router among the other routers. The router's id is derived from its "
                 "name.",
         .syntax = &kPlainName,
         .fallback = "the host's name"}},
    Key{"run-dir",
        &Router::run_dir,
        {.help = "Directory for the sockets of both processes.", .syntax = &kAbsolutePath}},
    Key{"state-dir",
        &Router::state_dir,
        {.help = "Directory for data that must survive a restart.", .syntax = &kAbsolutePath}},
    Key{"message-port",
        &Router::message_port,
        {.help = "UDP port that agents and other routers send messages to.",
         .min = 1,
         .max = 65535}},
    Key{"public-addresses",
        &Router::public_addresses,
        {.help = "Addresses at which agents reach this router through destination NAT. No two "
                 "routers of a cluster may share one.",
         .change = Change::kLive,
         .max_items = 16,
         .omit_empty = true}},
    Key{"service-addresses",
        &Router::service_addresses,
        {.help = "Addresses of the router that belong to no port, and are reached over every port. "
                 "The addresses on lo are service addresses, too.",
         .change = Change::kLive,
         .max_items = kMaxAddresses,
         .omit_empty = true}},
    Key{"gateways",
        &Router::gateways,
        {.help = "Default gateways, each in a subnet of a port. Traffic is balanced across "
                 "gateways of the same address family.",
         .change = Change::kLive,
         .max_items = kMaxNextHops,
         .omit_empty = true}},
    Key{"kernel",
        &Router::kernel,
        {.help = "Whether the ports have host interfaces in the kernel. Without them the router "
                 "needs no privilege, and can have only local ports; sluice dev uses this mode."}},
};

inline constexpr std::tuple kDataplaneKeys{
    Key{"workers",
        &Dataplane::workers,
        {.help = "Cores that forward messages; each runs one worker thread.",
         .max = kMaxCore,
         .unit = "core",
         .max_items = kMaxWorkers,
         .required = true}},
    Key{"manager-core",
        &Dataplane::manager_core,
        {.help = "Core for all other threads of the dataplane; must not be a worker's core.",
         .max = kMaxCore,
         .unit = "core",
         .word = "any"}},
    Key{"idle",
        &Dataplane::idle,
        {.help = "Behaviour of an idle worker. poll: it polls without pause, which uses all of its "
                 "core and adds no delay; adaptive: it sleeps for short periods, so that several "
                 "routers can share a machine."}},
    Key{"idle-after-us",
        &Dataplane::idle_after_us,
        {.help = "With 'idle: adaptive', how long a worker must be idle before it starts to sleep.",
         .max = 1'000'000,
         .unit = "us"}},
    Key{"idle-sleep-us",
        &Dataplane::idle_sleep_us,
        {.help = "With 'idle: adaptive', the longest time that a worker sleeps if one of its "
                 "receive queues has no interrupts. This is also the largest delay that sleeping "
                 "adds to a message.",
         .min = 1,
         .max = 100'000,
         .unit = "us"}},
    Key{"huge-pages",
        &Dataplane::huge_pages,
        {.help = "Whether the dataplane uses huge pages. on: it does not start without them; auto: "
                 "it uses them if enough are available."}},
    Key{"memory-mb",
        &Dataplane::memory_mb,
        {.help = "Memory for packets and tables on each NUMA node in use. auto: as much as the "
                 "buffers and tables need, and at least 512 MiB.",
         .min = 64,
         .max = kMaxIndex,
         .unit = "MiB",
         .word = "auto",
         .fallback = "auto"}},
    Key{"mbufs",
        &Dataplane::mbufs,
        {.help = "Number of packet buffers on each NUMA node in use. auto: enough for all queues "
                 "and held messages, plus spare buffers for ports that are added later.",
         .min = 1024,
         .max = kMaxMbufs,
         .word = "auto",
         .fallback = "auto"}},
    Key{"routes",
        &Dataplane::routes,
        {.help = "Maximum number of agents in the route table.",
         .min = 1024,
         .max = kMaxRoutes,
         .fallback = "131072; up to a fifth of store.agents if that is above a million, as far as "
                     "dataplane.memory-mb has room"}},
    Key{"adjacencies",
        &Dataplane::adjacencies,
        {.help = "Maximum number of next hops.", .min = 16, .max = kMaxAdjacencies}},
    Key{"groups",
        &Dataplane::groups,
        {.help = "Maximum number of groups. A group contains the agents that offer the same "
                 "capability.",
         .min = 16,
         .max = kMaxGroups}},
    Key{"members",
        &Dataplane::members,
        {.help = "Maximum number of agents and routers that are members of groups.",
         .min = 16,
         .max = kMaxMembers - 1}},
    Key{"group-memory-mb",
        &Dataplane::group_memory_mb,
        {.help = "Maximum memory for the member lists of all groups. It is not part of memory-mb, "
                 "and is allocated only when needed.",
         .min = 1,
         .max = 65'536,
         .unit = "MiB"}},
    Key{"burst",
        &Dataplane::burst,
        {.help = "Maximum number of messages that a worker receives from a queue at once. It is "
                 "rounded up to a multiple of 8, which NICs need.",
         .min = 4,
         .max = 64}},
    Key{"eal-args",
        &Dataplane::eal_args,
        {.help = "Additional arguments for DPDK's Environment Abstraction Layer (EAL), appended to "
                 "those that the router passes.",
         .max_items = 64}},
};

inline constexpr std::tuple kNeighborKeys{
    Key{"hosts",
        &Neighbors::hosts,
        {.help = "Address range of the hosts, such as 10.0.2.0/24, or a single host, such as "
                 "10.0.2.5/32.",
         .required = true}},
    Key{"mac", &Neighbors::mac, {.help = "MAC address of these hosts.", .required = true}},
};

inline constexpr std::tuple kPortKeys{
    Key{"name",
        &Port::name,
        {.help = "Name of the port; must be unique.", .syntax = &kPortName, .required = true}},
    Key{"device",
        &Port::device,
        {.help = "A NIC by its Linux name or PCI address, or a virtual device of DPDK with its "
                 "options. sluice setup binds a NIC to DPDK.",
         .syntax = &kDeviceArgs,
         .omit_empty = true,
         .fallback = "none; required unless the port has members"}},
    Key{"members",
        &Port::members,
        {.help = "Instead of device: the NICs that form a bond, each written like a device.",
         .syntax = &kDeviceArgs,
         .max_items = kMaxBondMembers}},
    Key{"bond",
        &Port::bond,
        {.help = "How the members work together. lacp: all carry messages, as agreed with the "
                 "switch; active-backup: one does, and another takes over if it loses its link."}},
    Key{"lacp-rate",
        &Port::lacp_rate,
        {.help =
             "How often the switch is asked to send LACP frames. fast: every second, and a silent "
             "member is taken out of service after 3 s; slow: every 30 s, and after 90 s."}},
    Key{"role",
        &Port::role,
        {.help = "edge: agents connect through this port; trunk: other routers connect through it.",
         .change = Change::kLive}},
    Key{"routers",
        &Port::routers,
        {.help = "Also reach other routers of the cluster through this port. On an edge port, set "
                 "this to true only if no host on its network can forge a router's address.",
         .change = Change::kLive,
         .fallback = "true on trunks, false on edge ports"}},
    Key{"rx-queues",
        &Port::rx_queues,
        {.help = "Number of receive queues; auto: one for each worker that serves the port. With "
                 "fewer queues, software distributes the messages among the workers.",
         .min = 1,
         .max = 1024,
         .word = "auto"}},
    Key{"descriptors",
        &Port::descriptors,
        {.help = "Number of packets that each queue can hold.",
         .min = 64,
         .max = 32768,
         .unit = "packets"}},
    Key{"mtu",
        &Port::mtu,
        {.help = "Size of the largest IP packet. A change requires a restart of sluice-dataplane "
                 "if the new value exceeds the largest mtu at its last start, or if the NIC cannot "
                 "change its MTU while running.",
         .change = Change::kLive,
         .min = 576,
         .max = 9600,
         .unit = "bytes"}},
    Key{"vlan",
        &Port::vlan,
        {.help = "VLAN ID of all messages on the port; 0: untagged.", .max = kMaxVlan}},
    Key{"host-interface",
        &Port::host_interface,
        {.help = "Kernel network interface that receives all traffic except messages.",
         .syntax = &kInterfaceName,
         .fallback = "sl-<name>"}},
    Key{"addresses",
        &Port::addresses,
        {.help = "Addresses that are assigned to the host interface.",
         .change = Change::kLive,
         .max_items = kMaxAddresses}},
    Key{"source-guard",
        &Port::source_guard,
        {.help = "Accept a message only if it comes from the address and port from which its "
                 "sender registered.",
         .change = Change::kLive,
         .fallback = "true on edge ports, false on trunks"}},
    Key{"workers",
        &Port::workers,
        {.help = "Cores that serve the port; a subset of dataplane.workers.",
         .max = kMaxCore,
         .unit = "core",
         .max_items = 128,
         .fallback = "all of dataplane.workers"}},
    List{"neighbors", &Port::neighbors, kNeighborKeys,
         "Hosts with fixed MAC addresses, for example a traffic generator that does not answer "
         "ARP. The router does not ask the kernel to resolve them.",
         Change::kLive},
    Key{"latency-probes-to",
        &Port::latency_probes_to,
        {.help = "For load tests: name of the port to which latency probes of Pktgen-DPDK that "
                 "arrive on this port are forwarded unchanged.",
         .change = Change::kLive,
         .syntax = &kPortName,
         .omit_empty = true}},
    Key{"gateway",
        &Port::gateway,
        {.help = "With 'device: local': reserve the port for sluice-gateway, which hosts many "
                 "agents and enforces the call permissions of their passes. Only the gateway's "
                 "user and root can attach."}},
    Key{"enabled",
        &Port::enabled,
        {.help = "A disabled port neither sends nor receives, and its NICs turn their links off.",
         .change = Change::kLive}},
    Key{"speed-mbps",
        &Port::speed_mbps,
        {.help = "Fixed link speed of each NIC, such as 25000; auto: negotiate the speed.",
         .min = 10,
         .max = 800000,
         .unit = "Mbit/s",
         .word = "auto"}},
    Key{"fec",
        &Port::fec,
        {.help = "Forward error correction, which must match the switch. default: leave it to the "
                 "driver; auto: negotiate it; baser: Fire code; rs: Reed-Solomon.",
         .change = Change::kLive}},
    Key{"pause",
        &Port::pause,
        {.help = "Ethernet flow control. default: leave it to the driver; rx: obey pause frames; "
                 "tx: send them; on: both.",
         .change = Change::kLive}},
    Key{"segmentation-offload",
        &Port::segmentation_offload,
        {.help = "Whether an AF_PACKET port sends several messages as one UDP GSO packet. auto: "
                 "only to agents from which such packets arrive; on: to all agents and routers.",
         .change = Change::kLive}},
    Key{"early-discard",
        &Port::early_discard,
        {.help = "Whether an overloaded worker discards the data of the busiest tenants before the "
                 "receive queue overflows. auto: unless a full queue makes the sender wait, as "
                 "with memif, vhost, or pause set to tx or on.",
         .change = Change::kLive}},
};

inline constexpr std::tuple kHoldKeys{
    Key{"per-id",
        &Hold::per_id,
        {.help = "Maximum number of messages of each tenant that are held for one unknown agent "
                 "while the router looks for the agent.",
         .change = Change::kLive,
         .min = 1,
         .max = 1024,
         .unit = "messages"}},
    Key{"total",
        &Hold::total,
        {.help = "Maximum number of held messages in total; at the limit, the tenant with the most "
                 "held messages loses its newest one. Must not exceed half of dataplane.mbufs; 0: "
                 "hold no messages.",
         .change = Change::kLive,
         .max = kMaxIndex,
         .unit = "messages",
         .fallback = "8192 if dataplane.mbufs is auto; otherwise a quarter of it, at most 65536"}},
    Key{"time-ms",
        &Hold::time_ms,
        {.help = "How long a message is held, unless its own lifetime is shorter.",
         .change = Change::kLive,
         .min = 1,
         .max = 60'000,
         .unit = "ms"}},
};

inline constexpr std::tuple kLimitsKeys{
    Key{"notices-per-second",
        &Limits::notices_per_second,
        {.help = "Maximum number of notices about undeliverable messages that the router sends per "
                 "second.",
         .change = Change::kLive,
         .max = 100'000'000}},
    Key{"punts-per-second",
        &Limits::punts_per_second,
        {.help = "Maximum number of registrations and other requests per second that the dataplane "
                 "passes to the control plane.",
         .change = Change::kLive,
         .max = 100'000'000,
         .fallback = "10000 for each 80000 of store.agents, from 10000 to 50000"}},
    Key{"heartbeats-per-second",
        &Limits::heartbeats_per_second,
        {.help = "Maximum number of short heartbeats per second that the dataplane passes to the "
                 "control plane. Heartbeats dropped by this limit do not cause leases to expire.",
         .change = Change::kLive,
         .min = 1,
         .max = 100'000'000,
         .fallback = "three times what store.agents send with leases.default-s, from 100000 to "
                     "10000000"}},
    Key{"discoveries-per-second",
        &Limits::discoveries_per_second,
        {.help = "Maximum number of unknown agents per second about which the dataplane asks the "
                 "control plane.",
         .change = Change::kLive,
         .max = 100'000'000}},
    Key{"negative-cache-ms",
        &Limits::negative_cache_ms,
        {.help = "How long a worker remembers that an agent is unknown.",
         .change = Change::kLive,
         .max = 60'000,
         .unit = "ms"}},
    Key{"copies",
        &Limits::copies,
        {.help = "Maximum number of recipients of a message that is sent to all replicas of a "
                 "capability. If the capability has more replicas, the message is dropped.",
         .min = 1,
         .max = kMaxIndex}},
    Key{"reserved-percent",
        &Limits::reserved_percent,
        {.help = "Percentage of the group tables that is reserved for tenants in equal shares, if "
                 "there are several tenants. 0: nothing is reserved, and the CPU time for a "
                 "tenant's expressions is not limited.",
         .change = Change::kLive,
         .max = 100}},
    Key{"rule-cycles",
        &Limits::rule_cycles,
        {.help = "Maximum cost of checking a message against the content rules of its tenant. "
                 "Rules that cost more are rejected.",
         .change = Change::kLive,
         .min = 50,
         .max = 1'000'000,
         .unit = "TSC cycles"}},
};

inline constexpr Key kAgentNameKey{
    "name", &StaticAgent::name,
    Rule{.help = "Name of the agent, from which its id is derived. Give either name or id.",
         .change = Change::kLive,
         .syntax = &kAgentName,
         .omit_empty = true}};
inline constexpr Key kAgentIdKey{
    "id", &StaticAgent::id,
    Rule{.help = "Id of an agent without a name.", .change = Change::kLive, .omit_empty = true}};
inline constexpr Key kAgentTenantKey{
    "tenant", &StaticAgent::tenant,
    Rule{.help = "Id of the agent's tenant, which must be defined in tenants.",
         .change = Change::kLive,
         .min = 1,
         .max = 65535,
         .required = true}};
inline constexpr Key kAgentCapabilitiesKey{"capabilities", &StaticAgent::capabilities,
                                           Rule{.help = "Capabilities that the agent offers.",
                                                .change = Change::kLive,
                                                .syntax = &kCapabilityName,
                                                .max_items = kMaxCapabilitiesOfAgent}};

inline constexpr std::tuple kAgentKeys{
    kAgentNameKey, kAgentIdKey, kAgentTenantKey,
    Key{"endpoint",
        &StaticAgent::endpoint,
        {.help = "Address and port on which the agent receives messages.",
         .change = Change::kLive,
         .required = true}},
    kAgentCapabilitiesKey};
// A peer's agents are reached through the peer, so they have no endpoint.
inline constexpr std::tuple kPeerAgentKeys{kAgentNameKey, kAgentIdKey, kAgentTenantKey,
                                           kAgentCapabilitiesKey};

inline constexpr std::tuple kPeerKeys{
    Key{"name",
        &Peer::name,
        {.help = "Name of the other router; must be unique.",
         .change = Change::kLive,
         .syntax = &kPlainName,
         .required = true}},
    Key{"address",
        &Peer::address,
        {.help = "Address of the other router on the trunk.",
         .change = Change::kLive,
         .required = true,
         .fallback = "router.message-port as the port"}},
    List{"agents", &Peer::agents, kPeerAgentKeys, "Agents that are reached through the peer.",
         Change::kLive},
    Key{"agents-file",
        &Peer::agents_file,
        {.help = "File that lists more agents of the peer; see AGENTS FILES.",
         .change = Change::kLive,
         .syntax = &kAnyPath,
         .omit_empty = true}},
};

inline constexpr std::tuple kApiKeys{
    Key{"socket",
        &Api::socket,
        {.help = "Unix socket that the sluice command connects to.",
         .syntax = &kAbsolutePath,
         .fallback = "<run-dir>/api.sock"}},
    Key{"group",
        &Api::group,
        {.help = "Unix group whose members may use the socket, in addition to root.",
         .syntax = &kUnixGroup}},
    Key{"secrets-need-root",
        &Api::secrets_need_root,
        {.help = "Deny members of api.group every command that shows or sets a secret, or shows "
                 "payloads: tokens, passes, keys, traces, undelivered messages, backups. A "
                 "rollback to other keys of tenants then also needs --keys.",
         .change = Change::kLive}},
};

inline constexpr std::tuple kMetricsKeys{
    Key{"listen",
        &Metrics::listen,
        {.help =
             "TCP address of the Prometheus endpoint. \"[::]:9464\" also accepts IPv4 connections.",
         .word = "off"}},
    Key{"error-texts",
        &Metrics::error_texts,
        {.help = "Asks callers to report the error messages of encrypted calls too, for `sluice "
                 "service show` and the console. These reports are not encrypted. Each agent "
                 "follows a change at its next full registration.",
         .change = Change::kLive}},
};

inline constexpr std::tuple kLogKeys{
    Key{"level",
        &Log::level,
        {.help = "Minimum severity of log lines. The control plane applies a change on reload; the "
                 "dataplane must be restarted.",
         .change = Change::kLive,
         .also_restart = kDataplane}},
    Key{"file",
        &Log::file,
        {.help = "File to which the log is appended; empty: standard error. After a log rotation, "
                 "send SIGHUP to both processes, so that they reopen the file.",
         .syntax = &kLogFile}},
};

inline constexpr std::tuple kConfigKeys{
    Section{"router", &Config::router, kRouterKeys, "General settings of the router.", kBoth},
    Section{"dataplane", &Config::dataplane, kDataplaneKeys, "Cores, memory and table sizes.",
            kDataplane},
    List{"ports", &Config::ports, kPortKeys,
         "The router's ports. A port can be added, changed or deleted while the other ports are in "
         "use.",
         Change::kLive, kDataplane, true, true},
    List{"routes", &Config::routes, kRouteKeys,
         "Static routes, which the control plane keeps in the kernel's table.", Change::kLive,
         kControlplane},
    Section{"hold", &Config::hold, kHoldKeys, "Messages held for unknown agents.", kBoth},
    Section{"limits", &Config::limits, kLimitsKeys,
            "Limits for the whole router. A limit of 0 per second allows nothing.", kBoth},
    List{"tenants", &Config::tenants, kTenantKeys,
         "The tenants, which are isolated from one another.", Change::kLive, kControlplane},
    List{"capabilities", &Config::capabilities, kCapabilityKeys,
         "How replicas of individual capabilities are chosen; default: turn.", Change::kLive,
         kControlplane},
    List{"agents", &Config::agents, kAgentKeys, "Static agents, which do not register themselves.",
         Change::kLive, kControlplane},
    Key{"agents-file",
        &Config::agents_file,
        {.help = "File for a very large number of static agents; see AGENTS FILES.",
         .change = Change::kLive,
         .syntax = &kAnyPath,
         .omit_empty = true}},
    List{"peers", &Config::peers, kPeerKeys, "Other routers, and the agents behind them.",
         Change::kLive, kControlplane},
    List{"rules", &Config::rules, kRuleKeys,
         "Content rules. Of each tenant's rules, only the first one that matches a message is "
         "applied.",
         Change::kLive, kControlplane},
    Key{"rules-file",
        &Config::rules_file,
        {.help = "File that contains more rules, in a list named \"rules\". They are tried after "
                 "the rules in this file.",
         .change = Change::kLive,
         .syntax = &kAnyPath,
         .omit_empty = true}},
    Section{"leases", &Config::leases, kLeasesKeys, "How long registrations remain valid.",
            kControlplane},
    Section{"registration", &Config::registration, kRegistrationKeys,
            "Registration of agents by message.", kControlplane},
    Section{"store", &Config::store, kStoreKeys, "Data that survives a restart.", kControlplane},
    Section{"cluster", &Config::cluster, kClusterKeys, "Discovery of the other routers.",
            kControlplane},
    Section{"api", &Config::api, kApiKeys, "The socket that the sluice command connects to.",
            kControlplane},
    Section{"jobs", &Config::jobs, kJobsKeys, "Durable jobs, for tenants with 'jobs: true'.",
            kControlplane},
    Section{"metrics", &Config::metrics, kMetricsKeys, "The Prometheus endpoint.", kControlplane},
    Section{"log", &Config::log, kLogKeys, "The log of both processes.", kBoth},
};

// Calls visit(entry) for every key, section and list of a table.
template <class Keys, class Visit>
void for_each(const Keys& keys, Visit&& visit) {
  std::apply([&](const auto&... entry) { (visit(entry), ...); }, keys);
}

}  // namespace sluice::config
