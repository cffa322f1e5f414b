// The functions that clang's -fsanitize=thread calls, in the place of the sanitizer's own library.
// If the linker misses one, the checked code uses a new kind of operation, which belongs here.
#include <cstring>
#include <new>

#include "tests/ordering/model.hpp"

namespace model = sluice::ordering::model;

// NOLINTBEGIN: the compiler dictates these names
#define SLUICE_PLAIN_CALLS(prefix, bytes)             \
  void __tsan_##prefix##read##bytes(const void* at) { \
    model::read(at, bytes);                           \
  }                                                   \
  void __tsan_##prefix##write##bytes(void* at) {      \
    model::write(at, bytes);                          \
  }

#define SLUICE_UPDATE_CALL(bits, name, result)                                                    \
  std::uint##bits##_t __tsan_atomic##bits##_##name(void* at, std::uint##bits##_t value,           \
                                                   int order) {                                   \
    const auto change = [=]([[maybe_unused]] std::uint64_t old) { return result; };               \
    return static_cast<std::uint##bits##_t>(model::update({at, bits / 8}, change, order, order)); \
  }

#define SLUICE_ATOMIC_CALLS(bits)                                                    \
  std::uint##bits##_t __tsan_atomic##bits##_load(void* at, int order) {              \
    return static_cast<std::uint##bits##_t>(model::load({at, bits / 8}, order));     \
  }                                                                                  \
  void __tsan_atomic##bits##_store(void* at, std::uint##bits##_t value, int order) { \
    model::store({at, bits / 8}, value, order);                                      \
  }                                                                                  \
  std::uint##bits##_t __tsan_atomic##bits##_compare_exchange_val(                    \
      void* at, std::uint##bits##_t expected, std::uint##bits##_t value, int order,  \
      int failure_order) {                                                           \
    const auto change = [=](std::uint64_t old) {                                     \
      return old == expected ? std::optional<std::uint64_t>(value) : std::nullopt;   \
    };                                                                               \
    return static_cast<std::uint##bits##_t>(                                         \
        model::update({at, bits / 8}, change, order, failure_order));                \
  }                                                                                  \
  SLUICE_UPDATE_CALL(bits, exchange, value)                                          \
  SLUICE_UPDATE_CALL(bits, fetch_add, old + value)                                   \
  SLUICE_UPDATE_CALL(bits, fetch_sub, old - value)                                   \
  SLUICE_UPDATE_CALL(bits, fetch_or, old | value)

extern "C" {

SLUICE_PLAIN_CALLS(, 1)
SLUICE_PLAIN_CALLS(, 2)
SLUICE_PLAIN_CALLS(, 4)
SLUICE_PLAIN_CALLS(, 8)
SLUICE_PLAIN_CALLS(, 16)
SLUICE_PLAIN_CALLS(unaligned_, 2)
SLUICE_PLAIN_CALLS(unaligned_, 4)
SLUICE_PLAIN_CALLS(unaligned_, 8)
SLUICE_PLAIN_CALLS(unaligned_, 16)
SLUICE_ATOMIC_CALLS(8)
SLUICE_ATOMIC_CALLS(16)
SLUICE_ATOMIC_CALLS(32)
SLUICE_ATOMIC_CALLS(64)

void __tsan_atomic_thread_fence(int order) {
  model::fence(order);
}
// A compiler fence orders nothing between threads.
void __tsan_atomic_signal_fence(int /*order*/) {}

void* __tsan_memmove(void* to, const void* from, std::size_t bytes) {
  model::read(from, bytes);
  model::write(to, bytes);
  return std::memmove(to, from, bytes);
}
void* __tsan_memcpy(void* to, const void* from, std::size_t bytes) {
  return __tsan_memmove(to, from, bytes);
}
void* __tsan_memset(void* to, int value, std::size_t bytes) {
  model::write(to, bytes);
  return std::memset(to, value, bytes);
}
void __tsan_vptr_read(void** at) {
  model::read(static_cast<void*>(at), sizeof *at);
}
void __tsan_vptr_update(void** at, void* /*value*/) {
  model::write(static_cast<void*>(at), sizeof *at);
}

void __tsan_init() {}
void __tsan_func_entry(void* /*caller*/) {
  model::enter_function(__builtin_return_address(0));
}
void __tsan_func_exit() {
  model::leave_function();
}

}  // extern "C"
// NOLINTEND

void operator delete(void* at, std::size_t bytes) noexcept {
  model::deallocate(at, bytes);
}
