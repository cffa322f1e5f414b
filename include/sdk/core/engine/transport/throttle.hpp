// Slows the calls of an agent down while routers drop them because of a rate. Sending them again at
// once would use up the rate, which the answers need, too. Keeps a gap between datagrams: it
// doubles with each round trip that has a drop, and shrinks slowly otherwise. One thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class Throttle {
 public:
  bool is_on() const noexcept { return gap_ns_ != 0; }

  // Call this when a router reports that it has dropped a datagram that was sent at `sent_ns`.
  // Starts or doubles the gap, unless that datagram was sent before the previous doubling.
  void dropped(std::uint64_t sent_ns, std::uint64_t now_ns) noexcept {
    dropped_ns_ = now_ns;
    if (is_on() && sent_ns < slowed_ns_) return;
    gap_ns_ = std::clamp(2 * gap_ns_, kLeastNs, kMaxNs);
    slowed_ns_ = eased_ns_ = now_ns;
  }
  // Call this for each datagram that is sent while is_on(). Advances `next_ns`, the earliest time
  // for the next datagram, by the gap. It also shrinks the gap every 10 ms, and turns the throttle
  // off when the gap is tiny or the drops have stopped.
  void sent(std::uint64_t& next_ns, std::uint64_t now_ns) noexcept {
    constexpr std::uint64_t kEaseNs = 10 * kNsPerMs;
    if (now_ns >= eased_ns_ + kEaseNs) {
      eased_ns_ = now_ns;
      gap_ns_ -= gap_ns_ / 32;
    }
    if (gap_ns_ < kLeastNs / 2 || now_ns > dropped_ns_ + kNsPerSecond + 32 * gap_ns_) gap_ns_ = 0;
    // Timers are late, so short gaps are kept only on average.
    next_ns = std::max(next_ns, now_ns - std::min({now_ns, kNsPerMs, 16 * gap_ns_})) + gap_ns_;
  }

 private:
  static constexpr std::uint64_t kLeastNs = 4000;  // The first and the largest gap.
  static constexpr std::uint64_t kMaxNs = 250 * kNsPerMs;

  std::uint64_t gap_ns_ = 0;      // the time between datagrams, or 0 while the throttle is off
  std::uint64_t dropped_ns_ = 0;  // when the latest drop was reported
  std::uint64_t slowed_ns_ = 0;   // when the gap last doubled
  std::uint64_t eased_ns_ = 0;    // when the gap last shrank or doubled
};

}  // namespace sluice::agentlib
