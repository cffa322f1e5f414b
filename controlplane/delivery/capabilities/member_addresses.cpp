// MemberGroups: the groups of one address, the shares that they count against, and expressions.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "controlplane/delivery/capabilities/member_groups.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::size_t kRetriesPerTick = 1024;
constexpr std::size_t kMostSearched = 100'000;  // agents of one host

void sort_once_each(auto& values) {
  if (!std::ranges::is_sorted(values)) std::ranges::sort(values);  // agents mostly come in order
  const auto twice = std::ranges::unique(values);
  values.erase(twice.begin(), twice.end());
}

// Whether the tenant has room for `wanted`, of which it has paid for `paid` already.
bool has_room_for(const Shares& shares, std::uint16_t tenant, const GroupCost& wanted,
                  const GroupCost& paid) {
  const auto fits = [tenant](const Reserves& table, std::uint32_t all, std::uint32_t taken) {
    return all <= taken || table.may_take(tenant, all - taken);
  };
  return fits(shares.groups, wanted.groups, paid.groups) &&
         fits(shares.slots, wanted.slots, paid.slots) &&
         fits(shares.routes, wanted.routes, paid.routes);
}

}  // namespace

// ---- the groups of one address -----------------------------------------------------------------

bool MemberGroups::has_members(const Address& address) const {
  return !address.removed &&
         (address.agents > 0 || !address.behind.empty() || far_.has(address.id));
}

// Updates the groups of an address that has changed, and returns the amount of work done.
std::size_t MemberGroups::update(std::uint32_t number) {
  Address& address = addresses_[number];
  if (!has_members(address)) {
    drop_groups(number);
    if (address.agents == 0 && !index_.contains(number)) forget(number);
    return 1;
  }
  if (address.held) return 1;
  auto found = far_.acquire(address.id, address.behind, address.placed > 0);
  std::ranges::stable_sort(found.members, {}, &FarMember::tenant);
  far_.release(std::exchange(address.far, std::move(found.members)));
  // After a restart of the control plane, the dataplane still has the earlier groups, so they are
  // replaced only when the kernel has reported the paths to their members.
  const bool is_open = found.undecided || (address.placed == 0 && address.undecided > 0);
  if (address.groups.empty() && is_open) return 1;
  for (const FarMember& far : address.far)
    note_tenant(number, far.tenant);
  std::vector<AddressGroup> outdated;
  if (address.groups.empty() || address.reshape) outdated = reshape(number);
  for (AddressGroup& group : outdated)
    refund(group);
  crowded_.erase(number);
  std::size_t work = 0;
  for (const bool is_followed : {false, true}) {
    for (AddressGroup& group : address.groups)
      if (group.others.empty() != is_followed) work += build(number, group);
  }
  // The routes already lead to the new groups, so the old ones can be dropped.
  for (AddressGroup& group : outdated)
    writer_.drop(group);
  return work;
}

// The group that follows this one must be up to date.
std::size_t MemberGroups::build(std::uint32_t number, AddressGroup& group) {
  const Address& address = addresses_[number];
  if (!group.filled) {
    if (!group.crowded) group.wanted = writer_.cost(group);
    if (!find_payer(group)) {
      crowd_out(number, group);
      return 0;
    }
    fill(number, group);
  }
  std::vector<FarMember> far;
  for (const auto tenant : group.visible)
    std::ranges::copy(std::ranges::equal_range(address.far, tenant, {}, &FarMember::tenant),
                      std::back_inserter(far));
  const auto next = group.others.empty() ? GroupEntries{} : address.groups[group.follower].entries;
  if (!group.dirty && far == group.far && next == group.next) return 0;
  group.far = std::move(far);
  group.next = next;
  group.dirty = true;
  const auto made = writer_.build(address.id, group);
  if (!made) programmer_.tell_problem(made.error());
  if (!charge(group)) crowd_out(number, group);
  return made.value_or(0);
}

