// Counts the stored jobs and their bytes, and enforces the limits on new jobs. A job that has been
// accepted is never evicted, even if its checkpoint or result exceeds a limit. One thread.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include "config/config.hpp"
#include "controlplane/jobs/store/records.hpp"

namespace sluice::jobs {

struct StorageLimits : config::Jobs {
  std::int64_t free_mb = INT32_MAX;  // on the disk of the SQLite database
};

class StorageUsage {
 public:
  struct Counts {
    std::array<std::int64_t, kStateNames.size()> jobs{};
    std::int64_t bytes = 0;
    std::int64_t finished_bytes = 0;
    std::int64_t lanes = 0;  // of a service, with open jobs

    std::int64_t operator[](State state) const noexcept { return jobs[std::to_underlying(state)]; }
    std::int64_t open() const noexcept {
      return (*this)[State::kWaiting] + (*this)[State::kRunning];
    }
  };

  explicit StorageUsage(const StorageLimits& limits) noexcept : limits_(limits) {}

  // `sign` is 1 to add the job, and -1 to remove it.
  void count(const LaneKey& lane, const Header& job, int sign) {
    count(lane, {job.state, sign, sign * job.bytes()});
  }
  void count(const LaneKey& lane, const Total& jobs);
  // Results are stored whatever their size, so attempts must pause before they fill the disk.
  bool has_room_for_results(const LaneKey& lane) const;
  // Describes the limit that one more open job would exceed; empty if there is none.
  std::string exceeded(const LaneKey& lane, std::int64_t bytes) const {
    return limit_above(100, lane, bytes);
  }
  // Describes a limit of which 80 % is used; empty if there is none.
  std::string nearly_full() const;

  const std::map<std::uint16_t, Counts>& tenants() const noexcept { return tenants_; }
  // Only open and failed jobs are counted by lane.
  const std::map<LaneKey, Counts>& lanes() const noexcept { return lanes_; }

 private:
  std::string limit_above(std::int64_t percent, const LaneKey& lane, std::int64_t bytes) const;

  const StorageLimits& limits_;
  Counts total_;
  std::map<std::uint16_t, Counts> tenants_;
  std::map<std::pair<std::uint16_t, std::string>, Counts> services_;
  std::map<LaneKey, Counts> lanes_;
};

}  // namespace sluice::jobs
