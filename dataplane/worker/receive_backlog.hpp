// The frames that a worker has taken from one receive queue ahead of the pipeline, in their order.
// A burst that fits into the queue's ring passes whole: no frame is refused until the backlog holds
// twice as many, because more arrive while the ring is read. While frames are being refused, the
// backlog shrinks, because a standing queue only adds delay.
//
// A long backlog also slows the worker down, so it could sustain itself at a load that the worker
// otherwise handles. A mild overload is therefore interrupted by *purges*, in which the senders at
// their limit get no place until the backlog is empty.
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
        frames_(2 * (std::size_t{capacity_} + kMaxBurst + kMargin)) {}

  std::uint32_t ring_frames() const noexcept { return ring_frames_; }
  std::uint32_t most_places() const noexcept { return 2 * ring_frames_ + kSharedPlaces; }
  std::uint32_t size() const noexcept { return end_ - first_; }
  bool empty() const noexcept { return end_ == first_; }
  QueueRoom room() noexcept {
    const bool is_purging = purge_free_ != 0;
    return {share_, is_purging ? purge_free_ : free(), capacity_, is_purging};
  }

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
    if (size() > capacity_ + kMaxBurst) purge_free_ = 0;  // The purge misses the present senders.
  }

  std::span<rte_mbuf*> pop(unsigned most) noexcept {
    const std::uint32_t n = std::min(most, size());
    const std::uint32_t refused = std::exchange(refused_, 0);
    if (capacity_ <= kLeastPlaces) consider_purge(n, refused);
    const std::span taken(&frames_[first_], n);
    first_ += n;
    // Only a fraction of the places that became free is withdrawn, so that the queue keeps moving.
    shrink_to(capacity_ - (std::min(refused, n) + 3) / 4);
    if (empty()) {
      capacity_ = most_places();
      purge_free_ = 0;
      period_ = {};
    }
    return taken;
  }

  // Makes the shares of the tenants count from now on, until the backlog is empty.
  void start_refusing() noexcept { shrink_to(size() + kSharedPlaces / 2); }

 private:
  // The last places, in which the shares of the tenants count.
  static constexpr std::uint32_t kSharedPlaces = 512;
  static_assert(!ClassShare::is_tight(kSharedPlaces, UINT32_MAX));
  static constexpr std::uint32_t kLeastPlaces = 2 * kSharedPlaces;
  // A purge lasts at most while so many frames are taken, and as many lie between two purges.
  static constexpr std::uint32_t kPurgePeriod = 4096;
  // Unused entries at both ends, whose cache lines another worker's memory may share.
  static constexpr std::uint32_t kMargin = kCacheLineBytes / sizeof(void*);

  std::uint32_t free() const noexcept { return capacity_ - std::min(size(), capacity_); }
  void shrink_to(std::uint32_t places) noexcept {
    capacity_ = std::min(capacity_, std::max(places, kLeastPlaces));
  }

  void consider_purge(std::uint32_t taken, std::uint32_t refused) noexcept {
    period_.refused += refused;
    period_.taken += taken;
    if (period_.taken < kPurgePeriod) return;
    const bool is_mild = period_.refused != 0 && period_.refused < period_.taken;
    // With fewer free places, the limit lies below what the busiest senders have.
    purge_free_ = is_mild && purge_free_ == 0 ? free() - free() / 4 : 0;
    period_ = {};
  }

  std::uint32_t ring_frames_;
  std::uint32_t capacity_;
  std::uint32_t first_ = kMargin;
  std::uint32_t end_ = kMargin;
  std::uint32_t refused_ = 0;     // since the last pop()
  std::uint32_t purge_free_ = 0;  // the free places by which a purge judges; 0: there is none
  struct {
    std::uint32_t taken = 0;
    std::uint32_t refused = 0;
  } period_;
  std::vector<rte_mbuf*> frames_;
  ClassShare share_;
};

}  // namespace sluice::dataplane
