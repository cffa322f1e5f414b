// Pass B of the pipeline: looks up the destinations of a burst and, with source guard, its sources,
// and prefetches what their routes lead to. It has several steps, so that other work can be done
// while the tables' memory loads. Worker only.
#pragma once

#include <cstddef>
#include <cstdint>

#include "dataplane/pipeline/capability_keys.hpp"
#include "dataplane/pipeline/lane.hpp"
#include "dataplane/pipeline/select.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/cpu/prefetch.hpp"

namespace sluice::dataplane {

// Finds and prefetches the adjacencies of these actions. The kind of an action need not be checked:
// every action has an index, and every index is inside the table. With many hosts, most of these
// lines are in no near cache, so prefetch_near() would block the loads that follow.
inline void find_adjacencies(const Lane& lane, const Action* actions, Ends& ends) noexcept {
  const auto table = reinterpret_cast<std::uintptr_t>(&lane.config.tables->adjacencies.at(0));
  constexpr unsigned kIndexShift = 4;
  static_assert(Action::from_bits(std::uint64_t{1} << kIndexShift).index() == 1);
  constexpr std::uint64_t kIndex = std::uint64_t{kMaxAdjacencies - 1} << kIndexShift;
  // The vector path reads whole groups of rows. Those behind the last message have actions of
  // earlier bursts; it ignores what it finds for them.
  const std::size_t count = lane.batch.count;
  for (std::size_t first = 0; first < count; first += kRows) {
    const Adjacency** lines = &ends.adjacency[first];
    for (std::size_t row = 0; row < kRows; row += kAddresses) {
      const Addresses index = load<Addresses>(actions + first + row) & kIndex;
      store(lines + row, table + index * (sizeof(Adjacency) >> kIndexShift));
    }
    asm("" : : : "memory");  // see in_memory()
    for (std::size_t row = 0; row < kRows; ++row)
      prefetch_far(lines[row]);
  }
}

inline void follow_destinations(Lane& lane) noexcept {
  Batch& batch = lane.batch;
  if (batch.keyed) return sort_by_policy(lane);
  find_adjacencies(lane, batch.to.action.data(), batch.to);
}
inline void follow_sources(Lane& lane) noexcept {
  find_adjacencies(lane, lane.batch.from.action.data(), lane.batch.from);
}

// Gathers the ids of the batch, and begins to load their routes. Runs before the frames are
// classified, so some of these ids may be meaningless.
inline void begin_resolve(Lane& lane, const Burst& burst) noexcept {
  Batch& batch = lane.batch;
  const unsigned count = batch.count;
  Words flags{};
  Arrivals* arrivals = batch.arrivals.data();
  for (std::size_t first = 0; first < count; first += kRows, ++arrivals) {
    const Rows envelopes = in_registers(&batch.envelope[first]);
    arrivals->origins.read(envelopes.data());
    flags |= arrivals->origins.first;
    for (std::size_t row = 0; row < kRows; ++row) {
      static_assert(offsetof(Envelope, source) == offsetof(Envelope, destination) + sizeof(Id));
      const Words ids = load<Words>(envelopes[row] + offsetof(Envelope, destination));
      store(&batch.to.id[first + row], cpu::low_block(ids));
      store(&batch.from.id[first + row], cpu::high_block(ids));
    }
  }
  batch.keyed = rows_of_zeros(flags & word_of(0, 0, message_flag::kCapability, 0)) != kAllRows &&
                burst.state->keyed_groups;
  const std::uint64_t keys = batch.keyed ? use_capability_keys(batch, burst) : 0;
  batch.to.lookup.cached = batch.from.lookup.cached = 0;
  if (burst.routes == nullptr) [[unlikely]]
    return;
  const auto begin = [&](Ends& ends, RouteCache::Kinds kinds) {
    lane.route_cache.begin(*burst.routes, ends.id.data(), count, kinds, ends.lookup);
  };
  begin(batch.to, {.keys = keys, .senders = 0});
  if (burst.guard) begin(batch.from, {.keys = 0, .senders = UINT64_MAX});
}

// Reads what begin_resolve() has prefetched, and begins to load what comes next.
inline void advance_resolve(Lane& lane, const Burst& burst) noexcept {
  Batch& batch = lane.batch;
  batch.to.is_followed = batch.from.is_followed = false;
  if (burst.routes == nullptr) [[unlikely]]
    return;
  // Returns whether the cache has given some actions.
  const auto advance = [&](Ends& ends, std::uint64_t expected) {
    lane.route_cache.advance(*burst.routes, ends.id.data(), ends.lookup, expected,
                             ends.action.data());
    ends.is_followed = ends.lookup.cached != 0;
    return ends.is_followed;
  };
  if (advance(batch.to, batch.plain)) follow_destinations(lane);
  if (burst.guard && advance(batch.from, batch.messages)) follow_sources(lane);
}

inline void finish_resolve(Lane& lane, const Burst& burst) noexcept {
  Batch& batch = lane.batch;
  // The ids of other frames than `needed` must not count as misses of the cache.
  const auto finish = [&](Ends& ends, std::uint64_t needed) {
    if (burst.routes == nullptr) [[unlikely]]
      return ends.action.fill(Action{});
    const bool changed = lane.route_cache.finish(*burst.routes, ends.id.data(), ends.lookup, needed,
                                                 ends.action.data());
    if (changed) ends.is_followed = false;
  };
  finish(batch.to, batch.routed | batch.traced);
  if (burst.guard) finish(batch.from, batch.messages);
}

// Finds the adjacencies for pass C, when no route changes any more.
inline void follow_routes(Lane& lane, const Burst& burst) noexcept {
  Batch& batch = lane.batch;
  if (!batch.to.is_followed) follow_destinations(lane);
  if (burst.guard && !batch.from.is_followed) follow_sources(lane);
  if (!batch.keyed) return;
  select(lane);
  find_adjacencies(lane, batch.chosen.data(), batch.to);
}

}  // namespace sluice::dataplane
