#include "dataplane/io/joined_datagrams.hpp"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>
#include <random>
#include <vector>

#include "sluice/base/unique_fd.hpp"
#include "tests/golden/packet.hpp"
#include "tests/support/eal.hpp"

namespace sluice::dataplane::joined_test {
namespace {

using golden::Bytes;
using golden::Packet;

constexpr std::size_t kSlotBytes = 1982;  // what DPDK gets of a frame
constexpr unsigned kBuffers = 1023;

Packet message(bool v4, std::uint16_t vlan, std::size_t payload) {
  Packet packet;
  packet.vlan = vlan;
  packet.from = *parse_ip(v4 ? "10.0.0.2" : "fd00::2");
  packet.to = *parse_ip(v4 ? "10.0.0.1" : "fd00::1");
  packet.payload.assign(payload, 0xa5);
  return packet;
}

void put16(Bytes& frame, std::size_t at, std::size_t value) {
  store(&frame[at], Big16(static_cast<std::uint16_t>(value)));
}

// The frames that a card would send: `count` messages, of which the last is shorter.
std::vector<Bytes> apart(Packet packet, unsigned count) {
  std::vector<Bytes> frames;
  for (unsigned i = 0; i < count; ++i) {
    packet.envelope.sequence = Big32(i);
    if (i + 1 == count) packet.payload.resize(packet.payload.size() / 2);
    Bytes& frame = frames.emplace_back(golden::build(packet));
    if (!packet.from.is_v4()) continue;
    put16(frame, golden::ip_offset(packet) + offsetof(Ipv4Header, identification), i);
    golden::fix_ip_checksum(frame, packet);
  }
  return frames;
}

// The frame that a veth passes on in their place.
Bytes joined(const Packet& packet, const std::vector<Bytes>& frames) {
  const std::size_t ip = golden::ip_offset(packet);
  const std::size_t udp = golden::udp_offset(packet);
  Bytes all = frames.front();
  for (const Bytes& frame : std::span(frames).subspan(1))
    all.insert(all.end(), &frame[golden::envelope_offset(packet)], frame.data() + frame.size());
  const bool v4 = packet.from.is_v4();
  put16(all, ip + (v4 ? 2 : 4), all.size() - (v4 ? ip : udp));
  if (v4) golden::fix_ip_checksum(all, packet);
  put16(all, udp + offsetof(UdpHeader, length), all.size() - udp);
  Bytes pseudo(&all[ip + (v4 ? 12 : 8)], &all[udp]);
  pseudo.insert(pseudo.end(), {0, kIpProtocolUdp, all[udp + 4], all[udp + 5]});
  put16(all, udp + offsetof(UdpHeader, checksum), 0xffffU - golden::internet_checksum(pseudo));
  return all;
}

class Joined : public ::testing::Test {
 protected:
  Joined() {
    testing::start_eal(128, {"--vdev=net_null0,no-rx=1"});  // as the other tests of the program
    pool_ = ::rte_pktmbuf_pool_create("joined", kBuffers, 0, 0, RTE_MBUF_DEFAULT_BUF_SIZE, -1);
    std::array<int, 2> ends{};
    ::socketpair(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends.data());
    kernel_ = UniqueFd(ends[0]);
    socket_ = UniqueFd(ends[1]);
    cutter_ = std::make_unique<JoinedDatagrams>(socket_.get(), JoinedDatagrams::kUsualSlotBytes,
                                                kDefaultMessagePort);
  }
  ~Joined() override {
    cutter_.reset();
    EXPECT_EQ(::rte_mempool_avail_count(pool_), kBuffers);
    ::rte_mempool_free(pool_);
  }

