// A caller remembers which replicas have a free slot, and the router still chooses among them.
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/include/sdk/service_fixture.hpp"

namespace sluice::agentlib {
namespace {

class FreeSlots : public ServiceFixture {
 protected:
  static constexpr std::uint32_t kEager = SLUICE_ANSWER_WANTED | SLUICE_EAGER;
  static constexpr std::uint32_t kRepeatable = SLUICE_ANSWER_WANTED | SLUICE_REPEATABLE;

  FreeSlots() {
    world_[asker_].router().runs_until_ns = kNever;
    world_.weather().delay_ns = kNsPerMs;
  }

  void add_replicas(int count, std::uint64_t takes_ns = 0, std::uint32_t slots = 0) {
    for (int i = 0; i < count; ++i)
      member(takes_ns, slots);
  }
  // Makes calls that fit into no offer, and returns how many have needed only one round trip.
  std::size_t call(int count, std::uint32_t flags, std::uint64_t every_ns = 100 * kNsPerMs) {
    constexpr std::uint64_t kQuickNs = 3'500'000;  // Two round trips take 4 ms.
    std::size_t quick = 0;
    for (int i = 0; i < count; ++i) {
      const std::size_t before = succeeded_;
      ask(capability_, flags, 2000);
      run(kQuickNs);
      quick += succeeded_ - before;
      run(every_ns - kQuickNs);
    }
    return quick;
  }
  // Occupies 37 replicas, and adds three that take 100 ms for a request.
  void start_busy_fleet() {
    add_replicas(37, kNever, 1);
    for (int i = 0; i < 37; ++i)
      ask(capability_);
    run(100 * kNsPerMs);
    add_replicas(3, 100 * kNsPerMs, 1);
  }
  // Keeps so many requests open for this long.
  void keep_open(std::size_t count, std::uint64_t for_ns) {
    for (const std::uint64_t until_ns = world_.now_ns + for_ns; world_.now_ns < until_ns;
         run(kNsPerMs))
      for (; asked_ < succeeded_ + count; ++asked_)
        ask({.to = capability_,
             .flags = SLUICE_ANSWER_WANTED,
             .conversation = has_keys_ ? asked_ + 1 : 0});
  }

