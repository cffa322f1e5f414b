#include "controlplane/routing/link/full_tables.hpp"

#include <gtest/gtest.h>

#include "sluice/base/clock.hpp"

namespace sluice::controlplane {
namespace {

class FullTablesTest : public ::testing::Test {
 protected:
  FullTablesTest() {
    tables_.routes = tables_.routes_capacity = 1600;
    tables_.adjacencies_capacity = tables_.groups_capacity = 16;
  }
  bool due_after(std::uint64_t seconds) {
    now_ns_ += seconds * kNsPerSecond;
    return full_.resend_due(tables_, now_ns_);
  }

  link::TableInfo tables_{};
  FullTables full_;
  std::uint64_t now_ns_ = 100 * kNsPerSecond;
};

TEST_F(FullTablesTest, EverythingIsSentAgainOnceSomethingHasLeft) {
  EXPECT_FALSE(due_after(1)) << "nothing was refused";
  full_.reported();
  EXPECT_FALSE(due_after(1)) << "still full";
  tables_.routes = 1599;
  EXPECT_TRUE(due_after(1));
  EXPECT_FALSE(due_after(10)) << "once";
}

TEST_F(FullTablesTest, NotMoreOftenThanEveryFiveSeconds) {
  full_.reported();
  EXPECT_FALSE(due_after(1));
  tables_.routes = 1599;
  EXPECT_TRUE(due_after(1));
  full_.reported();
  EXPECT_FALSE(due_after(1));
  tables_.routes = 1598;
  EXPECT_FALSE(due_after(1));
  EXPECT_TRUE(due_after(3));
}

TEST_F(FullTablesTest, RoomInEveryTableIsEnough) {
  full_.reported();
  tables_.routes = 1499;
  tables_.adjacencies = 15;
  EXPECT_FALSE(due_after(1));
  tables_.adjacencies_capacity = 32;
  EXPECT_TRUE(due_after(1));
}

TEST_F(FullTablesTest, MembersAndTheirSlotsCountToo) {
  link::MemberInfo members{
      .members = 16, .members_capacity = 16, .slot_bytes = 1024, .slot_bytes_capacity = 1024};
  const auto due = [&] { return full_.resend_due(tables_, now_ns_ += 10 * kNsPerSecond, members); };
  tables_.routes = 0;
  for (std::uint64_t* used : {&members.members, &members.slot_bytes, &tables_.grace_pending}) {
    tables_.grace_pending = 1;
    full_.reported();
    EXPECT_FALSE(due()) << "room in the other tables does not help";
    --*used;
    EXPECT_TRUE(due());
  }
}

TEST_F(FullTablesTest, ANewConnectionGetsEverythingAnyway) {
  full_.reported();
  EXPECT_FALSE(due_after(1));
  full_.reset();
  tables_.routes = 0;
  EXPECT_FALSE(due_after(1));
}

}  // namespace
}  // namespace sluice::controlplane
