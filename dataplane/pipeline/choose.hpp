// Finds a member of a group that can get a message, in the general way: it takes members that are
// down, other tenants and chains of groups into account. select() chooses the members for most
// messages, and uses this function only if the chosen member cannot be used. Workers and the
// manager use the same function, so that they agree whether a message must wait. Reads the tables
// and changes nothing but the worker's turns.
#pragma once

#include <cstdint>

#include "dataplane/pipeline/decide.hpp"
#include "dataplane/pipeline/turn.hpp"
#include "sluice/route/placeholder.hpp"

namespace sluice::dataplane {

struct FoundMember {
  const Adjacency* adjacency = nullptr;  // null: no member can get the message now
  std::uint16_t udp_port = 0;
  std::uint32_t member = kNobody;
  std::uint32_t group = kNoIndex;               // in which the member was found
  std::uint32_t slot = kNoIndex;                // of the member; kNoIndex: the policy is a turn
  bool unresolved = false;                      // a member only waits for its link-layer address
  bool has_sender = false;                      // the sender is itself a member
  DropReason reason = DropReason::kEmptyGroup;  // why the last member cannot get the message
};

// Finds a member that can get the message; any such member if the message is for all members.
FoundMember find_member(const Surroundings& around, const Message& message, std::uint32_t group,
                        const Draws& draws) noexcept;

// Calls visit(member, action) for every member of the group, of the groups that follow it, and of
// those that are members, until visit() returns false. `is_new(member)` returns whether the member
// was not seen before; members can have several slots.
template <class IsNew, class Visit>
bool each_member(const Tables& tables, std::uint32_t group, IsNew&& is_new, Visit&& visit,
                 bool inside = false) {
  constexpr unsigned kMostGroups = 16;  // a chain may be closed to a ring
  for (unsigned i = 0; group != kNoIndex && i < kMostGroups; ++i) {
    const SlotRange range = tables.group_slots.slots(group);
    for (std::uint32_t slot = range.first; slot != range.first + range.count; ++slot) {
      const std::uint32_t member = tables.group_slots.member(slot);
      if (member == kNobody || !is_new(member)) continue;
      const Action action = tables.members.at(member);
      if (action.kind() == ActionKind::kUnreachable && is_placeholder(tables.members.id(member)))
        continue;
      const bool go_on = action.kind() != ActionKind::kGroup || inside
                             ? visit(member, action)
                             : each_member(tables, action.index(), is_new, visit, true);
      if (!go_on) return false;
    }
    group = tables.group_slots.next(group);
  }
  return true;
}

// Returns the key by which sticky policies choose. Programs that use the SDK of release 0.1.0
// derive the routing key from the destination, so all their messages would go to the same member;
// for them, the source is used as the key. `envelope` starts at the envelope.
inline std::uint64_t sticky_key(const std::uint8_t* envelope) noexcept {
  const auto key = load<std::uint64_t>(envelope + offsetof(Envelope, routing_key));
  const auto destination = load<std::uint64_t>(envelope + offsetof(Envelope, destination));
  const std::uint8_t* source = envelope + offsetof(Envelope, source);
  const std::uint64_t from = load<std::uint64_t>(source) ^ load<std::uint64_t>(source + 8);
  return std::byteswap(key == destination ? from : key);
}

// Returns which of `count` slots a key belongs to. kHash spreads similar keys over all slots;
// kRange keeps them together.
constexpr std::uint32_t slot_of_key(GroupPolicy policy, std::uint64_t key,
                                    std::uint32_t count) noexcept {
  constexpr std::uint64_t kGolden = 0x9e3779b97f4a7c15;  // 2^64 / the golden ratio
  return part_of(policy == GroupPolicy::kRange ? key : key * kGolden, count);
}
constexpr bool is_sticky(GroupPolicy policy) noexcept {
  return policy == GroupPolicy::kHash || policy == GroupPolicy::kRange;
}

}  // namespace sluice::dataplane
