// Groups of several tenants: whose members come first, and what one tenant leaves to the others.
#include <array>
#include <random>
#include <set>

#include "controlplane/delivery/capabilities/explain.hpp"
#include "fake_routers.hpp"
#include "member_groups_fixture.hpp"
#include "tests/support/rounds.hpp"

namespace sluice::controlplane {
namespace {

class TenantGroupsTest : public MemberGroupsTest {
 protected:
  static constexpr std::array<std::uint16_t, 3> kTenants{4, 5, 6};

  TenantGroupsTest() {
    programmer_.on_problem([this](const std::string& text) {
      EXPECT_TRUE(text.contains("limits.reserved-percent")) << text;
      ++warnings_;
    });
    capabilities_.set_routers(routers_);
    set_tenants({{4, {}}, {5, {}}, {6, {}}});
    join("a/b/c/host", {});
    answer("10.0.0.2", NextHop::State::kUp);
  }
  void set_tenants(Tenants tenants) {
    tenants_ = std::move(tenants);
    capabilities_.configure({});
  }
  Shares& shares() { return registry_.directory.admission().shares(); }
  Result<std::uint32_t> lease(const std::string& text, std::uint16_t tenant) {
    return capabilities_.lease(*Expression::parse(text), tenant, now_ns_);
  }
  // Returns how many of these expressions the tenant gets.
  int lease_many(std::uint16_t tenant, int count) {
    int granted = 0;
    for (int i = 0; i < count; ++i)
      granted += lease("gpu and not job:" + std::to_string(i), tenant) ? 1 : 0;
    return granted;
  }
  // From now on, each piece of work takes 10 ms, and time stands still.
  void limit_time() {
    shares().time.set_clocks(
        {[this] { return now_ns_; }, [this] { return worked_ns_ += kStepNs; }});
    shares().time.set_limited(true);
  }
  // The other router, which is "?" in at(), has an agent of this tenant.
  void offer_elsewhere(const std::string& name, std::uint16_t tenant) {
    if (routers_.paths.empty()) {
      const std::uint32_t hop = hops_.acquire(ip("10.0.9.1"));
      answer("10.0.9.1", NextHop::State::kUp, 1);
      routers_.paths.push_back(
          {.router = id_of_name("r"), .hop = &hops_.at(hop), .udp_port = 7600});
    }
    routers_.names[id_of_name(name)] = name;
    routers_.offers[id_of_name(name)].push_back({0, tenant, 1});
    capabilities_.refresh(id_of_name(name));
  }
  // The tenants of the members in each group of the chain: "4 > 5 5".
  std::string chain(const std::string& address, std::uint16_t tenant, bool trunk = false) {
    pump();
    std::string text;
    for (auto group = tables_.routes.at(key(address, tenant, trunk)).handle; group != kNoIndex;
         group = tables_.groups.at(group).defined.next) {
      if (!text.empty()) text += "> ";
      for (const auto member : tables_.groups.at(group).in_use)
        text += std::to_string(tables_.members.at(member).tenant) + " ";
    }
    return text;
  }

