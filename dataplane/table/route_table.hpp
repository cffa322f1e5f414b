// Maps up to `capacity` ids to actions: an rte_hash with lock-free readers, indexed by the router's
// keyed hash, with the action itself as the value. Any number of workers can look up ids while one
// writer (the applier, in the manager thread) changes the table; a reader sees either the old or
// the new action of a route, never a mixture. A worker may use an action that it has read until its
// next quiescent report (readers.hpp). Needs an initialised EAL.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "dataplane/table/hash_reader.hpp"
#include "dataplane/table/readers.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/base/result.hpp"
#include "sluice/hash/id_hash.hpp"
#include "sluice/route/action.hpp"

struct rte_hash;

namespace sluice::dataplane {

enum class RouteOutcome : std::uint8_t { kInserted, kReplaced, kFull };

// The result of set(). `previous` is the action that was replaced; its kind is kNone if there was
// none.
struct RouteChange {
  RouteOutcome outcome = RouteOutcome::kFull;
  Action previous;
};

// How lookups read the rte_hash table.
enum class HashAccess : std::uint8_t {
  kDirect,   // reads the buckets (hash_reader.hpp); if their layout is unknown, like kLibrary
  kLibrary,  // uses the library's bulk lookup
};

class RouteTable {
 public:
  static constexpr unsigned kMaxBurst = 64;
  static constexpr std::size_t kMaxCapacity = 64'000'000;  // DPDK 22.11 uses 32-bit offsets

  // `numa_node` is a NUMA node, or -1 for any. Fails with kExhausted if the EAL heap has less than
  // memory_needed(capacity) left, and with kInvalidArgument if the capacity is 0 or above
  // kMaxCapacity.
  static Result<std::unique_ptr<RouteTable>> create(std::size_t capacity, const HashKey& key,
                                                    Readers& readers, int numa_node,
                                                    HashAccess access = HashAccess::kDirect);
  // Returns the EAL heap memory that a table needs. All of it is allocated at creation.
  static std::size_t memory_needed(std::size_t capacity) noexcept;
  ~RouteTable();
  RouteTable(const RouteTable&) = delete;
  RouteTable& operator=(const RouteTable&) = delete;

  // For readers. out[i] is the action of ids[i]; its kind is kNone if the id is not in the table. n
  // is 1 to kMaxBurst.
  void lookup_burst(const Id* ids, unsigned n, Action* out) const noexcept;
  // The same in three steps, for callers that know the ids' signatures (Hash128::signature() under
  // key()). Do other work between them while the memory loads, but make no quiescent report.
  void prefetch(const std::uint32_t* signatures, unsigned n,
                HashReader::Located& located) const noexcept;
  void locate(const std::uint32_t* signatures, unsigned n,
              HashReader::Located& located) const noexcept;
  void read(const Id* ids, const std::uint32_t* signatures, unsigned n,
            const HashReader::Located& located, Action* out) const noexcept;

  // For the writer. Sets routes in order; n is 1 to kMaxBurst. A burst costs much less per route
  // than single calls, because the table's cache lines are fetched for all routes at once. Returns
  // kFull only if size() == capacity(). May wait for readers (microseconds) if few places are free.
  void set_burst(const Id* ids, const Action* actions, unsigned n, RouteChange* changes);
  RouteChange set(const Id& id, Action action);
  // Returns the removed action; its kind is kNone if there was none.
  Action erase(const Id& id);
  Action find(const Id& id) const noexcept;
  // Frees up to `max` places of erased routes that no reader can see any more.
  void reclaim(unsigned max) noexcept;

  // Visits at most `places` places, many of which may be empty, from where the last call stopped.
  // Erases routes with another sync id, and calls on_erase(id, action) for each of them. Returns
  // true when no such route is left.
  template <class OnErase>
  bool sweep(std::uint8_t sync_id, unsigned places, OnErase&& on_erase) {
    Id id;
    Action action;
    while (size_ != of_sync_id_[sync_id]) {
      if (places == 0) return false;
      const Walk found = walk(sweep_cursor_, places, id, action);
      if (found == Walk::kNothing) return false;
      if (found == Walk::kEnd) {
        sweep_cursor_ = 0;  // start again: a cuckoo move may have taken a route past the cursor
      } else if (action.sync_id() != sync_id) {
        erase(id);
        on_erase(id, action);
      }
    }
    return true;
  }

  // Calls visit(id, action) for every route. The table must not change during the call.
  template <class Visit>
  void for_each(Visit&& visit) const {
    Id id;
    Action action;
    for (std::uint32_t cursor = 0; next(cursor, id, action);)
      visit(id, action);
  }

  // Returns the next route from the cursor, which starts at 0, and advances the cursor. Visits at
  // most `places` places of the table, many of which may be empty, and subtracts the number visited
  // from `places`. Returns kNothing if there was no route in them. The table may change between
  // calls, but a route may then be skipped or returned twice, even if it is there all the time.
  enum class Walk : std::uint8_t { kRoute, kNothing, kEnd };
  Walk walk(std::uint32_t& cursor, unsigned& places, Id& id, Action& action) const noexcept;

  // Creates a table with the same routes and capacity under another key. Readers can use this table
  // in the meantime. Takes a fraction of a microsecond per route, and the memory of two tables
  // until this one is freed.
  Result<std::unique_ptr<RouteTable>> rehashed(const HashKey& key) const;

  const HashKey& key() const noexcept { return key_; }
  // A counter that increases when a route moves inside the table, in which case walk() may have
  // skipped that route. nullopt if moves cannot be detected.
  std::optional<std::uint32_t> moves() const noexcept {
    if (!reader_) return std::nullopt;
    return reader_->moves();
  }

  const IdHasher& hasher() const noexcept { return hasher_; }
  Isa isa() const noexcept { return hasher_.isa(); }
  HashAccess access() const noexcept {
    return reader_ ? HashAccess::kDirect : HashAccess::kLibrary;
  }
  std::size_t size() const noexcept { return size_; }
  std::size_t capacity() const noexcept { return capacity_; }
  std::size_t pending() const noexcept { return grace_.size(); }
  std::size_t memory_bytes() const noexcept { return memory_needed(capacity_); }

 private:
  struct Unlinked {
    Readers::Token token;
    std::int32_t position;
  };

  RouteTable(std::size_t capacity, const HashKey& key, Readers& readers, int numa_node);
  // Like walk(), but visits any number of empty places.
  bool next(std::uint32_t& cursor, Id& id, Action& action) const noexcept;
  RouteChange store(const Id& id, std::uint32_t signature, Action action, Action previous);
  Action find(const Id& id, std::uint32_t signature) const noexcept;
  void lookup_hashed(const Id* ids, const std::uint32_t* signatures, unsigned n,
                     Action* out) const noexcept;
  void set_size(std::size_t size) noexcept;
  void find_by_library(const Id* ids, const std::uint32_t* signatures, unsigned n,
                       Action* out) const noexcept;

  IdHasher hasher_;
  rte_hash* hash_ = nullptr;
  std::optional<HashReader> reader_;
  std::atomic<bool> crowded_ = false;  // a hint of set_size() for prefetch(), so relaxed
  // The members below are used only by the writer.
  alignas(64) std::size_t capacity_;
  std::size_t size_ = 0;
  std::size_t of_sync_id_[256] = {};  // number of routes by sync id
  std::uint32_t sweep_cursor_ = 0;
  std::deque<Unlinked> grace_;
  HashKey key_;
  Readers& readers_;
  int numa_node_;
};

}  // namespace sluice::dataplane
