// Tests how each kind of card is configured. The rows are what the drivers of DPDK 22.11.11 report,
// from the function in their sources that fills in rte_eth_dev_info (drivers/net/*).
#include "dataplane/io/device_plan.hpp"

#include <gtest/gtest.h>

#include <string>

#include "dataplane/io/buffer_room.hpp"
#include "dataplane/io/multicast_groups.hpp"

namespace sluice::dataplane {
namespace {

struct Descriptors {
  std::uint16_t min;
  std::uint16_t max;
  std::uint16_t align;
};

struct Card {
  const char* name;
  const char* driver;
  std::uint16_t rx_queues;
  std::uint16_t tx_queues;
  std::uint16_t max_mtu;
  Descriptors rx;
  Descriptors tx;
  std::uint16_t redirection;  // entries of the table for receive side scaling
  std::uint64_t rss;
  std::uint8_t drops;  // rx_drop_en by default

  // Expected with 3 workers, and with 20.
  std::uint16_t rx_of_3;
  std::uint16_t rx_of_20;
  // Expected with 1500 descriptors.
  std::uint16_t rx_descriptors;
  std::uint16_t tx_descriptors;
};

constexpr std::uint64_t kUdp = RTE_ETH_RSS_NONFRAG_IPV4_UDP | RTE_ETH_RSS_NONFRAG_IPV6_UDP;

constexpr Card kCards[] = {
    {"82599",
     "net_ixgbe",
     128,
     64,
     15854,
     {32, 4096, 8},
     {32, 4096, 8},
     128,
     kUdp,
     0,  //
     3,
     16,
     1504,
     1504},
    {"x550",
     "net_ixgbe",
     64,
     64,
     15854,
     {32, 4096, 8},
     {32, 4096, 8},
     512,
     kUdp,
     0,  //
     3,
     20,
     1504,
     1504},
    {"x710",
     "net_i40e",
     64,
     64,
     9702,
     {64, 4096, 32},
     {64, 4096, 32},
     512,
     kUdp,
     0,  //
     3,
     20,
     1504,
     1504},
    {"e810",
     "net_ice",
     256,
     256,
     9702,
     {64, 4096, 32},
     {64, 4096, 32},
     2048,
     kUdp,
     0,  //
     3,
     20,
     1504,
     1504},
    {"iavf",
     "net_iavf",
     256,
     256,
     9702,
     {64, 4096, 32},
     {64, 4096, 32},
     64,
     kUdp,
     0,  //
     3,
     20,
     1504,
     1504},
    {"connectx",
     "mlx5_pci",
     1024,
     1024,
     9978,
     {0, 32768, 1},
     {0, 32768, 1},
     512,
     kUdp,
     0,  //
     3,
     20,
     1500,
     1500},
    {"bnxt",
     "net_bnxt",
     74,
     74,
     9574,
     {16, 8192, 1},
     {16, 4096, 1},
     128,
     kUdp,
     1,  //
     3,
     20,
     1500,
     1500},
    {"ena",
     "net_ena",
     8,
     8,
     9216,
     {128, 8192, 1},
     {128, 1024, 1},
     128,
     kUdp,
     0,  //
     3,
     8,
     1024,
     1024},
    {"vmxnet3",
     "net_vmxnet3",
     16,
     8,
     9000,
     {128, 4096, 1},
     {512, 4096, 1},
     0,
     kUdp,
     0,  //
     2,
     16,
     1500,
     1500},
    {"vmxnet3v6",
     "net_vmxnet3",
     32,
     32,
     9190,
     {128, 4096, 1},
     {512, 4096, 1},
     0,
     kUdp,
     0,  //
     3,
     20,
     1500,
     1500},
    {"virtio",
     "net_virtio",
     4,
     4,
     9698,
     {32, 32768, 1},
     {32, 32768, 1},
     0,
     0,
     0,  //
     3,
     4,
     1500,
     1500},
    {"i225",
     "net_igc",
     4,
     4,
     9706,
     {8, 32768, 8},
     {8, 32768, 8},
     128,
     kUdp,
     0,  //
     3,
     4,
     1504,
     1504},
};

constexpr Card kI350 = {
    "i350", "net_e1000_igb", 8, 8, 16361, {32, 4096, 8}, {32, 4096, 8}, 128, kUdp, 0, 3, 8, 1504,
    1504};

rte_eth_dev_info info_of(const Card& card) {
  rte_eth_dev_info info{};
  info.driver_name = card.driver;
  info.min_mtu = 68;
  info.max_mtu = card.max_mtu;
  info.max_rx_queues = card.rx_queues;
  info.max_tx_queues = card.tx_queues;
  info.rx_desc_lim = {.nb_max = card.rx.max, .nb_min = card.rx.min, .nb_align = card.rx.align};
  info.tx_desc_lim = {.nb_max = card.tx.max, .nb_min = card.tx.min, .nb_align = card.tx.align};
  info.reta_size = card.redirection;
  info.flow_type_rss_offloads = card.rss;
  info.default_rxconf.rx_drop_en = card.drops;
  info.default_rxconf.rx_free_thresh = 32;
  info.tx_offload_capa = RTE_ETH_TX_OFFLOAD_MULTI_SEGS | RTE_ETH_TX_OFFLOAD_MBUF_FAST_FREE;
  return info;
}

DeviceWish wish_of(std::uint16_t workers, std::uint32_t mtu = 1500) {
  DeviceWish wish{.mtu = mtu, .descriptors = 1500, .buffer_bytes = buffer_room(mtu)};
  for (std::uint16_t worker = 0; worker < workers; ++worker)
    wish.queues.serving.push_back(worker);
  wish.queues.workers = workers;
  return wish;
}

class DevicePlans : public testing::TestWithParam<Card> {};

TEST_P(DevicePlans, QueuesAreWhatTheDriverAccepts) {
  const auto& card = GetParam();
  const auto three = plan_device(info_of(card), wish_of(3));
  ASSERT_TRUE(three);
  EXPECT_EQ(three->queues.rx_queues, card.rx_of_3);
  EXPECT_FALSE(three->queues.dispatch);
  const auto twenty = plan_device(info_of(card), wish_of(20));
  ASSERT_TRUE(twenty);
  EXPECT_EQ(twenty->queues.rx_queues, card.rx_of_20);
  EXPECT_LE(twenty->queues.tx_queues, card.tx_queues);
  const auto rss = three->conf.rx_adv_conf.rss_conf.rss_hf;
  EXPECT_EQ(rss, card.rss) << "only what the card offers";
}

TEST_P(DevicePlans, DescriptorsFitTheRings) {
  const auto& card = GetParam();
  const auto plan = plan_device(info_of(card), wish_of(1));
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->rx_descriptors, card.rx_descriptors);
  EXPECT_EQ(plan->tx_descriptors, card.tx_descriptors);
}

TEST_P(DevicePlans, SpareBuffersRoundTheReceiveRingUp) {
  auto wish = wish_of(1);
  wish.descriptors = 800;
  wish.rounds_up = true;
  const auto plan = plan_device(info_of(GetParam()), wish);
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->rx_descriptors, 1024);
  EXPECT_GE(plan->tx_descriptors, 800);
}

