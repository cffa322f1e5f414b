// Groups the frames of a burst into the packets that Linux is given. Messages of equal length to
// one receiver become one packet, even if messages to other receivers lie between them. The last
// message of a packet may be shorter. Each receiver's messages stay in order. One worker.
#pragma once

#include <rte_mbuf.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "dataplane/io/packet/peers.hpp"
#include "dataplane/io/packet/udp_frame.hpp"

namespace sluice::dataplane {

class Joiner {
 public:
  static constexpr std::size_t kMostFrames = 64;  // also the limit of a packet in Linux 6.2

  struct Packet {
    std::uint64_t frames = 0;  // one bit for each position in the burst
    FrameBytes first = {};
    // The remaining fields are valid only if the first frame can be joined.
    UdpLayout layout = {};
    std::size_t payload_bytes = 0;  // of all frames
    bool is_closed = false;

    std::size_t segment_bytes() const noexcept { return layout.end - layout.payload(); }
  };

  explicit Joiner(const OffloadPeers& peers) noexcept : peers_(peers) {}

  // Groups the frames whose bits are set in `chosen`; without `joins`, each gets its own packet.
  // The packets are ordered by their first frames, and are valid until the next call.
  std::span<const Packet> group(rte_mbuf* const* frames, std::uint64_t chosen, bool joins) noexcept;

 private:
  bool is_joinable(const rte_mbuf& frame, const UdpLayout& layout) const noexcept;

  const OffloadPeers& peers_;
  std::array<Packet, kMostFrames> packets_;
};

}  // namespace sluice::dataplane
