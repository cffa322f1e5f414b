// Evaluates a perfect hash function, which maps every key of the set it was built for to a slot of
// its own, and any other key to an arbitrary slot. Used for route images and index segments, in
// both processes. A view is a plain value; its creator must keep the memory that it refers to. Any
// thread.
//
// The design follows PtrHash (arXiv 2502.15539), PTHash (arXiv 2104.10402) and PHOBIC (2404.18497).
// A key's hash selects a part and a bucket in this part; the hash and the bucket's 8-bit pilot
// select the slot. Bucket sizes are skewed: the builder places the few large ones first. There are
// about 2 % more slots than keys (the function is not minimal), so that a slot is directly the
// position of a record. Damaged pilots or seeds can give a wrong slot, but never one out of range.
// Builder: controlplane/store/segment/phf_builder.hpp.
#pragma once

#include <cstddef>
#include <cstdint>

#include "sluice/cpu/aes_key.hpp"
#include "sluice/cpu/prefetch.hpp"

namespace sluice::index {

// The sizes of one function. All of its parts have the same size.
struct PhfGeometry {
  std::uint32_t parts = 0;
  std::uint32_t buckets = 0;  // per part; each has a pilot of one byte
  std::uint32_t slots = 0;    // per part

  constexpr std::uint64_t pilot_count() const noexcept { return std::uint64_t{parts} * buckets; }
  constexpr std::uint64_t slot_count() const noexcept { return std::uint64_t{parts} * slots; }

  friend bool operator==(const PhfGeometry&, const PhfGeometry&) = default;
};

// Limits of a valid geometry. The index of a part uses up to 12 of the 32 hash bits that select
// part and bucket; slots are 32-bit numbers.
inline constexpr std::uint32_t kMaxPhfParts = 4096;
inline constexpr std::uint32_t kMaxPhfSlotsPerPart = 1U << 19;
inline constexpr std::uint64_t kMaxPhfSlots = UINT32_MAX;

constexpr bool valid(const PhfGeometry& g) noexcept {
  return g.parts >= 1 && g.parts <= kMaxPhfParts && g.slots >= 1 &&
         g.slots <= kMaxPhfSlotsPerPart && g.buckets >= 1 && g.buckets <= g.slots &&
         g.slot_count() <= kMaxPhfSlots;
}

// The largest number of keys in a burst.
inline constexpr unsigned kMaxPhfBurst = 64;

class PhfView {
 public:
  PhfView() = default;
  // `seeds` has one byte per part, `pilots` has pilot_count() bytes. The geometry must be valid.
  PhfView(const PhfGeometry& geometry, const std::uint8_t* seeds,
          const std::uint8_t* pilots) noexcept
      : seeds_(seeds), pilots_(pilots), geometry_(geometry) {}

  const PhfGeometry& geometry() const noexcept { return geometry_; }

  // Returns the part that a key belongs to. Bits 32..63 of lo select part and bucket, so keys
  // sorted by lo are also sorted by part; lo and bits 0..39 of hi select the slot; bits 40..63 of
  // hi are not used.
  std::uint32_t part(const Hash128& hash) const noexcept {
    return static_cast<std::uint32_t>(scaled(hash) >> 32);
  }

  // Returns the index of the key's bucket within its part.
  std::uint32_t bucket(const Hash128& hash) const noexcept {
    return bucket_of(static_cast<std::uint32_t>(scaled(hash)), geometry_.buckets);
  }

  // Returns the index of the pilot for the key, which prefetch_pilot() prefetches.
  std::uint32_t pilot_index(const Hash128& hash) const noexcept {
    return part(hash) * geometry_.buckets + bucket(hash);
  }
  void prefetch_pilot(std::uint32_t pilot_index) const noexcept {
    prefetch_far(pilots_ + pilot_index);
  }

  std::uint32_t slot(const Hash128& hash, std::uint32_t pilot_index) const noexcept {
    const std::uint32_t p = part(hash);
    return p * geometry_.slots +
           slot_of(slot_word(hash), displacement(pilots_[pilot_index], seeds_[p]), geometry_.slots);
  }
  std::uint32_t slot(const Hash128& hash) const noexcept { return slot(hash, pilot_index(hash)); }

  // Look up a burst of at most kMaxPhfBurst keys in two steps. locate() prefetches the pilots;
  // slots() then calls each(position in the burst, slot). Do other work after each step while the
  // memory loads.
  void locate(const Hash128* hashes, unsigned n, std::uint32_t* pilot_indexes) const noexcept {
    // The arithmetic has a loop of its own, so that the compiler can vectorise it.
    for (unsigned i = 0; i < n; ++i)
      pilot_indexes[i] = pilot_index(hashes[i]);
    for (unsigned i = 0; i < n; ++i)
      prefetch_pilot(pilot_indexes[i]);
  }
  template <class Each>
  void slots(const Hash128* hashes, const std::uint32_t* pilot_indexes, unsigned n,
             const Each& each) const noexcept {
    for (unsigned i = 0; i < n; ++i)
      each(i, slot(hashes[i], pilot_indexes[i]));
  }

  // The steps of the computation. The builder uses them, too, so that its results are the same.
  static std::uint64_t slot_word(const Hash128& hash) noexcept { return hash.lo ^ hash.hi << 24; }
  static std::uint64_t displacement(std::uint8_t pilot, std::uint8_t seed) noexcept {
    return (std::uint64_t{seed} << 8 | pilot) * 0x9e3779b97f4a7c15U;
  }
  static std::uint32_t slot_of(std::uint64_t word, std::uint64_t displacement,
                               std::uint32_t slots) noexcept {
    const std::uint64_t mixed = (word ^ displacement) * 0xd6e8feb86659fd93U;
    return static_cast<std::uint32_t>((mixed >> 32) * slots >> 32);
  }
  // Maps the fraction x (in units of 2^-32) of a part to a bucket. The curve x^2 (1 + x) / 2 makes
  // the first buckets large; mixing in 1/256 of x bounds their size.
  static std::uint32_t bucket_of(std::uint32_t x, std::uint32_t buckets) noexcept {
    const std::uint64_t square = std::uint64_t{x} * x >> 32;
    const std::uint64_t cubic = square * ((std::uint64_t{1} << 31) + x / 2) >> 32;
    const std::uint64_t skewed = (cubic * 255 + x) >> 8;
    return static_cast<std::uint32_t>(skewed * buckets >> 32);
  }

 private:
  // Returns the part in the high 32 bits and the position within the part in the low 32 bits.
  std::uint64_t scaled(const Hash128& hash) const noexcept {
    return (hash.lo >> 32) * geometry_.parts;
  }

  const std::uint8_t* seeds_ = nullptr;
  const std::uint8_t* pilots_ = nullptr;
  PhfGeometry geometry_;
};

}  // namespace sluice::index
