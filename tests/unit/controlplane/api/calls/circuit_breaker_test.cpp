// Tests the rules of the circuit breaker, from callers' reports to the dataplanes' tables.
#include "tests/unit/controlplane/api/calls/guarded_cluster.hpp"

namespace sluice::controlplane::guarded {
namespace {

using Breaker = GuardedCluster;
using Places = std::vector<std::uint32_t>;
constexpr Conduct kBroken{.failing_percent = 100};
constexpr Conduct kHanging{100, CallFailure::kTimeout, false, 30'000'000, true};

class BreakerLayout : public GuardedCluster, public testing::WithParamInterface<Places> {
 protected:
  BreakerLayout() { start(GetParam()); }
};
INSTANTIATE_TEST_SUITE_P(Routers, BreakerLayout, testing::Values(Places{0, 0, 0}, Places{0, 1, 2}));

TEST_P(BreakerLayout, FewCallsFailUntilTheReplicaIsHealthyAndReturns) {
  pass(60);
  set("2", kBroken);
  ASSERT_LT(until("01"), 15);
  calls_ = failed_ = 0;
  pass(35);
  EXPECT_EQ(ejections(), 2U);
  EXPECT_GT(failed_, 0U);
  EXPECT_LT(100 * failed_, calls_);
  set("2", {});
  pass(68);
  most_out_ = 0;
  pass(30);
  EXPECT_EQ(most_out_, 0U);
}

TEST_F(Breaker, EjectsForAGrowingTimeAndForgetsAHealthyReplica) {
  start({0, 0, 0});
  set("2", kBroken);
  ASSERT_LT(until("01"), 15);
  calls_per_step_ = 3;
  for (const unsigned ejected_s : {30U, 60U, 120U, 240U, 300U}) {
    const std::uint64_t before = ejections();
    failed_ = 0;
    pass(ejected_s - 2);
    EXPECT_EQ(failed_, 0U) << ejected_s;
    for (unsigned second = 0; second < 6 && ejections() == before; ++second)
      pass(1);
    EXPECT_EQ(ejections(), before + 1) << ejected_s;
  }
  set("2", {});
  pass(310);
  EXPECT_EQ(rotation(), "012");
  EXPECT_EQ(routers_[0].breaker().count(), 1U);
  pass(300);
  EXPECT_EQ(routers_[0].breaker().count(), 0U);
}

TEST_P(BreakerLayout, EjectsOnlyOneOfTwoFailingReplicas) {
  set("1", kBroken);
  set("2", kBroken);
  pass(200);
  EXPECT_EQ(most_out_, 1U);
}

TEST_P(BreakerLayout, EjectsNobodyIfAllReplicasFail) {
  pass(70);
  for (const unsigned percent : {100U, 0U, 30U, 10U}) {
    for (const char* replica : {"0", "1", "2"})
      set(replica, {.failing_percent = percent});
    pass(70);
  }
  EXPECT_EQ(ejections(), 0U);
}

TEST_P(BreakerLayout, BroadcastsStillReachAnEjectedReplica) {
  Router& home = routers_.at(GetParam()[2]);
  const Id replica = id_of_name(full_name("2"));
  const Id next_hop = GetParam()[2] == 0 ? replica : router_id(2);
  for (const GroupPolicy policy :
       {GroupPolicy::kRoundRobin, GroupPolicy::kLeast, GroupPolicy::kHash}) {
    for (Router& router : routers_)
      router.book("work", policy);
    guard(true);
    pass(1);
    const std::size_t groups = home.group_count();
    set("2", kBroken);
    ASSERT_LT(until("01"), 15);
    pass(1);
    EXPECT_FALSE(routers_[0].reached("work", false, false).contains(next_hop));
    EXPECT_TRUE(routers_[0].reached("work", false, true).contains(next_hop));
    EXPECT_TRUE(home.reached("work", true, true).contains(replica));
    EXPECT_EQ(home.roster(id_of_name("work")).roster.value_or(Roster()).reserve,
              GetParam()[2] == 0 ? Id() : replica);
    EXPECT_TRUE(home.reached("other", true, false).contains(replica));
    guard(false);
    pass(1);
    EXPECT_EQ(rotation(), "012");
    EXPECT_TRUE(routers_[0].reached("work", false, false).contains(next_hop));
    EXPECT_EQ(home.group_count(), groups);
    EXPECT_EQ(home.breaker().count(), 0U);
  }
}

TEST_F(Breaker, DoesNothingWithoutTheSetting) {
  guard(false);
  start({0, 1, 2});
  set("2", kBroken);
  pass(60);
  EXPECT_EQ(most_out_, 0U);
  EXPECT_EQ(questions_, 0U);
}

TEST_F(Breaker, ATenantsEntryOverridesTheOneForAll) {
  std::vector<config::Capability> entries(2);
  entries[0].address = entries[1].address = "work";
  entries[0].tenant = kTenant;
  entries[1].circuit_breaker = true;
  routers_[0].breaker().configure(entries);
  start({0, 0, 0});
  set("2", kBroken);
  pass(30);
  EXPECT_EQ(most_out_, 0U);
}

TEST_F(Breaker, CallersMistakesNeverEject) {
  using enum CallFailure;
  start({0, 0, 0});
  for (const Conduct conduct :
       {Conduct{100, kHandlerError, true}, Conduct{100, kToolError, true}, Conduct{100, kDenied},
        Conduct{100, kTooLarge}, Conduct{100, kOther}, Conduct{100, kCancelled, false, 2'000'000},
        Conduct{100, kTimeout, false, 200'000}}) {
    set("2", conduct);
    pass(70);
    set("2", {});
    pass(70);
    EXPECT_EQ(ejections(), 0U) << to_string(conduct.reason);
  }
}

TEST_F(Breaker, ATimeoutEjectsOnlyIfItIsLongForTheService) {
  start({0, 0, 0});
  set("0", {.took_us = 1'900'000});
  set("1", {.took_us = 1'900'000});
  set("2", {100, CallFailure::kTimeout, false, 2'000'000});
  pass(70);
  EXPECT_EQ(ejections(), 0U);
  set("2", {100, CallFailure::kTimeout, false, 10'000'000});
  EXPECT_LT(until("01"), 30);
}

TEST_F(Breaker, LateFailuresOfEarlierCallsDoNotFailTheTrial) {
  start({0, 0, 0});
  set("2", kHanging);
  ASSERT_LT(until("01"), 45);
  set("2", {});
  pass(70);
  EXPECT_EQ(ejections(), 1U);
  EXPECT_EQ(rotation(), "012");
}

TEST_F(Breaker, ATrialWhoseCallsHangIsNotRepeated) {
  start({0, 0, 0});
  set("2", kBroken);
  ASSERT_LT(until("01"), 15);
  set("2", kHanging);
  calls_ = failed_ = 0;
  pass(100);
  EXPECT_EQ(ejections(), 2U);
  EXPECT_LT(100 * failed_, calls_);
}

TEST_F(Breaker, ACallThatNeverEndsDoesNotKeepAReplicaOut) {
  start({0, 0, 0});
  set("2", {.took_us = 3'600'000'000, .stays_open = true});
  pass(1);
  set("2", kBroken);
  ASSERT_LT(until("01"), 15);
  set("2", {});
  pass(40);
  EXPECT_EQ(rotation(), "012");
}

TEST_F(Breaker, ShortTimeoutsElsewhereDoNotHideErrors) {
  start({0, 0, 0});
  set("0", {100, CallFailure::kTimeout, false, 5000});
  set("2", kBroken);
  EXPECT_LT(until("01"), 15);
}

TEST_F(Breaker, CallersOfAnotherTenantHaveNoSay) {
  caller_tenant_ = 5;
  start({0, 0, 0});
  set("2", kBroken);
  pass(30);
  EXPECT_EQ(most_out_, 0U);
}

// The routers survey the reports of this tenant, because it has guarded replicas of its own.
TEST_P(BreakerLayout, AnotherTenantWithTheSameCapabilityHasNoSay) {
  caller_tenant_ = 5;
  for (const std::uint32_t place : {0U, 1U, 2U}) {
    for (const std::string name : {"x/y/first/", "x/y/second/"})
      routers_.at(place).join(name + std::to_string(place), {"work"}, caller_tenant_);
  }
  set("2", kBroken);
  pass(30);
  const auto agenda = routers_.at(GetParam()[2]).breaker().agenda();
  EXPECT_TRUE(agenda.guarded.contains({id_of_name("work"), caller_tenant_}));
  EXPECT_EQ(most_out_, 0U);
  EXPECT_EQ(routers_.at(GetParam()[2]).breaker().count(), 0U);
  caller_tenant_ = kTenant;
  EXPECT_LT(until("01"), 15) << "the same reports count if they come from the replica's tenant";
}

TEST_F(Breaker, KeepsTheLastReplica) {
  start({0});
  set("0", kBroken);
  pass(30);
  EXPECT_EQ(most_out_, 0U);
  start({1});
  ASSERT_LT(until("1"), 15);
  routers_[1].quit(full_name("1"));
  replicas_.erase("1");
  calls_per_step_ = 0;
  EXPECT_LE(until("0"), 1);
}

TEST_F(Breaker, EjectsHalfOfTheReplicas) {
  start({0, 0, 1, 2});
  set("2", kBroken);
  set("3", kBroken);
  EXPECT_LT(until("01"), 15);
  stop("1");
  pass(2);
  EXPECT_EQ(rotation().size(), 2U);
}

TEST_F(Breaker, RoutersThatCannotHearEachOtherKeepTheLimit) {
  unheard_ = {{1, 2}, {2, 1}};
  start({0, 1, 2});
  set("1", kBroken);
  set("2", kBroken);
  pass(60);
  EXPECT_LE(most_out_, 1U);
  unheard_.clear();
  pass(15);
  EXPECT_EQ(most_out_, 1U);
}

TEST_F(Breaker, ASilentRouterWithoutReplicasIsNoObstacle) {
  unheard_ = {{0, 2}, {1, 2}};
  start({0, 0, 1});
  set("2", kBroken);
  EXPECT_LT(until("01"), 15);
}

TEST_F(Breaker, UsesTheCallsAndReplicasOfOlderRouters) {
  routers_[0].is_old = routers_[1].is_old = true;
  start({0, 1, 2});
  set("2", kBroken);
  EXPECT_LT(until("01"), 15);
}

TEST_F(Breaker, ARestartedReplicaStartsAfresh) {
  routers_[0].program_ = 100;
  start({0, 0, 0});
  for (const bool unregisters : {true, false}) {
    set("2", kBroken);
    ASSERT_LT(until("01"), 15);
    pass(2);
    set("2", {});
    if (unregisters) routers_[0].quit(full_name("2"));
    ++routers_[0].program_;
    routers_[0].start("2");
    EXPECT_LE(until("012"), 0.25);
    most_out_ = 0;
    pass(70);
    EXPECT_EQ(most_out_, 0U);
  }
}

// After a restart of the control plane, the program is unknown until the replica registers again.
TEST_F(Breaker, ARestoredReplicaStaysOutWhenItRegistersAgain) {
  start({0, 0, 0});
  set("2", kBroken);
  ASSERT_LT(until("01"), 15);
  routers_[0].program_ = 100;
  pass(2);
  EXPECT_EQ(rotation(), "01");
  EXPECT_EQ(ejections(), 1U);
  ++routers_[0].program_;
  EXPECT_LE(until("012"), 0.25);
}

TEST_F(Breaker, ARestoredReplicaReturnsWhenItRestartsAtAnotherPort) {
  start({0, 0, 0});
  set("2", kBroken);
  ASSERT_LT(until("01"), 15);
  routers_[0].program_ = 100;
  routers_[0].start("2", "10.0.0.2:2");
  EXPECT_LE(until("012"), 0.25);
}

TEST_F(Breaker, EveryRouterNamesTheEjectedReplicaOfAHealthyService) {
  start({0, 1, 2});
  set("2", kBroken);
  ASSERT_LT(until("01"), 15);
  pass(100);
  ASSERT_EQ(ejections(), 3U);
  pass(70);  // The third ejection outlasts the errors of the last trial.
  const api::ShowServiceReply shown = show(0);
  EXPECT_EQ(shown.service().health(), api::HEALTH_GOOD);
  std::map<std::string, std::string> problems;
  for (const api::ServiceMember& member : shown.members())
    problems[member.name()] = member.problem();
  EXPECT_EQ(problems, (std::map<std::string, std::string>{
                          {"a/b/c/0", ""}, {"a/b/c/1", ""}, {"a/b/c/2", "ejected"}}));
}

TEST_F(Breaker, NoStateOutlivesTheReplica) {
  start({0, 0, 0});
  pass(1);
  const std::size_t groups = routers_[0].group_count();
  set("2", kBroken);
  ASSERT_LT(until("01"), 15);
  ASSERT_EQ(routers_[0].breaker().services().at(0).ejected, std::vector{full_name("2")});
  stop("2");
  pass(9);
  EXPECT_EQ(routers_[0].breaker().count(), 0U);
  EXPECT_EQ(routers_[0].group_count(), groups);
  start({0});
  EXPECT_EQ(rotation(), "012");
}

TEST_F(Breaker, AReplicaOfAnIdleServiceReturnsAfterItsTrials) {
  start({0, 0, 0});
  set("2", kBroken);
  ASSERT_LT(until("01"), 15);
  calls_per_step_ = 0;
  pass(66);
  most_out_ = 0;
  pass(60);
  EXPECT_EQ(most_out_, 0U);
}

TEST_F(Breaker, AReturnWithoutEvidenceDoesNotShortenTheNextEjection) {
  start({0, 0, 0});
  set("2", kBroken);
  ASSERT_LT(until("01"), 15);
  calls_per_step_ = 0;
  pass(120);
  ASSERT_EQ(rotation(), "012");
  calls_per_step_ = 24;
  ASSERT_LT(until("01"), 15);
  EXPECT_GT(until("012"), 59);
}

TEST_F(Breaker, GuardsAnExpression) {
  address_ = "work and other";
  for (Router& router : routers_)
    router.book("other and work");
  guard(true);
  start({0, 0, 0});
  set("2", kBroken);
  EXPECT_LT(until("01"), 15);
  EXPECT_EQ(routers_[0].at("work"), "0 1 2");
}

TEST_F(Breaker, LeavesShardsAlone) {
  routers_[0].book("work", GroupPolicy::kRange, kTenant, AddressOrigin::kCommand);
  start({0, 0, 0});
  pass(1);
  EXPECT_TRUE(routers_[0].breaker().agenda().guarded.empty());
}

}  // namespace
}  // namespace sluice::controlplane::guarded
