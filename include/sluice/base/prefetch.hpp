// Prefetches the cache line of an address for reading. These functions use inline assembly instead
// of __builtin_prefetch: GCC 12 assumes that a function that only prefetches has no effect, and
// drops calls to it that it does not inline.
#pragma once

namespace sluice {

// Where most of the data lies before it is prefetched: in a cache or in memory.
enum class Distance : bool {
  kNear,  // in a cache: prefetched into the first level
  // In memory: prefetched into the second level. The first level can wait for few lines at a time
  // (24 on Zen 4), and a burst of lookups needs more; the second level can wait for twice as many.
  // Measured: lookups in 10 M routes take 16 to 42 % fewer cycles this way; lookups in near data
  // take one or two more.
  kFar,
};

template <Distance kDistance>
inline void prefetch(const void* at) noexcept {
  if constexpr (kDistance == Distance::kFar) {
    asm volatile("prefetcht1 %0" : : "m"(*static_cast<const char*>(at)));
  } else {
    asm volatile("prefetcht0 %0" : : "m"(*static_cast<const char*>(at)));
  }
}
inline void prefetch_near(const void* at) noexcept {
  prefetch<Distance::kNear>(at);
}
inline void prefetch_far(const void* at) noexcept {
  prefetch<Distance::kFar>(at);
}

}  // namespace sluice
