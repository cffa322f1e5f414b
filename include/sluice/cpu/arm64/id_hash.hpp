// AES-128 of ids with the cryptographic extension of Armv8, four blocks at a time. Call only when
// has_isa(Isa::kAesNi). Any thread; no state.
#pragma once

#include <arm_neon.h>

#include <cstring>

#include "sluice/base/ids.hpp"
#include "sluice/cpu/aes_key.hpp"

namespace sluice::aes::arm64 {

// `Out` is Hash128, or std::uint32_t for its first four bytes. Unlike AES-NI, the instruction adds
// the key before a round, and leaves the mixing of columns to a second instruction.
template <unsigned kBlocks, class Out>
[[gnu::target("+crypto")]] inline void hash_blocks(const RoundKeys& keys, const Id* ids,
                                                   Out* out) noexcept {
  uint8x16_t state[kBlocks];
  for (unsigned b = 0; b < kBlocks; ++b)
    state[b] = vld1q_u8(ids[b].bytes.data());
  for (unsigned round = 0; round < kRounds - 1; ++round) {
    const uint8x16_t key = vld1q_u8(keys.at[round].data());
    for (uint8x16_t& block : state)
      block = vaesmcq_u8(vaeseq_u8(block, key));
  }
  for (unsigned b = 0; b < kBlocks; ++b) {
    const uint8x16_t hash = vaeseq_u8(state[b], vld1q_u8(keys.at[kRounds - 1].data())) ^
                            vld1q_u8(keys.at[kRounds].data());
    std::memcpy(static_cast<void*>(out + b), &hash, sizeof(Out));
  }
}

template <class Out>
[[gnu::target("+crypto")]] inline void burst(const RoundKeys& keys, const Id* ids, Out* out,
                                             unsigned n) noexcept {
  for (; n >= 4; n -= 4, ids += 4, out += 4)
    hash_blocks<4>(keys, ids, out);
  for (unsigned i = 0; i < n; ++i)
    hash_blocks<1>(keys, ids + i, out + i);
}

}  // namespace sluice::aes::arm64
