// A caller that calls a capability again and again needs one round trip, and keeps the contract.
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/include/sdk/service_fixture.hpp"

namespace sluice::agentlib {
namespace {

class RunsTest : public ServiceFixture {
 protected:
  RunsTest() { world_[asker_].router().runs_until_ns = kNever; }

  // Makes so many requests, `at_once` at a time, each when an earlier one has ended.
  void call(std::size_t count, std::size_t at_once = 1, std::uint64_t conversations = 0) {
    const auto ended = [&] { return succeeded_ + failures_.size(); };
    for (const std::size_t last = asked_ + count; ended() < last;) {
      for (; asked_ < last && asked_ < ended() + at_once; ++asked_) {
        const auto key =
            static_cast<std::uint16_t>(conversations == 0 ? 0 : 1 + asked_ % conversations);
        ask({.to = capability_, .flags = flags_, .type = key, .conversation = key});
      }
      run(25'000);
    }
  }
  double datagrams_per_call() {
    constexpr std::size_t kCalls = 640;
    const std::uint64_t before = world_.datagrams();
    call(kCalls);
    return static_cast<double>(world_.datagrams() - before) / kCalls;
  }
  void add_members(int count, std::uint64_t takes_ns = 0) {
    for (int i = 0; i < count; ++i)
      member(takes_ns);
  }

  std::size_t asked_ = 0;
  std::uint32_t flags_ = SLUICE_ANSWER_WANTED;
};

TEST_F(RunsTest, ACallTakesLittleMoreThanTwoDatagrams) {
  add_members(8);
  call(4100);
  EXPECT_LT(datagrams_per_call(), 2.1);
  EXPECT_TRUE(failures_.empty());
}

TEST_F(RunsTest, TheFirstCallsAlternate) {
  add_members(2);
  for (std::size_t pairs = 1; pairs < 100; ++pairs) {
    call(2);
    ASSERT_EQ(members_[0].begun, pairs);
  }
}

TEST_F(RunsTest, EachCallIsOfferedWithoutTheRoutersWordOrToAnOlderMember) {
  member(0, 0, {.features = kOldFeatures | agent_feature::kReturns | agent_feature::kTurns});
  call(1000);
  EXPECT_GE(datagrams_per_call(), 4);
  capability_.id.bytes[0] += 1;
  member(0);
  call(1000);
  EXPECT_LT(datagrams_per_call(), 3);
  world_[asker_].router().runs_until_ns = world_.now_ns;
  EXPECT_GE(datagrams_per_call(), 4);
  EXPECT_TRUE(world_[asker_].needs_terms());
}

TEST_F(RunsTest, ACallerWithPausesAsksForNothing) {
  const Member& only = member(0);
  for (int i = 0; i < 600; ++i) {
    call(1);
    run(10 * kNsPerMs);
  }
  EXPECT_FALSE(world_[asker_].needs_terms());
  EXPECT_EQ(only.begun, 600U);
}

TEST_F(RunsTest, MembersKeepTheirWeightsHoweverLongTheyTake) {
  for (const std::size_t at_once : {1U, 16U}) {
    for (const std::uint64_t takes_ns : {std::uint64_t{0}, kNsPerMs, 8 * kNsPerMs}) {
      capability_.id.bytes[0] += 1;
      const Member& light = member(takes_ns);
      const Member& heavy = member(0);
      world_.offer(heavy.agent, capability_.id);
      world_.offer(heavy.agent, capability_.id);
      call(16000, at_once);
      // The runs that are open at the end are mostly those of the slow member.
      EXPECT_NEAR(static_cast<double>(light.begun), 4000, 50 + 12.0 * static_cast<double>(at_once))
          << at_once << " " << takes_ns;
    }
  }
}

TEST_F(RunsTest, ConversationsStayWithTheirMembers) {
  world_.by_key = true;
  add_members(3);
  call(2000, 4, 5);
  for (std::size_t i = 0; i < members_.size(); ++i)
    for (const std::uint32_t key : members_[i].types)
      ASSERT_EQ(key % 3, i);
}

TEST_F(RunsTest, AMemberThatTheRouterLeavesOutGetsAtMostTheRestOfItsRun) {
  add_members(2);
  call(4110);
  world_.withdraw(members_[0].agent, capability_.id);
  const std::size_t begun = members_[0].begun;
  call(200);
  EXPECT_LT(members_[0].begun - begun, RunLengths::kMaxRunLength);
}

TEST_F(RunsTest, AMemberThatEndsBetweenTwoCallsFailsNone) {
  const Member& leaving = member(0);
  call(1001);
  const Member& next = member(0);
  world_.withdraw(leaving.agent, capability_.id);
  const std::size_t begun = leaving.begun;
  EXPECT_TRUE(engine(leaving).finish(world_.now_ns));
  call(50);
  EXPECT_EQ(leaving.begun, begun);
  EXPECT_EQ(next.begun, 50U);
}

TEST_F(RunsTest, AMemberThatTheRouterForgetsBetweenTwoCallsHoldsNoneUp) {
  const Member& revoked = member(0);
  call(1001);
  const Member& next = member(0);
  world_.withdraw(revoked.agent, capability_.id);
  world_.forget(revoked.agent);
  const std::uint64_t began_ns = world_.now_ns;
  call(50);
  EXPECT_EQ(next.begun, 50U);
  EXPECT_LT(world_.now_ns - began_ns, 50 * kNsPerMs);
}

TEST_F(RunsTest, ARequestThatAForgottenMemberMayHaveIsNotRepeated) {
  const Member& revoked = member(0);
  call(1001);
  const Member& next = member(0);
  world_[asker_].note_name(capability_.id, "@work");
  ask(capability_);
  world_.withdraw(revoked.agent, capability_.id);
  world_.forget(revoked.agent);
  world_.deny(revoked.agent);
  run(11 * kNsPerSecond);
  ASSERT_EQ(failures_.size(), 1U);
  EXPECT_EQ(failures_[0].delivered, SLUICE_MAYBE_DELIVERED);
  EXPECT_TRUE(failures_[0].text.ends_with("the chosen replica of '@work' has disconnected"))
      << failures_[0].text;
  EXPECT_EQ(next.begun, 0U);
}

TEST_F(RunsTest, APauseEndsTheRunSoThatADeadMemberTakesNoCall) {
  add_members(2);
  call(4110);
  run(SlotTable::kPauseNs);
  for (const Member& one : members_)
    world_.stop(one.agent);
  const Member& next = member(0);
  call(1);
  EXPECT_EQ(next.begun, 1U);
}

TEST_F(RunsTest, AFailureEndsTheRun) {
  add_members(2);
  call(4100);
  members_[0].fails = true;
  call(330);
  EXPECT_LE(failures_.size(), 12U);
}

TEST_F(RunsTest, ARequestThatWaitsForItsTurnIsNotOvertaken) {
  Member& only = member(0, 1);
  call(4100);
  only.takes_ns = 2 * kNsPerSecond;
  ask({.to = capability_, .flags = SLUICE_ANSWER_WANTED, .type = 1});
  const std::size_t other = world_.add();
  run(kNsPerSecond);
  world_[other].submit({.to = capability_, .flags = SLUICE_ANSWER_WANTED, .type = 2},
                       world_.now_ns);
  world_.flush(other);
  while (succeeded_ == asked_)
    run(25'000);
  ask({.to = capability_, .flags = SLUICE_ANSWER_WANTED, .type = 3});
  run(kNsPerSecond);
  EXPECT_EQ(only.types.back(), 2U);
}

TEST_F(RunsTest, LossAndCopiesLetNoRequestRunTwice) {
  add_members(3);
  call(4100);
  world_.weather() = {.loss = 0.01, .twice = 0.05, .late = 0.01};
  call(3000, 8);
  run(kNsPerSecond);
  EXPECT_TRUE(failures_.empty());
  EXPECT_EQ(members_[0].begun + members_[1].begun + members_[2].begun, asked_);
}

TEST_F(RunsTest, OneWayMessagesNeedFewOffersAndKeepTheShares) {
  flags_ = 0;
  add_members(8);
  call(4100);
  EXPECT_LT(datagrams_per_call(), 2.1);
  for (const Member& one : members_)
    EXPECT_NEAR(static_cast<double>(one.begun), 4740.0 / 8, 40);
  world_.withdraw(members_[0].agent, capability_.id);
  engine(members_[0]).drain(world_.now_ns, world_.now_ns);
  call(500, 16);
  EXPECT_TRUE(failures_.empty());
}

TEST_F(RunsTest, OneWayMessagesDoNotPileUpAtASlowMember) {
  flags_ = 0;
  const Member& quick = member(0);
  call(4100);
  member(kNsPerSecond, 1);
  call(1000);
  EXPECT_GE(quick.begun, 5090U);
}

}  // namespace
}  // namespace sluice::agentlib
