// Runs the pipeline over one burst: pass A classifies, pass B resolves, pass C polices, rewrites
// and fills the egress buffers. B begins before A. If a message is for a capability, its
// member is chosen between B and C. The stages are inline functions in their own headers; only this
// file defines their order. Worker only.
#pragma once

#include <utility>

#include "dataplane/pipeline/classify.hpp"
#include "dataplane/pipeline/forward.hpp"
#include "dataplane/pipeline/peer_life.hpp"
#include "dataplane/pipeline/resolve.hpp"
#include "dataplane/pipeline/rules.hpp"

namespace sluice::dataplane {

template <bool kSpread>
[[gnu::always_inline]] inline void forward_burst(Lane& lane, const Burst& burst) noexcept {
  const PlainWay way(lane, burst);
  const Batch& batch = lane.batch;
  const std::size_t count = batch.count;
  for (std::size_t first = 0; first < count; first += kRows) {
    const unsigned plain = static_cast<unsigned>(batch.plain >> first) & kAllRows;
    if (plain == 0) {
      finish_rows(lane, burst, static_cast<unsigned>(first), PlainResult{});
    } else {
      forward_plain<kSpread>(lane, burst, way, first, plain);
    }
  }
}

// A function of its own, so that routers without equal routes do not pay for them.
[[gnu::noinline]] inline void forward_spread_burst(Lane& lane, const Burst& burst) noexcept {
  forward_burst<true>(lane, burst);
}

[[gnu::noinline]] inline void police_rewrite_egress(Lane& lane, const Burst& burst) noexcept {
  if (lane.config.tables->adjacencies.ways().any()) return forward_spread_burst(lane, burst);
  forward_burst<false>(lane, burst);
}

// Sends the frames of the last burst and publishes its counts, unless that is already done.
inline void send_kept(Lane& lane) noexcept {
  if (lane.kept_port == kNoPort) return;
  lane.egress.flush(lane.tally);
  lane.tally.publish(lane.config.counters->port[std::exchange(lane.kept_port, kNoPort)]);
}

// The lookups begin before the frames are checked. Their first cache lines load during the checks,
// and during whatever the worker does before it calls run_burst().
inline void start_lookups(Lane& lane, const Burst& burst, rte_mbuf* const* frames,
                          unsigned n) noexcept {
  locate_envelopes(lane, burst, frames, n);
  begin_resolve(lane, burst);
  match_frames(lane, burst);
}

// The second cache lines of the lookups load while the previous burst is sent.
inline void advance_and_classify(Lane& lane, const Burst& burst) noexcept {
  advance_resolve(lane, burst);
  send_kept(lane);
  classify(lane, burst);
}

// Follows start_lookups(). Leaves the burst's frames and counts to send_kept().
inline void run_burst(Lane& lane, const Burst& burst) noexcept {
  advance_and_classify(lane, burst);
  // Every frame that is not for the kernel counts as a message, even if it is too malformed to be
  // recognised as one.
  const unsigned messages = lane.batch.count - lane.for_host_count;
  if (!burst.waited) (burst.released ? lane.tally.released : lane.tally.messages) += messages;
  if (burst.hears_routers && lane.batch.messages != 0) note_message(lane, burst);
  if (burst.trace != nullptr) [[unlikely]]
    begin_traces(lane, burst);
  // Traced messages use the general path, because it records their steps. If there is no route
  // table, all messages use the general path.
  lane.batch.plain = burst.routes == nullptr ? 0 : lane.batch.plain & ~lane.batch.traced;
  finish_resolve(lane, burst);
  lane.batch.refused = 0;
  if (burst.rules != nullptr) [[unlikely]]
    apply_rules(lane, burst);
  follow_routes(lane, burst);
  police_rewrite_egress(lane, burst);
  flush_host(lane);
  lane.kept_port = burst.ingress;
}

}  // namespace sluice::dataplane
