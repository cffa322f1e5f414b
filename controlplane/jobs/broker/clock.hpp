// The job clock measures delays, lifetimes and retention. It starts as the system clock, but then
// advances with the monotonic clock. Its distance from the system clock is stored, so a jump of the
// system clock has no effect after a restart either. Use it from one thread only.
#pragma once

#include <algorithm>
#include <cstdint>
#include "controlplane/jobs/store/records.hpp"

namespace sluice::jobs {

inline constexpr std::int64_t kNeverMs = INT64_MAX;

class JobClock {
 public:
  // Supplies the current readings of the monotonic clock and the system clock.
  void set(std::int64_t steady_ms, std::int64_t unix_ms) noexcept {
    steady_ms_ = steady_ms;
    unix_ms_ = unix_ms;
  }
  // Continues from the stored clock. The downtime counts, but the clock never goes backwards.
  void resume(const StoredClock& stored) noexcept {
    offset_ms_ = std::max(stored.now_ms, unix_ms_ + stored.skew_ms) - steady_ms_;
  }
  StoredClock stored() const noexcept { return {now_ms(), now_ms() - unix_ms_}; }

  std::int64_t steady_ms() const noexcept { return steady_ms_; }
  std::int64_t now_ms() const noexcept { return steady_ms_ + offset_ms_; }
  std::int64_t from_unix_s(std::uint32_t seconds) const noexcept {
    return seconds * std::int64_t{1000} + stored().skew_ms;
  }
  std::uint64_t to_unix_ms(std::int64_t ms) const noexcept {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(ms - stored().skew_ms, 0));
  }

 private:
  std::int64_t steady_ms_ = 0;
  std::int64_t unix_ms_ = 0;
  std::int64_t offset_ms_ = 0;  // This is the job clock minus the monotonic clock.
};

}  // namespace sluice::jobs
