// When a reader spins before it sleeps, in virtual time.
#include "sdk/core/io/spin_policy.hpp"

#include <gtest/gtest.h>

#include <cstdint>

namespace sluice::agentlib {
namespace {

class SpinPolicyTest : public ::testing::Test {
 protected:
  void wait(std::uint64_t wait_us, std::uint64_t preempted_us = 0) {
    const std::uint64_t begin_ns = now_ns_;
    const bool has_spun = spins();
    now_ns_ += wait_us * 1000;
    policy_.record({.begin_ns = begin_ns,
                    .end_ns = now_ns_,
                    .preempted_ns = has_spun ? preempted_us * 1000 : 0,
                    .has_spun = has_spun,
                    .is_local = is_local_});
  }
  // Another thread keeps the CPU during one wait, and the next wait is short again.
  void preempt(std::uint64_t us) {
    wait(us, us);
    wait(0);
  }
  bool spins(std::uint64_t after_ms = 0) const {
    return policy_.should_spin(now_ns_ + (after_ms * kNsPerMs));
  }

  SpinPolicy policy_;
  std::uint64_t now_ns_ = kNsPerSecond;
  bool is_local_ = false;
};

TEST_F(SpinPolicyTest, SpinsOnlyAfterAShortWait) {
  EXPECT_FALSE(spins());
  wait(49);
  EXPECT_TRUE(spins());
  wait(50);
  EXPECT_FALSE(spins());
}

TEST_F(SpinPolicyTest, WithALocalRouterTheOtherAgentMayUseTheCpuDuringAShortWait) {
  is_local_ = true;
  wait(199);
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(spins());
    wait(699, 500);
  }
  wait(700, 600);
  EXPECT_FALSE(spins());
}

TEST_F(SpinPolicyTest, PausesWhenPreemptionHasCostMoreThanSpinningHasSaved) {
  wait(10);
  for (int i = 0; i < 5; ++i)
    preempt(1000);
  EXPECT_TRUE(spins());
  preempt(1000);
  EXPECT_FALSE(spins(19));
  EXPECT_TRUE(spins(20));
}

TEST_F(SpinPolicyTest, APauseLastsAtMost50MsAndRestoresTheBudget) {
  wait(10);
  preempt(1'000'000);
  EXPECT_FALSE(spins(49));
  now_ns_ += 50 * kNsPerMs;
  preempt(5000);
  EXPECT_TRUE(spins());
}

TEST_F(SpinPolicyTest, UndisturbedSpinsPayForRarePreemptions) {
  for (int round = 0; round < 20; ++round) {
    for (int i = 0; i < 101; ++i)
      wait(10);
    preempt(1000);
    ASSERT_TRUE(spins()) << round;
  }
}

}  // namespace
}  // namespace sluice::agentlib
