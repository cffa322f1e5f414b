// Messages for a capability, to one member or to all; and the queue of a congested port.
#include <map>

#include "sluice/route/placeholder.hpp"
#include "sluice/wire/content.hpp"
#include "sluice/wire/flow_port.hpp"
#include "tests/golden/row.hpp"

namespace sluice::golden::group_rows {
namespace {

constexpr std::uint8_t kOne = message_flag::kCapability;
constexpr std::uint8_t kAll = message_flag::kCapability | message_flag::kAllMembers;

const std::vector<Host> kMembers = {
    {1, Family::kIpv4, 1}, {2, Family::kIpv4, 2}, {1, Family::kIpv6, 3}, {2, Family::kIpv6, 4}};

Id capability() {
  Id id;
  id.bytes.fill(0xc4);
  return id;
}
Packet to_group(std::uint8_t flags, std::size_t payload = 200) {
  Packet packet = World::message(kSender, capability(), payload);
  packet.envelope.flags = flags;
  return packet;
}

std::function<void(World&)> group(GroupPolicy policy, std::vector<Host> members) {
  return [=](World& world) {
    world.add_agent(kSender);
    world.add_group(capability(), policy, members);
  };
}

// Outputs in the order in which World::outputs() lists them.
std::vector<Output> by_port(const std::vector<std::pair<Packet, Host>>& sent) {
  std::vector<Output> all;
  for (std::uint16_t port = 0; port < kPorts; ++port) {
    for (const auto& [packet, host] : sent) {
      if (host.port == port) all.push_back({port, build(World::forwarded(packet, host))});
    }
  }
  return all;
}

void add_one(std::vector<Row>& rows) {
  const Packet packet = to_group(kOne);
  // The first message goes to the second member, because the cursor starts at 0.
  std::vector<std::pair<Packet, Host>> turns;
  for (const std::size_t i : {1, 2, 3, 0})
    turns.push_back({packet, kMembers[i]});
  rows.push_back({.name = "round_robin",
                  .set_up = group(GroupPolicy::kRoundRobin, kMembers),
                  .frames = {4, build(packet)},
                  .expected = by_port(turns),
                  .counters = "0.frames=4 0.messages=4 0.forwarded=4 1.egress_frames=2 "
                              "2.egress_frames=2"});
  rows.push_back({.name = "never_to_the_sender",
                  .set_up = group(GroupPolicy::kRoundRobin, {kSender, kReceiver}),
                  .frames = {2, build(packet)},
                  .expected = by_port({{packet, kReceiver}, {packet, kReceiver}}),
                  .counters = "0.frames=2 0.messages=2 0.forwarded=2 1.egress_frames=2"});
  const auto down = [](World& world) {
    group(GroupPolicy::kHash, {kReceiver, kMembers[1]})(world);
    world.set_adjacency(kReceiver, AdjacencyState::kDown);
  };
  rows.push_back({.name = "hash_skips_member_that_is_down",
                  .set_up = down,
                  .frames = {build(packet)},
                  .expected = by_port({{packet, kMembers[1]}}),
                  .counters = forwarded_counters(0, 2)});
  rows.push_back({.name = "an_agent_with_the_id_of_a_capability_is_unknown",
                  .set_up = group(GroupPolicy::kRoundRobin, kMembers),
                  .frames = {build(to_group(0))},
                  .expected = {{kHold, build(to_group(0))}},
                  .counters = dropped("held")});
  rows.push_back({.name = "empty_group",
                  .set_up = group(GroupPolicy::kRoundRobin, {}),
                  .frames = {build(packet)},
                  .expected = {},
                  .counters = dropped("empty_group")});
  rows.push_back({.name = "only_the_sender",
                  .set_up = group(GroupPolicy::kRoundRobin, {kSender}),
                  .frames = {build(packet)},
                  .expected = {},
                  .counters = dropped("empty_group")});
  rows.push_back({.name = "unresolved_member_holds",
                  .set_up =
                      [](World& world) {
                        group(GroupPolicy::kHash, {kReceiver})(world);
                        world.set_adjacency(kReceiver, AdjacencyState::kUnresolved);
                      },
                  .frames = {build(packet)},
                  .expected = {{kHold, build(packet)}},
                  .counters = dropped("held")});
  rows.push_back({.name = "group_that_is_gone",
                  .set_up =
                      [](World& world) {
                        group(GroupPolicy::kHash, {kReceiver})(world);
                        world.erase_group(capability());
                      },
                  .frames = {build(packet)},
                  .expected = {},
                  .counters = dropped("empty_group")});
}

// The key's slot belongs to a placeholder, and its substitute is kReceiver.
void add_placeholders(std::vector<Row>& rows) {
  const auto add = [&](const char* name, Placeholder kind, std::uint8_t flags, std::uint8_t hops,
                       const Host& to) {
    Packet packet = to_group(flags);
    packet.envelope.routing_key.set(1);
    packet.envelope.hop_limit = hops;
    const auto set_up = [kind](World& world) {
      world.add_agent(kSender);
      const Host& far = kMembers[1];
      const Action action(ActionKind::kAdjacency, world.adjacency(far), World::agent_port(far),
                          kTenant, 0);
      world.set_slots(World::key_of(capability(), false), GroupPolicy::kRange,
                      {world.add_member(placeholder_id(kind, capability()), action, false),
                       world.add_member(kReceiver)});
    };
    rows.push_back({.name = name,
                    .set_up = set_up,
                    .frames = {build(packet)},
                    .expected = by_port({{packet, to}}),
                    .counters = flags == kOne
                                    ? forwarded_counters(0, to.port)
                                    : dropped("replicated") + " 0.copies=1 1.egress_frames=1"});
  };
  add("the_second_router_relays", Placeholder::kRelay, kOne, 15, kMembers[1]);
  add("the_third_router_does_not_relay", Placeholder::kRelay, kOne, 14, kReceiver);
  add("a_vacancy_has_a_substitute", Placeholder::kVacancy, kOne, 15, kReceiver);
  add("a_relay_gets_no_copy", Placeholder::kRelay, kAll, 15, kReceiver);
}

// The third group of the chain has another tenant's members, to which nothing spills over.
void add_spill_over(std::vector<Row>& rows) {
  const auto set_up = [](World& world) {
    world.add_agent(kSender);
    std::uint32_t first = kNoIndex;
    for (const std::size_t i : {2, 1, 0}) {
      first = world.set_slots(World::agent_id(kMembers[i]), GroupPolicy::kRoundRobin,
                              {world.add_member(kMembers[i])}, first);
    }
    world.set_route(World::key_of(capability(), false),
                    Action(ActionKind::kGroup, first, 1 << kFartherGroupsShift, kTenant, 1));
  };
  for (const std::uint32_t earlier : {0U, 1U, 2U, UINT32_MAX}) {
    for (const std::uint8_t kind : {agent_frame::kOffer, agent_frame::kPiece}) {
      Packet packet = to_group(kOne);
      packet.envelope.message_type.set(agent_frame::kMessageType);
      packet.payload[0] = static_cast<std::uint8_t>(agent_frame::kVersion << 4 | kind);
      store(&packet.payload[agent_frame::kOffset], Big32(earlier));
      const bool is_offer = kind == agent_frame::kOffer;
      const Host& to = kMembers[is_offer ? earlier % 2 : 0];
      rows.push_back({.name = (is_offer ? "offer_after_" : "piece_at_") + std::to_string(earlier),
                      .set_up = set_up,
                      .frames = {build(packet)},
                      .expected = by_port({{packet, to}}),
                      .counters = forwarded_counters(0, to.port)});
    }
  }
}

void add_all(std::vector<Row>& rows) {
  for (const bool segments : {true, false}) {
    for (const bool checksum : {true, false}) {
      Packet packet = to_group(kAll, 900);
      packet.udp_checksum = checksum;
      std::vector<std::pair<Packet, Host>> sent;
      for (const Host& member : kMembers)
        sent.push_back({packet, member});
      rows.push_back(
          {.name = std::string("all_members") + (segments ? "_shared" : "_copied") +
                   (checksum ? "" : "_no_checksum"),
           .set_up =
               [=](World& world) {
                 group(GroupPolicy::kRoundRobin, kMembers)(world);
                 world.sends_segments(segments);
               },
           .frames = {build(packet)},
           .expected = by_port(sent),
           .counters = dropped("replicated") + " 0.copies=4 1.egress_frames=2 2.egress_frames=2"});
    }
  }
  const Packet packet = to_group(kAll);
  rows.push_back(
      {.name = "all_but_one_that_is_down",
       .set_up =
           [](World& world) {
             group(GroupPolicy::kRoundRobin, {kReceiver, kMembers[1], kSender})(world);
             world.set_adjacency(kReceiver, AdjacencyState::kDown);
           },
       .frames = {build(packet)},
       .expected = by_port({{packet, kMembers[1]}}),
       .counters = dropped("replicated") + " 0.copies=1 0.copies_dropped=1 2.egress_frames=1"});
  // In each address family, the copy fills the MTU of one member and exceeds that of the other.
  const auto small_mtus = [](World& world) {
    group(GroupPolicy::kRoundRobin, kMembers)(world);
    world.set_adjacency(kMembers[0], AdjacencyState::kUp, kNoIndex, 20 + 8 + 64 + 200);
    world.set_adjacency(kMembers[1], AdjacencyState::kUp, kNoIndex, 20 + 8 + 64 + 199);
    world.set_adjacency(kMembers[2], AdjacencyState::kUp, kNoIndex, 40 + 8 + 64 + 200);
    world.set_adjacency(kMembers[3], AdjacencyState::kUp, kNoIndex, 40 + 8 + 64 + 199);
  };
  rows.push_back(
      {.name = "all_whose_mtu_is_large_enough",
       .set_up = small_mtus,
       .frames = {build(packet)},
       .expected = by_port({{packet, kMembers[0]}, {packet, kMembers[2]}}),
       .counters = dropped("replicated") + " 0.copies=2 0.copies_dropped=2 1.egress_frames=2"});
  rows.push_back({.name = "all_are_down",
                  .set_up =
                      [](World& world) {
                        group(GroupPolicy::kRoundRobin, {kReceiver})(world);
                        world.set_adjacency(kReceiver, AdjacencyState::kDown);
                      },
                  .frames = {build(packet)},
                  .expected = {},
                  .counters = dropped("adjacency_down")});
  rows.push_back({.name = "all_is_only_the_sender",
                  .set_up = group(GroupPolicy::kRoundRobin, {kSender}),
                  .frames = {build(packet)},
                  .expected = {},
                  .counters = dropped("replicated")});
  rows.push_back(
      {.name = "no_buffer_for_copies",
       .set_up = group(GroupPolicy::kRoundRobin, kMembers),
       .input =
           [=](World& world) {
             world.exhaust_buffers();
             world.receive(0, {build(packet)});
           },
       .expected = by_port({{packet, kMembers[3]}}),
       .counters = dropped("replicated") + " 0.copies=1 0.copies_dropped=3 2.egress_frames=1"});
}

// A message from an agent behind the peer; the agent is not a member.
Packet from_peer(std::uint8_t flags) {
  Packet packet = World::message(kPeer, capability(), 200);
  packet.envelope.flags = flags;
  packet.envelope.source.bytes.fill(0x55);
  return packet;
}

// Two routers that have each other's agents as members must not send messages back and forth.
void add_routers(std::vector<Row>& rows) {
  const Host other_peer{kTrunk, Family::kIpv6, 1};
  const std::vector<Host> members = {kReceiver, kPeer, kMembers[1], kPeer, other_peer};
  const auto mixed = group(GroupPolicy::kRoundRobin, members);
  const Packet to_all = to_group(kAll);
  rows.push_back(
      {.name = "all_members_one_copy_per_peer",
       .set_up = mixed,
       .frames = {build(to_all)},
       .expected = by_port(
           {{to_all, kReceiver}, {to_all, kPeer}, {to_all, kMembers[1]}, {to_all, other_peer}}),
       .counters = dropped("replicated") +
                   " 0.copies=4 1.egress_frames=1 2.egress_frames=1 3.egress_frames=2"});
  const Packet all = from_peer(kAll);
  rows.push_back({.name = "all_members_from_a_router_are_its_own",
                  .set_up = mixed,
                  .port = kTrunk,
                  .frames = {build(all)},
                  .expected = by_port({{all, kReceiver}, {all, kMembers[1]}}),
                  .counters = dropped("replicated", kTrunk) +
                              " 3.copies=2 1.egress_frames=1 2.egress_frames=1"});
  const Packet one = from_peer(kOne);
  rows.push_back({.name = "one_member_from_a_router_is_its_own",
                  .set_up = mixed,
                  .port = kTrunk,
                  .frames = {4, build(one)},
                  .expected = by_port(
                      {{one, kMembers[1]}, {one, kReceiver}, {one, kMembers[1]}, {one, kReceiver}}),
                  .counters = "3.frames=4 3.messages=4 3.forwarded=4 1.egress_frames=2 "
                              "2.egress_frames=2"});
  // A message from a router skips the peer's turn; the next message from an agent still gets it.
  const Packet mine = to_group(kOne);
  rows.push_back(
      {.name = "messages_of_routers_take_no_turns",
       .set_up = group(GroupPolicy::kRoundRobin, {kReceiver, kPeer}),
       .input =
           [=](World& world) {
             for (int i = 0; i < 2; ++i) {
               world.receive(0, {build(mine)});
               world.receive(kTrunk, {build(one)});
             }
           },
       .expected = by_port({{mine, kReceiver}, {one, kReceiver}, {one, kReceiver}, {mine, kPeer}}),
       .counters = "0.frames=2 0.messages=2 0.forwarded=2 1.egress_frames=3 3.frames=2 "
                   "3.messages=2 3.forwarded=2 3.egress_frames=1"});
  for (const std::uint8_t flags : {kOne, kAll}) {
    const std::string what = flags == kOne ? "one" : "all";
    const Packet asks = from_peer(flags | message_flag::kNotify);
    rows.push_back(
        {.name = what + "_from_a_router_without_own_members",
         .set_up = group(GroupPolicy::kRoundRobin, {kPeer, other_peer}),
         .port = kTrunk,
         .frames = {build(asks)},
         .expected = {{kTrunk, build(notice_for(asks, NoticeReason::kUnknownDestination))}},
         .counters = dropped("empty_group", kTrunk) + " 3.notices=1 3.egress_frames=1"});
    rows.push_back({.name = what + "_from_a_router_waits_for_own_members_only",
                    .set_up =
                        [=](World& world) {
                          group(GroupPolicy::kRoundRobin, {kPeer})(world);
                          world.set_adjacency(kPeer, AdjacencyState::kUnresolved);
                        },
                    .port = kTrunk,
                    .frames = {build(from_peer(flags))},
                    .expected = {},
                    .counters = dropped("empty_group", kTrunk)});
    // The peer is reached through an edge port.
    for (const std::uint16_t from : {kDefaultMessagePort, kFirstFlowPort}) {
      Packet packet = to_group(flags);
      packet.from_port = from;
      rows.push_back(
          {.name = what + "_from_a_router_on_an_edge_port_" + std::to_string(from),
           .set_up =
               [=](World& world) {
                 group(GroupPolicy::kRoundRobin, {kPeer, kReceiver})(world);
                 const IpAddress peers[] = {World::host_address(kSender)};
                 world.state().peers = std::make_shared<const dataplane::AddressSet>(peers);
                 world.state().port[0].routers = true;
                 world.publish();
               },
           .frames = {build(packet)},
           .expected = by_port({{packet, kReceiver}}),
           .counters = flags == kOne ? forwarded_counters(0, 1)
                                     : dropped("replicated") + " 0.copies=1 1.egress_frames=1"});
    }
  }
}

Packet of_class(std::uint8_t traffic_class, std::uint8_t flags = 0) {
  Packet packet = World::message(kSender, World::agent_id(kReceiver), 1);
  packet.envelope.set_class_and_lifetime(traffic_class, 0);
  packet.envelope.flags = flags;
  return packet;
}
void pair_of_agents(World& world) {
  world.add_agent(kSender);
  world.add_agent(kReceiver);
}
Bytes leaves(const Packet& packet) {
  return build(World::forwarded(packet, kReceiver));
}

void add_congestion(std::vector<Row>& rows) {
  // Messages wait while the port is full, then leave by class, highest first, in order within a
  // class.
  rows.push_back({.name = "strict_priority",
                  .set_up = pair_of_agents,
                  .input =
                      [](World& world) {
                        world.fill_tx(1);
                        for (const std::uint8_t c : Bytes{0, 5, 7, 5})
                          world.receive(0, {build(of_class(c))});
                        world.empty_tx(1);
                        world.pipeline().drain_egress();
                      },
                  .expected = {{1, leaves(of_class(7))},
                               {1, leaves(of_class(5))},
                               {1, leaves(of_class(5))},
                               {1, leaves(of_class(0))}},
                  .counters = "0.frames=4 0.messages=4 0.forwarded=4 1.egress_frames=4 "
                              "1.egress_queued=4"});
  // 512 messages wait. One more of the same class is dropped, and its sender gets a notice; one of
  // a higher class replaces the newest of the lowest class.
  const Packet asks = of_class(2, message_flag::kNotify);
  rows.push_back(
      {.name = "egress_full",
       .set_up = pair_of_agents,
       .input =
           [=](World& world) {
             world.fill_tx(1);
             for (int i = 0; i < 8; ++i)
               world.receive(0, {64, build(of_class(2))});
             world.receive(0, {build(asks)});
             world.receive(0, {build(of_class(3))});
             world.empty_tx(1);
             for (int i = 0; i < 9; ++i) {
               world.pipeline().drain_egress();
               if (i < 8) world.empty_tx(1);
             }
           },
       .expected = {{0, build(notice_for(asks, NoticeReason::kCongested))},
                    // The port takes 63 at a time; the last turn sends the rest of the 512.
                    {1, leaves(of_class(2))},
                    {1, leaves(of_class(2))},
                    {1, leaves(of_class(2))},
                    {1, leaves(of_class(2))},
                    {1, leaves(of_class(2))},
                    {1, leaves(of_class(2))},
                    {1, leaves(of_class(2))},
                    {1, leaves(of_class(2))}},
       .counters = "0.frames=514 0.messages=514 0.forwarded=512 0.egress_full=2 0.notices=1 "
                   "0.egress_frames=1 1.egress_frames=512 1.egress_queued=513 1.egress_dropped=1"});
  rows.push_back({.name = "link_lost_while_waiting",
                  .set_up = pair_of_agents,
                  .input =
                      [](World& world) {
                        world.fill_tx(1);
                        world.receive(0, {3, build(of_class(2))});
                        world.set_port_up(1, false);
                        world.pipeline().drain_egress();
                        world.empty_tx(1);
                      },
                  .expected = {},
                  .counters = "0.frames=3 0.messages=3 0.port_down=3 1.egress_queued=3 "
                              "1.egress_dropped=3"});
  rows.push_back({.name = "stopped_while_waiting",
                  .set_up = pair_of_agents,
                  .input =
                      [](World& world) {
                        world.fill_tx(1);
                        world.receive(0, {3, build(of_class(2))});
                        world.pipeline().stop();
                        world.empty_tx(1);
                      },
                  .expected = {},
                  .counters = "0.frames=3 0.messages=3 0.shutdown=3 1.egress_queued=3 "
                              "1.egress_dropped=3"});
}

}  // namespace

std::vector<Row> all() {
  std::vector<Row> rows;
  add_one(rows);
  add_all(rows);
  add_routers(rows);
  add_placeholders(rows);
  add_spill_over(rows);
  add_congestion(rows);
  return rows;
}

}  // namespace sluice::golden::group_rows
