// Answers a router's questions for the MAC addresses of a load test's hosts: ARP (RFC 826) and
// neighbour solicitations (RFC 4861), tagged or not. Any thread; no state.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "sluice/loadtest/fleet.hpp"
#include "sluice/loadtest/packet.hpp"
#include "sluice/wire/arp.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::loadtest {

// A neighbour solicitation or advertisement, with the option for a MAC address.
struct NeighborMessage {
  static constexpr std::uint8_t kProtocol = 58;  // ICMPv6
  static constexpr std::uint8_t kSolicitation = 135;
  static constexpr std::uint8_t kAdvertisement = 136;
  static constexpr std::uint32_t kSolicitedAndOverride = 0x6000'0000;
  static constexpr std::uint8_t kTargetMacOption = 2;

  std::uint8_t type;
  std::uint8_t code;
  Big16 checksum;
  Big32 flags;
  std::array<std::uint8_t, 16> target;
  std::uint8_t option;
  std::uint8_t option_units;  // of 8 bytes
  MacAddress mac;
};
static_assert(sizeof(NeighborMessage) == 32);

inline constexpr std::size_t kMaxNeighborAnswerBytes =
    sizeof(EthernetHeader) + sizeof(VlanHeader) + sizeof(Ipv6Header) + sizeof(NeighborMessage);

// Addresses the frame to the station that sent it. The tag stays.
inline void send_back(std::uint8_t* frame, const MacAddress& from) noexcept {
  const auto old = load<EthernetHeader>(frame);
  store(frame, EthernetHeader{old.source, from, old.type});
}

inline std::size_t answer_arp(std::uint8_t* frame, std::size_t bytes, std::size_t at,
                              const std::optional<MacAddress>& mac) noexcept {
  if (bytes < at + sizeof(ArpPacket)) return 0;
  const auto asked = load<ArpPacket>(frame + at);
  if (asked.operation.get() != ArpPacket::kQuestion || asked.sender == asked.target) return 0;
  ArpPacket answer = asked;
  answer.operation.set(ArpPacket::kAnswer);
  answer.sender_mac = mac.value_or(mac_of_host(IpAddress::v4(asked.target)));
  answer.sender = asked.target;
  answer.target_mac = asked.sender_mac;
  answer.target = asked.sender;
  store(frame + at, answer);
  send_back(frame, answer.sender_mac);
  return bytes;
}

inline std::size_t answer_solicitation(std::uint8_t* frame, std::size_t bytes, std::size_t at,
                                       const std::optional<MacAddress>& mac) noexcept {
  const std::size_t body = at + sizeof(Ipv6Header);
  if (bytes < body + offsetof(NeighborMessage, option)) return 0;
  auto ip = load<Ipv6Header>(frame + at);
  // A solicitation without a source checks whether an address is free for the router itself.
  if (ip.next_header != NeighborMessage::kProtocol ||
      frame[body] != NeighborMessage::kSolicitation || IpAddress::v6(ip.source).is_unspecified()) {
    return 0;
  }
  const auto target = load<IpAddress>(frame + body + offsetof(NeighborMessage, target));
  const NeighborMessage answer{.type = NeighborMessage::kAdvertisement,
                               .code = 0,
                               .checksum = Big16(std::uint16_t{0}),
                               .flags = Big32(NeighborMessage::kSolicitedAndOverride),
                               .target = target.bytes,
                               .option = NeighborMessage::kTargetMacOption,
                               .option_units = 1,
                               .mac = mac.value_or(mac_of_host(target))};
  ip.payload_length.set(sizeof answer);
  ip.hop_limit = UINT8_MAX;
  ip.destination = ip.source;
  ip.source = target.bytes;
  store(frame + at, ip);
  store(frame + body, answer);
  const std::uint64_t sum = checksum_add(
      frame + at + offsetof(Ipv6Header, source), 2 * sizeof(IpAddress) + sizeof answer,
      std::uint64_t{ip.payload_length.raw()} + Big16(std::uint16_t{ip.next_header}).raw());
  store(frame + body + offsetof(NeighborMessage, checksum),
        static_cast<std::uint16_t>(~checksum_fold(sum)));
  send_back(frame, answer.mac);
  return body + sizeof answer;
}

// Turns a question for any host into the answer, and returns its length. Returns 0 and changes
// nothing if the frame is no such question. There must be room for kMaxNeighborAnswerBytes.
// All hosts share `mac` if it is given.
inline std::size_t answer_neighbor(std::uint8_t* frame, std::size_t bytes,
                                   const std::optional<MacAddress>& mac = {}) noexcept {
  const Packet packet = packet_of(frame, bytes);
  if (packet.type == kEtherTypeArp) return answer_arp(frame, bytes, packet.at, mac);
  return packet.type == kEtherTypeIpv6 ? answer_solicitation(frame, bytes, packet.at, mac) : 0;
}

}  // namespace sluice::loadtest
