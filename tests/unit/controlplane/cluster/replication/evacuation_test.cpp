#include "controlplane/cluster/replication/evacuation.hpp"

#include <gtest/gtest.h>

#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"

namespace sluice::replication {
namespace {

class EvacuationTest : public ::testing::Test {
 protected:
  EvacuationTest() { claims_.add_origin(id_of_name("router/b")); }

  // A registration, or the heartbeat of an agent: each 10 s, a third of its lease.
  void renew(const char* name, std::uint64_t at_s) {
    const auto granted =
        registry_.leases.register_agent({.id = id_of_name(name),
                                         .name = name,
                                         .tenant = 1,
                                         .endpoint = *parse_endpoint("10.0.0.2:7"),
                                         .capabilities = {},
                                         .lease_s = 30,
                                         .timestamp_ns = at_s},
                                        {at_s * kNsPerSecond, at_s * kNsPerSecond});
    ASSERT_TRUE(granted);
  }
  Evacuation::Staying count_staying(std::size_t most_names) const {
    Evacuation::Staying staying;
    while (evacuation_.count(staying, most_names)) {
    }
    return staying;
  }
  void begin(std::uint64_t at_s) {
    evacuation_.begin(at_s * kNsPerSecond, (at_s + 40) * kNsPerSecond);
  }

  controlplane::Registry registry_{SipKey{1, 2}};
  ClaimTable claims_{SipKey{3, 4}, 100};
  int farewells_ = 0;
  Evacuation evacuation_{registry_, claims_, [this] { ++farewells_; }};
};

TEST_F(EvacuationTest, ItIsOverWhenAllHaveGone) {
  renew("a/b/c/1", 1000);
  renew("a/b/c/2", 1000);
  begin(1005);
  EXPECT_EQ(evacuation_.left(), 2u);
  EXPECT_FALSE(evacuation_.is_over());
  for (const char* name : {"a/b/c/1", "a/b/c/2"})
    ASSERT_TRUE(registry_.remove(id_of_name(name), {}));
  EXPECT_EQ(evacuation_.left(), 0u);
  EXPECT_TRUE(evacuation_.is_over());
  EXPECT_EQ(count_staying(10).count, 0u);
}

TEST_F(EvacuationTest, AnAgentThatComesBackAfterItWasToldStays) {
  renew("a/b/c/1", 1000);
  begin(1005);
  renew("a/b/c/1", 1010);
  EXPECT_FALSE(evacuation_.is_over()) << "the reply to this heartbeat has just told it";
  renew("a/b/c/1", 1020);
  EXPECT_TRUE(evacuation_.is_over());
  const auto staying = count_staying(10);
  EXPECT_EQ(staying.count, 1u);
  EXPECT_EQ(staying.first, std::vector<std::string>{"a/b/c/1"});
}

// It cannot go, but another router may have it in its configuration as well.
TEST_F(EvacuationTest, NobodyWaitsForConfiguredAgents) {
  for (const char* name : {"a/b/c/1", "a/b/c/2", "a/b/c/3"}) {
    ASSERT_TRUE(registry_.add({.id = id_of_name(name),
                               .name = name,
                               .tenant = 1,
                               .endpoint = *parse_endpoint("10.0.0.2:7"),
                               .capabilities = {}},
                              {}));
  }
  claims_.set(0, {.id = id_of_name("a/b/c/1"), .tenant = 1, .kind = ClaimKind::kConfigured});
  begin(1000);
  EXPECT_TRUE(evacuation_.is_over());
  const auto staying = count_staying(1);
  EXPECT_EQ(staying.count, 2u);
  EXPECT_EQ(staying.first.size(), 1u);
}

TEST_F(EvacuationTest, ManyAgentsAreLookedAtInSteps) {
  constexpr unsigned kAgents = 20'000;
  for (unsigned number = 0; number < kAgents; ++number) {
    ASSERT_TRUE(registry_.add({.id = id_of_name(std::to_string(number)),
                               .tenant = 1,
                               .endpoint = *parse_endpoint("10.0.0.2:7")},
                              {}));
  }
  begin(1000);
  EXPECT_TRUE(evacuation_.look_further());
  EXPECT_TRUE(evacuation_.is_over());
  Evacuation::Staying some;
  EXPECT_TRUE(evacuation_.count(some, 1));
  EXPECT_LT(some.count, kAgents);
  EXPECT_EQ(count_staying(1).count, kAgents);
}

TEST_F(EvacuationTest, ItEndsByItselfUnlessTheRouterLeaves) {
  EXPECT_FALSE(evacuation_.is_on(1000 * kNsPerSecond));
  begin(1000);
  EXPECT_TRUE(evacuation_.is_on(1039 * kNsPerSecond));
  EXPECT_FALSE(evacuation_.is_on(1040 * kNsPerSecond));
  begin(1050);
  evacuation_.cancel();
  EXPECT_FALSE(evacuation_.is_on(1051 * kNsPerSecond));
  evacuation_.finish();
  EXPECT_TRUE(evacuation_.is_on(9000 * kNsPerSecond));
  EXPECT_EQ(farewells_, 1);
}

TEST_F(EvacuationTest, ItWaitsForAnAgentThatIsFinishingItsCalls) {
  renew("a/b/c/1", 1000);
  begin(1005);
  evacuation_.expect_move(id_of_name("a/b/c/1"));
  renew("a/b/c/1", 1030);
  EXPECT_FALSE(evacuation_.is_over());
  ASSERT_TRUE(registry_.remove(id_of_name("a/b/c/1"), {}));
  EXPECT_TRUE(evacuation_.is_over());
}

TEST_F(EvacuationTest, ItWaitsForAnAgentThatIsOnlyAStandbyAtAnotherRouter) {
  renew("a/b/c/1", 1000);
  claims_.set(0, {.id = id_of_name("a/b/c/1"), .tenant = 1, .kind = ClaimKind::kStandby});
  begin(1005);
  EXPECT_FALSE(evacuation_.is_over());
  claims_.set(0, {.id = id_of_name("a/b/c/1"), .tenant = 1, .kind = ClaimKind::kRegistered});
  EXPECT_TRUE(evacuation_.is_over());
}

TEST_F(EvacuationTest, ItWaitsWhileBothRoutersServeAnAgent) {
  bool is_handing_over = true;
  evacuation_.set_handing_over([&](const Id&) { return is_handing_over; });
  renew("a/b/c/1", 1000);
  begin(1005);
  claims_.set(0, {.id = id_of_name("a/b/c/1"), .tenant = 1, .kind = ClaimKind::kRegistered});
  EXPECT_FALSE(evacuation_.is_over());
  is_handing_over = false;
  EXPECT_TRUE(evacuation_.is_over());
}

}  // namespace
}  // namespace sluice::replication
