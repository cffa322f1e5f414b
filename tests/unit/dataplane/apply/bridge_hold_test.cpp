// Tests how the bridge handles messages that a worker could not send yet, with real tables, rings
// and buffers, in one thread.
#include <gtest/gtest.h>
#include <rte_mbuf.h>
#include <rte_ring.h>

#include <atomic>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <thread>
#include <vector>

#include "dataplane/apply/control_bridge.hpp"
#include "dataplane/pipeline/hold_deadline.hpp"
#include "dataplane/table/tables.hpp"
#include "sluice/base/clock.hpp"
#include "tests/support/eal.hpp"
#include "tests/unit/dataplane/apply/commands.hpp"

namespace sluice::dataplane {
namespace {

using testing::some_id;

constexpr std::uint64_t kHoldMs = 500;
constexpr std::uint16_t kTenant = 7;
constexpr std::size_t kL2Bytes = sizeof(EthernetHeader);
constexpr std::size_t kL3Bytes = sizeof(Ipv4Header);
const Id kSender = some_id(1);
const Big32 kSenderAddress{0x0a000001};
const Id kOther = some_id(2);
const Id kCapability = some_id(3);

rte_ring* ring(const char* name) {
  rte_ring* found = rte_ring_lookup(name);
  return found != nullptr
             ? found
             : rte_ring_create(name, 256, SOCKET_ID_ANY, RING_F_SP_ENQ | RING_F_SC_DEQ);
}

rte_mempool* pool() {
  static rte_mempool* made =
      rte_pktmbuf_pool_create("bridge", 255, 0, 0, RTE_MBUF_DEFAULT_BUF_SIZE, SOCKET_ID_ANY);
  return made;
}

struct Member {
  Id id;
  std::uint32_t adjacency = kNoIndex;
  std::uint16_t tenant = 0;
  bool behind_peer = false;
};

struct BridgeHoldTest : ::testing::Test {
  static void SetUpTestSuite() { testing::start_eal(64); }

  PortTable ports;
  std::unique_ptr<link::StatusRegion> status = std::make_unique<link::StatusRegion>();
  std::unique_ptr<Tables> tables =
      std::move(*Tables::create({.routes = 64, .adjacencies = 64, .groups = 8}));
  CapabilitySecrets secrets = capability_secrets(HashKey{});
  WorkerContext worker;
  EventSender events;
  std::unique_ptr<ControlBridge> bridge;
  std::uint64_t now_ns = kNsPerSecond;

  void SetUp() override {
    ports.count = 2;
    for (std::uint16_t port = 0; port < ports.count; ++port) {
      ports.port[port].dpdk_port = port;
      ports.index_of_dpdk_port[port] = port;
    }
    ports.up.store(0b11);
    ASSERT_TRUE(tables->set_hash_key({}).has_value());
    for (std::uint16_t port = 0; port < ports.count; ++port)
      worker.egress[port].tx_queue = 0;
    worker.rings.to_hold = ring("to_hold");
    worker.rings.release = ring("release");
    worker.rings.transmit = ring("transmit");
    BridgeOptions options;
    options.workers = {&worker};
    options.ports = &ports;
    options.mempool = pool();
    options.mbufs = 256;
    options.tables = tables.get();
    options.status = status.get();
    bridge = std::make_unique<ControlBridge>(options, events);
    link::Settings settings{};
    settings.hold_per_id = 8;
    settings.hold_total = 64;
    settings.hold_ms = kHoldMs;
    bridge->settings_changed(settings);
  }
  void TearDown() override {
    bridge->stop();
    EXPECT_EQ(rte_mempool_in_use_count(pool()), 0u);
  }

