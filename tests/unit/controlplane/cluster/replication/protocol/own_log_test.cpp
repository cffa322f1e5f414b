#include "controlplane/cluster/replication/protocol/own_log.hpp"

#include <gtest/gtest.h>

#include <map>

#include "tests/unit/controlplane/cluster/replication/random_ids.hpp"

namespace sluice::replication {
namespace {

using controlplane::AgentKind;
using controlplane::AgentSpec;
using controlplane::ClaimSource;
using controlplane::Registry;

constexpr SipKey kSumKey{3, 4};
constexpr std::size_t kRing = 64u << 20;

class OwnLogTest : public ::testing::Test {
 protected:
  OwnLogTest() { registry.directory.observe(log); }

  void add(std::uint64_t agent, AgentKind kind = AgentKind::kRegistered, std::uint32_t since_s = 10,
           const char* endpoint = "10.0.0.2:7601") {
    const AgentSpec spec{.id = id_of(agent),
                         .tenant = 1,
                         .kind = kind,
                         .endpoint = *parse_endpoint(endpoint),
                         .peer = kind == AgentKind::kPeer ? 0 : kNoIndex};
    const bool registered = kind == AgentKind::kRegistered;
    ASSERT_TRUE(registry.directory.claim(
        spec, registered ? ClaimSource::kMessage : ClaimSource::kConfiguration, since_s));
  }
  void remove(std::uint64_t agent) { ASSERT_TRUE(registry.directory.remove(id_of(agent))); }

  // Applies a batch or a part to a plain map, as a peer would.
  static void apply(const FrameBytes& bytes, std::map<Id, Claim>& to) {
    const auto frame = decode(*bytes);
    ASSERT_TRUE(frame);
    ASSERT_TRUE(frame->has_part() ? check(frame->part()) : check(frame->changes()));
    for_each_id(frame->changes().gone(), [&](const Id& id) { to.erase(id); });
    for_each_claim(frame->has_part() ? frame->part().claims() : frame->changes().set(),
                   [&](const Claim& claim) { to[claim.id] = claim; });
  }
  void expect_sums_of(const std::map<Id, Claim>& claims) const {
    std::uint64_t sum = 0;
    for (const auto& [id, claim] : claims)
      sum += hash_of(kSumKey, claim);
    EXPECT_EQ(log.sums().total(), sum);
    EXPECT_EQ(log.claims(), claims.size());
  }

