#include "controlplane/routing/tables/group_table.hpp"

#include <algorithm>
#include <string>

namespace sluice::controlplane {

Result<std::uint32_t> GroupTable::set(const Id& capability, GroupPolicy policy,
                                      std::span<const GroupMemberSpec> members) {
  if (members.size() > kMaxGroupMembers)
    return fail(ErrorCode::kInvalidArgument, "a load-balancing group can have at most " +
                                                 std::to_string(kMaxGroupMembers) + " members");
  for (const auto& member : members) {
    if (!adjacencies_.is_valid(member.adjacency))
      return fail(ErrorCode::kInvalidArgument,
                  "a replica in a load-balancing group has an unknown next hop");
    if (member.udp_port == 0 || member.weight == 0 || member.weight > 1000)
      return fail(ErrorCode::kInvalidArgument,
                  "the UDP port or weight of a replica in a load-balancing group is out of range");
  }
  std::uint32_t handle = find_any(capability);
  const bool fresh = handle == kNoIndex;
  if (fresh) handle = add(capability, kMaxGroups);
  if (handle == kNoIndex)
    return fail(ErrorCode::kExhausted, "the maximum number of load-balancing groups is reached");
  Slot& slot = at(handle);
  if (!fresh && !slot.deleted && slot.value.policy == policy &&
      std::ranges::equal(slot.value.members, members))
    return handle;
  slot.deleted = false;
  slot.value.policy = policy;
  std::vector<GroupMemberSpec> old(members.begin(), members.end());
  old.swap(slot.value.members);
  for (const auto& member : slot.value.members)
    adjacencies_.refer(member.adjacency);
  for (const auto& member : old)
    adjacencies_.release(member.adjacency);
  queue(handle, true);
  return handle;
}

void GroupTable::remove(const Id& capability) {
  const std::uint32_t handle = find_any(capability);
  if (!is_valid(handle)) return;
  Slot& slot = at(handle);
  slot.deleted = true;
  const auto old = std::exchange(slot.value.members, {});
  const std::uint32_t next = std::exchange(slot.value.next, kNoIndex);
  // A small group is emptied in the dataplane at once. A group of any size keeps its slots there
  // until no route refers to it any more.
  if (!slot.value.any_size) queue(handle, true);
  for (const auto& member : old)
    adjacencies_.release(member.adjacency);
  if (slot.references == 0) forget_if_deleted(handle);
  if (next != kNoIndex) release(next);
}

// ---- groups of any size ------------------------------------------------------------------------

Result<std::uint32_t> GroupTable::define(const Id& key, GroupPolicy policy, std::uint32_t next) {
  std::uint32_t handle = find_any(key);
  if (handle == kNoIndex) handle = add(key, kMaxGroups);
  if (handle == kNoIndex)
    return fail(ErrorCode::kExhausted, "the maximum number of load-balancing groups is reached");
  Slot& slot = at(handle);
  GroupValue& value = slot.value;
  const bool same = value.any_size && !slot.deleted && value.policy == policy && value.next == next;
  if (same) return handle;
  if (next != kNoIndex) refer(next);
  const std::uint32_t before = std::exchange(value.next, next);
  value.any_size = true;
  value.policy = policy;
  value.refused.reset();
  value.slots.define_again();
  slot.deleted = false;
  queue(handle, true);
  if (before != kNoIndex) release(before);
  return handle;
}

bool GroupTable::append(std::uint32_t group, std::uint32_t member) {
  SlotList& slots = at(group).value.slots;
  if (!slots.has_room()) return false;
  slots.append(member);
  queue(group, true);
  return true;
}

bool GroupTable::take_out(std::uint32_t group, std::uint32_t member) {
  if (!at(group).value.slots.remove(member)) return false;
  queue(group, true);
  return true;
}

void GroupTable::assign(std::uint32_t group, std::vector<std::uint32_t> slots) {
  at(group).value.slots.assign(std::move(slots));
  queue(group, true);
}

void GroupTable::note_refusal(std::uint32_t group, link::RefusedReason reason) {
  if (is_valid(group)) at(group).value.refused = reason;
}

// ---- for the feed ------------------------------------------------------------------------------

void GroupTable::queue_all() {
  for (std::uint32_t group = 0; group < end(); ++group) {
    at(group).value.slots.define_again();
    at(group).value.refused.reset();
  }
  HandleTable::queue_all();
}

bool GroupTable::stage_next(Stage& stage) {
  const std::uint32_t handle = next_change();
  if (handle == kNoIndex) return false;
  Slot& slot = at(handle);
  // A deleted group that nothing refers to is not sent. A deleted group of any size may also refer
  // to members that no longer exist.
  const bool unused = slot.value.any_size || (!slot.sent && slot.references == 0);
  if (!slot.used || (slot.deleted && unused)) return true;
  if (slot.value.any_size) {
    stage_slots(stage, handle);
  } else {
    stage_members(stage, handle);
  }
  return true;
}

void GroupTable::stage_slots(Stage& stage, std::uint32_t group) {
  Slot& slot = at(group);
  // The dataplane refuses an unknown next group, so the next group is sent first.
  const std::uint32_t next = slot.value.next;
  if (next != kNoIndex && !at(next).sent) stage_slots(stage, next);
  slot.sent = true;
  slot.content_changed = false;
  slot.value.slots.stage(
      stage,
      {.key = slot.key, .group = group, .next = next, .room = 0, .policy = slot.value.policy});
}

void GroupTable::stage_members(Stage& stage, std::uint32_t handle) {
  Slot& slot = at(handle);
  slot.sent = true;
  slot.content_changed = false;
  stage.add(link::CommandKind::kGroupBegin).body.group_begin = {
      .capability = slot.key,
      .handle = handle,
      .members = static_cast<std::uint16_t>(slot.value.members.size()),
      .policy = slot.value.policy};
  std::uint16_t position = 0;
  for (const auto& member : slot.value.members) {
    stage.add(link::CommandKind::kGroupMember).body.group_member = {
        .id = member.id,
        .group = handle,
        .adjacency = adjacencies_.sent_as(member.adjacency),
        .position = position++,
        .udp_port = member.udp_port,
        .tenant = member.tenant,
        .weight = member.weight};
  }
  stage.add(link::CommandKind::kGroupCommit).body.group.handle = handle;
}

bool GroupTable::stage_deletion(Stage& stage) {
  const std::uint32_t handle = next_deletion();
  if (handle == kNoIndex) return false;
  stage.add(link::CommandKind::kGroupDelete).body.group.handle = handle;
  return true;
}

}  // namespace sluice::controlplane
