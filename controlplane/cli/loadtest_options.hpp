// The options of the commands of `loadtest`, for the command table. All of
// them take the options of the fleet, so that their files fit together. Constant data; any thread.
#pragma once

#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

inline constexpr Option kLoadAgents{
    "agents", "N", Form::kValue, Kind::kCount, "number of agents that get messages", "1024"};
inline constexpr Option kLoadHosts{
    "hosts", "N", Form::kValue, Kind::kCount,
    "number of hosts on which these agents run; default: 250, or as many as fit into their subnet"};
inline constexpr Option kLoadSenders{"senders", "N", Form::kValue, Kind::kCount,
                                     "number of agents that send; default: 128 for each worker, or "
                                     "one for each address family if the port has a single worker"};
inline constexpr Option kLoadSenderHosts{
    "sender-hosts", "N", Form::kValue, Kind::kCount,
    "number of hosts on which the senders run; default: one for each of --senders, otherwise 250, "
    "or as many as fit into their subnet"};
inline constexpr Option kLoadFamily{"family", "FAMILY", Form::kValue, Kind::kText,
                                    "address family of senders and agents: ipv4, ipv6, "
                                    "ipv4-to-ipv6, ipv6-to-ipv4, or both: half of "
                                    "them each, and every message keeps its family; default: IPv4 "
                                    "on a port that has it, else IPv6"};
inline constexpr Option kLoadCapabilities{
    "capabilities", "N", Form::kValue, Kind::kCount,
    "send to this many capabilities instead of single agents; each agent offers one of them"};
inline constexpr Option kLoadFrom{"from", "PORT", Form::kValue, Kind::kPort,
                                  "port on which the messages arrive; default: the first port"};
inline constexpr Option kLoadTo{
    "to", "PORT", Form::kValue, Kind::kPort,
    "port through which the agents are reached; default: the second port"};
inline constexpr Option kLoadTenant{"tenant", "N", Form::kValue, Kind::kTenant,
                                    "tenant of the agents; default: the router's first tenant"};
inline constexpr Option kLoadMac{"mac", "MAC", Form::kValue, Kind::kText,
                                 "MAC address of the --from port, if the router is not running; "
                                 "the other settings are then read from its configuration file"};
inline constexpr Option kLoadOutput{"output", "FILE", Form::kValue, Kind::kFile,
                                    "output file; default: standard output"};
inline constexpr Option kLoadType{
    "type",
    "TYPE",
    Form::kValue,
    Kind::kText,
    "message type: data, echo, or library (data as the SDK sends it, which is 56 bytes longer)",
    "data"};
inline constexpr Option kLoadPick{
    "pick",
    "ORDER",
    Form::kValue,
    Kind::kText,
    "how the receivers are chosen: uniform: at random; turn: round robin; zipf:SKEW: a few of them "
    "much more often, as in real traffic",
    "uniform"};
inline constexpr Option kLoadFleetOptions[] = {
    kLoadAgents, kLoadHosts, kLoadSenders, kLoadSenderHosts, kLoadCapabilities, kLoadFamily,
    kLoadFrom,   kLoadTo,    kLoadTenant,  kLoadMac,         kLoadOutput};
inline constexpr Option kLoadPcapOptions[] = {
    {"output", "FILE", Form::kRequired, Kind::kFile, "output file"},
    kLoadAgents,
    kLoadHosts,
    kLoadSenders,
    kLoadSenderHosts,
    kLoadCapabilities,
    kLoadFamily,
    {"count", "N", Form::kValue, Kind::kCount,
     "number of messages; default: 4096, or one for each sender if that is more"},
    {"size", "SIZES", Form::kValue, Kind::kText,
     "size of the frames in bytes, without VLAN tag and frame check sequence; several sizes with "
     "their weights: 106:7,570:4,1500:1; default: the smallest, 106 for IPv4 and 126 for IPv6"},
    kLoadType,
    {"checksums", "", Form::kFlag, Kind::kText,
     "add UDP checksums to IPv4 frames; IPv6 and --type library always have them"},
    {"address", "ADDRESS", Form::kRepeated, Kind::kText,
     "address of the --from port to which the messages of that family are sent; default: the one "
     "in "
     "the senders' subnet"},
    {"other", "PERCENT", Form::kValue, Kind::kNumber,
     "share of frames that are ARP requests and heartbeats instead of messages to agents", "0"},
    kLoadPick,
    {"fault", "FAULT", Form::kRepeated, Kind::kText,
     "for each valid message, add an invalid one with this fault; one of foreign-mac, version, "
     "checksum, hop-limit, source, tenant or unknown; may be given several times"},
    {"class", "0-7", Form::kValue, Kind::kClass, "traffic class, 7 is the highest", "3"},
    {"seed", "NUMBER", Form::kValue, Kind::kNumber, "seed of the random numbers", "1"},
    kLoadFrom,
    kLoadTo,
    kLoadTenant,
    kLoadMac};
inline constexpr Option kLoadRunOptions[] = {
    {"page", "FILE", Form::kValue, Kind::kFile,
     "write the HTML report to this file; default: loadtest-DATE-TIME.html"},
    {"title", "TEXT", Form::kValue, Kind::kText, "title of the report"},
    {"in", "DEVICE", Form::kValue, Kind::kText,
     "the generator's device that is cabled to the --from port: a PCI address or a virtual device; "
     "not needed for vhost and TAP ports"},
    {"out", "DEVICE", Form::kValue, Kind::kText,
     "the generator's device that is cabled to the --to port"},
    {"core", "CORES", Form::kValue, Kind::kText,
     "core for the generator, or with --pktgen a list such as 2-5,8; default: free cores on the "
     "NUMA node of the generator's NIC"},
    {"pktgen", "PROGRAM", Form::kValue, Kind::kFile,
     "generate traffic with this Pktgen-DPDK executable, which must be built with Lua; latency is "
     "not measured"},
    {"files", "DIRECTORY", Form::kValue, Kind::kFile,
     "for a generator on another machine: write what it needs to this directory, print its "
     "command, and keep the agents until Ctrl-C"},
    {"sizes", "BYTES,...", Form::kValue, Kind::kText,
     "frame sizes, each tested separately; default: the smallest, 512 and 1400"},
    {"size", "SIZES", Form::kValue, Kind::kText,
     "run one test with a weighted mix of frame sizes (IMIX) instead, such as 106:7,570:4,1500:1"},
    {"seconds", "SECONDS", Form::kValue, Kind::kDuration, "duration of a trial", "1"},
    {"tries", "N", Form::kValue, Kind::kCount,
     "maximum number of attempts for a trial that fails while other programs are using a core",
     "3"},
    {"loss", "PERCENT", Form::kValue, Kind::kText,
     "packet loss that is tolerated at the partial drop rate (PDR)", "0.5"},
    {"most", "PER-SECOND", Form::kValue, Kind::kCount,
     "rate at which the search begins; default: the line rate, or 20M on virtual devices"},
    {"rate", "PER-SECOND", Form::kValue, Kind::kCount,
     "run one trial at this rate, without a search"},
    {"overload", "", Form::kFlag, Kind::kText,
     "add trials at 1.5 and 3 times the no drop rate (NDR), and report the goodput and the loss "
     "per traffic class"},
    {"replies", "", Form::kFlag, Kind::kText, "answer each message, and measure round trips"},
    kLoadAgents,
    kLoadHosts,
    kLoadSenders,
    kLoadSenderHosts,
    kLoadCapabilities,
    kLoadFamily,
    kLoadType,
    kLoadPick,
    kLoadFrom,
    kLoadTo,
    kLoadTenant};

}  // namespace sluice::cli
