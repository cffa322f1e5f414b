#include "dataplane/io/packet/joiner.hpp"

#include <bit>
#include <cstring>

namespace sluice::dataplane {
namespace {

constexpr std::size_t kMostPayloadBytes = UINT16_MAX - kLongestUdpHeaders;

bool is_same_flow(const Joiner::Packet& a, const Joiner::Packet& b) noexcept {
  const std::size_t udp = a.layout.udp;
  if (udp != b.layout.udp ||
      load<std::uint32_t>(&a.first[udp]) != load<std::uint32_t>(&b.first[udp]))
    return false;
  const FrameBytes addresses = a.layout.addresses(a.first);
  return std::memcmp(addresses.data(), b.layout.addresses(b.first).data(), addresses.size()) == 0;
}

// Compares the header fields that segmentation copies, apart from those that identify the flow.
bool has_same_headers(const Joiner::Packet& a, const Joiner::Packet& b) noexcept {
  const auto same = [&](std::size_t from, std::size_t to) {
    return std::memcmp(&a.first[from], &b.first[from], to - from) == 0;
  };
  const std::size_t ip = a.layout.ip;
  if (a.layout.is_v4) {
    return same(0, ip + offsetof(Ipv4Header, total_length)) &&
           same(ip + offsetof(Ipv4Header, fragment), ip + offsetof(Ipv4Header, checksum));
  }
  return same(0, ip + offsetof(Ipv6Header, payload_length)) &&
         same(ip + offsetof(Ipv6Header, next_header), ip + offsetof(Ipv6Header, source));
}

// Adds a single frame to the last packet of its flow, if it fits there.
bool append_to_flow(std::span<Joiner::Packet> packets, const Joiner::Packet& next) noexcept {
  for (std::size_t i = packets.size(); i-- > 0;) {
    Joiner::Packet& last = packets[i];
    if (!is_same_flow(last, next)) continue;
    if (last.is_closed || next.payload_bytes > last.segment_bytes() ||
        last.payload_bytes + next.payload_bytes > kMostPayloadBytes ||
        !has_same_headers(last, next)) {
      return false;
    }
    last.frames |= next.frames;
    last.payload_bytes += next.payload_bytes;
    last.is_closed = next.payload_bytes < last.segment_bytes();
    return true;
  }
  return false;
}

}  // namespace

std::span<const Joiner::Packet> Joiner::group(rte_mbuf* const* frames, std::uint64_t chosen,
                                              bool joins) noexcept {
  joins = joins && !std::has_single_bit(chosen);
  std::size_t count = 0;
  std::size_t first_open = 0;  // No message overtakes a frame that cannot be joined.
  for (; chosen != 0; chosen &= chosen - 1) {
    const int position = std::countr_zero(chosen);
    Packet& next = packets_[count];
    next = {.frames = std::uint64_t{1} << position, .first = first_segment(*frames[position])};
    if (joins) next.layout = UdpLayout::of(next.first);
    if (!is_joinable(*frames[position], next.layout)) {
      first_open = ++count;
      continue;
    }
    next.payload_bytes = next.segment_bytes();
    if (!append_to_flow(std::span(packets_).first(count).subspan(first_open), next)) ++count;
  }
  return std::span(packets_).first(count);
}

// Routers split a packet by its envelopes, so a datagram must end with its message. Segments get
// new checksums, so a corrupted datagram must travel alone for its receiver to detect the damage.
bool Joiner::is_joinable(const rte_mbuf& frame, const UdpLayout& layout) const noexcept {
  const FrameBytes bytes = first_segment(frame);
  if (layout.udp == 0 || frame.nb_segs != 1 || layout.end != bytes.size()) return false;
  const FrameBytes payload = bytes.subspan(layout.payload());
  return peers_.accepts(bytes, layout) && !payload.empty() &&
         first_message_bytes(payload) == payload.size() &&
         (layout.header(bytes).checksum.raw() == 0 || layout.has_valid_checksum(bytes));
}

}  // namespace sluice::dataplane
