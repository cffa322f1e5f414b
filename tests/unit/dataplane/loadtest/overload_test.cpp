// The trials above the NDR, against a router that is only a formula.
#include "dataplane/loadtest/overload.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "dataplane/loadtest/trials.hpp"

namespace sluice::loadtest::overload_test {
namespace {

constexpr double kNdr = 10'000;

void add_class(Outcome& trial, Kind kind, std::size_t number, std::uint32_t sent,
               std::uint32_t arrived) {
  auto& result = trial.of_kind[std::to_underlying(kind)][number];
  result = std::make_unique<ClassResult>();
  result->sent = sent;
  for (std::uint32_t i = 0; i < arrived; ++i)
    result->order.add(i);
}

// The router delivers 9000 messages in a second, and loses only those of class 1.
Outcome trial_at(double rate, double generator_rate = 1e9) {
  const auto sent = static_cast<std::uint32_t>(std::min(rate, generator_rate));
  const std::uint32_t arrived = std::min(sent, 9000U);
  Outcome trial{.rate = rate,
                .asked_seconds = 1,
                .seconds = 1,
                .wanted = static_cast<std::uint64_t>(rate),
                .sent = sent,
                .received = arrived};
  add_class(trial, Kind::kToAgent, 1, sent - (sent / 10), arrived - (sent / 10));
  add_class(trial, Kind::kToAgent, 7, sent / 10, sent / 10);
  return trial;
}

struct Overloaded {
  explicit Overloaded(const std::function<Outcome(double)>& router, Method method = {},
                      double ndr = kNdr) {
    report.method = std::move(method);
    report.method.overload = true;
    Series& series = report.series.emplace_back();
    series.least_bytes = series.frame_bytes = 106;
    series.mean_bytes = 106;
    series.messages = 100;
    series.rates = {{"pdr", 0.005, ndr, 0}, {"ndr", 0, ndr, 0}};
    testing::internal::CaptureStderr();
    done = Trials([&](double rate, double) { return router(rate); }, {}, report.method, series)
               .overload();
    testing::internal::GetCapturedStderr();
  }

