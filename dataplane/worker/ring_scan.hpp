// Chooses which of its rings from other workers a worker polls. The owner of a shared transmit
// queue has a ring from up to 63 workers, and polling all of them after every burst would make it
// the first worker to lose frames. A busy worker therefore polls only the rings that had frames
// last time, and one more in turn. Each ring is polled at least once in as many calls as there are
// rings. Only the worker's thread may call poll(), which never allocates.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <vector>

struct rte_ring;

namespace sluice::dataplane {

class RingScan {
 public:
  // Takes at most 64 rings, and ignores null pointers.
  explicit RingScan(const std::vector<rte_ring*>& rings) {
    std::ranges::remove_copy(rings, std::back_inserter(rings_), nullptr);
  }

  // `drain(ring)` returns the number of frames that it has taken. Returns the sum of these numbers.
  template <class Drain>
  unsigned poll(bool is_busy, const Drain& drain) noexcept {
    if (rings_.empty()) return 0;
    if (++turn_ == rings_.size()) turn_ = 0;
    std::uint64_t due =
        is_busy ? active_ | std::uint64_t{1} << turn_ : UINT64_MAX >> (64 - rings_.size());
    unsigned frames = 0;
    for (active_ = 0; due != 0; due &= due - 1) {
      const auto index = static_cast<std::size_t>(std::countr_zero(due));
      const unsigned taken = drain(rings_[index]);
      active_ |= std::uint64_t{taken != 0} << index;
      frames += taken;
    }
    return frames;
  }

  const std::vector<rte_ring*>& all() const noexcept { return rings_; }

 private:
  std::vector<rte_ring*> rings_;
  std::uint64_t active_ = 0;  // one bit per ring
  std::size_t turn_ = 0;
};

}  // namespace sluice::dataplane
