// Small messages that share a datagram, and jumbo frames: when they are used, and that nothing else
// changes with them.
#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <string>

#include "tests/unit/include/sdk/service_fixture.hpp"

namespace sluice::agentlib {
namespace {

class SharingTest : public ServiceFixture {
 protected:
  static constexpr std::uint32_t kJumbo = 8952;

  SharingTest() {
    world_[asker_].router() = {.jumbo_bytes = kJumbo, .shares_until_ns = kNever};
    world_.weather().most_bytes = kJumbo;
    world_.watch = [this](const std::string& bytes) {
      longest_ = std::max(longest_, bytes.size());
    };
  }

  // A member that the asker has heard.
  Member& known() { return known({}, kJumbo); }
  Member& known(const EngineOptions& options, std::uint32_t jumbo_bytes = 0) {
    Member& added = member(0, 0, options);
    world_[added.agent].router().jumbo_bytes = jumbo_bytes;
    ask(name(added), 0);
    run(5 * kNsPerMs);
    added.types.clear();
    succeeded_ = 0;
    return added;
  }
  // Returns how many datagrams leave at once. The messages are numbered by their types.
  std::uint64_t send(const Member& to, std::uint16_t count, std::size_t bytes,
                     bool alternates = false) {
    const std::string text(bytes, 'x');
    for (std::uint16_t i = 0; i < count; ++i) {
      world_[asker_].submit({.to = name(to),
                             .payload = Payload::copy(std::as_bytes(std::span(text))),
                             .type = i,
                             .priority = alternates && i >= count / 2 ? 0 : 3},
                            world_.now_ns);
    }
    const std::uint64_t before = world_.datagrams();
    world_.flush(asker_);
    return world_.datagrams() - before;
  }
  static bool has_each_once(Member& member, std::size_t count) {
    std::vector<std::uint32_t> all(count);
    std::iota(all.begin(), all.end(), 0);
    std::ranges::sort(member.types);
    return member.types == all;
  }

