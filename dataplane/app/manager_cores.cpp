#include "dataplane/app/manager_cores.hpp"

#include <fmt/format.h>
#include <pthread.h>
#include <sched.h>

#include <algorithm>
#include <cstring>

namespace sluice::dataplane {
namespace {

CoreSet cores_near_workers(const config::Config& config, const Machine& machine) {
  CoreSet cores;
  for (const int node : nodes_of_workers(config, machine))
    cores.merge(machine.cores_of_node(node));
  return cores;
}

}  // namespace

CoreSet manager_cores(const config::Config& config, const Machine& machine) {
  if (config.dataplane.manager_core) return {*config.dataplane.manager_core};
  CoreSet free = machine.default_cores();
  for (const auto core : config.dataplane.workers)
    free.erase(core);
  if (free.empty()) return machine.default_cores();
  CoreSet near = cores_near_workers(config, machine);
  std::erase_if(near, [&](auto core) { return !free.contains(core); });
  if (near == free) return free;
  for (const auto core : config.dataplane.workers) {
    for (const auto sibling : machine.threads_of_core(core))
      near.erase(sibling);
  }
  // Background threads inherit these cores, and would delay the manager on a single one.
  return near.size() >= 2 ? near : free;
}

CoreSet start_cores(const config::Config& config, const Machine& machine,
                    const MemoryPlan& memory) {
  CoreSet manager = manager_cores(config, machine);
  const CoreSet near = cores_near_workers(config, machine);
  const auto is_near = [&](auto core) { return near.contains(core); };
  // If the thread's cores span several nodes, DPDK allocates on any node that has pages.
  if (!memory.huge_pages || near.empty() || std::ranges::any_of(manager, is_near)) return manager;
  // A dataplane that is being replaced still polls on the workers' cores, so they come last.
  const auto& workers = config.dataplane.workers;
  for (const auto core : near) {
    if (std::ranges::count(workers, core) == 0 && machine.allows(core)) return {core};
  }
  return {workers.back()};
}

Status move_thread_to(const CoreSet& cores) {
  cpu_set_t set;
  CPU_ZERO(&set);
  for (const auto core : cores)
    CPU_SET(core, &set);
  const int error = ::pthread_setaffinity_np(::pthread_self(), sizeof set, &set);
  if (error == 0) return {};
  return fail(ErrorCode::kUnavailable, fmt::format("cannot run the manager on cores {}: {}",
                                                   to_string(cores), std::strerror(error)));
}

}  // namespace sluice::dataplane