  static constexpr std::uint64_t kStepNs = 10 * kNsPerMs;
  FakeRouters routers_;
  int warnings_ = 0;  // of groups that wait for room
  std::uint64_t now_ns_ = kNsPerSecond;
  std::uint64_t worked_ns_ = 0;
};

TEST_F(TenantGroupsTest, ATenantsOwnMembersComeFirst) {
  set_tenants({{4, {.allow = {5}}}, {5, {}}});
  join("a/b/c/eve", {"pay", "weight:1000"}, 5);
  EXPECT_EQ(chain("pay", 4), "5 ");
  join("a/b/c/bank", {"pay"}, 4);
  EXPECT_EQ(chain("pay", 4), "4 > 5 ");
  EXPECT_EQ(chain("pay", 4, true), "4 > 5 ") << "also for messages from other routers";
  EXPECT_EQ(chain("pay", 5), "5 ");
  const ExplainParts parts{capabilities_, registry_.agents(), forwarding_, programmer_, tenants_};
  const auto explained = explain(parts, *Expression::parse("pay"), 4, {});
  ASSERT_EQ(explained.candidates.size(), 2U);
  EXPECT_EQ(explained.candidates[1].state, Candidacy::kSecond);
  EXPECT_EQ(explained.candidates[1].share, 0);

  quit("a/b/c/bank");
  EXPECT_EQ(chain("pay", 4), "5 ") << "no route leads to an empty group first";
  join("a/b/c/bank", {"pay"}, 4);
  EXPECT_EQ(chain("pay", 4), "4 > 5 ");
}

TEST_F(TenantGroupsTest, OwnMembersAtOtherRoutersComeBeforeOthersAtThisOne) {
  set_tenants({{4, {.allow = {5}}}, {5, {}}});
  book("pay");
  join("a/b/c/eve", {"pay"}, 5);
  offer_elsewhere("pay", 4);
  EXPECT_EQ(chain("pay", 4), "4 > 5 ");
  EXPECT_EQ(at("pay", 4), "?");
  EXPECT_EQ(at("pay", 4, true), "eve") << "a message goes to no third router";

  join("a/b/c/bank", {"charge"}, 4);
  offer_elsewhere("charge", 5);
  EXPECT_EQ(chain("charge", 4), "4 > 5 ");
  EXPECT_EQ(chain("charge", 4, true), "4 > ");
}

TEST_F(TenantGroupsTest, AnAllowedTenantServesOnlyTheListedCapabilities) {
  set_tenants({{4, {.allow = {5}, .allow_only = {{5, {"translate/**"}}}}}, {5, {}}});
  join("a/b/c/eve", {"pay", "translate/de"}, 5);
  offer_elsewhere("translate/fr", 5);
  offer_elsewhere("charge", 5);
  ASSERT_TRUE(lease("translate/* and not beta", 4));
  ASSERT_TRUE(lease("pay or translate/de", 4));
  EXPECT_EQ(at("translate/de"), "eve");
  EXPECT_EQ(at("translate/fr"), "?");
  EXPECT_EQ(at("translate/* and not beta"), "eve");
  for (const char* closed : {"pay", "charge", "pay or translate/de"})
    EXPECT_EQ(at(closed), "no route") << closed;

  set_tenants({{4, {.allow = {5}, .allow_only = {{5, {"pay", "translate/de"}}}}}, {5, {}}});
  EXPECT_EQ(at("pay or translate/de"), "eve");
  EXPECT_EQ(at("translate/* and not beta"), "no route");
  EXPECT_EQ(at("translate/fr"), "no route");
}

TEST_F(TenantGroupsTest, AnExpressionDoesNotConcernTheAgentsOfOtherTenants) {
  join("a/b/c/1", {"gpu"}, 4);
  join("a/b/c/2", {"gpu"}, 5);
  ASSERT_TRUE(lease("gpu and not a", 5));
  ASSERT_TRUE(capabilities_.shared().share("gpu and not b", 5, false));
  join("a/b/c/3", {"gpu", "new"}, 4);
  for (const char* text : {"gpu and not a", "gpu and not b"}) {
    EXPECT_EQ(capabilities_.any_size().find(id_of_name(text))->agents, 1U) << text;
    EXPECT_EQ(at(text, 4, true), "no route");
  }
  EXPECT_EQ(shares().groups.used().of(4), 2U) << "gpu and new";
  EXPECT_EQ(capabilities_.shared().used(id_of_name("gpu and not a")).tenants,
            std::vector<std::uint16_t>{5});

  ASSERT_TRUE(lease("gpu and not a", 4));
  EXPECT_EQ(at("gpu and not a", 4), "1 3");
  ASSERT_TRUE(capabilities_.book().remove(id_of_name("gpu and not a"), 5, AddressOrigin::kAgent));
  EXPECT_EQ(capabilities_.shared().fits(id_of_name("gpu and not a")), (Fits{{4, 2}}));
}

TEST_F(TenantGroupsTest, ExpressionsLeaveGroupsToTheOtherTenants) {
  shares().groups.configure(120, 25, kTenants);
  join("a/b/c/5", {"gpu"}, 5);
  join("a/b/c/6", {"gpu"}, 6);
  pump();
  EXPECT_EQ(lease_many(5, 200), 99);
  EXPECT_EQ(lease_many(6, 200), 9);
  const auto refused = lease("gpu and not more", 6);
  EXPECT_TRUE(refused.error().message().contains("limits.reserved-percent"));
  EXPECT_FALSE(refused.error().retryable());
  EXPECT_EQ(capabilities_.book().count_of(6), 9U);
  EXPECT_TRUE(lease("gpu and not job:0", 5)) << "a renewal";

  join("a/b/c/4", {"pay"}, 4);
  EXPECT_TRUE(lease("pay and not beta", 4));
  EXPECT_EQ(at("pay"), "4");
  EXPECT_EQ(at("pay and not beta"), "4");
  EXPECT_LE(tables_.groups.size(), 120U);
}

TEST_F(TenantGroupsTest, NamesWaitForRoomInTheShareOfThoseWhoOfferThem) {
  set_tenants({{4, {.allow = {5}}}, {5, {}}, {6, {}}});
  shares().groups.configure(24, 25, kTenants);
  for (int i = 0; i < 15; ++i) {
    join("a/b/c/" + std::to_string(i), {"here/" + std::to_string(i)}, 5);
    offer_elsewhere("there/" + std::to_string(i), 5);
    pump();
  }
  EXPECT_EQ(shares().groups.used().of(5), 20U);
  EXPECT_EQ(at("here/14", 5), "no route");
  EXPECT_GT(warnings_, 0);
  join("a/b/c/bank", {"pay"}, 4);
  EXPECT_EQ(at("pay"), "bank");
  EXPECT_EQ(tables_.groups.size(), 21U);

  for (int i = 0; i < 14; ++i)
    quit("a/b/c/" + std::to_string(i));
  routers_.offers.clear();
  for (int i = 0; i < 15; ++i)
    capabilities_.refresh(id_of_name("there/" + std::to_string(i)));
  pump();
  capabilities_.tick(now_ns_);
  EXPECT_EQ(at("here/14", 5), "14");
}

TEST_F(TenantGroupsTest, GroupsThatGrowLeaveMemoryAndRoutesToTheOthers) {
  shares().slots.configure(1200, 25, kTenants);
  join("a/b/c/0", {"gpu"}, 5);
  EXPECT_EQ(lease_many(5, 40), 40);
  for (int i = 1; i < 40; ++i) {
    join("a/b/c/" + std::to_string(i), {"gpu"}, 5);
    pump();
  }
  std::size_t room = 0;
  for (const auto& [handle, group] : tables_.groups)
    room += group.defined.room;
  EXPECT_GT(room, 900U);
  EXPECT_LE(room, 1000U);

  shares().routes.configure(24, 25, kTenants);
  EXPECT_FALSE(lease("gpu and beta or gpu and not x", 5));
  join("a/b/c/bank", {"pay"}, 4);
  EXPECT_EQ(at("pay"), "bank");
}

TEST_F(TenantGroupsTest, ATenantThatHasUsedItsTimeWaits) {
  join("a/b/c/4", {"gpu"}, 4);
  join("a/b/c/5", {"gpu"}, 5);
  ASSERT_EQ(lease_many(5, 20), 20);
  limit_time();
  shares().time.run(5, [this] { worked_ns_ += 10 * kStepNs; });
  EXPECT_TRUE(lease("gpu and not new", 5).error().retryable());
  EXPECT_TRUE(lease("gpu and not job:0", 5)) << "a renewal";
  EXPECT_TRUE(lease("gpu and not new", 4));
  capabilities_.book().forget(4);

  // So do its expressions at other routers, unless these list all that they use.
  ASSERT_TRUE(capabilities_.shared().share("gpu and not far", 5, false));
  ASSERT_TRUE(capabilities_.shared().share("gpu and not gone", 5, false));
  ASSERT_TRUE(capabilities_.shared().share("gpu and not listed", 5, true));
  capabilities_.shared().unshare(id_of_name("gpu and not gone"), 5);
  EXPECT_EQ(at("gpu and not far", 5, true), "no route");
  EXPECT_EQ(at("gpu and not listed", 5, true), "5");
  capabilities_.tick(now_ns_ += kNsPerSecond);
  EXPECT_EQ(at("gpu and not far", 5, true), "5");
  EXPECT_EQ(at("gpu and not gone", 5, true), "no route");

  // And the end of their leases.
  capabilities_.tick(now_ns_ += AddressBook::kLeaseSeconds * kNsPerSecond);
  EXPECT_EQ(capabilities_.book().count_of(5), 16U);
  for (int i = 0; i < 4; ++i)
    capabilities_.tick(now_ns_ += kNsPerSecond);
  EXPECT_EQ(capabilities_.book().count_of(5), 0U);
}

TEST_F(TenantGroupsTest, ReportsOfRefusedMessagesTakeTheTimeOfTheirHostsTenant) {
  join("a/b/c/4", {"gpu"}, 4, "10.0.0.2:4");
  join("a/b/c/5", {"gpu"}, 5, "10.0.0.5:5");
  answer("10.0.0.5", NextHop::State::kUp);
  limit_time();
  for (int i = 0; i < 10; ++i)
    capabilities_.failed().refused(*parse_endpoint("10.0.0.5:9"), id_of_name("gpu"), now_ns_);
  EXPECT_FALSE(shares().time.allows(5));
  capabilities_.failed().refused(*parse_endpoint("10.0.0.2:4"), id_of_name("gpu"), now_ns_);
  EXPECT_EQ(at("gpu", 4), "");
  EXPECT_EQ(at("gpu", 5), "5");
}

TEST_F(TenantGroupsTest, ARefusalCountsOnlyAtTheEndpointOfItsDestination) {
  join("a/b/c/4", {"gpu"}, 4, "10.0.0.2:4");
  const auto refusing = [&](const char* endpoint, const char* destination) {
    return capabilities_.failed().refused(*parse_endpoint(endpoint), id_of_name(destination),
                                          now_ns_);
  };
  for (const char* destination : {"gpu", "a/b/c/4"}) {
    EXPECT_EQ(refusing("10.0.0.2:5", destination), kNoIndex);
    EXPECT_EQ(refusing("10.0.0.3:4", destination), kNoIndex);
    EXPECT_EQ(refusing("10.0.0.2:4", destination), registry_.agents().find(id_of_name("a/b/c/4")));
  }
  EXPECT_EQ(refusing("10.0.0.2:4", "a/b/c/5"), kNoIndex);
}

TEST_F(TenantGroupsTest, TenantsTakeTurnsWhenGroupsAreBuilt) {
  for (int i = 0; i < 100; ++i) {
    std::vector<std::string> names(30);
    for (std::size_t name = 0; name < names.size(); ++name)
      names[name] = "n/" + std::to_string(i) + "/" + std::to_string(name);
    join("a/b/c/" + std::to_string(i), names, 5);
  }
  join("a/b/c/bank", {"pay"}, 4);
  EXPECT_TRUE(capabilities_.flush()) << "more is left";
  EXPECT_TRUE(programmer_.routes().find(key("pay")));
}

TEST_F(TenantGroupsTest, MembersAndHostsCountForTheirTenant) {
  quit("a/b/c/host");
  join("a/b/c/1", {"gpu"}, 5);
  join("a/b/c/2", {}, 4);
  join("a/b/c/3", {}, 4, "[fd00::3]:1");
  answer("10.0.0.2", NextHop::State::kUp);
  EXPECT_EQ(shares().members.used().of(5), 1U);
  EXPECT_EQ(shares().hosts.used().of(5), 1U);
  EXPECT_EQ(shares().hosts.used().of(4), 1U);
  for (const char* name : {"a/b/c/1", "a/b/c/2", "a/b/c/3"})
    quit(name);
  EXPECT_EQ(shares().members.used().total() + shares().hosts.used().total(), 0U);
}

// Agents, leases, permissions and the room change at random. In the end each tenant reaches the
// right agents, and when all is gone, nothing is counted any more.
class TenantHistories : public TenantGroupsTest, public ::testing::WithParamInterface<unsigned> {
 protected:
  void change_something(std::mt19937& random) {
    const std::uint16_t tenant = kTenants[random() % 3];
    const std::string name = "a/b/" + std::to_string(tenant) + "/" + std::to_string(random() % 4);
    const std::string text = kTexts[random() % kTexts.size()];
    const auto kind = random() % 10;
    if (kind < 3) {
      std::vector<std::string> offers;
      for (const char* offer : {"a", "b", "c", "weight:2"})
        if (random() % 2 == 0) offers.emplace_back(offer);
      join(name, offers, tenant);
      agents_[name] = {tenant, {offers.begin(), offers.end()}};
    } else if (kind == 3) {
      if (agents_.erase(name) > 0) quit(name);
    } else if (kind == 4) {
      [[maybe_unused]] const auto leased = lease(text, tenant);
    } else if (kind == 5) {
      [[maybe_unused]] const auto removed =
          capabilities_.book().remove(id_of_name(text), tenant, AddressOrigin::kAgent);
    } else if (kind == 6) {
      Tenants next = tenants_;
      next[tenant].allow.clear();
      for (const auto other : kTenants)
        if (other != tenant && random() % 2 == 0) next[tenant].allow.push_back(other);
      set_tenants(next);
    } else if (kind == 7) {
      shares().groups.configure(6 + random() % 20, 50, kTenants);
      capabilities_.tick(now_ns_);
    } else {
      pump();
    }
  }
  std::set<Id> fitting(const Expression& expression, std::span<const std::uint16_t> tenants) const {
    std::set<Id> found;
    for (const auto& [name, agent] : agents_) {
      const auto& offers = agent.second;
      const auto has = [&](std::uint8_t i) { return offers.contains(expression.names()[i]); };
      if (std::ranges::count(tenants, agent.first) != 0 && expression.holds(has))
        found.insert(id_of_name(name));
    }
    return found;
  }

