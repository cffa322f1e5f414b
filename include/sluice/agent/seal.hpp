// Says whether the agents of a tenant encrypt (seal) their calls, as set by `tenants[].seal`. The
// numbers are those of SealMode in agent.proto, and never change. Any thread may use this file.
#pragma once
#include <cstdint>

namespace sluice {

enum class Seal : std::uint8_t { kOff = 0, kOffered = 1, kRequired = 2 };

}  // namespace sluice
