// The sorted set of pairs, compared with std::set over random changes.
#include "controlplane/delivery/selectors/pair_table.hpp"

#include <gtest/gtest.h>

#include <random>
#include <set>
#include <tuple>

namespace sluice::controlplane::pair_table_test {
namespace {

using Model = std::set<std::tuple<std::uint64_t, std::uint64_t, std::uint32_t>>;

void expect_same(const PairTable& table, const Model& model, const Hash128& selector,
                 std::uint32_t first) {
  std::vector<std::uint32_t> found;
  table.for_each(selector, first, [&](std::uint32_t owner) {
    found.push_back(owner);
    return true;
  });
  std::vector<std::uint32_t> expected;
  for (auto at = model.lower_bound({selector.hi, selector.lo, first}); at != model.end(); ++at) {
    if (std::get<0>(*at) != selector.hi || std::get<1>(*at) != selector.lo) break;
    expected.push_back(std::get<2>(*at));
  }
  ASSERT_EQ(found, expected);
}

// `selectors`: how many there are; few have many owners each.
void compare(std::uint64_t selectors, std::uint64_t seed) {
  PairTable table;
  Model model;
  std::mt19937_64 random(seed);
  const auto selector = [&] {
    const std::uint64_t number = random() % selectors;
    // Some hashes differ only in their lower half.
    return Hash128{.lo = number % 3, .hi = number / 3 * 0x9e3779b97f4a7c15ULL};
  };
  for (int step = 0; step < 60'000; ++step) {
    const Hash128 of = selector();
    const auto owner = static_cast<std::uint32_t>(random() % 2000);
    // Grows, shrinks to nothing, and grows again.
    if (random() % 10 < (step / 20'000 == 1 ? 2u : 8u)) {
      ASSERT_EQ(table.insert(of, owner), model.emplace(of.hi, of.lo, owner).second);
    } else {
      ASSERT_EQ(table.erase(of, owner), model.erase({of.hi, of.lo, owner}) != 0);
    }
    ASSERT_EQ(table.size(), model.size());
    if (step % 16 == 0) expect_same(table, model, selector(), owner);
    if (step % 30'000 != 29'999) continue;
    // A sweep in pieces, with changes in between.
    PairTable::Pair from{};
    const auto is_gone = [](std::uint32_t number) { return number % 3 == 0; };
    while (table.sweep(from, 1, is_gone))
      if (table.insert(of, owner | 1)) model.emplace(of.hi, of.lo, owner | 1);
    std::erase_if(model, [&](const auto& pair) { return is_gone(std::get<2>(pair)); });
    std::size_t left = 0;
    from = {};
    while (table.sweep(from, 1,
                       [&](std::uint32_t number) { return left += is_gone(number), false; })) {
    }
    ASSERT_LE(left, 1u) << "only what was inserted behind the sweep";
    if (left != 0) {
      ASSERT_TRUE(is_gone(owner | 1));
      table.erase(of, owner | 1);
    }
  }
  for (std::uint64_t i = 0; i < 50; ++i)
    expect_same(table, model, selector(), 0);
}

TEST(PairTable, ManySelectorsWithFewOwners) {
  compare(30'000, 1);
}
TEST(PairTable, FewSelectorsWithManyOwners) {
  compare(4, 2);
}
TEST(PairTable, SomeOfBoth) {
  compare(300, 3);
}

TEST(PairTable, TakesLittleMemory) {
  PairTable table;
  std::mt19937_64 random(1);
  constexpr std::uint32_t kPairs = 300'000;
  for (std::uint32_t i = 0; i < kPairs; ++i)
    table.insert({random(), random()}, i);
  EXPECT_LT(table.memory_bytes(), kPairs * 22);
  PairTable one;
  for (std::uint32_t i = 0; i < kPairs; ++i)
    one.insert({1, 2}, i);
  EXPECT_LT(one.memory_bytes(), kPairs * 22) << "one selector that everybody has";
}

}  // namespace
}  // namespace sluice::controlplane::pair_table_test
