// Short heartbeats, requests and notices at a worker: what it answers, what it passes on, and who
// gets through when there are too many.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "sluice/base/clock.hpp"
#include "sluice/route/ticket.hpp"
#include "tests/golden/row.hpp"

namespace sluice::golden::requests_test {
namespace {

constexpr std::uint16_t kLoudTenant = 8;
constexpr Host kLoud{0, Family::kIpv4, 2};
constexpr Host kStranger{0, Family::kIpv4, 3};
constexpr std::uint32_t kNowS = kNowNs / kNsPerSecond;
constexpr std::uint16_t kGeneration = 5;
constexpr TicketTerms kTerms{.until_s = kNowS + 60, .generation = kGeneration};

Packet heartbeat(const Host& from, const TicketTerms& terms = kTerms,
                 std::uint16_t tenant = kTenant) {
  const Id id = World::agent_id(from);
  const Ticket ticket =
      make_ticket(ticket_key(capability_secrets(kHashKey)),
                  {id, World::host_address(from), World::agent_port(from), tenant}, terms);
  Packet packet = World::message(from, ticket, 0);
  packet.envelope = make_heartbeat(id, tenant, ticket, 17, 99);
  return packet;
}

Packet registration(const Host& from, std::uint16_t tenant = kTenant) {
  Packet packet = World::message(from, World::agent_id(from));
  packet.envelope.type = static_cast<std::uint8_t>(MessageType::kRegister);
  packet.envelope.tenant.set(tenant);
  packet.envelope.message_type.set(kKnowsHeartbeats);
  return packet;
}

Packet report(const Host& from, std::uint16_t tenant = kTenant, std::size_t bytes = 100,
              const TicketTerms& terms = kTerms) {
  const Id id = World::agent_id(from);
  const Ticket ticket =
      make_ticket(report_key(ticket_key(capability_secrets(kHashKey))),
                  {id, World::host_address(from), World::agent_port(from), tenant}, terms);
  Packet packet = World::message(from, ticket, bytes);
  packet.envelope = make_report(id, tenant, ticket, {17, 1, 5, bytes});
  return packet;
}

struct Requests : ::testing::Test {
  Requests() {
    world.add_agent(kSender);
    world.add_agent(kLoud, kLoudTenant);
    world.state().control_plane_synced = true;
    settings() = {.per_second = 1000,
                  .old_until_s = 0,
                  .generation = kGeneration,
                  .leaving = 0,
                  .reports = 1};
    world.publish();
  }
  void TearDown() override { EXPECT_TRUE(world.balanced()) << world.counters(); }

  link::HeartbeatSettings& settings() { return world.state().settings.heartbeats; }
  std::vector<Output> send(const Packet& packet, std::uint16_t port = 0) {
    world.receive(port, {build(packet)});
    return world.outputs();
  }
  std::optional<HeartbeatReply> answer_to(const Packet& packet, std::uint16_t port = 0) {
    const auto outputs = send(packet, port);
    if (outputs.size() != 1 || outputs[0].where != port) return std::nullopt;
    return read_heartbeat_reply(load<Envelope>(&outputs[0].bytes[envelope_offset(packet)]));
  }
  bool is_punted(const Packet& packet) {
    const auto outputs = send(packet);
    return outputs.size() == 1 && outputs[0].where == kControl;
  }
  void flood(const Packet& packet, unsigned n) {
    const std::vector<Bytes> burst(20, build(packet));
    for (unsigned sent = 0; sent < n; sent += 20) {
      world.receive(0, burst);
      world.outputs();
    }
  }

