// A queue in one piece of memory, which costs nothing while it is empty, and whose elements can be
// reached by their index. One thread.
#pragma once

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

namespace sluice::agentlib {

// An empty queue keeps the memory for at most kSpare elements.
template <class T, std::size_t kSpare = 64>
class Fifo {
 public:
  bool empty() const noexcept { return first_ == items_.size(); }
  std::size_t size() const noexcept { return items_.size() - first_; }
  T& front() noexcept { return items_[first_]; }
  const T& front() const noexcept { return items_[first_]; }
  T& operator[](std::size_t index) noexcept { return items_[first_ + index]; }
  const T& operator[](std::size_t index) const noexcept { return items_[first_ + index]; }
  auto begin() noexcept { return items_.begin() + static_cast<std::ptrdiff_t>(first_); }
  auto end() noexcept { return items_.end(); }

  void push(const T& item) { push(T(item)); }
  void push(T&& item) {
    make_room();
    items_.push_back(std::move(item));
  }
  // Appends a default element, which the caller fills in. This saves moving a large one.
  T& emplace() {
    make_room();
    return items_.emplace_back();
  }
  // Like push(), but the item passes those at the end that it is before.
  template <class Order>
  void push_in_order(T item, const Order& is_before) {
    push(std::move(item));
    for (std::size_t at = items_.size() - 1; at > first_ && is_before(items_[at], items_[at - 1]);
         --at)
      std::swap(items_[at], items_[at - 1]);
  }
  T pop() {
    T item = std::move(front());
    drop_front();
    return item;
  }
  // Like pop(), but moves the element only once.
  T& pop_into(std::optional<T>& item) {
    item.emplace(std::move(front()));
    drop_front();
    return *item;
  }
  // Like pop(), for elements that were moved out of the front.
  void drop_front(std::size_t count = 1) {
    first_ += count;
    if (first_ == items_.size()) clear();
  }
  template <class Condition>
  void erase_if(const Condition& condition) {
    forget_taken();
    std::erase_if(items_, condition);
  }
  void clear() {
    first_ = 0;
    if (items_.capacity() > kSpare) {
      items_ = std::vector<T>();
    } else {
      items_.clear();
    }
  }

 private:
  void make_room() {
    if (first_ > kSpare && first_ > size()) forget_taken();
  }
  void forget_taken() {
    items_.erase(items_.begin(), items_.begin() + static_cast<std::ptrdiff_t>(first_));
    first_ = 0;
  }

  std::vector<T> items_;
  std::size_t first_ = 0;
};

}  // namespace sluice::agentlib
