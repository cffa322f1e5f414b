#include "controlplane/cluster/replication/service_state.hpp"

#include <gtest/gtest.h>

#include "sluice/base/clock.hpp"

namespace sluice::replication::service_state_test {
namespace {

using enum ServiceState::Reason;

// Two routers, which are each other's witnesses.
class ServiceStateTest : public ::testing::Test {
 protected:
  struct Router {
    Id id;
    ServiceState state{id, 0};
    ServiceState::Facts facts{.is_dataplane_ready = true, .reaches_a_router = true};
    bool answers = true;
    int changes = 0;
  };

  void run(unsigned ms) {
    for (unsigned passed = 0; passed < ms; passed += 100) {
      now_ns_ += 100 * kNsPerMs;
      if (high_.answers)
        low_.state.witnessed(high_.id, high_.state.reason() == kInService, now_ns_);
      if (low_.answers) high_.state.witnessed(low_.id, low_.state.reason() == kInService, now_ns_);
      for (Router* router : {&low_, &high_}) {
        const auto before = router->state.reason();
        router->state.update(router->facts, now_ns_);
        router->changes += before != router->state.reason() ? 1 : 0;
      }
    }
  }

  std::uint64_t now_ns_ = 0;
  Router low_{Id{{1}}};
  Router high_{Id{{2}}};
};

TEST_F(ServiceStateTest, AnIsolatedRouterIsOutOfServiceWhileAnotherOneServes) {
  run(5000);
  low_.facts.reaches_a_router = false;
  run(1000);
  EXPECT_EQ(low_.state.reason(), kIsolated);
  high_.answers = false;
  run(2000);
  EXPECT_EQ(low_.state.reason(), kInService);
}

TEST_F(ServiceStateTest, ExactlyOneOfTwoSeparatedRoutersYields) {
  for (unsigned lead_ms = 0; lead_ms <= 1500; lead_ms += 100) {
    low_.facts.reaches_a_router = high_.facts.reaches_a_router = true;
    run(5000);
    low_.facts.reaches_a_router = false;
    run(lead_ms);
    high_.facts.reaches_a_router = false;
    run(20'000);
    low_.changes = high_.changes = 0;
    run(60'000);
    EXPECT_NE(low_.state.reason(), high_.state.reason()) << lead_ms;
    EXPECT_EQ(low_.changes + high_.changes, 0) << lead_ms;
  }
}

TEST_F(ServiceStateTest, TheSurvivorAlsoServesWhileTheLinkToARestartedRouterIsDampened) {
  run(5000);
  low_.answers = high_.facts.reaches_a_router = false;
  run(60'000);
  low_.answers = true;
  run(13'000);
  EXPECT_EQ(high_.changes, 0);
}

TEST_F(ServiceStateTest, AnUnpluggedRouterNeedsNoWitness) {
  high_.answers = false;
  low_.facts.is_unplugged = true;
  run(5000);
  EXPECT_EQ(low_.state.reason(), kInService) << "its gateway still works through the trunk";
  low_.facts.reaches_a_router = false;
  run(100);
  EXPECT_EQ(low_.state.reason(), kIsolated);
}

TEST_F(ServiceStateTest, ARouterThatStartsAloneServesAndIsNotDisturbedByLaterOnes) {
  low_.facts.reaches_a_router = false;
  run(5000);
  low_.facts.awaits_agents = true;
  run(20'000);
  EXPECT_EQ(low_.changes, 0);
}

TEST_F(ServiceStateTest, OnlyANewDataplaneWaitsForAgentsAndOnlyWhileTheyMayCome) {
  low_.facts.awaits_agents = low_.facts.receives_agents = true;
  high_.facts.awaits_agents = high_.facts.has_earlier_routes = true;
  run(100'000);
  low_.facts.receives_agents = false;
  run(29'000);
  EXPECT_EQ(low_.state.reason(), kSynchronising);
  run(1000);
  EXPECT_EQ(low_.state.reason(), kInService);
  EXPECT_EQ(high_.changes, 0);
}

TEST_F(ServiceStateTest, AStartingRouterWaitsBrieflyForItsLinks) {
  low_.facts.awaits_links = true;
  run(4900);
  EXPECT_EQ(low_.state.reason(), kSynchronising);
  run(100);
  EXPECT_EQ(low_.state.reason(), kInService);
}

}  // namespace
}  // namespace sluice::replication::service_state_test
