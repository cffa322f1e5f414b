// Stores the routes of RouteTable: 28 bytes per route in chunks that never move, 5 to 11 bytes of
// index, and a queue of the slots whose changes must be sent to the dataplane. A slot number stays
// valid until its route is erased. One thread.
//
// A route also has marks for each of two route images (route_images.hpp).
#pragma once

#include <cstdint>
#include <deque>

#include "controlplane/registry/chunked_array.hpp"
#include "controlplane/registry/id_index.hpp"
#include "controlplane/routing/tables/connection.hpp"
#include "sluice/base/random.hpp"
#include "sluice/hash/id_hash.hpp"
#include "sluice/route/action.hpp"

namespace sluice::controlplane {

namespace route_flag {
inline constexpr std::uint8_t kUsed = 1;
inline constexpr std::uint8_t kDirty = 2;   // the change must still be sent to the dataplane
inline constexpr std::uint8_t kQueued = 4;  // its slot is in the queue, dirty or not
// Marks a deleted route, which is kept until the deletion has been sent to the dataplane and no
// route image contains the id.
inline constexpr std::uint8_t kDeleted = 8;
constexpr std::uint8_t in_image(unsigned image) noexcept {  // the image contains the id
  return static_cast<std::uint8_t>(16 << 2 * image);
}
constexpr std::uint8_t same_in_image(unsigned image) noexcept {  // the image has the same route
  return static_cast<std::uint8_t>(32 << 2 * image);
}
}  // namespace route_flag

struct RouteEntry {
  Id id;
  std::uint32_t handle;
  std::uint16_t udp_port;
  std::uint16_t tenant;
  ActionKind kind;
  std::uint8_t flags;
  std::uint8_t listed;  // the round in which the slot came into RouteImages::listed_; 0: none
  std::uint8_t reserved;

  bool has(std::uint8_t flag) const noexcept { return (flags & flag) != 0; }
  void set(std::uint8_t flag) noexcept { flags |= flag; }
  void clear(std::uint8_t flag) noexcept { flags &= static_cast<std::uint8_t>(~flag); }
  bool is_live() const noexcept {
    return (flags & (route_flag::kUsed | route_flag::kDeleted)) == route_flag::kUsed;
  }
};
static_assert(sizeof(RouteEntry) == 28);

class RouteStore {
 public:
  static constexpr std::uint32_t kNone = kNoIndex;

  explicit RouteStore(Connection& connection)
      // The index has a random key, because agents choose their ids.
      : connection_(connection), index_(AesIdHash(SipKey::of(random_bytes<16>())), IdOf{this}) {}
  RouteStore(const RouteStore&) = delete;
  RouteStore& operator=(const RouteStore&) = delete;

  // Returns the slot of the id, even if the route is deleted, or kNone.
  std::uint32_t find(const Id& id) const noexcept { return index_.find(id); }
  void prefetch(const Id& id) const noexcept { index_.prefetch(id); }
  void reserve(std::size_t routes) { index_.reserve(routes); }
  // Adds the id, which must not have a slot yet, and returns its slot.
  std::uint32_t insert(const Id& id) {
    std::uint32_t slot;
    if (!free_.empty()) {
      slot = free_.back();
      free_.pop_back();
    } else {
      slot = entries_.append();
    }
    at(slot) = RouteEntry{
        .id = id, .handle = kNoIndex, .kind = ActionKind::kNone, .flags = route_flag::kUsed};
    index_.insert(slot);
    return slot;
  }
  // Frees the slot, which must not be in the queue.
  void erase(std::uint32_t slot) noexcept {
    index_.erase(slot);
    at(slot).flags = 0;
    free_.push_back(slot);
  }

  RouteEntry& at(std::uint32_t slot) noexcept { return entries_[slot]; }
  const RouteEntry& at(std::uint32_t slot) const noexcept { return entries_[slot]; }
  std::uint32_t slots() const noexcept {
    return entries_.size();
  }  // all slots are below this number

  // Queues this route for sending. Does nothing without a connection, because a new connection
  // starts with all routes.
  void queue(std::uint32_t slot) {
    if (!connection_.is_up()) return;
    RouteEntry& entry = at(slot);
    if (!entry.has(route_flag::kQueued)) {
      queue_.push_back(slot);
      ++pushed_;
    }
    entry.set(route_flag::kDirty | route_flag::kQueued);
    connection_.notify();
  }
  bool is_queue_empty() const noexcept { return queue_.empty(); }
  std::uint32_t pop() noexcept {
    const std::uint32_t slot = queue_.front();
    queue_.pop_front();
    ++popped_;
    at(slot).clear(route_flag::kQueued);
    return slot;
  }
  // Total number of slots that were ever added to the queue, and that were ever removed from it.
  std::uint64_t pushed() const noexcept { return pushed_; }
  std::uint64_t popped() const noexcept { return popped_; }

  std::size_t memory_bytes() const noexcept {
    return entries_.memory_bytes() + index_.memory_bytes() +
           (free_.size() + queue_.size()) * sizeof(std::uint32_t);
  }

 private:
  struct IdOf {
    const RouteStore* store;
    const Id& operator()(std::uint32_t slot) const noexcept { return store->at(slot).id; }
  };

  Connection& connection_;
  ChunkedArray<RouteEntry> entries_;
  IdIndex<AesIdHash, IdOf> index_;
  std::deque<std::uint32_t> free_;
  std::deque<std::uint32_t> queue_;
  std::uint64_t pushed_ = 0;
  std::uint64_t popped_ = 0;
};

}  // namespace sluice::controlplane
