// How the bridge shares the ring to the control plane between heartbeats, known agents and
// newcomers, and its limits between senders. Real rings and buffers, one thread.
#include <gtest/gtest.h>
#include <rte_mbuf.h>
#include <rte_ring.h>

#include <array>
#include <memory>
#include <utility>
#include <vector>

#include "dataplane/apply/control_bridge.hpp"
#include "dataplane/apply/frames.hpp"
#include "dataplane/pipeline/hold_deadline.hpp"
#include "dataplane/table/tables.hpp"
#include "dataplane/worker/element_ring.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/wire/heartbeat.hpp"
#include "tests/support/eal.hpp"

namespace sluice::dataplane::bridge_requests_test {
namespace {

using Ring = std::unique_ptr<rte_ring, decltype(&rte_ring_free)>;
Ring ring(const char* name, unsigned bytes = sizeof(void*)) {
  return {dpdk::rte_ring_create_elem(name, bytes, 256, 0, RING_F_SP_ENQ | RING_F_SC_DEQ),
          &rte_ring_free};
}
rte_mempool* pool() {
  static rte_mempool* const made =
      rte_pktmbuf_pool_create("requests", 255, 0, 0, RTE_MBUF_DEFAULT_BUF_SIZE, SOCKET_ID_ANY);
  return made;
}

struct BridgeRequests : ::testing::Test {
  static void SetUpTestSuite() { testing::start_eal(64); }

  void SetUp() override {
    ports.count = 1;
    ports.index_of_dpdk_port[0] = 0;
    ports.up.store(1);
    ASSERT_TRUE(tables->set_hash_key({}).has_value());
    worker.rings.to_control = to_control.get();
    worker.rings.to_hold = to_hold.get();
    worker.rings.transmit = transmit.get();
    worker.rings.beats = beats.get();
    bridge = std::make_unique<ControlBridge>(
        BridgeOptions{{&worker}, &ports, pool(), 256, tables.get(), status.get()}, events);
    events.attach(*region);
    bridge->attach(*region);
    configure(1000);

    const auto slot = tables->adjacencies.find_or_allocate({.destination = {10, 0, 0, kKnown}});
    Adjacency line{};
    line.state = AdjacencyState::kUp;
    line.family = Family::kIpv4;
    line.destination = {10, 0, 0, kKnown};
    line.backup = kNoIndex;
    tables->adjacencies.set(slot.value(), line, 1);
    const Id id{{kKnown}};
    const Action route(ActionKind::kAdjacency, slot.value(), kDefaultMessagePort, 1, 1);
    RouteChange change{};
    tables->set_routes(&id, &route, 1, &change);
  }
  void TearDown() override {
    bridge->stop();
    answers();
    EXPECT_EQ(rte_mempool_in_use_count(pool()), 0U);
  }

