#include "controlplane/cluster/replication/protocol/roster_exchange.hpp"

#include <gtest/gtest.h>

#include "tests/unit/controlplane/cluster/replication/random_ids.hpp"

namespace sluice::replication {
namespace {

class RosterExchangeTest : public ::testing::Test {
 protected:
  RosterExchangeTest() {
    sender_.set_source([this](const auto& key) { return own_[key.first]; });
    receiver_.on_change([this](const Id&) { ++changes_; });
  }
  void set(std::uint64_t address, std::optional<controlplane::Roster> roster,
           std::size_t replicas = 1, std::uint16_t tenant = 1) {
    own_[id_of(address)] = {std::move(roster), replicas};
    sender_.changed({id_of(address), tenant});
    sender_.tick();
  }
  // Returns the number of frames.
  int transfer() {
    int frames = 0;
    for (; const auto frame = sender_.take_frame(0); ++frames) {
      EXPECT_LE(frame->ByteSizeLong(), kMostFrameBytes);
      EXPECT_TRUE(check(frame->rosters()));
      receiver_.receive(0, frame->rosters());
    }
    return frames;
  }
  bool has(std::uint64_t address) const { return !receiver_.find(id_of(address)).empty(); }

  std::map<Id, controlplane::OwnRoster> own_;
  RosterExchange sender_{[](std::uint32_t) {}};
  RosterExchange receiver_{[](std::uint32_t) {}};
  int changes_ = 0;
};

TEST_F(RosterExchangeTest, ASlowPeerGetsOnlyTheLatestVersion) {
  transfer();
  for (std::uint32_t weight = 1; weight <= 100; ++weight)
    set(1, {{weight, false, {}}});
  EXPECT_EQ(transfer(), 1);
  EXPECT_EQ(changes_, 1);
  EXPECT_EQ(receiver_.find(id_of(1)).at({0, 1})->weight, 100U);
}

TEST_F(RosterExchangeTest, OnlyAnOlderRouterTakesTheReserveForAReplicaInRotation) {
  for (const bool has_list : {false, true}) {
    controlplane::Roster ejected{.has_list = has_list, .replicas = {}, .ejected = 2};
    controlplane::Roster sent = ejected;
    sent.reserve = id_of(7);
    set(1, sent);
    Rosters rosters = sender_.take_frame(0).value_or(Frame()).rosters();
    ASSERT_TRUE(check(rosters));
    receiver_.receive(0, rosters);
    EXPECT_EQ(*receiver_.find(id_of(1)).at({0, 1}), ejected);

    rosters.mutable_entries(0)->clear_has_reserve();
    receiver_.receive(0, rosters);
    const controlplane::Roster& at_older = *receiver_.find(id_of(1)).at({0, 1});
    EXPECT_EQ(at_older.weight, 1U);
    EXPECT_EQ(at_older.replicas.size(), has_list ? 1U : 0U);
  }
}

TEST_F(RosterExchangeTest, AReconnectionChangesOnlyWhatWasMissed) {
  controlplane::Roster largest{1, true, {}};
  for (std::uint64_t n = 1; n <= controlplane::Roster::kMaxReplicas; ++n)
    largest.replicas.push_back({id_of(n), 1000, {4095, 4096}, false});
  for (std::uint64_t address = 1; address <= 6; ++address)
    set(address, largest);
  transfer();
  sender_.reset(0);
  set(2, std::nullopt);
  changes_ = 0;
  EXPECT_GT(transfer(), 1);
  EXPECT_EQ(changes_, 1);
  EXPECT_FALSE(has(2));
  EXPECT_TRUE(has(1));
  receiver_.forget(0);
  EXPECT_FALSE(has(1));
}

TEST_F(RosterExchangeTest, ARosterOutlastsItsLastReplicaBriefly) {
  set(1, {{5, false, {}}});
  set(1, std::nullopt, 0);
  transfer();
  EXPECT_EQ(receiver_.find(id_of(1)).at({0, 1})->weight, 0U);
  for (int i = 0; i < 40; ++i)
    sender_.tick();
  transfer();
  EXPECT_FALSE(has(1));
}

TEST_F(RosterExchangeTest, AnEmptyRosterDoesNotHideANewReplica) {
  set(1, {{0, false, {}}});
  set(1, std::nullopt, 0);
  own_[id_of(1)].replicas = 1;
  sender_.tick();
  transfer();
  EXPECT_FALSE(has(1));
}

TEST_F(RosterExchangeTest, ATenantWithMuchWorkDelaysOnlyItself) {
  transfer();
  set(1, {{5, false, {}}}, 100'000);
  set(2, {{5, false, {}}});
  set(3, {{5, false, {}}}, 1, 2);
  transfer();
  EXPECT_FALSE(has(2));
  EXPECT_TRUE(has(3));
  for (int i = 0; i < 20; ++i)
    sender_.tick();
  transfer();
  EXPECT_TRUE(has(2));
}

TEST_F(RosterExchangeTest, InvalidWeightsAndShardsAreRejected) {
  using controlplane::ListedReplica;
  for (const auto& replica :
       {ListedReplica{id_of(1), 0, {}}, ListedReplica{id_of(1), 1001, {}},
        ListedReplica{id_of(1), 1, {2, 2}}, ListedReplica{id_of(1), 1, {0, 4097}}}) {
    set(1, {{1, true, {replica}}});
    EXPECT_FALSE(check(sender_.take_frame(0).value_or(Frame()).rosters()));
  }
}

}  // namespace
}  // namespace sluice::replication
