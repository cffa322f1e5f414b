// The part of the table of configuration keys (config/schema/table.hpp) that only the control plane
// reads: leases, registration, the store and the cluster. Constant data; any thread.
#pragma once

#include "config/schema/table_entry.hpp"

namespace sluice::config {

inline constexpr std::tuple kLeasesKeys{
    Key{"default-s",
        &Leases::default_s,
        {.help = "Duration of the lease for an agent that does not request a particular duration.",
         .change = Change::kLive,
         .min = 1,
         .max = 86400,
         .unit = "s"}},
    Key{"min-s",
        &Leases::min_s,
        {.help =
             "Minimum lease duration. An agent that requests a shorter lease gets this duration.",
         .change = Change::kLive,
         .min = 1,
         .max = 86400,
         .unit = "s"}},
    Key{"max-s",
        &Leases::max_s,
        {.help =
             "Maximum lease duration. An agent that requests a longer lease gets this duration.",
         .change = Change::kLive,
         .min = 1,
         .max = 86400,
         .unit = "s"}},
    Key{"grace-s",
        &Leases::grace_s,
        {.help = "How long an agent remains reachable after its lease has expired.",
         .change = Change::kLive,
         .max = 3600,
         .unit = "s"}},
    Key{"restart-grace-s",
        &Leases::restart_grace_s,
        {.help =
             "Time after a restart of the control plane during which no lease expires, so that "
             "agents can renew leases that expired during the restart. If the store is new, the "
             "dataplane also keeps its existing routes for this time until agents confirm them.",
         .change = Change::kLive,
         .max = 3600,
         .unit = "s"}},
    Key{"ticket-s",
        &Leases::ticket_s,
        {.help = "How long an agent may renew its lease with short heartbeats before it must sign "
                 "a registration again. 0: every heartbeat is a signed registration.",
         .change = Change::kLive,
         .max = 86400,
         .unit = "s"}},
};

inline constexpr std::tuple kRegistrationKeys{
    Key{"require-token",
        &Registration::require_token,
        {.help = "Require a valid token for each registration. If this is true, agents of tenants "
                 "without a token key cannot register by message.",
         .change = Change::kLive}},
};

inline constexpr std::tuple kStoreKeys{
    Key{"directory",
        &Store::directory,
        {.help = "Directory of the durable store, which contains registered agents, and agents and "
                 "peers that were added with commands. Back it up with `sluice backup`.",
         .syntax = &kAbsolutePath,
         .fallback = "<state-dir>/store"}},
    Key{"fsync",
        &Store::fsync,
        {.help = "When written data is synced to disk. each: before every reply; interval: every "
                 "fsync-interval-ms, so a power loss can lose the writes of the last interval; "
                 "never: when the kernel decides. A crash of the process alone never loses data."}},
    Key{"fsync-interval-ms",
        &Store::fsync_interval_ms,
        {.help = "With 'fsync: interval', time between two syncs to disk.",
         .min = 1,
         .max = 60'000,
         .unit = "ms"}},
    Key{"lanes",
        &Store::lanes,
        {.help = "Number of independent parts (lanes) of a new store. `sluice store migrate "
                 "--lanes` changes the number later.",
         .min = 1,
         .max = 64}},
    Key{"overlay-mb",
        &Store::overlay_mb,
        {.help = "Memory for the newest writes. The store uses up to twice this amount.",
         .min = 1,
         .max = 65'536,
         .unit = "MiB"}},
    Key{"workers",
        &Store::workers,
        {.help = "Threads that compact the store in the background.", .min = 1, .max = 64}},
    Key{"rate-mb",
        &Store::rate_mb,
        {.help = "Maximum rate of disk writes for compaction and for building route images; 0: no "
                 "limit.",
         .max = 1'048'576,
         .unit = "MiB/s"}},
    Key{"agents",
        &Store::agents,
        {.help = "Maximum number of agents known to this router. A number above dataplane.routes "
                 "requires route images (store.base).",
         .change = Change::kLive,
         .min = 1,
         .max = 1U << 30,
         .fallback = "dataplane.routes minus 1, because the router itself needs a route"}},
    Key{"passes",
        &Store::passes,
        {.help =
             "Number of passes per tenant that the router remembers, so that it can warn before "
             "an idle pass expires. Passes for at most one day have as much room again.",
         .min = 100,
         .max = Store::kMaxPasses}},
    Key{"base",
        &Store::base,
        {.help = "Move routes into route images. These are immutable, take 13 bytes per route in "
                 "the dataplane, and are stored on disk, so that a restarted dataplane can use "
                 "them at once."}},
    Key{"base-delta-max",
        &Store::base_delta_max,
        {.help = "Number of routes that may differ from the route image before a new one is "
                 "built. If a tenth of the route image's routes is a larger number, that number "
                 "applies, up to half of dataplane.routes.",
         .change = Change::kLive,
         .min = 1,
         .max = 16'777'216,
         .fallback = "100000, but at most half of dataplane.routes"}},
    Key{"base-interval-s",
        &Store::base_interval_s,
        {.help = "Minimum time between two builds of a route image, unless the route table "
                 "is nearly full.",
         .change = Change::kLive,
         .max = 86'400,
         .unit = "s"}},
};

inline constexpr std::tuple kClusterKeys{
    Key{"bind",
        &Cluster::bind,
        {.help = "Address (UDP and TCP) on which the routers of a cluster find and monitor one "
                 "another. 0.0.0.0: all IPv4 addresses; \"[::]\": all addresses. The default port "
                 "is 7946.",
         .word = "off",
         .fallback = "off"}},
    Key{"advertise",
        &Cluster::advertise,
        {.help = "Address at which the other members reach this router. auto: the address in bind; "
                 "if bind means all addresses, the address of the first port that leads to other "
                 "routers or, if there is no such port, the host's first private address.",
         .word = "auto",
         .fallback = "auto"}},
    Key{"join",
        &Cluster::join,
        {.help = "Members that this router contacts to join the cluster. It contacts all of them, "
                 "and retries until at least one answers. A name may resolve to several addresses.",
         .syntax = &kJoinTarget,
         .max_items = 256}},
    Key{"label",
        &Cluster::label,
        {.help = "Name that distinguishes clusters on the same network; must be the same on all "
                 "members.",
         .syntax = &kLabel}},
    Key{"encryption",
        &Cluster::encryption,
        {.help = "Encrypt the cluster's traffic with the keys in keys-file. Without encryption, "
                 "anyone who can reach the port can join the cluster and make false claims about "
                 "other members; disable it only in a test lab."}},
    Key{"keys-file",
        &Cluster::keys_file,
        {.help = "File that contains the cluster's keys in base64, one per line, the key in use "
                 "first. `sluice cluster init` creates it, and `sluice cluster keys` changes it.",
         .syntax = &kAbsolutePath,
         .fallback = "<state-dir>/cluster.keys"}},
    Key{"verify-incoming",
        &Cluster::verify_incoming,
        {.help = "Reject unencrypted traffic; set to false only while encryption is being "
                 "introduced."}},
    Key{"verify-outgoing",
        &Cluster::verify_outgoing,
        {.help =
             "Encrypt outgoing traffic; set to false only while encryption is being introduced."}},
    Key{"compression",
        &Cluster::compression,
        {.help = "Compress outgoing data if that makes it smaller. Incoming data is accepted in "
                 "either form."}},
    Key{"sync-port",
        &Cluster::sync_port,
        {.help = "TCP port on which the cluster's routers exchange lists of their agents; 0: this "
                 "router does not take part, and the other routers need an entry for it in peers.",
         .max = 65535}},
    Key{"dead-after-ms",
        &Cluster::dead_after_ms,
        {.help = "Time without a response after which the dataplane treats another router as dead, "
                 "including routers in peers. It then uses another link to that router, or rejects "
                 "messages to it. Routers probe one another six times within this time. 0: no "
                 "probes. Use a higher value if dataplanes share their cores with other programs. "
                 "With profile 'wan', the default is 1000.",
         .max = 10000,
         .unit = "ms"}},
    Key{"zone",
        &Cluster::zone,
        {.help = "Location of this router, advertised to the other members.", .syntax = &kZone}},
    Key{"profile",
        &Cluster::profile,
        {.help = "Speed and tolerance of failure detection: lan within a data centre, wan over "
                 "long distances, local on one host. The keys below override individual values of "
                 "the profile."}},
    Key{"probe-interval-ms",
        &Cluster::probe_interval_ms,
        {.help = "Time between two probes.",
         .min = 10,
         .max = 600000,
         .unit = "ms",
         .word = "profile"}},
    Key{"probe-timeout-ms",
        &Cluster::probe_timeout_ms,
        {.help = "Time limit for a direct answer to a probe.",
         .min = 5,
         .max = 600000,
         .unit = "ms",
         .word = "profile"}},
    Key{"indirect-checks",
        &Cluster::indirect_checks,
        {.help = "Number of other members that this router asks to probe a member that did not "
                 "answer it directly.",
         .min = 0,
         .max = 16,
         .word = "profile"}},
    Key{"suspicion-mult",
        &Cluster::suspicion_mult,
        {.help = "Multiplier for the time in which a suspected member can refute the suspicion "
                 "before it is declared dead.",
         .min = 1,
         .max = 20,
         .word = "profile"}},
    Key{"retransmit-mult",
        &Cluster::retransmit_mult,
        {.help = "Multiplier for the number of times that a gossip message is repeated.",
         .min = 1,
         .max = 20,
         .word = "profile"}},
    Key{"gossip-interval-ms",
        &Cluster::gossip_interval_ms,
        {.help = "Time between two rounds of gossip.",
         .min = 10,
         .max = 60000,
         .unit = "ms",
         .word = "profile"}},
    Key{"gossip-nodes",
        &Cluster::gossip_nodes,
        {.help = "Number of members that receive gossip in each round.",
         .min = 1,
         .max = 16,
         .word = "profile"}},
    Key{"gossip-to-dead-s",
        &Cluster::gossip_to_dead_s,
        {.help = "How long dead members continue to receive gossip, so that a member that was "
                 "declared dead by mistake can refute this.",
         .min = 1,
         .max = 3600,
         .unit = "s",
         .word = "profile"}},
    Key{"push-pull-interval-s",
        &Cluster::push_pull_interval_s,
        {.help = "Time between two comparisons of the member list with another router. The lists "
                 "are exchanged only if they differ. Members that are not routers always get the "
                 "whole list; the longer the list, the longer the time between two exchanges.",
         .min = 1,
         .max = 3600,
         .unit = "s",
         .word = "profile"}},
    Key{"tcp-timeout-ms",
        &Cluster::tcp_timeout_ms,
        {.help = "Time limit for one exchange over TCP.",
         .min = 10,
         .max = 600000,
         .unit = "ms",
         .word = "profile"}},
};

}  // namespace sluice::config
