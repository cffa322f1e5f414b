// Finds what was added with a command, so that `sluice config show` prints it beside what the
// configuration file defines.
#include "config/change/added.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/routing/tables/peers.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::uint32_t kSlotsAtATime = 65536;

config::StaticAgent shown(const AgentTable& agents, const Agent& agent) {
  return {.id = agent.id,
          .name = std::string(agent.name_view()),
          .tenant = agent.tenant,
          .endpoint = agent.endpoint,
          .capabilities = agents.capabilities().names_of(agent.capabilities)};
}

}  // namespace

config::AddedByCommand added_by_command(ControlThread& control, const Subsystems& subsystems) {
  config::AddedByCommand added;
  control.run([&] {
    for (const auto number : subsystems.peers.all()) {
      const PeerInfo& peer = subsystems.peers.at(number);
      if (!peer.configured) added.peers.push_back({.name = peer.name, .address = peer.address});
    }
  });
  bool more = true;
  for (std::uint32_t first = 0; more; first += kSlotsAtATime) {
    more = control.run([&] {
      const AgentTable& agents = subsystems.registry.agents();
      const std::uint32_t last = std::min(agents.slots_end(), first + kSlotsAtATime);
      for (std::uint32_t slot = first; slot < last; ++slot) {
        const Agent& agent = agents.at(slot);
        if (agent.is_used() && agent.kind == AgentKind::kStatic && !agent.is_configured())
          added.agents.push_back(shown(agents, agent));
      }
      return last < agents.slots_end();
    });
  }
  return added;
}

}  // namespace sluice::controlplane
