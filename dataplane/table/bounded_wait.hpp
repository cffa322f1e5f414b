// The only way in which the manager thread waits for workers. The bound is a number of sleeps of
// this thread, not elapsed time, so a pause of the whole process or machine does not use it up.
#pragma once

#include <sched.h>

#include <chrono>
#include <thread>

namespace sluice::dataplane {

// The manager also serves LACP and BFD, which tolerate a pause of this length.
inline constexpr std::chrono::milliseconds kWorkerWaitLimit{400};

// Returns true as soon as `is_done` does, or false after sleeping for `limit` in total.
template <class Condition>
[[nodiscard]] bool wait_bounded(const Condition& is_done,
                                std::chrono::milliseconds limit = kWorkerWaitLimit) {
  using Clock = std::chrono::steady_clock;
  constexpr std::chrono::milliseconds kStep{1};
  // A worker's burst ends within microseconds. Yielding helps if a worker shares this core.
  for (const auto end = Clock::now() + kStep; Clock::now() < end; ::sched_yield())
    if (is_done()) return true;
  for (; limit.count() > 0 && !is_done(); limit -= kStep)
    std::this_thread::sleep_for(kStep);
  return is_done();
}

}  // namespace sluice::dataplane
