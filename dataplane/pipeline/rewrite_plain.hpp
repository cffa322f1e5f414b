// Rewrites the headers of eight messages at once in the most common case, from untagged IPv4
// without options to untagged IPv4. The result is the same as that of rewrite() in rewrite.hpp,
// byte for byte; tests check this. Pure; any thread.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>

#include "dataplane/pipeline/columns.hpp"
#include "dataplane/pipeline/rewrite.hpp"

namespace sluice::dataplane {

// Offsets in an untagged frame whose IPv4 header has 20 bytes.
namespace plain {
inline constexpr std::size_t kIp = sizeof(EthernetHeader);
inline constexpr std::size_t kSource = kIp + offsetof(Ipv4Header, source);
inline constexpr std::size_t kDestination = kIp + offsetof(Ipv4Header, destination);
inline constexpr std::size_t kUdp = kIp + sizeof(Ipv4Header);
inline constexpr std::size_t kEnvelope = kUdp + sizeof(UdpHeader);
inline constexpr std::size_t kHopLimit = kEnvelope + offsetof(Envelope, hop_limit);
}  // namespace plain
inline constexpr std::uint32_t kMinPlainBytes = plain::kEnvelope + kEnvelopeBytes;

// Combines both UDP ports in memory order. `source_raw` is already in network order.
constexpr std::uint32_t raw_ports(std::uint16_t source_raw, std::uint16_t destination) noexcept {
  return source_raw | std::byteswap(std::uint32_t{destination});
}

// Like raw_ports(), for a message to a router that accepts it from any flow port.
inline std::uint32_t raw_ports_to_router(const std::uint8_t* envelope,
                                         std::uint16_t router_port) noexcept {
  const std::uint64_t key = load<Big64>(envelope + offsetof(Envelope, routing_key)).get();
  return raw_ports(Big16(flow_port(key)).raw(), router_port);
}

// The old headers of eight frames, from the IP header to the first word of the envelope.
struct PlainHeaders {
  explicit PlainHeaders(const std::uint8_t* const* frames) noexcept
      : ip(load_columns(frames, plain::kIp)), udp(load_columns(frames, plain::kDestination)) {}

  Columns ip;   // up to the source address
  Columns udp;  // from the destination address on
};

// Returns the new UDP checksums (RFC 1624, equation 3), for messages whose hop limit is lowered by
// one. A checksum of 0, which means that there is none, remains 0.
inline Words updated_checksums(const PlainHeaders& old, Words address_sum, Words ports) noexcept {
  constexpr std::uint32_t kZero = 7 * 0xffff;  // in one's complement; above each sum of old words
  const Words checksum = old.udp.at[2] >> 16;
  const Words before =
      add_halves(old.ip.at[3]) + add_halves(old.udp.at[0]) + add_halves(old.udp.at[1]) + 1;
  const Words after = address_sum + add_halves(ports);
  const Words updated = fold((checksum ^ 0xffff) + (kZero - before) + after) ^ 0xffff;
  const auto is_zero = [](Words words) { return reinterpret_cast<Words>(words == 0); };
  return (updated | (is_zero(updated) & 0xffff)) & ~is_zero(checksum);
}

// The adjacency of each frame is kStride elements behind the one before. It must have l2_bytes ==
// 14 and family IPv4. Each frame must have an IPv4 header without options, and a hop limit above 0.
// `ports` are as returned by raw_ports().
template <unsigned kStride = 1>
inline void rewrite_plain(std::uint8_t* const* frames, const PlainHeaders& old,
                          const Adjacency* const* adjacencies, Words address_sum,
                          Words ports) noexcept {
  // Version, header length, service and total length stay the same. Identification becomes 0, with
  // the flag "don't fragment".
  constexpr std::uint32_t kFragment = std::uint32_t{Big16(kDontFragment).raw()} << 16;
  constexpr std::uint32_t kTtlAndProtocol = kTimeToLive | kIpProtocolUdp << 8;
  const Words ip_sum =
      address_sum + add_halves(old.ip.at[0]) + ((kFragment >> 16) + kTtlAndProtocol);
  const Words ip_checksum = fold(ip_sum) ^ 0xffff;
  const Words udp_checksum = updated_checksums(old, address_sum, ports);
  const Words source = load_columns<kStride>(adjacencies, offsetof(Adjacency, source)).at[0];
  const Words destination =
      load_columns<kStride>(adjacencies, offsetof(Adjacency, destination)).at[0];

  // A local copy, so that the compiler need not reload the pointers after each store.
  const std::array<std::uint8_t*, kRows> rows = {frames[0], frames[1], frames[2], frames[3],
                                                 frames[4], frames[5], frames[6], frames[7]};
  for (unsigned row = 0; row < kRows; ++row) {
    // 16 bytes instead of 14; the next store overwrites the two excess bytes.
    std::memcpy(rows[row], adjacencies[kStride * row]->l2.data(), 16);
    rows[row][plain::kHopLimit] -= 1;
  }
  store_columns(rows.data(), plain::kIp,
                {{old.ip.at[0], Words{} + kFragment, ip_checksum << 16 | kTtlAndProtocol, source}});
  store_columns(
      rows.data(), plain::kDestination,
      {{destination, ports, (old.udp.at[2] & 0xffff) | udp_checksum << 16, old.udp.at[3]}});
}

}  // namespace sluice::dataplane