// Decides which tenants share a group: those that may address the same members, with the same
// settings. An address can have thousands of tenants, each with a group of its own.
void MemberGroups::make_groups(std::uint32_t number) {
  Address& address = addresses_[number];
  std::map<AddressGroup::Key, std::uint32_t> made;  // positions
  const auto place = [&](AddressGroup wanted) {
    const std::uint16_t sender = wanted.made_for;
    const auto [at, fresh] =
        made.try_emplace(wanted.key(), static_cast<std::uint32_t>(address.groups.size()));
    if (fresh) address.groups.push_back(std::move(wanted));
    add_payers(number, sender, address.groups[at->second]);
    return at->second;
  };
  for (const auto sender : senders_.to(address.tenants)) {
    const AddressSettings* settings = book_.settings(address.id, sender);
    if (settings == nullptr && index_.contains(number)) continue;  // another tenant's expression
    AddressGroup wanted{.visible = senders_.visible(sender, address.text, address.tenants),
                        .made_for = sender,
                        .settings = settings != nullptr ? *settings : AddressSettings{}};
    if (wanted.visible.empty()) continue;
    if (wanted.visible.size() > 1 && std::erase(wanted.visible, sender) > 0) {
      wanted.follower = place(wanted);
      wanted.others = std::exchange(wanted.visible, {sender});
    }
    const std::uint32_t position = place(std::move(wanted));
    address.groups[position].senders.push_back(sender);
  }
  address.by_tenant.clear();
  for (std::uint32_t group = 0; group < address.groups.size(); ++group) {
    for (const auto tenant : address.groups[group].visible)
      address.by_tenant.emplace_back(tenant, group);
  }
  std::ranges::sort(address.by_tenant);
}

// Makes the groups of an address again. Groups that stay the same are kept. Returns the groups that
// are no longer needed.
std::vector<AddressGroup> MemberGroups::reshape(std::uint32_t number) {
  Address& address = addresses_[number];
  address.reshape = false;
  std::map<AddressGroup::Key, AddressGroup> before;
  std::set<std::uint16_t> without;  // tenants that had a route
  for (AddressGroup& group : std::exchange(address.groups, {})) {
    without.insert(group.senders.begin(), group.senders.end());
    before.emplace(group.key(), std::move(group));
  }
  make_groups(number);
  for (AddressGroup& group : address.groups) {
    for (const auto sender : group.senders)
      without.erase(sender);
    auto known = before.extract(group.key());
    if (known.empty()) continue;
    AddressGroup& kept = known.mapped();
    kept.dirty = kept.dirty || kept.senders != group.senders || kept.payers != group.payers;
    kept.payers = std::move(group.payers);
    kept.follower = group.follower;
    kept.made_for = group.made_for;
    kept.senders = std::move(group.senders);
    kept.settings = group.settings;
    group = std::move(kept);
  }
  writer_.remove_routes(address.id, std::vector(without.begin(), without.end()));
  std::vector<AddressGroup> outdated;
  for (auto& [key, group] : before)
    outdated.push_back(std::move(group));
  return outdated;
}

// Adds this router's agents to a new group.
void MemberGroups::fill(std::uint32_t number, AddressGroup& group) const {
  std::vector<std::uint32_t> slots;
  visit_holders(number, group.visible, [&](std::uint32_t slot) {
    if (agents_.at(slot).peer == kNoIndex && seats_[slot].place == Place::kMember)
      slots.push_back(slot);
    return true;
  });
  sort_once_each(slots);
  for (const auto slot : slots) {
    const std::uint32_t member = seats_[slot].member;
    if (!serves(group, member)) continue;
    (ejected_.contains({number, member}) ? group.ejected : group.members).push_back(member);
  }
  group.filled = true;
  group.dirty = true;
  group.crowded = false;
}

bool MemberGroups::holds(std::uint32_t number, std::uint32_t slot) const {
  const Agent& agent = agents_.at(slot);
  return !agent.waits && agent.capabilities < cohorts_.size() &&
         std::ranges::binary_search(cohorts_[agent.capabilities].addresses, number);
}

void MemberGroups::visit_holders(std::uint32_t number, std::span<const std::uint16_t> tenants,
                                 const std::function<bool(std::uint32_t slot)>& visit) const {
  const auto visit_holder = [&](std::uint32_t slot) { return !holds(number, slot) || visit(slot); };
  if (index_.contains(number)) {
    index_.for_each_candidate(number, tenants, visit_holder);
    return;
  }
  const auto capability = agents_.capabilities().find(addresses_[number].id);
  if (capability != kNoIndex) agents_.for_each_member(capability, tenants, visit_holder);
}

void MemberGroups::for_each_agent(const Id& address, std::span<const std::uint16_t> tenants,
                                  const std::function<bool(std::uint32_t slot)>& visit) const {
  if (tenants.empty() || !shares_.time.allows(tenants.front())) return;
  const auto known = by_id_.find(address);
  if (known != by_id_.end()) visit_holders(known->second, tenants, visit);
}