  World world;
};

TEST_F(Requests, AHeartbeatIsAnsweredInPlaceAndPassedOn) {
  for (const Host& host : {Host{0, Family::kIpv4, 4}, Host{1, Family::kIpv6, 4},
                           Host{2, Family::kIpv4, 4}, Host{2, Family::kIpv6, 5}}) {
    world.add_agent(host);
    const Packet packet = heartbeat(host);
    Packet expected = World::turned(packet);
    expected.envelope = make_heartbeat_reply(packet.envelope, World::router_id(), {}, kNowNs);
    EXPECT_EQ(send(packet, host.port), (std::vector<Output>{{host.port, build(expected)}}));
    const auto beats = world.beats();
    ASSERT_EQ(beats.size(), 1U);
    EXPECT_EQ(beats[0].kind, link::BeatKind::kFirst);
    EXPECT_EQ(beats[0].agent, World::agent_id(host));
    EXPECT_EQ(beats[0].remote, packet.from);
    EXPECT_EQ(beats[0].local, packet.to);
    EXPECT_EQ(beats[0].mac, packet.from_mac);
    EXPECT_EQ(beats[0].udp_port, packet.from_port);
    EXPECT_EQ(beats[0].vlan, packet.vlan);
    EXPECT_EQ(beats[0].port, host.port);
    EXPECT_EQ(beats[0].tenant, kTenant);
    EXPECT_EQ(beats[0].selectors, 99);
  }
}

TEST_F(Requests, AHeartbeatThatProvesNothingRenewsNothing) {
  std::vector<Packet> wrong{heartbeat(kStranger), heartbeat(kSender, kTerms, kLoudTenant),
                            heartbeat(kSender, {.until_s = kNowS, .generation = kGeneration}),
                            heartbeat(kSender, {.until_s = kNowS + 60, .generation = 4})};
  ++wrong.emplace_back(heartbeat(kSender)).from_port;
  wrong.emplace_back(heartbeat(kSender)).envelope.destination =
      heartbeat(kLoud).envelope.destination;
  for (std::size_t i = 0; i < sizeof(Ticket); ++i)
    wrong.emplace_back(heartbeat(kSender)).envelope.destination.bytes[i] ^= 1;
  for (const Packet& packet : wrong)
    EXPECT_EQ(answer_to(packet), HeartbeatReply{.state = HeartbeatState::kRegister});
  EXPECT_TRUE(world.beats().empty());
}

TEST_F(Requests, WithoutSourceGuardOrUnderAnOlderControlPlaneAgentsMustRegister) {
  world.state().port[0].source_guard = false;
  world.publish();
  EXPECT_EQ(answer_to(heartbeat(kSender)), HeartbeatReply{.state = HeartbeatState::kRegister});
  world.state().port[0].source_guard = true;
  settings() = {};
  world.publish();
  EXPECT_EQ(answer_to(heartbeat(kSender)), HeartbeatReply{.state = HeartbeatState::kRegister});
  EXPECT_TRUE(send(heartbeat({kTrunk, Family::kIpv4, 1}), kTrunk).empty());
  EXPECT_TRUE(world.beats().empty());
}

TEST_F(Requests, AReportNeedsItsOwnTicketAndRenewsNothing) {
  EXPECT_TRUE(is_punted(report(kSender)));
  std::vector<Packet> wrong{report(kSender, kTenant, 100, {.until_s = kNowS})};
  ++wrong.emplace_back(report(kSender)).from_port;
  wrong.emplace_back(report(kSender)).envelope.tenant.set(kLoudTenant);
  wrong.emplace_back(report(kSender)).envelope.source = World::agent_id(kLoud);
  wrong.emplace_back(report(kSender)).envelope.destination =
      heartbeat(kSender).envelope.destination;
  wrong.emplace_back(heartbeat(kSender)).envelope.destination =
      report(kSender).envelope.destination;
  for (const Packet& packet : wrong)
    EXPECT_EQ(answer_to(packet), HeartbeatReply{.state = HeartbeatState::kRegister});
  EXPECT_TRUE(send(report(kSender, kTenant, 1101)).empty());
  EXPECT_TRUE(world.beats().empty());
  EXPECT_NE(world.counters().find("0.source_denied=5"), std::string::npos);
  EXPECT_NE(world.counters().find("0.punt_too_big=1"), std::string::npos);
}

TEST_F(Requests, AReportThatNoControlPlaneTakesIsAnsweredAndNotDropped) {
  world.state().control_plane_stalled = true;
  world.publish();
  EXPECT_EQ(answer_to(report(kSender)), HeartbeatReply{.state = HeartbeatState::kNoControlPlane});
  world.state().control_plane_stalled = false;
  settings().reports = 0;
  world.publish();
  EXPECT_EQ(answer_to(report(kSender)), HeartbeatReply{.state = HeartbeatState::kRegister});
  EXPECT_NE(world.counters().find("0.answered=2"), std::string::npos);
}

TEST_F(Requests, AFloodOfReportsHarmsNeitherOtherTenantsNorLeases) {
  flood(report(kLoud, kLoudTenant, 1000), 1500);
  EXPECT_TRUE(send(report(kLoud, kLoudTenant)).empty());
  EXPECT_NE(world.counters().find("0.report_limited="), std::string::npos);
  EXPECT_TRUE(is_punted(report(kSender)));
  EXPECT_TRUE(is_punted(registration(kLoud, kLoudTenant)));
  EXPECT_EQ(answer_to(heartbeat(kLoud, kTerms, kLoudTenant)), HeartbeatReply{});
  EXPECT_EQ(world.beats().size(), 1U);
}

TEST_F(Requests, AStandbyNeedsNoRouteThatLeadsToIt) {
  const Packet packet =
      heartbeat(kStranger, {.until_s = kNowS + 60, .generation = kGeneration, .standby = 1});
  EXPECT_EQ(answer_to(packet), HeartbeatReply{});
  const auto beats = world.beats();
  ASSERT_EQ(beats.size(), 1U);
  EXPECT_EQ(beats[0].kind, link::BeatKind::kStandby);
}

TEST_F(Requests, TheAnswerTellsOfNewSettingsLeavingAndAMissingControlPlane) {
  ++settings().generation;
  settings().old_until_s = kNowS + 7;
  settings().leaving = 1;
  world.publish();
  EXPECT_EQ(answer_to(heartbeat(kSender)), (HeartbeatReply{.leaving = true, .wait_ms = 7000}));
  const HeartbeatReply away{.state = HeartbeatState::kNoControlPlane, .leaving = true};
  world.state().control_plane_stalled = true;
  world.publish();
  EXPECT_EQ(answer_to(heartbeat(kSender)), away);
  const HeartbeatReply again{.state = HeartbeatState::kRegister, .leaving = true};
  EXPECT_EQ(answer_to(heartbeat(kStranger)), again);
  EXPECT_EQ(world.beats().size(), 2U);
  world.state().control_plane_stalled = world.state().control_plane_synced = false;
  world.publish();
  EXPECT_EQ(answer_to(heartbeat(kSender)), away);
  EXPECT_EQ(answer_to(heartbeat(kStranger)), away) << "its route may be still to come";
  Packet moved = heartbeat(kSender);
  ++moved.from_port;
  EXPECT_EQ(answer_to(moved), again);
  settings().per_second = 0;
  world.publish();
  EXPECT_EQ(answer_to(moved), away) << "a new dataplane cannot check tickets";
  EXPECT_TRUE(world.beats().empty());
}

TEST_F(Requests, AFloodOfHeartbeatsTakesNoneOfAnotherTenant) {
  const Packet loud = heartbeat(kLoud, kTerms, kLoudTenant);
  flood(loud, 1000);
  const auto beats = world.beats();
  EXPECT_GT(std::ranges::count(beats, link::BeatKind::kFirst, &link::Beat::kind), 70);
  EXPECT_LE(beats.size(), 102U);
  EXPECT_EQ(std::ranges::count(beats, link::BeatKind::kDropped, &link::Beat::kind), 1);
  EXPECT_EQ(answer_to(loud), HeartbeatReply{});
  for (int i = 0; i < 5; ++i)
    send(heartbeat(kSender));
  EXPECT_EQ(std::ranges::count(world.beats(), link::BeatKind::kFirst, &link::Beat::kind), 5);
}

TEST_F(Requests, TheControlPlaneLearnsThatTheRingWasFull) {
  settings().per_second = 1'000'000;
  world.publish();
  flood(heartbeat(kSender), 400);
  EXPECT_LT(world.beats().size(), 400U);
  send(heartbeat(kSender));
  const auto beats = world.beats();
  ASSERT_EQ(beats.size(), 2U);
  EXPECT_EQ(beats[0].kind, link::BeatKind::kLost);
}

TEST_F(Requests, FloodsOfRequestsTakeNoneOfOthers) {
  flood(registration(kLoud, kLoudTenant), 1000);
  flood(registration(kStranger), 1000);  // names the quiet tenant
  for (int i = 0; i < 5; ++i) {
    EXPECT_TRUE(is_punted(registration(kSender)));
    EXPECT_TRUE(is_punted(registration({0, Family::kIpv4, 9})));
  }
  const auto beats = world.beats();
  ASSERT_EQ(beats.size(), 1U);
  EXPECT_EQ(beats[0].kind, link::BeatKind::kDropped);
  EXPECT_EQ(beats[0].tenant, kLoudTenant);
}

TEST_F(Requests, NewcomersGetTheirTurnsIfTheyUnderstandThat) {
  settings().per_second = 100'000;  // also limits the answers
  world.publish();
  flood(registration(kStranger), 200);
  const auto first = answer_to(registration(kStranger)).value_or(HeartbeatReply{});
  flood(registration(kStranger), 1000);
  const auto later = answer_to(registration(kStranger)).value_or(HeartbeatReply{});
  EXPECT_EQ(first.state, HeartbeatState::kBusy);
  EXPECT_NEAR(later.wait_ms - first.wait_ms, 1000, 5);
  Packet older = registration(kStranger);
  older.envelope.message_type.set(0);
  EXPECT_TRUE(send(older).empty());
}

TEST_F(Requests, AFloodOfNoticesTakesNoneOfAnotherTenant) {
  const auto expired = [](const Host& from, std::uint16_t tenant) {
    Packet packet = World::message(from, Id{{1}});
    packet.envelope.tenant.set(tenant);
    packet.envelope.flags = message_flag::kNotify;
    packet.envelope.hop_limit = 0;
    return packet;
  };
  flood(expired(kLoud, kLoudTenant), 1000);
  flood(expired(kStranger, kTenant), 1000);
  EXPECT_TRUE(send(expired(kLoud, kLoudTenant)).empty());
  for (int i = 0; i < 3; ++i)
    EXPECT_EQ(send(expired(kSender, kTenant)).size(), 1U);
}

}  // namespace
}  // namespace sluice::golden::requests_test
