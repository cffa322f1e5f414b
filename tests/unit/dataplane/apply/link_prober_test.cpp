// Tests the prober with real tables, rings and buffers. The test notes signs of life as a worker
// does, and passes the time.
#include "dataplane/apply/link_prober.hpp"

#include <gtest/gtest.h>
#include <rte_mbuf.h>
#include <rte_ring.h>

#include <cstdlib>
#include <cstring>
#include <memory>
#include <optional>

#include "dataplane/table/tables.hpp"
#include "sluice/cpu/cycle_rate.hpp"
#include "sluice/cpu/cycles.hpp"
#include "tests/support/eal.hpp"

namespace sluice::dataplane::link_prober_test {
namespace {

const IpAddress kRouter = *parse_ip("10.0.0.5");
constexpr LinkMark kMark{.dead_after_ms = 120, .udp_port = 7600, .sync_id = 1};

struct FreeRegion {
  void operator()(link::Region* region) const { std::free(region); }
};

struct LinkProberTest : ::testing::Test {
  static void SetUpTestSuite() { testing::start_eal(64); }

  PortTable ports;
  std::unique_ptr<link::StatusRegion> status = std::make_unique<link::StatusRegion>();
  std::unique_ptr<Tables> tables =
      std::move(*Tables::create({.routes = 64, .adjacencies = 64, .groups = 8}));
  std::unique_ptr<link::Region, FreeRegion> region{
      static_cast<link::Region*>(std::aligned_alloc(4096, sizeof(link::Region)))};
  WorkerContext worker;
  EventSender events;
  std::unique_ptr<LinkProber> prober;
  LinkMarks marks;
  std::uint32_t slot = 0;
  std::uint64_t now_ns = kNsPerSecond;
  std::uint64_t ahead_tsc = 0;
  int returned = 0;  // how often run() said that a silent link is usable again

  void SetUp() override {
    connect();
    ports.count = 1;
    ports.port[0].dpdk_port = 0;
    worker.tsc_hz = cpu::cycles_per_second();
    worker.egress[0].tx_queue = 0;
    worker.rings.transmit = rte_ring_lookup("probes");
    if (worker.rings.transmit == nullptr)
      worker.rings.transmit =
          rte_ring_create("probes", 64, SOCKET_ID_ANY, RING_F_SP_ENQ | RING_F_SC_DEQ);
    static rte_mempool* pool =
        rte_pktmbuf_pool_create("probes", 255, 0, 0, RTE_MBUF_DEFAULT_BUF_SIZE, SOCKET_ID_ANY);
    BridgeOptions options;
    options.workers = {&worker};
    options.ports = &ports;
    options.mempool = pool;
    options.tables = tables.get();
    options.status = status.get();
    prober = std::make_unique<LinkProber>(options, events);
    add_router();
  }
  void connect() {
    std::memset(static_cast<void*>(region.get()), 0, sizeof(link::Region));
    events.attach(*region);
  }
  void add_router() {
    AdjacencyKey key{.port = 0, .destination = {10, 0, 0, 5}};
    slot = *tables->adjacencies.find_or_allocate(key);
    Adjacency line{};
    line.l2[0] = 2;
    line.l2_bytes = sizeof(EthernetHeader);
    line.state = AdjacencyState::kUp;
    line.family = Family::kIpv4;
    line.source = {10, 0, 0, 1};
    line.destination = key.destination;
    line.backup = kNoIndex;
    line.mtu = 1500;
    tables->adjacencies.set(slot, line, 1);
    auto state = std::make_unique<ForwardingState>();
    state->ready = true;
    state->peers = std::make_shared<const AddressSet>(std::span(&kRouter, 1));
    tables->publish(std::unique_ptr<const ForwardingState>(std::move(state)));
  }
  const PeerSigns& signs() const { return *tables->forwarding.load()->peers->signs_of(kRouter); }

