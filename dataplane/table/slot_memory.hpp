// Divides the memory for the slots of groups into blocks whose sizes are powers of two (a buddy
// system), so that a group can grow and shrink without moving others. Every block starts at a cache
// line. Manager thread only.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <optional>
#include <set>

#include "sluice/route/capacity.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::dataplane {

class SlotMemory {
 public:
  static constexpr std::uint32_t kLeast = kSmallestSlotBlock;

  // `slots` is a multiple of kLeast.
  explicit SlotMemory(std::uint64_t slots);

  // Returns the size of the block for `room` slots, at most kMaxSlots.
  static std::uint32_t block_size(std::uint32_t room) noexcept { return slot_block_size(room); }
  // Returns the first slot of a block, or nullopt if no block of this size is free.
  std::optional<std::uint32_t> take(std::uint32_t room);
  void give_back(std::uint32_t first, std::uint32_t room);

  std::uint64_t used() const noexcept { return used_; }  // slots
  std::uint64_t capacity() const noexcept { return capacity_; }

 private:
  static constexpr unsigned kOrders = std::countr_zero(kMaxSlots / kLeast) + 1;
  static unsigned order_of(std::uint32_t room) noexcept {
    return static_cast<unsigned>(std::countr_zero(block_size(room) / kLeast));
  }

  std::uint64_t capacity_;
  std::uint64_t used_ = 0;
  std::array<std::set<std::uint32_t>, kOrders> free_;  // first slots, by size
};

}  // namespace sluice::dataplane
