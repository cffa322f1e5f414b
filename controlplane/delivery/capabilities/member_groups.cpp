#include "controlplane/delivery/capabilities/member_groups.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

namespace {

// An agent with more addresses than this is removed from its groups in steps.
constexpr std::size_t kLeaveAtOnce = 64;
// The number of slots and addresses to process per flush(), which takes less than a millisecond. A
// group that is larger than this is still built in one step.
constexpr std::size_t kWorkPerFlush = 2048;

template <class T>
void insert_sorted(std::vector<T>& sorted, T value) {
  const auto at = std::ranges::lower_bound(sorted, value);
  if (at == sorted.end() || *at != value) sorted.insert(at, value);
}

bool contains(const auto& sorted, auto value) {
  return std::ranges::binary_search(sorted, value);
}

}  // namespace

MemberGroups::MemberGroups(const Parts& parts)
    : agents_(parts.directory.agents()),
      forwarding_(parts.forwarding),
      programmer_(parts.programmer),
      book_(parts.book),
      shares_(parts.shares),
      index_(agents_),
      writer_(parts.programmer,
              [this](std::uint32_t member) {
                return is_usable(agents_.find(programmer_.members().at(member).id));
              }),
      far_(parts.peers, parts.programmer.members()),
      senders_(parts.tenants) {}

// ---- sets of capabilities ----------------------------------------------------------------------

std::uint32_t MemberGroups::number_of(const Id& id, const std::string& text) {
  const auto [at, fresh] = by_id_.try_emplace(id, 0);
  if (fresh) {
    at->second = addresses_.allocate();
    addresses_[at->second].id = id;
    addresses_[at->second].needs_roster = listed_drain_s(id).has_value();
  }
  if (Address& address = addresses_[at->second]; address.text.empty() && !text.empty()) {
    address.text = text;
    address.reshape = true;  // the text decides which tenants are allowed
  }
  return at->second;
}

MemberGroups::Cohort& MemberGroups::open(std::uint32_t set) {
  if (cohorts_.size() <= set) cohorts_.resize(set + std::size_t{1});
  Cohort& cohort = cohorts_[set];
  if (cohort.agents++ > 0) return cohort;
  const auto capabilities = agents_.capabilities().set(set);
  for (const auto capability : capabilities) {
    const Capability& known = agents_.capabilities().at(capability);
    read_trait(known.name, cohort.traits);
    cohort.addresses.push_back(number_of(known.id, known.name));
  }
  const std::uint16_t tenant = agents_.capabilities().tenant_of(set);
  const auto find = [&] {
    if (!senders_.is_job_daemon(agents_.capabilities(), set))
      index_.find(capabilities, tenant, cohort.addresses);
    std::ranges::sort(cohort.addresses);
  };
  if (book_.count_of(tenant) <= kLeaveAtOnce) {
    find();
  } else {
    shares_.time.run(tenant, find);
  }
  const auto twice = std::ranges::unique(cohort.addresses);
  cohort.addresses.erase(twice.begin(), twice.end());
  if (cohort.traits != MemberTraits{}) {
    for (const auto address : cohort.addresses)
      addresses_[address].needs_roster = true;
  }
  return cohort;
}

void MemberGroups::close(std::uint32_t set) {
  if (--cohorts_[set].agents == 0) cohorts_[set] = Cohort{};
}

// ---- agents ------------------------------------------------------------------------------------

void MemberGroups::set_changed(std::uint32_t slot, std::uint32_t before, std::uint32_t after) {
  if (!active_) return;
  if (agents_.at(slot).peer != kNoIndex) {
    if (after != Capabilities::kNoSet) change_behind(slot, after, +1);
    if (before != Capabilities::kNoSet) change_behind(slot, before, -1);
  } else if (after == Capabilities::kNoSet) {
    dismiss(slot);
  } else if (before == Capabilities::kNoSet) {
    admit(slot, after);
  } else {
    move(slot, after);
  }
}

