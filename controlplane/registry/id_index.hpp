// Finds the slot of a record by its id: open addressing with linear probing over 32-bit cells, load
// at most 3/4, so 5 to 11 bytes per id. Bits of a cell that the slot number does not need hold a
// tag from the id's hash, so a search rarely reads a record that does not match. The ids themselves
// are only in the records. Registered agents choose their ids, so the hash must be keyed. One
// thread.
//
// A table that is full is replaced by one of twice the size, to which each insertion moves a few of
// the old cells. The insertions before that let the system provide its memory, page by page. So no
// insertion takes long, even with millions of ids.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <new>
#include <span>
#include <utility>

#include "controlplane/registry/chunked_array.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/cpu/prefetch.hpp"
#include "sluice/hash/id_hash.hpp"
#include "sluice/hash/siphash.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::controlplane {

struct SipIdHash {
  SipKey key;
  std::uint64_t operator()(const Id& id) const noexcept {
    return siphash24(key, std::span(id.bytes));
  }
};

// Takes a tenth of the instructions of SipIdHash, but has 192 bytes.
struct AesIdHash {
  explicit AesIdHash(const SipKey& key) : hasher(IdHasher::create(std::bit_cast<HashKey>(key))) {}
  std::uint64_t operator()(const Id& id) const noexcept { return hasher(id).lo; }

  IdHasher hasher;
};

// `Hash` maps an id to 64 bits; `IdOf` returns the id of a slot: const Id& operator()(uint32_t).
template <class Hash, class IdOf>
class IdIndex {
 public:
  IdIndex(const Hash& hash, IdOf id_of) : hash_(hash), id_of_(id_of), table_(kFirstCells) {}

  // Returns the slot, or kNoIndex.
  std::uint32_t find(const Id& id) const noexcept { return find(id, hash_(id)); }
  std::uint32_t find(const Id& id, std::uint64_t hash) const noexcept {
    if (is_in_old(hash)) [[unlikely]] {
      if (const std::uint32_t slot = find_in(old_, hash, id); slot != kNoIndex) return slot;
    }
    return find_in(table_, hash, id);
  }

  // Adds the record in `slot`, whose id must not be in the index yet.
  void insert(std::uint32_t slot) {
    if (old_.size() != 0 && size_ % kMoveEvery == 0) move_cells();
    while ((size_ + 1) * 4 > table_.size() * 3 || !has_number(slot))
      grow(table_.size() * 2);
    prepare_next();
    table_.place(hash_(id_of_(slot)), slot);
    ++size_;
  }

  // Call this while the record of `slot` still has its id.
  void erase(std::uint32_t slot) noexcept {
    Table& table = table_of(slot);
    std::size_t hole = position(table, slot);
    // Moves a later cell into the hole if the search for its id passes the hole, where it would
    // otherwise end. No tombstones are needed.
    for (std::size_t at = table.next(hole); table.cells[at] != kEmpty; at = table.next(at)) {
      const std::size_t wanted = table.home(hash_(id_of_(table.slot(at))));
      if (((at - wanted) & table.mask) < ((at - hole) & table.mask)) continue;
      table.cells[hole] = table.cells[at];
      hole = at;
    }
    table.cells[hole] = kEmpty;
    --size_;
  }

  // The record at `to` takes the place of the one at `from`; both exist and have the same id.
  void replace(std::uint32_t from, std::uint32_t to) {
    while (!has_number(to))
      grow(table_.size() * 2);
    if (&table_of(from) == &old_) {  // the cells of old_ may be too small for the number
      erase(from);
      table_.place(hash_(id_of_(to)), to);
      ++size_;
      return;
    }
    std::uint32_t& cell = table_.cells[position(table_, from)];
    cell = (cell & ~table_.mask) | (to + 1);
  }

  // Makes room for this many ids at once, if there are only few yet. Takes long for millions:
  // it also gets the memory, for all of which the first insertions would wait otherwise.
  void reserve(std::size_t ids) {
    if (size_ > kFewIds) return;
    std::size_t cells = table_.size();
    while (ids * 4 > cells * 3)
      cells *= 2;
    if (cells > table_.size()) {
      grow(cells);
      for (std::size_t at = 0; at < cells; at += kCellsPerPage)
        table_.cells[at] = kEmpty;
    }
    while (old_.size() != 0)
      move_cells();
  }

  // Many ids are found faster in steps, each for all of them: hash_of() and prefetch(); guess(),
  // and prefetch that record; find().
  std::uint64_t hash_of(const Id& id) const noexcept { return hash_(id); }
  // Returns the slot that an id with this hash most likely has, or kNoIndex. Reads no record.
  std::uint32_t guess(std::uint64_t hash) const noexcept {
    const Table& table = is_in_old(hash) ? old_ : table_;
    for (std::size_t at = table.home(hash); table.cells[at] != kEmpty; at = table.next(at))
      if ((table.cells[at] & ~table.mask) == table.tag(hash)) return table.slot(at);
    return kNoIndex;
  }
  void prefetch(const Id& id) const noexcept { prefetch(hash_(id)); }
  void prefetch(std::uint64_t hash) const noexcept {
    if (is_in_old(hash)) prefetch_far(&old_.cells[old_.home(hash)]);
    prefetch_far(&table_.cells[table_.home(hash)]);
  }
  std::size_t size() const noexcept { return size_; }
  std::size_t memory_bytes() const noexcept {
    return (table_.size() + old_.size() + next_.size()) * sizeof(std::uint32_t);
  }

