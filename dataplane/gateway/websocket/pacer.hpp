// Decides when a call may be sent to a WebSocket client. A sent call can never move to another
// replica, because it may have begun. Calls therefore go only to a client that has recently shown
// progress, and a window limits those that it has not begun. Replies show progress, so a busy
// client needs no extra frames; otherwise, the gateway sends a ping. Use it from one thread only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "dataplane/gateway/common/clock.hpp"

namespace sluice::gateway {

// Calls are identified by their ids, which are even and increasing.
class CallPacer {
 public:
  bool may_send(std::uint64_t now_ns) const noexcept {
    return !is_stalled_ && is_fresh(now_ns) && unbegun() < window_;
  }
  void sent(std::uint32_t call) noexcept {
    sent_ = call;
    has_sent_ = true;
  }
  // Records that the client has begun this call, and therefore all earlier ones. With `has_more`,
  // calls are waiting, so the window grows.
  void begun(std::uint32_t call, std::uint64_t now_ns, bool has_more) noexcept {
    constexpr std::uint32_t kMostWindow = 1 << 20;
    if (call <= begun_) return;
    if (has_more) window_ = std::min(window_ + (call - begun_) / 2, kMostWindow);
    begun_ = call;
    shown_ns_ = now_ns;
  }

  // Call this while calls wait. Returns whether a ping must be sent.
  bool begin_ping(std::uint64_t now_ns) noexcept {
    if (pinged_ns_ != kNever) return false;
    if (!is_fresh(now_ns)) window_ = std::max(unbegun(), 1U);
    pinged_ns_ = now_ns;
    pinged_ = sent_;
    return true;
  }
  // A pong shows that all calls before the ping have begun. Returns false if no ping is open.
  bool take_pong(std::uint64_t now_ns, bool has_more) noexcept {
    if (std::exchange(pinged_ns_, kNever) == kNever) return false;
    begun(pinged_, now_ns, has_more && !is_stalled_);
    shown_ns_ = now_ns;
    is_stalled_ = false;
    return true;
  }

  // Returns when the client will count as stalled, unless it shows progress.
  std::uint64_t stall_ns() const noexcept {
    return pinged_ns_ == kNever || is_stalled_ ? kNever
                                               : std::max(pinged_ns_, shown_ns_) + patience_ns_;
  }
  // Stops all calls until the next pong.
  void stall() noexcept {
    constexpr std::uint64_t kMostNs = 16 * kNsPerSecond;
    if (std::exchange(is_stalled_, true)) return;
    // A client whose round trip is longer would never get a request.
    patience_ns_ =
        std::exchange(has_sent_, false) ? kNsPerSecond : std::min(2 * patience_ns_, kMostNs);
    window_ = 1;
  }

 private:
  static constexpr std::uint64_t kFreshNs = 100 * kNsPerMs;

  bool is_fresh(std::uint64_t now_ns) const noexcept { return now_ns < shown_ns_ + kFreshNs; }
  std::uint32_t unbegun() const noexcept { return (sent_ - begun_) / 2; }

  // These are the ids of the latest call that was sent, and of the latest that has begun.
  std::uint32_t sent_ = 0;
  std::uint32_t begun_ = 0;
  std::uint32_t pinged_ = 0;  // This was the last call before the open ping.
  std::uint32_t window_ = 1;
  std::uint64_t shown_ns_ = 0;                // The client last showed progress at this time.
  std::uint64_t pinged_ns_ = kNever;          // The open ping was sent at this time.
  std::uint64_t patience_ns_ = kNsPerSecond;  // The client has this long to answer a ping.
  bool is_stalled_ = false;
  bool has_sent_ = true;  // A call has been sent since the last stall.
};

}  // namespace sluice::gateway
