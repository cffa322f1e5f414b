// Finds what tenants[].seal keeps from working: content rules that need payloads in clear or change
// who gets them, dead letters, static agents, and tenants that cannot call each other. Any thread;
// no state; nothing throws.
#pragma once

#include <vector>

#include "config/load/rules.hpp"

namespace sluice::config {

// Takes each tenant's seal to be `at_least`, if it is lower. Sets Tenant::readable_for_rules.
void check_seal(const Node& document, const std::vector<RuleSource>& sources, Config& config,
                Seal at_least, Report& report);

}  // namespace sluice::config
