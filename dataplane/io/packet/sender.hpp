// One transmit queue of an AF_PACKET device. It hands a burst to Linux in one system call, with
// joined messages as UDP GSO packets. Linux before 6.2 rejects such a packet, and so does an
// interface without segmentation offload. The messages are then sent one by one, and joining is
// tried again at growing intervals. One worker; any thread may read the counters.
#pragma once

#include <linux/if_packet.h>
#include <rte_mbuf.h>
#include <sys/socket.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "dataplane/io/packet/joiner.hpp"
#include "sluice/base/cacheline.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::dataplane {

// The kernel's virtio_net_hdr, whose header file is not valid C++.
struct VnetHeader {
  static constexpr std::uint8_t kNeedsChecksum = 1;  // VIRTIO_NET_HDR_F_NEEDS_CSUM
  static constexpr std::uint8_t kGsoUdp = 5;         // VIRTIO_NET_HDR_GSO_UDP_L4

  std::uint8_t flags = 0;
  std::uint8_t gso_type = 0;
  std::uint16_t header_bytes = 0;
  std::uint16_t segment_bytes = 0;
  std::uint16_t checksum_start = 0;
  std::uint16_t checksum_offset = 0;
};
static_assert(sizeof(VnetHeader) == 10);

class alignas(kCacheLineBytes) PacketSender {
 public:
  struct Options {
    unsigned ifindex = 0;
    std::uint64_t sent_flag = 0;  // a bit of the mbufs' ol_flags that this class may use
    int (*send)(int, mmsghdr*, unsigned, int) = ::sendmmsg;
    std::uint64_t (*now_ns)() = monotonic_ns;
  };
  // Read these with link::read().
  struct Counters {
    std::uint64_t frames = 0;
    std::uint64_t bytes = 0;
    std::uint64_t errors = 0;
    std::uint64_t joined_packets = 0;
    std::uint64_t joined_frames = 0;  // included in `frames`
    std::uint64_t rejected_packets = 0;
  };

  // `socket` is a packet socket with PACKET_VNET_HDR.
  PacketSender(UniqueFd socket, const OffloadPeers& peers, const Options& options) noexcept
      : socket_(std::move(socket)), options_(options), joiner_(peers) {}

  // Like rte_eth_tx_burst(): frees the first frames and returns their number. The caller keeps the
  // others, because the socket is full.
  std::uint16_t transmit(rte_mbuf** frames, std::uint16_t n) noexcept;
  const Counters& counters() const noexcept { return counters_; }

 private:
  static constexpr std::size_t kMost = Joiner::kMostFrames;
  static constexpr std::size_t kMostSegments = 7;  // of an mbuf chain
  static constexpr std::uint64_t kFirstPauseNs = kNsPerMs;
  static constexpr std::uint64_t kLongestPauseNs = 60 * kNsPerSecond;

  struct Head {
    VnetHeader vnet;
    std::array<std::uint8_t, kLongestUdpHeaders> headers;  // only of a joined packet
  };

  unsigned transmit_some(rte_mbuf** frames, unsigned n) noexcept;
  std::uint64_t send(rte_mbuf* const* frames, std::uint64_t unsent) noexcept;
  void describe(rte_mbuf* const* frames, std::span<const Joiner::Packet> packets) noexcept;
  void note_sent(rte_mbuf* const* frames, const Joiner::Packet& packet) noexcept;
  void pause_joining() noexcept;

  UniqueFd socket_;
  Options options_;
  Joiner joiner_;
  Counters counters_;
  std::uint64_t pause_ns_ = 0;  // 0: Linux has accepted the last joined packet
  std::uint64_t paused_until_ns_ = 0;
  std::array<mmsghdr, kMost> messages_{};
  std::array<sockaddr_ll, kMost> addresses_{};
  std::array<Head, kMost> heads_{};
  std::array<iovec, (1 + kMostSegments) * kMost> vectors_{};
};

}  // namespace sluice::dataplane
