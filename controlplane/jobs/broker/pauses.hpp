// Stores the destinations that operators have paused, and tells the scheduler which lanes they
// cover. Use it from one thread only.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include "controlplane/jobs/broker/scheduler.hpp"

namespace sluice::jobs {

class Pauses {
 public:
  using Destinations = std::set<std::string>;
  static constexpr std::size_t kMaxPerTenant = 100;

  // Starts loading the stored pauses. The daemon must not serve until they are known.
  Pauses(Ledger& ledger, Scheduler& scheduler);
  Pauses(const Pauses&) = delete;
  Pauses& operator=(const Pauses&) = delete;

  bool has_loaded() const noexcept { return has_loaded_; }
  // Returns whether stored pauses were unreadable, until an operator next changes a pause.
  bool is_damaged() const noexcept { return is_damaged_; }
  Destinations of(std::uint16_t tenant) const;
  // Returns whether a pause of this tenant and destination covers an open or failed job.
  bool covers_jobs(const LaneKey& pause) const;
  // The change takes effect at once.
  void replace(std::uint16_t tenant, Destinations destinations,
               DatabaseQueue::OnCommit on_commit = {});

 private:
  bool is_paused(const LaneKey& lane) const;
  void tell_scheduler();

  Ledger& ledger_;
  Scheduler& scheduler_;
  std::map<std::uint16_t, Destinations> tenants_;
  bool has_loaded_ = false;
  bool is_damaged_ = false;
};

}  // namespace sluice::jobs
