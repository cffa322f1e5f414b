// What a worker keeps and discards when more frames arrive than it can forward. The real receiver
// and pipeline run behind a NIC with a bounded ring, in virtual time.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "dataplane/worker/receiver.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/route/ticket.hpp"
#include "tests/golden/bounded_nic.hpp"

namespace sluice::golden::overload_test {
namespace {

using dataplane::Receiver;

constexpr std::uint32_t kRing = 1024;
// The worker forwards 2000 messages in a virtual second.
constexpr std::uint64_t kSecond = 2000 * BoundedNic::kForwardTicks;
constexpr double kOnePerSecond = 1.0 / 2000;
// What discarding costs of BoundedNic::kForwardTicks, and the overload that the manual promises.
constexpr std::uint64_t kCostWithoutRules = 350;
constexpr double kCoveredWithoutRules = 1.75;
constexpr std::uint64_t kCostWithRules = 100;
constexpr double kCoveredWithRules = 5;

constexpr std::uint16_t kNoisyTenant = 8;
constexpr Host kQuiet{0, Family::kIpv4, 1};
constexpr Host kNoisy{0, Family::kIpv4, 2};
constexpr Host kSwitch{0, Family::kIpv4, 200};

Id sink_of(std::uint16_t tenant) {
  return Id{{0x51, static_cast<std::uint8_t>(tenant)}};
}

Packet data(const Host& from, std::uint16_t tenant, std::uint8_t traffic_class = 0) {
  Packet packet = World::message(from, sink_of(tenant), 16);
  packet.envelope.tenant.set(tenant);
  packet.envelope.set_class_and_lifetime(traffic_class, 0);
  return packet;
}

Packet heartbeat(const Host& from, std::uint16_t tenant) {
  const Id id = World::agent_id(from);
  const Ticket ticket =
      make_ticket(ticket_key(capability_secrets(kHashKey)),
                  {id, World::host_address(from), World::agent_port(from), tenant},
                  {.until_s = kNowNs / kNsPerSecond + 3600, .generation = 1});
  Packet packet = World::message(from, ticket, 0);
  packet.envelope = make_heartbeat(id, tenant, ticket, 17, 0);
  return packet;
}

Bytes udp_from(const Host& from, std::uint16_t udp_port) {
  Packet packet = World::message(from, Id{}, 2);
  packet.to_port = udp_port;
  return build(packet);
}

Bytes with_ether_type(std::uint16_t type) {
  Bytes frame = udp_from(kSwitch, 1);
  store(frame.data() + offsetof(EthernetHeader, type), Big16(type));
  return frame;
}

Bytes bgp_segment() {
  constexpr std::uint8_t kTcp = 6;
  Bytes frame = udp_from(kSwitch, 179);
  frame[sizeof(EthernetHeader) + offsetof(Ipv4Header, protocol)] = kTcp;
  return frame;
}

class Overload : public ::testing::Test {
 protected:
  Overload() {
    world.state().control_plane_synced = true;
    world.state().settings.heartbeats = {
        .per_second = 1'000'000, .old_until_s = 0, .generation = 1, .leaving = 0, .reports = 0};
    world.publish();
    context.ports = &World::ports();
    context.tsc_hz = kSecond;
  }
  void TearDown() override {
    EXPECT_TRUE(world.balanced()) << world.counters();
    EXPECT_EQ(world.missing_buffers(), 0U);
  }

  void start(std::uint64_t discard_ticks, std::uint32_t ring = kRing) {
    nic.emplace(world, ring, discard_ticks);
    for (std::uint16_t port = 0; port < kPorts; ++port)
      context.served.push_back({.port = port, .ring_frames = ring, .discards_early = &is_on[port]});
    receiver.emplace(context, BoundedNic::now);
  }

  Flow& send(const Host& from, std::uint16_t tenant, double load, std::uint8_t traffic_class = 0) {
    if (from.port != kTrunk) world.add_agent(from, tenant);
    world.set_route(
        sink_of(tenant),
        Action(ActionKind::kAdjacency, world.adjacency({1, Family::kIpv4, 9}), 9000, tenant, 1));
    return nic->add(build(data(from, tenant, traffic_class)), load, from.port);
  }

  // ARP, LACP, BGP, and BFD at 100 ms.
  std::vector<const Flow*> send_network_control() {
    return {&nic->add(with_ether_type(0x0806), kOnePerSecond),
            &nic->add(with_ether_type(0x8809), kOnePerSecond),
            &nic->add(bgp_segment(), kOnePerSecond),
            &nic->add(udp_from(kSwitch, 3784), 10 * kOnePerSecond)};
  }

