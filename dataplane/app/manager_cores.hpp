// Chooses the cores of the manager thread, which is also the thread that starts DPDK. The choice
// depends on the affinity of the main thread, so make it before DPDK starts. Main thread.
#pragma once

#include "config/config.hpp"
#include "dataplane/app/machine.hpp"
#include "dataplane/app/memory_plan.hpp"
#include "sluice/base/result.hpp"

namespace sluice::dataplane {

// Returns the configured core, if there is one. Otherwise returns the process's default cores that
// have no worker, preferably on the workers' NUMA nodes, or all default cores if each has a worker.
CoreSet manager_cores(const config::Config& config, const Machine& machine);

// Returns the cores on which to start DPDK. DPDK and its drivers allocate memory on the node where
// the main thread started, even after the thread has moved, so that node must have huge pages.
CoreSet start_cores(const config::Config& config, const Machine& machine, const MemoryPlan& memory);

// Moves the calling thread without DPDK's knowledge, so that DPDK keeps using the start node.
Status move_thread_to(const CoreSet& cores);

}  // namespace sluice::dataplane
