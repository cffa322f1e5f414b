// The frames of one burst, all from one ingress port, as a structure of arrays. It contains the
// results of passes A and B, which pass C needs. Worker only; part of the Lane and overwritten by
// the next burst.
#pragma once

#include <rte_mbuf.h>

#include <array>
#include <cstdint>

#include "dataplane/pipeline/columns.hpp"
#include "dataplane/pipeline/layout.hpp"
#include "dataplane/pipeline/match_plain.hpp"
#include "dataplane/table/route_cache.hpp"
#include "sluice/base/bit_set.hpp"
#include "sluice/base/cacheline.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/route/action.hpp"
#include "sluice/route/adjacency.hpp"
#include "sluice/route/group.hpp"

namespace sluice::dataplane {

inline constexpr unsigned kMaxBurst = 64;
static_assert(kMaxBurst % kRows == 0);

// What pass A has found out about eight frames.
struct Arrivals {
  Layouts layouts;
  Origins origins;
  Words headroom;  // bytes of the buffer before the frame
};

// The destinations of a burst's messages, or their sources, with the routes that pass B has found.
struct alignas(kCacheLineBytes) Ends {
  std::array<Id, kMaxBurst> id;
  std::array<Action, kMaxBurst> action;
  std::array<const Adjacency*, kMaxBurst> adjacency;
  RouteCache::Lookup lookup;
  // `adjacency`, or what sort_by_policy() writes, fits the actions. Clear it when one changes.
  bool is_followed;
};
static_assert(kMaxBurst <= Routes::kMaxBurst);

// By policy: a bit for each message that goes to one member of a group with that policy.
using MessagesByPolicy = std::array<std::uint64_t, kMaxMemberPolicy + 1>;

// Every frame keeps its position. A frame that is no message leaves a gap: the vector stages still
// read its row, although the buffer may already belong to others, and ignore what they find. The
// same goes for the rows from `count` up to the next multiple of eight.
struct alignas(kCacheLineBytes) Batch {
  // For message i, until it is rewritten. sender() may be asked before the frames are classified.
  Parsed parsed(std::size_t i) const noexcept {
    return arrivals[i / kRows].layouts.parsed(i % kRows, envelope[i]);
  }
  IpAddress sender(std::size_t i) const noexcept {
    return source_address(envelope[i] + kUdpAt, arrivals[i / kRows].layouts.family(i % kRows));
  }
  // What the vector path follows: the routes of the destinations, with members instead of groups.
  const Action* next_hops() const noexcept { return keyed ? chosen.data() : to.action.data(); }

  unsigned count = 0;             // of frames
  std::uint32_t bytes = 0;        // of all frames
  std::uint64_t for_station = 0;  // bit per frame whose Ethernet header is that of a message
  std::uint64_t messages = 0;     // bit per frame that is a message
  std::uint64_t routed = 0;       // bit per message whose destination matters
  std::uint64_t plain = 0;        // bit per message that the vector path may handle
  std::uint64_t traced = 0;       // bit per message that is being traced
  std::uint64_t refused = 0;      // bit per message that a content rule refuses; see `refusal`
  // Whether some message is for a capability. If so, ids of capabilities are replaced by their keys
  // (capability_keys.hpp), and the fields at the end are used.
  bool keyed = false;
  std::array<rte_mbuf*, kMaxBurst> frame;
  std::array<std::uint8_t*, kMaxBurst> start;     // of the frame's data
  std::array<std::uint8_t*, kMaxBurst> envelope;  // where it starts
  std::array<Arrivals, kMaxBurst / kRows> arrivals;
  std::array<DropReason, kMaxBurst> refusal;
  Ends to;
  Ends from;  // without source guard, only the ids

  std::uint64_t to_one = 0;  // bit per message for one member of a capability
  MessagesByPolicy by_policy{};
  std::uint64_t may_spill = 0;  // messages for groups that prefer nearby members
  alignas(kCacheLineBytes) std::array<Action, kMaxBurst> chosen;  // see next_hops()
  std::array<std::uint32_t, kMaxBurst> member;                    // chosen by select(), or kNobody
};

}  // namespace sluice::dataplane
