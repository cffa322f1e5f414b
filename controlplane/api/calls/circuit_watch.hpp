// Supplies the circuit breaker with evidence. A survey waits for the other routers, so it has a
// thread, and surveys never overlap. A router surveys only while it has a replica of a guarded
// address.
#pragma once

#include <atomic>
#include <functional>
#include <thread>
#include <utility>

#include "controlplane/api/calls/call_survey.hpp"

namespace sluice::controlplane {

class CircuitWatch {
 public:
  // Calls its argument on the control thread, and returns when that has finished.
  using RunOnControl = std::function<void(const std::function<void()>&)>;
  CircuitWatch(CircuitBreaker& breaker, calls::AskRouters ask, RunOnControl run)
      : breaker_(breaker), ask_(std::move(ask)), run_(std::move(run)) {}

  // Call this every second, on the control thread.
  void tick();
  // Waits for the survey, which needs the control thread. Call it on another thread, after the last
  // tick().
  void stop() { thread_ = {}; }

 private:
  CircuitBreaker& breaker_;
  calls::AskRouters ask_;
  RunOnControl run_;
  // The thread's release store pairs with the acquire load in tick().
  std::atomic<bool> is_running_{false};
  std::jthread thread_;
};

}  // namespace sluice::controlplane
