#include "controlplane/cli/setup/sizing.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "config/load/member_nodes.hpp"

namespace sluice::cli::setup {
namespace {

constexpr std::uint32_t kPageMb = 2;
constexpr std::uint64_t kMb = 1024 * 1024;

// Cores are set aside by isolcpus, by an isolated cpuset, or by tuned's cpu-partitioning, which
// lists them only in nohz_full.
config::CoreSet isolated_cores(const System& system) {
  config::CoreSet cores;
  for (const char* file : {"/sys/devices/system/cpu/isolated", "/sys/devices/system/cpu/nohz_full",
                           "/sys/fs/cgroup/cpuset.cpus.isolated"})
    cores.merge(config::parse_core_list(system.line(file)));
  return cores;
}

std::uint32_t memory_mb_of(const System& system) {
  constexpr std::string_view kTotal = "MemTotal:";
  const auto first = system.line("/proc/meminfo");
  if (!first.starts_with(kTotal)) return 0;
  return static_cast<std::uint32_t>(std::strtoull(first.c_str() + kTotal.size(), nullptr, 10) >>
                                    10);
}

// One thread of each core of the node's socket, in the order in which workers should get them.
std::vector<std::uint32_t> candidates(const System& system, const config::CoreSet& allowed,
                                      int node) {
  const auto& machine = system.machine();
  const auto isolated = isolated_cores(system);
  const auto nearest = machine.cores_of_node(node);
  const auto near = machine.cores_of_socket(node);
  std::vector<std::uint32_t> order(allowed.begin(), allowed.end());
  std::ranges::stable_partition(order, [&](auto core) { return nearest.contains(core); });
  std::ranges::stable_partition(order, [&](auto core) { return isolated.contains(core); });
  auto used = machine.threads_of_core(order.empty() ? 0 : *allowed.begin());
  std::vector<std::uint32_t> found;
  for (const auto core : order) {
    if (used.contains(core) || (node >= 0 && !near.contains(core))) continue;
    used.merge(machine.threads_of_core(core));
    found.push_back(core);
  }
  // Workers that poll need isolated cores, so it is better to have fewer than to mix both kinds.
  if (!found.empty() && isolated.contains(found.front()))
    std::erase_if(found, [&](auto core) { return !isolated.contains(core); });
  return found;
}

}  // namespace

config::CoreSet choose_workers(const System& system, const std::map<int, std::uint32_t>& mbit) {
  constexpr std::uint32_t kMbitOfWorker = 10'000;
  constexpr std::size_t kMostOfNode = 8;
  const auto allowed = system.machine().allowed_cores();
  config::CoreSet workers;
  const auto add = [&](int node, std::uint32_t speed) {
    auto cores = candidates(system, allowed, node);
    if (cores.empty()) return;
    const auto budget =
        are_isolated(system, {cores.front()}) ? cores.size() : (cores.size() + 1) / 2;
    const auto taken = std::erase_if(cores, [&](auto core) { return workers.contains(core); });
    if (taken >= budget) return;  // NICs on other nodes of this socket share their workers
    const auto count = std::clamp<std::size_t>((speed + kMbitOfWorker - 1) / kMbitOfWorker, 1,
                                               std::min(budget - taken, kMostOfNode));
    workers.insert(cores.begin(), cores.begin() + static_cast<std::ptrdiff_t>(count));
  };
  std::uint32_t all = 0;
  for (const auto& [node, speed] : mbit) {
    if (node >= 0) add(node, speed);
    all += speed;
  }
  if (workers.empty()) add(-1, all);
  // A machine with one core: its second thread, if it has one.
  if (workers.empty()) workers.insert(allowed.empty() ? 0 : *allowed.rbegin());
  return workers;
}

std::uint32_t estimate_speed_mbit(const System& system, const std::string& pci_address) {
  constexpr double kMbitPerGigatransfer = 800;  // after line coding and packet headers
  constexpr std::uint32_t kMostLanes = 32;      // virtual devices report 0 or 255
  const std::string devices = "/sys/bus/pci/devices/";
  const auto lanes = number_in(system.line(devices + pci_address + "/current_link_width"));
  const double rate =
      std::strtod(system.line(devices + pci_address + "/current_link_speed").c_str(), nullptr);
  // The ports of a NIC are functions of one PCI device, and share its link.
  const auto slot = pci_address.substr(0, pci_address.rfind('.'));
  const auto ports = std::ranges::count_if(system.machine().list(devices), [&](const auto& other) {
    return other.starts_with(slot) && !system.machine().exists(devices + other + "/physfn");
  });
  if (lanes > kMostLanes || ports == 0) return 0;
  for (const std::uint32_t mbit : {100'000U, 40'000U, 25'000U, 10'000U, 1'000U}) {
    if (mbit <= rate * lanes * kMbitPerGigatransfer / static_cast<double>(ports)) return mbit;
  }
  return 0;
}

bool are_isolated(const System& system, const config::CoreSet& cores) {
  return std::ranges::includes(isolated_cores(system), cores);
}

bool can_isolate(const System& system, const config::CoreSet& cores) {
  return !cores.contains(0) && system.machine().online_cores().size() >= cores.size() + 3;
}

std::uint32_t choose_routes(const System& system) {
  constexpr std::uint32_t kLargeMb = 15'000;  // sold as 16 GB
  return memory_mb_of(system) >= kLargeMb ? 1U << 20 : config::Dataplane().routes;
}

bool has_little_memory(const System& system) {
  constexpr std::uint32_t kSmallMb = 3500;
  return memory_mb_of(system) < kSmallMb;
}

std::string pages_file(const System& system, std::uint32_t node) {
  return system.machine().huge_pages_folder(static_cast<int>(node)) +
         "/hugepages-2048kB/nr_hugepages";
}

std::vector<config::TakenPages> choose_pages(const System& system, const config::Config& config,
                                             const config::Taken& before, bool is_running) {
  const auto& machine = system.machine();
  const auto mb = config.dataplane.memory_mb;
  const auto of_node = memory_mb_of(system) / machine.nodes().size();
  if (mb > of_node / 2) return {};
  const std::uint32_t dataplanes = mb <= of_node / 8 ? 2 : 1;
  std::map<int, std::uint32_t> mb_of_node;
  for (const auto core : config.dataplane.workers)
    mb_of_node[std::max(machine.node_of_core(core), 0)] = mb;
  for (const auto& [node, bytes] : config::bytes_for_far_members(config, machine))
    mb_of_node[node] = static_cast<std::uint32_t>((bytes + kMb - 1) / kMb);
  std::vector<config::TakenPages> pages;
  for (const auto& [number, need_mb] : mb_of_node) {
    const std::uint32_t wanted = dataplanes * ((need_mb + kPageMb - 1) / kPageMb);
    const auto node = static_cast<std::uint32_t>(number);
    if (!machine.exists(pages_file(system, node))) continue;
    const auto known = std::ranges::find(before.pages, node, &config::TakenPages::node);
    if (known != before.pages.end()) {
      pages.push_back(known->wanted == wanted ? *known
                                              : config::TakenPages{node, wanted, known->before,
                                                                   known->before + wanted});
      continue;
    }
    std::uint64_t free_mb = 0;
    for (const auto& size : machine.huge_pages(number))
      free_mb = std::max(free_mb, size.bytes * size.free_pages / kMb);
    const auto present = number_in(system.line(pages_file(system, node)));
    if (is_running && present * kPageMb >= free_mb + need_mb) free_mb += need_mb;
    pages.push_back(
        {node, wanted, present, free_mb >= wanted * kPageMb ? present : present + wanted});
  }
  return pages;
}

}  // namespace sluice::cli::setup
