// The table of all commands. Parser, help, completion and manual page are made from it.
#include "controlplane/cli/backup_options.hpp"
#include "controlplane/cli/capture_options.hpp"
#include "controlplane/cli/config_options.hpp"
#include "controlplane/cli/job_options.hpp"
#include "controlplane/cli/loadtest_options.hpp"
#include "controlplane/cli/message_options.hpp"
#include "controlplane/cli/pass_options.hpp"
#include "controlplane/cli/setup_options.hpp"
#include "controlplane/cli/shell/command.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/store_options.hpp"
#include "controlplane/cli/watch_options.hpp"

namespace sluice::cli {
namespace {

constexpr Parameter kAgent[] = {{"AGENT", Kind::kAgent, "name or id of the agent"}};
constexpr Parameter kTarget[] = {
    {"NAME", Kind::kTarget, "name of an agent or capability, or an id"}};
constexpr Parameter kAddress[] = {
    {"ADDRESS", Kind::kAddress,
     "name of a capability, pattern such as 'translate/*', or expression such as 'translate/* and "
     "gpu and not beta'"}};
constexpr Parameter kPort[] = {{"PORT", Kind::kPort, "name of the port"}};
constexpr Parameter kPeer[] = {{"PEER", Kind::kPeer, "name of the peer"}};
constexpr Parameter kDestination[] = {
    {"DESTINATION", Kind::kDestination,
     "an agent's name, an id, or router/NAME for a router of the cluster; after @ or with "
     "--capability, the name of a capability, a pattern or an expression"}};
constexpr Parameter kNewPeer[] = {
    {"PEER", Kind::kText, "name for the peer"},
    {"ADDRESS", Kind::kEndpoint, "address that messages for the peer's agents are sent to"}};
constexpr Parameter kNode[] = {{"NODE", Kind::kNode, "name of the cluster node"}};
constexpr Parameter kKeyStep[] = {
    {"ACTION", Kind::kKeyStep,
     "list, add, use or remove; to replace a key, add and use the new one, then remove the old "
     "one; each step changes all routers"},
    {"KEY", Kind::kText,
     "fingerprint of the key; with add: a key in base64, or - to read it from standard input; "
     "generated if omitted",
     true}};
constexpr Parameter kJoinToken[] = {{"TOKEN", Kind::kAnyText,
                                     "the token that 'sluice cluster init' or 'sluice cluster "
                                     "join-token' printed on a router of the cluster",
                                     true, true}};
constexpr Parameter kFile[] = {{"FILE", Kind::kFile,
                                "configuration file to check; the control plane need not be "
                                "running; default: the control plane's configuration file",
                                true}};
constexpr Parameter kNewStore[] = {
    {"NEW", Kind::kFile, "directory for the new store; must not exist yet"}};
constexpr Parameter kNewSelectors[] = {
    {"AGENT", Kind::kAgent, "name or id of the agent"},
    {"SELECTOR", Kind::kText, "field and value, such as order.customer=4711", false, true}};
constexpr Parameter kOldSelectors[] = {
    {"AGENT", Kind::kAgent, "name or id of the agent"},
    {"SELECTOR", Kind::kText, "field and value, such as order.customer=4711", true, true}};
constexpr Parameter kAgentOrAll[] = {
    {"AGENT", Kind::kAgent, "name or id of an agent; default: all agents", true}};
constexpr Parameter kSelectorFile[] = {
    {"FILE", Kind::kFile,
     "CSV with the columns agent, field and value, or JSON objects with these fields"}};
constexpr Parameter kDeadLetter[] = {
    {"NUMBER", Kind::kNumber, "number of the message, as 'sluice dead list' shows it"}};
constexpr Parameter kDeadLetters[] = {
    {"NUMBER", Kind::kNumber, "numbers of messages, as 'sluice dead list' shows them", true, true}};
constexpr Parameter kHelpWords[] = {
    {"COMMAND", Kind::kCommand, "a command, such as 'agent' or 'agent list'", true, true}};
constexpr Parameter kShell[] = {{"SHELL", Kind::kShell, "bash"}};
constexpr Parameter kLine[] = {{"LINE", Kind::kAnyText, "the command line up to the cursor"}};

constexpr Option kTenant{"tenant", "N", Form::kRequired, Kind::kTenant, "tenant of the agent"};
constexpr Option kOnPort{"port", "PORT", Form::kValue, Kind::kPort, "only this port"};

constexpr Option kStatusOptions[] = {
    {"strict", "", Form::kFlag, Kind::kText, "exit with status 1 if this router has a problem"},
    {"wait", "SECONDS", Form::kValue, Kind::kDuration,
     "wait until the dataplane is connected and has all routes, the router is in service, and the "
     "kernel has resolved the "
     "address of every host or given up"}};
constexpr Option kDoctorOptions[] = {{"strict", "", Form::kFlag, Kind::kText,
                                      "also exit with status 1 if a service has an elevated error "
                                      "rate or a slow or hanging replica"}};
constexpr Option kListOptions[] = {
    {"origin", "ORIGIN", Form::kValue, Kind::kOrigin,
     "only agents of this origin: static, registered, peer, or standby (registered here in case "
     "their first router fails)"},
    {"tenant", "N", Form::kValue, Kind::kTenant, "only agents of this tenant"},
    {"capability", "NAME", Form::kValue, Kind::kCapability,
     "only agents that offer this capability"},
    {"prefix", "TEXT", Form::kValue, Kind::kText, "only agents whose names begin with this text"},
    {"search", "TEXT", Form::kValue, Kind::kText,
     "only agents whose names contain this text, in upper or lower case"},
    {"peer", "PEER", Form::kValue, Kind::kPeer, "only agents of this peer"},
    {"cannot-seal", "", Form::kFlag, Kind::kText,
     "only agents that do not support end-to-end encryption"},
    {"after", "ID", Form::kValue, Kind::kId, "continue a list that ended with this id"},
    {"limit", "N", Form::kValue, Kind::kCount, "show at most this many agents"}};
constexpr Option kTokenOptions[] = {
    kTenant,
    {"file", "FILE", Form::kValue, Kind::kFile,
     "write the agent's name, tenant, token and routers to this file, which the agent's program "
     "reads at startup"},
    {"router", "ADDRESS", Form::kRepeated, Kind::kAnyRouter,
     "with --file: address or host name of a router; on the router's own host, it can "
     "also be the path of a local port, such as /run/sluice/local/NAME; may be given several "
     "times, the preferred address first"}};
constexpr Parameter kRevoked[] = {
    {"WHAT", Kind::kText,
     "id of a pass; or name or id of an agent, a service, or a pattern such as 'acme/*/web/*', "
     "whose tokens and existing passes stop working",
     true, true}};
constexpr Option kRevokeOptions[] = {
    {"tenant", "N", Form::kValue, Kind::kTenant, "tenant of the passes and agents"},
    {"file", "FILE", Form::kValue, Kind::kFile, "revoke the pass or token in this agent's file"},
    {"undo", "", Form::kFlag, Kind::kText,
     "undo the revocation, so that the credentials work again"},
    {"wait", "SECONDS", Form::kValue, Kind::kDuration,
     "how long to wait for the other routers to confirm", "3"}};
constexpr Option kRevokedOptions[] = {
    {"tenant", "N", Form::kValue, Kind::kTenant, "only revocations of this tenant"},
    {"all", "", Form::kFlag, Kind::kText, "include revocations that were undone"}};
constexpr Option kDrainOptions[] = {
    {"stop", "", Form::kFlag, Kind::kText, "stop draining the agent"}};
constexpr Option kForTenant{"tenant",
                            "N",
                            Form::kValue,
                            Kind::kTenant,
                            "only for messages of this tenant; 0: for messages of all tenants",
                            "0"};
constexpr Option kCapabilityListOptions[] = {
    {"prefix", "TEXT", Form::kValue, Kind::kPattern, "only addresses that begin with this text"},
    {"tenant", "N", Form::kValue, Kind::kTenant, "only addresses that this tenant may use"},
    {"limit", "N", Form::kValue, Kind::kCount, "show at most this many addresses"}};
constexpr Option kExplainOptions[] = {
    {"tenant", "N", Form::kValue, Kind::kTenant,
     "tenant of the sender; default: the tenant of --source, or the only tenant"},
    {"source", "AGENT", Form::kValue, Kind::kAgent,
     "the sender, which never gets its own messages"},
    {"key", "NUMBER", Form::kValue, Kind::kNumber,
     "routing key of the message; with policy hash or range, it determines the replica"},
    {"why", "AGENT", Form::kValue, Kind::kAgent, "explain why this agent can or cannot be chosen"}};
constexpr Option kMembersOptions[] = {
    {"tenant", "N", Form::kValue, Kind::kTenant, "tenant of the senders; default: the only tenant"},
    {"limit", "N", Form::kValue, Kind::kCount,
     "show at most this many replicas, largest traffic share first; up to 10000", "100"}};
constexpr Option kLimitsOptions[] = {
    {"over", "SECONDS", Form::kValue, Kind::kDuration, "measure the rates over this time", "1"}};
constexpr Option kConsoleOptions[] = {
    {"port", "N", Form::kValue, Kind::kNumber, "TCP port on 127.0.0.1; 0: any free one", "9465"},
    {"url", "URL", Form::kRepeated, Kind::kText,
     "another address under which browsers reach the console, through a proxy or a tunnel, such as "
     "https://sluice.example.com; may be given several times"},
    {"secret-file", "FILE", Form::kValue, Kind::kFile,
     "file that contains the console's access secret, created if it is missing; default: a new "
     "secret for each start"},
    {"link", "", Form::kFlag, Kind::kText,
     "only print the sign-in link of a console that uses --secret-file; default: the link of the "
     "systemd unit sluice-console"}};
constexpr Option kCapabilityAddOptions[] = {
    kForTenant,
    {"policy", "POLICY", Form::kValue, Kind::kPolicy,
     "load-balancing policy; turn: round robin; hash: the same replica for the same routing key; "
     "least: the less busy of two replicas; range: each replica serves a range of routing keys",
     "turn"},
    {"prefer", "PLACE", Form::kValue, Kind::kPreference,
     "local: prefer replicas at this router; zone: prefer local replicas, then replicas in the "
     "router's zone",
     "any"},
    {"drain", "SECONDS", Form::kValue, Kind::kDuration,
     "how long an agent that is being drained continues to get messages with its routing keys",
     "30"},
    kIdempotent};
constexpr Option kCapabilityDeleteOptions[] = {kForTenant, kIdempotent};
constexpr Option kToRouters{"port", "PORT", Form::kValue, Kind::kPort,
                            "port that leads to the other routers; needed only if no port has "
                            "'routers: true' and the command cannot determine the right one"};
constexpr Option kJoinTokenFile{
    "token-file", "FILE", Form::kValue, Kind::kFile,
    "file that contains the join token, or - for standard input; other users of this machine may "
    "be able to see a token on the command line"};
constexpr Option kInitOptions[] = {
    kToRouters,
    {"keys-file", "FILE", Form::kValue, Kind::kFile,
     "write new keys to this file and print the section for the configuration, without changing "
     "anything else"},
    {"token", "TOKEN", Form::kValue, Kind::kText,
     "save the keys from this join token and print the section for the configuration, without "
     "changing anything else; to join at once, use 'sluice cluster join'"},
    kJoinTokenFile};
constexpr Option kJoinOptions[] = {kJoinTokenFile, kToRouters, kReplaceTenants};
constexpr Option kKeysOptions[] = {
    {"others-done", "", Form::kFlag, Kind::kText,
     "continue although this command cannot change the keys of some cluster nodes (serf agents, "
     "offline routers); change those keys by other means first"},
    kIdempotent};
constexpr Option kEventsOptions[] = {
    {"all", "", Form::kFlag, Kind::kText, "start with the earlier events that are still stored"},
    {"count", "N", Form::kValue, Kind::kCount, "stop after this many events"},
    {"for", "SECONDS", Form::kValue, Kind::kDuration, "stop after this time"}};
constexpr Option kLeaveOptions[] = {
    {"within", "SECONDS", Form::kValue, Kind::kDuration,
     "how long to wait until the agents have moved to other routers; 0: leave at once", "30"}};
constexpr Option kPortOptions[] = {kOnPort};
constexpr Option kStatsOptions[] = {
    {"port", "PORT", Form::kRepeated, Kind::kPort, "only this port; may be given several times"},
    kWatch,
    kSamples,
    {"queues", "", Form::kFlag, Kind::kText,
     "show how each port's traffic is spread over its receive queues and the workers"},
    {"clear", "", Form::kFlag, Kind::kText,
     "set all counters to zero, except those that NICs keep"}};
constexpr Option kDropsOptions[] = {kOnPort, kWatch, kSamples};
constexpr Option kTraceOptions[] = {
    {"source", "AGENT", Form::kValue, Kind::kAgent, "only messages from this agent"},
    {"destination", "NAME", Form::kValue, Kind::kTarget,
     "only messages for this agent or capability"},
    {"sequence", "N", Form::kValue, Kind::kNumber,
     "show the path of an earlier message through all routers, by its sequence number; --source "
     "must have sent it with the trace flag; 'sluice send --trace' prints the number"},
    {"recent", "", Form::kFlag, Kind::kText,
     "list the latest messages with the trace flag that have passed this router"},
    {"count", "N", Form::kValue, Kind::kCount, "stop after this many messages, at most 10000", "1"},
    {"timeout", "SECONDS", Form::kValue, Kind::kDuration, "stop after this time", "60"}};

constexpr Option kOfTenant{"tenant", "N", Form::kValue, Kind::kTenant,
                           "only messages of this tenant"};
constexpr Option kOfReason{"reason", "REASON", Form::kValue, Kind::kDeadReason,
                           "only messages that were not delivered for this reason"};
constexpr Option kAllLetters{"all", "", Form::kFlag, Kind::kText,
                             "all undelivered messages that the router keeps"};
constexpr Option kDeadListOptions[] = {
    kOfTenant,
    kOfReason,
    {"to", "NAME", Form::kValue, Kind::kTarget,
     "only messages for this agent or capability, given as name or id"},
    {"limit", "N", Form::kValue, Kind::kCount, "show at most this many of the latest messages"}};
constexpr Option kDeadReplayOptions[] = {
    kAllLetters,
    kOfTenant,
    kOfReason,
    {"redirect", "AGENT", Form::kValue, Kind::kAgent,
     "send the messages to this agent instead, given as name or id"},
    {"to", "AGENT", Form::kValue, Kind::kAgent,
     "older name of --redirect; unlike in 'dead list', it does not filter messages"}};
constexpr Option kDeadDeleteOptions[] = {kAllLetters, kOfTenant, kOfReason, kIdempotent};

constexpr Option kRuleTestOptions[] = {
    {"pcap", "CAPTURE", Form::kRequired, Kind::kFile,
     "capture file that tcpdump or Wireshark recorded on an agent's host"}};
constexpr Option kClearOptions[] = {
    {"all", "", Form::kFlag, Kind::kText, "all selectors that were added with a command"},
    kIdempotent};
constexpr Option kSelectorsOptions[] = {
    {"tenant", "N", Form::kValue, Kind::kTenant, "only agents of this tenant"},
    {"limit", "N", Form::kValue, Kind::kCount, "show at most this many selectors"},
    {"csv", "", Form::kFlag, Kind::kText, "print CSV that 'sluice selector import' can read"},
    {"spreadsheet", "", Form::kFlag, Kind::kText,
     "like --csv, but also mark values such as +49 30 or @ann as text"}};
constexpr Option kAffectedOptions[] = {
    {"record", "FILE", Form::kRequired, Kind::kFile,
     "JSON object; use /dev/stdin to read it from a pipe"},
    {"tenant", "N", Form::kValue, Kind::kTenant, "only agents that this tenant may address"},
    {"limit", "N", Form::kValue, Kind::kCount, "show at most this many agents"}};
constexpr Option kHelpOptions[] = {
    {"all", "", Form::kFlag, Kind::kText, "list every command and subcommand"}};

constexpr std::span<const Parameter> kNoParameters;
constexpr std::span<const Option> kNoOptions;

constexpr Command kCommands[] = {
    {"setup", "",
     "set up this machine as a router: choose NICs, cores and memory, write the configuration, and "
     "start the router now and at every boot; without options, use the existing configuration or "
     "prompt for the settings",
     kNoParameters, kSetupOptions, set_up},
    {"dev", "",
     "run an unprivileged development router with gateway and console, until Ctrl-C or for the "
     "duration of one command, as in 'sluice dev -- pytest'",
     kDevParameters, kDevOptions, run_for_development},
    {"run", "",
     "serve a Python application (sluice.App) until Ctrl-C or SIGTERM, using python3 from the "
     "active virtual environment or PATH",
     kRunParameters, kNoOptions, run_application},
    {"status", "", "show problems and the state of the router: daemons, tables, ports, workers",
     kNoParameters, kStatusOptions, status},
    {"doctor", "",
     "check this machine, the configuration and the running router, and show how to fix each "
     "problem; the exit status is 1 if a problem stops or impairs the router",
     kNoParameters, kDoctorOptions, doctor},
    {"console", "",
     "serve a read-only web console for the router and its cluster: problems, topology, rates and "
     "agents",
     kNoParameters, kConsoleOptions, console},
    {"report", "",
     "write a diagnostic report for support, with NICs, drivers, counters, logs and the "
     "configuration, but no secrets; also works while the router is stopped",
     kReportFile, kNoOptions, write_report},
    {"backup", "",
     "back up the router to one file: the store, the configuration, the files that it refers to, "
     "and the cluster's keys; also works while the router is running",
     kNewBackupFile, kBackupOptions, back_up_router},
    {"restore", "",
     "restore a file from 'sluice backup' on this machine; then run 'sluice setup' to start the "
     "router",
     kBackupFile, kRestoreRouterOptions, restore_router},
    {"dataplane", "replace",
     "replace the running dataplane with the installed one; ports other than AF_PACKET and TAP "
     "stop only while the new one opens their devices",
     kNoParameters, kNoOptions, dataplane_replace},
    {"agent", "add", "add a static agent; it is kept until it is deleted", kNewAgent, kAddOptions,
     agent_add},
    {"agent", "delete", "delete an agent", kAgent, kOnlyIdempotent, agent_delete},
    {"agent", "list", "list the agents of this router, ordered by id", kNoParameters, kListOptions,
     agent_list},
    {"agent", "show", "show everything known about one agent", kAgent, kNoOptions, agent_show},
    {"agent", "resolve",
     "show the agent with this name or id, or all agents that offer a capability", kTarget,
     kNoOptions, agent_resolve},
    {"agent", "drain",
     "take an agent out of load balancing, so that it can be stopped: it gets no new affinity "
     "keys, but messages to its own name still reach it",
     kAgent, kDrainOptions, agent_drain},
    {"agent", "token", "print the token that an agent authenticates with", kAgent, kTokenOptions,
     agent_token},
    {"pass", "create", "create a pass: an expiring credential shared by all instances of a service",
     kPassService, kPassCreateOptions, pass_create},
    {"pass", "renew", "replace the pass in each file with a new one that has the same permissions",
     kPassFiles, kPassRenewOptions, pass_renew},
    {"pass", "show", "show what a pass allows and when it expires; needs no router", kPassFile,
     kNoOptions, pass_show},
    {"pass", "list", "list the passes with which agents are registered at this router",
     kNoParameters, kPassListOptions, pass_list},
    {"gateway", "show", "show the configuration of sluice-gateway, with all defaults", kKeyOrAll,
     kGatewayOptions, gateway_show},
    {"gateway", "set", "set keys in the configuration of sluice-gateway", kGatewayValues,
     kGatewayItemOptions, gateway_set},
    {"gateway", "add", "add items to a list, such as blocked users or OAuth grants", kGatewayItems,
     kGatewayItemOptions, gateway_add},
    {"gateway", "delete", "delete items from a list", kGatewayItems, kGatewayItemOptions,
     gateway_delete},
    {"gateway", "unset", "reset settings of sluice-gateway to their defaults", kGatewayNames,
     kGatewayItemOptions, gateway_unset},
    {"gateway", "apply", "replace the gateway's whole configuration with a file, for scripts",
     kNewGatewayFile, kGatewayEditOptions, gateway_apply},
    {"service", "list", "list the services of all routers with their calls, failures and latencies",
     kNoParameters, kServiceListOptions, service_list},
    {"service", "show", "show one service with its callers, replicas, MCP tools and latest errors",
     kCalledService, kServiceShowOptions, service_show},
    {"capability", "list",
     "list the capability names, patterns and expressions to which messages can be addressed",
     kNoParameters, kCapabilityListOptions, capability_list},
    {"capability", "show",
     "show the agents and routers that get the messages to an address, and problems with the "
     "address",
     kAddress, kNoOptions, capability_show},
    {"capability", "explain",
     "explain which agents get messages to an address, which do not, and why", kAddress,
     kExplainOptions, capability_explain},
    {"capability", "members",
     "list the replicas behind an address, with their traffic shares and loads", kAddress,
     kMembersOptions, capability_members},
    {"capability", "add",
     "set the load-balancing policy for an address, or make an expression usable as an address; "
     "the setting remains until it is deleted",
     kAddress, kCapabilityAddOptions, capability_add},
    {"capability", "delete", "undo 'capability add'", kAddress, kCapabilityDeleteOptions,
     capability_delete},
    {"route", "lookup",
     "show the route of messages to an agent or capability; for an IP address, use 'ip route get'",
     kTarget, kNoOptions, route_lookup},
    {"route", "count", "count the routes, by kind", kNoParameters, kNoOptions, route_count},
    {"adjacency", "list", "list the next hops and their states", kNoParameters, kPortOptions,
     adjacency_list},
    {"port", "list", "list all ports", kNoParameters, kNoOptions, port_list},
    {"port", "show", "show everything known about one port", kPort, kNoOptions, port_show},
    {"port", "disable", "stop all traffic on a port, and record that in the configuration", kPort,
     kPortSwitchOptions, port_disable},
    {"port", "enable", "resume the traffic on a disabled port", kPort, kPortSwitchOptions,
     port_enable},
    {"port", "capture", "record a port's frames for Wireshark; needs root", kPortCapture,
     kPortCaptureOptions, port_capture},
    {"neighbor", "list", "list the kernel's neighbour entries for the ports", kNoParameters,
     kPortOptions, neighbor_list},
    {"peer", "add", "add another router as a peer, which remains until it is deleted", kNewPeer,
     kOnlyIdempotent, peer_add},
    {"peer", "delete", "delete another router and its agents", kPeer, kOnlyIdempotent, peer_delete},
    {"peer", "list",
     "list the routers that were configured or added as peers; 'sluice node list' lists the "
     "cluster",
     kNoParameters, kNoOptions, peer_list},
    {"revoke", "",
     "revoke passes or tokens on all routers, and deregister the agents that use them", kRevoked,
     kRevokeOptions, revoke_credentials},
    {"revoked", "", "list the revocations, and the routers that have not received all of them",
     kNoParameters, kRevokedOptions, list_revoked},
    {"tenant", "list", "list the tenants, their limits and the tenants that they may address",
     kNoParameters, kNoOptions, tenant_list},
    {"tenant", "limits", "show how much of its limits each tenant uses", kNoParameters,
     kLimitsOptions, tenant_limits},
    {"node", "list", "list the nodes of the cluster", kNoParameters, kNoOptions, node_list},
    {"node", "show", "show everything known about one cluster node", kNode, kNoOptions, node_show},
    {"node", "leave",
     "move this router's agents to other routers, then leave the cluster until the control plane "
     "is restarted",
     kNoParameters, kLeaveOptions, node_leave},
    {"node", "force-leave",
     "mark a failed node as having left the cluster; use this if the node will not return, or to "
     "let a clone take its name",
     kNode, kNoOptions, node_force_leave},
    {"cluster", "init",
     "make this router the first one of a new cluster, and print the command with which other "
     "routers join it",
     kNoParameters, kInitOptions, cluster_init},
    {"cluster", "join", "join this router to a cluster, without a restart", kJoinToken,
     kJoinOptions, cluster_join},
    {"cluster", "join-token",
     "print the join token that another router needs to join; keep it secret", kNoParameters,
     kJoinTokenOptions, cluster_join_token},
    {"cluster", "check",
     "check whether the other routers are alive and reachable, and agree with this one on agents, "
     "tenants, rules and policies; the exit status is 1 if something is wrong",
     kNoParameters, kNoOptions, cluster_check},
    {"cluster", "keys", "show the keys of the cluster, or change them while the cluster is running",
     kKeyStep, kKeysOptions, cluster_keys},
    {"cluster", "events", "print the events of the cluster as they happen", kNoParameters,
     kEventsOptions, cluster_events},
    {"store", "status",
     "show the state of the store, which keeps data across restarts: health, size, layout and "
     "activity",
     kNoParameters, kNoOptions, store_status},
    {"store", "verify", "verify all checksums of the store", kNoParameters, kVerifyOptions,
     store_verify},
    {"store", "backup", "back up only the store, while the router is running; see 'sluice backup'",
     kBackupFolder, kNoOptions, store_backup},
    {"store", "restore", "restore the store from a backup; the control plane must be stopped",
     kBackup, kRestoreOptions, store_restore},
    {"store", "salvage",
     "copy everything readable from a damaged store to a new one; the damaged store is not "
     "changed; the control plane must be stopped",
     kNewStore, kSalvageOptions, store_salvage},
    {"store", "compact",
     "merge all segments of the store now, to free disk space and speed up lookups", kNoParameters,
     kNoOptions, store_compact},
    {"store", "migrate", "convert the store to another layout while the router is running",
     kNoParameters, kMigrateOptions, store_migrate},
    {"store", "usage", "show how much data the store has for each tenant", kNoParameters,
     kUsageOptions, store_usage},
    {"store", "export",
     "export all data that the store has for a tenant, as JSON, one object per line", kNoParameters,
     kExportOptions, store_export},
    {"store", "import",
     "import the static agents, selectors, addresses and revocations from an export file",
     kExportFile, kImportTenantOptions, store_import},
    {"store", "delete", "permanently delete all agents and all stored data of a tenant",
     kNoParameters, kDeleteOptions, store_delete},
    {"store", "estimate",
     "estimate the memory and disk that a fleet needs, and print a configuration for it",
     kNoParameters, kEstimateOptions, store_estimate},
    {"rule", "list", "list the content rules in use, and how many messages they matched",
     kNoParameters, kNoOptions, rule_list},
    {"rule", "check",
     "compile the content rules of a configuration file, show what they cost per message, and warn "
     "of rules that an earlier one hides",
     kFile, kNoOptions, rule_check},
    {"rule", "test",
     "try the content rules of a configuration file on recorded traffic; the router is not "
     "affected",
     kFile, kRuleTestOptions, rule_test},
    {"selector", "add",
     "subscribe an agent to records with these field values (selectors); the selectors are deleted "
     "together with the agent",
     kNewSelectors, kOnlyIdempotent, selector_add},
    {"selector", "delete", "delete selectors that were added with a command", kOldSelectors,
     kClearOptions, selector_delete},
    {"selector", "list", "list the selectors of this router's agents", kAgentOrAll,
     kSelectorsOptions, selector_list},
    {"selector", "import", "add the selectors in a file; importing the same file again is harmless",
     kSelectorFile, kOnlyIdempotent, selector_import},
    {"selector", "affected", "list the agents whose selectors match a record", kNoParameters,
     kAffectedOptions, selector_affected},
    {"selector", "publish", "send a message to each agent whose selectors match a record",
     kNoParameters, kPublishOptions, selector_publish},
    {"stats", "", "show the counters of ports and workers, or rates with --watch", kNoParameters,
     kStatsOptions, stats},
    {"drops", "", "show how many messages were dropped, and why", kNoParameters, kDropsOptions,
     drops},
    {"dead", "list", "list the stored dead letters (undelivered messages), oldest first",
     kNoParameters, kDeadListOptions, dead_list},
    {"dead", "show", "show one undelivered message with its payload", kDeadLetter, kNoOptions,
     dead_show},
    {"dead", "replay",
     "resend undelivered messages on behalf of their senders; messages that still cannot be "
     "delivered are kept, and the exit status is 1",
     kDeadLetters, kDeadReplayOptions, dead_replay},
    {"dead", "delete", "delete undelivered messages", kDeadLetters, kDeadDeleteOptions,
     dead_delete},
    {"trace", "",
     "show how the next messages pass through the dataplane, or the path that a message took",
     kNoParameters, kTraceOptions, trace},
    {"config", "show", "show the configuration in effect, with all defaults, or one key", kShownKey,
     kNoOptions, config_show},
    {"config", "check", "check a configuration file and show all its errors", kCheckedFile,
     kCheckOptions, config_check},
    {"config", "reload", "load the changed configuration file and apply it", kNoParameters,
     kNoOptions, config_reload},
    {"config", "set",
     "set the value of a key in the candidate configuration; 'config commit' applies it", kSetKey,
     kOnlyIdempotent, config_set},
    {"config", "add",
     "add a port, tenant, route, rule or other item to the candidate configuration", kAddItem,
     kRulePositionOptions, config_add},
    {"config", "delete", "delete a key or an item from the candidate configuration", kDeleteKey,
     kOnlyIdempotent, config_delete},
    {"config", "move",
     "change the position of a content rule in the candidate configuration; only the first "
     "matching rule applies",
     kMovedRule, kRulePositionOptions, config_move},
    {"config", "edit", "open the candidate configuration in your editor ($EDITOR)", kNoParameters,
     kNoOptions, config_edit},
    {"config", "diff", "show the uncommitted changes, and which of them need a restart",
     kNoParameters, kNoOptions, config_diff},
    {"config", "merge",
     "apply the uncommitted changes to a configuration file that was edited in the meantime",
     kNoParameters, kMergeOptions, config_merge},
    {"config", "discard", "discard the candidate configuration with all uncommitted changes",
     kNoParameters, kNoOptions, config_discard},
    {"config", "commit", "apply the candidate configuration", kNoParameters, kCommitOptions,
     config_commit},
    {"config", "confirm", "keep a configuration that was committed with --confirm", kNoParameters,
     kNoOptions, config_confirm},
    {"config", "rollback", "roll back to an earlier revision of the configuration", kRevision,
     kRollbackOptions, config_rollback},
    {"config", "history", "list the revisions of the configuration", kRevisionOrAll,
     kHistoryOptions, config_history},
    {"config", "apply", "replace the whole configuration with a file, for scripts", kNewFile,
     kApplyOptions, config_apply},
    {"config", "help",
     "explain configuration keys: meaning, allowed values, default, and whether a change needs a "
     "restart",
     kKeyOrAll, kNoOptions, config_help},
    {"job", "submit", "store a request as a durable job, and print its id", kAskParameters,
     kJobSubmitOptions, job_submit},
    {"job", "result", "wait for a job and print its reply", kJobId, kJobResultOptions, job_result},
    {"job", "show", "show the state and last attempts of jobs", kJobIds, kJobShowOptions, job_show},
    {"job", "list", "list the stored jobs", kNoParameters, kJobListOptions, job_list},
    {"job", "cancel", "cancel waiting or running jobs", kJobIdsOrFilter, kJobChangeOptions,
     job_cancel},
    {"job", "retry", "run failed or cancelled jobs again", kJobIdsOrFilter, kJobRetryOptions,
     job_retry},
    {"job", "delete", "delete jobs and their results; open jobs are cancelled first",
     kJobIdsOrFilter, kJobDeleteOptions, job_delete},
    {"job", "payload", "print the payload of a job", kJobId, kJobPayloadOptions, job_payload},
    {"job", "pause", "start no more jobs for a destination; running attempts continue",
     kJobDestination, kJobPauseOptions, job_pause},
    {"job", "resume", "resume a paused destination", kJobDestination, kJobPauseOptions, job_resume},
    {"ask", "", "send a request to an agent and print its reply", kAskParameters, kAskOptions, ask},
    {"answer", "", "act as an agent that replies to each request, to test a router",
     kAnswerParameters, kAnswerOptions, answer_requests},
    {"ping", "", "measure round trips to an agent through a router", kDestination, kPingOptions,
     ping},
    {"send", "", "send messages through a router at an exact rate", kDestination, kSendOptions,
     send},
    {"listen", "", "receive messages, echo requests, and report loss, reordering and latency",
     kNoParameters, kListenOptions, listen},
    {"loadtest", "run",
     "measure this router's maximum throughput and latency, and write an HTML report; adds "
     "temporary agents for the test",
     kNoParameters, kLoadRunOptions, loadtest_run},
    {"loadtest", "clean", "delete the agents of a 'loadtest run' that was killed", kNoParameters,
     kNoOptions, loadtest_clean},
    {"loadtest", "agents", "write an agents-file for a load test", kNoParameters, kLoadFleetOptions,
     loadtest_agents},
    {"loadtest", "neighbors",
     "write the MAC addresses of the hosts of a load test, for a generator that does not answer "
     "ARP, as commands for 'ip -batch'",
     kNoParameters, kLoadFleetOptions, loadtest_neighbors},
    {"loadtest", "pcap",
     "write a capture file with messages to the agents of a load test, for a traffic generator",
     kNoParameters, kLoadPcapOptions, loadtest_pcap},
    {"completion", "", "print the completion script for a shell", kShell, kNoOptions, completion},
    {"version", "", "print the version", kNoParameters, kNoOptions, version},
    {"help", "", "show an overview of the commands, or the help for one command", kHelpWords,
     kHelpOptions, show_help},
    {"complete", "", "print the words that may come next on a command line", kLine, kNoOptions,
     complete, true},
    {"man", "", "print the manual page in roff", kNoParameters, kNoOptions, man, true},
};

}  // namespace

std::span<const Command> commands() noexcept {
  return kCommands;
}

}  // namespace sluice::cli
