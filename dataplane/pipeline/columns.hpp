// The headers of eight frames side by side, in vectors with one 32-bit word of each frame. So one
// instruction checks or computes the same field of eight messages. Arithmetic is that of the
// compiler's vector types, which gcc and clang have in common. Pure; any thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "sluice/base/bytes.hpp"
#include "sluice/cpu/vector.hpp"

namespace sluice::dataplane {

inline constexpr unsigned kRows = 8;
inline constexpr unsigned kAllRows = (1U << kRows) - 1;

using cpu::choose;
using cpu::join_halves;
using cpu::shift_right;
using cpu::sum_of;
using cpu::Words;  // one word of each row

// Addresses of four rows.
using Addresses = cpu::Longs;
inline constexpr unsigned kAddresses = 4;

using Rows = std::array<std::uint8_t*, kRows>;

// 16 bytes of each row.
struct Columns {
  Words at[4];
};

// Four bytes in the order of memory.
constexpr std::uint32_t word_of(std::uint8_t a, std::uint8_t b, std::uint8_t c,
                                std::uint8_t d) noexcept {
  return a | std::uint32_t{b} << 8 | std::uint32_t{c} << 16 | std::uint32_t{d} << 24;
}

// Reads 16 bytes at `offset` of each of eight rows.
template <class Row>
[[gnu::always_inline]] inline Columns load_columns(Row* const* rows,
                                                   std::ptrdiff_t offset) noexcept {
  const auto half = [&](unsigned row) {
    return load<cpu::Block>(reinterpret_cast<const std::uint8_t*>(rows[row]) + offset);
  };
  const auto pair = [&](unsigned row) { return cpu::join(half(row), half(row + 4)); };
  const Words a = pair(0);
  const Words b = pair(1);
  const Words c = pair(2);
  const Words d = pair(3);
  const Words ab_first = cpu::zip_low32(a, b);
  const Words cd_first = cpu::zip_low32(c, d);
  const Words ab_last = cpu::zip_high32(a, b);
  const Words cd_last = cpu::zip_high32(c, d);
  return {{cpu::zip_low64(ab_first, cd_first), cpu::zip_high64(ab_first, cd_first),
           cpu::zip_low64(ab_last, cd_last), cpu::zip_high64(ab_last, cd_last)}};
}

// The reverse: 16 bytes for each of eight rows, to be written one by one.
class RowBytes {
 public:
  [[gnu::always_inline]] explicit RowBytes(const Columns& columns) noexcept {
    const Words first = columns.at[0];
    const Words second = columns.at[1];
    const Words third = columns.at[2];
    const Words fourth = columns.at[3];
    const Words ab_first = cpu::zip_low32(first, second);
    const Words cd_first = cpu::zip_high32(first, second);
    const Words ab_last = cpu::zip_low32(third, fourth);
    const Words cd_last = cpu::zip_high32(third, fourth);
    pairs_[0] = cpu::zip_low64(ab_first, ab_last);
    pairs_[1] = cpu::zip_high64(ab_first, ab_last);
    pairs_[2] = cpu::zip_low64(cd_first, cd_last);
    pairs_[3] = cpu::zip_high64(cd_first, cd_last);
  }

  [[gnu::always_inline]] void write(unsigned row, std::uint8_t* to) const noexcept {
    const Words pair = pairs_[row % 4];
    store(to, row < 4 ? cpu::low_block(pair) : cpu::high_block(pair));
  }

 private:
  Words pairs_[4];  // rows i and i + 4
};

// A mask has all bits set in some rows, and none in the others.
inline Words equal(Words words, std::uint32_t value) noexcept {
  return reinterpret_cast<Words>(words == value);
}

// Returns a bit for each row of the mask; any word counts whose highest bit is set.
inline unsigned rows_of(Words mask) noexcept {
  return cpu::top_bits(mask);
}
// The reverse.
inline Words mask_of(unsigned rows) noexcept {
  return ~equal(Words{1, 2, 4, 8, 16, 32, 64, 128} & rows, 0);
}
// Returns a bit for each row whose word is zero.
inline unsigned rows_of_zeros(Words words) noexcept {
  return rows_of(equal(words, 0));
}
// Returns a bit for each row whose word is that of the first row.
inline unsigned rows_like_first(Words words) noexcept {
  return rows_of(reinterpret_cast<Words>(words == cpu::repeat_first(words)));
}

// Returns the words for use one by one. Loading each from memory is cheaper than the extraction
// that the compiler would choose.
template <class Word = std::uint32_t>
[[gnu::always_inline]] inline std::array<Word, kRows> in_memory(Words words) noexcept {
  auto each = load<std::array<Word, kRows>>(&words);
  asm("" : "+m"(each));
  return each;
}

// Returns a copy of eight pointers, which the compiler can keep in registers across stores and
// fences.
template <class Row>
[[gnu::always_inline]] inline std::array<Row*, kRows> in_registers(Row* const* rows) noexcept {
  return {rows[0], rows[1], rows[2], rows[3], rows[4], rows[5], rows[6], rows[7]};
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
  const auto advance = [&](unsigned first, cpu::Block four) {
    store(result + first, load<Addresses>(rows + first) + cpu::widen(four));
  };
  advance(0, cpu::low_block(bytes));
  advance(kAddresses, cpu::high_block(bytes));
}

// Makes each word of four of its own bytes, which are given by their positions.
inline constexpr std::uint8_t kZeroByte = 0x80;
template <std::uint8_t... kFrom>
inline Words pick_bytes(Words words) noexcept {
  constexpr std::uint32_t kFirst = word_of(kFrom...);
  constexpr Words kOrder = Words{0, 4, 8, 12, 0, 4, 8, 12} * word_of(1, 1, 1, 1) + kFirst;
  return cpu::shuffle_bytes(words, kOrder);
}
template <std::uint8_t kAt>
inline Words byte_at(Words words) noexcept {
  return pick_bytes<kAt, kZeroByte, kZeroByte, kZeroByte>(words);
}
// Returns the number in network byte order that begins at byte `kAt` of each word.
template <std::uint8_t kAt>
inline Words big16(Words words) noexcept {
  return pick_bytes<kAt + 1, kAt, kZeroByte, kZeroByte>(words);
}
// The reverse, for the last two bytes; the first two become 0.
inline Words to_last_big16(Words numbers) noexcept {
  return pick_bytes<kZeroByte, kZeroByte, 1, 0>(numbers);
}

// Sums for internet checksums (RFC 1071): add_halves() of all words that a checksum covers, added
// together, then folded to 16 bits. The result is 0 only if all words are 0.
inline Words add_halves(Words words) noexcept {
  // The instruction takes signed halves, so each is lowered by 2^15 first.
  return cpu::multiply_halves(words ^ 0x80008000U, Words{} + 0x00010001) + 0x10000;
}
inline Words add_halves(const Columns& columns) noexcept {
  return add_halves(columns.at[0]) + add_halves(columns.at[1]) + add_halves(columns.at[2]) +
         add_halves(columns.at[3]);
}
// The result is in the last two bytes, where the headers have their checksums. The first two only
// provide the carry.
inline Words fold_to_last(Words sum) noexcept {
  return sum + pick_bytes<2, 3, 0, 1>(sum);
}

}  // namespace sluice::dataplane
