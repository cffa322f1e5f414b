// Decides where the dataplane gets its memory, before DPDK allocates any: on which NUMA nodes, and
// whether from huge pages. No DPDK; pure functions of the configuration and the machine.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "config/config.hpp"
#include "config/load/memory_need.hpp"
#include "dataplane/app/machine.hpp"
#include "sluice/base/result.hpp"

namespace sluice::dataplane {

inline constexpr std::uint64_t kMebibyte = 1024 * 1024;

struct HugePageNode {
  int node = 0;
  std::uint64_t page_bytes = 0;  // size of the free huge pages; 0: there are none
  std::uint64_t free_bytes = 0;
};

struct MemoryPlan {
  bool huge_pages = false;
  bool shared = false;                // another process maps our memory, so it has files behind it
  std::vector<int> nodes;             // NUMA nodes in use, ascending
  std::uint64_t need_bytes = 0;       // per node
  std::uint64_t reserve_bytes = 0;    // per node: dataplane.memory-mb
  std::uint64_t padding_bytes = 0;    // per node; added to both without huge pages
  std::vector<HugePageNode> huge;     // free pages of each node in use
  std::uint64_t available_bytes = 0;  // ordinary memory
  std::string huge_shortage;          // why huge pages cannot be used; empty if they can be
  std::string huge_remedy;            // the command that reserves enough of them
};

// Returns the NUMA nodes of the workers' cores, ascending.
std::vector<int> nodes_of_workers(const config::Config& config, const Machine& machine);

MemoryPlan plan_memory(const config::Config& config, const Machine& machine);

// For the time when another dataplane with huge pages still runs. Fails if this one would have to
// do without them, although the configuration does not turn them off.
Status check_memory_beside_another(const config::Config& config, const MemoryPlan& plan);

}  // namespace sluice::dataplane
