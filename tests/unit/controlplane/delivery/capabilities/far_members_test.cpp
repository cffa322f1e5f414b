// Groups with members at other routers of the cluster.
#include <algorithm>

#include "controlplane/delivery/capabilities/explain.hpp"
#include "fake_routers.hpp"
#include "member_groups_fixture.hpp"

namespace sluice::controlplane {
namespace {

class FarMembersTest : public MemberGroupsTest {
 protected:
  FarMembersTest() { capabilities_.set_routers(routers_); }
  void offer(const char* address, std::uint32_t agents, bool in_zone = false) {
    const auto number = static_cast<std::uint32_t>(routers_.paths.size());
    const std::uint32_t hop = hops_.acquire(ip(address));
    answer(address, NextHop::State::kUp, 1);
    routers_.paths.push_back({.router = id_of_name(address),
                              .hop = &hops_.at(hop),
                              .udp_port = 7600,
                              .in_zone = in_zone});
    routers_.offers[kEcho].push_back({number, 4, agents});
    capabilities_.refresh(kEcho);
  }
  std::size_t slots_of(const Id& id) {
    const auto members = tables_.members_at(key("echo"));
    return static_cast<std::size_t>(std::ranges::count(members, id));
  }

  const Id kEcho = id_of_name("echo");
  FakeRouters routers_;
};

TEST_F(FarMembersTest, ARouterWeighsAsMuchAsItsAgentsAndGetsNothingFromRouters) {
  offer("10.0.9.1", 3);
  EXPECT_EQ(at("echo"), "?") << "though no agent of this router offers it";
  join("a/b/c/1", {"echo"});
  answer("10.0.0.2", NextHop::State::kUp);
  EXPECT_EQ(at("echo"), "? ? ? 1");
  EXPECT_EQ(at("echo", 4, true), "1") << "messages from routers do not go back and forth";
  routers_.offers.clear();
  capabilities_.refresh(kEcho);
  EXPECT_EQ(at("echo"), "1");
  EXPECT_EQ(tables_.members.size(), 1u);
}

TEST_F(FarMembersTest, ALostRouterIsUsedOnlyIfThereIsNobodyElse) {
  offer("10.0.9.1", 3);
  routers_.paths[0].up = false;
  capabilities_.refresh(kEcho);
  EXPECT_EQ(at("echo"), "?");
  offer("10.0.9.2", 1);
  EXPECT_EQ(at("echo"), "?");
}

// The ranges of other routers' agents are not known here.
TEST_F(FarMembersTest, RoutersShareAllKeysIfThisOneHasNoAgentWithARange) {
  book("echo", GroupPolicy::kRange);
  offer("10.0.9.1", 3);
  offer("10.0.9.2", 3);
  pump();
  EXPECT_EQ(slots_of(id_of_name("10.0.9.1")), 2u);
  EXPECT_EQ(slots_of(id_of_name("10.0.9.2")), 2u);
}

TEST_F(FarMembersTest, ARouterWithAgentsOfTwoTenantsHasTheShareOfEach) {
  tenants_ = {{4, {}}, {5, {}}, {6, {.allow = {4, 5}}}};
  capabilities_.configure({});
  offer("10.0.9.1", 3);
  routers_.offers[kEcho].push_back({0, 5, 1});
  capabilities_.refresh(kEcho);
  pump();
  const ExplainParts parts{capabilities_, registry_.agents(), forwarding_, programmer_, tenants_};
  const auto explained = explain(parts, *Expression::parse("echo"), 6, {});
  ASSERT_EQ(explained.candidates.size(), 2u);
  EXPECT_DOUBLE_EQ(explained.candidates[0].share, 0.75);
  EXPECT_DOUBLE_EQ(explained.candidates[1].share, 0.25);
}

TEST_F(FarMembersTest, OthersGetTheShareOfAMemberThatIsDown) {
  book("echo");
  join("a/b/c/1", {"echo"});
  join("a/b/c/2", {"echo"}, 4, "10.0.0.3:1");
  answer("10.0.0.2", NextHop::State::kUp, 1);
  answer("10.0.0.3", NextHop::State::kUp, 1);
  offer("10.0.9.1", 1);
  answer("10.0.0.3", NextHop::State::kFailed, 1);
  pump();
  const ExplainParts parts{capabilities_, registry_.agents(), forwarding_, programmer_, tenants_};
  const auto explained = explain(parts, *Expression::parse("echo"), 4, {});
  ASSERT_EQ(explained.candidates.size(), 3u);
  EXPECT_NEAR(explained.candidates[0].share, 0.5, 1e-9);
  EXPECT_NEAR(explained.candidates[1].share, 0.5, 1e-9);
  EXPECT_EQ(explained.candidates[2].id, id_of_name("a/b/c/2"));
  EXPECT_EQ(explained.candidates[2].share, 0);
}

// Agents of this router first, then those in its zone, then all others.
TEST_F(FarMembersTest, NearMembersAreChosenAsLongAsOneIsUsable) {
  ASSERT_TRUE(capabilities_.book().put(*Expression::parse("echo"),
                                       {.settings = {.prefer = Nearness::kZone}}));
  offer("10.0.9.1", 3, false);
  offer("10.0.9.2", 2, true);
  join("a/b/c/1", {"echo"});
  answer("10.0.0.2", NextHop::State::kUp);
  EXPECT_EQ(at("echo"), "1");
  quit("a/b/c/1");
  pump();
  EXPECT_EQ(slots_of(id_of_name("10.0.9.2")), 1u) << "equal weights are divided out";
  EXPECT_EQ(slots_of(id_of_name("10.0.9.1")), 0u);
  EXPECT_EQ(tables_.groups.size(), 3u) << "one each, and that for messages of other routers";
}

// Every router finds the same agent for a routing key: first the router, then the agent there.
TEST_F(FarMembersTest, StickyGroupsAgreeAmongRouters) {
  book("echo", GroupPolicy::kHash);
  for (int i = 0; i < 10; ++i)
    join("a/b/c/" + std::to_string(i), {"echo"});
  answer("10.0.0.2", NextHop::State::kUp);
  offer("10.0.9.1", 10);
  pump();
  const auto& edge = tables_.groups[tables_.routes[key("echo")].handle].in_use;
  const auto& local = tables_.groups[tables_.routes[key("echo", 4, true)].handle].in_use;
  ASSERT_EQ(edge.size(), local.size());
  std::size_t here = 0;
  for (std::size_t i = 0; i < edge.size(); ++i) {
    if (tables_.members[edge[i]].id == id_of_name("10.0.9.1")) continue;
    ++here;
    ASSERT_EQ(edge[i], local[i]) << "messages that come by way of the other router end here, too";
  }
  EXPECT_NEAR(static_cast<double>(here) / static_cast<double>(edge.size()), 0.5, 0.03);
}

// After a restart, the dataplane forwards with the previous control plane's groups.
TEST_F(FarMembersTest, TheSweepWaitsUntilAllHeldGroupsAreRebuilt) {
  const std::vector<std::string> names{"a", "b", "c"};
  for (const std::string& name : names)
    book(name.c_str(), GroupPolicy::kHash);  // One flush builds only one group of this size.
  join("a/b/c/1", names);
  answer("10.0.0.2", NextHop::State::kUp);
  capabilities_.hold(true);
  connect();
  const auto has_swept = [this] {
    while (programmer_.feed().pump(tables_, 1'000'000, 1)) {
    }
    return std::ranges::count(tables_.seen, link::CommandKind::kSweep) != 0;
  };
  EXPECT_FALSE(has_swept());
  capabilities_.hold(false);
  ASSERT_TRUE(capabilities_.flush());
  EXPECT_FALSE(has_swept());
  pump();
  EXPECT_EQ(tables_.seen.back(), link::CommandKind::kSweep);
  for (const std::string& name : names)
    EXPECT_TRUE(tables_.routes.contains(key(name))) << name;
}

}  // namespace
}  // namespace sluice::controlplane
