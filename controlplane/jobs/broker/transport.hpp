// How the scheduler reaches workers: through agents in the daemon, and through a model in tests. A
// token identifies an attempt. No function calls back into the scheduler. One thread.
#pragma once

#include <job_parts.pb.h>
#include <cstdint>
#include <string>
#include "controlplane/jobs/store/records.hpp"
#include "sdk/core/engine/message.hpp"

namespace sluice::jobs {

// What an attempt needs besides the job's header.
struct Body {
  Terms terms;
  std::string payload;
};

// Identifies a replica by a hash of its id.
using Replica = std::uint64_t;
inline constexpr Replica kUnknownReplica = 0;

class WorkerTransport {
 public:
  // While this returns false, the transport keeps looking, and then calls Scheduler::wake().
  virtual bool has_replica(const LaneKey& lane) = 0;
  // Whether a job's conversation determines its replica, as with the policies hash and range.
  virtual bool has_affinity(const LaneKey& lane) = 0;
  // `body` stays valid until the attempt has finished or is cancelled.
  virtual void start(const LaneKey& lane, const Body& body, const JobOption& option,
                     std::int64_t timeout_ms) = 0;
  // Whether a worker has been chosen, so that cancelling the attempt may interrupt a handler.
  virtual bool has_worker(std::uint64_t token) = 0;
  // Returns the attempt's worker, or the replica that has last reported that it is busy.
  virtual Replica replica_of(std::uint64_t token) = 0;
  virtual bool is_from_worker(std::uint64_t token, const agentlib::Message& request) = 0;
  // The scheduler hears no more of the attempt. An unknown token is ignored.
  virtual void cancel(std::uint64_t token) = 0;

 protected:
  ~WorkerTransport() = default;
};

}  // namespace sluice::jobs
