// Which thread reads the sockets, and how often the library's thread wakes, in virtual time.
#include "sdk/core/io/reader_election.hpp"

#include <gtest/gtest.h>

#include <cstdint>
#include <utility>

#include "sdk/core/engine/common/timers.hpp"

namespace sluice::agentlib {
namespace {

// Plays one thread of the program and the library's thread, as Core does.
class ReaderElectionTest : public ::testing::Test {
 protected:
  using Reader = ReaderElection::Reader;
  using Successor = ReaderElection::Successor;
  using Duty = ReaderElection::Duty;

  ReaderElectionTest() { begin_check(); }

  // The program waits for a message, which arrives after this time.
  void wait(std::uint64_t us) {
    if (election_.claim() == Reader::kLibrary) wake_library();
    if (election_.cancel_alarm()) set_alarm(kNever);
    election_.begin_poll(kNever);
    pass(us);
    election_.end_poll(us * 1000);
    election_.count_read();
    election_.release(Reader::kProgram);
    if (election_.leave(false) == Successor::kLibrary)
      set_alarm(now_ns_ + ReaderElection::kTakeoverNs);
  }
  void pass(std::uint64_t us) {
    const std::uint64_t end_ns = now_ns_ + (us * 1000);
    while (library_due_ns_ <= end_ns) {
      now_ns_ = std::exchange(library_due_ns_, kNever);
      ++wake_ups_;
      election_.end_sleep();
      if (election_.end_check() == Duty::kCheckAgain) begin_check();
    }
    now_ns_ = end_ns;
  }
  void serve(int requests, std::uint64_t wait_us, std::uint64_t handler_us) {
    for (int i = 0; i < requests; ++i) {
      wait(wait_us);
      pass(handler_us);
    }
  }
  bool library_reads() const { return election_.reader() == Reader::kLibrary; }

  ReaderElection election_;
  int wake_ups_ = 0;      // These are the wake-ups of the library's thread.
  int system_calls_ = 0;  // The program makes these for the library's thread.

 private:
  void begin_check() {
    election_.begin_check();
    library_due_ns_ = now_ns_ + ReaderElection::kTakeoverNs;
  }
  void set_alarm(std::uint64_t time_ns) {
    ++system_calls_;
    library_due_ns_ = time_ns;
  }
  void wake_library() {
    ++wake_ups_;
    election_.release(Reader::kLibrary);
    begin_check();
  }

  std::uint64_t now_ns_ = 0;
  std::uint64_t library_due_ns_ = kNever;
};

TEST_F(ReaderElectionTest, OneThreadOfTheProgramReadsAndHandsOverToAWaitingOne) {
  EXPECT_EQ(election_.claim(), Reader::kNone);
  EXPECT_EQ(election_.claim(), Reader::kProgram);
  EXPECT_EQ(election_.leave(true), Successor::kNobody);
  election_.release(Reader::kProgram);
  EXPECT_EQ(election_.leave(true), Successor::kWaiter);
  EXPECT_EQ(election_.leave(false), Successor::kNobody);
}

TEST_F(ReaderElectionTest, TheProgramTakesOverFromTheLibrary) {
  pass(2000);
  EXPECT_EQ(election_.claim(), Reader::kLibrary);
  election_.release(Reader::kLibrary);
  EXPECT_EQ(election_.reader(), Reader::kProgram);
}

TEST_F(ReaderElectionTest, TheLibraryReadsTwoMillisecondsAfterALongWait) {
  wait(100'000);
  pass(1999);
  EXPECT_FALSE(library_reads());
  pass(1);
  EXPECT_TRUE(library_reads());
}

TEST_F(ReaderElectionTest, TheLibraryReadsWithinFourMillisecondsAfterAnyHistory) {
  for (const std::uint64_t wait_us : {10U, 700U, 1999U, 2000U, 3000U, 4100U, 50'000U}) {
    for (int requests = 0; requests < 12; ++requests) {
      wait(20'000);
      serve(requests, wait_us, 30);
      pass(4000);
      ASSERT_TRUE(library_reads()) << requests << " waits of " << wait_us << " us";
    }
  }
}

TEST_F(ReaderElectionTest, TheLibrarySleepsThroughALongWait) {
  wait(60'000'000);
  EXPECT_LE(wake_ups_, 2);
}

TEST_F(ReaderElectionTest, ALightlyLoadedProgramDoesNotWakeTheLibrary) {
  wait(20'000);
  wake_ups_ = 0;
  for (int i = 0; i < 100; ++i) {
    wait(20'000);
    serve(3, 100, 1500);
  }
  EXPECT_EQ(wake_ups_, 0);
}

TEST_F(ReaderElectionTest, ASpuriousAlarmSendsTheLibraryBackToSleepUntilTheProgramLeaves) {
  election_.claim();
  ASSERT_EQ(election_.end_check(), Duty::kSleep);
  election_.end_sleep();
  EXPECT_EQ(election_.end_check(), Duty::kSleep);
  election_.release(Reader::kProgram);
  EXPECT_EQ(election_.leave(false), Successor::kLibrary);
  EXPECT_EQ(election_.leave(false), Successor::kNobody) << "the alarm must not be postponed";
}

TEST_F(ReaderElectionTest, AProgramThatPollsKeepsTheLibraryFromReading) {
  for (int i = 0; i < 100; ++i) {
    election_.count_read();
    pass(1500);
    ASSERT_FALSE(library_reads());
  }
}

TEST_F(ReaderElectionTest, ABusyProgramSoonStopsSettingTheAlarm) {
  for (const std::uint64_t wait_us : {20U, 400U, 1500U}) {
    wait(20'000);
    system_calls_ = 0;
    serve(10'000, wait_us, 5);
    EXPECT_LE(system_calls_, 12) << wait_us;
  }
}

TEST_F(ReaderElectionTest, AProgramThatGetsBurstsSetsTheAlarmOnceForEach) {
  const auto serve_bursts = [&](int bursts, int requests) {
    for (int i = 0; i < bursts; ++i) {
      wait(20'000);
      serve(requests - 1, 30, 5);
    }
  };
  serve_bursts(2, 32);
  system_calls_ = 0;
  serve_bursts(100, 32);
  EXPECT_EQ(system_calls_, 100);

  serve_bursts(3, 1);
  wake_ups_ = 0;
  serve_bursts(100, 1);
  EXPECT_EQ(wake_ups_, 0);
}

TEST_F(ReaderElectionTest, ATimerWakesAReaderOnlyIfOneWouldSleepBeyondIt) {
  election_.begin_poll(500);
  election_.begin_poll(300);
  EXPECT_FALSE(election_.shorten_poll(500));
  EXPECT_TRUE(election_.shorten_poll(499));
  EXPECT_FALSE(election_.shorten_poll(1)) << "the reader has been woken already";
  election_.end_poll(0);
  EXPECT_TRUE(election_.has_pollers());
  election_.end_poll(0);
  EXPECT_FALSE(election_.has_pollers());
  election_.begin_poll(500);
  election_.end_poll(0);
  EXPECT_FALSE(election_.shorten_poll(1));
}

}  // namespace
}  // namespace sluice::agentlib
