// Agents come and go at router 0 faster than the link to router 2 can carry. Router 1 is a healthy
// bystander. All routers ping as the control plane does, and router 0 asks the others for
// subscribers.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>

#include "controlplane/cluster/replication/protocol/questions.hpp"
#include "tests/simulation/fleet.hpp"

namespace sluice::simulation::slow_link_test {
namespace {

using controlplane::Time;
using replication::Frame;
using replication::Questions;
using replication::Replica;

constexpr std::uint32_t kSlow = 2;
constexpr std::uint32_t kSlowAtSender = 1;  // as a peer of router 0
constexpr std::uint64_t kStepNs = 10 * kNsPerMs;
constexpr std::int64_t kSecondNs = kNsPerSecond;

class SlowLinkTest : public testing::Test {
 protected:
  explicit SlowLinkTest(const FleetConfig& config = {.routers = 3, .replicas = 3, .cost = {}})
      : fleet_(config) {
    fleet_.on_frame = [this](std::uint32_t from, std::uint32_t to, Frame& frame) {
      inspect(from, to, frame);
    };
  }

  void begin(std::uint64_t lasting_agents) {
    fleet_.fill(0, 1'000'000, lasting_agents);
    for (std::uint32_t router = 0; router <= kSlow; ++router)
      fleet_.join(router);
    run(3, 0);
  }

  // A router of release 0.6.0 answers pings, but neither paces its claims nor adds to a ping.
  void inspect(std::uint32_t from, std::uint32_t to, Frame& frame) {
    if (to == old_router_ && frame.has_hello())
      frame.mutable_hello()->clear_knows_rosters_and_pings();
    if (from == old_router_ && frame.has_ping()) frame.mutable_ping()->clear_now_ns();
    if (frame.has_found()) {
      fleet_.at(fleet_.now_ns(), [this, from, found = frame.found()] {
        questions_.receive(from - 1, found, fleet_.now_ns());
      });
    }
    if (!frame.has_find()) return;
    fleet_.at(fleet_.now_ns(), [this, to, number = frame.find().number()] {
      Frame answer;
      answer.mutable_found()->set_number(number);
      fleet_.act(to, [&](Replica& replica, Time) { replica.send(0, answer); });
    });
  }

  void ask_for_subscribers() {
    replication::Find question;
    question.mutable_selectors()->set_lease(true);
    const auto done = [this, asked_ns = fleet_.now_ns()](const Questions::Answers& answers) {
      pauses_ += fleet_.now_ns() - asked_ns > 500 * kNsPerMs ? 1 : 0;
      silent_answers_ += answers.silent.size();
    };
    questions_.ask(question, std::vector{0U, kSlowAtSender}, fleet_.now_ns(), done, 1);
  }

  void ping() {
    for (std::uint32_t router = 0; router <= kSlow; ++router) {
      fleet_.act(router, [](Replica& replica, Time now) {
        for (std::uint32_t peer = 0; peer < replica.peers(); ++peer)
          replica.ping(peer, now.monotonic_ns);
      });
    }
    questions_.set_round_trip(kSlowAtSender, at_sender().distance_ns, at_sender().queueing_ns());
  }

  // Each agent stays for half a second.
  void run(std::uint64_t seconds, std::uint64_t agents_per_s = 400) {
    for (std::uint64_t step = 0; step < seconds * 100; ++step) {
      for (std::uint64_t i = 0; i < agents_per_s / 100; ++i) {
        const Id agent = agent_id(next_agent_++);
        fleet_.add(0, agent);
        fleet_.at(fleet_.now_ns() + (500 * kNsPerMs), [this, agent] { fleet_.remove(0, agent); });
      }
      if (step % 50 == 0) ping();
      if (step % 10 == 0 && !questions_.has_open()) ask_for_subscribers();
      fleet_.run_for(kStepNs);
      questions_.tick(fleet_.now_ns());
      if (step % 100 == 0) {
        ASSERT_EQ(fleet_.check(), "");
      }
    }
  }

