// Looks up ids in an rte_hash by reading its buckets directly. The library's bulk lookup is built
// for any CPU and reads both buckets of every id. This one compares the signatures of a bucket with
// one instruction, and reads the second bucket of an id only if the first has no match. Writes
// still go through the library.
//
// The memory layout and the protocol between writer and readers are those of DPDK 22.11, where they
// are private. attach() checks that the library in use has the same ones, by looking at the table
// itself and by testing a small one. If they differ, there is no reader, and the library's own
// lookup is used. Any thread may read, under the rules of route_table.hpp.
#pragma once

#include <rte_config.h>

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "dataplane/table/unseen_by_tsan.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/cpu/prefetch.hpp"
#include "sluice/cpu/vector.hpp"
#include "sluice/route/action.hpp"

struct rte_hash;

namespace sluice::dataplane {

class HashReader {
  struct Bucket;
  struct Entry;

 public:
  static constexpr unsigned kMaxBurst = 64;

  // Creates a reader for a table of `entries` entries with 16-byte keys that was created with
  // RTE_HASH_EXTRA_FLAGS_RW_CONCURRENCY_LF only, and whose values are actions, never of kind kNone.
  // Returns nullopt if the table's layout is not the one that this file expects. For set-up only:
  // allocates and frees a small table.
  static std::optional<HashReader> attach(const rte_hash* table, std::uint32_t entries);

  // What the steps of a burst's look-up pass on to the next.
  struct Located {
    std::array<const Bucket*, kMaxBurst> buckets;  // the first of each id
    std::array<const Entry*, kMaxBurst> entries;   // in which the ids are expected
    std::uint32_t moves_before;
  };
  // Finds the actions of ids[0..n), n <= kMaxBurst. The kind is kNone if the id is not in the
  // table. `hashes` must be the hashes that were given to the library at insertion.
  void find(const Id* ids, const std::uint32_t* hashes, unsigned n, Action* out) const noexcept {
    Located located;
    prefetch(hashes, n, false, located);
    locate(hashes, n, located);
    read(ids, hashes, n, located, out);
  }
  // The same in three steps, of which each prefetches what the next one reads. No quiescent report
  // may come between them. `crowded`: many ids are in their second bucket, so both buckets
  // are prefetched.
  void prefetch(const std::uint32_t* hashes, unsigned n, bool crowded,
                Located& located) const noexcept;
  void locate(const std::uint32_t* hashes, unsigned n, Located& located) const noexcept;
  void read(const Id* ids, const std::uint32_t* hashes, unsigned n, const Located& located,
            Action* out) const noexcept;
  Action find(const Id& id, std::uint32_t hash) const noexcept;

  // For the writer: gives access to all places in the buckets, one by one. at_place() returns false
  // if a place is empty.
  std::uint32_t places() const noexcept { return (mask_ + 1) * kEntriesPerBucket; }
  bool at_place(std::uint32_t place, Id& id, Action& action) const noexcept {
    const std::uint32_t index =
        buckets_[place / kEntriesPerBucket].index[place % kEntriesPerBucket];
    if (index == 0) return false;
    id = entries_[index].key;
    action = Action::from_bits(entries_[index].value);
    return true;
  }

  // A counter that increases when an entry moves to another bucket. Acquire: pairs with the
  // library's release store of the counter, which happens while the entry is in both buckets,
  // before it is removed from the old one.
  std::uint32_t moves() const noexcept { return __atomic_load_n(moves_, __ATOMIC_ACQUIRE); }

 private:
  static constexpr unsigned kEntriesPerBucket = 8;

  // An entry as the library stores it. Entry 0 is never used and always zero; index 0 means that
  // the place is empty.
  struct alignas(RTE_CACHE_LINE_SIZE) Bucket {
    std::uint16_t signature[kEntriesPerBucket];
    // The last element overlays the library's unused flags, which stay 0; attach() checks this.
    // first_match() reads it if no signature matches.
    std::uint32_t index[kEntriesPerBucket + 1];
    void* next;
  };
  static_assert(sizeof(Bucket) == RTE_CACHE_LINE_SIZE);
  struct Entry {
    std::uint64_t value;
    Id key;
    std::uint64_t padding;
  };
  static_assert(sizeof(Entry) == 32);
  struct Head;  // rte_hash itself

  static std::optional<HashReader> attach_unproven(const rte_hash* table, std::uint32_t entries);
  static bool works_on_trial_table();

