// Creates a cluster member from a configuration while files on the disk are missing or damaged.
#include "controlplane/app/cluster.hpp"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "controlplane/cluster/replication/audit.hpp"
#include "controlplane/delivery/capabilities/address_book.hpp"
#include "replication.pb.h"

namespace sluice::controlplane {
namespace {

class ClusterTest : public ::testing::Test {
 protected:
  ClusterTest() {
    std::string pattern = ::testing::TempDir() + "cluster-XXXXXX";
    folder_ = ::mkdtemp(pattern.data());
    config_.router.name = "r1";
    config_.router.state_dir = folder_;
    config_.cluster.bind = Endpoint{parse_ip("127.0.0.1").value(), 0};
    config_.cluster.encryption = false;
  }
  ~ClusterTest() override { std::filesystem::remove_all(folder_); }

  std::string folder_;
  config::Config config_;
};

TEST_F(ClusterTest, NothingSavedIsNoTrouble) {
  const auto member = make_membership(config_);
  ASSERT_TRUE(member) << member.error().message();
  EXPECT_FALSE(std::filesystem::exists(folder_ + "/cluster.state.unreadable"));
}

TEST(ClusterProfile, OtherRoutersAreAskedBeforeTheProbeEnds) {
  config::Cluster cluster;
  cluster.probe_interval_ms = 400;
  const auto profile = profile_of(cluster);
  EXPECT_EQ(profile.probe_interval_ns, 400'000'000u);
  EXPECT_LT(profile.probe_timeout_ns, profile.probe_interval_ns);
}

struct BreakerEntry {
  const char* address = "";
  bool is_on = true;
  std::uint16_t tenant = AddressUse::kAllTenants;
};

// Returns the notes of `sluice cluster check` at a router that compares itself with router b.
std::vector<std::string> notes_about(const std::vector<BreakerEntry>& here,
                                     const std::vector<BreakerEntry>& there) {
  const auto settings_of = [](const std::vector<BreakerEntry>& entries) {
    config::Config config;
    for (const auto& [address, is_on, tenant] : entries) {
      config::Capability& entry = config.capabilities.emplace_back();
      entry.address = address;
      entry.circuit_breaker = is_on;
      if (tenant != AddressUse::kAllTenants) entry.tenant = tenant;
    }
    return std::make_shared<const replication::Settings>(
        settings_to_compare(config, AddressBook(), "1"));
  };
  replication::FleetStatus fleet;
  fleet.settings = settings_of(here);
  replication::FleetRouterStatus& other = fleet.routers.emplace_back();
  other.router.name = "b";
  other.router.up = true;
  other.settings = settings_of(there);
  const replication::Audit audit(fleet);
  EXPECT_TRUE(audit.findings().empty());
  return audit.notes();
}

TEST(ClusterSettings, DifferentCircuitBreakersAreANote) {
  EXPECT_TRUE(notes_about({{"work"}}, {})
                  .at(0)
                  .starts_with("b: the setting 'circuit-breaker' of 'work' is the default on that "
                               "router and 'true' on this one"));
  EXPECT_TRUE(notes_about({{"work"}}, {{"work"}, {"work", false, 4}})
                  .at(0)
                  .contains("of 'work' for tenant 4 is 'false' on that router and the default"));
}

TEST(ClusterSettings, TheSameCircuitBreakersInOtherWordsAreNoNote) {
  EXPECT_EQ(notes_about({{"a and b"}, {"work"}, {"work", true, 4}},
                        {{"work"}, {"off", false}, {"off", false, 4}, {"b and a"}}),
            std::vector<std::string>());
}

// A power failure, a bad disk or a mistake while editing must not keep a router from starting.
TEST_F(ClusterTest, AStateThatCannotBeReadIsSetAside) {
  std::ofstream(folder_ + "/cluster.state") << "rubbish";
  const auto member = make_membership(config_);
  ASSERT_TRUE(member) << member.error().message();
  EXPECT_FALSE(std::filesystem::exists(folder_ + "/cluster.state"));
  EXPECT_TRUE(std::filesystem::exists(folder_ + "/cluster.state.unreadable"));
}

}  // namespace
}  // namespace sluice::controlplane
