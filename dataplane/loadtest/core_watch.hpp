// Detects when the generator, or a worker of a router on the same machine, could not run because
// another program was using its core. Messages that were in transit at that time reveal little
// about the router. Generator thread only.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "sluice/base/unique_fd.hpp"

namespace sluice::loadtest {

// What the kernel has counted for a thread so far.
struct ThreadTimes {
  std::uint64_t ran_ns = 0;
  std::uint64_t waited_ns = 0;  // for its core
  std::uint64_t turns = 0;      // on its core
  bool is_asleep = false;
  std::uint64_t own_ns = 0;  // in which other threads of the same program had that core
};
using WorkerTimes = std::vector<ThreadTimes>;

// Returns the share of `seconds` that the worker who waited most has waited for other programs.
double lost_share(const WorkerTimes& before, const WorkerTimes& after, double seconds);
// Whether each worker has had the chance to empty its queues in between.
bool have_run(const WorkerTimes& before, const WorkerTimes& after);

class CoreWatch {
 public:
  // `router` is the process id of a sluice-dataplane or Pktgen on this machine; 0: none.
  CoreWatch(int router, double tsc_hz);

  // Call in each turn of a loop that never sleeps.
  void turn(std::uint64_t now_tsc) noexcept {
    if (now_tsc - last_turn_ > longest_turn_) lost_ = true;
    last_turn_ = now_tsc;
  }
  // Ends a pause of the caller's own, which is not a lost core. Returns whether it was a long one.
  bool resume(std::uint64_t now_tsc) noexcept {
    return now_tsc - std::exchange(last_turn_, now_tsc) > longest_turn_;
  }
  // Whether took_core() should be called again.
  bool is_due(std::uint64_t now_tsc) const noexcept { return now_tsc - asked_ > period_; }
  // Returns whether a core was lost since the last call. Takes about a microsecond per worker.
  bool took_core(std::uint64_t now_tsc) noexcept;
  bool watches_router() const noexcept { return !workers_.empty(); }
  WorkerTimes worker_times() const;

 private:
  struct Worker {
    UniqueFd times;
    UniqueFd state;
    std::uint64_t waited_ns = 0;
  };
  std::vector<Worker> workers_;
  std::uint64_t longest_turn_;  // all times in cycles
  std::uint64_t period_;
  std::uint64_t last_turn_ = 0;
  std::uint64_t asked_ = 0;
  bool lost_ = true;
};

}  // namespace sluice::loadtest