TEST_P(DevicePlans, AFullQueueNeverStopsTheOthers) {
  const auto plan = plan_device(info_of(GetParam()), wish_of(2));
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->rx.rx_drop_en, 1);
  EXPECT_EQ(plan->rx.rx_free_thresh, 32) << "the rest is the driver's default";
}

TEST_P(DevicePlans, OneBufferHoldsAFrameOfEveryMtu) {
  for (const std::uint32_t mtu : {1500U, 2026U, 4000U, 9000U}) {
    const auto plan = plan_device(info_of(GetParam()), wish_of(1, mtu));
    ASSERT_TRUE(plan);
    EXPECT_GE(plan->longest_frame, frame_bytes(mtu)) << mtu;
  }
}

TEST_P(DevicePlans, NothingSwitchesTheFastTransmitCodeOff) {
  const auto plan = plan_device(info_of(GetParam()), wish_of(1));
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->conf.txmode.offloads, 0U);
  EXPECT_FALSE(plan->sends_segments());
}

INSTANTIATE_TEST_SUITE_P(I350, DevicePlans, testing::Values(kI350));
INSTANTIATE_TEST_SUITE_P(Cards, DevicePlans, testing::ValuesIn(kCards),
                         [](const auto& row) { return std::string(row.param.name); });

TEST(DevicePlan, ATransmitRingIsMadeOfWholeSteps) {
  auto info = info_of(kCards[0]);
  info.default_txconf.tx_rs_thresh = 32;
  auto wish = wish_of(1);
  for (const auto& [wanted, got] :
       {std::pair{64U, 64}, {1000U, 1024}, {2000U, 2016}, {3000U, 3008}, {32768U, 4096}}) {
    wish.descriptors = wanted;
    EXPECT_EQ(plan_device(info, wish)->tx_descriptors, got);
  }
}

TEST(DevicePlan, QueuesWithoutAnInterruptOfTheirOwnArePolled) {
  const auto sleeps = [](const char* driver, std::uint16_t workers) {
    Card card = kCards[1];
    card.driver = driver;
    auto wish = wish_of(workers);
    wish.rx_interrupts = true;
    return plan_device(info_of(card), wish)->conf.intr_conf.rxq != 0;
  };
  EXPECT_TRUE(sleeps("net_ixgbe_vf", 1));
  EXPECT_FALSE(sleeps("net_ixgbe_vf", 2));
  EXPECT_TRUE(sleeps("net_ixgbe", 16));
  EXPECT_FALSE(sleeps("net_ixgbe", 17));
}

