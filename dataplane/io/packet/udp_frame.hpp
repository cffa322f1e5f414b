// Finds and edits the IP and UDP headers of a frame, for the code that splits and joins datagrams.
// The frames are untrusted. Pure functions; any thread.
#pragma once

#include <rte_mbuf.h>

#include <cstddef>
#include <cstdint>
#include <span>

#include "sluice/wire/inet.hpp"

namespace sluice::dataplane {

using FrameBytes = std::span<const std::uint8_t>;

inline constexpr std::size_t kLongestL2 = sizeof(EthernetHeader) + sizeof(VlanHeader);
inline constexpr std::size_t kLongestUdpHeaders =
    kLongestL2 + sizeof(Ipv6Header) + sizeof(UdpHeader);

inline FrameBytes first_segment(const rte_mbuf& frame) noexcept {
  return {rte_pktmbuf_mtod(&frame, const std::uint8_t*), frame.data_len};
}

// Returns the length of the message with which the bytes begin, or 0 if there is none.
std::size_t first_message_bytes(FrameBytes bytes) noexcept;

// The offsets of a frame's headers. The member functions need a layout with a UDP header.
struct UdpLayout {
  std::size_t ip = 0;
  std::size_t udp = 0;  // 0: the frame has no unfragmented UDP datagram with valid headers
  std::size_t end = 0;  // according to the IP header, so possibly beyond the frame; 0: not IP
  bool is_v4 = false;

  // A frame that is too short for any message has an empty layout.
  static UdpLayout of(FrameBytes frame) noexcept;

  std::size_t payload() const noexcept { return udp + sizeof(UdpHeader); }
  UdpHeader header(FrameBytes frame) const noexcept { return load<UdpHeader>(&frame[udp]); }
  // The source address, followed by the destination address.
  FrameBytes addresses(FrameBytes frame) const noexcept {
    return frame.first(udp).last(is_v4 ? 8 : 32);
  }
  // Whether the checksum field has what Linux writes when it leaves the checksum to the NIC.
  bool has_partial_checksum(FrameBytes frame) const noexcept;
  // The frame must be complete.
  bool has_valid_checksum(FrameBytes frame) const noexcept;
  // Whether the checksum field has the partial or complete checksum of a datagram with this
  // payload.
  bool has_checksum_for(FrameBytes frame, FrameBytes payload) const noexcept;
  // Rewrites the headers for another payload length, with a partial checksum. `id_step` is added to
  // the IPv4 identification.
  void resize(std::uint8_t* frame, std::size_t payload_bytes, std::uint16_t id_step) const noexcept;

 private:
  std::uint16_t pseudo_header_sum(FrameBytes frame, Big16 udp_bytes) const noexcept;
  std::uint16_t pseudo_header_sum(FrameBytes frame) const noexcept {
    return pseudo_header_sum(frame, header(frame).length);
  }
};

}  // namespace sluice::dataplane
