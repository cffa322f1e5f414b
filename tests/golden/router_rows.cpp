// Messages to and from other routers: flow ports, and agents that are registered at two routers.
#include "dataplane/pipeline/rewrite.hpp"
#include "sluice/wire/flow_port.hpp"
#include "sluice/wire/link_probe.hpp"
#include "tests/golden/row.hpp"

namespace sluice::golden::router_rows {
namespace {

constexpr std::uint16_t kRouterPort = 7611;
constexpr Host kPeer6{kTrunk, Family::kIpv6, 1};
constexpr Host kOtherPeer{kTrunk, Family::kIpv4, 2};

// The router at `host` accepts messages from flow ports.
void accept_flows(World& world, const Host& host) {
  world.tables().adjacencies.set_router_port(world.adjacency(host), kRouterPort);
}

Packet keyed(const Id& to, std::uint64_t key) {
  Packet packet = World::message(kSender, to);
  packet.envelope.routing_key.set(key);
  return packet;
}

Packet sent_to_router(const Packet& arrived, const Host& router, std::uint64_t key) {
  Packet packet = World::forwarded(arrived, router, kRouterPort);
  packet.from_port = static_cast<std::uint16_t>(49152 + key % 256);
  return packet;
}

void add_flow_ports(std::vector<Row>& rows) {
  for (const Host& peer : {kPeer, kPeer6}) {
    for (const std::uint64_t key : {std::uint64_t{0}, std::uint64_t{0x1234567890abcdef}}) {
      const Packet packet = keyed(World::agent_id(peer), key);
      rows.push_back({.name = "flow_port_" + std::to_string(static_cast<int>(peer.family)) + "_" +
                              std::to_string(key % 256),
                      .set_up =
                          [=](World& world) {
                            world.add_agent(kSender);
                            world.add_agent(peer);
                            accept_flows(world, peer);
                          },
                      .frames = {build(packet)},
                      .expected = {{kTrunk, build(sent_to_router(packet, peer, key))}},
                      .counters = forwarded_counters(0, kTrunk)});
    }
  }
  const Id group{{9, 9, 9}};
  Packet to_all = keyed(group, 77);
  to_all.envelope.flags = message_flag::kCapability | message_flag::kAllMembers;
  rows.push_back({.name = "flow_port_of_a_copy",
                  .set_up =
                      [=](World& world) {
                        world.add_agent(kSender);
                        world.add_group(group, GroupPolicy::kRoundRobin, {kPeer});
                        accept_flows(world, kPeer);
                      },
                  .frames = {build(to_all)},
                  .expected = {{kTrunk, build(sent_to_router(to_all, kPeer, 77))}},
                  .counters = "0.frames=1 0.messages=1 0.replicated=1 0.copies=1 "
                              "3.egress_frames=1"});
}

// An agent can share the address of a router whose flow ports were enabled by flow probes.
void add_probed_flow_ports(std::vector<Row>& rows) {
  for (const std::uint16_t port : {kDefaultMessagePort, std::uint16_t{9000}}) {
    const Packet packet = keyed(World::agent_id(kReceiver), 77);
    Packet sent = World::forwarded(packet, kReceiver, port);
    if (port == kDefaultMessagePort)
      sent.from_port = dataplane::flow_port_of_sender(packet.envelope.source);
    const auto set_up = [port](World& world) {
      world.add_agent(kSender);
      const std::uint32_t slot = world.adjacency(kReceiver);
      world.set_route(World::agent_id(kReceiver),
                      Action(ActionKind::kAdjacency, slot, port, kTenant, 1));
      world.tables().adjacencies.set_router_port(slot, kRouterAtMessagePort);
    };
    rows.push_back({.name = "probed_address_at_port_" + std::to_string(port),
                    .set_up = set_up,
                    .frames = {build(packet)},
                    .expected = {{kReceiver.port, build(sent)}},
                    .counters = forwarded_counters(0, kReceiver.port)});
  }
  Packet probe = World::message(kPeer, Id{}, 0);
  probe.envelope.type = static_cast<std::uint8_t>(MessageType::kLinkProbe);
  probe.envelope.routing_key.set(kFlowProbe + 5);
  probe.from_port = flow_port(5);
  Packet translated = probe;
  translated.from_port = 1024;
  Packet reply = World::turned(probe);
  reply.to_port = kDefaultMessagePort;
  reply.envelope.source = World::router_id();
  reply.envelope.routing_key.set(kFlowProbeReply + 5);
  rows.push_back({.name = "flow_probe_is_answered_only_from_a_flow_port",
                  .set_up = {},
                  .port = kTrunk,
                  .frames = {build(probe), build(translated)},
                  .expected = {{kTrunk, build(reply)}},
                  .counters = "3.frames=2 3.probes=2 3.egress_frames=1"});
}

// A router does not listen at its flow ports, so answers go to its message port.
void add_answers(std::vector<Row>& rows) {
  for (const std::uint16_t known : {std::uint16_t{0}, kRouterPort}) {
    const auto set_port = [=](World& world) {
      world.add_agent(kReceiver);
      world.set_adjacency(kReceiver, AdjacencyState::kDown);
      world.state().peers->signs_of(World::host_address(kPeer))->set_message_port(known);
    };
    const std::uint16_t answered = known == 0 ? kDefaultMessagePort : known;
    const std::string name = "_to_port_" + std::to_string(answered);
    Packet ping = World::message(kPeer, World::router_id(), 33);
    ping.from_port = flow_port(5);
    ping.envelope.type = static_cast<std::uint8_t>(MessageType::kEcho);
    Packet pong = World::turned(ping);
    pong.to_port = answered;
    pong.envelope.type = static_cast<std::uint8_t>(MessageType::kEchoReply);
    pong.envelope.hop_limit = 64;
    std::swap(pong.envelope.source, pong.envelope.destination);
    rows.push_back({.name = "echo_reply" + name,
                    .set_up = set_port,
                    .port = kTrunk,
                    .frames = {build(ping)},
                    .expected = {{kTrunk, build(pong)}},
                    .counters = dropped("answered", kTrunk) + " 3.egress_frames=1"});
    Packet lost = World::message(kPeer, World::agent_id(kReceiver));
    lost.from_port = flow_port(6);
    lost.envelope.flags = message_flag::kNotify;
    Packet notice = notice_for(lost, NoticeReason::kUnreachable);
    notice.to_port = answered;
    rows.push_back(
        {.name = "notice" + name,
         .set_up = set_port,
         .port = kTrunk,
         .frames = {build(lost)},
         .expected = {{kTrunk, build(notice)}},
         .counters = dropped("adjacency_down", kTrunk) + " 3.notices=1 3.egress_frames=1"});
  }
}

// The receiver is registered at router kPeer, and as standby here or at another router.
void add_pairs(std::vector<Row>& rows) {
  const Packet packet = keyed(World::agent_id(kReceiver), 3);
  const auto pair_with = [](const Host& standby, bool silent) {
    return [=](World& world) {
      world.add_agent(kSender);
      accept_flows(world, kPeer);
      auto& adjacencies = world.tables().adjacencies;
      const std::uint32_t first = world.adjacency(kPeer);
      const std::uint32_t other = world.adjacency(standby);
      const std::uint32_t pair = *adjacencies.set_pair(first, other, other, 1);
      world.set_route(World::agent_id(kReceiver),
                      Action(ActionKind::kAdjacency, pair, World::agent_port(standby), kTenant, 1));
      adjacencies.set_silent(first, silent);
    };
  };
  rows.push_back({.name = "standby_waits",
                  .set_up = pair_with(kReceiver, false),
                  .frames = {build(packet)},
                  .expected = {{kTrunk, build(sent_to_router(packet, kPeer, 3))}},
                  .counters = forwarded_counters(0, kTrunk)});
  for (const Host& standby : {kReceiver, kOtherPeer}) {
    rows.push_back({.name = "standby_serves_at_port_" + std::to_string(standby.port),
                    .set_up = pair_with(standby, true),
                    .frames = {build(packet)},
                    .expected = {{standby.port, build(World::forwarded(packet, standby))}},
                    .counters = forwarded_counters(0, standby.port)});
  }
}

}  // namespace

std::vector<Row> all() {
  std::vector<Row> rows;
  add_flow_ports(rows);
  add_probed_flow_ports(rows);
  add_answers(rows);
  add_pairs(rows);
  return rows;
}

}  // namespace sluice::golden::router_rows
