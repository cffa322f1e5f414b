// A quiet tenant beside a noisy one, at each queue, ring and limit of a worker.
#include <gtest/gtest.h>
#include <rte_ring.h>

#include <algorithm>
#include <memory>

#include "dataplane/worker/element_ring.hpp"
#include "sluice/cpu/cycle_rate.hpp"
#include "sluice/cpu/cycles.hpp"
#include "tests/golden/row.hpp"

namespace sluice::golden::shares_test {
namespace {

constexpr std::uint16_t kNoisyTenant = 8;
constexpr Host kNoisy{0, Family::kIpv4, 2};
constexpr Host kSink{1, Family::kIpv4, 2};  // of the noisy tenant
constexpr std::uint8_t kToAll = message_flag::kCapability | message_flag::kAllMembers;
const Id kService{{0x5e}};

// The quiet tenant's messages are known by the end of their payload.
Packet quiet(const Id& to, const Host& from = kSender) {
  Packet packet = World::message(from, to, 0);
  packet.payload.assign(100, 'q');
  return packet;
}
Packet noisy(const Id& to, const Host& from = kNoisy) {
  Packet packet = World::message(from, to);
  packet.envelope.tenant.set(kNoisyTenant);
  packet.envelope.set_class_and_lifetime(7, 0);
  return packet;
}
Packet with_flags(Packet packet, std::uint8_t flags) {
  packet.envelope.flags = flags;
  return packet;
}
std::ptrdiff_t quiet_ones(const std::vector<Output>& outputs) {
  return std::ranges::count_if(outputs, [](const Output& one) { return one.bytes.back() == 'q'; });
}

struct Shares : ::testing::Test {
  Shares() {
    world.add_agent(kSender);
    world.add_agent(kReceiver);
    world.add_agent(kNoisy, kNoisyTenant);
    world.add_agent(kSink, kNoisyTenant);
  }
  void TearDown() override { EXPECT_TRUE(world.balanced()) << world.counters(); }

  void flood(const Packet& packet, unsigned n, std::uint16_t port = 0) {
    const Bytes frame = build(packet);
    for (; n != 0; n -= std::min(n, 64U))
      world.receive(port, std::vector<Bytes>(std::min(n, 64U), frame));
  }
  std::vector<Output> drain() {
    std::vector<Output> all = world.outputs();
    while (!world.pipeline().egress_idle()) {
      world.pipeline().drain_egress();
      std::ranges::move(world.outputs(), std::back_inserter(all));
    }
    return all;
  }
  // Gives the tenant a capability with these members.
  void offer(std::uint16_t tenant, const std::vector<std::uint32_t>& members,
             GroupPolicy policy = GroupPolicy::kRoundRobin) {
    world.set_slots(route_key(kService, tenant, capability_secrets(kHashKey).edge), policy,
                    members);
  }
  std::vector<std::uint32_t> members(std::uint16_t tenant, const Host& at, unsigned n) {
    std::vector<std::uint32_t> all;
    for (unsigned i = 0; i < n; ++i) {
      const Id id{{at.number, static_cast<std::uint8_t>(tenant), static_cast<std::uint8_t>(i), 1}};
      all.push_back(world.add_member(
          id, Action(ActionKind::kAdjacency, world.adjacency(at), 9000, tenant, 0)));
    }
    return all;
  }

