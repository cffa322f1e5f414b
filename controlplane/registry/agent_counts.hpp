// Counts the agents of a table by tenant, kind and contact, and the standbys among them. The table
// calls add() and remove() for each agent; all others only read the counts. One thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "controlplane/registry/agent.hpp"

namespace sluice::controlplane {

class AgentCounts {
 public:
  void add(const Agent& agent) {
    ++by_kind_[static_cast<std::size_t>(agent.kind)];
    if (by_tenant_.size() <= agent.tenant) by_tenant_.resize(agent.tenant + std::size_t{1});
    ++by_tenant_[agent.tenant].all;
    if (agent.kind == AgentKind::kStatic) ++by_tenant_[agent.tenant].statics;
    if (by_contact_.size() <= agent.contact) by_contact_.resize(agent.contact + std::size_t{1});
    ++by_contact_[agent.contact];
    if (agent.standby) ++standbys_;
  }
  // The agent's data must be the same as in the call of add().
  void remove(const Agent& agent) {
    --by_kind_[static_cast<std::size_t>(agent.kind)];
    --by_tenant_[agent.tenant].all;
    if (agent.kind == AgentKind::kStatic) --by_tenant_[agent.tenant].statics;
    --by_contact_[agent.contact];
    if (agent.standby) --standbys_;
  }

  std::size_t of(std::uint16_t tenant) const {
    return tenant < by_tenant_.size() ? by_tenant_[tenant].all : 0;
  }
  std::size_t static_of(std::uint16_t tenant) const {
    return tenant < by_tenant_.size() ? by_tenant_[tenant].statics : 0;
  }
  std::size_t of(AgentKind kind) const { return by_kind_[static_cast<std::size_t>(kind)]; }
  const std::vector<std::size_t>& by_contact() const { return by_contact_; }
  std::size_t standbys() const { return standbys_; }

 private:
  struct OfTenant {
    std::size_t all = 0;
    std::size_t statics = 0;
  };

  std::vector<OfTenant> by_tenant_;
  std::array<std::size_t, 4> by_kind_{};
  std::vector<std::size_t> by_contact_;
  std::size_t standbys_ = 0;
};

}  // namespace sluice::controlplane