// Any host can report that a message was refused, so only the agents of that host are searched.
std::uint32_t MemberGroups::find_agent(const Id& address, const Endpoint& endpoint) const {
  const auto known = by_id_.find(address);
  std::uint32_t slot = forwarding_.first_at(endpoint.address);
  if (known == by_id_.end() || slot == kNoIndex) return kNoIndex;
  const std::uint16_t tenant = agents_.at(slot).tenant;
  if (!shares_.time.allows(tenant)) return kNoIndex;
  std::uint32_t found = kNoIndex;
  shares_.time.run(tenant, [&] {
    for (std::size_t seen = 0; seen < kMostSearched && slot != kNoIndex && found == kNoIndex;
         ++seen) {
      if (agents_.at(slot).endpoint == endpoint && holds(known->second, slot)) found = slot;
      slot = forwarding_.next_at(slot);
    }
  });
  return found;
}

bool MemberGroups::can_spare(std::uint32_t slot,
                             const std::function<bool(std::uint32_t slot)>& is_well) const {
  constexpr std::size_t kSample = 8;
  constexpr std::size_t kMostGroups = 64;
  const auto can_serve = [&](std::uint32_t member) {
    const std::uint32_t other = agents_.find(programmer_.members().at(member).id);
    return other != slot && member_of(other) == member && !seats_[other].away &&
           programmer_.members().is_usable(member) && is_well(other);
  };
  std::size_t groups = 0;
  for (const std::uint32_t number : cohorts_[seats_[slot].set].addresses) {
    const Address& address = addresses_[number];
    if (MemberTraits ignored; read_trait(address.text, ignored)) continue;
    for (const AddressGroup& group : address.groups) {
      if (++groups > kMostGroups) return false;
      if (!group.filled || !std::ranges::binary_search(group.visible, agents_.at(slot).tenant))
        continue;
      const auto members = writer_.members(group);
      const std::size_t sample = std::min(members.size(), kSample);
      std::size_t well = 0;
      for (std::size_t i = 0; i < sample; ++i)
        if (can_serve(members[i * members.size() / sample])) ++well;
      if (!is_in_turn(group.settings.policy) || 2 * well < sample) return false;
    }
  }
  return true;
}

void MemberGroups::drop_groups(std::uint32_t number) {
  Address& address = addresses_[number];
  for (AddressGroup& group : address.groups) {
    writer_.remove_routes(address.id, group.senders);
    writer_.drop(group);
    refund(group);
  }
  crowded_.erase(number);
  address.groups.clear();
  address.by_tenant.clear();
  far_.release(std::exchange(address.far, {}));
}

void MemberGroups::forget(std::uint32_t number) {
  const auto known = by_id_.find(addresses_[number].id);
  if (known != by_id_.end() && known->second == number) by_id_.erase(known);
  addresses_.release(number);
}

// ---- shares ------------------------------------------------------------------------------------

// The group of a name exists because agents offer it, and that of an expression because somebody
// uses it. Routers of earlier releases do not say who does, so their expressions count for nobody,
// and get only what is kept for nobody.
void MemberGroups::add_payers(std::uint32_t number, std::uint16_t sender,
                              AddressGroup& group) const {
  const Id& id = addresses_[number].id;
  const auto is_used_by = [&](std::uint16_t tenant, std::initializer_list<AddressOrigin> origins) {
    return std::ranges::any_of(
        origins, [&](AddressOrigin origin) { return book_.find(id, tenant, origin) != nullptr; });
  };
  using enum AddressOrigin;
  if (!index_.contains(number) || is_used_by(AddressUse::kAllTenants, {kConfiguration, kCommand})) {
    group.payers = group.visible;
  } else {
    const bool is_its_own = is_used_by(sender, {kConfiguration, kCommand, kAgent, kRouter});
    group.payers.push_back(is_its_own ? sender : AddressUse::kAllTenants);
  }
}

std::optional<std::uint16_t> MemberGroups::find_payer(const AddressGroup& group) const {
  const bool stays = std::ranges::find(group.payers, group.payer) != group.payers.end();
  if (stays && has_room_for(shares_, group.payer, group.wanted, group.paid)) return group.payer;
  for (const auto tenant : group.payers)
    if (has_room_for(shares_, tenant, group.wanted, {})) return tenant;
  return std::nullopt;
}

