// Counts the members that were added in the current or the previous interval, without visiting
// them when they expire. Has no clock; one thread.
#pragma once

#include <cstdint>

namespace sluice::agentlib {

class RecentCount {
 public:
  // Each member stores the interval in which it was last added, or 0.
  using Stamp = std::uint32_t;

  void add(Stamp& member) noexcept {
    if (member == interval_) return;
    remove(member);
    member = interval_;
    ++current_;
  }
  void remove(Stamp& member) noexcept {
    if (member == interval_) --current_;
    if (member == interval_ - 1) --previous_;
    member = 0;
  }
  void begin_interval() noexcept {
    ++interval_;
    previous_ = current_;
    current_ = 0;
  }
  bool contains(Stamp member) const noexcept { return member >= interval_ - 1; }
  std::uint32_t size() const noexcept { return current_ + previous_; }

 private:
  Stamp interval_ = 2;
  std::uint32_t current_ = 0;
  std::uint32_t previous_ = 0;
};

}  // namespace sluice::agentlib