// A tenant's expressions can put each of its agents into thousands of groups, which takes its time.
void MemberGroups::for_each_address(std::span<const std::uint32_t> addresses, std::uint16_t tenant,
                                    const auto& visit) {
  const auto visit_all = [&] { std::ranges::for_each(addresses, visit); };
  if (addresses.size() <= kLeaveAtOnce) return visit_all();
  shares_.time.run(tenant, visit_all);
}

void MemberGroups::admit(std::uint32_t slot, std::uint32_t set) {
  seats_.grow_to(slot + std::size_t{1});
  finish_leaving(agents_.at(slot).id);
  free_handle(agents_.at(slot).id);  // The agent gets the same handle again.
  const Cohort& cohort = open(set);
  Seat& seat = seats_[slot];
  seat.set = set;
  take_place(slot, seat);
  const std::uint16_t tenant = agents_.at(slot).tenant;
  for_each_address(cohort.addresses, tenant, [&](auto address) { join(address, seat, tenant); });
}

void MemberGroups::move(std::uint32_t slot, std::uint32_t set) {
  Seat& seat = seats_[slot];
  open(set);
  const Cohort& before = cohorts_[seat.set];
  const Cohort& after = cohorts_[set];
  const std::uint16_t tenant = agents_.at(slot).tenant;
  std::vector<std::uint32_t> lost;
  std::vector<std::uint32_t> gained;
  if (before.traits == after.traits) {
    std::ranges::set_difference(before.addresses, after.addresses, std::back_inserter(lost));
    std::ranges::set_difference(after.addresses, before.addresses, std::back_inserter(gained));
  } else {
    lost = before.addresses;
    gained = after.addresses;
  }
  for_each_address(lost, tenant, [&](auto address) { leave(address, seat, tenant); });
  if (seat.place == Place::kMember) set_traits(seat.member, after.traits);
  for_each_address(gained, tenant, [&](auto address) { join(address, seat, tenant); });
  close(std::exchange(seat.set, set));
}

// Makes the agent unusable as a member, so that it gets no more messages. The agent may be in many
// groups, so its slots are removed later, in steps.
void MemberGroups::dismiss(std::uint32_t slot) {
  const Seat seat = std::exchange(seats_[slot], {});
  const Agent& agent = agents_.at(slot);
  Leaver leaver{.seat = seat, .tenant = agent.tenant, .addresses = cohorts_[seat.set].addresses};
  close(seat.set);
  if (seat.place == Place::kMember) {
    drains_.erase(seat.member);
    if (may_have_moved(leaver)) return hand_over(agent.id, std::move(leaver));
    programmer_.members().set_usable(seat.member, false);
  }
  if (leaver.addresses.size() <= kLeaveAtOnce) {
    tidy(leaver, SIZE_MAX);
    return;
  }
  leavers_.emplace(agent.id, std::move(leaver));
  leaving_.push_back(agent.id);
  request_flush();
}

// Whether the agent may now own its routing keys through another router, or through a stand-in.
bool MemberGroups::may_have_moved(const Leaver& leaver) const {
  return leaver.addresses.size() <= kLeaveAtOnce &&
         std::ranges::any_of(leaver.addresses, [this](std::uint32_t number) {
           const Id& id = addresses_[number].id;
           return (writer_.has_stand_ins() || far_.has(id)) && listed_drain_s(id);
         });
}

// The member stays usable until its groups are rebuilt. Otherwise a substitute would get its keys
// in between.
void MemberGroups::hand_over(const Id& id, Leaver leaver) {
  for (const std::uint32_t address : std::exchange(leaver.addresses, {}))
    leave(address, leaver.seat, leaver.tenant);
  leavers_.emplace(id, std::move(leaver));
  handed_over_.push_back(id);
  request_flush();
}

