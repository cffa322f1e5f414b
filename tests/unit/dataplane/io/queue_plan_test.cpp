#include "dataplane/io/queue_plan.hpp"

#include <gtest/gtest.h>

namespace sluice::dataplane {
namespace {

using Workers = std::vector<std::uint16_t>;

TEST(QueuePlan, EachServingWorkerGetsAQueueOfItsOwn) {
  const auto plan = plan_queues({{}, {1, 2}, 3}, {16, 16, false});
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->poller, (Workers{1, 2}));
  EXPECT_EQ(plan->tx_queues, 3);
  EXPECT_FALSE(plan->dispatch);
  for (std::uint16_t worker = 0; worker < 3; ++worker)
    EXPECT_TRUE(plan->own_tx(worker));
}

TEST(QueuePlan, TooFewQueuesMeanDispatchAndSendingThroughOthers) {
  const auto plan = plan_queues({{}, {0, 1, 2}, 3}, {1, 1, false});
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->poller, (Workers{0}));
  EXPECT_TRUE(plan->dispatch);
  EXPECT_EQ(plan->sender, (Workers{0, 0, 0}));
  EXPECT_TRUE(plan->own_tx(0));
  EXPECT_FALSE(plan->own_tx(2));
}

TEST(QueuePlan, DispatchNeedsTwiceAsManyWorkersAsQueues) {
  const auto plan = plan_queues({{}, {0, 1, 2}, 3, {2, 1, 0}}, {2, 2, false});
  ASSERT_TRUE(plan);
  EXPECT_FALSE(plan->dispatch);
  EXPECT_EQ(plan->poller, (Workers{0, 1}));
  EXPECT_EQ(plan->tx_owner, plan->poller) << "a frame stays on its core";
  EXPECT_TRUE(plan_queues({{}, {0, 1, 2, 3}, 4}, {2, 2, false})->dispatch);
}

TEST(QueuePlan, PortsWithTooFewQueuesUseAllWorkersBetweenThem) {
  QueueWish wish{{}, {0, 1, 2, 3, 4}, 5};
  EXPECT_EQ(plan_queues(wish, {3, 3, false})->poller, (Workers{0, 1, 2}));
  wish.turn = 1;
  EXPECT_EQ(plan_queues(wish, {3, 3, false})->poller, (Workers{3, 4, 0}));
  EXPECT_EQ(plan_queues(wish, {3, 3, false})->tx_owner, (Workers{3, 4, 0}));
  EXPECT_EQ(plan_queues(wish, {5, 5, false})->poller, wish.serving);
}

TEST(QueuePlan, MoreQueuesThanWorkersArePolledInTurn) {
  const auto plan = plan_queues({4U, {0, 1}, 2}, {8, 8, false});
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->poller, (Workers{0, 1, 0, 1}));
  EXPECT_FALSE(plan->dispatch);
}

TEST(QueuePlan, EqualQueuesFollowTheWorkersThatSend) {
  const auto plan = plan_queues({{}, {1}, 2}, {16, 16, true});
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->rx_queues, 2);
  EXPECT_EQ(plan->tx_queues, 2);
  EXPECT_EQ(plan->poller, (Workers{1, 1}));
}

TEST(QueuePlan, EqualQueuesFollowTheConfigurationWhenItSaysSo) {
  const auto plan = plan_queues({1U, {0, 1}, 2}, {16, 16, true});
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->rx_queues, 1);
  EXPECT_EQ(plan->tx_queues, 1);
  EXPECT_TRUE(plan->dispatch);
  EXPECT_EQ(plan->sender, (Workers{0, 0}));
}

TEST(QueuePlan, MoreThanTheDeviceHasIsRefused) {
  EXPECT_FALSE(plan_queues({3U, {0}, 1}, {2, 2, false}));
  EXPECT_FALSE(plan_queues({2U, {0}, 1}, {2, 1, true}));
  EXPECT_FALSE(plan_queues({{}, {0}, 1}, {1, 0, false}));
  EXPECT_TRUE(plan_queues({2U, {0}, 1}, {2, 1, false}));
}

TEST(QueuePlan, ScarceTransmitQueuesBelongToThePortsOwnWorkers) {
  const auto plan = plan_queues({{}, {4, 5}, 6}, {3, 3, false});
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->tx_owner, (Workers{4, 5, 0}));
  EXPECT_EQ(plan->tx_queue_of(5), 1);
  EXPECT_EQ(plan->sender, (Workers{0, 4, 5, 0, 4, 5}));
}

TEST(QueuePlan, SingleQueuesGoToTheLeastLoadedWorkersInTurn) {
  const Workers all{0, 1, 2, 3};
  EXPECT_EQ(rank_workers(all, {1, 1, 1, 1}, 0), (Workers{3, 2, 1, 0}));
  EXPECT_EQ(rank_workers(all, {2, 1, 1, 2}, 0), (Workers{2, 1, 3, 0}));
  const auto plan = plan_queues({{}, all, 4, rank_workers(all, {2, 1, 1, 2}, 1)}, {1, 1, false});
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->poller, (Workers{1}));
  EXPECT_EQ(plan->sender, (Workers{1, 1, 1, 1}));
  EXPECT_EQ(plan->kernel_sender, 1);
}

}  // namespace
}  // namespace sluice::dataplane
