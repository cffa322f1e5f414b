// The round-trip time to another router's control plane. A busy moment lengthens single
// measurements, so the estimate is the shortest of the latest four. A plain value; any thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "sluice/base/clock.hpp"

namespace sluice::replication {

class RoundTrip {
 public:
  void note(std::uint64_t measured_ns) noexcept {
    samples_ns_[count_++ % samples_ns_.size()] = std::min(measured_ns, kNsPerSecond);
  }
  // Returns 0 before the fourth measurement.
  std::uint64_t ns() const noexcept { return std::ranges::min(samples_ns_); }

 private:
  std::array<std::uint64_t, 4> samples_ns_{};
  std::uint64_t count_ = 0;
};

}  // namespace sluice::replication
