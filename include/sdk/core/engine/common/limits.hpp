// The time and size limits that more than one part of the engine applies. Both ends of a call rely
// on them, so they are part of the protocol. Constants; any thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {
namespace limits {

// A message fails if routers report its receiver as missing for this long.
inline constexpr std::uint64_t kMissingNs = 2 * kNsPerSecond;
// A peer with open calls is probed after this much silence.
inline constexpr std::uint64_t kProbeAfterNs = 2 * kNsPerSecond;
// The probes are this far apart shortly before the peer counts as lost, so that loss alone does not
// end its calls.
inline constexpr std::uint64_t kLastProbesGapNs = 250 * kNsPerMs;
// The default and the maximum silence after which a peer counts as lost.
inline constexpr std::uint64_t kSilenceNs = 5 * kNsPerSecond;
inline constexpr std::uint64_t kMaxSilenceNs = 3600 * kNsPerSecond;
// Callers with a deadline continue after a router outage, so servers wait this long for them.
inline constexpr std::uint64_t kOutageNs = 15 * kNsPerSecond;
// A rate limit, an outage or congestion extends a timeout by at most this much, so that every call
// ends.
inline constexpr std::uint64_t kMaxExtensionNs = 60 * kNsPerSecond;
// The time that a cancellation is given to arrive.
inline constexpr std::uint64_t kCancelNs = 100 * kNsPerMs;
// An idle peer is forgotten after this time, when its datagrams are too old to be replayed.
inline constexpr std::uint64_t kForgetNs = 240 * kNsPerSecond;
// The unacknowledged chunks of one stream are limited in number and in total size. A long path
// adds its capacity to both limits, up to kMaxScaledChunks.
inline constexpr std::uint32_t kMaxChunksInFlight = 64;
inline constexpr std::uint64_t kMaxChunkBytesInFlight = 4 << 20;
inline constexpr std::uint32_t kMaxScaledChunks = 4096;

// Returns the pause before the next try at an agent that was busy `times` times before.
constexpr std::uint64_t busy_wait_ns(std::uint32_t times) noexcept {
  return (10 * kNsPerMs) << std::min(times, 6U);
}

}  // namespace limits

}  // namespace sluice::agentlib
