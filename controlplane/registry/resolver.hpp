// The answer to an agent's request to resolve a name, an id or a capability: first the agents of
// this router, then the agents of other routers. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "agent.pb.h"
#include "controlplane/registry/address_leases.hpp"
#include "controlplane/registry/agent_finder.hpp"
#include "controlplane/registry/agent_table.hpp"
#include "controlplane/registry/tenants.hpp"

namespace sluice::controlplane {

class Resolver {
 public:
  // `body` must have been checked. `asker`: the requester's tenant, which is one of `tenants`.
  Resolver(const agent::Resolve& body, const Tenants& tenants, std::uint16_t asker);

  const Id& id() const { return sought_.id; }
  void add_router(const std::string& name);
  void add_agents_of(const AgentTable& agents,
                     const std::function<bool(std::uint32_t slot)>& is_available);
  // Adds the agents that match this address, if any, and how long the address may be used.
  void add_address(const Id& address, std::uint32_t lease_s, const AddressLeases& addresses,
                   const AgentTable& agents,
                   const std::function<bool(std::uint32_t slot)>& is_available);
  void add(const FoundAgents& found);

  // Whether the answer is complete without other routers. If not, sought() returns what to request
  // from them.
  bool is_complete() const { return complete_; }
  const Sought& sought() const { return sought_; }
  std::string reply() const;  // serialized

 private:
  bool may_know(const Id& agent, std::uint16_t tenant) const;
  bool add(agent::Member member);
  bool add_agent(const AgentTable& agents, std::uint32_t slot,
                 const std::function<bool(std::uint32_t slot)>& is_available);

  Sought sought_;
  std::vector<std::uint16_t> serving_;  // tenants whose agents count as members
  std::vector<std::string> wanted_;     // The names and patterns of Resolve.member_of.
  agent::ResolveReply reply_;
  std::vector<std::string> silent_;  // routers that did not answer
  bool complete_ = false;
};

}  // namespace sluice::controlplane
