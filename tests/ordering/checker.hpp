// Checks the product's lock-free code against the C++ memory model. The code is compiled unchanged
// with the thread sanitizer's instrumentation, but the calls that the compiler inserts lead to the
// model checker Relacy (sanitizer_calls.cpp). Relacy switches threads at atomic operations, and
// lets loads return the older values that the model allows. Only the main thread may call check().
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>

namespace sluice::ordering {

// Each execution has a new protocol object. Its constructor runs before the threads, and finish()
// after them. Only the threads' accesses are checked.
class Protocol {
 public:
  virtual ~Protocol() = default;
  virtual void writer() = 0;
  virtual void reader() = 0;
  virtual void finish() {}
};

// Ends the execution with a fault unless the condition holds.
void require(bool condition, const char* fault);
// Call this in each round of a loop that waits for the other thread.
void yield();

enum class Operation : std::uint8_t {
  kLoad,
  kStore,
  kUpdate,     // a read-modify-write operation
  kFence,      // with acquire or release order
  kFullFence,  // with seq_cst order
};

// Makes these operations relaxed during calls of every function whose name contains `function`.
struct Weakening {
  const char* function = nullptr;
  Operation operation = Operation::kFence;
};

using MakeProtocol = std::unique_ptr<Protocol> (*)();

// Returns the first fault that any execution has, or an empty string.
std::string check(MakeProtocol make, const Weakening& weakening);

template <class Checked>
std::string fault_of(const Weakening& weakening = {}) {
  return check([]() -> std::unique_ptr<Protocol> { return std::make_unique<Checked>(); },
               weakening);
}

// Succeeds if the weakened protocol has a fault whose description contains `expected`.
template <class Checked>
testing::AssertionResult fails_if_relaxed(const char* function, Operation operation,
                                          const char* expected) {
  const std::string fault = fault_of<Checked>({function, operation});
  if (fault.contains(expected)) return testing::AssertionSuccess();
  return testing::AssertionFailure() << "found " << (fault.empty() ? "no fault" : fault);
}

inline constexpr const char* kRace = "data race";

}  // namespace sluice::ordering
