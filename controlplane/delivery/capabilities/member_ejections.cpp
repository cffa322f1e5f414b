// MemberGroups: the members that are out of the rotation of one address.
#include "controlplane/delivery/capabilities/member_groups.hpp"

namespace sluice::controlplane {

bool MemberGroups::is_member(const Id& address, std::uint32_t slot) const {
  const auto known = by_id_.find(address);
  return known != by_id_.end() && member_of(slot) != kNoIndex && holds(known->second, slot);
}

bool MemberGroups::is_ejected(const Id& address, std::uint32_t slot) const {
  if (ejected_.empty()) return false;
  const auto known = by_id_.find(address);
  return known != by_id_.end() && ejected_.contains({known->second, member_of(slot)});
}

void MemberGroups::set_ejected(const Id& address, std::uint32_t slot, bool ejected) {
  if (!is_member(address, slot) || is_ejected(address, slot) == ejected) return;
  const std::uint32_t number = by_id_.at(address);
  const std::uint32_t member = member_of(slot);
  const std::uint16_t tenant = agents_.at(slot).tenant;
  if (ejected) {
    ejected_.emplace(number, member);
  } else {
    ejected_.erase({number, member});
  }
  addresses_[number].needs_roster = true;
  note_roster(number, tenant);
  for_each_group(addresses_[number], tenant, [&](AddressGroup& group) {
    writer_.take_out(group, member);
    if (serves(group, member))
      ejected ? GroupWriter::add_ejected(group, member) : writer_.add(group, member);
    if (group.dirty) touch(number, tenant);
  });
}

MemberGroups::ReplicaCount MemberGroups::count_replicas(const RosterKey& key) const {
  ReplicaCount found;
  for (const std::uint32_t slot : replicas_of(key)) {
    ++found.registered;
    if (is_usable(slot) && !cohorts_[seats_[slot].set].traits.draining) ++found.available;
  }
  return found;
}

}  // namespace sluice::controlplane
