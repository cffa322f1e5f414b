// The arguments and options of `port capture`, with tcpdump's short options. Only the command table
// (commands.cpp) includes this file. Plain constants; any thread.
#pragma once

#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

inline constexpr Parameter kPortCapture[] = {
    {"PORT", Kind::kPort, "name of the port"},
    {"FILTER", Kind::kAnyText, "a tcpdump filter, such as 'udp port 7600'; default: all frames",
     true, true}};
inline constexpr Option kPortCaptureOptions[] = {
    {"write", "FILE", Form::kRequired, Kind::kFile,
     "the pcapng file to create or replace, or - for standard output", "", 'w'},
    {"count", "N", Form::kValue, Kind::kCount, "stop after this many frames", "", 'c'},
    {"snap-length", "BYTES", Form::kValue, Kind::kNumber,
     "keep only this many bytes of each frame; 0 keeps whole frames", "0", 's'},
    {"seconds", "SECONDS", Form::kValue, Kind::kDuration, "stop after this time"}};

}  // namespace sluice::cli
