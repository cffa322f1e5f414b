// Calls by service over several routers, in virtual time: sums, verdicts, and routers that do not
// answer as they should.
#include "controlplane/api/calls/call_survey.hpp"

#include <gtest/gtest.h>

#include <cmath>
#include <functional>
#include <optional>
#include <random>
#include <string>

#include "controlplane/api/metrics/calls.hpp"
#include "controlplane/delivery/calls/stats_messages.hpp"
#include "tests/unit/controlplane/delivery/calls/reporting_router.hpp"

namespace sluice::calls::survey_test {
namespace {

// Router a is asked. All members are at a, unless a test says otherwise.
class CallSurvey : public testing::Test {
 protected:
  api::ListServicesReply list(std::uint32_t limit = 0) {
    api::ListServicesRequest request;
    request.set_limit(limit);
    return list_services(ask_, request);
  }
  Result<api::ShowServiceReply> try_show(const std::string& name, std::uint32_t tenant = 0) {
    api::ShowServiceRequest request;
    request.set_name(name);
    request.set_filter_tenant(tenant != 0);
    request.set_tenant(tenant);
    return show_service(ask_, request, 1'000'000 * kNsPerSecond);
  }
  api::ShowServiceReply show(const std::string& name, std::uint32_t tenant = 0) {
    return try_show(name, tenant).value_or(api::ShowServiceReply());
  }
  std::string problems() {
    std::string text;
    const api::ListServicesReply troubled = troubled_services(ask_);
    for (const auto& row : troubled.services())
      text += (text.empty() ? "" : "; ") + row.name() + ": " + row.problem();
    return text;
  }
  void pass(unsigned seconds) {
    a_.pass(seconds);
    b_.pass(seconds);
  }
  // Three members get 100 calls each from b, of which some fail.
  void round(std::uint32_t first_fails, std::uint32_t others_fail) {
    pass(5);
    b_.report({.to = "price", .calls = 100, .failed = first_fails, .member = "a/b/orders/1"});
    for (const char* member : {"a/b/orders/2", "a/b/orders/3"})
      b_.report({.to = "price", .calls = 100, .failed = others_fail, .member = member});
  }
  void offer_three() {
    for (const char* member : {"a/b/orders/1", "a/b/orders/2", "a/b/orders/3"}) {
      a_.offer(member, "price");
      b_.offer(member, "price");  // in place of the exchange of offers
    }
  }

