// Runs the flow check against a simulated firewall, in simulated time.
#include "dataplane/apply/flow_check.hpp"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <random>
#include <utility>

namespace sluice::dataplane::flow_check_test {
namespace {

using State = FlowCheck::State;

struct FlowCheckTest : ::testing::Test {
  // Returns for how many of the milliseconds the ports were open.
  unsigned run(unsigned ms) {
    constexpr unsigned kStepMs = 20;
    unsigned open_ms = 0;
    for (unsigned elapsed = 0; elapsed < ms; elapsed += kStepMs, now_ns += kStepMs * kNsPerMs) {
      check.on_replies(std::exchange(replies, {}), now_ns);
      for (const std::size_t port : check.advance(now_ns, true)) {
        ++probes;
        replies[port] = !blocked[port] && random() % 100 >= loss_percent;
      }
      open_ms += check.state() == State::kOpen ? kStepMs : 0;
    }
    return open_ms;
  }

  FlowCheck check;
  FlowCheck::Ports blocked;
  FlowCheck::Ports replies;
  unsigned loss_percent = 0;
  unsigned probes = 0;
  std::uint64_t now_ns = 1;
  std::minstd_rand random{1};
};

TEST_F(FlowCheckTest, OpensAfterOneProbeFromEachPortAndSurvivesCongestion) {
  run(200);
  EXPECT_EQ(check.state(), State::kOpen);
  EXPECT_EQ(probes, kFlowPorts);
  loss_percent = 70;
  EXPECT_EQ(run(60'000), 60'000U);
}

TEST_F(FlowCheckTest, OneBlockedPortKeepsAllUnusedUntilItIsAllowed) {
  blocked[200] = true;
  EXPECT_EQ(run(15'000), 0U);
  EXPECT_EQ(check.state(), State::kBlocked);
  probes = 0;
  run(10'000);
  EXPECT_EQ(probes, 10U);
  blocked.reset();
  run(1100);
  EXPECT_EQ(check.state(), State::kOpen);
}

TEST_F(FlowCheckTest, NoticesANewFirewall) {
  run(1000);
  blocked.set();
  EXPECT_LE(run(5000), 1200U);
  blocked.reset();
  EXPECT_GT(run(2000), 0U);
  blocked[7] = true;
  run(33'000);
  EXPECT_EQ(run(10'000), 0U);
}

}  // namespace
}  // namespace sluice::dataplane::flow_check_test