  World world;
};

TEST_F(Shares, ClassSevenTakesNothingFromAnotherTenantAtACongestedPort) {
  for (const Host& to : {kReceiver, Host{1, Family::kIpv6, 3}, Host{2, Family::kIpv4, 4},
                         Host{2, Family::kIpv6, 5}, kPeer}) {
    world.add_agent(to);
    const Id sink{{0x51}};
    world.set_route(sink,
                    Action(ActionKind::kAdjacency, world.adjacency(to), 9000, kNoisyTenant, 1));
    world.fill_tx(to.port);
    flood(noisy(sink), 600);
    flood(quiet(World::agent_id(to)), 100);
    flood(noisy(sink), 600);
    world.empty_tx(to.port);
    const auto out = drain();
    EXPECT_EQ(out.size(), 512U);
    EXPECT_EQ(quiet_ones(out), 100);
    EXPECT_EQ(quiet_ones({out.begin(), out.begin() + 250}), 100) << "they take turns";
  }
}

TEST_F(Shares, TenantsOfAnotherRouterTakeTurnsToo) {
  world.fill_tx(1);
  flood(noisy(World::agent_id(kSink), kPeer), 600, kTrunk);
  flood(quiet(World::agent_id(kReceiver), kPeer), 100, kTrunk);
  flood(noisy(World::agent_id(kSink), kPeer), 600, kTrunk);
  world.empty_tx(1);
  EXPECT_EQ(quiet_ones(drain()), 100);
}

TEST_F(Shares, CopiesWaitInTheLineOfTheirTenant) {
  offer(kTenant, members(kTenant, kReceiver, 10));
  offer(kNoisyTenant, members(kNoisyTenant, kSink, 10));
  for (const bool segments : {true, false}) {
    world.sends_segments(segments);
    world.fill_tx(1);
    flood(with_flags(noisy(kService), kToAll), 60);
    flood(with_flags(quiet(kService), kToAll), 5);
    flood(with_flags(noisy(kService), kToAll), 60);
    world.empty_tx(1);
    EXPECT_EQ(quiet_ones(drain()), 50);
  }
}

TEST_F(Shares, EchoAnswersWaitInTheLineOfTheirTenant) {
  Packet echo = noisy(World::router_id());
  echo.envelope.type = static_cast<std::uint8_t>(MessageType::kEcho);
  world.fill_tx(0);
  flood(echo, 600);
  flood(quiet(World::agent_id(kSender), kReceiver), 100, 1);
  flood(echo, 600);
  world.empty_tx(0);
  EXPECT_EQ(quiet_ones(drain()), 100);
}

TEST_F(Shares, TheRoutersRepliesGoFirstAndTheKernelTakesTurns) {
  const auto from_manager = [&](const Bytes& bytes) {
    rte_mbuf* frame = world.make(1, bytes);
    world.pipeline().transmit_foreign(&frame, 1);
  };
  Packet packet = World::forwarded(noisy(World::agent_id(kSink)), kSink);
  Bytes of_kernel = build(packet);
  of_kernel[envelope_offset(packet)] = 0;
  packet.envelope.type = static_cast<std::uint8_t>(MessageType::kRegisterReply);
  world.fill_tx(1);
  flood(quiet(World::agent_id(kReceiver)), 100);
  for (unsigned i = 0; i < 600; ++i)
    from_manager(of_kernel);
  from_manager(build(packet));
  world.empty_tx(1);
  const auto out = drain();
  ASSERT_EQ(out.size(), 512U);
  EXPECT_EQ(out[0].bytes, build(packet));
  EXPECT_EQ(quiet_ones(out), 100);
}

TEST_F(Shares, MessagesToManyMembersTakeTurns) {
  offer(kTenant, members(kTenant, kReceiver, 70));
  offer(kNoisyTenant, members(kNoisyTenant, kSink, 70));
  flood(with_flags(noisy(kService), kToAll), 100);
  flood(with_flags(quiet(kService), kToAll), 1);
  std::ptrdiff_t arrived = 0;
  for (unsigned loop = 0; loop < 40; ++loop) {
    flood(with_flags(noisy(kService), kToAll), 2);
    world.pipeline().drain_egress();
    arrived += quiet_ones(world.outputs());
  }
  EXPECT_EQ(arrived, 70);
  drain();
}

TEST_F(Shares, ASearchForAMemberIsLeftAfterThoseOfAnotherTenant) {
  constexpr Host kDown{1, Family::kIpv4, 9};
  const auto group = [&](std::uint16_t tenant, unsigned slots) {
    return std::vector<std::uint32_t>(slots, members(tenant, kDown, 1)[0]);
  };
  offer(kNoisyTenant, group(kNoisyTenant, 1024));
  auto slots = group(kTenant, 60);
  slots.push_back(world.add_member(kReceiver));
  offer(kTenant, slots);
  world.set_adjacency(kDown, AdjacencyState::kDown);
  std::vector<Bytes> frames(4, build(with_flags(noisy(kService), message_flag::kCapability)));
  frames.resize(24, build(with_flags(quiet(kService), message_flag::kCapability)));
  world.receive(0, frames);
  EXPECT_EQ(quiet_ones(world.outputs()), 20);
}

TEST_F(Shares, EachTenantMayWaitForAnUnknownId) {
  const Id absent{{0xab}};
  flood(noisy(absent), 8);
  flood(quiet(absent), 8);
  const auto held = world.outputs();
  EXPECT_EQ(held.size(), 4U);
  EXPECT_EQ(quiet_ones(held), 2);
  world.advance_ms(600);  // both have waited in vain
  flood(quiet(absent), 1);
  EXPECT_TRUE(world.outputs().empty());
}

TEST_F(Shares, TheRingToTheHoldQueueKeepsRoom) {
  world.limit({.keeps_dead_letters = true});
  world.set_adjacency(kSink, AdjacencyState::kUnresolved);
  world.set_adjacency(kReceiver, AdjacencyState::kUnresolved);
  flood(noisy(World::agent_id(kSink)), 1200);
  Packet dead = quiet(World::agent_id(kReceiver));
  flood(dead, 10);
  dead.envelope.hop_limit = 0;
  flood(dead, 10);
  const auto out = world.outputs();
  EXPECT_GT(out.size(), 900U);
  EXPECT_EQ(quiet_ones(out), 20);
}

TEST_F(Shares, DeadLettersInTheNameOfATenantDoNotUseItsShare) {
  world.limit({.keeps_dead_letters = true});
  Packet forged = World::message(kNoisy, World::agent_id(kReceiver));
  Packet dead = quiet(World::agent_id(kReceiver));
  forged.envelope.hop_limit = dead.envelope.hop_limit = 0;
  for (unsigned round = 0; round < 5; ++round) {
    flood(forged, 500);
    world.outputs();
  }
  flood(dead, 10);
  EXPECT_EQ(quiet_ones(world.outputs()), 10);
}

TEST_F(Shares, TheRingToTheKernelKeepsRoomForOtherAddresses) {
  for (const Family family : {Family::kIpv4, Family::kIpv6}) {
    Packet much = noisy(Id{}, {0, family, 2});
    Packet little = quiet(Id{}, {0, family, 1});
    much.to_port = little.to_port = 53;
    flood(much, 1200);
    flood(little, 10);
    EXPECT_EQ(quiet_ones(world.outputs()), 10);
  }
}

TEST_F(Shares, TheRingToTheKernelKeepsRoomForOtherPorts) {
  Packet much = noisy(Id{});
  Packet little = quiet(Id{}, kReceiver);
  much.to_port = little.to_port = 53;
  for (std::uint32_t address = 0; address < 4000; ++address) {
    much.from = IpAddress::v4(Big32(0x0b000000 + address));
    flood(much, 1);
  }
  flood(little, 3, kReceiver.port);
  EXPECT_EQ(quiet_ones(world.outputs()), 3);
}

TEST_F(Shares, NobodySpendsTheTracesOfATenantByNamingIt) {
  flood(with_flags(World::message(kNoisy, World::agent_id(kReceiver)), message_flag::kTrace), 30);
  EXPECT_EQ(world.records().size(), 5U);
  flood(with_flags(noisy(World::agent_id(kSink)), message_flag::kTrace), 30);
  EXPECT_EQ(world.records().size(), 10U);
  flood(with_flags(quiet(World::agent_id(kReceiver)), message_flag::kTrace), 30);
  EXPECT_EQ(world.records().size(), 10U);
}

// A second pipeline on the same tables, with the rings that the world's has not.
struct SharedRings : Shares {
  using Ring = std::unique_ptr<rte_ring, decltype(&rte_ring_free)>;
  static Ring ring(const char* name, unsigned bytes) {
    return {dpdk::rte_ring_create_elem(name, bytes, 256, 0, RING_F_SP_ENQ | RING_F_SC_DEQ),
            &rte_ring_free};
  }
  void SetUp() override {
    auto made =
        dataplane::Pipeline::create({.tsc_hz = cpu::cycles_per_second(),
                                     .ports = &World::ports(),
                                     .tables = &world.tables(),
                                     .mempool = World::pool(),
                                     .counters = counters.get(),
                                     .exits = {.denied = denied.get(), .loads = loads.get()}});
    ASSERT_TRUE(made.has_value());
    pipeline = std::move(*made);
  }
  // Returns how many of n messages the ring has taken.
  unsigned taken_by(const Ring& to, const Packet& packet, unsigned n) {
    const unsigned before = rte_ring_count(to.get());
    const Bytes bytes = build(packet);
    for (unsigned i = 0; i < n; ++i) {
      rte_mbuf* frame = world.make(0, bytes);
      if (to == other_worker) {
        pipeline->dispatch(0, 1, to.get(), &frame, 1);
      } else {
        pipeline->receive(0, &frame, 1, cpu::cycles());
      }
    }
    return rte_ring_count(to.get()) - before;
  }

