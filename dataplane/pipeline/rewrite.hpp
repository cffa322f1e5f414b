// Puts new Ethernet, IP and UDP headers in front of an envelope, for any combination of address
// families and of tagged and untagged frames. The UDP checksum is updated from the changed fields
// (RFC 1624), not recomputed, so that the receiver still detects an error that occurred before or
// inside this router. Only a message without a checksum (IPv4) that leaves over IPv6 gets a new
// one. Pure and free of DPDK. Any thread.
//
// rewrite_plain.hpp does the same for eight messages at once; a fuzzer compares the two.
#pragma once

#include <cstddef>
#include <cstdint>

#include "dataplane/pipeline/parse.hpp"
#include "sluice/route/adjacency.hpp"
#include "sluice/wire/envelope.hpp"
#include "sluice/wire/flow_port.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::dataplane {

inline constexpr std::uint8_t kTimeToLive = 64;
inline constexpr std::uint16_t kDontFragment = 0x4000;  // sent with identification 0 (RFC 6864)

constexpr std::size_t ip_bytes(Family family) noexcept {
  return family == Family::kIpv4 ? sizeof(Ipv4Header) : sizeof(Ipv6Header);
}
// Returns the length of the headers that are written before the UDP header for `adjacency`.
inline std::size_t header_bytes(const Adjacency& adjacency) noexcept {
  return adjacency.l2_bytes + ip_bytes(adjacency.family);
}

// Returns the flow port for kRouterAtMessagePort. Up to release 0.4.0, such a link kept all
// messages of a sender in order, whatever their routing keys, so the port depends only on the
// sender.
inline std::uint16_t flow_port_of_sender(const Id& source) noexcept {
  auto bits = load<std::uint64_t>(source.bytes.data() + 8);
  bits ^= bits >> 32;
  bits ^= bits >> 16;
  return flow_port(bits ^ bits >> 8);
}

struct UdpPorts {
  std::uint16_t source;
  std::uint16_t destination;
};
// Returns the UDP ports of a message for this next hop. `route_port` is the port named in the
// route, `message_port` this router's message port.
inline UdpPorts ports_towards(const Adjacency& adjacency, std::uint16_t route_port,
                              std::uint16_t message_port, const Envelope& envelope) noexcept {
  const std::uint16_t router = __atomic_load_n(&adjacency.router_port, __ATOMIC_RELAXED);
  if (router == kRouterAtMessagePort)
    return {route_port == message_port ? flow_port_of_sender(envelope.source) : message_port,
            route_port};
  return router == 0 ? UdpPorts{message_port, route_port}
                     : UdpPorts{flow_port(envelope.routing_key.get()), router};
}

// The fields of the old headers that the new headers depend on. They are read before anything is
// overwritten.
struct OldHeaders {
  UdpHeader udp;
  std::uint8_t service;       // IPv4 type of service, IPv6 traffic class
  std::uint64_t address_sum;  // checksum_add of both addresses
};
OldHeaders read_headers(const std::uint8_t* frame, const Parsed& parsed) noexcept;

// Returns the UDP header of the outgoing message. The hop limit in the envelope must already have
// been decremented. `payload` is what follows the UDP header; it is read only if a new checksum
// must be computed.
UdpHeader outgoing_udp(const OldHeaders& old, const Adjacency& adjacency, UdpPorts ports,
                       const std::uint8_t* payload) noexcept;

// Writes Ethernet and IP headers in front of `udp`, and returns where they begin.
std::uint8_t* write_headers(std::uint8_t* udp, const Adjacency& adjacency, std::uint8_t service,
                            std::size_t udp_bytes) noexcept;

// Rewrites the message in place. The buffer must have room for header_bytes(adjacency) before the
// UDP header. Returns the new start of the frame, whose length is now header_bytes(adjacency) +
// parsed.udp_bytes.
std::uint8_t* rewrite(std::uint8_t* frame, const Parsed& parsed, const Adjacency& adjacency,
                      UdpPorts ports) noexcept;

// Returns an IPv4 header without options, including its checksum.
Ipv4Header make_ipv4(std::uint8_t service, std::size_t total_bytes, Big32 source,
                     Big32 destination) noexcept;

// Returns the UDP checksum of a datagram with this header (whose checksum field is ignored) and
// this payload; never 0 (RFC 768). The calculation covers the pseudo header, in the same way for
// both address families.
std::uint16_t udp_checksum(const UdpHeader& header, const std::uint8_t* payload,
                           std::uint64_t address_sum) noexcept;

// Updates a checksum after some words of the data have changed, and returns the new checksum field
// (RFC 1624, equation 3). `before` and `after` are the sums of these words as computed by
// checksum_add, below 2^48. Never returns 0; the result is meaningless if `field` is 0.
inline std::uint16_t updated_checksum(std::uint16_t field, std::uint64_t before,
                                      std::uint64_t after) noexcept {
  // In one's complement, this is the negative of `before`, because 2^48 - 1 is a multiple of 2^16 -
  // 1.
  const std::uint64_t minus_before = 0xffffffffffff - before;
  const std::uint64_t sum = static_cast<std::uint16_t>(~field) + minus_before + after;
  const auto updated = static_cast<std::uint16_t>(~checksum_fold(sum));
  return updated == 0 ? 0xffff : updated;
}

}  // namespace sluice::dataplane
