// Checks that every worker makes progress, for systemd's watchdog and for changes that need all
// workers. A sleeping worker makes progress too, because it wakes up at least every 100 ms. The
// watch counts its own checks instead of elapsed time, so a pause of the whole machine does not
// look like a hang. Manager thread only; the caller supplies the time.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/table/readers.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/result.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

class WorkerWatch {
 public:
  static constexpr std::uint64_t kPeriodNs = 100 * kNsPerMs;
  // A worker counts as hung after this many consecutive checks without progress.
  static constexpr unsigned kHungChecks = 30;

  WorkerWatch(const link::StatusRegion& status, Readers& readers)
      : status_(status), readers_(readers) {}

  // Checks the workers if a period has passed. Returns true if each of them has made progress since
  // the last call that returned true.
  bool check(std::uint64_t now_ns);
  std::uint64_t next_check_ns() const noexcept { return next_check_ns_; }
  // How often check() has returned true. If this grows by two, every worker has run in between.
  std::uint64_t rounds() const noexcept { return rounds_; }
  // Fails, naming the worker and the remedy, if a worker hangs.
  Status require_progress() const;

 private:
  struct Seen {
    std::uint64_t loops = 0;
    Readers::Token token = 0;
    unsigned idle_checks = 0;
    bool has_advanced = false;
  };
  void check_worker(unsigned index);

  const link::StatusRegion& status_;
  Readers& readers_;
  std::array<Seen, kMaxWorkers> seen_{};
  std::uint64_t next_check_ns_ = 0;
  std::uint64_t rounds_ = 0;
};

}  // namespace sluice::dataplane
