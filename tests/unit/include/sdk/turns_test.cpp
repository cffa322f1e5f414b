// Who gets a free place: requests in their order and by priority, and messages without a reply,
// whether a limit or the program's threads are what is scarce.
#include <gmock/gmock.h>

#include <string>

#include "tests/unit/include/sdk/service_fixture.hpp"

namespace sluice::agentlib {
namespace {

class TurnsTest : public ServiceFixture, public testing::WithParamInterface<bool> {
 protected:
  // It works on one message at a time.
  Member& single(std::uint64_t takes_ns) {
    Member& added = member(takes_ns, GetParam() ? 1 : 0);
    if (!GetParam()) added.threads = 1;
    return added;
  }
  void call(const Target& to, std::uint16_t type, std::uint32_t flags, std::uint8_t priority = 3) {
    ask({.to = to, .flags = flags, .type = type, .priority = priority});
    run(5 * kNsPerMs);
  }
};

TEST_P(TurnsTest, LongJobsGoInTheOrderOfTheirCalls) {
  for (const std::uint32_t flags : {0U, std::uint32_t{SLUICE_REPEATABLE}}) {
    capability_.id.bytes[0] += 1;
    const Member& slow = single(3 * kNsPerSecond);
    for (std::uint16_t type = 0; type < 6; ++type)
      call(capability_, type, SLUICE_ANSWER_WANTED | flags);
    run(18100 * kNsPerMs);
    EXPECT_THAT(slow.types, testing::ElementsAre(0, 1, 2, 3, 4, 5));
  }
  EXPECT_EQ(succeeded_, 12u);
}

TEST_P(TurnsTest, OlderCallersGetTheirTurnsToo) {
  world_.start(asker_, {.features = kOldFeatures | agent_feature::kReturns});
  const Member& slow = single(3 * kNsPerSecond);
  for (std::uint16_t type = 0; type < 6; ++type)
    call(capability_, type, SLUICE_ANSWER_WANTED);
  run(18500 * kNsPerMs);
  EXPECT_EQ(succeeded_, 6u);
  EXPECT_EQ(slow.begun, 6u);
}

TEST_P(TurnsTest, UrgentMessagesGoFirstButEveryEighthTurnIsTheOldests) {
  for (const bool by_name : {false, true}) {
    capability_.id.bytes[0] += 1;
    const Member& slow = single(2 * kNsPerSecond);
    const Target to = by_name ? name(slow) : capability_;
    for (std::uint16_t type = 0; type < 13; ++type)
      call(to, type, SLUICE_ANSWER_WANTED, type < 3 ? 0 : type == 12 ? 7 : 4);
    run(27 * kNsPerSecond);
    EXPECT_THAT(slow.types, testing::ElementsAre(0, 12, 3, 4, 5, 6, 7, 8, 1, 9, 10, 11, 2));
  }
}

// A member repeats an invitation, for example when an offer crosses it.
TEST_P(TurnsTest, ARepeatedInvitationCostsNobodyATurn) {
  const Member& slow = single(2 * kNsPerSecond);
  for (std::uint16_t type = 0; type < 13; ++type)
    call(capability_, type, SLUICE_ANSWER_WANTED, type < 3 ? 0 : 4);
  // The caller reads both copies before it sends anything.
  world_.watch = [&](const std::string& bytes) {
    const auto frame = load<Frame>(bytes.data() + sizeof(Envelope));
    if (frame.kind() == FrameKind::kAccept && frame.size.get() == kInvitationSize)
      world_[asker_].input(std::as_bytes(std::span(bytes)), world_.now_ns);
  };
  run(27 * kNsPerSecond);
  EXPECT_THAT(slow.types, testing::ElementsAre(0, 3, 4, 5, 6, 7, 8, 9, 1, 10, 11, 12, 2));
}

TEST_P(TurnsTest, SendsQueueAtOnceAndDoNotKeepRequestsOut) {
  const Member& slow = single(2 * kNsPerSecond);
  for (std::uint16_t type = 0; type < 6; ++type) {
    call(capability_, type, type == 3 ? SLUICE_ANSWER_WANTED : 0);
    run(300 * kNsPerMs);
  }
  EXPECT_EQ(succeeded_, 5u);
  run(12 * kNsPerSecond);
  EXPECT_THAT(slow.types, testing::ElementsAre(0, 1, 2, 3, 4, 5));
  EXPECT_EQ(engine(slow).waiting() + engine(slow).status().memory, 0u);
}

TEST_P(TurnsTest, SendsJoinTheShortestQueueAndAvoidAStalledMember) {
  Member& stalled = single(kNsPerMs);
  stalled.fetches = false;
  call(name(stalled), 0, SLUICE_ANSWER_WANTED);
  run(2 * kNsPerSecond);
  const Member& one = single(10 * kNsPerSecond);
  const Member& other = single(10 * kNsPerSecond);
  for (int i = 0; i < 20; ++i)
    call(capability_, 0, 0);
  run(100 * kNsPerMs);
  EXPECT_EQ(succeeded_, 20u);
  EXPECT_EQ(engine(stalled).waiting(), 1u);
  EXPECT_EQ(engine(one).waiting(), engine(other).waiting());
}

TEST_P(TurnsTest, FarCallersKeepShortJobsGoing) {
  world_.weather().delay_ns = 50 * kNsPerMs;
  single(5 * kNsPerMs);
  for (int i = 0; i < 600; ++i)
    ask(capability_);
  run(6 * kNsPerSecond);
  EXPECT_EQ(succeeded_, 600u);
}

TEST_P(TurnsTest, AVeryFarCallerGetsItsTurnBesideNearOnes) {
  const Member& slow = single(2 * kNsPerSecond);
  call(capability_, 0, SLUICE_ANSWER_WANTED);
  world_.weather().delay_ns = 250 * kNsPerMs;
  for (std::uint16_t type = 1; type < 5; ++type)
    call(capability_, type, SLUICE_ANSWER_WANTED);
  run(20 * kNsPerSecond);
  EXPECT_EQ(succeeded_, 5u);
  EXPECT_EQ(slow.begun, 5u);
}

TEST_P(TurnsTest, ACallerThatHearsNothingDoesNotHoldUpTheOthers) {
  single(500 * kNsPerMs);
  call(capability_, 0, SLUICE_ANSWER_WANTED);
  run(100 * kNsPerMs);
  const std::size_t deaf = world_.add({.accept_timeout_ns = 100 * kNsPerSecond});
  world_.loses = [&](const std::string& bytes) {
    return load<Envelope>(bytes.data()).destination == world_.id(deaf);
  };
  for (int i = 0; i < 5; ++i) {
    world_[deaf].submit({.to = capability_, .flags = SLUICE_ANSWER_WANTED}, world_.now_ns);
    world_.flush(deaf);
    run(100 * kNsPerMs);
  }
  for (std::uint16_t type = 1; type < 20; ++type)
    call(capability_, type, SLUICE_ANSWER_WANTED);
  run(15 * kNsPerSecond);
  EXPECT_EQ(succeeded_, 20u);
}

TEST_P(TurnsTest, ARequestForOneMembersHandlerWaitsThereHoweverLong) {
  const Member& slow = single(8 * kNsPerSecond);
  for (int i = 0; i < 3; ++i) {
    ask({.to = name(slow), .flags = SLUICE_ANSWER_WANTED, .handler = capability_.id});
    run(100 * kNsPerMs);
  }
  run(24 * kNsPerSecond);
  EXPECT_EQ(succeeded_, 3u);
}

TEST_P(TurnsTest, AProgramBehindAStalledOneGetsNothingAndReturnsWhatWaits) {
  const Member& proxy = single(kNsPerSecond);
  engine(proxy).set_stalled(true);
  call(name(proxy), 0, SLUICE_ANSWER_WANTED);
  call(capability_, 1, SLUICE_ANSWER_WANTED);
  run(500 * kNsPerMs);
  EXPECT_EQ(proxy.begun, 0u);
  EXPECT_EQ(engine(proxy).busy(world_.now_ns), 255);
  engine(proxy).set_stalled(false);
  run(2100 * kNsPerMs);
  EXPECT_THAT(proxy.types, testing::ElementsAre(0, 1));
}

TEST_P(TurnsTest, APostIsDroppedWhenItsLifetimeEndsInTheQueue) {
  const Member& slow = single(300 * kNsPerMs);
  for (const std::uint32_t lifetime_ms : {100, 200, 300, 0})  // 128, 256 and 512 ms
    post(slow, {.lifetime_ms = lifetime_ms});
  run(2 * kNsPerSecond);
  EXPECT_EQ(slow.begun, 3u);
  EXPECT_EQ(count(slow, Counter::kDroppedExpired), 1u);
  EXPECT_EQ(engine(slow).waiting(), 0u);
}

INSTANTIATE_TEST_SUITE_P(Scarce, TurnsTest, testing::Bool(),
                         [](const auto& test) { return test.param ? "Places" : "Threads"; });

}  // namespace
}  // namespace sluice::agentlib
