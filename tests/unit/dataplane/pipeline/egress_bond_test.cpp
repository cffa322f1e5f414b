// Egress to a bond whose members are congested, stall, leave and return.
#include <gtest/gtest.h>
#include <rte_cycles.h>
#include <rte_dev.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "dataplane/pipeline/egress.hpp"
#include "sluice/cpu/cycle_rate.hpp"
#include "tests/golden/packet.hpp"
#include "tests/support/eal.hpp"

namespace sluice::dataplane::egress_bond_test {
namespace {

using Numbers = std::vector<std::uint32_t>;
constexpr std::uint16_t kMembers = 3;  // their DPDK ports are their positions
constexpr std::uint16_t kBondPort = 9;
constexpr unsigned kBuffers = 2047;
constexpr unsigned kEndless = 1'000'000;

struct Headers {
  EthernetHeader ethernet;
  Ipv4Header ip;
  UdpHeader udp;
  std::array<std::uint8_t, kEnvelopeBytes> envelope;
};

// The transmit callback of a null device, which frees the frames that it is given.
struct Member {
  unsigned room = 0;
  Numbers sent;
  Numbers* all = nullptr;
  bool leaves_nulls = false;  // for the frames that were sent, as AF_PACKET devices do

  static std::uint16_t send(std::uint16_t /*port*/, std::uint16_t /*queue*/, rte_mbuf** frames,
                            std::uint16_t n, void* context) {
    auto& member = *static_cast<Member*>(context);
    n = static_cast<std::uint16_t>(std::min<unsigned>(n, member.room));
    member.room -= n;
    for (unsigned i = 0; i < n; ++i) {
      member.sent.push_back(frames[i]->hash.fdir.hi);
      member.all->push_back(frames[i]->hash.fdir.hi);
      if (member.leaves_nulls) rte_pktmbuf_free(std::exchange(frames[i], nullptr));
    }
    return member.leaves_nulls ? 0 : n;
  }
};

struct EgressToBond : ::testing::Test {
  static void SetUpTestSuite() { testing::start_eal(64); }
  static std::string name_of(std::uint16_t member) { return "net_null" + std::to_string(member); }

  void SetUp() override {
    pool = rte_pktmbuf_pool_create("bond", kBuffers, 0, 0, 512, SOCKET_ID_ANY);
    ASSERT_NE(pool, nullptr);
    for (std::uint16_t id = 0; id < kMembers; ++id) {
      const rte_eth_conf conf{};
      ASSERT_EQ(rte_dev_probe(name_of(id).c_str()), 0);
      ASSERT_EQ(rte_eth_dev_configure(id, 0, 1, &conf), 0);
      ASSERT_EQ(rte_eth_tx_queue_setup(id, 0, 64, 0, nullptr), 0);
      ASSERT_EQ(rte_eth_dev_start(id), 0);
      member[id].all = &all;
      callbacks[id] = rte_eth_add_tx_callback(id, 0, Member::send, &member[id]);
    }
    ports.port[0] = {.dpdk_port = kBondPort, .bond = true};
    ports.index_of_dpdk_port[kBondPort] = 0;
    ports.up = 1;
    make_bond(2);
  }
  void TearDown() override {
    egress->drop_all();
    paths.reset();
    EXPECT_EQ(rte_mempool_in_use_count(pool), 0U);
    for (std::uint16_t id = 0; id < kMembers; ++id) {
      EXPECT_EQ(rte_eth_remove_tx_callback(id, 0, callbacks[id]), 0);
      EXPECT_EQ(rte_eth_dev_stop(id), 0);
      EXPECT_EQ(rte_eal_hotplug_remove("vdev", name_of(id).c_str()), 0);
    }
    rte_mempool_free(pool);
  }

