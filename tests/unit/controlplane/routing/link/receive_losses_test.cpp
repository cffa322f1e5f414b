#include "controlplane/routing/link/receive_losses.hpp"

#include <gtest/gtest.h>

#include <memory>
#include <utility>

namespace sluice::controlplane::receive_losses_test {
namespace {

constexpr std::uint16_t kQueues = 4;

// A dataplane with two ports. Each of its workers polls one queue of both.
class LostFrames : public ::testing::Test {
 protected:
  LostFrames() {
    status->ports = 2;
    status->workers = kQueues;
    status->port[0].rx_queues = status->port[1].rx_queues = kQueues;
    for (std::uint16_t worker = 0; worker < kQueues; ++worker)
      status->worker[worker].used = 1;
    next_second();
  }

  void receive(unsigned port, unsigned queue, std::uint64_t frames, bool lags = false) {
    status->counters[queue].port[port].frames += frames;
    nics->port[port].queue[queue].frames += frames;
    nics->port[port].queue[queue].full_bursts += lags ? frames / 32 : 0;
  }
  void drop(unsigned port, DropReason reason, std::uint64_t n) {
    status->counters[0].port[port].dropped[std::to_underlying(reason)] += n;
  }
  ReceiveLosses::Period next_second(unsigned first_running = 0) {
    for (unsigned worker = first_running; worker < kQueues; ++worker)
      ++status->counters[worker].loops;
    return losses.read(*status, has_nics ? nics.get() : nullptr, 0);
  }
  bool endangers() { return next_second().endangers_leases; }

  std::unique_ptr<link::StatusRegion> status = std::make_unique<link::StatusRegion>();
  std::unique_ptr<link::NicRegion> nics = std::make_unique<link::NicRegion>();
  bool has_nics = true;
  ReceiveLosses losses;
};

TEST_F(LostFrames, AHealthyPortDoesNotHideAnother) {
  receive(0, 0, 1'000'000);
  receive(1, 0, 30);
  status->port[1].missed += 270;
  EXPECT_TRUE(endangers());
  receive(1, 0, 300);
  EXPECT_FALSE(endangers());
}

TEST_F(LostFrames, HealthyQueuesDoNotHideOneThatOverflows) {
  for (unsigned queue = 1; queue < kQueues; ++queue)
    receive(0, queue, 1'000'000);
  receive(0, 0, 10'000, true);
  status->port[0].missed += 90'000;
  EXPECT_TRUE(endangers());
}

TEST_F(LostFrames, ASmallLossBesideAQuietQueueIsHarmless) {
  receive(0, 0, 1'000'000, true);
  receive(0, 1, 100);
  status->port[0].missed += 10'000;
  EXPECT_FALSE(endangers());
}

TEST_F(LostFrames, ADamagedFrameOnAnIdlePortCountsOnlyOnAnIdleRouter) {
  receive(0, 0, 1'000);
  ++status->port[1].missed;
  EXPECT_FALSE(endangers());
  ++status->port[1].missed;
  EXPECT_TRUE(endangers());
}

TEST_F(LostFrames, AnOverflowingTrunkLosesNoHeartbeats) {
  status->port[1].role = link::PortRole::kTrunk;
  receive(0, 0, 10'000);
  receive(1, 0, 1'000, true);
  status->port[1].missed += 1'000;
  EXPECT_FALSE(endangers());
}

TEST_F(LostFrames, OtherMembersOfABondDoNotHideOne) {
  receive(0, 0, 4'000, true);
  status->port[0].missed += 1'000;
  EXPECT_FALSE(endangers());
  for (unsigned member = 0; member < 4; ++member)
    status->bond_member[member].state = link::BondState::kActive;
  receive(0, 0, 4'000, true);
  status->port[0].missed += 1'000;
  EXPECT_TRUE(endangers());
}

TEST_F(LostFrames, OtherWorkersDoNotHideAFullRingToOne) {
  status->port[0].dispatch = 1;
  status->port[0].workers = 0xf;
  receive(0, 0, 4'000);
  drop(0, DropReason::kDispatchFull, 900);
  EXPECT_TRUE(endangers());
}

TEST_F(LostFrames, AStalledWorkerLosesHeartbeatsWithoutACount) {
  EXPECT_TRUE(next_second(1).endangers_leases);
  EXPECT_FALSE(endangers());
}

TEST_F(LostFrames, DiscardedDataDoesNotKeepDeadAgents) {
  receive(0, 0, 3'000'000, true);
  drop(0, DropReason::kOverload, 2'000'000);
  EXPECT_FALSE(endangers());
}

TEST_F(LostFrames, WithoutQueueCountersTheAverageQueueCounts) {
  has_nics = false;
  for (const auto& [missed, expected] : {std::pair(400U, false), std::pair(600U, true)}) {
    for (unsigned queue = 0; queue < kQueues; ++queue)
      receive(0, queue, 1'000);
    status->port[0].missed += missed;
    EXPECT_EQ(endangers(), expected) << missed;
  }
}

TEST_F(LostFrames, EarlierCountsOfANewDataplaneAreNoLoss) {
  ++status->instance;
  status->port[0].missed = 1'000;
  drop(0, DropReason::kPuntLimited, 5);
  const auto first = next_second();
  EXPECT_FALSE(first.endangers_leases);
  EXPECT_EQ(first.requests, 0U);
  drop(0, DropReason::kPuntLimited, 2);
  drop(1, DropReason::kPuntFull, 1);
  EXPECT_EQ(next_second().requests, 3U);
}

}  // namespace
}  // namespace sluice::controlplane::receive_losses_test
