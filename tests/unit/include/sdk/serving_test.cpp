// What a member accepts, what it returns, and what it says about its load and its losses.
#include <gmock/gmock.h>

#include "tests/unit/include/sdk/service_fixture.hpp"

namespace sluice::agentlib {
namespace {

using ::testing::ElementsAre;
using ::testing::EndsWith;
using ServingTest = ServiceFixture;

TEST_F(ServingTest, AStalledProgramReturnsItsRequestsAndGetsNoMoreUntilItGoesOn) {
  Member& stalled = member(kNsPerMs);
  member(kNsPerMs);
  stalled.fetches = false;
  for (int i = 0; i < 100; ++i) {
    ask(capability_, SLUICE_ANSWER_WANTED | (i % 3 == 0 ? SLUICE_REPEATABLE : 0));
    run(30 * kNsPerMs);
  }
  run(kNsPerSecond);
  EXPECT_EQ(succeeded_, 100u);
  EXPECT_THAT(count(stalled, Counter::kReturnedStalled),
              testing::AllOf(testing::Ge(1u), testing::Le(5u)));
  EXPECT_EQ(engine(stalled).busy(world_.now_ns), 255);
  stalled.fetches = true;
  run(kNsPerMs);
  EXPECT_EQ(stalled.begun, 0u) << "a returned request is handled only by the other member";
  for (int i = 0; i < 10; ++i)
    ask(capability_);
  run(kNsPerSecond);
  EXPECT_EQ(stalled.begun, 5u);
  EXPECT_EQ(engine(stalled).status().memory, 0u);
}

TEST_F(ServingTest, AMemberWhosePlacesHangIsPassedOver) {
  const Member& hanging = member(kNever, 2);
  member(10 * kNsPerMs, 100);
  for (int i = 0; i < 40; ++i)
    ask(capability_);
  run(2 * kNsPerSecond);
  EXPECT_EQ(hanging.begun, 2u);
  EXPECT_EQ(succeeded_, 38u);
}

TEST_F(ServingTest, AnOlderRequesterPassesOverAStalledMemberToo) {
  world_.start(asker_, {.features = kOldFeatures});
  Member& stalled = member(kNsPerMs);
  member(kNsPerMs);
  stalled.fetches = false;
  for (int i = 0; i < 30; ++i) {
    ask(capability_);
    run(100 * kNsPerMs);
  }
  EXPECT_EQ(succeeded_, 29u);
  stalled.fetches = true;
  run(kNsPerSecond);
  EXPECT_EQ(succeeded_, 30u) << "its request was kept, because it could not send it again";
}

TEST_F(ServingTest, RequestsToTheOnlyMemberWaitForTheirTurnHoweverLong) {
  const Member& slow = member(8 * kNsPerSecond, 1);
  for (const std::uint32_t features : {EngineOptions{}.features, kOldFeatures}) {
    world_.start(asker_, {.features = features});
    for (int i = 0; i < 8; ++i)
      ask(capability_);
    run(72 * kNsPerSecond);
  }
  EXPECT_EQ(succeeded_, 16u);
  EXPECT_EQ(slow.begun, 16u);
}

TEST_F(ServingTest, ABurstKeepsTheOnlyPlaceBusy) {
  member(20 * kNsPerMs, 1);
  for (int i = 0; i < 50; ++i)
    ask(capability_);
  run(1300 * kNsPerMs);
  EXPECT_EQ(succeeded_, 50u);
}

TEST_F(ServingTest, ALateCopyOfARefusedRequestIsNotHandledToo) {
  world_.weather() = {.twice = 0.5, .late = 0.5};
  for (int i = 0; i < 3; ++i)
    member(5 * kNsPerMs, 1);
  for (int i = 0; i < 500; ++i) {
    ask(capability_);
    run(3 * kNsPerMs);
  }
  run(5 * kNsPerSecond);
  EXPECT_EQ(succeeded_, 500u);
  EXPECT_EQ(members_[0].begun + members_[1].begun + members_[2].begun, 500u);
}

TEST_F(ServingTest, ARequestThatFindsNoPlaceInTimeIsNotDelivered) {
  const Member& hanging = member(kNever, 1);
  ask(capability_);
  ask(capability_, SLUICE_ANSWER_WANTED, 1, 3 * kNsPerSecond);
  run(4 * kNsPerSecond);
  ASSERT_EQ(failures_.size(), 1u);
  EXPECT_EQ(failures_[0].reason, SLUICE_BUSY);
  EXPECT_EQ(failures_[0].delivered, SLUICE_NOT_DELIVERED);
  EXPECT_EQ(hanging.begun, 1u);
}

TEST_F(ServingTest, AProgramThatLooksOnlyNowAndThenGetsItsRequests) {
  Member& rare = member(0);
  ask(capability_);
  for (int i = 0; i < 5; ++i) {
    rare.fetches = false;
    run(3 * kNsPerSecond);
    rare.fetches = true;
    run(2 * kNsPerMs);
  }
  EXPECT_EQ(succeeded_, 1u);
}

TEST_F(ServingTest, MessagesCountAgainstTheLimitsUntilTheirHandlersEnd) {
  const Member& by_memory = member(kNsPerSecond, 100, {.max_memory = 40'000});
  const Member& by_number = member(kNsPerSecond, 100, {.max_waiting = 2});
  for (int i = 0; i < 6; ++i) {
    ask(name(by_memory), 0, 10'000);
    ask(name(by_number), 0);
  }
  run(900 * kNsPerMs);
  EXPECT_EQ(by_memory.begun, 3u);
  EXPECT_EQ(by_number.begun, 2u);
  run(5 * kNsPerSecond);
  EXPECT_EQ(succeeded_, 12u);
  EXPECT_EQ(engine(by_memory).waiting() + engine(by_number).waiting(), 0u);
}

TEST_F(ServingTest, AHandlerGetsAReplyAlthoughItsMessageFillsTheMemory) {
  const Member& helper = member(0);
  const std::size_t worker = world_.add({.max_memory = 40'000});
  world_[worker].limit(0, 1);
  ask({.id = world_.id(worker)}, 0, 39'999);
  const auto job = world_.next(worker, kNsPerSecond);
  ASSERT_TRUE(job);
  world_[worker].submit({.to = name(helper), .flags = SLUICE_ANSWER_WANTED}, world_.now_ns);
  world_.flush(worker);
  run(100 * kNsPerMs);
  EXPECT_EQ(world_[worker].take_event().value_or(Event{}).kind, SLUICE_EVENT_REPLY);
}

TEST_F(ServingTest, ACancelledRequestFreesItsPlace) {
  const Member& hanging = member(kNever, 1);
  for (int i = 0; i < 3; ++i)
    ask(name(hanging), SLUICE_ANSWER_WANTED, 1, (i == 1 ? 50 : 100) * kNsPerMs * (i + 1));
  run(kNsPerSecond);
  ask(name(hanging));
  const std::size_t before = hanging.begun;
  run(10 * kNsPerMs);
  EXPECT_EQ(hanging.begun, before + 1);
  EXPECT_EQ(engine(hanging).waiting(), 1u);
}

TEST_F(ServingTest, FailuresCountAsLoadForAWhileButRareOnesDoNot) {
  Member& failing = member(0);
  const auto load_after = [&](int requests, int every) {
    for (int i = 0; i < requests; ++i) {
      failing.fails = i % every == 0;
      ask(capability_);
      run(10 * kNsPerMs);
      (void)engine(failing).busy(world_.now_ns);
    }
    return engine(failing).busy(world_.now_ns);
  };
  EXPECT_GT(load_after(50, 1), 200);
  EXPECT_EQ(count(failing, Counter::kHandlerFailed), 50u);
  EXPECT_EQ(load_after(800, 50), 0);
}

TEST_F(ServingTest, DroppedMessagesAreCountedAndToldEveryFewSeconds) {
  const Member& full = member(kNever, 1, {.max_waiting = 2});
  for (int i = 0; i < 5; ++i)
    post(full);
  run(10 * kNsPerMs);
  for (int i = 0; i < 40; ++i) {
    post(full);
    run(100 * kNsPerMs);
  }
  EXPECT_THAT(full.warnings, ElementsAre(EndsWith("(max_waiting, max_memory): 3")));
  run(20 * kNsPerSecond);  // the last ones are told without a further drop
  EXPECT_THAT(full.warnings, ElementsAre(testing::_, EndsWith(": 40")));
  EXPECT_EQ(count(full, Counter::kDroppedFull), 43u);
}

TEST_F(ServingTest, ACancelledRequestKeepsItsSlotUntilItsHandlerReturns) {
  Member& slow = member(2 * kNsPerSecond, 1, {.holds_cancelled_slots = true});
  ask(name(slow), SLUICE_ANSWER_WANTED, 1, 100 * kNsPerMs);
  run(500 * kNsPerMs);
  ASSERT_EQ(slow.cancelled_ns.size(), 1U);
  member(kNsPerMs, 1);
  for (int request = 0; request < 8; ++request) {
    ask(capability_);
    run(100 * kNsPerMs);
  }
  EXPECT_EQ(succeeded_, 8U);
  ask(name(slow));
  run(100 * kNsPerMs);
  EXPECT_EQ(slow.begun, 1U);
  run(kNsPerSecond);
  EXPECT_EQ(slow.begun, 2U);
}

TEST_F(ServingTest, TheFailureOfARequestToAllListsEveryFailedReplica) {
  for (int replica = 0; replica < 250; ++replica)
    member(0).fails = replica != 0;
  ask({.id = capability_.id, .capability = true, .all = true}, SLUICE_ANSWER_WANTED, 1,
      50 * kNsPerMs);
  run(60 * kNsPerMs);
  ASSERT_EQ(failures_.size(), 1U);
  ASSERT_TRUE(failures_[0].members);
  ASSERT_EQ(failures_[0].members->size(), 249U);
  EXPECT_EQ(failures_[0].members->back().text, "done");
}

TEST_F(ServingTest, SendsWaitQuietlyWhileTheOnlyConsumerIsAbsent) {
  const Member& gateway = member(kNsPerMs);
  for (const bool is_stalled : {false, true}) {
    SCOPED_TRACE(is_stalled);
    succeeded_ = 0;
    const std::uint64_t refused_before = count(gateway, Counter::kRefusedStalled);
    engine(gateway).set_absent(true);
    engine(gateway).set_stalled(is_stalled);
    for (const std::size_t bytes : {1U, 5000U})
      ask(capability_, 0, bytes);
    run(20 * kNsPerSecond);
    EXPECT_EQ(succeeded_ + failures_.size(), 0U);
    EXPECT_LT(count(gateway, Counter::kRefusedStalled) - refused_before, 200U);
    engine(gateway).set_absent(false);
    engine(gateway).set_stalled(false);
    run(kNsPerSecond);
    EXPECT_EQ(succeeded_, 2U);
  }
  EXPECT_EQ(gateway.begun, 4U);
}

TEST_F(ServingTest, SendsPassAReplicaWhoseConsumerIsAbsent) {
  engine(member(kNsPerMs)).set_absent(true);
  const Member& present = member(kNsPerMs);
  for (int i = 0; i < 20; ++i)
    ask(capability_, 0);
  run(2 * kNsPerSecond);
  EXPECT_EQ(succeeded_, 20U);
  EXPECT_EQ(present.begun, 20U);
}

TEST_F(ServingTest, AReplyToARequesterThatIsGoneIsCounted) {
  const Member& late = member(100 * kNsPerMs);
  ask(capability_);
  run(50 * kNsPerMs);
  world_.stop(asker_);
  run(60 * kNsPerSecond);
  EXPECT_THAT(late.warnings, ElementsAre("replies dropped because their requester is gone: 1"));
  EXPECT_GT(count(late, Counter::kResent), 0u);
}

}  // namespace
}  // namespace sluice::agentlib
