// The operations of the memory model, for the instrumented code of a protocol (checker.hpp).
// Outside the protocol's threads, they access memory directly.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>

namespace sluice::ordering::model {

// An atomic object of up to eight bytes. Orders are the values of __ATOMIC_RELAXED and so on.
struct Atomic {
  void* at;
  std::size_t bytes;
};
// Returns the new value of a read-modify-write operation, or nullopt if a comparison has failed.
using Change = std::function<std::optional<std::uint64_t>(std::uint64_t)>;

std::uint64_t load(Atomic object, int order);
void store(Atomic object, std::uint64_t value, int order);
std::uint64_t update(Atomic object, const Change& change, int order, int failure_order);
void fence(int order);

void read(const void* at, std::size_t bytes);
void write(const void* at, std::size_t bytes);
// Frees memory from operator new. Any later access in the same execution is a fault.
void deallocate(void* at, std::size_t bytes);

// `code` is any address in the function.
void enter_function(const void* code);
void leave_function();

}  // namespace sluice::ordering::model
