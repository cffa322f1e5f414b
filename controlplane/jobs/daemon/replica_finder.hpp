// Asks the router whether destinations have a replica. Offering a job to a missing service instead
// would count as failed calls and dropped messages. A replica is assumed to stay until an attempt
// cannot be delivered, so jobs keep running while the control plane is down. Use it from one thread
// only.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>
#include "controlplane/jobs/daemon/agents.hpp"

namespace sluice::jobs {

class ReplicaFinder {
 public:
  explicit ReplicaFinder(DaemonAgent& agent) noexcept : agent_(agent) {}

  // Returns what is known, and asks again at most once per second while the answer is no.
  bool has_replica(const std::string& destination, std::uint64_t now_ns);
  // Forgets that the destination has a replica, so that has_replica() asks the router again.
  void invalidate(const std::string& destination);
  // Returns whether a replica has been found since the last call.
  bool take_replica_found() noexcept { return std::exchange(has_found_replica_, false); }
  // Removes the destinations that has_replica() was not asked about for a minute.
  void forget_unused(std::uint64_t now_ns);

 private:
  struct Destination {
    std::vector<std::string> queries;  // These Resolve requests remain to be sent in this round.
    std::uint32_t lookup = 0;          // This is the id of the driver's latest lookup.
    std::uint64_t ask_ns = 0;          // The next round of queries may start at this time.
    std::uint64_t used_ns = 0;         // has_replica() was last called at this time.
    bool has_replica = false;
  };

  // Sends the remaining queries one after another, until one of them finds a replica.
  void ask(Destination& destination);

  DaemonAgent& agent_;
  std::map<std::string, Destination> destinations_;
  bool has_found_replica_ = false;
};

}  // namespace sluice::jobs
