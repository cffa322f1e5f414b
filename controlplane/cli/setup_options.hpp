// The arguments and options of setup, dev, report and answer: a part of the command table
// (commands.cpp), which alone includes it. Plain constants; any thread.
#pragma once

#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

inline constexpr Option kSetupOptions[] = {
    {"list", "", Form::kFlag, Kind::kText, "only list the cards, with speed, link and NUMA node"},
    {"port", "NAME=CARD,ADDRESS", Form::kRepeated, Kind::kText,
     "a port, such as agents=eth1,10.0.0.1/24; eth1+eth2 is a bond; more addresses and keys such "
     "as "
     "vlan=100, mtu=9000 or bond=active-backup may follow after commas; may be given several "
     "times"},
    {"local", "", Form::kFlag, Kind::kText,
     "use no card, only the port for programs on this host, which every new router gets"},
    {"gateway", "", Form::kFlag, Kind::kText,
     "also start sluice-gateway, for HTTP, WebSocket and MCP, on loopback; adds its port, and "
     "writes a pass for it"},
    {"default-route", "ADDRESS", Form::kRepeated, Kind::kText,
     "gateway for hosts outside the ports' subnets; may be given several times"},
    {"tenant", "NAME", Form::kValue, Kind::kText, "name of the first tenant; default: main"},
    {"workers", "CORES", Form::kValue, Kind::kText,
     "cores that forward, such as 2-5; default: on the cards' NUMA node, by their speed"},
    {"force", "CARD", Form::kRepeated, Kind::kText,
     "take this card although it is in use, even if it has the default route or your own "
     "connection; with the name of a port: remove or change it although ssh runs through it; may "
     "be "
     "given several times"},
    {"kernel-driver", "", Form::kFlag, Kind::kText,
     "leave the cards with their kernel driver; works with every card, but is slow"},
    {"no-iommu", "", Form::kFlag, Kind::kText,
     "take cards on a machine without an IOMMU; they can then write to all memory"},
    {"boot-loader", "", Form::kFlag, Kind::kText,
     "also change the kernel's command line in GRUB: switch the IOMMU on, and keep other programs "
     "off the workers' cores"},
    {"replace", "", Form::kFlag, Kind::kText,
     "replace the ports and cores of the configuration that exists, and restart the router"},
    {"dry-run", "", Form::kFlag, Kind::kText, "show every change, and make none"},
    {"undo", "", Form::kFlag, Kind::kText,
     "stop the router, and give cards and huge pages back; configuration, keys and data stay"},
    {"drop-ins", "", Form::kFlag, Kind::kText,
     "only give the dataplane's systemd unit the privileges that this configuration needs"},
    {"at-boot", "", Form::kFlag, Kind::kText,
     "only take the same cards and huge pages again; sluice-machine.service runs this"}};

inline constexpr Parameter kDevParameters[] = {
    {"COMMAND", Kind::kAnyText,
     "after --: a program and its arguments; it gets the variables that --env prints, and its exit "
     "status is returned",
     true, true}};
inline constexpr Option kDevOptions[] = {
    {"dir", "DIR", Form::kValue, Kind::kFile,
     "folder for configuration, key, data and logs; default: ~/.local/state/sluice/dev, and with "
     "COMMAND a temporary one"},
    {"listen", "ADDRESS", Form::kValue, Kind::kText,
     "where the gateway listens; port 0 is a free one; beyond loopback it takes plain HTTP; "
     "default: 127.0.0.1:7680, and with COMMAND a free port"},
    {"mcp", "FILE", Form::kValue, Kind::kFile,
     "offer the MCP servers of this list, as Claude, Cursor and VS Code write it, and follow its "
     "changes"},
    {"seal", "MODE", Form::kValue, Kind::kSeal,
     "set the first tenant's seal: off, offered or required; default: as it is, and for a new "
     "router offered"},
    {"share", "DIR", Form::kValue, Kind::kFile,
     "put the router's socket and a readable dev.agent there, for other users and containers"},
    {"env", "", Form::kFlag, Kind::kText,
     "start nothing; wait for the router in DIR, and print the variables that lead to it"}};

inline constexpr Parameter kReportFile[] = {
    {"FILE", Kind::kFile, "file to write; -: standard output; default: sluice-report-TIME.txt",
     true}};

inline constexpr Parameter kAnswerParameters[] = {
    {"CAPABILITY", Kind::kCapability,
     "capability to offer; requests to the agent's name count, too"}};
inline constexpr Option kAnswerOptions[] = {
    {"file", "FILE", Form::kValue, Kind::kFile,
     "agent to act as: the file that 'sluice setup', 'sluice agent token' or 'sluice pass create' "
     "wrote for it; default: the variables SLUICE_PASS and SLUICE_ROUTERS"},
    {"data", "TEXT", Form::kValue, Kind::kAnyText, "the reply; default: the request itself"},
    {"count", "N", Form::kValue, Kind::kCount,
     "stop after this many requests; default: continue until Ctrl-C"}};

}  // namespace sluice::cli
