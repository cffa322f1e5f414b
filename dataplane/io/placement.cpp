#include "dataplane/io/placement.hpp"

#include <fmt/format.h>
#include <numa.h>
#include <numaif.h>

#include <algorithm>
#include <map>
#include <utility>

namespace sluice::dataplane {
namespace {

std::string node_text(int node) {
  return node < 0 ? "any" : std::to_string(node);
}

}  // namespace

std::vector<PlacementLine> placement_report(const std::vector<PlacedPort>& ports,
                                            const std::vector<PlacedWorker>& workers) {
  std::vector<PlacementLine> lines;
  for (const auto& worker : workers) {
    const bool crosses =
        worker.node >= 0 && worker.mempool_node >= 0 && worker.node != worker.mempool_node;
    lines.push_back(
        {crosses, fmt::format("event=placement worker={} core={} socket={} "
                              "mempool_socket={}{}",
                              worker.index, worker.core, node_text(worker.node),
                              node_text(worker.mempool_node), crosses ? " crosses=yes" : "")});
  }
  for (const auto& port : ports) {
    std::string far;
    for (const auto index : port.workers) {
      const auto worker = std::ranges::find(workers, index, &PlacedWorker::index);
      if (worker == workers.end() || worker->node < 0 || port.node < 0) continue;
      if (worker->node != port.node && !port.near_cores.contains(worker->core))
        far += fmt::format("{}{}", far.empty() ? "" : ",", worker->core);
    }
    lines.push_back(
        {!far.empty(),
         fmt::format("event=placement port={} socket={}{}", port.name, node_text(port.node),
                     far.empty() ? ""
                                 : fmt::format(" crosses=yes far_cores={} remedy=\"set "
                                               "ports[].workers to cores of NUMA node {}\"",
                                               far, port.node))});
  }
  return lines;
}

int node_for_tables(const std::vector<PlacedPort>& ports, const std::vector<int>& worker_nodes) {
  std::map<int, std::pair<unsigned, unsigned>> votes;
  for (const auto& port : ports) {
    for (const auto worker : port.workers) {
      auto& [beside_nic, serving] = votes[worker_nodes[worker]];
      beside_nic += port.node == worker_nodes[worker] ? 1 : 0;
      ++serving;
    }
  }
  const auto best =
      std::ranges::max_element(votes, {}, [](const auto& node) { return node.second; });
  return std::max(best == votes.end() ? worker_nodes.front() : best->first, 0);
}

int node_of_memory(const void* address) noexcept {
  if (::numa_available() < 0) return -1;
  void* page = const_cast<void*>(address);
  int node = -1;
  // Without a list of target nodes, move_pages() moves nothing and only reports the page's node.
  if (::numa_move_pages(0, 1, &page, nullptr, &node, 0) != 0) return -1;
  return node;
}

}  // namespace sluice::dataplane
