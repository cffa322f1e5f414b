// The types of vector.hpp. Their arithmetic is that of the compiler's vector types, which gcc and
// clang have in common.
#pragma once

#include <cstdint>

namespace sluice::cpu {

using Block = std::uint32_t __attribute__((vector_size(16)));
using Words = std::uint32_t __attribute__((vector_size(32)));  // two blocks
using Longs = std::uint64_t __attribute__((vector_size(32)));

// Reads a block at any address. Unlike load(), this calls no function that a sanitizer watches.
[[gnu::always_inline]] inline Block load_block(const void* from) noexcept {
  using Unaligned [[gnu::may_alias, gnu::aligned(1)]] = Block;
  return *static_cast<const Unaligned*>(from);
}

}  // namespace sluice::cpu
