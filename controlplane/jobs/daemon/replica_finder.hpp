// Asks the router whether destinations have a replica. Offering a job to a missing service instead
// would count as failed calls and dropped messages. A replica is assumed to stay until an attempt
// cannot be delivered, so jobs keep running while the control plane is down. One thread.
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
  void invalidate(const std::string& destination);
  // Returns whether a replica has been found since the last call.
  bool take_replica_found() noexcept { return std::exchange(has_found_replica_, false); }
  void forget_unused(std::uint64_t now_ns);

 private:
  struct Destination {
    std::vector<std::string> queries;  // that are left in this round
    std::uint32_t lookup = 0;
    std::uint64_t ask_ns = 0;
    std::uint64_t used_ns = 0;
    bool has_replica = false;
  };

  void ask(Destination& destination);

  DaemonAgent& agent_;
  std::map<std::string, Destination> destinations_;
  bool has_found_replica_ = false;
};

}  // namespace sluice::jobs
