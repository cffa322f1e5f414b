// What a caller learns of a failure: its place behind the parts, the handler's code and text, and
// whether a retry is safe.
#include <gmock/gmock.h>

#include <array>
#include <string>
#include <string_view>
#include <utility>

#include "tests/unit/include/sdk/world.hpp"

namespace sluice::agentlib {
namespace {

class ErrorsTest : public testing::Test {
 protected:
  ErrorsTest() { world_.offer(b_, any_.id); }

  // Returns the id of the request at the member.
  std::uint64_t ask(std::uint32_t flags = 0) {
    world_[a_].submit({.to = any_, .flags = SLUICE_ANSWER_WANTED | flags}, world_.now_ns);
    world_.flush(a_);
    return next(b_).id;
  }
  Event next(std::size_t agent) { return world_.next(agent, 20 * kNsPerSecond).value_or(Event{}); }

  World world_{1};
  std::size_t a_ = world_.add();
  std::size_t b_ = world_.add();
  Target any_{.id = {{9, 9}}, .capability = true};
};

TEST_F(ErrorsTest, AnErrorComesBehindThePartsBeforeIt) {
  world_.weather() = {.loss = 0.1, .late = 0.3};
  for (int round = 0; round < 20; ++round) {
    const std::uint64_t request = ask(SLUICE_PART);
    for (int part = 0; part < 20; ++part)
      world_.reply(b_, request, "word", SLUICE_PART);
    world_.reply(b_, request, "limit reached", SLUICE_REFUSE);
    for (int part = 0; part < 20; ++part)
      ASSERT_EQ(next(a_).kind, SLUICE_EVENT_PART);
    EXPECT_EQ(next(a_).failure.text, "limit reached");
  }
  EXPECT_EQ(world_[a_].status().memory, 0u);
}

TEST_F(ErrorsTest, TheCodeArrivesAndALongTextIsCutBetweenCharacters) {
  std::string text;
  while (text.size() < 20'000)
    text += "größe";
  for (const std::uint16_t code : std::to_array<std::uint16_t>({1, 404, SLUICE_MAX_CODE})) {
    Payload payload = Payload::copy(std::as_bytes(std::span(text)));
    ASSERT_EQ(world_[b_].reply(ask(), payload, SLUICE_REFUSE, code), ReplyOutcome::kTaken);
    world_.flush(b_);
    const Failure failure = next(a_).failure;
    EXPECT_EQ(failure.reason, SLUICE_REFUSED);
    EXPECT_EQ(failure.code, code);
    EXPECT_THAT(failure.text, testing::EndsWith("größ..."));
    EXPECT_EQ(failure.text.size(), SLUICE_MAX_ERROR_BYTES);
  }
  EXPECT_EQ(shortened("größe", 6), "gr...");
}

TEST_F(ErrorsTest, WhatMayHaveRunIsRetryableOnlyIfItIsRepeatable) {
  for (const bool is_repeatable : {false, true}) {
    const std::uint32_t repeatable = is_repeatable ? std::uint32_t{SLUICE_REPEATABLE} : 0;
    world_.start(b_);
    world_[a_].submit({.to = {.id = world_.id(b_)},
                       .flags = SLUICE_ANSWER_WANTED | repeatable,
                       .deadline_ns = world_.now_ns + kNsPerSecond},
                      world_.now_ns);
    world_.flush(a_);
    const Failure failure = next(a_).failure;
    EXPECT_EQ(failure.delivered, SLUICE_DELIVERED);
    EXPECT_EQ(failure.retryable, is_repeatable);
  }
}

TEST_F(ErrorsTest, AHandlerThatHasVanishedIsLostContactOrAnotherTry) {
  world_[b_].give_up(ask(), "it has gone");
  world_.flush(b_);
  const Failure failure = next(a_).failure;
  EXPECT_EQ(failure.reason, SLUICE_LOST_CONTACT);
  EXPECT_FALSE(failure.retryable);
  world_[b_].give_up(ask(SLUICE_REPEATABLE), "it has gone");
  world_.flush(b_);
  world_.reply(b_, next(b_).id, "again");
  EXPECT_EQ(next(a_).kind, SLUICE_EVENT_REPLY);
}

TEST_F(ErrorsTest, ARequestThatKillsItsMembersEndsWithTheSecond) {
  world_[b_].give_up(ask(SLUICE_REPEATABLE), "it has gone");
  world_.flush(b_);
  world_[b_].give_up(next(b_).id, std::string_view("it\0too", 6));
  world_.flush(b_);
  EXPECT_EQ(next(a_).failure.text, "it?too");
}

TEST_F(ErrorsTest, ACallerOfAllMembersLearnsOfOneThatIsStillAtWork) {
  any_.all = true;
  world_[a_].submit(
      {.to = any_, .flags = SLUICE_ANSWER_WANTED, .deadline_ns = world_.now_ns + 300 * kNsPerMs},
      world_.now_ns);
  world_.flush(a_);
  EXPECT_THAT(next(a_).failure.text, testing::HasSubstr(to_string(world_.id(b_))));
}

TEST_F(ErrorsTest, ACallerOfAllMembersLearnsWhoseReplyIsMissingOrCut) {
  const std::size_t full = world_.add({.max_waiting = 0});
  const std::size_t leaving = world_.add();
  world_[leaving].drain(0, world_.now_ns);
  world_.offer(full, any_.id);
  world_.offer(leaving, any_.id);
  any_.all = true;
  world_.reply(b_, ask(SLUICE_PART), "first", SLUICE_PART);
  EXPECT_EQ(next(a_).kind, SLUICE_EVENT_PART);
  EXPECT_THAT(
      next(a_).failure.text,
      testing::AllOf(testing::StartsWith("2 of 2 replicas"),
                     testing::HasSubstr(to_string(world_.id(b_)) + ": its reply was not"),
                     testing::HasSubstr(to_string(world_.id(full)) + ": the other agent is busy")));
}

TEST_F(ErrorsTest, AgentsIgnoreBroadcastsFromOutsideTheirPeriod) {
  const std::size_t later = world_.add({.broadcasts_from_ns = world_.now_ns + kNsPerSecond});
  const std::size_t earlier = world_.add({.broadcasts_until_ns = 1});
  world_.offer(later, any_.id);
  world_.offer(earlier, any_.id);
  any_.all = true;
  ask();
  EXPECT_THAT(next(a_).failure.text, testing::StartsWith("1 of 1 replica"));
  EXPECT_FALSE(world_[later].take_event());
  EXPECT_FALSE(world_[earlier].take_event());
}

TEST_F(ErrorsTest, ADenialEndsOpenAndNewCallsUntilItIsLifted) {
  ask();
  world_[a_].set_denial(Failure{.reason = SLUICE_DENIED, .text = "revoked"}, world_.now_ns);
  world_[a_].submit({.to = any_}, world_.now_ns);
  for (const auto delivered :
       {testing::Not(SLUICE_NOT_DELIVERED), testing::Not(SLUICE_DELIVERED)}) {
    const Failure failure = world_[a_].take_event().value_or(Event{}).failure;
    EXPECT_EQ(failure.text, "revoked");
    EXPECT_THAT(failure.delivered, delivered);
  }
  world_[a_].set_denial(std::nullopt, world_.now_ns);
  world_[a_].submit({.to = any_}, world_.now_ns);
  world_.flush(a_);
  EXPECT_EQ(next(a_).kind, SLUICE_EVENT_DELIVERED);
}

}  // namespace
}  // namespace sluice::agentlib
