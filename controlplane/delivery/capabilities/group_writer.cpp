#include "controlplane/delivery/capabilities/group_writer.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <map>
#include <optional>
#include <utility>

#include "controlplane/routing/tables/router_members.hpp"
#include "sluice/base/stand_in.hpp"
#include "sluice/base/traits.hpp"
#include "sluice/route/capacity.hpp"

namespace sluice::controlplane {

namespace {

// Minimum for the number of slots of a group whose members have different weights.
constexpr std::size_t kLongTurn = 4096;

std::optional<std::uint32_t> number_in(std::string_view text, std::uint32_t least,
                                       std::uint32_t most) {
  std::uint32_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  const bool whole = error == std::errc() && end == text.data() + text.size();
  return whole && number >= least && number <= most ? std::optional(number) : std::nullopt;
}

bool has_key_owners(const FarMember& far) {
  if (far.agents == 0) return false;
  return !far.lists_replicas() || std::ranges::any_of(far.roster->replicas, &ListedReplica::usable);
}

// Returns whether messages from agents have other members than messages from routers.
bool has_edge(const AddressGroup& group) {
  return !group.far.empty() || group.next.edge != group.next.trunk;
}

std::uint32_t first_of(std::uint32_t handle, std::uint32_t otherwise) {
  return handle != kNoIndex ? handle : otherwise;
}

}  // namespace

bool read_trait(std::string_view capability, MemberTraits& traits) {
  constexpr std::string_view kWeight = "weight:";
  constexpr std::string_view kShard = "shard:";
  if (capability == kDrainingName) return traits.draining = true;
  if (capability.starts_with(kWeight)) {
    const auto weight = number_in(capability.substr(kWeight.size()), 1, kMaxReplicaWeight);
    if (weight) traits.weight = static_cast<std::uint16_t>(*weight);
    return weight.has_value();
  }
  const std::size_t slash = capability.find('/');
  if (!capability.starts_with(kShard) || slash == std::string_view::npos) return false;
  const auto parts = number_in(capability.substr(slash + 1), 1, kMaxKeyParts);
  if (!parts) return false;
  const auto part =
      number_in(capability.substr(kShard.size(), slash - kShard.size()), 0, *parts - 1);
  if (part) traits.range = {*part, *parts};
  return part.has_value();
}

void GroupWriter::set_traits(std::uint32_t member, const MemberTraits& traits) {
  if (member >= traits_.size() && traits == MemberTraits{}) return;
  traits_.grow_to(member + std::size_t{1});
  traits_[member] = traits;
}

void GroupWriter::set_name(std::uint32_t member, std::string_view name) {
  const Id& id = programmer_.members().at(member).id;
  if (const Id replica = replica_id(id, name); replica != id) stand_ins_[member] = replica;
}

const Id& GroupWriter::key_owner(std::uint32_t member) const {
  const auto stand_in = stand_ins_.find(member);
  return stand_in != stand_ins_.end() ? stand_in->second : programmer_.members().at(member).id;
}

// Keeps only the newest of a replica and its stand-ins.
std::vector<GroupWriter::Share> GroupWriter::without_twins(std::span<const Share> shares) const {
  std::vector<Share> result(shares.rbegin(), shares.rend());
  const auto identity = [this](const Share& share) { return hashed(share).id; };
  std::ranges::stable_sort(result, {}, identity);
  result.erase(std::ranges::unique(result, {}, identity).begin(), result.end());
  return result;
}

// ---- single members ----------------------------------------------------------------------------

std::span<const std::uint32_t> GroupWriter::members(const AddressGroup& group) const {
  return group.plain ? programmer_.groups().slots(group.local) : group.members;
}

void GroupWriter::add(AddressGroup& group, std::uint32_t member) {
  if (group.plain) {
    const auto slots = programmer_.groups().slots(group.local);
    if (slots.empty()) group.weight = traits(member).weight;
    if (group.weight == traits(member).weight) {
      // If the group is full, the new member is not added; `sluice capability show` reports that
      // some agents are not in the group.
      const std::size_t before = slots.size();
      if (!programmer_.groups().append(group.local, member)) return;
      const bool grows = before >= kSmallestSlotBlock && std::has_single_bit(before);
      const bool was_skipped = before == 0 && !group.others.empty();
      if (!group.edge.empty() || grows || was_skipped) group.dirty = true;
      return;
    }
    group.members.assign(slots.begin(), slots.end());
    group.plain = false;
  }
  group.members.push_back(member);
  group.dirty = true;
}

void GroupWriter::add_ejected(AddressGroup& group, std::uint32_t member) {
  group.ejected.push_back(member);
  group.dirty = true;
}

void GroupWriter::take_out(AddressGroup& group, std::uint32_t member) {
  if (std::erase(group.ejected, member) > 0) group.dirty = true;
  if (!group.plain) {
    if (std::erase(group.members, member) > 0) group.dirty = true;
    return;
  }
  if (!programmer_.groups().take_out(group.local, member)) return;
  if (!group.edge.empty() || (!group.others.empty() && members(group).empty())) group.dirty = true;
}

void GroupWriter::clear(AddressGroup& group) {
  if (group.plain) programmer_.groups().assign(group.local, {});
  group.members.clear();
  group.ejected.clear();
  group.dirty = true;
}

// ---- all slots ---------------------------------------------------------------------------------

std::vector<GroupWriter::Share> GroupWriter::local_shares(const AddressGroup& group) const {
  std::vector<Share> shares;
  for (const auto member : members(group))
    shares.push_back({member, traits(member).weight, traits(member).range});
  return shares;
}

// Returns the member's identity for hashing. A router stands for its agents of one tenant, so it
// may be in a group several times.
HashMember GroupWriter::hashed(const Share& share) const {
  const MemberSpec& spec = programmer_.members().at(share.member);
  return {with_tenant(key_owner(share.member), spec.tenant), share.weight};
}

std::vector<std::uint32_t> GroupWriter::sticky_slots(std::span<const Share> shares) const {
  std::vector<HashMember> members;
  for (const Share& share : shares)
    members.push_back(hashed(share));
  return hash_slots(members);
}

std::vector<std::uint32_t> GroupWriter::slots_for(GroupPolicy policy,
                                                  std::span<const Share> shares) const {
  std::vector<Share> distinct;
  if (!is_in_turn(policy) && !stand_ins_.empty()) {
    distinct = without_twins(shares);
    shares = distinct;
  }
  std::vector<std::uint32_t> slots;
  if (is_in_turn(policy)) {
    std::vector<std::uint32_t> weights;
    for (const Share& share : shares)
      weights.push_back(share.weight);
    slots = turn_slots(weights,
                       std::min<std::size_t>(kMaxSlots, std::max(kLongTurn, 4 * shares.size())));
  } else if (policy == GroupPolicy::kHash) {
    slots = sticky_slots(shares);
  } else {
    std::vector<RangeMember> members;
    for (const Share& share : shares)
      members.push_back({key_owner(share.member), share.range});
    slots = range_slots(members);
  }
  for (auto& slot : slots)
    slot = shares[slot].member;
  return slots;
}

// The table of release 0.4.0, for routers that do not list their replicas. Assigns each routing key
// first to a router and then to one of its members. The tables for both steps divide the same range
// of keys into a power of two of slots, so one slot of the smaller table covers several slots of
// the larger one.
std::vector<std::uint32_t> GroupWriter::sticky_over_routers(const AddressGroup& group) const {
  std::map<std::uint16_t, std::uint32_t> own;  // agents of this router, by tenant
  for (const auto member : members(group))
    ++own[programmer_.members().at(member).tenant];
  std::vector<HashMember> routers;
  for (const auto& [tenant, agents] : own)
    routers.push_back({with_tenant(router_, tenant), rounded(agents)});
  std::vector<FarMember> others = group.far;
  std::erase_if(others, [](const FarMember& far) { return !has_key_owners(far); });
  for (const FarMember& far : others)
    routers.push_back(hashed({far.member, far.agents, {}}));
  const auto owners = hash_slots(routers);
  const auto local = programmer_.groups().slots(group.local);
  const std::size_t count = std::max(owners.size(), local.size());
  std::vector<std::uint32_t> slots(count);
  for (std::size_t slot = 0; slot < count; ++slot) {
    const std::uint32_t owner = owners[slot * owners.size() / count];
    slots[slot] =
        owner < own.size() ? local[slot * local.size() / count] : others[owner - own.size()].member;
  }
  return slots;
}

// Returns the members in groups, the preferred ones first. With policy range, agents of this router
// come first, because the shards at some other router are not known.
std::vector<GroupWriter::Tier> GroupWriter::tiers(const AddressGroup& group) const {
  const bool near_first =
      group.settings.prefer != Nearness::kAny || group.settings.policy == GroupPolicy::kRange;
  const bool zone_first = group.settings.prefer == Nearness::kZone;
  std::vector<Tier> tiers{local_shares(group), {}, {}};
  for (const FarMember& far : group.far) {
    const std::size_t tier = !near_first ? 0 : zone_first && !far.in_zone ? 2 : 1;
    const bool takes_turns = is_in_turn(group.settings.policy);
    if (takes_turns ? far.weight() == 0 : !has_key_owners(far)) continue;
    tiers[tier].push_back({far.member, takes_turns ? far.weight() : far.agents, {}});
  }
  std::erase_if(tiers, [](const Tier& tier) { return tier.empty(); });
  return tiers;
}

// Returns nothing if the group has no table over all replicas. With policy hash, `prefer` asks for
// a different table on each router.
std::optional<ClusterTable> GroupWriter::cluster_table(const AddressGroup& group) const {
  const AddressSettings& settings = group.settings;
  const bool is_shared =
      settings.policy == GroupPolicy::kRange ||
      (settings.policy == GroupPolicy::kHash && settings.prefer == Nearness::kAny);
  if (!is_shared || group.far.empty() ||
      !std::ranges::all_of(group.far, &FarMember::lists_replicas))
    return std::nullopt;
  ClusterTable table;
  for (const Share& share : local_shares(group)) {
    const MemberSpec& spec = programmer_.members().at(share.member);
    table.add_local({key_owner(share.member), share.weight, share.range, is_usable_(share.member)},
                    spec.tenant, share.member);
  }
  for (const FarMember& far : group.far)
    table.add(far);
  return table;
}

// Returns the slots of each tier, in which another router stands for all its members.
std::vector<GroupWriter::Slots> GroupWriter::slots_by_router(const AddressGroup& group) const {
  if (!has_edge(group)) return {};
  const std::vector<Tier> all = tiers(group);
  if (all.size() == 1 && group.settings.policy == GroupPolicy::kHash)
    return {sticky_over_routers(group)};
  std::vector<Slots> slots;
  for (const Tier& tier : all)
    slots.push_back(slots_for(group.settings.policy, tier));
  return slots;
}

// Returns a key that no group has yet: usually the key of the route for the sender's messages.
// While tenants change, an old group may still have that key; this function then returns another
// key.
Id GroupWriter::free_key(const Id& address, const AddressGroup& group, const Id& secret) {
  const bool only_follows = group.senders.empty();
  Id key = route_key(address, only_follows ? group.made_for : group.senders.front(), secret);
  if (only_follows) key.bytes[14] ^= 1;
  for (std::uint8_t other = 0;; ++other) {
    Id next = key;
    next.bytes[15] ^= other;
    if (other == UINT8_MAX || !programmer_.groups().find(next)) return next;
  }
}

Result<std::uint32_t> GroupWriter::define(std::uint32_t known, const Id& address,
                                          const AddressGroup& group, const Id& secret,
                                          std::uint32_t next) {
  const Id key =
      known != kNoIndex ? programmer_.groups().key(known) : free_key(address, group, secret);
  return programmer_.groups().define(key, group.settings.policy, next);
}

// Returns the handle of the reserve group, or kNoIndex if there is none. A full table must not cost
// the address its other groups, so that is no error.
std::uint32_t GroupWriter::build_reserve(const Id& address, const AddressGroup& group,
                                         const Id& secret, std::span<const Share> shares,
                                         std::uint32_t next, std::uint32_t known) {
  if (shares.empty()) return kNoIndex;
  // The other groups keep the keys that they have without a reserve.
  Id own_secret = secret;
  own_secret.bytes[13] ^= 1;
  const auto reserve = define(known, address, group, own_secret, next);
  if (!reserve) {
    programmer_.tell_problem(reserve.error());
    return kNoIndex;
  }
  programmer_.groups().assign(*reserve, slots_for(group.settings.policy, shares));
  return *reserve;
}

void GroupWriter::build_reserves(const Id& address, AddressGroup& group) {
  std::vector<Share> shares;
  for (const auto member : group.ejected)
    shares.push_back({member, 1, {}});
  group.local_reserve =
      build_reserve(address, group, secrets_.trunk, shares, group.next.trunk, group.local_reserve);
  if (!has_edge(group)) shares.clear();
  for (const FarMember& far : group.far)
    if (far.ejected() != 0) shares.push_back({far.member, 1, {}});
  group.edge_reserve =
      build_reserve(address, group, secrets_.edge, shares, group.next.edge, group.edge_reserve);
}

Result<std::size_t> GroupWriter::build(const Id& address, AddressGroup& group) {
  const std::array reserves{group.local_reserve, group.edge_reserve};
  build_reserves(address, group);
  auto made = build_rotation(address, group);
  // A group is dropped only after those that it has followed.
  for (const std::uint32_t handle : reserves) {
    if (handle != kNoIndex && handle != group.local_reserve && handle != group.edge_reserve)
      programmer_.groups().drop(handle);
  }
  return made;
}

Result<std::size_t> GroupWriter::build_rotation(const Id& address, AddressGroup& group) {
  const auto local = define(group.local, address, group, secrets_.trunk,
                            first_of(group.local_reserve, group.next.trunk));
  if (!local) return std::unexpected(local.error());
  const auto shares = local_shares(group);
  group.local = *local;
  const auto has_same_weight = [&](const Share& share) {
    return share.weight == shares.front().weight;
  };
  auto& groups = programmer_.groups();
  const bool is_plain =
      is_in_turn(group.settings.policy) && std::ranges::all_of(shares, has_same_weight);
  const auto table = cluster_table(group);
  std::vector<Slots> edge;
  if (table) {
    auto slots = table->build(group.settings.policy, group.settings.prefer);
    groups.assign(group.local, std::move(slots.trunk));
    edge.push_back(std::move(slots.edge));
    // Messages to all replicas must also reach those that are not preferred.
    if (group.settings.prefer != Nearness::kAny)
      edge.push_back(table->build(group.settings.policy, Nearness::kAny).edge);
  } else if (!is_plain) {
    groups.assign(group.local, slots_for(group.settings.policy, shares));
  } else if (!group.plain) {
    group.members.resize(std::min<std::size_t>(group.members.size(), kMaxSlots));
    groups.assign(group.local, std::exchange(group.members, {}));
    group.weight = shares.empty() ? 1 : static_cast<std::uint16_t>(shares.front().weight);
  }
  group.plain = is_plain;
  group.dirty = false;
  std::size_t made = groups.slots(group.local).size();
  if (!table) edge = slots_by_router(group);
  for (const Slots& tier : edge)
    made += tier.size();
  if (auto ok = build_edge(address, group, std::move(edge)); !ok)
    return std::unexpected(ok.error());
  // Routes skip a group without members, in which the workers would search the slow way.
  const bool is_skipped = shares.empty() && group.ejected.empty() && group.next.trunk != kNoIndex;
  group.entries = is_skipped ? group.next : GroupEntries{group.local, group.local};
  group.entries.edge = first_of(group.edge_reserve, group.entries.edge);
  if (!group.edge.empty()) {
    group.entries.edge = group.edge.front();
    group.entries.farther =
        static_cast<std::uint16_t>(is_in_turn(group.settings.policy) ? group.edge.size() - 1 : 0);
  }
  if (auto ok = set_routes(address, group); !ok) return std::unexpected(ok.error());
  return made;
}

GroupCost GroupWriter::cost(const AddressGroup& group) const {
  const auto block = [this](std::uint32_t handle) {
    const std::size_t slots = handle == kNoIndex ? 0 : programmer_.groups().slots(handle).size();
    return slot_block_size(slots);
  };
  GroupCost cost{.groups = static_cast<std::uint32_t>(1 + group.edge.size()),
                 .slots = block(group.local),
                 .routes = static_cast<std::uint32_t>(2 * group.senders.size())};
  for (const auto edge : group.edge)
    cost.slots += block(edge);
  cost.slots = std::max(cost.slots, group.paid.slots);  // blocks do not shrink
  return cost;
}

Status GroupWriter::build_edge(const Id& address, AddressGroup& group, std::vector<Slots> tiers) {
  auto& groups = programmer_.groups();
  while (group.edge.size() > tiers.size()) {
    groups.drop(group.edge.back());
    group.edge.pop_back();
  }
  std::uint32_t next = first_of(group.edge_reserve, group.next.edge);
  group.edge.resize(tiers.size(), kNoIndex);
  for (std::size_t i = tiers.size(); i-- > 0;) {
    const auto edge = define(group.edge[i], address, group, secrets_.edge, next);
    if (!edge) {
      std::erase(group.edge, kNoIndex);  // the routes still lead to the others
      return std::unexpected(edge.error());
    }
    group.edge[i] = next = *edge;
    groups.assign(*edge, std::move(tiers[i]));
  }
  return {};
}

// ---- routes ------------------------------------------------------------------------------------

Status GroupWriter::set_routes(const Id& address, const AddressGroup& group) {
  const auto policy = static_cast<std::uint16_t>(group.settings.policy);
  const auto spilling =
      static_cast<std::uint16_t>(policy | group.entries.farther << kFartherGroupsShift);
  const std::pair<const Id&, RouteSpec> routes[] = {
      {secrets_.edge, {ActionKind::kGroup, group.entries.edge, spilling, 0}},
      {secrets_.trunk, {ActionKind::kGroup, group.entries.trunk, policy, 0}}};
  for (const auto sender : group.senders) {
    for (const auto& [secret, route] : routes) {
      if (auto ok = programmer_.routes().set(route_key(address, sender, secret), route); !ok)
        return ok;
    }
  }
  return {};
}

void GroupWriter::remove_routes(const Id& address, std::span<const std::uint16_t> senders) {
  for (const auto sender : senders) {
    programmer_.routes().remove(route_key(address, sender, secrets_.edge));
    programmer_.routes().remove(route_key(address, sender, secrets_.trunk));
  }
}

void GroupWriter::drop(AddressGroup& group) {
  for (const auto edge : group.edge)
    programmer_.groups().drop(edge);
  for (std::uint32_t* handle : {&group.local, &group.local_reserve, &group.edge_reserve})
    if (*handle != kNoIndex) programmer_.groups().drop(std::exchange(*handle, kNoIndex));
  group.edge.clear();
  group.entries = {};
}

}  // namespace sluice::controlplane
