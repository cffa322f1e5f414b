// Tests a move that takes so long that the agent or its new router repeats a request.
#include <gtest/gtest.h>

#include "tests/unit/controlplane/cluster/replication/protocol/handover_fixture.hpp"

namespace sluice::replication::handover_retry_test {
namespace {

// The agent has sent two attempts to `after_`, which has accepted only the first one.
class SlowMove : public ::testing::Test {
 protected:
  SlowMove() {
    before_.enroll(10);
    after_.learn(kOther);
    for (const std::uint64_t request_ns : {20U, 30U}) {
      after_.handover.ask_for({.id = kAgent,
                               .tenant = kTenant,
                               .endpoint = {},
                               .timestamp_ns = request_ns,
                               .is_arriving = true},
                              [](OtherRouters::Answer) {});
    }
    exchange();
    after_.enroll(20);
    before_.learn(kOther);
  }
  void exchange() {
    before_.read_from(after_);
    after_.read_from(before_);
  }
  // The new router asks again whenever the claims change, for example by a new standby.
  void ask_again() {
    after_.handover.contested(kAgent);
    after_.tick();
    ASSERT_EQ(after_.sent.size(), 1U);
    exchange();
  }
  void advance(int ms) {
    for (int i = 0; i < ms; ++i)
      before_.tick(kNsPerMs);
  }

  HandoverRouter before_;
  HandoverRouter after_;
};

TEST_F(SlowMove, TheNewRouterKeepsTheAgentWhicheverAttemptItAccepted) {
  ask_again();
  EXPECT_TRUE(after_.has_agent());
  advance(500);
  EXPECT_FALSE(before_.has_agent());
  ask_again();
  EXPECT_TRUE(after_.has_agent());
}

TEST_F(SlowMove, RenewalsNeitherChangeTheOverlapNorCountAsMoves) {
  for (const std::uint64_t request_ns : {40U, 50U, 60U}) {
    after_.enroll(request_ns);
    ask_again();
    advance(80);
    EXPECT_TRUE(before_.has_agent());
  }
  advance(20);
  EXPECT_FALSE(before_.has_agent());
  EXPECT_TRUE(before_.moves.empty());
}

TEST_F(SlowMove, ReplaysAreStillRejected) {
  EXPECT_FALSE(before_.gives(kOther, 10));
  EXPECT_FALSE(before_.gives(kThird, 20));
  before_.enroll(40);
  EXPECT_FALSE(before_.gives(kOther, 20)) << "the agent has come back";
}

TEST_F(SlowMove, QuestionsKeepTheMoveOpenWhileTheClaimIsDelayed) {
  before_.learn_from_other(std::nullopt);
  for (int second = 0; second < 15; ++second) {
    before_.tick(kNsPerSecond);
    ASSERT_TRUE(before_.gives(kOther, 20));
  }
}

TEST_F(SlowMove, ASecondProgramStillCounts) {
  before_.enroll(40);
  EXPECT_TRUE(before_.gives(kOther, 50));
  EXPECT_EQ(before_.moves.size(), 1U);
}

}  // namespace
}  // namespace sluice::replication::handover_retry_test
