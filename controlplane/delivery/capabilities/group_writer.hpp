// Writes the groups of any size of one address to the programmer's tables: changes of a member in
// place where its policy allows that, and otherwise all slots. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "controlplane/delivery/capabilities/address_book.hpp"
#include "controlplane/delivery/capabilities/cluster_table.hpp"
#include "controlplane/routing/tables/programmer.hpp"
#include "sluice/route/key.hpp"

namespace sluice::controlplane {

// An agent's own settings for the choice among the members of a group. An agent sets them by
// offering capabilities with the names in sluice/base/traits.hpp.
struct MemberTraits {
  std::uint16_t weight = 1;  // 1 to 1000
  KeyRange range;
  bool draining = false;

  friend bool operator==(const MemberTraits&, const MemberTraits&) = default;
};
// Returns whether the capability's name stands for a trait; if so, sets that trait in `traits`.
bool read_trait(std::string_view capability, MemberTraits& traits);

// What a group takes of the dataplane's tables.
struct GroupCost {
  std::uint32_t groups = 0;
  std::uint32_t slots = 0;
  std::uint32_t routes = 0;
};

// The handles at which the choice of a member begins.
struct GroupEntries {
  std::uint32_t edge = kNoIndex;   // for messages from agents
  std::uint32_t trunk = kNoIndex;  // for messages from other routers
  std::uint16_t farther = 0;       // groups after `edge` to which offers may spill over

  friend bool operator==(const GroupEntries&, const GroupEntries&) = default;
};

// The members that an address has for senders of certain tenants. If both a sender's own tenant and
// others have members, the sender's group has only its own, and a second group follows it.
struct AddressGroup {
  std::vector<std::uint16_t> senders;  // whose routes lead to it, sorted; none if it only follows
  std::vector<std::uint16_t> visible;  // the tenants of its members, sorted
  std::vector<std::uint16_t> others;   // `visible` of the group that follows; empty: none does
  std::uint32_t follower = kNoIndex;   // position of that group among those of the address
  std::uint16_t made_for = 0;          // a sender that uses it, perhaps after another group
  AddressSettings settings;
  std::uint32_t local = kNoIndex;  // handle of the group with the agents of this router
  // If other routers have members: handles of the additional groups for messages from agents, in
  // the order in which they are tried.
  std::vector<std::uint32_t> edge;
  // Whether the members take turns and all have the same weight, `weight`. The group `local` then
  // has one slot for each member, and `members` is empty. Otherwise, `members` lists the members.
  bool plain = false;
  std::uint16_t weight = 1;
  std::vector<std::uint32_t> members;
  std::vector<FarMember> far;
  // These members of this router are out of rotation. They are in the reserve groups, which follow
  // all others, so they get only broadcasts and the messages that no other member can take.
  std::vector<std::uint32_t> ejected;
  std::uint32_t local_reserve = kNoIndex;
  std::uint32_t edge_reserve = kNoIndex;  // This one also has the routers with ejected replicas.
  GroupEntries entries;
  GroupEntries next;  // of the group that follows
  bool dirty = true;  // build() must be called

  std::vector<std::uint16_t> payers;  // the tenants against whose share it may count
  std::uint16_t payer = 0;
  GroupCost paid;
  GroupCost wanted;      // at the last attempt to build it
  bool filled = false;   // it has its members, and follows their changes
  bool crowded = false;  // it is not filled because no payer has room for it

  // Groups with equal keys have the same members and slots.
  using Key =
      std::tuple<std::vector<std::uint16_t>, std::vector<std::uint16_t>, GroupPolicy, Nearness>;
  Key key() const { return {visible, others, settings.policy, settings.prefer}; }
};

// Whether the members take turns, so that none has routing keys of its own.
constexpr bool is_in_turn(GroupPolicy policy) noexcept {
  return policy == GroupPolicy::kRoundRobin || policy == GroupPolicy::kLeast;
}

class GroupWriter {
 public:
  // `is_usable` returns whether messages reach a member of this router now.
  GroupWriter(Programmer& programmer, std::function<bool(std::uint32_t member)> is_usable)
      : programmer_(programmer), is_usable_(std::move(is_usable)) {}