  Ring denied = ring("shares_denied", sizeof(dataplane::DeniedSource));
  Ring loads = ring("shares_loads", sizeof(dataplane::LoadReport));
  Ring other_worker = ring("shares_worker", sizeof(void*));
  std::unique_ptr<link::WorkerCounters> counters = std::make_unique<link::WorkerCounters>();
  std::unique_ptr<dataplane::Pipeline> pipeline;
};

TEST_F(SharedRings, ReportsOfLoad) {
  Packet much = noisy(Id{});
  Packet little = quiet(Id{});
  much.envelope.type = little.envelope.type = static_cast<std::uint8_t>(MessageType::kLoad);
  EXPECT_GT(taken_by(loads, much, 300), 200U);
  EXPECT_EQ(taken_by(loads, little, 10), 10U);
}

TEST_F(SharedRings, ReportsOfSourceGuard) {
  EXPECT_GT(taken_by(denied, noisy(Id{}, {0, Family::kIpv4, 7}), 300), 200U);
  EXPECT_EQ(taken_by(denied, quiet(Id{}, {0, Family::kIpv4, 8}), 10), 10U);
}

TEST_F(SharedRings, FramesForAnotherWorker) {
  const unsigned first = taken_by(other_worker, noisy(Id{}), 300);
  EXPECT_GT(first, 200U);
  EXPECT_EQ(counters->port[0].dropped[static_cast<std::size_t>(DropReason::kDispatchFull)],
            300 - first);
  EXPECT_LT(taken_by(other_worker, World::message(kNoisy, Id{}), 300), 50U) << "in another's name";
  EXPECT_EQ(taken_by(other_worker, quiet(Id{}), 3), 3U);
  for (void* frame = nullptr; rte_ring_sc_dequeue(other_worker.get(), &frame) == 0;)
    rte_pktmbuf_free(static_cast<rte_mbuf*>(frame));
  EXPECT_EQ(world.missing_buffers(), 0U);
}

TEST_F(SharedRings, DataForAnotherWorkerLeavesRoomForItsTenantsHeartbeatsAndHighClasses) {
  Packet low = noisy(Id{});
  low.envelope.set_class_and_lifetime(0, 0);
  Packet heartbeat = low;
  heartbeat.envelope.type = static_cast<std::uint8_t>(MessageType::kHeartbeat);
  EXPECT_LT(taken_by(other_worker, low, 300), 300U);
  EXPECT_EQ(taken_by(other_worker, heartbeat, 5), 5U);
  EXPECT_EQ(taken_by(other_worker, noisy(Id{}), 5), 5U);
  for (void* frame = nullptr; rte_ring_sc_dequeue(other_worker.get(), &frame) == 0;)
    rte_pktmbuf_free(static_cast<rte_mbuf*>(frame));
}

}  // namespace
}  // namespace sluice::golden::shares_test
