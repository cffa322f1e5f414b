// Staged incidents with random traffic from two routers, in virtual time. Each must be found within
// 30 s, name only its culprit, and stay the same until it ends. Healthy traffic must raise nothing.
#include <gtest/gtest.h>

#include <cmath>
#include <random>
#include <set>
#include <string>

#include "controlplane/api/calls/call_survey.hpp"
#include "controlplane/api/calls/verdict.hpp"
#include "controlplane/api/health/table.hpp"
#include "tests/unit/controlplane/delivery/calls/reporting_router.hpp"

namespace sluice::calls::incidents_test {
namespace {

struct Behaviour {
  double error_share = 0.005;
  std::uint16_t code = 500;
  double time_us = 10'000;
  double spread = 0.3;  // of the logarithm of the time
  bool is_abandoned = false;
  std::uint32_t round_trip_ms = 0;
};

// Users call "front", which calls "middle", which calls "deep". Each has two replicas.
class Incidents : public testing::TestWithParam<unsigned> {
 protected:
  static constexpr std::array kChain{"deep", "middle", "front", "user"};
  using Seen = std::set<std::string>;

  void SetUp() override {
    for (ReportingRouter& router : routers_) {
      for (std::size_t i = 0; i < 6; ++i)
        router.offer(replica(i / 2, i % 2), kChain[i / 2]);
      router.pass(3 * GetParam());
    }
    EXPECT_EQ(run(60), Seen{""});
  }
  static std::string program(std::size_t level) { return std::string("a/b/") + kChain[level]; }
  static std::string replica(std::size_t level, std::size_t number) {
    return program(level) + "/" + std::to_string(number);
  }

  // In lockstep, a bad replica makes one healthy replica of each caller look bad.
  void add_call(std::size_t number, CallRow& row) {
    const Behaviour& deep = deep_[number];
    const auto time_us = static_cast<std::uint64_t>(
        deep.time_us * std::exp(std::normal_distribution(0.0, deep.spread)(random_)));
    const std::uint32_t fails =
        !deep.is_abandoned && std::bernoulli_distribution(deep.error_share)(random_) ? 1 : 0;
    const std::uint32_t excused = deep.code / 100 == 4 ? fails : 0;
    const std::uint32_t cancelled = deep.is_abandoned ? 1 : 0;
    const std::uint32_t abandoned = time_us >= kAbandonedAfterUs ? cancelled : 0;
    row.members[number].add<std::uint32_t>(
        {1, fails, excused, cancelled, abandoned, 1, time_bucket(time_us), deep.round_trip_ms});
    ++row.calls;
    row.failed[std::to_underlying(CallFailure::kHandlerError)] += fails;
    row.failed[std::to_underlying(CallFailure::kCancelled)] += cancelled;
    row.client_errors += excused;
    row.abandoned += abandoned;
    row.taken.add(time_us);
  }
  void report(ReportingRouter& router) {
    CallRow row{.period_ms = 5000, .members = std::vector<MemberCalls>(2)};
    for (std::size_t i = 0; i < 50; ++i)
      add_call(i % 2, row);
    for (std::size_t level = 0; level < 3; ++level) {
      row.name = kChain[level];
      for (std::size_t i = 0; i < 2; ++i)
        row.members[i].id = id_of_name(replica(level, is_middle_even_ && level == 1 ? 0 : i));
      row.parents.assign(level < 2 ? 1 : 0, {{}, parent_address(kChain[level + 1])});
      for (ParentCalls& parent : row.parents)
        parent.add(outcomes_of(row));
      router.call_stats.table().calls_reported({{}, 1, program(level + 1)}, {&row, 1},
                                               {router.now_ns, router.now_ns});
    }
  }
  // The problems that raise alerts.
  std::string alerts() {
    std::string text;
    const auto troubled = troubled_services(ask_);
    for (const auto& row : troubled.services())
      if (row.affected_by().empty())
        text += row.name() + " " + std::string(health::problem_name(row));
    return text;
  }
  Seen run(unsigned seconds) {
    Seen seen;
    for (unsigned second = 0; second < seconds; second += 5) {
      for (ReportingRouter& router : routers_) {
        router.pass(5);
        report(router);
      }
      seen.insert(alerts());
    }
    return seen;
  }
  void expect_incident(const std::string& alert) {
    run(25);
    EXPECT_EQ(run(300), Seen{alert});
    EXPECT_EQ(list_services(ask_, {}).services(2).affected_by(), "deep");
    deep_ = {};
    run(60);
    EXPECT_EQ(run(60), Seen{""});
  }

