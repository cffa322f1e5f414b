// Routes to the agents of other routers, with the registry and next hops of this one.
#include "controlplane/cluster/replication/remote_routes.hpp"

#include "tests/unit/controlplane/routing/tables/forwarding_fixture.hpp"

namespace sluice::replication::remote_routes_test {
namespace {

using controlplane::AdjacencyKey;
using controlplane::ip;
using controlplane::NextHop;

constexpr const char* kAgent = "a/b/c/d";
constexpr std::uint32_t kPorts = 0b011;

class RemoteRoutesTest : public controlplane::ForwardingTest {
 protected:
  RemoteRoutesTest() {
    registry_.directory.observe(routes_);
    routes_.on_released([this](const Id& id) { groups_.refresh(id); });
    groups_.yield_to([this](const Id& id) { return routes_.is_claimed(id); });
    routes_.set_ways(router_, {*parse_endpoint("10.0.9.1:7600")});
  }
  void claim(const char* name, std::uint32_t origin) {
    claims_.set(origin, {.id = id_of_name(name), .since_s = 1, .tenant = 4});
  }
  void finish() {
    while (routes_.work(1)) {
    }
  }
  // "port address udp-port" of the route; "none" or "unreachable".
  std::string way(const char* name) {
    finish();
    const auto found = route(name);
    if (!found) return "none";
    if (found->kind != ActionKind::kAdjacency) return "unreachable";
    const AdjacencyKey& key = programmer_.adjacencies().key(found->handle);
    return std::to_string(key.port) + " " + to_string(key.destination) + " " +
           std::to_string(found->udp_port);
  }

