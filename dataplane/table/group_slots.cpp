#include "dataplane/table/group_slots.hpp"

#include <algorithm>
#include <array>
#include <cassert>
#include <utility>

#include "sluice/link/group_messages.hpp"

namespace sluice::dataplane {

Result<GroupSlots::Memory> GroupSlots::allocate(std::uint64_t slots, int numa_node) {
  auto heads = NodeArray<Head>::create(kMaxGroups, numa_node);
  if (!heads) return std::unexpected(std::move(heads.error()));
  auto versions = NodeArray<std::atomic<std::uint32_t>>::create(kMaxGroups, numa_node);
  if (!versions) return std::unexpected(std::move(versions.error()));
  auto memory = NodeArray<std::atomic<std::uint32_t>>::create(slots, numa_node);
  if (!memory) return std::unexpected(std::move(memory.error()));
  return Memory{std::move(*heads), std::move(*versions), std::move(*memory)};
}

GroupSlots::GroupSlots(Memory memory, std::size_t capacity, MemberTable& members, Readers& readers)
    : memory_(std::move(memory)),
      map_(capacity, readers),
      blocks_(memory_.slots.size()),
      members_(members),
      readers_(readers) {
  assert(capacity <= memory_.heads.size());
}

GroupSlots::Notes& GroupSlots::notes_of(std::uint32_t group) {
  if (notes_.size() <= group) notes_.resize(group + std::size_t{1});
  return notes_[group];
}

void GroupSlots::publish(std::uint32_t group, const Block& block) noexcept {
  Head& head = memory_.heads[group];
  const std::uint64_t policy = static_cast<std::uint8_t>(block.definition.policy);
  const std::uint64_t rest = std::uint32_t{block.definition.next + 1} | policy << 32;
  // Release: pairs with the load in next(), so that workers see the slots of the next group.
  head.rest.store(rest, std::memory_order_release);
  // Release: pairs with the acquire load in slots().
  head.slots.store(block.first | std::uint64_t{block.count} << 32, std::memory_order_release);
}

// Makes workers discard their cached members of this group. Call this after the change has become
// visible, and before the references to removed members are released.
void GroupSlots::changed(std::uint32_t group) noexcept {
  std::atomic<std::uint32_t>& version = memory_.versions[group];
  // Release: pairs with the acquire load in version().
  version.store(version.load(std::memory_order_relaxed) + 1, std::memory_order_release);
}

void GroupSlots::refer_to_next(std::uint32_t next) {
  if (next != kNoIndex) map_.reference(next);
}

// Discards a block. Its references are released by reclaim(), because it may have many slots.
void GroupSlots::discard(Block& block) {
  const Block old = std::exchange(block, {});
  if (old.definition.next != kNoIndex) map_.unreference(old.definition.next);
  if (old.definition.room != 0) leaving_.push_back({readers_.start(), old});
}

bool GroupSlots::define(std::uint32_t group, const Definition& definition, std::uint8_t sync_id) {
  assert(map_.in_use(group));
  map_.take_fresh(group);
  map_.set_sync_id(group, sync_id);
  discard(notes_of(group).draft);
  const std::uint32_t room = SlotMemory::block_size(definition.room);
  auto first = blocks_.take(room);
  if (!first && !leaving_.empty()) {
    readers_.await_responsive();
    while (reclaim(kMaxSlots)) {
    }
    first = blocks_.take(room);
  }
  if (!first) return false;
  refer_to_next(definition.next);
  Block& draft = notes_[group].draft;
  draft = {.first = *first, .definition = definition};
  draft.definition.room = room;
  return true;
}

bool GroupSlots::write(std::uint32_t group, std::uint32_t position,
                       std::span<const std::uint32_t> members) {
  assert(members.size() <= link::kSlotsPerCommand);
  Notes& notes = notes_of(group);
  const bool in_place = notes.draft.definition.room == 0;
  Block& block = in_place ? notes.live : notes.draft;
  std::size_t used = members.size();
  while (used > 0 && members[used - 1] == kNoIndex)
    --used;
  if (position + std::uint64_t{used} > block.definition.room) return false;
  std::array<std::uint32_t, link::kSlotsPerCommand> left{};
  unsigned count = 0;
  for (std::uint32_t i = 0; i < used; ++i) {
    std::atomic<std::uint32_t>& slot = memory_.slots[block.first + position + i];
    const std::uint32_t before = slot.load(std::memory_order_relaxed);
    if (members[i] == kNoIndex || members[i] == before) continue;
    if (members[i] != kNobody) members_.reference(members[i]);
    // Release: pairs with member() and Turns::refill(), so that workers see the member's action.
    slot.store(members[i], std::memory_order_release);
    if (before != kNobody) left[count++] = before;
  }
  block.written = std::max(block.written, position + static_cast<std::uint32_t>(used));
  if (in_place && count != 0) changed(group);
  for (unsigned i = 0; i < count; ++i)
    members_.unreference(left[i]);
  return true;
}

void GroupSlots::clear(std::uint32_t slot) {
  const std::uint32_t member = this->member(slot);
  if (member == kNobody) return;
  memory_.slots[slot].store(kNobody, std::memory_order_relaxed);
  members_.unreference(member);
}

void GroupSlots::truncate(Block& block, std::uint32_t count) {
  for (; block.written > count; --block.written)
    clear(block.first + block.written - 1);
}

// Whether both definitions have the same content. A control plane that has restarted defines all
// its groups again, mostly with the same content.
bool GroupSlots::says_the_same(const Block& draft, const Block& live) const noexcept {
  if (draft.definition != live.definition || draft.count != live.count) return false;
  for (std::uint32_t i = 0; i < draft.count; ++i)
    if (member(draft.first + i) != member(live.first + i)) return false;
  return true;
}

bool GroupSlots::set_count(std::uint32_t group, std::uint32_t count) {
  Notes& notes = notes_of(group);
  const bool in_place = notes.draft.definition.room == 0;
  Block& block = in_place ? notes.live : notes.draft;
  if (count > block.definition.room) return false;
  const std::uint32_t before = std::exchange(block.count, count);
  if (in_place) {
    if (count != before) publish(group, block);
    if (count < before) changed(group);
    truncate(block, count);
    return true;
  }
  truncate(block, count);
  if (!says_the_same(block, notes.live)) {
    publish(group, block);
    changed(group);
    std::swap(notes.draft, notes.live);
  }
  discard(notes.draft);
  return true;
}

bool GroupSlots::erase(std::uint32_t group) {
  if (!map_.in_use(group)) return false;
  Notes& notes = notes_of(group);
  publish(group, {});
  changed(group);
  discard(notes.draft);
  discard(notes.live);
  return map_.erase(group);
}

bool GroupSlots::sweep(std::uint8_t sync_id, unsigned max, std::size_t& erased) {
  return map_.visit_stale(sync_id, max,
                          [&](std::uint32_t group) { erased += erase(group) ? 1 : 0; });
}

bool GroupSlots::reclaim(unsigned max) {
  map_.reclaim(max);
  while (!leaving_.empty() && readers_.passed(leaving_.front().token)) {
    Block& block = leaving_.front().block;
    const std::uint32_t some = std::min(block.written, max);
    truncate(block, block.written - some);
    max -= some;
    if (block.written > 0) return true;
    blocks_.give_back(block.first, block.definition.room);
    leaving_.pop_front();
  }
  return false;
}

}  // namespace sluice::dataplane