  // Runs the prober for this time. `answers`: the router sends a probe every 20 ms. Returns the
  // last probe that was sent.
  std::optional<LinkProbe> run(std::uint64_t ms, bool answers) {
    std::optional<LinkProbe> last;
    for (std::uint64_t i = 0; i < ms; ++i, now_ns += kNsPerMs) {
      if (answers && i % 20 == 0)
        signs().note_probe(next_tsc(), LinkProbe{.hears_you = true, .interval_ms = 20}.pack());
      returned += prober->run(marks, now_ns) ? 1 : 0;
      last = sent().value_or(last.value_or(LinkProbe{}));
    }
    return last;
  }
  // The test is faster than the time that it passes, but each probe needs a time of its own.
  std::uint64_t next_tsc() { return cpu::cycles() + (ahead_tsc += 1 << 16); }
  std::optional<LinkProbe> sent() {
    std::optional<LinkProbe> last;
    void* each = nullptr;
    while (rte_ring_sc_dequeue(worker.rings.transmit, &each) == 0) {
      auto* frame = static_cast<rte_mbuf*>(each);
      constexpr std::size_t kHeaders =
          sizeof(EthernetHeader) + sizeof(Ipv4Header) + sizeof(UdpHeader);
      EXPECT_EQ(frame->pkt_len, kHeaders + kEnvelopeBytes);
      const auto envelope = load<Envelope>(rte_pktmbuf_mtod(frame, std::uint8_t*) + kHeaders);
      EXPECT_EQ(envelope.type, static_cast<std::uint8_t>(MessageType::kLinkProbe));
      EXPECT_EQ(envelope.traffic_class(), 7);
      last = LinkProbe::unpack(envelope.message_type.get());
      rte_pktmbuf_free(frame);
    }
    return last;
  }
  AdjacencyState state() const { return AdjacencyTable::state(tables->adjacencies.at(slot)); }
  std::vector<link::PeerLinkState> told() {
    link::RingConsumer<link::Event, link::EventRing::capacity> consumer(region->events);
    std::vector<link::PeerLinkState> states;
    link::Event event{};
    bool ok = true;
    while (consumer.pop(&event, 1, ok) == 1)
      states.push_back(event.body.peer_link.state);
    return states;
  }
};

TEST_F(LinkProberTest, ASilentRouterIsNotUsedUntilItAnswers) {
  run(100, true);
  EXPECT_FALSE(sent()) << "only marked adjacencies are probed";
  marks.set(slot, kMark);
  EXPECT_TRUE(run(500, true)->hears_you);
  EXPECT_EQ(state(), AdjacencyState::kUp);
  EXPECT_TRUE(signs().counts_on(0));
  EXPECT_FALSE(run(200, false)->hears_you);
  EXPECT_EQ(state(), AdjacencyState::kDown);
  returned = 0;
  run(400, true);
  EXPECT_EQ(state(), AdjacencyState::kUp);
  EXPECT_EQ(returned, 1) << "messages may wait for it";
  EXPECT_EQ(told(), (std::vector{link::PeerLinkState::kUp, link::PeerLinkState::kSilent,
                                 link::PeerLinkState::kUp}));
}

TEST_F(LinkProberTest, ANewControlPlaneIsToldWhatIsSilent) {
  marks.set(slot, kMark);
  run(500, true);
  run(200, false);
  connect();
  marks.set(slot, {.dead_after_ms = 120, .udp_port = 7600, .sync_id = 2});
  run(1, false);
  EXPECT_EQ(told(), std::vector{link::PeerLinkState::kSilent});
  marks.sweep(2);
  run(1, false);
  EXPECT_EQ(state(), AdjacencyState::kDown);
}

TEST_F(LinkProberTest, SaysWhenItStops) {
  EXPECT_FALSE(prober->announce_stop());
  marks.set(slot, kMark);
  run(500, true);
  EXPECT_TRUE(prober->announce_stop());
  EXPECT_TRUE(sent()->stops);
  run(200, false);
  marks.sweep(2);  // the new control plane does not want probes
  EXPECT_TRUE(run(1, false)->ends);
  EXPECT_EQ(state(), AdjacencyState::kUp);
}

TEST_F(LinkProberTest, AnOlderRouterGetsNoFlowProbes) {
  marks.set(slot, kMark);
  run(100, true);
  now_ns += 20 * kNsPerMs;
  prober->run(marks, now_ns);
  EXPECT_EQ(rte_ring_count(worker.rings.transmit), 1U);
  EXPECT_TRUE(sent()->answers_flow_probes);
  EXPECT_EQ(tables->adjacencies.at(slot).router_port, 0);
}

TEST_F(LinkProberTest, InheritedFlowPortsStayOpenUntilTheirTestFails) {
  marks.set(slot, {.dead_after_ms = 120, .udp_port = 7600, .flow_test = link::FlowTest::kOpen});
  run(500, false);
  EXPECT_EQ(tables->adjacencies.at(slot).router_port, kRouterAtMessagePort);
  EXPECT_TRUE(told().empty());
  run(1000, false);
  EXPECT_EQ(tables->adjacencies.at(slot).router_port, 0);
  EXPECT_EQ(told().size(), 1U);
}

TEST_F(LinkProberTest, InheritedFlowPortsCloseAtTheFirstProbeOfAnOlderRouter) {
  marks.set(slot, {.dead_after_ms = 120, .udp_port = 7600, .flow_test = link::FlowTest::kOpen});
  run(60, true);
  EXPECT_EQ(tables->adjacencies.at(slot).router_port, 0);
}

}  // namespace
}  // namespace sluice::dataplane::link_prober_test
