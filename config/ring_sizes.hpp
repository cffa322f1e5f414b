// Fixed sizes of the rings between threads and of buffer caches. The memory plan calculates with
// them before anything is allocated.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>

#include "config/config.hpp"

namespace sluice::config {

// All sizes are powers of two, as rte_ring requires. kToHostRing holds the frames for the kernel
// that can arrive at full rate during one turn of the manager; any more are dropped and counted.
inline constexpr std::uint32_t kToHostRing = 1024;
inline constexpr std::uint32_t kToHoldRing = 4096;
inline constexpr std::uint32_t kToControlRing = 1024;
inline constexpr std::uint32_t kReleaseRing = 4096;
inline constexpr std::uint32_t kTransmitRing = 1024;
inline constexpr std::uint32_t kTraceRing = 256;
inline constexpr std::uint32_t kDeniedRing = 256;
inline constexpr std::uint32_t kLoadsRing = 4096;
inline constexpr std::uint32_t kWorkerRing = 2048;  // for dispatch and transmission between workers

// For the short heartbeats of at least 30 ms at the limit, in case the manager has no core for a
// while.
inline std::uint32_t beats_ring(const Config& config) noexcept {
  const std::size_t workers = std::max<std::size_t>(config.dataplane.workers.size(), 1);
  const std::size_t wanted = config.limits.heartbeats_per_second / 32 / workers;
  return static_cast<std::uint32_t>(std::bit_ceil(std::clamp<std::size_t>(wanted, 1024, 131'072)));
}

inline constexpr std::uint32_t kMempoolCache = 256;  // buffers that each lcore keeps

}  // namespace sluice::config
