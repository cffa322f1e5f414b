// Spreads a window over the round trip with a token bucket (RFC 9002, 7.7), so that no burst
// overflows the receiver's socket. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sdk/core/engine/common/timers.hpp"

namespace sluice::agentlib {

class Pacer {
 public:
  struct Rate {
    std::uint64_t bytes = 0;  // in each period
    std::uint64_t period_ns = 0;
    std::uint32_t burst_bytes = 0;
  };

  // Returns whether a packet may be sent now. If not, next_ns() says when.
  bool admits(const Rate& rate, std::uint64_t now_ns) noexcept {
    if (due_ns_ != kNever && now_ns < due_ns_) return false;
    due_ns_ = kNever;
    if (now_ns > drained_ns_) {
      const std::uint64_t elapsed_ns = std::min(now_ns - drained_ns_, rate.period_ns);
      burst_ -= std::min(burst_, elapsed_ns * rate.bytes / rate.period_ns);
      drained_ns_ = now_ns;
    }
    if (burst_ < rate.burst_bytes) return true;
    // The pause makes room for several packets, which then share a system call.
    burst_ = rate.burst_bytes;
    due_ns_ = now_ns + 1 + (rate.burst_bytes / 4 * rate.period_ns / rate.bytes);
    return false;
  }
  void pause_until(std::uint64_t due_ns) noexcept { due_ns_ = due_ns; }
  void note_sent(std::uint32_t bytes) noexcept { burst_ += bytes; }
  // Returns when the pause ends, or kNever if there is none.
  std::uint64_t next_ns() const noexcept { return due_ns_; }
  void advance(std::uint64_t now_ns) noexcept {
    if (now_ns >= due_ns_) due_ns_ = kNever;
  }

 private:
  std::uint64_t burst_ = 0;  // the bytes that were sent ahead of the rate, as of `drained_ns_`
  std::uint64_t drained_ns_ = 0;
  std::uint64_t due_ns_ = kNever;
};

}  // namespace sluice::agentlib
