// Lets a caller reach a substitute for the replica that owns a routing key. A moving client needs
// this if its other agent is that replica. Any thread.
#pragma once

#include <cstdint>

namespace sluice::agentlib {

// Returns the key to use after `skipped` owners. With the policy hash, it leads to the slot that
// routers try next if the sender itself owns the key (dataplane/pipeline/choose.cpp), so the
// messages of a conversation stay with one replica. With the policy range, it leads to any slot.
constexpr std::uint64_t substitute_key(std::uint64_t key, std::uint32_t skipped) noexcept {
  constexpr std::uint64_t kGolden = 0x9e3779b97f4a7c15;
  constexpr std::uint64_t kInverse = 0xf1de83e19937733d;
  static_assert(kGolden * kInverse == 1);
  if (skipped == 0) return key;
  std::uint64_t x = (key * kGolden >> 33) + skipped;
  x = (x ^ x >> 33) * 0xff51afd7ed558ccdULL;
  x = (x ^ x >> 33) * 0xc4ceb9fe1a85ec53ULL;
  return (x ^ x >> 33) * kInverse;
}

}  // namespace sluice::agentlib
