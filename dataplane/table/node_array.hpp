// A large zeroed array on one NUMA node, for tables that workers index directly. Address space for
// all elements is reserved at once, but only the parts that are touched use memory (transparent
// huge pages if the kernel provides them). So a table can have an element for every possible index
// and needs no range check. Created and freed by the manager thread. Needs no EAL.
#pragma once

#include <cstddef>
#include <type_traits>
#include <utility>

#include "sluice/base/result.hpp"

namespace sluice::dataplane {

inline constexpr int kAnyNode = -1;

// Makes the kernel prefer the node for this memory, and use another one if that node is full. Does
// nothing for kAnyNode or on a machine without NUMA.
void prefer_node(void* memory, std::size_t bytes, int numa_node) noexcept;

namespace detail {
Result<void*> map_on_node(std::size_t bytes, int numa_node);
void populate(void* memory, std::size_t bytes) noexcept;
void unmap(void* memory, std::size_t bytes) noexcept;
}  // namespace detail

template <class T>
class NodeArray {
  static_assert(std::is_trivially_destructible_v<T>);

 public:
  // Creates the array. With kAnyNode, the kernel chooses the NUMA node. Fails with kExhausted.
  static Result<NodeArray> create(std::size_t elements, int numa_node) {
    auto memory = detail::map_on_node(elements * sizeof(T), numa_node);
    if (!memory) return std::unexpected(std::move(memory.error()));
    return NodeArray(static_cast<T*>(*memory), elements);
  }
  NodeArray(NodeArray&& other) noexcept
      : data_(std::exchange(other.data_, nullptr)), elements_(std::exchange(other.elements_, 0)) {}
  NodeArray& operator=(NodeArray&& other) noexcept {
    std::swap(data_, other.data_);
    std::swap(elements_, other.elements_);
    return *this;
  }
  ~NodeArray() {
    if (data_ != nullptr) detail::unmap(data_, elements_ * sizeof(T));
  }

  // Makes the kernel provide the first elements now, which are still zero. Otherwise it would clear
  // a huge page when a worker first writes to it, which takes milliseconds.
  void populate(std::size_t elements) noexcept { detail::populate(data_, elements * sizeof(T)); }

  T& operator[](std::size_t i) noexcept { return data_[i]; }
  const T& operator[](std::size_t i) const noexcept { return data_[i]; }
  std::size_t size() const noexcept { return elements_; }

 private:
  NodeArray(T* data, std::size_t elements) noexcept : data_(data), elements_(elements) {}

  T* data_;
  std::size_t elements_;
};

}  // namespace sluice::dataplane
