// The groups that routes refer to by index: for each one its slots, which refer to members by
// number (member_table.hpp) and whose order the control plane has computed, and the next group,
// which is used if no member is usable. Workers read; the applier (manager thread) is the only
// writer. Needs no EAL.
//
// A new definition of a group is written to a new block, which replaces the old one with one store.
// A small change is made in place; in the meantime, a worker finds either an old or a new member.
// Workers remember the next members of a group (turn.hpp); version() changes whenever a member may
// have left, and the member's number is not given to another one before every worker has seen the
// new version.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <vector>

#include "dataplane/table/member_table.hpp"
#include "dataplane/table/node_array.hpp"
#include "dataplane/table/readers.hpp"
#include "dataplane/table/slot_map.hpp"
#include "dataplane/table/slot_memory.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/route/group.hpp"

namespace sluice::dataplane {

// The slots of a group that are in use.
struct SlotRange {
  std::uint32_t first = 0;
  std::uint32_t count = 0;
};

class GroupSlots {
 public:
  struct Head {
    std::atomic<std::uint64_t> slots;  // first slot; from bit 32: count
    std::atomic<std::uint64_t> rest;   // next group + 1, or 0; from bit 32: policy
  };
  struct Memory {
    NodeArray<Head> heads;
    NodeArray<std::atomic<std::uint32_t>> versions;
    NodeArray<std::atomic<std::uint32_t>> slots;
  };
  // Allocates the memory. Fails with kExhausted if there is not enough address space or memory.
  static Result<Memory> allocate(std::uint64_t slots, int numa_node);
  GroupSlots(Memory memory, std::size_t capacity, MemberTable& members, Readers& readers);

  // For readers. Returns the slots of any 20-bit index. A group that does not exist (any more) has
  // no slots.
  SlotRange slots(std::uint32_t group) const noexcept {
    // Acquire: pairs with the release store in publish(), after which the slots are complete.
    const std::uint64_t bits = memory_.heads[group].slots.load(std::memory_order_acquire);
    return {static_cast<std::uint32_t>(bits), static_cast<std::uint32_t>(bits >> 32)};
  }
  std::uint32_t next(std::uint32_t group) const noexcept {  // or kNoIndex
    // Acquire: pairs with the release store in publish(), so that the next group has its slots.
    return static_cast<std::uint32_t>(memory_.heads[group].rest.load(std::memory_order_acquire)) -
           1;
  }
  GroupPolicy policy(std::uint32_t group) const noexcept {
    return static_cast<GroupPolicy>(memory_.heads[group].rest.load(std::memory_order_relaxed) >>
                                    32);
  }
  // Returns the version of the group. Load it before slots(): acquire, pairs with the release store
  // in changed().
  std::uint32_t version(std::uint32_t group) const noexcept {
    return memory_.versions[group].load(std::memory_order_acquire);
  }
  // The versions of all groups, for a loop that keeps their address in a register.
  const std::atomic<std::uint32_t>* versions() const noexcept { return &memory_.versions[0]; }
  // Returns the number of a member, or kNobody.
  std::uint32_t member(std::uint32_t slot) const noexcept {
    // Acquire: pairs with the release store in write(), so that the member has its action.
    return memory_.slots[slot].load(std::memory_order_acquire);
  }
  // For prefetching, and for loops.
  const Head* heads() const noexcept { return &memory_.heads[0]; }
  const std::atomic<std::uint32_t>* slot_line(std::uint32_t slot) const noexcept {
    return &memory_.slots[slot];
  }

  // The functions below are for the writer.
  std::optional<std::uint32_t> find(const Id& key) const { return map_.find(key); }
  // Returns the group with this key, or a new one without slots. Returns nullopt if the table is
  // full.
  std::optional<std::uint32_t> find_or_allocate(const Id& key) {
    return map_.find_or_allocate(key);
  }

  struct Definition {
    std::uint32_t next = kNoIndex;  // a group in use, or kNoIndex
    GroupPolicy policy = GroupPolicy::kRoundRobin;
    std::uint32_t room = 0;  // slots

    friend bool operator==(const Definition&, const Definition&) = default;
  };
  // Begins a new definition: from now on, write() fills new slots, which replace the present ones
  // at the next set_count(). Returns false if there is no memory for them.
  bool define(std::uint32_t group, const Definition& definition, std::uint8_t sync_id);
  // Writes members to consecutive slots; kNoIndex leaves a slot unchanged. Returns false, and
  // writes nothing, if the group has no room at these positions.
  bool write(std::uint32_t group, std::uint32_t position, std::span<const std::uint32_t> members);
  // Sets the number of slots in use. Returns false if the group has no room for so many.
  bool set_count(std::uint32_t group, std::uint32_t count);
  // Returns false if the group does not exist. Routes that still refer to it find no member.
  bool erase(std::uint32_t group);
  void reference(std::uint32_t group) { map_.reference(group); }
  void unreference(std::uint32_t group) { map_.unreference(group); }
  bool in_use(std::uint32_t group) const { return map_.in_use(group); }

  // Like AdjacencyTable::sweep().
  bool sweep(std::uint8_t sync_id, unsigned max, std::size_t& erased);
  // Frees up to `max` slots and groups that no worker can be using. Returns true if more could be
  // freed now.
  bool reclaim(unsigned max);

  std::size_t size() const { return map_.size(); }
  std::size_t capacity() const { return map_.capacity(); }
  std::size_t pending() const { return map_.pending() + leaving_.size(); }
  const SlotMemory& memory() const noexcept { return blocks_; }

 private:
  struct Block {
    std::uint32_t first = 0;
    std::uint32_t count = 0;    // slots in use
    std::uint32_t written = 0;  // all slots from here on are empty
    Definition definition;      // room 0: there is no block
  };
  struct Notes {
    Block live;
    Block draft;
  };
  struct Leaving {
    Readers::Token token;
    Block block;
  };

  Notes& notes_of(std::uint32_t group);
  void publish(std::uint32_t group, const Block& block) noexcept;
  void changed(std::uint32_t group) noexcept;
  void refer_to_next(std::uint32_t next);
  void discard(Block& block);
  void truncate(Block& block, std::uint32_t count);
  bool says_the_same(const Block& draft, const Block& live) const noexcept;
  void clear(std::uint32_t slot);

  Memory memory_;
  SlotMap<Id, IdHash> map_;
  SlotMemory blocks_;
  std::vector<Notes> notes_;  // by group
  std::deque<Leaving> leaving_;
  MemberTable& members_;
  Readers& readers_;
};

}  // namespace sluice::dataplane
