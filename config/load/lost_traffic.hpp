// Finds settings that are valid, but probably cut off traffic by mistake. The warnings name ports,
// tenants and rules instead of positions, so that they can be compared between two configurations.
// The configuration must be valid. Any thread; no state.
#pragma once

#include <string>
#include <vector>

#include "config/load/reader.hpp"

namespace sluice::config {

struct TrafficWarning {
  Steps where;
  std::string message;
};

// Finds subnets that overlap with a port's, and `allow` entries without a counterpart.
std::vector<TrafficWarning> unreachable_agents(const Config& config);
// Finds content rules that never apply, because one earlier rule matches all of their messages.
// Two different regular expressions are not compared.
std::vector<TrafficWarning> hidden_rules(const Config& config);

}  // namespace sluice::config
