// Asks all routers about the calls of their agents, and makes the answers of the API from their
// replies. A router that fails to answer is named, and not asked again within one survey. One
// thread, which waits for the answers.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "calls.pb.h"
#include "controlplane/cluster/replication/protocol/finder.hpp"
#include "controlplane/delivery/capabilities/circuit_breaker.hpp"
#include "sluice/base/result.hpp"

namespace sluice::calls {

// The first answer is this router's own.
using AskRouters = std::function<replication::FoundCalls(const replication::SoughtCalls&)>;

api::ListServicesReply list_services(const AskRouters& ask,
                                     const api::ListServicesRequest& request);
// kNotFound: it has neither calls nor members. kInvalidArgument: several tenants have it.
Result<api::ShowServiceReply> show_service(const AskRouters& ask,
                                           const api::ShowServiceRequest& request,
                                           std::uint64_t realtime_ns);
// The first services that have a problem. Waits only a quarter of a second for a silent router.
api::ListServicesReply troubled_services(const AskRouters& ask);
// Returns the evidence about the guarded services that have failing calls or watched replicas.
std::vector<controlplane::CircuitEvidence> survey_circuits(
    const AskRouters& ask, const controlplane::CircuitBreaker::Agenda& agenda);

}  // namespace sluice::calls
