// The turns of one worker: for every group, the next members that get a message from this worker.
// They are in one cache line per group, so that a worker need not look into the group's slots for
// each message. Worker only; created on the main thread.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "dataplane/table/group_slots.hpp"
#include "dataplane/table/node_array.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/cacheline.hpp"
#include "sluice/base/quick_random.hpp"
#include "sluice/cpu/prefetch.hpp"
#include "sluice/cpu/vector.hpp"
#include "sluice/route/worker_caches.hpp"

namespace sluice::dataplane {

// Divides all 64-bit numbers into `count` equal parts, and returns the part that contains `key`.
constexpr std::uint32_t part_of(std::uint64_t key, std::uint32_t count) noexcept {
  __extension__ using Wide = unsigned __int128;
  return static_cast<std::uint32_t>(Wide{key} * count >> 64);
}

struct alignas(kCacheLineBytes) Turn {
  static constexpr unsigned kAhead = 16;
  static constexpr unsigned kNumberBytes = 3;
  static_assert(kMaxMembers == 1u << 8 * kNumberBytes);

  std::array<std::uint8_t, kAhead * kNumberBytes> ahead;  // members' numbers
  std::uint32_t used;      // number of elements of `ahead` that have had their turn
  std::uint32_t position;  // index in the group's slots at which the next refill begins
  std::uint32_t version;   // of the group when `ahead` was filled
  std::uint32_t first;     // slot; a hint for prefetching

  std::uint32_t number(std::size_t i) const noexcept {
    return sluice::load<std::uint32_t>(at(i)) & (kMaxMembers - 1);
  }
  // Set the numbers in ascending order, then `used`: each call also overwrites the next byte.
  void set_number(unsigned i, std::uint32_t member) noexcept {
    store(const_cast<std::uint8_t*>(at(i)), member);
  }

 private:
  const std::uint8_t* at(std::size_t i) const noexcept {
    return reinterpret_cast<const std::uint8_t*>(this) + kNumberBytes * i;
  }
};
static_assert(sizeof(Turn) == kCachedTurnBytes);

class Turns {
 public:
  // `worker` makes workers begin with different members.
  Turns(NodeArray<Turn> turns, const GroupSlots& slots, unsigned worker) noexcept
      : turns_(std::move(turns)), slots_(&slots), random_(worker + 1) {}

  static Result<NodeArray<Turn>> allocate(int numa_node) {
    return NodeArray<Turn>::create(kMaxGroups, numa_node);
  }

  // The lines of all groups, as a value that a loop can keep in registers.
  struct Lines {
    Turn* turns;
    const std::atomic<std::uint32_t>* versions;

    Turn& of(std::uint32_t group) const noexcept { return turns[group]; }
    // Returns whether the group is unchanged since its line was filled. Acquire: see
    // GroupSlots::version().
    bool is_current(std::uint32_t group) const noexcept {
      return turns[group].version == versions[group].load(std::memory_order_acquire);
    }
    // Returns whether the line has a next member.
    bool is_filled(std::uint32_t group) const noexcept {
      return turns[group].used < Turn::kAhead && is_current(group);
    }
  };
  Lines lines() noexcept { return {&turns_[0], slots_->versions()}; }
  const void* next_slots(std::uint32_t group) const noexcept {
    const Turn& turn = turns_[group];
    return slots_->slot_line(turn.first + turn.position);
  }

  // Returns the number of the next member, or kNobody if the group has none.
  std::uint32_t next(std::uint32_t group) noexcept {
    Turn& turn = turns_[group];
    if (!lines().is_filled(group) && !refill(turn, group)) return kNobody;
    return turn.number(turn.used++);
  }
  // Prefetches the slots that come next for a group whose line is used up. They are seldom in a
  // cache if there are many groups, so refill_used_up() reads them only before the next burst.
  static constexpr unsigned kMostUsedUp = 64;
  void refill_later(std::uint32_t group) noexcept {
    if (used_up_count_ == kMostUsedUp) return;  // next() will read them
    used_up_[used_up_count_++] = group;
    prefetch_far(next_slots(group));
    prefetch_far(slots_->heads() + group);
  }
  void refill_used_up() noexcept {
    for (unsigned k = 0; k < used_up_count_; ++k) {
      Turn& turn = turns_[used_up_[k]];
      if (turn.used == Turn::kAhead) refill(turn, used_up_[k]);
    }
    used_up_count_ = 0;
  }