  unsigned poll() {
    const unsigned work = receiver->poll(world.pipeline(), BoundedNic::now());
    if (work == 0) nic->pass(BoundedNic::kForwardTicks);
    nic->collect();
    for (const link::Beat& beat : world.beats())
      ++(beat.kind == link::BeatKind::kFirst ? renewals : excuses);
    return work;
  }
  void run(std::uint64_t ticks) {
    for (const std::uint64_t end = BoundedNic::now() + ticks; BoundedNic::now() < end;)
      poll();
  }
  void drain() {
    nic->stop_flows();
    while (poll() != 0 || !nic->is_empty()) {
    }
  }
  // Returns the share of the worker's capacity that the flow gets from now on.
  double goodput(const Flow& flow, std::uint64_t ticks) {
    const std::uint64_t before = flow.arrived;
    run(ticks);
    return static_cast<double>((flow.arrived - before) * BoundedNic::kForwardTicks) /
           static_cast<double>(ticks);
  }
  std::uint64_t discarded(std::uint16_t port = 0) const {
    return world.worker_counters().port[port].dropped[std::to_underlying(DropReason::kOverload)];
  }

  void expect_control_traffic_survives(std::uint64_t discard_ticks, double load) {
    start(discard_ticks);
    std::vector<const Flow*> unharmed = send_network_control();
    const Flow& flood = send(kNoisy, kNoisyTenant, load - 0.12);
    unharmed.push_back(&send(kNoisy, kNoisyTenant, 0.05, 7));
    unharmed.push_back(&send(kQuiet, kTenant, 0.05));
    Bytes beat = build(heartbeat(kNoisy, kNoisyTenant));
    beat.resize(beat.size() + 2);  // padding, for the number of the flow
    const Flow& heartbeats = nic->add(beat, 10 * kOnePerSecond);
    run(300 * kSecond);
    drain();
    for (const Flow* flow : unharmed) {
      EXPECT_GT(flow->offered, 200U);
      EXPECT_EQ(flow->lost(), 0U) << "of " << flow->offered;
    }
    EXPECT_EQ(renewals, heartbeats.offered);
    EXPECT_EQ(excuses, 0U);
    EXPECT_EQ(flood.missed, 0U);
    EXPECT_EQ(discarded(), flood.lost());
    EXPECT_GT(flood.arrived, 300U * 2000 * 4 / 10);
  }

