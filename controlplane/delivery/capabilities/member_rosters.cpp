// MemberGroups: the rosters that describe this router's members to the other routers.
#include <algorithm>
#include <utility>

#include "controlplane/delivery/capabilities/member_groups.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/stand_in.hpp"
#include "sluice/base/traits.hpp"

namespace sluice::controlplane {

// Returns how long a drained member stays in the list of an address, or nothing if no tenant
// chooses its members by key.
std::optional<std::uint32_t> MemberGroups::listed_drain_s(const Id& address) const {
  std::optional<std::uint32_t> drain_s;
  const BookedAddress* booked = book_.find(address);
  if (booked == nullptr) return drain_s;
  for (const AddressUse& use : booked->uses) {
    if (!is_in_turn(use.settings.policy))
      drain_s = std::max(drain_s.value_or(0), use.settings.drain_s);
  }
  return drain_s;
}

bool MemberGroups::keeps_keys(std::uint32_t member, std::uint32_t drain_s) const {
  const auto state = drains_.find(member);
  return state == drains_.end() ||
         (!state->second.done && now_ns_ < state->second.since_ns + (drain_s * kNsPerSecond));
}

// An agent whose path is still being looked up counts as usable, as all do after a restart.
bool MemberGroups::is_usable(std::uint32_t slot) const {
  if (slot >= seats_.size()) return false;
  const Seat& seat = seats_[slot];
  if (seat.place != Place::kMember) return seat.place == Place::kUndecided;
  return !seat.away && programmer_.members().is_usable(seat.member) &&
         !departing_until_ns_.contains(seat.member);
}

// Returns the slots of this router's replicas, but at most one more than a roster can have.
std::set<std::uint32_t> MemberGroups::replicas_of(const RosterKey& key) const {
  std::set<std::uint32_t> slots;
  if (const auto known = by_id_.find(key.first); known != by_id_.end()) {
    visit_holders(known->second, std::span(&key.second, 1), [&](std::uint32_t slot) {
      if (agents_.at(slot).peer == kNoIndex && seats_[slot].place != Place::kNoPath)
        slots.insert(slot);
      return slots.size() <= Roster::kMaxReplicas;
    });
  }
  return slots;
}

OwnRoster MemberGroups::roster(const RosterKey& key) const {
  const std::set<std::uint32_t> slots = replicas_of(key);
  if (slots.size() > Roster::kMaxReplicas) return {std::nullopt, slots.size()};
  // Through this list, a drain follows the agent to its next router.
  const bool lists_drained = key.first == id_of_name(kDrainingName);
  const auto drain_s = listed_drain_s(key.first);
  Roster result{.weight = 0, .has_list = lists_drained || drain_s.has_value(), .replicas = {}};
  for (const std::uint32_t slot : slots) {
    const Seat& seat = seats_[slot];
    const MemberTraits& traits = cohorts_[seat.set].traits;
    const Agent& agent = agents_.at(slot);
    if (is_ejected(key.first, slot)) {
      if (is_usable(slot) && !traits.draining && result.ejected++ == 0)
        result.reserve = replica_id(agent.id, agent.name_view());
      continue;
    }
    if (is_usable(slot) && !traits.draining) result.weight += traits.weight;
    const bool owns_keys = seat.place == Place::kMember
                               ? keeps_keys(seat.member, drain_s.value_or(0))
                               : !traits.draining;
    if (!lists_drained && !(drain_s && owns_keys)) continue;
    result.replicas.push_back(
        {replica_id(agent.id, agent.name_view()), traits.weight, traits.range, is_usable(slot)});
  }
  if (const auto load = loads_.find(key); load != loads_.end() && !result.has_list)
    result.load = load->second;
  const auto usable = [this](std::uint32_t slot) { return is_usable(slot); };
  const bool count_suffices = !result.has_list && result.load == 0 && result.ejected == 0 &&
                              result.weight == slots.size() && std::ranges::all_of(slots, usable);
  if (count_suffices) return {std::nullopt, slots.size()};
  if (result.weight != 0) result.reserve = {};
  result.weight = rounded(result.weight);
  std::ranges::sort(result.replicas, {}, &ListedReplica::id);
  return {std::move(result), slots.size()};
}

std::vector<std::uint32_t> MemberGroups::sample(const RosterKey& key, std::size_t count) const {
  std::vector<std::uint32_t> members;
  const auto known = by_id_.find(key.first);
  if (known == by_id_.end()) return members;
  std::size_t tries = 16 * count;
  visit_holders(known->second, std::span(&key.second, 1), [&](std::uint32_t slot) {
    const std::uint32_t member = member_of(slot);
    if (member != kNoIndex && is_usable(slot) && !drains_.contains(member) &&
        !ejected_.contains({known->second, member}))
      members.push_back(member);
    return members.size() < count && --tries != 0;
  });
  return members;
}

void MemberGroups::set_load(const RosterKey& key, std::uint8_t load) {
  const bool has_changed =
      load == 0 ? loads_.erase(key) != 0 : std::exchange(loads_[key], load) != load;
  const auto known = by_id_.find(key.first);
  if (!has_changed || known == by_id_.end()) return;
  addresses_[known->second].needs_roster = true;
  note_roster(known->second, key.second);
}

void MemberGroups::on_roster(std::function<void(const RosterKey&)> changed) {
  roster_changed_ = std::move(changed);
  for (const auto& [id, number] : by_id_)
    note_rosters(number);
}

void MemberGroups::note_roster(std::uint32_t number, std::uint16_t tenant) const {
  const Address& address = addresses_[number];
  if (address.needs_roster && roster_changed_) roster_changed_({address.id, tenant});
}

void MemberGroups::note_rosters(std::uint32_t number) const {
  for (const std::uint16_t tenant : addresses_[number].tenants)
    note_roster(number, tenant);
}

void MemberGroups::set_usable(std::uint32_t slot, bool usable) {
  programmer_.members().set_usable(seats_[slot].member, usable);
  announce_usability(slot);
}

void MemberGroups::note_departing(const Id& agent, std::uint64_t remove_ns) {
  const std::uint32_t slot = agents_.find(agent);
  if (slot >= seats_.size() || seats_[slot].place != Place::kMember) return;
  departing_until_ns_[seats_[slot].member] = remove_ns + kNsPerSecond;
  announce_usability(slot);
}

void MemberGroups::expire_departures() {
  for (auto at = departing_until_ns_.begin(); at != departing_until_ns_.end();) {
    const auto [member, until_ns] = *at++;
    if (now_ns_ < until_ns) continue;
    departing_until_ns_.erase(member);
    const std::uint32_t slot = agents_.find(programmer_.members().at(member).id);
    if (slot < seats_.size() && seats_[slot].member == member) announce_usability(slot);
  }
}

void MemberGroups::announce_usability(std::uint32_t slot) {
  if (!roster_changed_) return;
  for (const std::uint32_t number : cohorts_[seats_[slot].set].addresses)
    addresses_[number].needs_roster = true;
  usability_changed(slot);
}

// A ClusterTable prefers a usable entry to a local one.
void MemberGroups::usability_changed(std::uint32_t slot) {
  const std::uint16_t tenant = agents_.at(slot).tenant;
  for (const std::uint32_t number : cohorts_[seats_[slot].set].addresses) {
    note_roster(number, tenant);
    if (addresses_[number].far.empty()) continue;
    for (AddressGroup& group : addresses_[number].groups) {
      if (is_in_turn(group.settings.policy) || !std::ranges::binary_search(group.visible, tenant))
        continue;
      group.dirty = true;
      touch(number, tenant);
    }
  }
}

}  // namespace sluice::controlplane