// Counts a group that was built. Returns false if no payer has room for it.
bool MemberGroups::charge(AddressGroup& group) {
  group.wanted = writer_.cost(group);
  const auto payer = find_payer(group);
  if (!payer) return false;
  refund(group);
  group.payer = *payer;
  group.paid = group.wanted;
  shares_.groups.add(*payer, group.paid.groups);
  shares_.slots.add(*payer, group.paid.slots);
  shares_.routes.add(*payer, group.paid.routes);
  return true;
}

void MemberGroups::refund(AddressGroup& group) {
  const GroupCost paid = std::exchange(group.paid, {});
  if (paid.groups == 0) return;
  shares_.groups.remove(group.payer, paid.groups);
  shares_.slots.remove(group.payer, paid.slots);
  shares_.routes.remove(group.payer, paid.routes);
}

// Takes the group out of the dataplane, or keeps it out, until there is room for it.
void MemberGroups::crowd_out(std::uint32_t number, AddressGroup& group) {
  const Address& address = addresses_[number];
  writer_.remove_routes(address.id, group.senders);
  writer_.drop(group);
  refund(group);
  group.members = std::vector<std::uint32_t>();
  group.ejected.clear();
  group.far.clear();
  group.plain = false;
  group.filled = false;
  crowded_.insert(number);
  if (std::exchange(group.crowded, true)) return;
  programmer_.tell_problem(
      {ErrorCode::kExhausted,
       fmt::format("'{}' is waiting for table space: tenant {} has used up its share of the "
                   "groups, and the rest is reserved for other tenants (limits.reserved-percent)",
                   address.text, group.payers.front())});
}

void MemberGroups::retry_crowded() {
  const auto has_room = [this](const AddressGroup& group) {
    return group.crowded && find_payer(group);
  };
  auto next = crowded_.lower_bound(retry_from_);
  for (std::size_t seen = 0; seen < kRetriesPerTick && next != crowded_.end(); ++seen, ++next) {
    const auto& groups = addresses_[*next].groups;
    const auto group = std::ranges::find_if(groups, has_room);
    if (group != groups.end()) touch(*next, group->payers.front());
  }
  retry_from_ = next == crowded_.end() ? 0 : *next;
}

bool MemberGroups::settle(const Id& id, std::uint16_t sender) {
  const auto known = by_id_.find(id);
  if (known == by_id_.end()) return true;
  const std::uint32_t number = known->second;
  if (std::exchange(addresses_[number].queued, false)) update(number);
  return std::ranges::none_of(addresses_[number].groups, [sender](const AddressGroup& group) {
    return group.crowded && std::ranges::binary_search(group.senders, sender);
  });
}

// ---- expressions and settings ------------------------------------------------------------------

void MemberGroups::tenants_changed() {
  senders_.update();
  for (const auto& [id, number] : by_id_) {
    const BookedAddress* booked = index_.contains(number) ? book_.find(id) : nullptr;
    if (booked != nullptr) rescope(number, *booked);
    addresses_[number].reshape = true;
    touch(number);
  }
}

void MemberGroups::address_changed(const Id& id) {
  if (!active_) return;
  const BookedAddress* booked = book_.find(id);
  const auto known = by_id_.find(id);
  if (known != by_id_.end() && index_.contains(known->second)) {
    if (booked == nullptr) return remove_expression(known->second);
    rescope(known->second, *booked);
  } else if (booked != nullptr && !booked->expression.is_name()) {
    const std::uint32_t number = number_of(id, booked->expression.text());
    index_.add(number, booked->expression, scope_of(*booked));
    addresses_[number].counted = true;
    enlist(number, candidates(number, index_.scope(number), nullptr));
  }
  if (const auto at = by_id_.find(id); at != by_id_.end()) {
    addresses_[at->second].reshape = true;
    if (listed_drain_s(id)) addresses_[at->second].needs_roster = true;
    note_rosters(at->second);
    touch(at->second, booked == nullptr ? AddressUse::kAllTenants : booked->uses.front().tenant);
  }
}

