// Measures how many more cycles a message to a capability takes than one to an agent. Both are
// measured in turn, in one process, with the same tables. Main thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "perf/pipeline/bench_world.hpp"

namespace sluice::perf {

struct CapabilityOptions {
  std::uint32_t groups = 10'000;
  std::uint32_t members = 1000;  // of each group, at random out of all agents
  std::vector<std::string> policies = {"turn", "least", "hash"};
  unsigned burst = 32;
  int runs = 101;                   // undisturbed runs are selected from ten times as many
  std::uint64_t messages = 20'000;  // per run
  bool huge_pages = false;          // only reported
};

// Returns the policy with this name: turn, least, hash or range.
GroupPolicy policy_of(const std::string& name);

// Adds the groups to the world, and prints capability_cycles_above_unicast for every policy.
void measure_capabilities(BenchWorld& world, std::uint64_t agents,
                          const CapabilityOptions& options);

// Prints rules_of_others_cycles: the additional cycles for a message while another tenant has
// content rules.
void measure_rules_of_others(BenchWorld& world, std::uint64_t agents,
                             const CapabilityOptions& options);

}  // namespace sluice::perf
