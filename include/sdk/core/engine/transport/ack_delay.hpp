// Both sides of the agreement that bulk data is acknowledged less often, so that acknowledgements
// do not fill a narrow return path. The sender allows a delay, and the receiver decides which
// packets may wait that long. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

// The sender allows an eighth of the round trip. Acknowledgements that queue lengthen the round
// trip, and so become rarer.
class AllowedAckDelay {
 public:
  static constexpr std::uint64_t kMaxNs = 25 * kNsPerMs;

  // Returns whether the delay must be stated again. A statement can be lost, so it is repeated.
  bool is_outdated(std::uint64_t round_trip_ns, std::uint32_t next_packet) const noexcept {
    constexpr std::uint32_t kMinPackets = 32;
    constexpr std::uint32_t kRepeatPackets = 256;
    const std::uint32_t packets = next_packet - stated_at_;
    if (packets < kMinPackets) return false;
    const std::uint32_t us = delay_us(round_trip_ns);
    return 2 * us > 3 * stated_us_ || 3 * us < 2 * stated_us_ ||
           (packets >= kRepeatPackets && max_ns() != 0);
  }
  // Returns the delay to be stated now.
  std::uint32_t state_us(std::uint64_t round_trip_ns, std::uint32_t next_packet) noexcept {
    earlier_us_ = stated_us_;
    stated_at_ = next_packet;
    return stated_us_ = delay_us(round_trip_ns);
  }
  // Returns the longest delay that the receiver may be applying.
  std::uint64_t max_ns() const noexcept {
    return std::uint64_t{std::max(stated_us_, earlier_us_)} * 1000;
  }

 private:
  static std::uint32_t delay_us(std::uint64_t round_trip_ns) noexcept {
    if (round_trip_ns < 4 * kNsPerMs) return 0;
    return static_cast<std::uint32_t>(std::min(round_trip_ns / 8, kMaxNs) / 1000);
  }

  std::uint32_t stated_us_ = 0;
  std::uint32_t earlier_us_ = 0;
  std::uint32_t stated_at_ = 0;  // the next packet at that time
};

// Recognises a steady flow of packets at the receiver. Short calls, the beginning of a flow and the
// packets after a loss are not steady, and are acknowledged at once.
class SteadyFlow {
 public:
  // Counts a packet, and returns whether it belongs to such a flow.
  bool add(bool is_in_order, std::uint64_t delay_ns, std::uint64_t now_ns) noexcept {
    constexpr std::uint32_t kQuickPackets = 16;
    const bool continues = is_in_order && now_ns < last_ns_ + (2 * delay_ns);
    packets_ = continues ? std::min(packets_ + 1, kQuickPackets) : 0;
    last_ns_ = now_ns;
    return packets_ == kQuickPackets;
  }

 private:
  std::uint64_t last_ns_ = 0;
  std::uint32_t packets_ = 0;
};

}  // namespace sluice::agentlib
