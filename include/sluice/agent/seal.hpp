// Whether the agents of a tenant seal their calls: `tenants[].seal`, and `seal` in agent.proto.
#pragma once

#include <cstdint>

namespace sluice {

enum class Seal : std::uint8_t { kOff = 0, kOffered = 1, kRequired = 2 };

}  // namespace sluice
