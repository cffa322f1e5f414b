// The state of the path to another agent: round-trip time, loss and congestion by RFC 9002
// (sections 5 to 7: NewReno), and how much the other agent accepts at a time. One thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class Path {
 public:
  static constexpr std::uint32_t kPiece = 1400;        // about; the unit of all windows
  static constexpr std::uint32_t kFirst = 8 * kPiece;  // until the other agent is heard
  static constexpr std::uint32_t kLeast = 2 * kPiece;
  static constexpr std::uint32_t kMost = 64 << 20;

  std::uint32_t window() const noexcept { return std::min(window_, std::max(credit_, kPiece)); }
  void set_credit(std::uint16_t kib) noexcept { credit_ = std::uint32_t{kib} << 10; }

  void acknowledged(std::uint32_t bytes, bool was_full) noexcept {
    tries_ = 0;
    alone_ -= std::min(alone_, bytes);
    if (!was_full) return;
    const std::uint64_t more =
        window_ < threshold_ ? bytes : std::uint64_t{kPiece} * bytes / window_;
    window_ = static_cast<std::uint32_t>(std::min<std::uint64_t>(window_ + more, kMost));
  }
  void lost() noexcept {
    threshold_ = std::max(window_ / 2, kLeast);
    window_ = threshold_;
  }
  // Call remember() before a loss, and restore() if it proves false.
  void remember() noexcept {
    window_before_ = window_;
    threshold_before_ = threshold_;
  }
  void restore() noexcept {
    window_ = std::max(window_, window_before_);
    threshold_ = std::max(threshold_, threshold_before_);
  }
  // A packet that counted as lost was acknowledged after this time. From then on, only time tells
  // a loss (RFC 8985, 6.2).
  void reordered(std::uint64_t after_ns) noexcept {
    const std::uint64_t late_ns = after_ns - std::min(after_ns, round_trip_ns());
    reorder_ns_ = std::min(std::max({reorder_ns_, late_ns * 5 / 4, kNsPerMs}),
                           std::max(round_trip_ns(), kMostReorderNs));
  }
  // A loss was real, and the wait for reordered packets has delayed its repair.
  void really_lost() noexcept {
    reorder_ns_ = reorder_ns_ < kNsPerMs / 4 ? 0 : reorder_ns_ - reorder_ns_ / 16;
  }
  bool reorders() const noexcept { return reorder_ns_ != 0; }
  // Nothing has arrived for several timeouts (RFC 9002, 7.6).
  void collapsed() noexcept { window_ = kLeast; }
  // The losses had another cause than congestion.
  void start_again() noexcept {
    threshold_ = kMost;
    window_ = std::max(window_, kFirst);
  }
  // The round trip to assume until one is measured (RFC 9002, 6.2.2).
  void guess(std::uint64_t round_trip_ns) noexcept {
    latest_us_ = static_cast<std::uint32_t>(
        std::clamp<std::uint64_t>(round_trip_ns / 1000, kLeastGuessUs, kMostGuessUs));
  }
  bool is_measured() const noexcept { return smooth_us_ != 0; }
  std::uint64_t round_trip_ns() const noexcept { return std::uint64_t{smooth_us_} * 1000; }
  void measured(std::uint64_t round_trip_ns) noexcept {
    const auto us =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(round_trip_ns / 1000, 1u << 28));
    latest_us_ = us;
    if (smooth_us_ == 0) {
      smooth_us_ = std::max(us, 1u);
      vary_us_ = us / 2;
      return;
    }
    const std::uint32_t apart = us > smooth_us_ ? us - smooth_us_ : smooth_us_ - us;
    vary_us_ = (3 * vary_us_ + apart) / 4;
    smooth_us_ = std::max((7 * smooth_us_ + us) / 8, 1u);
  }

  // How long a packet may be missing after a later one has arrived (RFC 9002, 6.1.2).
  std::uint64_t loss_delay_ns() const noexcept {
    const std::uint64_t ns = std::uint64_t{std::max(smooth_us_, latest_us_)} * 1000 * 9 / 8;
    return std::min(std::max(ns, kNsPerMs) + reorder_ns_, kLongestNs);
  }
  // How long to wait for an acknowledgement before a probe is sent (RFC 9002, 6.2.1). The other
  // agent may delay acknowledgements of requests and replies by kAckDelayNs.
  std::uint64_t first_timeout_ns() const noexcept {
    const std::uint64_t us =
        smooth_us_ == 0 ? 3 * latest_us_ : smooth_us_ + std::max(4 * vary_us_, 1000u);
    return us * 1000 + 2 * kAckDelayNs + reorder_ns_;
  }
  // The time doubles with each probe, but unlike in QUIC only up to a limit: calls give up after a
  // few seconds, and must notice before then that an outage has ended.
  std::uint64_t timeout_ns() const noexcept {
    const std::uint64_t ns = first_timeout_ns();
    return std::min({ns << std::min(tries_, 16u), std::max(kMostTimeoutNs, 2 * ns), kLongestNs});
  }
  void timed_out() noexcept {
    ++tries_;
    if (tries_ != 2) return;
    alone_ = next_alone_;
    next_alone_ = std::min(2 * next_alone_, kMost);
  }
  // Whether datagrams of the same size may be joined for the kernel. Some virtual interfaces lose
  // joined datagrams, so after two timeouts they are sent one by one until enough bytes have
  // arrived.
  bool may_join() const noexcept { return alone_ == 0; }
  std::uint32_t tries() const noexcept {
    return tries_;
  }  // timeouts since the last acknowledgement
  void forgive() noexcept { tries_ = 0; }

  static constexpr std::uint64_t kAckDelayNs = kNsPerMs;

 private:
  static constexpr std::uint32_t kLeastGuessUs = 10'000;
  static constexpr std::uint32_t kMostGuessUs = 333'000;
  static constexpr std::uint64_t kMostTimeoutNs = 500 * kNsPerMs;
  // A stall of either side makes a round trip seem seconds long, and the next loss must not wait
  // so.
  static constexpr std::uint64_t kLongestNs = 2 * kNsPerSecond;
  static constexpr std::uint64_t kMostReorderNs = 25 * kNsPerMs;  // on a short path

  std::uint64_t reorder_ns_ = 0;  // by which packets may be late
  std::uint32_t window_before_ = 0;
  std::uint32_t threshold_before_ = 0;
  std::uint32_t window_ = kFirst;
  std::uint32_t threshold_ = kMost;
  std::uint32_t credit_ = kFirst;
  std::uint32_t smooth_us_ = 0;  // 0: not measured yet
  std::uint32_t latest_us_ = kLeastGuessUs;
  std::uint32_t vary_us_ = 0;
  std::uint32_t tries_ = 0;
  std::uint32_t alone_ = 0;  // bytes to be sent in single datagrams
  std::uint32_t next_alone_ = 1 << 20;
};

}  // namespace sluice::agentlib