  // Sets this router's id and the secrets for the keys of routes. Call this before the first group
  // is built.
  void set_router(const Id& router, const CapabilitySecrets& secrets) {
    router_ = router;
    secrets_ = secrets;
  }
  void set_traits(std::uint32_t member, const MemberTraits& traits);
  // Call this for each new member of this router; see sluice/base/stand_in.hpp.
  void set_name(std::uint32_t member, std::string_view name);
  void forget(std::uint32_t member) { stand_ins_.erase(member); }
  bool has_stand_ins() const { return !stand_ins_.empty(); }
  const MemberTraits& traits(std::uint32_t member) const {
    static constexpr MemberTraits kUsual;
    return member < traits_.size() ? traits_[member] : kUsual;
  }
  // Returns the key of the route for messages from this tenant's agents.
  Id edge_key(const Id& address, std::uint16_t tenant) const {
    return route_key(address, tenant, secrets_.edge);
  }

  // Each of these functions adds or removes a member of this router, and sets `dirty` if the slots
  // must be built again.
  void add(AddressGroup& group, std::uint32_t member);
  static void add_ejected(AddressGroup& group, std::uint32_t member);
  void take_out(AddressGroup& group, std::uint32_t member);
  void clear(AddressGroup& group);  // removes all members of this router
  std::span<const std::uint32_t> members(const AddressGroup& group) const;

  // Makes all slots, and the routes to them. Returns how many slots were made.
  Result<std::size_t> build(const Id& address, AddressGroup& group);
  // Returns what the group takes; if it is not built, the least that it will take.
  GroupCost cost(const AddressGroup& group) const;
  void remove_routes(const Id& address, std::span<const std::uint16_t> senders);
  // Drops the group. There must be no route to it any more.
  void drop(AddressGroup& group);

 private:
  struct Share {
    std::uint32_t member = kNoIndex;
    std::uint32_t weight = 1;
    KeyRange range;  // other routers have none
  };
  using Slots = std::vector<std::uint32_t>;
  using Tier = std::vector<Share>;  // chosen only if no member of an earlier tier is usable

  Id free_key(const Id& address, const AddressGroup& group, const Id& secret);
  Result<std::uint32_t> define(std::uint32_t known, const Id& address, const AddressGroup& group,
                               const Id& secret, std::uint32_t next);
  std::vector<std::uint32_t> slots_for(GroupPolicy policy, std::span<const Share> shares) const;
  const Id& key_owner(std::uint32_t member) const;
  std::vector<Share> without_twins(std::span<const Share> shares) const;
  HashMember hashed(const Share& share) const;
  std::vector<std::uint32_t> sticky_slots(std::span<const Share> shares) const;
  std::vector<std::uint32_t> sticky_over_routers(const AddressGroup& group) const;
  std::vector<Share> local_shares(const AddressGroup& group) const;
  std::vector<Tier> tiers(const AddressGroup& group) const;
  std::optional<ClusterTable> cluster_table(const AddressGroup& group) const;
  std::vector<Slots> slots_by_router(const AddressGroup& group) const;
  std::uint32_t build_reserve(const Id& address, const AddressGroup& group, const Id& secret,
                              std::span<const Share> shares, std::uint32_t next,
                              std::uint32_t known);
  void build_reserves(const Id& address, AddressGroup& group);
  Result<std::size_t> build_rotation(const Id& address, AddressGroup& group);
  Status build_edge(const Id& address, AddressGroup& group, std::vector<Slots> tiers);
  Status set_routes(const Id& address, const AddressGroup& group);

  Programmer& programmer_;
  std::function<bool(std::uint32_t)> is_usable_;
  Id router_;
  CapabilitySecrets secrets_;
  // By handle of the member, up to the last one that has other traits than the usual ones.
  ChunkedArray<MemberTraits> traits_;
  std::map<std::uint32_t, Id> stand_ins_;  // the replica for which each one serves
};

}  // namespace sluice::controlplane
