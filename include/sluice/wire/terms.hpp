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

}  // namespace sluice::terms
