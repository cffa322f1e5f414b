// An agent with several routers, without sockets: the test is the routers and the clock.
#include "sluice/agent/failover.hpp"

#include <gtest/gtest.h>

#include <set>
#include <string>

namespace sluice::agent {
namespace {

constexpr std::uint64_t kHeartbeatNs = 10 * kNsPerSecond;

class FailoverTest : public ::testing::Test {
 protected:
  // Registers at the first router that answers, like Agent::register_with_router().
  void begin(std::size_t routers) {
    failover = Failover(routers);
    while (dead.contains(failover.target()))
      failover.try_next_target(now_ns);
    answer({.router = failover.target(), .standby = false});
  }
  // Every router that is not dead answers at once.
  void run(double seconds) {
    const std::uint64_t end_ns = now_ns + static_cast<std::uint64_t>(seconds * 1e9);
    for (;;) {
      while (const auto request = failover.next(now_ns)) {
        ++requests;
        if (!dead.contains(request->router)) answer(*request);
      }
      ASSERT_GT(failover.next_ns(), now_ns) << "next() has nothing to do";
      if (failover.next_ns() > end_ns) break;
      now_ns = failover.next_ns();
    }
    now_ns = end_ns;
  }
  void answer(const Failover::Request& request) {
    failover.answered(request.router,
                      {.accepted = !refusing.contains(request.router),
                       .standby = request.standby && !old.contains(request.router),
                       .leaving = leaving.contains(request.router),
                       .heartbeat_ns = kHeartbeatNs},
                      now_ns);
  }
  // "first standby", by the letters of the routers.
  std::string places() const {
    const auto letter = [](std::size_t router) { return static_cast<char>('A' + router); };
    const auto standby = failover.standby();
    return {letter(failover.first()), ' ', standby ? letter(*standby) : '-'};
  }

