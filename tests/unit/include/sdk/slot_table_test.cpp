#include "sdk/core/engine/caller/slot_table.hpp"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>

namespace sluice::agentlib::slot_table_test {
namespace {

class SlotTableTest : public testing::Test {
 protected:
  static constexpr std::uint8_t kNone = 0;

  static OfferRoute route(std::uint64_t conversation) { return {Id{{9}}, conversation}; }
  void add_run(std::uint8_t replica, std::uint64_t conversation = 0) {
    table_.add(route(conversation), Id{{replica}}, 1, {.until_ns = UINT64_MAX, .left = 3}, now_ns_);
  }
  void add_lookahead(std::uint8_t replica, std::uint64_t conversation = 0) {
    table_.add(route(conversation), Id{{replica}}, 1, {}, now_ns_);
  }
  // Returns the number of the slot's replica.
  std::uint8_t take(bool uses_runs, bool uses_lookahead, std::uint64_t conversation = 0) {
    const auto slot = table_.take(route(conversation), uses_runs, uses_lookahead, now_ns_);
    return slot ? slot->replica.bytes[0] : kNone;
  }

  SlotTable table_;
  std::uint64_t now_ns_ = kNsPerSecond;
};

TEST_F(SlotTableTest, ASlotServesOneCallOfItsRoute) {
  add_run(1, 7);
  EXPECT_EQ(take(true, true, 8), kNone);
  EXPECT_FALSE(table_.take({Id{{8}}, 7}, true, true, now_ns_));
  EXPECT_EQ(take(true, true, 7), 1);
  EXPECT_EQ(take(true, true, 7), kNone);
}

TEST_F(SlotTableTest, ACallGetsOnlyTheKindsThatItMayUse) {
  add_run(1);
  EXPECT_EQ(take(false, true), kNone);
  add_lookahead(2);
  EXPECT_EQ(take(false, false), kNone);
  EXPECT_EQ(take(true, false), 1);
  EXPECT_EQ(take(true, false), kNone);
  EXPECT_EQ(take(false, true), 2);
}

TEST_F(SlotTableTest, TheSlotThatExpiresFirstIsTakenFirst) {
  add_lookahead(1);
  now_ns_ += SlotTable::kLookaheadNs - 1;
  add_lookahead(4);
  add_run(2);
  add_run(3);
  for (const int replica : {1, 2, 3, 4})
    EXPECT_EQ(take(true, true), replica);
}

TEST_F(SlotTableTest, EachKindHasItsOwnLifetime) {
  for (int i = 0; i < 2; ++i) {
    add_run(1);
    add_lookahead(2);
  }
  const std::uint64_t start_ns = now_ns_;
  now_ns_ = start_ns + SlotTable::kPauseNs - 1;
  EXPECT_EQ(take(true, false), 1);
  ++now_ns_;
  EXPECT_EQ(take(true, false), kNone);
  now_ns_ = start_ns + SlotTable::kLookaheadNs - 1;
  EXPECT_EQ(take(true, true), 2);
  ++now_ns_;
  EXPECT_EQ(take(true, true), kNone);
}

TEST_F(SlotTableTest, UnusedLookaheadSlotsExcludeNoRunAndNoOtherRoute) {
  for (std::size_t i = 0; i < 2 * SlotTable::kMaxSlots; ++i)
    add_lookahead(1);
  add_run(2);
  add_lookahead(3, 7);
  EXPECT_EQ(take(true, false), 2);
  EXPECT_EQ(take(true, true, 7), 3);
  std::size_t kept = 0;
  while (take(true, true) != kNone)
    ++kept;
  EXPECT_EQ(kept, SlotTable::kMaxSlots);
}

TEST_F(SlotTableTest, EndedConversationsDisplaceNoValidSlot) {
  add_lookahead(1);
  for (std::uint64_t conversation = 1; conversation < 4 * SlotTable::kMaxRoutes; ++conversation) {
    add_run(2, conversation);
    now_ns_ += 10'000;
  }
  EXPECT_EQ(take(true, true), 1);
}

TEST_F(SlotTableTest, TheNumberOfRoutesIsLimited) {
  constexpr std::uint64_t kConversations = 3 * SlotTable::kMaxRoutes;
  for (std::uint64_t conversation = 0; conversation < kConversations; ++conversation)
    add_lookahead(1, conversation);
  EXPECT_EQ(take(true, true, kConversations - 1), 1);
  std::size_t kept = 0;
  for (std::uint64_t conversation = 0; conversation < kConversations; ++conversation)
    kept += take(true, true, conversation);
  EXPECT_LT(kept, SlotTable::kMaxRoutes);
}

}  // namespace
}  // namespace sluice::agentlib::slot_table_test
