#include "dataplane/table/node_array.hpp"

#include <fmt/core.h>
#include <numa.h>

#include <cerrno>
#include <cstring>

#include "sluice/base/table_memory.hpp"
#include "sluice/cpu/memory.hpp"

namespace sluice::dataplane {

// libnuma binds strictly by default. On a full node, a page fault would then invoke the OOM killer,
// or cause a SIGBUS in huge pages.
void prefer_node(void* memory, std::size_t bytes, int numa_node) noexcept {
  if (numa_node < 0 || ::numa_available() < 0 || numa_node > ::numa_max_node()) return;
  ::numa_set_bind_policy(0);
  ::numa_tonode_memory(memory, bytes, numa_node);
}

namespace detail {

Result<void*> map_on_node(std::size_t bytes, int numa_node) {
  void* memory = map_table_memory(bytes);
  if (memory == nullptr) {
    return fail(ErrorCode::kExhausted,
                fmt::format("reserving {} bytes for a table: {}", bytes, std::strerror(errno)));
  }
  prefer_node(memory, bytes, numa_node);
  return memory;
}

void populate(void* memory, std::size_t bytes) noexcept {
  const std::size_t page = cpu::page_bytes();
  for (std::size_t at = 0; at < bytes; at += page)
    static_cast<char*>(memory)[at] = 0;
}

void unmap(void* memory, std::size_t bytes) noexcept {
  unmap_table_memory(memory, bytes);
}

}  // namespace detail
}  // namespace sluice::dataplane
