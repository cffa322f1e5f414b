// Converts the sums of a service and its verdict to the messages of the API.
// Pure functions; any thread.
#pragma once

#include <cstdint>
#include <vector>

#include "calls.pb.h"
#include "controlplane/api/calls/verdict.hpp"

namespace sluice::calls {

// The agents that must be known for the verdict, and with `deep` for describe_details().
std::vector<Id> agents_wanted(const ServiceSums& sums, bool deep);

void describe(const JudgedService& service, api::ServiceRow& to);
void describe_details(const JudgedService& service, const KnownAgents& known,
                      std::uint64_t realtime_ns, api::ShowServiceReply& to);

}  // namespace sluice::calls
