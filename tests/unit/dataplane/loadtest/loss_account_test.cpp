// Where a load test says that its messages were lost, and how long it waits for the first ones.
#include "dataplane/loadtest/loss_account.hpp"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <array>
#include <random>

#include "dataplane/loadtest/counts_socket.hpp"
#include "dataplane/loadtest/link_wait.hpp"
#include "dataplane/loadtest/trials.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::loadtest::loss_account_test {
namespace {

Outcome lossy_trial() {
  return {.rate = 1000, .seconds = 1, .wanted = 1000, .sent = 1000, .received = 980};
}

// Like a real router, this one reports the losses of its NICs only after a wait.
Outcome accounted(Outcome trial, const RouterCounts& router) {
  account_for(trial, RouterCounts(), [&](CountsRequest request) {
    RouterCounts counts = router;
    if (request != CountsRequest::kSettled) counts.overflows = counts.unsent = 0;
    return counts;
  });
  return trial;
}

std::string places_of(const Outcome& trial) {
  return trial.lost ? places_text(*trial.lost) : "unknown";
}

Report report_of(Outcome trial) {
  Report report;
  report.series.emplace_back().latencies.push_back(std::move(trial));
  return report;
}

TEST(LossAccount, TheVerdictNamesThePlaceAndAPauseExplainsOnlyOverflows) {
  using enum Limit;
  const struct {
    RouterCounts router;
    const char* places;
    Limit limit;
    Limit with_pause;
    std::uint64_t missed = 0;
    std::uint64_t unsent = 0;
  } rows[] = {
      {{.received = 980, .forwarded = 980}, "20 in the generator", kGenerator, kCore, 0, 20},
      {{.received = 1000, .forwarded = 1000}, "20 in the generator", kGenerator, kCore, 20},
      {{.received = 980, .forwarded = 980}, "20 on the way in", kWayIn, kWayIn},
      {{.received = 1000, .forwarded = 1000}, "20 on the way out", kWayOut, kWayOut},
      {{.received = 1000, .forwarded = 980, .rejected = 20}, "20 in the router", kRouter, kRouter},
      {{.received = 980, .forwarded = 980, .overflows = 20}, "20 in the router", kRouter, kCore},
      {{.received = 1000, .forwarded = 1000, .unsent = 20}, "20 in the router", kRouter, kCore},
      {{.received = 980, .forwarded = 980, .counting = Overflows::kImplied},
       "20 in the router",
       kRouter,
       kCore},
      {{.received = 998, .forwarded = 995},
       "1 in the generator, 2 on the way in, 3 in the router, 14 on the way out",
       kWayOut,
       kWayOut,
       1}};
  for (const auto& row : rows) {
    Outcome trial = lossy_trial();
    trial.missed = row.missed;
    trial.unsent = row.unsent;
    trial = accounted(std::move(trial), row.router);
    EXPECT_EQ(places_of(trial), row.places);
    EXPECT_EQ(verdict_of(trial, 0, {}, {}).limit, row.limit) << row.places;
    trial.lost_core = 0.5;
    EXPECT_EQ(verdict_of(trial, 0, {}, {}).limit, row.with_pause) << row.places;
  }
}

TEST(LossAccount, ThePlacesAddUpWhateverTheCountersSay) {
  std::mt19937 random(1);
  for (int i = 0; i < 10'000; ++i) {
    Outcome trial = lossy_trial();
    for (auto* count : {&trial.missed, &trial.unsent, &trial.replies})
      *count = random() % 30;
    const RouterCounts router{.received = 950 + random() % 100,
                              .forwarded = 950 + random() % 100,
                              .overflows = random() % 30,
                              .unsent = random() % 30};
    trial = accounted(std::move(trial), router);
    if (trial.has_other_traffic) {
      ASSERT_GT(router.received, trial.sent + trial.replies);
      continue;
    }
    const LossAccount lost = trial.lost.value_or(LossAccount());
    ASSERT_EQ(lost.generator + lost.way_in + lost.router + lost.way_out, 20U);
    ASSERT_LE(std::max({lost.generator, lost.way_in, lost.router, lost.way_out}), 20U);
  }
}

TEST(LossAccount, MessagesThatAStalledRouterForwardsLateAreItsLoss) {
  Outcome trial = lossy_trial();
  account_for(trial, RouterCounts(), [](CountsRequest request) {
    const std::uint64_t count = request == CountsRequest::kSettled ? 1000 : 980;
    return RouterCounts{.received = count, .forwarded = count};
  });
  EXPECT_EQ(places_of(trial), "20 in the router");
}

TEST(LossAccount, OtherFramesDoNotHideTheRoutersLoss) {
  Outcome trial = lossy_trial();
  trial.received = 1000;
  trial.includes_other_frames = true;
  EXPECT_EQ(places_of(accounted(std::move(trial), {.received = 1000, .forwarded = 999})),
            "1 in the router");
}

TEST(LossAccount, TheReportSaysWhatTheCountersCannotDecide) {
  Report restarted = report_of(accounted(lossy_trial(), {.instance = 2}));
  restarted.method.crosses_network = true;
  EXPECT_TRUE(summary_of(restarted).headline.contains("either the router or the network"));
  EXPECT_TRUE(to_text(restarted).contains("The router's counters were not available"));
  const RouterCounts kernel{.received = 980, .forwarded = 980, .counting = Overflows::kUnknown};
  EXPECT_EQ(summary_of(report_of(accounted(lossy_trial(), kernel))).headline,
            "The limit was the way in or the router's receive queue.");
}

TEST(LossAccount, OtherTrafficDoesNotAcquitTheRouter) {
  Report report = report_of(accounted(lossy_trial(), {.received = 1020, .forwarded = 1000}));
  report.method.crosses_network = true;
  EXPECT_EQ(summary_of(report).headline, "The limit was either the router or the network.");
  EXPECT_TRUE(to_text(report).contains("also carried other messages"));
  for (const RouterCounts& router :
       {RouterCounts{.received = 1000, .forwarded = 1000, .overflows = 20},
        RouterCounts{.received = 1500, .forwarded = 1500, .overflows = 30},
        RouterCounts{.received = 1005, .forwarded = 985}}) {
    EXPECT_EQ(places_of(accounted(lossy_trial(), router)), "20 in the router") << router.received;
  }
}

TEST(LossAccount, OtherTrafficIsNotMistakenForAStalledRouter) {
  Outcome trial = lossy_trial();
  std::uint64_t count = 970;
  account_for(trial, RouterCounts(), [&](CountsRequest) {
    count += 15;
    return RouterCounts{.received = count, .forwarded = count};
  });
  EXPECT_EQ(places_of(trial), "unknown");
}

TEST(LossAccount, JsonKeepsItsValueForALimitThatMayBeTheRouter) {
  const RouterCounts kernel{.received = 980, .forwarded = 980, .counting = Overflows::kUnknown};
  for (const RouterCounts& router : {kernel, RouterCounts{.instance = 2}}) {
    Report report;
    report.method.crosses_network = true;
    Series& series = report.series.emplace_back();
    series.trials.push_back(accounted(lossy_trial(), router));
    series.rates.push_back({"ndr", 0, 990, 1000});
    EXPECT_TRUE(to_json(report).contains(R"("limit":"router")"));
    EXPECT_TRUE(to_json(report).contains(R"("limit_is_uncertain":true)"));
    EXPECT_FALSE(summary_of(report).is_of_router);
    EXPECT_NE(rate_table(report).rows[0].back(), "the router");
    EXPECT_FALSE(to_text(report).contains("limit was the router"));
    EXPECT_FALSE(to_text(report).contains("not the router"));
  }
}

TEST(LossAccount, AFullKernelInterfaceIsNoEvidenceAgainstTheRouter) {
  Outcome trial = lossy_trial();
  trial.sent = trial.received;
  trial.held_up_share = 0.5;
  EXPECT_EQ(verdict_of(trial, 0, {}, {.is_virtual = true, .crosses_network = true}).limit,
            Limit::kRouterOrNetwork);
}

TEST(LossAccount, TheWayOutIncludesWhatTheGeneratorCannotCount) {
  Report report = report_of(accounted(lossy_trial(), {.received = 1000, .forwarded = 1000}));
  report.method.is_pktgen = true;
  EXPECT_TRUE(to_text(report).contains("only in its extended counters"));
  report.method.hides_overflows = true;
  EXPECT_TRUE(summary_of(report).headline.contains("way out or the generator's receive queue"));
}

TEST(LossAccount, TotalsAreFourConsistentNumbers) {
  EXPECT_EQ(totals_text(parse_totals("9 5 1 2\n").value_or(GeneratorCounts())), "9 5 1 2");
  for (const char* text : {"", "9 5 1", "9 5 1 2 3", "5 9 0 0", "-1 5 0 0", "9 5 x 2"})
    EXPECT_FALSE(parse_totals(text)) << text;
}

TEST(CountsSocket, TheAnswerOfAnEarlierReleaseIsNotMisread) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends.data()), 0);
  const UniqueFd command(ends[0]);
  const UniqueFd generator(ends[1]);
  const std::array<WorkerCount, 8> counts{};
  for (std::size_t workers = 0; workers <= counts.size(); ++workers) {
    for (int i = 0; i < 2; ++i)
      ASSERT_GE(::send(command.get(), counts.data(), workers * sizeof(WorkerCount), 0), 0);
    EXPECT_FALSE(request_router_counts(generator.get(), CountsRequest::kRouter));
    EXPECT_EQ(request_worker_counts(generator.get()).size(), workers);
  }
}

