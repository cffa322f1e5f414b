// How members are chosen: policies, members that cannot be used, chains of groups, and messages to
// many members. Also the messages with which agents tell how busy they are.
#include <algorithm>

#include "dataplane/pipeline/choose.hpp"
#include "sdk/core/engine/caller/substitute_key.hpp"
#include "tests/golden/row.hpp"

namespace sluice::golden::capability_rows {
namespace {

constexpr std::uint8_t kOne = message_flag::kCapability;
constexpr std::uint8_t kAll = message_flag::kCapability | message_flag::kAllMembers;
constexpr Host kSecond{1, Family::kIpv4, 2};
constexpr Host kOther{2, Family::kIpv4, 2};

Id capability() {
  Id id;
  id.bytes.fill(0xc5);
  return id;
}
Id some_id(std::uint32_t number) {
  Id id;
  store(id.bytes.data(), number);
  id.bytes[15] = 0x77;
  return id;
}
Packet to_group(std::uint8_t flags = kOne, std::uint64_t key = 0x0123456789abcdef) {
  Packet packet = World::message(kSender, capability(), 40);
  packet.envelope.flags = flags;
  packet.envelope.routing_key.set(key);
  return packet;
}
Output leaves(const Packet& packet, const Host& to) {
  return {to.port, build(World::forwarded(packet, to))};
}
void set_guard(World& world, bool on) {
  world.state().port[0].source_guard = on;
  world.publish();
}

void add_policies(std::vector<Row>& rows) {
  const std::vector<Host> members = {
      kReceiver, kSecond, {1, Family::kIpv4, 3}, {1, Family::kIpv4, 4}, {1, Family::kIpv4, 5}};
  const std::array<std::uint64_t, 4> keys = {1, 0x4000000000000000, 0x8123456789abcdef, UINT64_MAX};
  for (const bool guard : {true, false}) {
    for (const GroupPolicy policy : {GroupPolicy::kHash, GroupPolicy::kRange}) {
      std::vector<Bytes> frames;
      std::vector<Output> expected;
      for (const std::uint64_t key : keys) {
        const Packet packet = to_group(kOne, key);
        frames.push_back(build(packet));
        const auto slot = dataplane::slot_of_key(policy, key, 5);
        expected.push_back(leaves(packet, members[slot]));
      }
      const std::string name = policy == GroupPolicy::kHash ? "by_key" : "by_range";
      rows.push_back({.name = name + (guard ? "_guarded" : ""),
                      .set_up =
                          [=](World& world) {
                            world.add_agent(kSender);
                            world.add_group(capability(), policy, members);
                            set_guard(world, guard);
                          },
                      .frames = frames,
                      .expected = expected,
                      .counters = "0.frames=4 0.messages=4 0.forwarded=4 1.egress_frames=4"});
    }
    // All are equally busy, so they are served in turn, from where this worker's random numbers
    // begin.
    const Packet packet = to_group();
    std::vector<Output> in_turn;
    for (const Host& member : members)
      in_turn.push_back(leaves(packet, member));
    std::ranges::rotate(in_turn, in_turn.begin() + 2);
    rows.push_back({.name = std::string("least_busy") + (guard ? "_guarded" : ""),
                    .set_up =
                        [=](World& world) {
                          world.add_agent(kSender);
                          world.add_group(capability(), GroupPolicy::kLeast, members);
                          set_guard(world, guard);
                        },
                    .frames = {5, build(packet)},
                    .expected = in_turn,
                    .counters = "0.frames=5 0.messages=5 0.forwarded=5 1.egress_frames=5"});
  }
}

// The agents' library computes the substitutes of a key by itself, and must find the same ones.
void add_substitutes(std::vector<Row>& rows) {
  constexpr std::uint32_t kMembers = 7;
  constexpr std::uint32_t kUnusable = 3;  // These are the first members.
  std::vector<Host> members;
  for (std::uint8_t i = 1; i <= kMembers; ++i)
    members.push_back({1, Family::kIpv4, i});
  std::vector<Bytes> frames;
  std::vector<Output> expected;
  for (std::uint64_t key = 1; key <= 30; ++key) {
    std::uint32_t slot = 0;
    for (std::uint32_t skipped = 0; slot < kUnusable; ++skipped) {
      slot = dataplane::slot_of_key(GroupPolicy::kHash, agentlib::substitute_key(key, skipped),
                                    kMembers);
    }
    frames.push_back(build(to_group(kOne, key)));
    expected.push_back(leaves(to_group(kOne, key), members[slot]));
  }
  rows.push_back({.name = "substitutes_are_those_of_the_library",
                  .set_up =
                      [=](World& world) {
                        world.add_agent(kSender);
                        world.add_group(capability(), GroupPolicy::kHash, members);
                        for (std::uint32_t i = 0; i < kUnusable; ++i)
                          world.tables().members.set_usable(world.add_member(members[i]), false);
                      },
                  .frames = frames,
                  .expected = expected,
                  .counters = "0.frames=30 0.messages=30 0.forwarded=30 1.egress_frames=30"});
}

void add_detours(std::vector<Row>& rows) {
  const Packet packet = to_group();
  for (const GroupPolicy policy :
       {GroupPolicy::kRoundRobin, GroupPolicy::kHash, GroupPolicy::kLeast, GroupPolicy::kRange}) {
    const std::string suffix = "_policy_" + std::to_string(static_cast<int>(policy));
    const auto row = [&](std::string name, std::function<void(World&)> set_up, const Host& to) {
      rows.push_back({.name = std::move(name) + suffix,
                      .set_up = std::move(set_up),
                      .frames = {3, build(packet)},
                      .expected = {3, leaves(packet, to)},
                      .counters = "0.frames=3 0.messages=3 0.forwarded=3 " +
                                  std::to_string(to.port) + ".egress_frames=3"});
    };
    row(
        "only_usable_members",
        [=](World& world) {
          world.add_agent(kSender);
          world.add_group(capability(), policy, {kReceiver, kSecond, kOther});
          world.tables().members.set_usable(world.add_member(kReceiver), false);
          world.set_adjacency(kSecond, AdjacencyState::kDown);
        },
        kOther);
    row(
        "next_group",
        [=](World& world) {
          world.add_agent(kSender);
          const std::uint32_t far = world.set_slots(some_id(1), policy, {world.add_member(kOther)});
          const std::uint32_t nobody = world.set_slots(some_id(2), policy, {}, far);
          world.set_slots(World::key_of(capability(), false), policy, {world.add_member(kSecond)},
                          nobody);
          world.set_adjacency(kSecond, AdjacencyState::kDown);
        },
        kOther);
    row(
        "group_as_member",
        [=](World& world) {
          world.add_agent(kSender);
          const std::uint32_t own = world.set_slots(some_id(1), policy, {world.add_member(kOther)});
          const Action action(ActionKind::kGroup, own, 0, kTenant, 0);
          world.set_slots(World::key_of(capability(), false), policy,
                          {world.add_member(some_id(3), action)});
        },
        kOther);
  }
  rows.push_back({.name = "waits_for_a_member_of_its_own_tenant",
                  .set_up =
                      [](World& world) {
                        world.add_agent(kSender);
                        const std::uint16_t other = kTenant + 1;
                        world.allow(other);
                        const auto policy = GroupPolicy::kRoundRobin;
                        const std::uint32_t second =
                            world.set_slots(some_id(1), policy, {world.add_member(kOther, other)});
                        world.set_slots(World::key_of(capability(), false), policy,
                                        {world.add_member(kReceiver)}, second);
                        world.set_adjacency(kReceiver, AdjacencyState::kUnresolved);
                      },
                  .frames = {build(packet)},
                  .expected = {{kHold, build(packet)}},
                  .counters = dropped("held")});
  rows.push_back({.name = "group_that_follows_itself",
                  .set_up =
                      [](World& world) {
                        world.add_agent(kSender);
                        const auto policy = GroupPolicy::kHash;
                        const Id key = World::key_of(capability(), false);
                        const std::uint32_t first = world.set_slots(key, policy, {});
                        const std::uint32_t second = world.set_slots(some_id(1), policy, {}, first);
                        world.set_slots(key, policy, {}, second);
                      },
                  .frames = {build(packet)},
                  .expected = {},
                  .counters = dropped("empty_group")});
}

// All at one host, each with a port of its own.
void big_group(World& world, std::uint32_t members) {
  world.add_agent(kSender);
  std::vector<std::uint32_t> slots;
  for (std::uint32_t i = 0; i < members; ++i) {
    const auto port = static_cast<std::uint16_t>(10'000 + i);
    const Action action(ActionKind::kAdjacency, world.adjacency(kReceiver), port, kTenant, 0);
    slots.push_back(world.add_member(some_id(i), action));
    slots.push_back(slots.back());  // a heavy member has several slots, but gets one copy
  }
  world.set_slots(World::key_of(capability(), false), GroupPolicy::kRoundRobin, slots);
}

void add_copies(std::vector<Row>& rows) {
  const Packet packet = to_group(kAll);
  const auto loops = [](World& world, unsigned count) {
    for (unsigned i = 0; i < count; ++i) {
      world.outputs();
      world.pipeline().drain_egress();
    }
    world.outputs();
  };
  rows.push_back({.name = "copies_in_slices",
                  .set_up = [](World& world) { big_group(world, kMostCopies); },
                  .input =
                      [=](World& world) {
                        world.receive(0, {2, build(packet)});  // the second one waits
                        loops(world, 12);
                      },
                  .expected = {},
                  .counters = "0.frames=2 0.messages=2 0.replicated=2 0.copies=300 "
                              "1.egress_frames=300 1.egress_queued=6"});
  rows.push_back({.name = "other_messages_do_not_wait_for_copies",
                  .set_up =
                      [](World& world) {
                        big_group(world, kMostCopies);
                        world.add_agent(kOther);
                      },
                  .input =
                      [=](World& world) {
                        world.receive(0, {build(packet)});
                        world.outputs();
                        world.receive(0, {build(World::message(kSender, World::agent_id(kOther)))});
                        world.pipeline().stop();
                      },
                  .expected = {leaves(World::message(kSender, World::agent_id(kOther)), kOther)},
                  .counters = "0.frames=2 0.messages=2 0.forwarded=1 0.replicated=1 0.copies=63 "
                              "0.copies_dropped=87 1.egress_frames=63 1.egress_queued=1 "
                              "1.egress_dropped=1 2.egress_frames=1"});
  const Packet from_other = World::message(kOther, World::agent_id(kSender));
  rows.push_back(
      {.name = "kept_burst_is_counted_on_its_port_while_copies_go_on",
       .set_up =
           [](World& world) {
             big_group(world, kMostCopies);
             world.add_agent(kOther);
           },
       .input =
           [=](World& world) {
             world.receive(0, {build(packet)});
             world.receive_and_keep(kOther.port, {build(from_other)});
             loops(world, 6);
           },
       .expected = {},
       .counters = "0.frames=1 0.messages=1 0.replicated=1 0.copies=150 0.egress_frames=1 "
                   "1.egress_frames=150 1.egress_queued=3 2.frames=1 2.messages=1 2.forwarded=1"});
  rows.push_back({.name = "stopped_between_slices",
                  .set_up = [](World& world) { big_group(world, kMostCopies); },
                  .input =
                      [=](World& world) {
                        world.receive(0, {2, build(packet)});
                        world.outputs();
                        world.pipeline().stop();
                      },
                  .expected = {},
                  .counters = "0.frames=2 0.messages=2 0.replicated=1 0.shutdown=1 0.copies=63 "
                              "0.copies_dropped=87 1.egress_frames=63 1.egress_queued=1 "
                              "1.egress_dropped=1"});
  const Packet asks = to_group(kAll | message_flag::kNotify);
  rows.push_back({.name = "too_many_members",
                  .set_up = [](World& world) { big_group(world, kMostCopies + 1); },
                  .frames = {build(asks)},
                  .expected = {{0, build(notice_for(asks, NoticeReason::kTooManyMembers))}},
                  .counters = dropped("too_many_members") + " 0.notices=1 0.egress_frames=1"});
  rows.push_back({.name = "one_copy_for_a_router_with_agents_of_several_tenants",
                  .set_up =
                      [](World& world) {
                        world.add_agent(kSender);
                        const std::uint16_t other = kTenant + 1;
                        world.allow(other);
                        world.set_slots(World::key_of(capability(), false),
                                        GroupPolicy::kRoundRobin,
                                        {world.add_member(kPeer), world.add_member(kPeer, other)});
                      },
                  .frames = {build(packet)},
                  .expected = {leaves(packet, kPeer)},
                  .counters = dropped("replicated") + " 0.copies=1 3.egress_frames=1"});
}

void add_loads(std::vector<Row>& rows) {
  const auto load_from = [](const Host& host) {
    Packet packet = World::message(host, World::router_id(), 0);
    packet.envelope.type = static_cast<std::uint8_t>(MessageType::kLoad);
    packet.envelope.message_type.set(200);
    return packet;
  };
  const auto agent = [](World& world) { world.add_agent(kSender); };
  rows.push_back({.name = "load",
                  .set_up = agent,
                  .frames = {build(load_from(kSender))},
                  .expected = {},
                  .counters = "0.frames=1 0.load_reports=1"});
  rows.push_back({.name = "load_of_somebody_else",
                  .set_up = agent,
                  .frames = {build(load_from({0, Family::kIpv4, 2}))},
                  .expected = {},
                  .counters = dropped("source_denied")});
  rows.push_back({.name = "load_without_guard",
                  .set_up =
                      [=](World& world) {
                        agent(world);
                        set_guard(world, false);
                      },
                  .frames = {build(load_from(kSender))},
                  .expected = {},
                  .counters = dropped("type_not_allowed")});
  rows.push_back({.name = "load_from_a_router",
                  .set_up = agent,
                  .port = kTrunk,
                  .frames = {build(load_from(kPeer))},
                  .expected = {},
                  .counters = dropped("type_not_allowed", kTrunk)});
}

}  // namespace

std::vector<Row> all() {
  std::vector<Row> rows;
  add_policies(rows);
  add_substitutes(rows);
  add_detours(rows);
  add_copies(rows);
  add_loads(rows);
  return rows;
}

}  // namespace sluice::golden::capability_rows
