// Only calls for which a handler has waited can explain the problem of its service. The reports
// arrive at two routers, in virtual time.
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "controlplane/api/calls/call_sums.hpp"
#include "controlplane/api/calls/call_survey.hpp"
#include "controlplane/delivery/calls/stats_messages.hpp"
#include "tests/unit/controlplane/delivery/calls/reporting_router.hpp"

namespace sluice::calls::causes_test {
namespace {

// The users are at the first router, which is asked. The handlers are at the second one.
class AwaitedCalls : public testing::Test {
 protected:
  using Causes = std::map<std::string, std::string>;  // of each failing service

  AwaitedCalls() {
    for (ReportingRouter* router : {&users_, &handlers_}) {  // in place of the exchange of offers
      for (const std::string name : {"show", "buy", "mcp/shop"})
        router->offer("a/b/shop/" + name.substr(0, 3), name);
      router->offer("a/b/pay/1", "pay");
      router->offer("a/b/bank/1", "bank");
    }
  }
  void users_lose(const std::string& service, CallFailure reason = CallFailure::kHandlerError) {
    users_.report({.to = service, .calls = 100, .failed = 100, .reason = reason});
  }
  void loses(const std::string& program, const std::string& service,
             std::optional<std::string> parent, std::uint32_t calls = 100) {
    handlers_.report({.to = service,
                      .calls = calls,
                      .failed = calls,
                      .caller = "a/b/" + program,
                      .parent = std::move(parent)});
  }
  Causes causes() {
    Causes found;
    const auto troubled = troubled_services(ask_);
    for (const auto& row : troubled.services())
      if (row.health() == api::HEALTH_FAILING) found[row.name()] = row.affected_by();
    return found;
  }
  std::string stored_cause(const std::string& service) {
    api::ShowServiceRequest request;
    request.set_name(service);
    return show_service(ask_, request, 0).value().service().affected_by();
  }
  void store_as_older_router(const std::string& service, const std::string& cause) {
    stats::Question question;
    stats::Incident& incident = *question.add_incidents();
    write(ServiceKey{1, ServiceKind::kCapability, service}, *incident.mutable_key());
    write(Incident{.health = Health::kFailing, .cause = cause}, incident);
    incident.clear_knows_parents();
    users_.call_stats.answer(question.SerializeAsString(), users_.now_ns);
  }

  ReportingRouter users_;
  ReportingRouter handlers_;
  AskRouters ask_ = [this](const replication::SoughtCalls& sought) {
    replication::FoundCalls found;
    for (ReportingRouter* router : {&users_, &handlers_})
      found.answers.emplace_back("r", router->call_stats.answer(sought.question, router->now_ns));
    return found;
  };
};

// The attempts of jobs, detached calls and one-way messages all report no parent.
TEST_F(AwaitedCalls, CallsWithoutAParentExplainNothing) {
  users_lose("show");
  loses("shop", "pay", std::nullopt);
  EXPECT_EQ(causes(), (Causes{{"show", ""}, {"pay", ""}}));
}

TEST_F(AwaitedCalls, AnyCallOfAProgramWithAnOlderSdkCanExplainItsOwnServices) {
  users_lose("show");
  users_lose("bank");
  handlers_.report(
      {.to = "pay", .calls = 100, .failed = 100, .caller = "a/b/shop", .knows_parents = false});
  EXPECT_EQ(causes(), (Causes{{"show", "pay"}, {"pay", ""}, {"bank", ""}}));
}

TEST_F(AwaitedCalls, AnotherHandlerOfTheProgramExplainsNothing) {
  users_lose("show");
  users_lose("buy");
  loses("shop", "pay", "buy");
  loses("shop", "pay", "");
  EXPECT_EQ(causes(), (Causes{{"show", ""}, {"buy", "pay"}, {"pay", ""}}));
}

TEST_F(AwaitedCalls, OnlyAProgramThatServesTheParentIsBelieved) {
  users_lose("show");
  loses("stranger", "pay", "show");
  EXPECT_EQ(causes(), (Causes{{"show", ""}, {"pay", ""}}));
}

TEST_F(AwaitedCalls, AChainHasOneCause) {
  users_lose("buy");
  loses("shop", "pay", "buy");
  loses("pay", "bank", "pay");
  EXPECT_EQ(causes(), (Causes{{"buy", "bank"}, {"pay", "bank"}, {"bank", ""}}));
}

TEST_F(AwaitedCalls, AServiceOfTheSameProgramCanBeTheCause) {
  users_lose("buy");
  loses("shop", "show", "buy");
  EXPECT_EQ(causes(), (Causes{{"buy", "show"}, {"show", ""}}));
}

TEST_F(AwaitedCalls, RequestsByNameCountForTheirProgram) {
  users_.report({.to = "a/b/shop", .calls = 100, .failed = 100, .target = CallTarget::kService});
  loses("shop", "pay", "buy");
  EXPECT_EQ(causes().at("a/b/shop"), "");
  loses("shop", "pay", "");
  EXPECT_EQ(causes().at("a/b/shop"), "pay");
}

TEST_F(AwaitedCalls, ToolErrorsNeedAsManyLostCallsAsHandlerErrors) {
  users_lose("mcp/shop", CallFailure::kToolError);
  loses("shop", "pay", "mcp/shop", 10);
  EXPECT_EQ(causes(), (Causes{{"mcp/shop", ""}, {"pay", ""}}));
  loses("shop", "pay", "mcp/shop", 90);
  EXPECT_EQ(causes(), (Causes{{"mcp/shop", "pay"}, {"pay", ""}}));
}

TEST_F(AwaitedCalls, AnOlderRouterNeitherSetsNorRemovesACause) {
  users_lose("show");
  users_lose("buy");
  loses("shop", "pay", "buy");
  causes();
  store_as_older_router("show", "pay");
  store_as_older_router("buy", "");
  EXPECT_EQ(stored_cause("show"), "");
  EXPECT_EQ(stored_cause("buy"), "pay");
}

TEST_F(AwaitedCalls, TheCauseAtAnOlderRouterIsIgnoredAndLeftAlone) {
  stats::Service older;
  write(Incident{.health = Health::kFailing, .cause = "pay"}, *older.mutable_incident());
  older.mutable_incident()->clear_knows_parents();
  ServiceSums sums({1, ServiceKind::kCapability, "show"});
  sums.add(older);
  EXPECT_EQ(sums.before, Incident{.health = Health::kFailing});
  EXPECT_TRUE(sums.has_stored({.health = Health::kFailing, .cause = "bank"}));
  EXPECT_FALSE(sums.has_stored({}));
}

TEST_F(AwaitedCalls, AFullListKeepsTheParentsThatLoseCalls) {
  for (std::size_t i = 0; i < 2 * kMostParents; ++i)
    handlers_.report({.to = "pay", .caller = "a/b/shop", .parent = std::to_string(i)});
  users_lose("buy");
  loses("shop", "pay", "buy");
  EXPECT_EQ(handlers_.row("pay")->parents().size(), kMostParents);
  EXPECT_EQ(causes().at("buy"), "pay");
}

}  // namespace
}  // namespace sluice::calls::causes_test
