// The table of the policy hash or range over the replicas at all routers. It depends only on the
// replicas, so every router gets the table that a single router with all of them would have. A
// message for a replica elsewhere goes to that replica's router, which finds the same slot. Any
// thread.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "controlplane/delivery/capabilities/address_book.hpp"
#include "controlplane/delivery/capabilities/slots.hpp"

namespace sluice::controlplane {

// Another router that has members of an address.
struct FarMember {
  std::uint32_t member = kNoIndex;  // handle
  std::uint32_t agents = 1;
  std::uint16_t tenant = 0;
  bool in_zone = false;  // the router is in the same zone as this one
  bool responds = true;
  std::shared_ptr<const Roster> roster = nullptr;
  // Handles of its placeholders (sluice/route/placeholder.hpp); set only if it lists its replicas.
  std::uint32_t relay = kNoIndex;
  std::uint32_t vacancy = kNoIndex;

  std::uint32_t weight() const { return roster ? roster->weight : agents; }
  std::uint32_t ejected() const { return roster ? roster->ejected : 0; }
  bool lists_replicas() const { return relay != kNoIndex && vacancy != kNoIndex; }

  friend bool operator==(const FarMember&, const FarMember&) = default;
};

// Returns the identity under which an agent or router of this tenant is hashed.
Id with_tenant(Id id, std::uint16_t tenant);

class ClusterTable {
 public:
  struct Slots {
    std::vector<std::uint32_t> edge;   // for messages from agents
    std::vector<std::uint32_t> trunk;  // for messages from other routers
  };

  void add_local(const ListedReplica& replica, std::uint16_t tenant, std::uint32_t member);
  void add(const FarMember& router);
  // With `prefer`, only the nearest usable replicas of each shard get slots.
  Slots build(GroupPolicy policy, Nearness prefer) const;

 private:
  enum class Distance : std::uint8_t { kHere, kZone, kElsewhere };
  struct Entry {
    ListedReplica replica;
    std::uint16_t tenant = 0;
    Distance distance = Distance::kHere;
    std::uint32_t edge = kNoIndex;
    std::uint32_t trunk = kNoIndex;
  };

  std::vector<Entry> distinct_entries() const;
  static void keep_nearest(std::vector<Entry>& entries, Nearness prefer);
  static std::vector<std::uint32_t> owners(std::span<const Entry> entries, GroupPolicy policy);

  std::vector<Entry> entries_;
};

}  // namespace sluice::controlplane
