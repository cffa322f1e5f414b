// The policies by which a group chooses among the members of a capability. Both processes use the
// same numbers.
#pragma once

#include <cstdint>

#include "sluice/route/limits.hpp"

namespace sluice {

enum class GroupPolicy : std::uint8_t {
  kRoundRobin = 0,
  // By routing key, with rendezvous hashing: when a member leaves, only its own keys move to other
  // members.
  kHash = 1,
  kLeast = 2,  // the less busy one of two members
  kRange = 3,  // by routing key: each slot has an equal part of the range of keys
};
// The highest policy in kGroupDefine.
inline constexpr std::uint8_t kMaxMemberPolicy = 3;

// A route to a group has the policy in place of a UDP port. The two bits above the policy count the
// groups that follow with less preferred members; release 0.4.0 and earlier ones ignore them.
inline constexpr unsigned kFartherGroupsShift = 2;

}  // namespace sluice
