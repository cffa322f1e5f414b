// The recent writes to one tree (one shard of one form), in memory. Only the newest state of each
// key is kept. When an overlay is full, it is sealed and written to a segment, while a new one
// takes the writes.
//
// An overlay has three parts. The arena has keys, records and set elements in the order of arrival.
// The hash table (open addressing, linear probing) has a 32-byte slot for each key and element,
// with its 128-bit hash, its value and its node. For numbers there is also a filter with one byte
// per key. So the look-up of a missing number reads one cache line of the filter, which stays in
// the CPU cache. The look-up of an existing number reads one more cache line.
//
// Threads: one writer at a time (apply); any number of readers at any time, without locks. The node
// of a slot is stored last (release), which publishes the slot. Nothing is moved or freed while the
// overlay exists. A sealed overlay is immutable.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <span>
#include <vector>

#include "controlplane/store/entry.hpp"
#include "controlplane/store/filter/block_filter.hpp"
#include "controlplane/store/key_hash.hpp"
#include "controlplane/store/overlay/zeroed_memory.hpp"
#include "sluice/cpu/prefetch.hpp"

namespace sluice::controlplane::store {

class Overlay {
 public:
  // An operation in the arena. Its key and value follow the node.
  struct Node {
    std::atomic<std::uint64_t> sequence;
    const Node* next;  // for sets: the operation before this one, on another element
    std::uint16_t tenant;
    std::uint16_t key_size;
    std::uint16_t value_size;
    std::uint8_t table;
    std::atomic<std::uint8_t> op;

    std::span<const std::uint8_t> key() const noexcept {
      return {reinterpret_cast<const std::uint8_t*>(this + 1), key_size};
    }
    std::span<const std::uint8_t> value() const noexcept {
      return {reinterpret_cast<const std::uint8_t*>(this + 1) + key_size, value_size};
    }
    Op operation() const noexcept { return static_cast<Op>(op.load(std::memory_order_acquire)); }
  };
  static_assert(sizeof(Node) == 24);

  // Memory for a number with a 16-byte key: node, slots and filter.
  static constexpr std::uint64_t kBytesPerNumber = 93;

  // `bytes`: approximate size of a full overlay. Even the smallest one has room for at least one
  // entry of any size.
  Overlay(Form form, std::uint64_t bytes);

  Form form() const noexcept { return form_; }
  std::uint64_t bytes() const noexcept { return bytes_; }
  // Empties the overlay, as after construction. No other thread may use it.
  void clear() noexcept;

  // Only for the writer. Returns whether `operations` more operations with `bytes` bytes of keys
  // and values are sure to fit.
  bool fits(std::size_t operations, std::size_t bytes) const noexcept;
  // Operations on the same key must come in the order of their sequences. `hasher` computes the
  // hashes of set elements.
  void apply(const Entry& entry, const KeyHasher& hasher);

  // The filter of the keys, which exists only in compact form. A key that does not pass the filter
  // is not in the overlay.
  const BlockFilter& filter() const noexcept { return filter_; }
  // Call this some time before find(). If the overlay is in compact form, call it only for keys
  // that passed the filter.
  void prefetch_slot(const Hash128& hash) const noexcept { prefetch_far(&slots_[home(hash)]); }
  // Looks up a number; only in compact form. Returns false if the overlay does not have the key.
  // Sets `value` to kDeletedValue if the key was deleted.
  bool find(const Hash128& hash, std::uint64_t& value) const noexcept {
    const auto [slot, node] = slot_of(hash);
    if (node == nullptr) return false;
    // Pairs with apply_number, so that the reader also sees the earlier writes to other keys.
    value = slot->value.load(std::memory_order_acquire);
    return true;
  }
  // Looks up a key; only in exact form. Returns the newest operation on the key. For a set, `next`
  // leads to the other elements. A kDelete ends the list and hides everything older than this
  // overlay.
  const Node* find(const Hash128& hash) const noexcept { return slot_of(hash).node; }

