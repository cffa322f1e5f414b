// Keeps an operator's drain in force when the agent registers again, and reports a new program that
// inherits it.
#include <fmt/format.h>

#include <algorithm>

#include "agent.pb.h"
#include "controlplane/registry/inband_request.hpp"
#include "sluice/base/stand_in.hpp"
#include "sluice/base/traits.hpp"

namespace sluice::controlplane {

// An agent that an operator is draining is unaware of this, and its request must not end the drain.
// Returns whether the request comes from another program than the one that was drained.
bool InBand::keep_draining(const Request& request, const agent::Register& body,
                           std::vector<std::string>& capabilities) {
  const AgentTable& agents = registry_.agents();
  const Id& id = request.envelope.source;
  const Id replica = replica_id(id, body.name());
  auto held = agents.find(id);
  if (held == kNoIndex && replica != id) held = agents.find(replica);
  const bool is_drained =
      held != kNoIndex
          ? is_draining(agents, held)
          : others_ != nullptr && others_->is_drained(replica, request.envelope.tenant.get());
  if (!is_drained || std::ranges::find(capabilities, kDrainingName) != capabilities.end())
    return false;
  capabilities.emplace_back(kDrainingName);
  std::ranges::sort(capabilities);
  if (held == kNoIndex) return replica == id && !body.standby() && !body.arriving();
  if (replica != id) {
    if (agents.at(held).id == replica) registry_.inherited_drains.expect_move(replica);
    return false;
  }
  return registry_.leases.is_other_program(agents.at(held), body.incarnation(), request.from) &&
         !(body.arriving() && registry_.inherited_drains.take_move(id));
}

void InBand::report_inherited_drain(const Id& id, const std::string& name, Outcome& outcome) {
  registry_.inherited_drains.add(id);
  if (outcome.log.empty())
    outcome.log = fmt::format("event=agent_restarted id={} name={}", to_string(id), name);
  outcome.log += " drain=inherited";
  outcome.warn = true;
}

}  // namespace sluice::controlplane
