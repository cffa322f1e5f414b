// The part of the golden world that makes groups.
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <span>

#include "sluice/link/group_messages.hpp"
#include "tests/golden/world.hpp"

namespace sluice::golden {

std::uint32_t World::add_member(const Id& id, Action action, bool usable) {
  const auto member = tables_->members.find_or_allocate({id, action.tenant()});
  require(member.has_value(), "no room for a member");
  tables_->set_member(
      *member,
      Action(action.kind(), action.index(), action.udp_port(), action.tenant(), id.bytes.back()),
      usable, 1);
  return *member;
}
std::uint32_t World::add_member(const Host& host, std::uint16_t tenant) {
  return add_member(agent_id(host),
                    Action(ActionKind::kAdjacency, adjacency(host), agent_port(host), tenant, 0));
}

Id World::key_of(const Id& capability, bool from_router) {
  const CapabilitySecrets secrets = capability_secrets(kHashKey);
  return route_key(capability, kTenant, from_router ? secrets.trunk : secrets.edge);
}

std::uint32_t World::set_slots(const Id& key, GroupPolicy policy,
                               const std::vector<std::uint32_t>& members, std::uint32_t next) {
  auto& groups = tables_->group_slots;
  const std::uint32_t group = *groups.find_or_allocate(key);
  const auto count = static_cast<std::uint32_t>(members.size());
  require(groups.define(group, {.next = next, .policy = policy, .room = count}, 1), "no memory");
  for (std::uint32_t at = 0; at < count; at += link::kSlotsPerCommand) {
    const std::size_t n = std::min<std::size_t>(link::kSlotsPerCommand, count - at);
    require(groups.write(group, at, std::span(members).subspan(at, n)), "no room for slots");
  }
  require(groups.set_count(group, count), "no room for slots");
  set_route(key, Action(ActionKind::kGroup, group, static_cast<std::uint16_t>(policy), kTenant, 1));
  return group;
}

void World::add_group(const Id& capability, GroupPolicy policy, const std::vector<Host>& members) {
  std::vector<std::uint32_t> all;
  std::vector<std::uint32_t> own;
  for (const Host& host : members) {
    all.push_back(add_member(host));
    if (host.port != kTrunk) own.push_back(all.back());
  }
  set_slots(key_of(capability, false), policy, all);
  set_slots(key_of(capability, true), policy, own);
}

void World::erase_group(const Id& capability) {
  for (const bool from_router : {false, true})
    tables_->group_slots.erase(*tables_->group_slots.find(key_of(capability, from_router)));
}

}  // namespace sluice::golden
