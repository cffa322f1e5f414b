// Makes DPDK's inline functions use the atomic operations that they use on arm64. On x86, they use
// volatile accesses and assembly, which the checker cannot see. The build includes this file first.
#pragma once

#include <rte_config.h>
// After the configuration.
#include <rte_atomic.h>

#define RTE_USE_C11_MEM_MODEL 1
// NOLINTNEXTLINE(readability-identifier-naming): it replaces a function
#define rte_atomic_thread_fence __atomic_thread_fence