  const Bucket& first_bucket(std::uint32_t hash) const noexcept { return buckets_[hash & mask_]; }
  const Bucket& second_bucket(std::uint32_t hash) const noexcept {
    return buckets_[(hash ^ hash >> 16) & mask_];
  }
  // Returns two set bits for each place of the bucket that has the signature of this hash. `hash`
  // is a reference, so that its upper half is broadcast from memory.
  static unsigned matches(const Bucket& bucket, const std::uint32_t& hash) noexcept {
    return cpu::equal_halves(cpu::load_block(bucket.signature),
                             load<std::int16_t>(reinterpret_cast<const std::uint8_t*>(&hash) + 2));
  }
  // Returns the index at the first match, or 0 if there is none or the place is empty. Acquire:
  // pairs with the library's release store of the index, which follows the stores of key, value and
  // signature.
  static std::uint32_t first_match(const Bucket& bucket, const std::uint32_t& hash) noexcept {
    const auto twice_place = static_cast<std::size_t>(
        std::countr_zero(std::uint64_t{matches(bucket, hash) | 1U << 2 * kEntriesPerBucket}));
    const auto* indexes = reinterpret_cast<const std::uint16_t*>(bucket.index);
    return __atomic_load_n(reinterpret_cast<const std::uint32_t*>(indexes + twice_place),
                           __ATOMIC_ACQUIRE);
  }
  // The thread sanitizer sees how the library copies a key (memcpy), but not the release store of
  // the index after that, because the library is not built with the sanitizer.
  SLUICE_UNSEEN_BY_TSAN static bool same(const Id& a, const Id& b) noexcept {
    return cpu::is_zero(cpu::load_block(&a) ^ cpu::load_block(&b));
  }
  // Returns the value of the entry, or 0 if the entry belongs to another id. Acquire: pairs with
  // the release store with which the library replaces a value.
  static std::uint64_t value_if_same(const Entry& entry, const Id& id) noexcept {
    const std::uint64_t value = __atomic_load_n(&entry.value, __ATOMIC_ACQUIRE);
    if (!same(entry.key, id)) [[unlikely]]
      return 0;
    return value;
  }
  std::uint64_t find_in(const Bucket& bucket, const Id& id, std::uint32_t hash) const noexcept;
  void settle(const Id* ids, const std::uint32_t* hashes, std::uint64_t missed,
              std::uint32_t moves_before, Action* out) const noexcept;

  const Bucket* buckets_ = nullptr;
  const Entry* entries_ = nullptr;
  const std::uint32_t* moves_ = nullptr;
  std::uint32_t mask_ = 0;
};

inline void HashReader::prefetch(const std::uint32_t* hashes, unsigned n, bool crowded,
                                 Located& located) const noexcept {
  const HashReader table = *this;  // kept in registers
  for (std::size_t i = 0; i < n; ++i)
    located.buckets[i] = &table.first_bucket(hashes[i]);
#pragma GCC unroll 8
  for (std::size_t i = 0; i < n; ++i)
    prefetch_far(located.buckets[i]);
  for (std::size_t i = 0; crowded && i < n; ++i)
    prefetch_far(&table.second_bucket(hashes[i]));
}

// Branches depend on the table's content only through the number of ids that are not in their first
// bucket.
inline void HashReader::locate(const std::uint32_t* hashes, unsigned n,
                               Located& located) const noexcept {
  const HashReader table = *this;  // kept in registers; acquire loads would force rereading it
  std::array<std::uint8_t, kMaxBurst> elsewhere;
  std::size_t others = 0;
  located.moves_before = table.moves();
#pragma GCC unroll 4
  for (std::size_t i = 0; i < n; ++i) {
    const std::uint32_t index = first_match(*located.buckets[i], hashes[i]);
    located.entries[i] = table.entries_ + index;
    prefetch_far(table.entries_ + index);
    elsewhere[others] = static_cast<std::uint8_t>(i);
    others += index == 0 ? 1 : 0;
  }
  for (std::size_t k = 0; k < others; ++k)
    prefetch_near(&table.second_bucket(hashes[elsewhere[k]]));
  for (std::size_t k = 0; k < others; ++k) {
    const std::size_t i = elsewhere[k];
    located.entries[i] = table.entries_ + first_match(table.second_bucket(hashes[i]), hashes[i]);
    prefetch_far(located.entries[i]);
  }
}

inline void HashReader::read(const Id* ids, const std::uint32_t* hashes, unsigned n,
                             const Located& located, Action* out) const noexcept {
  std::uint64_t missed = 0;
#pragma GCC unroll 4
  for (std::size_t i = 0; i < n; ++i) {
    const std::uint64_t value = value_if_same(*located.entries[i], ids[i]);
    out[i] = Action::from_bits(value);
    if (value == 0) [[unlikely]]
      missed |= std::uint64_t{1} << i;
  }
  if (missed != 0) [[unlikely]]
    settle(ids, hashes, missed, located.moves_before, out);
}

}  // namespace sluice::dataplane
