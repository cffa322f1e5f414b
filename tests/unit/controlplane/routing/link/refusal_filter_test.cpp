#include "controlplane/routing/link/refusal_filter.hpp"

#include <gtest/gtest.h>

#include <array>
#include <utility>

#include "sluice/base/clock.hpp"
#include "sluice/wire/content.hpp"

namespace sluice::controlplane::refusal_filter_test {
namespace {

class RefusalFilterTest : public ::testing::Test {
 protected:
  RefusalFilterTest() {
    for (const std::uint16_t tenant : std::array<std::uint16_t, 3>{1, 2, 3})
      tenants_[tenant] = {};
    tenants_[1].allow = {2};
  }
  static Envelope fragment_of(std::uint16_t tenant) {
    Envelope envelope{};
    envelope.flags = message_flag::kNotify;
    envelope.tenant.set(tenant);
    envelope.message_type.set(agent_frame::kMessageType);
    envelope.sequence.set(5);
    return envelope;
  }
  static Agent replica_of(std::uint16_t tenant) {
    Agent agent;
    agent.tenant = tenant;
    return agent;
  }

  Tenants tenants_;
  RefusalFilter filter_{tenants_};
};

TEST_F(RefusalFilterTest, AdmitsOnlyFragmentsAndOffersThatAskForANotice) {
  const auto admits = [&](const auto& change) {
    Envelope envelope = fragment_of(1);
    change(envelope);
    return filter_.admit(envelope, replica_of(1), kNsPerSecond);
  };
  EXPECT_TRUE(admits([](Envelope&) {}));
  EXPECT_TRUE(admits([](Envelope& e) { e.flags |= message_flag::kCapability; }));
  EXPECT_FALSE(admits([](Envelope& e) { e.flags = 0; }));
  EXPECT_FALSE(admits(
      [](Envelope& e) { e.flags |= message_flag::kCapability | message_flag::kAllMembers; }));
  EXPECT_FALSE(admits([](Envelope& e) { e.sequence.set(0); }));
  EXPECT_FALSE(admits([](Envelope& e) { e.message_type.set(42); }));
  EXPECT_FALSE(admits([](Envelope& e) { e.type = std::to_underlying(MessageType::kNotice); }));
}

TEST_F(RefusalFilterTest, IgnoresTheAgentsOfOtherRouters) {
  Agent remote = replica_of(1);
  remote.peer = 0;
  EXPECT_FALSE(filter_.admit(fragment_of(1), remote, kNsPerSecond));
}

TEST_F(RefusalFilterTest, TheQuotedTenantMustBeAllowedToCallTheRefusingAgent) {
  const auto admits = [&](std::uint16_t quoted, std::uint16_t refusing) {
    return filter_.admit(fragment_of(quoted), replica_of(refusing), kNsPerSecond);
  };
  EXPECT_TRUE(admits(3, 3));
  EXPECT_TRUE(admits(1, 2));
  EXPECT_FALSE(admits(2, 1));
  EXPECT_FALSE(admits(1, 3));
  EXPECT_FALSE(admits(9, 1));
  tenants_[1].allow.clear();
  EXPECT_FALSE(admits(1, 2));
}

TEST_F(RefusalFilterTest, LimitsAFloodAndStillAdmitsAnotherTenant) {
  std::uint64_t admitted = 0;
  for (std::uint64_t now_ns = kNsPerSecond; now_ns < 2 * kNsPerSecond; now_ns += 10'000)
    admitted += filter_.admit(fragment_of(1), replica_of(1), now_ns) ? 1 : 0;
  EXPECT_GE(admitted, RefusalFilter::kNoticesPerSecond);
  EXPECT_LE(admitted, RefusalFilter::kNoticesPerSecond + RefusalFilter::kBurst);
  EXPECT_TRUE(filter_.admit(fragment_of(1), replica_of(2), 2 * kNsPerSecond));
}

}  // namespace
}  // namespace sluice::controlplane::refusal_filter_test