  void make_bond(unsigned members) {
    paths = std::make_unique<TransmitPaths>(members);
    use((1U << members) - 1);
    const std::array<PortEgress, kMaxPorts> ways{{{.tx_queue = 0, .paths = paths.get()}}};
    egress = std::make_unique<Egress>(ports, ways, *counters);
  }
  void use(unsigned active, std::uint32_t settle_us = 0) const {
    MemberSet set;
    for (unsigned id = 0; id < paths->bond_members(); ++id)
      set.add(id, static_cast<std::uint16_t>(id), (active >> id & 1) != 0);
    paths->set_members(set, settle_us);
  }
  void make_room(unsigned first, unsigned second, unsigned third = 0) {
    member[0].room = first;
    member[1].room = second;
    member[2].room = third;
  }
  // The low byte of a frame's number is its flow, and its bucket. It has arrived at that port, too.
  rte_mbuf* frame(std::uint32_t number) const {
    rte_mbuf* made = rte_pktmbuf_alloc(pool);
    Headers headers{};
    headers.ethernet.type = Big16(kEtherTypeIpv4);
    headers.ip.version_and_length = 0x45;
    headers.ip.protocol = kIpProtocolUdp;
    headers.udp.destination_port = Big16(static_cast<std::uint8_t>(number));
    headers.envelope[offsetof(Envelope, version_and_length)] = kEnvelopeVersion << 4;
    store(rte_pktmbuf_append(made, sizeof headers), headers);
    made->port = kBondPort;
    made->hash.usr = Egress::tag(number % kMaxPorts, FrameRole::kForwarded, 0);
    made->hash.fdir.hi = number;
    return made;
  }
  void send(const Numbers& numbers) const {
    std::vector<rte_mbuf*> frames;
    for (const auto number : numbers)
      frames.push_back(frame(number));
    egress->send_complete(frames.data(), static_cast<unsigned>(frames.size()), false);
  }
  void flood(std::uint32_t number, unsigned count) const {
    for (; count != 0; --count)
      send({number});
  }
  Numbers counted() const {
    Numbers numbers;
    for (std::uint32_t port = 0; port < kMaxPorts; ++port)
      numbers.insert(numbers.end(), counters->port[port].forwarded, port);
    return numbers;
  }
  const QueueProgress& progress(unsigned position) const { return paths->progress(position)[0]; }