TEST(DevicePlan, OnlyVirtualFunctionsWithAVlanFilterIt) {
  const auto filters = [](const char* driver, bool has_vlan) {
    auto info = info_of(kI350);
    info.driver_name = driver;
    info.rx_offload_capa = RTE_ETH_RX_OFFLOAD_VLAN_FILTER | RTE_ETH_RX_OFFLOAD_VLAN_STRIP;
    auto wish = wish_of(1);
    wish.has_vlan = has_vlan;
    return plan_device(info, wish)->conf.rxmode.offloads;
  };
  for (const char* driver : {"net_ixgbe_vf", "net_iavf", "net_e1000_igb_vf"}) {
    EXPECT_EQ(filters(driver, true), RTE_ETH_RX_OFFLOAD_VLAN_FILTER) << driver;
    EXPECT_EQ(filters(driver, false), 0U) << driver;
  }
  EXPECT_EQ(filters("net_ixgbe", true), 0U);
}

// The driver rounds buffers down to a power of two, so a jumbo frame would need one of 16 KiB.
TEST(DevicePlan, JumboFramesOfAnE1000eAreKnownToBeSplit) {
  Card card = kCards[0];
  card.driver = "net_e1000_em";
  const auto plan = plan_device(info_of(card), wish_of(1, 9000));
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->longest_frame, 8192U);
}

TEST(DevicePlan, VirtioHasAsManyReceiveAsTransmitQueues) {
  const Card& virtio = kCards[10];
  auto wish = wish_of(3);
  wish.queues.serving = {1};
  const auto plan = plan_device(info_of(virtio), wish);
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->queues.rx_queues, 3);
  EXPECT_EQ(plan->queues.tx_queues, 3);
}

TEST(DevicePlan, SoftwarePortsShareThePayloadOfCopies) {
  const auto device = parse_device("net_tap0");
  ASSERT_TRUE(device);
  auto wish = wish_of(2);
  wish.software = device->driver;
  const auto plan = plan_device(info_of(kCards[0]), wish);
  ASSERT_TRUE(plan);
  EXPECT_TRUE(plan->sends_segments());
  EXPECT_EQ(plan->rx_descriptors, 64);
  EXPECT_EQ(plan->rx.rx_drop_en, 0);
}

TEST(DevicePlan, AnMtuThatTheCardLacksIsRefused) {
  const auto plan = plan_device(info_of(kCards[8]), wish_of(1, 9100));
  ASSERT_FALSE(plan);
  EXPECT_NE(plan.error().message().find("68 to 9000"), std::string::npos);
}

TEST(DevicePlan, APortIsFoundByItsNameOrByItsDevice) {
  const std::vector<NamedPort> ports = {{0, "0000:03:00.0_bond0", "0000:03:00.0"},
                                        {1, "mlx4_0 port 1", "0000:04:00.0"},
                                        {2, "mlx4_0 port 2", "0000:04:00.0"},
                                        {3, "net_tap0", "net_tap0"},
                                        {4, "0000:05:00.0_representor_vf0", "0000:05:00.0"},
                                        {5, "0000:05:00.0", "0000:05:00.0"}};
  EXPECT_EQ(find_port("0000:03:00.0", ports), 0) << "mlx5 in a kernel bond";
  EXPECT_EQ(find_port("0000:04:00.0", ports), 1) << "mlx4";
  EXPECT_EQ(find_port("net_tap0", ports), 3);
  EXPECT_EQ(find_port("0000:05:00.0", ports), 5) << "its own port comes before others";
  EXPECT_EQ(find_port("0000:06:00.0", ports), std::nullopt);
}

TEST(DevicePlan, MemoryOfAnotherNodeServesWhenTheCardsNodeHasNone) {
  std::vector<int> asked;
  const auto set_up = [&](int result_on_node) {
    asked.clear();
    return on_node_or_any(1, [&](int node) {
      asked.push_back(node);
      return node == 1 ? result_on_node : 0;
    });
  };
  EXPECT_EQ(set_up(-ENOMEM), 0);
  EXPECT_EQ(asked, (std::vector<int>{1, -1}));
  EXPECT_EQ(set_up(-EINVAL), -EINVAL) << "another failure stays one";
  EXPECT_EQ(asked, std::vector<int>{1});
}

TEST(MulticastGroups, AreThoseOfNeighbourDiscovery) {
  std::array<std::uint8_t, 16> address{0xfd, 0x77};
  address[13] = 0xaa;
  address[15] = 0x01;
  const std::vector<config::Prefix> addresses = {
      {IpAddress::v4(Big32(std::uint32_t{0x0a000001})), 24},
      {IpAddress::v6(address), 64},
      {IpAddress::v6(address), 64}};
  EXPECT_EQ(
      multicast_groups({2, 0x77, 0, 1, 2, 3}, addresses),
      (std::vector<MacAddress>{
          {0x33, 0x33, 0, 0, 0, 1}, {0x33, 0x33, 0xff, 1, 2, 3}, {0x33, 0x33, 0xff, 0xaa, 0, 1}}));
}

}  // namespace
}  // namespace sluice::dataplane
