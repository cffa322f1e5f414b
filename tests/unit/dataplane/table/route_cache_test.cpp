// Copies of routes: used again, forgotten when the route changes, and not kept when they are of no
// use.
#include "dataplane/table/route_cache.hpp"

#include <gtest/gtest.h>

#include <array>
#include <numeric>
#include <random>
#include <vector>

#include "dataplane/table/tables.hpp"
#include "tests/support/eal.hpp"
#include "tests/unit/dataplane/table/ids.hpp"

namespace sluice::dataplane {
namespace {

using testing::id_of;

class RouteCacheTest : public ::testing::Test {
 protected:
  static constexpr std::uint32_t kRoutes = 20'000;

  static void SetUpTestSuite() { testing::start_eal(); }
  void SetUp() override {
    ASSERT_TRUE(tables_->set_hash_key(HashKey{{1}}));
    for (std::uint32_t i = 0; i < kRoutes; ++i)
      set(i, 1000);
  }

  void set(std::uint32_t agent, std::uint16_t udp_port, std::uint8_t sync_id = 1) {
    const Id id = id_of(agent);
    const Action action(ActionKind::kAdjacency, slot_, udp_port, 1, sync_id);
    RouteChange change;
    tables_->set_routes(&id, &action, 1, &change);
    ASSERT_NE(change.outcome, RouteOutcome::kFull);
  }
  // As a worker does for each burst.
  std::vector<Action> look_up(const std::vector<std::uint32_t>& agents, std::uint64_t keys = 0,
                              std::uint64_t senders = 0) {
    cache_.follow(tables_->changes);
    std::vector<Id> ids;
    for (const std::uint32_t agent : agents)
      ids.push_back(id_of(agent));
    std::vector<Action> found(ids.size());
    const Routes& routes = *tables_->routes.load();
    cache_.look_up(routes, ids.data(), static_cast<unsigned>(ids.size()), found.data(),
                   {keys, senders});
    return found;
  }
  std::uint16_t port_of(std::uint32_t agent) { return look_up({agent})[0].udp_port(); }
  // Asks for ids that have no route, so that no copy is of use.
  void miss(std::uint64_t keys, std::uint64_t senders = 0) {
    std::vector<std::uint32_t> agents(64);
    for (std::uint32_t first = kRoutes; first < kRoutes + 70'000; first += 64) {
      std::iota(agents.begin(), agents.end(), first);
      look_up(agents, keys, senders);
    }
  }
  // Whether a look-up is answered by a copy, which an empty table cannot do.
  bool has_copy(std::uint32_t agent, bool is_key, bool is_sender = false) {
    const auto empty = *Tables::create({.routes = 16, .adjacencies = 16});
    EXPECT_TRUE(empty->set_hash_key(HashKey{{1}}));
    const Id id = id_of(agent);
    Action found;
    cache_.look_up(*empty->routes.load(), &id, 1, &found, {is_key ? 1U : 0U, is_sender ? 1U : 0U});
    return found.kind() != ActionKind::kNone;
  }