  Registry registry{SipKey{1, 2}};
  OwnLog log{registry.agents(), kSumKey, kRing};
};

TEST_F(OwnLogTest, ChangesOfOwnAgentsBecomeBatches) {
  add(1);
  add(2, AgentKind::kStatic);
  add(3, AgentKind::kPeer);
  ASSERT_TRUE(log.cut());
  EXPECT_FALSE(log.has_changes());
  EXPECT_EQ(log.version(), 1u);
  std::map<Id, Claim> claims;
  apply(log.batch(1), claims);
  ASSERT_EQ(claims.size(), 2u) << "not the one behind a peer";
  EXPECT_EQ(claims[id_of(1)], (Claim{id_of(1), 10, 1, ClaimKind::kRegistered}));
  EXPECT_EQ(claims[id_of(2)], (Claim{id_of(2), 0, 1, ClaimKind::kConfigured}));
  remove(1);
  ASSERT_TRUE(log.cut());
  apply(log.batch(2), claims);
  EXPECT_EQ(claims.size(), 1u);
  expect_sums_of(claims);
}

TEST_F(OwnLogTest, WhatTheOthersNeedNotKnowMakesNoBatch) {
  add(1);
  ASSERT_TRUE(log.cut());
  add(1, AgentKind::kRegistered, 10, "10.0.0.9:7601");
  EXPECT_FALSE(log.has_changes()) << "it moved within this router";
  add(2);
  remove(2);
  EXPECT_FALSE(log.cut()) << "nobody has heard of it";
  EXPECT_EQ(log.version(), 1u);
}

TEST_F(OwnLogTest, AChangeBetweenActiveAndStandbyIsReplicated) {
  std::map<Id, Claim> claims;
  for (const bool standby : {false, true, false}) {
    ASSERT_TRUE(registry.directory.claim(
        {.id = id_of(1), .tenant = 1, .kind = AgentKind::kRegistered, .standby = standby},
        ClaimSource::kMessage, 10));
    ASSERT_TRUE(log.cut()) << "standby: " << standby;
    apply(log.batch(log.version()), claims);
    EXPECT_EQ(claims[id_of(1)].kind, standby ? ClaimKind::kStandby : ClaimKind::kRegistered);
    expect_sums_of(claims);
  }
}

TEST_F(OwnLogTest, AgentsThatExistAtTheStartAreVersionZero) {
  add(1);
  add(2, AgentKind::kPeer);
  const OwnLog later(registry.agents(), kSumKey, kRing);
  EXPECT_EQ(later.version(), 0u);
  EXPECT_EQ(later.claims(), 1u);
  Walk walk = later.walk({true}, true);
  std::map<Id, Claim> claims;
  apply(later.part(walk), claims);
  EXPECT_TRUE(walk.is_done());
  EXPECT_TRUE(claims.contains(id_of(1)));
}

TEST_F(OwnLogTest, ManyAgentsAreTakenInStepsWhileTheyChange) {
  constexpr std::uint64_t kAgents = 70'000;
  const std::vector<std::string> skill{"skill"};
  for (std::uint64_t agent = 1; agent <= kAgents; ++agent) {
    add(agent);
    if (agent % 10'000 != 0) continue;
    const std::uint32_t slot = registry.agents().find(id_of(agent));
    ASSERT_TRUE(registry.directory.set_capability(slot, skill[0], true));
  }
  OwnLog later(registry.agents(), kSumKey, kRing);
  registry.directory.observe(later);
  EXPECT_LT(later.claims(), kAgents);
  // The first agent returns in a slot that is still to be taken; another is told before its turn.
  remove(1);
  remove(10'000);
  remove(kAgents);
  add(1);
  remove(kAgents - 1);
  add(kAgents + 1);
  ASSERT_TRUE(later.cut());
  remove(kAgents - 2);
  add(10'000);
  ASSERT_TRUE(registry.directory.set_capability(registry.agents().find(id_of(1)), skill[0], true));
  while (later.take_existing()) {
  }
  for (OwnLog* each : {&log, &later})
    while (each->has_changes())
      each->cut();
  EXPECT_EQ(later.claims(), kAgents - 2);
  EXPECT_EQ(later.sums().total(), log.sums().total());
  EXPECT_NE(later.offers().sum(), 0U);
  EXPECT_EQ(later.offers().sum(), log.offers().sum());
}

TEST_F(OwnLogTest, TheRingForgetsTheOldestBatches) {
  OwnLog small(registry.agents(), kSumKey, 100);
  registry.directory.observe(small);
  for (std::uint64_t agent = 1; agent <= 10; ++agent) {
    add(agent);
    ASSERT_TRUE(small.cut());
  }
  EXPECT_EQ(small.version(), 10u);
  EXPECT_GT(small.oldest(), 5u);
  std::map<Id, Claim> claims;
  apply(small.batch(10), claims);
  EXPECT_TRUE(claims.contains(id_of(10)));
}

TEST_F(OwnLogTest, ManyChangesAreSeveralBatches) {
  for (std::uint64_t agent = 0; agent < kMostClaims + 5; ++agent)
    add(agent);
  EXPECT_TRUE(log.cut());
  EXPECT_TRUE(log.has_changes());
  EXPECT_TRUE(log.cut());
  EXPECT_FALSE(log.has_changes());
  EXPECT_LT(log.batch(1)->size(), kMostClaims * 25);
}

// Random changes of a registry. A map that gets only batches, and one that gets only parts, must
// say the same as the registry.
TEST_F(OwnLogTest, BatchesPartsAndSumsAgreeWithTheRegistry) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    SCOPED_TRACE(seed);
    Dice dice(seed);
    std::map<Id, Claim> claims;
    for (std::uint64_t version = 1; version <= log.version(); ++version)
      apply(log.batch(version), claims);
    for (int step = 0; step < 3000; ++step) {
      const std::uint64_t agent = dice.below(600);
      const std::uint32_t slot = registry.agents().find(id_of(agent));
      const bool exists = slot != kNoIndex;
      if (exists &&
          (dice.below(2) == 0 || registry.agents().at(slot).kind != AgentKind::kRegistered)) {
        remove(agent);
      } else {
        add(agent, exists ? AgentKind::kRegistered : static_cast<AgentKind>(1 + dice.below(3)),
            1 + dice.below(3), dice.below(2) == 0 ? "10.0.0.2:1" : "10.0.0.2:2");
      }
      if (dice.below(20) != 0) continue;
      if (log.cut()) apply(log.batch(log.version()), claims);
      expect_sums_of(claims);
    }
    while (log.has_changes())
      if (log.cut()) apply(log.batch(log.version()), claims);
    std::map<Id, Claim> parts;
    Walk walk = log.walk({true, true, true, true}, true);
    while (!walk.is_done())
      apply(log.part(walk), parts);
    EXPECT_EQ(parts, claims);
    std::size_t own = 0;
    for (std::uint32_t slot = 0; slot < registry.agents().slots_end(); ++slot) {
      const auto& agent = registry.agents().at(slot);
      if (agent.is_used() && agent.kind != AgentKind::kPeer) ++own;
    }
    EXPECT_EQ(claims.size(), own);
  }
}

}  // namespace
}  // namespace sluice::replication
