// Chooses the members that get the messages for capabilities, between passes B and C. Afterwards
// Batch::next_hops() has the member's action, and the vector path treats the message like one
// for an agent. If the member cannot be used, or is the sender itself, the message goes the
// general way (choose.hpp). Runs only for bursts with a message for a capability. Worker only.
//
// There is no branch on the policy of a message: the burst is sorted by policy first. Each step
// prefetches what the next step reads, for all messages.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <utility>

#include "dataplane/pipeline/choose.hpp"
#include "dataplane/pipeline/plain_routes.hpp"
#include "dataplane/pipeline/verdicts.hpp"
#include "sluice/base/bit_set.hpp"
#include "sluice/cpu/prefetch.hpp"
#include "sluice/wire/content.hpp"

namespace sluice::dataplane {

// Sorts the messages for groups by policy, and prefetches the line that select() reads first for
// each. The frames need not be classified yet.
inline void sort_by_policy(Lane& lane) noexcept {
  constexpr auto kGroup = static_cast<std::uint32_t>(ActionKind::kGroup);
  Batch& batch = lane.batch;
  const Action* routes = batch.to.action.data();
  std::uint64_t groups = 0;
  std::uint64_t odd = 0;  // policies, by the bits of their numbers
  std::uint64_t high = 0;
  std::uint64_t farther = 0;
  static_assert(kMaxMemberPolicy == 3 && kFartherGroupsShift == 2);
  const std::size_t count = batch.count;
  for (std::size_t first = 0; first < count; first += kRows) {
    std::memcpy(&batch.chosen[first], routes + first, kRows * sizeof(Action));
    static_assert(kNobody == 0);
    store(&batch.member[first], Words{});
    // A group's route has its policy where that of an agent has the UDP port.
    const Words low = ActionWords(routes + first).low;
    groups |= std::uint64_t{rows_of(equal(low & 15, kGroup))} << first;
    odd |= std::uint64_t{rows_of(low << 7)} << first;
    high |= std::uint64_t{rows_of(low << 6)} << first;
    farther |= std::uint64_t{rows_of(low << 5 | low << 4)} << first;
  }
  groups &= batch.to_one;
  batch.may_spill = groups & farther;
  batch.by_policy = {groups & ~high & ~odd, groups & ~high & odd, groups & high & ~odd,
                     groups & high & odd};
  const std::uint64_t sticky = batch.by_policy[std::to_underlying(GroupPolicy::kHash)] |
                               batch.by_policy[std::to_underlying(GroupPolicy::kRange)];
  const Turns::Lines lines = lane.turns.lines();
  each_bit(groups & ~sticky, [&](std::size_t i) { prefetch_near(&lines.of(routes[i].index())); });
  if (sticky == 0) return;
  const GroupSlots::Head* heads = lane.config.tables->group_slots.heads();
  each_bit(sticky, [&](std::size_t i) { prefetch_far(heads + routes[i].index()); });
}

// Calls chosen(i, turn, member) with the next member of each message's group, if it has any.
template <class Chosen>
[[gnu::always_inline]] inline void take_turns(Lane& lane, std::uint64_t messages,
                                              const Chosen& chosen) noexcept {
  const Batch& batch = lane.batch;
  Turns& turns = lane.turns;
  const Turns::Lines lines = turns.lines();
  std::uint64_t missing = 0;
  std::uint64_t used_up = 0;
  each_bit(messages, [&](std::size_t i) {
    const std::uint32_t group = batch.to.action[i].index();
    Turn& turn = lines.of(group);
    const std::uint32_t used = turn.used;
    if (used >= Turn::kAhead || !lines.is_current(group)) [[unlikely]] {
      prefetch_near(turns.next_slots(group));
      missing |= std::uint64_t{1} << i;
      return;
    }
    turn.used = used + 1;
    used_up |= std::uint64_t{(used + 1) / Turn::kAhead} << i;
    chosen(i, turn, turn.number(used));
  });
  each_bit(used_up, [&](std::size_t i) { turns.refill_later(batch.to.action[i].index()); });
  each_bit(missing, [&](std::size_t i) {
    const std::uint32_t group = batch.to.action[i].index();
    const std::uint32_t member = turns.next(group);
    if (member != kNobody) chosen(i, lines.of(group), member);
  });
}

inline void choose_in_turn(Lane& lane, std::uint64_t messages) noexcept {
  Batch& batch = lane.batch;
  const MemberTable::View members = lane.config.tables->members.view();
  take_turns(lane, messages, [&](std::size_t i, const Turn&, std::uint32_t member) {
    batch.member[i] = member;
    members.prefetch(member);
  });
}

// Sends each message to the less busy of two members: the next one in turn, and a random one of
// those that were read with it. With more candidates, all messages between two load reports would
// go to the same member.
inline void choose_less_busy(Lane& lane, std::uint64_t messages) noexcept {
  Batch& batch = lane.batch;
  const MemberTable::View members = lane.config.tables->members.view();
  std::uint64_t random = lane.candidate_random.next();
  random ^= random >> 32;  // makes the low bits as good as the high ones
  take_turns(lane, messages, [&](std::size_t i, const Turn& turn, std::uint32_t next) {
    const std::uint32_t other = turn.number(std::rotr(random, static_cast<int>(i)) % Turn::kAhead);
    const std::uint32_t member = members.load(other) < members.load(next) ? other : next;
    batch.member[i] = member;
    members.prefetch(member);
  });
}

template <GroupPolicy kPolicy>
inline void choose_by_key(Lane& lane, std::uint64_t messages) noexcept {
  Batch& batch = lane.batch;
  const GroupSlots& groups = lane.config.tables->group_slots;
  const MemberTable::View members = lane.config.tables->members.view();
  std::array<std::uint32_t, kMaxBurst> slots;
  std::uint64_t empty = 0;  // groups without slots; slot 0 may belong to another group
  each_bit(messages, [&](std::size_t i) {
    const SlotRange range = groups.slots(batch.to.action[i].index());
    const std::uint64_t key = sticky_key(batch.envelope[i]);
    slots[i] = range.first + slot_of_key(kPolicy, key, range.count);
    prefetch_far(groups.slot_line(slots[i]));
    if (range.count == 0) [[unlikely]]
      empty |= std::uint64_t{1} << i;
  });
  each_bit(messages & ~empty, [&](std::size_t i) {
    batch.member[i] = groups.member(slots[i]);
    members.prefetch(batch.member[i]);
  });
}

// The repeated offers of a call try a few members of each group in the chain, and then start again.
// A call therefore leaves the preferred members only if they are busy or silent.
[[gnu::noinline]] inline void spill_over(Lane& lane, std::uint64_t messages) noexcept {
  Batch& batch = lane.batch;
  const GroupSlots& groups = lane.config.tables->group_slots;
  each_bit(messages, [&](std::size_t i) {
    constexpr std::uint32_t kOffersPerGroup = 3;
    constexpr std::uint32_t kPeriod = 64;  // bounds the loop
    const Action route = batch.to.action[i];
    const unsigned farther = route.udp_port() >> kFartherGroupsShift;
    std::uint32_t group = route.index();
    unsigned distance = 0;
    for (std::uint32_t left = earlier_offers(batch.envelope[i]) % kPeriod; left != 0;) {
      const std::uint32_t offers = std::clamp(groups.slots(group).count, 1U, kOffersPerGroup);
      if (left < offers) break;
      left -= offers;
      const std::uint32_t next = distance < farther ? groups.next(group) : kNoIndex;
      group = next == kNoIndex ? route.index() : next;
      distance = next == kNoIndex ? 0 : distance + 1;
    }
    if (distance != 0) batch.member[i] = lane.turns.next(group);
  });
}

// Replaces the actions of groups by those of their chosen members. forward_plain() refuses a member
// that cannot be used; the sender is sorted out here.
inline void follow_members(Lane& lane, std::uint64_t messages) noexcept {
  Batch& batch = lane.batch;
  const MemberTable& table = lane.config.tables->members;
  each_bit(messages, [&batch, &table, members = table.view()](std::size_t i) {
    const Action action = members.at(batch.member[i]);
    batch.chosen[i] = action;
    const Id& sender = batch.from.id[i];
    if (action.sync_id() == sender.bytes.back() && table.id(batch.member[i]) == sender) [[unlikely]]
      batch.plain &= ~(std::uint64_t{1} << i);
  });
}

inline void select(Lane& lane) noexcept {
  const Batch& batch = lane.batch;
  std::uint64_t all = 0;
  const auto choose = [&](GroupPolicy policy, auto by) {
    const std::uint64_t messages = batch.by_policy[std::to_underlying(policy)] & batch.routed;
    if (messages == 0) return;
    by(lane, messages);
    link::add(lane.config.counters->chosen[std::to_underlying(policy)], std::popcount(messages));
    all |= messages;
  };
  lane.turns.refill_used_up();
  choose(GroupPolicy::kRoundRobin, choose_in_turn);
  choose(GroupPolicy::kLeast, choose_less_busy);
  choose(GroupPolicy::kHash, choose_by_key<GroupPolicy::kHash>);
  choose(GroupPolicy::kRange, choose_by_key<GroupPolicy::kRange>);
  if ((batch.may_spill & all) != 0) spill_over(lane, batch.may_spill & all);
  follow_members(lane, all);
}

}  // namespace sluice::dataplane