TEST(FirstMessages, ALinkHasAMinuteToComeUp) {
  int waited_s = 0;
  EXPECT_TRUE(wait_for_link("03:00.0", [&] { return ++waited_s > 55; }));
  const Status never = wait_for_link("03:00.0", [] { return false; });
  ASSERT_FALSE(never);
  EXPECT_TRUE(never.error().message().contains("NIC 03:00.0 has no link"));
}

// Returns the error of a warm-up in which only `strays` arrive for the first `silent_s` seconds.
std::string warm_up_error(double silent_s, const ReadRouter& router, std::uint64_t strays = 0) {
  const Method method;
  Series series;
  const auto run = [&](double /*rate*/, double seconds) {
    silent_s -= seconds;
    return Outcome{
        .sent = 100, .received = silent_s > 0 ? strays : 100, .includes_other_frames = strays != 0};
  };
  const Status done = Trials(run, {}, method, series, router).warm_up();
  return done ? "" : std::string(done.error().message());
}

// Returns the duration of a warm-up in which half of the messages are lost for `lossy_s` seconds.
// The router either rejects them, or forwards them to a lossy network.
double warm_up_seconds(double lossy_s, bool are_rejected) {
  const Method method;
  Series series;
  RouterCounts counts;
  double now_s = 0;
  const auto run = [&](double /*rate*/, double seconds) {
    const std::uint64_t lost = now_s < lossy_s ? 50 : 0;
    const std::uint64_t rejected = are_rejected ? lost : 0;
    now_s += seconds;
    counts.received += 100;
    counts.forwarded += 100 - rejected;
    counts.rejected += rejected;
    return Outcome{.sent = 100, .received = 100 - lost};
  };
  EXPECT_TRUE(Trials(run, {}, method, series, [&](CountsRequest) { return counts; }).warm_up());
  return now_s;
}

TEST(FirstMessages, TheWarmUpWaitsForHostsThatTheRouterHasNotResolved) {
  EXPECT_NEAR(warm_up_seconds(5, true), 5.25, 0.01);
  EXPECT_NEAR(warm_up_seconds(99, true), 15, 0.3) << "a lasting loss is left to the trials";
  EXPECT_NEAR(warm_up_seconds(99, false), 3.25, 0.1) << "the router does not cause this loss";
}

TEST(FirstMessages, TheWarmUpOutlastsABlockedSwitchPortOrNamesThePlace) {
  EXPECT_EQ(warm_up_error(35, {}), "");
  EXPECT_TRUE(warm_up_error(99, {}, 2).starts_with("too few messages"));
  RouterCounts counts;
  const ReadRouter router = [&](CountsRequest) { return counts; };
  EXPECT_TRUE(warm_up_error(99, router).contains("lost on the way in"));
  counts.links_down = 1;
  EXPECT_TRUE(warm_up_error(99, router).contains("A port of the router has no link"));
}

}  // namespace
}  // namespace sluice::loadtest::loss_account_test
