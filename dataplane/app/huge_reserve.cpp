#include "dataplane/app/huge_reserve.hpp"

#include <fmt/format.h>
#include <linux/mman.h>
#include <rte_lcore.h>
#include <rte_malloc.h>
#include <rte_memory.h>
#include <sys/mman.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>
#include <utility>

namespace sluice::dataplane {
namespace {

constexpr const char* kName = "sluice-reserve";
// The object that DPDK's callback uses, because DPDK cannot pass the object to the callback.
HugeReserve* current_reserve = nullptr;

std::size_t taken_by_dpdk(int socket) {
  rte_malloc_socket_stats stats{};
  return ::rte_malloc_get_socket_stats(socket, &stats) == 0 ? stats.heap_totalsz_bytes : 0;
}

}  // namespace

Result<ReservedPages> ReservedPages::create(std::size_t bytes, std::size_t page_bytes) {
  bytes = bytes / page_bytes * page_bytes;
  if (bytes == 0) return ReservedPages(nullptr, 0, page_bytes);
  const int size = std::countr_zero(page_bytes) << MAP_HUGE_SHIFT;
  void* at = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE,
                    MAP_PRIVATE | MAP_ANONYMOUS | MAP_HUGETLB | size, -1, 0);
  if (at != MAP_FAILED) return ReservedPages(at, bytes, page_bytes);
  return fail(ErrorCode::kExhausted, fmt::format("cannot reserve {} MiB of huge pages: {}; another "
                                                 "process has taken them since the startup check",
                                                 bytes >> 20, std::strerror(errno)));
}

ReservedPages::ReservedPages(ReservedPages&& other) noexcept
    : at_(std::exchange(other.at_, nullptr)),
      bytes_(std::exchange(other.bytes_, 0)),
      page_bytes_(other.page_bytes_) {}

ReservedPages::~ReservedPages() {
  release(bytes_);
}

void ReservedPages::release(std::size_t bytes) noexcept {
  bytes = std::min((bytes + page_bytes_ - 1) / page_bytes_ * page_bytes_, bytes_);
  if (bytes == 0) return;
  bytes_ -= bytes;
  ::munmap(static_cast<std::byte*>(at_) + bytes_, bytes);
}

Result<std::unique_ptr<HugeReserve>> HugeReserve::create(const std::vector<HugePageNode>& nodes,
                                                         std::size_t bytes) {
  std::unique_ptr<HugeReserve> made(new HugeReserve());
  for (const HugePageNode& node : nodes) {
    const std::size_t taken = taken_by_dpdk(node.node);
    auto pages = ReservedPages::create(bytes - std::min(bytes, taken), node.page_bytes);
    if (!pages) return std::unexpected(pages.error());
    made->nodes_.emplace(node.node, Node{std::move(*pages), taken});
  }
  current_reserve = made.get();
  for (const auto& [socket, unused] : made->nodes_)
    ::rte_mem_alloc_validator_register(kName, &HugeReserve::before_growth, socket, 0);
  return made;
}

HugeReserve::~HugeReserve() {
  if (current_reserve != this) return;
  for (const auto& [socket, unused] : nodes_)
    ::rte_mem_alloc_validator_unregister(kName, socket);
  current_reserve = nullptr;
}

// DPDK calls this before it allocates pages, with the total that the socket will have afterwards.
// Always allows it.
int HugeReserve::before_growth(int socket, std::size_t, std::size_t wanted) {
  const std::lock_guard lock(current_reserve->mutex_);
  Node& node = current_reserve->nodes_.at(socket);
  if (wanted > node.taken) node.pages.release(wanted - node.taken);
  node.taken = std::max(node.taken, wanted);
  return 0;
}

}  // namespace sluice::dataplane
