// Builds the slots of groups: the members in the order in which the dataplane serves them, or the
// member for each part of the range of routing keys. Pure functions of the members, so all routers
// get the same tables, also after a restart. The results are positions in `members`. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "controlplane/routing/tables/roster.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::controlplane {

// Returns the slots for members that take turns. Each member gets slots in proportion to its
// weight, evenly distributed. If the weights need more than `most` slots, they are scaled down, but
// no member gets less than one. Weights are at least 1.
std::vector<std::uint32_t> turn_slots(std::span<const std::uint32_t> weights,
                                      std::size_t most = kMaxSlots);

struct HashMember {
  Id id;
  std::uint32_t weight = 1;
};
// For sticky choice: slot i has the routing keys whose mixed value begins with the bits of i. When
// a member leaves, hardly any keys except its own move to other members, as long as the number of
// slots does not change. That number is 16 per member, rounded up to a power of two, and at least
// 4096. The order of the members does not matter. Ids must differ.
std::vector<std::uint32_t> hash_slots(std::span<const HashMember> members);
// Returns the number of slots that hash_slots() returns for these members.
std::size_t count_hash_slots(std::span<const HashMember> members);

struct RangeMember {
  Id id;
  KeyRange range;
};
// Slot i has the i-th part of the range of routing keys. There are at least four slots for each
// part of the finest division (the largest `parts`), and enough that the members of one part share
// it about equally. A part without members is served by the members of the next part that has some.
// If no member has a range, all members share all slots.
std::vector<std::uint32_t> range_slots(std::span<const RangeMember> members);

}  // namespace sluice::controlplane
