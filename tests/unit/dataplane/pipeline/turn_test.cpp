// The members that a worker chooses from a group, while the group changes in place.
#include "dataplane/pipeline/turn.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <random>
#include <thread>
#include <vector>

#include "dataplane/pipeline/choose.hpp"

namespace sluice::dataplane {
namespace {

constexpr std::uint32_t kGroups = 4;
constexpr std::uint32_t kTurnRoom = 100;

// A control plane that changes groups by the rules of group_messages.hpp. An agent is always a
// member of the same group, which is the UDP port of its action.
struct Model {
  Readers readers;
  MemberTable members{std::move(*MemberTable::allocate(500, kAnyNode)), 500, readers};
  GroupSlots groups{std::move(*GroupSlots::allocate(4096, kAnyNode)), kGroups, members, readers};
  std::array<std::vector<std::uint32_t>, kGroups> slots;
  std::uint32_t next_agent = 1;

  GroupPolicy policy;

  explicit Model(GroupPolicy of_all = GroupPolicy::kRoundRobin) : policy(of_all) {
    for (std::uint32_t group = 0; group < kGroups; ++group)
      define(group);
  }
  static Id id(std::uint32_t number) {
    Id made;
    store(made.bytes.data(), number);
    return made;
  }
  void define(std::uint32_t group) {
    ASSERT_EQ(groups.find_or_allocate(id(group + 1)), group);
    ASSERT_TRUE(groups.define(group, {.policy = policy, .room = kTurnRoom}, 1));
    for (std::uint32_t at = 0; at < slots[group].size(); ++at)
      ASSERT_TRUE(groups.write(group, at, std::span(&slots[group][at], 1)));
    ASSERT_TRUE(groups.set_count(group, static_cast<std::uint32_t>(slots[group].size())));
  }
  void join(std::uint32_t group) {
    const auto member = members.find_or_allocate({id(++next_agent), 7});
    if (!member || slots[group].size() == kTurnRoom) return;
    members.set(*member, Action(ActionKind::kAdjacency, 1, static_cast<std::uint16_t>(group), 7, 0),
                true, 1);
    slots[group].push_back(*member);
    const auto count = static_cast<std::uint32_t>(slots[group].size());
    ASSERT_TRUE(groups.write(group, count - 1, std::span(&slots[group].back(), 1)));
    ASSERT_TRUE(groups.set_count(group, count));
  }
  void leave(std::uint32_t group, std::size_t at) {
    const std::uint32_t member = slots[group][at];
    slots[group][at] = slots[group].back();
    ASSERT_TRUE(
        groups.write(group, static_cast<std::uint32_t>(at), std::span(&slots[group][at], 1)));
    slots[group].pop_back();
    ASSERT_TRUE(groups.set_count(group, static_cast<std::uint32_t>(slots[group].size())));
    members.erase(member);
  }
  void step(std::mt19937& random) {
    const std::uint32_t group = random() % kGroups;
    const std::uint32_t what = random() % 32;
    if (what == 0) {
      define(group);
    } else if (what < 17 || slots[group].empty()) {
      join(group);
    } else {
      leave(group, random() % slots[group].size());
    }
    groups.reclaim(64);
    members.reclaim(64);
  }
};

Turns turns_of(const GroupSlots& groups, unsigned worker = 0) {
  return {std::move(*Turns::allocate(kAnyNode)), groups, worker};
}

TEST(Turns, EverySlotHasItsTurn) {
  for (std::uint32_t count = 1; count <= kTurnRoom; ++count) {
    Model model;
    while (model.slots[0].size() < count)
      model.join(0);
    Turns turns = turns_of(model.groups, count);
    std::map<std::uint32_t, unsigned> served;
    for (unsigned i = 0; i < 3 * count; ++i)
      ++served[turns.next(0)];
    EXPECT_EQ(served.size(), count);
    for (const auto& [member, times] : served)
      EXPECT_EQ(times, 3u) << member << " of " << count;
    for (unsigned i = 0; i < Turn::kAhead; ++i)  // the second candidates of kLeast
      EXPECT_TRUE(served.contains(turns.lines().of(0).number(i))) << "of " << count;
  }
}

// The less busy of two is chosen from all members alike, however few there are.
TEST(Turns, AJumpLeavesNobodyOutInASmallGroup) {
  constexpr unsigned kCount = 10;
  Model model(GroupPolicy::kLeast);
  while (model.slots[0].size() < kCount)
    model.join(0);
  Turns turns = turns_of(model.groups);
  std::map<std::uint32_t, unsigned> served;
  for (unsigned i = 0; i < 16 * kCount; ++i)
    ++served[turns.next(0)];
  for (const auto& [member, times] : served)
    EXPECT_EQ(times, 16u) << member;
}

// The last line of slots is not full, but its members are chosen as often as all others.
TEST(Turns, JumpsLeadToAllMembersOfALargerGroupAlike) {
  constexpr unsigned kCount = 20;
  constexpr unsigned kTimes = 1000;
  Model model(GroupPolicy::kLeast);
  while (model.slots[0].size() < kCount)
    model.join(0);
  Turns turns = turns_of(model.groups);
  std::map<std::uint32_t, unsigned> served;
  for (unsigned i = 0; i < kTimes * kCount; ++i)
    ++served[turns.next(0)];
  EXPECT_EQ(served.size(), kCount);
  for (const auto& [member, times] : served)
    EXPECT_NEAR(times, kTimes, kTimes / 5) << member;
}

// The slots that come next can be read at once or before the next burst: the order is the same.
TEST(Turns, ALineThatIsRefilledEarlyLeadsToTheSameMembers) {
  Model model;
  while (model.slots[0].size() < kTurnRoom)
    model.join(0);
  Turns turns = turns_of(model.groups, 3);
  Turns early = turns_of(model.groups, 3);
  for (unsigned i = 0; i < 3 * kTurnRoom; ++i) {
    EXPECT_EQ(early.next(0), turns.next(0)) << i;
    if (early.lines().is_filled(0)) continue;
    early.refill_later(0);
    early.refill_used_up();
    EXPECT_TRUE(early.lines().is_filled(0));
  }
}

TEST(Turns, AnEmptyGroupHasNobodyUntilSomebodyComes) {
  Model model;
  Turns turns = turns_of(model.groups);
  EXPECT_EQ(turns.next(0), kNobody);
  model.join(0);
  EXPECT_EQ(turns.next(0), model.slots[0].front());
  model.leave(0, 0);
  EXPECT_EQ(turns.next(0), kNobody);
  EXPECT_EQ(turns.next(1), kNobody);
}

// A worker must never choose a member of another group, although numbers of members are given to
// others again and again.
TEST(Turns, ChangesInPlaceNeverLeadToAnotherGroup) {
  Model model;
  std::atomic<bool> stop{false};
  std::atomic<std::uint64_t> chosen{0};
  std::atomic<std::uint64_t> wrong{0};
  std::thread worker([&] {
    Turns turns = turns_of(model.groups);
    std::mt19937_64 random(2);
    model.readers.add(0);
    model.readers.online(0);
    const auto check = [&](std::uint32_t group, std::uint32_t member) {
      const Action action = model.members.at(member);
      if (action.kind() != ActionKind::kAdjacency) return;
      ++chosen;
      if (action.udp_port() != group) ++wrong;
    };
    while (!stop) {
      for (int i = 0; i < 16; ++i) {
        const auto group = static_cast<std::uint32_t>(random() % kGroups);
        check(group, turns.next(group));
        const SlotRange range = model.groups.slots(group);
        if (range.count == 0) continue;
        const std::uint32_t slot = slot_of_key(GroupPolicy::kHash, random(), range.count);
        check(group, model.groups.member(range.first + slot));
      }
      model.readers.quiescent(0);
    }
    model.readers.offline(0);
    model.readers.remove(0);
  });
  std::mt19937 random(1);
  for (int i = 0; i < 200'000 || chosen < 10'000; ++i)
    model.step(random);
  stop = true;
  worker.join();
  EXPECT_EQ(wrong, 0u);
  EXPECT_GT(model.next_agent, 5000u) << "more agents than numbers";
}

TEST(StickyKey, OldProgramsAreToldApartByTheirSource) {
  Envelope envelope{};
  envelope.destination.bytes = {1, 2, 3, 4, 5, 6, 7, 8, 9};
  envelope.source.bytes = {9, 9};
  const auto key = [&] { return sticky_key(reinterpret_cast<const std::uint8_t*>(&envelope)); };
  envelope.routing_key.set(0x1122334455667788);
  EXPECT_EQ(key(), 0x1122334455667788u);
  envelope.routing_key.set(0x0102030405060708);  // the SDK of release 0.1.0
  const std::uint64_t before = key();
  envelope.source.bytes = {9, 8};
  EXPECT_NE(key(), before);
}

TEST(SlotOfKey, RangesAreOfEqualSize) {
  EXPECT_EQ(slot_of_key(GroupPolicy::kRange, 0, 16), 0u);
  EXPECT_EQ(slot_of_key(GroupPolicy::kRange, std::uint64_t{3} << 60, 16), 3u);
  EXPECT_EQ(slot_of_key(GroupPolicy::kRange, UINT64_MAX, 16), 15u);
  std::map<std::uint32_t, int> keys;
  for (std::uint64_t key = 0; key < 16'000; ++key)
    ++keys[slot_of_key(GroupPolicy::kHash, key, 16)];
  for (const auto& [slot, count] : keys)
    EXPECT_NEAR(count, 1000, 20) << slot;
}

}  // namespace
}  // namespace sluice::dataplane
