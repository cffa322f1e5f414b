// When a transmitter counts as stalled, and when its NIC is reopened, in virtual time.
#include "dataplane/io/card/transmit_watch.hpp"

#include <gtest/gtest.h>

namespace sluice::dataplane::transmit_watch_test {
namespace {

using enum link::Transmitter;

struct Transmitters : ::testing::Test {
  link::Transmitter after(unsigned seconds) {
    for (; seconds != 0; --seconds) {
      now_ns += kNsPerSecond;
      counts = {counts.accepted + rates.accepted, counts.finished + rates.finished,
                counts.pauses + rates.pauses};
      watch.count(counts, now_ns);
      watch.look(sight, now_ns);
    }
    return watch.state();
  }
  // Returns the seconds from the stall to the reopening.
  unsigned hang_and_reopen() {
    sight.stalled_queues = 1;
    after(1);
    unsigned seconds = 0;
    for (; !watch.must_reopen() && seconds < 1000; ++seconds)
      after(1);
    sight = {};
    after(1);
    sight = kWorkingNic;
    return seconds;
  }

  static constexpr TransmitWatch::Sight kWorkingNic{true, true, true, 0};
  TransmitWatch watch;
  TransmitWatch::Sight sight = kWorkingNic;
  TransmitWatch::Counts counts{1, 1, 0}, rates;
  std::uint64_t now_ns = 0;
};

TEST_F(Transmitters, AnIdleOrSlowLinkIsLeftAlone) {
  EXPECT_EQ(after(100), kWorking);
  rates = {.accepted = 1, .finished = 1, .pauses = 1000};
  EXPECT_EQ(after(100), kWorking);
}

TEST_F(Transmitters, AHangThatReturnsIsTreatedLessAndLessOften) {
  for (const unsigned seconds : {2U, 8U, 32U, 128U, 128U})
    EXPECT_EQ(hang_and_reopen(), seconds);
  after(600);
  EXPECT_EQ(hang_and_reopen(), 2U);
}

TEST_F(Transmitters, AStallThatEndsByItselfCostsNothing) {
  sight.stalled_queues = 1;
  EXPECT_EQ(after(1), kHung);
  sight.stalled_queues = 0;
  EXPECT_EQ(after(1), kWorking);
  EXPECT_EQ(hang_and_reopen(), 2U);
}

TEST_F(Transmitters, APausedNicIsReopenedOnlyIfItStaysSilentAfterwards) {
  rates.pauses = 1000;
  sight.stalled_queues = 1;
  EXPECT_EQ(after(100), kPaused);
  EXPECT_FALSE(watch.must_reopen());
  rates.pauses = 0;
  EXPECT_EQ(after(3), kHung);
  EXPECT_TRUE(watch.must_reopen());
}

TEST_F(Transmitters, PauseFramesDoNotExcuseOneQueueWhileOthersSend) {
  rates = {.accepted = 9, .finished = 9, .pauses = 1000};
  EXPECT_EQ(hang_and_reopen(), 2U);
}

TEST_F(Transmitters, AMemberThatWasLeftIsReopenedUnlessItWasPaused) {
  for (const unsigned pauses : {1000U, 0U}) {
    rates.pauses = pauses;
    after(3);
    sight.stalled_queues = 1;
    after(1);
    sight = {.has_link = true, .is_nic = true};
    EXPECT_EQ(after(20), pauses != 0 ? kPaused : kHung);
    rates.pauses = 0;
    EXPECT_EQ(after(3), pauses != 0 ? kWorking : kHung);
    EXPECT_EQ(watch.must_reopen(), pauses == 0);
  }
}

TEST_F(Transmitters, ASoftwareDeviceIsNeverReopened) {
  sight = {.has_link = true, .carries = true, .stalled_queues = 1};
  EXPECT_EQ(after(1000), kBlocked);
  EXPECT_FALSE(watch.must_reopen());
  sight = {.has_link = true};
  EXPECT_EQ(after(1), kWorking);
}

TEST_F(Transmitters, ANicThatCountsNothingHangsBeforeItsRingIsFull) {
  after(1);
  rates.accepted = 1;
  EXPECT_EQ(after(4), kWorking);
  EXPECT_EQ(after(1), kHung);
}

TEST_F(Transmitters, MissingCountersAndSingleUncountedFramesAreNoHang) {
  for (unsigned frame = 0; frame < 20; ++frame) {
    ++counts.accepted;
    EXPECT_EQ(after(30), kWorking);
  }
  counts.finished = 0;
  rates.accepted = 1000;
  EXPECT_EQ(after(100), kWorking);
}

}  // namespace
}  // namespace sluice::dataplane::transmit_watch_test
