// Describes one tenant's replicas of one address at one router. Other routers need a roster
// whenever the number of replicas does not tell them how a single router would choose: with
// weights, drained or failed replicas, and the policies hash and range. Plain values; any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "sluice/base/ids.hpp"

namespace sluice::controlplane {

// The share of the range of routing keys that a member serves: part `part` of `parts` equal ones.
struct KeyRange {
  std::uint32_t part = 0;
  std::uint32_t parts = 0;  // 0: the member has no range

  friend auto operator<=>(const KeyRange&, const KeyRange&) = default;
};
inline constexpr std::uint32_t kMaxKeyParts = 4096;
inline constexpr std::uint32_t kMaxReplicaWeight = 1000;

struct ListedReplica {
  Id id;
  std::uint32_t weight = 1;
  KeyRange range;
  bool usable = true;  // An unusable replica keeps its slots, and others substitute for it.

  friend bool operator==(const ListedReplica&, const ListedReplica&) = default;
};

struct Roster {
  // A router with more replicas announces only their number.
  static constexpr std::size_t kMaxReplicas = 8192;

  std::uint32_t weight = 0;  // The sum over the replicas that can take a turn now.
  bool has_list = false;
  std::vector<ListedReplica> replicas;  // Those that own routing keys, sorted by id.
  std::uint8_t load = 0;                // The mean over the replicas, for the policy least.
  std::uint32_t ejected = 0;  // These replicas are out of rotation, but still get broadcasts.
  Id reserve = {};  // This is one of them, if no replica is in rotation. Only the sender sets it.

  friend bool operator==(const Roster&, const Roster&) = default;
};

using RosterKey = std::pair<Id, std::uint16_t>;  // address and tenant

struct OwnRoster {
  std::optional<Roster> roster;  // nullopt: the number of the replicas suffices
  std::size_t replicas = 0;      // that were examined
};

}  // namespace sluice::controlplane
