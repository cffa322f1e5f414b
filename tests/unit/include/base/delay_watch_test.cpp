#include "sluice/base/delay_watch.hpp"

#include <gtest/gtest.h>

namespace sluice::delay_watch_test {
namespace {

class Delays : public testing::Test {
 protected:
  void add(int count, std::uint64_t delay_ms, std::uint64_t gap_ms = 0) {
    for (int i = 0; i < count; ++i) {
      now_ns_ += (gap_ms + delay_ms) * kNsPerMs;
      watch_.add(now_ns_, delay_ms * kNsPerMs);
    }
  }
  void tick(int count, std::uint64_t interval_ms) {
    for (int i = 0; i < count; ++i) {
      now_ns_ += interval_ms * kNsPerMs;
      watch_.tick(now_ns_, 50 * kNsPerMs);
    }
  }
  std::uint64_t typical_ms() const { return watch_.typical_ns(now_ns_) / kNsPerMs; }

  DelayWatch watch_;
  std::uint64_t now_ns_ = 1000 * kNsPerSecond;
};

TEST_F(Delays, AreSlowFromTwoSecondsUntilTheyAreSevenSecondsOld) {
  add(5, 400, 100);
  EXPECT_EQ(typical_ms(), 0U);
  add(1, 400, 100);
  EXPECT_EQ(typical_ms(), 400U);
  add(50, 400, 100);
  EXPECT_EQ(typical_ms(), 400U);
  now_ns_ += 7 * kNsPerSecond;
  EXPECT_EQ(typical_ms(), 0U);
}

TEST_F(Delays, ShortOrRareOnesAreNormal) {
  add(1000, 99);
  EXPECT_EQ(typical_ms(), 0U);
  add(100, 400, 2000);
  EXPECT_EQ(typical_ms(), 0U);
}

TEST_F(Delays, OneLongPauseIsNotSlowButTwoAre) {
  add(1, 60'000);
  add(3, 200);
  EXPECT_EQ(typical_ms(), 0U);
  now_ns_ += 7 * kNsPerSecond;
  add(2, 4000);
  EXPECT_EQ(typical_ms(), 4000U);
}

TEST_F(Delays, OnlyTheLatenessOfATimerCounts) {
  tick(200, 149);
  tick(200, 1);
  EXPECT_EQ(typical_ms(), 0U);
  tick(10, 450);
  EXPECT_EQ(typical_ms(), 400U);
}

}  // namespace
}  // namespace sluice::delay_watch_test
