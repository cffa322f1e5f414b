// Probes that were sent before a link or a host came back do not mark that host as failed.
#include <gtest/gtest.h>

#include "tests/unit/controlplane/routing/host/host_fixture.hpp"

namespace sluice::controlplane::host_test {
namespace {

// While a cable is out, the kernel finds that nobody answers.
TEST_F(HostTest, ANeighborIsUsedAgainAsSoonAsThePortHasALink) {
  start();
  host_.watch(ip("10.0.0.2"));
  answer("10.0.0.2");
  neighbor("10.0.0.2", NeighborState::kReachable);
  host_.interface_seen({5, "sl-one", true, false});
  for (int i = 0; i < 4; ++i)
    neighbor("10.0.0.2", NeighborState::kFailed, 0);
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kFailed);
  kernel_.asked.clear();
  host_.interface_seen({5, "sl-one", true, true});
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kUp);
  pass(1'100);
  EXPECT_EQ(kernel_.asked.size(), 1u) << "whether it still answers";
  // The kernel had asked while there was no link.
  pass(100);
  kernel_.asked.clear();
  neighbor("10.0.0.2", NeighborState::kFailed, 0);
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kUp);
  EXPECT_EQ(kernel_.asked.size(), 1u) << "it must ask again";
  pass(3000);
  neighbor("10.0.0.2", NeighborState::kFailed, 0);
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kFailed);
}

TEST_F(HostTest, ProbesWithoutALinkDoNotFailAHostThatIsStillUnknown) {
  start();
  host_.interface_seen({5, "sl-one", true, false});
  host_.watch(ip("10.0.0.2"));
  answer("10.0.0.2");
  pass(2'500);
  host_.interface_seen({5, "sl-one", true, true});
  pass(500);
  kernel_.asked.clear();
  neighbor("10.0.0.2", NeighborState::kFailed, 0);
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kResolving);
  EXPECT_EQ(kernel_.asked.size(), 1u) << "the next round begins without a pause";
  pass(3000);
  neighbor("10.0.0.2", NeighborState::kFailed, 0);
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kFailed) << "later probes count";
}

// The kernel has an entry for kHost from an agent that has left.
class ReturningHostTest : public HostTest {
 protected:
  static constexpr const char* kHost = "10.0.0.2";
  static constexpr Host::Sender kSender{0, {2, 0, 0, 0, 0, 1}};

  ReturningHostTest() {
    start();
    neighbor(kHost, NeighborState::kProbe);
  }
  void register_agent(const Host::Sender& sender = kSender) {
    host_.watch(ip(kHost));
    host_.agent_registered(ip(kHost), sender, true);
    answer(kHost);
  }
  void probes_fail() { neighbor(kHost, NeighborState::kFailed, 0); }
};

TEST_F(ReturningHostTest, ProbesFromBeforeARegistrationDoNotCount) {
  register_agent();
  probes_fail();
  EXPECT_EQ(state(kHost), NextHop::State::kUp);
  EXPECT_EQ(kernel_.asked.size(), 1U);
  pass(3000);
  probes_fail();
  EXPECT_EQ(state(kHost), NextHop::State::kFailed) << "later probes count";
}

TEST_F(ReturningHostTest, ANewAgentDoesNotInheritAFailure) {
  probes_fail();
  register_agent();
  EXPECT_EQ(state(kHost), NextHop::State::kUp);
  EXPECT_EQ(recorder_.changes, 1) << "it was never reported as failed";
  EXPECT_EQ(kernel_.asked.size(), 1U);
}

TEST_F(ReturningHostTest, MessagesWaitIfTheHostHasAnotherMacAddress) {
  probes_fail();
  register_agent({0, {2, 0, 0, 0, 0, 7}});
  EXPECT_EQ(state(kHost), NextHop::State::kResolving);
  neighbor(kHost, NeighborState::kReachable, 7);
  EXPECT_EQ(state(kHost), NextHop::State::kUp);
}

TEST_F(ReturningHostTest, ARegistrationOnAnotherPortProvesNothing) {
  probes_fail();
  register_agent({1, kSender.mac});
  EXPECT_EQ(state(kHost), NextHop::State::kFailed);
}

TEST_F(ReturningHostTest, RenewalsOnlyCauseOneProbe) {
  register_agent();
  pass(3000);
  probes_fail();
  kernel_.asked.clear();
  for (int i = 0; i < 3; ++i)
    host_.agent_registered(ip(kHost), kSender, false);
  EXPECT_EQ(state(kHost), NextHop::State::kFailed);
  EXPECT_EQ(kernel_.asked.size(), 1U);
}

TEST_F(ReturningHostTest, AGatewayIsTrustedOnlyIfItForwardedTheRegistration) {
  host_.watch(ip("192.0.2.1"));
  answer("192.0.2.1", 5, kHost);
  probes_fail();
  host_.agent_registered(ip("192.0.2.1"), {0, {2, 0, 0, 0, 0, 7}}, true);
  EXPECT_EQ(state("192.0.2.1"), NextHop::State::kFailed);
  host_.agent_registered(ip("192.0.2.1"), kSender, true);
  EXPECT_EQ(state("192.0.2.1"), NextHop::State::kUp);
}

}  // namespace
}  // namespace sluice::controlplane::host_test
