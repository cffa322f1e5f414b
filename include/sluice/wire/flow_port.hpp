// The UDP source ports of messages between routers. With a single source port, all these messages
// would take one path through the network and arrive at one queue of the receiver. So messages to a
// router that supports this are sent from 256 ports, chosen by the routing key or by the sender, so
// that related messages keep their order. Answers go to the sender's message port. Plain functions.
#pragma once

#include <cstdint>

namespace sluice {

inline constexpr std::uint16_t kFirstFlowPort = 49152;
inline constexpr std::uint16_t kFlowPorts = 256;

constexpr std::uint16_t flow_port(std::uint64_t routing_key) noexcept {
  return static_cast<std::uint16_t>(kFirstFlowPort + routing_key % kFlowPorts);
}
constexpr bool is_flow_port(std::uint16_t udp_port) noexcept {
  return udp_port / kFlowPorts == kFirstFlowPort / kFlowPorts;
}

}  // namespace sluice
