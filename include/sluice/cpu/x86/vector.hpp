// The vector operations with AVX2. The comments here describe them for every architecture.
// Include sluice/cpu/vector.hpp instead.
#pragma once

#include <immintrin.h>

#include <cstdint>

#include "sluice/cpu/vector_types.hpp"

#define SLUICE_VECTOR [[gnu::always_inline]] inline

namespace sluice::cpu {

// Whether 16 aligned bytes are read at once, so that no store of another thread comes between them.
inline constexpr bool kLoadsBlocksAtOnce = true;

namespace x86 {

SLUICE_VECTOR __m128i raw(Block block) noexcept {
  return reinterpret_cast<__m128i>(block);
}
SLUICE_VECTOR __m256i raw(Words words) noexcept {
  return reinterpret_cast<__m256i>(words);
}
SLUICE_VECTOR __m256i raw(Longs longs) noexcept {
  return reinterpret_cast<__m256i>(longs);
}
SLUICE_VECTOR Block typed(__m128i block) noexcept {
  return reinterpret_cast<Block>(block);
}
SLUICE_VECTOR Words typed(__m256i words) noexcept {
  return reinterpret_cast<Words>(words);
}

}  // namespace x86

SLUICE_VECTOR Words join(Block low, Block high) noexcept {
  return x86::typed(
      _mm256_inserti128_si256(_mm256_castsi128_si256(x86::raw(low)), x86::raw(high), 1));
}
SLUICE_VECTOR Words twice(Block block) noexcept {
  return x86::typed(_mm256_broadcastsi128_si256(x86::raw(block)));
}
SLUICE_VECTOR Block low_block(Words words) noexcept {
  return x86::typed(_mm256_castsi256_si128(x86::raw(words)));
}
SLUICE_VECTOR Block high_block(Words words) noexcept {
  return x86::typed(_mm256_extracti128_si256(x86::raw(words), 1));
}
// Returns two of four blocks: 0 and 1 are those of `a`, and 2 and 3 those of `b`.
template <unsigned kLow, unsigned kHigh>
SLUICE_VECTOR Words pick_blocks(Words a, Words b) noexcept {
  constexpr int kOrder = kLow | kHigh << 4;
  if constexpr (kOrder == 0x30)
    return x86::typed(_mm256_blend_epi32(x86::raw(a), x86::raw(b), 0xf0));
  return x86::typed(_mm256_permute2x128_si256(x86::raw(a), x86::raw(b), kOrder));
}

// In each block, these alternate between the 32-bit or 64-bit elements of `a` and `b`. They take
// the low or the high eight bytes of both.
SLUICE_VECTOR Block zip_low32(Block a, Block b) noexcept {
  return x86::typed(_mm_unpacklo_epi32(x86::raw(a), x86::raw(b)));
}
SLUICE_VECTOR Words zip_low32(Words a, Words b) noexcept {
  return x86::typed(_mm256_unpacklo_epi32(x86::raw(a), x86::raw(b)));
}
SLUICE_VECTOR Words zip_high32(Words a, Words b) noexcept {
  return x86::typed(_mm256_unpackhi_epi32(x86::raw(a), x86::raw(b)));
}
SLUICE_VECTOR Words zip_low64(Words a, Words b) noexcept {
  return x86::typed(_mm256_unpacklo_epi64(x86::raw(a), x86::raw(b)));
}
SLUICE_VECTOR Words zip_high64(Words a, Words b) noexcept {
  return x86::typed(_mm256_unpackhi_epi64(x86::raw(a), x86::raw(b)));
}

// Each byte of `order` is a position in the same block, or 128 or more for a zero byte.
SLUICE_VECTOR Block shuffle_bytes(Block block, Block order) noexcept {
  return x86::typed(_mm_shuffle_epi8(x86::raw(block), x86::raw(order)));
}
SLUICE_VECTOR Words shuffle_bytes(Words words, Words order) noexcept {
  return x86::typed(_mm256_shuffle_epi8(x86::raw(words), x86::raw(order)));
}
// Each word of `order` is a position in the whole vector.
SLUICE_VECTOR Block shuffle_words(Block block, Block order) noexcept {
  return x86::typed(
      _mm_castps_si128(_mm_permutevar_ps(_mm_castsi128_ps(x86::raw(block)), x86::raw(order))));
}
SLUICE_VECTOR Words shuffle_words(Words words, Words order) noexcept {
  return x86::typed(_mm256_permutevar8x32_epi32(x86::raw(words), x86::raw(order)));
}
SLUICE_VECTOR Words repeat_first(Words words) noexcept {
  return x86::typed(_mm256_broadcastd_epi32(x86::raw(low_block(words))));
}
SLUICE_VECTOR Longs widen(Block block) noexcept {
  return reinterpret_cast<Longs>(_mm256_cvtepu32_epi64(x86::raw(block)));
}

// Each byte of `mask` must have all bits set, or none.
SLUICE_VECTOR Words choose(Words mask, Words if_set, Words if_clear) noexcept {
  return x86::typed(_mm256_blendv_epi8(x86::raw(if_clear), x86::raw(if_set), x86::raw(mask)));
}
// Returns the first two bytes of each word in `first` with the last two of that in `last`.
SLUICE_VECTOR Words join_halves(Words first, Words last) noexcept {
  return x86::typed(_mm256_blend_epi16(x86::raw(first), x86::raw(last), 0xaa));
}
// Shifts each word by its own count; a count above 31 gives 0.
SLUICE_VECTOR Words shift_right(Words words, Words counts) noexcept {
  return x86::typed(_mm256_srlv_epi32(x86::raw(words), x86::raw(counts)));
}

// Multiplies the signed 16-bit halves of `a` by those of `b`, and adds each word's two products.
SLUICE_VECTOR Words multiply_halves(Words a, Words b) noexcept {
  return x86::typed(_mm256_madd_epi16(x86::raw(a), x86::raw(b)));
}
// Multiplies the low 32 bits of each element.
SLUICE_VECTOR Longs multiply_low_words(Longs a, Longs b) noexcept {
  return reinterpret_cast<Longs>(_mm256_mul_epu32(x86::raw(a), x86::raw(b)));
}
// In each block, returns the two sums of neighbouring words of `a`, and then those of `b`.
SLUICE_VECTOR Words add_neighbours(Words a, Words b) noexcept {
  return x86::typed(_mm256_hadd_epi32(x86::raw(a), x86::raw(b)));
}
SLUICE_VECTOR std::uint32_t sum_of(Words words) noexcept {
  __m128i sum = x86::raw(low_block(words) + high_block(words));
  sum = _mm_add_epi32(sum, _mm_shuffle_epi32(sum, 0x4e));
  sum = _mm_add_epi32(sum, _mm_shuffle_epi32(sum, 0xb1));
  return static_cast<std::uint32_t>(_mm_cvtsi128_si32(sum));
}

// Returns the highest bit of each word.
SLUICE_VECTOR unsigned top_bits(Words words) noexcept {
  return static_cast<unsigned>(_mm256_movemask_ps(_mm256_castsi256_ps(x86::raw(words))));
}
// Returns a bit for each element that is equal in both vectors.
SLUICE_VECTOR unsigned equal_longs(Longs a, Longs b) noexcept {
  const __m256i same = _mm256_cmpeq_epi64(x86::raw(a), x86::raw(b));
  return static_cast<unsigned>(_mm256_movemask_pd(_mm256_castsi256_pd(same)));
}
// Returns two set bits for each 16-bit element that has this value.
SLUICE_VECTOR unsigned equal_halves(Block block, std::int16_t value) noexcept {
  return static_cast<unsigned>(
      _mm_movemask_epi8(_mm_cmpeq_epi16(x86::raw(block), _mm_set1_epi16(value))));
}
SLUICE_VECTOR bool is_zero(Block block) noexcept {
  return _mm_testz_si128(x86::raw(block), x86::raw(block)) != 0;
}
SLUICE_VECTOR bool has_all_bits(Words words, Words bits) noexcept {
  return _mm256_testc_si256(x86::raw(words), x86::raw(bits)) != 0;
}

// Clears the lowest `n` set bits. `n` must be less than 32.
SLUICE_VECTOR unsigned without_lowest(unsigned bits, unsigned n) noexcept {
  return _pdep_u32(~0U << n, bits);
}

}  // namespace sluice::cpu

#undef SLUICE_VECTOR
