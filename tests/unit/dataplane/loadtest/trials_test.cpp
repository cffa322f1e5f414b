// Trials and their search, with a Pktgen and a router that are simulated in virtual time.
#include "dataplane/loadtest/trials.hpp"

#include <gtest/gtest.h>
#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <string>

#include "dataplane/loadtest/core_watch.hpp"
#include "dataplane/loadtest/pktgen_trial.hpp"

namespace sluice::loadtest::trials_test {
namespace {

constexpr double kQueue = 1024;

struct World {
  double pktgen_rate = 1e9;
  double router_rate = 1e9;
  bool is_virtual = true;  // a full queue holds Pktgen up; else it loses frames
  double router_stalls_from_s = 1e9;
  double router_stalls_for_s = 0;
  double router_ends_at_s = 1e9;
  double router_is_back_at_s = 1e9;
  double oversleeps_s = 0;  // the thread that gives the orders
  double timers = 1;
  double runs = 1;  // share of the time in which Pktgen has its core; it skips the other bursts
  double classifies = 1;  // share of the received frames
};

// Like the real one, it reads the counters of its devices once a second.
class SimulatedPktgen final : public Pktgen {
 public:
  explicit SimulatedPktgen(const World& world) : world_(world) {}

  Result<PktgenCounts> ask(Order order, std::uint64_t number) override {
    if (order == Order::kClear) {
      sent_ = received_ = 0;
      counts_ = {};
    }
    if (order == Order::kPace) rate_ = kPktgenBurst * 1e9 / static_cast<double>(number);
    if (order == Order::kStart) left_ = number == 0 ? 1e18 : static_cast<double>(number);
    if (order == Order::kStop) left_ = 0;
    counts_.is_sending = left_ > 0;
    counts_.ipv4 = static_cast<std::uint64_t>(std::llround(received_ * world_.classifies));
    counts_.ipv6 = 3;  // the router's neighbour discovery
    return counts_;
  }
  WorkerTimes own_times() const override {
    return {{.waited_ns = static_cast<std::uint64_t>(now_s() * (1 - world_.runs) * 1e9),
             .is_asleep = true}};
  }
  WorkerTimes router_times() const override { return {router_}; }
  double now_s() const override { return static_cast<double>(steps_) * kStepS; }
  void pass_time(double seconds) override {
    for (const double end_s = now_s() + seconds + world_.oversleeps_s; now_s() < end_s;)
      step();
  }

  double all_sent = 0;
  double all_received = 0;

 private:
  static constexpr double kStepS = 1e-3;

  void step() {
    const double stalled_s = now_s() - world_.router_stalls_from_s;
    const bool stalls = stalled_s >= 0 && stalled_s < world_.router_stalls_for_s;
    (stalls ? router_.waited_ns : router_.ran_ns) += 1'000'000;
    const double taken = stalls ? 0 : world_.router_rate * kStepS;
    double sent =
        std::min(left_, std::min(rate_ * world_.timers * world_.runs, world_.pktgen_rate) * kStepS);
    if (world_.is_virtual) sent = std::min(sent, kQueue - queued_ + taken);
    const double passed = std::min(queued_ + sent, taken);
    queued_ = std::min(kQueue, queued_ + sent - passed);
    left_ -= sent;
    sent_ += sent;
    all_sent += sent;
    if (now_s() < world_.router_ends_at_s || now_s() >= world_.router_is_back_at_s) {
      received_ += passed;
      all_received += passed;
    }
    if (++steps_ % 1000 != 0) return;
    counts_.sent_last_second = static_cast<std::uint64_t>(std::llround(sent_)) - counts_.sent;
    counts_.sent += counts_.sent_last_second;
    counts_.received = static_cast<std::uint64_t>(std::llround(received_)) + counts_.ipv6;
  }