  const Replica::Peer& at_sender() const { return fleet_.replica(0).peer(kSlowAtSender); }
  const Replica::Peer& at_receiver() const { return fleet_.replica(kSlow).peer(0); }
  std::uint64_t monotonic_now_ns() {
    std::uint64_t now_ns = 0;
    fleet_.act(0, [&](Replica&, Time now) { now_ns = now.monotonic_ns; });
    return now_ns;
  }
  std::uint64_t lag_s(const Replica::Peer& peer) {
    return peer.lag.ns(monotonic_now_ns()) / kNsPerSecond;
  }
  bool receiver_knows(const Id& agent) const { return fleet_.table(kSlow).find(agent) != kNoIndex; }

  Fleet fleet_;
  Questions questions_{[this](std::uint32_t peer, const Frame& frame) {
    bool is_sent = false;
    fleet_.act(0, [&](Replica& replica, Time) { is_sent = replica.send(peer, frame); });
    return is_sent;
  }};
  std::uint32_t old_router_ = kNoIndex;
  std::uint64_t next_agent_ = 1;
  int pauses_ = 0;
  std::size_t silent_answers_ = 0;
};

TEST_F(SlowLinkTest, AHealthyLinkShowsNoLagAndSkipsNothing) {
  begin(1000);
  for (int second = 0; second < 10; ++second) {
    run(1, 1000);
    EXPECT_EQ(fleet_.replica(0).behind(kSlowAtSender, monotonic_now_ns()), 0U);
    EXPECT_EQ(at_receiver().our_lag_ns, 0U);
    EXPECT_TRUE(at_receiver().mirror.is_whole());
  }
  EXPECT_EQ(silent_answers_, 0U);
}

TEST_F(SlowLinkTest, QuestionsOvertakeTheBacklog) {
  begin(1000);
  fleet_.narrow(0, kSlow, 96e3);
  run(10);
  EXPECT_LE(pauses_, 1);
  pauses_ = 0;
  silent_answers_ = 0;
  run(30);
  EXPECT_EQ(pauses_, 0);
  EXPECT_EQ(silent_answers_, 0U);
  EXPECT_LT(at_sender().distance_ns, 20 * kNsPerMs);
  EXPECT_LT(at_receiver().distance_ns, 20 * kNsPerMs);
}

TEST_F(SlowLinkTest, ARouterThatCannotAnswerInTimeCostsOnePauseAndReturns) {
  old_router_ = 0;
  begin(1000);
  fleet_.narrow(0, kSlow, 48e3);
  run(20);
  EXPECT_EQ(pauses_, 1);
  EXPECT_GT(silent_answers_, 150U);
  run(100, 0);
  silent_answers_ = 0;
  run(5, 0);
  EXPECT_EQ(silent_answers_, 0U);
}

TEST_F(SlowLinkTest, BothEndsReportTheLagUntilItEnds) {
  begin(0);
  fleet_.narrow(0, kSlow, 48e3);
  run(15);
  for (int second = 0; second < 45; ++second) {
    run(1);
    EXPECT_GT(lag_s(at_sender()), 10U);
    EXPECT_GT(fleet_.replica(0).behind(kSlowAtSender, monotonic_now_ns()), 0U);
    EXPECT_GT(at_receiver().our_lag_ns, 10 * kNsPerSecond);
    EXPECT_EQ(lag_s(fleet_.replica(0).peer(0)), 0U);
    EXPECT_LT(std::abs(at_receiver().clock.ns()), kSecondNs / 100);
  }
  fleet_.narrow(0, kSlow, 0);
  run(5);
  EXPECT_EQ(lag_s(at_sender()), 0U);
  EXPECT_EQ(at_receiver().our_lag_ns, 0U);
}

TEST_F(SlowLinkTest, TheBacklogOfAnOldSenderIsLagAndNoClockOffset) {
  old_router_ = 0;
  begin(10'000);  // The backlog stays too small to be skipped.
  fleet_.narrow(0, kSlow, 48e3);
  run(20);
  EXPECT_GT(lag_s(at_receiver()), 15U);
  EXPECT_LT(std::abs(at_receiver().clock.ns()), kSecondNs / 100);
}

TEST_F(SlowLinkTest, AWrongClockIsReportedDespiteTheLag) {
  begin(1000);
  fleet_.narrow(0, kSlow, 48e3);
  run(20);
  for (const std::int64_t ahead_s : {-3, 3, 0}) {
    fleet_.set_clock(0, ahead_s * kSecondNs);
    run(3);
    EXPECT_LT(std::abs(at_receiver().clock.ns() - (ahead_s * kSecondNs)), kSecondNs / 2);
    EXPECT_LT(std::abs(at_sender().clock.ns() + (ahead_s * kSecondNs)), kSecondNs / 2);
  }
}

TEST_F(SlowLinkTest, TheWrongClockOfAnOldRouterIsReported) {
  old_router_ = 0;
  begin(0);
  fleet_.set_clock(0, -2 * kSecondNs);
  run(6, 0);
  EXPECT_LT(at_receiver().clock.ns(), -kSecondNs);
}

TEST_F(SlowLinkTest, UnderEndlessChurnTheCopyStaysRecent) {
  old_router_ = kSlow;
  begin(1000);
  fleet_.narrow(0, kSlow, 96e3);
  for (std::uint64_t round = 0; round < 3; ++round) {
    fleet_.add(0, agent_id(2'000'000 + round));
    fleet_.remove(0, agent_id(1'000'000 + round));
    run(20);
    EXPECT_TRUE(receiver_knows(agent_id(2'000'000 + round)));
    EXPECT_FALSE(receiver_knows(agent_id(1'000'000 + round)));
    EXPECT_LT(fleet_.table(kSlow).size(), 2000U);
  }
  EXPECT_GE(fleet_.run_until_level(20 * kNsPerSecond), 0) << fleet_.difference();
}

TEST_F(SlowLinkTest, AReturningRouterReceivesStateInsteadOfHistory) {
  begin(0);
  fleet_.network().cut([](auto from, auto to, auto) { return from == kSlow || to == kSlow; });
  run(3, 1000);
  run(1, 0);
  const std::uint64_t before = fleet_.replica(kSlow).counters().bytes_in;
  fleet_.network().cut({});
  EXPECT_GE(fleet_.run_until_level(10 * kNsPerSecond), 0) << fleet_.difference();
  EXPECT_LT(fleet_.replica(kSlow).counters().bytes_in - before, 1000U);
}

TEST_F(SlowLinkTest, ALinkThatBecomesLongKeepsUp) {
  begin(1000);
  fleet_.network().quality().delay_min_ms = 150 * kNsPerMs / Fleet::kTickNs;
  fleet_.network().quality().delay_max_ms = fleet_.network().quality().delay_min_ms;
  run(15, 1000);
  EXPECT_EQ(lag_s(at_sender()), 0U);
  EXPECT_GE(at_sender().distance_ns, 300 * kNsPerMs);
  EXPECT_EQ(silent_answers_, 0U);
}

// The log holds the changes of about three seconds.
class ShortLogTest : public SlowLinkTest {
 protected:
  ShortLogTest() : SlowLinkTest({.routers = 3, .replicas = 3, .ring_bytes = 65'536, .cost = {}}) {}
};

TEST_F(ShortLogTest, AComparisonEndsAlthoughItOutlastsTheLog) {
  begin(0);
  fleet_.narrow(0, kSlow, 96e3);
  run(5);
  for (std::uint64_t i = 0; i < 10'000; ++i)
    fleet_.add(0, agent_id(1'000'000 + i));
  run(90);
  int missing = 0;
  for (std::uint64_t i = 0; i < 10'000; ++i)
    missing += receiver_knows(agent_id(1'000'000 + i)) ? 0 : 1;
  EXPECT_EQ(missing, 0);
  EXPECT_LT(fleet_.table(kSlow).size(), 11'000U) << "departed agents are removed";
}

// Each agent has a capability of its own.
class ManyOffersTest : public SlowLinkTest {
 protected:
  ManyOffersTest()
      : SlowLinkTest({.routers = 3, .replicas = 3, .capabilities = UINT32_MAX, .cost = {}}) {}
};

TEST_F(ManyOffersTest, QuestionsOvertakeAComparisonOfCapabilities) {
  begin(2000);
  fleet_.narrow(0, kSlow, 96e3);
  run(10);
  silent_answers_ = 0;
  run(40);
  EXPECT_EQ(silent_answers_, 0U);
}

}  // namespace
}  // namespace sluice::simulation::slow_link_test
