// Turns the name of a conversation into its routing key. Every language must get the same key, so
// it never changes. Any thread may call the function.
//
// The policy `hash` chooses a replica by the upper half of key * kGolden, and `range` by the upper
// bits of the key itself. Release 0.2.0 used FNV-1a as the key, whose upper bits hardly depend on
// the end of a name. This key keeps the upper half of that product, and so the replica under
// `hash`. The lower half gets well mixed bits, which the inverse of kGolden spreads over the key.
#pragma once

#include <cstdint>
#include <string_view>

namespace sluice::agent {

// Never returns 0, which means no conversation.
constexpr std::uint64_t conversation_key(std::string_view name) noexcept {
  constexpr std::uint64_t kGolden = 0x9e3779b97f4a7c15;
  constexpr std::uint64_t kInverse = 0xf1de83e19937733d;
  static_assert(kGolden * kInverse == 1);
  std::uint64_t fnv = 0xcbf29ce484222325;
  for (const char c : name)
    fnv = (fnv ^ static_cast<unsigned char>(c)) * 0x100000001b3;
  // These two steps come from MurmurHash3's finaliser.
  std::uint64_t mixed = (fnv ^ fnv >> 33) * 0xff51afd7ed558ccd;
  mixed = (mixed ^ mixed >> 33) * 0xc4ceb9fe1a85ec53;
  return ((fnv * kGolden & 0xffffffff00000000) | mixed >> 32 | 1) * kInverse;
}

}  // namespace sluice::agent
