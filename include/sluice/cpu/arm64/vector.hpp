// The vector operations with NEON, whose registers hold one block each. x86/vector.hpp describes
// them. Include sluice/cpu/vector.hpp instead.
#pragma once

#include <arm_neon.h>

#include <cstdint>

#include "sluice/cpu/vector_types.hpp"

#define SLUICE_VECTOR [[gnu::always_inline]] inline

namespace sluice::cpu {

inline constexpr bool kLoadsBlocksAtOnce = false;

SLUICE_VECTOR Words join(Block low, Block high) noexcept {
  return __builtin_shufflevector(low, high, 0, 1, 2, 3, 4, 5, 6, 7);
}
SLUICE_VECTOR Words twice(Block block) noexcept {
  return join(block, block);
}
SLUICE_VECTOR Block low_block(Words words) noexcept {
  return __builtin_shufflevector(words, words, 0, 1, 2, 3);
}
SLUICE_VECTOR Block high_block(Words words) noexcept {
  return __builtin_shufflevector(words, words, 4, 5, 6, 7);
}

namespace arm64 {

template <class To, class From>
SLUICE_VECTOR To as(From vector) noexcept {
  return reinterpret_cast<To>(vector);
}
// Applies `operation` to the low blocks and to the high blocks, which it gets as `Element` vectors.
template <class Element, class Operation>
SLUICE_VECTOR Words by_blocks(Words a, Words b, Operation operation) noexcept {
  return join(as<Block>(operation(as<Element>(low_block(a)), as<Element>(low_block(b)))),
              as<Block>(operation(as<Element>(high_block(a)), as<Element>(high_block(b)))));
}
// Turns the position of a word into the positions of its bytes.
SLUICE_VECTOR uint8x16_t bytes_of_words(Block order) noexcept {
  return as<uint8x16_t>(order * 0x04040404U + 0x03020100U);
}

}  // namespace arm64

template <unsigned kLow, unsigned kHigh>
SLUICE_VECTOR Words pick_blocks(Words a, Words b) noexcept {
  const Block blocks[] = {low_block(a), high_block(a), low_block(b), high_block(b)};
  return join(blocks[kLow], blocks[kHigh]);
}

SLUICE_VECTOR Block zip_low32(Block a, Block b) noexcept {
  return __builtin_shufflevector(a, b, 0, 4, 1, 5);
}
SLUICE_VECTOR Words zip_low32(Words a, Words b) noexcept {
  return arm64::by_blocks<uint32x4_t>(a, b, [](auto x, auto y) { return vzip1q_u32(x, y); });
}
SLUICE_VECTOR Words zip_high32(Words a, Words b) noexcept {
  return arm64::by_blocks<uint32x4_t>(a, b, [](auto x, auto y) { return vzip2q_u32(x, y); });
}
SLUICE_VECTOR Words zip_low64(Words a, Words b) noexcept {
  return arm64::by_blocks<uint64x2_t>(a, b, [](auto x, auto y) { return vzip1q_u64(x, y); });
}
SLUICE_VECTOR Words zip_high64(Words a, Words b) noexcept {
  return arm64::by_blocks<uint64x2_t>(a, b, [](auto x, auto y) { return vzip2q_u64(x, y); });
}

SLUICE_VECTOR Block shuffle_bytes(Block block, Block order) noexcept {
  using arm64::as;
  return as<Block>(vqtbl1q_u8(as<uint8x16_t>(block), as<uint8x16_t>(order)));
}
SLUICE_VECTOR Words shuffle_bytes(Words words, Words order) noexcept {
  return join(shuffle_bytes(low_block(words), low_block(order)),
              shuffle_bytes(high_block(words), high_block(order)));
}
SLUICE_VECTOR Block shuffle_words(Block block, Block order) noexcept {
  return shuffle_bytes(block, arm64::as<Block>(arm64::bytes_of_words(order)));
}
SLUICE_VECTOR Words shuffle_words(Words words, Words order) noexcept {
  using arm64::as;
  const uint8x16x2_t table{{as<uint8x16_t>(low_block(words)), as<uint8x16_t>(high_block(words))}};
  return join(as<Block>(vqtbl2q_u8(table, arm64::bytes_of_words(low_block(order)))),
              as<Block>(vqtbl2q_u8(table, arm64::bytes_of_words(high_block(order)))));
}
SLUICE_VECTOR Words repeat_first(Words words) noexcept {
  return Words{} + words[0];
}
SLUICE_VECTOR Longs widen(Block block) noexcept {
  return __builtin_convertvector(block, Longs);
}

SLUICE_VECTOR Words choose(Words mask, Words if_set, Words if_clear) noexcept {
  return (mask & if_set) | (~mask & if_clear);
}
SLUICE_VECTOR Words join_halves(Words first, Words last) noexcept {
  return choose(Words{} + 0xffff, first, last);
}
SLUICE_VECTOR Words shift_right(Words words, Words counts) noexcept {
  // The instruction shifts to the left by a signed byte.
  return arm64::by_blocks<uint32x4_t>(words, counts, [](auto x, auto count) {
    return vshlq_u32(x, vnegq_s32(vreinterpretq_s32_u32(vminq_u32(count, vdupq_n_u32(32)))));
  });
}

SLUICE_VECTOR Words multiply_halves(Words a, Words b) noexcept {
  return arm64::by_blocks<int16x8_t>(a, b, [](auto x, auto y) {
    return vpaddq_s32(vmull_s16(vget_low_s16(x), vget_low_s16(y)), vmull_high_s16(x, y));
  });
}
SLUICE_VECTOR Longs multiply_low_words(Longs a, Longs b) noexcept {
  using arm64::as;
  return as<Longs>(arm64::by_blocks<uint64x2_t>(as<Words>(a), as<Words>(b), [](auto x, auto y) {
    return vmull_u32(vmovn_u64(x), vmovn_u64(y));
  }));
}
SLUICE_VECTOR Words add_neighbours(Words a, Words b) noexcept {
  return arm64::by_blocks<uint32x4_t>(a, b, [](auto x, auto y) { return vpaddq_u32(x, y); });
}
SLUICE_VECTOR std::uint32_t sum_of(Words words) noexcept {
  return vaddvq_u32(arm64::as<uint32x4_t>(low_block(words) + high_block(words)));
}

SLUICE_VECTOR unsigned top_bits(Words words) noexcept {
  using arm64::as;
  const uint16x8_t tops =
      vuzp2q_u16(as<uint16x8_t>(low_block(words)), as<uint16x8_t>(high_block(words)));
  return vaddvq_u16(vcltzq_s16(as<int16x8_t>(tops)) & uint16x8_t{1, 2, 4, 8, 16, 32, 64, 128});
}
SLUICE_VECTOR unsigned equal_longs(Longs a, Longs b) noexcept {
  using arm64::as;
  const Words same = arm64::by_blocks<uint64x2_t>(as<Words>(a), as<Words>(b),
                                                  [](auto x, auto y) { return vceqq_u64(x, y); });
  const uint32x4_t each =
      vuzp1q_u32(as<uint32x4_t>(low_block(same)), as<uint32x4_t>(high_block(same)));
  return vaddvq_u32(each & uint32x4_t{1, 2, 4, 8});
}
SLUICE_VECTOR unsigned equal_halves(Block block, std::int16_t value) noexcept {
  const uint16x8_t same = vceqq_s16(arm64::as<int16x8_t>(block), vdupq_n_s16(value));
  return vaddvq_u16(same & uint16x8_t{0x3, 0xc, 0x30, 0xc0, 0x300, 0xc00, 0x3000, 0xc000});
}
SLUICE_VECTOR bool is_zero(Block block) noexcept {
  return vmaxvq_u32(arm64::as<uint32x4_t>(block)) == 0;
}
SLUICE_VECTOR bool has_all_bits(Words words, Words bits) noexcept {
  const Words missing = bits & ~words;
  return is_zero(low_block(missing) | high_block(missing));
}

SLUICE_VECTOR unsigned without_lowest(unsigned bits, unsigned n) noexcept {
  for (; n != 0; --n)
    bits &= bits - 1;
  return bits;
}

}  // namespace sluice::cpu

#undef SLUICE_VECTOR
