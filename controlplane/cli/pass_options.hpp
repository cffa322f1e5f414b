// The arguments and options of the commands for passes and the gateway. A part of the command table
// (commands.cpp), which alone includes it. Plain constants; any thread.
#pragma once

#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

inline constexpr Parameter kPassService[] = {
    {"SERVICE", Kind::kText,
     "organisation/namespace/service: the pass is for all agents whose names begin like this"}};
inline constexpr Option kPassCreateOptions[] = {
    {"tenant", "N", Form::kRequired, Kind::kTenant, "tenant of the service"},
    {"days", "N", Form::kValue, Kind::kCount, "the pass ends after this many days", "90"},
    {"lasts", "SECONDS", Form::kValue, Kind::kDuration,
     "instead of --days: the pass ends after this time, such as 8h"},
    {"offer", "PATTERN", Form::kRepeated, Kind::kText,
     "capability that it may offer, or a pattern such as 'web/**'; 'shard' allows all shards; may "
     "be given several times; default: none"},
    {"call", "PATTERN", Form::kRepeated, Kind::kText,
     "capability that it may call, or a pattern; such a pass works only at a gateway, unless the "
     "tenant requires sealing; may be given several times; default: all that the tenant may"},
    {"tool", "SERVER/TOOL", Form::kRepeated, Kind::kText,
     "tool of an MCP server that it may call, which may end in '*'; such a pass calls nothing else "
     "but what --call names, and works only at a gateway; may be given several times"},
    {"users", "", Form::kFlag, Kind::kText,
     "the pass is for a gateway at which people sign in: each of them becomes an instance"},
    {"want", "PATTERN", Form::kRepeated, Kind::kText,
     "selector that it may name, a field with any value, or fields such as 'order.*' or '*'; may "
     "be "
     "given several times; default: none"},
    {"weight", "N", Form::kValue, Kind::kCount, "highest weight that an instance may have", "1"},
    {"instances", "N", Form::kValue, Kind::kCount,
     "most instances at one router; default: 1000, and with --users 10000"},
    {"file", "FILE", Form::kValue, Kind::kFile,
     "write the pass and the routers to this file, which all instances read; running ones take "
     "the new pass within seconds"},
    {"router", "ADDRESS", Form::kRepeated, Kind::kText,
     "with --file: address or host name of a router, the path of a local port, or the "
     "URL of a gateway; may be given several times, the preferred one first; default: as in the "
     "file"}};
inline constexpr Parameter kPassFile[] = {
    {"FILE", Kind::kFile,
     "an agent's file, or a file with only the pass; default: the variable SLUICE_PASS", true}};
inline constexpr Option kPassListOptions[] = {
    {"tenant", "N", Form::kValue, Kind::kTenant, "only passes of this tenant"},
    {"ending", "", Form::kFlag, Kind::kText, "only passes whose end is near"}};

inline constexpr Parameter kGatewayValues[] = {
    {"KEY=VALUE", Kind::kText,
     "such as listen=0.0.0.0:443; commas separate the items of a list; 'sluice gateway show' lists "
     "the keys",
     false, true}};
inline constexpr Parameter kGatewayNames[] = {
    {"KEY", Kind::kText, "such as limits.agents", false, true}};
inline constexpr Option kGatewayOptions[] = {
    {"file", "FILE", Form::kValue, Kind::kFile,
     "the gateway's configuration; default: gateway.yaml beside the file that SLUICE_CONFIG names, "
     "or /etc/sluice/gateway.yaml"}};

}  // namespace sluice::cli
