#include <algorithm>
#include <random>
#include <set>

#include "member_groups_fixture.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/traits.hpp"
#include "tests/support/rounds.hpp"

namespace sluice::controlplane {
namespace {

TEST_F(MemberGroupsTest, ACapabilityUsesAllItsAgents) {
  for (int i = 0; i < 1000; ++i)
    join("a/b/c/" + std::to_string(i), {"echo"});
  answer("10.0.0.2", NextHop::State::kUp);
  pump();
  const auto members = tables_.members_at(key("echo"));
  EXPECT_EQ(members.size(), 1000u);
  EXPECT_EQ(std::set(members.begin(), members.end()).size(), 1000u) << "each once";
  EXPECT_EQ(tables_.members_at(key("echo", 4, true)), members) << "for other routers, too";

  // One that leaves or comes costs a few commands, and the first one ends its messages.
  tables_.seen.clear();
  quit("a/b/c/7");
  pump();
  ASSERT_FALSE(tables_.seen.empty());
  EXPECT_EQ(tables_.seen.front(), link::CommandKind::kMemberState);
  EXPECT_LE(tables_.seen.size(), 5u);
  EXPECT_EQ(tables_.members_at(key("echo")).size(), 999u);
  tables_.seen.clear();
  join("a/b/c/7", {"echo"});
  pump();
  EXPECT_LE(tables_.seen.size(), 4u);
  EXPECT_EQ(tables_.members_at(key("echo")).size(), 1000u);
}

TEST_F(MemberGroupsTest, AHostThatIsDownChangesNoGroup) {
  join("a/b/c/1", {"echo"});
  join("a/b/c/2", {"echo"}, 4, "10.0.0.3:1");
  answer("10.0.0.2", NextHop::State::kUp);
  EXPECT_EQ(at("echo"), "1") << "the other one has no path yet";
  answer("10.0.0.3", NextHop::State::kUp);
  EXPECT_EQ(at("echo"), "1 2");
  tables_.seen.clear();
  answer("10.0.0.3", NextHop::State::kFailed);
  answer("10.0.0.3", NextHop::State::kNoRoute);
  pump();
  for (const auto kind : tables_.seen)
    EXPECT_TRUE(kind == link::CommandKind::kAdjacencyState || kind == link::CommandKind::kRouteSet);
  answer("10.0.0.3", NextHop::State::kUp, 1);
  EXPECT_EQ(at("echo"), "1 2");
}

// The path to a peer may become known long after its agents.
TEST_F(MemberGroupsTest, ACapabilityThatOnlyAPeerHasIsUsedWhenThePeerAnswers) {
  const auto north = peers_.add("north", *parse_endpoint("10.9.0.2:7600"), true);
  ASSERT_TRUE(north);
  ASSERT_TRUE(registry_.directory.claim({.id = id_of_name("a/b/c/1"),
                                         .name = "a/b/c/1",
                                         .tenant = 4,
                                         .kind = AgentKind::kPeer,
                                         .capabilities = {{"echo"}},
                                         .peer = *north},
                                        ClaimSource::kConfiguration, 0));
  pump();
  answer("10.9.0.2", NextHop::State::kUp);
  pump();
  EXPECT_EQ(tables_.members_at(key("echo")).size(), 1u);
}

TEST_F(MemberGroupsTest, WaitsForTheKernelBeforeItReplacesAGroup) {
  join("a/b/c/1", {"echo"});
  EXPECT_EQ(at("echo"), "no route");
  answer("10.0.0.2", NextHop::State::kNoRoute);
  EXPECT_EQ(at("echo"), "") << "known, but nobody can be reached";
  answer("10.0.0.2", NextHop::State::kUp);
  EXPECT_EQ(at("echo"), "1");
  quit("a/b/c/1");
  EXPECT_EQ(at("echo"), "no route");
  EXPECT_TRUE(tables_.members.empty());
  EXPECT_TRUE(tables_.groups.empty());
  EXPECT_EQ(capabilities_.groups().count(), 0u);
}

TEST_F(MemberGroupsTest, AgentsChooseTheirWeightAndRange) {
  answer("10.0.0.2", NextHop::State::kUp);
  join("a/b/c/1", {"echo", "weight:3"});
  join("a/b/c/2", {"echo", "weight:6"});
  answer("10.0.0.2", NextHop::State::kUp);
  EXPECT_EQ(at("echo"), "1 2 2");
  join("a/b/c/2", {"echo", "weight:3"});
  EXPECT_EQ(at("echo"), "1 2");
  join("a/b/c/3", {"echo"});
  EXPECT_EQ(at("echo"), "1 1 1 2 2 2 3");

  book("parts", GroupPolicy::kRange);
  join("a/b/c/1", {"parts", "shard:0/2"});
  join("a/b/c/2", {"parts", "shard:1/2"});
  EXPECT_EQ(at("parts"), "1 1 1 1 2 2 2 2");
  EXPECT_EQ(tables_.routes[key("parts")].udp_port, 3) << "the policy";
}

TEST_F(MemberGroupsTest, StickyGroupsKeepTheirSlotsWhenAMemberLeaves) {
  book("echo", GroupPolicy::kHash);
  for (int i = 0; i < 20; ++i)
    join("a/b/c/" + std::to_string(i), {"echo"});
  answer("10.0.0.2", NextHop::State::kUp);
  pump();
  const auto group = [&] { return tables_.groups[tables_.routes[key("echo")].handle]; };
  const auto before = group().in_use;
  ASSERT_EQ(before.size(), 4096u);
  quit("a/b/c/3");
  pump();
  const auto after = group().in_use;
  int moved = 0;
  for (std::size_t i = 0; i < before.size(); ++i)
    moved += before[i] != after[i] ? 1 : 0;
  EXPECT_LT(moved, 4096 / 20 * 13 / 10);
}

TEST_F(MemberGroupsTest, TenantsGetTheAgentsThatTheyMayAddress) {
  tenants_ = {{4, {}}, {5, {.allow = {4}}}, {6, {.allow = {4}}}, {7, {}}};
  capabilities_.configure({});
  join("a/b/c/4", {"echo"}, 4);
  join("a/b/c/5", {"echo"}, 5);
  answer("10.0.0.2", NextHop::State::kUp);
  EXPECT_EQ(at("echo", 4), "4");
  EXPECT_EQ(at("echo", 5), "5") << "its own comes first";
  EXPECT_EQ(at("echo", 6), "4");
  EXPECT_EQ(at("echo", 7), "no route");
  EXPECT_EQ(tables_.routes[key("echo", 4)].handle, tables_.routes[key("echo", 6)].handle)
      << "equal groups are shared";
  tenants_[7].allow = {5};
  tenants_.erase(6);
  capabilities_.configure({});
  EXPECT_EQ(at("echo", 7), "5");
  EXPECT_EQ(at("echo", 6), "no route");
  EXPECT_EQ(at("echo", 5), "5") << "its own comes first";
}

TEST_F(MemberGroupsTest, AnExpressionHasTheAgentsForWhichItHolds) {
  join("a/b/c/1", {"translate/de-en", "gpu"});
  join("a/b/c/2", {"translate/de-fr", "gpu", "beta"});
  answer("10.0.0.2", NextHop::State::kUp);
  const char* const kStable = "translate/* and gpu and not beta";
  EXPECT_EQ(at(kStable), "no route");
  book(kStable, GroupPolicy::kRoundRobin, 4, AddressOrigin::kCommand);
  EXPECT_EQ(at(kStable), "1");
  EXPECT_EQ(at(kStable, 5), "no route") << "it belongs to tenant 4";
  join("a/b/c/3", {"translate/it-en", "gpu"});
  join("a/b/c/2", {"translate/de-fr", "gpu"});
  EXPECT_EQ(at(kStable), "1 2 3");
  join("a/b/c/1", {"gpu"});
  quit("a/b/c/3");
  EXPECT_EQ(at(kStable), "2");
  ASSERT_TRUE(
      capabilities_.book().remove(Expression::parse(kStable)->id(), 4, AddressOrigin::kCommand));
  EXPECT_EQ(at(kStable), "no route");
  join("a/b/c/2", {});
  join("a/b/c/1", {});
  pump();
  EXPECT_TRUE(tables_.groups.empty());
}

TEST_F(MemberGroupsTest, AMemberOfManyGroupsGetsNoMessagesAtOnceAndLeavesThemInSteps) {
  constexpr int kGroups = 500;
  join("a/b/c/1", {"work"});
  answer("10.0.0.2", NextHop::State::kUp);
  for (int i = 0; i < kGroups; ++i)
    book(("work and not n" + std::to_string(i)).c_str());
  join("a/b/c/2", {"work"});
  pump();
  tables_.seen.clear();
  quit("a/b/c/2");
  programmer_.feed().pump(tables_, 1'000'000, 1);
  EXPECT_EQ(tables_.seen,
            (std::vector{link::CommandKind::kMemberState, link::CommandKind::kRouteDelete}));
  join("a/b/c/2", {"work"});  // it comes back before all groups were tidied
  EXPECT_EQ(at("work and not n7"), "1 2");
  quit("a/b/c/2");
  EXPECT_EQ(at("work and not n7"), "1");
  EXPECT_EQ(tables_.members.size(), 1u);
}

TEST_F(MemberGroupsTest, ADrainedAgentTakesNoTurnsAndLosesItsKeysLater) {
  book("sticky", GroupPolicy::kHash);
  for (const char* name : {"a/b/c/1", "a/b/c/2"})
    join(name, {"echo", "sticky"});
  answer("10.0.0.2", NextHop::State::kUp);
  const auto has_keys = [&] {
    pump();
    const auto members = tables_.members_at(key("sticky"));
    return std::ranges::count(members, id_of_name("a/b/c/1")) > 0;
  };
  capabilities_.tick(kNsPerSecond);
  EXPECT_TRUE(has_keys());
  const auto slot = registry_.agents().find(id_of_name("a/b/c/1"));
  EXPECT_TRUE(*registry_.directory.set_capability(slot, std::string(kDrainingName), true));
  EXPECT_EQ(at("echo"), "2");
  EXPECT_TRUE(has_keys());
  capabilities_.tick(20 * kNsPerSecond);
  EXPECT_TRUE(has_keys());
  capabilities_.tick(32 * kNsPerSecond);
  EXPECT_FALSE(has_keys());
  join("a/b/c/3", {"sticky"});
  EXPECT_FALSE(has_keys()) << "nor when the slots are made again";
  EXPECT_TRUE(*registry_.directory.set_capability(slot, std::string(kDrainingName), false));
  EXPECT_EQ(at("echo"), "1 2");
  EXPECT_TRUE(has_keys());
}

TEST_F(MemberGroupsTest, AnAgentThatIsAlreadyBeingDrainedGetsNoKeys) {
  book("sticky", GroupPolicy::kHash);
  join("a/b/c/1", {"sticky", std::string(kDrainingName)});
  join("a/b/c/2", {"sticky"});
  answer("10.0.0.2", NextHop::State::kUp);
  pump();
  const auto members = tables_.members_at(key("sticky"));
  EXPECT_EQ(std::set(members.begin(), members.end()), std::set{id_of_name("a/b/c/2")});
}

// Each has its own agent, every tenth may also use that of the next tenant.
TEST_F(MemberGroupsTest, ACapabilityOfManyTenants) {
  constexpr std::uint16_t kTenants = 2000;
  const auto may_use_next = [](std::uint16_t tenant) { return tenant % 10 == 0; };
  tenants_.clear();
  for (std::uint16_t tenant = 1; tenant <= kTenants; ++tenant) {
    TenantInfo info;
    if (may_use_next(tenant)) info.allow.push_back(static_cast<std::uint16_t>(tenant + 1));
    tenants_.emplace(tenant, info);
  }
  capabilities_.configure({});
  const auto name = [](std::uint16_t tenant) { return "a/b/c/" + std::to_string(tenant); };
  for (std::uint16_t tenant = 1; tenant <= kTenants; ++tenant)
    join(name(tenant), {"echo"}, tenant);
  answer("10.0.0.2", NextHop::State::kUp);
  pump();
  const auto check = [&](std::uint16_t gone) {
    for (std::uint16_t tenant = 1; tenant < kTenants; ++tenant) {
      std::set<Id> wanted{id_of_name(name(tenant))};
      wanted.erase(id_of_name(name(gone)));
      if (wanted.empty() && may_use_next(tenant)) wanted.insert(id_of_name(name(tenant + 1)));
      const auto got = tables_.members_at(key("echo", tenant));
      ASSERT_EQ(std::set(got.begin(), got.end()), wanted) << tenant;
    }
  };
  check(0);
  quit(name(10));
  pump();
  check(10);
  join(name(10), {"echo"}, 10);
  pump();
  check(0);
}

// The groups for a dataplane of an earlier release have other keys and at most 64 members.
TEST_F(MemberGroupsTest, AnOlderDataplaneGetsTheGroupsThatItKnows) {
  join("a/b/c/1", {"echo"});
  answer("10.0.0.2", NextHop::State::kUp);
  EXPECT_EQ(at("echo"), "1");
  connect(0);
  ASSERT_TRUE(route("echo"));
  EXPECT_EQ(route("echo")->kind, ActionKind::kGroup);
  EXPECT_FALSE(programmer_.routes().find(key("echo")));
  EXPECT_EQ(programmer_.routes().count(), 2u);
  join("a/b/c/2", {"echo"});
  capabilities_.flush();
  EXPECT_EQ(capabilities_.groups().members(id_of_name("echo"), 10).size(), 2u);
  connect();
  EXPECT_FALSE(route("echo"));
  EXPECT_EQ(at("echo"), "1 2");
  EXPECT_EQ(tables_.groups.size(), 1u);
}

// After any history, each tenant has the agents that offer the capability or fit the expression.
class MemberHistories : public MemberGroupsTest, public ::testing::WithParamInterface<unsigned> {};

// Among the seeds are those of histories that once deleted a member before its last group.
INSTANTIATE_TEST_SUITE_P(Seeds, MemberHistories,
                         ::testing::Values(1, 2075173666, 3429957428, 360643658));

TEST_P(MemberHistories, EndWithTheRightMembers) {
  std::mt19937 random(GetParam());
  tenants_ = {{4, {.allow = {5}}}, {5, {}}};
  capabilities_.configure({});
  const std::vector<std::string> names{"a", "b/x", "b/y", "c", "weight:2"};
  const std::vector<std::string> addresses{
      "a", "b/x", "c", "a and b/*", "c or a and not b/x", "b/** and not c"};
  const std::vector<GroupPolicy> policies{GroupPolicy::kRoundRobin, GroupPolicy::kHash,
                                          GroupPolicy::kLeast, GroupPolicy::kRange};
  std::map<std::string, std::pair<std::uint16_t, std::vector<std::string>>> agents;
  answer("10.0.0.2", NextHop::State::kUp);
  for (int step = 0; step < test::rounds(3000); ++step) {
    const std::string name = "a/b/c/" + std::to_string(random() % 30);
    const auto address = addresses[random() % addresses.size()];
    switch (random() % 8) {
      case 0:
      case 1:
      case 2: {
        std::vector<std::string> offers;
        for (const auto& offer : names)
          if (random() % 2 == 0) offers.push_back(offer);
        const auto tenant = agents.contains(name) ? agents[name].first
                                                  : static_cast<std::uint16_t>(4 + random() % 2);
        join(name, offers, tenant, random() % 2 == 0 ? "10.0.0.2:1" : "10.0.0.3:1");
        agents[name] = {tenant, offers};
        break;
      }
      case 3:
        if (agents.erase(name) > 0) quit(name);
        break;
      case 4:
        book(address.c_str(), policies[random() % policies.size()]);
        break;
      case 5:
        (void)capabilities_.book().remove(Expression::parse(address)->id(), AddressUse::kAllTenants,
                                          AddressOrigin::kConfiguration);
        break;
      case 6:
        answer("10.0.0.3", random() % 2 == 0 ? NextHop::State::kUp : NextHop::State::kNoRoute,
               static_cast<std::uint16_t>(random() % 3));
        break;
      default:
        if (random() % 20 == 0) connect();
        if (random() % 3 == 0) pump();
    }
  }
  answer("10.0.0.2", NextHop::State::kUp);
  answer("10.0.0.3", NextHop::State::kUp);
  for (const auto& address : addresses)
    book(address.c_str());
  pump();
  for (const auto& address : addresses) {
    const Expression expression = *Expression::parse(address);
    for (const std::uint16_t sender : {std::uint16_t{4}, std::uint16_t{5}}) {
      std::map<std::uint16_t, std::set<Id>> fitting;  // by tenant
      for (const auto& [name, agent] : agents) {
        const auto has = [&](std::uint8_t i) {
          return std::ranges::any_of(agent.second, [&](const std::string& offer) {
            PatternTree tree;
            tree.add(expression.names()[i], 0);
            std::vector<std::uint32_t> found;
            tree.find(offer, found);
            return !found.empty();
          });
        };
        if (expression.holds(has)) fitting[agent.first].insert(id_of_name(name));
      }
      const auto& wanted = fitting[sender].empty() ? fitting[5] : fitting[sender];
      const auto got = tables_.members_at(key(address, sender));
      EXPECT_EQ(std::set(got.begin(), got.end()), wanted) << address << " for tenant " << sender;
    }
  }
}

TEST_F(MemberGroupsTest, AnOverdueMemberIsLeftOutWhileOthersCanTakeItsTurns) {
  book("sticky", GroupPolicy::kHash);
  join("a/b/c/turns", {"echo", "weight:2"});
  join("a/b/c/alone", {"other", "rare"});
  join("a/b/c/keys", {"sticky"});
  join("a/b/c/well", {"echo", "other", "sticky"});
  answer("10.0.0.2", NextHop::State::kUp);
  pump();
  const auto slot_of = [&](const std::string& name) {
    return registry_.agents().find(id_of_name("a/b/c/" + name));
  };
  std::uint32_t well = slot_of("well");
  is_overdue_ = [&](std::uint32_t slot) { return slot != well; };
  const auto is_usable = [&](const char* name) {
    capabilities_.tick(kNsPerSecond);
    return programmer_.members().is_usable(capabilities_.any_size().member_of(slot_of(name)));
  };
  EXPECT_FALSE(is_usable("turns"));
  for (const char* name : {"alone", "keys", "well"})
    EXPECT_TRUE(is_usable(name)) << name;
  well = slot_of("turns");
  EXPECT_TRUE(is_usable("turns")) << "it has renewed";
  well = slot_of("well");
  EXPECT_FALSE(is_usable("turns"));
  quit("a/b/c/well");
  EXPECT_TRUE(is_usable("turns")) << "it is the last";
}

TEST_F(MemberGroupsTest, AMemberThatFailsIsLeftOutForAWhile) {
  join("a/b/c/1", {"echo"});
  join("a/b/c/2", {"echo"}, 4, "10.0.0.2:2");
  answer("10.0.0.2", NextHop::State::kUp);
  pump();
  FailedMembers& failed = capabilities_.failed();
  const auto slot = registry_.agents().find(id_of_name("a/b/c/2"));
  const auto usable = [&] {
    return programmer_.members().is_usable(capabilities_.any_size().member_of(slot));
  };
  std::uint64_t now_ns = 100 * kNsPerSecond;
  const auto fail = [&] {
    failed.refused(*parse_endpoint("10.0.0.2:2"), id_of_name("echo"), now_ns);
  };
  // Returns after how many seconds the member is tried again.
  const auto seconds_out = [&] {
    for (int seconds = 0;; ++seconds, now_ns += kNsPerSecond) {
      capabilities_.tick(now_ns);
      if (usable()) return seconds;
    }
  };

  failed.refused(*parse_endpoint("10.0.0.2:3"), id_of_name("echo"), now_ns);
  EXPECT_TRUE(usable()) << "nobody is there";
  tables_.seen.clear();
  fail();
  EXPECT_FALSE(usable());
  EXPECT_TRUE(failed.is_left_out(slot));
  pump();
  EXPECT_EQ(tables_.seen, std::vector{link::CommandKind::kMemberState});
  fail();  // by a message that was on its way
  EXPECT_EQ(seconds_out(), 1);
  for (const int wait : {2, 4, 8, 16, 30, 30}) {
    fail();
    EXPECT_EQ(seconds_out(), wait);
  }

  failed.refused(*parse_endpoint("10.0.0.2:2"), id_of_name("a/b/c/2"), now_ns);
  EXPECT_FALSE(usable()) << "a message to the agent itself tells the same";
  renewed_ns_ = now_ns + 1;
  EXPECT_EQ(seconds_out(), 0) << "the agent is back";

  now_ns += 100 * kNsPerSecond;
  capabilities_.tick(now_ns);
  EXPECT_EQ(failed.count(), 0u);
  fail();
  EXPECT_EQ(seconds_out(), 1) << "the failures before are forgotten";
  fail();
  quit("a/b/c/2");
  capabilities_.tick(now_ns);
  EXPECT_EQ(failed.count(), 0u);
}

TEST_F(MemberGroupsTest, ForOtherRoutersTheAgentsThatFitAndCanBeReachedAreCounted) {
  const auto fits = [&](const char* text) {
    std::string all;
    for (const auto& [tenant, agents] : capabilities_.shared().fits(Expression::parse(text)->id()))
      all += (all.empty() ? "" : " ") + std::to_string(tenant) + "=" + std::to_string(agents);
    return all;
  };
  std::vector<Id> told;
  int used = 0;
  capabilities_.shared().on_change([&](const Id&) { ++used; },
                                   [&](const Id& id) { told.push_back(id); });
  join("a/b/c/1", {"a", "b"});
  join("a/b/c/2", {"a", "b"}, 5);
  join("a/b/c/3", {"a"});
  answer("10.0.0.2", NextHop::State::kUp);
  const Id shared = id_of_name("a and b");
  ASSERT_TRUE(capabilities_.shared().share("a and b", AddressUse::kAllTenants, false));
  EXPECT_FALSE(capabilities_.shared().share("b and a", 4, false)) << "not the canonical text";
  EXPECT_EQ(fits("a and b"), "4=1 5=1");
  EXPECT_EQ(at("a and b", 4, true), "1") << "messages from other routers reach them";
  EXPECT_EQ(at("a and b", 5, true), "2");
  capabilities_.shared().for_each_used(
      [](const Id&) { ADD_FAILURE() << "it is used elsewhere only"; });

  told.clear();
  join("a/b/c/4", {"a", "b"}, 4, "10.0.0.3:1");
  answer("10.0.0.3", NextHop::State::kUp);
  EXPECT_EQ(fits("a and b"), "4=2 5=1");
  EXPECT_EQ(std::set(told.begin(), told.end()), std::set{shared});
  answer("10.0.0.3", NextHop::State::kResolving);
  answer("10.0.0.3", NextHop::State::kFailed);
  EXPECT_EQ(fits("a and b"), "4=1 5=1") << "its host is not responding";
  quit("a/b/c/4");
  quit("a/b/c/2");
  EXPECT_EQ(fits("a and b"), "4=1");
  capabilities_.shared().unshare(shared, AddressUse::kAllTenants);
  EXPECT_EQ(fits("a and b"), "");
  EXPECT_EQ(at("a and b", 4, true), "no route");

  used = 0;
  book("a and b");
  book("a");
  EXPECT_GT(used, 0);
  std::vector<std::string> texts;
  capabilities_.shared().for_each_used(
      [&](const Id& id) { texts.push_back(capabilities_.shared().used(id).text); });
  EXPECT_EQ(texts, std::vector<std::string>{"a and b"}) << "names need no question";
}

// An agent with many addresses leaves them in steps. Meanwhile one of them may be removed, and its
// number may go to another one.
TEST_F(MemberGroupsTest, AnAgentThatIsLeavingDoesNotCountForALaterExpression) {
  join("a/b/c/1", {"a"});
  answer("10.0.0.2", NextHop::State::kUp);
  for (int i = 0; i < 100; ++i)
    book(("a and not x" + std::to_string(i)).c_str());
  pump();
  quit("a/b/c/1");
  std::vector<Id> removed;
  for (const auto& [id, booked] : capabilities_.book().all())
    removed.push_back(id);
  for (const Id& id : removed) {
    ASSERT_TRUE(
        capabilities_.book().remove(id, AddressUse::kAllTenants, AddressOrigin::kConfiguration));
  }
  pump();
  for (int i = 0; i < 100; ++i) {
    const std::string text = "a and not y" + std::to_string(i);
    book(text.c_str());
    EXPECT_TRUE(capabilities_.shared().fits(Expression::parse(text)->id()).empty()) << text;
  }
}

}  // namespace
}  // namespace sluice::controlplane