 private:
  static constexpr std::size_t kFirstCells = 1024;
  static constexpr std::size_t kFewIds = 16'384;
  static constexpr std::uint32_t kEmpty = 0;
  // Moves some cells at every 64th insertion: the records, which each move reads, are prefetched
  // together. The old table is empty long before the new one is full.
  static constexpr std::size_t kMoveEvery = 64;
  static constexpr std::size_t kMovedAtOnce = 512;
  static constexpr std::size_t kCellsPerPage = 1024;
  static constexpr std::size_t kTouchEvery = 4;  // insertions

  struct Free {
    void operator()(std::uint32_t* cells) const noexcept { std::free(cells); }
  };
  // A cell holds the slot number plus 1, and in the bits above it the tag.
  struct Table {
    Table() = default;
    // The system provides the memory when cells are first used, because calloc() does not touch the
    // memory.
    explicit Table(std::size_t size)
        : cells(static_cast<std::uint32_t*>(std::calloc(size, sizeof(std::uint32_t)))),
          mask(static_cast<std::uint32_t>(size - 1)) {
      if (cells == nullptr) throw std::bad_alloc();
      prefer_huge_pages(cells.get(), size * sizeof(std::uint32_t));
    }

    std::size_t size() const noexcept { return cells == nullptr ? 0 : mask + std::size_t{1}; }
    std::size_t home(std::uint64_t hash) const noexcept { return hash & mask; }
    std::size_t next(std::size_t at) const noexcept { return (at + 1) & mask; }
    std::uint32_t tag(std::uint64_t hash) const noexcept {
      return static_cast<std::uint32_t>(hash >> 32) & ~mask;
    }
    std::uint32_t slot(std::size_t at) const noexcept { return (cells[at] & mask) - 1; }
    void place(std::uint64_t hash, std::uint32_t slot) noexcept {
      std::size_t at = home(hash);
      while (cells[at] != kEmpty)
        at = next(at);
      cells[at] = (slot + 1) | tag(hash);
    }

    std::unique_ptr<std::uint32_t[], Free> cells;
    std::uint32_t mask = 0;
  };

  bool has_number(std::uint32_t slot) const noexcept { return slot < table_.size() / 4 * 3; }
  // Whether an id with this hash may still be in the old table. New ids are never added to that.
  bool is_in_old(std::uint64_t hash) const noexcept {
    return old_.size() != 0 && ((hash - begin_) & old_.mask) >= moved_;
  }
  std::uint32_t find_in(const Table& table, std::uint64_t hash, const Id& id) const noexcept {
    const std::uint32_t tag = table.tag(hash);
    for (std::size_t at = table.home(hash);; at = table.next(at)) {
      const std::uint32_t cell = table.cells[at];
      if (cell == kEmpty) return kNoIndex;
      if ((cell & ~table.mask) == tag && id_of_(table.slot(at)) == id) return table.slot(at);
    }
  }
  Table& table_of(std::uint32_t slot) noexcept {
    const std::uint64_t hash = hash_(id_of_(slot));
    if (!is_in_old(hash)) return table_;
    for (std::size_t at = old_.home(hash); old_.cells[at] != kEmpty; at = old_.next(at))
      if (old_.slot(at) == slot) return old_;
    return table_;
  }
  std::size_t position(const Table& table, std::uint32_t slot) const noexcept {
    std::size_t at = table.home(hash_(id_of_(slot)));
    while (table.cells[at] == kEmpty || table.slot(at) != slot)
      at = table.next(at);
    return at;
  }

  // The first ids in a new table would otherwise touch all its huge pages, and wait for each to be
  // cleared.
  void prepare_next() {
    const std::size_t left = table_.size() / 4 * 3 - size_;  // insertions, with this one
    const std::size_t pages = 2 * table_.size() / kCellsPerPage;
    if (left > pages * kTouchEvery || left % kTouchEvery != 0) return;
    if (next_.size() == 0) next_ = Table(2 * table_.size());
    next_.cells[(pages - left / kTouchEvery) * kCellsPerPage] = kEmpty;
  }
  void grow(std::size_t cells) {
    while (old_.size() != 0)
      move_cells();
    Table larger = std::exchange(next_, {});
    if (larger.size() != cells) larger = Table(cells);
    old_ = std::exchange(table_, std::move(larger));
    begin_ = moved_ = 0;
    while (old_.cells[begin_] != kEmpty)
      ++begin_;
  }
  // Moves the next cells, up to an empty one: an id is then in the table that is_in_old() names,
  // because a search never passes an empty cell.
  void move_cells() noexcept {
    const auto at = [this](std::size_t offset) { return (begin_ + offset) & old_.mask; };
    const std::size_t least = std::min(moved_ + kMovedAtOnce, old_.size());
    for (std::size_t i = moved_; i < least; ++i)
      if (old_.cells[at(i)] != kEmpty) prefetch_far(&id_of_(old_.slot(at(i))));
    for (; moved_ < old_.size() && (moved_ < least || old_.cells[at(moved_)] != kEmpty); ++moved_) {
      if (old_.cells[at(moved_)] == kEmpty) continue;
      const std::uint32_t slot = old_.slot(at(moved_));
      table_.place(hash_(id_of_(slot)), slot);
    }
    if (moved_ == old_.size()) old_ = {};
  }

  Hash hash_;
  IdOf id_of_;
  Table table_;
  Table next_;             // will replace table_ soon; empty at other times
  Table old_;              // its cells are being moved to table_; empty at other times
  std::size_t begin_ = 0;  // the cell of old_ that was moved first; it was empty
  std::size_t moved_ = 0;  // number of cells of old_ that were moved, from begin_ on
  std::size_t size_ = 0;
};

}  // namespace sluice::controlplane
