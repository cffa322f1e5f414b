// The latest changes of routes, for workers that keep copies (route_cache.hpp). The manager thread
// records each change after changing the tables, and before releasing the adjacency or group of the
// old route. A worker reads the count before it reads the tables, and forgets its copies of all
// routes that have changed since the last time. So a copy is never used longer than a route that
// was read from the tables.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "sluice/base/bytes.hpp"
#include "sluice/base/cacheline.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/cpu/crc.hpp"

namespace sluice::dataplane {

class RouteChanges {
 public:
  static constexpr std::uint32_t kKept = 4096;

  // Returns the number by which copies of the id's route are found. It is not keyed: an attacker
  // who makes ids that collide can only make workers lose their copies.
  static std::uint32_t part_of(const Id& id) noexcept {
    const auto first = load<std::uint64_t>(id.bytes.data());
    const auto last = load<std::uint64_t>(id.bytes.data() + 8);
    return static_cast<std::uint32_t>(cpu::crc32c_long(cpu::crc32c_long(0, first), last));
  }

  // For the manager thread. Records a change of the id's route. Release: pairs with the acquire
  // load in count().
  void note(const Id& id) noexcept {
    const std::uint64_t number = count_.load(std::memory_order_relaxed);
    // Release: a worker that reads this also sees the changes counted before it.
    changed_[number % kKept].store(part_of(id), std::memory_order_release);
    count_.store(number + 1, std::memory_order_release);
  }
  void note_all() noexcept {
    count_.store(count_.load(std::memory_order_relaxed) + kKept + 1, std::memory_order_release);
  }

  // For workers. Returns the number of changes so far. The changes from count() - kKept on are
  // kept; call count() again after reading some, because the manager may have replaced them in the
  // meantime.
  std::uint64_t count() const noexcept { return count_.load(std::memory_order_acquire); }
  std::uint32_t at(std::uint64_t number) const noexcept {
    // Acquire: keeps the next count() behind this load.
    return changed_[number % kKept].load(std::memory_order_acquire);
  }

 private:
  alignas(kCacheLineBytes) std::atomic<std::uint64_t> count_{0};
  alignas(kCacheLineBytes) std::array<std::atomic<std::uint32_t>, kKept> changed_{};
};

}  // namespace sluice::dataplane
