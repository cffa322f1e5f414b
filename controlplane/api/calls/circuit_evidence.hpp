// Turns call statistics into evidence for the circuit breaker. The evidence uses the health rules,
// but leaves out every failure that a caller may have caused, and compares a replica only with the
// healthy ones. It needs nothing but the figures that all routers already send.
#pragma once

#include "controlplane/api/calls/call_sums.hpp"
#include "controlplane/delivery/capabilities/circuit_breaker.hpp"

namespace sluice::calls {

// Any thread may call this function. `is_complete` says that no router was silent.
controlplane::CircuitEvidence circuit_evidence(const ServiceSums& service, bool is_complete);

}  // namespace sluice::calls
