#include "dataplane/app/worker_watch.hpp"

#include <gtest/gtest.h>

#include <memory>

namespace sluice::dataplane {
namespace {

// Worker 0 is busy, and worker 1 sleeps.
class WorkerWatchTest : public ::testing::Test {
 protected:
  WorkerWatchTest() {
    status_->workers = 2;
    status_->worker[0].core = 4;
    status_->worker[1].core = 7;
    readers_.add(0);
    readers_.online(0);
    readers_.add(1);
    wake_sleeper();
    EXPECT_TRUE(check());
  }
  void end_burst() { readers_.quiescent(0); }
  void wake_sleeper() { ++status_->counters[1].loops; }
  bool check() { return watch_.check(now_ns_ += WorkerWatch::kPeriodNs); }
  std::string complaint() const {
    const Status ok = watch_.require_progress();
    return ok ? "" : ok.error().message();
  }

  std::unique_ptr<link::StatusRegion> status_ = std::make_unique<link::StatusRegion>();
  Readers readers_;
  WorkerWatch watch_{*status_, readers_};
  std::uint64_t now_ns_ = 0;
};

TEST_F(WorkerWatchTest, EveryWorkerMustAdvanceButNotInTheSamePeriod) {
  end_burst();
  EXPECT_FALSE(check());
  wake_sleeper();
  EXPECT_TRUE(check());
  EXPECT_FALSE(check());
}

TEST_F(WorkerWatchTest, NamesAWorkerThatHangsInABurstUntilItResumes) {
  for (unsigned i = 0; i < WorkerWatch::kHungChecks; ++i) {
    EXPECT_EQ(complaint(), "");
    wake_sleeper();
    EXPECT_FALSE(check());
  }
  EXPECT_TRUE(complaint().contains("core 4")) << complaint();
  end_burst();
  EXPECT_TRUE(check());
  EXPECT_EQ(complaint(), "");
}

TEST_F(WorkerWatchTest, AWorkerThatNeverWakesUpHangsToo) {
  status_->worker[1].sleeping = 1;
  for (unsigned i = 0; i < WorkerWatch::kHungChecks; ++i) {
    end_burst();
    EXPECT_FALSE(check());
  }
  EXPECT_TRUE(complaint().contains("core 7")) << complaint();
}

TEST_F(WorkerWatchTest, APauseOfTheMachineIsNotAHang) {
  now_ns_ += 3600 * kNsPerSecond;
  EXPECT_FALSE(check());
  EXPECT_EQ(complaint(), "");
  end_burst();
  wake_sleeper();
  EXPECT_TRUE(check());
}

}  // namespace
}  // namespace sluice::dataplane
