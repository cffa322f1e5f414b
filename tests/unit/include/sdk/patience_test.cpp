// Times that are not the other agent's fault: a cold start, an outage, the own queue, silent
// members and a path that reorders.
#include <gmock/gmock.h>

#include <string>

#include "tests/unit/include/sdk/service_fixture.hpp"

namespace sluice::agentlib {
namespace {

class PatienceTest : public ServiceFixture {
 protected:
  // Returns how long it takes until so many calls have succeeded in all.
  std::uint64_t time_for(std::size_t calls) {
    const std::uint64_t begun_ns = world_.now_ns;
    while (succeeded_ < calls && failures_.empty())
      run(kNsPerMs);
    return world_.now_ns - begun_ns;
  }
};

TEST_F(PatienceTest, ACallWaitsForAFirstMemberAsLongAsItIsTold) {
  for (const std::uint64_t wait_s : {0, 8, 20})
    ask({.to = capability_, .flags = SLUICE_ANSWER_WANTED, .wait_ns = wait_s * kNsPerSecond});
  run(7 * kNsPerSecond);
  EXPECT_EQ(failures_.size(), 1u);
  run(8 * kNsPerSecond);
  ASSERT_EQ(failures_.size(), 2u);
  EXPECT_EQ(failures_[1].reason, SLUICE_UNREACHABLE);
  member(0);
  run(kNsPerSecond);
  EXPECT_EQ(succeeded_, 1u);
}

TEST_F(PatienceTest, ALargeRequestThatWaitedForAFirstMemberIsSentOnce) {
  world_.weather() = {.delay_ns = 100 * kNsPerMs, .ns_per_byte = 1000};
  const std::string text(1 << 20, 'x');
  ask({.to = capability_,
       .payload = Payload::copy(std::as_bytes(std::span(text))),
       .flags = SLUICE_ANSWER_WANTED,
       .wait_ns = 20 * kNsPerSecond});
  run(5 * kNsPerSecond);
  std::size_t bytes = 0;
  world_.watch = [&](const std::string& datagram) { bytes += datagram.size(); };
  member(0);
  time_for(1);
  EXPECT_EQ(succeeded_, 1u);
  EXPECT_LT(bytes, 2 * text.size());
}

TEST_F(PatienceTest, ALongTransferSurvivesARouteThatIsBrieflyMissing) {
  world_.weather() = {.delay_ns = 10 * kNsPerMs, .ns_per_byte = 8000};
  const Member& receiver = member(0);
  ask(name(receiver), SLUICE_ANSWER_WANTED, 1 << 20);
  run(kNsPerSecond);
  world_.forget(receiver.agent);
  run(300 * kNsPerMs);
  world_.remember(receiver.agent);
  EXPECT_GT(time_for(1), 5 * kNsPerSecond);
  EXPECT_EQ(succeeded_, 1u);
}

TEST_F(PatienceTest, AMissingAgentIsNamedAlsoIfOtherCallersFillTheHoldQueue) {
  world_.tells_missing = [this] {  // as with the default times of hold and negative cache
    return world_.now_ns % (1500 * kNsPerMs) < 500 * kNsPerMs ? NoticeReason::kCongested
                                                              : NoticeReason::kUnknownDestination;
  };
  for (std::uint8_t round = 1; round <= 15; ++round) {
    run(4500 * kNsPerMs + round * 100 * kNsPerMs - world_.now_ns % (1500 * kNsPerMs));
    const std::uint64_t before = world_.datagrams();
    ask({.id = {{7, round}}});
    ask(capability_);
    run(3 * kNsPerSecond);
    EXPECT_LT(world_.datagrams() - before, 100u);  // with the cancellations of earlier rounds
    ASSERT_EQ(failures_.size(), 2u * round);
  }
  for (const Failure& failure : failures_) {
    EXPECT_EQ(failure.reason, SLUICE_UNREACHABLE);
    EXPECT_EQ(failure.text, "not delivered: unknown destination");
  }
}

TEST_F(PatienceTest, ACallWithATimeoutSurvivesAnOutageOfItsRouter) {
  for (const std::uint64_t takes_s : {5, 15}) {  // the reply is ready during it, or after it
    const Member& slow = member(takes_s * kNsPerSecond);
    ask(name(slow), SLUICE_ANSWER_WANTED, 1, 60 * kNsPerSecond);
    run(2900 * kNsPerMs);
    world_.cut(10 * kNsPerSecond);
    world_[asker_].router().is_silent = true;
    run(10 * kNsPerSecond);
    world_[asker_].router().is_silent = false;
    run(3 * kNsPerSecond);
  }
  EXPECT_EQ(succeeded_, 2u);
}

TEST_F(PatienceTest, BothSidesBearTheSilenceThatTheCallAllows) {
  for (const std::uint64_t takes_s : {5, 50}) {
    capability_.id.bytes[0] += 1;
    member(takes_s * kNsPerSecond);
    ask({.to = capability_, .flags = SLUICE_ANSWER_WANTED, .silence_ns = 45 * kNsPerSecond});
    run(500 * kNsPerMs);
    world_.cut(40 * kNsPerSecond);
    run(51 * kNsPerSecond);
  }
  EXPECT_EQ(succeeded_, 2u);
}

TEST_F(PatienceTest, TimeInTheOwnQueueDoesNotCount) {
  world_.weather() = {
      .delay_ns = 100 * kNsPerMs, .ns_per_byte = 4000, .max_queue_ns = 200 * kNsPerMs};
  const Member& narrow = member(0, 0, {.socket_bytes = 40'000});
  for (int i = 0; i < 400; ++i)
    ask(name(narrow), SLUICE_ANSWER_WANTED, 20'000);
  EXPECT_GT(time_for(400), 30 * kNsPerSecond);
  EXPECT_EQ(succeeded_, 400u);

  world_.stop(narrow.agent);
  for (int i = 0; i < 400; ++i)
    ask(name(narrow), SLUICE_ANSWER_WANTED, 20'000);
  run(11 * kNsPerSecond);
  EXPECT_EQ(failures_.size(), 400u) << "a queue that stands still is no excuse";
}

TEST_F(PatienceTest, SilentMembersCostLittle) {
  for (int i = 0; i < 6; ++i)
    member(0);
  std::size_t offers = 0;
  world_.loses = [&](const std::string& bytes) {
    return (load<Envelope>(bytes.data()).flags & message_flag::kCapability) != 0 &&
           ++offers % 6 != 0;
  };
  ask(capability_);
  EXPECT_LT(time_for(1), 300 * kNsPerMs);
  ask(capability_);
  EXPECT_LT(time_for(2), 40 * kNsPerMs);
}

TEST_F(PatienceTest, ReorderingIsNoCongestion) {
  for (const std::uint64_t delay_ms : {1, 25}) {
    std::uint64_t took_ns[2] = {};
    for (const int reorders : {0, 1}) {
      world_.weather() = {.late = 0.05 * reorders,
                          .delay_ns = delay_ms * kNsPerMs,
                          .least_late_ns = 5 * kNsPerMs,
                          .most_late_ns = 5 * kNsPerMs};
      ask(name(member(0, 0, {.socket_bytes = 4 << 20})), SLUICE_ANSWER_WANTED, 3'000'000);
      took_ns[reorders] = time_for(succeeded_ + 1);
    }
    RecordProperty(
        "ms_at_" + std::to_string(delay_ms),
        std::to_string(took_ns[0] / kNsPerMs) + " " + std::to_string(took_ns[1] / kNsPerMs));
    EXPECT_LE(took_ns[1], 2 * took_ns[0] + 20 * kNsPerMs) << delay_ms;
  }
}

}  // namespace
}  // namespace sluice::agentlib
