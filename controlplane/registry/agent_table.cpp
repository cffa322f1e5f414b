#include "controlplane/registry/agent_table.hpp"

#include <algorithm>
#include <utility>

#include "sluice/base/names.hpp"
#include "sluice/base/traits.hpp"

namespace sluice::controlplane {

std::uint32_t AgentTable::insert(const AgentSpec& spec, std::uint32_t added_s) {
  const std::uint32_t slot = agents_.allocate();
  Agent& agent = agents_[slot];
  agent.id = spec.id;
  agent.endpoint = spec.endpoint;
  agent.tenant = spec.tenant;
  agent.name = names_.store(spec.name);
  agent.peer = spec.peer;
  agent.kind = spec.kind;
  agent.generation = spec.generation;
  agent.contact = spec.contact;
  agent.standby = spec.standby;
  agent.added_s = added_s;
  index_.insert(slot);
  count(slot, +1);
  return slot;
}

void AgentTable::assign(std::uint32_t slot, const AgentSpec& spec, std::uint32_t added_s) {
  Agent& agent = agents_[slot];
  count(slot, -1);
  agent.endpoint = spec.endpoint;
  agent.tenant = spec.tenant;
  agent.peer = spec.peer;
  agent.kind = spec.kind;
  agent.generation = spec.generation;
  agent.contact = spec.contact;
  if (agent.standby != spec.standby) agent.added_s = added_s;
  agent.standby = spec.standby;
  agent.waits = agent.waits && spec.standby;
  if (agent.name == nullptr) agent.name = names_.store(spec.name);
  count(slot, +1);
}

void AgentTable::erase(std::uint32_t slot) {
  const Agent& agent = agents_[slot];
  count(slot, -1);
  index_.erase(slot);
  names_.release(agent.name);
  agents_.release(slot);
}

void AgentTable::count(std::uint32_t slot, int sign) {
  const Agent& agent = agents_[slot];
  if (sign > 0) {
    counts_.add(agent);
  } else {
    counts_.remove(agent);
  }
  if (agent.kind == AgentKind::kRegistered) return;
  const std::size_t block = slot / kBlock;
  if (listed_.size() <= block) listed_.resize(block + 1);
  listed_[block] = static_cast<std::uint16_t>(listed_[block] + sign);
}

std::uint32_t AgentTable::next_listed(std::uint32_t slot) const {
  while (slot < slots_end() && slot / kBlock < listed_.size()) {
    if (listed_[slot / kBlock] == 0) {
      slot = (slot / kBlock + 1) * kBlock;
      continue;
    }
    if (agents_[slot].is_used() && agents_[slot].kind != AgentKind::kRegistered) return slot;
    ++slot;
  }
  return slots_end();
}

bool AgentTable::is_member(std::uint32_t capability, bool behind_peer, std::uint16_t tenant,
                           std::uint32_t slot) const {
  const Agent& agent = agents_[slot];
  return agent.is_used() && !agent.waits && agent.tenant == tenant &&
         (agent.peer != kNoIndex) == behind_peer &&
         capabilities_.contains(agent.capabilities, capability);
}

bool is_draining(const AgentTable& agents, std::uint32_t slot) {
  static const Id kDraining = id_of_name(kDrainingName);
  const auto draining = agents.capabilities().find(kDraining);
  return draining != kNoIndex &&
         agents.capabilities().contains(agents.at(slot).capabilities, draining);
}

bool AgentTable::has_capabilities(std::uint32_t slot, std::span<const std::string> names) const {
  const auto set = capabilities_.set(agents_[slot].capabilities);
  if (set.size() != names.size()) return false;
  const bool is_sorted = std::ranges::is_sorted(names);  // Long lists are sorted.
  return std::ranges::all_of(set, [&](std::uint32_t capability) {
    const std::string& name = capabilities_.at(capability).name;
    return is_sorted ? std::ranges::binary_search(names, name)
                     : std::ranges::find(names, name) != names.end();
  });
}

bool AgentTable::set_capabilities(std::uint32_t slot, std::span<const std::string> names,
                                  const MemberChange& tell, const SetChange& tell_sets) {
  if (has_capabilities(slot, names)) return false;
  const std::uint16_t tenant = agents_[slot].tenant;
  const bool behind_peer = agents_[slot].peer != kNoIndex;
  const std::uint32_t after = capabilities_.acquire_set(names, tenant);
  const std::uint32_t before = std::exchange(agents_[slot].capabilities, after);
  const bool is_member_of_any = !agents_[slot].waits;
  for (const auto capability : capabilities_.set(before)) {
    if (!is_member_of_any || capabilities_.contains(after, capability)) continue;
    const auto is_listed = [&](std::uint32_t other) {
      return is_member(capability, behind_peer, tenant, other);
    };
    capabilities_.remove_member(capability, slot, behind_peer, tenant, std::cref(is_listed));
    tell(capability, false);
  }
  for (const auto capability : capabilities_.set(after)) {
    if (!is_member_of_any || capabilities_.contains(before, capability)) continue;
    capabilities_.add_member(capability, slot, behind_peer, tenant);
    tell(capability, true);
  }
  if (is_member_of_any) tell_sets(before, after);
  capabilities_.release_set(before);
  return before != after;
}

void AgentTable::for_each_member(std::uint32_t capability,
                                 const std::function<bool(std::uint32_t slot)>& visit) const {
  for_each_member(capability, {}, visit);
}

void AgentTable::for_each_member(std::uint32_t capability, std::span<const std::uint16_t> tenants,
                                 const std::function<bool(std::uint32_t slot)>& visit) const {
  const auto visit_all = [&](const MemberList& list) {
    for (const MemberList::Part& part : list.parts) {
      for (const std::uint32_t slot : part.slots)
        if (is_member(capability, list.behind_peers, list.tenant, slot) && !visit(slot))
          return false;
    }
    return true;
  };
  const Capability& listed = capabilities_.at(capability);
  if (tenants.empty()) {
    for (const MemberList& list : listed.lists)
      if (!visit_all(list)) return;
  }
  for (const bool behind_peers : {false, true}) {
    for (const auto tenant : tenants) {
      const MemberList* list = listed.find(behind_peers, tenant);
      if (list != nullptr && !visit_all(*list)) return;
    }
  }
}

std::size_t AgentTable::memory_bytes() const {
  return agents_.memory_bytes() + names_.memory_bytes() + index_.memory_bytes() +
         capabilities_.memory_bytes();
}

}  // namespace sluice::controlplane
