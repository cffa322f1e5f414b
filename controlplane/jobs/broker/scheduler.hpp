// Keeps all open jobs in memory, starts their attempts, and records the outcomes. Each job has one
// timer, for its delay, its attempt's timeout or its end. There is no I/O here. One thread.
#pragma once

#include <cstdint>
#include <deque>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <unordered_map>
#include <utility>
#include "controlplane/jobs/broker/lane.hpp"
#include "controlplane/jobs/broker/ledger.hpp"

namespace sluice::jobs {

class Scheduler {
 public:
  Scheduler(Ledger& ledger, WorkerTransport& transport, std::uint64_t seed)
      : ledger_(ledger), transport_(transport), random_(seed) {}
  ~Scheduler();
  Scheduler(const Scheduler&) = delete;
  Scheduler& operator=(const Scheduler&) = delete;

  // scheduler.cpp: the open jobs. add() takes a committed job; its payload saves a read.
  void add(const LaneKey& lane, Header header, const Terms& terms,
           std::optional<std::string_view> payload = {});
  OpenJob* find(const Id& id);
  // Gives an open job the claims of another pass. A running attempt continues with the old pass.
  void renew(OpenJob& job, const Terms& terms);
  // Ends the job with this failure, or as cancelled.
  void fail(OpenJob& job, Failure failure);
  // Deletes a job in any state.
  void erase(const JobRow& row, DatabaseQueue::OnCommit on_commit = {});
  // Fails the jobs that were submitted with these claims.
  void deny(const std::string& claims, const std::string& why);
  void advance(bool starts_attempts);
  // Makes the next advance() look at every lane.
  void wake() noexcept { review_ms_ = 0; }
  std::int64_t next_ms() const;
  const Passes& passes() const noexcept { return passes_; }
  const std::map<LaneKey, JobLane>& lanes() const noexcept { return lanes_; }

  // attempts.cpp. The transport reports with the first three functions.
  void accepted(std::uint64_t token);
  void busy(std::uint64_t token);
  void finished(std::uint64_t token, std::expected<StoredResult, Failure> outcome);
  // Returns the job if the request comes from the worker of its current attempt.
  OpenJob* find_running(const Id& id, std::uint64_t token, const agentlib::Message& request);
  // Ignores a checkpoint whose number, if it has one, is not higher than the attempt's last one.
  void save(OpenJob& job, std::string_view checkpoint, std::uint64_t number,
            DatabaseQueue::OnCommit on_commit);
  // Ends the offers, or all attempts, without counting them. Returns whether none is left.
  bool interrupt(bool also_running);

 private:
  static constexpr std::int64_t kMaxAttemptBytes = 256 << 20;
  static constexpr std::int64_t kMaxCacheBytes = 32 << 20;

  struct Attempt {
    OpenJob* job = nullptr;
    std::int64_t ends_ms = 0;  // precedes the job's end if the job has been renewed since
    std::uint64_t last_save = 0;
    bool is_accepted = false;
    std::optional<Replica> busy_at;  // where the offer was last turned away
  };
  struct Tenant {
    std::deque<JobLane*> lanes;  // that may be able to start an attempt
    std::int64_t attempt_bytes = 0;
  };

  static std::int64_t memory_of(const OpenJob& job) noexcept {
    return job.header.data_bytes + std::int64_t{4096};
  }
  std::int64_t now_ms() const noexcept { return ledger_.clock().now_ms(); }
  void use_pass(OpenJob& job, const Terms& terms);
  void set_timer(OpenJob& job, std::int64_t ms);
  std::int64_t recheck_ms(const OpenJob& job);
  void on_timer(OpenJob& job);
  void enqueue(OpenJob& job);
  void enqueue(JobLane& lane);
  void forget(OpenJob& job);
  void review();
  void start_attempts();

  void begin_attempt(OpenJob& job);
  void send(OpenJob& job);
  void end_attempt(OpenJob& job);
  void withdraw(OpenJob& job);
  void requeue(OpenJob& job);
  void count_failure(OpenJob& job, const Failure& failure);

  Ledger& ledger_;
  WorkerTransport& transport_;
  std::mt19937_64 random_;
  std::unordered_map<Id, OpenJob, IdHash> jobs_;
  std::set<std::pair<std::int64_t, OpenJob*>> timers_;
  std::map<LaneKey, JobLane> lanes_;
  std::map<std::uint16_t, Tenant> tenants_;
  Passes passes_;
  std::unordered_map<std::uint64_t, Attempt> attempts_;  // by token
  std::int64_t attempt_bytes_ = 0;
  std::int64_t cache_bytes_ = 0;  // of the bodies of jobs without an attempt
  std::int64_t review_ms_ = 0;
  bool lacks_memory_ = false;
  bool has_denials_ = false;
};

}  // namespace sluice::jobs
