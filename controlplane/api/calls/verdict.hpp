// Judges a service from the sums of all routers, and finds the deeper services that cause the
// problems of their callers. Pure functions; any thread.
#pragma once

#include <map>
#include <span>
#include <string>

#include "controlplane/api/calls/call_sums.hpp"

namespace sluice::calls {

// A service has only its most severe verdict, so that one outage is one problem.
struct Verdict {
  Health health = Health::kGood;
  std::string problem = {};
  Incident incident = {};  // is empty until enough calls have failed
  // It is failing or degraded, but neither it nor a replica fails most of its calls.
  bool is_partial = false;
};

struct JudgedService {
  ServiceSums sums;
  Verdict verdict;
};

HealthRules rules_of(const ServiceSums& service);
// Returns the replicas that are clearly worse than the others, including those that have gone.
std::map<Id, ReplicaFault> find_outliers(const ServiceSums& service);
// The verdict keeps the cause that the service had before.
Verdict judge(const ServiceSums& service, const KnownAgents& known);
// Sets the cause of each incident. `services` must include all that may be unhealthy.
void find_causes(std::span<JudgedService> services);

}  // namespace sluice::calls
