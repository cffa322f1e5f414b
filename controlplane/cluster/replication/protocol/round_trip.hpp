// The round-trip time to another router's control plane. A busy moment lengthens single
// measurements, so the estimate is the shorter of the latest two. A plain value; any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "sluice/base/clock.hpp"

namespace sluice::replication {

class RoundTrip {
 public:
  void note(std::uint64_t measured_ns) noexcept {
    estimate_ns_ = std::min({measured_ns, std::exchange(latest_ns_, measured_ns), kNsPerSecond});
  }
  // Returns 0 before the second measurement.
  std::uint64_t ns() const noexcept { return estimate_ns_; }

 private:
  std::uint64_t latest_ns_ = 0;
  std::uint64_t estimate_ns_ = 0;
};

}  // namespace sluice::replication