  void configure(std::uint32_t heartbeats_per_second, std::uint8_t reports = 0) {
    auto state = std::make_unique<ForwardingState>();
    state->control_plane_synced = true;
    state->settings.hold_per_id = state->settings.hold_total = 64;
    state->settings.hold_ms = 1;
    state->settings.punts_per_second = 1000;
    state->settings.notices_per_second = state->settings.discoveries_per_second = 1000;
    state->settings.heartbeats.per_second = heartbeats_per_second;
    state->settings.heartbeats.reports = reports;
    bridge->settings_changed(state->settings);
    tables->publish(std::unique_ptr<const ForwardingState>(std::move(state)));
  }
  // Passes a message of the agent on this host to the bridge.
  void send(const Ring& to, std::uint8_t host, Envelope envelope) {
    envelope.source = Id{{host}};
    link::SlotHeader header{};
    header.bytes = sizeof envelope + envelope.payload_length.get();
    header.family = Family::kIpv4;
    header.local = IpAddress::v4(Big32(0x0a000000U + host));
    header.remote = IpAddress::v4(Big32(0x0a000001));
    header.local_udp_port = header.remote_udp_port = kDefaultMessagePort;
    rte_mbuf* frame = rte_pktmbuf_alloc(pool());
    ASSERT_NE(frame, nullptr);
    const std::size_t before = inject_header_bytes(header);
    auto* bytes = reinterpret_cast<std::uint8_t*>(
        rte_pktmbuf_append(frame, static_cast<std::uint16_t>(before + header.bytes)));
    store(bytes + before, envelope);
    write_inject_headers(header, {2}, bytes);
    frame->port = 0;
    frame->l2_len = sizeof(EthernetHeader);
    frame->l3_len = sizeof(Ipv4Header);
    if (to == to_hold) set_hold_deadline(*frame, kNotHeldBefore);
    ASSERT_EQ(rte_ring_sp_enqueue(to.get(), frame), 0);
    bridge->run(now_ns);
  }
  // Returns how many of the registrations have got a slot.
  std::uint64_t registrations(std::uint8_t host, unsigned n) {
    Envelope envelope = make_heartbeat({}, 1, {}, 1, kKnowsHeartbeats);
    envelope.type = static_cast<std::uint8_t>(MessageType::kRegister);
    const std::uint64_t before = region->punts.head;
    for (unsigned i = 0; i < n; ++i)
      send(to_control, host, envelope);
    return region->punts.head - before;
  }
  void reports(unsigned n, std::size_t bytes, std::uint32_t interval_s = 5) {
    for (unsigned i = 0; i < n; ++i)
      send(to_control, kKnown, make_report({}, 1, {}, {i, 9, interval_s, bytes}));
  }
  void heartbeats(unsigned n) {
    link::Beat beat{};
    for (unsigned i = 0; i < n; ++i) {
      ASSERT_EQ(rte_ring_sp_enqueue_elem(beats.get(), &beat, sizeof beat), 0);
      if (i % 200 == 0) bridge->run(now_ns);
    }
    bridge->run(now_ns);
  }
  void wait_ms(std::uint64_t ms) { bridge->run(now_ns += ms * kNsPerMs); }
  // Reads the ring as the control plane does, and returns the heartbeats in it.
  std::vector<link::Beat> read() {
    std::vector<link::Beat> all;
    for (auto& at = region->punts.tail; at != region->punts.head; ++at) {
      const link::Slot& slot = region->punts.at[at % link::PuntRing::capacity];
      for (std::size_t i = 0; slot.header.kind == link::SlotKind::kBeats && i < slot.header.bytes;
           i += sizeof(link::Beat))
        all.push_back(load<link::Beat>(&slot.data[i]));
    }
    return all;
  }
  std::vector<Envelope> answers() {
    std::vector<Envelope> all;
    for (void* element = nullptr; rte_ring_sc_dequeue(transmit.get(), &element) == 0;) {
      auto* frame = static_cast<rte_mbuf*>(element);
      all.push_back(load<Envelope>(rte_pktmbuf_mtod(frame, const std::uint8_t*) + frame->l2_len +
                                   frame->l3_len + sizeof(UdpHeader)));
      rte_pktmbuf_free(frame);
    }
    return all;
  }

