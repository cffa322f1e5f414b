// Loses power at every write, fsync, rename and other operation of a history that uses the whole
// store (store_history.hpp), and at every operation of the recovery after it.
//
// A run without a crash records the operations, and copies the disk before each one. For each
// operation, a further run then loses power at the same position. The store's threads race, so that
// run may be at another operation. The copy is then checked as well, so none is left out.
//
// Sanitizers make this slow, so with them only one operation in some tens is tried, a different one
// each time. SLUICE_STORE_SEED repeats the data; SLUICE_STORE_EVERY tries fewer operations.
#include <gtest/gtest.h>

#include <fmt/format.h>

#include <atomic>
#include <cstdlib>
#include <functional>
#include <map>
#include <mutex>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tests/support/store_history.hpp"

namespace sluice::test {
namespace {

using store::Fsync;

#if defined(SLUICE_SANITIZED)
constexpr std::uint64_t kEvery = 40;
#else
constexpr std::uint64_t kEvery = 1;
#endif
// The runs are independent and mostly wait, so several run at once.
constexpr unsigned kAtOnce = 8;

std::uint64_t from_environment(const char* name, std::uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

// The number of a step of the history, and of an operation within that step.
using Position = std::pair<unsigned, unsigned>;

// Follows the operations of one run.
class Tracker {
 public:
  void note(std::string_view name, const std::string& path, unsigned step) {
    position_ = {step, step == position_.first ? position_.second + 1 : 1};
    const std::string action = fmt::format("{} {}", name, path);
    operation_ = fmt::format("{} ({})", action, ++seen_[action]);
  }
  const Position& position() const noexcept { return position_; }
  // Names the last operation by its kind, its file, and how often these have occurred together.
  const std::string& operation() const noexcept { return operation_; }

 private:
  Position position_;
  std::string operation_;
  std::map<std::string, unsigned> seen_;
};

// The disk and the store's promises just before an operation.
struct Point {
  DiskNames disk;
  StoreHistory::Progress progress;
  Position position;
  std::string operation;
};

// The work during which the power is lost. It begins as if a process had been killed at `start`.
struct Workload {
  bool (StoreHistory::*run)() = &StoreHistory::run;
  Fsync fsync = Fsync::kEach;
  Point start = {};
};

class EveryCrash : public ::testing::Test {
 protected:
  void SetUp() override {
    seed_ = from_environment("SLUICE_STORE_SEED", std::random_device{}() % 1'000'000);
    every_ = from_environment("SLUICE_STORE_EVERY", kEvery);
  }

  // Runs the workload without a crash, and returns a point for each of its operations.
  std::vector<Point> points(const Workload& work) const {
    std::vector<Point> points;
    Tracker tracker;
    FaultFs fs(work.start.disk);
    StoreHistory history(fs, work.fsync, seed_, work.start.progress);
    fs.crash_when([&](std::string_view name, const std::string& path, const DiskNames& disk) {
      const StoreHistory::Progress progress = history.progress();
      tracker.note(name, path, progress.steps);
      points.push_back({disk.clone(), progress, tracker.position(), tracker.operation()});
      return false;
    });
    EXPECT_TRUE((history.*work.run)()) << history.progress().step;
    history.close();
    EXPECT_EQ(points.size(), fs.operations());
    return points;
  }

  // Checks what a loss of power would have left of the recorded disk.
  void check_copy(const Workload& work, const Point& point, Loss loss) {
    FaultFs fs(point.disk);
    fs.restart(loss, seed_);
    StoreHistory history(fs, work.fsync, seed_, point.progress);
    ++copies_;
    ASSERT_EQ(history.check(), "") << "in the copy from " << point.progress.step;
  }

  // Runs the workload again, and loses power as soon as it has come as far as `point`, or has
  // ended.
  void crash_and_check(const Workload& work, const Point& point, Loss loss) {
    Tracker tracker;
    FaultFs fs(work.start.disk);
    StoreHistory history(fs, work.fsync, seed_, work.start.progress);
    fs.crash_when([&](std::string_view name, const std::string& path, const DiskNames&) {
      tracker.note(name, path, history.progress().steps);
      return tracker.position() >= point.position;
    });
    const bool has_succeeded = (history.*work.run)();
    history.close();
    ASSERT_TRUE(has_succeeded || fs.crashed()) << history.progress().step;
    if (!fs.crashed() || tracker.operation() != point.operation) check_copy(work, point, loss);
    count(point.progress.step);
    fs.restart(loss, seed_);
    ASSERT_EQ(history.check(), "") << "the last operation was " << tracker.operation() << " during "
                                   << history.progress().step;
  }

  // Loses power at each operation of the workload.
  void crash_during(const Workload& work, Loss loss) {
    const std::vector<Point> all = points(work);
    at_once(all.size(), [&](std::uint64_t n) {
      if ((operations_ + n) % every_ != seed_ % every_) return;
      SCOPED_TRACE(
          fmt::format("seed {}, power lost at {}{}", seed_,
                      work.start.operation.empty() ? "" : work.start.operation + ", again at ",
                      all[n].operation));
      crash_and_check(work, all[n], loss);
    });
    operations_ += all.size();
  }

  void everywhere(Fsync fsync, Loss loss) {
    crash_during({.fsync = fsync}, loss);
    EXPECT_GT(operations_, 300U);
    tell();
  }

  // Runs one(0) to one(count - 1) until one of them fails.
  static void at_once(std::uint64_t count, const std::function<void(std::uint64_t)>& one) {
    std::atomic<std::uint64_t> next = 0;
    std::vector<std::jthread> threads;
    for (unsigned i = 0; i < kAtOnce; ++i) {
      threads.emplace_back([&] {
        for (auto n = next++; n < count && !HasFatalFailure(); n = next++)
          one(n);
      });
    }
  }

  void count(std::string_view step) {
    const std::lock_guard lock(mutex_);
    ++by_step_[std::string(step)];
  }

  void tell() const {
    fmt::print("seed {} operations {} every {} copies {}:", seed_, operations_, every_,
               copies_.load());
    for (const auto& [step, crashes] : by_step_)
      fmt::print(" {}={}", step, crashes);
    fmt::print("\n");
  }

  std::uint64_t seed_ = 0;
  std::uint64_t every_ = 1;
  std::size_t operations_ = 0;
  std::atomic<std::size_t> copies_ = 0;  // The number of calls of check_copy().
  std::mutex mutex_;
  std::map<std::string, unsigned> by_step_;
};

TEST_F(EveryCrash, UnsyncedLost) {
  everywhere(Fsync::kEach, Loss::kAll);
}
TEST_F(EveryCrash, AnyPartOfTheUnsyncedLost) {
  everywhere(Fsync::kEach, Loss::kRandom);
}
TEST_F(EveryCrash, NothingLost) {
  everywhere(Fsync::kEach, Loss::kNone);
}
TEST_F(EveryCrash, WithoutFsyncPerBatch) {
  everywhere(Fsync::kNever, Loss::kRandom);
}

TEST_F(EveryCrash, AgainDuringTheRecovery) {
  constexpr std::size_t kFirst = 12;  // crashes, spread over the history
  const std::vector<Point> all = points({});
  ASSERT_GT(all.size(), 300U);
  for (std::size_t i = 0; i < kFirst; ++i) {
    const Point& first = all[(i * all.size() + seed_ % all.size()) / kFirst];
    crash_during({.run = &StoreHistory::reopen, .start = first}, Loss::kAll);
    // Closing the store at once stops a resumed migration at an arbitrary operation.
    if (first.progress.step.starts_with("migrate"))
      crash_during({.run = &StoreHistory::finish_migration, .start = first}, Loss::kAll);
  }
  EXPECT_GT(operations_, 10 * kFirst);
  tell();
}

}  // namespace
}  // namespace sluice::test
