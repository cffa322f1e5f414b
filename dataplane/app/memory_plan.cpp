#include "dataplane/app/memory_plan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "config/load/member_nodes.hpp"
#include "dataplane/app/sizes.hpp"
#include "dataplane/io/buffer_room.hpp"
#include "dataplane/io/device.hpp"

namespace sluice::dataplane {
namespace {

constexpr std::uint32_t kHeadroom = 128;  // RTE_PKTMBUF_HEADROOM
// The overhead of a buffer: struct rte_mbuf, the mempool's object header, and padding that spreads
// objects over memory channels.
constexpr std::uint64_t kBytesBesidesRoom = 128 + 64 + 64;
// Measured with DPDK 22.11: 45 to 52 bytes per rte_hash entry in use. Two tables exist while the
// table is rebuilt under another key.
constexpr std::uint64_t kBytesPerRoute = 72;
constexpr std::uint64_t kBytesPerAdjacency = 64 + 16;
constexpr std::uint64_t kBytesPerGroup = 16;
constexpr std::uint64_t kBytesOfDpdk = 32 * kMebibyte;

bool shares_memory(const config::Config& config) {
  return std::ranges::any_of(config.ports, [](const auto& port) {
    const auto device = parse_device(port.device);
    return device && device->shares_memory();
  });
}

std::uint64_t ring_bytes(const config::Config& config) {
  const std::uint64_t workers = config.dataplane.workers.size();
  const std::uint64_t per_worker =
      (kToHostRing + kToHoldRing + kToControlRing + kReleaseRing + kTransmitRing) * sizeof(void*) +
      kTraceRing * 576ULL + beats_ring(config) * 64ULL;
  return workers * per_worker + workers * workers * 2 * kWorkerRing * sizeof(void*);
}

// The bonding driver gives each member a pool with a small buffer for each transmit descriptor.
std::uint64_t bond_bytes(const config::Config& config) {
  constexpr std::uint64_t kBytesPerDescriptor = 256 + kBytesBesidesRoom;
  std::uint64_t descriptors = 0;
  for (const auto& port : config.ports)
    descriptors += port.members.size() * port.descriptors * config.dataplane.workers.size();
  return descriptors * kBytesPerDescriptor;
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

// Notes the first shortage.
void demand_pages(const HugePageNode& pages, std::uint64_t bytes, std::string_view purpose,
                  MemoryPlan& plan) {
  if (pages.free_bytes >= bytes || !plan.huge_shortage.empty()) return;
  constexpr std::uint64_t kUsualPage = 2 * kMebibyte;
  const auto page = pages.page_bytes == 0 ? kUsualPage : pages.page_bytes;
  plan.huge_shortage = fmt::format("{} MiB of huge pages needed on node {}{}, {} MiB free",
                                   (bytes + kMebibyte - 1) / kMebibyte, pages.node, purpose,
                                   pages.free_bytes / kMebibyte);
  const auto missing = (bytes - pages.free_bytes + page - 1) / page;
  const auto file =
      fmt::format("/sys/devices/system/node/node{}/hugepages/hugepages-{}kB/nr_hugepages",
                  pages.node, page / 1024);
  plan.huge_remedy = fmt::format("echo $(($(cat {}) + {})) > {}", file, missing, file);
}

}  // namespace

std::uint32_t mbuf_data_room(const config::Config& config) {
  std::uint32_t mtu = 0;
  for (const auto& port : config.ports)
    mtu = std::max(mtu, port.mtu);
  return buffer_room(mtu) + kHeadroom;
}

MemoryNeed memory_need(const config::Config& config) {
  const auto& dataplane = config.dataplane;
  MemoryNeed need;
  need.mbuf_bytes = dataplane.mbufs * (mbuf_data_room(config) + kBytesBesidesRoom);
  need.table_bytes = dataplane.routes * kBytesPerRoute +
                     dataplane.adjacencies * kBytesPerAdjacency + dataplane.groups * kBytesPerGroup;
  need.other_bytes = ring_bytes(config) + bond_bytes(config) + kBytesOfDpdk;
  return need;
}

std::uint64_t mbufs_in_use(const config::Config& config) {
  const std::uint64_t workers = config.dataplane.workers.size();
  std::uint64_t descriptors = 0;
  for (const auto& port : config.ports) {
    std::uint64_t per_queue = port.descriptors;
    if (const auto device = parse_device(port.device); device && !device->is_pci()) {
      const auto limit = device->driver->max_descriptors;
      if (limit != 0) per_queue = std::min<std::uint64_t>(per_queue, limit);
    }
    descriptors += per_queue * (port.queue_count() + workers) * devices_of(port).size();
  }
  return descriptors + (workers + 1) * kMempoolCache * 3 / 2 + workers * kToHostRing +
         config.hold.total;
}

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
  plan.need_bytes = memory_need(config).bytes();
  plan.reserve_bytes = config.dataplane.memory_mb * kMebibyte;
  plan.available_bytes = machine.available_memory_bytes();
  for (const int node : plan.nodes) {
    plan.huge.push_back(huge_pages_of(machine, node));
    demand_pages(plan.huge.back(), plan.reserve_bytes, "", plan);
  }
  for (const auto& [node, bytes] : config::bytes_for_far_members(config, machine))
    demand_pages(huge_pages_of(machine, node), bytes, " for members of bonds", plan);
  plan.shared = shares_memory(config);
  if (plan.huge_shortage.empty() && plan.shared && !machine.hugetlbfs_mounted()) {
    plan.huge_shortage = "no hugetlbfs is mounted, but a port shares memory with another process";
    plan.huge_remedy = "mount -t hugetlbfs hugetlbfs /dev/hugepages";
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
