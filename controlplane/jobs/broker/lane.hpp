// The open jobs of one service for one destination, and the rules for which of them is offered
// next. Few offers wait at a busy replica, so that a backlog does not delay live calls. One thread.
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
#include "controlplane/jobs/broker/transport.hpp"

namespace sluice::jobs {

class JobLane;

struct PassUse {
  std::uint16_t tenant = 0;
  std::uint32_t expires_s = 0;
  std::uint32_t key = 0;  // the id of the tenant key that has signed the pass
  std::size_t jobs = 0;
  std::string denial;
};
using Passes = std::map<std::string, PassUse>;  // by their claims

struct OpenJob {
  Header header;
  JobLane* lane = nullptr;
  Passes::iterator pass;
  std::int64_t ends_ms = 0;
  std::int64_t timer_ms = 0;
  std::uint64_t token = 0;  // of its attempt, or 0
  // The replica that runs the job, or the busy one to which the job has affinity.
  Replica replica = kUnknownReplica;
  std::uint8_t priority = 0;
  std::uint8_t shutdowns = 0;  // of its workers that have not counted, since the last checkpoint
  std::unique_ptr<Body> body;  // exists during an attempt, and before one if the cache has room

  // Such a job may be what crashes its workers.
  bool is_suspect() const noexcept { return header.losses >= 2; }
};

class JobLane {
 public:
  explicit JobLane(LaneKey its_key) : key(std::move(its_key)) {}

  // A job's header and replica must not change between these two calls.
  void add_due(OpenJob& job) { due_[queue_of(job)].insert(&job); }
  void remove_due(OpenJob& job);
  // Returns the job to offer now, if there is one.
  OpenJob* next() const;
  std::int64_t oldest_due_ms() const;

  void offered(OpenJob& job);
  void accepted(OpenJob& job, Replica worker);
  void ended(OpenJob& job);
  // Narrows the window because the replicas are busy, and returns the offers beyond it.
  std::vector<OpenJob*> narrow();
  // Notes that only this busy replica can take the offer, which then leaves the window. One offer
  // waits for each replica, so this returns the later one if there are two.
  OpenJob* wait_for(OpenJob& job, Replica replica);
  const std::vector<OpenJob*>& offers() const noexcept { return offers_; }

  const LaneKey key;
  std::size_t jobs = 0;
  std::string obstacle;  // explains why the latest job could not start
  std::int64_t paused_until_ms = 0;
  std::int64_t missing_since_ms = kNeverMs;  // Jobs have been due without a replica since then.
  bool is_queued = false;                    // for its tenant's turn

 private:
  struct Older {
    bool operator()(const OpenJob* a, const OpenJob* b) const noexcept {
      return std::tie(a->header.due_ms, a->header.seq) < std::tie(b->header.due_ms, b->header.seq);
    }
  };
  using QueueKey = std::pair<Replica, int>;
  static QueueKey queue_of(const OpenJob& job) noexcept {
    return {job.replica, 2 * job.priority + (job.is_suspect() ? 1 : 0)};
  }
  std::size_t narrow_window() const noexcept;
  void stop_waiting(const OpenJob& job);

  std::map<QueueKey, std::set<OpenJob*, Older>> due_;  // No set is empty.
  std::vector<OpenJob*> offers_;                       // that no worker has accepted, oldest first
  std::map<Replica, OpenJob*> waiting_;                // the offers of wait_for()
  std::map<Replica, std::size_t> workers_;             // with their numbers of running attempts
  const OpenJob* suspect_ = nullptr;                   // Suspects run one at a time.
  std::size_t window_ = 2;
  std::size_t running_ = 0;
  std::size_t accepted_ = 0;
};

}  // namespace sluice::jobs
