// Describes whether a router's rules and policies depend on a capability being the destination of a
// message. A gateway asks before it sends a tool call anywhere but to mcp/NAME. Any thread may use
// this file.
#pragma once

#include <cstddef>
#include <cstdint>

namespace sluice::agent {

// These values are sent in ResolveReply.bindings. A higher one is more restrictive.
enum class Binding : std::uint8_t {
  kFree = 0,
  kBound = 1,    // A rule or a policy applies, so a call must go to the capability first.
  kSteered = 2,  // A rule may redirect the call, so it must not go to a replica by id either.
};

inline constexpr std::size_t kMaxBindingsPerQuery = 32;

}  // namespace sluice::agent