  std::uint32_t adjacency(std::uint8_t host, AdjacencyState state, std::uint16_t port = 0) {
    AdjacencyKey key{.port = port, .destination = {10, 0, 0, host}};
    const std::uint32_t slot = *tables->adjacencies.find_or_allocate(key);
    Adjacency line{};
    line.state = state;
    line.port = static_cast<std::uint8_t>(port);
    line.backup = kNoIndex;
    tables->adjacencies.set(slot, line, 1);
    return slot;
  }
  void publish(std::unique_ptr<ForwardingState> state) {
    state->keyed_groups = true;
    state->secrets = secrets;
    tables->publish(std::move(state));
  }
  // Makes the groups of kCapability, as the control plane does: messages
  // from routers have a group without the members behind other routers.
  void group(const std::vector<Member>& members) {
    std::vector<std::uint32_t> all;
    std::vector<std::uint32_t> own;
    for (const Member& member : members) {
      all.push_back(*tables->members.find_or_allocate({member.id, member.tenant}));
      const Action action(ActionKind::kAdjacency, member.adjacency, 7600, member.tenant,
                          member.id.bytes.back());
      tables->set_member(all.back(), action, true, 1);
      if (!member.behind_peer) own.push_back(all.back());
    }
    publish(std::make_unique<ForwardingState>(*tables->forwarding.load()));
    set_slots(route_key(kCapability, kTenant, secrets.edge), all);
    set_slots(route_key(kCapability, kTenant, secrets.trunk), own);
  }
  void set_slots(const Id& key, const std::vector<std::uint32_t>& members) {
    GroupSlots& groups = tables->group_slots;
    const std::uint32_t slot = *groups.find_or_allocate(key);
    const auto count = static_cast<std::uint32_t>(members.size());
    ASSERT_TRUE(groups.define(slot, {.room = count}, 1));
    ASSERT_TRUE(groups.write(slot, 0, members));
    ASSERT_TRUE(groups.set_count(slot, count));
    const Action action(ActionKind::kGroup, slot, 0, 0, 1);
    RouteChange change;
    tables->set_routes(&key, &action, 1, &change);
  }
  void route(const Id& id, std::uint32_t adjacency) {
    const Action action(ActionKind::kAdjacency, adjacency, 7600, kTenant, 1);
    RouteChange change;
    tables->set_routes(&id, &action, 1, &change);
  }
  void resolve(std::uint32_t adjacency, AdjacencyState state) {
    tables->adjacencies.set_state(adjacency, state);
    bridge->adjacencies_changed();
  }
  // Returns null if there is no buffer.
  static rte_mbuf* message_to(const Id& destination, std::uint8_t lifetime, std::uint16_t tenant,
                              std::uint16_t port) {
    rte_mbuf* frame = rte_pktmbuf_alloc(pool());
    if (frame == nullptr) return frame;
    constexpr std::size_t kBytes = kL2Bytes + kL3Bytes + sizeof(UdpHeader) + kEnvelopeBytes;
    char* at = rte_pktmbuf_append(frame, kBytes);
    std::memset(at, 0, kBytes);
    Ipv4Header ip{};
    ip.source = kSenderAddress;
    store(at + kL2Bytes, ip);
    UdpHeader udp{};
    udp.length = Big16(static_cast<std::uint16_t>(sizeof(UdpHeader) + kEnvelopeBytes));
    store(at + kL2Bytes + kL3Bytes, udp);
    Envelope envelope{};
    envelope.version_and_length = kVersionAndLength;
    envelope.class_and_lifetime = lifetime;
    envelope.timestamp_ns = Big64(realtime_ns());
    envelope.tenant = Big16(tenant);
    envelope.source = kSender;
    envelope.destination = destination;
    if (destination == kCapability) envelope.flags = message_flag::kCapability;
    store(at + kL2Bytes + kL3Bytes + sizeof(UdpHeader), envelope);
    frame->l2_len = kL2Bytes;
    frame->l3_len = kL3Bytes;
    frame->port = port;
    set_hold_deadline(*frame, kNotHeldBefore);
    return frame;
  }
  // Hands over a message as a worker does.
  void hand_over(const Id& destination, std::uint8_t lifetime = 0, std::uint16_t tenant = kTenant,
                 std::uint16_t port = 0) {
    rte_mbuf* frame = message_to(destination, lifetime, tenant, port);
    ASSERT_NE(frame, nullptr);
    ASSERT_EQ(rte_ring_sp_enqueue(worker.rings.to_hold, frame), 0);
  }
  // Frees and counts the messages that were returned to the worker.
  unsigned released() {
    unsigned n = 0;
    for (void* frame = nullptr; rte_ring_sc_dequeue(worker.rings.release, &frame) == 0; ++n)
      rte_pktmbuf_free(static_cast<rte_mbuf*>(frame));
    return n;
  }
  // Holds all returned messages again, as a worker does that still cannot send them.
  unsigned held_again() {
    unsigned n = 0;
    for (void* frame = nullptr; rte_ring_sc_dequeue(worker.rings.release, &frame) == 0; ++n)
      EXPECT_EQ(rte_ring_sp_enqueue(worker.rings.to_hold, frame), 0);
    return n;
  }
  std::uint64_t held() {
    bridge->publish_status();
    return status->tables.held;
  }
  std::uint64_t dropped(DropReason reason) const {
    return status->counters[link::kManagerCounters]
        .port[0]
        .dropped[static_cast<std::size_t>(reason)];
  }
  std::uint64_t expired() const { return dropped(DropReason::kHoldExpired); }

