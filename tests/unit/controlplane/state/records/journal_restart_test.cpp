// An agent that unregisters and registers again while the disk has failed.
#include "tests/unit/controlplane/state/records/journal_fixture.hpp"

namespace sluice::controlplane {
namespace {

class RestartedAgentTest : public JournalTest {
 protected:
  static constexpr const char* kName = "a/b/c/1";

  void register_durably() {
    ASSERT_TRUE(enroll(kName));
    run_posted();
    complete();
    ASSERT_TRUE(registry_.leases.confirm(id_of_name(kName), now_.realtime_ns, true));
  }
  void unregister() {
    ASSERT_TRUE(registry_.leases.unregister(
        {id_of_name(kName), 1, *parse_endpoint("10.0.0.2:7601"), ++now_.realtime_ns}, now_));
    run_posted();
  }
  void hang() {
    journal_.peer_changed("other");
    run_posted();
    while (journal_.ready()) {
      now_.monotonic_ns += kNsPerSecond;
      journal_.tick();
    }
  }
};

TEST_F(RestartedAgentTest, ReturnsWhileTheDiskHangsAndIsWrittenLater) {
  register_durably();
  unregister();
  hang();
  ASSERT_TRUE(enroll(kName));
  unregister();
  ASSERT_TRUE(enroll(kName, "10.0.0.2:7602"));
  EXPECT_TRUE(registry_.leases.confirm(id_of_name(kName), now_.realtime_ns, false));
  complete();
  const auto with_departure = records_;
  while (under_way() != 0)
    complete();
  EXPECT_TRUE(has(kName));
  EXPECT_NE(records_, with_departure);
}

TEST_F(RestartedAgentTest, ReturnsWhileTheDiskIsFull) {
  register_durably();
  unregister();
  complete(full());
  EXPECT_TRUE(enroll(kName));
}

TEST_F(RestartedAgentTest, StillWaitsForADiskThatHasNotFailed) {
  register_durably();
  unregister();
  EXPECT_TRUE(enroll(kName).value().kept);
}

TEST_F(RestartedAgentTest, IsNewOnceItsDepartureIsDurable) {
  register_durably();
  unregister();
  complete();
  hang();
  EXPECT_FALSE(enroll(kName));
}

TEST_F(RestartedAgentTest, IsNewIfItWasNeverWritten) {
  ASSERT_TRUE(enroll(kName));
  unregister();
  hang();
  EXPECT_FALSE(enroll(kName));
}

TEST_F(RestartedAgentTest, IsNewInAnotherTenantOrFromAnotherRouter) {
  register_durably();
  unregister();
  hang();
  Registration request{.id = id_of_name(kName),
                       .tenant = 2,
                       .endpoint = *parse_endpoint("10.0.0.2:7601"),
                       .timestamp_ns = now_.realtime_ns + 1};
  EXPECT_FALSE(registry_.leases.register_agent(request, now_));
  request.tenant = 1;
  request.is_from_other_router = true;
  EXPECT_FALSE(registry_.leases.register_agent(request, now_));
  request.is_from_other_router = false;
  EXPECT_TRUE(registry_.leases.register_agent(request, now_));
}

}  // namespace
}  // namespace sluice::controlplane
