// Reports the NUMA nodes of workers and ports as log lines, with warnings where a worker accesses
// another node. Pure functions: the caller supplies the facts, so that tests need no NUMA machine.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace sluice::dataplane {

struct PlacedWorker {
  std::uint16_t index = 0;
  std::uint32_t core = 0;
  int node = -1;          // NUMA node of the core
  int mempool_node = -1;  // NUMA node on which the worker's buffers really are
};

struct PlacedPort {
  std::string name;
  int node = -1;                       // NUMA node of the device; -1: none (software device)
  std::vector<std::uint16_t> workers;  // indexes of the workers that serve the port
  // The cores of the device's socket, which sub-NUMA clustering divides into several nodes.
  std::set<std::uint32_t> near_cores = {};
};

struct PlacementLine {
  bool crosses = false;  // a worker accesses another node: log as a warning
  std::string text;      // key=value
};

std::vector<PlacementLine> placement_report(const std::vector<PlacedPort>& ports,
                                            const std::vector<PlacedWorker>& workers);

// Returns the NUMA node for the tables: the node on which most workers serve a NIC of that node.
// Ties go to the node whose workers serve most ports. The result is always the node of a worker,
// because memory is reserved only there.
int node_for_tables(const std::vector<PlacedPort>& ports, const std::vector<int>& worker_nodes);

// Returns the NUMA node of the page at `address`, according to the kernel; -1 if unknown.
int node_of_memory(const void* address) noexcept;

}  // namespace sluice::dataplane
