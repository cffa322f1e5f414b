// Published records between engines: their order, batches, groups and unresponsive subscribers.
#include <gtest/gtest.h>

#include <map>
#include <numeric>
#include <string>
#include <vector>

#include "sdk/core/engine/common/record_batch.hpp"
#include "sdk/core/pubsub/distributor.hpp"
#include "tests/unit/include/sdk/world.hpp"

namespace sluice::agentlib {
namespace {

// Agent 0 publishes numbered records to the subscribers 1 and 2.
struct RecordWorld {
  explicit RecordWorld(std::uint64_t seed = 1, Weather weather = {}, std::uint64_t group = 0)
      : world(seed, weather) {
    const Id first = world.id(world.add());
    const Id second = world.id(world.add({.max_waiting = 20}));
    audience = std::make_shared<Audience>(Audience{{{group, first}, {group, second}}, {}});
  }

  std::shared_ptr<Publication> publish(bool is_queued = false, std::size_t bytes = 10,
                                       std::uint64_t timeout_ns = 0) {
    const std::string text = std::to_string(count) + std::string(bytes, ' ');
    auto record = std::make_shared<OutgoingRecord>();
    record->payload = Payload::copy(std::as_bytes(std::span(text)));
    if (timeout_ns != 0) record->deadline_ns = world.now_ns + timeout_ns;
    record->number = ++count;
    record->published_ns = world.now_ns;
    record->is_queued = is_queued;
    record->publication = std::make_shared<Publication>();
    record->audience = audience;
    dispatcher.add(record, 0, world.now_ns);
    return record->publication;
  }
  void step() {
    dispatcher.advance(world.now_ns);
    world.flush(0);
    world.step(std::min(dispatcher.next_ns(), world.now_ns + kNsPerMs));
    for (const std::size_t agent : {1U, 2U}) {
      while (const auto event = world[agent].take_event())
        got[agent].push_back(std::stoul(static_cast<const char*>(event->message->data)));
    }
  }
  // Returns how long the publisher has waited.
  std::uint64_t wait() {
    const std::uint64_t begin_ns = world.now_ns;
    while (dispatcher.is_awaited() && world.now_ns < begin_ns + (100 * kNsPerSecond))
      step();
    return world.now_ns - begin_ns;
  }
  void run(std::uint64_t ns) {
    for (const std::uint64_t end_ns = world.now_ns + ns; world.now_ns < end_ns;)
      step();
  }
  std::vector<std::size_t> all() const {
    std::vector<std::size_t> numbers(count);
    std::iota(numbers.begin(), numbers.end(), 0);
    return numbers;
  }

