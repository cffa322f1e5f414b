// Names of capabilities, and the agents that have them, by tenant. Each capability and each set of
// capabilities of a tenant is stored once, however many agents share it. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/registry/slot_array.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::controlplane {

// The agents of one tenant that have a capability: those of this router, or those behind peers.
struct MemberList {
  bool behind_peers = false;
  std::uint16_t tenant = 0;
  std::uint32_t agents = 0;
  // A long list is divided by slots, so that tidying a part takes little time. A part may contain
  // duplicates, and agents that have left or moved to another list: use
  // AgentTable::for_each_member to read them.
  struct Part {
    std::uint32_t first = 0;     // it has the slots from this one to the first of the next part
    std::uint32_t obsolete = 0;  // entries, at most
    std::vector<std::uint32_t> slots;
  };
  std::vector<Part> parts;
};

struct Capability {
  Id id;  // derived from the name
  std::string name;
  std::uint32_t agents = 0;
  std::vector<MemberList> lists;  // none without agents; sorted by their first two fields

  const MemberList* find(bool behind_peers, std::uint16_t tenant) const;  // null: there is none
};

class Capabilities {
 public:
  static constexpr std::uint32_t kNoSet = kNoIndex;  // the set of an agent without capabilities

  // Returns the set of these names, which may be in any order, and adds a reference to it. The
  // names must have been checked.
  std::uint32_t acquire_set(std::span<const std::string> names, std::uint16_t tenant);
  void release_set(std::uint32_t set);
  std::span<const std::uint32_t> set(std::uint32_t set) const;
  std::vector<std::string> names_of(std::uint32_t set) const;  // sorted
  std::uint16_t tenant_of(std::uint32_t set) const { return sets_[set].tenant; }
  bool contains(std::uint32_t set, std::uint32_t capability) const;
  // Whether the set has a name that tenants with jobs reserve.
  bool has_reserved(std::uint32_t set) const;

  // Call these when the agent in `slot` gained or lost a capability. `is_member` returns whether
  // the agent that is now in a given slot belongs into the same list.
  void add_member(std::uint32_t capability, std::uint32_t slot, bool behind_peer,
                  std::uint16_t tenant);
  void remove_member(std::uint32_t capability, std::uint32_t slot, bool behind_peer,
                     std::uint16_t tenant,
                     const std::function<bool(std::uint32_t slot)>& is_member);

  std::uint32_t find(const Id& id) const;  // kNoIndex: no agent has it
  // Visits the capabilities whose names begin with this text.
  void for_each_beginning(std::string_view text,
                          const std::function<void(std::uint32_t capability)>& visit) const;
  // Visits the capabilities that have members of this tenant in order, beginning with the name
  // `from`, until `visit` returns false. Those of other tenants cost no time.
  void for_each_of_tenant(std::uint16_t tenant, std::string_view from,
                          const std::function<bool(const Capability&)>& visit) const;
  const Capability& at(std::uint32_t capability) const { return capabilities_[capability]; }
  std::uint32_t end() const { return capabilities_.end(); }
  std::uint32_t count() const { return capabilities_.size(); }  // including unused ones
  std::size_t memory_bytes() const;

 private:
  struct Set {
    std::vector<std::uint32_t> capabilities;  // sorted
    std::uint32_t references = 0;
    std::uint16_t tenant = 0;
  };

  std::uint32_t intern(const std::string& name);
  void release(std::uint32_t capability);

  SlotArray<Capability> capabilities_;
  std::vector<std::uint32_t> references_;                   // number of sets, by capability
  std::unordered_map<std::string, std::uint32_t> by_name_;  // avoids a SHA-256 per agent
  std::map<std::string_view, std::uint32_t> in_order_;      // refers to the keys of by_name_
  // Those with members, by tenant; refers to the same keys.
  std::map<std::pair<std::uint16_t, std::string_view>, std::uint32_t> by_tenant_;
  std::unordered_map<Id, std::uint32_t, IdHash> by_id_;
  SlotArray<Set> sets_;
  // By the capabilities, followed by the tenant.
  std::map<std::vector<std::uint32_t>, std::uint32_t> by_content_;
};

}  // namespace sluice::controlplane
