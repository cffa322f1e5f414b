#include "sluice/base/bit_set.hpp"

#include <gtest/gtest.h>

#include <random>
#include <vector>

namespace sluice {
namespace {

void expect_visits(std::uint64_t bits) {
  std::vector<std::size_t> wanted;
  for (std::size_t i = 0; i < 64; ++i)
    if ((bits >> i & 1) != 0) wanted.push_back(i);
  std::vector<std::size_t> visited;
  each_bit(bits, [&](std::size_t i) { visited.push_back(i); });
  EXPECT_EQ(visited, wanted) << bits;
}

TEST(BitSet, VisitsEachBitOnceAndInOrder) {
  std::mt19937_64 random(1);
  for (int n = 0; n <= 64; ++n) {
    EXPECT_EQ(std::countr_one(first_bits(n)), n);
    EXPECT_EQ(std::popcount(first_bits(n)), n);
    expect_visits(first_bits(n));
    expect_visits(~first_bits(n));
    expect_visits(first_bits(n) & random());
  }
}

}  // namespace
}  // namespace sluice
