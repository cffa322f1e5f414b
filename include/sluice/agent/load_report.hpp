// Decides when to report to the router how busy the agent is: when the value has changed by a
// quarter, but at most ten times a second, and with each renewal of the lease. Does no I/O and has
// no clock. One thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <optional>

#include "sluice/base/clock.hpp"

namespace sluice::agent {

class LoadReport {
 public:
  void set(std::uint8_t busy) noexcept { busy_ = busy; }
  // Returns the value to send to the router now, if any, and assumes that it is sent.
  std::optional<std::uint8_t> next(bool is_renewal, std::uint64_t now_ns) noexcept {
    if (!busy_ || (!is_renewal && now_ns < next_ns_)) return std::nullopt;
    const int change = told_ ? std::abs(*busy_ - *told_) : 256;
    if (!is_renewal && 4 * change < std::max(int{told_.value_or(0)}, 4)) return std::nullopt;
    next_ns_ = now_ns + kNsPerSecond / 10;
    told_ = busy_;
    return busy_;
  }

 private:
  std::optional<std::uint8_t> busy_;
  std::optional<std::uint8_t> told_;
  std::uint64_t next_ns_ = 0;
};

}  // namespace sluice::agent
