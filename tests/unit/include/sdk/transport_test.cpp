// The engine on paths and among agents that are not as they should be: long, narrow or limited
// paths, owners of keys that pause, two programs with one identity, and agents that were not asked.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/unit/include/sdk/transport_fixture.hpp"

namespace sluice::agentlib {
namespace {

using testing::HasSubstr;

// ---- Long paths.

TEST_F(Transport, TheFirstAcknowledgementCountsHoweverLateItIs) {
  for (const std::uint64_t ms : {100, 520, 2000}) {
    world_.weather().delay_ns = ms * kNsPerMs / 2;
    const std::size_t receiver = world_.add();
    world_.introduce(a_, receiver);
    world_[a_].submit({.to = to(receiver)}, world_.now_ns);
    world_.flush(a_);
    const std::uint64_t start_ns = world_.now_ns;
    const auto event = world_.next(a_, 60 * kNsPerSecond);
    ASSERT_TRUE(event);
    EXPECT_EQ(event->kind, SLUICE_EVENT_DELIVERED);
    EXPECT_EQ(world_.now_ns - start_ns, ms * kNsPerMs);
  }
}

TEST_F(Transport, OnALongPathNothingIsSentTwiceOnceItIsMeasured) {
  world_.weather().delay_ns = 260 * kNsPerMs;
  ask(to(b_), 10);
  ASSERT_EQ(run().replies, 1u);
  idle(5 * kNsPerSecond);
  const std::uint64_t before = world_[a_].status().timeouts + world_[b_].status().timeouts;
  reply_bytes_ = 100'000;
  ask(to(b_), 1'000'000);
  EXPECT_EQ(run().replies, 1u);
  EXPECT_EQ(world_[a_].status().timeouts + world_[b_].status().timeouts, before);
}

TEST_F(Transport, ACapabilityAnswersOverALongPathWithLoss) {
  world_.weather() = {.loss = 0.02, .delay_ns = 260 * kNsPerMs};
  world_.offer(b_, any_.id);
  for (int i = 0; i < 20; ++i)
    ask(any_, 3000);
  EXPECT_EQ(run().replies, 20u);
  EXPECT_EQ(handled_[b_], 20u);
}

TEST_F(Transport, ALossBeforeTheLastPacketNeedsNoTimeout) {
  ask(to(b_), 10);
  run();
  int pieces = 0;
  world_.loses = [&](const std::string& datagram) {
    return datagram.size() > 500 && ++pieces == 1;
  };
  ask(to(b_), 2600);
  EXPECT_EQ(run().replies, 1u);
  EXPECT_EQ(world_[a_].status().timeouts, 0u);
}

// ---- Narrow paths that report nothing.

TEST_F(Transport, AMegabytePassesANarrowPathInBothDirections) {
  world_.weather().delay_ns = 5 * kNsPerMs;
  lose_above(1280 - 48);
  world_.offer(b_, any_.id);
  reply_bytes_ = 1'000'000;
  ask(any_, 1'000'000);
  const Outcome outcome = run();
  EXPECT_EQ(outcome.replies, 1u);
  EXPECT_LT(outcome.took_ns, 2 * kNsPerSecond);
}

TEST_F(Transport, SingleLongDatagramsPassANarrowPath) {
  world_.offer(b_, any_.id);
  for (const std::size_t most : {1300, 600}) {
    lose_above(most);
    ask(to(c_), 1340);
    ask(any_, 1340, {.flags = SLUICE_REPEATABLE});
    EXPECT_EQ(run().replies, 2u) << most;
  }
}

TEST_F(Transport, ShortMessagesDoNotHideThatThePathHasBecomeNarrow) {
  ask(to(b_), 100'000);
  ASSERT_EQ(run().replies, 1u);
  lose_above(1380);
  ask(to(b_), 5000);
  for (int i = 0; i < 100; ++i) {
    ask(to(b_), 1200);
    run(kNsPerMs);
  }
  EXPECT_EQ(open_, 0u);
}

TEST_F(Transport, LongDatagramsAreUsedAgainWhenThePathTakesThem) {
  lose_above(1300);
  ask(to(b_), 10'000);
  ASSERT_EQ(run().replies, 1u);
  world_.loses = nullptr;
  idle(3 * kNsPerSecond);
  std::size_t longest = 0;
  world_.watch = [&](const std::string& datagram) { longest = std::max(longest, datagram.size()); };
  ask(to(b_), 10'000);
  run();
  EXPECT_EQ(longest, 1472u);
}

TEST_F(Transport, AnOutageIsNoNarrowPath) {
  ask(to(b_), 10);
  run();
  world_.cut(kNsPerSecond);
  ask(to(b_), 100'000);
  std::size_t full = 0;
  world_.watch = [&](const std::string& datagram) { full += datagram.size() == 1472 ? 1 : 0; };
  EXPECT_EQ(run().replies, 1u);
  EXPECT_GE(full, 100'000 / 1352u);
}

TEST_F(Transport, TheErrorNamesTheSizeThatDoesNotPass) {
  lose_above(400);
  ask(to(b_), 5000);
  EXPECT_THAT(error(), HasSubstr("datagrams of 1232 bytes do not reach the other agent"));
  world_.loses = nullptr;
  world_.weather().most_bytes = 400;
  ask(to(c_), 5000);
  const std::uint64_t before = world_.datagrams();
  EXPECT_THAT(error(), HasSubstr("datagrams of 548 bytes do not reach the other agent"));
  EXPECT_LT(world_.datagrams() - before, 1000u);
}

// ---- Rates, and other causes that are not the other agent's fault.

TEST_F(Transport, ABurstAboveTheRateIsAnsweredInItsTime) {
  world_.offer(b_, any_.id);
  limit(200);
  for (const Target& target : {any_, to(c_)}) {
    dropped_ = 0;
    for (int i = 0; i < 600; ++i)
      ask(target, 10, {.deadline_ns = world_.now_ns + 30 * kNsPerSecond});
    const Outcome outcome = run();
    EXPECT_EQ(outcome.replies, 600u);
    EXPECT_LT(outcome.took_ns, (target.capability ? 24 : 12) * kNsPerSecond);
    EXPECT_LT(dropped_, 5000);
  }
}

TEST_F(Transport, LongMessagesFollowTheRateBothWays) {
  limit(1000);
  reply_bytes_ = 1'000'000;
  ask(to(b_), 1'000'000);
  const Outcome outcome = run();
  EXPECT_EQ(outcome.replies, 1u);
  EXPECT_LT(outcome.took_ns, 5 * kNsPerSecond);
  EXPECT_LT(dropped_, 1500);
}

TEST_F(Transport, TheErrorNamesTheRateAndCallsAreFastAgainWithoutIt) {
  world_.offer(b_, any_.id);
  limit(0);
  ask(any_, 10, {.deadline_ns = world_.now_ns + 20 * kNsPerSecond});
  const Outcome outcome = run();
  ASSERT_EQ(outcome.failures.size(), 1u);
  EXPECT_EQ(outcome.took_ns, 20 * kNsPerSecond);
  EXPECT_THAT(outcome.failures[0].text, HasSubstr("rate"));
  EXPECT_EQ(outcome.failures[0].delivered, SLUICE_NOT_DELIVERED);
  ask(to(b_), 10);
  EXPECT_THAT(error(), HasSubstr("rate")) << "a call without a time limit ends, too";
  world_.limits = nullptr;
  idle(10 * kNsPerSecond);
  for (int i = 0; i < 100; ++i)
    ask(any_, 10);
  EXPECT_LT(run().took_ns, 10 * kNsPerMs);
}

TEST_F(Transport, AProgramThatStoodStillDoesNotBlameTheOtherAgent) {
  world_.cut(kNsPerMs);
  ask(to(b_), 10);
  ask(to(b_), 10, {.deadline_ns = world_.now_ns + kNsPerSecond});
  world_.stop(a_);
  idle(20 * kNsPerSecond);
  world_.resume(a_);
  const Outcome outcome = run();
  EXPECT_EQ(outcome.replies, 1u);
  ASSERT_EQ(outcome.failures.size(), 1u);
  EXPECT_THAT(outcome.failures[0].text, HasSubstr("this program was stalled for 19"));
}

TEST_F(Transport, TheErrorHasTheLastReportOfARouter) {
  world_.deny(a_);
  ask(to(b_), 10);
  EXPECT_THAT(error(), HasSubstr("source denied"));
}

// ---- A key has one owner.

class Owners : public Transport {
 protected:
  Owners() {
    world_.by_key = true;
    world_.offer(b_, any_.id);
    world_.offer(c_, any_.id);
  }
  void silence_b(bool yes) {
    world_.loses = [this, yes](const std::string& datagram) {
      return yes && load<Envelope>(datagram.data()).source == world_.id(b_);
    };
  }
  static constexpr std::uint64_t kOfB = 2;
};

TEST_F(Owners, AConversationWaitsForItsSilentOwnerWhileOtherCallsGoOn) {
  silence_b(true);
  ask(any_, 10, {.conversation = kOfB});
  ask(any_, 10, {.flags = SLUICE_REPEATABLE, .conversation = kOfB});
  ask(any_, 10);
  EXPECT_EQ(run(3 * kNsPerSecond).replies, 1u);
  silence_b(false);
  EXPECT_EQ(run().replies, 2u);
  EXPECT_EQ(handled_[c_], 1u);
}

TEST_F(Owners, AConversationFailsIfItsOwnerStaysBusy) {
  world_.start(b_, {.max_waiting = 0});
  ask(any_, 10, {.conversation = kOfB});
  const Outcome outcome = run();
  ASSERT_EQ(outcome.failures.size(), 1u);
  EXPECT_EQ(outcome.failures[0].reason, SLUICE_BUSY);
  EXPECT_EQ(handled_[c_], 0u);
}

TEST_F(Owners, AConversationStaysWithAnOwnerThatRestartsInTheMiddle) {
  ask(any_, 1'000'000, {.conversation = kOfB});
  while (world_[b_].status().memory == 0)
    world_.step();
  world_.start(b_);
  EXPECT_EQ(run().replies, 1u);
  EXPECT_EQ(handled_[c_], 0u);
}

// ---- Two programs with one identity.

TEST_F(Transport, TheEarlierProgramAnswersAgainWhenItHasTheRegistrationBack) {
  world_.offer(b_, any_.id);
  for (const Target& target : {any_, to(b_)}) {
    idle(kNsPerSecond);
    double_b();
    ask(target, 10);
    const Outcome outcome = run();
    EXPECT_EQ(outcome.replies, 1u);
    EXPECT_LT(outcome.took_ns, 200 * kNsPerMs);
  }
  EXPECT_EQ(world_[b_].tally()[Counter::kFileShared], 2u);
}

TEST_F(Transport, TheEarlierProgramIsHeardAgainThoughTheOtherOnesClockWasAhead) {
  world_.introduce(a_, b_);
  idle(kNsPerMs);
  double_b(20 * kNsPerSecond);
  world_[b_].submit({.to = to(a_)}, world_.now_ns);
  world_.flush(b_);
  const auto first = world_.next(b_, kNsPerSecond);
  ASSERT_TRUE(first);
  EXPECT_THAT(first->failure.text, HasSubstr("another program has used this agent's file"));
  ask(to(b_), 10);
  EXPECT_EQ(run().replies, 1u);
}

TEST_F(Transport, TheEarlierProgramIsHeardAgainByAgentsThatDoNotTellIt) {
  world_.start(a_, {.features = agent_feature::kCompression | agent_feature::kParts});
  world_.offer(b_, any_.id);
  ask(to(b_), 10);
  run();
  idle(kNsPerSecond);
  double_b();
  world_.loses = [](const std::string& datagram) {
    const auto frame = load<Datagram::Head>(datagram.data()).frame;
    return frame.kind() == FrameKind::kRefuse &&
           frame.extra.get() == std::to_underlying(RefuseReason::kSuperseded);
  };
  ask(to(b_), 10);
  EXPECT_EQ(run().replies, 1u);
  idle(kNsPerSecond);
  double_b();
  ask(any_, 10);
  EXPECT_EQ(run().replies, 1u);
}

TEST_F(Transport, WhatTheEarlierProgramGotAfterARefusalDoesNotGoToTheLaterOne) {
  ask(to(b_), 10);
  run();
  idle(kNsPerSecond);
  handled_[b_] = 0;
  auto other = world_.replace(b_, nullptr);
  world_.start(b_);
  ask(to(b_), 10);
  ask(to(b_), 20);
  while (world_[b_].tally()[Counter::kRefusedOther] == 0)
    world_.step();
  other = world_.replace(b_, std::move(other));
  const auto second = world_.next(b_, kNsPerMs);
  ASSERT_TRUE(second);
  ASSERT_EQ(second->message->size, 20u);
  other = world_.replace(b_, std::move(other));
  const Outcome outcome = run();
  EXPECT_EQ(handled_[b_], 1u);
  EXPECT_EQ(outcome.replies, 1u);
  ASSERT_EQ(outcome.failures.size(), 1u);
  EXPECT_EQ(outcome.failures[0].reason, SLUICE_RESTARTED);
  EXPECT_EQ(outcome.failures[0].delivered, SLUICE_MAYBE_DELIVERED);
  EXPECT_LT(outcome.took_ns, 2 * kNsPerSecond);
}

TEST_F(Transport, AllThatTheLaterProgramHasRefusedGoesToItAtOnce) {
  ask(to(b_), 1'000'000);  // opens the window
  run();
  idle(kNsPerSecond);
  world_.start(b_);
  for (const std::size_t bytes : {10, 30'000, 0, 3000, 1'000'000})
    ask(to(b_), bytes);
  const Outcome outcome = run();
  EXPECT_EQ(outcome.replies, 5u);
  EXPECT_LT(outcome.took_ns, 200 * kNsPerMs);
}

TEST_F(Transport, ARefusalOfACopyDoesNotSayThatTheMessageNeverArrived) {
  world_.introduce(a_, b_);
  world_.loses = [this](const std::string& datagram) {
    return load<Envelope>(datagram.data()).source == world_.id(b_);
  };
  ask(to(b_), 10);
  ASSERT_TRUE(world_.next(b_, kNsPerMs));
  world_.loses = nullptr;
  const std::uint64_t incarnation = world_[b_].options().incarnation;
  world_.start(b_);
  world_[b_].options().incarnation = incarnation;  // It has only forgotten the sender.
  world_[b_].options().epoch_ns += 3600 * kNsPerSecond;
  const Outcome outcome = run();
  ASSERT_EQ(outcome.failures.size(), 1u);
  EXPECT_THAT(outcome.failures[0].text, HasSubstr("clocks"));
  EXPECT_EQ(outcome.failures[0].delivered, SLUICE_MAYBE_DELIVERED);
}

TEST_F(Transport, ARequestEndsThoughItsCancellationWasLostInAnOutage) {
  ask(to(b_), 10, {.deadline_ns = world_.now_ns + kNsPerSecond});
  ASSERT_TRUE(world_.next(b_, kNsPerMs));
  idle(500 * kNsPerMs);
  world_.cut(30 * kNsPerSecond);
  const auto event = world_.next(b_, 40 * kNsPerSecond);
  ASSERT_TRUE(event);
  EXPECT_EQ(event->kind, SLUICE_EVENT_CANCELLED);
}

// ---- Only the right agent answers and receives.

TEST_F(Transport, AnAgentThatHasSeenAnOfferCannotAcceptTheNextOne) {
  world_.offer(b_, any_.id);
  record();
  ask(any_, 10);
  ASSERT_EQ(run().replies, 1u);
  auto [envelope, frame] = sent_[1];
  ASSERT_EQ(frame.kind(), FrameKind::kAccept);
  world_.stop(b_);
  ask(any_, 10);
  ask(any_, 10, {.flags = SLUICE_REPEATABLE});
  envelope.source = world_.id(c_);
  const std::uint64_t seen = frame.transfer.get();
  for (std::uint64_t i = 0; i < 100; ++i) {
    for (const std::uint64_t guess : {seen + i, kCallTransfer + i}) {
      frame.transfer.set(guess);
      give(a_, envelope, frame);
    }
  }
  world_.resume(b_);
  EXPECT_EQ(run().replies, 2u);
  EXPECT_EQ(handled_[c_], 0u);
}

TEST_F(Transport, OnlyTheAgentThatWasAskedCanRefuseAnOffer) {
  record();
  world_.cut(kNsPerMs);
  ask(to(b_), 10, {.flags = SLUICE_MORE});
  auto [envelope, frame] = sent_[0];
  envelope.source = world_.id(c_);
  envelope.destination = world_.id(a_);
  envelope.payload_length.set(sizeof frame);
  frame.version_and_kind = agent_frame::kVersion << 4 | std::to_underlying(FrameKind::kRefuse);
  frame.extra.set(std::to_underlying(RefuseReason::kTooLarge));
  give(a_, envelope, frame);
  EXPECT_TRUE(run(kNsPerSecond).failures.empty());
}

TEST_F(Transport, WhatIsAddressedToAnotherAgentIsDropped) {
  record();
  ask(to(b_), 0);
  auto [envelope, frame] = sent_[0];
  give(c_, envelope, frame);
  envelope.message_type.set(7);  // a single datagram
  give(c_, envelope, frame);
  envelope.type = std::to_underlying(MessageType::kEcho);
  give(c_, envelope, frame);
  EXPECT_FALSE(world_[c_].take_event());
  EXPECT_EQ(sent_.size(), 1u);
  EXPECT_EQ(world_[c_].status().misaddressed, 3u);
}

// ---- What the other agent supports.

TEST_F(Transport, AgentsLearnWhoCanExpandThoughRepliesReplaceAcknowledgements) {
  world_.start(a_, {.compresses = true});
  for (int start = 0; start < 2; ++start) {
    idle(kNsPerSecond);
    world_.start(b_, {.compresses = true});
    ask(to(b_), 10);
    ASSERT_EQ(run().replies, 1u);
    idle(kNsPerMs / 2);
    EXPECT_TRUE(world_[a_].may_compress_for(world_.id(b_))) << start;
    EXPECT_TRUE(world_[b_].may_compress_for(world_.id(a_))) << start;
  }
}

TEST_F(Transport, ARepeatableRequestRunsOnceOnASlowPath) {
  world_.offer(b_, any_.id);
  world_.offer(c_, any_.id);
  world_.weather().delay_ns = 80 * kNsPerMs;
  ask(any_, 10, {.flags = SLUICE_REPEATABLE});
  EXPECT_EQ(run().replies, 1U);
  EXPECT_EQ(handled_[b_] + handled_[c_], 1U);
}

TEST_F(Transport, AnOfferWaitsForTheFarthestRouter) {
  world_.offer(b_, any_.id);
  world_.weather().delay_ns = 80 * kNsPerMs;
  world_[a_].router().cluster_round_trip_ns = 160 * kNsPerMs;
  int offers = 0;
  world_.watch = [&](const std::string& datagram) {
    offers += load<Frame>(datagram.data() + kEnvelopeBytes).kind() == FrameKind::kOffer ? 1 : 0;
  };
  ask(any_, 10);
  EXPECT_EQ(run().replies, 1U);
  EXPECT_EQ(offers, 1);
}

// ---- Messages that are released in order.

TEST_F(Transport, TheFirstRecordDoesNotWaitForLaterOnes) {
  const std::string text(250'000, 'x');
  for (int i = 0; i < 8; ++i) {
    world_[a_].submit({.to = to(b_),
                       .payload = Payload::copy(std::as_bytes(std::span(text))),
                       .is_ordered = true},
                      world_.now_ns);
  }
  world_.flush(a_);
  ASSERT_TRUE(world_.next(b_, kNsPerSecond));
  EXPECT_LE(world_[b_].status().memory, text.size());
}

TEST_F(Transport, TheFirstChunkDoesNotWaitForLaterOnes) {
  const std::string text(250'000, 'x');
  ask(to(b_), 10, {.flags = SLUICE_PART});
  const std::uint64_t request = world_.next(b_, kNsPerSecond).value_or(Event{}).id;
  for (int i = 0; i < 8; ++i)
    ASSERT_EQ(world_.reply(b_, request, text, SLUICE_PART), ReplyOutcome::kTaken);
  ASSERT_TRUE(world_.next(a_, kNsPerSecond));
  EXPECT_LE(world_[a_].status().memory, text.size());
}

}  // namespace
}  // namespace sluice::agentlib
