// How long a peer has been behind. A peer has caught up when it has confirmed, within a second, a
// ping behind which no change was waiting. Delays that follow each other closely count as one, so a
// peer that catches up only for moments is still reported. A plain value; any thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sluice/base/clock.hpp"

namespace sluice::replication {

class Lag {
 public:
  static constexpr std::uint64_t kLateNs = kNsPerSecond;

  // Call this for each ping that is sent.
  void expect(std::uint64_t sent_ns) noexcept {
    if (since_ns_ == 0) since_ns_ = sent_ns;
  }
  void catch_up(std::uint64_t now_ns) noexcept {
    if (waited_ns(now_ns) >= kLateNs) {
      is_recurring_ = continues_delay();
      if (!is_recurring_) began_ns_ = since_ns_;
      ended_ns_ = now_ns;
    }
    since_ns_ = 0;
  }
  // Call this when this router itself has not run between these times.
  void excuse(std::uint64_t from_ns, std::uint64_t now_ns) noexcept {
    if (is_waiting()) since_ns_ += now_ns - std::min(now_ns, std::max(from_ns, since_ns_));
  }

  bool is_waiting() const noexcept { return since_ns_ != 0; }
  std::uint64_t waited_ns(std::uint64_t now_ns) const noexcept {
    return is_waiting() ? now_ns - std::min(now_ns, since_ns_) : 0;
  }
  // Returns 0 for a peer that keeps up.
  std::uint64_t ns(std::uint64_t now_ns) const noexcept {
    if (waited_ns(now_ns) >= kLateNs) return now_ns - (continues_delay() ? began_ns_ : since_ns_);
    return is_recurring_ && now_ns < ended_ns_ + kGapNs + kLateNs ? now_ns - began_ns_ : 0;
  }

 private:
  static constexpr std::uint64_t kGapNs = 2 * kNsPerSecond;

  bool continues_delay() const noexcept { return ended_ns_ != 0 && since_ns_ < ended_ns_ + kGapNs; }

  std::uint64_t since_ns_ = 0;  // of the first ping after the peer last caught up
  std::uint64_t began_ns_ = 0;  // of the latest series of delays
  std::uint64_t ended_ns_ = 0;
  bool is_recurring_ = false;  // That series has more than one delay.
};

}  // namespace sluice::replication
