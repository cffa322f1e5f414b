// The transmit side of AF_PACKET ports, against a simulated kernel that segments what it is given.
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <random>
#include <vector>

#include "dataplane/io/packet/sender.hpp"
#include "dataplane/io/partial_checksum.hpp"
#include "tests/golden/packet.hpp"
#include "tests/support/eal.hpp"

namespace sluice::dataplane::packet_sender_test {
namespace {

using golden::Bytes;
using golden::Packet;
using Sizes = std::vector<std::size_t>;

struct Kernel {
  int gso_error = 0;
  std::size_t room = SIZE_MAX;  // in packets
  std::size_t longest = SIZE_MAX;
  std::uint64_t now_ns = 1;
  Sizes packets;  // the number of datagrams in each
  std::vector<Bytes> wire;

  // Returns 0, or the error.
  int take(const msghdr& message) {
    Bytes all;
    for (const iovec& part : std::span(message.msg_iov, message.msg_iovlen)) {
      const auto* bytes = static_cast<const std::uint8_t*>(part.iov_base);
      all.insert(all.end(), bytes, bytes + part.iov_len);
    }
    const auto vnet = load<VnetHeader>(all.data());
    all.erase(all.begin(), all.begin() + sizeof vnet);
    if (room == 0) return EAGAIN;
    if (all.size() > longest) return ENOBUFS;
    if (vnet.gso_type != 0 && gso_error != 0) return gso_error;
    --room;
    const std::size_t before = wire.size();
    vnet.gso_type == 0 ? wire.push_back(all) : segment(vnet, all);
    packets.push_back(wire.size() - before);
    return 0;
  }

  void segment(const VnetHeader& vnet, const Bytes& all) {
    const auto layout = UdpLayout::of(all);
    ASSERT_EQ(layout.udp, vnet.checksum_start);
    ASSERT_EQ(layout.end, all.size());
    ASSERT_TRUE(layout.has_partial_checksum(all));
    for (std::size_t at = vnet.header_bytes; at < all.size(); at += vnet.segment_bytes) {
      const auto bytes = std::min<std::size_t>(vnet.segment_bytes, all.size() - at);
      Bytes& frame = wire.emplace_back(all.data(), all.data() + vnet.header_bytes);
      frame.insert(frame.end(), all.data() + at, all.data() + at + bytes);
      layout.resize(frame.data(), bytes, 0);
      complete_checksum(frame.data(), static_cast<std::uint32_t>(frame.size()));
    }
  }
} kernel;

int send_to_kernel(int /*socket*/, mmsghdr* messages, unsigned n, int /*flags*/) {
  for (unsigned i = 0; i < n; ++i) {
    errno = kernel.take(messages[i].msg_hdr);
    if (errno != 0) return i == 0 ? -1 : static_cast<int>(i);
  }
  return static_cast<int>(n);
}

// The agent's number is its UDP port, and also chooses the address family and the VLAN.
Packet to_agent(std::uint16_t agent, std::size_t payload = 100) {
  Packet packet;
  packet.vlan = agent & 2;
  packet.from = *parse_ip(agent % 2 == 0 ? "10.0.0.1" : "fd00::1");
  packet.to = *parse_ip(agent % 2 == 0 ? "10.0.0.2" : "fd00::2");
  packet.from_port = kDefaultMessagePort;
  packet.to_port = agent;
  packet.payload.assign(payload, 0x5a);
  return packet;
}

Bytes from_agent(std::uint16_t agent, bool is_partial) {
  Packet packet = to_agent(agent);
  std::swap(packet.from, packet.to);
  std::swap(packet.from_port, packet.to_port);
  Bytes frame = golden::build(packet);
  const auto layout = UdpLayout::of(frame);
  if (is_partial) layout.resize(frame.data(), layout.end - layout.payload(), 0);
  return frame;
}

class PacketSending : public ::testing::Test {
 protected:
  static constexpr unsigned kBuffers = 255;

