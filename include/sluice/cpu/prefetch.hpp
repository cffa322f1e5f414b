// Prefetches the cache line of an address. These functions use inline assembly instead of
// __builtin_prefetch: GCC 12 assumes that a function that only prefetches has no effect, and drops
// calls to it that it does not inline.
#pragma once

namespace sluice {

#ifdef __x86_64__
// Into the first-level cache: for a few lines that are probably in another cache.
inline void prefetch_near(const void* at) noexcept {
  asm volatile("prefetcht0 %0" : : "m"(*static_cast<const char*>(at)));
}
// Into the second-level cache. The first level can wait for few lines at a time (24 on Zen 4), and
// a burst of lookups needs more; the second level can wait for twice as many.
inline void prefetch_far(const void* at) noexcept {
  asm volatile("prefetcht1 %0" : : "m"(*static_cast<const char*>(at)));
}
// Also takes the line away from other processors. Those without this instruction ignore it.
inline void prefetch_to_write(const void* at) noexcept {
  asm volatile("prefetchw %0" : : "m"(*static_cast<const char*>(at)));
}
#elif defined(__aarch64__)
inline void prefetch_near(const void* at) noexcept {
  asm volatile("prfm pldl1keep, %0" : : "Q"(*static_cast<const char*>(at)));
}
inline void prefetch_far(const void* at) noexcept {
  asm volatile("prfm pldl2keep, %0" : : "Q"(*static_cast<const char*>(at)));
}
inline void prefetch_to_write(const void* at) noexcept {
  asm volatile("prfm pstl1keep, %0" : : "Q"(*static_cast<const char*>(at)));
}
#else  // for the agents' library
inline void prefetch_near(const void* at) noexcept {
  __builtin_prefetch(at);
}
inline void prefetch_to_write(const void* at) noexcept {
  __builtin_prefetch(at, 1);
}
#endif

}  // namespace sluice
