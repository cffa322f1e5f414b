// The headers of eight frames side by side, in vectors with one 32-bit word of each frame. So one
// instruction checks or computes the same field of eight messages. Arithmetic is that of the
// compiler's vector types, which gcc and clang have in common. Pure; any thread.
#pragma once

#ifndef __AVX2__
#error "the dataplane needs a processor with AVX2; build with -Dmarch=x86-64-v3 or newer"
#endif

#include <immintrin.h>

#include <array>
#include <cstddef>
#include <cstdint>

#include "sluice/base/bytes.hpp"

namespace sluice::dataplane {

inline constexpr unsigned kRows = 8;
inline constexpr unsigned kAllRows = (1U << kRows) - 1;

using Words = std::uint32_t __attribute__((vector_size(32)));  // one word of each row

// Addresses of four rows.
using Addresses = std::uintptr_t __attribute__((vector_size(32)));
inline constexpr unsigned kAddresses = 4;

using Rows = std::array<std::uint8_t*, kRows>;

// 16 bytes of each row.
struct Columns {
  Words at[4];
};

inline __m256i as_vector(Words words) noexcept {
  return reinterpret_cast<__m256i>(words);
}
inline Words as_words(__m256i vector) noexcept {
  return reinterpret_cast<Words>(vector);
}
// Four bytes in the order of memory.
constexpr std::uint32_t word_of(std::uint8_t a, std::uint8_t b, std::uint8_t c,
                                std::uint8_t d) noexcept {
  return a | std::uint32_t{b} << 8 | std::uint32_t{c} << 16 | std::uint32_t{d} << 24;
}

// Reads 16 bytes at address_of(row) for each of eight rows.
template <class AddressOf>
[[gnu::always_inline]] inline Columns load_columns_of(const AddressOf& address_of) noexcept {
  const auto half = [&](unsigned row) {
    return _mm_loadu_si128(reinterpret_cast<const __m128i*>(address_of(row)));
  };
  const auto pair = [&](unsigned row) {
    return _mm256_inserti128_si256(_mm256_castsi128_si256(half(row)), half(row + 4), 1);
  };
  const __m256i a = pair(0);
  const __m256i b = pair(1);
  const __m256i c = pair(2);
  const __m256i d = pair(3);
  const __m256i ab_first = _mm256_unpacklo_epi32(a, b);
  const __m256i cd_first = _mm256_unpacklo_epi32(c, d);
  const __m256i ab_last = _mm256_unpackhi_epi32(a, b);
  const __m256i cd_last = _mm256_unpackhi_epi32(c, d);
  return {{as_words(_mm256_unpacklo_epi64(ab_first, cd_first)),
           as_words(_mm256_unpackhi_epi64(ab_first, cd_first)),
           as_words(_mm256_unpacklo_epi64(ab_last, cd_last)),
           as_words(_mm256_unpackhi_epi64(ab_last, cd_last))}};
}

// Reads 16 bytes at `offset` of each of eight rows. Every kStride-th pointer in `rows` is used.
template <unsigned kStride = 1, class Row>
[[gnu::always_inline]] inline Columns load_columns(Row* const* rows,
                                                   std::ptrdiff_t offset) noexcept {
  return load_columns_of([&](unsigned row) {
    return reinterpret_cast<const std::uint8_t*>(rows[kStride * row]) + offset;
  });
}

// Returns words `kFirst`, `kFirst` + 2, ... of the sixteen in `a` and `b`.
template <unsigned kFirst>
inline Words every_second(Words a, Words b) noexcept {
  constexpr unsigned k = kFirst;
  return __builtin_shufflevector(a, b, k, k + 2, k + 4, k + 6, k + 8, k + 10, k + 12, k + 14);
}

// Writes 16 bytes at `offset` of each of eight rows.
[[gnu::always_inline]] inline void store_columns(std::uint8_t* const* rows, std::ptrdiff_t offset,
                                                 const Columns& columns) noexcept {
  const __m256i first = as_vector(columns.at[0]);
  const __m256i second = as_vector(columns.at[1]);
  const __m256i third = as_vector(columns.at[2]);
  const __m256i fourth = as_vector(columns.at[3]);
  const __m256i ab_first = _mm256_unpacklo_epi32(first, second);
  const __m256i cd_first = _mm256_unpackhi_epi32(first, second);
  const __m256i ab_last = _mm256_unpacklo_epi32(third, fourth);
  const __m256i cd_last = _mm256_unpackhi_epi32(third, fourth);
  const auto put = [&](unsigned row, __m256i pair) {
    _mm_storeu_si128(reinterpret_cast<__m128i*>(rows[row] + offset), _mm256_castsi256_si128(pair));
    _mm_storeu_si128(reinterpret_cast<__m128i*>(rows[row + 4] + offset),
                     _mm256_extracti128_si256(pair, 1));
  };
  put(0, _mm256_unpacklo_epi64(ab_first, ab_last));
  put(1, _mm256_unpackhi_epi64(ab_first, ab_last));
  put(2, _mm256_unpacklo_epi64(cd_first, cd_last));
  put(3, _mm256_unpackhi_epi64(cd_first, cd_last));
}

// A mask has all bits set in some rows, and none in the others.
inline Words equal(Words words, std::uint32_t value) noexcept {
  return reinterpret_cast<Words>(words == value);
}
inline Words choose(Words mask, Words if_set, Words if_clear) noexcept {
  return as_words(_mm256_blendv_epi8(as_vector(if_clear), as_vector(if_set), as_vector(mask)));
}
// Shifts each word by its own count; a count above 31 gives 0.
inline Words shift_right(Words words, Words counts) noexcept {
  return as_words(_mm256_srlv_epi32(as_vector(words), as_vector(counts)));
}

// Returns a bit for each row of the mask.
inline unsigned rows_of(Words mask) noexcept {
  return static_cast<unsigned>(_mm256_movemask_ps(_mm256_castsi256_ps(as_vector(mask))));
}
// Returns a bit for each row whose word is zero.
inline unsigned rows_of_zeros(Words words) noexcept {
  return rows_of(equal(words, 0));
}

// Returns the words for use one by one. Loading each from memory is cheaper than the extraction
// that the compiler would choose.
template <class Word = std::uint32_t>
[[gnu::always_inline]] inline std::array<Word, kRows> in_memory(Words words) noexcept {
  auto each = load<std::array<Word, kRows>>(&words);
  asm("" : "+m"(each));
  return each;
}

// Returns the pointers that have a bit in `wanted`, and `instead` in place of the others.
[[gnu::always_inline]] inline Rows only_rows(std::uint8_t* const* rows, unsigned wanted,
                                             std::uint8_t* instead) noexcept {
  const Addresses other = Addresses{} + reinterpret_cast<std::uintptr_t>(instead);
  Rows chosen;
  for (unsigned first = 0; first < kRows; first += kAddresses) {
    const Addresses bits = Addresses{1, 2, 4, 8} << first & wanted;
    store(&chosen[first], bits == 0 ? other : load<Addresses>(rows + first));
  }
  asm("" : "+m"(chosen));
  return chosen;
}
// Stores each pointer plus its number of bytes in `result`.
inline void advance_rows(std::uint8_t* const* rows, Words bytes, std::uint8_t** result) noexcept {
  const auto advance = [&](unsigned first, __m128i four) {
    store(result + first,
          load<Addresses>(rows + first) + reinterpret_cast<Addresses>(_mm256_cvtepu32_epi64(four)));
  };
  advance(0, _mm256_castsi256_si128(as_vector(bytes)));
  advance(kAddresses, _mm256_extracti128_si256(as_vector(bytes), 1));
}

// Returns the number in network byte order that begins at byte `kAt` (0 or 2) of each word.
template <unsigned kAt>
inline Words big16(Words words) noexcept {
  constexpr int kLow = kAt + 1;
  constexpr int kHigh = kAt;
  constexpr auto word = [](int i) {
    return static_cast<int>(word_of(static_cast<std::uint8_t>(4 * i + kLow),
                                    static_cast<std::uint8_t>(4 * i + kHigh), 0x80, 0x80));
  };
  const __m256i order =
      _mm256_setr_epi32(word(0), word(1), word(2), word(3), word(0), word(1), word(2), word(3));
  return as_words(_mm256_shuffle_epi8(as_vector(words), order));
}
// The reverse: puts numbers below 65,536 there, and clears the other two bytes.
template <unsigned kAt>
inline Words to_big16(Words numbers) noexcept {
  return big16<0>(numbers) << 8 * kAt;
}
inline std::uint32_t sum_of(Words words) noexcept {
  const __m256i all = as_vector(words);
  __m128i sum = _mm_add_epi32(_mm256_castsi256_si128(all), _mm256_extracti128_si256(all, 1));
  sum = _mm_add_epi32(sum, _mm_shuffle_epi32(sum, 0x4e));
  sum = _mm_add_epi32(sum, _mm_shuffle_epi32(sum, 0xb1));
  return static_cast<std::uint32_t>(_mm_cvtsi128_si32(sum));
}

// Sums for internet checksums (RFC 1071): add_halves() of all words that a checksum covers, added
// together, then folded to 16 bits. The result is 0 only if all words are 0.
inline Words add_halves(Words words) noexcept {
  return (words & 0xffff) + (words >> 16);
}
inline Words add_halves(const Columns& columns) noexcept {
  return add_halves(columns.at[0]) + add_halves(columns.at[1]) + add_halves(columns.at[2]) +
         add_halves(columns.at[3]);
}
inline Words fold(Words sum) noexcept {
  return add_halves(add_halves(sum));
}

}  // namespace sluice::dataplane