  PacketSending() {
    testing::start_eal(128, {"--vdev=net_null0,no-rx=1"});  // as the other tests of the program
    pool_ = ::rte_pktmbuf_pool_create("sending", kBuffers, 0, 0, RTE_MBUF_DEFAULT_BUF_SIZE, -1);
    kernel = {};
    peers_.set_mode(config::Offload::kOn);
  }
  ~PacketSending() override {
    EXPECT_EQ(::rte_mempool_avail_count(pool_), kBuffers);
    ::rte_mempool_free(pool_);
  }

  rte_mbuf* buffer_of(FrameBytes bytes) {
    rte_mbuf* frame = ::rte_pktmbuf_alloc(pool_);
    std::ranges::copy(bytes, ::rte_pktmbuf_append(frame, static_cast<std::uint16_t>(bytes.size())));
    return frame;
  }
  void add(const Bytes& frame) { waiting_.push_back(buffer_of(offered_.emplace_back(frame))); }
  void add(Packet packet, unsigned count = 1) {
    for (; count != 0; --count) {
      packet.envelope.sequence.set(static_cast<std::uint32_t>(offered_.size()));
      add(golden::build(packet));
    }
  }
  Sizes transmit() {
    const auto n = sender_.transmit(waiting_.data(), static_cast<std::uint16_t>(waiting_.size()));
    waiting_.erase(waiting_.begin(), waiting_.begin() + n);
    return std::exchange(kernel.packets, {});
  }
  bool joins_for(std::uint16_t agent) {
    add(to_agent(agent), 2);
    return transmit() == Sizes{2};
  }
  bool each_agent_has_its_frames_in_order() {
    const auto agent_of = [](const Bytes& frame) {
      return UdpLayout::of(frame).header(frame).destination_port.get();
    };
    std::ranges::stable_sort(offered_, {}, agent_of);
    std::ranges::stable_sort(kernel.wire, {}, agent_of);
    return std::exchange(offered_, {}) == std::exchange(kernel.wire, {});
  }