  static constexpr std::array<const char*, 4> kTexts{"a", "a and b", "b or c", "c and not a"};
  std::map<std::string, std::pair<std::uint16_t, std::set<std::string>>> agents_;
};

INSTANTIATE_TEST_SUITE_P(Seeds, TenantHistories, ::testing::Values(1, 2, 3));

TEST_P(TenantHistories, EndWithTheRightMembersAndCounts) {
  std::mt19937 random(GetParam());
  for (int step = 0; step < test::rounds(2000); ++step)
    change_something(random);
  shares().groups.configure(1000, 50, kTenants);
  capabilities_.tick(now_ns_);
  for (const auto tenant : kTenants) {
    for (const char* text : kTexts) {
      ASSERT_TRUE(lease(text, tenant));
      pump();
      auto wanted = fitting(*Expression::parse(text), {&tenant, 1});
      if (wanted.empty()) wanted = fitting(*Expression::parse(text), tenants_[tenant].allow);
      const auto got = tables_.members_at(key(text, tenant));
      EXPECT_EQ(std::set(got.begin(), got.end()), wanted) << text << " for tenant " << tenant;
    }
  }
  EXPECT_EQ(shares().groups.used().total(), tables_.groups.size());
  for (const auto& [name, agent] : agents_)
    quit(name);
  pump();
  for (const Reserves* table :
       {&shares().groups, &shares().slots, &shares().routes, &shares().members}) {
    EXPECT_EQ(table->used().total(), 0U);
  }
}

// Tenant 4 has changes that need many steps.
class GroupBacklogTest : public TenantGroupsTest {
 protected:
  GroupBacklogTest() {
    std::vector<std::string> names;
    for (int i = 0; i < 20; ++i)
      book(names.emplace_back("chat/" + std::to_string(i)).c_str(), GroupPolicy::kHash);
    pump();
    join("a/b/c/one", names);
    join("a/b/c/two", names);
    join("a/b/c/late", {"late"});
    join("a/b/c/other", {"other"}, 5);
  }
  // Flushes until the callback is called, and sends the result to the dataplane.
  void await(std::optional<std::uint16_t> tenant) {
    int calls = 0;
    capabilities_.when_flushed(tenant, [&calls] { ++calls; });
    while (calls == 0 && capabilities_.flush()) {
    }
    EXPECT_EQ(calls, 1);
    while (programmer_.feed().pump(tables_, 1'000'000, 1)) {
    }
  }
};

TEST_F(GroupBacklogTest, ATenantWaitsForItsOwnChangesOnly) {
  await(6);
  EXPECT_FALSE(tables_.routes.contains(key("other", 5)));
  await(5);
  EXPECT_TRUE(tables_.routes.contains(key("other", 5)));
  EXPECT_FALSE(tables_.routes.contains(key("late")));
  await(4);
  EXPECT_TRUE(tables_.routes.contains(key("late")));
}

TEST_F(GroupBacklogTest, ANewCapabilityGoesBeforeRebuilds) {
  pump();
  quit("a/b/c/two");
  join("a/b/c/new", {"new"});
  EXPECT_TRUE(capabilities_.flush()) << "rebuilds are still pending";
  await(6);
  EXPECT_TRUE(tables_.routes.contains(key("new")));
}

TEST_F(GroupBacklogTest, ANewAgentInheritsNoSlotsOfOneThatHasLeft) {
  pump();
  const std::size_t members = tables_.members.size();
  quit("a/b/c/two");
  await(6);
  join("a/b/c/new", {"new"});
  await(6);
  EXPECT_EQ(std::ranges::count(tables_.members_at(key("chat/19")), id_of_name("a/b/c/new")), 0);
  pump();
  EXPECT_EQ(tables_.members.size(), members);
}

TEST_F(GroupBacklogTest, AnAgentMayReturnAndLeaveBeforeItsGroupsAreRebuilt) {
  pump();
  for (int round = 0; round < 2; ++round) {
    quit("a/b/c/two");
    join("a/b/c/two", {"back"});
  }
  EXPECT_EQ(at("back"), "two");
  EXPECT_EQ(shares().members.used().total(), tables_.members.size());
}

TEST_F(GroupBacklogTest, ACommandWaitsForAllTenants) {
  await(std::nullopt);
  EXPECT_TRUE(tables_.routes.contains(key("other", 5)));
  EXPECT_TRUE(tables_.routes.contains(key("late")));
}

TEST_F(GroupBacklogTest, NoWaiterIsForgottenWhenAnOlderDataplaneConnects) {
  int calls = 0;
  capabilities_.when_flushed(std::nullopt, [&calls] { ++calls; });
  connect(0);
  EXPECT_EQ(calls, 1);
  capabilities_.when_flushed(4, [&calls] { ++calls; });
  EXPECT_EQ(calls, 2);
}

TEST_F(TenantGroupsTest, ExpressionsOfDepartedAgentsLeaveTheGroupsToOtherTenants) {
  shares().groups.configure(120, 25, kTenants);
  join("a/b/c/four", {"gpu"}, 4);
  join("a/b/c/five", {"gpu"}, 5);
  join("a/b/c/task", {}, 4);
  pump();
  for (int i = 0; i < 90; ++i) {
    const auto expression = Expression::parse("gpu and not task:" + std::to_string(i));
    ASSERT_TRUE(capabilities_.lease(*expression, 4, now_ns_, id_of_name("a/b/c/task")));
  }
  capabilities_.tick(now_ns_);
  EXPECT_EQ(capabilities_.book().count_of(4), 90U);
  quit("a/b/c/task");
  capabilities_.tick(now_ns_);
  EXPECT_EQ(lease_many(5, 90), 90);
}

}  // namespace
}  // namespace sluice::controlplane