 private:
  // [n][i] is i % n.
  static constexpr auto kRemainders = [] {
    std::array<std::array<std::uint8_t, 2 * Turn::kAhead>, Turn::kAhead + 1> all{};
    for (std::size_t n = 1; n < all.size(); ++n) {
      for (std::size_t i = 0; i < all[n].size(); ++i)
        all[n][i] = static_cast<std::uint8_t>(i % n);
    }
    return all;
  }();

  // Reads the rest of one cache line of slots, or a smaller group in a circle. Returns false if the
  // group has no slots.
  bool refill(Turn& turn, std::uint32_t group) noexcept {
    const bool fresh = turn.version == 0;
    turn.version = slots_->version(group);
    const SlotRange range = slots_->slots(group);
    turn.used = Turn::kAhead;
    if (range.count == 0) return false;
    if (fresh) turn.position = part_of(random_.next(), range.count);
    if (turn.position >= range.count) turn.position = 0;
    turn.first = range.first;
    if (turn.position % Turn::kAhead == 0 && range.count - turn.position >= Turn::kAhead) {
      read_line(turn, range.first + turn.position);
    } else {
      read_rest(turn, range);
    }
    // Pairs with the release store in GroupSlots::write(), which may have added a member in place.
    std::atomic_thread_fence(std::memory_order_acquire);
    if (range.count >= Turn::kAhead && slots_->policy(group) == GroupPolicy::kLeast) {
      // Goes on at a random line. Each has the same chance, so that the members in the last one,
      // which may not be full, get as many messages as the others.
      const std::uint32_t lines = (range.count + Turn::kAhead - 1) / Turn::kAhead;
      turn.position = part_of(random_.next(), lines) * Turn::kAhead;
    }
    if (turn.position >= range.count) turn.position = 0;  // for next_slots()
    return true;
  }
  // If there are fewer than kAhead new members, the first elements repeat some of them, as second
  // candidates of the policy kLeast.
  void read_rest(Turn& turn, const SlotRange& range) const noexcept {
    const std::uint32_t at = turn.position;
    const bool small = range.count < Turn::kAhead;
    const std::uint32_t begin = small ? 0 : at;
    const std::uint32_t n = std::min((at | (Turn::kAhead - 1)) + 1, range.count) - begin;
    const std::uint32_t spare = small ? 0 : Turn::kAhead - n;
    const std::uint8_t* order = &kRemainders[n][small ? at : n - kRemainders[n][spare]];
    const std::atomic<std::uint32_t>* slots = slots_->slot_line(range.first + begin);
    for (unsigned i = 0; i < Turn::kAhead; ++i)
      turn.set_number(i, slots[order[i]].load(std::memory_order_relaxed));  // see member()
    turn.used = spare;
    turn.position = small ? order[Turn::kAhead] : at + n;
  }
  // Packs a whole cache line of slots into 3 bytes each. The last store overwrites `used`, which is
  // set afterwards.
  void read_line(Turn& turn, std::uint32_t slot) const noexcept {
    constexpr cpu::Block kOrder = {0x04020100, 0x09080605, 0x0e0d0c0a, 0xffffffff};
    const std::atomic<std::uint32_t>* line = slots_->slot_line(slot);
    for (std::size_t i = 0; i < Turn::kAhead / 4; ++i)
      store(reinterpret_cast<std::uint8_t*>(&turn) + 12 * i,
            cpu::shuffle_bytes(cpu::load_relaxed<cpu::Block>(line + 4 * i), kOrder));
    turn.used = 0;
    turn.position += Turn::kAhead;
  }

  NodeArray<Turn> turns_;
  const GroupSlots* slots_;
  QuickRandom random_;
  std::array<std::uint32_t, kMostUsedUp> used_up_{};
  unsigned used_up_count_ = 0;
};

}  // namespace sluice::dataplane
