// The arguments and options of setup, dev, report and answer: a part of the command table
// (commands.cpp), which alone includes it. Plain constants; any thread.
#pragma once

#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

inline constexpr Option kSetupOptions[] = {
    {"list", "", Form::kFlag, Kind::kText, "only list the NICs, with speed, link and NUMA node"},
    {"port", "NAME=NIC,ADDRESS", Form::kRepeated, Kind::kText,
     "a port, such as agents=eth1,10.0.0.1/24; eth1+eth2 is a bond; more addresses and keys such "
     "as "
     "vlan=100, mtu=9000 or bond=active-backup may follow after commas; may be given several "
     "times"},
    {"local", "", Form::kFlag, Kind::kText,
     "use no NIC, only the port for programs on this host, which every new router gets"},
    {"gateway", "", Form::kFlag, Kind::kText,
     "also start sluice-gateway, for HTTP, WebSocket and MCP, on loopback; adds its port, and "
     "writes a pass (credential) for clients"},
    {"jobs", "", Form::kFlag, Kind::kText,
     "also start sluice-jobs, and enable durable jobs for a tenant; this allows that daemon to "
     "call as any service of the tenant"},
    {"default-route", "ADDRESS", Form::kRepeated, Kind::kText,
     "gateway for hosts outside the ports' subnets; may be given several times"},
    {"tenant", "NAME", Form::kValue, Kind::kTenantName,
     "name of the first tenant (default: main); with --jobs on an existing router, the tenant that "
     "gets jobs"},
    {"workers", "CORES", Form::kValue, Kind::kText,
     "cores for the forwarding workers, such as 2-5; default: cores on the NICs' NUMA node, as "
     "many as the link speeds need"},
    {"force", "NIC", Form::kRepeated, Kind::kText,
     "take over this NIC although it is in use, even if it carries the default route or your own "
     "connection; with the name of a port: remove or change the port although ssh runs through it; "
     "may be given several times"},
    {"kernel-driver", "", Form::kFlag, Kind::kText,
     "leave the NICs with their kernel driver; works with every NIC, but is slow"},
    {"no-iommu", "", Form::kFlag, Kind::kText,
     "bind NICs to DPDK on a machine without an IOMMU; the NICs can then write to all memory"},
    {"boot-loader", "", Form::kFlag, Kind::kText,
     "also change the kernel's command line in GRUB: enable the IOMMU, and isolate the workers' "
     "cores"},
    {"replace", "", Form::kFlag, Kind::kText,
     "replace the ports and cores of the existing configuration, and restart the router"},
    {"dry-run", "", Form::kFlag, Kind::kText, "show the changes without making them"},
    {"undo", "", Form::kFlag, Kind::kText,
     "stop the router, return the NICs to the kernel and free the huge pages; configuration, keys "
     "and data are kept"},
    {"drop-ins", "", Form::kFlag, Kind::kText,
     "only give the dataplane's systemd unit the privileges that this configuration needs"},
    {"huge-pages", "", Form::kFlag, Kind::kText,
     "only reserve more huge pages if the configuration now needs them; sluice-dataplane.service "
     "runs this before each start"},
    {"at-boot", "", Form::kFlag, Kind::kText,
     "only bind the same NICs and reserve the huge pages again; sluice-machine.service runs this "
     "at boot"}};

inline constexpr Parameter kRunParameters[] = {
    {"MODULE:APP", Kind::kText,
     "the Python module and the name of its sluice.App, such as shop:app"},
    {.name = "ARGUMENT",
     .kind = Kind::kAnyText,
     .help = "options for the Python runner; 'sluice run MODULE:APP --help' lists them",
     .optional = true,
     .repeated = true,
     .takes_options = true}};
inline constexpr Parameter kDevParameters[] = {
    {"COMMAND", Kind::kAnyText,
     "after --: a program and its arguments; it gets the variables that --env prints, and its exit "
     "status is returned",
     true, true}};
inline constexpr Option kDevOptions[] = {
    {"dir", "DIR", Form::kValue, Kind::kFile,
     "directory for configuration, key, data and logs; default: ~/.local/state/sluice/dev, and "
     "with COMMAND a temporary one"},
    {"name", "SERVICE", Form::kValue, Kind::kText,
     "with --env: print a pass for this service, such as shop or acme/prod/shop, so that "
     "statistics and handlers can tell callers apart"},
    {"act-for", "SERVICE", Form::kRepeated, Kind::kText,
     "let the pass make calls for any user of this service, such as people or acme/prod/people; "
     "may be given several times"},
    {"listen", "ADDRESS", Form::kValue, Kind::kText,
     "listen address of the gateway; port 0 picks a free port; HTTP is unencrypted, even on "
     "addresses other than loopback; default: 127.0.0.1:7680, and with COMMAND a free port"},
    {"mcp", "FILE", Form::kValue, Kind::kFile,
     "serve the MCP servers in this file (in the format of Claude, Cursor or VS Code), and reload "
     "the file when it changes"},
    {"seal", "MODE", Form::kValue, Kind::kSeal,
     "set the first tenant's end-to-end encryption mode: off, offered or required; default: "
     "unchanged, or offered for a new router"},
    {"share", "DIR", Form::kValue, Kind::kFile,
     "put the router's socket and a readable credentials file, dev.agent, in this directory, for "
     "other users and containers"},
    {"env", "", Form::kFlag, Kind::kText,
     "do not start a router; wait for the router in DIR, and print the environment variables for "
     "connecting to it"}};

inline constexpr Parameter kReportFile[] = {
    {"FILE", Kind::kFile, "file to write; -: standard output; default: sluice-report-TIME.txt",
     true}};

inline constexpr Parameter kAnswerParameters[] = {
    {"CAPABILITY", Kind::kCapability,
     "capability to serve; requests to the agent's name are answered too"}};
inline constexpr Option kAnswerOptions[] = {
    {"file", "FILE", Form::kValue, Kind::kFile,
     "credentials file of the agent to act as, from 'sluice setup', 'sluice agent token' or "
     "'sluice pass create'; default: the environment variables SLUICE_PASS and SLUICE_ROUTERS"},
    {"data", "TEXT", Form::kValue, Kind::kAnyText,
     "the reply, in which @ names no file; default: the request itself"},
    {"count", "N", Form::kValue, Kind::kCount,
     "stop after this many requests; default: continue until Ctrl-C"}};

}  // namespace sluice::cli