  std::set<std::size_t> dead, refusing, leaving, old;
  std::uint64_t now_ns = 1000 * kNsPerSecond;
  int requests = 0;
  Failover failover{1};
};

TEST_F(FailoverTest, RegistersAtTheFirstRouterAndAsStandbyAtTheNext) {
  begin(3);
  run(0);
  EXPECT_EQ(places(), "A B");
  requests = 0;
  run(60);
  EXPECT_EQ(places(), "A B");
  EXPECT_EQ(requests, 12) << "one heartbeat to each in 10 s";
}

TEST_F(FailoverTest, MovesSecondsAfterAMissedHeartbeatAndStays) {
  begin(2);
  run(1);
  dead = {0};
  run(10.4);
  EXPECT_EQ(places(), "A B") << "the heartbeat at 10 s has been repeated once";
  run(0.2);
  EXPECT_EQ(places(), "B -");
  run(60);
  EXPECT_EQ(places(), "B -");
  dead = {};
  run(12);
  EXPECT_EQ(places(), "B A");
  run(60);
  EXPECT_EQ(places(), "B A");
}

TEST_F(FailoverTest, TakesAnotherStandbyAtOnce) {
  begin(3);
  run(1);
  dead = {0};
  run(11);
  EXPECT_EQ(places(), "B C");
  dead = {0, 2};
  run(20);
  EXPECT_EQ(places(), "B -");
  dead = {2};
  run(20);
  EXPECT_EQ(places(), "B A");
}

TEST_F(FailoverTest, ALostAnswerChangesNothing) {
  begin(2);
  run(9.9);
  dead = {0, 1};
  run(1);
  dead = {};
  run(1);
  EXPECT_EQ(places(), "A B");
}

TEST_F(FailoverTest, ChangesInQuickSuccessionAreOneTry) {
  begin(2);
  run(1);
  dead = {0};
  for (int i = 0; i < 140; ++i) {
    failover.renew(now_ns);
    run(0.01);
  }
  EXPECT_EQ(places(), "A B");
  for (int i = 0; i < 20; ++i) {
    failover.renew(now_ns);
    run(0.01);
  }
  EXPECT_EQ(places(), "B -") << "they do not hide that the router is dead";
}

TEST_F(FailoverTest, LeavesARouterThatLeavesTheCluster) {
  begin(3);
  run(1);
  leaving = {0};
  run(10);
  EXPECT_EQ(places(), "B C");
  leaving = {0, 2};
  run(10);
  EXPECT_EQ(places(), "B -") << "no other router will stay";
  leaving = {0, 1, 2};
  run(60);
  EXPECT_EQ(places().front(), failover.target() + 'A') << "there is nowhere to go";
}

TEST_F(FailoverTest, ARefusalIsAReasonToMove) {
  begin(2);
  run(1);
  refusing = {0};
  run(9.5);
  EXPECT_EQ(places(), "B -");
  refusing = {0, 1};
  requests = 0;
  run(60);
  EXPECT_LT(requests, 20) << "refusals must not lead to a flood";
  refusing = {};
  run(10);
  EXPECT_NE(failover.standby(), std::nullopt);
}

TEST_F(FailoverTest, StartsAtTheNextRouterIfTheFirstIsDown) {
  dead = {0};
  begin(3);
  run(1);
  EXPECT_EQ(places(), "B C");
}

// The standby delivers messages only while it considers the first router down.
TEST_F(FailoverTest, AMessageFromTheStandbyIsAReasonToAskTheFirstRouter) {
  begin(2);
  run(5);
  requests = 0;
  failover.delivered_by(0, now_ns);
  failover.delivered_by(1, now_ns);
  failover.delivered_by(1, now_ns);
  run(0.1);
  EXPECT_EQ(requests, 1);
  EXPECT_EQ(places(), "A B");
  dead = {0};
  run(2);
  failover.delivered_by(1, now_ns);
  run(1.5);
  EXPECT_EQ(places(), "B -");
}

// It would take the agent over from its first router.
TEST_F(FailoverTest, AnOlderRouterIsNoStandby) {
  old = {1};
  begin(2);
  run(5);
  EXPECT_EQ(places(), "A -");
  dead = {0};
  run(7);
  EXPECT_EQ(places(), "B -");
}

TEST_F(FailoverTest, ALateAnswerOfTheFormerRouterDoesNotPreventTheReturn) {
  begin(2);
  failover.prefer(0);
  dead = {0};
  run(12);
  ASSERT_EQ(places(), "B -");
  dead = {};
  answer({.router = 0, .standby = false});
  run(11);
  EXPECT_EQ(places(), "B A");
  run(30);
  EXPECT_EQ(places(), "A B");
}

TEST_F(FailoverTest, ALateAnswerOfTheNextRouterRepeatsTheMove) {
  begin(2);
  run(1);
  leaving = {0};
  dead = {1};
  run(11);
  ASSERT_EQ(places(), "A -");
  dead = {};
  answer({.router = 1, .standby = false});
  run(0);
  EXPECT_EQ(places(), "B -");
}

TEST_F(FailoverTest, ASlowClusterLinkGivesOnlyTheNextRouterMoreTime) {
  begin(3);
  failover.set_cluster_round_trip(500 * kNsPerMs);
  run(1);
  dead = {0, 1};
  run(10.6);
  EXPECT_EQ(failover.target(), 1U);
  run(2.3);
  EXPECT_EQ(failover.target(), 1U);
  run(0.2);
  EXPECT_EQ(failover.first(), 2U);
}

TEST_F(FailoverTest, AnOlderRouterIsRecognisedAfterAFailoverToo) {
  old = {0};
  begin(2);
  dead = {0};
  run(12);
  dead = {};
  run(20);
  requests = 0;
  run(600);
  EXPECT_EQ(places(), "B -");
  EXPECT_EQ(requests, 60) << "only the first router gets heartbeats";
}

TEST_F(FailoverTest, AnErrorOfTheSocketIsAReasonToAskButNotToFlood) {
  begin(1);
  run(5);
  requests = 0;
  dead = {0};
  for (int i = 0; i < 100; ++i) {
    failover.suspect_first(now_ns);
    run(0.01);
  }
  EXPECT_LE(requests, 3);
  run(100);
  EXPECT_LE(requests, 20) << "a router that is away for long is asked once per heartbeat";
  dead = {};
  run(10);
  requests = 0;
  run(30);
  EXPECT_EQ(requests, 3);
}

// Whatever happens, the agent ends up at routers that work.
TEST_F(FailoverTest, FindsTheOnlyRouterThatWorks) {
  for (std::size_t only = 0; only < 4; ++only) {
    dead = {};
    begin(4);
    run(1);
    dead = {0, 1, 2, 3};
    run(100);
    dead.erase(only);
    run(41);
    EXPECT_EQ(failover.first(), only);
    EXPECT_EQ(failover.target(), only);
  }
}

TEST_F(FailoverTest, ReturnsToThePreferredRouterAndKeepsAStandbyMeanwhile) {
  begin(3);
  failover.prefer(0);
  dead = {0};
  run(100);
  EXPECT_EQ(places(), "B C");
  dead = {};
  leaving = {0};
  run(100);
  EXPECT_EQ(places(), "B C") << "A is out of service";
  leaving = {};
  run(10);
  EXPECT_EQ(places(), "B A");
  run(22);
  EXPECT_EQ(failover.first(), 0U);
}

TEST_F(FailoverTest, WaitsLongerBeforeEachReturnToARouterThatFlaps) {
  begin(2);
  failover.prefer(0);
  for (const int wait_s : {20, 40, 80}) {
    dead = {0};
    run(30);
    dead = {};
    run(wait_s - 1);
    EXPECT_EQ(places(), "B A");
    run(14);
    EXPECT_EQ(places(), "A B");
  }
}

TEST_F(FailoverTest, FollowsTwoRoutersThatLeaveInQuickSuccession) {
  begin(2);
  for (const std::size_t router : {0, 1}) {
    leaving = {router};
    failover.come_back(router, 0, now_ns);
    run(1);
    EXPECT_EQ(failover.first(), 1 - router);
  }
}

}  // namespace
}  // namespace sluice::agent
