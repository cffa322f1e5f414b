#include "controlplane/registry/id_index.hpp"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <random>
#include <utility>
#include <vector>

namespace sluice::controlplane::id_index_test {
namespace {

constexpr SipKey kKey{1, 2};

Id id_of(std::uint64_t number) {
  Id id;
  std::memcpy(id.bytes.data(), &number, sizeof number);
  return id;
}

struct IdOf {
  const std::vector<Id>* records;
  const Id& operator()(std::uint32_t slot) const noexcept { return (*records)[slot]; }
};

// Counts how often it is used, which says how much work a call does.
struct CountingHash {
  std::size_t* calls;
  std::uint64_t operator()(const Id& id) const noexcept {
    ++*calls;
    return SipIdHash{kKey}(id);
  }
};

TEST(IdIndex, FindsEachIdWhileItGrows) {
  constexpr std::uint32_t kIds = 100'000;
  std::vector<Id> records(kIds);
  IdIndex<SipIdHash, IdOf> index({kKey}, {&records});
  for (std::uint32_t slot = 0; slot < kIds; ++slot) {
    records[slot] = id_of(slot);
    EXPECT_EQ(index.find(records[slot]), kNoIndex);
    index.insert(slot);
    ASSERT_EQ(index.find(records[slot]), slot);
    ASSERT_EQ(index.find(records[slot / 2]), slot / 2);
  }
  for (std::uint32_t slot = 0; slot < kIds; ++slot)
    ASSERT_EQ(index.find(records[slot]), slot);
  EXPECT_EQ(index.size(), kIds);
}

// Random changes, compared with a plain list: slots[i] is where the id i is.
TEST(IdIndex, ChangesAtAnyTime) {
  constexpr std::uint32_t kIds = 6'000;
  std::mt19937_64 random(7);  // NOLINT(cert-msc51-cpp): repeatable
  std::vector<Id> records(2 * kIds);
  std::vector<std::uint32_t> slots(kIds, kNoIndex);
  std::vector<std::uint32_t> free(2 * kIds);
  for (std::uint32_t i = 0; i < free.size(); ++i)
    free[i] = 2 * kIds - 1 - i;
  const auto take = [&] {
    const std::uint32_t slot = free.back();
    free.pop_back();
    return slot;
  };
  IdIndex<SipIdHash, IdOf> index({kKey}, {&records});
  std::size_t size = 0;
  for (int step = 0; step < 200'000; ++step) {
    // The number of ids in use grows, so that the table does, too.
    const auto number = random() % std::min<std::uint64_t>(kIds, 100 + step / 16);
    std::uint32_t& slot = slots[number];
    ASSERT_EQ(index.find(id_of(number)), slot) << step;
    if (slot == kNoIndex) {
      slot = take();
      records[slot] = id_of(number);
      index.insert(slot);
      ++size;
    } else if (random() % 2 == 0) {
      const std::uint32_t to = take();
      records[to] = records[slot];
      index.replace(slot, to);
      free.insert(free.begin(), std::exchange(slot, to));
    } else if (random() % 2 == 0) {
      index.erase(slot);
      free.push_back(std::exchange(slot, kNoIndex));
      --size;
    }
    ASSERT_EQ(index.size(), size);
  }
  for (std::uint32_t number = 0; number < kIds; ++number)
    ASSERT_EQ(index.find(id_of(number)), slots[number]);
}

// With millions of agents, moving all of them at once would stop the control plane for a second.
TEST(IdIndex, NoInsertionMovesAll) {
  constexpr std::uint32_t kIds = 200'000;
  std::vector<Id> records(kIds);
  std::size_t calls = 0;
  IdIndex<CountingHash, IdOf> index({&calls}, {&records});
  std::size_t most = 0;
  for (std::uint32_t slot = 0; slot < kIds; ++slot) {
    records[slot] = id_of(slot);
    calls = 0;
    index.insert(slot);
    most = std::max(most, calls);
  }
  EXPECT_LT(most, 2'000);
}

// The first routes after a start are spread over the whole table, and are all added in one step.
TEST(IdIndex, InsertionsDoNotWaitForReservedMemory) {
  constexpr std::uint32_t kIds = 4'000;
  const auto page_faults = [] {
    rusage usage{};
    ::getrusage(RUSAGE_THREAD, &usage);
    return usage.ru_minflt;
  };
  std::vector<Id> records;
  for (std::uint32_t slot = 0; slot < kIds; ++slot)
    records.push_back(id_of(slot));
  IdIndex<AesIdHash, IdOf> index(AesIdHash(kKey), {&records});
  index.reserve(10'000'000);
  [[maybe_unused]] const auto before = page_faults();
  for (std::uint32_t slot = 0; slot < kIds; ++slot)
    index.insert(slot);
#ifndef SLUICE_SANITIZED  // a sanitizer has pages of its own for each that is used
  EXPECT_LT(page_faults() - before, 16);
#endif
  for (std::uint32_t slot = 0; slot < kIds; ++slot)
    ASSERT_EQ(index.find(records[slot]), slot);
}

}  // namespace
}  // namespace sluice::controlplane::id_index_test
