// What one router keeps of its agents' reports: rates, times, and the bounds of its tables.
#include <gtest/gtest.h>

#include <string>

#include "controlplane/delivery/calls/stats_messages.hpp"
#include "tests/unit/controlplane/delivery/calls/reporting_router.hpp"

namespace sluice::calls::table_test {
namespace {

constexpr std::uint32_t kIntervalS = controlplane::CallReports::kLeastIntervalS;

std::size_t rows_of(const ReportingRouter& router) {
  std::size_t rows = 0;
  router.call_stats.table().for_each([&](auto, auto, const auto&, const auto&) { ++rows; });
  return rows;
}

TEST(CallTimes, QuantilesAreWithinAnEighth) {
  for (std::uint64_t us = 4; us < 1'000'000'000; us = us * 9 / 8 + 1) {
    Histogram<std::uint32_t> times;
    times.add(time_bucket(3 * us), 2);
    times.add(time_bucket(us), 98);
    const auto ns = static_cast<double>(us) * 1000;
    EXPECT_NEAR(static_cast<double>(times.quantile_ns(0.5)), ns, ns / 8);
    EXPECT_NEAR(static_cast<double>(times.quantile_ns(0.99)), 3 * ns, 3 * ns / 8);
  }
}

TEST(CallTable, ASteadyCallerHasALevelRateFromItsFirstReportOn) {
  ReportingRouter router;
  for (std::uint32_t second = 0; second < 700; ++second) {
    if (second % kIntervalS == 0) router.report({.to = "price", .calls = 12 * kIntervalS});
    ASSERT_NEAR(router.row("price")->rates(router.now_s()).calls, 12, 1e-9) << second;
    router.pass(1);
  }
  const ServiceCalls& calls = *router.row("price");
  for (std::uint32_t age = 1; age <= kHistorySteps; ++age)
    EXPECT_NEAR(calls.step(router.now_s() / kStepS - age)->sums.calls, 12 * kStepS, 1e-9) << age;
  router.pass(kWindowS + 2 * kStepS);
  EXPECT_EQ(calls.rates(router.now_s()).calls, 0);
  EXPECT_EQ(calls.counts().recent_calls(router.now_s()), 0U);
  EXPECT_EQ(calls.counts().total.all_calls(), 12U * 700);
}

TEST(CallTable, ClientErrorsAreCountedButDoNotAffectHealth) {
  for (const std::uint16_t code :
       std::initializer_list<std::uint16_t>{0, 399, 400, 422, 499, 500}) {
    ReportingRouter router;
    router.report({.to = "price", .calls = 8, .failed = 8, .member = "a/b/c/1", .code = code});
    const ServiceCalls& calls = *router.row("price");
    EXPECT_EQ(calls.is_suspect(router.now_s()), code < 400 || code > 499) << code;
    EXPECT_EQ(faults_in(calls.counts().total.failed), 8U);
    EXPECT_EQ(calls.recent(calls.members().at(0).outcomes, router.now_s()).minute.failed, 8U);
  }
}

TEST(CallTable, AFloodOfNamesIsCountedAndLeavesOtherTenantsTheirRows) {
  constexpr std::uint32_t kNames = 100'000;
  ReportingRouter router;
  router.report({.to = "price", .calls = 7});
  for (std::uint32_t i = 0; i < kNames; ++i)
    router.report({.to = "junk/" + std::to_string(i), .tenant = 2});
  router.report({.to = "price", .calls = 1000, .failed = 1000, .tenant = 2});
  router.report({.to = "stock", .calls = 3});
  EXPECT_LE(rows_of(router), CallTable::kMostServices + 4);
  EXPECT_EQ(router.row("price")->counts().total.all_calls(), 7U);
  EXPECT_EQ(faults_in(router.row("price")->counts().total.failed), 0U);
  EXPECT_EQ(router.row("stock")->counts().total.all_calls(), 3U);
  EXPECT_EQ(router.call_stats.table().calls_without_row().of(1), 0U);
  EXPECT_EQ(router.call_stats.table().calls_without_row().of(2),
            router.row(kOtherName, 2)->counts().total.all_calls());

  std::uint64_t in_rows = 0;
  router.call_stats.table().for_each([&](auto, auto, const auto&, const ServiceCalls& calls) {
    in_rows += calls.counts().total.all_calls();
  });
  EXPECT_EQ(in_rows, kNames + 1010);
  const auto exported = router.call_stats.table().exported();
  EXPECT_LE(exported.size(), CallTable::kMostExported + 3);
  std::uint64_t in_metrics = 0;
  for (const Exported& row : exported)
    in_metrics += row.total.all_calls();
  EXPECT_EQ(in_metrics, in_rows);
}

TEST(CallTable, NamesWithoutMembersLeaveLabelsForRealServices) {
  ReportingRouter router;
  for (std::size_t i = 0; i < CallTable::kMostExported; ++i)
    router.report(to_nobody("junk/" + std::to_string(i), 1));
  router.offer("a/b/c/1", "events");
  router.report({.to = "events", .kind = CallKind::kPost});
  router.report({.to = "price", .member = "a/b/orders/1"});
  EXPECT_TRUE(router.row("junk/0")->exported);
  EXPECT_TRUE(router.row("events")->exported);
  EXPECT_TRUE(router.row("price")->exported);
}

TEST(CallTable, AFullTableTakesAServiceThatIsMissingAndKeepsIt) {
  ReportingRouter router;
  int names = 0;
  const auto flood = [&](int count) {
    for (int i = 0; i < count; ++i)
      router.report(to_nobody("junk/" + std::to_string(names++), 1));
    router.pass(1);
  };
  flood(5000);
  router.report({.to = "healthy"});
  EXPECT_EQ(router.row("healthy"), nullptr);
  router.report(to_nobody("price", 3));
  for (int second = 0; second < 10; ++second)
    flood(1000);
  ASSERT_NE(router.row("price"), nullptr);
  EXPECT_TRUE(router.row("price")->is_suspect(router.now_s()));
  EXPECT_LE(rows_of(router), CallTable::kMostServices + CallTable::kMostSpare + 1);
}

TEST(CallTable, OldRowsAreForgottenAndSoonerIfOthersWait) {
  ReportingRouter router;
  router.report({.to = "rare", .tool = "read", .tenant = 2});
  for (std::size_t i = 0; i < CallTable::kMostServices; ++i)
    router.report({.to = "old/" + std::to_string(i)});
  router.now_ns += CallTable::kForgetCrowdedS * kNsPerSecond;
  router.report({.to = "new"});
  ASSERT_EQ(router.row("new"), nullptr);
  router.pass(1);
  router.report({.to = "new"});
  EXPECT_NE(router.row("new"), nullptr);
  EXPECT_NE(router.row("rare", 2), nullptr);
  router.now_ns += CallTable::kForgetS * kNsPerSecond;
  router.pass(10);
  EXPECT_EQ(rows_of(router), 0U);
  router.report({.to = "later"});
  EXPECT_TRUE(router.row("later")->exported) << "the shares are free again";
  router.call_stats.table().forget(1);
  EXPECT_EQ(rows_of(router), 0U);
}

TEST(CallTable, TheLongestSheetFitsIntoAFrame) {
  ReportingRouter router;
  const std::string name(240, 'x');
  stats::Question question;
  for (std::size_t service = 0; service < kMostServicesAsked; ++service) {
    const std::string to = name + std::to_string(service);
    write(ServiceKey{1, ServiceKind::kCapability, to}, *question.add_services());
    for (std::size_t i = 0; i < (service == 0 ? 2 * kMostTools : kMostMembers); ++i) {
      for (std::size_t bucket = 0; bucket < kTimeBuckets;
           bucket += service == 0 && i < 130 ? 1 : 61) {
        const std::string unique = name + std::to_string(i);
        router.report({.to = to,
                       .calls = UINT32_MAX,
                       .failed = 1,
                       .member = unique,
                       .took_us = bucket_begin_us(bucket),
                       .tool = service == 0 ? unique.substr(unique.size() - kMaxToolBytes) : "",
                       .caller = unique});
      }
    }
  }
  EXPECT_EQ(router.row(name + "0")->tools.size(), kMostTools);
  for (const bool deep : {false, true}) {
    question.set_deep(deep);
    const std::size_t bytes =
        router.call_stats.answer(question.SerializeAsString(), router.now_ns).size();
    EXPECT_GT(bytes, 100'000U);
    EXPECT_LT(bytes, 700'000U);
  }
  EXPECT_EQ(router.call_stats.answer("\xff\xff", router.now_ns), "");
}

TEST(CallTable, TheLabelsOfAServiceThatIsGoneGoToAnother) {
  ReportingRouter router;
  router.offer("a/b/c/1", "preview/0");
  for (std::size_t i = 0; i < CallTable::kMostExported; ++i)
    router.report({.to = "preview/" + std::to_string(i), .member = "a/b/c/1"});
  for (int report = 0; report < 2; ++report) {
    router.pass(15);
    router.report({.to = "price", .member = "a/b/orders/1"});
  }
  ASSERT_TRUE(router.row("price")->exported);
  EXPECT_EQ(router.row("price")->exported->all_calls(), 1U) << "the first call is in (other)";
  EXPECT_TRUE(router.row("preview/0")->exported);
  EXPECT_FALSE(router.row("preview/1")->exported);
}

TEST(CallTable, ReportsThatWereHeldUpKeepTheRateLevel) {
  ReportingRouter router;
  const std::array rows{
      CallRow{.name = "price", .calls = 100, .period_ms = 5000, .delay_ms = 15'000},
      CallRow{.name = "price", .calls = 300, .period_ms = 15'000}};
  router.call_stats.table().calls_reported({{}, 1, "a/b/c"}, rows, {router.now_ns, router.now_ns});
  for (int report = 0; report < 20; ++report) {
    EXPECT_NEAR(router.row("price")->rates(router.now_s()).calls, 20, 1e-9) << report;
    router.pass(5);
    router.report({.to = "price", .calls = 100});
  }
}

}  // namespace
}  // namespace sluice::calls::table_test
