// Which members of a bond are used, in virtual time. The switches are bonds, too.
#include "dataplane/io/bond_control.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "sluice/base/clock.hpp"
#include "sluice/link/bond_state.hpp"

namespace sluice::dataplane::bond_control_test {
namespace {

using config::BondMode;
using config::LacpRate;

constexpr std::size_t kMembers = 3;
constexpr std::uint64_t kStepMs = 100;

BondControl bond_of(std::uint8_t system, LacpRate rate = LacpRate::kFast,
                    BondMode mode = BondMode::kLacp) {
  config::Port port;
  port.members.resize(kMembers);
  port.lacp_rate = rate;
  port.bond = mode;
  return BondControl(port, {2, 0, 0, 0, 0, system});
}

struct Bonds : ::testing::Test {
  struct Way {  // one direction of a cable
    BondControl* from;
    std::size_t out;
    BondControl* to;
    std::size_t in;
    bool passes = true;
    unsigned frames = 0;
  };

  void plug(std::size_t member, BondControl& other, std::size_t there) {
    router.set_link(member, true, now_ns);
    other.set_link(there, true, now_ns);
    ways.push_back({&router, member, &other, there});
    ways.push_back({&other, there, &router, member});
  }
  void plug_two() {
    plug(0, first, 0);
    plug(1, first, 1);
    ASSERT_EQ(after(500), "active active down");
  }
  // Lets time pass, and returns the states of the router's members.
  std::string after(std::uint64_t ms) {
    for (std::uint64_t step = 0; step < ms / kStepMs; ++step) {
      now_ns += kStepMs * kNsPerMs;
      moves += router.decide(now_ns) ? 1 : 0;
      first.decide(now_ns);
      second.decide(now_ns);
      for (Way& way : ways)
        carry(way);
    }
    std::string states;
    for (std::size_t member = 0; member < kMembers; ++member)
      states += (member == 0 ? "" : " ") + std::string(to_string(router.state(member)));
    return states;
  }
  void carry(Way& way) const {
    const auto pdu = way.from->due(way.out, now_ns);
    if (!pdu) return;
    way.from->sent(way.out, now_ns);
    ++way.frames;
    if (way.passes) way.to->receive(way.in, *pdu, now_ns);
  }