  ReportingRouter a_;
  ReportingRouter b_;
  std::function<void(std::string&)> spoil_b_ = [](std::string&) {};
  bool has_bad_routers_ = false;
  int asked_of_silent_ = 0;
  AskRouters ask_ = [this](const replication::SoughtCalls& sought) {
    replication::FoundCalls found;
    found.answers.emplace_back("a", a_.call_stats.answer(sought.question, a_.now_ns));
    if (!sought.without.contains("b"))
      spoil_b_(
          found.answers.emplace_back("b", b_.call_stats.answer(sought.question, b_.now_ns)).second);
    if (has_bad_routers_ && !sought.without.contains("silent")) {
      ++asked_of_silent_;
      found.silent = {"silent"};
      found.unable = {"old"};
    }
    return found;
  };
};

TEST_F(CallSurvey, AddsUpTheRouters) {
  a_.offer("a/b/files/1", "files");
  a_.offer("a/b/files/idle", "files");
  b_.offer("a/b/mirror/2", "files");
  a_.report(
      {.to = "files", .calls = 75, .member = "a/b/mirror/2", .took_us = 20'000, .tool = "read"});
  b_.report({.to = "files",
             .calls = 25,
             .failed = 2,
             .reason = CallFailure::kToolError,
             .member = "a/b/files/1",
             .took_us = 900'000,
             .tool = "write",
             .caller = "acme/prod/web"});
  b_.report({.to = "files", .calls = 4, .failed = 4, .reason = CallFailure::kCancelled});
  pass(10);
  const auto shown = show("@files");
  const api::ServiceRow& row = shown.service();
  EXPECT_EQ(row.health(), api::HEALTH_GOOD);
  EXPECT_EQ(row.total().calls(), 104U);
  EXPECT_EQ(row.recent().failed(), 2U);
  EXPECT_NEAR(static_cast<double>(row.recent().taken().p50_ns()), 20e6, 20e6 / 8);
  EXPECT_NEAR(static_cast<double>(row.recent().taken().p99_ns()), 900e6, 900e6 / 8);
  EXPECT_EQ(row.served_by_size(), 2);
  ASSERT_EQ(row.callers_size(), 2);
  EXPECT_EQ(row.callers(0).calls(), 79U);
  EXPECT_EQ(row.callers(1).name(), "acme/prod/web");
  ASSERT_EQ(shown.members_size(), 3);
  EXPECT_EQ(shown.members(0).name() + " " + shown.members(0).router(), "a/b/mirror/2 b");
  EXPECT_DOUBLE_EQ(shown.members(0).share(), 0.75);
  EXPECT_EQ(shown.members(2).name(), "a/b/files/idle");
  ASSERT_EQ(shown.tools_size(), 2);
  EXPECT_EQ(shown.tools(1).name(), "write");
  EXPECT_EQ(shown.tools(1).total().failures(0).reason(), "tool_error");
  ASSERT_FALSE(shown.errors().empty());
  EXPECT_EQ(shown.errors().rbegin()->member(), "a/b/files/1");
  ASSERT_EQ(shown.history_size(), static_cast<int>(kHistorySteps));
  EXPECT_DOUBLE_EQ(shown.history().rbegin()->calls_per_second(), 10.4);
}

TEST_F(CallSurvey, AShortListHasWholeSumsAndEveryTenant) {
  for (std::uint32_t i = 0; i < 100; ++i)
    b_.report({.to = "busy/" + std::to_string(i), .calls = 50});
  a_.report({.to = "price", .calls = 900});
  b_.report({.to = "price", .calls = 1});
  a_.offer("a/b/c/1", "uncalled", 2);
  a_.offer("a/b/c/2", "weight:5", 2);
  const auto reply = list(3);
  EXPECT_TRUE(reply.more());
  ASSERT_EQ(reply.services_size(), 3);
  EXPECT_EQ(reply.services(0).total().calls(), 901U);
  EXPECT_EQ(reply.services(2).name(), "uncalled");
  EXPECT_EQ(reply.services(2).health(), api::HEALTH_IDLE);
  EXPECT_EQ(reply.services(2).members(), 1U);
  EXPECT_EQ(list().services_size(), 102);
  EXPECT_FALSE(list().more());
}

TEST_F(CallSurvey, ATypoDiffersFromAServiceThatHasLeftAnotherRouter) {
  b_.offer("a/b/orders/1", "price");
  b_.remove("a/b/orders/1");
  a_.report(to_nobody("price", 9));
  a_.report(to_nobody("pirce", 9));
  EXPECT_EQ(show("price").service().health(), api::HEALTH_MISSING);
  EXPECT_FALSE(show("price").service().never_served());
  EXPECT_TRUE(show("pirce").service().never_served());
}

TEST_F(CallSurvey, AMissingServiceIsOneProblemUntilItIsBack) {
  a_.offer("a/b/orders/1", "price");
  a_.report({.to = "price", .calls = 5000, .member = "a/b/orders/1"});
  a_.remove("a/b/orders/1");
  pass(3);
  a_.report(to_nobody("price", 2));
  EXPECT_EQ(show("price").service().health(), api::HEALTH_MISSING);
  EXPECT_EQ(problems(), "") << "two calls may be a typing error";
  a_.report(to_nobody("price", 9));
  EXPECT_EQ(problems(), "price: is being called but has no replica");
  EXPECT_EQ(show("price").members(0).name(), "a/b/orders/1") << "it is known after it has gone";
  EXPECT_EQ(show("price").members(0).router(), "");
  pass(2);
  a_.offer("a/b/orders/2", "price");
  EXPECT_EQ(problems(), "");
  pass(4);
  a_.report(to_nobody("price", 50));
  EXPECT_EQ(problems(), "") << "a late report of the absence";
  pass(5);
  a_.report(to_nobody("price", 50));
  EXPECT_EQ(problems(), "price: is being called but has no replica that can be reached");
  pass(21);
  EXPECT_EQ(problems(), "") << "nobody calls it any more";
}

TEST_F(CallSurvey, CallersThatGiveUpOnNobodyAreNoticed) {
  Made given_up{.to = "price", .calls = 5, .failed = 5, .reason = CallFailure::kCancelled};
  a_.report(given_up);
  EXPECT_EQ(problems(), "price: is being called but has no replica");
  a_.offer("a/b/orders/2", "price");
  EXPECT_EQ(problems(), "");
  pass(20);
  given_up.member = "a/b/orders/2";
  given_up.took_us = 2'000'000;
  a_.report(given_up);
  EXPECT_EQ(problems(), "price: its callers cancel 100 % of its calls before the reply");
}

TEST_F(CallSurvey, RareCallsMakeOneLastingProblem) {
  a_.offer("a/b/orders/1", "stock");
  for (int call = 1; call <= 10; ++call) {
    a_.report(to_nobody("price", 1));
    a_.report({.to = "stock", .failed = 1});
    for (int second = 0; second < 25; ++second) {
      ASSERT_EQ(troubled_services(ask_).services_size(), (call >= 3) + (call >= 5)) << call;
      pass(1);
    }
  }
  pass(15);
  EXPECT_EQ(problems(), "");
}

TEST_F(CallSurvey, PostsToNobodyAreNoticed) {
  for (int report = 0; report < 2; ++report) {
    EXPECT_EQ(problems(), "");
    a_.report({.to = "events", .calls = 9, .kind = CallKind::kPost});
    pass(5);
  }
  EXPECT_EQ(problems(), "events: is being called but has no replica");
}

TEST_F(CallSurvey, FailuresComeAndGoWithinHalfAMinute) {
  offer_three();
  const auto problems_after = [&](int rounds, std::uint32_t first, std::uint32_t others) {
    for (int i = 0; i < rounds; ++i)
      round(first, others);
    return problems();
  };
  EXPECT_EQ(problems_after(20, 3, 3), "");
  EXPECT_EQ(problems_after(4, 100, 0), "price: its replica a/b/orders/1 fails 100 % of its calls");
  EXPECT_TRUE(b_.call_stats.table().has_suspects());
  EXPECT_FALSE(a_.call_stats.table().has_suspects());
  EXPECT_EQ(
      problems_after(4, 100, 100),
      "price: 100 % of its calls fail; most frequent error in the last minute: handler error");
  EXPECT_EQ(problems_after(5, 0, 0), "");
}

TEST_F(CallSurvey, AMemberThatWasStoppedIsNoProblem) {
  offer_three();
  round(100, 0);
  ASSERT_NE(problems(), "");
  a_.remove("a/b/orders/1");
  b_.remove("a/b/orders/1");
  EXPECT_EQ(problems(), "");
}

TEST_F(CallSurvey, TheOneBadMemberOfAThousandIsFound) {
  a_.offer("a/b/orders/bad", "price");
  for (int i = 0; i < 999; ++i)
    a_.report({.to = "price", .calls = 9, .member = "a/b/orders/" + std::to_string(i)});
  a_.report({.to = "price", .calls = 9, .failed = 9, .member = "a/b/orders/bad"});
  EXPECT_EQ(problems(), "price: its replica a/b/orders/bad fails 100 % of its calls");
  const auto shown = show("price");
  EXPECT_EQ(shown.members().rbegin()->name(), kOtherName);
  EXPECT_DOUBLE_EQ(shown.members(0).share(), 0.001);
}

TEST_F(CallSurvey, WhatSaysNothingAgainstAServiceIsNoProblem) {
  offer_three();
  a_.report({.to = "price", .calls = 100, .failed = 99, .reason = CallFailure::kCancelled});
  a_.report({.to = "", .calls = 99, .failed = 99, .target = CallTarget::kId});
  EXPECT_EQ(problems(), "");
  a_.report({.to = "price", .calls = 900});
  b_.report({.to = "price", .calls = 99, .failed = 99});
  EXPECT_EQ(problems(), "") << "most calls of one router are not most calls";
}

TEST_F(CallSurvey, TenantsHaveTheirOwnFiguresAndProblems) {
  a_.offer("a/b/orders/1", "price");
  a_.report({.to = "price", .calls = 7});
  a_.report(to_nobody("stock", 3));
  for (int i = 0; i < 300; ++i) {
    Made junk = to_nobody(i == 0 ? "price" : "junk/" + std::to_string(i), 1000);
    junk.tenant = 2;
    a_.report(junk);
  }
  EXPECT_EQ(try_show("price").error().code(), ErrorCode::kInvalidArgument);
  EXPECT_EQ(try_show("pric").error().code(), ErrorCode::kNotFound);
  EXPECT_EQ(show("price", 1).service().total().calls(), 7U);
  EXPECT_EQ(show("price", 2).service().health(), api::HEALTH_MISSING);
  EXPECT_TRUE(problems().contains("stock: "));
  EXPECT_TRUE(troubled_services(ask_).more());
  EXPECT_EQ(troubled_services(ask_).services_size(), 20);
  b_.tenants[1].name = "stranger";
  b_.report({.to = "price", .calls = 100});
  EXPECT_EQ(show("price", 1).service().total().calls(), 7U) << "b has another tenant 1";
}

TEST_F(CallSurvey, FailuresThatAreOverDoNotHideAPresentOne) {
  for (int i = 0; i < 100; ++i)
    a_.report(to_nobody("old/" + std::to_string(i), 1000));
  pass(25);
  a_.report(to_nobody("price", 3));
  EXPECT_EQ(problems(), "price: is being called but has no replica");
}

TEST_F(CallSurvey, RoutersWithoutAnAnswerAreNamedAndAskedOnce) {
  has_bad_routers_ = true;
  spoil_b_ = [](std::string& sheet) { sheet = "\xff"; };
  a_.report({.to = "price"});
  const auto reply = list();
  EXPECT_EQ(asked_of_silent_, 1);
  EXPECT_EQ(reply.services_size(), 1);
  EXPECT_EQ(reply.coverage().ShortDebugString(),
            R"(window_s: 60 routers: "a" silent_routers: "b" silent_routers: "silent" )"
            R"(old_routers: "old")");
}

TEST_F(CallSurvey, AHostileSheetIsBoundedAndStaysText) {
  a_.report({.to = "price"});
  spoil_b_ = [](std::string& bytes) {
    stats::Reply sheet;
    ASSERT_TRUE(sheet.ParseFromString(bytes));
    sheet.add_ranks()->mutable_key()->set_name("\x1b[2J");
    for (auto& service : *sheet.mutable_services()) {
      service.set_calls_per_second(NAN);
      service.mutable_recent()->mutable_taken()->set_first(UINT32_MAX);
      for (std::uint32_t i = 0; i < 3000; ++i) {
        auto& caller = *service.add_callers();
        caller.set_name("\n" + std::to_string(i) + std::string(300, 'x'));
        caller.mutable_outcomes()->set_calls(UINT64_MAX);
        service.add_called_members()->set_id(std::string(i % 20, 'i'));
        service.add_errors()->set_reason(i);
        service.add_history()->set_age(i);
        service.mutable_recent()->add_failed(1);
        service.mutable_recent()->mutable_taken()->add_counts(1);
      }
    }
    bytes = sheet.SerializeAsString();
  };
  EXPECT_EQ(list().services_size(), 1);
  const auto shown = show("price");
  EXPECT_TRUE(std::isfinite(shown.service().calls_per_second()));
  EXPECT_TRUE(shown.service().callers(0).name().starts_with('?'));
  EXPECT_LT(shown.ByteSizeLong(), 20'000U);
}

TEST_F(CallSurvey, DamagedSheetsLeaveTheOwnFigures) {
  offer_three();
  round(100, 0);
  a_.report({.to = "own", .calls = 7});
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): repeatable
  spoil_b_ = [&](std::string& bytes) {
    if (!bytes.empty()) bytes[random() % bytes.size()] = static_cast<char>(random());
  };
  for (int i = 0; i < 200; ++i) {
    EXPECT_GE(show("own").service().total().calls(), 7U);
    EXPECT_LE(show("price").members_size(), static_cast<int>(kMostMembers) + 1);
  }
}

TEST_F(CallSurvey, CountersOfFailuresBeginAtZero) {
  a_.report({.to = "files", .tool = "read"});
  const auto families = controlplane::collect_calls(controlplane::copy_calls(a_.call_stats));
  for (const char* name :
       {"sluice_service_failed_calls_total", "sluice_service_tool_failed_calls_total"}) {
    const auto family = std::ranges::find(families, name, &prometheus::MetricFamily::name);
    ASSERT_NE(family, families.end()) << name;
    EXPECT_EQ(family->metric.size(), kCallFailures) << name;
  }
}

TEST_F(CallSurvey, HistogramsOfMetricsCountEachCallBelowItsBounds) {
  for (const std::uint64_t us : {1U, 1023U, 1024U, 4'000'000'000U})
    a_.report({.to = "price", .took_us = us});
  const auto families = controlplane::collect_calls(controlplane::copy_calls(a_.call_stats));
  const auto family =
      std::ranges::find(families, "sluice_service_taken_seconds", &prometheus::MetricFamily::name);
  const auto& times = family->metric.at(0).histogram;
  EXPECT_EQ(times.sample_count, 4U);
  EXPECT_DOUBLE_EQ(times.sample_sum, 4000.002048);
  for (const auto& [count, bound] : times.bucket)
    EXPECT_EQ(count, bound < 0.001 ? 1U : bound < 0.002 ? 2U : bound < 4000 ? 3U : 4U) << bound;
  EXPECT_GT(times.bucket.rbegin()[1].upper_bound, 1800) << "streams take many minutes";
}

TEST_F(CallSurvey, AJobThatFailsEveryNinetySecondsIsOneProblem) {
  for (int call = 1; call <= 8; ++call) {
    a_.report(to_nobody("price", 1));
    for (int step = 0; step < 9; ++step, pass(10))
      ASSERT_EQ(problems().empty(), call < 3) << call;
  }
  a_.offer("a/b/orders/1", "price");
  EXPECT_EQ(problems(), "");
}

TEST_F(CallSurvey, AReplicaReportsTheFailuresOfOneWayMessages) {
  offer_three();
  b_.report({.to = "price", .calls = 40, .kind = CallKind::kSend});
  a_.report({.to = "price", .calls = 40, .failed = 10, .kind = CallKind::kHandled});
  EXPECT_TRUE(problems().starts_with("price: 25 % of its calls fail")) << problems();
  const auto recent = show("price").service().recent();
  EXPECT_EQ(std::tuple(recent.calls(), recent.failed(), recent.errors()), std::tuple(40U, 0U, 10U));
}

TEST_F(CallSurvey, ASeriesThatAppearsBetweenScrapesBeginsAtZero) {
  controlplane::NewSeries series;
  const auto scrape = [&] {
    auto figures = controlplane::copy_calls(a_.call_stats);
    series.start_at_zero(figures);
    return figures.rows.back().total.all_calls();
  };
  a_.report({.to = "early", .calls = 7});
  EXPECT_EQ(scrape(), 7U);
  a_.report({.to = "nightly", .calls = 200});
  EXPECT_EQ((std::vector{scrape(), scrape(), scrape()}), (std::vector<std::uint64_t>{0, 0, 200}));
}

TEST_F(CallSurvey, AQuietServiceThatFailsTwoCallsInThreeIsNoticed) {
  offer_three();
  for (unsigned call = 0; call < 30; ++call, pass(10)) {
    a_.report({.to = "price", .failed = call % 3 == 0 ? 0U : 1U});
    EXPECT_TRUE(!problems().empty() || call < 12) << call;
  }
}

TEST_F(CallSurvey, ASmallerFaultOfADependencyDoesNotHideAnOutage) {
  a_.offer("a/b/front/1", "front");
  a_.offer("a/b/extras/1", "extras");
  a_.report({.to = "front", .calls = 120, .failed = 120});
  a_.report({.to = "extras", .calls = 120, .failed = 40, .caller = "a/b/front", .parent = "front"});
  EXPECT_FALSE(problems().contains("affected"));
  a_.report({.to = "extras", .calls = 80, .failed = 80, .caller = "a/b/front", .parent = "front"});
  EXPECT_TRUE(problems().contains("front: is affected by extras"));
}

}  // namespace
}  // namespace sluice::calls::survey_test