  std::array<Member, kMembers> member;
  std::array<const rte_eth_rxtx_callback*, kMembers> callbacks{};
  Numbers all;
  rte_mempool* pool = nullptr;
  PortTable ports;
  std::unique_ptr<TransmitPaths> paths;
  std::unique_ptr<link::WorkerCounters> counters = std::make_unique<link::WorkerCounters>();
  std::unique_ptr<Egress> egress;
};

TEST_F(EgressToBond, EachFrameIsSentOnceInOrderAndCountedWhenItLeaves) {
  make_room(2, 1);
  send({1, 2, 3, 4, 5, 6, 7, 8, 9, 10});
  EXPECT_EQ(counted(), (Numbers{1, 2, 4}));
  make_room(2, 0);
  EXPECT_TRUE(egress->drain());
  EXPECT_EQ(counted(), (Numbers{1, 2, 4, 6, 8}));
  EXPECT_FALSE(egress->drain());
  make_room(9, 9);
  EXPECT_TRUE(egress->drain());
  EXPECT_TRUE(egress->idle());
  EXPECT_EQ(counted(), (Numbers{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}));
  EXPECT_EQ(member[0].sent, (Numbers{2, 4, 6, 8, 10}));
  EXPECT_EQ(member[1].sent, (Numbers{1, 3, 5, 7, 9}));
  EXPECT_EQ(counters->port[0].egress_bytes, 10 * sizeof(Headers));
}

TEST_F(EgressToBond, FramesThatACallbackHasTakenCountAsSent) {
  member[0].leaves_nulls = member[1].leaves_nulls = true;
  make_room(1, 2);
  send({1, 2, 3, 4, 5});
  EXPECT_EQ(counted(), (Numbers{1, 2, 3}));
  make_room(9, 9);
  EXPECT_TRUE(egress->drain());
  EXPECT_EQ(counted(), (Numbers{1, 2, 3, 4, 5}));
  EXPECT_EQ(counters->port[0].egress_bytes, 5 * sizeof(Headers));
}

TEST_F(EgressToBond, RefusedFramesOfABurstKeepTheirTags) {
  for (std::uint32_t number = 1; number <= 4; ++number)
    egress->add(0, frame(number), sizeof(Headers), Egress::tag(number, FrameRole::kForwarded, 0));
  make_room(9, 0);
  Tally tally;
  egress->flush(tally);
  make_room(0, 9);
  EXPECT_TRUE(egress->drain());
  EXPECT_EQ(counted(), (Numbers{1, 3})) << "the others were counted in the burst's tally";
}

TEST_F(EgressToBond, AFullMemberCostsTheOtherNothing) {
  make_room(0, kEndless);
  for (unsigned i = 0; i < 600; ++i)
    send({0, 1});
  EXPECT_EQ(member[1].sent.size(), 600U);
  EXPECT_EQ(progress(0).dropped, 600 - ClassQueue::kLimit);
  EXPECT_EQ(progress(1).dropped, 0U);
  const Adjacency way{};
  EXPECT_TRUE(egress->refuses(way, 0, 0, Envelope{}));
  EXPECT_FALSE(egress->refuses(way, 0, 1, Envelope{}));
}

TEST_F(EgressToBond, FlowsStayInOrderWhileMembersComeAndGo) {
  constexpr std::uint32_t kFlows = 16, kRounds = 3000;
  make_bond(kMembers);
  std::mt19937 random(1);
  const auto below = [&](unsigned n) { return static_cast<unsigned>(random() % n); };
  for (std::uint32_t round = 0; round < kRounds; ++round) {
    if (below(20) == 0) use(below(8));
    make_room(below(2), below(4), below(6));
    send({(3 * round) << 8 | below(kFlows), (3 * round + 1) << 8 | below(kFlows)});
    if (below(2) == 0) egress->drain();
  }
  use(7);
  make_room(kEndless, kEndless, kEndless);
  egress->drain();
  EXPECT_EQ(all.size() + counters->port[0].egress_dropped, 2 * kRounds);
  EXPECT_GT(all.size(), kRounds);
  std::map<std::uint32_t, Numbers> flows;
  for (const auto number : all)
    flows[number & 0xff].push_back(number);
  for (const auto& [flow, numbers] : flows)
    EXPECT_TRUE(std::ranges::is_sorted(numbers)) << flow;
}

TEST_F(EgressToBond, AMemberThatJoinsWaitsForTheRingOfACongestedOne) {
  constexpr std::uint32_t kHourUs = 3'600'000'000;
  make_room(0, kEndless);
  use(1);
  send({1});
  use(3, kHourUs);
  egress->drain();
  EXPECT_TRUE(all.empty());
  use(1);
  egress->drain();
  use(3, 1000);
  while (!egress->idle())
    egress->drain();
  EXPECT_EQ(member[1].sent, Numbers{1});
  use(1);
  egress->drain();
  use(3, kHourUs);
  send({3});
  EXPECT_EQ(member[1].sent, (Numbers{1, 3})) << "without congestion, it does not wait";
}

TEST_F(EgressToBond, TheNewestLacpFrameGoesFirstAlsoWithoutAnActiveMember) {
  flood(0, 600);
  paths->post(0, frame(77));
  egress->drain();
  paths->post(0, frame(78));
  make_room(2, 0);
  egress->drain();
  EXPECT_EQ(member[0].sent, (Numbers{78, 0}));
  use(0);
  ports.up = 0;
  paths->post(1, frame(79));
  egress->drain();
  make_room(0, 1);
  EXPECT_FALSE(egress->drain()) << "it does not keep the worker awake";
  EXPECT_EQ(member[1].sent, Numbers{79});
}

TEST_F(EgressToBond, AStallGrowsOnlyWhileTheWorkerOffersFrames) {
  make_room(0, kEndless);
  send({0, 0, 1});
  egress->drain();
  rte_delay_ms(300);
  egress->drain();
  EXPECT_EQ(progress(0).stalled_tsc, cpu::cycles_per_second() / 10);
  EXPECT_EQ(progress(1).stalled_tsc, 0U);
  make_room(1, 0);
  egress->drain();
  EXPECT_EQ(progress(0).stalled_tsc, 0U) << "a slow member has not stalled";
}

TEST_F(EgressToBond, AStalledMemberReturnsBuffersThatHaveBecomeScarce) {
  flood(0, 600);
  egress->drain();
  EXPECT_EQ(rte_mempool_in_use_count(pool), ClassQueue::kLimit);
  std::vector<rte_mbuf*> others(rte_mempool_avail_count(pool));
  const auto n = static_cast<unsigned>(others.size());
  ASSERT_EQ(rte_pktmbuf_alloc_bulk(pool, others.data(), n), 0);
  rte_delay_ms(2);
  egress->drain();
  EXPECT_EQ(rte_mempool_avail_count(pool), ClassQueue::kLimit - kMaxBurst);
  rte_pktmbuf_free_bulk(others.data(), n);
  rte_delay_ms(2);
  egress->drain();
  flood(0, 600);
  EXPECT_EQ(rte_mempool_in_use_count(pool), ClassQueue::kLimit);
}

TEST_F(EgressToBond, PortsTakeTurnsAtTheRingToAnotherWorker) {
  rte_ring* ring = rte_ring_create("through", 8, SOCKET_ID_ANY, RING_F_SP_ENQ | RING_F_SC_DEQ);
  ports.port[1].dpdk_port = kBondPort + 1;
  ports.index_of_dpdk_port[kBondPort + 1] = 1;
  ports.up = 3;
  const std::array<PortEgress, kMaxPorts> ways{{{.through = ring}, {.through = ring}}};
  egress = std::make_unique<Egress>(ports, ways, *counters);
  flood(0, 400);
  rte_mbuf* other = frame(1);
  other->port = kBondPort + 1;
  egress->send_complete(&other, 1, false);
  for (unsigned round = 0; round < 3; ++round) {
    egress->drain();
    for (void* next = nullptr; rte_ring_dequeue(ring, &next) == 0;) {
      all.push_back(static_cast<rte_mbuf*>(next)->hash.fdir.hi);
      rte_pktmbuf_free(static_cast<rte_mbuf*>(next));
    }
  }
  EXPECT_EQ(std::ranges::count(all, 1U), 1);
  rte_ring_free(ring);
}

TEST(MemberChoice, OnlyTheBucketsOfAMemberThatLeavesMoveAndTheySpread) {
  const auto with = [](unsigned active) {
    MemberSet set;
    for (std::uint16_t position = 0; position < 4; ++position)
      set.add(position, position, (active >> position & 1) != 0);
    return assign_buckets(set, 4);
  };
  for (unsigned active = 1; active < 16; ++active) {
    const MemberOfBucket before = with(active);
    for (unsigned position = 0; position < 4; ++position) {
      const unsigned bit = 1U << position;
      const int share = (active & bit) != 0 ? 256 / std::popcount(active) : 0;
      EXPECT_NEAR(static_cast<int>(std::ranges::count(before, position)), share, share / 8.0);
      const MemberOfBucket after = with(active & ~bit);
      for (unsigned bucket = 0; bucket < before.size(); ++bucket)
        EXPECT_TRUE(before[bucket] == position || after[bucket] == before[bucket]);
    }
  }
}

TEST(MemberChoice, AFrameHasTheBucketOfItsNextHop) {
  for (const Family family : {Family::kIpv4, Family::kIpv6}) {
    for (const std::uint16_t vlan : std::array<std::uint16_t, 2>{0, 7}) {
      Adjacency way{};
      const std::size_t bytes = family == Family::kIpv4 ? 4 : 16;
      way.source[0] = 10;
      way.source[bytes - 1] = 1;
      way.destination[bytes - 2] = 99;
      golden::Packet packet;
      packet.vlan = vlan;
      packet.from = family == Family::kIpv4 ? IpAddress::v4(load<Big32>(&way.source))
                                            : IpAddress::v6(way.source);
      packet.to = family == Family::kIpv4 ? IpAddress::v4(load<Big32>(&way.destination))
                                          : IpAddress::v6(way.destination);
      packet.from_port = 7600;
      packet.to_port = 4711;
      const auto frame = golden::build(packet);
      const auto bucket = member_bucket(way, 7600 ^ 4711);
      EXPECT_EQ(member_bucket(frame.data(), frame.size()), bucket);
      EXPECT_EQ(member_bucket(frame.data(), golden::envelope_offset(packet)), bucket)
          << "a copy has only its headers in the first segment";
    }
  }
}

}  // namespace
}  // namespace sluice::dataplane::egress_bond_test