// Removes an earlier registration of this agent from all groups. The dataplane knows members by
// their ids, so this must be done before the agent can be a member again.
void MemberGroups::finish_leaving(const Id& id) {
  const auto earlier = leavers_.find(id);
  if (earlier == leavers_.end()) return;
  shares_.time.run(earlier->second.tenant, [&] { tidy(earlier->second, SIZE_MAX); });
  leavers_.erase(earlier);
}

std::size_t MemberGroups::tidy(Leaver& leaver, std::size_t most) {
  std::size_t done = 0;
  for (; done < most && !leaver.addresses.empty(); ++done) {
    leave(leaver.addresses.back(), leaver.seat, leaver.tenant);
    leaver.addresses.pop_back();
  }
  if (leaver.addresses.empty() && leaver.seat.place == Place::kMember) {
    remove_member(leaver.seat.member);
  }
  return done;
}

void MemberGroups::remove_member(std::uint32_t member) {
  const MemberSpec spec = programmer_.members().at(member);
  shares_.members.remove(spec.tenant);
  writer_.forget(member);
  departing_until_ns_.erase(member);
  // Groups that wait to be rebuilt still have slots with this handle. If another agent got the
  // handle now, it would receive their messages.
  retired_[spec.id] = {member, ++retirements_};
  when_flushed(spec.tenant, [this, id = spec.id, serial = retirements_] {
    const auto retired = retired_.find(id);
    if (retired != retired_.end() && retired->second.serial == serial) free_handle(id);
  });
}

void MemberGroups::free_handle(const Id& id) {
  if (const auto retired = retired_.extract(id))
    programmer_.members().remove(retired.mapped().member);
}

void MemberGroups::agent_changed(std::uint32_t slot) {
  if (!active_) return;
  const Agent& agent = agents_.at(slot);
  if (agent.peer != kNoIndex) {
    if (agent.capabilities >= cohorts_.size()) return;  // kNoSet, too
    for (const auto address : cohorts_[agent.capabilities].addresses)
      touch(address);  // the path to its router has changed
    return;
  }
  if (slot >= seats_.size() || seats_[slot].place == Place::kNone) return;
  Seat& seat = seats_[slot];
  if (seat.place == Place::kMember) {
    const bool away = is_away(slot);
    if (away != seat.away) {
      for (const auto address : cohorts_[seat.set].addresses)
        note_fit(address, seat, agent.tenant, -1);
      seat.away = away;
      for (const auto address : cohorts_[seat.set].addresses)
        note_fit(address, seat, agent.tenant, +1);
      usability_changed(slot);
    }
    // Without a path, the member keeps its old adjacency, which is down, and its slots.
    const MemberSpec spec = spec_of(slot);
    if (spec.adjacency == kNoIndex) return;
    if (auto ok = programmer_.members().set(seat.member, spec); !ok)
      programmer_.tell_problem(ok.error());
    return;
  }
  const Seat before = seat;
  take_place(slot, seat);
  if (seat.place == before.place) return;
  for (const auto address : cohorts_[seat.set].addresses) {
    leave(address, before, agent.tenant);
    join(address, seat, agent.tenant);
  }
}

MemberSpec MemberGroups::spec_of(std::uint32_t slot) const {
  const Agent& agent = agents_.at(slot);
  return {agent.id, forwarding_.handle_of(slot), agent.endpoint.port, agent.tenant};
}

// Makes the agent a member if there is a path to it.
void MemberGroups::take_place(std::uint32_t slot, Seat& seat) {
  const Hop* hop = forwarding_.hop_of(slot);
  if (hop == nullptr || hop->handle == kNoIndex) {
    seat.place = hop == nullptr || hop->is_undecided() ? Place::kUndecided : Place::kNoPath;
    return;
  }
  const auto member = programmer_.members().add(spec_of(slot));
  if (!member) {
    seat.place = Place::kNoPath;
    return programmer_.tell_problem(member.error());
  }
  seat.place = Place::kMember;
  seat.member = *member;
  writer_.set_name(*member, agents_.at(slot).name_view());
  shares_.members.add(agents_.at(slot).tenant);
  seat.away = is_away(slot);
  set_traits(*member, cohorts_[seat.set].traits);
  // An agent that is already being drained, as after a restart, gets no routing keys.
  if (const auto drain = drains_.find(*member); drain != drains_.end()) drain->second.done = true;
}

