// The congestion window of a path, by CUBIC (RFC 9438). Linux uses the same algorithm for TCP, so
// both share a link evenly. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class CongestionWindow {
 public:
  static constexpr std::uint32_t kInitialBytes = 11'200;
  static constexpr std::uint32_t kMinBytes = 2800;
  static constexpr std::uint32_t kMaxBytes = 64 << 20;

  std::uint32_t bytes() const noexcept { return bytes_; }
  bool is_in_slow_start() const noexcept { return bytes_ < threshold_; }

  // Call this for bytes that are acknowledged while the window limits the sender.
  void grow(std::uint32_t acknowledged, std::uint64_t round_trip_ns) noexcept {
    if (is_in_slow_start()) {
      bytes_ = std::min(bytes_ + acknowledged, kMaxBytes);
      return;
    }
    // A whole window is acknowledged in each round trip, so idle time does not count.
    const double rounds = static_cast<double>(acknowledged) / bytes_;
    plateau_s_ -= rounds * static_cast<double>(round_trip_ns) / kNsPerSecond;
    const double cubic = before_loss_ - (kScale * plateau_s_ * plateau_s_ * plateau_s_);
    reno_ += rounds * kSegmentBytes * (reno_ < before_loss_ ? kRenoGain : 1);
    const double limit = std::min(bytes_ + (acknowledged / 2), kMaxBytes);
    bytes_ = static_cast<std::uint32_t>(std::clamp<double>(std::max(cubic, reno_), bytes_, limit));
  }
  // Call this once for the losses of a round trip, with the part of the window that was usable.
  // The window does not shrink below `supported_bytes`.
  void shrink(std::uint32_t usable_bytes, std::uint32_t supported_bytes = 0) noexcept {
    if (usable_bytes * kDecrease < supported_bytes) {
      threshold_ = supported_bytes;
      return restart_curve(std::min(bytes_, supported_bytes));
    }
    bytes_ = usable_bytes;
    // A window that has not regained its earlier size makes room for a new flow (section 4.7).
    before_loss_ = bytes_ < before_loss_ ? bytes_ * (1 + kDecrease) / 2 : bytes_;
    threshold_ = bytes_ = std::max(static_cast<std::uint32_t>(bytes_ * kDecrease), kMinBytes);
    reno_ = bytes_;
    plateau_s_ = std::cbrt((before_loss_ - bytes_) / kScale);
  }
  // Call this when nothing has arrived for several timeouts (RFC 9002, 7.6).
  void collapse() noexcept {
    if (threshold_ != kMaxBytes) restart_curve(threshold_);
    bytes_ = kMinBytes;
  }
  // Lets the window grow to this size by slow start. Before any loss, it starts at a quarter of it.
  void support(std::uint32_t bytes) noexcept {
    if (threshold_ == kMaxBytes) {
      bytes_ = std::max(bytes_, bytes / 4);
    } else {
      threshold_ = std::max(threshold_, bytes);
    }
  }
  // Call this when the losses had another cause than congestion.
  void restart() noexcept {
    threshold_ = kMaxBytes;
    bytes_ = std::max(bytes_, kInitialBytes);
  }
  // Returns to the state before a loss that has proved false.
  void restore(const CongestionWindow& earlier) noexcept {
    const std::uint32_t bytes = std::max(bytes_, earlier.bytes_);
    *this = earlier;
    bytes_ = bytes;
  }

 private:
  static constexpr double kSegmentBytes = 1500;
  static constexpr double kScale = 0.4 * kSegmentBytes;  // bytes per second cubed
  static constexpr double kDecrease = 0.7;
  static constexpr double kRenoGain = 3 * (1 - kDecrease) / (1 + kDecrease);

  // Forgets the earlier plateau, and continues from this window (section 4.8).
  void restart_curve(std::uint32_t bytes) noexcept {
    before_loss_ = reno_ = bytes_ = bytes;
    plateau_s_ = 0;
  }

  std::uint32_t bytes_ = kInitialBytes;
  std::uint32_t threshold_ = kMaxBytes;
  double before_loss_ = 0;  // the window at which the cubic function has its plateau
  double plateau_s_ = 0;    // the time until that plateau, which is negative beyond it
  double reno_ = 0;         // the window that Reno would have
};

}  // namespace sluice::agentlib