  // The kernel queues the whole of a long frame, without its VLAN tag.
  void queue_whole(Bytes frame) const {
    if (load<EthernetHeader>(frame.data()).type.get() == kEtherTypeVlan)
      frame.erase(frame.begin() + 12, frame.begin() + 16);
    ASSERT_GT(::send(kernel_.get(), frame.data(), frame.size(), 0), 0);
  }
  // Passes one burst, and adds what comes out to `out_`. Returns how many.
  unsigned pass(const std::vector<Bytes>& frames, bool with_whole = true) {
    std::array<rte_mbuf*, 8> burst{};
    for (std::size_t i = 0; i < frames.size(); ++i) {
      if (with_whole && frames[i].size() > kSlotBytes) queue_whole(frames[i]);
      const auto bytes = static_cast<std::uint16_t>(std::min(frames[i].size(), kSlotBytes));
      burst.at(i) = ::rte_pktmbuf_alloc(pool_);
      std::memcpy(::rte_pktmbuf_append(burst[i], bytes), frames[i].data(), bytes);
    }
    const unsigned n =
        cutter_->pass(burst.data(), static_cast<std::uint16_t>(frames.size()), burst.size());
    for (rte_mbuf* frame : std::span(burst).first(n)) {
      const auto* data = rte_pktmbuf_mtod(frame, const std::uint8_t*);
      out_.emplace_back(data, data + frame->data_len);
      ::rte_pktmbuf_free(frame);
    }
    return n;
  }
  // Returns all that comes out until a burst is not full.
  std::vector<Bytes> receive(const std::vector<Bytes>& frames, bool with_whole = true) {
    for (unsigned n = pass(frames, with_whole); n == 8; n = pass({})) {
    }
    return std::exchange(out_, {});
  }

