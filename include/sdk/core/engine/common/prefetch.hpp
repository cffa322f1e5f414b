// Prefetches a range of memory into the first-level cache. Nothing is read, so the range may extend
// beyond an object. Any thread.
#pragma once

#include <cstddef>

#include "sluice/base/cacheline.hpp"
#include "sluice/cpu/prefetch.hpp"

namespace sluice::agentlib {

inline void prefetch_bytes(const void* begin, std::size_t bytes) noexcept {
  for (std::size_t at = 0; at < bytes; at += kCacheLineBytes)
    prefetch_near(static_cast<const std::byte*>(begin) + at);
}

}  // namespace sluice::agentlib
