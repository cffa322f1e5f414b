// Access to the other routers of the cluster when an agent registers at this one: a router that
// already has the agent must give it up first. Implemented by controlplane/cluster/replication.
// Control thread only.
#pragma once

#include <cstdint>
#include <functional>

#include "controlplane/registry/leases.hpp"

namespace sluice::controlplane {

class OtherRouters {
 public:
  enum class Answer : std::uint8_t {
    kGiven,     // the other router gives the agent up, or is down
    kOutdated,  // it has already accepted this request of the agent or a later one
    kConflict,  // the id belongs to its configuration, or to another tenant there
    kSilent,    // it does not answer
  };

  virtual ~OtherRouters() = default;
  // Whether this router is leaving the cluster, or has left it. Its agents must then go to others.
  virtual bool is_leaving() const { return false; }
  // Whether agents that have another router should use it, for this or another reason.
  virtual bool is_out_of_service() const { return is_leaving(); }
  // Whether an agent keeps its routing keys when it returns to its preferred router.
  virtual bool allows_failback() const { return false; }
  // Call this for an agent that will move when its calls have finished.
  virtual void expect_move(const Id& /*id*/) {}
  // Whether this router has given the agent up, but still serves it.
  virtual bool is_handing_over(const Id& /*id*/) const { return false; }
  // Whether this router reaches no other one.
  virtual bool is_alone() const { return false; }
  // The round-trip time to the most distant router.
  virtual std::uint64_t round_trip_ns() const { return 0; }
  // Whether another router has an agent with this id.
  virtual bool have(const Id& id) const = 0;
  // Whether another router has this id in its configuration or under another tenant, so that the
  // agent cannot register.
  virtual bool is_taken(const Id& id, std::uint16_t tenant) const = 0;
  // Whether an operator is draining this agent at another router.
  virtual bool is_drained(const Id& /*id*/, std::uint16_t /*tenant*/) const { return false; }
  // Asks the other router to give the agent up. Calls `done` with the answer within a fraction of a
  // second, possibly before this function returns.
  virtual void ask_for(const Requester& who, std::function<void(Answer)> done) = 0;
};

}  // namespace sluice::controlplane
