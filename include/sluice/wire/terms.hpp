// Defines the "terms", a bit field in which a router describes the path of an agent's messages. The
// agent sends an echo request to the router's id with the message type agent_frame::kMessageType
// and the sequence number 0, and the reply has the terms as its sequence number. Older routers
// leave it at 0, which promises nothing. Any thread may use this file.
#pragma once

#include <cstdint>

namespace sluice::terms {

// These bits hold the MTU from the router to the agent.
inline constexpr std::uint32_t kMtu = 0xffff;
inline constexpr std::uint32_t kNoRules = 1U << 16;  // The agent's tenant has no content rules.
inline constexpr std::uint32_t kNoRate = 1U << 17;   // The agent's tenant has no rate limit.

// Returns the size of the largest datagram that fits the MTU, with IPv4 or IPv6.
constexpr std::uint32_t datagram_bytes(std::uint32_t given) noexcept {
  constexpr std::uint32_t kHeaderBytes = 48;
  return (given & kMtu) > kHeaderBytes ? (given & kMtu) - kHeaderBytes : 0;
}

// A packet of more bytes is longer than any jumbo frame, so it was joined. Routers take it as proof
// that its sender accepts joined packets. Released routers and agents depend on this value.
inline constexpr std::uint32_t kJoinProofBytes = 10'000;

}  // namespace sluice::terms