  std::unique_ptr<Tables> tables_ = *Tables::create({.routes = 2 * kRoutes, .adjacencies = 16});
  std::uint32_t slot_ = *tables_->adjacencies.find_or_allocate(AdjacencyKey{.port = 1});
  RouteCache cache_{*RouteCache::allocate(kAnyNode), 42};
};

TEST_F(RouteCacheTest, GivesWhatTheTableHas) {
  for (int round = 0; round < 3; ++round) {
    for (std::uint32_t first = 0; first < kRoutes + 64; first += 64) {
      std::vector<std::uint32_t> agents;
      for (std::uint32_t i = 0; i < 64; ++i)
        agents.push_back(first + i);
      const auto found = look_up(agents);
      for (std::uint32_t i = 0; i < 64; ++i) {
        const bool exists = first + i < kRoutes;
        ASSERT_EQ(found[i].kind(), exists ? ActionKind::kAdjacency : ActionKind::kNone);
      }
    }
  }
}

TEST_F(RouteCacheTest, ForgetsChangedAndDeletedRoutes) {
  for (std::uint32_t agent = 0; agent < 1000; ++agent) {
    ASSERT_EQ(port_of(agent), 1000);
    set(agent, 2000);
    ASSERT_EQ(port_of(agent), 2000);
    set(agent, 2000, 2);  // the same under another sync id
    ASSERT_EQ(port_of(agent), 2000);
    tables_->erase_route(id_of(agent), 2);
    ASSERT_EQ(look_up({agent})[0].kind(), ActionKind::kNone);
    set(agent, 3000);
    ASSERT_EQ(port_of(agent), 3000);
  }
}

TEST_F(RouteCacheTest, ForgetsMoreChangesThanAreKept) {
  for (std::uint32_t agent = 0; agent < 1000; ++agent)
    ASSERT_EQ(port_of(agent), 1000);
  for (std::uint32_t agent = 0; agent < kRoutes; ++agent)
    set(agent, 2000);
  for (std::uint32_t agent = 0; agent < 1000; ++agent)
    ASSERT_EQ(port_of(agent), 2000);
}

TEST_F(RouteCacheTest, ForgetsRoutesThatAnOldSyncLeft) {
  ASSERT_EQ(port_of(5), 1000);
  set(6, 1000, 2);
  tables_->begin_sweep();
  std::size_t erased = 0;
  while (!tables_->sweep(2, 1000, erased)) {
  }
  EXPECT_EQ(look_up({5})[0].kind(), ActionKind::kNone);
  EXPECT_EQ(port_of(6), 1000);
}

TEST_F(RouteCacheTest, RestsForAgentsFirstAndThenForKeys) {
  look_up({5});
  EXPECT_TRUE(has_copy(5, false));
  miss(0);
  ASSERT_TRUE(cache_.resting());
  look_up({5, 6}, 0b10);
  EXPECT_FALSE(has_copy(5, false));
  EXPECT_TRUE(has_copy(6, true));
  miss(UINT64_MAX);
  EXPECT_FALSE(has_copy(6, true));
  EXPECT_EQ(look_up({6}, 1)[0].udp_port(), 1000);
}

TEST_F(RouteCacheTest, KeepsSendersWhileThereAreTooManyDestinations) {
  miss(0);
  ASSERT_TRUE(cache_.resting());
  look_up({5, 6, 7}, 0b100, 0b010);
  EXPECT_FALSE(has_copy(5, false, true));
  EXPECT_TRUE(has_copy(6, false, true));
  for (int i = 0; i < 4; ++i)
    miss(0, UINT64_MAX);  // too many senders, too
  EXPECT_FALSE(has_copy(6, false, true));
  EXPECT_TRUE(has_copy(7, true));
  EXPECT_EQ(look_up({6}, 0, 1)[0].udp_port(), 1000);
}

TEST_F(RouteCacheTest, KeysGetANewTrialAfterThatOfAgents) {
  const auto use_keys = [&] {
    std::vector<std::uint32_t> keys(50);
    for (std::uint32_t first = 0; first < 100'000; first += 50) {
      std::iota(keys.begin(), keys.end(), first % 10'000);
      look_up(keys, first_bits(50));
    }
  };
  miss(0);
  use_keys();
  while (cache_.resting())
    cache_.follow(tables_->changes);
  for (std::uint32_t agent = 0; agent < 5000; ++agent) {  // loses half of the keys' copies
    set(agent, 2000);
    cache_.follow(tables_->changes);
  }
  miss(0);
  ASSERT_TRUE(cache_.resting());
  use_keys();
  look_up({7}, 1);
  EXPECT_TRUE(has_copy(7, true));
}

TEST_F(RouteCacheTest, FindsNeededRoutesWhateverWasExpected) {
  const Routes& routes = *tables_->routes.load();
  look_up({0});
  std::uint32_t unused = 1;
  for (std::uint64_t expected = 0; expected < 8; ++expected) {
    for (std::uint64_t needed = 0; needed < 8; ++needed, unused += 2) {
      const std::array ids = {id_of(0), id_of(unused), id_of(unused + 1)};  // one has a copy
      std::array<Action, 3> found;
      RouteCache::Lookup lookup;
      cache_.begin(routes, ids.data(), ids.size(), {}, lookup);
      cache_.prefetch(ids.data(), 0, lookup);
      cache_.advance(routes, ids.data(), lookup, expected, found.data());
      EXPECT_EQ(lookup.missed.which != 0, expected > 1);
      EXPECT_EQ(cache_.finish(routes, ids.data(), lookup, needed, found.data()), needed > 1);
      each_bit(needed, [&](std::size_t i) { EXPECT_EQ(found.at(i).udp_port(), 1000); });
    }
  }
}

TEST_F(RouteCacheTest, KeysAmongAgentsGetTheirPresentRoutesWhileItRests) {
  constexpr std::uint32_t kFew = 200;
  miss(0);
  std::mt19937_64 random(1);
  std::vector<std::uint16_t> ports(kFew, 1000);
  for (int round = 0; round < 500; ++round) {
    const auto changed = static_cast<std::uint32_t>(random() % kFew);
    set(changed, ports[changed] = static_cast<std::uint16_t>(2000 + round));
    std::vector<std::uint32_t> agents(1 + random() % 64);
    for (std::uint32_t& agent : agents)
      agent = random() % 16 == 0 ? kRoutes : static_cast<std::uint32_t>(random() % kFew);
    const std::uint64_t all = first_bits(static_cast<unsigned>(agents.size()));
    const auto found = look_up(agents, round % 8 == 0 ? all : random() & all, random() & all);
    for (std::size_t i = 0; i < agents.size(); ++i)
      ASSERT_EQ(found[i].udp_port(), agents[i] == kRoutes ? 0 : ports[agents[i]]) << round;
  }
  EXPECT_TRUE(cache_.resting());
}

}  // namespace
}  // namespace sluice::dataplane
