// What `seal: required` does to the agents that a router has now, for the warnings of a check or a
// commit. Control thread only; no state.
#pragma once

#include <string>
#include <vector>

#include "config/config.hpp"
#include "controlplane/registry/registry.hpp"

namespace sluice::controlplane {

// Sentences about the agents that cannot seal, for each tenant that begins to require it. Takes
// each seal of `after` to be `at_least`, if it is lower.
std::vector<std::string> unsealed_agents(const Registry& registry, const config::Config& before,
                                         const config::Config& after, Seal at_least = Seal::kOff);

}  // namespace sluice::controlplane
