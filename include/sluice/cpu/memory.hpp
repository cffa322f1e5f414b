// Sizes of memory that differ between machines. No file format or protocol may depend on them.
// Any thread.
#pragma once

#include <unistd.h>

#include <cstddef>

namespace sluice::cpu {

// The size to which DPDK aligns its structures. Its generic build for arm64 allows for processors
// with long cache lines. The router's own structures use kCacheLineBytes everywhere.
#ifdef __x86_64__
inline constexpr std::size_t kDpdkLineBytes = 64;
#else
inline constexpr std::size_t kDpdkLineBytes = 128;
#endif

// Returns the size of the kernel's ordinary pages: 4 KiB on x86-64, and 4, 16 or 64 KiB on arm64.
inline std::size_t page_bytes() noexcept {
  return static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
}

}  // namespace sluice::cpu