  World world;
  dataplane::WorkerContext context;
  std::array<std::atomic<bool>, kPorts> is_on{true, true, true, true};
  std::optional<BoundedNic> nic;
  std::optional<Receiver> receiver;
  std::uint64_t renewals = 0;
  std::uint64_t excuses = 0;
};

TEST_F(Overload, ControlTrafficSurvivesFiveMinutesWithoutRules) {
  expect_control_traffic_survives(kCostWithoutRules, kCoveredWithoutRules);
}

TEST_F(Overload, ControlTrafficSurvivesFiveMinutesWithRules) {
  expect_control_traffic_survives(kCostWithRules, kCoveredWithRules);
}

TEST_F(Overload, WithoutDiscardingTheRingMissesEverythingAlike) {
  is_on[0] = false;
  start(kCostWithRules);
  send(kNoisy, kNoisyTenant, 3);
  const Flow& quiet = send(kQuiet, kTenant, 0.05);
  run(20 * kSecond);
  drain();
  EXPECT_GT(quiet.missed, quiet.offered / 2);
  EXPECT_EQ(discarded(), 0U);
}

TEST_F(Overload, EveryLayoutAndBurstSizeIsProtected) {
  const std::array<std::pair<Host, std::uint16_t>, 4> cases = {{{{0, Family::kIpv6, 2}, 64},
                                                                {{2, Family::kIpv4, 2}, 4},
                                                                {{2, Family::kIpv6, 2}, 32},
                                                                {{kTrunk, Family::kIpv4, 1}, 16}}};
  for (const auto& [noisy, burst] : cases) {
    context.served.clear();
    context.burst = burst;
    start(kCostWithRules);
    // On a trunk, all tenants have the same address.
    const Host quiet_host{noisy.port, noisy.family, 1};
    const Flow& flood = send(noisy, kNoisyTenant, 3, 7);
    const Flow& quiet = send(quiet_host, kTenant, 0.1);
    run(10 * kSecond);
    drain();
    EXPECT_EQ(quiet.lost(), 0U) << burst;
    EXPECT_EQ(flood.missed, 0U) << burst;
    EXPECT_GT(flood.lost(), flood.offered / 2) << burst;
  }
}

TEST_F(Overload, ATenantGainsLittleFromClassesOrAddresses) {
  start(kCostWithRules);
  std::vector<const Flow*> many;
  for (std::uint8_t i = 0; i < 80; ++i) {
    const Host from{0, Family::kIpv4, static_cast<std::uint8_t>(2 + i)};
    many.push_back(&send(from, kNoisyTenant, 0.0125, i % kTrafficClasses));
  }
  const Flow& single = send(kQuiet, kTenant, 2);
  run(40 * kSecond);
  drain();
  std::array<std::uint64_t, kTrafficClasses> lost{};
  double arrived = 0;
  for (std::size_t i = 0; i < many.size(); ++i) {
    lost.at(i % kTrafficClasses) += many[i]->lost();
    arrived += static_cast<double>(many[i]->arrived);
  }
  EXPECT_NEAR(arrived / static_cast<double>(single.arrived), 1, 0.2);
  // The tenant's share has room for three classes.
  EXPECT_EQ(lost[7], 0U);
  EXPECT_GT(lost[4], lost[5]);
  EXPECT_GT(lost[0], many[0]->offered * 9);
}

TEST_F(Overload, AQuietTenantPassesBesideManyBusyOnes) {
  start(kCostWithRules);
  for (std::uint8_t i = 0; i < 30; ++i)
    send({0, Family::kIpv4, static_cast<std::uint8_t>(2 + i)}, 10 + i, 0.1);
  const Flow& quiet = send(kQuiet, kTenant, 0.003);
  run(60 * kSecond);
  drain();
  EXPECT_EQ(quiet.lost(), 0U) << "of " << quiet.offered;
}

TEST_F(Overload, AForgerCannotSpendTheShareOfATenant) {
  start(kCostWithRules);
  send(kNoisy, kNoisyTenant, 2);
  const Flow& quiet = send(kQuiet, kTenant, 0.1);
  Packet forged = data(kSwitch, kTenant, 7);
  forged.envelope.source = World::agent_id(kQuiet);
  const Flow& forgeries = nic->add(build(forged), 2);
  run(30 * kSecond);
  drain();
  EXPECT_EQ(quiet.lost(), 0U);
  EXPECT_EQ(forgeries.arrived, 0U);
}

TEST_F(Overload, AFloodForTheKernelCostsOnlyItsAddress) {
  start(kCostWithRules);
  const auto control = send_network_control();
  send(kNoisy, kNoisyTenant, 1.5);
  const Flow& quiet = send(kQuiet, kTenant, 0.05);
  const Flow& junk = nic->add(udp_from({0, Family::kIpv4, 77}, 9), 2);
  run(30 * kSecond);
  drain();
  for (const Flow* flow : control)
    EXPECT_EQ(flow->lost(), 0U);
  EXPECT_EQ(quiet.lost(), 0U);
  EXPECT_GT(junk.lost(), 0U);
  EXPECT_EQ(world.worker_counters().port[0].to_host_dropped, junk.lost());
}

TEST_F(Overload, ControlFramesOvertakeALongBacklog) {
  start(kCostWithRules);
  const auto control = send_network_control();
  const Flow& other = nic->add(udp_from(kSwitch, 53), 0);
  nic->stop_flows();
  send(kNoisy, kNoisyTenant, 3);
  run(kSecond);
  nic->inject(other, 1);
  for (const Flow* flow : control)
    nic->inject(*flow, 1);
  run(kSecond / 20);
  for (const Flow* flow : control)
    EXPECT_EQ(flow->arrived, 1U);
  EXPECT_EQ(other.arrived, 0U);
  drain();
  EXPECT_EQ(other.arrived, 1U);
}

TEST_F(Overload, ADiscardedHeartbeatExcusesItsLease) {
  start(kCostWithRules);
  world.add_agent(kNoisy, kNoisyTenant);
  Bytes beat = build(heartbeat(kNoisy, kNoisyTenant));
  beat.resize(beat.size() + 2);
  nic->add(beat, 3);
  run(2 * kSecond);
  drain();
  EXPECT_GT(discarded(), 0U);
  EXPECT_GT(excuses, 0U);
}

TEST_F(Overload, DiscardedRequestsOfStrangersExcuseNothing) {
  start(kCostWithRules);
  send(kNoisy, kNoisyTenant, 1);
  Packet request = data(kSwitch, kTenant);
  for (const MessageType type : {MessageType::kRegister, MessageType::kHeartbeat}) {
    request.envelope.type = std::to_underlying(type);
    nic->add(build(request), 1.5);
  }
  run(5 * kSecond);
  drain();
  EXPECT_GT(discarded(), 5000U);
  EXPECT_EQ(excuses, 0U);
}

TEST_F(Overload, ABurstThatFitsIntoTheRingPassesWhole) {
  for (const std::uint32_t ring : {64U, 1024U, 2048U}) {
    context.served.clear();
    start(kCostWithoutRules, ring);
    const Flow& bursts = send(kNoisy, kNoisyTenant, 0);
    for (unsigned i = 0; i < 20; ++i) {
      nic->inject(bursts, ring);
      drain();
    }
    EXPECT_EQ(bursts.arrived, 20U * ring);
  }
  EXPECT_EQ(discarded(), 0U);
}

TEST_F(Overload, NothingIsDiscardedJustBelowTheLimit) {
  start(kCostWithoutRules);
  const Flow& steady = send(kNoisy, kNoisyTenant, 0.98);
  for (unsigned i = 0; i < 5; ++i) {
    nic->pass(900 * BoundedNic::kForwardTicks);  // another thread has the core
    run(40 * kSecond);
  }
  drain();
  EXPECT_EQ(steady.lost(), 0U);
}

TEST_F(Overload, ALongBacklogDoesNotSustainItself) {
  for (const unsigned tenants : {1U, 3U, 20U}) {
    context.served.clear();
    start(kCostWithoutRules);
    nic->set_cold_ticks(250);
    for (unsigned i = 0; i < tenants; ++i)
      send({0, Family::kIpv4, static_cast<std::uint8_t>(2 + i)}, static_cast<std::uint16_t>(10 + i),
           0.9 / tenants);
    const std::uint64_t at_start = discarded();
    nic->pass(3000 * BoundedNic::kForwardTicks);
    run(30 * kSecond);
    const std::uint64_t after_stall = discarded();
    EXPECT_GT(after_stall, at_start) << tenants;
    run(30 * kSecond);
    EXPECT_EQ(discarded(), after_stall) << tenants;
    drain();
  }
}

TEST_F(Overload, AMildOverloadSparesQuietTenantsAndHighClasses) {
  start(kCostWithoutRules);
  const Flow& flood = send(kNoisy, kNoisyTenant, 0.95);
  const Flow& high = send(kNoisy, kNoisyTenant, 0.1, 7);
  const Flow& quiet = send(kQuiet, kTenant, 0.15);
  run(100 * kSecond);
  drain();
  EXPECT_GT(flood.lost(), 0U);
  EXPECT_EQ(high.lost() + quiet.lost() + flood.missed, 0U);
}

TEST_F(Overload, CheapDiscardsLeaveMostOfTheGoodput) {
  start(kCostWithRules / 2);
  EXPECT_GT(goodput(send(kNoisy, kNoisyTenant, 3), 30 * kSecond), 0.85);
  drain();
}

TEST_F(Overload, AHopelessFloodIsNotDiscardedButProtectionReturns) {
  start(kCostWithoutRules);
  EXPECT_GT(goodput(send(kNoisy, kNoisyTenant, 3), 300 * kSecond), 0.95);
  nic->stop_flows();
  send(kNoisy, kNoisyTenant, 1.5);
  run(120 * kSecond);
  const Flow& quiet = send(kQuiet, kTenant, 0.05);
  run(20 * kSecond);
  drain();
  EXPECT_EQ(quiet.lost(), 0U);
}

TEST_F(Overload, AFloodedPortDoesNotHarmAnotherOfTheSameWorker) {
  start(kCostWithoutRules);
  send(kNoisy, kNoisyTenant, 10);
  const Flow& other = send({2, Family::kIpv4, 2}, kNoisyTenant, 0.2);
  run(100 * kSecond);
  drain();
  EXPECT_EQ(other.lost(), 0U);
}

TEST_F(Overload, ALastingOverloadShortensTheBacklog) {
  start(kCostWithRules);
  send(kNoisy, kNoisyTenant, 3);
  run(20 * kSecond);
  EXPECT_LT(world.missing_buffers(), 1024U);
  drain();
}

TEST_F(Overload, BacklogsLeaveBuffersForReception) {
  start(kCostWithRules, 16384);
  send(kNoisy, kNoisyTenant, 3);
  for (unsigned i = 0; i < 1000; ++i) {
    poll();
    ASSERT_LT(world.missing_buffers(), World::pool()->size * 7 / 8);
  }
  drain();
}

TEST_F(Overload, QueuesAreProtectedEvenIfTheirBacklogsExceedTheBuffers) {
  start(kCostWithRules);
  std::vector<const Flow*> quiet;
  for (const std::uint16_t port : std::array<std::uint16_t, 2>{0, 2}) {
    send({port, Family::kIpv4, 2}, kNoisyTenant, 1.5);
    quiet.push_back(&send({port, Family::kIpv4, 1}, kTenant, 0.02));
  }
  run(30 * kSecond);
  drain();
  for (const Flow* flow : quiet)
    EXPECT_EQ(flow->lost(), 0U);
}

TEST_F(Overload, AChangeOfPortsKeepsTheBacklogAndAStopForwardsIt) {
  start(kCostWithRules);
  const Flow& flood = send(kNoisy, kNoisyTenant, 3);
  const Flow& quiet = send(kQuiet, kTenant, 0.1);
  for (unsigned i = 0; i < 5; ++i) {
    run(2 * kSecond);
    Receiver next(context, BoundedNic::now);
    next.inherit(*receiver);
    receiver->flush(world.pipeline(), BoundedNic::now());
    receiver = std::move(next);
  }
  nic->stop_flows();
  poll();
  EXPECT_GT(world.missing_buffers(), 512U);
  receiver->flush(world.pipeline(), BoundedNic::now());
  EXPECT_EQ(flood.missed, 0U);
  EXPECT_EQ(quiet.lost(), 0U);
}

TEST_F(Overload, AStopDoesNotWaitForALongBacklog) {
  context.tsc_hz = kSecond / 10;
  start(kCostWithRules);
  send(kNoisy, kNoisyTenant, 3);
  run(2 * kSecond);
  const std::uint64_t before = BoundedNic::now();
  receiver->flush(world.pipeline(), before);
  EXPECT_LT(BoundedNic::now() - before, 2 * context.tsc_hz);
  EXPECT_GT(world.worker_counters().port[0].dropped[std::to_underlying(DropReason::kShutdown)], 0U);
}

// While lookups wait for memory, the receiver takes the next burst before it finishes the present
// one.
class EarlyBurst : public Overload {
 protected:
  // Makes the route cache rest, with messages whose route it does not keep.
  EarlyBurst() {
    constexpr std::uint16_t kGoneTenant = 9;
    world.set_route(sink_of(kGoneTenant), Action(ActionKind::kUnreachable, 0, 0, kGoneTenant, 1));
    const std::vector<Bytes> frames(dataplane::kMaxBurst, build(data(kSwitch, kGoneTenant)));
    for (unsigned i = 0; i < 2048 && !world.pipeline().gains_from_keeping(); ++i)
      world.receive(0, frames);
    EXPECT_TRUE(world.pipeline().gains_from_keeping());
    start(kCostWithoutRules);
  }
};

TEST_F(EarlyBurst, IsForwardedByTheNextPoll) {
  is_on[0] = false;
  const Flow& flow = send(kQuiet, kTenant, 0);
  nic->inject(flow, context.burst + 5);
  EXPECT_EQ(poll(), context.burst);
  EXPECT_TRUE(nic->is_empty());
  EXPECT_EQ(poll(), 5U);
  EXPECT_EQ(flow.lost(), 0U);
}

TEST_F(EarlyBurst, IsForwardedByAStopThatReceivesNothingMore) {
  is_on[0] = false;
  const Flow& flow = send(kQuiet, kTenant, 0);
  nic->inject(flow, 3 * context.burst);
  poll();
  receiver->flush(world.pipeline(), BoundedNic::now());
  EXPECT_EQ(flow.arrived, 2 * context.burst);
  EXPECT_FALSE(nic->is_empty());
}

TEST_F(EarlyBurst, StaysInOrderWithABacklogAndAcrossAChangeOfPorts) {
  std::vector<const Flow*> flows;
  for (unsigned i = 0; i < 12; ++i) {
    flows.push_back(&send(kQuiet, kTenant, 0));
    nic->inject(*flows.back(), context.burst);
  }
  for (unsigned round = 0; round < flows.size(); ++round) {
    is_on[0] = round == 2 || round == 3;
    poll();
    if (round % 4 == 1 && round > 1) {
      Receiver next(context, BoundedNic::now);
      next.inherit(*receiver);
      receiver->flush(world.pipeline(), BoundedNic::now());
      receiver = std::move(next);
    }
    const auto arrived = [](const Flow* flow) { return flow->arrived; };
    EXPECT_TRUE(std::ranges::is_sorted(flows, std::greater{}, arrived)) << "round " << round;
  }
  drain();
  EXPECT_EQ(flows.back()->lost(), 0U);
}

}  // namespace
}  // namespace sluice::golden::overload_test
