// For random replicas and placements, every router of a cluster must choose as a single router
// with all these replicas does. The routers exchange real roster frames.
#include <algorithm>
#include <array>
#include <map>
#include <random>

#include "controlplane/cluster/replication/protocol/roster_exchange.hpp"
#include "fake_routers.hpp"
#include "member_groups_fixture.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/traits.hpp"
#include "sluice/route/loaded_router.hpp"
#include "sluice/route/placeholder.hpp"

namespace sluice::controlplane::cluster_choice {
namespace {

constexpr std::uint32_t kRouterCount = 3;

Id router_id(std::uint32_t number) {
  return id_of_name("router/" + std::to_string(number));
}

class Router : public MemberGroupsTest {
 public:
  Router() {
    capabilities_.set_routers(routers_);
    exchange_.set_source(
        [this](const auto& what) { return capabilities_.any_size().roster(what); });
    capabilities_.any_size().on_roster([this](const RosterKey& what) { exchange_.changed(what); });
    for (std::uint32_t number = 0; number < kRouterCount; ++number) {
      const std::string address = "10.0.9." + std::to_string(number + 1);
      const std::uint32_t hop = hops_.acquire(ip(address.c_str()));
      answer(address.c_str(), NextHop::State::kUp, 1);
      routers_.paths.push_back({.router = router_id(number), .hop = &hops_.at(hop), .udp_port = 1});
    }
  }
  void TestBody() override {}

  void set_policy(GroupPolicy policy) { book("work", policy); }
  void start(const std::string& name, const std::vector<std::string>& offers) {
    join(name, offers);
    answer("10.0.0.2", NextHop::State::kUp);
    ++agents_;
  }
  void stop(const std::string& name) {
    quit(name);
    --agents_;
  }
  void drain(const std::string& name) {
    ASSERT_TRUE(registry_.directory.set_capability(slot(name), std::string(kDrainingName), true));
  }
  void set_usable(const std::string& name, bool usable) {
    capabilities_.any_size().set_usable(slot(name), usable);
  }
  void depart(const std::string& name) {
    capabilities_.any_size().note_departing(id_of_name(name), 0);
  }
  void set_load(std::uint8_t mean) {
    capabilities_.any_size().set_load({id_of_name("work"), 4}, mean);
  }
  void tick(std::uint64_t now_ns) {
    pump();
    capabilities_.tick(now_ns);
  }

  void learn(std::array<Router, kRouterCount>& all, std::uint32_t self) {
    const Id work = id_of_name("work");
    routers_.offers.clear();
    for (std::uint32_t other = 0; other < kRouterCount; ++other) {
      if (other == self) continue;
      while (const auto frame = all[other].exchange_.take_frame(self)) {
        ASSERT_TRUE(replication::check(frame->rosters()));
        exchange_.receive(other, frame->rosters());
      }
      auto rosters = exchange_.find(work);
      if (all[other].agents_ != 0)
        routers_.offers[work].push_back({other, 4, all[other].agents_, rosters[{other, 4}]});
    }
    capabilities_.refresh(work);
  }

  // Returns the member in each slot; the nil id stands for one that gets no messages.
  std::vector<Id> slots(bool trunk) {
    pump();
    return slots_before_flush(trunk);
  }
  std::vector<Id> slots_before_flush(bool trunk) {
    while (programmer_.feed().pump(tables_, 1'000'000, 1)) {
    }
    std::vector<Id> ids;
    const auto found = tables_.routes.find(key("work", 4, trunk));
    if (found == tables_.routes.end()) return ids;
    for (const std::uint32_t handle : tables_.groups.at(found->second.handle).in_use) {
      const link::MemberSet& member = tables_.members.at(handle);
      const bool is_used = member.usable != 0 || is_placeholder(member.id, Placeholder::kRelay);
      ids.push_back(is_used ? member.id : Id{});
    }
    return ids;
  }

 private:
  std::uint32_t slot(const std::string& name) { return registry_.agents().find(id_of_name(name)); }

