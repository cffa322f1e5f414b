// Commands for groups and their members.
#include "dataplane/apply/applier_state.hpp"
#include "dataplane/pipeline/choose.hpp"

namespace sluice::dataplane {

using link::RefusedReason;

namespace {

std::uint32_t handle_of(const std::vector<std::uint32_t>& handles, std::uint32_t slot) {
  return slot < handles.size() ? handles[slot] : kNoIndex;
}

}  // namespace

std::uint32_t Applier::State::group_slot(std::uint32_t handle) const {
  if (handle >= group_slots.size()) return kNoIndex;
  const std::uint32_t slot = group_slots[handle];
  return slot != kNoIndex && tables.group_slots.in_use(slot) ? slot : kNoIndex;
}

std::uint32_t Applier::State::member_slot(std::uint32_t handle) const {
  if (handle >= member_slots.size()) return kNoIndex;
  const std::uint32_t slot = member_slots[handle];
  return slot != kNoIndex && tables.members.in_use(slot) ? slot : kNoIndex;
}

Applier::State::Refusal Applier::State::set_member(const link::MemberSet& body) {
  if (body.member >= kMaxMembers) return RefusedReason::kBadHandle;
  // If the command is refused, the handle must no longer refer to its previous member.
  remember(member_slots, body.member, kNoIndex);
  const std::uint32_t index =
      body.kind == ActionKind::kGroup ? group_slot(body.handle) : adjacency_slot(body.handle);
  if (index == kNoIndex) return RefusedReason::kBadHandle;
  const auto slot = tables.members.find_or_allocate({body.id, body.tenant});
  if (!slot) return RefusedReason::kTableFull;
  tables.set_member(*slot,
                    Action(body.kind, index, body.udp_port, body.tenant, body.id.bytes.back()),
                    body.usable != 0, sync_id);
  remember(member_slots, body.member, *slot);
  remember(member_handles, *slot, body.member);
  adjacencies_dirty = true;  // held messages may go to this member
  return {};
}

Applier::State::Refusal Applier::State::set_member_state(const link::MemberStateSet& body) {
  const std::uint32_t slot = member_slot(body.member);
  if (slot == kNoIndex) return RefusedReason::kBadHandle;
  tables.members.set_usable(slot, body.usable != 0);
  if (body.usable != 0) adjacencies_dirty = true;
  return {};
}

Applier::State::Refusal Applier::State::delete_member(std::uint32_t handle) {
  const std::uint32_t slot = member_slot(handle);
  if (slot == kNoIndex) return RefusedReason::kBadHandle;
  tables.erase_member(slot);
  member_slots[handle] = kNoIndex;
  return {};
}

Applier::State::Refusal Applier::State::define_group(const link::GroupDefine& body) {
  if (body.group >= kMaxGroups) return RefusedReason::kBadHandle;
  remember(group_slots, body.group, kNoIndex);
  const std::uint32_t next = body.next == kNoIndex ? kNoIndex : group_slot(body.next);
  if (next == kNoIndex && body.next != kNoIndex) return RefusedReason::kBadHandle;
  const auto slot = tables.group_slots.find_or_allocate(body.key);
  if (!slot || !tables.group_slots.define(
                   *slot, {.next = next, .policy = body.policy, .room = body.room}, sync_id)) {
    return RefusedReason::kTableFull;
  }
  remember(group_slots, body.group, *slot);
  remember(group_handles, *slot, body.group);
  if (!std::exchange(wanted.keyed_groups, true)) small_dirty = true;
  return {};
}

Applier::State::Refusal Applier::State::delete_group(std::uint32_t handle) {
  const std::uint32_t slot = group_slot(handle);
  if (slot == kNoIndex) return RefusedReason::kBadHandle;
  await_workers();
  tables.group_slots.erase(slot);
  group_slots[handle] = kNoIndex;
  return {};
}

Applier::State::Refusal Applier::State::write_slots(const link::GroupSlots& body) {
  const std::uint32_t group = group_slot(body.group);
  if (group == kNoIndex) return RefusedReason::kBadHandle;
  std::array<std::uint32_t, link::kSlotsPerCommand> slots;
  for (std::size_t i = 0; i < slots.size(); ++i) {
    const std::uint32_t handle = body.member[i];
    slots[i] = handle == kNoIndex ? kNoIndex : member_slot(handle);
    if (slots[i] == kNoIndex && handle != kNoIndex) return RefusedReason::kBadHandle;
  }
  if (!tables.group_slots.write(group, body.first, slots)) return RefusedReason::kBadField;
  adjacencies_dirty = true;  // held messages may go to a new member
  return {};
}

Applier::State::Refusal Applier::State::set_slot_count(const link::GroupCount& body) {
  const std::uint32_t group = group_slot(body.group);
  if (group == kNoIndex) return RefusedReason::kBadHandle;
  if (!tables.group_slots.set_count(group, body.slots)) return RefusedReason::kBadField;
  adjacencies_dirty = true;
  return {};
}

// Returns the member that a worker would choose, and the one that it would choose without that
// member.
void Applier::State::explain_choice(const link::Explain& asked, std::uint32_t group,
                                    link::Explained& answer) const {
  const Surroundings around{.tables = tables,
                            .state = *tables.forwarding.load(std::memory_order_relaxed),
                            .has_routes = true,
                            .usable_ports = ports.up.load(std::memory_order_relaxed)};
  Message message{};
  message.envelope.flags = message_flag::kCapability;
  message.envelope.destination = asked.key;
  message.envelope.source = asked.source;
  message.envelope.routing_key.set(asked.routing_key);
  const auto choose = [&](std::uint32_t excluded) {
    std::uint32_t slots_left = kMostSearched;
    return find_member(around, message, group,
                       {.excluded = excluded, .any_tenant = true, .slots_left = &slots_left});
  };
  const FoundMember found = choose(kNobody);
  if (found.group != kNoIndex) group = found.group;
  answer.group = handle_of(group_handles, group);
  answer.slots = tables.group_slots.slots(group).count;
  if (found.member == kNobody) return;
  answer.slot = found.slot;
  answer.member = handle_of(member_handles, found.member);
  answer.load = tables.members.load(found.member);
  if (const std::uint32_t other = choose(found.member).member; other != kNobody)
    answer.without = handle_of(member_handles, other);
}

Applier::State::Refusal Applier::State::explain(const link::Explain& body) {
  link::Event event{};
  event.kind = link::EventKind::kExplained;
  event.body.explained = {.token = body.token,
                          .group = kNoIndex,
                          .slots = 0,
                          .slot = kNoIndex,
                          .member = kNoIndex,
                          .without = kNoIndex,
                          .load = 0};
  const Routes* routes = tables.routes.load(std::memory_order_relaxed);
  const Action route = routes != nullptr ? routes->find(body.key) : Action{};
  if (route.kind() == ActionKind::kGroup) explain_choice(body, route.index(), event.body.explained);
  events.send_surely(event);
  return {};
}

std::uint64_t Applier::State::gauge(link::Gauge which, std::uint32_t of) const {
  if (which == link::Gauge::kMemberLoad) {
    const std::uint32_t slot = member_slot(of);
    return slot == kNoIndex ? link::kNoValue : tables.members.load(slot);
  }
  if (of > UINT16_MAX) return link::kNoValue;
  const Tenants& known = *tables.forwarding.load(std::memory_order_relaxed)->tenants;
  const std::uint16_t index = known.index_of(static_cast<std::uint16_t>(of));
  if (index == Tenants::kNoTenant || known.limit(index).rate_per_second == 0) return link::kNoValue;
  return known.bucket(index).passed.load(std::memory_order_relaxed);
}

Applier::State::Refusal Applier::State::read_gauges(const link::ReadGauges& body) {
  link::Event event{};
  event.kind = link::EventKind::kGauges;
  event.body.gauges = {.token = body.token, .reserved = 0, .value = {}};
  for (std::size_t i = 0; i < body.of.size(); ++i)
    event.body.gauges.value[i] = gauge(body.gauge, body.of[i]);
  events.send_surely(event);
  return {};
}

}  // namespace sluice::dataplane
