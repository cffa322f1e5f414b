// What the output means, for commands about the router, its network, cluster and store.
#include "controlplane/cli/shell/guide/guide.hpp"

namespace sluice::cli {
namespace {

constexpr Term kNicTerms[] = {
    {"NIC, PCI ADDRESS", "the two names by which --port accepts a NIC"},
    {"DRIVER", "the kernel driver that it is bound to"},
    {"SPEED, LINK", "its link speed and state; off: the interface is not up"},
    {"NODE", "its NUMA node"},
    {"STATE", "free, or why the router cannot simply take it"}};
constexpr Term kStatusTerms[] = {
    {"problem, notice",
     "a fault with its remedy, or a pending change; without such lines, all is well"},
    {"daemon link",
     "the connection between control plane and dataplane, which should be ready, with nothing "
     "refused or lost; punts are messages to the control plane, and injects are messages from it"},
    {"dataplane",
     "the forwarding process; 'huge pages, polling' is fastest, and adaptive workers sleep when "
     "idle"},
    {"routes, adjacencies, groups",
     "used table entries for destinations, next hops and sets of replicas"},
    {"held", "messages that wait for their destination to register"},
    {"buffers", "packet buffers"},
    {"heartbeats", "lease renewals and control requests per second, and their limits"},
    {"base segment", "the route image, which holds most routes of a large fleet"},
    {"WORKER, CORE, NUMA", "a forwarding thread, its CPU core and its NUMA node"},
    {"STATE, PORTS", "whether it is polling or asleep (idle), and the ports that it polls"}};
constexpr Term kDoctorTerms[] = {{"FAIL", "stops the router; the next line is the remedy"},
                                 {"WARN", "impairs the router"},
                                 {"NOTE", "advice that does not affect the exit status"},
                                 {"PASS", "nothing is wrong"}};
constexpr Term kPortTerms[] = {
    {"PORT, ROLE", "the port's name; an edge port leads to agents, and a trunk port to routers"},
    {"LINK", "the state of its network link"},
    {"DEVICE", "the PCI address of its NIC, a software device, or a bond"},
    {"HOST INTERFACE", "its interface in the kernel, for ARP, ping and IP routes"},
    {"ADDRESSES", "the router's IP addresses on the port"}};
constexpr Term kPortListTerms[] = {{"SPEED", "the link speed"},
                                   {"QUEUES", "the number of receive and transmit queues"},
                                   {"WORKERS", "the indexes of the workers that poll it"}};
constexpr Term kPortDetailTerms[] = {
    {"source guard", "whether messages must come from their sender's registered endpoint"},
    {"missed", "frames that the NIC lost through full queues (overflows) or receive errors"},
    {"lacked buffers", "how often no packet buffer was free"},
    {"resets", "how often the device was reset"},
    {"MEMBER, STATE", "a NIC of a bond, and whether it carries traffic"},
    {"RECEIVED, SENT, FAILURES", "that NIC's frames, and how often it has failed"},
    {"PARTNER", "the switch port that answers its LACP packets"},
    {"DRIVER COUNTER, VALUE", "the driver's own counters, as in 'ethtool -S'"}};
constexpr Term kStatsTerms[] = {
    {"PORT, LINK", "the port, and the state of its network link"},
    {"FRAMES", "all received frames"},
    {"MESSAGES, HOST",
     "the Sluice messages among them, and the frames for the kernel, such as ARP"},
    {"FORWARDED, COPIES", "messages forwarded to one destination, and copies made for several"},
    {"HELD", "messages that had to wait for their destination"},
    {"PUNTED", "messages passed to the control plane, such as registrations"},
    {"ANSWERED", "heartbeats and pings that the dataplane answered itself"},
    {"NOTICES", "reports to senders that a message was not delivered"},
    {"DROPPED", "discarded messages; 'sluice drops' gives the reasons"},
    {"SENT, QUEUED",
     "frames that left through the port, and those that first had to wait for the driver; QUEUED "
     "is not a backlog"},
    {"MISSED", "frames that the NIC lost; should be 0"},
    {"GENERAL", "share of the messages that took the slower general path"},
    {"RX ERRORS, TX ERRORS", "the NIC's receive and transmit errors, if there are any"},
    {"WORKER, CORE", "a forwarding thread and its CPU core; the manager updates the tables"},
    {"LOOPS, BUSY", "polling rounds, and the share of them that found work"},
    {"SLEEPS, ASLEEP", "how often and how long the idle worker slept"},
    {"LONGEST LOOP", "the longest round, during which frames had to wait"},
    {"CYCLES/MESSAGE, PER BURST",
     "CPU cost of a message, and how many arrive at once; small bursts cost more per message"},
    {"LOST CORE", "share of its waking time that other programs took; should be near 0"},
    {"NEGATIVE HITS", "lookups of destinations that were already cached as unknown"},
    {"TRACED", "messages recorded for 'sluice trace'"},
    {"RX QUEUE, SHARE",
     "with --queues: a receive queue, and a queue's or worker's share of the port's traffic"}};
constexpr Term kDropTerms[] = {
    {"PORT, MESSAGES", "the receiving port, and all messages that it has received"},
    {"DROPPED", "those dropped for this reason since the start or 'sluice stats --clear'"},
    {"REASON, MEANING", "the reason's name in metrics, and its explanation"},
    {"PER SECOND", "with --watch: the current drop rate"}};
constexpr Term kTraceTerms[] = {
    {"STAGE, WHAT", "a step of forwarding, and what it found"},
    {"VERDICT, REASON",
     "the decision, such as forward, hold, drop or punt (pass to the control plane), and the "
     "reason for a drop"},
    {"CYCLES", "the CPU cycles that the step took"},
    {"HEADER, RECEIVED, BEFORE", "a header field, and its value on arrival"},
    {"AFTER", "its value on departure, if that differs"},
    {"TIME, SOURCE, DESTINATION",
     "with --recent: when a message passed, its sender and its receiver"},
    {"SEQUENCE", "the message's number, for --sequence"}};
constexpr Term kRouteTerms[] = {
    {"route",
     "adjacency: to one next hop; group: to one of several replicas; local: to the router itself; "
     "unreachable or none: not deliverable"},
    {"REPLICA, TENANT, WEIGHT", "an agent of the group, its tenant and its load-balancing weight"},
    {"TO", "the endpoint, the next hop with its MAC address, the port and the state"}};
constexpr Term kRouteCountTerms[] = {
    {"programmed", "routes that the control plane has given to the dataplane"},
    {"unreachable", "routes to agents that cannot be reached now"},
    {"local", "the route to the router itself"},
    {"in the dataplane", "used entries of the route table, and its capacity"}};
constexpr Term kAdjacencyTerms[] = {
    {"HANDLE", "the entry's number, as 'sluice trace' shows it"},
    {"PORT, VLAN, MTU", "the outgoing port, VLAN tag and largest packet size"},
    {"NEXT HOP, MAC", "the IP and MAC address of the neighbour that gets the frames"},
    {"DESTINATION, SOURCE", "the IP addresses of the outgoing packets"},
    {"STATE", "up, down, or unresolved while the MAC address is unknown"},
    {"AGENTS, PEER", "how many agents are reached this way, and through which peer"}};
constexpr Term kNeighborTerms[] = {
    {"ADDRESS, MAC, PORT", "the neighbour's IP and MAC address, and the port that leads to it"},
    {"STATE", "as in 'ip neighbour'; stale entries still work, and failed ones do not"},
    {"ADJACENCIES", "the entries of 'sluice adjacency list' that use it"}};
constexpr Term kPeerTerms[] = {
    {"PEER, ADDRESS", "the other router, and where its messages are sent"},
    {"STATE, PORT", "whether its next hop is reachable, and through which port"},
    {"AGENTS", "the number of agents behind it"}};
constexpr Term kNodeTerms[] = {
    {"NODE, ADDRESS", "the node's name, and its address for the cluster protocol"},
    {"STATE, SINCE", "alive, suspect (not answering), dead or left, and for how long"},
    {"KIND", "a router, or another program such as a serf agent"},
    {"ZONE", "its location, from cluster.zone"},
    {"INCARNATION",
     "version of its announcement, which rises when it changes or refutes a suspicion"}};
constexpr Term kClusterCheckTerms[] = {
    {"ROUTER, STATE",
     "another router; up: healthy; silent: no message gets through; not connected: registrations "
     "are not replicated; down: it has failed or left"},
    {"AGENTS, COMPLETE", "how many of its agents are known here, and whether that is all of them"},
    {"BEHIND", "batches of updates that it has not confirmed in time"},
    {"REPAIRED", "agent records that were wrong here and were corrected; should be 0"}};
constexpr Term kClusterKeyTerms[] = {
    {"KEY", "the key's fingerprint"},
    {"HERE", "whether this router has the key; in use: it encrypts with it"},
    {"ROUTERS, IN USE BY", "how many routers have the key, and how many encrypt with it"}};
constexpr Term kStoreTerms[] = {
    {"newest write", "the sequence number of the latest change"},
    {"segments, log", "sizes of the data files, and of the write-ahead log"},
    {"checked", "progress of the background checksum verification"},
    {"probes", "how many segments a lookup reads"},
    {"stalls", "writes that had to wait for compaction, which merges segments"},
    {"FORM, LANE", "the kind of index, and the number of its shard"},
    {"IN MEMORY", "entries that are not in a segment yet"},
    {"SEGMENTS, NEWEST FIRST", "the number of entries in each segment"},
    {"BYTES, PENDING", "the size of the segments, and how much awaits compaction"}};
constexpr Term kStoreUsageTerms[] = {
    {"AGENTS", "the number of its agents"},
    {"TABLE, KEYS", "a kind of stored record, and how many the tenant has"},
    {"KEY BYTES, VALUE BYTES", "the size of those records' keys and contents"}};
constexpr Term kEstimateTerms[] = {
    {"WHERE", "the memory of one of the two daemons, or the disk"},
    {"WHAT, BYTES, MADE OF", "an item, its estimated size, and what it contains"},
    {"CACHE, SHARE, ENTRIES",
     "with --caches: a cache, its share of the cache memory, and its capacity"},
    {"HITS", "the expected share of lookups that the cache answers"}};
constexpr Term kChangeTerms[] = {
    {"KEY, BEFORE, AFTER",
     "a changed setting, with its old and new value; (indirect) marks a default that follows "
     "another setting"},
    {"TAKES EFFECT", "at once, or after the reload or restart that is named"}};
constexpr Term kRevisionTerms[] = {
    {"REVISION", "the number for 'sluice config rollback'"},
    {"TIME, BY, HOW", "when, by whom and with which command it was made"},
    {"COMMENT", "the text of --comment"},
    {"NOW",
     "in the file: the current revision; unconfirmed: it will be rolled back without 'sluice "
     "config confirm'"}};
constexpr Term kSettingTerms[] = {
    {"KEY, MEANING", "the name for 'sluice config set', and what it controls"},
    {"DEFAULT", "the value that applies if the key is not set"},
    {"TAKES EFFECT", "whether a change applies at once or needs a restart"}};
constexpr Term kGatewayTerms[] = {
    {"KEY, VALUE, MEANING", "the name for 'sluice gateway set', its value, and what it controls"},
    {"GRANT FOR", "the signed-in users to whom a grant applies"},
    {"CALL, TOOLS", "the capabilities and MCP tools that they may call"}};
constexpr Term kLoadTestTerms[] = {
    {"FRAMES", "the tested frame size"},
    {"RATE, LOSS UP TO",
     "NDR: the highest rate without loss; PDR: the highest rate with the tolerated loss"},
    {"MESSAGES, GBIT/S", "that rate, in messages per second and as bandwidth"},
    {"LIMIT", "the bottleneck; unless that is the router, the router may be faster"},
    {"LOAD, OFFERED",
     "with --overload: the wanted multiple of the NDR, and the rate that was sent"},
    {"GOODPUT, OF NDR", "the rate of delivered messages, and its share of the NDR"},
    {"LOST", "the share of all messages, or of one traffic class, that did not arrive"}};

constexpr Legend kRouterLegends[] = {
    {"setup", kNicTerms},
    {"status", kStatusTerms},
    {"doctor", kDoctorTerms},
    {"status, port list, port show", kPortTerms},
    {"port list, port show", kPortListTerms},
    {"port show", kPortDetailTerms},
    {"stats", kStatsTerms},
    {"drops", kDropTerms},
    {"trace", kTraceTerms},
    {"route lookup", kRouteTerms},
    {"route count", kRouteCountTerms},
    {"adjacency list", kAdjacencyTerms},
    {"neighbor list", kNeighborTerms},
    {"peer list", kPeerTerms},
    {"node list, node show", kNodeTerms},
    {"cluster check", kClusterCheckTerms},
    {"cluster keys", kClusterKeyTerms},
    {"store status", kStoreTerms},
    {"store usage", kStoreUsageTerms},
    {"store estimate", kEstimateTerms},
    {"config set, config add, config delete, config merge, config diff, config commit, config "
     "apply, config rollback, config history, port disable, "
     "port enable, gateway set, gateway add, gateway delete, gateway unset",
     kChangeTerms},
    {"config history", kRevisionTerms},
    {"config help", kSettingTerms},
    {"gateway show", kGatewayTerms},
    {"loadtest run", kLoadTestTerms},
};

}  // namespace

std::span<const Legend> router_legends() noexcept {
  return kRouterLegends;
}

}  // namespace sluice::cli
