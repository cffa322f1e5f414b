// The size of the send window, and whose fault a late confirmation is.
#include <gtest/gtest.h>

#include "controlplane/cluster/replication/protocol/lag.hpp"
#include "controlplane/cluster/replication/protocol/send_window.hpp"

namespace sluice::replication::pacing_test {
namespace {

class SendWindowTest : public ::testing::Test {
 protected:
  // Fills the window, and lets the peer confirm it after this time.
  void exchange(std::uint64_t took_ms) {
    window_.note_sent(window_.limit_bytes());
    window_.add({.sent_ns = now_ns_});
    window_.confirm(now_ns_ += took_ms * kNsPerMs);
  }

  SendWindow window_;
  std::uint64_t now_ns_ = kNsPerSecond;
};

TEST_F(SendWindowTest, AShapersBurstDoesNotReopenANarrowLink) {
  exchange(3000);
  EXPECT_LT(window_.limit_bytes(), 1200U);
  for (int i = 0; i < 20; ++i)
    exchange(10);
  EXPECT_LT(window_.limit_bytes(), 1500U);
}

TEST_F(SendWindowTest, GrowsWhenTheLinkHasRecovered) {
  exchange(3000);
  for (int i = 0; i < 220; ++i)
    exchange(10);
  EXPECT_GT(window_.limit_bytes(), 1U << 20);
}

TEST(LagTest, APeerThatCatchesUpOnlyForMomentsStaysBehind) {
  Lag lag;
  for (std::uint64_t second = 1; second < 20; second += 3) {
    lag.expect(second * kNsPerSecond);
    lag.catch_up((second + 2) * kNsPerSecond);
  }
  EXPECT_EQ(lag.ns(21 * kNsPerSecond), 20 * kNsPerSecond);
  EXPECT_EQ(lag.ns(25 * kNsPerSecond), 0U);
}

TEST(LagTest, AStallOfThisRouterIsNotThePeersLag) {
  Lag lag;
  lag.expect(kNsPerSecond);
  lag.excuse(kNsPerSecond, 20 * kNsPerSecond);
  EXPECT_EQ(lag.ns(20 * kNsPerSecond), 0U);
  EXPECT_EQ(lag.ns(22 * kNsPerSecond), 2 * kNsPerSecond);
}

}  // namespace
}  // namespace sluice::replication::pacing_test
