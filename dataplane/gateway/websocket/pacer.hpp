// Decides when a call may go to a client. One that has gone can never be taken back, because it may
// have begun. So calls go only to a client that has just shown that it begins them, and only so
// many that it has not begun as it has lately kept up with. A client that is at work shows that by
// its answers, and pays nothing. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "dataplane/gateway/common/clock.hpp"

namespace sluice::gateway {

// Calls are known by their numbers, which are even and rise.
class CallPacer {
 public:
  bool may_send(std::uint64_t now_ns) const noexcept {
    return !is_stalled_ && is_fresh(now_ns) && unbegun() < window_;
  }
  void sent(std::uint32_t call) noexcept {
    sent_ = call;
    has_sent_ = true;
  }
  // The client has begun this call, and so all before it. `has_more`: calls wait for the window.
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
  // Returns false if no ping has asked for it.
  bool take_pong(std::uint64_t now_ns, bool has_more) noexcept {
    if (std::exchange(pinged_ns_, kNever) == kNever) return false;
    begun(pinged_, now_ns, has_more && !is_stalled_);
    shown_ns_ = now_ns;
    is_stalled_ = false;
    return true;
  }

  // When the client counts as stalled, unless it shows progress.
  std::uint64_t stall_ns() const noexcept {
    return pinged_ns_ == kNever || is_stalled_ ? kNever
                                               : std::max(pinged_ns_, shown_ns_) + patience_ns_;
  }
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

  std::uint32_t sent_ = 0;
  std::uint32_t begun_ = 0;
  std::uint32_t pinged_ = 0;  // the last call before the open ping
  std::uint32_t window_ = 1;
  std::uint64_t shown_ns_ = 0;
  std::uint64_t pinged_ns_ = kNever;
  std::uint64_t patience_ns_ = kNsPerSecond;
  bool is_stalled_ = false;
  bool has_sent_ = true;  // since the last stall
};

}  // namespace sluice::gateway
