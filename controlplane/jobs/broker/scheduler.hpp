// Keeps all open jobs in memory, starts their attempts, and records the outcomes. A random token
// identifies an attempt, which is called an offer until a worker accepts it. Each job has one
// timer, for its delay, its attempt's timeout or its expiry. The functions for attempts are defined
// in attempts.cpp. There is no I/O here. Use it from one thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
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
  Scheduler(Ledger& ledger, WorkerTransport& transport, std::uint64_t seed);
  ~Scheduler();
  Scheduler(const Scheduler&) = delete;
  Scheduler& operator=(const Scheduler&) = delete;

  // Schedules a job that has been committed. Passing its payload can save a database read.
  void add(const LaneKey& lane, Header header, const Terms& terms,
           std::optional<std::string_view> payload = {});
  OpenJob* find(const Id& id);
  // Gives an open job the claims of another pass. A running attempt continues with the old pass.
  void renew(OpenJob& job, const Terms& terms);
  // Ends the job with this failure, and destroys `job`. The reason SLUICE_CANCELLED makes it a
  // cancelled job.
  void fail(OpenJob& job, Failure failure);
  // Deletes a job in any state.
  void erase(const JobRow& row, DatabaseQueue::OnCommit on_commit = {});
  // Fails the jobs that were submitted with these claims.
  void deny(const std::string& claims, const std::string& why);
  // Pauses the present and future lanes that `is_paused` selects, and resumes all others. Running
  // attempts continue. Call this again whenever the selection changes.
  void pause_lanes(std::function<bool(const LaneKey&)> is_paused);
  // Explains why the job waits, as in "its replicas are busy". The text is empty if the job runs.
  std::string obstacle_of(const OpenJob& job) const;
  // Explains why the lane's due jobs wait.
  std::string obstacle_of(const JobLane& lane) const;
  // Returns whether the lane's due jobs have made no progress for five minutes, or for an hour
  // if the lane is paused or only waits for its own long attempts.
  bool is_stalled(const JobLane& lane) const;
  // Runs up to 2,000 expired timers, and the periodic review. With `starts_attempts`, also offers
  // due jobs to workers. Timers and offers wait while the database queue is congested.
  void advance(bool starts_attempts);
  // Makes the next advance() look at every lane.
  void wake() noexcept { review_ms_ = 0; }
  // Returns the time on the job clock at which advance() must be called again.
  std::int64_t next_ms() const;
  // Works like WorkerTransport::has_replica().
  bool has_replica(const LaneKey& lane) { return transport_.has_replica(lane); }
  const Passes& passes() const noexcept { return passes_; }
  const std::map<LaneKey, JobLane>& lanes() const noexcept { return lanes_; }

  // With these three functions, the transport reports that a worker has accepted an offer, that a
  // replica had no free slot for it, and that an attempt has ended. Unknown tokens are ignored.
  void accepted(std::uint64_t token);
  void busy(std::uint64_t token);
  void finished(std::uint64_t token, std::expected<StoredResult, Failure> outcome);
  // Works like accepted(), and frees the payload, which the transport will not read again.
  void delivered(std::uint64_t token);
  // Returns the job if the request comes from the worker of its current attempt. The attempt then
  // counts as accepted. Otherwise, it returns null.
  OpenJob* find_running(const Id& id, std::uint64_t token, const agentlib::Message& request);
  // Stores a running job's checkpoint. The checkpoint is ignored if `number` is neither 0 nor
  // higher than the attempt's last number.
  void save(OpenJob& job, std::string_view checkpoint, std::uint64_t number,
            DatabaseQueue::OnCommit on_commit);
  void set_retry_delay(OpenJob& job, std::int64_t delay_ms, DatabaseQueue::OnCommit on_commit);
  // Withdraws the offers, and with `also_running` all attempts, without counting them against their
  // jobs. Returns whether no attempt is left.
  bool interrupt(bool also_running);

 private:
  static constexpr std::int64_t kMaxAttemptBytes = 256 << 20;
  static constexpr std::int64_t kMaxCacheBytes = 32 << 20;
  // A body without its payload and metadata is about this large.
  static constexpr std::int64_t kBodyBytes = 4096;

  struct Attempt {
    OpenJob* job = nullptr;
    // This was the job's expiry when the attempt began. renew() does not extend it.
    std::int64_t ends_ms = 0;
    std::uint64_t last_save = 0;  // This is the highest checkpoint number so far.
    std::int64_t bytes = 0;       // The attempt counts this much towards kMaxAttemptBytes.
    bool is_accepted = false;
    std::optional<Replica> busy_at;  // This replica was the last to report that it is busy.
  };
  struct Tenant {
    std::deque<JobLane*> lanes;  // These lanes may be able to start an attempt, and take turns.
    std::int64_t attempt_bytes = 0;
  };

  static std::int64_t memory_of(const OpenJob& job) noexcept {
    return job.header.data_bytes + job.metadata_bytes + kBodyBytes;
  }
  std::int64_t now_ms() const noexcept { return ledger_.clock().now_ms(); }
  // Links the job to the pass in `terms`, and lets the job expire no later than that pass.
  void use_pass(OpenJob& job, const Terms& terms);
  // Sets the timer to `ms` or the job's expiry, whichever is first. If the job's pass is denied,
  // the timer expires at once.
  void set_timer(OpenJob& job, std::int64_t ms);
  // Returns when a job that waits for a busy replica is offered again, in case a new replica has
  // taken over its conversation.
  std::int64_t recheck_ms(const OpenJob& job);
  // Fails the job if it has expired or its pass is denied. Otherwise, it times out the job's
  // attempt, or makes a waiting job due.
  void on_timer(OpenJob& job);
  // Adds the job to its lane's due jobs, or sets its timer if it is not due yet.
  void enqueue(OpenJob& job);
  // Gives the lane a turn in start_attempts().
  void enqueue(JobLane& lane);
  // Removes the job from memory and cancels its attempt, without changing the database.
  void forget(OpenJob& job);
  // Ends a job whose data the database could not store, and keeps its attempts in the history.
  void fail_unstored(const DatabaseQueue::Discarded& discarded);
  // Applies denials, removes empty lanes, and queues the lanes with due jobs. It runs at least
  // every 500 ms.
  void review();
  void start_attempts();

  // Assigns a token, reads the job's body unless it is cached, and calls send().
  void begin_attempt(OpenJob& job);
  void set_memory(Attempt& attempt, std::int64_t bytes);
  // Hands the job's attempt to the transport.
  void send(OpenJob& job);
  void end_attempt(OpenJob& job);
  // Requeues an offer, unless a worker has already been chosen for it.
  void withdraw(OpenJob& job);
  // Ends the job's attempt without counting it, and lets the job wait again.
  void requeue(OpenJob& job);
  // Counts a failure against the attempt's replica, and avoids a replica that keeps failing.
  // Returns whether the replica is avoided.
  bool blame_replica(OpenJob& job, const Failure& failure);
  // Ends and counts a failed attempt. The job is retried after a backoff, or fails permanently.
  void count_failure(OpenJob& job, const Failure& failure);

  Ledger& ledger_;
  WorkerTransport& transport_;
  std::mt19937_64 random_;
  std::unordered_map<Id, OpenJob, IdHash> jobs_;
  std::set<std::pair<std::int64_t, OpenJob*>> timers_;
  std::map<LaneKey, JobLane> lanes_;
  std::map<std::uint16_t, Tenant> tenants_;
  Passes passes_;
  std::function<bool(const LaneKey&)> is_paused_ = [](const LaneKey&) { return false; };
  std::unordered_map<std::uint64_t, Attempt> attempts_;  // The key is the token.
  std::int64_t attempt_bytes_ = 0;  // The jobs with an attempt occupy this much memory.
  std::int64_t cache_bytes_ = 0;  // The bodies of jobs without an attempt occupy this much memory.
  std::int64_t review_ms_ = 0;    // The next review() is due at this time.
  bool lacks_memory_ = false;     // kMaxAttemptBytes has blocked an attempt since the last review.
  bool has_denials_ = false;      // A pass has been denied since the last review.
};

}  // namespace sluice::jobs
