// Compiles a tcpdump filter with libpcap. A filter that does not mention VLANs ignores a frame's
// VLAN tag, as it does in a live capture on Linux. Any thread; no state.
#pragma once

#include <string>
#include <vector>

#include "sluice/base/result.hpp"
#include "sluice/link/capture.hpp"

namespace sluice::cli {

// An empty filter matches all frames. The result fits into a CaptureRequest.
Result<std::vector<link::FilterInstruction>> compile_capture_filter(const std::string& text);

}  // namespace sluice::cli
