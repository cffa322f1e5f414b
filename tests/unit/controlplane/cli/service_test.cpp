// What the text of `service list` and `status` leaves out, and that scripts still get it.
#include <gtest/gtest.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>

#include "fixture.hpp"

namespace sluice::cli::service_test {
namespace {

TEST(ServiceList, ATerminalShowsFewIdleServicesOfAProgram) {
  FakeControlPlane router;
  auto& list = router.state().services;
  list.Clear();
  for (int i = 0; i < 53; ++i) {
    api::ServiceRow& row = *list.add_services();
    row.set_name("kv/f" + std::to_string(i));
    row.add_served_by("acme/tools/kv");
  }
  list.mutable_services(50)->set_health(api::HEALTH_GOOD);
  list.mutable_services(51)->set_has_jobs(true);
  list.mutable_services(52)->set_served_by(0, "acme/tools/other");
  const std::string brief = router.run({"service", "list"}, true).out;
  EXPECT_EQ(std::ranges::count(brief, '\n'), 8) << brief;
  for (const char* text : {"kv/f2 ", "kv/f50", "kv/f51", "kv/f52", "kv has 47 more idle services"})
    EXPECT_TRUE(brief.contains(text)) << text;
  for (const Ran& full :
       {router.run({"service", "list"}), router.run({"service", "list", "--all"}, true),
        router.run({"service", "list", "--prefix", "kv/"}, true)})
    EXPECT_EQ(std::ranges::count(full.out, '\n'), 54) << full.out;
  const auto json = nlohmann::json::parse(router.run({"service", "list", "--json"}, true).out);
  EXPECT_EQ(json["services"].size(), 53U);
  list.set_more(true);
  EXPECT_TRUE(router.run({"service", "list"}, true).out.contains("has at least 47 more"));
}

TEST(ServiceProblems, TheTextSaysOnceThatAServiceIsAffected) {
  FakeControlPlane router;
  api::StatusReply& status = router.state().status;
  status.set_checks(1);
  const auto add = [&](const char* name, const std::string& service, const char* message) {
    api::Problem& problem = *status.add_problems();
    problem.set_severity("note");
    problem.set_name(name);
    problem.set_check("service " + service);
    problem.set_service(service);
    problem.set_message(message);
  };
  add("service_failing", "front", "is affected by deep; own symptom: it fails");
  add("service_affected", "front", "is affected by deep");
  add("jobs_failed", "side", "has failed jobs");
  add("service_affected", "side", "is affected by deep; own symptom: it is slow");
  const std::string text = router.run({"status"}).out;
  EXPECT_TRUE(text.contains("service front: is affected by deep; own symptom")) << text;
  EXPECT_EQ(text.find("service front"), text.rfind("service front")) << text;
  EXPECT_TRUE(text.contains("service side: is affected by deep")) << text;
  const auto json = nlohmann::json::parse(router.run({"status", "--json"}).out);
  EXPECT_EQ(json["problems"].size(), 4U);
}

}  // namespace
}  // namespace sluice::cli::service_test
