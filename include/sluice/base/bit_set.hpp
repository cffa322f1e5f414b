// Sets of up to 64 small numbers as the bits of one word, for example the messages of a burst that
// have something in common. Pure; any thread.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>

namespace sluice {

// Returns a word in which bits 0 to n - 1 are set; n is at most 64.
constexpr std::uint64_t first_bits(unsigned n) noexcept {
  return n < 64 ? (std::uint64_t{1} << n) - 1 : ~std::uint64_t{0};
}

// Calls visit(i) for each bit i that is set, in ascending order.
template <class Visit>
[[gnu::always_inline]] inline void each_bit(std::uint64_t bits, const Visit& visit) {
  std::size_t first = 0;
  for (; (bits & 0xff) == 0xff; bits >>= 8, first += 8) {  // as in a burst of similar messages
#pragma GCC unroll 8
    for (std::size_t i = 0; i < 8; ++i)
      visit(first + i);
  }
  for (; bits != 0; bits &= bits - 1)
    visit(first + static_cast<std::size_t>(std::countr_zero(bits)));
}

}  // namespace sluice
