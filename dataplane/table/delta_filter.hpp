// A Bloom filter for the ids in the delta, which avoids most lookups of ids that the delta does not
// contain. Both bits of an id lie in one word, which is usually in a near cache. If nearly all
// routes are in the image, most lookups would otherwise fetch two lines of the delta's buckets,
// which are sized for its full capacity, only to find nothing. One writer (the manager thread) adds
// ids; workers query. Ids are never removed; when many have been added, Tables makes a new filter.
// Needs no EAL.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "dataplane/table/node_array.hpp"
#include "sluice/cpu/aes_key.hpp"

namespace sluice::dataplane {

class DeltaFilter {
 public:
  // Creates a filter for `ids` ids. When it has that many, 6 % of the queries for other ids are
  // false positives; with half as many, 2 %.
  static Result<std::unique_ptr<DeltaFilter>> create(std::size_t ids, int numa_node);

  // For readers: the filter as a value that a loop can keep in registers. The default one has every
  // id.
  struct View {
    // Returns false if no id with this hash has been added, as far as this thread can see.
    bool may_have(const Hash128& hash) const noexcept {
      // Relaxed: a worker that does not see the bit yet only misses a route that was added at this
      // moment.
      const std::uint64_t word = __atomic_load_n(&words[word_of(hash) & mask], __ATOMIC_RELAXED);
      return (word >> first_bit(hash) & word >> second_bit(hash) & 1) != 0;
    }

    const std::uint64_t* words = &kFull;
    std::size_t mask = 0;
  };
  View view() const noexcept { return {&words_[0], mask_}; }

  // For the writer. Call this before adding the id to the delta.
  void add(const Hash128& hash) noexcept {
    const std::uint64_t bits = std::uint64_t{1} << first_bit(hash) | std::uint64_t{1}
                                                                         << second_bit(hash);
    std::atomic_ref word(words_[word_of(hash) & mask_]);
    const std::uint64_t before = word.load(std::memory_order_relaxed);
    if ((before & bits) == bits) return;  // count each id only once
    word.store(before | bits, std::memory_order_relaxed);
    ++added_;
  }
  // Returns whether more ids were added than the filter was made for.
  bool worn() const noexcept { return added_ > made_for_; }

 private:
  DeltaFilter(NodeArray<std::uint64_t> words, std::size_t ids)
      : words_(std::move(words)), mask_(words_.size() - 1), made_for_(ids) {}

  static constexpr std::uint64_t kFull = UINT64_MAX;

  static std::size_t word_of(const Hash128& hash) noexcept { return hash.hi >> 32; }
  static unsigned first_bit(const Hash128& hash) noexcept { return hash.lo >> 40 & 63; }
  static unsigned second_bit(const Hash128& hash) noexcept { return hash.lo >> 48 & 63; }

  NodeArray<std::uint64_t> words_;  // the number of words is a power of two
  std::size_t mask_;
  std::size_t made_for_;
  std::size_t added_ = 0;  // used only by the writer
};

}  // namespace sluice::dataplane