  std::size_t longest_ = 0;
};

TEST_F(SharingTest, ReceiversTakeTurnsOfSeveralDatagrams) {
  const std::array receivers{name(known({})), name(known({}))};
  const std::string text(1'000'000, 'x');
  const auto submit = [&] {
    for (const auto& to : receivers) {
      world_[asker_].submit({.to = to, .payload = Payload::copy(std::as_bytes(std::span(text)))},
                            world_.now_ns);
    }
  };
  submit();
  run(kNsPerSecond);  // The congestion windows grow.
  submit();
  std::vector<unsigned> turns;
  Id last{};
  for (Datagram out; world_[asker_].output(out, world_.now_ns); ++turns.back()) {
    const Id to = out.head.envelope.destination;
    if (std::exchange(last, to) != to) turns.push_back(0);
  }
  ASSERT_GE(turns.size(), 4U) << "neither receiver waits for the other's whole window";
  EXPECT_GE(std::min(turns[0], turns[1]), 16U);
}

TEST_F(SharingTest, MessagesShareADatagramAsFarAsBothAgentsAndTheRouterAllow) {
  EXPECT_EQ(send(known(), 8, 1000), 1U);
  EXPECT_EQ(send(known(), 8, 0), 1U);
  EXPECT_EQ(send(known(), 8, 100, true), 2U) << "a datagram has one traffic class";
  EXPECT_EQ(send(known({}), 8, 600), 4U) << "its host has an MTU of 1500";
  EXPECT_EQ(send(known({.features = kOldFeatures}), 8, 100), 8U);
  world_[asker_].options().datagram_bytes = kJumbo;
  EXPECT_EQ(send(known({}), 8, 600), 4U) << "also from a local port";
  world_[asker_].router().shares_until_ns = 0;
  EXPECT_EQ(send(known(), 8, 100), 8U);
  world_[asker_].router().shares_encrypted_until_ns = kNever;
  EXPECT_EQ(send(known(), 8, 100), 8U) << "a rule could read these";
  run(kNsPerSecond);
  for (Member& one : members_)
    EXPECT_TRUE(has_each_once(one, 8));
}

TEST_F(SharingTest, ABusySenderAsksForTheTerms) {
  world_[asker_].router().shares_until_ns = 0;
  send(known({}), 200, 1000);
  run(kNsPerSecond);
  EXPECT_FALSE(world_[asker_].needs_terms()) << "no two of them fit";
  send(known(), 200, 1000);
  run(kNsPerSecond);
  EXPECT_TRUE(world_[asker_].needs_terms());
}

TEST_F(SharingTest, LongMessagesUseJumboFramesOnlyIfBothHostsAndTheRouterHaveThem) {
  const auto longest_to = [this](const Member& to) {
    longest_ = 0;
    send(to, 1, 100'000);
    run(kNsPerSecond);
    EXPECT_EQ(succeeded_, 1U);
    return longest_;
  };
  EXPECT_EQ(longest_to(known({})), 1472U);
  EXPECT_GT(longest_to(known()), 8800U);
  world_[asker_].router().jumbo_bytes = 0;
  EXPECT_EQ(longest_to(known()), 1472U);
}

TEST_F(SharingTest, EachMessageArrivesOnceOnEveryPath) {
  const Weather paths[] = {{.most_bytes = kJumbo},
                           {.loss = 0.1, .twice = 0.1, .late = 0.1, .most_bytes = kJumbo},
                           {.most_bytes = 1472}};
  for (const bool hides_narrow_part : {true, false}) {
    for (const Weather& weather : paths) {
      world_.weather() = {};
      Member& to = known();
      world_.weather() = weather;
      world_.loses = [&](const std::string& bytes) {
        return hides_narrow_part && bytes.size() > weather.most_bytes;
      };
      send(to, 2000, 300);
      run(9 * kNsPerSecond);
      EXPECT_EQ(succeeded_, 2000U);
      EXPECT_TRUE(has_each_once(to, 2000));
    }
  }
}

TEST_F(SharingTest, ANoticeIsAboutAllMessagesOfItsDatagram) {
  const Member& to = known();
  world_.refuses = [](const std::string&) { return true; };
  ASSERT_EQ(send(to, 8, 100), 1U);
  run(kNsPerMs);
  ASSERT_EQ(failures_.size(), 8U);
  for (const Failure& failure : failures_)
    EXPECT_EQ(failure.delivered, SLUICE_NOT_DELIVERED);
}

TEST_F(SharingTest, ALateNoticeIsAboutThemAllToo) {
  const Member& to = known();
  world_.weather().delay_ns = 200 * kNsPerMs;  // as long as a router holds them
  world_.forget(to.agent);
  ASSERT_EQ(send(to, 8, 100), 1U);
  run(4 * kNsPerSecond);
  ASSERT_EQ(failures_.size(), 8U);
  for (const Failure& failure : failures_)
    EXPECT_EQ(failure.delivered, SLUICE_NOT_DELIVERED);
}

TEST_F(SharingTest, MorePacketsThanOneAcknowledgementTellsOfAreNotSentAgain) {
  Member& to = known({.socket_bytes = 1 << 20}, kJumbo);
  send(to, 900, 100);
  run(kNsPerSecond);  // the window grows
  std::vector<std::string> held;
  world_.loses = [&](const std::string& bytes) { return !held.emplace_back(bytes).empty(); };
  send(to, 200, 10);
  world_.loses = nullptr;
  for (const std::string& bytes : held)
    engine(to).input(std::as_bytes(std::span(bytes)), world_.now_ns);
  EXPECT_GT(engine(to).waiting(), 128U);
  run(kNsPerSecond);
  EXPECT_EQ(succeeded_, 1100U);
  EXPECT_EQ(world_[asker_].tally()[Counter::kResent], 0U);
}

}  // namespace
}  // namespace sluice::agentlib
