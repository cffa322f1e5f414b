// How often a request runs when its receiver is new, crashes, restarts or leaves.
#include <gtest/gtest.h>

#include "tests/unit/include/sdk/transport_fixture.hpp"

namespace sluice::agentlib {
namespace {

// ---- Handlers that crash before their agent has acknowledged the request.

class Crashes : public Transport {
 protected:
  void add_replicas() {
    for (const std::size_t replica : {b_, c_, world_.add(), world_.add()})
      world_.offer(replica, any_.id);
  }
  // Restarts each agent `after_ns` after it gets the request. Returns how often that happens.
  int count_runs(std::uint64_t after_ns = 0) {
    int runs = 0;
    const std::uint64_t until_ns = world_.now_ns + (60 * kNsPerSecond);
    for (std::size_t at = 0; (at = world_.step(until_ns)) != SIZE_MAX;) {
      if (at == a_ || !world_[at].take_event()) continue;
      ++runs;
      idle(after_ns);
      world_.start(at);
    }
    return runs;
  }
};

TEST_F(Crashes, ARepeatableRequestRunsTwice) {
  add_replicas();
  for (const std::size_t bytes : {10, 5000}) {
    for (const std::uint64_t after_ms : {0, 20}) {
      ask(any_, bytes, {.flags = SLUICE_REPEATABLE});
      EXPECT_EQ(count_runs(after_ms * kNsPerMs), 2) << bytes << " bytes, " << after_ms << " ms";
      const Failure failure = world_[a_].take_event().value_or(Event{}).failure;
      EXPECT_NE(failure.delivered, SLUICE_NOT_DELIVERED);
      EXPECT_TRUE(failure.retryable);
    }
  }
}

TEST_F(Crashes, ALostAcknowledgementCountsAsAnAttempt) {
  add_replicas();
  world_.loses = [this](const std::string& datagram) {
    return load<Envelope>(datagram.data()).source == world_.id(b_);
  };
  ask(any_, 10, {.flags = SLUICE_REPEATABLE});
  EXPECT_EQ(count_runs(20 * kNsPerMs), 2);
}

TEST_F(Crashes, ALateAcknowledgementLeavesTheSecondAttempt) {
  add_replicas();
  world_.weather().delay_ns = 80 * kNsPerMs;
  ask(any_, 10, {.flags = SLUICE_REPEATABLE});
  EXPECT_EQ(count_runs(kNsPerSecond), 2);
}

TEST_F(Crashes, ALateRejectionLeavesBothAttempts) {
  add_replicas();
  world_.start(b_, {.max_waiting = 0});
  world_.weather().delay_ns = 80 * kNsPerMs;
  ask(any_, 10, {.flags = SLUICE_REPEATABLE});
  EXPECT_EQ(count_runs(), 2);
}

TEST_F(Crashes, ALateNoticeLeavesBothAttempts) {
  world_.weather().delay_ns = 80 * kNsPerMs;
  ask(any_, 10, {.flags = SLUICE_REPEATABLE});
  add_replicas();
  EXPECT_EQ(count_runs(), 2);
}

TEST_F(Crashes, TheFirstRequestToAnAgentRunsOnce) {
  ask(to(b_), 10);
  EXPECT_EQ(count_runs(), 1);
  const Failure failure = world_[a_].take_event().value_or(Event{}).failure;
  EXPECT_EQ(failure.reason, SLUICE_RESTARTED);
  EXPECT_EQ(failure.delivered, SLUICE_MAYBE_DELIVERED);
}

// ---- Replicas that die in the middle of a reply.

TEST_F(Transport, ARepeatableStreamIsNotRepeatedAfterItsFirstChunk) {
  world_.offer(b_, any_.id);
  ask(any_, 10, {.flags = SLUICE_REPEATABLE | SLUICE_PART});
  const auto request = world_.next(b_, kNsPerSecond);
  ASSERT_TRUE(request);
  world_.reply(b_, request->id, "first", SLUICE_PART);
  ASSERT_EQ(world_.next(a_, kNsPerSecond).value_or(Event{}).kind, SLUICE_EVENT_PART);
  world_.flush(a_);
  world_.offer(c_, any_.id);
  world_.stop(b_);
  const Outcome outcome = run();
  EXPECT_EQ(handled_[c_], 0U);
  ASSERT_EQ(outcome.failures.size(), 1U);
  EXPECT_EQ(outcome.failures[0].reason, SLUICE_LOST_CONTACT);
  EXPECT_NE(outcome.failures[0].delivered, SLUICE_NOT_DELIVERED);
}

// ---- First contact.

TEST_F(Transport, ARuleRejectsOnlyTheFirstRequestThatItMatches) {
  world_.refuses = [](const std::string& datagram) {
    return datagram.ends_with(std::string(20, 'x'));
  };
  ask(to(b_), 20);
  ask(to(b_), 10);
  const Outcome outcome = run();
  EXPECT_EQ(outcome.replies, 1U);
  ASSERT_EQ(outcome.failures.size(), 1U);
  EXPECT_EQ(outcome.failures[0].reason, SLUICE_DENIED);
}

TEST_F(Transport, FirstRequestsToALeavingAgentWaitForItsNextProcess) {
  world_[b_].drain(world_.now_ns, world_.now_ns);
  ask(to(b_), 10);
  ask(to(b_), 10);
  idle(world_.weather().delay_ns);
  world_.stop(b_);
  idle(kNsPerSecond);
  world_.start(b_);
  EXPECT_EQ(run().replies, 2U);
}

TEST_F(Transport, AMirrorRuleDeliversOneCopyOfAFirstRequest) {
  record();
  ask(to(b_), 0);
  ASSERT_TRUE(world_.next(b_, kNsPerSecond));
  for (auto [envelope, frame] : std::exchange(sent_, {})) {
    envelope.flags = message_flag::kCapability;
    give(c_, envelope, frame);
  }
  EXPECT_EQ(world_[c_].waiting(), 1U);
}

TEST_F(Transport, AProgramWithoutTheLibraryGetsThePayloadInTheFirstDatagram) {
  std::string first;
  world_.watch = [&](const std::string& datagram) { first = datagram; };
  ask(to(b_), 10);
  EXPECT_EQ(first.substr(sizeof(Datagram::Head)), std::string(10, 'x'));
}

// ---- Planned restarts.

TEST_F(Transport, ARequestSurvivesRefusalsThatFollowAnotherFrameOfTheNewProcess) {
  ask(to(b_), 10);
  run();
  idle(kNsPerSecond);
  world_.start(b_);
  std::vector<std::string> delayed;
  world_.loses = [&](const std::string& datagram) {
    delayed.push_back(datagram);
    return true;
  };
  ask(to(b_), 10);
  idle(500 * kNsPerMs);
  ASSERT_GT(delayed.size(), 2U);
  world_.loses = nullptr;
  world_[b_].submit({.to = to(a_)}, world_.now_ns);
  world_.flush(b_);
  idle(world_.weather().delay_ns);
  for (const std::string& datagram : delayed)
    world_[b_].input(std::as_bytes(std::span(datagram)), world_.now_ns);
  world_.flush(b_);
  EXPECT_EQ(run().replies, 1U);
  EXPECT_EQ(handled_[b_], 2U);
}

TEST_F(Transport, AReplyToAnEndedCallerDoesNotDelayAHandover) {
  ask(to(b_), 10);
  const Event request = world_.next(b_, kNsPerSecond).value_or(Event{});
  world_.stop(a_);
  world_.reply(b_, request.id, "reply");
  idle(5 * kNsPerSecond);
  ASSERT_NE(world_[b_].status().memory, 0U);
  world_[b_].hand_over(world_.now_ns);
  world_.flush(b_);
  idle(kNsPerSecond);
  EXPECT_EQ(world_[b_].status().memory, 0U);
}

}  // namespace
}  // namespace sluice::agentlib
