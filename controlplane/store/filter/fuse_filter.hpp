// A binary fuse filter with 8 bits per key (arXiv 2201.01174). A key in the set always passes; any
// other key passes with a probability of 1/256. It takes 9.0 to 9.4 bits of memory per key, and a
// query reads three bytes that are near each other. The filter is split into the same parts as the
// segment's perfect hash function (sluice/index/phf.hpp). All parts have the same size, so that
// each can be built in the CPU cache.
//
// The view is a plain value for memory that another object owns; any thread. It never reads outside
// that memory, whatever the seeds are. A builder belongs to one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "sluice/base/result.hpp"
#include "sluice/cpu/aes_key.hpp"
#include "sluice/cpu/prefetch.hpp"
#include "sluice/index/phf.hpp"

namespace sluice::controlplane::store {

struct FuseGeometry {
  std::uint32_t parts = 0;
  std::uint32_t window_bytes = 0;  // in each part; a power of two
  std::uint32_t windows = 0;       // windows for the first byte of a key; two more follow

  constexpr std::uint64_t part_bytes() const noexcept {
    return (std::uint64_t{windows} + 2) * window_bytes;
  }
  constexpr std::uint64_t byte_count() const noexcept { return parts * part_bytes(); }

  friend bool operator==(const FuseGeometry&, const FuseGeometry&) = default;
};

inline constexpr std::uint32_t kMaxFuseWindowBytes = 1U << 18;

constexpr bool valid(const FuseGeometry& g) noexcept {
  return g.parts >= 1 && g.parts <= index::kMaxPhfParts && g.windows >= 1 && g.window_bytes >= 1 &&
         g.window_bytes <= kMaxFuseWindowBytes && (g.window_bytes & (g.window_bytes - 1)) == 0 &&
         g.part_bytes() <= UINT32_MAX;
}

// Returns the geometry for parts of at most this many keys.
FuseGeometry fuse_geometry(std::uint32_t parts, std::uint64_t largest_part) noexcept;

// The three places of a key inside its part, and the value that the xor of their bytes must have.
struct FusePlaces {
  std::uint32_t at[3];
  std::uint8_t fingerprint;
};

class FuseFilterView {
 public:
  FuseFilterView() = default;
  // `seeds`: one byte per part; `bytes`: byte_count() bytes. The geometry must be valid.
  FuseFilterView(const FuseGeometry& geometry, const std::uint8_t* seeds,
                 const std::uint8_t* bytes) noexcept
      : seeds_(seeds), bytes_(bytes), geometry_(geometry) {}

  // Uses lo and bits 0 to 39 of hi, like the perfect hash function.
  static FusePlaces places_of(const Hash128& hash, std::uint8_t seed,
                              const FuseGeometry& g) noexcept {
    // The seed changes how the two halves are combined, so that no two keys collide with every
    // seed.
    std::uint64_t h = hash.lo ^ (hash.hi << 24) * (2 * std::uint64_t{seed} + 1);
    h = (h ^ h >> 32) * 0xd6e8feb86659fd93U;
    h = (h ^ h >> 32) * 0xd6e8feb86659fd93U;
    h ^= h >> 32;
    const std::uint32_t mask = g.window_bytes - 1;
    const auto first =
        static_cast<std::uint32_t>((h >> 32) * (std::uint64_t{g.windows} * g.window_bytes) >> 32);
    return {{first, (first + g.window_bytes) ^ (static_cast<std::uint32_t>(h >> 14) & mask),
             (first + 2 * g.window_bytes) ^ (static_cast<std::uint32_t>(h) & mask)},
            static_cast<std::uint8_t>((h * 0x9e3779b97f4a7c15U) >> 56)};
  }

  // Returns where to look, relative to part(hash), and the fingerprint for passes().
  FusePlaces places(const Hash128& hash) const noexcept {
    const std::uint32_t part = part_of(hash);
    return places_of(hash, seeds_[part], geometry_);
  }
  const std::uint8_t* part(const Hash128& hash) const noexcept {
    return bytes_ + part_of(hash) * geometry_.part_bytes();
  }
  static void prefetch(const std::uint8_t* part, const FusePlaces& places) noexcept {
    for (const std::uint32_t at : places.at)
      prefetch_far(part + at);
  }
  static bool passes(const std::uint8_t* part, const FusePlaces& places) noexcept {
    return (part[places.at[0]] ^ part[places.at[1]] ^ part[places.at[2]]) == places.fingerprint;
  }
  bool contains(const Hash128& hash) const noexcept { return passes(part(hash), places(hash)); }

 private:
  std::uint32_t part_of(const Hash128& hash) const noexcept {
    return static_cast<std::uint32_t>((hash.lo >> 32) * geometry_.parts >> 32);
  }

  const std::uint8_t* seeds_ = nullptr;
  const std::uint8_t* bytes_ = nullptr;
  FuseGeometry geometry_;
};

// Builds one part after another and reuses its memory, about 20 bytes per key of a part.
class FuseBuilder {
 public:
  explicit FuseBuilder(const FuseGeometry& geometry);

  // Writes the filter of one part to `out`, which has part_bytes() bytes, and returns its seed. All
  // keys must be different.
  Result<std::uint8_t> build(std::span<const Hash128> keys, std::span<std::uint8_t> out);

 private:
  struct Peeled {
    std::uint32_t key;
    std::uint8_t which;  // which of its three places belongs to this key alone
  };
  bool peel(std::span<const Hash128> keys, std::uint8_t seed);

  FuseGeometry geometry_;
  std::vector<std::uint32_t> counts_;  // number of keys at each place
  std::vector<std::uint32_t> xors_;    // xor of the keys' indexes; if one key is left, its index
  std::vector<std::uint32_t> alone_;   // places that have exactly one key
  std::vector<Peeled> order_;
};

}  // namespace sluice::controlplane::store
