#include "controlplane/delivery/capabilities/far_members.hpp"

#include "sluice/route/loaded_router.hpp"
#include "sluice/route/placeholder.hpp"

namespace sluice::controlplane {

std::uint32_t FarMembers::acquire(const Hop* hop, const MemberSpec& spec, const GroupMember& origin,
                                  bool& undecided) {
  if (hop == nullptr || hop->handle == kNoIndex) {
    undecided = undecided || (hop != nullptr && hop->is_undecided());
    return kNoIndex;
  }
  const Key key(spec.id, spec.tenant);
  Entry& entry = entries_[key];
  if (entry.member == kNoIndex) {
    const auto added = members_.add(spec);
    if (!added) {
      entries_.erase(key);
      return kNoIndex;
    }
    if (is_placeholder(spec.id)) members_.set_usable(*added, false);
    entry.member = *added;
    by_member_.emplace(*added, key);
  } else {
    // Cannot fail, because the adjacency of a hop is valid.
    [[maybe_unused]] const auto set = members_.set(entry.member, spec);
  }
  entry.origin = origin;
  ++entry.users;
  return entry.member;
}

std::optional<FarMember> FarMembers::acquire_router(const RouterMember& there,
                                                    const RouterPath& path, bool& undecided) {
  const auto acquire_as = [&](const Id& id) {
    const std::uint32_t handle = path.hop == nullptr ? kNoIndex : path.hop->handle;
    return acquire(path.hop, {id, handle, path.udp_port, there.tenant},
                   {.router = there.router, .tenant = there.tenant}, undecided);
  };
  const std::uint32_t member =
      acquire_as(there.roster ? loaded_router_id(path.router, there.roster->load) : path.router);
  if (member == kNoIndex) return std::nullopt;
  FarMember far{member, there.agents, there.tenant, path.in_zone, true, there.roster};
  if (there.roster && there.roster->has_list) {
    far.responds = !path.hop->is_down();
    far.relay = acquire_as(placeholder_id(Placeholder::kRelay, path.router));
    far.vacancy = acquire_as(placeholder_id(Placeholder::kVacancy, path.router));
  }
  return far;
}

FarMembers::Found FarMembers::acquire(const Id& capability, const PeerWeights& behind,
                                      bool has_local) {
  Found found;
  std::vector<FarMember> lost;
  for (const auto& [key, weight] : behind) {
    const auto [peer, tenant] = key;
    const Endpoint& at = peers_.at(peer).address;
    if (routers_ != nullptr && routers_->has_told(at.address)) continue;
    const Hop& hop = peers_.hop_of(peer);
    const std::uint32_t member = acquire(&hop, {Id{at.address.bytes}, hop.handle, at.port, tenant},
                                         {.peer = peer, .tenant = tenant}, found.undecided);
    if (member != kNoIndex) found.members.push_back({member, weight, tenant, false});
  }
  if (routers_ != nullptr) {
    routers_->visit_with_rosters(capability, [&](const RouterMember& there) {
      const RouterPath path = routers_->path_to(there.router);
      if (auto far = acquire_router(there, path, found.undecided))
        (path.up ? found.members : lost).push_back(*std::move(far));
    });
  }
  if (found.members.empty() && !has_local) found.members.swap(lost);
  release(lost);
  found.undecided = found.undecided && found.members.empty();
  return found;
}

void FarMembers::release(const std::vector<FarMember>& members) {
  for (const FarMember& far : members) {
    for (const std::uint32_t member : {far.member, far.relay, far.vacancy})
      if (member != kNoIndex) release_one(member);
  }
}

void FarMembers::release_one(std::uint32_t member) {
  const auto key = by_member_.find(member);
  const auto entry = entries_.find(key->second);
  if (--entry->second.users > 0) return;
  members_.remove(member);
  entries_.erase(entry);
  by_member_.erase(key);
}

std::optional<GroupMember> FarMembers::origin(std::uint32_t member) const {
  const auto key = by_member_.find(member);
  if (key == by_member_.end()) return std::nullopt;
  return entries_.at(key->second).origin;
}

}  // namespace sluice::controlplane
