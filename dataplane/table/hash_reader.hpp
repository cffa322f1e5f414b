// Looks up ids in an rte_hash by reading its buckets directly. The library's bulk lookup is built
// for any x86 and reads both buckets of every id. This one compares the signatures of a bucket with
// one instruction, and reads the second bucket of an id only if the first has no match. Writes
// still go through the library.
//
// The memory layout and the protocol between writer and readers are those of DPDK 22.11, where they
// are private. attach() checks that the library in use has the same ones, by looking at the table
// itself and by testing a small one. If they differ, there is no reader, and the library's own
// lookup is used. Any thread may read, under the rules of route_table.hpp.
#pragma once

#include <emmintrin.h>

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "sluice/base/ids.hpp"
#include "sluice/base/prefetch.hpp"
#include "sluice/route/action.hpp"

struct rte_hash;

// The thread sanitizer sees how the library copies a key (memcpy), but not the release store of the
// index after that, because the library is not built with the sanitizer. To avoid false reports,
// comparisons of keys are hidden from the sanitizer.
#if defined(SLUICE_THREAD_SANITIZER)
#define SLUICE_UNSEEN_BY_TSAN __attribute__((noinline, no_sanitize("thread")))
#else
#define SLUICE_UNSEEN_BY_TSAN
#endif

namespace sluice::dataplane {

class HashReader {
  struct Entry;

 public:
  static constexpr unsigned kMaxBurst = 64;

  // Creates a reader for a table of `entries` entries with 16-byte keys that was created with
  // RTE_HASH_EXTRA_FLAGS_RW_CONCURRENCY_LF only, and whose values are actions, never of kind kNone.
  // Returns nullopt if the table's layout is not the one that this file expects. For set-up only:
  // allocates and frees a small table.
  static std::optional<HashReader> attach(const rte_hash* table, std::uint32_t entries);

  // The entries in which locate() expects the ids of a burst.
  struct Located {
    std::array<const Entry*, kMaxBurst> entries;
    std::uint32_t moves_before;
  };
  // Finds the actions of ids[0..n), n <= kMaxBurst. The kind is kNone if the id is not in the
  // table. `hashes` must be the hashes that were given to the library at insertion.
  void find(const Id* ids, const std::uint32_t* hashes, unsigned n, Action* out) const noexcept {
    Located located;
    locate(hashes, n, false, located);
    read(ids, hashes, n, located, out);
  }
  // The same in two steps, without a quiescent report between them: locate() reads the buckets and
  // prefetches the entries. `crowded`: many ids are in their second bucket, so both are prefetched.
  void locate(const std::uint32_t* hashes, unsigned n, bool crowded,
              Located& located) const noexcept;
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
  struct alignas(64) Bucket {
    std::uint16_t signature[kEntriesPerBucket];
    std::uint32_t index[kEntriesPerBucket];
    std::uint8_t flag[kEntriesPerBucket];
    void* next;
  };
  static_assert(sizeof(Bucket) == 64);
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
  // Returns two set bits for each place of the bucket that has the signature of this hash.
  static unsigned matches(const Bucket& bucket, std::uint32_t hash) noexcept {
    const __m128i have = _mm_load_si128(reinterpret_cast<const __m128i*>(bucket.signature));
    const __m128i want = _mm_set1_epi16(static_cast<std::int16_t>(hash >> 16));
    return static_cast<unsigned>(_mm_movemask_epi8(_mm_cmpeq_epi16(have, want)));
  }
  // Returns the index at the first match, or 0 if there is none or the place is empty. Acquire:
  // pairs with the library's release store of the index, which follows the stores of key, value and
  // signature.
  static std::uint32_t first_match(const Bucket& bucket, std::uint32_t hash) noexcept {
    const unsigned found = matches(bucket, hash);
    const unsigned place = static_cast<unsigned>(std::countr_zero(found | 0x8000U)) / 2;
    const std::uint32_t index = __atomic_load_n(&bucket.index[place], __ATOMIC_ACQUIRE);
    return index & -static_cast<std::uint32_t>(found != 0);
  }
  SLUICE_UNSEEN_BY_TSAN static bool same(const Id& a, const Id& b) noexcept {
    const __m128i left = _mm_loadu_si128(reinterpret_cast<const __m128i*>(a.bytes.data()));
    const __m128i right = _mm_loadu_si128(reinterpret_cast<const __m128i*>(b.bytes.data()));
    return _mm_movemask_epi8(_mm_cmpeq_epi8(left, right)) == 0xffff;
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

// Each pass prefetches what the next one reads, so that the cache lines of all ids load at the same
// time. Branches depend on the table's content only through the number of ids that are not in their
// first bucket.
inline void HashReader::locate(const std::uint32_t* hashes, unsigned n, bool crowded,
                               Located& located) const noexcept {
  const HashReader table = *this;  // kept in registers; acquire loads would force rereading it
  auto& entries = located.entries;
  std::uint8_t elsewhere[kMaxBurst];
  unsigned others = 0;
  located.moves_before = table.moves();
  for (unsigned i = 0; i < n; ++i)
    prefetch_far(&table.first_bucket(hashes[i]));
  for (unsigned i = 0; crowded && i < n; ++i)
    prefetch_far(&table.second_bucket(hashes[i]));
  for (unsigned i = 0; i < n; ++i) {
    const std::uint32_t index = first_match(table.first_bucket(hashes[i]), hashes[i]);
    entries[i] = table.entries_ + index;
    prefetch_far(entries[i]);
    elsewhere[others] = static_cast<std::uint8_t>(i);
    others += static_cast<unsigned>(index == 0);
  }
  for (unsigned k = 0; k < others; ++k)
    prefetch_near(&table.second_bucket(hashes[elsewhere[k]]));
  for (unsigned k = 0; k < others; ++k) {
    const unsigned i = elsewhere[k];
    entries[i] = table.entries_ + first_match(table.second_bucket(hashes[i]), hashes[i]);
    prefetch_far(entries[i]);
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

#undef SLUICE_UNSEEN_BY_TSAN
