// A sorted set of pairs: the hash of a selector, and the number of an owner of it. Takes 21 to 22
// bytes per pair, whether a selector has one owner or a million. The pairs are in blocks of at most
// 512, which grow by small steps; a sorted array has the first hash of each block. One thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "sluice/cpu/aes_key.hpp"

namespace sluice::controlplane {

class PairTable {
 public:
  struct [[gnu::packed]] Pair {
    std::uint64_t hi;
    std::uint64_t lo;
    std::uint32_t owner;
  };
  static_assert(sizeof(Pair) == 20);

  PairTable();

  // These functions add and remove a pair. insert() returns false if the pair already exists,
  // erase() if it does not exist.
  bool insert(const Hash128& selector, std::uint32_t owner);
  bool erase(const Hash128& selector, std::uint32_t owner);
  bool contains(const Hash128& selector, std::uint32_t owner) const noexcept;

  // Calls `each(owner)` for the owners of this selector, in the order of their numbers, beginning
  // with `first`, until it returns false.
  template <class Each>
  void for_each(const Hash128& selector, std::uint32_t first, const Each& each) const {
    const Pair from = pair_of(selector, first);
    Place place = find(from);
    for (; place.block < blocks_.size(); ++place.block, place.at = 0) {
      const Block& block = blocks_[place.block];
      for (; place.at < block.size; ++place.at) {
        const Pair& pair = block.pairs[place.at];
        if (pair.hi != from.hi || pair.lo != from.lo || !each(std::uint32_t{pair.owner})) return;
      }
    }
  }

  // Erases the pairs for which `is_gone(owner)` returns true, in the next `blocks` blocks from
  // `from` on, and sets `from` to the block at which to continue. Returns false at the end of the
  // table.
  template <class IsGone>
  bool sweep(Pair& from, std::size_t blocks, const IsGone& is_gone) {
    std::size_t number = block_of(from);
    for (; blocks > 0 && number < blocks_.size(); --blocks) {
      Block& block = blocks_[number];
      Pair* const begin = block.pairs.get();
      Pair* const end = begin + block.size;
      const Pair* const kept = std::remove_if(
          begin, end, [&](const Pair& pair) { return is_gone(std::uint32_t{pair.owner}); });
      size_ -= static_cast<std::size_t>(end - kept);
      set_size(block, static_cast<std::size_t>(kept - begin));
      if (!drop_if_small(number)) ++number;
    }
    if (number >= blocks_.size()) return false;
    from = blocks_[number].pairs[0];
    return true;
  }

  std::size_t size() const noexcept { return size_; }
  std::size_t memory_bytes() const noexcept;

 private:
  static constexpr std::size_t kMost = 512;  // pairs in a block
  static constexpr std::size_t kStep = 16;   // a block grows and shrinks by this number of pairs

  struct Block {
    std::unique_ptr<Pair[]> pairs;
    std::uint16_t size = 0;
    std::uint16_t capacity = 0;
  };
  struct Place {
    std::size_t block;
    std::size_t at;
  };

  static Pair pair_of(const Hash128& selector, std::uint32_t owner) noexcept {
    return {selector.hi, selector.lo, owner};
  }
  static bool is_before(const Pair& a, const Pair& b) noexcept {
    if (a.hi != b.hi) return a.hi < b.hi;
    return a.lo != b.lo ? a.lo < b.lo : a.owner < b.owner;
  }
  std::size_t block_of(const Pair& pair) const noexcept;
  Place find(const Pair& pair) const noexcept;  // the first pair that is not before this one
  bool is_at(const Place& place, const Pair& pair) const noexcept;
  static void reserve(Block& block, std::size_t capacity);
  static void set_size(Block& block, std::size_t size);
  void split(std::size_t number);
  bool drop_if_small(std::size_t number);

  // first_[i] is at most the `hi` of the first pair of block i, and at least the `hi` of all
  // earlier pairs; first_[0] is 0. Kept apart, so that a search reads few cache lines.
  std::vector<std::uint64_t> first_;
  std::vector<Block> blocks_;  // never empty
  std::size_t size_ = 0;
};

}  // namespace sluice::controlplane
