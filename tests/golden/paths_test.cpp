// The vector path and the general path give the same frames and counts for random bursts in every
// layout, and ordinary data takes the vector path. A trace of all messages forces the general one.
#include <gtest/gtest.h>

#include <array>
#include <functional>

#include "tests/golden/row.hpp"
#include "tests/golden/traffic.hpp"
#include "tests/support/rounds.hpp"

namespace sluice::golden {
namespace {

constexpr unsigned kLongestBurst = kTxRoom - 2;

struct Outcome {
  std::vector<std::vector<Output>> outputs;  // of each burst
  std::string counters;
  std::uint64_t messages = 0;
  std::uint64_t forwarded = 0;
  std::uint64_t general = 0;
};

struct Situation {
  std::function<Bytes(Traffic&, std::uint16_t port)> frame;
  std::function<void(World&)> set_up = [](World&) {};
};

Outcome outcome_of(const Situation& situation, bool forced) {
  World world;
  Traffic::populate(world);
  situation.set_up(world);
  if (forced) world.trace({}, {}, UINT32_MAX / 2);
  Traffic traffic(1);
  Outcome outcome;
  for (unsigned round = 0; round < test::rounds(400U); ++round) {
    const auto port = static_cast<std::uint16_t>(traffic.below(kPorts));
    std::vector<Bytes> frames(1 + traffic.below(kLongestBurst));
    for (Bytes& frame : frames)
      frame = situation.frame(traffic, port);
    world.receive(port, frames);
    outcome.outputs.push_back(world.outputs());
  }
  for (const link::PortCounters& port : world.worker_counters().port) {
    outcome.messages += port.messages;
    outcome.forwarded += port.forwarded;
    outcome.general += port.general;
  }
  outcome.counters = world.counters();
  EXPECT_TRUE(world.balanced());
  EXPECT_EQ(world.missing_buffers(), 0U);
  return outcome;
}

// Returns the outcome with the vector path.
Outcome on_both_paths(const Situation& situation) {
  Outcome vector = outcome_of(situation, false);
  const Outcome general = outcome_of(situation, true);
  EXPECT_GE(general.general, general.forwarded) << "the general path was not forced";
  EXPECT_EQ(vector.counters, general.counters);
  EXPECT_TRUE(vector.outputs == general.outputs);
  return vector;
}

Bytes ordinary_data(Traffic& traffic, std::uint16_t port) {
  return traffic.frame(traffic.data(port));
}

void expect_all_on_vector_path(const Situation& situation) {
  const Outcome outcome = on_both_paths(situation);
  EXPECT_GT(outcome.messages, 1000U);
  EXPECT_EQ(outcome.forwarded, outcome.messages) << outcome.counters;
  EXPECT_EQ(outcome.general, 0U);
}

TEST(Paths, DataOfEveryLayoutTakesTheVectorPath) {
  expect_all_on_vector_path({.frame = ordinary_data});
}

TEST(Paths, SoDoesDataWithoutSourceGuard) {
  expect_all_on_vector_path({.frame = ordinary_data, .set_up = [](World& world) {
                               for (auto& port : world.state().port)
                                 port.source_guard = false;
                               world.publish();
                             }});
}

// Eight frames of one layout, to one port, take other branches than mixed ones.
TEST(Paths, SoDoBurstsOfOneLayout) {
  for (const Family from : {Family::kIpv4, Family::kIpv6}) {
    for (const Family family : {Family::kIpv4, Family::kIpv6}) {
      for (const Host& to : {Host{0, family, 1}, Host{2, family, 1}}) {
        expect_all_on_vector_path({.frame = [&](Traffic& traffic, std::uint16_t port) {
          return build(World::message({port, from, 1}, World::agent_id(to), traffic.below(40)));
        }});
      }
    }
  }
}

TEST(Paths, SoDoesDataForCapabilities) {
  expect_all_on_vector_path({.frame = [](Traffic& traffic, std::uint16_t port) {
    Packet packet = traffic.data(port);
    if (!traffic.one_in(3)) {
      packet.envelope.destination = Traffic::capability(traffic.below(kCapabilities));
      packet.envelope.flags |= message_flag::kCapability;
    }
    return traffic.frame(packet);
  }});
}

// A member's action has the last byte of its id, by which the sender is told from most others.
TEST(Paths, SoDoesDataForAMemberWhoseIdEndsLikeTheSenders) {
  World world;
  world.add_agent(kSender);
  world.add_group(Traffic::capability(0), GroupPolicy::kRoundRobin,
                  {{2, Family::kIpv6, kSender.number}});
  Packet packet = World::message(kSender, Traffic::capability(0));
  packet.envelope.flags = message_flag::kCapability;
  world.receive(0, {build(packet)});
  EXPECT_EQ(world.worker_counters().port[0].forwarded, 1U);
  EXPECT_EQ(world.worker_counters().port[0].general, 0U);
}

TEST(Paths, ARateEndsAtTheSameMessage) {
  constexpr std::uint32_t kBurst = 777;
  const Outcome outcome = on_both_paths(
      {.frame =
           [](Traffic& traffic, std::uint16_t port) {
             Packet packet = traffic.data(port);
             packet.envelope.flags = 0;  // notices would leave in another order
             return traffic.frame(packet);
           },
       .set_up = [](World& world) { world.limit({.rate_per_second = 1, .burst = kBurst}); }});
  EXPECT_GT(outcome.forwarded, kBurst);  // trunks have no limit
  EXPECT_LT(outcome.forwarded, outcome.messages);
  EXPECT_EQ(outcome.general, 0U);
}

TEST(Paths, OtherFramesLeaveTheDataOfTheirBurstOnTheVectorPath) {
  std::uint64_t echoes = 0;
  const Outcome outcome = on_both_paths({.frame = [&](Traffic& traffic, std::uint16_t port) {
    Packet packet = traffic.data(port);
    const std::uint32_t kind = traffic.below(16);
    if (kind == 0) packet.to_mac.fill(0xff);  // for the kernel, as ARP is
    if (kind == 1) packet.to_port = 53;
    if (kind == 2) packet.envelope.type = static_cast<std::uint8_t>(MessageType::kEcho);
    if (kind == 3) packet.envelope.flags |= message_flag::kReserved;
    echoes += kind == 2 ? 1 : 0;
    return traffic.frame(packet);
  }});
  EXPECT_EQ(2 * outcome.general, echoes);  // made once for each path
}

// Changes one thing that source guard, a trunk or a tenant's permissions look at.
void forge(Traffic& traffic, Packet& packet) {
  const auto& agents = Traffic::agents();
  switch (traffic.below(6)) {
    case 0:
      packet.from.bytes[packet.from.is_v4() ? 12 + traffic.below(4) : traffic.below(16)] ^= 0x40;
      return;
    case 1:
      packet.from_port ^= static_cast<std::uint16_t>(1U << traffic.below(16));
      return;
    case 2:
      packet.envelope.source = World::agent_id(agents[traffic.below(agents.size())]);
      return;
    case 3:
      packet.envelope.tenant.set(static_cast<std::uint16_t>(kTenant + traffic.below(3)));
      return;
    case 4:
      packet.to.bytes[packet.to.is_v4() ? 12 + traffic.below(4) : traffic.below(16)] ^= 0x40;
      return;
    default:
      packet.vlan =
          traffic.one_in(2) ? 0 : static_cast<std::uint16_t>(kTaggedVlan + traffic.below(2));
  }
}

TEST(Paths, RefuseTheSameSendersAndNextHops) {
  const Outcome outcome = on_both_paths(
      {.frame =
           [](Traffic& traffic, std::uint16_t port) {
             Packet packet = traffic.data(port);
             if (traffic.one_in(3)) forge(traffic, packet);
             return traffic.frame(packet);
           },
       .set_up =
           [](World& world) {
             world.set_adjacency({0, Family::kIpv6, 1}, AdjacencyState::kUnresolved);
             world.set_adjacency({2, Family::kIpv6, 1}, AdjacencyState::kUp, kNoIndex, 200);
             world.set_adjacency({2, Family::kIpv4, 1}, AdjacencyState::kUp, kNoIndex, 200);
             world.set_adjacency({1, Family::kIpv4, 1}, AdjacencyState::kDown,
                                 world.adjacency({2, Family::kIpv6, 2}));
           }});
  for (const char* reason : {"source_denied", "unknown_peer", "tenant_denied", "too_big", "held"})
    EXPECT_TRUE(outcome.counters.contains(reason)) << reason << " in " << outcome.counters;
}

// ---- equal routes

constexpr std::uint8_t kGatewayNumber = 40;
constexpr std::array<std::uint16_t, 2> kUplinks = {0, 2};  // the second has a VLAN

// Puts a host behind a gateway on each uplink.
void spread(World& world, const Host& host) {
  dataplane::AdjacencyTable& table = world.tables().adjacencies;
  dataplane::Ways ways;
  for (const std::uint16_t port : kUplinks) {
    const Adjacency& gateway = table.at(world.adjacency({port, host.family, kGatewayNumber}));
    ways.ports |= 1U << port;
    ways.way[ways.count++] = {gateway.l2, gateway.l2_bytes, gateway.port, 1};
  }
  const std::uint32_t slot = world.adjacency(host);
  table.set(slot, Adjacency(table.at(slot)), 1, &ways);
}

// The hosts of the uplinks' ports, and a member of the capabilities. Others keep their one way.
void with_uplinks(World& world) {
  for (const Host& host : Traffic::agents())
    if (host.port == kUplinks[0] || host.port == kUplinks[1]) spread(world, host);
  spread(world, {2, Family::kIpv4, 21});
}

Packet arriving_on(std::uint16_t port, Packet packet) {
  packet.to_mac = World::router_mac(port);
  packet.vlan = port == 2 ? kTaggedVlan : std::uint16_t{0};
  packet.to = World::router_address(port, packet.to.family());
  return packet;
}

Bytes data_over_either_uplink(Traffic& traffic, std::uint16_t port) {
  const bool uplink = port == kUplinks[0] || port == kUplinks[1];
  Packet packet = arriving_on(port, traffic.data(uplink ? kUplinks[traffic.below(2)] : port));
  if (traffic.one_in(8)) {
    packet.envelope.destination = Traffic::capability(traffic.below(kCapabilities));
    packet.envelope.flags |= message_flag::kCapability;
  }
  return traffic.frame(packet);
}

TEST(Paths, DataOverEqualRoutesTakesTheVectorPath) {
  expect_all_on_vector_path({.frame = data_over_either_uplink, .set_up = with_uplinks});
  expect_all_on_vector_path({.frame = data_over_either_uplink, .set_up = [](World& world) {
                               with_uplinks(world);
                               for (auto& port : world.state().port)
                                 port.source_guard = false;
                               world.publish();
                             }});
}

TEST(Paths, SourceGuardRefusesAPortThatIsNoUplink) {
  const Outcome outcome =
      on_both_paths({.frame =
                         [](Traffic& traffic, std::uint16_t port) {
                           return build(arriving_on(port, traffic.data(kUplinks[0])));
                         },
                     .set_up = with_uplinks});
  EXPECT_TRUE(outcome.counters.contains("1.source_denied")) << outcome.counters;
  for (const char* absent : {"1.forwarded", "0.source_denied", "2.source_denied"})
    EXPECT_FALSE(outcome.counters.contains(absent)) << outcome.counters;
}

TEST(Paths, TheOtherUplinkTakesOverFromOneWithoutALink) {
  const Outcome outcome =
      on_both_paths({.frame = data_over_either_uplink, .set_up = [](World& world) {
                       with_uplinks(world);
                       spread(world, {0, Family::kIpv6, 20});
                       world.set_port_up(kUplinks[0], false);
                     }});
  EXPECT_EQ(outcome.forwarded, outcome.messages) << outcome.counters;
  EXPECT_FALSE(outcome.counters.contains("0.egress_frames")) << outcome.counters;
}

// The ids differ in few bits, and all agents have one host.
TEST(Paths, FlowsShareTheUplinksAndStayOnTheirs) {
  constexpr Host kFar{0, Family::kIpv4, 2};
  World world;
  world.add_agent(kSender);
  spread(world, kFar);
  unsigned on_first = 0;
  for (std::uint16_t agent = 0; agent < 1000; ++agent) {
    Id id = World::agent_id(kFar);
    store(id.bytes.data() + 10, Big16(agent));
    world.set_route(id, Action(ActionKind::kAdjacency, world.adjacency(kFar), 7700, kTenant, 1));
    const Packet first = World::message(kSender, id);
    Packet second = World::message(kSender, id, 7);
    second.envelope.routing_key.set(agent);
    second.envelope.type = static_cast<std::uint8_t>(MessageType::kEcho);  // on the general path
    world.receive(0, {build(first), build(second)});
    const auto left = world.outputs();
    ASSERT_EQ(left.size(), 2U);
    ASSERT_EQ(left[0].where, left[1].where);
    const auto port = static_cast<std::uint16_t>(left[0].where);
    Packet wanted = World::forwarded(first, {port, Family::kIpv4, kGatewayNumber}, 7700);
    wanted.from = World::router_address(kFar.port, kFar.family);
    wanted.to = World::host_address(kFar);
    ASSERT_EQ(left[0].bytes, build(wanted));
    on_first += port == kUplinks[0] ? 1 : 0;
  }
  EXPECT_NEAR(on_first, 500, 50);
}

TEST(Paths, CopiesToAllMembersTakeAnUplink) {
  World world;
  world.add_agent(kSender);
  world.add_group(Traffic::capability(0), GroupPolicy::kRoundRobin,
                  {{0, Family::kIpv4, 2}, {0, Family::kIpv6, 3}});
  spread(world, {0, Family::kIpv4, 2});
  spread(world, {0, Family::kIpv6, 3});
  world.set_port_up(kUplinks[0], false);
  Packet packet = World::message(kSender, Traffic::capability(0));
  packet.envelope.flags = message_flag::kCapability | message_flag::kAllMembers;
  world.receive(0, {build(packet)});
  EXPECT_EQ(world.counters(),
            "0.frames=1 0.messages=1 0.replicated=1 0.copies=2 2.egress_frames=2");
}

// The address of an IPv4 agent in the form of IPv6 must not pass for that agent's.
TEST(Paths, Ipv4AddressesInIpv6HeadersAreNotIpv4) {
  World world;
  world.add_agent(kSender);
  world.add_agent(kReceiver);
  Packet packet = World::message({0, Family::kIpv6, 1}, World::agent_id(kReceiver));
  packet.envelope.source = World::agent_id(kSender);
  const auto with = [&](std::size_t field, const IpAddress& address) {
    Bytes frame = build(packet);
    store(frame.data() + ip_offset(packet) + field, address);
    return frame;
  };
  world.receive(0,
                {with(offsetof(Ipv6Header, source), World::host_address(kSender)),
                 with(offsetof(Ipv6Header, destination), World::router_address(0, Family::kIpv4))});
  EXPECT_EQ(world.counters(), "0.frames=2 0.messages=1 0.to_host=1 0.bad_ip_header=1");
}

}  // namespace
}  // namespace sluice::golden
