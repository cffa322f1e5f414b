// A token bucket that limits a capture to one eighth of a worker's time, so that an expensive
// filter or a high frame rate cannot starve forwarding. One worker.
#pragma once

#include <algorithm>
#include <cstdint>

namespace sluice::dataplane {

class CaptureBudget {
 public:
  bool allows(std::uint64_t now_ns) noexcept {
    // If the clock was set back, the difference wraps around and the debt is forgotten.
    debt_ns_ -= std::min(debt_ns_, now_ns - last_ns_);
    last_ns_ = now_ns;
    return debt_ns_ < kBurstNs * kShare;
  }
  // Charges the time since the last call of allows().
  void charge(std::uint64_t now_ns) noexcept {
    debt_ns_ += std::min(now_ns - last_ns_, kMaxChargeNs) * kShare;
  }

 private:
  static constexpr std::uint64_t kShare = 8;
  static constexpr std::uint64_t kBurstNs = 1'000'000;
  // A burst that seems to take longer was preempted, which is not the capture's cost.
  static constexpr std::uint64_t kMaxChargeNs = 250'000;

  std::uint64_t last_ns_ = 0;
  std::uint64_t debt_ns_ = 0;  // the time that must pass until the bucket is full again
};

}  // namespace sluice::dataplane