  rte_mempool* pool_ = nullptr;
  OffloadPeers peers_{kDefaultMessagePort};
  PacketSender sender_{UniqueFd(),
                       peers_,
                       {.sent_flag = RTE_MBUF_F_FIRST_FREE, .send = send_to_kernel, .now_ns = [] {
                          return kernel.now_ns;
                        }}};
  std::vector<rte_mbuf*> waiting_;
  std::vector<Bytes> offered_;
};

TEST_F(PacketSending, InterleavedMessagesAreJoinedByReceiver) {
  for (unsigned i = 0; i < 40; ++i)
    add(to_agent(static_cast<std::uint16_t>(1 + i % 8)));
  EXPECT_EQ(transmit(), Sizes(8, 5));
  std::size_t bytes = 0;
  for (const Bytes& frame : offered_)
    bytes += frame.size();
  EXPECT_EQ(sender_.counters().bytes, bytes);
  EXPECT_EQ(sender_.counters().frames, 40U);
  EXPECT_TRUE(each_agent_has_its_frames_in_order());
}

TEST_F(PacketSending, APacketEndsWithAShorterMessageOrAtItsLimits) {
  for (const std::size_t bytes : {100, 100, 50, 50, 100})
    add(to_agent(1, bytes));
  EXPECT_EQ(transmit(), (Sizes{3, 1, 1}));
  add(to_agent(1, 1400), 50);
  EXPECT_EQ(transmit(), (Sizes{44, 6}));
  add(to_agent(1), 130);
  EXPECT_EQ(transmit(), (Sizes{64, 64, 2}));
  EXPECT_TRUE(each_agent_has_its_frames_in_order());
}

TEST_F(PacketSending, ACorruptedMessageKeepsItsWrongChecksum) {
  Bytes corrupted = golden::build(to_agent(1));
  corrupted.back() ^= 1;
  add(to_agent(1), 2);
  add(corrupted);
  add(to_agent(1), 2);
  EXPECT_EQ(transmit(), (Sizes{2, 1, 2}));
  EXPECT_EQ(kernel.wire, offered_);
}

TEST_F(PacketSending, ChainsAndOtherTrafficLeaveUnchanged) {
  Packet other = to_agent(1);
  other.from_port = 53;
  add(other, 2);
  add(Bytes(42, 0xff));
  const FrameBytes whole = offered_.emplace_back(golden::build(to_agent(1)));
  ::rte_pktmbuf_chain(waiting_.emplace_back(buffer_of(whole.first(130))),
                      buffer_of(whole.subspan(130)));
  EXPECT_EQ(transmit(), Sizes(4, 1));
  EXPECT_EQ(kernel.wire, offered_);
}

TEST_F(PacketSending, ByDefaultOnlySendersOfJoinedMessagesGetThem) {
  for (const std::uint16_t agent : {std::uint16_t{1}, std::uint16_t{2}}) {
    peers_.set_mode(config::Offload::kAuto);
    EXPECT_FALSE(joins_for(agent));
    Bytes joined = from_agent(agent, true);
    UdpLayout::of(joined).resize(joined.data(), 20'000, 0);
    peers_.learn(from_agent(agent, true));
    EXPECT_FALSE(joins_for(agent)) << "a switch in user space also passes partial checksums";
    peers_.learn(joined);
    peers_.learn(from_agent(agent, true));
    EXPECT_TRUE(joins_for(agent));
    EXPECT_FALSE(joins_for(static_cast<std::uint16_t>(agent + 4))) << "another port of the host";
    peers_.learn(from_agent(agent, false));
    EXPECT_FALSE(joins_for(agent));
    peers_.learn(joined);
    peers_.set_mode(config::Offload::kOff);
    EXPECT_FALSE(joins_for(agent));
  }
}

TEST_F(PacketSending, AnOlderKernelGetsSingleDatagramsAndFewAttempts) {
  kernel.gso_error = EINVAL;
  for (int second = 0; second < 600; ++second, kernel.now_ns += kNsPerSecond)
    ASSERT_FALSE(joins_for(1));
  EXPECT_LT(sender_.counters().rejected_packets, 30U);
  EXPECT_EQ(sender_.counters().errors, 0U);
  kernel.gso_error = 0;
  kernel.now_ns += 60 * kNsPerSecond;
  EXPECT_TRUE(joins_for(1));
  EXPECT_TRUE(each_agent_has_its_frames_in_order());
}

TEST_F(PacketSending, ARejectedFrameIsCountedAndBlocksNoOther) {
  kernel.longest = 1000;
  add(to_agent(1, 1200));
  add(to_agent(2));
  EXPECT_EQ(transmit(), Sizes{1});
  EXPECT_EQ(sender_.counters().errors, 1U);
}

TEST_F(PacketSending, AFullSocketNeitherLosesNorRepeatsNorReorders) {
  std::mt19937 random(60);
  for (int round = 0; round < 300; ++round) {
    for (auto left = random() % 130; left != 0; --left) {
      Packet packet = to_agent(static_cast<std::uint16_t>(1 + random() % 6),
                               random() % 4 == 0 ? random() % 1400 : 1001);
      if (random() % 16 == 0) packet.service = 32;
      if (random() % 16 == 0) packet.ttl = 1;
      if (random() % 16 == 0) packet.to_mac[5] = 1;
      add(packet);
    }
    for (; !waiting_.empty(); kernel.now_ns += kNsPerSecond) {
      kernel.room = random() % 8;
      kernel.gso_error = random() % 8 == 0 ? ENOBUFS : 0;
      transmit();
    }
    ASSERT_TRUE(each_agent_has_its_frames_in_order()) << round;
  }
  EXPECT_GT(sender_.counters().joined_packets, 1000U);
}

}  // namespace
}  // namespace sluice::dataplane::packet_sender_test
