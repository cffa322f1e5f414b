// The engine's promises, one by one, over a simulated network. simulation_test.cpp checks them all
// at once, in bad weather.
#include "sdk/core/engine/engine.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <malloc.h>

#include "tests/unit/include/sdk/world.hpp"

namespace sluice::agentlib::engine_test {
namespace {

std::string text_of(const MessagePtr& message) {
  return {reinterpret_cast<const char*>(message->data), message->size};
}
Payload copy(std::string_view text) {
  return Payload::copy(std::as_bytes(std::span(text)));
}

class EngineTest : public ::testing::Test {
 protected:
  // Sends a call and returns its id.
  std::uint64_t call(std::size_t from, const Target& to, std::string_view text,
                     std::uint32_t flags = SLUICE_ANSWER_WANTED, std::uint64_t timeout_ns = 0) {
    const std::uint64_t id =
        world_[from].submit({.to = to,
                             .payload = copy(text),
                             .flags = flags,
                             .deadline_ns = timeout_ns == 0 ? kNever : world_.now_ns + timeout_ns},
                            world_.now_ns);
    world_.flush(from);
    return id;
  }
  std::optional<Event> next(std::size_t agent, std::uint64_t within_ns = 60 * kNsPerSecond) {
    return world_.next(agent, within_ns);
  }
  void reply(std::size_t agent, std::uint64_t request, std::string_view text,
             std::uint32_t flags = 0) {
    EXPECT_EQ(world_.reply(agent, request, text, flags), ReplyOutcome::kTaken);
  }
  Target to(std::size_t agent) const { return {.id = world_.id(agent)}; }
  Target capability() const { return {.id = capability_, .capability = true}; }

