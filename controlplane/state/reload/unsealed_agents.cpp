#include "controlplane/state/reload/unsealed_agents.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>

#include "sluice/base/quantities.hpp"

namespace sluice::controlplane {

namespace {

// A router does not know which agents have lists of callers.
std::vector<std::string> notes_on_lowering(const config::Config& before,
                                           const config::Config& after) {
  std::vector<std::string> notes;
  for (const config::Tenant& earlier : before.tenants) {
    if (earlier.seal == Seal::kOff) continue;
    const auto tenant = std::ranges::find(after.tenants, earlier.id, &config::Tenant::id);
    if (tenant == after.tenants.end() || tenant->seal >= earlier.seal) continue;
    if (earlier.seal == Seal::kRequired) {
      notes.push_back(
          fmt::format("without 'seal: required', agents of tenant {} whose pass has --call are "
                      "rejected, except at a gateway",
                      earlier.id));
    }
    if (tenant->seal == Seal::kOff) {
      notes.push_back(
          fmt::format("with 'seal: off', agents of tenant {} reject the calls of others if they "
                      "limit their callers, or their pass was made under 'required'",
                      earlier.id));
    }
  }
  return notes;
}

}  // namespace

std::vector<std::string> unsealed_agents(const Registry& registry, const config::Config& before,
                                         const config::Config& after, Seal at_least) {
  using quantities::counted;
  // The static agents of each such tenant, without those that the configuration's check names.
  std::map<std::uint16_t, std::uint64_t> added;
  for (const config::Tenant& tenant : after.tenants)
    if (std::max(tenant.seal, at_least) == Seal::kRequired) added[tenant.id] = 0;
  for (const config::Tenant& tenant : before.tenants)
    if (tenant.seal == Seal::kRequired) added.erase(tenant.id);
  std::vector<std::string> notes = notes_on_lowering(before, after);
  if (added.empty()) return notes;
  const AgentTable& agents = registry.agents();
  for (auto slot = agents.next_listed(0); slot < agents.slots_end();
       slot = agents.next_listed(slot + 1)) {
    const Agent& agent = agents.at(slot);
    if (agent.kind != AgentKind::kStatic || agent.is_configured()) continue;
    if (const auto of_tenant = added.find(agent.tenant); of_tenant != added.end())
      ++of_tenant->second;
  }

  for (const auto& [tenant, statics] : added) {
    if (const std::uint64_t count = statics + registry.leases.count(tenant, Seals::kNo)) {
      notes.push_back(
          fmt::format("'seal: required' cuts off {} of tenant {} that cannot seal (encrypt); see: "
                      "sluice agent list --tenant {} --cannot-seal",
                      counted(count, "agent"), tenant, tenant));
    }
    if (const std::uint64_t count = registry.leases.count(tenant, Seals::kUnknown)) {
      notes.push_back(fmt::format(
          "'seal: required' may cut off {} of tenant {} whose support for encryption is unknown "
          "since the control plane started; with 'seal: offered' the control plane finds out",
          counted(count, "agent"), tenant));
    }
  }
  return notes;
}

}  // namespace sluice::controlplane
