// Copies of the routes that a worker has used lately, in front of the route table and the image. A
// copy is found with one access to a cache line of the worker's own, which usually is in the
// second-level cache, and without the keyed hash of the tables. Copies of changed routes are
// forgotten before the next burst. If the traffic goes to so many agents that few copies are used
// again, the cache is switched off for a while ("rests"). It then still serves the keys of
// capabilities and the ids of senders, as long as there are few enough of these. Worker only;
// created on the main thread.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <utility>

#include "dataplane/table/node_array.hpp"
#include "dataplane/table/route_changes.hpp"
#include "dataplane/table/routes.hpp"
#include "sluice/base/bit_set.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/cacheline.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/base/scratch.hpp"
#include "sluice/cpu/prefetch.hpp"
#include "sluice/cpu/vector.hpp"
#include "sluice/route/worker_caches.hpp"

namespace sluice::dataplane {

class RouteCache {
 public:
  static constexpr unsigned kWays = 2;
  // Only the sets in use take space in the processor's caches. There are so many sets that few
  // agents share one.
  struct alignas(kCacheLineBytes) Set {
    std::array<Id, kWays> id;                     // exclusive or with the salt
    std::array<std::uint64_t, kWays + 1> action;  // the last one is always 0: not here
  };
  static_assert(sizeof(Set) == kWays * kCachedRouteBytes);
  static constexpr std::size_t kSets = kRouteCacheBytes / sizeof(Set);
  static Result<NodeArray<Set>> allocate(int numa_node) {
    return NodeArray<Set>::create(kSets, numa_node);
  }
  // `seed` is a secret random number.
  RouteCache(NodeArray<Set> sets, std::uint64_t seed) noexcept
      : sets_(std::move(sets)), salt_(seed) {}

  // Forgets the copies of changed routes. Call before each burst, and before the pointer to the
  // routes is loaded.
  void follow(const RouteChanges& changes) noexcept {
    all_.count_burst();
    keys_.count_burst();
    senders_.count_burst();
    const std::uint64_t count = changes.count();
    if (count != seen_) [[unlikely]]
      forget_changed(changes, count);
  }

  // Whether the cache rests for agents. A rest ends only in follow().
  bool resting() const noexcept { return all_.resting(); }

  // A bit for each id of a burst that is of a kind with a trial of its own.
  struct Kinds {
    std::uint64_t keys;  // of capabilities
    std::uint64_t senders;
  };
  // The look-up of some of a burst's ids in the tables.
  struct InTables {
    void begin(const Routes& routes, const Id* all, std::uint64_t some) noexcept {
      which = some;
      if (which != 0) gather(routes, all);
    }
    void advance(const Routes& routes) noexcept {
      if (which != 0) routes.advance(static_cast<unsigned>(std::popcount(which)), lookup);
    }
    void finish(const Routes& routes, Action* out) const noexcept {
      if (which != 0) scatter(routes, out);
    }
    void gather(const Routes& routes, const Id* all) noexcept;
    void scatter(const Routes& routes, Action* out) const noexcept;

