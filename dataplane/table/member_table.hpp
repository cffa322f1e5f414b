// The members of groups: agents, other routers, and groups from which a worker chooses again. The
// slots of a group refer to members by number, and the state of a member is stored only here, so
// one store disables a member in all its groups. Workers read; the applier (manager thread) is the
// only writer. A number is given to another member only when no slot names it and every worker has
// been quiescent since (slot_map.hpp). Needs no EAL.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "dataplane/table/node_array.hpp"
#include "dataplane/table/readers.hpp"
#include "dataplane/table/slot_map.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/cpu/prefetch.hpp"
#include "sluice/route/action.hpp"

namespace sluice::dataplane {

inline constexpr std::uint32_t kNobody = 0;  // a number that no member has

// The key of a member, which stays the same when the control plane restarts.
struct MemberKey {
  Id id;
  std::uint16_t tenant = 0;

  friend bool operator==(const MemberKey&, const MemberKey&) = default;
};
struct MemberKeyHash {
  std::size_t operator()(const MemberKey& key) const noexcept {
    return IdHash{}(key.id) ^ key.tenant * std::size_t{0x9e3779b97f4a7c15};
  }
};

class MemberTable {
 public:
  struct Memory {
    NodeArray<std::atomic<std::uint64_t>> actions;
    NodeArray<std::atomic<std::uint8_t>> loads;
    NodeArray<Id> ids;
  };
  // Allocates the memory. Fails with kExhausted if there is not enough address space or memory.
  static Result<Memory> allocate(std::size_t capacity, int numa_node);
  MemberTable(Memory memory, std::size_t capacity, Readers& readers);

  // For readers: the table as a value that a loop can keep in registers. The number of a member may
  // be any that a slot had since the last quiescent report.
  struct View {
    const std::atomic<std::uint64_t>* actions;
    const std::atomic<std::uint8_t>* loads;

    // If the kind is kAdjacency or kGroup, the member can be chosen. Instead of a sync id, the
    // action has the last byte of the member's id.
    Action at(std::uint32_t member) const noexcept {
      // Acquire: pairs with the release store in store(), so that the id is the member's.
      return Action::from_bits(actions[member].load(std::memory_order_acquire));
    }
    // Returns how busy the member is by its own measure, 0 to 255.
    std::uint8_t load(std::uint32_t member) const noexcept {
      return loads[member].load(std::memory_order_relaxed);
    }
    void prefetch(std::uint32_t member) const noexcept { prefetch_far(&actions[member]); }
  };
  View view() const noexcept { return {&memory_.actions[0], &memory_.loads[0]}; }
  Action at(std::uint32_t member) const noexcept { return view().at(member); }
  std::uint8_t load(std::uint32_t member) const noexcept { return view().load(member); }
  const Id& id(std::uint32_t member) const noexcept { return memory_.ids[member]; }

  // The functions below are for the writer. Change actions only through Tables, which counts the
  // references to adjacencies and groups.
  std::optional<std::uint32_t> find(const MemberKey& key) const { return slots_.find(key); }
  // Returns the number of the member, or a new one, which cannot be chosen until set(). Returns
  // nullopt if the table is full.
  std::optional<std::uint32_t> find_or_allocate(const MemberKey& key);
  // Returns the action that was replaced; its kind is kNone if there was none.
  Action set(std::uint32_t member, Action action, bool usable, std::uint8_t sync_id);
  void set_usable(std::uint32_t member, bool usable);
  void set_load(std::uint32_t member, std::uint8_t load) noexcept {
    memory_.loads[member].store(load, std::memory_order_relaxed);
  }
  // Returns the member's action. The member must be in use.
  Action erase(std::uint32_t member);
  void reference(std::uint32_t member) { slots_.reference(member); }
  void unreference(std::uint32_t member) { slots_.unreference(member); }
  bool in_use(std::uint32_t member) const { return member != kNobody && slots_.in_use(member); }

  // Calls visit(member) for members with another sync id, like SlotMap::visit_stale().
  template <class Visit>
  bool visit_stale(std::uint8_t sync_id, unsigned max, Visit&& visit) {
    return slots_.visit_stale(sync_id, max, [&](std::uint32_t member) {
      if (member != kNobody) visit(member);
    });
  }
  void reclaim(unsigned max) { slots_.reclaim(max); }

  std::size_t size() const { return slots_.size() - 1; }
  std::size_t capacity() const { return slots_.capacity() - 1; }
  std::size_t pending() const { return slots_.pending(); }

 private:
  void store(std::uint32_t member, bool usable) noexcept;

  Memory memory_;
  SlotMap<MemberKey, MemberKeyHash> slots_;
  std::vector<Action> wanted_;  // by member, as if it were usable
};

}  // namespace sluice::dataplane
