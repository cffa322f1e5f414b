// Reads from the subsystems what the table of problems needs besides the status. Nothing here may
// wait, or go through all agents. Control thread only.
#pragma once

#include <vector>

#include "controlplane/api/health/facts.hpp"
#include "controlplane/api/services/subsystems.hpp"

namespace sluice::controlplane {

// The counters and conditions that rows find in Facts::recent. Called each second.
health::Trends::Sample sample_health(const Subsystems& subsystems);
std::vector<health::Capacity> capacities_of(const Subsystems& subsystems);
// Called for each status, with Facts::status filled in.
void fill_facts(const Subsystems& subsystems, health::Facts& facts);

}  // namespace sluice::controlplane
