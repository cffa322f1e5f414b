// Capacities and ranges that the dataplane enforces and that the control plane must predict. Unlike
// the limits in limits.hpp, they do not affect the layout of shared memory. A running dataplane may
// be of an earlier release, so raising one needs a feature bit. Plain values; any thread.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "sluice/route/limits.hpp"

namespace sluice {

inline constexpr std::uint64_t kMaxRoutes = 33'554'432;    // in the route table, without the image
inline constexpr std::size_t kMaxNameMatches = 4'000'000;  // pairs of a wildcard and an agent
inline constexpr std::uint32_t kMaxTracedMessages = 10'000;
inline constexpr std::uint16_t kMaxVlan = 4094;

// Returns the number of entries, deletion marks included, at which a route table beside a route
// image rejects new ids. The rest is reserved for changing and deleting routes of the image,
// because an old route would stay in use if such a change were rejected.
constexpr std::uint64_t room_for_new_routes(std::uint64_t capacity) noexcept {
  return capacity - capacity / 32;
}

// Returns the size of the group table for dataplane.groups. A capability has a group for messages
// from routers, and up to three for those from agents.
constexpr std::uint32_t group_capacity(std::uint64_t capabilities) noexcept {
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(4 * capabilities, kMaxGroups));
}

inline constexpr std::uint64_t kGroupSlotBytes = sizeof(std::uint32_t);
inline constexpr std::uint64_t kMaxGroupSlots = std::uint64_t{1} << 32;  // of all groups together
inline constexpr std::uint32_t kSmallestSlotBlock = 16;                  // one cache line

// Returns the number of slots of all groups for dataplane.group-memory-mb.
constexpr std::uint64_t group_slot_capacity(std::uint64_t mebibytes) noexcept {
  return std::min((mebibytes << 20) / kGroupSlotBytes, kMaxGroupSlots);
}

// Returns the number of slots that the dataplane reserves for a group that needs `slots`.
constexpr std::uint32_t slot_block_size(std::size_t slots) noexcept {
  return std::bit_ceil(std::max(static_cast<std::uint32_t>(slots), kSmallestSlotBlock));
}

}  // namespace sluice
