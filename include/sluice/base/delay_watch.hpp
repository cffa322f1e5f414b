// Decides whether something is persistently slow, such as an event loop, a disk or a database. It
// is slow if its delays of the last seven seconds add up to two seconds. The longest delay does not
// count towards that sum, because a single pause says nothing about what follows. Use it from one
// thread. Times are on the monotonic clock.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>

#include "sluice/base/clock.hpp"

namespace sluice {

class DelayWatch {
 public:
  // Delays below `least_ns` are normal, and are ignored.
  explicit DelayWatch(std::uint64_t least_ns = 100 * kNsPerMs) : least_ns_(least_ns) {}

  // Records a delay that has just ended. Delays must not overlap, which bounds their number.
  void add(std::uint64_t now_ns, std::uint64_t delay_ns) {
    if (delay_ns < least_ns_) return;
    while (!delays_.empty() && !delays_.front().is_recent(now_ns))
      delays_.pop_front();
    delays_.push_back({now_ns, delay_ns});
  }

  // Call this from a timer that runs every `period_ns`. Its lateness is the event loop's delay.
  void tick(std::uint64_t now_ns, std::uint64_t period_ns) {
    if (due_ns_ != 0 && now_ns > due_ns_) add(now_ns, now_ns - due_ns_);
    due_ns_ = now_ns + period_ns;
  }

  // Returns the mean of the recent delays without the longest, or 0 if the subject is not slow.
  std::uint64_t typical_ns(std::uint64_t now_ns) const {
    std::uint64_t count = 0;
    std::uint64_t sum_ns = 0;
    std::uint64_t longest_ns = 0;
    for (const Delay& delay : delays_) {
      if (!delay.is_recent(now_ns)) continue;
      ++count;
      sum_ns += delay.length_ns;
      longest_ns = std::max(longest_ns, delay.length_ns);
    }
    return count < 2 || sum_ns - longest_ns < kSlowNs ? 0 : (sum_ns - longest_ns) / (count - 1);
  }

 private:
  static constexpr std::uint64_t kWindowNs = 7 * kNsPerSecond;
  static constexpr std::uint64_t kSlowNs = 2 * kNsPerSecond;

  struct Delay {
    std::uint64_t ended_ns = 0;
    std::uint64_t length_ns = 0;

    bool is_recent(std::uint64_t now_ns) const { return now_ns < ended_ns + kWindowNs; }
  };

  std::uint64_t least_ns_;
  std::uint64_t due_ns_ = 0;
  std::deque<Delay> delays_;
};

}  // namespace sluice
