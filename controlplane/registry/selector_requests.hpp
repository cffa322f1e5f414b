// The requests of agents that concern selectors: an agent changes its own selectors, or requests
// the agents that a record concerns. Implemented by controlplane/delivery/selectors. Control thread
// only.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "agent.pb.h"
#include "sluice/base/ids.hpp"

namespace sluice::controlplane {

class SelectorRequests {
 public:
  virtual ~SelectorRequests() = default;

  // Whether an operator has given the agent selectors, which cannot move to another router.
  virtual bool is_pinned(const Id& agent) const = 0;
  // Adds the state of the agent's selectors to the reply to a registration.
  virtual void add_state(const Id& agent, agent::RegisterReply& reply) const = 0;
  // Calls `done` when the change is durable or refused. Never calls it if an earlier change of the
  // agent is still being written: the agent has repeated its request too early, and will do so
  // again.
  virtual void change(const Id& agent, const agent::SelectorChange& change,
                      std::function<void(const agent::SelectorState&)> done) = 0;
  // Removes the agent's own selectors that are not allowed. Returns false if that is not possible
  // yet, because an earlier change is being written.
  virtual bool keep_only(const Id& agent, const std::function<bool(std::string_view)>& allows) = 0;
  // Call this before select() if the publisher will cache the answer. `send` sends it a recall.
  virtual void lease(const Id& publisher, const agent::RecordQuery& record,
                     const std::vector<std::uint16_t>& tenants,
                     const std::function<void(const agent::ResolveReply&)>& send) = 0;
  virtual void release(const Id& publisher, std::uint64_t recall) = 0;
  // Looks for agents of these tenants, the first of which asks, also at other routers. Calls `done`
  // once. Returns whether the answer depends on other routers.
  virtual bool select(const agent::RecordQuery& record, std::vector<std::uint16_t> tenants,
                      std::function<void(const agent::ResolveReply&)> done) = 0;
};

}  // namespace sluice::controlplane
