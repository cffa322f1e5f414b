// Finds the headers in the frames of a load test, tagged or not, IPv4 or IPv6, and keeps their UDP
// checksums right. Any thread; no state.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "sluice/base/bytes.hpp"
#include "sluice/wire/envelope.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::loadtest {

// What follows the Ethernet header and the VLAN tag, if there is one.
struct Packet {
  std::uint16_t type = 0;  // an EtherType; 0: the frame is too short
  std::size_t at = 0;
};

inline Packet packet_of(const std::uint8_t* frame, std::size_t bytes) noexcept {
  constexpr std::size_t kTagged = sizeof(EthernetHeader) + sizeof(VlanHeader);
  if (bytes < kTagged) return {};
  const std::uint16_t type = load<EthernetHeader>(frame).type.get();
  if (type != kEtherTypeVlan) return {type, sizeof(EthernetHeader)};
  return {load<VlanHeader>(frame + sizeof(EthernetHeader)).type.get(), kTagged};
}

constexpr std::size_t ip_header_bytes(Family family) noexcept {
  return family == Family::kIpv4 ? sizeof(Ipv4Header) : sizeof(Ipv6Header);
}

// The offsets of a message's headers in its frame.
struct Offsets {
  Family family = Family::kIpv4;
  std::size_t ip = 0;

  std::size_t udp() const noexcept { return ip + ip_header_bytes(family); }
  std::size_t udp_checksum() const noexcept { return udp() + offsetof(UdpHeader, checksum); }
  std::size_t envelope() const noexcept { return udp() + sizeof(UdpHeader); }
  // In both families, the IP header ends with the source and the destination.
  std::size_t address_bytes() const noexcept { return family == Family::kIpv4 ? 4 : 16; }
  std::size_t source() const noexcept { return udp() - 2 * address_bytes(); }
  std::size_t destination() const noexcept { return udp() - address_bytes(); }
};

// Returns nullopt unless the frame has a whole UDP datagram that begins with an envelope.
inline std::optional<Offsets> find_message(const std::uint8_t* frame, std::size_t bytes) noexcept {
  const Packet packet = packet_of(frame, bytes);
  if (packet.type != kEtherTypeIpv4 && packet.type != kEtherTypeIpv6) return std::nullopt;
  const Offsets at{packet.type == kEtherTypeIpv4 ? Family::kIpv4 : Family::kIpv6, packet.at};
  if (bytes < at.envelope() + kEnvelopeBytes) return std::nullopt;
  const std::uint8_t* ip = frame + at.ip;
  const bool udp = at.family == Family::kIpv4
                       ? ip[0] == 0x45 && ip[offsetof(Ipv4Header, protocol)] == kIpProtocolUdp
                       : ip[offsetof(Ipv6Header, next_header)] == kIpProtocolUdp;
  const std::size_t length = load<UdpHeader>(frame + at.udp()).length.get();
  const bool whole = length >= sizeof(UdpHeader) + kEnvelopeBytes && length <= bytes - at.udp();
  if (!udp || !whole || frame[at.envelope()] != kVersionAndLength) return std::nullopt;
  return at;
}

inline Endpoint destination_of(const std::uint8_t* frame, const Offsets& at) noexcept {
  const std::uint8_t* address = frame + at.destination();
  return {
      at.family == Family::kIpv4 ? IpAddress::v4(load<Big32>(address)) : load<IpAddress>(address),
      load<UdpHeader>(frame + at.udp()).destination_port.get()};
}

// Returns the folded sum of the datagram and its pseudo header (RFC 768; RFC 8200, 8.1).
inline std::uint16_t udp_sum(const std::uint8_t* frame, const Offsets& at) noexcept {
  const Big16 length = load<UdpHeader>(frame + at.udp()).length;
  const std::uint64_t rest =
      std::uint64_t{Big16(std::uint16_t{kIpProtocolUdp}).raw()} + length.raw();
  return checksum_fold(
      checksum_add(frame + at.source(), 2 * at.address_bytes() + length.get(), rest));
}

inline bool has_udp_checksum(const std::uint8_t* frame, const Offsets& at) noexcept {
  return load<std::uint16_t>(frame + at.udp_checksum()) != 0;
}

// Returns whether a receiver accepts the checksum. Only IPv4 may have none.
inline bool is_udp_checksum_right(const std::uint8_t* frame, const Offsets& at) noexcept {
  return has_udp_checksum(frame, at) ? udp_sum(frame, at) == 0xffff : at.family == Family::kIpv4;
}

// Stores the checksum for a folded sum. A checksum of 0 is sent as 0xffff, because 0 means none.
inline void store_udp_checksum(std::uint8_t* frame, const Offsets& at, std::uint16_t sum) noexcept {
  store(frame + at.udp_checksum(), sum == 0xffff ? sum : static_cast<std::uint16_t>(~sum));
}

inline void set_udp_checksum(std::uint8_t* frame, const Offsets& at) noexcept {
  store(frame + at.udp_checksum(), std::uint16_t{0});
  store_udp_checksum(frame, at, udp_sum(frame, at));
}

// Calls `change` with the start of the envelope, and updates the UDP checksum if there is one
// (RFC 1624).
template <class Change>
void change_envelope(std::uint8_t* frame, const Offsets& at, const Change& change) {
  std::uint8_t* envelope = frame + at.envelope();
  if (!has_udp_checksum(frame, at)) {
    change(envelope);
    return;
  }
  const auto complement = [](std::uint16_t word) { return std::uint64_t{0xffff} - word; };
  const std::uint64_t without = complement(load<std::uint16_t>(frame + at.udp_checksum())) +
                                complement(checksum_fold(checksum_add(envelope, kEnvelopeBytes)));
  change(envelope);
  store_udp_checksum(frame, at, checksum_fold(checksum_add(envelope, kEnvelopeBytes, without)));
}

// Replaces the frame's source address if `mac` is given.
inline void set_source_mac(std::uint8_t* frame, const std::optional<MacAddress>& mac) noexcept {
  if (mac) store(frame + offsetof(EthernetHeader, source), *mac);
}

// Exchanges source and destination in the Ethernet, IP and UDP headers. The checksums stay right.
inline void swap_addresses(std::uint8_t* frame, const Offsets& at) noexcept {
  const auto swap = [&](std::size_t first, std::size_t bytes) {
    std::swap_ranges(frame + first, frame + first + bytes, frame + first + bytes);
  };
  swap(0, sizeof(MacAddress));
  swap(at.source(), at.address_bytes());
  swap(at.udp(), sizeof(Big16));
}

}  // namespace sluice::loadtest
