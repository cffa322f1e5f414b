// A thread for one job at a time that waits for the network, and the way of its outcome back to
// the loop. It starts with the first job. Each kind of job has its own, so that none waits for
// another. Call from one thread.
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
  using Task = std::function<Outcome(const std::function<bool()>& is_cancelled)>;

  explicit SideThread(const char* name) : errands_(name) {}
  ~SideThread() { give_up(); }
  SideThread(const SideThread&) = delete;
  SideThread& operator=(const SideThread&) = delete;

  // Gives up the job before.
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
  // The job at hand gets no outcome. Returns the number of the next.
  std::uint64_t give_up() {
    const std::scoped_lock lock(mutex_);
    outcome_.reset();
    return ++wanted_;
  }
  // Is readable while take() may have something.
  int fd() const noexcept { return ready_.get(); }
  std::optional<Outcome> take() {
    const std::scoped_lock lock(mutex_);
    eventfd_t count = 0;
    ::eventfd_read(ready_.get(), &count);
    return std::exchange(outcome_, std::nullopt);
  }

 private:
  UniqueFd ready_{::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
  std::atomic<std::uint64_t> wanted_ = 0;  // written by give_up(); the job reads it
  std::mutex mutex_;                       // of outcome_
  std::optional<Outcome> outcome_;
  Errands errands_;  // uses all of the above
};

}  // namespace sluice::gateway
