// The scheduler reaches workers through this interface, which the daemon implements with agents,
// and tests with a model. A token identifies an attempt. No function calls back into the scheduler.
// Use it from one thread only.
#pragma once

#include <job_parts.pb.h>
#include <cstdint>
#include <string>
#include "controlplane/jobs/store/records.hpp"
#include "sdk/core/engine/common/message.hpp"

namespace sluice::jobs {

// Holds the decrypted parts of a job that an attempt needs.
struct Body {
  Terms terms;
  std::string payload;
  AttemptRecord attempt = {};  // This describes the current attempt.
};

// Identifies a replica by a hash of its id.
using Replica = std::uint64_t;
inline constexpr Replica kUnknownReplica = 0;

class WorkerTransport {
 public:
  // While this returns false, the transport keeps looking, and then calls Scheduler::wake().
  virtual bool has_replica(const LaneKey& lane) = 0;
  // Returns whether a job's conversation determines its replica, as with the policies `hash` and
  // `range`.
  virtual bool has_affinity(const LaneKey& lane) = 0;
  // Offers a job to the lane's destination. `option` contains the attempt's token. `body` stays
  // valid until the attempt has finished or is cancelled, but its payload only until the transport
  // calls Scheduler::delivered().
  virtual void start(const LaneKey& lane, const Body& body, const JobOption& option,
                     std::int64_t timeout_ms) = 0;
  // Returns whether a worker has been chosen, so that cancelling may interrupt a handler.
  virtual bool has_worker(std::uint64_t token) = 0;
  // Returns the attempt's worker, or the replica that has last answered the offer.
  virtual Replica replica_of(std::uint64_t token) = 0;
  // Returns the name or id of the attempt's worker, or an empty string if it is not known.
  virtual std::string worker_name(std::uint64_t /*token*/) { return {}; }
  // Returns whether the request comes from the attempt's worker, or from that worker's service.
  virtual bool is_from_worker(std::uint64_t token, const agentlib::Message& request) = 0;
  // For this long, the lane's offers treat the replica as busy.
  virtual void avoid(const LaneKey& lane, Replica replica, std::int64_t ms) = 0;
  // Ends the attempt without reporting an outcome. An unknown token is ignored.
  virtual void cancel(std::uint64_t token) = 0;

 protected:
  ~WorkerTransport() = default;
};

}  // namespace sluice::jobs