    std::uint64_t which;  // bit per id
    Scratch<Id, Routes::kMaxBurst> ids;
    Routes::Lookup lookup;
  };
  // A look-up of a burst between begin() and finish().
  struct Lookup {
    unsigned count;
    bool resting;
    Kinds kinds;
    std::uint64_t cached;  // bit per id that is looked for in the cache
    std::uint64_t absent;  // those of `cached` that have no copy
    std::array<const Set*, Routes::kMaxBurst> sets;
    InTables others;  // the ids without a bit in `cached`
    InTables missed;  // one step behind these
  };
  // Like the three steps of Routes, but prefetch() must follow begin().
  void begin(const Routes& routes, const Id* ids, unsigned n, Kinds kinds,
             Lookup& lookup) const noexcept {
    lookup.count = n;
    lookup.resting = resting();
    lookup.cached = first_bits(n);
    if (lookup.resting) {
      lookup.kinds = {keys_.resting() ? 0 : kinds.keys, senders_.resting() ? 0 : kinds.senders};
      lookup.cached &= lookup.kinds.keys | lookup.kinds.senders;
    }
    if (lookup.cached == 0) return routes.begin(ids, n, lookup.others.lookup);
    lookup.others.begin(routes, ids, first_bits(n) & ~lookup.cached);
  }
  // Begins to load the copies of the kAtOnce ids from `first` on. Do other work between the calls:
  // the processor stands still if it has to wait for many lines at a time.
  static constexpr unsigned kAtOnce = 8;
  [[gnu::always_inline]] void prefetch(const Id* ids, std::size_t first,
                                       Lookup& lookup) const noexcept {
    each_bit(lookup.cached >> first & first_bits(kAtOnce),
             [sets = &sets_[0], some = ids + first, found = &lookup.sets[first]](std::size_t i) {
               const Set* set = &sets[set_of(RouteChanges::part_of(some[i]))];
               prefetch_far(set);
               found[i] = set;
             });
  }
  // Stores the actions of the ids that are looked for in the cache; that of a miss is empty until
  // finish(). `expected` is a guess of what finish() will need. Misses of other ids alone, such as
  // the tickets of heartbeats, do not begin a look-up in the tables.
  void advance(const Routes& routes, const Id* ids, Lookup& lookup, std::uint64_t expected,
               Action* out) const noexcept {
    if (lookup.cached != 0) return advance_cached(routes, ids, lookup, expected, out);
    routes.advance(lookup.count, lookup.others.lookup);
  }
  // The action of an id without a bit in `needed` may stay empty. Returns whether it has stored
  // any action.
  bool finish(const Routes& routes, const Id* ids, Lookup& lookup, std::uint64_t needed,
              Action* out) noexcept {
    if (lookup.cached != 0) return finish_cached(routes, ids, lookup, needed, out);
    routes.finish(ids, lookup.count, lookup.others.lookup, out);
    return true;
  }
  // Like Routes::lookup_burst().
  void look_up(const Routes& routes, const Id* ids, unsigned n, Action* out,
               Kinds kinds = {}) noexcept {
    Lookup lookup;
    begin(routes, ids, n, kinds, lookup);
    for (std::size_t first = 0; first < n; first += kAtOnce)
      prefetch(ids, first, lookup);
    advance(routes, ids, lookup, first_bits(n), out);
    finish(routes, ids, lookup, first_bits(n), out);
  }

 private:
  // Finds out whether the cache pays for some kind of ids, and makes it rest if not.
  class Trial {
   public:
    // The first `length` look-ups fill the cache. It rests if more than one in `most_missed` of as
    // many further ones miss: misses begin late, and then cost more than the hits save.
    Trial(std::uint32_t length, std::uint32_t most_missed) noexcept
        : length_(length), most_missed_(most_missed) {}

    bool resting() const noexcept { return resting_ != 0; }
    void count_burst() noexcept { resting_ -= resting() ? 1 : 0; }
    void count(unsigned asked, unsigned missed) noexcept;
    // Call this when all copies are forgotten: their absence does not make the cache useless.
    void restart() noexcept;

   private:
    static constexpr std::uint32_t kRest = 1 << 17;  // bursts

    std::uint32_t length_;
    std::uint32_t most_missed_;
    std::uint32_t asked_ = 0;
    std::uint32_t missed_ = 0;
    bool filled_ = false;
    std::uint32_t resting_ = 0;  // bursts until the next trial
  };

  // With these bits, the set's offset in bytes needs no shift.
  static std::size_t set_of(std::uint32_t part) noexcept { return part / sizeof(Set) % kSets; }
  cpu::Longs salt_vector() const noexcept { return cpu::Longs{} + salt_; }

  // Returns the bits of the action, or 0.
  static std::uint64_t find(const Set& set, const Id& id, cpu::Longs salt) noexcept {
    // Position of the action, by which halves of the two ids are equal.
    static constexpr std::array<std::uint8_t, 16> kAction = {2, 2, 2, 0, 2, 2, 2, 0,
                                                             2, 2, 2, 0, 1, 1, 1, 0};
    const auto wanted = reinterpret_cast<cpu::Longs>(cpu::twice(load<cpu::Block>(&id))) ^ salt;
    return set.action[kAction[cpu::equal_longs(load<cpu::Longs>(&set.id), wanted)]];
  }
  bool finish_cached(const Routes& routes, const Id* ids, Lookup& lookup, std::uint64_t needed,
                     Action* out) noexcept;
  void advance_cached(const Routes& routes, const Id* ids, Lookup& lookup, std::uint64_t expected,
                      Action* out) const noexcept;
  void keep(const Id& id, Action action) noexcept;
  void forget_changed(const RouteChanges& changes, std::uint64_t count) noexcept;

  NodeArray<Set> sets_;
  std::uint64_t seen_ = 0;  // number of changes that were noted before the last burst
  std::uint64_t salt_;      // a new one makes all copies invalid
  std::uint32_t next_way_ = 0;
  Trial all_{1 << 15, 32};  // ids of any kind
  // While all_ rests. The table is then far from the processor, so a hit saves more.
  Trial keys_{1 << 15, 32};
  Trial senders_{1 << 17, 8};
};

}  // namespace sluice::dataplane