  FakeRouters routers_;
  replication::RosterExchange exchange_{[](std::uint32_t) {}};
  std::uint32_t agents_ = 0;
};

class ClusterChoiceTest : public ::testing::TestWithParam<unsigned> {
 protected:
  std::uint32_t below(std::uint32_t limit) { return static_cast<std::uint32_t>(random_() % limit); }

  void set_policy(GroupPolicy policy) {
    policy_ = policy;
    single_.set_policy(policy);
    for (Router& router : cluster_)
      router.set_policy(policy);
  }

  void change_a_replica() {
    const std::string name = "a/b/c/" + std::to_string(below(10));
    const auto [place, is_new] = places_.try_emplace(name, below(kRouterCount));
    const std::vector<std::string> offers{"work", weight_name(below(2) == 0 ? 1 : 1 + below(9)),
                                          shard_name(below(3), 3 + below(2))};
    const std::uint32_t action = below(5);
    for (Router* router : {&single_, &cluster_[place->second]}) {
      if (is_new) {
        router->start(name, offers);
      } else if (action == 0) {
        router->drain(name);
      } else if (action <= 2) {
        router->set_usable(name, action == 2);
      } else {
        router->stop(name);
      }
    }
    if (!is_new && action > 2) places_.erase(place);
  }

  static void add_shares(std::vector<Id> slots, double total, std::map<Id, double>& shares) {
    std::erase(slots, Id{});
    for (const Id& id : slots)
      shares[id] += total / static_cast<double>(slots.size());
  }

  void expect_same_shares(Router& first) {
    std::map<Id, double> wanted;
    std::map<Id, double> shares;
    add_shares(single_.slots(false), 1, wanted);
    add_shares(first.slots(false), 1, shares);
    for (std::uint32_t next = 0; next < kRouterCount; ++next) {
      if (const auto far = shares.extract(router_id(next)))
        add_shares(cluster_[next].slots(true), far.mapped(), shares);
    }
    EXPECT_EQ(shares.size(), wanted.size());
    for (const auto& [id, share] : wanted)
      EXPECT_NEAR(shares[id], share, 1e-9);
  }

  // A message from another router must also arrive, in case that router's table is out of date.
  void expect_same_owners(Router& first, bool trunk) {
    std::vector<Id> owners = first.slots(trunk);
    for (std::uint32_t next = 0; next < kRouterCount; ++next) {
      const Id far = trunk ? placeholder_id(Placeholder::kRelay, router_id(next)) : router_id(next);
      const std::vector<Id> there = cluster_[next].slots(true);
      ASSERT_EQ(there.size(), owners.size());
      for (std::size_t slot = 0; slot < owners.size(); ++slot)
        if (owners[slot] == far) owners[slot] = there[slot];
    }
    EXPECT_TRUE(owners == single_.slots(false));
  }

