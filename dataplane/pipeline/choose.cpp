#include "dataplane/pipeline/choose.hpp"

#include <algorithm>

#include "dataplane/pipeline/next_hop.hpp"
#include "dataplane/pipeline/rewrite.hpp"

namespace sluice::dataplane {
namespace {

constexpr unsigned kDraws = 8;  // attempts before the slots are searched one by one
// Maximum number of groups in one search, both in the chain and as members.
constexpr unsigned kMostGroups = 16;

constexpr std::uint64_t mix(std::uint64_t x) noexcept {  // MurmurHash3's 64-bit finaliser
  x = (x ^ x >> 33) * 0xff51afd7ed558ccdULL;
  x = (x ^ x >> 33) * 0xc4ceb9fe1a85ec53ULL;
  return x ^ x >> 33;
}

class Search {
 public:
  Search(const Surroundings& around, const Message& message, const Draws& draws) noexcept
      : around_(around),
        message_(message),
        draws_(draws),
        slots_(around.tables.group_slots),
        key_(sticky_key(reinterpret_cast<const std::uint8_t*>(&message.envelope))),
        to_all_((message.envelope.flags & message_flag::kAllMembers) != 0) {}

  FoundMember run(std::uint32_t group) noexcept {
    if (draws_.first == kNobody || !can_get(draws_.first, group, kNoIndex)) look_in(group);
    return found_;
  }

 private:
  // Looks for a member in this group, and then in those that follow in its chain.
  bool look_in(std::uint32_t group) noexcept {
    for (; group != kNoIndex && groups_ < kMostGroups; group = slots_.next(group)) {
      ++groups_;
      const SlotRange range = slots_.slots(group);
      if (range.count == 0) continue;
      if (draw(group, range) || search(group, range)) return true;
    }
    return false;
  }

  bool draw(std::uint32_t group, const SlotRange& range) noexcept {
    const GroupPolicy policy = slots_.policy(group);
    if (is_sticky(policy)) return draw_by_key(group, range, policy);
    for (unsigned i = 0; draws_.turns != nullptr && i < kDraws; ++i)
      if (can_get(draws_.turns->next(group), group, kNoIndex)) return true;
    return false;
  }

  // Looks for a member that serves the key. With policy kRange, the members of neighbouring slots
  // replace one another. With kHash, another member replaces an unusable one, and always the same
  // one for the same key.
  bool draw_by_key(std::uint32_t group, const SlotRange& range, GroupPolicy policy) noexcept {
    const std::uint32_t own = slot_of_key(policy, key_, range.count);
    for (std::uint32_t i = 0; i < kDraws; ++i) {
      const std::uint32_t slot = i == 0 ? own
                                 : policy == GroupPolicy::kRange
                                     ? std::min(own ^ i, range.count - 1)
                                     : part_of(mix(seed_of(policy) + i), range.count);
      if (can_get(slots_.member(range.first + slot), group, slot)) return true;
    }
    return false;
  }

  // Under kHash only the bits that choose the slot also choose the substitute. Releases differ in
  // the others for the name of a conversation (sluice/agent/conversation.hpp).
  std::uint64_t seed_of(GroupPolicy policy) const noexcept {
    return policy == GroupPolicy::kHash ? slot_of_key(policy, key_, 1U << 31) : key_;
  }

  // Looks at the slots one by one, but not at all slots of a large group.
  bool search(std::uint32_t group, const SlotRange& range) noexcept {
    const bool sticky = is_sticky(slots_.policy(group));
    // Messages of one sender do not all begin with the same member.
    const std::uint64_t key =
        sticky ? seed_of(slots_.policy(group)) : key_ + message_.envelope.sequence.raw();
    std::uint32_t slot = part_of(mix(key), range.count);
    std::uint32_t before = kNobody;
    std::uint32_t& left = *draws_.slots_left;
    for (std::uint32_t n = std::min(range.count, left); n > 0; --n, --left) {
      const std::uint32_t member = slots_.member(range.first + slot);
      if (member != before && can_get(member, group, sticky ? slot : kNoIndex)) return true;
      before = member;
      slot = slot + 1 < range.count ? slot + 1 : 0;
    }
    return false;
  }

  bool refuse(DropReason reason) noexcept {
    found_.reason = reason;
    return false;
  }

  // Whether the member can get the message. A member that is itself a group gets the message if one
  // of its members does.
  bool can_get(std::uint32_t member, std::uint32_t group, std::uint32_t slot) noexcept {
    const MemberTable& members = around_.tables.members;
    const Action action = members.at(member);
    if (member == draws_.excluded) return false;
    if (action.kind() == ActionKind::kGroup) return !inside_ && look_inside(action.index());
    if (action.kind() != ActionKind::kAdjacency && !relays_to(member, action)) return false;
    if (members.id(member) == message_.envelope.source) {
      found_.has_sender = true;
      return false;
    }
    if (!draws_.any_tenant &&
        !around_.state.tenants->allowed(message_.envelope.tenant.get(), action.tenant()))
      return refuse(DropReason::kTenantDenied);
    // The members of other tenants come after those of the sender's own, and must not get a message
    // only because one of these is still being resolved.
    const bool is_own = action.tenant() == message_.envelope.tenant.get();
    if (own_waits_ && !is_own) return false;
    const NextHop hop = next_hop(around_, action.index());
    own_waits_ |= is_own && hop.hold && !to_all_;
    found_.unresolved |= hop.hold;
    if (hop.adjacency == nullptr) return refuse(hop.hold ? DropReason::kAdjacencyDown : hop.reason);
    if (to_all_ &&
        ip_bytes(hop.adjacency->family) + message_.udp_bytes > AdjacencyTable::mtu(*hop.adjacency))
      return refuse(DropReason::kTooBig);
    found_.adjacency = hop.adjacency;
    found_.udp_port = action.udp_port();
    found_.member = member;
    found_.group = group;
    found_.slot = slot;
    return true;
  }

  // A message is not sent back: the previous router may have skipped the slot because it belongs to
  // the sender. Agents send with a hop limit of 16, so other loops end after one relay. If that
  // relay has led back to the sender's router under another address, the substitute is tried again.
  bool relays_to(std::uint32_t member, Action action) const noexcept {
    constexpr std::uint8_t kAfterOneRouter = 15;
    if (to_all_ || !is_placeholder(around_.tables.members.id(member), Placeholder::kRelay))
      return false;
    if (found_.has_sender) return true;
    const Adjacency& router = around_.tables.adjacencies.at(action.index());
    return message_.envelope.hop_limit >= kAfterOneRouter &&
           AdjacencyTable::state(router) != AdjacencyState::kUnresolved &&
           address_of(router.destination, router.family) != message_.sender.address;
  }

  bool look_inside(std::uint32_t group) noexcept {
    inside_ = true;
    const bool found = look_in(group);
    inside_ = false;
    return found;
  }

  const Surroundings& around_;
  const Message& message_;
  const Draws& draws_;
  const GroupSlots& slots_;
  std::uint64_t key_;
  bool to_all_;
  bool own_waits_ = false;  // a member of the sender's tenant waits for its link-layer address
  bool inside_ = false;     // a group that is a member
  unsigned groups_ = 0;
  FoundMember found_;
};

}  // namespace

FoundMember find_member(const Surroundings& around, const Message& message, std::uint32_t group,
                        const Draws& draws) noexcept {
  return Search(around, message, draws).run(group);
}

}  // namespace sluice::dataplane
