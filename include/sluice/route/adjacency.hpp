// An adjacency: everything needed to rewrite a message for one next hop, which is a host or a
// router. One cache line; workers read it for every message, and only the applier writes it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "sluice/base/cacheline.hpp"
#include "sluice/route/limits.hpp"
#include "sluice/wire/flow_port.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice {

enum class AdjacencyState : std::uint8_t {
  kFree = 0,
  kUnresolved = 1,  // the link-layer address is not known yet: messages are held
  kUp = 2,
  kDown = 3,  // the backup is used; without one, messages are undeliverable
};
inline constexpr std::uint8_t kMaxAdjacencyState = 3;

inline constexpr std::size_t kMaxL2Bytes = sizeof(EthernetHeader) + sizeof(VlanHeader);

// A special value of Adjacency::router_port, for a router whose address agents may share. Messages
// keep the port of their route, and only those to the message port are sent from flow ports. If a
// router really listens on this port, the control plane ignores its announcement of flow ports.
inline constexpr std::uint16_t kRouterAtMessagePort = kFirstFlowPort + kFlowPorts - 1;

struct alignas(kCacheLineBytes) Adjacency {
  std::array<std::uint8_t, kMaxL2Bytes> l2;  // complete link-layer header, type field included
  std::uint8_t l2_bytes;                     // 14 or 18
  AdjacencyState state;
  Family family;
  // Below kMaxPorts: the port. Otherwise the number of a set of ways
  // (dataplane/table/way_sets.hpp), each of which has a port and a link-layer header of its own.
  std::uint8_t port;
  // The message port of the router at this address, which replaces the route's UDP port, if that
  // router has announced flow ports. Otherwise 0, or kRouterAtMessagePort.
  std::uint16_t router_port;
  std::uint16_t mtu;                    // largest IP packet, bytes
  std::uint16_t address_sum;            // checksum_add of source and destination, folded
  std::uint32_t backup;                 // adjacency index or kNoIndex
  std::array<std::uint8_t, 16> source;  // IPv4: in the first 4 bytes, the others are 0
  std::array<std::uint8_t, 16> destination;
};
static_assert(sizeof(Adjacency) == kCacheLineBytes);

}  // namespace sluice
