// `sluice trace` with a full ring to the manager: some records are lost, but as many arrive as were
// asked for.
#include <gtest/gtest.h>
#include <rte_mbuf.h>
#include <rte_ring_elem.h>

#include <cstring>
#include <memory>
#include <vector>

#include "dataplane/pipeline/pipeline.hpp"
#include "dataplane/table/tables.hpp"
#include "dataplane/worker/element_ring.hpp"
#include "sluice/cpu/cycle_rate.hpp"
#include "sluice/cpu/cycles.hpp"
#include "tests/golden/packet.hpp"
#include "tests/support/eal.hpp"

namespace sluice::dataplane {
namespace {

constexpr unsigned kRingEntries = 4;
constexpr unsigned kRoom = kRingEntries - 1;  // records that the ring can hold
const IpAddress kRouter = *parse_ip("10.0.0.1");

struct TraceLossTest : ::testing::Test {
  static void SetUpTestSuite() { testing::start_eal(64); }

  static rte_mempool* pool() {
    static rte_mempool* made =
        rte_pktmbuf_pool_create("trace_loss", 255, 0, 0, RTE_MBUF_DEFAULT_BUF_SIZE, SOCKET_ID_ANY);
    return made;
  }
  static rte_ring* ring() {
    static rte_ring* made =
        dpdk::rte_ring_create_elem("trace_loss", sizeof(link::TimedTrace), kRingEntries,
                                   SOCKET_ID_ANY, RING_F_SP_ENQ | RING_F_SC_DEQ);
    return made;
  }

  void SetUp() override {
    ASSERT_NE(pool(), nullptr);
    ASSERT_NE(ring(), nullptr);
    ports.count = 1;
    auto state = std::make_unique<ForwardingState>();
    state->port[0].add_local(kRouter);
    tables->publish(std::move(state));
    PipelineConfig config;
    config.tsc_hz = cpu::cycles_per_second();
    config.ports = &ports;
    config.tables = tables.get();
    config.mempool = pool();
    config.counters = counters.get();
    config.exits.trace = ring();
    auto made = Pipeline::create(config);
    ASSERT_TRUE(made.has_value()) << made.error().message();
    pipeline = std::move(*made);
  }
  void TearDown() override { EXPECT_EQ(rte_mempool_in_use_count(pool()), 0u); }

  static golden::Bytes message() {
    golden::Packet packet;
    packet.from = *parse_ip("10.0.0.9");
    packet.to = kRouter;
    packet.envelope.hop_limit = 9;
    return golden::build(packet);
  }
  // The pipeline drops every message, because there is no route table.
  void receive(const golden::Bytes& bytes, unsigned n) {
    std::vector<rte_mbuf*> burst;
    for (unsigned i = 0; i < n; ++i) {
      rte_mbuf* frame = rte_pktmbuf_alloc(pool());
      ASSERT_NE(frame, nullptr);
      char* data = rte_pktmbuf_append(frame, static_cast<std::uint16_t>(bytes.size()));
      std::memcpy(data, bytes.data(), bytes.size());
      burst.push_back(frame);
    }
    pipeline->receive(0, burst.data(), n, cpu::cycles());
  }
  // Removes the records from the ring, and returns their number.
  static unsigned records() {
    link::TimedTrace record;
    unsigned n = 0;
    while (rte_ring_sc_dequeue_elem(ring(), &record, sizeof record) == 0)
      ++n;
    return n;
  }
  void expect_five_records(const golden::Bytes& bytes) {
    tables->publish(std::make_unique<const TraceFilter>(Id{}, Id{}, 5, 1));
    receive(bytes, 8);
    EXPECT_EQ(records(), kRoom);
    receive(bytes, 8);
    EXPECT_EQ(records(), 5 - kRoom);
    receive(bytes, 8);
    EXPECT_EQ(records(), 0u);
    EXPECT_EQ(counters->traced, 5u);
  }

  PortTable ports;
  std::unique_ptr<Tables> tables =
      std::move(*Tables::create({.routes = 64, .adjacencies = 64, .groups = 8}));
  std::unique_ptr<link::WorkerCounters> counters = std::make_unique<link::WorkerCounters>();
  std::unique_ptr<Pipeline> pipeline;
};

TEST_F(TraceLossTest, LostRecordsOfMessagesAreReplaced) {
  expect_five_records(message());
}

TEST_F(TraceLossTest, LostRecordsOfBrokenFramesAreReplaced) {
  golden::Bytes frame = message();
  constexpr std::size_t kEnvelope = sizeof(EthernetHeader) + sizeof(Ipv4Header) + sizeof(UdpHeader);
  frame[kEnvelope] = 0x24;  // an unknown version
  expect_five_records(frame);
}

}  // namespace
}  // namespace sluice::dataplane
