#include "controlplane/delivery/capabilities/cluster_table.hpp"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

namespace sluice::controlplane {

Id with_tenant(Id id, std::uint16_t tenant) {
  id.bytes[0] ^= static_cast<std::uint8_t>(tenant >> 8);
  id.bytes[1] ^= static_cast<std::uint8_t>(tenant);
  return id;
}

void ClusterTable::add_local(const ListedReplica& replica, std::uint16_t tenant,
                             std::uint32_t member) {
  entries_.push_back({replica, tenant, Distance::kHere, member, member});
}

void ClusterTable::add(const FarMember& router) {
  for (ListedReplica replica : router.roster->replicas) {
    const std::uint32_t edge = replica.usable ? router.member : router.vacancy;
    const std::uint32_t trunk = replica.usable ? router.relay : router.vacancy;
    replica.usable = replica.usable && router.responds;
    const Distance distance = router.in_zone ? Distance::kZone : Distance::kElsewhere;
    entries_.push_back({replica, router.tenant, distance, edge, trunk});
  }
}

// Two routers list a replica while it moves, or after one of them has failed.
std::vector<ClusterTable::Entry> ClusterTable::distinct_entries() const {
  std::vector<Entry> entries = entries_;
  std::ranges::stable_sort(entries, {}, [](const Entry& entry) {
    return std::tuple(entry.replica.id, !entry.replica.usable, entry.distance);
  });
  const auto repeated =
      std::ranges::unique(entries, {}, [](const Entry& entry) { return entry.replica.id; });
  entries.erase(repeated.begin(), repeated.end());
  return entries;
}

void ClusterTable::keep_nearest(std::vector<Entry>& entries, Nearness prefer) {
  using Rank = std::pair<bool, Distance>;
  const Distance farthest = prefer == Nearness::kZone ? Distance::kElsewhere : Distance::kZone;
  const auto rank = [farthest](const Entry& entry) {
    return Rank(!entry.replica.usable, std::min(entry.distance, farthest));
  };
  std::map<KeyRange, Rank> best;
  for (const Entry& entry : entries) {
    Rank& known = best.try_emplace(entry.replica.range, rank(entry)).first->second;
    known = std::min(known, rank(entry));
  }
  std::erase_if(entries, [&](const Entry& entry) {
    return rank(entry).second != best.at(entry.replica.range).second;
  });
}

std::vector<std::uint32_t> ClusterTable::owners(std::span<const Entry> entries,
                                                GroupPolicy policy) {
  if (policy == GroupPolicy::kHash) {
    std::vector<HashMember> members;
    for (const Entry& entry : entries)
      members.push_back({with_tenant(entry.replica.id, entry.tenant), entry.replica.weight});
    return hash_slots(members);
  }
  std::vector<RangeMember> members;
  for (const Entry& entry : entries)
    members.push_back({entry.replica.id, entry.replica.range});
  return range_slots(members);
}

ClusterTable::Slots ClusterTable::build(GroupPolicy policy, Nearness prefer) const {
  std::vector<Entry> entries = distinct_entries();
  if (prefer != Nearness::kAny) keep_nearest(entries, prefer);
  Slots slots;
  for (const std::uint32_t owner : owners(entries, policy)) {
    slots.edge.push_back(entries[owner].edge);
    slots.trunk.push_back(entries[owner].trunk);
  }
  return slots;
}

}  // namespace sluice::controlplane
