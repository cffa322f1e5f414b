#include "controlplane/routing/tables/slot_list.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <ctime>
#include <numeric>
#include <random>

#include "tests/support/rounds.hpp"

namespace sluice::controlplane {
namespace {

// A member may have several slots. The list passes the length at which it gets a table of positions
// several times.
TEST(SlotList, AgreesWithAModel) {
  std::mt19937 random(1);
  SlotList list;
  std::vector<std::uint32_t> model;
  for (int round = 0; round < 60'000; ++round) {
    const bool grows = round / 5000 % 2 == 0;
    const auto member = static_cast<std::uint32_t>(random() % 3000);
    if (random() % 8 < (grows ? 6 : 2)) {
      list.append(member);
      model.push_back(member);
    } else {
      const auto at = std::ranges::find(model, member);
      ASSERT_EQ(list.remove(member), at != model.end());
      if (at != model.end()) model.erase(at);
    }
    if (round % 1000 != 0) continue;
    std::vector<std::uint32_t> slots(list.all().begin(), list.all().end());
    std::ranges::sort(slots);
    std::ranges::sort(model);
    ASSERT_EQ(slots, model);
  }
}

TEST(SlotList, AGroupThatHasShrunkGivesItsMemoryBack) {
  struct Writer final : CommandWriter {
    std::uint32_t write(const link::Command* commands, std::uint32_t n) override {
      if (n != 0 && commands[0].header.kind == link::CommandKind::kGroupDefine)
        room = commands[0].body.group_define.room;
      return n;
    }
    std::uint32_t room = 0;
  } dataplane;
  SlotList list;
  const auto room_for = [&](std::size_t slots) {
    list.assign(std::vector<std::uint32_t>(slots));
    Stage stage;
    list.stage(stage, {});
    stage.write(dataplane, UINT32_MAX);
    return dataplane.room;
  };
  EXPECT_EQ(room_for(1025), 2048U);
  EXPECT_EQ(room_for(1024), 2048U) << "not at every crossing of a boundary";
  EXPECT_EQ(room_for(10), 16U);
}

// As when a switch fails to which all agents of a capability are connected.
TEST(SlotList, AMillionMembersLeaveInSeconds) {
  const std::uint32_t members = test::kSanitized ? 100'000 : 1'000'000;
  std::vector<std::uint32_t> order(members);
  std::iota(order.begin(), order.end(), 0u);
  SlotList list;
  for (const std::uint32_t member : order)
    list.append(member);
  std::ranges::shuffle(order, std::mt19937(1));
  const auto begin = std::clock();
  for (const std::uint32_t member : order)
    ASSERT_TRUE(list.remove(member));
  EXPECT_LT(std::clock() - begin, 5 * CLOCKS_PER_SEC);
}

}  // namespace
}  // namespace sluice::controlplane
