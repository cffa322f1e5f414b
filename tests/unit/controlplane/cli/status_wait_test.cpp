// What `sluice status --wait` waits for. The router changes its state during the command's pauses,
// so no result depends on the speed of the machine.
#include <gtest/gtest.h>

#include <string>

#include "fixture.hpp"

namespace sluice::cli::status_wait_test {
namespace {

class StatusWait : public testing::Test {
 protected:
  StatusWait() { fill(router_.state()); }
  FakeControlPlane router_;
};

// While it reads its store, for instance.
TEST_F(StatusWait, WaitsForAControlPlaneThatDoesNotAnswerYet) {
  router_.state().error = {grpc::DEADLINE_EXCEEDED, ""};
  EXPECT_EQ(router_.run({"status", "--wait", "100ms"}).status, kFailed);
  int pauses = 0;
  const auto answer_after_three = [&] {
    if (++pauses == 3) router_.state().error = grpc::Status::OK;
  };
  EXPECT_EQ(router_.run({"status", "--wait", "600"}, false, answer_after_three).status, kDone);
  EXPECT_EQ(pauses, 3);
}

TEST_F(StatusWait, WaitsUntilEveryHostWasLookedFor) {
  auto& registry = *router_.state().status.mutable_registry();
  EXPECT_EQ(router_.run({"status", "--wait", "10"}).status, kDone);
  registry.set_hosts(20'000);
  registry.set_hosts_resolving(1234);
  const auto ran = router_.run({"status", "--wait", "50ms"}, true);
  EXPECT_EQ(ran.status, kFailed);
  EXPECT_TRUE(ran.err.ends_with(
      "sluice: timed out while waiting for the kernel to resolve 1,234 of 20,000 hosts\n"))
      << ran.err;
  EXPECT_NE(ran.out.find("1,234 of 20,000 are still being resolved"), std::string::npos) << ran.out;
  // Without waiting that is no mistake.
  EXPECT_EQ(router_.run({"status"}).status, kDone);
  const auto waited =
      router_.run({"status", "--wait", "600"}, true, [&] { registry.set_hosts_resolving(0); });
  EXPECT_EQ(waited.status, kDone);
  EXPECT_NE(waited.err.find("\rwaiting for: the kernel to resolve 1,234 of 20,000 hosts\x1b[K"),
            std::string::npos)
      << waited.err;
}

}  // namespace
}  // namespace sluice::cli::status_wait_test
