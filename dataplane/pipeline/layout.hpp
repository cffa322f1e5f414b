// The layouts of frames: with or without a VLAN tag, IPv4 or IPv6. The Ethernet header alone
// determines the layout of a message, because IP options and extension headers are refused. So
// locate() can tell where the envelopes of eight frames are before anything else is checked, and
// all later stages address the headers from the envelope. Pure; any thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "dataplane/pipeline/columns.hpp"
#include "dataplane/pipeline/parse.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::dataplane {

// Where the headers begin, counted from the envelope.
inline constexpr std::ptrdiff_t kUdpAt = -std::ptrdiff_t{sizeof(UdpHeader)};
inline constexpr std::ptrdiff_t kIpv4At = kUdpAt - std::ptrdiff_t{sizeof(Ipv4Header)};
inline constexpr std::ptrdiff_t kIpv6At = kUdpAt - std::ptrdiff_t{sizeof(Ipv6Header)};

// The vector stages read this much of each frame, however short it is, and up to six bytes before
// it. They ignore what does not belong to the frame. Every buffer has that room.
inline constexpr std::size_t kReadOfFrame = sizeof(EthernetHeader) + sizeof(VlanHeader) +
                                            sizeof(Ipv6Header) + sizeof(UdpHeader) + kEnvelopeBytes;

// The layouts of eight frames.
struct Layouts {
  Layouts() = default;
  // `ipv6` has all bits set in each row of that family.
  Layouts(Words l2, Words ipv6) noexcept
      : six(ipv6), bytes(l2 + l3_bytes()), six_rows(rows_of(ipv6)) {}

  Words l3_bytes() const noexcept {
    return (six & std::uint32_t{sizeof(Ipv6Header) - sizeof(Ipv4Header)}) +
           std::uint32_t{sizeof(Ipv4Header)};
  }
  // Returns what parse() does for a valid message in this row, whose envelope is at `envelope`.
  Parsed parsed(std::size_t row, const std::uint8_t* envelope) const noexcept {
    const std::size_t l3 = family(row) == Family::kIpv4 ? sizeof(Ipv4Header) : sizeof(Ipv6Header);
    return {.kind = FrameKind::kMessage,
            .has_envelope = true,
            .l2_bytes = static_cast<std::uint8_t>(bytes[row] - l3),
            .l3_bytes = static_cast<std::uint8_t>(l3),
            .udp_bytes = header_at<UdpHeader>(envelope + kUdpAt).length.get()};
  }
  Family family(std::size_t row) const noexcept {
    return (six_rows >> row & 1) != 0 ? Family::kIpv6 : Family::kIpv4;
  }
  bool has_ipv4() const noexcept { return six_rows != kAllRows; }
  bool has_ipv6() const noexcept { return six_rows != 0; }

  Words six;
  Words bytes;  // before the UDP header
  unsigned six_rows;
};

// What the Ethernet headers of the messages on a port have in common, as words in the order of
// memory.
struct Station {
  Station() = default;
  Station(const MacAddress& mac, std::uint16_t vlan_id) noexcept
      : mac_start(load<std::uint32_t>(mac.data())),
        mac_end(load<std::uint16_t>(mac.data() + 4)),
        vlan(std::uint32_t{Big16(vlan_id).raw()} << 16) {}

  std::uint32_t mac_start = 0;
  std::uint32_t mac_end = 0;
  std::uint32_t vlan = 0;  // in the last two bytes; 0: untagged
};

// Finds the layouts of eight frames, and where their envelopes are if they are messages. Returns a
// bit for each IP frame that is addressed to the station and belongs to its VLAN.
[[gnu::always_inline]] inline unsigned locate(std::uint8_t* const* frames, const Station& station,
                                              Layouts& layouts, std::uint8_t** envelopes) noexcept {
  const Columns ethernet = load_columns(frames, 0);
  Words type = ethernet.at[3] & 0xffff;
  Words vlan{};  // id 0 only carries a priority, and counts as untagged
  Words l2_bytes = Words{} + std::uint32_t{sizeof(EthernetHeader)};
  if (const Words tagged = equal(type, Big16(kEtherTypeVlan).raw()); rows_of(tagged) != 0) {
    constexpr std::ptrdiff_t kInnerType = sizeof(EthernetHeader) + offsetof(VlanHeader, type);
    vlan = ethernet.at[3] & tagged & word_of(0, 0, 0x0f, 0xff);
    type = choose(tagged, load_columns(frames, kInnerType).at[0] & 0xffff, type);
    l2_bytes += tagged & std::uint32_t{sizeof(VlanHeader)};
  }
  const Words six = equal(type, Big16(kEtherTypeIpv6).raw());
  const Layouts found(l2_bytes, six);
  layouts = found;
  advance_rows(frames, found.bytes + std::uint32_t{sizeof(UdpHeader)}, envelopes);
  const Words wrong = (ethernet.at[0] ^ station.mac_start) |
                      ((ethernet.at[1] ^ station.mac_end) & 0xffff) | (vlan ^ station.vlan) |
                      ((type ^ Big16(kEtherTypeIpv4).raw()) & ~six);
  return rows_of_zeros(wrong);
}

}  // namespace sluice::dataplane
