// Computes the packet buffers and the memory that a dataplane needs on each NUMA node. The value
// `auto`, `sluice setup`, the start-up check and its advice all derive from memory_need(). The
// result depends only on the configuration and the kind of machine, so every process computes the
// same sizes. Any thread.
#pragma once

#include <cstdint>
#include <string>

#include "config/config.hpp"

namespace sluice::config {

struct MemoryNeed {
  std::uint64_t queued_mbufs = 0;  // in full descriptor rings, caches and rings to the kernel
  std::uint64_t mbuf_bytes = 0;    // for dataplane.mbufs buffers
  std::uint64_t table_bytes = 0;   // counted on every node, because any node may get the tables
  std::uint64_t other_bytes = 0;   // rings, queues and DPDK itself
  // Without huge pages, each buffer is padded (see padded_bytes()). The dataplane then allocates
  // this much in addition to dataplane.memory-mb.
  std::uint64_t padding_bytes = 0;

  std::uint64_t bytes() const noexcept { return mbuf_bytes + table_bytes + other_bytes; }
};

// Assumes that each device grants all requested queues, and that every pair of workers needs rings.
MemoryNeed memory_need(const Config& config);

// Returns how many buffers queues and held messages can use at the same time.
inline std::uint64_t mbufs_in_use(const Config& config) {
  return memory_need(config).queued_mbufs + config.hold.total;
}

// Returns what a buffer takes without huge pages, where it must not cross more pages than it needs.
std::uint64_t padded_bytes(std::uint64_t mbuf_bytes, std::uint64_t page_bytes) noexcept;

// Returns the size of a buffer's data area, which holds a whole frame of the largest MTU.
std::uint32_t mbuf_data_room(const Config& config);

// Sets dataplane.mbufs and dataplane.memory-mb where they are `auto`. The sizes leave room for
// ports that are added at run time.
void resolve_sizes(Config& config);

// Returns one change that makes both sizes sufficient, such as "set dataplane.mbufs to 65536, or to
// auto". Returns an empty string if they are sufficient already.
std::string size_advice(const Config& config);

}  // namespace sluice::config