  static constexpr std::uint8_t kKnown = 2;
  static constexpr std::uint8_t kNew = 3;
  PortTable ports;
  std::unique_ptr<link::StatusRegion> status = std::make_unique<link::StatusRegion>();
  struct alignas(link::Region) Memory {
    std::array<std::uint8_t, sizeof(link::Region)> bytes;
  };
  std::unique_ptr<Memory> memory = std::make_unique<Memory>();
  link::Region* region = reinterpret_cast<link::Region*>(memory.get());
  std::unique_ptr<Tables> tables =
      std::move(Tables::create({.routes = 64, .adjacencies = 64, .groups = 8}).value());
  Ring to_control = ring("requests_control");
  Ring to_hold = ring("requests_hold");
  Ring transmit = ring("requests_transmit");
  Ring beats = ring("requests_beats", sizeof(link::Beat));
  WorkerContext worker;
  EventSender events;
  std::unique_ptr<ControlBridge> bridge;
  std::uint64_t now_ns = kNsPerSecond;
};

TEST_F(BridgeRequests, HeartbeatsWaitForEachOther) {
  heartbeats(40);
  EXPECT_EQ(region->punts.head, 0U);
  EXPECT_LE(bridge->next_deadline_ns(), now_ns + 20 * kNsPerMs);
  wait_ms(20);
  EXPECT_EQ(region->punts.head, 2U);
  EXPECT_EQ(read().size(), 40U);
}

TEST_F(BridgeRequests, AnOlderControlPlaneGetsNothingThatItDoesNotKnow) {
  registrations(kNew, 1);
  EXPECT_EQ(region->punts.at[0].header.detail, link::kFairlyMetered | link::kGuardedPort);
  configure(0);
  registrations(kNew, 1);
  heartbeats(1);
  wait_ms(20);
  EXPECT_EQ(region->punts.head, 2U);
  EXPECT_EQ(region->punts.at[1].header.detail, 0U);
}

TEST_F(BridgeRequests, ReportsWaitForEachOtherUnlessTheirAgentEnds) {
  configure(1000, 1);
  reports(12, 100);
  EXPECT_EQ(region->punts.head, 0U);
  EXPECT_LE(bridge->next_deadline_ns(), now_ns + 20 * kNsPerMs);
  wait_ms(20);
  ASSERT_EQ(region->punts.head, 2U);
  const link::Slot& slot = region->punts.at[1];
  EXPECT_EQ(slot.header.kind, link::SlotKind::kReports);
  EXPECT_EQ(slot.header.bytes, sizeof(link::Report) + 100);
  const auto last = load<link::Report>(slot.data.data());
  EXPECT_EQ(last.from.agent, Id{{kKnown}});
  EXPECT_EQ(last.sequence, 11U);
  EXPECT_EQ(last.number, 9);

  reports(1, 100, 0);
  EXPECT_EQ(region->punts.head, 3U);
  reports(1, 100);
  Envelope goodbye = make_heartbeat({}, 1, {}, 1);
  goodbye.type = static_cast<std::uint8_t>(MessageType::kUnregister);
  send(to_control, kKnown, goodbye);
  ASSERT_EQ(region->punts.head, 5U);
  EXPECT_EQ(region->punts.at[3].header.kind, link::SlotKind::kReports);
}

TEST_F(BridgeRequests, ReportsTakeOnlyAQuarterOfTheRing) {
  configure(1000, 1);
  reports(1500, 1000, 0);
  EXPECT_EQ(region->punts.head, link::PuntRing::capacity / 4);
  EXPECT_EQ(registrations(kNew, 200), 200U);
}

TEST_F(BridgeRequests, NewcomersLeaveRoomAndAreToldToWait) {
  EXPECT_GT(registrations(kNew, 1100), 700U);
  const auto told = answers();
  ASSERT_FALSE(told.empty());
  EXPECT_EQ(read_heartbeat_reply(told.back()).state, HeartbeatState::kBusy);
  EXPECT_EQ(registrations(kKnown, 100), 100U);
}

TEST_F(BridgeRequests, AKnownAgentsLostRequestIsReported) {
  EXPECT_LT(registrations(kKnown, 1100), 1000U);
  wait_ms(20);
  const auto reports = read();
  ASSERT_FALSE(reports.empty());
  EXPECT_EQ(reports[0].kind, link::BeatKind::kDropped);
  EXPECT_EQ(reports[0].agent, Id{{kKnown}});
}

TEST_F(BridgeRequests, HeartbeatsOutlastAPauseAndLeaveRoomForRequests) {
  heartbeats(50'000);
  EXPECT_EQ(registrations(kKnown, 300), 300U);
  std::size_t passed = 0;
  for (int i = 0; i < 6; ++i) {
    passed += read().size();
    wait_ms(20);
  }
  EXPECT_EQ(passed, 50'000U);
}

TEST_F(BridgeRequests, AFloodOfUnknownIdsLeavesDiscoveriesAndNoticesToOthers) {
  std::uint32_t number = 0;
  const auto unknown = [&](std::uint8_t host, unsigned n) {
    Envelope envelope = make_heartbeat({}, 1, {}, 1);
    envelope.type = static_cast<std::uint8_t>(MessageType::kData);
    envelope.flags = message_flag::kNotify;
    const std::uint64_t before = region->events.head;
    for (unsigned i = 0; i < n; ++i) {
      store(envelope.destination.bytes.data(), ++number);
      send(to_hold, host, envelope);
    }
    now_ns += 2 * kNsPerMs;
    bridge->run(now_ns);
    return std::pair(region->events.head - before, answers().size());
  };
  for (int i = 0; i < 10; ++i)
    unknown(kNew, 50);
  const auto loud = unknown(kNew, 50);
  EXPECT_LT(loud.first, 10U);
  EXPECT_LT(loud.second, 10U);
  EXPECT_EQ(unknown(kKnown, 5), (std::pair<std::uint64_t, std::size_t>(5, 5)));
}

}  // namespace
}  // namespace sluice::dataplane::bridge_requests_test
