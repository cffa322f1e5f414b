// Chooses the workers' cores and the huge pages of a router for a machine. The sizes themselves
// come from config/load/memory_need.hpp. Only reads. One thread.
#pragma once

#include <cstdint>
#include <map>

#include "config/config.hpp"
#include "config/os/taken_cards.hpp"
#include "controlplane/cli/setup/system.hpp"

namespace sluice::cli::setup {

// Takes the sum of the cards' speeds for each NUMA node; -1: cards on any node. Chooses a worker
// for each 10 Gbit/s, at least one, on at most half of the socket's cores. Prefers isolated cores,
// gives each worker a whole core, not a hyperthread, and avoids the first core, which has most of
// the kernel's work.
config::CoreSet choose_workers(const System& system, const std::map<int, std::uint32_t>& mbit);

// Estimates a NIC's speed from its share of the PCIe link. Returns 0 if the link is unknown.
std::uint32_t estimate_speed_mbit(const System& system, const std::string& pci_address);

bool are_isolated(const System& system, const config::CoreSet& cores);
// Whether so many cores remain for other programs that these can be isolated.
bool can_isolate(const System& system, const config::CoreSet& cores);

std::uint32_t choose_routes(const System& system);
bool has_little_memory(const System& system);

// The huge pages for each node with workers or members of bonds: enough for two dataplanes if the
// machine can spare them, so that one can replace the other. `is_running`: this router's dataplane
// has pages now.
std::vector<config::TakenPages> choose_pages(const System& system, const config::Config& config,
                                             const config::Taken& before, bool is_running);
// Returns the file with the number of a node's pages of 2 MiB.
std::string pages_file(const System& system, std::uint32_t node);

}  // namespace sluice::cli::setup
