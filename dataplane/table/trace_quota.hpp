// Limits how many messages with the trace flag are recorded, per second and party
// (dataplane/table/party.hpp). Any thread.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "sluice/base/clock.hpp"

namespace sluice::dataplane {

class TraceQuota {
 public:
  bool take(std::uint32_t party, std::uint64_t now_ns, std::uint16_t per_second) noexcept {
    const std::uint64_t second = now_ns / kNsPerSecond;
    auto& cell = cells_[party % kCells];
    // Relaxed, because no other data depends on a cell.
    for (std::uint64_t seen = cell.load(std::memory_order_relaxed);;) {
      // Another worker's clock may already have reached the next second.
      const std::uint64_t current = (seen >> 16) - second <= 1 ? seen : second << 16;
      if ((current & UINT16_MAX) >= per_second) return false;
      if (cell.compare_exchange_weak(seen, current + 1, std::memory_order_relaxed)) return true;
    }
  }

 private:
  static constexpr std::size_t kCells = 1024;
  // Each cell contains a second, and in its lowest 16 bits the number of records in that second.
  std::array<std::atomic<std::uint64_t>, kCells> cells_{};
};

}  // namespace sluice::dataplane