  bool empty() const noexcept { return entries() == 0; }
  // Number of keys and set elements.
  std::uint64_t entries() const noexcept { return entries_.load(std::memory_order_relaxed); }
  std::uint64_t bytes_used() const noexcept;
  // Returns how full the slots or the arena are, whichever is fuller, from 0 (empty) to 1 (full).
  double filled() const noexcept;
  // Sequences of the oldest and the newest operation in the overlay. Both are 0 if it is empty.
  struct Sequences {
    std::uint64_t oldest;
    std::uint64_t newest;
  };
  Sequences sequences() const noexcept {
    return {min_sequence_.load(std::memory_order_relaxed),
            max_sequence_.load(std::memory_order_relaxed)};
  }

  // The keys of a sealed overlay, almost in the order of their hashes, for OverlaySource. The time
  // depends on the number of keys, not on the size of the overlay.
  struct KeyRef {
    Hash128 hash;
    const Node* node;     // exact: the newest operation
    std::uint64_t value;  // compact
  };
  std::vector<KeyRef> keys() const;

 private:
  // A slot without a node is free.
  struct alignas(32) Slot {
    Hash128 hash;
    // Compact form: the value. Exact form: for a key, the sequence of its newest deletion; for an
    // element, kElement.
    std::atomic<std::uint64_t> value;
    std::atomic<Node*> node;
  };
  static_assert(sizeof(Slot) == 32);
  static constexpr std::size_t kLineSlots = 2;
  static constexpr std::size_t kGroupSlots = 16;  // slots for one bit of touched_
  static constexpr std::uint64_t kElement = std::numeric_limits<std::uint64_t>::max();

  // Returns the slot where the search for a hash begins, which is the first one of a cache line.
  // Slots are in the order of hash.lo, like the entries of segments.
  std::size_t home(const Hash128& hash) const noexcept {
    return ((hash.lo >> 32) * line_count_ >> 32) * kLineSlots;
  }
  // The slot of a hash and its node. If the hash is missing, the node is null, and the slot is the
  // free one in which the hash would be stored. A reader must not use that slot, because another
  // key may have taken it since.
  struct Place {
    Slot* slot;
    Node* node;
  };
  Place slot_of(const Hash128& hash) const noexcept {
    for (std::size_t at = home(hash);; at = at + 1 == slot_count() ? 0 : at + 1) {
      Slot& slot = slots_[at];
      // Loaded only once, because the writer may fill a free slot at any time. Pairs with publish.
      Node* const node = slot.node.load(std::memory_order_acquire);
      if (node == nullptr || slot.hash == hash) return {&slot, node};
    }
  }
  std::size_t slot_count() const noexcept { return line_count_ * kLineSlots; }
  // Calls `call` with the slots of every group that has a used slot, in order.
  template <class Call>
  void for_each_touched(const Call& call) const;
  // Fills the free slot that slot_of() returned.
  void publish(Slot& slot, const Hash128& hash, std::uint64_t value, Node* node) noexcept;
  Node* make_node(const Entry& entry, const Node* next, bool with_value) noexcept;
  void apply_number(const Entry& entry) noexcept;
  void apply_record(const Entry& entry) noexcept;
  void apply_element(const Entry& entry, const KeyHasher& hasher) noexcept;

  const Form form_;
  const std::uint64_t bytes_;
  const std::size_t max_used_;  // limit for used slots; with more, probing takes too long
  const std::uint64_t line_count_;
  const std::uint32_t filter_blocks_;
  ZeroedMemory filter_memory_;
  ZeroedMemory slot_memory_;
  ZeroedMemory arena_;
  Slot* const slots_;
  BlockFilter::Word* const filter_words_;
  const BlockFilter filter_;
  // Members that the writer changes. They are on other cache lines than the members that look-ups
  // read.
  alignas(64) std::size_t arena_used_ = 0;
  // One bit for each group of slots, set if the group is in use. Saves reading all slots of an
  // overlay that is almost empty.
  std::vector<std::uint64_t> touched_;
  std::atomic<std::size_t> slots_used_{0};
  std::atomic<std::uint64_t> arena_bytes_{0};
  std::atomic<std::uint64_t> entries_{0};
  std::atomic<std::uint64_t> min_sequence_{0};
  std::atomic<std::uint64_t> max_sequence_{0};
};

}  // namespace sluice::controlplane::store
