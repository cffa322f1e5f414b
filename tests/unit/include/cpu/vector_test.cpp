// Compares each vector operation of this machine with its definition, element by element.
#include "sluice/cpu/vector.hpp"

#include <gtest/gtest.h>

#include <array>
#include <numeric>
#include <random>

namespace sluice::cpu {
namespace {

template <class Element, class Vector>
auto elements(Vector vector) {
  return load<std::array<Element, sizeof(Vector) / sizeof(Element)>>(&vector);
}

// Expects that each element of `vector` is `definition` of its position.
template <class Element = std::uint32_t, class Vector, class Definition>
void expect_each(const char* operation, Vector vector, Definition definition) {
  const auto each = elements<Element>(vector);
  for (unsigned i = 0; i < each.size(); ++i)
    EXPECT_EQ(each[i], static_cast<Element>(definition(i))) << operation << ", element " << i;
}

// Calls `check` with pairs of vectors in which extreme values and equal elements are common.
template <class Check>
void with_samples(Check check) {
  constexpr std::array<std::uint32_t, 6> kEdges = {0, 0, 32, 256, 0x80008000, 0xffffffff};
  std::mt19937 random(1);
  const auto word = [&] {
    return static_cast<std::uint32_t>(random() % 2 == 0 ? kEdges[random() % 6] : random());
  };
  for (int round = 0; round < 2000 && !::testing::Test::HasFailure(); ++round) {
    Words a{};
    Words b{};
    for (unsigned i = 0; i < 8; ++i) {
      a[i] = word();
      b[i] = random() % 3 == 0 ? a[i] : word();
    }
    check(a, b);
  }
}

TEST(CpuVector, MovesBlocks) {
  with_samples([](Words a, Words b) {
    expect_each("join", join(high_block(a), low_block(b)),
                [&](unsigned i) { return i < 4 ? a[i + 4] : b[i - 4]; });
    expect_each("twice", twice(high_block(a)), [&](unsigned i) { return a[i | 4]; });
    expect_each("0, 3", pick_blocks<0, 3>(a, b), [&](unsigned i) { return i < 4 ? a[i] : b[i]; });
    expect_each("1, 2", pick_blocks<1, 2>(a, b),
                [&](unsigned i) { return (i < 4 ? a : b)[i ^ 4]; });
    expect_each("repeat_first", repeat_first(a), [&](unsigned) { return a[0]; });
    expect_each<std::uint64_t>("widen", widen(low_block(a)), [&](unsigned i) { return a[i]; });
  });
}

TEST(CpuVector, ZipsWithinBlocks) {
  with_samples([](Words a, Words b) {
    const auto by32 = [&](unsigned from) {
      return [&, from](unsigned i) { return (i % 2 == 0 ? a : b)[(i & 4) + from + (i % 4 / 2)]; };
    };
    const auto by64 = [&](unsigned from) {
      return [&, from](unsigned i) { return (i % 4 < 2 ? a : b)[(i & 5) + from]; };
    };
    expect_each("zip_low32 of blocks", zip_low32(low_block(a), low_block(b)), by32(0));
    expect_each("zip_low32", zip_low32(a, b), by32(0));
    expect_each("zip_high32", zip_high32(a, b), by32(2));
    expect_each("zip_low64", zip_low64(a, b), by64(0));
    expect_each("zip_high64", zip_high64(a, b), by64(2));
  });
}

TEST(CpuVector, Shuffles) {
  with_samples([](Words a, Words b) {
    const auto bytes = elements<std::uint8_t>(a);
    const Words order = b & 0x8f8f8f8f;
    const auto byte = [&](unsigned i) {
      const unsigned from = elements<std::uint8_t>(order)[i];
      return from >= 128 ? 0 : bytes[(i & 16) + from];
    };
    expect_each<std::uint8_t>("bytes", shuffle_bytes(a, order), byte);
    expect_each<std::uint8_t>("bytes of a block", shuffle_bytes(low_block(a), low_block(order)),
                              byte);
    expect_each("words", shuffle_words(a, b & 7), [&](unsigned i) { return a[b[i] & 7]; });
    expect_each("words of a block", shuffle_words(low_block(a), low_block(b & 3)),
                [&](unsigned i) { return a[b[i] & 3]; });
    expect_each("choose", choose(-(b & 1), a, b),
                [&](unsigned i) { return (b[i] & 1) != 0 ? a[i] : b[i]; });
    expect_each("join_halves", join_halves(a, b),
                [&](unsigned i) { return (a[i] & 0xffff) | (b[i] & 0xffff0000); });
  });
}

TEST(CpuVector, Computes) {
  with_samples([](Words a, Words b) {
    for (const Words counts : {b, b & 63}) {
      expect_each("shift_right", shift_right(a, counts),
                  [&](unsigned i) { return counts[i] > 31 ? 0 : a[i] >> counts[i]; });
    }
    const auto product = [&](unsigned i) {
      return std::int64_t{elements<std::int16_t>(a)[i]} * elements<std::int16_t>(b)[i];
    };
    expect_each("multiply_halves", multiply_halves(a, b),
                [&](unsigned i) { return product(2 * i) + product((2 * i) + 1); });
    expect_each<std::uint64_t>("multiply_low_words",
                               multiply_low_words(load<Longs>(&a), load<Longs>(&b)),
                               [&](unsigned i) { return std::uint64_t{a[2 * i]} * b[2 * i]; });
    expect_each("add_neighbours", add_neighbours(a, b), [&](unsigned i) {
      const Words from = i % 4 < 2 ? a : b;
      const unsigned first = (i & 4) + (i % 2 * 2);
      return from[first] + from[first + 1];
    });
    const auto words = elements<std::uint32_t>(a);
    EXPECT_EQ(sum_of(a), std::accumulate(words.begin(), words.end(), 0U));
  });
}

TEST(CpuVector, ComparesElements) {
  with_samples([](Words a, Words b) {
    const auto value = elements<std::int16_t>(b)[3];
    unsigned tops = 0;
    unsigned longs = 0;
    unsigned halves = 0;
    for (unsigned i = 0; i < 8; ++i) {
      tops |= a[i] >> 31 << i;
      if (i < 4 && elements<std::uint64_t>(a)[i] == elements<std::uint64_t>(b)[i]) longs |= 1U << i;
      if (elements<std::int16_t>(a)[i] == value) halves |= 3U << 2 * i;
    }
    EXPECT_EQ(top_bits(a), tops);
    EXPECT_EQ(equal_longs(load<Longs>(&a), load<Longs>(&b)), longs);
    EXPECT_EQ(equal_halves(low_block(a), value), halves);
  });
}

TEST(CpuVector, NoticesEverySingleBit) {
  EXPECT_TRUE(is_zero(Block{}));
  for (unsigned bit = 0; bit < 256; ++bit) {
    Words one{};
    one[bit / 32] = 1U << bit % 32;
    EXPECT_EQ(is_zero(low_block(one)), bit >= 128);
    EXPECT_TRUE(has_all_bits(~Words{}, one));
    EXPECT_FALSE(has_all_bits(~one, one));
  }
}

TEST(CpuVector, ClearsTheLowestBits) {
  EXPECT_EQ(without_lowest(0b1011'0100, 0), 0b1011'0100U);
  EXPECT_EQ(without_lowest(0b1011'0100, 2), 0b1010'0000U);
  EXPECT_EQ(without_lowest(0b1011'0100, 7), 0U);
}

TEST(CpuVector, LoadsAtomicWords) {
  const std::array<std::atomic<std::uint32_t>, 9> words = {0, 1, 2, 3, 4, 5, 6, 7, 8};
  expect_each("a block", load_relaxed<Block>(&words[4]), [](unsigned i) { return i + 4; });
  expect_each("words", load_relaxed<Words>(&words[1]), [](unsigned i) { return i + 1; });
}

}  // namespace
}  // namespace sluice::cpu
