// A router reports the agents that match a rule's wildcard in frames of limited size.
#include "controlplane/cluster/replication/protocol/pattern_exchange.hpp"

#include <gtest/gtest.h>

#include <algorithm>

#include "sluice/base/names.hpp"

namespace sluice::replication::pattern_exchange_test {
namespace {

constexpr const char* kPattern = "a/b/c/*";

class PatternExchangeTest : public ::testing::Test {
 protected:
  PatternExchangeTest() {
    for (std::size_t i = 0; i < 3 * kMostClaims; ++i)
      agents_.insert(id_of_name("a/b/c/" + std::to_string(i)));
    const auto find = [this](const std::string&, std::optional<Id> after, std::size_t limit) {
      std::vector<Id> ids(after ? agents_.upper_bound(*after) : agents_.begin(), agents_.end());
      ids.resize(std::min(ids.size(), limit));
      return ids;
    };
    exchange_.connect({.table = &table_, .find = find, .watch = [](const auto&) {}});
    exchange_.set_own({kPattern});
  }

  // Applies up to `count` frames to the peer's view, and returns how many there were.
  int deliver(int count) {
    for (int done = 0; done < count; ++done) {
      const auto frame = exchange_.take_frame(0);
      if (!frame) return done;
      for_each_id(frame->name_patterns().added(), [&](const Id& id) { known_.insert(id); });
      for_each_id(frame->name_patterns().removed(), [&](const Id& id) { known_.erase(id); });
    }
    return count;
  }

  controlplane::Connection connection_;
  controlplane::NameMatchTable table_{connection_};
  PatternExchange exchange_{[](std::uint32_t) {}};
  std::set<Id> agents_;
  std::set<Id> known_;
};

TEST_F(PatternExchangeTest, ChangesDuringALongListAreNotLost) {
  deliver(2);
  EXPECT_EQ(known_.size(), kMostClaims);
  exchange_.match_changed(kPattern, agents_.extract(agents_.begin()).value(), false);
  exchange_.match_changed(kPattern, *agents_.emplace().first, true);
  deliver(100);
  EXPECT_EQ(known_, agents_);
}

TEST_F(PatternExchangeTest, AgentsThatComeAndGoLeaveNoBacklog) {
  deliver(100);
  exchange_.match_changed(kPattern, id_of_name("a/b/c/brief"), true);
  exchange_.match_changed(kPattern, id_of_name("a/b/c/brief"), false);
  EXPECT_EQ(deliver(100), 0);
}

TEST_F(PatternExchangeTest, ANewAgentThatTheListHasNamedIsWithdrawn) {
  deliver(1);
  exchange_.match_changed(kPattern, *agents_.emplace().first, true);
  deliver(1);
  exchange_.match_changed(kPattern, agents_.extract(agents_.begin()).value(), false);
  deliver(100);
  EXPECT_EQ(known_, agents_);
}

TEST_F(PatternExchangeTest, OnlyARequestForAnotherPatternRepeatsTheList) {
  deliver(100);
  NamePatterns request;
  request.set_first(true);
  request.add_wanted(kPattern);
  exchange_.receive(0, request);
  EXPECT_EQ(deliver(100), 0);
  request.add_wanted("x/*/*/*");
  exchange_.receive(0, request);
  EXPECT_GT(deliver(100), 0);
}

}  // namespace
}  // namespace sluice::replication::pattern_exchange_test
