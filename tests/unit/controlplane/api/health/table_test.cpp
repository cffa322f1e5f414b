// Provokes every row of the table of problems, and makes from the table what must agree with it:
// the end of the alert rules and the manual's list. SLUICE_UPDATE_GOLDEN=1 writes them.
#include "controlplane/api/health/table.hpp"

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <prometheus/metric_family.h>
#include <unistd.h>
#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>
#include <string>

#include "config/os/check_run.hpp"
#include "config/os/read_file.hpp"
#include "controlplane/api/metrics/metrics.hpp"
#include "controlplane/store/estimator.hpp"
#include "tests/support/generated_text.hpp"
#include "tests/support/source_tree.hpp"
#include "tests/unit/controlplane/api/health/alert_rules.hpp"
#include "tests/unit/controlplane/api/health/causes.hpp"

namespace sluice::health::table_test {
namespace {

constexpr const char* kAlerts = "config/deploy/monitoring/prometheus-alerts.yml";
constexpr unsigned kSeconds = 9;  // the tenth is for the time between two samples

std::string text_of(const char* file) {
  return config::read_file(test::source_path(file), 1 << 20).value_or("");
}

std::string names_of(const Findings& findings) {
  std::string names;
  for (const Finding& finding : findings)
    names += (names.empty() ? "" : " ") + finding.name;
  return names;
}

TEST(Problems, EachComesAndGoesWithinTenSeconds) {
  for (const Cause& cause : all_causes()) {
    SCOPED_TRACE(cause.row);
    ToyRouter router;
    router.pass(60);
    ASSERT_EQ(names_of(find_problems(router.facts)), "");
    cause.provoke(router);
    router.pass(kSeconds);
    Findings found = find_problems(router.facts);
    EXPECT_EQ(names_of(found), cause.row);
    for (Finding& finding : found) {
      finding.labels.clear();  // The API does not carry them.
      EXPECT_TRUE(finding.message.contains(cause.message)) << finding.message;
      EXPECT_FALSE(finding.check.empty() || finding.remedy.empty());
    }
    api::StatusReply status;
    set_problems(found, status);
    EXPECT_EQ(problems_in(status), found);
    router.heal();
    router.pass(kSeconds);
    EXPECT_EQ(names_of(find_problems(router.facts)), "");
  }
}

TEST(Problems, ARouterThatIsSizedByTheEstimateHasNone) {
  // A sixteenth more than the fleet has left, but is kept until its leases expire.
  const auto kept = [](std::uint64_t number) { return number + (number / 16); };
  for (const std::uint64_t agents : {100U, 200'000U, 10'000'000U}) {
    for (const std::uint64_t capabilities : {10U, 200'000U}) {
      for (const bool base : {true, false}) {
        const std::uint64_t hosts = agents / 20;
        const auto sizes = controlplane::store::router_sizes(
            {.agents = agents, .capabilities = capabilities, .base = base, .hosts = hosts});
        ToyRouter router;
        router.pass(60);
        auto& registry = *router.facts.status.mutable_registry();
        registry.set_agents(kept(agents));
        registry.set_agents_limit(sizes.agents);
        auto& tables = *router.dataplane().mutable_tables();
        const std::uint64_t in_table = base ? std::min(agents, sizes.base_delta_max) : agents;
        tables.set_routes(kept(in_table + (2 * capabilities)));
        tables.set_routes_capacity(sizes.routes);
        tables.set_adjacencies(kept(hosts));
        tables.set_adjacencies_capacity(sizes.adjacencies);
        tables.set_groups(kept(capabilities));
        tables.set_groups_capacity(sizes.groups);
        router.facts.members = {"members", kept(agents), sizes.members};
        EXPECT_EQ(names_of(find_problems(router.facts)), "")
            << agents << " " << capabilities << " " << base;
      }
    }
  }
}

TEST(Problems, EachRowHasACauseAndItsOwnName) {
  std::set<std::string_view> names;
  for (const Row& row : all_rows()) {
    EXPECT_TRUE(names.insert(row.name).second) << row.name;
    if (row.name == kNoRecipient) continue;  // It never appears alone, and has its own test.
    EXPECT_NE(std::ranges::count(all_causes(), row.name, &Cause::row), 0)
        << "add a cause for " << row.name << " to causes.cpp";
  }
}

// The command relies on this for the facts that only the control plane has.
TEST(Problems, WhatIsNotKnownIsNone) {
  Facts facts;
  facts.status.mutable_dataplane();
  EXPECT_EQ(names_of(find_problems(facts)), "");
}

TEST(Problems, AMomentIsNone) {
  ToyRouter router;
  router.pass(60);
  router.rates["dropped/too_big"] = router.rates["missed/agents"] = 0;
  router.pass(kSeconds);
  router.rates["dropped/too_big"] = router.rates["missed/agents"] = 900;
  router.rates["loops/1"] = 0;
  router.conditions["no_route"] = router.facts.agents_without_route = 1;
  router.pass(2);
  EXPECT_EQ(names_of(find_problems(router.facts)), "");
}

TEST(Problems, AStepThatCorrectsTheClockIsNone) {
  ToyRouter router;
  router.facts.agents_ahead_ns = router.facts.refusing_step_ns = -7'200'000'000'000;
  router.pass(kSeconds);
  EXPECT_EQ(names_of(find_problems(router.facts)), "");
}

TEST(Problems, AServiceThatNeverHadAReplicaIsOnlyANote) {
  Facts facts;
  facts.status.mutable_dataplane();
  api::ServiceRow& service = *facts.troubled_services.add_services();
  service.set_health(api::HEALTH_MISSING);
  EXPECT_EQ(find_problems(facts).at(0).severity, Severity::kHarms);
  service.set_never_served(true);
  EXPECT_EQ(find_problems(facts).at(0).severity, Severity::kNote);
}

TEST(Problems, AnAffectedServiceThatMostlyFailsKeepsItsOwnProblem) {
  Facts facts;
  facts.status.mutable_dataplane();
  facts.troubled_services.add_services()->set_health(api::HEALTH_DEGRADED);
  api::ServiceRow& caller = *facts.troubled_services.add_services();
  caller.set_health(api::HEALTH_FAILING);
  caller.set_affected_by("deep");
  EXPECT_EQ(names_of(find_problems(facts)), "service_degraded service_failing service_affected");
  EXPECT_EQ(find_problems(facts).at(1).severity, Severity::kHarms);
}

TEST(Problems, DropsForAMissingServiceCountOnlyIfTheRouterLacksARoute) {
  ToyRouter router;
  router.facts.drop_kinds = {{"hold_expired", "held", "wait"}};
  router.rates["dropped/hold_expired"] = 500;
  router.pass(kSeconds);
  EXPECT_EQ(names_of(find_problems(router.facts)), "messages_dropped");
  router.facts.troubled_services.add_services()->set_health(api::HEALTH_MISSING);
  EXPECT_EQ(names_of(find_problems(router.facts)), "service_missing no_recipient");
  router.facts.agents_without_route = 1;
  EXPECT_EQ(names_of(find_problems(router.facts)), "service_missing messages_dropped");
}

TEST(Problems, ARemedyIsSafeToPaste) {
  Facts facts;
  facts.status.mutable_dataplane();
  for (const char* name : {"a/* and $(b)", "a'; b"}) {
    facts.troubled_services.add_services()->set_name(name);
    facts.troubled_services.mutable_services()->rbegin()->set_health(api::HEALTH_MISSING);
  }
  const Findings found = find_problems(facts);
  ASSERT_EQ(found.size(), 2U);
  EXPECT_TRUE(found[0].remedy.ends_with("`sluice service show 'a/* and $(b)' --tenant 0`"));
  EXPECT_TRUE(found[1].remedy.ends_with("`sluice service list --tenant 0`"));
}

TEST(Trends, ACounterThatIsClearedHasNotGrown) {
  Trends trends;
  for (const std::uint64_t value : {500U, 510U, 3U, 5U})
    trends.add({{"a", value}});
  EXPECT_EQ(trends["a"].growth, 12U);
  trends.add({});
  trends.add({{"a", 900}});
  EXPECT_EQ(trends["a"].growth, 0U);
}

TEST(Problems, AreListedInTheManual) {
  std::string table = "\n| Name | Level | Meaning | Alert |\n|---|---|---|---|\n";
  for (const Row& row : all_rows()) {
    table += fmt::format("| {} | {} | {} | {}{}{} |\n", row.name, word_of(row.severity),
                         row.meaning, row.alert.name, row.alert.also.empty() ? "" : ", also if ",
                         row.alert.also_when);
  }
  test::expect_generated("config/manual/generated/problems.md", "controlplane-server", table);
}

TEST(Problems, MakeTheirAlerts) {
  test::expect_generated(kAlerts, "controlplane-server", alert_rules());
}

TEST(Problems, EachHasAnAlertAndEachAlertAProblem) {
  const std::string tested = text_of("tests/unit/config/deploy/alerts_test.yml");
  std::set<std::string> of_rows = {"SluiceControlPlaneDown"};  // which cannot say so itself
  for (const Row& row : all_rows()) {
    if (row.alert.name.empty() && row.severity == Severity::kNote) continue;
    of_rows.emplace(row.alert.name);
    EXPECT_TRUE(row.alert.also.empty() || tested.contains(row.alert.name))
        << "alerts_test.yml does not fire " << row.alert.name;
  }
  std::set<std::string> of_file;
  for (const auto& rule : YAML::Load(text_of(kAlerts))["groups"][0]["rules"])
    of_file.insert(rule["alert"].as<std::string>());
  EXPECT_EQ(of_file, of_rows);
}

// Returns promtool's input for a router that has these problems for 20 minutes.
std::string series_of(const Findings& found, std::ptrdiff_t job) {
  std::string series;
  for (const auto& family : controlplane::collect_problems(found)) {
    for (const auto& metric : family.metric) {
      if (metric.gauge.value == 0) continue;
      series += fmt::format("  - {{series: '{}{{job=\"{}\"", family.name, job);
      for (const auto& label : metric.label)
        series += fmt::format(", {}=\"{}\"", label.name, label.value);
      series += "}', values: 1+0x20 stale}\n";
    }
  }
  return series;
}

// Each cause is a job of its own, and must fire exactly one alert, with the labels of its finding.
TEST(Problems, FireTheirAlertsUnderPromtool) {
  std::string series;
  std::string fired;
  for (const Cause& cause : all_causes()) {
    ToyRouter router;
    cause.provoke(router);
    router.pass(kSeconds);
    const auto job = &cause - all_causes().data();
    const Findings found = find_problems(router.facts);
    series += series_of(found, job);
    const Alert& alert = std::ranges::find(all_rows(), cause.row, &Row::name)->alert;
    if (alert.name.empty()) continue;
    EXPECT_EQ(found.at(0).labels.empty(), alert.labels.empty()) << cause.row;
    fired += fmt::format("    - {{labels: '{{alertname=\"{}\", job=\"{}\"", alert.name, job);
    for (const auto& [name, value] : found.at(0).labels)
      fired += fmt::format(", {}=\"{}\"", name, value);
    fired += "}', value: 1}\n";
  }
  const std::string file = fmt::format("{}problems-{}.yml", testing::TempDir(), ::getpid());
  std::ofstream(file) << fmt::format(
      "rule_files: ['{}']\ntests:\n- interval: 1m\n  input_series:\n{}  promql_expr_test:\n"
      "  - {{expr: ALERTS, eval_time: 22m}}\n"
      "  - expr: count without (alertstate, severity, problem, level, tenant, service) "
      "(ALERTS{{alertstate=\"firing\"}})\n"
      "    eval_time: 20m\n    exp_samples:\n{}",
      test::source_path(kAlerts), series, fired);
  auto run = config::CheckRun::start("/usr/bin/env", {"promtool", "test", "rules", file});
  ASSERT_TRUE(run) << run.error().message();
  const auto output = run->finish(std::chrono::steady_clock::now() + std::chrono::seconds(50));
  std::filesystem::remove(file);
  EXPECT_EQ(output.status, 0) << output.text;
}

TEST(Problems, AStuckPortDoesNotHideTheOverloadOfAnother) {
  ToyRouter router;
  router.facts.drop_kinds = {{"egress_full", "full", "send less"}};
  router.rates["sent/agents"] = 0;
  for (const char* key : {"queued/agents", "queued/uplink", "sent/uplink", "dropped/egress_full"})
    router.rates[key] = 500;
  router.pass(kSeconds);
  EXPECT_EQ(names_of(find_problems(router.facts)), "port_stuck messages_dropped");
}

}  // namespace
}  // namespace sluice::health::table_test
