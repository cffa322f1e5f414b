// The arguments and options of the commands that can repeat their question. A part of the command
// table (commands.cpp), which alone includes it. Plain constants; any thread.
#pragma once

#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

inline constexpr Option kWatch{"watch",
                               "SECONDS",
                               Form::kOptionalValue,
                               Kind::kDuration,
                               "repeat at this interval and show rates; default: 1 s",
                               "1"};
inline constexpr Option kSamples{"samples", "N", Form::kValue, Kind::kCount,
                                 "with --watch: stop after this many samples"};

inline constexpr Parameter kCalledService[] = {
    {"SERVICE", Kind::kService, "a capability, or another name from 'service list'"}};
inline constexpr Option kOfCallers{"tenant", "N", Form::kValue, Kind::kTenant,
                                   "only calls made by this tenant's agents"};
inline constexpr Option kServiceListOptions[] = {
    kOfCallers,
    {"prefix", "TEXT", Form::kValue, Kind::kPattern,
     "only services whose names begin with this text"},
    {"limit", "N", Form::kValue, Kind::kCount, "show this many services, at most 1000", "100"},
    {"all", "", Form::kFlag, Kind::kText, "list every idle service, also on a terminal"},
    kWatch,
    kSamples};
inline constexpr Option kServiceShowOptions[] = {kOfCallers, kWatch, kSamples};

}  // namespace sluice::cli
