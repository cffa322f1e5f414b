// What a router tells an agent about the way of its messages. The agent asks by an echo request for
// the router's id with the message type agent_frame::kMessageType and the sequence number 0, and
// the reply has the terms in that field. Older routers leave it 0, which allows nothing. Any
// thread.
#pragma once

#include <cstdint>

namespace sluice::terms {

inline constexpr std::uint32_t kMtu = 0xffff;        // of the router's way to the agent
inline constexpr std::uint32_t kNoRules = 1U << 16;  // its tenant has no content rules
inline constexpr std::uint32_t kNoRate = 1U << 17;

}  // namespace sluice::terms