  std::mt19937 random_{GetParam()};
  Router single_;
  std::array<Router, kRouterCount> cluster_;
  std::map<std::string, std::uint32_t> places_;
  GroupPolicy policy_ = GroupPolicy::kRoundRobin;
};

TEST(ClusterChoice, ADepartingReplicaIsNotChosenButGetsMessagesInFlight) {
  std::array<Router, kRouterCount> cluster;
  for (Router& router : cluster)
    router.set_policy(GroupPolicy::kRoundRobin);
  cluster[0].start("a/b/c/1", {"work"});
  cluster[1].start("a/b/c/1", {"work"});
  const auto uses_old_router = [&](std::uint64_t now_ns) {
    for (Router& router : cluster)
      router.tick(now_ns);
    cluster[2].learn(cluster, 2);
    return std::ranges::count(cluster[2].slots(false), router_id(0)) != 0;
  };
  EXPECT_TRUE(uses_old_router(0));
  cluster[0].depart("a/b/c/1");
  EXPECT_FALSE(uses_old_router(1));
  EXPECT_NE(std::ranges::count(cluster[0].slots(true), id_of_name("a/b/c/1")), 0);
  EXPECT_TRUE(uses_old_router(kNsPerSecond)) << "the agent has stayed";
}

TEST_P(ClusterChoiceTest, EveryRouterChoosesLikeASingleRouter) {
  for (unsigned step = 0; step < 40 && !HasFailure(); ++step) {
    SCOPED_TRACE(step);
    if (step % 10 == 0) set_policy(static_cast<GroupPolicy>((GetParam() + (step / 10)) % 4));
    change_a_replica();
    const std::uint64_t now_ns = 8 * kNsPerSecond * step;
    single_.tick(now_ns);
    for (Router& router : cluster_)
      router.tick(now_ns);
    for (std::uint32_t number = 0; number < kRouterCount; ++number)
      cluster_[number].learn(cluster_, number);
    for (Router& router : cluster_) {
      if (is_in_turn(policy_)) {
        expect_same_shares(router);
      } else {
        expect_same_owners(router, false);
        expect_same_owners(router, true);
      }
    }
  }
}

TEST_P(ClusterChoiceTest, AStandInKeepsTheKeysOfItsReplica) {
  const std::string replica = "a/b/c/0";
  const std::string stand_in = replica + ".stand-in-0123456789abcdef";
  set_policy(GetParam() % 2 == 0 ? GroupPolicy::kHash : GroupPolicy::kRange);
  const auto owners = [&] {
    std::vector<Id> ids = single_.slots(false);
    std::ranges::replace(ids, id_of_name(stand_in), id_of_name(replica));
    return ids;
  };
  single_.start(replica, {"work"});
  const auto start_everywhere = [&](const std::string& name) {
    single_.start(name, {"work"});
    cluster_[below(kRouterCount)].start(name, {"work"});
  };
  for (const char* name : {"a/b/c/1", "a/b/c/2", "a/b/c/3"})
    start_everywhere(name);
  const std::vector<Id> before = owners();
  start_everywhere(stand_in);
  EXPECT_TRUE(owners() == before);
  single_.stop(replica);
  EXPECT_TRUE(owners() == before);
  for (std::uint32_t number = 0; number < kRouterCount; ++number)
    cluster_[number].learn(cluster_, number);
  for (Router& router : cluster_)
    expect_same_owners(router, false);
}

TEST_P(ClusterChoiceTest, AReplicaThatMovesNeverHasASubstitute) {
  set_policy(GetParam() % 2 == 0 ? GroupPolicy::kHash : GroupPolicy::kRange);
  for (const std::uint32_t router : {0U, 1U})
    cluster_[router].start("a/b/c/1", {"work"});
  cluster_[0].learn(cluster_, 0);
  const std::vector<Id> before = cluster_[0].slots(false);
  cluster_[0].stop("a/b/c/1");
  EXPECT_TRUE(cluster_[0].slots_before_flush(false) == before);
  EXPECT_EQ(cluster_[0].slots(false).at(0), router_id(1));
}

TEST_P(ClusterChoiceTest, AnotherRouterHasTheLoadOfItsReplicas) {
  set_policy(GroupPolicy::kLeast);
  cluster_[1].start("a/b/c/1", {"work"});
  for (const std::uint32_t mean : {1 + below(254), 255U, 0U}) {
    cluster_[1].set_load(static_cast<std::uint8_t>(mean));
    cluster_[0].learn(cluster_, 0);
    EXPECT_EQ(load_in_id(cluster_[0].slots(false).at(0)), mean);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, ClusterChoiceTest, ::testing::Range(0U, 8U));

TEST(ClusterTable, PreferenceAppliesWithinAShard) {
  constexpr std::uint32_t kLocal = 1;
  constexpr std::uint32_t kFar = 2;
  const Roster roster{2, true, {{id_of_name("b"), 1, {0, 2}}, {id_of_name("c"), 1, {1, 2}}}};
  for (const bool usable : {true, false}) {
    ClusterTable table;
    table.add_local({id_of_name("a"), 1, {0, 2}, usable}, 4, kLocal);
    table.add(
        {.member = kFar, .roster = std::make_shared<Roster>(roster), .relay = 3, .vacancy = 4});
    std::vector<std::uint32_t> wanted(4, usable ? kLocal : kFar);
    wanted.resize(8, kFar);
    EXPECT_EQ(table.build(GroupPolicy::kRange, Nearness::kRouter).edge, wanted);
  }
}

}  // namespace
}  // namespace sluice::controlplane::cluster_choice
