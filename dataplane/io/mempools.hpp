// Packet buffers: one pool per NUMA node in use, with a cache for each lcore. The main thread
// creates and frees the pools; any lcore allocates buffers from them.
#pragma once

#include <rte_mempool.h>

#include <cstdint>
#include <utility>
#include <vector>

#include "sluice/base/result.hpp"

namespace sluice::dataplane {

struct MempoolOptions {
  std::vector<int> nodes;
  std::uint32_t mbufs = 0;  // per node
  std::uint32_t cache = 256;
  std::uint16_t data_room = 0;  // headroom included
  bool huge_pages = false;      // without huge pages, DPDK knows only node 0
};

class Mempools {
 public:
  static Result<Mempools> create(const MempoolOptions& options);
  Mempools(Mempools&& other) noexcept : pools_(std::exchange(other.pools_, {})) {}
  Mempools& operator=(Mempools&&) = delete;
  ~Mempools();

  // Returns the pool of a node. If the node has none, or is -1 (no preference), returns the first
  // pool.
  rte_mempool* of(int node) const noexcept;

  // Returns an address in the buffers of a node, from which the kernel can determine their real
  // location; null if unknown.
  const void* memory_of(int node) const noexcept;

  std::uint64_t total() const noexcept;
  std::uint64_t free() const noexcept;
  const rte_mempool& scarcest() const noexcept;  // the pool with the fewest free buffers

 private:
  struct Pool {
    int node;
    rte_mempool* pool;
  };
  Mempools() = default;

  std::vector<Pool> pools_;
};

}  // namespace sluice::dataplane
