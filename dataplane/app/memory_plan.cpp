#include "dataplane/app/memory_plan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "config/load/member_nodes.hpp"
#include "dataplane/io/device.hpp"

namespace sluice::dataplane {
namespace {

bool shares_memory(const config::Config& config) {
  return std::ranges::any_of(config.ports, [](const auto& port) {
    const auto device = parse_device(port.device);
    return device && device->shares_memory();
  });
}

HugePageNode huge_pages_of(const Machine& machine, int node) {
  HugePageNode found{.node = node};
  for (const auto& size : machine.huge_pages(node)) {
    const auto bytes = size.bytes * size.free_pages;
    if (bytes <= found.free_bytes) continue;
    found.page_bytes = size.bytes;
    found.free_bytes = bytes;
  }
  return found;
}

// DPDK can share only pages of a size for which a hugetlbfs is mounted.
bool can_share_pages(const Machine& machine, int node) {
  return std::ranges::any_of(machine.huge_pages(node), [&](const auto& size) {
    return size.free_pages != 0 && machine.hugetlbfs_mounted(size.bytes);
  });
}

// Notes the first shortage.
void demand_pages(const Machine& machine, const HugePageNode& pages, std::uint64_t bytes,
                  std::string_view purpose, MemoryPlan& plan) {
  if (pages.free_bytes >= bytes || !plan.huge_shortage.empty()) return;
  constexpr std::uint64_t kUsualPage = 2 * kMebibyte;
  const auto page = pages.page_bytes == 0 ? kUsualPage : pages.page_bytes;
  plan.huge_shortage = fmt::format("{} MiB of huge pages needed on node {}{}, {} MiB free",
                                   (bytes + kMebibyte - 1) / kMebibyte, pages.node, purpose,
                                   pages.free_bytes / kMebibyte);
  const auto missing = (bytes - pages.free_bytes + page - 1) / page;
  const auto file = fmt::format("{}/hugepages-{}kB/nr_hugepages",
                                machine.huge_pages_folder(pages.node), page / 1024);
  plan.huge_remedy = fmt::format("echo $(($(cat {}) + {})) > {}", file, missing, file);
}

}  // namespace

std::vector<int> nodes_of_workers(const config::Config& config, const Machine& machine) {
  std::vector<int> nodes;
  for (const auto core : config.dataplane.workers)
    nodes.push_back(std::max(machine.node_of_core(core), 0));
  std::ranges::sort(nodes);
  const auto doubles = std::ranges::unique(nodes);
  nodes.erase(doubles.begin(), doubles.end());
  return nodes;
}

MemoryPlan plan_memory(const config::Config& config, const Machine& machine) {
  MemoryPlan plan;
  plan.nodes = nodes_of_workers(config, machine);
  const auto need = memory_need(config);
  plan.need_bytes = need.bytes();
  plan.padding_bytes = need.padding_bytes;
  plan.reserve_bytes = config.dataplane.memory_mb * kMebibyte;
  plan.available_bytes = machine.available_memory_bytes();
  for (const int node : plan.nodes) {
    plan.huge.push_back(huge_pages_of(machine, node));
    demand_pages(machine, plan.huge.back(), plan.reserve_bytes, "", plan);
  }
  for (const auto& [node, bytes] : config::bytes_for_far_members(config, machine))
    demand_pages(machine, huge_pages_of(machine, node), bytes, " for members of bonds", plan);
  plan.shared = shares_memory(config);
  for (const HugePageNode& pages : plan.huge) {
    if (!plan.huge_shortage.empty() || !plan.shared || can_share_pages(machine, pages.node))
      continue;
    plan.huge_shortage =
        "no hugetlbfs is mounted for the free huge pages, but a port shares memory with another "
        "process";
    plan.huge_remedy = fmt::format("mount -t hugetlbfs -o pagesize={}K hugetlbfs /dev/hugepages",
                                   pages.page_bytes / 1024);
  }
  plan.huge_pages =
      config.dataplane.huge_pages != config::HugePages::kOff &&
      (plan.huge_shortage.empty() || config.dataplane.huge_pages == config::HugePages::kOn);
  return plan;
}

Status check_memory_beside_another(const config::Config& config, const MemoryPlan& plan) {
  if (plan.huge_pages || config.dataplane.huge_pages == config::HugePages::kOff) return {};
  return fail(ErrorCode::kExhausted,
              fmt::format("there are not enough huge pages for two dataplanes at a time: {}; {}, "
                          "or run: systemctl restart sluice-dataplane",
                          plan.huge_shortage, plan.huge_remedy));
}

}  // namespace sluice::dataplane
