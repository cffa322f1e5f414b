// Estimates how much data a path holds in transit: what the receiver acknowledges within one round
// trip without queues. The fixed windows limit what may wait at the receiver, and this amount is
// added to them. It shrinks when the receiver reads more slowly. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class PathCapacity {
 public:
  // On a shorter path, the time goes into processing, and the fixed windows cover it.
  static constexpr std::uint64_t kLongPathNs = kNsPerMs / 2;

  bool is_long() const noexcept { return base_ns_ >= kLongPathNs; }
  // Returns the round trip without queues, or 0 if it is not measured.
  std::uint64_t base_ns() const noexcept { return base_ns_; }
  // Both estimates are 0 on a short path. They exceed the measurement, so that the rate grows
  // quickly, unless the receiver's socket has recently overflowed.
  std::uint32_t bytes() const noexcept {
    return peak_.bytes + (is_cautious() ? 0 : peak_.bytes / 2);
  }
  std::uint32_t packets() const noexcept {
    return is_cautious() ? peak_.packets : 2 * peak_.packets;
  }

  // Call this when a packet is sent while no other is in flight.
  void note_idle() noexcept {
    was_idle_ = true;
    must_drain_ = false;
  }
  // Returns whether the sender must let the path become idle, to find out if it has become longer.
  bool must_drain() const noexcept { return must_drain_; }
  // Lets the path drain, and then forgets the earlier round trips. This works once in a period.
  void measure_base_again(std::uint64_t now_ns) noexcept {
    if (now_ns < next_measurement_ns_) return;
    next_measurement_ns_ = now_ns + kPeriodNs;
    period_end_ns_ = now_ns;
    period_base_ns_ = UINT64_MAX;
    must_drain_ = true;
  }
  // Keeps the shortest round trip of the last two periods, because a path can become longer. A
  // period ends only on an idle path, or the sender would take its own queue for distance.
  void note_round_trip(std::uint64_t round_trip_ns, std::uint64_t now_ns) noexcept {
    if (std::exchange(was_idle_, false) && now_ns >= period_end_ns_) {
      period_end_ns_ = now_ns + kPeriodNs;
      base_ns_ = period_base_ns_;
      period_base_ns_ = round_trip_ns;
    }
    period_base_ns_ = std::min(period_base_ns_, round_trip_ns);
    base_ns_ = std::min(base_ns_, round_trip_ns);
    must_drain_ |= now_ns >= period_end_ns_ && round_trip_ns > (2 * base_ns_) + (2 * kNsPerMs);
  }
  // Unless the window `was_full`, a small amount says nothing about the receiver.
  void note_acknowledged(std::uint32_t bytes, std::uint32_t packets, bool was_full,
                         std::uint64_t now_ns) noexcept {
    if (!is_long()) return reset();
    if (now_ns >= round_start_ns_ + base_ns_) {
      round_start_ns_ = now_ns;
      round_ = {};
      if (was_full) peak_ = {peak_.bytes - (peak_.bytes / 8), peak_.packets - (peak_.packets / 8)};
    }
    round_ = {round_.bytes + bytes, round_.packets + packets};
    peak_ = {std::max(peak_.bytes, round_.bytes), std::max(peak_.packets, round_.packets)};
  }
  void note_overflow(std::uint64_t now_ns) noexcept {
    cautious_until_ns_ = now_ns + (kCautiousRounds * base_ns_);
  }
  // Call this when the receiver has no room.
  void reset() noexcept { peak_ = round_ = {}; }

 private:
  static constexpr std::uint64_t kPeriodNs = 5 * kNsPerSecond;
  static constexpr std::uint64_t kCautiousRounds = 16;

  struct Amount {
    std::uint32_t bytes = 0;
    std::uint32_t packets = 0;
  };

  bool is_cautious() const noexcept { return round_start_ns_ < cautious_until_ns_; }

  std::uint64_t base_ns_ = 0;  // the round trip without queues, or 0 if it is not measured
  std::uint64_t period_base_ns_ = UINT64_MAX;
  std::uint64_t period_end_ns_ = 0;
  std::uint64_t next_measurement_ns_ = 0;  // for measure_base_again()
  std::uint64_t round_start_ns_ = 0;
  std::uint64_t cautious_until_ns_ = 0;
  bool was_idle_ = false;
  bool must_drain_ = false;
  Amount round_;  // what was acknowledged in the current round trip
  Amount peak_;   // the largest amount of recent round trips
};

}  // namespace sluice::agentlib