  std::mt19937 random_{GetParam()};
  bool is_middle_even_ = false;
  std::array<Behaviour, 2> deep_;
  std::array<ReportingRouter, 2> routers_;
  AskRouters ask_ = [this](const replication::SoughtCalls& sought) {
    replication::FoundCalls found;
    for (ReportingRouter& router : routers_)
      found.answers.emplace_back("r", router.call_stats.answer(sought.question, router.now_ns));
    return found;
  };
};
INSTANTIATE_TEST_SUITE_P(Seeds, Incidents, testing::Range(1U, 6U));

TEST_P(Incidents, OneOfTwoReplicasCrashes) {
  deep_[0].error_share = 1;
  expect_incident("deep service_degraded");
}

TEST_P(Incidents, OneReplicaIsTenTimesSlower) {
  deep_[0].time_us *= 10;
  expect_incident("deep replica_impaired");
}

TEST_P(Incidents, ALongLinkDoesNotHideASlowReplica) {
  deep_.fill({.time_us = 130'000, .round_trip_ms = 80});
  EXPECT_EQ(run(70), Seen{""});
  deep_[0].time_us = 580'000;
  run(25);
  EXPECT_EQ(run(120), Seen{"deep replica_impaired"});
}

TEST_P(Incidents, ADelayIsFollowedThroughAHealthyService) {
  is_middle_even_ = true;
  run(70);
  deep_[0].time_us *= 10;
  run(25);
  EXPECT_EQ(run(120), Seen{"deep replica_impaired"});
}

TEST_P(Incidents, OneReplicaHangs) {
  deep_[0] = {.time_us = 2e6, .is_abandoned = true};
  expect_incident("deep replica_impaired");
}

TEST_P(Incidents, AllReplicasHang) {
  deep_.fill({.time_us = 2e6, .is_abandoned = true});
  expect_incident("deep service_failing");
}

TEST_P(Incidents, AllReplicasHangAndCallersAreImpatient) {
  deep_.fill({.time_us = 3e5, .is_abandoned = true});
  expect_incident("deep service_failing");
}

TEST_P(Incidents, AllReplicasFailSomeCalls) {
  deep_.fill({.error_share = 0.15});
  expect_incident("deep service_impaired");
}

TEST_P(Incidents, ARateAroundTheThresholdDoesNotFlap) {
  deep_.fill({.error_share = 0.2});
  run(30);
  deep_.fill({.error_share = 0.09});
  expect_incident("deep service_impaired");
}

TEST_P(Incidents, RecurringBurstsBecomeOneIncident) {
  for (int burst = 0; burst < 8; ++burst) {
    deep_.fill({.error_share = 1});
    Seen seen = run(15);
    deep_.fill({.error_share = 0});
    seen.merge(run(35));
    seen.erase("deep service_impaired");  // It has the same alert.
    EXPECT_EQ(seen == Seen{"deep service_failing"}, burst >= 2) << burst;
  }
  run(70);
  EXPECT_EQ(run(30), Seen{""});
}

TEST_P(Incidents, ClientErrorsAndWidelyVaryingTimesAreHealthy) {
  deep_ = {{{.error_share = 0.9, .code = 404, .spread = 3}, {.error_share = 0.03, .spread = 3}}};
  EXPECT_EQ(run(600), Seen{""});
}

TEST_P(Incidents, NeitherDistanceNorAWrongEstimateOfItMakesAReplicaSlow) {
  deep_ = {{{.time_us = 210'000, .round_trip_ms = 160}, {.time_us = 50'000}}};
  EXPECT_EQ(run(120), Seen{""});
  deep_[0].time_us = 50'000;
  EXPECT_EQ(run(120), Seen{""});
}

TEST_P(Incidents, AThresholdAtOneRouterAppliesToItsCapabilityAtAll) {
  config::Capability& entry = routers_[1].configured.emplace_back();
  entry.address = "deep";
  entry.error_percent = 40;
  deep_.fill({.error_share = 0.2});
  run(30);
  EXPECT_EQ(run(60), Seen{"middle service_impaired"});
  entry.error_percent = 2;
  deep_.fill({.error_share = 0.03});
  run(120);
  EXPECT_EQ(run(30), Seen{"deep service_impaired"});
  entry.error_percent = 10;
  deep_.fill({.error_share = 0.2});
  run(60);
  entry.error_percent = 0;
  run(70);
  EXPECT_EQ(run(30), Seen{"middle service_impaired"}) << "a former cause must not hide it";
}

TEST(Recurrence, OnlyTheSameProblemIsHeld) {
  ServiceSums service({1, ServiceKind::kCapability, "price"});
  service.incident_changed = true;
  const auto recover_from = [&](Health health) {
    service.before.health = health;
    Verdict verdict = judge(service, {});
    service.before = verdict.incident;
    return verdict;
  };
  for (const Health health :
       {Health::kDegraded, Health::kFailing, Health::kMissing, Health::kFailing, Health::kMissing})
    EXPECT_EQ(recover_from(health).health, Health::kIdle);
  const Verdict third = recover_from(Health::kMissing);
  EXPECT_EQ(third.health, Health::kMissing);
  EXPECT_TRUE(third.is_partial);
}

}  // namespace
}  // namespace sluice::calls::incidents_test
