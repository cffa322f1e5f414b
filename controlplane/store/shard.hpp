// Assigns keys to shards with a jump consistent hash (Lamping and Veach, arXiv 1406.2294) over 4096
// slots of the keyed hash. When the number of shards grows from n to m, only (m - n) / m of the
// keys move. With the table, finding the shard of a key takes a single load. Immutable; any thread.
#pragma once

#include <array>
#include <cstdint>

#include "sluice/cpu/aes_key.hpp"

namespace sluice::controlplane::store {

inline constexpr unsigned kMaxShards = 64;

constexpr unsigned jump_consistent_hash(std::uint64_t key, unsigned buckets) noexcept {
  std::int64_t bucket = -1;
  std::int64_t next = 0;
  while (next < static_cast<std::int64_t>(buckets)) {
    bucket = next;
    key = key * 2862933555777941757ULL + 1;
    next = static_cast<std::int64_t>(
        static_cast<double>(bucket + 1) *
        (static_cast<double>(std::int64_t{1} << 31) / static_cast<double>((key >> 33) + 1)));
  }
  return static_cast<unsigned>(bucket);
}

class ShardTable {
 public:
  static constexpr unsigned kSlotBits = 12;
  static constexpr unsigned kSlots = 1U << kSlotBits;

  explicit ShardTable(unsigned shards) noexcept : count_(shards) {
    for (unsigned slot = 0; slot < kSlots; ++slot) {
      // The number of the slot is mixed first, because the function needs a well-mixed key.
      const std::uint64_t mixed = (slot + 1) * 0x9e3779b97f4a7c15ULL;
      shard_[slot] = static_cast<std::uint8_t>(jump_consistent_hash(mixed ^ mixed >> 29, shards));
    }
  }

  unsigned count() const noexcept { return count_; }
  // Uses the top bits of hi. No fingerprint contains them, so fingerprints stay equally strong
  // within a shard.
  unsigned of(const Hash128& hash) const noexcept { return shard_[hash.hi >> (64 - kSlotBits)]; }

 private:
  unsigned count_;
  std::array<std::uint8_t, kSlots> shard_;
};

}  // namespace sluice::controlplane::store
