// Runs one blocking task at a time in a background thread, and returns its outcome to the main
// loop. The thread starts with the first task. Each kind of task has its own SideThread, so that
// none waits for another. Use it from one thread only.
#pragma once

#include <sys/eventfd.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <utility>

#include "config/process/errands.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::gateway {

template <class Outcome>
class SideThread {
 public:
  // A task should return early once `is_cancelled` returns true.
  using Task = std::function<Outcome(const std::function<bool()>& is_cancelled)>;

  explicit SideThread(const char* name) : errands_(name) {}
  ~SideThread() { give_up(); }
  SideThread(const SideThread&) = delete;
  SideThread& operator=(const SideThread&) = delete;

  // Starts a task, and cancels the previous one.
  void begin(Task task) {
    errands_.post("job", [this, number = give_up(), task = std::move(task)] {
      const auto is_cancelled = [&] { return wanted_ != number; };
      if (is_cancelled()) return;
      Outcome outcome = task(is_cancelled);
      const std::scoped_lock lock(mutex_);
      if (is_cancelled()) return;
      outcome_ = std::move(outcome);
      ::eventfd_write(ready_.get(), 1);
    });
  }
  // Cancels the current task and discards its outcome. Returns the number for the next task.
  std::uint64_t give_up() {
    const std::scoped_lock lock(mutex_);
    outcome_.reset();
    return ++wanted_;
  }
  // This descriptor is readable while take() may have an outcome.
  int fd() const noexcept { return ready_.get(); }
  std::optional<Outcome> take() {
    const std::scoped_lock lock(mutex_);
    eventfd_t count = 0;
    ::eventfd_read(ready_.get(), &count);
    return std::exchange(outcome_, std::nullopt);
  }

 private:
  UniqueFd ready_{::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
  // This is the current task's number. give_up() writes it, and the task reads it.
  std::atomic<std::uint64_t> wanted_ = 0;
  std::mutex mutex_;  // The mutex guards `outcome_`.
  std::optional<Outcome> outcome_;
  Errands errands_;  // The thread uses the members above, so it must be destroyed first.
};

}  // namespace sluice::gateway
