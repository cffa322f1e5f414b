// Random numbers for choices on the message path, of which only the high bits are good. Not for
// secrets. One thread.
#pragma once

#include <cstdint>

namespace sluice {

class QuickRandom {
 public:
  explicit QuickRandom(std::uint64_t seed) noexcept : state_(seed * kMultiplier) {}
  std::uint64_t next() noexcept { return state_ = state_ * kMultiplier + 1442695040888963407; }

 private:
  static constexpr std::uint64_t kMultiplier = 6364136223846793005;  // Knuth, MMIX
  std::uint64_t state_;
};

}  // namespace sluice