  World world_;
  std::uint64_t steps_ = 0;
  double rate_ = 0;
  double left_ = 0;
  double queued_ = 0;
  double sent_ = 0;
  double received_ = 0;
  PktgenCounts counts_;
  ThreadTimes router_;
};

Outcome trial_in(const World& world, double rate, double seconds = 1) {
  SimulatedPktgen pktgen(world);
  return run_trial(pktgen, {.queue_frames = 1024}, rate, seconds).value();
}

struct Searched {
  explicit Searched(const World& world) : pktgen(world) {
    report.method = {.most = 12e6, .is_virtual = world.is_virtual, .is_pktgen = true};
    Series& series = report.series.emplace_back();
    series.least_bytes = series.frame_bytes = 1000;
    series.messages = 4096;
    const auto run = [&](double rate, double seconds) {
      auto outcome = run_trial(pktgen, {.queue_frames = 1024}, rate, seconds);
      sent += static_cast<double>(outcome.value().sent);
      received += static_cast<double>(outcome.value().received);
      return outcome;
    };
    Trials trials(run, [&](std::string_view line) { log += line; }, report.method, series);
    testing::internal::CaptureStderr();
    done = trials.warm_up();
    if (done) done = trials.measure();
    progress = testing::internal::GetCapturedStderr();
  }

