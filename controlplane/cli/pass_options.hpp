// The arguments and options of the commands for passes. A part of the command table
// (commands.cpp), which alone includes it. Plain constants; any thread.
#pragma once

#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

inline constexpr Parameter kPassService[] = {{"SERVICE", Kind::kText,
                                              "organisation/namespace/service: the pass is valid "
                                              "for all agents whose names begin with this prefix"}};
inline constexpr Option kPassCreateOptions[] = {
    {"tenant", "N", Form::kRequired, Kind::kTenant, "tenant of the service"},
    {"days", "N", Form::kValue, Kind::kCount, "the pass expires after this many days", "90"},
    {"lasts", "SECONDS", Form::kValue, Kind::kDuration,
     "instead of --days: the pass expires after this time, such as 8h"},
    {"offer", "PATTERN", Form::kRepeated, Kind::kPattern,
     "capability that the service may offer, or a pattern such as 'web/**'; 'shard' allows all "
     "shards; may be given several times; default: none"},
    {"call", "PATTERN", Form::kRepeated, Kind::kPattern,
     "capability that the service may call, or a pattern; such a pass works only through a "
     "gateway, unless the tenant requires end-to-end encryption; may be given several times; "
     "default: everything that the tenant may call"},
    {"tool", "SERVER/TOOL", Form::kRepeated, Kind::kText,
     "MCP tool that the service may call; a trailing '*' is a wildcard; such a pass allows only "
     "these tools and the capabilities in --call, and works only through a gateway; may be given "
     "several times"},
    {"users", "", Form::kFlag, Kind::kText,
     "create the pass for a gateway with user sign-in; each user becomes an instance of the "
     "service"},
    {"act-for", "SERVICE", Form::kRepeated, Kind::kText,
     "let the service make calls for any user of this service, such as acme/prod/people; "
     "receivers trust its word, without proof that the user has asked; may be given several "
     "times; not with --users"},
    {"want", "PATTERN", Form::kRepeated, Kind::kText,
     "what the service may subscribe to: a selector, a field with any value, or a field pattern "
     "such as 'order.*' or '*'; may be given several times; default: none"},
    {"weight", "N", Form::kValue, Kind::kCount, "maximum load-balancing weight of an instance",
     "1"},
    {"instances", "N", Form::kValue, Kind::kCount,
     "maximum number of instances per router; default: 1000, or 10000 with --users"},
    {"file", "FILE", Form::kValue, Kind::kFile,
     "write the pass and the routers to this file, which all instances read; running instances "
     "load the new pass within seconds"},
    {"router", "ADDRESS", Form::kRepeated, Kind::kText,
     "with --file: address or host name of a router, the path of a local port, or the "
     "URL of a gateway; may be given several times, the preferred one first; default: as in the "
     "file"}};
inline constexpr Parameter kPassFile[] = {{"FILE", Kind::kFile,
                                           "an agent's credentials file, or a file with only the "
                                           "pass; default: the environment variable SLUICE_PASS",
                                           true}};
inline constexpr Parameter kPassFiles[] = {
    {"FILE", Kind::kFile, "an agent's credentials file, or a file with only the pass", false,
     true}};
inline constexpr Option kPassRenewOptions[] = {
    {"days", "N", Form::kValue, Kind::kCount,
     "the new pass expires after this many days; default: the lifetime of the old pass"},
    {"lasts", "SECONDS", Form::kValue, Kind::kDuration,
     "instead of --days: the new pass expires after this time, such as 8h"}};
inline constexpr Option kPassListOptions[] = {
    {"tenant", "N", Form::kValue, Kind::kTenant, "only passes of this tenant"},
    {"ending", "", Form::kFlag, Kind::kText,
     "only passes that expire soon, including idle ones that were used at this router"}};

}  // namespace sluice::cli
