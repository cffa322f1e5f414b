// The selectors of this router's agents, in memory: finds the agents that a record concerns. Texts
// are only in the store; in this table, a selector is represented by the keyed hash of its id,
// which is unique. Takes 21 to 22 bytes per selector of an agent, and 21 to 27 more per agent.
// Control thread only.
//
// Selectors that an agent registered and selectors that an operator added to it have different
// owners, so that each can be replaced as a whole. An owner that is dropped disappears at once from
// all answers; sweep() removes its pairs later, in pieces.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "controlplane/delivery/selectors/owned_groups.hpp"
#include "controlplane/delivery/selectors/pair_table.hpp"
#include "controlplane/registry/agent_table.hpp"
#include "controlplane/registry/id_index.hpp"
#include "controlplane/registry/selector_finder.hpp"
#include "controlplane/registry/slot_array.hpp"
#include "sluice/hash/id_hash.hpp"

namespace sluice::controlplane {

enum class SelectorSource : std::uint8_t { kAgent = 0, kCommand = 1 };

struct SelectorOwner {
  std::uint32_t agent = kNoIndex;  // slot in the registry; kNoIndex: dropped
  std::uint32_t selectors = 0;
  std::uint32_t sum = 0;  // as in SelectorState of agent.proto
  std::uint16_t tenant = 0;
  std::uint16_t source : 1 = 0;
  // Changes in progress; meanwhile, the owner's number is not reused.
  std::uint16_t changes : 15 = 0;
};
static_assert(sizeof(SelectorOwner) == 16);

struct OwnedSelector {
  std::uint32_t owner = 0;
  Id selector;
  std::uint32_t field = 0;          // field_hash()
  std::uint32_t group_summand = 0;  // In a group, this counts for the owner's sum.
  std::uint64_t group = 0;          // is 0 without a group
};

class SelectorTable {
 public:
  SelectorTable(const AgentTable& agents, const SipKey& key);

  // Returns the number of the owner, or kNoIndex.
  std::uint32_t find(const Id& agent, SelectorSource source) const {
    return index_[static_cast<std::size_t>(source)].find(agent);
  }
  std::uint32_t find_or_add(std::uint32_t agent, SelectorSource source);
  const SelectorOwner& owner(std::uint32_t number) const noexcept { return owners_[number]; }
  std::uint32_t owners_end() const noexcept { return owners_.end(); }
  // Drops an owner, whose agent must still be in the registry.
  void drop(std::uint32_t owner);
  // Keeps the number of the owner in use until end_change(), even if the owner is dropped.
  void begin_change(std::uint32_t owner) noexcept { ++owners_[owner].changes; }
  void end_change(std::uint32_t owner) noexcept { --owners_[owner].changes; }

  // `id` is that of the whole text, which is a checked subscription.
  OwnedSelector describe(std::uint32_t owner, const Id& id, std::string_view text) const;
  std::set<std::uint64_t> groups_of(std::uint32_t owner) const;
  // Contains each field that the tenant has subscribed to since it last had no selector.
  SmallFilter fields_of(std::uint16_t tenant) const;
  bool has(const OwnedSelector& selector) const noexcept;
  // These functions add and remove selectors. add() returns how many selectors were new, remove()
  // how many existed. Dropped owners are skipped.
  std::size_t add(std::span<const OwnedSelector> selectors);
  std::size_t remove(std::span<const OwnedSelector> selectors);

  // Returns at most `most` agents of these tenants, which must be sorted, that have one of the
  // selectors. They come by tenant, then by the number of the owner. The time is limited: the
  // result may have fewer agents although there are more.
  SelectedAgents find(std::span<const Id> selectors, std::span<const std::uint16_t> tenants,
                      SelectorPlace from, std::size_t most, bool is_leased = false) const;

  // Removes the pairs of dropped owners. Call this periodically; it takes less than a millisecond.
  void sweep();

  std::size_t size() const noexcept { return size_; }
  std::size_t size_of(std::uint16_t tenant) const;
  std::vector<std::uint16_t> tenants() const;  // those with selectors, sorted
  std::size_t owners() const noexcept { return index_[0].size() + index_[1].size(); }
  std::size_t memory_bytes() const noexcept;

 private:
  struct IdOf {
    const SlotArray<SelectorOwner>* owners;
    const AgentTable* agents;
    const Id& operator()(std::uint32_t owner) const noexcept {
      return agents->at((*owners)[owner].agent).id;
    }
  };
  struct HashedSelector {
    Hash128 hash;
    const OwnedSelector* owned;
  };
  struct TenantSelectors {
    std::size_t count = 0;
    SmallFilter fields;
  };
  struct Search {
    std::span<const Id> ids;
    std::vector<Hash128> hashes;  // of the ids, for one tenant
    std::size_t most;
    bool is_leased;
  };
  struct Hit {
    std::uint32_t owner;
    std::uint64_t selectors;  // as in SelectorMatch; is 0 if they match only in groups
  };

  Hash128 hash_of(const Id& selector, std::uint16_t tenant) const noexcept;
  std::vector<HashedSelector> hashed(std::span<const OwnedSelector> selectors) const;
  void uncount(std::uint16_t tenant, std::size_t selectors);
  bool insert(const HashedSelector& selector);
  bool erase(const HashedSelector& selector);
  std::uint32_t find_hits(const Search& search, std::uint32_t from, std::vector<Hit>& hits) const;
  std::optional<std::uint32_t> find_of_tenant(const Search& search, std::uint32_t from,
                                              SelectedAgents& found) const;
  bool is_listed(std::uint32_t owner, const Search& search) const;
  void release_swept();

  const AgentTable& agents_;
  IdHasher hasher_;
  SlotArray<SelectorOwner> owners_;
  IdIndex<SipIdHash, IdOf> index_[2];  // by SelectorSource
  PairTable pairs_;
  std::unordered_map<std::uint32_t, OwnedGroups> groups_;  // by owner
  std::unordered_map<std::uint16_t, TenantSelectors> by_tenant_;
  std::size_t size_ = 0;
  std::vector<std::uint32_t> dropped_;   // owners whose pairs are not being swept yet
  std::vector<std::uint32_t> sweeping_;  // owners whose pairs are being swept
  PairTable::Pair sweep_from_{};
  std::size_t dropped_pairs_ = 0;  // since the last sweep began
};

}  // namespace sluice::controlplane
