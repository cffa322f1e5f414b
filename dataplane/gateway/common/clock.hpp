// Provides the gateway's time and its timers. Nothing here reads a system clock: the main loop or a
// test sets the time. Use it from one thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "sdk/core/engine/common/timers.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::gateway {

using agentlib::kNever;

class Timer;

class Clock {
 public:
  // `now_ns` is the monotonic time, and `epoch_ns` is the Unix time at the same moment.
  Clock(std::uint64_t now_ns, std::uint64_t epoch_ns) noexcept { set(now_ns, epoch_ns); }
  Clock(const Clock&) = delete;
  Clock& operator=(const Clock&) = delete;

  std::uint64_t now_ns() const noexcept { return now_ns_; }
  std::uint64_t epoch_ns() const noexcept { return epoch_ns_; }
  void set(std::uint64_t now_ns, std::uint64_t epoch_ns) noexcept {
    now_ns_ = now_ns;
    epoch_ns_ = epoch_ns;
  }
  // Returns when run() must be called next, which may be before the first timer expires.
  std::uint64_t next_ns() const noexcept { return timers_.next_ns(); }
  // Runs the timers that are due.
  void run();
  // Advances the time by `ns`, and runs the timers that are then due.
  void pass(std::uint64_t ns) {
    set(now_ns_ + ns, epoch_ns_ + ns);
    run();
  }

 private:
  friend class Timer;
  agentlib::Timers<Timer> timers_;
  std::uint64_t now_ns_ = 0;
  std::uint64_t epoch_ns_ = 0;
};

// Runs its action once, at the time of the latest at() or after(). The action may set, stop or
// destroy the timer. Postponing a timer is cheap.
class Timer : public agentlib::Timed {
 public:
  Timer(Clock& clock, std::function<void()> action) : clock_(clock), action_(std::move(action)) {}
  ~Timer() { clock_.timers_.remove(*this); }
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;

  void at(std::uint64_t ns) { clock_.timers_.set(*this, ns); }
  void after(std::uint64_t ns) { at(clock_.now_ns() + ns); }
  void stop() { at(kNever); }

 private:
  friend class Clock;
  Clock& clock_;
  std::function<void()> action_;
};

inline void Clock::run() {
  while (const Timer* timer = timers_.take_due(now_ns_)) {
    const std::function<void()> action = timer->action_;
    action();
  }
}

}  // namespace sluice::gateway