  // For dead letters: a control plane, and a tenant that keeps them.
  struct FreeRegion {
    void operator()(link::Region* memory) const { std::free(memory); }
  };
  std::unique_ptr<link::Region, FreeRegion> region;
  void keep_dead_letters() {
    auto state = std::make_unique<ForwardingState>();
    state->message_port = 7600;
    state->port[0].source_guard = false;
    auto tenants = std::make_shared<Tenants>();
    tenants->set(kTenant, {.keeps_dead_letters = true});
    state->tenants = std::move(tenants);
    tables->publish(std::move(state));
    region.reset(static_cast<link::Region*>(
        std::aligned_alloc(alignof(link::Region), sizeof(link::Region))));
    std::memset(static_cast<void*>(region.get()), 0, sizeof(link::Region));
  }
  void connect() {
    events.attach(*region);
    bridge->attach(*region);
  }
  // "reason of slot": what the control plane got since the last call.
  std::vector<DropReason> dead_letters() {
    std::vector<DropReason> reasons;
    for (; region->punts.tail < region->punts.head; ++region->punts.tail) {
      const link::Slot& slot = region->punts.at[region->punts.tail % link::PuntRing::capacity];
      EXPECT_EQ(slot.header.kind, link::SlotKind::kDeadLetter);
      EXPECT_EQ(load<Envelope>(slot.data.data()).source, kSender);
      reasons.push_back(static_cast<DropReason>(slot.header.detail));
    }
    return reasons;
  }
  // Sends a message again, and returns the dataplane's answer.
  link::Replayed replay(const Id& destination) {
    link::Slot slot{};
    slot.header.kind = link::SlotKind::kReplay;
    slot.header.detail = 5;
    slot.header.bytes = kEnvelopeBytes;
    Envelope envelope{};
    envelope.version_and_length = kVersionAndLength;
    envelope.hop_limit = 64;
    envelope.tenant = Big16(kTenant);
    envelope.source = kSender;
    envelope.destination = destination;
    store(slot.data.data(), envelope);
    link::RingProducer<link::Slot, link::InjectRing::capacity> injects(region->injects);
    bool ok = true;
    injects.commit(static_cast<std::uint32_t>(region->injects.head));
    EXPECT_EQ(injects.push(&slot, 1, ok), 1u);
    bridge->run(now_ns);
    const link::Event& event = region->events.at[(region->events.head - 1) % 8192];
    EXPECT_EQ(event.kind, link::EventKind::kReplayed);
    return event.body.replayed;
  }
};

TEST_F(BridgeHoldTest, UndeliveredMessagesGoToTheControlPlane) {
  keep_dead_letters();
  hand_over(kOther);
  hand_over(kOther, 0, kTenant + 1);
  bridge->run(now_ns);
  now_ns += (kHoldMs + 2) * kNsPerMs;
  bridge->run(now_ns);
  EXPECT_EQ(expired(), 2u);
  connect();
  bridge->run(now_ns);
  EXPECT_EQ(dead_letters(), std::vector{DropReason::kHoldExpired})
      << "it waited for the connection";
  bridge->run(now_ns);
  EXPECT_EQ(dead_letters(), std::vector<DropReason>{});
}

TEST_F(BridgeHoldTest, DeadLettersOfOneTenantLeaveRoomWhileNoControlPlaneTakesThem) {
  keep_dead_letters();
  auto state = std::make_unique<ForwardingState>(*tables->forwarding.load());
  auto tenants = std::make_shared<Tenants>(*state->tenants);
  tenants->set(kTenant + 1, {.keeps_dead_letters = true});
  state->tenants = std::move(tenants);
  tables->publish(std::move(state));
  for (unsigned i = 0; i < 4200; ++i) {
    hand_over(kOther, 0, kTenant + 1);
    bridge->run(now_ns);
  }
  const auto& missed = status->counters[link::kManagerCounters].port[0].dead_letters_missed;
  const std::uint64_t before = missed;
  EXPECT_GT(before, 0u);
  for (unsigned i = 0; i < 18; ++i)
    hand_over(kOther);
  bridge->run(now_ns);
  EXPECT_EQ(dropped(DropReason::kHoldFull), 4200 - 8 + 10u);
  EXPECT_EQ(missed, before);
}

TEST_F(BridgeHoldTest, CopiesOfContentRulesAreNoDeadLetters) {
  keep_dead_letters();
  connect();
  rte_mbuf* copy = message_to(kOther, 0, kTenant, 0);
  ASSERT_NE(copy, nullptr);
  set_hold_deadline(*copy, kNotHeldBefore | kRuleCopy);
  ASSERT_EQ(rte_ring_sp_enqueue(worker.rings.to_hold, copy), 0);
  bridge->run(now_ns);
  now_ns += (kHoldMs - 1) * kNsPerMs;
  bridge->run(now_ns);
  EXPECT_EQ(held(), 1u);
  now_ns += 3 * kNsPerMs;
  bridge->run(now_ns);
  EXPECT_EQ(expired(), 1u);
  EXPECT_EQ(dead_letters(), std::vector<DropReason>{});
}

#ifndef SLUICE_SANITIZED  // the thread sanitizer does not know the fences of DPDK's rings
// Other ports keep receiving messages for unknown ids, faster than the manager takes them over.
TEST_F(BridgeHoldTest, APortIsRemovedDuringAFlood) {
  constexpr std::uint64_t kMostTaken = 512;  // in one turn; the ring has less
  std::atomic<bool> removed = false;
  std::thread flood([&] {
    for (unsigned sent = 0; sent < 1'000'000 && !removed; ++sent) {
      rte_mbuf* frame = message_to(kOther, 0, kTenant, 0);
      if (frame != nullptr && rte_ring_sp_enqueue(worker.rings.to_hold, frame) != 0)
        rte_pktmbuf_free(frame);
    }
  });
  while (rte_ring_count(worker.rings.to_hold) < 128)
    std::this_thread::yield();
  bridge->port_leaves(1);
  const std::uint64_t taken = held() + dropped(DropReason::kHoldFull);
  removed = true;
  flood.join();
  EXPECT_GT(taken, 0u);
  EXPECT_LE(taken, kMostTaken);
}
#endif

TEST_F(BridgeHoldTest, AReplayedMessageIsSentIfItsDestinationIsThere) {
  keep_dead_letters();
  connect();
  EXPECT_EQ(replay(kOther).reason, DropReason::kUnknownDestination);
  const std::uint32_t hop = adjacency(2, AdjacencyState::kDown);
  route(kOther, hop);
  link::Replayed answer = replay(kOther);
  EXPECT_EQ(answer.sent, 0);
  EXPECT_EQ(answer.reason, DropReason::kAdjacencyDown);
  Adjacency line = tables->adjacencies.at(hop);
  line.l2[0] = 2;
  line.l2_bytes = sizeof(EthernetHeader);
  line.state = AdjacencyState::kUp;
  line.family = Family::kIpv4;
  line.source = {10, 0, 0, 1};
  line.destination = {10, 0, 0, 2};
  line.mtu = 1500;
  tables->adjacencies.set(hop, line, 1);
  answer = replay(kOther);
  EXPECT_EQ(answer.sent, 1);
  EXPECT_EQ(answer.token, 5u);
  void* sent = nullptr;
  ASSERT_EQ(rte_ring_sc_dequeue(worker.rings.transmit, &sent), 0);
  const auto* frame = rte_pktmbuf_mtod(static_cast<rte_mbuf*>(sent), const std::uint8_t*);
  EXPECT_EQ(load<Envelope>(frame + kL2Bytes + kL3Bytes + sizeof(UdpHeader)).destination, kOther);
  EXPECT_EQ(load<UdpHeader>(frame + kL2Bytes + kL3Bytes).destination_port.get(), 7600);
  rte_pktmbuf_free(static_cast<rte_mbuf*>(sent));
}

TEST_F(BridgeHoldTest, AMessageWhoseWayAppearedMeanwhileGoesBack) {
  group({{.id = kOther, .adjacency = adjacency(2, AdjacencyState::kUp), .tenant = kTenant}});
  hand_over(kCapability);
  bridge->run(now_ns);
  EXPECT_EQ(released(), 1u);
  EXPECT_EQ(held(), 0u);
}

TEST_F(BridgeHoldTest, AMessageDoesNotOvertakeHeldOnes) {
  const std::uint32_t hop = adjacency(2, AdjacencyState::kUnresolved);
  route(kOther, hop);
  hand_over(kOther);
  bridge->run(now_ns);
  ASSERT_EQ(held(), 1u);
  rte_mbuf* later = message_to(kOther, 0, kTenant, 0);
  ASSERT_NE(later, nullptr);
  ASSERT_EQ(rte_ring_sp_enqueue(worker.rings.to_hold, later), 0);
  resolve(hop, AdjacencyState::kUp);
  bridge->run(now_ns);
  void* first = nullptr;
  ASSERT_EQ(rte_ring_sc_dequeue(worker.rings.release, &first), 0);
  EXPECT_NE(first, later);
  rte_pktmbuf_free(static_cast<rte_mbuf*>(first));
  EXPECT_EQ(released(), 1u);
}

// In each case the pipeline would hold the message again. It must not bounce between manager and
// worker, but wait and expire at its deadline.
struct Members {
  const char* what;
  Id first;
  std::uint16_t tenant;
  AdjacencyState state;
  std::uint16_t port;
};

TEST_F(BridgeHoldTest, AGroupWithNobodyUsableWaitsForTheUnresolvedOne) {
  const Members cases[] = {
      {"the sender itself", kSender, kTenant, AdjacencyState::kUp, 0},
      {"a foreign tenant's", some_id(9), kTenant + 1, AdjacencyState::kUp, 0},
      {"behind a port that is down", some_id(9), kTenant, AdjacencyState::kUp, 1},
      {"a member that is down", some_id(9), kTenant, AdjacencyState::kDown, 0},
  };
  ports.up.store(0b01);
  std::uint8_t host = 10;
  std::uint64_t ended = 0;
  for (const Members& with : cases) {
    SCOPED_TRACE(with.what);
    const std::uint32_t waiting = adjacency(host++, AdjacencyState::kUnresolved);
    group({{.id = with.first,
            .adjacency = adjacency(host++, with.state, with.port),
            .tenant = with.tenant},
           {.id = kOther, .adjacency = waiting, .tenant = kTenant}});
    hand_over(kCapability);
    hand_over(kCapability);
    bridge->run(now_ns);
    EXPECT_EQ(released(), 0u);
    EXPECT_EQ(held(), 2u);

    resolve(waiting, AdjacencyState::kUp);
    bridge->run(now_ns);
    EXPECT_EQ(released(), 2u);

    tables->adjacencies.set_state(waiting, AdjacencyState::kUnresolved);
    hand_over(kCapability);
    bridge->run(now_ns);
    now_ns += (kHoldMs + 2) * kNsPerMs;
    bridge->run(now_ns);
    EXPECT_EQ(released(), 0u);
    EXPECT_EQ(expired(), ++ended);
  }
}

// A message from another router is never sent to a further router: it waits only for this router's
// own members.
TEST_F(BridgeHoldTest, AMessageFromARouterDoesNotWaitForPeers) {
  constexpr std::uint16_t kTrunk = 1;
  auto state = std::make_unique<ForwardingState>();
  state->port[kTrunk].role = link::PortRole::kTrunk;
  const IpAddress router = IpAddress::v4(kSenderAddress);
  state->peers = std::make_shared<const AddressSet>(std::span(&router, 1));
  tables->publish(std::move(state));
  const std::uint32_t own = adjacency(2, AdjacencyState::kUnresolved);
  const std::uint32_t peer = adjacency(3, AdjacencyState::kUp, kTrunk);
  group({{.id = kOther, .adjacency = own, .tenant = kTenant},
         {.id = some_id(9), .adjacency = peer, .tenant = kTenant, .behind_peer = true}});
  hand_over(kCapability, 0, kTenant, kTrunk);
  bridge->run(now_ns);
  EXPECT_EQ(released(), 0u) << "its worker would hold it again";
  EXPECT_EQ(held(), 1u);
  resolve(own, AdjacencyState::kUp);
  bridge->run(now_ns);
  EXPECT_EQ(released(), 1u);

  tables->adjacencies.set_state(own, AdjacencyState::kDown);
  tables->adjacencies.set_state(peer, AdjacencyState::kUnresolved);
  hand_over(kCapability, 0, kTenant, kTrunk);
  bridge->run(now_ns);
  EXPECT_EQ(released(), 1u) << "its worker drops it";

  publish(std::make_unique<ForwardingState>());  // now the sender is not a router
  hand_over(kCapability);
  bridge->run(now_ns);
  EXPECT_EQ(released(), 0u) << "a message from an agent waits for the peer";
  EXPECT_EQ(held(), 1u);
}

// A message that is repeatedly released and held again still expires at its first deadline.
TEST_F(BridgeHoldTest, HeldAgainItKeepsItsFirstDeadline) {
  const std::uint32_t hop = adjacency(2, AdjacencyState::kUnresolved);
  route(kOther, hop);
  group({{.id = kOther, .adjacency = hop, .tenant = kTenant}});
  for (const Id& destination : {kOther, kCapability}) {
    SCOPED_TRACE(destination == kOther ? "an agent" : "a group");
    const std::uint64_t before = expired();
    const std::uint64_t start_ns = now_ns;
    hand_over(destination);
    bridge->run(now_ns);
    for (int round = 1; round < 5; ++round) {
      now_ns = start_ns + static_cast<std::uint64_t>(round) * kHoldMs / 5 * kNsPerMs;
      resolve(hop, AdjacencyState::kUp);
      bridge->run(now_ns);
      resolve(hop, AdjacencyState::kUnresolved);
      ASSERT_EQ(held_again(), 1u);
      bridge->run(now_ns);
      ASSERT_EQ(held(), 1u);
    }
    now_ns = start_ns + (kHoldMs - 1) * kNsPerMs;
    bridge->run(now_ns);
    EXPECT_EQ(expired(), before);
    now_ns = start_ns + (kHoldMs + 1) * kNsPerMs;
    bridge->run(now_ns);
    EXPECT_EQ(expired(), before + 1);
    EXPECT_EQ(held(), 0u);
  }
}

// Manager and worker disagree permanently: the manager releases the message, the worker holds it.
TEST_F(BridgeHoldTest, GoingToAndFroEndsAtTheDeadline) {
  route(kOther, adjacency(2, AdjacencyState::kUp));
  hand_over(kOther);
  bridge->run(now_ns);
  now_ns += (kHoldMs - 1) * kNsPerMs;
  EXPECT_EQ(held_again(), 1u);
  bridge->run(now_ns);
  now_ns += 2 * kNsPerMs;
  EXPECT_EQ(held_again(), 1u);
  bridge->run(now_ns);
  now_ns += 2 * kNsPerMs;
  bridge->run(now_ns);
  EXPECT_EQ(released(), 0u);
  EXPECT_EQ(expired(), 1u);
}

TEST_F(BridgeHoldTest, ALifetimeEndsTheHoldEarlier) {
  route(kOther, adjacency(2, AdjacencyState::kUnresolved));
  hand_over(kOther, 7);  // 64 ms
  bridge->run(now_ns);
  now_ns += 66 * kNsPerMs;
  bridge->run(now_ns);
  EXPECT_EQ(expired(), 1u);
}

// At an orderly stop, messages may be in the hold queue and still in a worker's ring.
TEST_F(BridgeHoldTest, StopAccountsForEveryMessage) {
  route(kOther, adjacency(2, AdjacencyState::kUnresolved));
  hand_over(kOther);
  hand_over(kOther);
  bridge->run(now_ns);
  hand_over(kOther);
  hand_over(kOther);
  hand_over(kOther);
  bridge->stop();
  EXPECT_EQ(held(), 0u);
  EXPECT_EQ(dropped(DropReason::kShutdown), 5u);
  EXPECT_EQ(status->counters[link::kManagerCounters].port[0].released, 5u)
      << "the worker has counted them as held";
}

TEST_F(BridgeHoldTest, AnotherNextHopSendsNothingToAndFro) {
  const std::uint32_t hop = adjacency(2, AdjacencyState::kUnresolved);
  const std::uint32_t other = adjacency(3, AdjacencyState::kUnresolved);
  route(kOther, hop);
  hand_over(kOther);
  bridge->run(now_ns);
  resolve(other, AdjacencyState::kUp);
  bridge->run(now_ns);
  EXPECT_EQ(released(), 0u);
  EXPECT_EQ(held(), 1u);
  resolve(hop, AdjacencyState::kUp);
  bridge->run(now_ns);
  EXPECT_EQ(released(), 1u);
}

// The member for the first message is still unresolved, but the one for the second is reachable:
// the second message must not wait.
TEST_F(BridgeHoldTest, MessagesOfAGroupDoNotWaitForOneAnothersMembers) {
  const std::uint32_t hop = adjacency(2, AdjacencyState::kUnresolved);
  const std::uint32_t other = adjacency(3, AdjacencyState::kUnresolved);
  group({{.id = kOther, .adjacency = hop, .tenant = kTenant},
         {.id = kSender, .adjacency = other, .tenant = kTenant}});
  hand_over(kCapability);  // cannot go to its sender
  rte_mbuf* second = message_to(kCapability, 0, kTenant, 0);
  ASSERT_NE(second, nullptr);
  constexpr std::size_t kSource =
      kL2Bytes + kL3Bytes + sizeof(UdpHeader) + offsetof(Envelope, source);
  store(rte_pktmbuf_mtod(second, std::uint8_t*) + kSource, kOther);
  ASSERT_EQ(rte_ring_sp_enqueue(worker.rings.to_hold, second), 0);
  bridge->run(now_ns);
  EXPECT_EQ(held(), 2u);
  resolve(other, AdjacencyState::kUp);
  bridge->run(now_ns);
  EXPECT_EQ(held(), 0u);
  EXPECT_EQ(released(), 2u);  // the worker would hold the first one again
}

}  // namespace
}  // namespace sluice::dataplane