  std::uint64_t now_ns = 0;
  BondControl router = bond_of(1), first = bond_of(2), second = bond_of(3);
  std::vector<Way> ways;
  int moves = 0;
};

TEST_F(Bonds, LeaveAStalledMemberUnlessItIsTheLast) {
  plug_two();
  router.set_stalled(0, true);
  EXPECT_EQ(after(100), "down active down");
  EXPECT_TRUE(router.collects(0)) << "the partner may still send to it";
  router.set_stalled(1, true);
  EXPECT_EQ(after(100), "active active down");
  router.set_stalled(0, false);
  EXPECT_EQ(after(100), "active down down");
}

TEST_F(Bonds, FailOverFromAStalledMemberAndDoNotReturnToIt) {
  router = bond_of(1, LacpRate::kFast, BondMode::kActiveBackup);
  router.set_link(0, true, now_ns);
  router.set_stalled(0, true);
  EXPECT_EQ(after(100), "active down down");
  router.set_link(1, true, now_ns);
  EXPECT_EQ(after(100), "down active down");
  EXPECT_EQ(moves, 2);
  router.set_stalled(0, false);
  EXPECT_EQ(after(100), "standby active down");
}

TEST_F(Bonds, SendAtTheRateThatThePartnerAsksFor) {
  router = bond_of(1, LacpRate::kSlow);
  plug_two();
  after(2000);
  ways[0].frames = ways[1].frames = 0;
  EXPECT_EQ(after(90'000), "active active down");
  EXPECT_EQ(ways[0].frames, 100U);
  EXPECT_EQ(ways[1].frames, 3U);
  ways[1].passes = false;
  EXPECT_EQ(after(60'000), "active active down");
  EXPECT_EQ(after(30'100), "no-partner active down");
}

TEST_F(Bonds, ASilentMemberIsLeftOutAfterThreeSeconds) {
  plug_two();
  ways[1].passes = false;
  EXPECT_EQ(after(2000), "active active down");
  EXPECT_EQ(after(1000), "no-partner active down");
  EXPECT_FALSE(router.collects(0));
  after(200);
  EXPECT_NE(first.state(0), link::BondState::kActive) << "the partner is told";
  ways[1].passes = true;
  EXPECT_EQ(after(2000), "active active down");
  EXPECT_EQ(moves, 1);
}

TEST_F(Bonds, ASilentPartnerIsExpiredBeforeItIsForgotten) {
  constexpr int kBits = link::kLacpExpired | link::kLacpDefaulted | link::kLacpCollecting;
  const auto next_frame = [&] { return router.due(0, now_ns + kNsPerSecond).value_or(Lacpdu{}); };
  plug_two();
  const LacpPort partner = next_frame().partner.port;
  ways[1].passes = false;
  EXPECT_EQ(after(3000), "no-partner active down");
  EXPECT_EQ(next_frame().actor.state & kBits, link::kLacpExpired);
  EXPECT_EQ(next_frame().partner.port, partner);
  EXPECT_FALSE(next_frame().partner.has(link::kLacpInSync));
  after(3000);
  EXPECT_EQ(next_frame().actor.state & kBits, link::kLacpDefaulted);
  EXPECT_EQ(next_frame().partner.port, LacpPort{});
  ways[1].passes = true;
  after(2000);
  EXPECT_EQ(next_frame().actor.state & kBits, link::kLacpCollecting);
}

TEST_F(Bonds, AMemberWhoseFramesDoNotArriveIsLeftOut) {
  plug_two();
  ways[0].passes = false;
  EXPECT_EQ(after(3300), "negotiating active down");
}

TEST_F(Bonds, AnOverloadedMemberMayLoseLacpFramesForAWhile) {
  plug_two();
  router.set_flooded(0, true);
  ways[1].passes = false;
  EXPECT_EQ(after(80'000), "active active down");
  EXPECT_EQ(after(10'000), "no-partner active down");
}

TEST_F(Bonds, ALostLinkDoesNotDisturbTheOthers) {
  plug_two();
  router.set_link(0, false, now_ns);
  for (int i = 0; i < 50; ++i) {
    ASSERT_EQ(after(kStepMs), "down active down");
    ASSERT_EQ(first.state(1), link::BondState::kActive);
  }
}

TEST_F(Bonds, APartnerWithoutLacpIsNotUsed) {
  router.set_link(1, true, now_ns);
  EXPECT_EQ(after(2000), "down negotiating down");
  EXPECT_EQ(after(1000), "down no-partner down");
  EXPECT_FALSE(router.collects(1));
}

TEST_F(Bonds, UseOnePartnerAndChangeOnlyToALargerOne) {
  plug(1, first, 0);
  after(1000);
  plug(0, second, 0);
  EXPECT_EQ(after(2000), "other-partner active down");
  EXPECT_NE(second.state(0), link::BondState::kActive);
  plug(2, second, 1);
  EXPECT_EQ(after(2000), "active other-partner active");
  router.set_link(0, false, now_ns);
  EXPECT_EQ(after(2000), "down other-partner active");
  router.set_link(2, false, now_ns);
  EXPECT_EQ(after(2000), "down active down");
  EXPECT_EQ(moves, 3);
}

// The members 0 and 1 lead to a switch whose frames have these bits, whatever it hears.
struct UnwillingPartner : Bonds {
  std::string speak(std::uint8_t state, std::uint64_t ms) {
    std::string states;
    for (std::uint64_t passed = 0; passed < ms; passed += kStepMs) {
      for (const std::uint16_t number : {std::uint16_t{1}, std::uint16_t{2}}) {
        const LacpEnd own{{1, {2, 9}, 5, 1, number},
                          static_cast<std::uint8_t>(state | link::kLacpAggregates)};
        const LacpEnd heard{{0xffff, {2, 0, 0, 0, 0, 1}, 1, 0xff, number}};
        router.set_link(number - 1U, true, now_ns);
        router.receive(number - 1U, {own, heard}, now_ns);
      }
      states = after(kStepMs);
    }
    return states;
  }
};

TEST_F(UnwillingPartner, YieldsToASmallerOneThatAgrees) {
  EXPECT_EQ(speak(0, 20'000), "negotiating negotiating down");
  plug(2, first, 0);
  EXPECT_EQ(speak(0, 1500), "other-partner other-partner active");
}

TEST_F(UnwillingPartner, DisplacesNoneThatWorks) {
  plug(2, first, 0);
  after(1000);
  for (int i = 0; i < 200; ++i)
    ASSERT_EQ(speak(0, kStepMs), "other-partner other-partner active");
  EXPECT_EQ(speak(link::kLacpInSync | link::kLacpCollecting, 500), "active active other-partner");
}

TEST_F(UnwillingPartner, ThatAgreesButTakesNoFramesIsGivenUp) {
  speak(link::kLacpInSync, 1000);
  plug(2, first, 0);
  EXPECT_EQ(speak(link::kLacpInSync, 3000), "negotiating negotiating other-partner");
  speak(link::kLacpInSync, 3000);
  for (int i = 0; i < 200; ++i)
    ASSERT_EQ(speak(link::kLacpInSync, kStepMs), "other-partner other-partner active");
}

TEST_F(Bonds, PortsOfOneSwitchNeedOneKeyAndMustAggregate) {
  const auto hear = [&](std::size_t member, std::uint16_t key, std::uint8_t state) {
    router.set_link(member, true, now_ns);
    const auto number = static_cast<std::uint16_t>(member + 1);
    router.receive(member, {{{1, {2, 9}, key, 1, number}, state}, {}}, now_ns);
  };
  hear(0, 5, link::kLacpAggregates);
  hear(1, 5, link::kLacpAggregates);
  hear(2, 6, link::kLacpAggregates);
  EXPECT_EQ(after(kStepMs), "negotiating negotiating other-partner");
  hear(2, 5, 0);
  EXPECT_EQ(after(kStepMs), "negotiating negotiating other-partner");
}

TEST_F(Bonds, ACableBetweenTwoMembersIsNotUsed) {
  plug(0, router, 1);
  plug(2, first, 0);
  EXPECT_EQ(after(2000), "looped looped active");
}

TEST_F(Bonds, SendAtMostThreeFramesASecond) {
  plug(0, first, 0);
  for (int i = 0; i < 100; ++i) {
    router.receive(0, {}, now_ns);  // a partner that never learns
    after(kStepMs);
  }
  EXPECT_EQ(ways[0].frames, 30U);
}

TEST_F(Bonds, ActiveBackupChangesOnlyWhenItMust) {
  router = bond_of(1, LacpRate::kFast, BondMode::kActiveBackup);
  EXPECT_EQ(after(kStepMs), "down down down");
  plug(1, first, 0);
  plug(2, first, 1);
  EXPECT_EQ(after(kStepMs), "down active standby");
  router.set_link(0, true, now_ns);
  EXPECT_EQ(after(5000), "standby active standby");
  EXPECT_TRUE(router.collects(1) && !router.collects(0));
  router.set_link(1, false, now_ns);
  EXPECT_EQ(after(kStepMs), "active down standby");
  EXPECT_EQ(moves, 2);
  EXPECT_EQ(ways[0].frames, 0U);
}

TEST(BondFrames, LacpHasTheLayoutOfTheStandard) {
  const Lacpdu pdu{{{0x1112, {1, 2, 3, 4, 5, 6}, 0x1314, 0x1516, 0x1718}, 0x3f},
                   {{0x2122, {7, 8, 9, 10, 11, 12}, 0x2324, 0x2526, 0x2728}, 0x3d}};
  // clang-format off
  const LacpFrame wanted = {
      1, 0x80, 0xc2, 0, 0, 2, 2, 0, 0, 0, 0, 9, 0x88, 0x09, 1, 1,
      1, 20, 0x11, 0x12, 1, 2, 3, 4, 5, 6, 0x13, 0x14, 0x15, 0x16, 0x17, 0x18, 0x3f, 0, 0, 0,
      2, 20, 0x21, 0x22, 7, 8, 9, 10, 11, 12, 0x23, 0x24, 0x25, 0x26, 0x27, 0x28, 0x3d, 0, 0, 0,
      3, 16};
  // clang-format on
  EXPECT_EQ(lacp_frame({2, 0, 0, 0, 0, 9}, pdu), wanted);
  EXPECT_EQ(read_lacp_frame(wanted), pdu);
}

TEST(BondFrames, DamagedLacpIsRefusedOrReadAsItStands) {
  std::mt19937 random(8023);
  const LacpFrame whole = lacp_frame({}, {});
  for (int round = 0; round < 5000; ++round) {
    std::vector<std::uint8_t> frame(whole.begin(), whole.end());
    for (int i = 0; i < 8; ++i)
      frame[random() % frame.size()] = static_cast<std::uint8_t>(random());
    const bool is_lacp = std::ranges::all_of(std::array<std::size_t, 5>{12, 13, 14, 17, 37},
                                             [&](auto at) { return frame[at] == whole[at]; });
    frame.resize(round % 2 == 0 ? frame.size() : random() % 200);
    frame.shrink_to_fit();
    const auto pdu = read_lacp_frame(frame);
    ASSERT_EQ(pdu.has_value(), is_lacp && frame.size() >= whole.size()) << round;
    if (!pdu) continue;
    const LacpFrame again = lacp_frame({}, *pdu);
    for (const int at : {18, 38})  // the fields of actor and partner
      ASSERT_TRUE(std::equal(again.begin() + at, again.begin() + at + 15, frame.begin() + at));
  }
}

TEST(BondFrames, EachAddressIsAnnounced) {
  // clang-format off
  Announcement arp = {255, 255, 255, 255, 255, 255, 2, 0, 0, 0, 0, 9, 8, 6, 0, 1, 8, 0, 6, 4,
                            0, 1, 2, 0, 0, 0, 0, 9, 10, 0, 0, 1, 0, 0, 0, 0, 0, 0, 10, 0, 0, 1};
  Announcement rarp = {255, 255, 255, 255, 255, 255, 2, 0, 0, 0, 0, 9, 0x80, 0x35, 0, 1, 8, 0,
                             6, 4, 0, 3, 2, 0, 0, 0, 0, 9, 0, 0, 0, 0, 2, 0, 0, 0, 0, 9};
  const Announcement advertisement = {
      0x33, 0x33, 0, 0, 0, 1, 2, 0, 0, 0, 0, 9, 0x86, 0xdd, 0x60, 0, 0, 0, 0, 32, 58, 255,
      0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1,
      0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1,
      136, 0, 0xda, 0x92, 0xa0, 0, 0, 0, 0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1,
      2, 1, 2, 0, 0, 0, 0, 9};
  // clang-format on
  arp.resize(60);
  rarp.resize(60);
  const std::array addresses = {parse_ip("10.0.0.1").value_or(IpAddress{}),
                                parse_ip("fd00::1").value_or(IpAddress{})};
  EXPECT_EQ(announcements({2, 0, 0, 0, 0, 9}, addresses), (std::vector{arp, advertisement}));
  EXPECT_EQ(announcements({2, 0, 0, 0, 0, 9}, std::span(addresses).last(1)),
            (std::vector{rarp, advertisement}));
}

}  // namespace
}  // namespace sluice::dataplane::bond_control_test