  SimulatedPktgen pktgen;
  Report report;
  Status done;
  std::string progress;
  std::string log;
  double sent = 0;
  double received = 0;
};

TEST(PktgenTrials, TheSearchFindsAndNamesTheLimitAndCountsWhatTheRouterDoes) {
  const struct {
    World world;
    Limit limit;
    double rate;
  } rows[] = {
      {{.pktgen_rate = 2e6}, Limit::kGenerator, 2e6},
      {{.router_rate = 3e6}, Limit::kRouter, 3e6},
      {{.router_rate = 3e6, .is_virtual = false}, Limit::kRouter, 3e6},
      {{.pktgen_rate = 2e6, .router_rate = 3e6, .is_virtual = false}, Limit::kGenerator, 2e6},
      {{}, Limit::kCeiling, 12e6}};
  for (const auto& row : rows) {
    const Searched searched(row.world);
    SCOPED_TRACE(searched.progress);
    ASSERT_TRUE(searched.done);
    const Series& series = searched.report.series[0];
    EXPECT_EQ(verdict_of(series.rates.back(), series, searched.report.method).limit, row.limit);
    EXPECT_NEAR(series.rates.back().rate, row.rate, row.rate * 0.035);
    EXPECT_NEAR(searched.sent, searched.pktgen.all_sent, 20);
    EXPECT_NEAR(searched.received, searched.pktgen.all_received, 20);
    EXPECT_TRUE(series.latencies.empty());
  }
}

TEST(PktgenTrials, OnePauseOfTheRouterDoesNotMakeItTheLimit) {
  const World world{.pktgen_rate = 1e6, .router_stalls_from_s = 1.025, .router_stalls_for_s = 0.01};
  ASSERT_EQ(trial_in(world, 2e6).held_up, 1U) << "the pause is at the end of the trial";
  SimulatedPktgen pktgen(world);
  const Method method{.rate = 2e6, .is_virtual = true, .is_pktgen = true};
  Series series;
  const auto run = [&](double rate, double seconds) {
    return run_trial(pktgen, {.queue_frames = 1024}, rate, seconds);
  };
  ASSERT_TRUE(Trials(run, {}, method, series).measure());
  EXPECT_EQ(verdict_of(series.latencies[0], 0, series, method).limit, Limit::kGenerator);
}

TEST(PktgenTrials, TheLogKeepsItsKeys) {
  const Searched searched({});
  EXPECT_TRUE(searched.log.contains(R"({"trial":"first","mpps":12.000,"sent":2400000,)"
                                    R"("received":2400000,"loss":0.000000,"seconds":0.20,)"
                                    R"("late":false})"
                                    "\n"))
      << searched.log;
  EXPECT_TRUE(searched.log.contains(R"({"trial":"pdr confirmation",)"));
  EXPECT_TRUE(searched.log.contains(R"({"result":"ndr","label":"router","frame":1000,)"
                                    R"("mpps":12.000,"loss":0.000000,"confirmed":true,)"
                                    R"("limit":"ceiling",)"));
}

TEST(PktgenTrials, ARouterThatDeliversNothingOrEndsIsAFailure) {
  for (const double ends_at_s : {0.0, 4.0}) {
    const Searched searched({.router_rate = 3e6, .router_ends_at_s = ends_at_s});
    ASSERT_FALSE(searched.done);
    EXPECT_TRUE(searched.done.error().message().contains("no message of 1000 bytes came back"));
    EXPECT_FALSE(searched.log.contains("result"));
  }
}

TEST(PktgenTrials, TheWarmUpOutlastsQuestionsThatPktgenMissedAtItsStart) {
  const Searched searched({.router_ends_at_s = 1, .router_is_back_at_s = 1.6});
  ASSERT_TRUE(searched.done);
  EXPECT_EQ(searched.report.series[0].rates.back().rate, 12e6) << searched.progress;
}

TEST(PktgenTrials, WhatWasNotSentIsNotLost) {
  const Outcome trial = trial_in({.pktgen_rate = 1e6}, 400e6);
  EXPECT_NEAR(static_cast<double>(trial.sent), 1.03e6, 1e4);
  EXPECT_EQ(trial.received, trial.sent);
  EXPECT_FALSE(trial.kept_rate());
}

TEST(PktgenTrials, WhatWaitsForAWorkerWithoutACoreIsNotLost) {
  const Outcome trial = trial_in({.router_stalls_from_s = 0.9, .router_stalls_for_s = 2}, 5000);
  EXPECT_EQ(trial.sent, 5000U);
  EXPECT_EQ(trial.received, 5000U);
}

TEST(PktgenTrials, ATrialWhoseEndNobodySawHasNotPassed) {
  const Outcome trial = trial_in({.pktgen_rate = 0.8e6, .oversleeps_s = 0.5}, 1e6);
  EXPECT_EQ(trial.sent, trial.wanted);
  EXPECT_EQ(verdict_of(trial, 0, {}, {}).limit, Limit::kCore);
}

TEST(PktgenTrials, ATrialMayHaveMoreMessagesThanPktgenCounts) {
  EXPECT_TRUE(trial_in({}, 100e6, 60).kept_rate());
  EXPECT_FALSE(trial_in({.pktgen_rate = 90e6}, 100e6, 60).kept_rate());
}

TEST(PktgenTrials, SeveralThreadsShareTheRateAndTheirLossyCountersAreNotLoss) {
  const PktgenSetup setup{.timers = 4, .skips_missed_bursts = true, .has_lossy_counters = true};
  for (const double router_rate : {1.01e6, 0.9e6}) {
    SimulatedPktgen pktgen(
        {.router_rate = router_rate, .is_virtual = false, .timers = 4, .classifies = 0.7});
    const Outcome trial = run_trial(pktgen, setup, 1e6, 1).value();
    EXPECT_TRUE(trial.kept_rate());
    EXPECT_NEAR(static_cast<double>(trial.received), pktgen.all_received, 1);
    EXPECT_NEAR(pktgen.all_received, std::min(router_rate, 1e6), 2 * kQueue);
  }
}

TEST(PktgenTrials, SkippedBurstsAreMadeUp) {
  EXPECT_FALSE(trial_in({.runs = 0.8}, 1e6).kept_rate());
  SimulatedPktgen pktgen({.runs = 0.8});
  EXPECT_TRUE(run_trial(pktgen, {.skips_missed_bursts = true}, 1e6, 1).value().kept_rate());
}

TEST(CoreWatch, AProgramDoesNotDisturbItself) {
  const WorkerTimes after = {{.waited_ns = 300'000'000, .own_ns = 100'000'000}};
  EXPECT_DOUBLE_EQ(lost_share(WorkerTimes(1), after, 1), 0.2);
}

TEST(CoreWatch, AWorkerHasRunUnlessItWaitsForItsCore) {
  const WorkerTimes before = {{.ran_ns = 7, .waited_ns = 7, .turns = 7}};
  EXPECT_FALSE(have_run(before, before));
  EXPECT_TRUE(have_run(before, {{.ran_ns = 10'000'000, .turns = 7}}));
  EXPECT_TRUE(have_run(before, {{.ran_ns = 8, .turns = 20}}));
  EXPECT_TRUE(have_run(before, {{.ran_ns = 7, .turns = 7, .is_asleep = true}}));
}

TEST(CoreWatch, ReadsTheTimesOfThreadsThatAreNamedWorker) {
  std::array<char, 16> name{};
  ::pthread_getname_np(::pthread_self(), name.data(), name.size());
  ::pthread_setname_np(::pthread_self(), "a-worker");
  const WorkerTimes times = CoreWatch(::getpid(), 0).worker_times();
  ::pthread_setname_np(::pthread_self(), name.data());
  ASSERT_EQ(times.size(), 1U);
  EXPECT_GT(times[0].turns, 0U);
  EXPECT_FALSE(times[0].is_asleep);
}

}  // namespace
}  // namespace sluice::loadtest::trials_test
