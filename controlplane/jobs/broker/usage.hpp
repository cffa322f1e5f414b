// Counts the stored jobs and their bytes, and enforces the limits on new jobs. A job that has been
// accepted is never evicted, even if its checkpoint, result or error exceeds a limit. Use it from
// one thread only.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include "config/config.hpp"
#include "controlplane/jobs/store/records.hpp"

namespace sluice::jobs {

struct StorageLimits : config::Jobs {
  std::int64_t free_mb = INT32_MAX;  // SQLite can use this much space, on its disk and in its file.
};

class StorageUsage {
 public:
  struct Counts {
    // The index is the State.
    std::array<std::int64_t, kStateNames.size()> jobs{};
    std::int64_t bytes = 0;
    // This part of `bytes` belongs to jobs that are no longer open.
    std::int64_t finished_bytes = 0;
    // A service has open jobs for this many destinations. Other counts leave it at 0.
    std::int64_t lanes = 0;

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
  // Describes the limit that pauses the attempts of this lane, or returns "".
  std::string_view limit_on_results(const LaneKey& lane) const;
  // Describes the limit that one more open job of this size would exceed, or returns "".
  // A job that is already stored has no size, because retrying it is a way to free space.
  std::string exceeded(const LaneKey& lane, std::optional<std::int64_t> bytes) const {
    return limit_above(100, lane, bytes);
  }
  // Describes a limit that the stored jobs already exceed, or returns "".
  std::string any_exceeded() const { return any_limit_above(100); }
  // Describes a limit of which more than 80 % is used, or returns "".
  std::string nearly_full() const { return any_limit_above(80); }

  const std::map<std::uint16_t, Counts>& tenants() const noexcept { return tenants_; }
  // Only open and failed jobs are counted by lane.
  const std::map<LaneKey, Counts>& lanes() const noexcept { return lanes_; }

 private:
  // Works like exceeded(), with each limit reduced to this percentage.
  std::string limit_above(std::int64_t percent, const LaneKey& lane,
                          std::optional<std::int64_t> bytes) const;
  std::string any_limit_above(std::int64_t percent) const;

  const StorageLimits& limits_;
  Counts total_;
  std::map<std::uint16_t, Counts> tenants_;
  std::map<std::pair<std::uint16_t, std::string>, Counts> services_;
  std::map<LaneKey, Counts> lanes_;
};

}  // namespace sluice::jobs