  ClaimTable claims_{SipKey{3, 4}, 1000};
  RemoteRoutes routes_{registry_.directory, claims_, hops_, programmer_, kPorts};
  std::uint32_t router_ = claims_.add_origin(id_of_name("router/s"));
};

TEST_F(RemoteRoutesTest, FollowClaimsAndThePathToTheRouter) {
  claim(kAgent, router_);
  EXPECT_EQ(way(kAgent), "none") << "the kernel has not answered yet";
  answer("10.0.9.1", NextHop::State::kUp, 1);
  EXPECT_EQ(way(kAgent), "1 10.0.9.1 7600");
  answer("10.0.9.1", NextHop::State::kUp, 0);
  EXPECT_EQ(way(kAgent), "0 10.0.9.1 7600");
  answer("10.0.9.1", NextHop::State::kNoRoute);
  EXPECT_EQ(way(kAgent), "unreachable");
  claims_.erase(router_, id_of_name(kAgent));
  EXPECT_EQ(way(kAgent), "none");
}

TEST_F(RemoteRoutesTest, LeadToTheRouterItselfForAllTenants) {
  EXPECT_EQ(way("router/s"), "none");
  answer("10.0.9.1", NextHop::State::kUp, 1);
  EXPECT_EQ(way("router/s"), "1 10.0.9.1 7600");
  EXPECT_EQ(route("router/s")->tenant, controlplane::kRouterTenant);
  answer("10.0.9.1", NextHop::State::kNoRoute);
  EXPECT_EQ(way("router/s"), "unreachable");
  routes_.set_ways(router_, {});
  EXPECT_EQ(way("router/s"), "none");
}

// The route image of an earlier control plane has routes to routers, too.
TEST_F(RemoteRoutesTest, StayWhenLeftoversOfAnEarlierProcessAreDeleted) {
  answer("10.0.9.1", NextHop::State::kUp, 1);
  claim(kAgent, router_);
  for (const char* name : {"router/s", kAgent}) {
    delete_leftover(id_of_name(name), registry_.agents(), programmer_.routes());
    EXPECT_EQ(way(name), "1 10.0.9.1 7600");
  }
}

// Elsewhere, a host that forges the router's address could speak for its agents.
TEST_F(RemoteRoutesTest, UseOnlyPortsThatLeadToRouters) {
  claim(kAgent, router_);
  answer("10.0.9.1", NextHop::State::kUp, 2);
  EXPECT_EQ(way(kAgent), "unreachable");
  EXPECT_NE(routes_.obstacle(router_).find("without 'routers: true'"), std::string::npos);
}

TEST_F(RemoteRoutesTest, UseTheFirstWayThatIsUp) {
  routes_.set_ways(router_, {*parse_endpoint("10.0.9.1:7600"), *parse_endpoint("10.0.8.1:7601")});
  claim(kAgent, router_);
  answer("10.0.9.1", NextHop::State::kFailed, 0);
  answer("10.0.8.1", NextHop::State::kUp, 1);
  EXPECT_EQ(way(kAgent), "1 10.0.8.1 7601");
  answer("10.0.9.1", NextHop::State::kUp, 0);
  EXPECT_EQ(way(kAgent), "0 10.0.9.1 7600");
  EXPECT_EQ(routes_.obstacle(router_), "");
  routes_.set_ways(router_, {});
  EXPECT_EQ(way(kAgent), "none");
  EXPECT_TRUE(next_hops_.watched.empty());
}

TEST_F(RemoteRoutesTest, ARouterIsCutOffOnlyIfEveryPathIsKnownToFail) {
  EXPECT_FALSE(routes_.is_cut_off(router_)) << "the kernel has not answered yet";
  answer("10.0.9.1", NextHop::State::kResolving, 1);
  EXPECT_FALSE(routes_.is_cut_off(router_));
  answer("10.0.9.1", NextHop::State::kFailed, 1);
  EXPECT_TRUE(routes_.is_cut_off(router_));
  answer("10.0.9.1", NextHop::State::kNoRoute);
  EXPECT_TRUE(routes_.is_cut_off(router_));
  answer("10.0.9.1", NextHop::State::kUp, 2);
  EXPECT_TRUE(routes_.is_cut_off(router_)) << "this port does not lead to routers";

  routes_.set_ways(router_, {*parse_endpoint("10.0.9.1:7600"), *parse_endpoint("10.0.8.1:7600")});
  for (const char* address : {"10.0.9.1", "10.0.8.1"})
    answer(address, NextHop::State::kUp, 1);
  ASSERT_TRUE(hops_.set_silent(ip("10.0.9.1"), 1, true));
  EXPECT_FALSE(routes_.is_cut_off(router_)) << "the dataplane uses the second link";
  ASSERT_TRUE(hops_.set_silent(ip("10.0.8.1"), 1, true));
  EXPECT_TRUE(routes_.is_cut_off(router_));
  EXPECT_TRUE(routes_.is_cut_off(kNoIndex));
}

// Messages must not be lost while the kernel looks for the path to the agent's new address.
TEST_F(RemoteRoutesTest, LeadToTheLastRouterUntilTheAgentCanBeReachedHere) {
  routes_.set_own(forwarding_);
  claim(kAgent, router_);
  answer("10.0.9.1", NextHop::State::kUp, 1);
  add(kAgent, "10.0.0.2:7601");
  EXPECT_EQ(way(kAgent), "1 10.0.9.1 7600");
  answer("10.0.0.2", NextHop::State::kUp, 0);
  EXPECT_EQ(way(kAgent), "0 10.0.0.2 7601");
}

// The previous router would never get the messages: after a failure, they wait for the new path.
TEST_F(RemoteRoutesTest, DoNotLeadToTheLastRouterIfItHasFailed) {
  routes_.set_own(forwarding_);
  const auto expect_wait = [&](const char* failure) {
    add(kAgent, "10.0.0.2:7601");
    EXPECT_EQ(way(kAgent), "none") << failure;
    ASSERT_TRUE(registry_.directory.remove(id_of_name(kAgent)));
  };
  claim(kAgent, router_);
  answer("10.0.9.1", NextHop::State::kUp, 1);
  claims_.set_up(router_, false);
  expect_wait("the cluster reports that the router is down");
  claims_.set_up(router_, true);
  answer("10.0.9.1", NextHop::State::kFailed, 1);
  expect_wait("the router's link address is not resolved");
  answer("10.0.9.1", NextHop::State::kNoRoute);
  expect_wait("there is no path to the router");
}

// The dataplane changes to another way by itself, so no route needs to change.
TEST_F(RemoteRoutesTest, LaterWaysAreBackups) {
  routes_.set_ways(router_, {*parse_endpoint("10.0.9.1:7600"), *parse_endpoint("10.0.8.1:7600"),
                             *parse_endpoint("10.0.7.1:7601")});
  claim(kAgent, router_);
  for (const char* address : {"10.0.9.1", "10.0.8.1", "10.0.7.1"})
    answer(address, NextHop::State::kUp, 1);
  const auto backup_of = [&](const char* address) {
    const std::uint32_t backup = hops_.find(ip(address))->backup;
    return backup == kNoIndex ? "none"
                              : to_string(programmer_.adjacencies().key(backup).destination);
  };
  EXPECT_EQ(backup_of("10.0.9.1"), "10.0.8.1");
  EXPECT_EQ(backup_of("10.0.8.1"), "10.0.9.1");
  EXPECT_EQ(backup_of("10.0.7.1"), "none") << "it takes messages at another UDP port";
  answer("10.0.8.1", NextHop::State::kUp, 0);  // another adjacency
  EXPECT_EQ(backup_of("10.0.9.1"), "10.0.8.1");
  EXPECT_TRUE(hops_.set_silent(ip("10.0.9.1"), 1, true));
  EXPECT_EQ(way(kAgent), "1 10.0.9.1 7600");
  EXPECT_FALSE(routes_.is_silent(router_));
  EXPECT_EQ(routes_.obstacle(router_), "10.0.9.1 is not responding");
  routes_.set_ways(router_, {*parse_endpoint("10.0.9.1:7600")});
  EXPECT_EQ(backup_of("10.0.9.1"), "none");
  EXPECT_TRUE(routes_.is_silent(router_));
}

// The dataplane changes to the standby by itself, so the routes of its agents name both routers.
TEST_F(RemoteRoutesTest, TheRouteOfAnAgentWithAStandbyNamesBothRouters) {
  const std::uint32_t other = claims_.add_origin(id_of_name("router/t"));
  routes_.set_ways(other, {*parse_endpoint("10.0.8.1:7600")});
  answer("10.0.9.1", NextHop::State::kUp, 1);
  answer("10.0.8.1", NextHop::State::kUp, 1);
  claim(kAgent, router_);
  const auto standby = [&] {
    EXPECT_EQ(way(kAgent), "1 10.0.9.1 7600");
    const std::uint32_t at = programmer_.adjacencies().key(route(kAgent)->handle).standby;
    return at == kNoIndex ? "none" : to_string(programmer_.adjacencies().key(at).destination);
  };
  EXPECT_EQ(standby(), "none");
  claims_.set(other, {.id = id_of_name(kAgent), .tenant = 4, .kind = ClaimKind::kStandby});
  EXPECT_EQ(standby(), "10.0.8.1");
  EXPECT_EQ(hop_at(route(kAgent)->handle)->destination, ip("10.0.9.1"));
  answer("10.0.8.1", NextHop::State::kNoRoute);
  EXPECT_EQ(standby(), "none");
  routes_.set_ways(other, {*parse_endpoint("10.0.7.1:7600")});
  answer("10.0.7.1", NextHop::State::kUp, 0);
  EXPECT_EQ(standby(), "10.0.7.1");
  routes_.set_ways(other, {*parse_endpoint("10.0.7.1:7601")});
  EXPECT_EQ(standby(), "none") << "the route has only one UDP port";
  routes_.set_ways(other, {*parse_endpoint("10.0.7.1:7600")});
  EXPECT_EQ(standby(), "10.0.7.1");
  claims_.set_up(router_, false);
  EXPECT_EQ(way(kAgent), "0 10.0.7.1 7600");
  claims_.set_up(router_, true);
  EXPECT_EQ(standby(), "10.0.7.1");
  claims_.erase(other, id_of_name(kAgent));
  EXPECT_EQ(standby(), "none");
}

TEST_F(RemoteRoutesTest, ARouterWithANewNameKeepsItsBackup) {
  const std::vector<RouterWay> ways{*parse_endpoint("10.0.9.1:7600"),
                                    *parse_endpoint("10.0.8.1:7600")};
  const std::uint32_t renamed = claims_.add_origin(id_of_name("router/t"));
  routes_.set_ways(router_, ways);
  routes_.set_ways(renamed, ways);
  answer("10.0.9.1", NextHop::State::kUp, 1);
  answer("10.0.8.1", NextHop::State::kUp, 1);
  ASSERT_NE(hops_.find(ip("10.0.9.1"))->backup, kNoIndex);
  routes_.set_ways(router_, {});
  EXPECT_NE(hops_.find(ip("10.0.9.1"))->backup, kNoIndex);
  EXPECT_EQ(routes_.router_at(ip("10.0.9.1")), renamed);
}

TEST_F(RemoteRoutesTest, ASilentRouterIsReported) {
  std::vector<std::uint32_t> told;
  routes_.on_silence([&](std::uint32_t origin) { told.push_back(origin); });
  answer("10.0.9.1", NextHop::State::kUp, 1);
  EXPECT_FALSE(hops_.set_silent(ip("10.0.9.1"), 0, true)) << "this was about another path";
  EXPECT_TRUE(hops_.set_silent(ip("10.0.9.1"), 1, true));
  EXPECT_FALSE(hops_.set_silent(ip("10.0.9.1"), 1, true));
  EXPECT_TRUE(routes_.is_silent(router_));
  EXPECT_EQ(hops_.counts().silent, 1u);
  EXPECT_EQ(routes_.router_at(ip("10.0.9.1")), router_);
  EXPECT_EQ(routes_.router_at(ip("10.0.9.2")), kNoIndex);
  EXPECT_TRUE(hops_.set_silent(ip("10.0.9.1"), 1, false));
  EXPECT_FALSE(routes_.is_silent(router_));
  EXPECT_EQ(hops_.counts().silent, 0u);
  EXPECT_EQ(told, (std::vector{router_, router_}));
}

TEST_F(RemoteRoutesTest, AnAgentOfThisRouterHasPrecedence) {
  answer("10.0.9.1", NextHop::State::kUp, 1);
  claim(kAgent, router_);
  add(kAgent, "10.0.0.7:7700");
  answer("10.0.0.7", NextHop::State::kUp, 0);
  EXPECT_EQ(way(kAgent), "0 10.0.0.7 7700");
  claims_.erase(router_, id_of_name(kAgent));
  claim(kAgent, router_);
  EXPECT_EQ(way(kAgent), "0 10.0.0.7 7700");
  ASSERT_TRUE(registry_.directory.remove(id_of_name(kAgent)));
  EXPECT_EQ(way(kAgent), "1 10.0.9.1 7600");
}

TEST_F(RemoteRoutesTest, AClaimHasPrecedenceOverACapabilityWithTheSameId) {
  answer("10.0.9.1", NextHop::State::kUp, 1);
  add("x/y/z/1", "10.0.0.7:7700", {kAgent});
  answer("10.0.0.7", NextHop::State::kUp, 0);
  groups_.flush();
  ASSERT_EQ(route(kAgent)->kind, ActionKind::kGroup);
  claim(kAgent, router_);
  groups_.flush();
  EXPECT_EQ(way(kAgent), "1 10.0.9.1 7600");
  claims_.erase(router_, id_of_name(kAgent));
  groups_.flush();
  EXPECT_EQ(route(kAgent)->kind, ActionKind::kGroup);
}

TEST_F(RemoteRoutesTest, ARouterGetsTheRoomOfAnother) {
  programmer_.on_problem([](const std::string&) {});
  for (std::uint32_t i = 1; i < kMaxPeers; ++i)
    ASSERT_TRUE(programmer_.router().add_peer(IpAddress::v4(Big32(0x0b000000u + i))));
  const std::uint32_t other = claims_.add_origin(id_of_name("router/t"));
  routes_.set_ways(other, {*parse_endpoint("10.0.9.2:7600")});
  EXPECT_EQ(hops_.find(ip("10.0.9.2")), nullptr) << "no room";
  routes_.set_ways(router_, {});
  ASSERT_NE(hops_.find(ip("10.0.9.2")), nullptr);
  answer("10.0.9.2", NextHop::State::kUp, 1);
  claim(kAgent, other);
  EXPECT_EQ(way(kAgent), "1 10.0.9.2 7600");
}

// A router whose control plane is away forwards on. Its neighbours see whether it answers; behind a
// gateway only the cluster knows.
TEST_F(RemoteRoutesTest, ARouterThatIsDownStaysInUseWhileItAnswers) {
  claim(kAgent, router_);
  answer("10.0.9.1", NextHop::State::kUp, 1);
  routes_.set_up(router_, false);
  EXPECT_EQ(way(kAgent), "1 10.0.9.1 7600");
  kernel_.next_hop_changed(ip("10.0.9.1"), {.state = NextHop::State::kUp,
                                            .port = 1,
                                            .mac = {2, 0, 0, 0, 0, 1},
                                            .via = ip("10.0.0.254"),
                                            .source = ip("10.0.0.1")});
  EXPECT_EQ(way(kAgent), "unreachable");
  routes_.set_up(router_, true);
  EXPECT_EQ(way(kAgent), "1 10.0.9.1 7600");
}

TEST_F(RemoteRoutesTest, TheSpecialRouterPortIsNeverAnnouncedToTheDataplane) {
  routes_.set_ways(router_, {{*parse_endpoint("10.0.9.1:49406"), true}});
  EXPECT_TRUE(hops_.find(ip("10.0.9.1"))->flows);
  routes_.set_ways(router_, {{*parse_endpoint("10.0.9.1:49407"), true}});
  EXPECT_FALSE(hops_.find(ip("10.0.9.1"))->flows);
}

}  // namespace
}  // namespace sluice::replication::remote_routes_test
