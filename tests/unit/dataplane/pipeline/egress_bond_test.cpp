// Egress to a bond of which one member is congested. Its driver then refuses frames from the middle
// of a burst.
#include <gtest/gtest.h>
#include <rte_dev.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>

#include <algorithm>
#include <array>
#include <memory>
#include <vector>

#include "dataplane/pipeline/egress.hpp"
#include "tests/support/eal.hpp"

namespace sluice::dataplane::egress_bond_test {
namespace {

constexpr std::uint16_t kDpdkPort = 0;

// Like DPDK's bonding driver. The length of a frame is its number, and chooses the member.
// This is the transmit callback of a null device, which frees the frames that it is given.
struct Driver {
  std::array<unsigned, 2> room{};
  std::array<std::vector<std::uint32_t>, 2> sent;
  bool leaves_nulls = false;  // for the frames that were sent, as AF_PACKET members do

  static std::uint16_t send(std::uint16_t /*port*/, std::uint16_t /*queue*/, rte_mbuf** frames,
                            std::uint16_t n, void* context) {
    auto& driver = *static_cast<Driver*>(context);
    unsigned passed = 0;
    std::array<std::vector<rte_mbuf*>, 2> refused;
    for (unsigned i = 0; i < n; ++i) {
      const auto member = frames[i]->pkt_len % 2;
      if (driver.room[member] == 0) {
        refused[member].push_back(frames[i]);
        continue;
      }
      --driver.room[member];
      driver.sent[member].push_back(frames[i]->pkt_len);
      if (driver.leaves_nulls) {
        rte_pktmbuf_free(frames[i]);
        refused[member].push_back(nullptr);
      } else {
        frames[passed++] = frames[i];
      }
    }
    for (const auto& some : refused) {
      n = static_cast<std::uint16_t>(n - some.size());
      std::ranges::copy(some, frames + n);
    }
    return n;
  }
};

struct EgressToBond : ::testing::Test {
  static void SetUpTestSuite() { testing::start_eal(64); }
  void SetUp() override {
    pool = rte_pktmbuf_pool_create("bond", 63, 0, 0, RTE_MBUF_DEFAULT_BUF_SIZE, SOCKET_ID_ANY);
    ASSERT_NE(pool, nullptr);
    const rte_eth_conf conf{};
    ASSERT_EQ(rte_dev_probe("net_null0"), 0);
    ASSERT_EQ(rte_eth_dev_configure(kDpdkPort, 0, 1, &conf), 0);
    ASSERT_EQ(rte_eth_tx_queue_setup(kDpdkPort, 0, 64, 0, nullptr), 0);
    ASSERT_EQ(rte_eth_dev_start(kDpdkPort), 0);
    callback = rte_eth_add_tx_callback(kDpdkPort, 0, Driver::send, &driver);
    ASSERT_NE(callback, nullptr);
    ports.port[0] = {.dpdk_port = kDpdkPort, .bond = true};
    ports.index_of_dpdk_port[kDpdkPort] = 0;
    ports.up = 1;
    egress = std::make_unique<Egress>(ports, std::array<PortEgress, kMaxPorts>{{{.tx_queue = 0}}},
                                      *counters);
  }
  void TearDown() override {
    EXPECT_EQ(rte_eth_remove_tx_callback(kDpdkPort, 0, callback), 0);
    EXPECT_EQ(rte_eth_dev_stop(kDpdkPort), 0);
    EXPECT_EQ(rte_eal_hotplug_remove("vdev", "net_null0"), 0);
    rte_mempool_free(pool);
  }

  // Frame number n has arrived at port n.
  rte_mbuf* frame(std::uint32_t number) const {
    rte_mbuf* made = rte_pktmbuf_alloc(pool);
    made->pkt_len = number;
    made->port = kDpdkPort;
    made->hash.usr = Egress::tag(number, FrameRole::kForwarded, 0);
    return made;
  }
  std::vector<std::uint32_t> counted() const {
    std::vector<std::uint32_t> numbers;
    for (std::uint32_t port = 0; port < kMaxPorts; ++port)
      numbers.insert(numbers.end(), counters->port[port].forwarded, port);
    return numbers;
  }

  Driver driver;
  const rte_eth_rxtx_callback* callback = nullptr;
  rte_mempool* pool = nullptr;
  PortTable ports;
  std::unique_ptr<link::WorkerCounters> counters = std::make_unique<link::WorkerCounters>();
  std::unique_ptr<Egress> egress;
};

using Numbers = std::vector<std::uint32_t>;

TEST_F(EgressToBond, EachFrameIsSentOnceInOrderAndCountedWhenItLeaves) {
  std::vector<rte_mbuf*> frames;
  for (std::uint32_t number = 1; number <= 10; ++number)
    frames.push_back(frame(number));
  driver.room = {2, 1};
  egress->send_complete(frames.data(), 10, false);
  EXPECT_EQ(counted(), (Numbers{1, 2, 4}));
  driver.room = {2, 0};
  EXPECT_TRUE(egress->drain());
  EXPECT_EQ(counted(), (Numbers{1, 2, 4, 6, 8}));
  EXPECT_FALSE(egress->drain());
  driver.room = {9, 9};
  EXPECT_TRUE(egress->drain());
  EXPECT_TRUE(egress->idle());
  EXPECT_EQ(counted(), (Numbers{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}));
  EXPECT_EQ(driver.sent[0], (Numbers{2, 4, 6, 8, 10}));
  EXPECT_EQ(driver.sent[1], (Numbers{1, 3, 5, 7, 9}));
  EXPECT_EQ(counters->port[0].egress_bytes, 55U);
  EXPECT_EQ(rte_mempool_in_use_count(pool), 0U);
}

TEST_F(EgressToBond, FramesThatACallbackHasTakenCountAsSent) {
  std::array frames{frame(1), frame(2), frame(3), frame(4), frame(5)};
  driver.leaves_nulls = true;
  driver.room = {1, 2};
  egress->send_complete(frames.data(), 5, false);
  EXPECT_EQ(counted(), (Numbers{1, 2, 3}));
  driver.room = {9, 9};
  EXPECT_TRUE(egress->drain());
  EXPECT_EQ(counted(), (Numbers{1, 2, 3, 4, 5}));
  EXPECT_EQ(counters->port[0].egress_bytes, 15U);
  EXPECT_EQ(rte_mempool_in_use_count(pool), 0U);
}

TEST_F(EgressToBond, RefusedFramesOfABurstKeepTheirTags) {
  for (std::uint32_t number = 1; number <= 4; ++number)
    egress->add(0, frame(number), number, Egress::tag(number, FrameRole::kForwarded, 0));
  driver.room = {9, 0};
  Tally tally;
  egress->flush(tally);
  driver.room = {0, 9};
  EXPECT_TRUE(egress->drain());
  EXPECT_EQ(counted(), (Numbers{1, 3})) << "the others were counted in the burst's tally";
  EXPECT_EQ(rte_mempool_in_use_count(pool), 0U);
}

}  // namespace
}  // namespace sluice::dataplane::egress_bond_test