  std::size_t asked_ = 0;
  bool has_keys_ = false;
};

TEST_F(FreeSlots, OnlyEagerAndRepeatableRequestsTakeOneRoundTripAtTenASecond) {
  add_replicas(8);
  EXPECT_EQ(call(20, kEager), 18U);
  EXPECT_EQ(call(20, kRepeatable), 20U);
  EXPECT_EQ(call(20, SLUICE_ANSWER_WANTED), 0U);
  EXPECT_EQ(succeeded_, 60U);
  EXPECT_EQ(world_[asker_].tally()[Counter::kSent], 60U);
}

TEST_F(FreeSlots, ReplicasKeepTheirWeights) {
  add_replicas(2);
  world_.offer(members_[1].agent, capability_.id);
  world_.offer(members_[1].agent, capability_.id);
  call(200, kEager, 10 * kNsPerMs);
  EXPECT_EQ(members_[0].begun, 50U);
}

TEST_F(FreeSlots, ShortSeriesOfCallsReachEveryReplica) {
  add_replicas(3);
  for (int i = 0; i < 45; ++i) {
    call(2, kEager, 10 * kNsPerMs);
    run(SlotTable::kLookaheadNs);
  }
  for (const Member& one : members_)
    EXPECT_GT(one.begun, 15U);
}

TEST_F(FreeSlots, ConversationsStayWithTheirReplicas) {
  world_.by_key = true;
  add_replicas(3);
  for (int i = 0; i < 100; ++i) {
    const auto key = static_cast<std::uint16_t>(1 + (i % 5));
    ask({.to = capability_, .flags = kEager, .type = key, .conversation = key});
    run(5 * kNsPerMs);
  }
  EXPECT_EQ(succeeded_, 100U);
  for (std::size_t i = 0; i < members_.size(); ++i)
    for (const std::uint32_t key : members_[i].types)
      ASSERT_EQ(key % 3, i);
}

TEST_F(FreeSlots, ContentRulesSeeEachRequestAndNoOtherOffer) {
  add_replicas(2);
  call(5, kEager);
  world_[asker_].router().runs_until_ns = 0;
  std::size_t offers = 0;
  world_.watch = [&](const std::string& datagram) {
    offers += load<Datagram::Head>(datagram.data()).frame.kind() == FrameKind::kOffer ? 1 : 0;
  };
  EXPECT_EQ(call(10, kEager), 0U);
  EXPECT_EQ(offers, 10U);
}

TEST_F(FreeSlots, ARepeatableRequestSoonLeavesADeadReplica) {
  add_replicas(1);
  call(5, kRepeatable);
  world_.stop(members_[0].agent);
  add_replicas(1);
  call(1, kRepeatable, 110 * kNsPerMs);
  EXPECT_EQ(succeeded_, 6U);
}

TEST_F(FreeSlots, AnEagerRequestThatMayHaveRunIsNotRepeated) {
  add_replicas(1);
  call(5, kEager);
  world_.stop(members_[0].agent);
  add_replicas(1);
  call(3, kEager);
  run(10 * kNsPerSecond);
  ASSERT_EQ(failures_.size(), 1U);
  EXPECT_EQ(failures_[0].delivered, SLUICE_MAYBE_DELIVERED);
  EXPECT_EQ(members_[1].begun, 2U);
}

TEST_F(FreeSlots, AReplicaThatClosesWaitsForItsSlotAndFailsNoRequest) {
  add_replicas(1);
  call(5, kEager);
  world_.withdraw(members_[0].agent, capability_.id);
  EXPECT_TRUE(engine(members_[0]).finish(world_.now_ns));
  add_replicas(1);
  call(5, kEager);
  EXPECT_EQ(members_[1].begun, 5U);
}

TEST_F(FreeSlots, WaitingCallsKeepTheFewFreeReplicasBusy) {
  start_busy_fleet();
  keep_open(3, 2 * kNsPerSecond);
  EXPECT_GE(succeeded_, 48U);
  const std::size_t before = succeeded_;
  keep_open(10, 2 * kNsPerSecond);
  EXPECT_GE(succeeded_ - before, 54U);
}

// Every HTTP call and every job has an affinity key.
TEST_F(FreeSlots, AnAffinityKeyWithoutAStickyPolicyAlsoFindsThem) {
  start_busy_fleet();
  has_keys_ = true;
  keep_open(6, 2 * kNsPerSecond);
  EXPECT_GE(succeeded_, 48U);
}

TEST_F(FreeSlots, WaitingConversationsStayWithTheirReplicas) {
  world_.by_key = true;
  add_replicas(4, 100 * kNsPerMs, 1);
  add_replicas(4, kNsPerMs, 1);
  for (std::uint16_t key = 1; key <= 64; ++key)
    ask({.to = capability_, .flags = SLUICE_ANSWER_WANTED, .type = key, .conversation = key});
  run(2 * kNsPerSecond);
  EXPECT_EQ(succeeded_, 64U);
  for (std::size_t i = 0; i < members_.size(); ++i)
    for (const std::uint32_t key : members_[i].types)
      ASSERT_EQ(key % 8, i);
}

TEST_F(FreeSlots, AReplicaThatWithdrawsTheCapabilityGetsNoFurtherRequest) {
  add_replicas(1);
  call(5, kEager);
  world_.withdraw(members_[0].agent, capability_.id);
  engine(members_[0])
      .set_withdrawn(load<Big64>(capability_.id.bytes.data()).get(), true, world_.now_ns);
  add_replicas(1);
  call(5, kEager);
  EXPECT_EQ(members_[1].begun, 5U);
}

TEST_F(FreeSlots, AShortOutageDoesNotRepeatARepeatableRequest) {
  add_replicas(1);
  call(5, kRepeatable);
  world_.deny(members_[0].agent);
  call(1, kRepeatable, 500 * kNsPerMs);
  world_.deny(members_[0].agent, false);
  run(2 * kNsPerSecond);
  EXPECT_EQ(succeeded_, 6U);
  EXPECT_EQ(members_[0].begun, 6U);
}

TEST_F(FreeSlots, ADrainedReplicaStopsGettingWaitingCalls) {
  start_busy_fleet();
  keep_open(4, 500 * kNsPerMs);
  world_.withdraw(members_.back().agent, capability_.id);
  keep_open(4, WaitingCalls::kMemberNs + (200 * kNsPerMs));
  const std::size_t begun = members_.back().begun;
  keep_open(4, 500 * kNsPerMs);
  EXPECT_EQ(members_.back().begun, begun);
}

}  // namespace
}  // namespace sluice::agentlib