// Returns the tenants whose agents can be members for one of the expression's users. An operator's
// expression concerns all, because `sluice capability list` counts the agents of all that fit it.
AddressIndex::Scope MemberGroups::scope_of(const BookedAddress& booked) const {
  AddressIndex::Scope scope;
  for (const AddressUse& use : booked.uses) {
    const bool is_operators =
        use.origin == AddressOrigin::kConfiguration || use.origin == AddressOrigin::kCommand;
    if (use.tenant == AddressUse::kAllTenants || is_operators) return {};
    std::ranges::copy(senders_.serving(use.tenant, booked.expression.text()),
                      std::back_inserter(scope));
  }
  sort_once_each(scope);
  return scope;
}

// Returns the agents for which the expression may hold, of the tenants that are in `scope` but not
// in `except`, which may be null.
std::vector<std::uint32_t> MemberGroups::candidates(std::uint32_t number,
                                                    const AddressIndex::Scope& scope,
                                                    const AddressIndex::Scope* except) const {
  const auto is_excepted = [except](std::uint16_t tenant) {
    return except != nullptr && std::ranges::binary_search(*except, tenant);
  };
  AddressIndex::Scope tenants = scope;
  std::erase_if(tenants, is_excepted);
  std::vector<std::uint32_t> slots;
  if ((except != nullptr && except->empty()) || (tenants.empty() && !scope.empty())) return slots;
  index_.for_each_candidate(number, tenants, [&](std::uint32_t slot) {
    if (!is_excepted(agents_.at(slot).tenant)) slots.push_back(slot);
    return true;
  });
  sort_once_each(slots);
  return slots;
}

// Gives the address to those of these agents for which its expression holds.
void MemberGroups::enlist(std::uint32_t number, std::span<const std::uint32_t> slots) {
  std::map<std::uint32_t, bool> fits;  // by set
  for (const auto slot : slots) {
    const Agent& agent = agents_.at(slot);
    Cohort& cohort = cohorts_[agent.capabilities];
    const auto [at, fresh] = fits.try_emplace(agent.capabilities, false);
    if (fresh && !senders_.is_job_daemon(agents_.capabilities(), agent.capabilities) &&
        index_.holds(number, agents_.capabilities().set(agent.capabilities))) {
      at->second = true;
      if (cohort.traits != MemberTraits{}) addresses_[number].needs_roster = true;
      cohort.addresses.insert(std::ranges::lower_bound(cohort.addresses, number), number);
    }
    if (!at->second) continue;
    if (agent.peer == kNoIndex) {
      join(number, seats_[slot], agent.tenant);
    } else {
      weigh_peer(number, agent, cohort.traits.weight);
    }
  }
}

// Takes the address from those of these agents that have it.
void MemberGroups::delist(std::uint32_t number, std::vector<std::uint32_t> slots) {
  std::erase_if(slots, [&](std::uint32_t slot) { return !holds(number, slot); });
  for (const auto slot : slots) {
    const Agent& agent = agents_.at(slot);
    Cohort& cohort = cohorts_[agent.capabilities];
    const auto listed = std::ranges::equal_range(cohort.addresses, number);
    cohort.addresses.erase(listed.begin(), listed.end());
    if (agent.peer == kNoIndex) {
      leave(number, seats_[slot], agent.tenant);
    } else {
      weigh_peer(number, agent, -cohort.traits.weight);
    }
  }
}

// Call this when the users of an expression may have changed, or the tenants that they may address.
void MemberGroups::rescope(std::uint32_t number, const BookedAddress& booked) {
  const AddressIndex::Scope before = index_.scope(number);
  const AddressIndex::Scope after = scope_of(booked);
  if (before == after) return;
  // The groups of the tenants that go are emptied, so their members need not leave one by one.
  const auto stays = [&](std::uint16_t tenant) {
    return after.empty() || std::ranges::binary_search(after, tenant);
  };
  for (AddressGroup& group : addresses_[number].groups)
    if (std::ranges::none_of(group.visible, stays)) writer_.clear(group);
  delist(number, candidates(number, before, &after));
  index_.set_scope(number, after);
  enlist(number, candidates(number, after, &before));
}

void MemberGroups::remove_expression(std::uint32_t number) {
  drop_groups(number);
  delist(number, candidates(number, index_.scope(number), nullptr));
  index_.remove(number);
  fits_.erase(number);
  Address& address = addresses_[number];
  address.counted = false;  // agents that are leaving still refer to it
  address.removed = true;
  by_id_.erase(address.id);  // agents that are leaving still refer to the number
  touch(number);
}

}  // namespace sluice::controlplane
