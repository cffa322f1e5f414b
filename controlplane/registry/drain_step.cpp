#include "controlplane/registry/drain_step.hpp"

#include <algorithm>

#include "sluice/base/stand_in.hpp"
#include "sluice/base/traits.hpp"

namespace sluice::controlplane {

bool DrainStep::prepare(RegistrationContext& context) {
  const AgentTable& agents = registry_.agents();
  const Id& id = context.who.id;
  const Id replica = replica_id(id, context.body.name());
  const bool is_stand_in = replica != id;
  auto slot = agents.find(id);
  if (slot == kNoIndex && is_stand_in) slot = agents.find(replica);
  const bool is_drained = slot != kNoIndex ? is_draining(agents, slot)
                                           : is_drained_elsewhere_(replica, context.who.tenant);
  const auto requested = context.lease.capabilities;
  if (!is_drained || std::ranges::find(requested, kDrainingName) != requested.end()) return true;

  capabilities_.assign(requested.begin(), requested.end());
  capabilities_.emplace_back(kDrainingName);
  std::ranges::sort(capabilities_);
  context.lease.capabilities = capabilities_;
  if (!is_stand_in) {
    context.inherits_drain = is_successor(context, slot);
  } else if (slot != kNoIndex && agents.at(slot).id == replica) {
    registry_.inherited_drains.expect_move(replica);
  }
  return true;
}

// Returns whether the request comes from another program than the drained one. `slot` is kNoIndex
// if only another router has that agent.
bool DrainStep::is_successor(const RegistrationContext& context, std::uint32_t slot) {
  const agent::Register& body = context.body;
  if (slot == kNoIndex) return !body.standby() && !body.arriving();
  return registry_.leases.is_other_program(registry_.agents().at(slot), body.incarnation(),
                                           context.who.endpoint) &&
         !(body.arriving() && registry_.inherited_drains.take_move(context.who.id));
}

// Every reply has the warning, because the first one may be lost.
void DrainStep::add_to_reply(RegistrationContext& context, const Leases::Granted& /*granted*/,
                             agent::RegisterReply& reply) {
  InheritedDrains& drains = registry_.inherited_drains;
  if (context.inherits_drain) drains.add(context.who.id);
  if (!drains.all().contains(context.who.id)) return;
  reply.set_message(
      "this agent gets no new requests, because an earlier process or connection with its name was "
      "drained; an operator can end the drain with `sluice agent drain --stop`");
}

}  // namespace sluice::controlplane