  Report report;
  Status done;
};

TEST(LoadTestOverload, ReportsTheGoodputAndTheLossOfEachClass) {
  const Overloaded test([](double rate) { return trial_at(rate); });
  ASSERT_TRUE(test.done);
  const std::string text = to_text(test.report);
  EXPECT_TRUE(text.contains(
      "106 bytes: at 3 times the NDR, the goodput was 9.0 k/s, or 90 % of the NDR. The loss was "
      "77.78 % in class 1, 0 % in class 7.\n"))
      << text;
  EXPECT_TRUE(text.contains(
      "   FRAMES       LOAD   OFFERED  GOODPUT  OF NDR     LOST  CLASS 1 LOST  CLASS 7 LOST  LOAD "
      "REACHED\n"
      "106 bytes  1.5 x NDR  15.0 k/s  9.0 k/s    90 %  40.00 %       44.44 %           0 %  "
      "yes\n"))
      << text;
  EXPECT_TRUE(to_json(test.report)
                  .contains(R"({"factor":3,"rate":30000,"offered":30000,"reached":true,)"
                            R"("goodput":9000,"goodput_of_ndr":0.9000,"loss":0.7,"refused":0,)"
                            R"("classes":[{"class":1,"sent":27000,"delivered":6000,)"
                            R"("loss":0.777777778},{"class":7,"sent":3000,"delivered":3000,)"
                            R"("loss":0}],"trial":{"rate":30000,)"));
  const std::string page = to_page(test.report);
  EXPECT_TRUE(page.contains(">77.78 %</text>"));
  EXPECT_TRUE(page.contains(">0 %</text>"));
}

TEST(LoadTestOverload, ALoadThatWasNotReachedIsNamedWithItsCause) {
  const auto capped = [](double rate) { return trial_at(rate, 20'000); };
  const Overloaded slow(capped);
  EXPECT_TRUE(to_text(slow.report)
                  .contains("3 times the NDR (30.0 k/s) was not reached, because the generator "
                            "could send only 20.0 k/s. At 2.00 times the NDR, the goodput was"));
  EXPECT_TRUE(to_json(slow.report).contains(R"("reached":false,"limit":"generator")"));
  EXPECT_TRUE(to_page(slow.report).contains(">3 x NDR (not reached)</text>"));
  const Overloaded full(capped, {.link_bits_per_s = 20'000.0 * (106 + 24) * 8});
  EXPECT_TRUE(to_text(full.report).contains("because the link carries at most 20.0 k/s"));
  EXPECT_TRUE(to_text(full.report).contains("no: the link\n"));
}

TEST(LoadTestOverload, TheGeneratorsOwnLossIsNotPassedOffAsTheRouters) {
  const Overloaded test([](double rate) {
    Outcome trial = trial_at(rate);
    trial.missed = trial.sent - trial.received;
    return trial;
  });
  EXPECT_TRUE(to_text(test.report).contains("in class 7. The limit was the generator: "));
}

TEST(LoadTestOverload, WhatAVirtualPortRefusesIsLostInTheRouter) {
  Outcome trial = trial_at(3 * kNdr);
  trial.refused = 20'000;
  account_for(trial, RouterCounts(), [](CountsRequest) {
    return RouterCounts{.received = 9000, .forwarded = 9000, .overflows = 1000};
  });
  EXPECT_EQ(places_text(trial.lost.value_or(LossAccount())), "21000 in the router");
}

TEST(LoadTestOverload, DuplicatesAndUnansweredRequestsAreNoGoodput) {
  Outcome trial = trial_at(3 * kNdr);
  for (std::uint32_t i = 0; i < 500; ++i)
    trial.of_kind[0][1]->order.add(5999 - i);
  trial.received += 500;
  EXPECT_EQ(goodput_of(trial, {}), 9000);
  add_class(trial, Kind::kReply, 1, 27'000, 4000);
  EXPECT_EQ(goodput_of(trial, {.replies = true}), 4000);
}

TEST(LoadTestOverload, PktgenHasOnlyTotals) {
  const Overloaded test(
      [](double rate) {
        Outcome trial = trial_at(rate);
        trial.of_kind = {};
        return trial;
      },
      {.is_pktgen = true});
  const std::string text = to_text(test.report);
  EXPECT_TRUE(text.contains("or 90 % of the NDR. The loss was 70.00 %.\n")) << text;
  EXPECT_TRUE(text.contains("Pktgen cannot count traffic classes"));
  EXPECT_FALSE(to_page(test.report).contains("Loss per class"));
}

TEST(LoadTestOverload, ADisturbedTrialIsRepeatedAndThenMarked) {
  const Overloaded test([](double rate) {
    Outcome trial = trial_at(rate);
    trial.router_lost_core = rate > 2 * kNdr ? 0.05 : 0;
    return trial;
  });
  EXPECT_EQ(test.report.series[0].overloads[0].outcome.tries, 1U);
  EXPECT_EQ(test.report.series[0].overloads[1].outcome.tries, 3U);
  EXPECT_TRUE(to_text(test.report).contains("Other programs used a core for 5.0 % of the time."));
}

TEST(LoadTestOverload, ARouterThatDoesNotRecoverFailsTheTestButKeepsItsResult) {
  const Overloaded test(
      [](double rate) { return Outcome{.rate = rate, .seconds = 1, .wanted = 100, .sent = 100}; });
  ASSERT_FALSE(test.done);
  EXPECT_TRUE(test.done.error().message().starts_with("after the overload"));
  EXPECT_TRUE(to_text(test.report).contains("or 0 % of the NDR. The loss was 100 %."));
}

TEST(LoadTestOverload, WithoutAnNdrThereAreNoTrials) {
  const Overloaded test([](double rate) { return trial_at(rate); }, {}, 0);
  EXPECT_TRUE(to_text(test.report).contains("no overload trials, because the search found no NDR"));
  EXPECT_TRUE(to_json(test.report).contains(R"("overload":[])"));
}

TEST(LoadTestOverload, EverySenderSendsBothClasses) {
  const auto classes = overload_classes({});
  for (const std::size_t senders : {1U, 10U, 128U, 2048U}) {
    for (std::size_t sender = 0; sender < senders; ++sender) {
      std::size_t high = 0;
      for (std::size_t turn = 0; turn < classes.size(); ++turn)
        high += classes[((turn * senders) + sender) % classes.size()] == 7 ? 1 : 0;
      ASSERT_EQ(high, 101U) << "sender " << sender << " of " << senders;
    }
  }
}

TEST(LoadTestOverload, ASmallLossIsNotRoundedAway) {
  EXPECT_EQ(loss_text(1e-7), "<0.01 %");
  EXPECT_EQ(loss_text(1 - 1e-7), ">99.99 %");
}

}  // namespace
}  // namespace sluice::loadtest::overload_test
