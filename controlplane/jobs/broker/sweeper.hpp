// Walks through the stored jobs page by page, between other transactions: to load them, to delete
// those whose retention has expired, and to delete a tenant's jobs. Use it from one thread only.
#pragma once

#include <cstdint>
#include <functional>
#include "controlplane/jobs/broker/scheduler.hpp"

namespace sluice::jobs {

class Sweeper {
 public:
  // Starts loading the open jobs into the scheduler. With `is_restored`, they fail instead, because
  // they may have run since the backup was made.
  Sweeper(Ledger& ledger, Scheduler& scheduler, bool is_restored)
      : ledger_(ledger), scheduler_(scheduler), is_restored_(is_restored) {
    load_after(0);
  }

  bool has_loaded() const noexcept { return has_loaded_; }
  // Starts deleting the next page of expired jobs, if a sweep is due.
  void advance();
  // `on_done` gets the number of deleted jobs, once that is committed. The function passes `after`
  // and `deleted` to itself to continue with the next page.
  void delete_tenant(std::uint16_t tenant, const std::function<void(std::uint64_t)>& on_done,
                     std::int64_t after = 0, std::uint64_t deleted = 0);

 private:
  // Loads all jobs with a higher sequence number, one page at a time.
  void load_after(std::int64_t seq);
  // Schedules a stored open job, or fails it if it is damaged or comes from a backup.
  void load_row(JobRow& row);

  Ledger& ledger_;
  Scheduler& scheduler_;
  bool is_restored_;
  bool has_loaded_ = false;
  std::int64_t sweep_ms_ = 0;  // The next sweep is due at this time.
  // A sweep starts at this deletion time instead of 0, because PostgreSQL keeps deleted rows while
  // an old snapshot exists.
  std::int64_t swept_until_ms_ = 0;
  std::int64_t full_sweep_ms_ = 0;  // At this time, once per hour, a sweep starts from 0 again.
};

}  // namespace sluice::jobs
