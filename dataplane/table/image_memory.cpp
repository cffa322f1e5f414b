#include "dataplane/table/image_memory.hpp"

#include <fmt/format.h>
#include <linux/mman.h>
#include <sys/mman.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <string>

#include "dataplane/table/node_array.hpp"

namespace sluice::dataplane {

namespace {

constexpr std::size_t kMebibyte = 1U << 20;
constexpr std::size_t kHugePage = 2 * kMebibyte;
constexpr std::size_t kReleaseStep = 8 * kMebibyte;
// The ordinary memory that must stay free for other programs.
constexpr std::size_t kSpare = 64 * kMebibyte;

std::size_t round_up(std::size_t bytes, std::size_t to) {
  return (bytes + to - 1) / to * to;
}

// Returns the memory that the kernel can provide without swapping, by its own estimate; SIZE_MAX if
// unknown.
std::size_t available_bytes() {
  std::ifstream file("/proc/meminfo");
  std::string word;
  while (file >> word) {
    std::size_t kibibytes = 0;
    if (word == "MemAvailable:" && file >> kibibytes) return kibibytes * 1024;
  }
  return SIZE_MAX;
}

}  // namespace

Result<ImageMemory> ImageMemory::create(std::size_t bytes, int numa_node) {
  constexpr int kProtection = PROT_READ | PROT_WRITE;
  constexpr int kFlags = MAP_PRIVATE | MAP_ANONYMOUS;
  const std::size_t mapped = round_up(std::max<std::size_t>(bytes, 1), kHugePage);
  // With this call, the kernel reserves the huge pages, so that using them later cannot fail. Their
  // size is always 2 MiB, whatever the machine's default is, because release_some() must unmap
  // whole pages.
  constexpr int kHuge = MAP_HUGETLB | 21 << MAP_HUGE_SHIFT;
  void* at = ::mmap(nullptr, mapped, kProtection, kFlags | kHuge, -1, 0);
  const bool huge = at != MAP_FAILED;
  if (!huge) {
    if (const std::size_t available = available_bytes();
        available < mapped || available - mapped < kSpare) {
      return fail(ErrorCode::kExhausted, fmt::format("{} MiB are needed, {} MiB are available",
                                                     mapped / kMebibyte, available / kMebibyte));
    }
    at = ::mmap(nullptr, mapped, kProtection, kFlags, -1, 0);
    if (at == MAP_FAILED) {
      return fail(ErrorCode::kExhausted,
                  fmt::format("mapping {} MiB: {}", mapped / kMebibyte, std::strerror(errno)));
    }
    ::madvise(at, mapped, MADV_HUGEPAGE);
  }
  prefer_node(at, mapped, numa_node);
  return ImageMemory(static_cast<std::uint8_t*>(at), mapped, bytes, huge);
}

ImageMemory::~ImageMemory() {
  if (at_ != nullptr) ::munmap(at_, mapped_);
}

bool ImageMemory::release_some() noexcept {
  used_ = 0;
  const std::size_t step = std::min(mapped_, kReleaseStep);
  mapped_ -= step;
  if (step != 0) ::munmap(at_ + mapped_, step);
  if (mapped_ == 0) at_ = nullptr;
  return mapped_ == 0;
}

}  // namespace sluice::dataplane