void MemberGroups::set_traits(std::uint32_t member, const MemberTraits& traits) {
  writer_.set_traits(member, traits);
  if (traits.draining) {
    drains_.try_emplace(member, Drain{.since_ns = now_ns_});
  } else {
    drains_.erase(member);
  }
}

// Whether the group may have slots for this member, which its senders may address. A member that is
// being drained immediately loses its slots in groups whose members take turns. In other groups it
// keeps its routing keys for a while, so that each key moves to another member only once.
bool MemberGroups::serves(const AddressGroup& group, std::uint32_t member) const {
  return keeps_keys(member, is_in_turn(group.settings.policy) ? 0 : group.settings.drain_s);
}

// Removes an agent that is being drained from the groups that must not serve it any more. Returns
// whether it still has routing keys.
bool MemberGroups::drain(std::uint32_t slot) {
  const Seat& seat = seats_[slot];
  bool any = false;
  for (const auto number : cohorts_[seat.set].addresses) {
    for_each_group(addresses_[number], agents_.at(slot).tenant, [&](AddressGroup& group) {
      if (serves(group, seat.member)) {
        any = true;
      } else {
        writer_.take_out(group, seat.member);
        if (group.dirty) touch(number);
        note_roster(number, agents_.at(slot).tenant);
      }
    });
  }
  return any;
}

void MemberGroups::tick(std::uint64_t now_ns) {
  now_ns_ = now_ns;
  retry_crowded();
  expire_departures();
  for (auto& [member, state] : drains_) {
    if (state.done) continue;
    const std::uint32_t slot = agents_.find(programmer_.members().at(member).id);
    state.done = slot >= seats_.size() || seats_[slot].member != member || !drain(slot);
  }
}

// ---- one agent and one address -----------------------------------------------------------------

void MemberGroups::count(Address& address, Place place, int sign) {
  const auto change = static_cast<std::uint32_t>(sign);
  address.agents += change;
  if (place == Place::kMember) address.placed += change;
  if (place == Place::kUndecided) address.undecided += change;
}

void MemberGroups::join(std::uint32_t number, const Seat& seat, std::uint16_t tenant) {
  Address& address = addresses_[number];
  count(address, seat.place, +1);
  note_fit(number, seat, tenant, +1);
  note_roster(number, tenant);
  if (address.groups.empty()) touch(number, tenant);
  note_tenant(number, tenant);
  if (seat.place != Place::kMember) return;
  for_each_group(address, tenant, [&](AddressGroup& group) {
    if (!serves(group, seat.member)) return;
    writer_.add(group, seat.member);
    if (group.dirty) touch(number, tenant);
  });
  // Other groups keep delivering until they are rebuilt, but this one has no member here yet.
  if (address.placed == 1 && address.queued) dirty_.push_urgent(tenant, {number});
}

void MemberGroups::leave(std::uint32_t number, const Seat& seat, std::uint16_t tenant) {
  Address& address = addresses_[number];
  count(address, seat.place, -1);
  note_fit(number, seat, tenant, -1);
  note_roster(number, tenant);
  if (address.agents == 0 || address.groups.empty()) touch(number, tenant);
  if (seat.place != Place::kMember) return;
  ejected_.erase({number, seat.member});
  for_each_group(address, tenant, [&](AddressGroup& group) {
    writer_.take_out(group, seat.member);
    if (group.dirty) touch(number, tenant);
  });
}

void MemberGroups::note_tenant(std::uint32_t number, std::uint16_t tenant) {
  Address& address = addresses_[number];
  if (contains(address.tenants, tenant)) return;
  insert_sorted(address.tenants, tenant);
  address.reshape = true;
  touch(number, tenant);
}

