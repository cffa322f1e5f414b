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
  void set(std::uint64_t address, std::optional<controlplane::Roster> roster) {
    own_[id_of(address)] = std::move(roster);
    sender_.changed({id_of(address), 1});
    sender_.read_changes();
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

  std::map<Id, std::optional<controlplane::Roster>> own_;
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

TEST_F(RosterExchangeTest, AChangeOfAnAddressCoversAllItsTenants) {
  set(1, {{0, true, {}}});
  transfer();
  own_.clear();
  sender_.changed({id_of(1), controlplane::kAnyTenant});
  transfer();
  EXPECT_FALSE(has(1));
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
