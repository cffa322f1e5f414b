// Operations on vectors that the compiler's own arithmetic does not provide. x86/vector.hpp
// describes them, and arm64/vector.hpp gives the same results. Any thread; no state.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "sluice/base/bytes.hpp"
#include "sluice/cpu/vector_types.hpp"

#if defined(__AVX2__)
#include "sluice/cpu/x86/vector.hpp"  // IWYU pragma: export
#elif defined(__aarch64__)
#include "sluice/cpu/arm64/vector.hpp"  // IWYU pragma: export
#else
#error "the router needs arm64, or x86-64 with AVX2 (-Dmarch=x86-64-v3 or newer)"
#endif

namespace sluice::cpu {

// Reads words that another thread may be writing, each as by a relaxed atomic load.
template <class Vector>
[[gnu::always_inline]] inline Vector load_relaxed(const std::atomic<std::uint32_t>* from) noexcept {
#ifndef SLUICE_THREAD_SANITIZER  // it would not see that every word is read atomically
  if constexpr (kLoadsBlocksAtOnce) return load<Vector>(from);
#endif
  Vector words{};
  for (std::size_t i = 0; i < sizeof words / sizeof *from; ++i)
    words[i] = from[i].load(std::memory_order_relaxed);
  return words;
}

}  // namespace sluice::cpu
