// Walks through the stored jobs page by page, between other transactions: to load them, to delete
// those whose retention has expired, and to delete a tenant's jobs. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include "controlplane/jobs/broker/scheduler.hpp"

namespace sluice::jobs {

class Sweeper {
 public:
  // Starts loading. Open jobs from a backup fail, because they may have run since.
  Sweeper(Ledger& ledger, Scheduler& scheduler, bool is_restored)
      : ledger_(ledger), scheduler_(scheduler), is_restored_(is_restored) {
    load_after(0);
  }

  bool has_loaded() const noexcept { return has_loaded_; }
  void advance();
  // `on_done` gets the number of deleted jobs, once that is committed.
  void delete_tenant(std::uint16_t tenant, const std::function<void(std::uint64_t)>& on_done,
                     std::int64_t after = 0, std::uint64_t deleted = 0);

 private:
  void load_after(std::int64_t seq);
  void load_row(JobRow& row);

  Ledger& ledger_;
  Scheduler& scheduler_;
  bool is_restored_;
  bool has_loaded_ = false;
  std::int64_t sweep_ms_ = 0;
  // A sweep starts here, because PostgreSQL keeps deleted rows while an old snapshot exists.
  std::int64_t swept_until_ms_ = 0;
  std::int64_t full_sweep_ms_ = 0;
};

}  // namespace sluice::jobs
