// Finds the replicas of a lane that fail one job after another while other replicas work. Such a
// replica is always free, so it would otherwise take and fail the whole backlog. If all replicas
// fail, the jobs may be the cause, and no replica is avoided. Use it from one thread only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include "controlplane/jobs/broker/transport.hpp"

namespace sluice::jobs {

class ReplicaHealth {
 public:
  // Notes that the replica runs a job, or is busy.
  void seen(Replica replica, std::int64_t now_ms) {
    if (replica != kUnknownReplica) replicas_[replica].seen_ms = now_ms;
  }
  void succeeded(Replica replica, std::int64_t now_ms) {
    if (replica != kUnknownReplica) replicas_[replica] = {.seen_ms = now_ms};
  }
  // Returns how long the replica should get no jobs, or 0.
  std::int64_t failed(Replica replica, std::int64_t now_ms) {
    if (replica == kUnknownReplica) return 0;
    Record& record = replicas_[replica];
    record.seen_ms = now_ms;
    record.failures = std::min(record.failures + 1, kMaxFailures);
    const bool is_outlier =
        record.failures == kMaxFailures && std::ranges::any_of(replicas_, [](const auto& other) {
          return other.second.failures < kMaxFailures;
        });
    if (!is_outlier) return 0;
    // Attempts that began before a pause do not lengthen it.
    if (now_ms >= record.avoided_until_ms) {
      record.pause_ms = std::clamp<std::int64_t>(4 * record.pause_ms, 100, kMaxPauseMs);
      record.avoided_until_ms = now_ms + record.pause_ms;
    }
    return record.avoided_until_ms - now_ms;
  }
  bool avoids_any(std::int64_t now_ms) const {
    return std::ranges::any_of(
        replicas_, [&](const auto& entry) { return now_ms < entry.second.avoided_until_ms; });
  }
  void forget_absent(std::int64_t now_ms) {
    std::erase_if(replicas_, [&](const auto& entry) {
      return now_ms >= entry.second.seen_ms + 2 * kMaxPauseMs;
    });
  }
  bool has_failures() const {
    return std::ranges::any_of(replicas_,
                               [](const auto& entry) { return entry.second.failures != 0; });
  }

 private:
  static constexpr int kMaxFailures = 4;
  static constexpr std::int64_t kMaxPauseMs = 30'000;

  struct Record {
    std::int64_t seen_ms = 0;
    int failures = 0;  // This many attempts have failed since the last success.
    std::int64_t pause_ms = 0;
    std::int64_t avoided_until_ms = 0;
  };

  std::map<Replica, Record> replicas_;
};

}  // namespace sluice::jobs
