// Encodes pcapng blocks for Ethernet frames with nanosecond timestamps. Each function appends to
// `out`. libpcap cannot write this format, and rte_pcapng needs mbufs. Any thread; no state.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "sluice/link/capture_ring.hpp"

namespace sluice::cli::pcapng {

// The start of a file, with one interface for each device.
void append_header(std::string& out, std::span<const std::string> devices,
                   std::uint32_t snap_bytes);
void append_frame(std::string& out, const link::CaptureRecord& record, std::string_view bytes);
// Records how many frames the capture has lost, as a statistic of the first interface.
void append_losses(std::string& out, std::uint64_t time_ns, std::uint64_t frames);

}  // namespace sluice::cli::pcapng
