// The circuit breaker (delivery/capabilities) counts its replicas in this structure, and the call
// statistics (delivery/calls) pass it on to the other routers. Any thread may use these values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>

#include "sluice/base/ids.hpp"

namespace sluice::controlplane {

// Describes one tenant's replicas of an address at one router, or at several together.
struct CircuitCensus {
  static constexpr std::size_t kMostHeld = 256;  // This limits a router's ejections and claims.

  std::uint64_t registered = 0;
  std::uint64_t available = 0;  // These are usable and not drained, but may be ejected.
  std::set<Id> ejected = {};    // The set includes the replicas that are on trial.
  std::set<Id> claimed = {};
};

}  // namespace sluice::controlplane
