// Cuts apart the messages that reach an AF_PACKET port as one datagram. A sender can hand Linux
// many datagrams joined into one (UDP_SEGMENT), as the agents' library does, and leave the cutting
// to the network card. A veth has no card, so they arrive joined. Their envelopes tell where each
// one ends. PACKET_VNET_HDR would tell that too, but Linux before 6.2 then drops these packets.
//
// DPDK gets only the beginning of a frame that is longer than a slot of its ring. The kernel is
// asked to queue the whole of such frames at the socket, where this class reads them. This also
// completes jumbo frames. The order of frames stays. Each receive queue has one, for its worker.
#pragma once

#include <rte_mbuf.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "dataplane/io/packet/udp_frame.hpp"
#include "sluice/base/cacheline.hpp"

namespace sluice::dataplane {

class alignas(kCacheLineBytes) JoinedDatagrams {
 public:
  // `socket` has the whole frames, and stays the caller's. `slot_bytes` is the driver's framesz.
  JoinedDatagrams(int socket, std::size_t slot_bytes, std::uint16_t message_port) noexcept
      : socket_(socket), slot_bytes_(slot_bytes), message_port_(message_port) {}
  ~JoinedDatagrams();
  JoinedDatagrams(const JoinedDatagrams&) = delete;
  JoinedDatagrams& operator=(const JoinedDatagrams&) = delete;

  // Takes `n` received frames, and puts up to `capacity` in their place; returns how many. The rest
  // waits for the next call. Fewer than `capacity`: nothing waits.
  std::uint16_t pass(rte_mbuf** frames, std::uint16_t n, std::uint16_t capacity) noexcept;
  // Frames for which there was no room or no buffer. Any thread; relaxed, as it is only a counter.
  std::uint64_t lost() const noexcept { return lost_.load(std::memory_order_relaxed); }

  static constexpr std::size_t kMostWaiting = 512;  // as many as DPDK's ring has by default
  static constexpr std::size_t kUsualSlotBytes = 2048;

 private:
  UdpLayout layout_of(FrameBytes frame) const noexcept;
  bool is_beginning(FrameBytes frame, const UdpLayout& layout) const noexcept;
  bool is_suspect(const rte_mbuf& frame) const noexcept;
  FrameBytes read_whole(const rte_mbuf& frame, const UdpLayout& layout) noexcept;
  bool begin_cutting(rte_mbuf* frame) noexcept;
  rte_mbuf* cut_next() noexcept;
  void count_lost() noexcept { lost_.store(lost() + 1, std::memory_order_relaxed); }

  int socket_;
  std::size_t slot_bytes_;
  std::uint16_t message_port_;
  std::array<rte_mbuf*, kMostWaiting> waiting_{};
  std::size_t first_ = 0;
  std::size_t count_ = 0;
  rte_mbuf* joined_ = nullptr;  // is being cut, and has the headers for the pieces
  UdpLayout layout_;            // of joined_
  FrameBytes rest_;             // its remaining messages
  std::uint16_t pieces_ = 0;
  std::atomic<std::uint64_t> lost_{0};
  std::array<std::uint8_t, (1 << 16) + 64> whole_{};  // the longest IP packet, and its headers
};

}  // namespace sluice::dataplane
