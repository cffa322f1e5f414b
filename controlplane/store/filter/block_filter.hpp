// A blocked Bloom filter (Putze, Sanders, Singler 2007; with the layout that Parquet uses). A key
// has one bit in each of the eight words of one 32-byte block. A query therefore reads one cache
// line and takes a few instructions, and keys can be added one by one. With 8, 12 and 16 bits of
// memory per key, a key that was not added passes with a probability of 3 %, 0.5 % and 0.15 %. A
// key that was added always passes.
//
// This is a plain view of memory that another object owns. Any number of threads may query it while
// one thread adds keys.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "sluice/base/bytes.hpp"
#include "sluice/cpu/aes_key.hpp"
#include "sluice/cpu/prefetch.hpp"
#include "sluice/cpu/vector.hpp"

namespace sluice::controlplane::store {

class BlockFilter {
 public:
  using Word = std::atomic<std::uint32_t>;
  static constexpr unsigned kWords = 8;
  static constexpr std::size_t kBlockBytes = kWords * sizeof(Word);

  static constexpr std::uint32_t blocks_for(std::uint64_t keys, unsigned bits_per_key) noexcept {
    return static_cast<std::uint32_t>(keys * bits_per_key / (8 * kBlockBytes) + 1);
  }

  BlockFilter() = default;
  // `words`: the memory of `blocks` blocks. If it is aligned to a block, a query reads one cache
  // line.
  BlockFilter(const Word* words, std::uint32_t blocks) noexcept : words_(words), blocks_(blocks) {}

  // Returns the only block that a query reads.
  const Word* block_of(const Hash128& hash) const noexcept {
    return words_ + first_word(hash, blocks_);
  }
  void prefetch(const Hash128& hash) const noexcept { prefetch_far(block_of(hash)); }

  bool passes(const Hash128& hash) const noexcept {
    const cpu::Words mixed = load<cpu::Words>(kSalts.data()) * static_cast<std::uint32_t>(hash.lo);
    return cpu::has_all_bits(cpu::load_relaxed<cpu::Words>(block_of(hash)), (cpu::Words{} + 1)
                                                                                << (mixed >> 27));
  }
  // The reference implementation of passes().
  bool passes_scalar(const Hash128& hash) const noexcept {
    const Word* const block = block_of(hash);
    bool all = true;
    for (unsigned i = 0; i < kWords; ++i)
      all = all && (block[i].load(std::memory_order_relaxed) & bit_of(hash, i)) != 0;
    return all;
  }

  // Adds a key to the filter of `blocks` blocks at `words`, which must be zero at first. One thread
  // at a time.
  static void add(Word* words, std::uint32_t blocks, const Hash128& hash) noexcept {
    Word* const block = words + first_word(hash, blocks);
    for (unsigned i = 0; i < kWords; ++i)
      block[i].store(block[i].load(std::memory_order_relaxed) | bit_of(hash, i),
                     std::memory_order_relaxed);
  }

 private:
  // Odd numbers without a pattern: the fractions of square roots of primes, with the last bit set.
  // Segment files depend on them and on the two functions below, so they must never change.
  static constexpr std::array<std::uint32_t, kWords> kSalts = {0x6a09e667, 0xbb67ae85, 0x3c6ef373,
                                                               0xa54ff53b, 0x510e527f, 0x9b05688d,
                                                               0x1f83d9ab, 0x5be0cd19};

  // Bits 32 to 63 of lo select the block, in the same order as the parts of the perfect hash
  // function. Bits 0 to 31 of lo select the bits.
  static std::size_t first_word(const Hash128& hash, std::uint32_t blocks) noexcept {
    return ((hash.lo >> 32) * blocks >> 32) * kWords;
  }
  static std::uint32_t bit_of(const Hash128& hash, unsigned word) noexcept {
    return 1U << (static_cast<std::uint32_t>(hash.lo) * kSalts[word] >> 27);
  }

  const Word* words_ = nullptr;
  std::uint32_t blocks_ = 0;
};

}  // namespace sluice::controlplane::store