bool MemberGroups::is_away(std::uint32_t slot) const {
  const Hop* hop = forwarding_.hop_of(slot);
  return hop == nullptr || hop->is_unreachable() || hop->is_down();
}

void MemberGroups::note_fit(std::uint32_t number, const Seat& seat, std::uint16_t tenant,
                            int sign) {
  const Address& address = addresses_[number];
  if (!address.counted || seat.place != Place::kMember || seat.away) return;
  Fits& fits = fits_[number];
  if ((fits[tenant] += static_cast<std::uint32_t>(sign)) == 0) fits.erase(tenant);
  if (fits_changed_) fits_changed_(address.id);
}

Fits MemberGroups::fits(const Id& expression) const {
  const auto known = by_id_.find(expression);
  const auto found = known == by_id_.end() ? fits_.end() : fits_.find(known->second);
  return found == fits_.end() ? Fits{} : found->second;
}

// ---- other routers -----------------------------------------------------------------------------

void MemberGroups::change_behind(std::uint32_t slot, std::uint32_t set, int sign) {
  if (sign > 0) open(set);
  const Cohort& cohort = cohorts_[set];
  for (const auto address : cohort.addresses)
    weigh_peer(address, agents_.at(slot), sign * cohort.traits.weight);
  if (sign < 0) close(set);
}

void MemberGroups::weigh_peer(std::uint32_t number, const Agent& agent, int change) {
  PeerWeights& behind = addresses_[number].behind;
  const auto at = behind.try_emplace({agent.peer, agent.tenant}, 0).first;
  at->second += static_cast<std::uint32_t>(change);
  if (at->second == 0) behind.erase(at);
  note_tenant(number, agent.tenant);
  touch(number, agent.tenant);
}

void MemberGroups::refresh(const Id& capability) {
  if (!active_) return;
  const auto known = by_id_.find(capability);
  if (known != by_id_.end()) return touch(known->second);
  if (far_.has(capability)) touch(number_of(capability, far_.name_of(capability)));
}

void MemberGroups::refresh_peers() {
  for (const auto& [id, number] : by_id_)
    if (!addresses_[number].behind.empty()) touch(number);
}

// ---- the dataplane -----------------------------------------------------------------------------

void MemberGroups::start() {
  active_ = true;
  senders_.update();
  for (std::uint32_t slot = 0; slot < agents_.slots_end(); ++slot) {
    const Agent& agent = agents_.at(slot);
    if (agent.is_used() && !agent.waits && agent.capabilities != Capabilities::kNoSet)
      set_changed(slot, Capabilities::kNoSet, agent.capabilities);
  }
  for (const auto& [id, booked] : book_.all())
    address_changed(id);
}

void MemberGroups::stop() {
  if (!std::exchange(active_, false)) return;
  for (const auto& [id, number] : by_id_) {
    drop_groups(number);
    note_rosters(number);
  }
  for (std::uint32_t slot = 0; slot < seats_.size(); ++slot)
    if (seats_[slot].place == Place::kMember) remove_member(seats_[slot].member);
  for (const auto& [id, leaver] : leavers_)
    if (leaver.seat.place == Place::kMember) remove_member(leaver.seat.member);
  addresses_ = {};
  by_id_.clear();
  index_.clear();
  cohorts_.clear();
  seats_ = {};
  leavers_.clear();
  leaving_.clear();
  handed_over_.clear();
  drains_.clear();
  fits_.clear();
  ejected_.clear();
  while (const auto next = dirty_.take([](std::uint16_t) { return true; }))
    if (next->second.is_waiter) pass_waiter(next->second.number);
}

void MemberGroups::hold(bool held) {
  for (const auto& [id, number] : by_id_)
    if (std::exchange(addresses_[number].held, held) && !held) touch(number);
}

