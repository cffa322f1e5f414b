// The keyed hash of ids: AES-128, all 10 rounds, of the 16-byte id under the router's secret key.
// All tables of the dataplane that contain ids use this hash, so that an attacker cannot choose ids
// that collide. Make one hasher per key at startup; after that it is immutable, trivially copyable
// and safe in any thread. create() chooses the instruction set and tests it: under an emulator with
// wrong instructions (QEMU 7.2 has them for VAES on 256 bits) a router would find no routes. At run
// time, the choice costs one predictable branch per burst.
#pragma once

#include <array>
#include <type_traits>
#include <utility>

#include "sluice/base/ids.hpp"
#include "sluice/cpu/aes.hpp"
#include "sluice/cpu/aes_key.hpp"
#include "sluice/cpu/isa.hpp"
#include "sluice/hash/id_hash_scalar.hpp"

namespace sluice {

class IdHasher {
 public:
  // A hasher with an all-zero key and the scalar implementation, as a placeholder until create()
  // supplies the real one.
  IdHasher() noexcept : IdHasher(HashKey{}, Isa::kScalar) {}

  // Creates a hasher. If this machine lacks the instruction set, or if its results differ from the
  // reference, the fastest one that works is used instead; isa() returns the one in use.
  static IdHasher create(const HashKey& key, Isa isa = best_isa()) noexcept {
    if (!has_isa(isa)) isa = best_isa();
    while (isa != Isa::kScalar && !IdHasher(key, isa).is_right())
      isa = static_cast<Isa>(std::to_underlying(isa) - 1);
    return IdHasher(key, isa);
  }

  Isa isa() const noexcept { return isa_; }

  Hash128 operator()(const Id& id) const noexcept {
    if (isa_ == Isa::kScalar) [[unlikely]]
      return aes::scalar::one(keys_, id);
    return aes::hardware::one(keys_, id);
  }

  // Writes the hashes of ids[0..n) to out[0..n). The two arrays must not overlap and need no
  // special alignment. Any n is correct; the pipeline uses 1 to 64.
  void burst(const Id* ids, Hash128* out, unsigned n) const noexcept { run(ids, out, n); }

  // Computes only the signatures (Hash128::signature()), for rte_hash's bulk lookup.
  void burst32(const Id* ids, std::uint32_t* out, unsigned n) const noexcept { run(ids, out, n); }

 private:
  IdHasher(const HashKey& key, Isa isa) noexcept : keys_(aes::expand_key(key)), isa_(isa) {}

  // Compares the results with the scalar reference for 21 ids: this number includes full vectors of
  // every width and a remainder.
  bool is_right() const noexcept {
    constexpr unsigned kIds = 21;
    std::array<Id, kIds> ids;
    std::array<Hash128, kIds> hashes;
    std::array<std::uint32_t, kIds> signatures;
    for (unsigned i = 0; i < kIds; ++i) {
      for (unsigned byte = 0; byte < sizeof(Id); ++byte)
        ids[i].bytes[byte] = static_cast<std::uint8_t>(37 * i + 11 * byte + 1);
    }
    burst(ids.data(), hashes.data(), kIds);
    burst32(ids.data(), signatures.data(), kIds);
    for (unsigned i = 0; i < kIds; ++i) {
      const Hash128 wanted = aes::scalar::one(keys_, ids[i]);
      if (hashes[i] != wanted || signatures[i] != wanted.signature() || (*this)(ids[i]) != wanted)
        return false;
    }
    return true;
  }

  void run(const Id* ids, Hash128* out, unsigned n) const noexcept {
    if (isa_ == Isa::kScalar) [[unlikely]]
      return aes::scalar::burst(keys_, ids, out, n);
    aes::hardware::burst(isa_, keys_, ids, out, n);
  }

  void run(const Id* ids, std::uint32_t* out, unsigned n) const noexcept {
    if (isa_ == Isa::kScalar) [[unlikely]]
      return aes::scalar::burst32(keys_, ids, out, n);
    aes::hardware::burst(isa_, keys_, ids, out, n);
  }

  alignas(64) aes::RoundKeys keys_;
  Isa isa_;
};
static_assert(std::is_trivially_copyable_v<IdHasher>);
static_assert(sizeof(IdHasher) == 192 && alignof(IdHasher) == 64);

}  // namespace sluice
