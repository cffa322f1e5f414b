// A small sorted map from transfer numbers to objects that it does not own. It is fastest when the
// numbers are added in rising order and the oldest one is removed first. One thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace sluice::agentlib {

template <class T>
class ByTransfer {
 public:
  // The transfer number must not be in the map yet.
  void add(std::uint64_t transfer, T& object) {
    items_.insert(place(transfer), {transfer, &object});
  }
  T* find(std::uint64_t transfer) const noexcept {
    const auto at = std::ranges::lower_bound(begin(), end(), transfer, {}, &Item::first);
    return at == end() || at->first != transfer ? nullptr : at->second;
  }
  void remove(std::uint64_t transfer) {
    const auto at = place(transfer);
    if (at == items_.end() || at->first != transfer) return;
    if (at != begin()) {
      items_.erase(at);
    } else if (++first_ == std::ssize(items_)) {  // usually the oldest one ends first
      items_.clear();
      first_ = 0;
    } else if (first_ > 64 && 2 * first_ > std::ssize(items_)) {
      items_.erase(items_.begin(), items_.begin() + first_);
      first_ = 0;
    }
  }
  bool empty() const noexcept { return begin() == end(); }
  // Iteration yields pairs of a transfer number and an object, in rising order.
  auto begin() const noexcept { return items_.begin() + first_; }
  auto end() const noexcept { return items_.end(); }

 private:
  using Item = std::pair<std::uint64_t, T*>;

  // Returns the position at which the transfer number is, or would be inserted.
  auto place(std::uint64_t transfer) {
    if (empty() || items_.back().first < transfer) return items_.end();
    return std::ranges::lower_bound(items_.begin() + first_, items_.end(), transfer, {},
                                    &Item::first);
  }

  std::vector<Item> items_;
  std::ptrdiff_t first_ = 0;  // the index of the first item that has not been removed
};

}  // namespace sluice::agentlib