  rte_mempool* pool_ = nullptr;
  UniqueFd kernel_;
  UniqueFd socket_;
  std::unique_ptr<JoinedDatagrams> cutter_;
  std::vector<Bytes> out_;
};

TEST_F(Joined, ComeOutAsACardWouldSendThemAndInOrder) {
  for (const bool v4 : {true, false}) {
    for (const std::uint16_t vlan : {std::uint16_t{0}, std::uint16_t{100}}) {
      // All in one slot of the ring, and far more than a slot or a burst.
      for (const auto& [payload, count] : {std::pair{100U, 5U}, std::pair{1300U, 40U}}) {
        const Packet packet = message(v4, vlan, payload);
        const Bytes single = golden::build(packet);
        auto wanted = apart(packet, count);
        const Bytes all = joined(packet, wanted);
        wanted.insert(wanted.begin(), single);
        wanted.push_back(single);
        EXPECT_EQ(receive({single, all, single}), wanted) << v4 << " " << vlan << " " << count;
      }
    }
  }
  EXPECT_EQ(cutter_->lost(), 0U);
}

TEST_F(Joined, MergedWithTheChecksumOfTheirFirstDatagramAreSplitUnlessItIsWrong) {
  for (const bool v4 : {true, false}) {
    for (const auto& [payload, count] : {std::pair{101U, 2U}, std::pair{1300U, 40U}}) {
      const Packet packet = message(v4, 0, payload);
      const auto wanted = apart(packet, count);
      const std::size_t field = golden::udp_offset(packet) + offsetof(UdpHeader, checksum);
      Bytes merged = joined(packet, wanted);
      const Bytes partial = joined(packet, {wanted.front()});
      for (const Bytes& first : {partial, wanted.front()}) {
        std::copy_n(&first[field], 2, &merged[field]);
        EXPECT_EQ(receive({merged}), wanted) << v4 << " " << count;
      }
      merged[wanted.front().size() - 1] ^= 1;
      EXPECT_EQ(receive({merged}).size(), 1U) << v4 << " " << count;
    }
  }
}

TEST_F(Joined, OtherDatagramsStayAsTheyAre) {
  Packet packet = message(true, 0, 100);
  Bytes with_checksum = joined(packet, apart(packet, 3));
  with_checksum[golden::udp_offset(packet) + offsetof(UdpHeader, checksum)] ^= 1;
  auto frames = apart(packet, 3);
  frames[1][golden::envelope_offset(packet)] = 0;
  const Bytes with_other_bytes = joined(packet, frames);
  packet.to_port = 53;
  const std::vector all{with_checksum, with_other_bytes, joined(packet, apart(packet, 3))};
  EXPECT_EQ(receive(all), all);
}

TEST_F(Joined, ALostBeginningOrALostWholeCostsOnlyItsOwnMessages) {
  const Packet packet = message(true, 0, 1000);
  const auto frames = apart(packet, 4);
  queue_whole(joined(packet, apart(packet, 5)));
  EXPECT_EQ(receive({joined(packet, frames)}), frames);
  EXPECT_EQ(receive({joined(packet, frames)}, false).size(), 1U) << "the pipeline drops it";
  EXPECT_EQ(receive({joined(packet, frames)}), frames);
}

TEST_F(Joined, AFalseLengthCostsOnlyItsOwnFrame) {
  for (const bool v4 : {true, false}) {
    // One that fits into a slot, and one that does not.
    for (const std::size_t bytes : {std::size_t{200}, std::size_t{3000}}) {
      const Packet packet = message(v4, 0, 1000);
      Bytes shortened = joined(packet, apart(packet, 6));
      shortened.resize(bytes);
      auto wanted = apart(packet, 4);
      const auto out = receive({shortened, joined(packet, wanted)});
      shortened.resize(std::min(bytes, kSlotBytes));
      wanted.insert(wanted.begin(), shortened);
      EXPECT_EQ(out, wanted) << v4 << " " << bytes;
    }
  }
}

TEST_F(Joined, LongFramesOfOthersDoNotStayInTheSocket) {
  Packet packet = message(false, 0, 1000);
  packet.to_port = 443;
  EXPECT_EQ(receive({joined(packet, apart(packet, 30))}).size(), 1U);
  char byte = 0;
  EXPECT_EQ(::recv(socket_.get(), &byte, 1, 0), -1);
}

TEST_F(Joined, AFrameBeyondItsSlotIsCompletedIfItFitsItsBuffer) {
  for (const std::uint16_t port : {kDefaultMessagePort, std::uint16_t{443}}) {
    for (const bool v4 : {true, false}) {
      Packet packet = message(v4, v4 ? 0 : 7, 1900);
      packet.to_port = port;
      const std::vector<Bytes> frames{golden::build(packet)};
      ASSERT_GT(frames[0].size(), kSlotBytes);
      EXPECT_EQ(receive(frames), frames);
      packet.payload.resize(3000);
      EXPECT_EQ(receive({golden::build(packet)}).at(0).size(), kSlotBytes);
    }
  }
}

TEST_F(Joined, WhatFindsNoRoomIsCounted) {
  const Packet packet = message(true, 0, 10);
  const std::vector<Bytes> burst(8, joined(packet, apart(packet, 8)));
  constexpr unsigned kBursts = 100;
  for (unsigned i = 0; i < kBursts; ++i)
    pass(burst);
  const auto passed = receive({}).size();
  EXPECT_GT(cutter_->lost(), 0U);
  EXPECT_EQ(passed / 8 + cutter_->lost(), kBursts * 8);
}

TEST_F(Joined, DamagedFramesNeverGiveMoreBytesOfMessagesThanTheyHave) {
  std::mt19937 random(29);
  for (int round = 0; round < 3000; ++round) {
    const Packet packet = message(random() % 2 == 0, random() % 2 == 0 ? 0 : 7, random() % 700);
    Bytes frame = joined(packet, apart(packet, 2 + static_cast<unsigned>(random() % 4)));
    for (auto left = random() % 4; left > 0; --left)
      frame[random() % std::min<std::size_t>(frame.size(), 140)] =
          static_cast<std::uint8_t>(random());
    if (random() % 4 == 0) frame.resize(1 + random() % frame.size());
    const auto out = receive({frame});
    std::size_t bytes = 0;
    for (const Bytes& piece : out)
      bytes += piece.size();
    ASSERT_LE(bytes, frame.size() + out.size() * golden::envelope_offset(packet)) << round;
  }
}

}  // namespace
}  // namespace sluice::dataplane::joined_test