  World world;
  Distributor dispatcher{world[world.add()], [this](const auto&, auto) { return audience; }};
  AudiencePtr audience;
  std::size_t count = 0;
  std::map<std::size_t, std::vector<std::size_t>> got;
};

TEST(Records, StayInOrderOnABadNetwork) {
  for (std::uint64_t seed = 0; seed < 12; ++seed) {
    RecordWorld w(seed, {.loss = 0.05, .twice = 0.05, .late = 0.1});
    if (seed % 2 == 0) w.world[0].router().shares_until_ns = kNever;
    for (int n = 0; n < 400; ++n)
      w.publish(w.world.random()() % 8 != 0, w.world.random()() % 40 == 0 ? 70'000 : 100);
    w.wait();
    EXPECT_EQ(w.dispatcher.pop_unconfirmed(), 0U);
    for (const std::size_t agent : {1U, 2U}) {
      ASSERT_EQ(w.got[agent], w.all()) << "seed " << seed;
      EXPECT_EQ(w.world[agent].status().memory, 0U);
    }
  }
}

TEST(Records, ShareMessagesOnlyIfNoRuleMustSeeThem) {
  for (const bool has_rules : {false, true}) {
    RecordWorld w;
    if (!has_rules) w.world[0].router().shares_until_ns = kNever;
    for (int n = 0; n < 1000; ++n)
      w.publish(true);
    w.wait();
    EXPECT_EQ(w.world.datagrams() > 2000, has_rules) << w.world.datagrams();
    EXPECT_EQ(w.world[0].tally()[Counter::kSent], 2000U);
  }
}

TEST(Records, DoNotWaitForOneThatWillNeverCome) {
  for (const bool publisher_dies : {false, true}) {
    RecordWorld w;
    w.publish();
    w.wait();
    w.world.loses = [](const std::string& datagram) { return datagram.size() > 200; };
    w.publish(false, 200, kNsPerSecond);
    w.publish();
    w.run(100 * kNsPerMs);
    EXPECT_EQ(w.got[1].size(), 1U);
    if (publisher_dies) w.world.stop(0);
    w.run((publisher_dies ? 16 : 2) * kNsPerSecond);
    EXPECT_EQ(w.got[1], (std::vector<std::size_t>{0, 2}));
  }
}

// After a confirmation, a gateway client may publish its next record through another agent.
class RecordBehindAGap : public testing::Test, protected RecordWorld {
 protected:
  void SetUp() override {
    audience = std::make_shared<Audience>(Audience{{{0, world.id(1)}}, {}});
    publish();
    wait();
    world.loses = is_long;
  }
  static bool is_long(const std::string& datagram) { return datagram.size() > 200; }
  static Payload payload_of(std::string_view text) {
    return Payload::copy(std::as_bytes(std::span(text)));
  }
  void expect_confirmation(const Publication& result, std::uint64_t within_ns) {
    for (const auto end_ns = world.now_ns + within_ns; !result.is_done() && world.now_ns < end_ns;)
      step();
    ASSERT_TRUE(result.is_done());
    EXPECT_EQ(result.outcomes.at(world.id(1)).reason, SLUICE_OK);
  }
  // Publishes record 99 through agent 2, and checks what the subscriber has handled in the end.
  void expect_after_move(const std::vector<std::size_t>& order) {
    Fifo<Event> events;
    world[2].submit({.to = {.id = world.id(1)},
                     .payload = payload_of("99"),
                     .events = &events,
                     .is_ordered = true},
                    world.now_ns);
    world.flush(2);
    run(16 * kNsPerSecond);
    EXPECT_EQ(got[1], order);
  }
};

TEST_F(RecordBehindAGap, IsNotPassedWhileAnEarlierOneIsRepeated) {
  world.loses = [this, end_ns = world.now_ns + (7 * kNsPerSecond)](const std::string& datagram) {
    return is_long(datagram) && world.now_ns < end_ns;
  };
  publish(false, 200);
  expect_confirmation(*publish(), 8 * kNsPerSecond);
  expect_after_move({0, 1, 2, 99});
}

TEST_F(RecordBehindAGap, IsNotPassedWhileAnEarlierOneIsInDoubtAfterARestart) {
  publish(false, 200);
  run(100 * kNsPerMs);
  world.start(1);
  world[1].probe(world.id(0), world.now_ns);
  world.flush(1);
  run(10 * kNsPerMs);
  expect_confirmation(*publish(), 1100 * kNsPerMs);
  expect_after_move({0, 2, 99});
}

TEST_F(RecordBehindAGap, IsNotPassedWhileACancellationIsLost) {
  world.loses = [this, end_ns = world.now_ns + kNsPerSecond](const std::string& datagram) {
    return is_long(datagram) ||
           (world.now_ns < end_ns && datagram.size() >= sizeof(Envelope) + sizeof(Frame) &&
            load<Frame>(datagram.data() + sizeof(Envelope)).kind() == FrameKind::kCancel);
  };
  world[0].submit({.to = {.id = world.id(1)},
                   .payload = payload_of(std::string(200, ' ')),
                   .deadline_ns = world.now_ns + (100 * kNsPerMs)},
                  world.now_ns);
  expect_confirmation(*publish(), 1600 * kNsPerMs);
  expect_after_move({0, 1, 99});
}

TEST_F(RecordBehindAGap, DoesNotWaitForAMessageThatARestartHasEnded) {
  world[0].submit({.to = {.id = world.id(1)}, .payload = payload_of(std::string(200, ' '))},
                  world.now_ns);
  run(100 * kNsPerMs);
  world.start(1);
  world[1].probe(world.id(0), world.now_ns);
  world.flush(1);
  run(10 * kNsPerMs);
  expect_confirmation(*publish(), 1100 * kNsPerMs);
  expect_after_move({0, 1, 99});
}

TEST_F(RecordBehindAGap, StillSucceedsAtItsTimeLimit) {
  publish(false, 200);
  expect_confirmation(*publish(false, 10, kNsPerSecond), 1100 * kNsPerMs);
}

TEST_F(RecordBehindAGap, DoesNotCauseASecondWaitForADeadSubscriber) {
  publish(false, 200, kNsPerSecond);
  publish();
  run(10 * kNsPerMs);
  world.stop(1);
  run(8 * kNsPerSecond);
  publish();
  EXPECT_LT(wait(), 30 * kNsPerMs);
}

TEST(Records, AnUnresponsiveSubscriberIsAwaitedOnceAndAgainAfterItsRestart) {
  for (const std::uint64_t timeout_ns : {std::uint64_t{0}, 2 * kNsPerSecond}) {
    RecordWorld w;
    w.publish();
    w.wait();
    w.world.stop(2);
    for (int n = 0; n < 300; ++n) {
      const auto result = w.publish(false, 10, timeout_ns);
      ASSERT_EQ(w.wait() > 30 * kNsPerMs, n == 0) << n;
      ASSERT_EQ(result->outcomes.at(w.world.id(2)).reason, SLUICE_TIMEOUT);
      w.run(100 * kNsPerMs);
    }
    w.run(30 * kNsPerSecond);
    w.world.start(2);
    const auto result = w.publish();
    w.wait();
    EXPECT_EQ(result->outcomes.at(w.world.id(2)).reason, SLUICE_OK);
    EXPECT_EQ(w.got[1], w.all());
  }
}

TEST(Records, MembersOfAGroupTakeTurnsAndStandInForEachOther) {
  RecordWorld w(1, {}, 7);
  const auto publish_ten = [&w] {
    for (int n = 0; n < 10; ++n) {
      w.publish(true);
      w.wait();
    }
    return std::pair(w.got[1].size(), w.got[2].size());
  };
  EXPECT_EQ(publish_ten(), std::pair(5UZ, 5UZ));
  w.world[1].drain(w.world.now_ns, w.world.now_ns);
  EXPECT_EQ(publish_ten(), std::pair(5UZ, 15UZ));
  EXPECT_EQ(w.dispatcher.pop_unconfirmed(), 0U);
  w.world.start(1);
  w.run(kNsPerSecond);
  EXPECT_GE(publish_ten().first, 9U);
  w.world.stop(2);
  publish_ten();
  EXPECT_EQ(w.dispatcher.pop_unconfirmed(), 1U) << "The dead member may have received this one.";
}

TEST(Records, TheBacklogOfAClosingMemberGoesToOneThatHasJoinedSince) {
  RecordWorld w(1, {}, 7);
  const AudiencePtr both =
      std::exchange(w.audience, std::make_shared<Audience>(Audience{{{7, w.world.id(1)}}, {}}));
  for (int n = 0; n < 50; ++n)
    w.publish(true);
  w.audience = both;
  w.world[1].drain(w.world.now_ns, w.world.now_ns);
  w.wait();
  EXPECT_EQ(w.got[2], w.all());
}

TEST(Records, ThoseBehindAGapAreBoundedAndLeaveRoomForIt) {
  RecordWorld w;
  w.world[2].options().max_memory = 3000;
  w.publish();
  w.wait();
  w.world.loses = [](const std::string& datagram) { return datagram.size() > 1000; };
  w.publish(true, 1200);
  for (int n = 0; n < 200; ++n)
    w.publish(true, 100);
  w.run(100 * kNsPerMs);
  EXPECT_LT(w.world[2].status().memory, 21 * 103U);
  w.world.loses = nullptr;
  w.wait();
  EXPECT_EQ(w.got[2], w.all());
}

TEST(Records, AGroupAvoidsAMemberWhoseHandlerIsOccupied) {
  RecordWorld w(1, {}, 7);
  w.world[1].limit(0, 1);  // Its first handler never ends.
  for (int n = 0; n < 100; ++n) {
    w.publish(true);
    w.run(4 * kNsPerMs);
  }
  EXPECT_GE(w.got[2].size(), 98U);
}

TEST(Records, ATruncatedBatchYieldsNothing) {
  const std::string payload = "payload";
  const BatchedRecord record{std::as_bytes(std::span(payload)),
                             TraceContext{.flags = 1, .state = TraceState("a=1")}};
  std::vector<std::byte> bytes(record.size());
  record.write(bytes.data());
  for (std::size_t size = 0; size <= bytes.size(); ++size) {
    Bytes rest(bytes.data(), size);
    EXPECT_EQ(BatchedRecord::take(rest).has_value(), size == bytes.size());
  }
}

}  // namespace
}  // namespace sluice::agentlib
