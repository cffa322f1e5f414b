#include "dataplane/table/slot_memory.hpp"

#include <algorithm>

namespace sluice::dataplane {

SlotMemory::SlotMemory(std::uint64_t slots) : capacity_(std::min(slots, kMaxGroupSlots)) {
  for (std::uint64_t first = 0; first < capacity_;) {
    unsigned order = kOrders - 1;
    while (first + (std::uint64_t{kLeast} << order) > capacity_)
      --order;
    free_[order].insert(static_cast<std::uint32_t>(first));
    first += std::uint64_t{kLeast} << order;
  }
}

std::optional<std::uint32_t> SlotMemory::take(std::uint32_t room) {
  const unsigned wanted = order_of(room);
  unsigned order = wanted;
  while (order < kOrders && free_[order].empty())
    ++order;
  if (order == kOrders) return std::nullopt;
  const std::uint32_t first = *free_[order].begin();
  free_[order].erase(free_[order].begin());
  for (; order > wanted; --order)
    free_[order - 1].insert(first + (kLeast << (order - 1)));
  used_ += block_size(room);
  return first;
}

void SlotMemory::give_back(std::uint32_t first, std::uint32_t room) {
  used_ -= block_size(room);
  unsigned order = order_of(room);
  for (; order + 1 < kOrders; ++order) {
    const std::uint32_t other = first ^ kLeast << order;
    if (free_[order].erase(other) == 0) break;
    first = std::min(first, other);
  }
  free_[order].insert(first);
}

}  // namespace sluice::dataplane
