// Chooses the member of a bond for a frame. A flow's bucket is the XOR of all bytes of its IP
// addresses and its TCP or UDP ports, so consecutive addresses or ports use the members in turn.
// A bucket moves only if its member leaves, or to a member that joins. No state is shared.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "dataplane/pipeline/transmit_paths.hpp"
#include "sluice/route/adjacency.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::dataplane {

inline std::uint8_t xor_of_bytes(std::uint64_t bytes) noexcept {
  bytes ^= bytes >> 32;
  bytes ^= bytes >> 16;
  return static_cast<std::uint8_t>(bytes ^ bytes >> 8);
}
inline std::uint64_t xor_of_ipv6(const std::uint8_t* address) noexcept {
  return load<std::uint64_t>(address) ^ load<std::uint64_t>(address + 8);
}

// Reads nothing beyond `bytes`. All fragments of a packet have the same bucket.
inline std::uint8_t member_bucket(const std::uint8_t* frame, std::size_t bytes) noexcept {
  constexpr std::uint8_t kTcp = 6;
  constexpr std::uint16_t kFragmentBits = 0x3fff;
  std::size_t at = sizeof(EthernetHeader);
  // The usual frame comes first: untagged UDP over IPv4, without options or fragments.
  if (bytes >= at + sizeof(Ipv4Header) + sizeof(UdpHeader) &&
      load<Big32>(frame + at - sizeof(Big16)).get() >> 8 == (kEtherTypeIpv4 << 8 | 0x45) &&
      (load<Big32>(frame + at + offsetof(Ipv4Header, fragment)).get() &
       (kFragmentBits << 16 | 0xff)) == kIpProtocolUdp) {
    return xor_of_bytes(load<std::uint64_t>(frame + at + offsetof(Ipv4Header, source)) ^
                        load<std::uint32_t>(frame + at + sizeof(Ipv4Header)));
  }
  if (bytes < at + sizeof(Ipv4Header)) return 0;
  auto type = load<Big16>(frame + at - sizeof(Big16));
  for (unsigned tags = 0; type == Big16(kEtherTypeVlan) && tags < 2; ++tags) {
    at += sizeof(VlanHeader);
    type = load<Big16>(frame + at - sizeof(Big16));
  }
  const std::uint8_t* ip = frame + at;
  std::uint64_t sum = 0;
  std::uint8_t protocol = 0;
  if (type == Big16(kEtherTypeIpv4) && at + sizeof(Ipv4Header) <= bytes) {
    sum = load<std::uint64_t>(ip + offsetof(Ipv4Header, source));
    if ((load<Big16>(ip + offsetof(Ipv4Header, fragment)).get() & kFragmentBits) == 0)
      protocol = ip[offsetof(Ipv4Header, protocol)];
    at += (ip[0] & 15U) * std::size_t{4};
  } else if (type == Big16(kEtherTypeIpv6) && at + sizeof(Ipv6Header) <= bytes) {
    sum = xor_of_ipv6(ip + offsetof(Ipv6Header, source)) ^
          xor_of_ipv6(ip + offsetof(Ipv6Header, destination));
    protocol = ip[offsetof(Ipv6Header, next_header)];
    at += sizeof(Ipv6Header);
  }
  if ((protocol == kIpProtocolUdp || protocol == kTcp) && at + sizeof(std::uint32_t) <= bytes)
    sum ^= load<std::uint32_t>(frame + at);
  return xor_of_bytes(sum);
}

// The bucket that a message will have when its headers are written. `udp_ports`: their XOR.
inline std::uint8_t member_bucket(const Adjacency& adjacency, std::uint16_t udp_ports) noexcept {
  return xor_of_bytes(xor_of_ipv6(adjacency.source.data()) ^
                      xor_of_ipv6(adjacency.destination.data()) ^ udp_ports);
}

using MemberOfBucket = std::array<std::uint8_t, 256>;

// A bucket whose own member is not active takes the active one that ranks highest for it
// (rendezvous hashing). Without an active member, it keeps its own.
inline MemberOfBucket assign_buckets(MemberSet members, unsigned positions) noexcept {
  MemberOfBucket chosen{};
  for (unsigned bucket = 0; bucket < chosen.size(); ++bucket) {
    const unsigned own = bucket % positions;
    chosen[bucket] = static_cast<std::uint8_t>(own);
    std::uint32_t best = 0;
    for (unsigned position = 0; position < positions && !members.is_active(own); ++position) {
      std::uint32_t rank = (bucket * kMaxTransmitters + position + 1) * 0x9e3779b1U;
      rank = (rank ^ rank >> 15) * 0x85ebca6bU;
      if (!members.is_active(position) || rank < best) continue;
      best = rank;
      chosen[bucket] = static_cast<std::uint8_t>(position);
    }
  }
  return chosen;
}

}  // namespace sluice::dataplane
