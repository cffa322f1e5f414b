// The orderly end of an agent: what it finishes, what it returns, and what it gives up.
#include <gmock/gmock.h>

#include "tests/unit/include/sdk/service_fixture.hpp"

namespace sluice::agentlib {
namespace {

class ClosingTest : public ServiceFixture {
 protected:
  void drain(const Member& one) {
    engine(one).drain(world_.now_ns, world_.now_ns);
    world_.flush(one.agent);
  }
  // As sluice_close() does it. The program is gone afterwards.
  void close(std::size_t agent) {
    while (world_[agent].finish(world_.now_ns)) {
      world_.flush(agent);
      run(kNsPerMs);
    }
    world_.flush(agent);
    world_.stop(agent);
  }
  void drain_and_close(const Member& one) {
    for (drain(one); !engine(one).is_drained();)
      run(kNsPerMs);
    close(one.agent);
  }
};

TEST_F(ClosingTest, AcceptedWorkIsFinishedAndNewWorkGoesElsewhere) {
  const Member& leaving = member(300 * kNsPerMs, 2);
  const Member& staying = member(300 * kNsPerMs);
  for (int i = 0; i < 6; ++i)
    ask(name(leaving), i % 2 == 0 ? SLUICE_ANSWER_WANTED : 0);
  run(kNsPerMs);
  drain(leaving);
  for (int i = 0; i < 10; ++i)
    ask(capability_);
  drain_and_close(leaving);
  run(kNsPerSecond);
  EXPECT_EQ(succeeded_, 16u);
  EXPECT_EQ(leaving.begun, 6u);
  EXPECT_EQ(staying.begun, 10u);
  EXPECT_TRUE(leaving.warnings.empty());
}

TEST_F(ClosingTest, AfterTheLimitWaitingRequestsGoElsewhereAndTheRestIsCounted) {
  const Member& leaving = member(kNever, 1, {.close_timeout_ns = 100 * kNsPerMs});
  world_.start(asker_, {.features = kOldFeatures | agent_feature::kReturns});
  ask(capability_);
  ask(capability_);
  run(100 *
      kNsPerMs);  // the second one has come back, and waits there, because its sender is older
  ask(name(leaving), 0);
  run(kNsPerMs);
  const Member& staying = member(0);
  drain_and_close(leaving);
  run(kNsPerSecond);
  EXPECT_EQ(staying.begun, 1u);
  ASSERT_EQ(failures_.size(), 1u);
  EXPECT_EQ(failures_[0].delivered, SLUICE_DELIVERED);
  EXPECT_THAT(
      leaving.warnings,
      testing::ElementsAre("requests returned to their senders at shutdown: 1; messages "
                           "dropped at shutdown: 1; requests left unanswered at shutdown: 1"));
}

TEST_F(ClosingTest, AnOlderRequesterIsToldAtOnceThatItsRequestWasNotBegun) {
  world_.start(asker_, {.features = kOldFeatures});
  Member& leaving = member(0);
  leaving.fetches = false;
  ask(capability_);
  run(kNsPerMs);
  std::string last;
  world_.watch = [&](const std::string& bytes) {
    if (bytes.size() > sizeof(Datagram::Head) + 1) last = bytes.substr(sizeof(Datagram::Head));
  };
  close(leaving.agent);
  EXPECT_EQ(last, "the other agent was closed before it began this request");
}

// The offer is accepted, the message is on its way, or it has arrived in part.
TEST_F(ClosingTest, NoRequestFailsAtWhateverMomentAMemberCloses) {
  world_.weather().delay_ns = 5 * kNsPerMs;
  const Member& staying = member(0);
  std::size_t asked = 0;
  for (const std::size_t bytes : {1, 100'000}) {
    for (std::uint64_t ms = 1; ms < 60; ms += 4) {
      Member& leaving = member(0);
      leaving.fetches = false;
      for (int i = 0; i < 2; ++i, ++asked)
        ask(capability_, SLUICE_ANSWER_WANTED, bytes);
      run(ms * kNsPerMs);
      close(leaving.agent);
      run(kNsPerSecond);
      ASSERT_EQ(succeeded_, asked) << bytes << " bytes, after " << ms << " ms";
    }
  }
  EXPECT_EQ(staying.begun, asked);
}

TEST_F(ClosingTest, ARequestByNameWaitsForTheRestartedProgram) {
  const Member& restarting = member(2 * kNsPerSecond);
  ask(name(restarting));
  run(kNsPerMs);
  drain(restarting);
  ask(name(restarting));
  drain_and_close(restarting);
  world_.start(restarting.agent);
  run(5 * kNsPerSecond);
  EXPECT_EQ(succeeded_, 2u);
  EXPECT_EQ(restarting.begun, 2u);
}

TEST_F(ClosingTest, ARequestByNameSurvivesSilenceBetweenTwoPrograms) {
  const Member& restarting = member(kNsPerSecond);
  ask(name(restarting));
  run(kNsPerMs);
  drain(restarting);
  ask(name(restarting));
  drain_and_close(restarting);
  world_.weather().loss = 1;
  world_.start(restarting.agent);
  run(kNsPerSecond);
  world_.weather().loss = 0;
  run(5 * kNsPerSecond);
  EXPECT_EQ(succeeded_, 2u);
  EXPECT_EQ(restarting.begun, 2u);
}

TEST_F(ClosingTest, ALongReplyAndOwnMessagesArriveOverASlowPath) {
  world_.weather().delay_ns = 100 * kNsPerMs;
  const std::size_t leaving = world_.add();
  ask({.id = world_.id(leaving)});
  const auto request = world_.next(leaving, kNsPerSecond);
  ASSERT_TRUE(request);
  world_.reply(leaving, request->id, std::string(1'000'000, 'x'));
  const Member& log = member(0);
  world_[leaving].submit({.to = capability_}, world_.now_ns);
  close(leaving);
  EXPECT_EQ(succeeded_, 1u);
  EXPECT_EQ(log.begun, 1u);
}

class ClosingInOutageTest : public ClosingTest {
 protected:
  // Sends a reply at the beginning of an outage of the whole network, and closes its agent.
  void reply_and_close(std::uint64_t outage_ns, bool knows_outage) {
    world_[asker_].submit({.to = {.id = world_.id(leaving_)},
                           .flags = SLUICE_ANSWER_WANTED,
                           .deadline_ns = world_.now_ns + 60 * kNsPerSecond},
                          world_.now_ns);
    world_.flush(asker_);
    const auto request = world_.next(leaving_, kNsPerSecond);
    ASSERT_TRUE(request);
    run(100 * kNsPerMs);
    world_.cut(outage_ns);
    world_[asker_].router().is_silent = world_[leaving_].router().is_silent = knows_outage;
    world_.reply(leaving_, request->id, "done");
    while (world_[leaving_].finish(world_.now_ns)) {
      world_.flush(leaving_);
      run(kNsPerMs);
    }
  }
  std::uint64_t unacknowledged() { return world_[leaving_].tally()[Counter::kDroppedUnsent]; }

  const std::size_t leaving_ = world_.add();
};

TEST_F(ClosingInOutageTest, AReplyIsRepeatedWhileItsCallerToleratesSilence) {
  reply_and_close(3500 * kNsPerMs, false);
  EXPECT_EQ(succeeded_, 1u);
  EXPECT_EQ(unacknowledged(), 0u);
}

TEST_F(ClosingInOutageTest, AReplyOutlastsARestartOfTheRouter) {
  reply_and_close(10 * kNsPerSecond, true);
  EXPECT_EQ(succeeded_, 1u);
}

TEST_F(ClosingInOutageTest, AnAbandonedReplyIsReportedOnce) {
  reply_and_close(60 * kNsPerSecond, false);
  EXPECT_FALSE(world_[leaving_].finish(world_.now_ns));
  EXPECT_EQ(unacknowledged(), 1u);
}

}  // namespace
}  // namespace sluice::agentlib
