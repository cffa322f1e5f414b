// Walks through the stored jobs page by page, between other transactions: to load them, to delete
// those whose retention has expired, and to delete a tenant's jobs. Use it from one thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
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

  bool has_loaded() const noexcept { return unfinished_ == 0; }
  // Starts deleting the next batch of expired jobs, if a sweep is due.
  void advance();
  // `on_done` gets the number of deleted jobs, once that is committed. If the database could not
  // delete all of them, `on_incomplete` gets that number instead.
  using OnDeleted = std::function<void(std::uint64_t)>;
  void delete_tenant(
      std::uint16_t tenant, OnDeleted on_done, OnDeleted on_incomplete = [](std::uint64_t) {});

 private:
  struct TenantDeletion {
    std::uint16_t tenant = 0;
    OnDeleted on_done;
    OnDeleted on_incomplete;
    std::int64_t after = 0;     // The next page starts after this sequence number.
    std::size_t remaining = 0;  // This many jobs of the current page still exist.
    std::uint64_t deleted = 0;
    bool is_complete = true;
  };

  void delete_page(const std::shared_ptr<TenantDeletion>& deletion);
  void delete_job(const std::shared_ptr<TenantDeletion>& deletion, const JobRow& row);
  // Ends one step of the loading, and clears the restore flag before the last one.
  void end_step();
  // Loads all jobs with a higher sequence number, one page at a time.
  void load_after(std::int64_t seq);
  // Schedules a stored open job, or fails it if it is damaged or comes from a backup.
  void load_row(JobRow& row);

  Ledger& ledger_;
  Scheduler& scheduler_;
  bool is_restored_;
  // The loading waits for its last page, and for the failure of each restored job.
  std::size_t unfinished_ = 1;
  std::int64_t sweep_ms_ = 0;  // The next sweep is due at this time.
  // A sweep starts at this deletion time instead of 0, because PostgreSQL keeps deleted rows while
  // an old snapshot exists.
  std::int64_t swept_until_ms_ = 0;
  std::int64_t full_sweep_ms_ = 0;  // At this time, once per hour, a sweep starts from 0 again.
};

}  // namespace sluice::jobs
