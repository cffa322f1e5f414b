// Owns objects that a program names by an id. An id is never 0 and never reused, so an outdated id
// finds nothing. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

namespace sluice::agentlib {

template <class T>
class Slots {
 public:
  // Adds an object and sets its member `id`.
  T& add(std::unique_ptr<T> object) {
    if (free_.empty()) {
      free_.push_back(static_cast<std::uint32_t>(slots_.size()));
      slots_.push_back({nullptr, 1});
    }
    const std::uint32_t index = free_.back();
    free_.pop_back();
    Slot& slot = slots_[index];
    slot.object = std::move(object);
    slot.object->id = std::uint64_t{slot.use} << 32 | index;
    ++size_;
    return *slot.object;
  }
  T* find(std::uint64_t id) const noexcept {
    const std::uint32_t index = static_cast<std::uint32_t>(id);
    if (index >= slots_.size() || slots_[index].use != id >> 32) return nullptr;
    return slots_[index].object.get();
  }
  void erase(std::uint64_t id) {
    if (find(id) == nullptr) return;
    const auto index = static_cast<std::uint32_t>(id);
    if (++slots_[index].use == 0) slots_[index].use = 1;
    free_.push_back(index);
    slots_[index].object.reset();
    --size_;
  }
  std::size_t size() const noexcept { return size_; }
  template <class Action>
  void for_each(const Action& action) const {
    for (std::size_t i = 0; i < slots_.size(); ++i)
      if (slots_[i].object) action(*slots_[i].object);
  }

 private:
  struct Slot {
    std::unique_ptr<T> object;
    std::uint32_t use;
  };

  std::vector<Slot> slots_;
  std::vector<std::uint32_t> free_;
  std::size_t size_ = 0;
};

}  // namespace sluice::agentlib
