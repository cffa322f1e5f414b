// A lane holds the open (waiting or running) jobs of one service for one destination, and decides
// which of them is offered next. An offer is an attempt that no worker has accepted yet. A window
// limits the offers, so that a backlog does not delay live calls at a busy replica. Use it from one
// thread only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <vector>
#include "controlplane/jobs/broker/clock.hpp"
#include "controlplane/jobs/broker/replica_health.hpp"
#include "controlplane/jobs/broker/transport.hpp"

namespace sluice::jobs {

class JobLane;

// Describes a submitter's pass on which open jobs depend.
struct PassUse {
  std::uint16_t tenant = 0;
  std::uint32_t expires_s = 0;
  std::uint32_t key = 0;  // The tenant key with this id has signed the pass.
  std::size_t jobs = 0;   // This many open jobs use the pass.
  std::string denial;     // If the control plane has denied the pass, this text says why.
};
using Passes = std::map<std::string, PassUse>;  // The key is the text of the pass's claims.

struct OpenJob {
  static constexpr std::uint16_t kSuspectLosses = 2;

  Header header;
  JobLane* lane = nullptr;
  Passes::iterator pass;
  std::int64_t ends_ms = 0;   // The job fails at this time, when its lifetime or its pass expires.
  std::int64_t timer_ms = 0;  // The job's timer in the scheduler expires at this time.
  std::uint64_t token = 0;    // The token identifies the current attempt, and is 0 without one.
  // This is the replica that runs the job, or the busy one to which the job has affinity.
  Replica replica = kUnknownReplica;
  std::uint8_t priority = 0;
  // Counts the worker shutdowns since the last checkpoint that did not cost the job an attempt.
  std::uint8_t shutdowns = 0;
  bool is_blocked = false;  // The database did not return the payload for the latest attempt.
  std::uint16_t metadata_bytes = 0;
  // The body is in memory during an attempt, and before one if the scheduler's cache has room.
  std::unique_ptr<Body> body;

  // Returns whether the job has lost so many workers that it may be what crashes them.
  bool is_suspect() const noexcept { return header.losses >= kSuspectLosses; }
};

class JobLane {
 public:
  explicit JobLane(LaneKey its_key) : key(std::move(its_key)) {}

  // A job is due when its delay has passed and it has no attempt. A job's header and replica must
  // not change between these two calls.
  void add_due(OpenJob& job) { due_[queue_of(job)].insert(&job); }
  void remove_due(OpenJob& job);
  // Returns the job to offer now, if there is one.
  OpenJob* next() const;
  // Returns the earliest due time among the due jobs and the offers, or kNeverMs.
  std::int64_t oldest_due_ms() const;

  // The scheduler reports the stages of an attempt with these three functions. Each acceptance
  // widens the window by one, up to a limit.
  void offered(OpenJob& job);
  void accepted(OpenJob& job, Replica worker);
  void ended(OpenJob& job);
  // Narrows the window because the replicas are busy, and returns the offers beyond it.
  std::vector<OpenJob*> narrow();
  // Records that only this busy replica can take the offer, which then no longer counts against the
  // window. Only one offer may wait for each replica. If there are now two, this returns the later
  // one for the caller to withdraw, and otherwise null.
  OpenJob* wait_for(OpenJob& job, Replica replica);
  const std::vector<OpenJob*>& offers() const noexcept { return offers_; }
  // Returns how many attempts each worker is running.
  const std::map<Replica, std::size_t>& workers() const noexcept { return workers_; }

  // Suspects first run one at a time. The limit doubles whenever one succeeds, and starts again
  // whenever one loses its worker.
  bool admits_suspect() const noexcept { return suspects_.size() < max_suspects_; }
  void succeeded(const OpenJob& job);
  void isolate_suspects() noexcept { max_suspects_ = 1; }
  // Returns whether the job is a suspect whose attempt has overlapped with that of another suspect.
  bool has_overlapped(const OpenJob& job) const {
    return suspects_.contains(&job) && sole_suspect_ != &job;
  }

  const LaneKey key;
  std::size_t jobs = 0;  // The lane has this many open jobs.
  // This text explains why the latest job could not start. It is empty if the replicas were busy.
  std::string obstacle;
  ReplicaHealth health;
  std::int64_t backoff_until_ms = 0;
  std::int64_t offered_ms = 0;  // The latest attempt began at this time.
  // Since this time, jobs have been due, but no attempt has been accepted or has ended.
  std::int64_t waiting_since_ms = kNeverMs;
  bool is_paused = false;  // An operator has paused the lane.
  bool is_queued = false;  // The lane is in its tenant's round-robin queue in the scheduler.

 private:
  struct Older {
    bool operator()(const OpenJob* a, const OpenJob* b) const noexcept {
      return std::tie(a->header.due_ms, a->header.seq) < std::tie(b->header.due_ms, b->header.seq);
    }
  };
  // Due jobs share a queue if they have the same replica, priority and is_suspect().
  using QueueKey = std::pair<Replica, int>;
  static QueueKey queue_of(const OpenJob& job) noexcept {
    return {job.replica, 2 * job.priority + (job.is_suspect() ? 1 : 0)};
  }
  // Returns the window's size while the replicas are busy.
  std::size_t narrow_window() const noexcept;
  // Undoes wait_for().
  void stop_waiting(const OpenJob& job);

  std::map<QueueKey, std::set<OpenJob*, Older>> due_;  // No set is empty.
  std::vector<OpenJob*> offers_;                       // The oldest offer comes first.
  std::map<Replica, OpenJob*> waiting_;                // These offers were passed to wait_for().
  std::map<Replica, std::size_t> workers_;  // The value counts the worker's running attempts.
  std::set<const OpenJob*> suspects_;       // These jobs were suspects when their attempts began.
  const OpenJob* sole_suspect_ = nullptr;   // This one has been the only suspect since then.
  std::size_t max_suspects_ = 1;
  std::size_t window_ = 2;
  std::size_t running_ = 0;
  // Counts all attempts accepted so far, so that every eighth one can ignore the priority.
  std::size_t accepted_ = 0;
};

}  // namespace sluice::jobs
