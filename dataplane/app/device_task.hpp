// Runs slow driver calls on a temporary thread, one task at a time, and wakes the manager when the
// task has ended. Manager thread only. The destructor waits for the task, so declare this member
// after everything that the task uses.
#pragma once

#include <atomic>
#include <functional>
#include <thread>
#include <utility>

#include "dataplane/worker/waker.hpp"

namespace sluice::dataplane {

class DeviceTask {
 public:
  explicit DeviceTask(Waker& manager) noexcept : manager_(manager) {}

  void start(std::function<void()> work) {
    thread_ = std::jthread([this, work = std::move(work)] {
      work();
      done_.store(true, std::memory_order_release);  // pairs with the load in is_done()
      manager_.wake();
    });
  }
  // True from start() until finish().
  bool is_busy() const noexcept { return thread_.joinable(); }
  bool is_done() const noexcept { return done_.load(std::memory_order_acquire); }
  // Waits for the task, if there is one. The caller may then read its results.
  void finish() {
    if (is_busy()) thread_.join();
    done_.store(false, std::memory_order_relaxed);
  }

 private:
  Waker& manager_;
  std::atomic<bool> done_{false};
  std::jthread thread_;
};

}  // namespace sluice::dataplane
