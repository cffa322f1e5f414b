// Options of the `store` commands, for the table in commands.cpp.
// Plain constants; any thread.
#pragma once

#include "controlplane/cli/config_options.hpp"
#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

inline constexpr Option kVerifyOptions[] = {
    {"directory", "DIRECTORY", Form::kValue, Kind::kFile,
     "check the store in this directory without the control "
     "plane, and list all damage; the store must not be in use"}};
inline constexpr Option kSalvageOptions[] = {
    {"directory", "DIRECTORY", Form::kValue, Kind::kFile,
     "directory of the damaged store; default: store.directory in the configuration"}};
inline constexpr Option kMigrateOptions[] = {
    {"lanes", "N", Form::kValue, Kind::kCount,
     "number of lanes (shards), 1 to 64; each lane is compacted independently"},
    {"format", "N", Form::kValue, Kind::kCount,
     "version of the segment files, 1 to 3; 3 is the fastest"}};
inline constexpr Option kUsageOptions[] = {
    {"tenant", "N", Form::kValue, Kind::kTenant, "only this tenant"}};
inline constexpr Option kExportOptions[] = {
    {"tenant", "N", Form::kRequired, Kind::kTenant, "tenant whose data will be exported"},
    {"output", "FILE", Form::kValue, Kind::kFile,
     "output file, created only when the export is complete; default: standard output"}};
inline constexpr Option kDeleteOptions[] = {
    {"tenant", "N", Form::kRequired, Kind::kTenant, "tenant whose agents and data will be deleted"},
    {"yes", "", Form::kFlag, Kind::kText,
     "confirm the permanent deletion; without this option, the command deletes nothing, prints "
     "what it would delete, and fails"},
    kIdempotent};
inline constexpr Option kEstimateOptions[] = {
    {"agents", "N", Form::kRequired, Kind::kCount, "number of agents"},
    {"capabilities", "N", Form::kValue, Kind::kNumber, "number of different capabilities", "0"},
    {"per-agent", "N", Form::kValue, Kind::kNumber, "number of capabilities that each agent offers",
     "1"},
    {"lanes", "N", Form::kValue, Kind::kCount, "value of store.lanes", "4"},
    {"no-base", "", Form::kFlag, Kind::kText, "plan without a route image (store.base is off)"},
    {"hosts", "N", Form::kValue, Kind::kCount,
     "number of hosts on which the agents run; default: one host per agent, up to the maximum that "
     "a router supports"},
    {"mbufs", "N", Form::kValue, Kind::kCount,
     "value of dataplane.mbufs; the command fails if this is too low for the dataplane to start",
     "32768"},
    {"ports", "N", Form::kValue, Kind::kCount,
     "the router's number of ports; used to check --mbufs", "1"},
    {"workers", "N", Form::kValue, Kind::kCount,
     "the router's number of workers; used to check --mbufs", "1"},
    {"memory", "BYTES", Form::kValue, Kind::kBytes,
     "memory available to the router; the command fails if the fleet needs more"},
    {"caches", "", Form::kFlag, Kind::kText, "show the sizes of the workers' caches"},
    {"measured", "CACHE:LOOKUPS:HITS:ENTRIES", Form::kRepeated, Kind::kText,
     "measured lookups, hits and entries of a cache (positive, negative or capability), to "
     "estimate the cache's hits with this fleet; implies --caches"}};

}  // namespace sluice::cli
