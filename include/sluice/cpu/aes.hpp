// AES-128 of ids with the processor's instructions. These functions need an instruction set other
// than Isa::kScalar for which has_isa() is true. Any thread; no state.
#pragma once

#include <cstdint>

#include "sluice/base/ids.hpp"
#include "sluice/cpu/aes_key.hpp"
#include "sluice/cpu/isa.hpp"

#ifdef __x86_64__
#include "sluice/cpu/x86/id_hash_aesni.hpp"
#include "sluice/cpu/x86/id_hash_vaes256.hpp"
#include "sluice/cpu/x86/id_hash_vaes512.hpp"
#else
#include "sluice/cpu/arm64/id_hash.hpp"
#endif

namespace sluice::aes::hardware {

#ifdef __x86_64__
using aesni::one;

inline void burst(Isa isa, const RoundKeys& keys, const Id* ids, Hash128* out,
                  unsigned n) noexcept {
  if (isa == Isa::kVaes512) return vaes512::burst(keys, ids, out, n);
  if (isa == Isa::kVaes256) return vaes256::burst(keys, ids, out, n);
  aesni::burst(keys, ids, out, n);
}

inline void burst(Isa isa, const RoundKeys& keys, const Id* ids, std::uint32_t* out,
                  unsigned n) noexcept {
  if (isa == Isa::kVaes512) return vaes512::burst32(keys, ids, out, n);
  if (isa == Isa::kVaes256) return vaes256::burst32(keys, ids, out, n);
  aesni::burst32(keys, ids, out, n);
}
#else
inline Hash128 one(const RoundKeys& keys, const Id& id) noexcept {
  Hash128 hash;
  arm64::hash_blocks<1>(keys, &id, &hash);
  return hash;
}

template <class Out>
inline void burst(Isa, const RoundKeys& keys, const Id* ids, Out* out, unsigned n) noexcept {
  arm64::burst(keys, ids, out, n);
}
#endif

}  // namespace sluice::aes::hardware