void MemberGroups::request_flush() {
  if (!std::exchange(flush_requested_, true) && request_flush_) request_flush_();
}

// `tenant`: whose agents have changed. An address that waits behind the changes of one tenant is
// queued again for another.
void MemberGroups::touch(std::uint32_t number, std::uint16_t tenant) {
  Address& address = addresses_[number];
  if (address.queued && address.queued_for == tenant) return;
  address.queued = true;
  address.queued_for = tenant;
  dirty_.push(tenant, {number});
  request_flush();
}

void MemberGroups::when_flushed(std::optional<std::uint16_t> tenant,
                                std::function<void()> callback) {
  const std::uint32_t number = waiters_.allocate();
  waiters_[number] = {1 + dirty_.push_behind(tenant, {number, true}), std::move(callback)};
  pass_waiter(number);  // Counts the extra 1, which is all if no change is pending.
}

void MemberGroups::pass_waiter(std::uint32_t number) {
  if (--waiters_[number].tasks_left > 0) return;
  const auto callback = std::move(waiters_[number].callback);
  waiters_.release(number);
  callback();
}

bool MemberGroups::flush() {
  flush_requested_ = false;
  std::size_t work = 0;
  while (work < kWorkPerFlush && !leaving_.empty()) {
    const auto leaver = leavers_.find(leaving_.front());
    if (leaver != leavers_.end()) work += 1 + tidy(leaver->second, kWorkPerFlush - work);
    if (leaver == leavers_.end() || leaver->second.addresses.empty()) {
      if (leaver != leavers_.end()) leavers_.erase(leaver);
      leaving_.pop_front();
    }
  }
  // Many agents that leave must not keep the changes of others waiting.
  work = std::min(work, kWorkPerFlush - 1);
  while (work < kWorkPerFlush) {
    const auto next = dirty_.take([](std::uint16_t) { return true; });
    if (!next) break;
    const auto [number, is_waiter] = next->second;
    if (is_waiter) {
      pass_waiter(number);
      continue;
    }
    // An entry is obsolete if its address is gone, or was updated through another entry.
    if (std::exchange(addresses_[number].queued, false)) work += 1 + update(number);
  }
  if (dirty_.empty()) {
    for (const Id& id : std::exchange(handed_over_, {}))
      finish_leaving(id);
  }
  const bool more = !leaving_.empty() || !dirty_.empty();
  if (more) request_flush();
  return more;
}

std::vector<ShownMember> MemberGroups::members(const Id& capability, std::size_t most) const {
  const Address* address = find(capability);
  std::vector<ShownMember> all;
  std::vector<std::uint32_t> seen;
  const auto show = [&](std::uint32_t member, std::uint32_t weight) {
    if (all.size() >= most || contains(seen, member)) return;
    insert_sorted(seen, member);
    ShownMember next = *shown(member);
    next.member.weight = weight;
    next.spec.weight = static_cast<std::uint16_t>(std::min<std::uint32_t>(weight, UINT16_MAX));
    all.push_back(next);
  };
  if (address == nullptr) return all;
  for (const AddressGroup& group : address->groups) {
    for (const auto member : writer_.members(group))
      show(member, writer_.traits(member).weight);
    for (const FarMember& far : group.far)
      show(far.member, far.weight());
  }
  return all;
}

std::optional<ShownMember> MemberGroups::shown(std::uint32_t member) const {
  if (!programmer_.members().contains(member)) return std::nullopt;
  const MemberSpec& spec = programmer_.members().at(member);
  const GroupMember agent{.agent = agents_.find(spec.id), .tenant = spec.tenant};
  return ShownMember{far_.origin(member).value_or(agent),
                     {spec.id, spec.adjacency, spec.udp_port, spec.tenant, 1}};
}

const Address* MemberGroups::find(const Id& id) const {
  const auto at = by_id_.find(id);
  return at == by_id_.end() ? nullptr : &addresses_[at->second];
}

}  // namespace sluice::controlplane