  World world_{1};
  std::size_t a_ = world_.add();
  std::size_t b_ = world_.add();
  Id capability_{{9, 9, 9}};
};

TEST_F(EngineTest, ARequestAndItsReplyAreTwoDatagrams) {
  world_.introduce(a_, b_);
  const auto id = call(a_, to(b_), "question");
  const auto request = next(b_);
  ASSERT_TRUE(request);
  EXPECT_EQ(text_of(request->message), "question");
  EXPECT_EQ(request->message->flags, SLUICE_ANSWER_WANTED);
  EXPECT_EQ(request->message->sender(), world_.id(a_));
  reply(b_, request->id, "answer");
  const auto answer = next(a_);
  ASSERT_TRUE(answer);
  EXPECT_EQ(answer->kind, SLUICE_EVENT_REPLY);
  EXPECT_EQ(answer->id, id);
  EXPECT_EQ(text_of(answer->message), "answer");
  EXPECT_EQ(world_.datagrams(), 2u);
  next(a_, kNsPerSecond);  // the reply is acknowledged
  EXPECT_EQ(world_[a_].status().memory + world_[b_].status().memory, 0u);
}

TEST_F(EngineTest, AMessageIsDeliveredWhenTheOtherHasIt) {
  call(a_, to(b_), "event", 0);
  const auto delivered = next(a_);
  ASSERT_TRUE(delivered);
  EXPECT_EQ(delivered->kind, SLUICE_EVENT_DELIVERED);
  EXPECT_EQ(text_of(next(b_)->message), "event");
}

TEST_F(EngineTest, LongMessagesArriveWholeBothWays) {
  std::string large(5'000'000, ' ');
  for (std::size_t i = 0; i < large.size(); ++i)
    large[i] = static_cast<char>(i * 31 >> 7);
  world_.weather().loss = 0.02;
  call(a_, to(b_), large);
  const auto request = next(b_);
  ASSERT_TRUE(request);
  EXPECT_TRUE(text_of(request->message) == large);
  reply(b_, request->id, large);
  const auto answer = next(a_);
  ASSERT_TRUE(answer);
  ASSERT_TRUE(answer->message) << answer->failure.text;
  EXPECT_TRUE(text_of(answer->message) == large);
}

TEST_F(EngineTest, ASmallMessageDoesNotWaitForALargeOne) {
  call(a_, to(b_), std::string(10'000'000, 'x'));
  call(a_, to(b_), "small");
  EXPECT_EQ(text_of(next(b_)->message), "small");
}

TEST_F(EngineTest, OneMemberOfACapabilityAnswers) {
  const std::size_t c = world_.add();
  world_.offer(b_, capability_);
  world_.offer(c, capability_);
  call(a_, capability(), "question");
  const auto at_b = next(b_, kNsPerSecond);
  const auto at_c = next(c, kNsPerSecond);
  ASSERT_NE(at_b.has_value(), at_c.has_value());
  const std::size_t member = at_b ? b_ : c;
  const Event& request = at_b ? *at_b : *at_c;
  EXPECT_EQ(request.message->sent_to >> 8, load<Big64>(capability_.bytes.data()).get() >> 8);
  reply(member, request.id, "answer");
  EXPECT_EQ(text_of(next(a_)->message), "answer");
}

TEST_F(EngineTest, AnAuditorDoesNotAnswerTheCopyThatItGets) {
  world_.offer(b_, capability_);
  std::string copy;
  world_.watch = [&](const std::string& datagram) {
    if (copy.empty()) copy = datagram;
  };
  call(a_, capability(), "order 7");
  // As a router's rule with the action `mirror` changes it.
  auto envelope = load<Envelope>(copy.data());
  envelope.flags = message_flag::kCapability;
  envelope.destination = Id{{8}};
  store(copy.data(), envelope);
  const std::size_t auditor = world_.add();
  world_[auditor].input(std::as_bytes(std::span(copy)), world_.now_ns);
  Datagram out;
  EXPECT_FALSE(world_[auditor].output(out, world_.now_ns));
  const auto seen = world_[auditor].take_event();
  ASSERT_TRUE(seen);
  EXPECT_EQ(text_of(seen->message), "order 7");
  EXPECT_EQ(seen->message->flags, SLUICE_UNCONFIRMED);
}

TEST_F(EngineTest, TheNextMemberIsAskedWhenOneDiesInTheMiddle) {
  const std::size_t c = world_.add();
  world_.offer(b_, capability_);
  world_.offer(c, capability_);
  const std::string large(3'000'000, 'x');
  call(a_, capability(), large);
  while (world_[b_].status().memory == 0 && world_[c].status().memory == 0)
    ASSERT_NE(world_.step(), SIZE_MAX);
  const std::size_t first = world_[b_].status().memory != 0 ? b_ : c;
  world_.stop(first);
  const auto request = next(first == b_ ? c : b_);
  ASSERT_TRUE(request);
  EXPECT_EQ(request->message->size, large.size());
}

TEST_F(EngineTest, ARepeatableCallMayComeLongAfterLaterOnes) {
  constexpr int kOthers = 300;
  world_.offer(b_, capability_);
  world_.weather().loss = 1;
  call(a_, capability(), "first", SLUICE_ANSWER_WANTED | SLUICE_REPEATABLE);
  world_.weather().loss = 0;
  for (int i = 0; i < kOthers; ++i)
    call(a_, capability(), "later", SLUICE_ANSWER_WANTED | SLUICE_REPEATABLE);
  for (int i = 0; i < kOthers; ++i)
    reply(b_, next(b_)->id, "");
  const auto first = next(b_);
  ASSERT_TRUE(first);
  EXPECT_EQ(text_of(first->message), "first");
}

TEST_F(EngineTest, TheNextMemberIsAskedWhenOneDiesBeforeItHasAnything) {
  const std::size_t c = world_.add();
  world_.offer(b_, capability_);
  world_.offer(c, capability_);
  std::size_t first = SIZE_MAX;
  world_.watch = [&](const std::string& datagram) {
    const auto frame = load<Frame>(datagram.data() + kEnvelopeBytes);
    if (first != SIZE_MAX || frame.kind() != FrameKind::kAccept) return;
    first = load<Envelope>(datagram.data()).source == world_.id(b_) ? b_ : c;
  };
  call(a_, capability(), std::string(100'000, 'x'));
  while (first == SIZE_MAX)
    ASSERT_NE(world_.step(), SIZE_MAX);
  world_.stop(first);
  const auto request = next(first == b_ ? c : b_);
  ASSERT_TRUE(request);
  EXPECT_EQ(request->message->size, 100'000u);
}

// A fast answer is the first word of the member that has the request.
TEST_F(EngineTest, ARepeatableCallStaysWithTheMemberThatBeginsItsReply) {
  const std::size_t c = world_.add();
  world_.offer(b_, capability_);
  world_.offer(c, capability_);
  call(a_, capability(), "tell me", SLUICE_ANSWER_WANTED | SLUICE_REPEATABLE);
  std::size_t member = SIZE_MAX;
  std::optional<Event> request;
  while (!request) {
    member = world_.step();
    request = world_[member].take_event();
  }
  reply(member, request->id, "one ", SLUICE_PART);
  EXPECT_FALSE(next(member == b_ ? c : b_, 20 * kNsPerSecond));
  reply(member, request->id, "two", SLUICE_LAST);
  EXPECT_EQ(text_of(next(a_)->message), "one two");
}

TEST_F(EngineTest, AllMembersAnswerOnce) {
  const std::size_t c = world_.add();
  world_.offer(b_, capability_);
  world_.offer(c, capability_);
  world_.weather().twice = 1;
  call(a_, {.id = capability_, .capability = true, .all = true}, "who?", SLUICE_ANSWER_WANTED,
       kNsPerSecond);
  for (const std::size_t member : {b_, c})
    reply(member, next(member)->id, "me");
  EXPECT_EQ(next(a_)->kind, SLUICE_EVENT_PART);
  EXPECT_EQ(next(a_)->kind, SLUICE_EVENT_PART);
  const auto end = next(a_);
  EXPECT_EQ(end->kind, SLUICE_EVENT_REPLY);
  EXPECT_EQ(end->message, nullptr);
  EXPECT_FALSE(next(b_, kNsPerSecond));
}

TEST_F(EngineTest, AMemberThatFailsDoesNotSilenceTheOthers) {
  const std::size_t c = world_.add();
  const Target all{.id = capability_, .capability = true, .all = true};
  world_.offer(b_, capability_);
  world_.offer(c, capability_);
  call(a_, all, "who?");
  reply(b_, next(b_)->id, "no dictionary", SLUICE_REFUSE);
  const auto request = next(c);
  reply(c, request->id, "it ", SLUICE_PART);
  reply(c, request->id, "is me", SLUICE_LAST);
  const auto answer = next(a_);
  EXPECT_EQ(answer->kind, SLUICE_EVENT_PART);
  EXPECT_EQ(text_of(answer->message), "it is me");
  const auto failed = next(a_);
  EXPECT_EQ(failed->failure.reason, SLUICE_REFUSED);
  EXPECT_EQ(failed->failure.text, "1 of 2 replicas sent no complete reply:\n" +
                                      to_string(world_.id(b_)) + ": no dictionary");
}

TEST_F(EngineTest, PartsArriveInOrderAndJoinForWhoDidNotAskForThem) {
  world_.weather().late = 0.5;
  for (const std::uint32_t flags :
       {std::uint32_t{SLUICE_ANSWER_WANTED}, std::uint32_t{SLUICE_ANSWER_WANTED | SLUICE_PART}}) {
    call(a_, to(b_), "tell me", flags);
    const auto request = next(b_);
    for (const char* word : {"one ", "two ", "three "})
      reply(b_, request->id, word, SLUICE_PART);
    reply(b_, request->id, "four", SLUICE_LAST);
    std::string all;
    std::vector<sluice_event_kind> kinds;
    do {
      const auto event = next(a_);
      ASSERT_TRUE(event && event->message);
      all += text_of(event->message);
      kinds.push_back(event->kind);
    } while (kinds.back() != SLUICE_EVENT_REPLY);
    EXPECT_EQ(all, "one two three four");
    EXPECT_EQ(kinds.size(), (flags & SLUICE_PART) != 0 ? 4u : 1u);
  }
}

TEST_F(EngineTest, ASlowReaderSlowsTheWriter) {
  call(a_, to(b_), "all of it", SLUICE_ANSWER_WANTED | SLUICE_PART);
  const auto request = next(b_);
  int written = 0;
  while (written < 10'000) {
    if (world_.reply(b_, request->id, "part", SLUICE_PART | SLUICE_DONT_WAIT) ==
        ReplyOutcome::kFull) {
      const std::uint64_t until = world_.now_ns + 10 * kNsPerSecond;
      while (world_.step(until) != SIZE_MAX) {
      }
      if (!world_[b_].take_event()) break;  // no room
      continue;
    }
    ++written;
  }
  EXPECT_LT(written, 200);
  int read = 0;
  while (read < written) {
    const auto event = next(a_);
    ASSERT_TRUE(event);
    ASSERT_EQ(event->kind, SLUICE_EVENT_PART) << event->failure.text;
    ++read;
  }
  EXPECT_EQ(next(b_)->kind, SLUICE_EVENT_ROOM);
}

TEST_F(EngineTest, AnEndlessReplyFailsForWhoWantsItWhole) {
  world_.start(a_, {.max_memory = 100'000});
  call(a_, to(b_), "all of it");
  const auto request = next(b_);
  const std::string part(1000, 'x');
  for (int i = 0; i < 1000; ++i) {
    if (world_.reply(b_, request->id, part, SLUICE_PART) == ReplyOutcome::kNobodyWaits) break;
    world_.step();
  }
  const auto failed = next(a_);
  ASSERT_TRUE(failed);
  EXPECT_EQ(failed->failure.reason, SLUICE_TOO_LARGE);
  EXPECT_EQ(failed->failure.text,
            "the reply is too large to be received as a whole; request it as a stream");
  EXPECT_EQ(world_[a_].status().memory, 0u);
  EXPECT_EQ(next(b_)->kind, SLUICE_EVENT_CANCELLED);
}

TEST_F(EngineTest, AnOutageLosesNoReply) {
  constexpr int kCalls = 100;
  for (int i = 0; i < kCalls; ++i)
    call(a_, to(b_), "work");
  std::vector<std::uint64_t> requests;
  for (int i = 0; i < kCalls; ++i)
    requests.push_back(next(b_)->id);
  world_.cut(3 * kNsPerSecond);
  for (const std::uint64_t request : requests)
    reply(b_, request, "done");
  for (int i = 0; i < kCalls; ++i) {
    const auto answer = next(a_);
    ASSERT_TRUE(answer);
    ASSERT_EQ(answer->kind, SLUICE_EVENT_REPLY) << answer->failure.text;
  }
}

TEST_F(EngineTest, WritingToADeadAskerEnds) {
  call(a_, to(b_), "all of it", SLUICE_ANSWER_WANTED | SLUICE_PART);
  const auto request = next(b_);
  world_.stop(a_);
  while (world_.reply(b_, request->id, "part", SLUICE_PART) == ReplyOutcome::kTaken) {
  }
  const auto end = next(b_);
  ASSERT_TRUE(end);
  EXPECT_EQ(end->kind, SLUICE_EVENT_CANCELLED);
  EXPECT_EQ(end->id, request->id);
  EXPECT_EQ(world_.reply(b_, request->id, "part", SLUICE_PART), ReplyOutcome::kNobodyWaits);
}

TEST_F(EngineTest, WritingToWhoTakesNoSuchPartEnds) {
  world_.start(a_, {.max_memory = 1000});
  call(a_, to(b_), "all of it", SLUICE_ANSWER_WANTED | SLUICE_PART);
  const auto request = next(b_);
  reply(b_, request->id, std::string(2000, 'x'), SLUICE_PART);
  const auto end = next(b_);
  ASSERT_TRUE(end);
  EXPECT_EQ(end->kind, SLUICE_EVENT_CANCELLED);
}

TEST_F(EngineTest, LongWorkIsNoTimeout) {
  call(a_, to(b_), "think");
  const auto request = next(b_);
  EXPECT_FALSE(next(a_, 600 * kNsPerSecond));
  reply(b_, request->id, "42");
  EXPECT_EQ(text_of(next(a_)->message), "42");
}

TEST_F(EngineTest, LongWorkOnManyRequestsIsNoTimeout) {
  constexpr int kRequests = 400;
  for (int i = 0; i < kRequests; ++i)
    call(a_, to(b_), "think");
  for (int i = 0; i < kRequests; ++i)
    ASSERT_TRUE(next(b_));
  EXPECT_FALSE(next(a_, 60 * kNsPerSecond));
}

TEST_F(EngineTest, SilenceOfWhoHadTheMessageIsLostContact) {
  call(a_, to(b_), "think");
  ASSERT_TRUE(next(b_));
  next(a_, kNsPerSecond);
  world_.stop(b_);
  const auto failed = next(a_);
  ASSERT_TRUE(failed);
  EXPECT_EQ(failed->failure.reason, SLUICE_LOST_CONTACT);
  EXPECT_EQ(failed->failure.delivered, SLUICE_DELIVERED);
}

TEST_F(EngineTest, AnUnknownAgentIsUnreachableAfterTwoSeconds) {
  const std::uint64_t start = world_.now_ns;
  call(a_, {.id = Id{{7}}}, "hello");
  const auto failed = next(a_);
  ASSERT_TRUE(failed);
  EXPECT_EQ(failed->failure.reason, SLUICE_UNREACHABLE);
  EXPECT_EQ(failed->failure.delivered, SLUICE_NOT_DELIVERED);
  EXPECT_NEAR(static_cast<double>(world_.now_ns - start), 2.1e9, 0.2e9);
}

TEST_F(EngineTest, ADeadlineEndsTheWorkOfTheOther) {
  call(a_, to(b_), "think", SLUICE_ANSWER_WANTED, 3 * kNsPerSecond);
  const auto request = next(b_);
  EXPECT_NEAR(static_cast<double>(request->message->deadline_ns - world_.now_ns), 3e9, 1e7);
  EXPECT_EQ(next(a_)->failure.reason, SLUICE_TIMEOUT);
  const auto cancelled = next(b_);
  ASSERT_TRUE(cancelled);
  EXPECT_EQ(cancelled->kind, SLUICE_EVENT_CANCELLED);
  EXPECT_EQ(cancelled->id, request->id);
  EXPECT_EQ(world_.reply(b_, request->id, "late"), ReplyOutcome::kNobodyWaits);
}

TEST_F(EngineTest, ARefusalHasTheWordsOfTheHandler) {
  call(a_, to(b_), "divide by 0");
  reply(b_, next(b_)->id, "no such number", SLUICE_REFUSE);
  const auto failed = next(a_);
  EXPECT_EQ(failed->failure.reason, SLUICE_REFUSED);
  EXPECT_EQ(failed->failure.text, "no such number");
}

TEST_F(EngineTest, AFullAgentMakesOthersWaitAndLosesNothing) {
  world_.start(b_, {.max_waiting = 2});
  for (int i = 0; i < 5; ++i)
    call(a_, to(b_), "work");
  std::vector<std::uint64_t> first{next(b_)->id, next(b_)->id};
  EXPECT_FALSE(next(b_, kNsPerSecond));
  for (const auto id : first)
    reply(b_, id, "done");
  for (int i = 0; i < 3; ++i)
    reply(b_, next(b_)->id, "done");
  for (int i = 0; i < 5; ++i)
    EXPECT_EQ(next(a_)->kind, SLUICE_EVENT_REPLY);
}

TEST_F(EngineTest, ARestartedAgentIsAskedOnceMoreOnlyIfItsFormerSelfGotNothing) {
  call(a_, to(b_), "first");
  reply(b_, next(b_)->id, "answer");
  ASSERT_TRUE(next(a_));
  next(a_, kNsPerSecond);
  world_.start(b_);
  call(a_, to(b_), "second");
  const auto request = next(b_);
  ASSERT_TRUE(request);
  EXPECT_EQ(text_of(request->message), "second");
  next(a_, kNsPerSecond);
  world_.start(b_);  // the request is gone with it
  call(a_, to(b_), "third");
  const auto failed = next(a_);
  EXPECT_EQ(failed->failure.reason, SLUICE_RESTARTED);
  EXPECT_EQ(text_of(next(b_)->message), "third");
}

TEST_F(EngineTest, RepliesThatNobodyAcknowledgesKeepNewRequestsOut) {
  world_.start(b_, {.max_memory = 20'000});
  const std::size_t c = world_.add();
  call(a_, to(b_), "all of it");
  const auto request = next(b_);
  world_.stop(a_);
  reply(b_, request->id, std::string(30'000, 'x'));
  call(c, to(b_), "me, too");
  EXPECT_FALSE(next(b_, kNsPerSecond));
  EXPECT_TRUE(next(b_)) << "the other asker is given up";
}

TEST_F(EngineTest, RequestsCancelledBeforeTheyAreFetchedAreNeverSeenAndCount) {
  world_.start(b_, {.max_waiting = 2});
  world_.introduce(a_, b_);
  for (int i = 0; i < 2; ++i)
    world_[a_].cancel(call(a_, to(b_), "never mind"), world_.now_ns);
  const std::uint64_t until = world_.now_ns + kNsPerSecond;
  while (world_.step(until) != SIZE_MAX) {
  }
  call(a_, to(b_), "work");
  while (world_.step(until + kNsPerSecond) != SIZE_MAX) {
  }
  EXPECT_FALSE(world_[b_].take_event());
  EXPECT_EQ(text_of(next(b_)->message), "work");
}

TEST_F(EngineTest, NoticesAboutOneBurstMakePiecesSmallerOnce) {
  world_.weather().most_bytes = 1400;
  constexpr std::size_t kPieces = 100;  // of what every IPv6 path takes
  std::size_t sent = 0;
  world_.watch = [&](const std::string& datagram) { sent += datagram.size() > 200 ? 1 : 0; };
  call(a_, to(b_), std::string((1280 - 48 - sizeof(Datagram::Head)) * kPieces, 'x'), 0);
  ASSERT_TRUE(next(b_));
  EXPECT_LT(sent, kPieces * 3 / 2);
}

TEST_F(EngineTest, AMessageThatNeverBecomesWholeHidesNoOther) {
  world_.offer(b_, capability_);
  std::string cut;
  world_.watch = [&](const std::string& datagram) {
    if (cut.empty()) cut = datagram;
  };
  world_.cut(kNsPerMs);
  call(a_, capability(), "first", SLUICE_ANSWER_WANTED | SLUICE_REPEATABLE, kNsPerMs);
  auto frame = load<Frame>(cut.data() + kEnvelopeBytes);
  frame.size.set(2000);
  store(cut.data() + kEnvelopeBytes, frame);
  world_[b_].input(std::as_bytes(std::span(cut)), world_.now_ns);
  world_.flush(b_);
  EXPECT_FALSE(next(b_, 40 * kNsPerSecond));
  call(a_, to(b_), "second");
  const auto second = next(b_);
  ASSERT_TRUE(second);
  EXPECT_EQ(text_of(second->message), "second");
}

TEST_F(EngineTest, TenThousandAgentsAskOneAtOnce) {
  constexpr std::size_t kAgents = 10'000;
  std::vector<std::size_t> askers;
  for (std::size_t i = 0; i < kAgents; ++i)
    askers.push_back(world_.add());
  const std::uint64_t start = world_.now_ns;
  for (const std::size_t asker : askers)
    call(asker, to(b_), std::string(1000, 'x'));
  std::size_t answered = 0;
  while (answered < kAgents) {
    const std::size_t agent = world_.step(start + 10 * kNsPerSecond);
    ASSERT_NE(agent, SIZE_MAX) << answered;
    while (const auto event = world_[agent].take_event()) {
      if (agent == b_) {
        reply(b_, event->id, std::string(1000, 'y'));
      } else {
        ASSERT_EQ(event->kind, SLUICE_EVENT_REPLY);
        ++answered;
      }
    }
  }
  EXPECT_LT(world_.now_ns - start, 2 * kNsPerSecond);
  EXPECT_EQ(world_[b_].status().peers, kAgents);
#ifndef SLUICE_SANITIZED
  const std::size_t before = ::mallinfo2().uordblks;
  world_.start(b_);  // frees the engine
  const std::size_t bytes = before - ::mallinfo2().uordblks;
  std::printf("%zu bytes for each agent\n", bytes / kAgents);
  EXPECT_LT(bytes, 64U << 20);
#endif
}

TEST_F(EngineTest, ARecordedMessageIsNotHandledAgain) {
  Datagram out;
  world_[a_].submit({.to = to(b_), .payload = copy("pay")}, world_.now_ns);
  ASSERT_TRUE(world_[a_].output(out, world_.now_ns));
  std::string recorded(reinterpret_cast<const char*>(&out.head), out.head_bytes);
  recorded += "pay";
  const auto play = [&] {
    world_[b_].input(std::as_bytes(std::span(recorded)), world_.now_ns);
    world_.flush(b_);
    return next(b_, kNsPerSecond).has_value();
  };
  EXPECT_TRUE(play());
  EXPECT_FALSE(play());
  next(b_, 300 * kNsPerSecond);
  EXPECT_EQ(world_[b_].status().peers, 0u);
  EXPECT_FALSE(play());
  EXPECT_EQ(world_[b_].status().peers, 0u);
}

TEST_F(EngineTest, IdleAgentsAreForgotten) {
  call(a_, to(b_), "hello", 0);
  ASSERT_TRUE(next(a_));
  ASSERT_TRUE(next(b_));
  EXPECT_EQ(world_[a_].status().peers, 1u);
  EXPECT_FALSE(next(a_, 300 * kNsPerSecond));
  EXPECT_EQ(world_[a_].status().peers + world_[b_].status().peers, 0u);
  call(a_, to(b_), "again", 0);
  EXPECT_EQ(text_of(next(b_)->message), "again");
}

TEST_F(EngineTest, AnAgentThatOnlyKnewTheProgramBeforeIsForgotten) {
  call(a_, to(b_), "hello", 0);
  ASSERT_TRUE(next(a_));
  next(a_, kNsPerSecond);
  world_.start(b_);
  call(a_, to(b_), "again", 0);
  world_.stop(a_);  // before it learns of the restart
  EXPECT_FALSE(next(b_, 10 * kNsPerMs));
  EXPECT_EQ(world_[b_].status().peers, 1u);
  EXPECT_FALSE(next(b_, 300 * kNsPerSecond));
  EXPECT_EQ(world_[b_].status().peers, 0u);
}

TEST_F(EngineTest, AProgramThatStartsTwiceInAMillisecondIsHeard) {
  for (int i = 0; i < 20; ++i) {
    call(b_, to(a_), "hello", 0);
    ASSERT_TRUE(next(a_, kNsPerSecond)) << i;
    world_.start(b_);
    world_.now_ns += 10;
  }
}

TEST_F(EngineTest, DatagramsWithoutFrameAreMessagesWithoutReply) {
  const Datagram out = world_[a_].post(to(b_), std::as_bytes(std::span("tick", 4)), 42, 0);
  std::string bytes(reinterpret_cast<const char*>(&out.head), out.head_bytes);
  bytes += "tick";
  world_[b_].input(std::as_bytes(std::span(bytes)), world_.now_ns);
  const auto event = next(b_);
  EXPECT_EQ(text_of(event->message), "tick");
  EXPECT_EQ(event->message->type, 42u);
  EXPECT_EQ(event->message->flags, SLUICE_UNCONFIRMED);
}

}  // namespace
}  // namespace sluice::agentlib::engine_test
