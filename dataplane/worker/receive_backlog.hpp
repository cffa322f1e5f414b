// The frames that a worker has taken from one receive queue ahead of the pipeline, in their order.
// A burst that fits into the queue's ring passes whole: no frame is refused until the backlog holds
// twice as many, because more arrive while the ring is read. While frames are being refused, the
// backlog shrinks, because a standing queue only adds delay.
// Worker only; never allocates after creation.
#pragma once

#include <rte_mbuf.h>

#include <algorithm>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "dataplane/pipeline/batch.hpp"
#include "dataplane/pipeline/triage.hpp"
#include "sluice/base/cacheline.hpp"

namespace sluice::dataplane {

class alignas(kCacheLineBytes) ReceiveBacklog {
 public:
  explicit ReceiveBacklog(std::uint32_t ring_frames)
      : ring_frames_(ring_frames),
        capacity_(most_places()),
        frames_(2 * (capacity_ + kMaxBurst) + 2 * kMargin) {}

  std::uint32_t ring_frames() const noexcept { return ring_frames_; }
  std::uint32_t most_places() const noexcept { return 2 * ring_frames_ + kSharedPlaces; }
  std::uint32_t size() const noexcept { return end_ - first_; }
  bool empty() const noexcept { return end_ == first_; }
  QueueRoom room() noexcept { return {share_, capacity_ - size(), capacity_}; }

  // Returns space for a burst behind the last frame. Invalidates the result of pop().
  rte_mbuf** tail() noexcept {
    if (empty() || end_ + kMaxBurst + kMargin > frames_.size()) {
      std::copy(frames_.begin() + first_, frames_.begin() + end_, frames_.begin() + kMargin);
      end_ -= std::exchange(first_, kMargin) - kMargin;
    }
    return &frames_[end_];
  }
  // Appends the first `kept` frames at tail().
  void push(unsigned kept, unsigned refused) noexcept {
    end_ += kept;
    refused_ += refused;
  }

  std::span<rte_mbuf*> pop(unsigned most) noexcept {
    const std::uint32_t n = std::min(most, size());
    const std::span taken(&frames_[first_], n);
    first_ += n;
    // Only a fraction of the places that became free is withdrawn, so that the queue keeps moving.
    const std::uint32_t withdrawn = (std::min(std::exchange(refused_, 0), n) + 3) / 4;
    shrink_to(capacity_ - withdrawn);
    if (empty()) capacity_ = most_places();
    return taken;
  }

  // Makes the shares of the tenants count from now on, until the backlog is empty.
  void start_refusing() noexcept { shrink_to(size() + kSharedPlaces / 2); }

 private:
  // The last places, in which the shares of the tenants count.
  static constexpr std::uint32_t kSharedPlaces = 512;
  static_assert(!ClassShare::is_tight(kSharedPlaces, UINT32_MAX));
  static constexpr std::uint32_t kLeastPlaces = 2 * kSharedPlaces;
  // Unused entries at both ends, whose cache lines another worker's memory may share.
  static constexpr std::uint32_t kMargin = kCacheLineBytes / sizeof(void*);

  void shrink_to(std::uint32_t places) noexcept {
    capacity_ = std::min(capacity_, std::max(places, kLeastPlaces));
  }

  std::uint32_t ring_frames_;
  std::uint32_t capacity_;
  std::uint32_t first_ = kMargin;
  std::uint32_t end_ = kMargin;
  std::uint32_t refused_ = 0;  // since the last pop()
  std::vector<rte_mbuf*> frames_;
  ClassShare share_;
};

}  // namespace sluice::dataplane
