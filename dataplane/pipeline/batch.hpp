// The messages of one burst, all from one ingress port, as a structure of arrays. It contains the
// results of passes A and B, which pass C needs. Worker only; part of the Lane and overwritten by
// the next burst.
#pragma once

#include <rte_mbuf.h>

#include <array>
#include <cstdint>

#include "dataplane/pipeline/columns.hpp"
#include "dataplane/pipeline/parse.hpp"
#include "dataplane/table/route_cache.hpp"
#include "sluice/base/bit_set.hpp"
#include "sluice/base/cacheline.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/route/action.hpp"
#include "sluice/route/adjacency.hpp"

namespace sluice::dataplane {

inline constexpr unsigned kMaxBurst = 64;
static_assert(kMaxBurst % kRows == 0);

// The header lengths of a message, packed into one word.
class Layout {
 public:
  constexpr Layout() = default;
  static constexpr Layout of(const Parsed& parsed) noexcept {
    return Layout(std::uint32_t{parsed.l2_bytes} | std::uint32_t{parsed.l3_bytes} << 8 |
                  std::uint32_t{parsed.udp_bytes} << 16);
  }
  // The layouts of eight plain frames, in memory order.
  static Words plain_ipv4(Words udp_bytes) noexcept {
    constexpr std::uint32_t kHeaders = sizeof(EthernetHeader) | sizeof(Ipv4Header) << 8;
    return udp_bytes << 16 | kHeaders;
  }
  std::size_t envelope_offset() const noexcept {
    return (bits_ & 0xff) + (bits_ >> 8 & 0xff) + sizeof(UdpHeader);
  }
  Parsed parsed() const noexcept {
    return {.kind = FrameKind::kMessage,
            .has_envelope = true,
            .l2_bytes = static_cast<std::uint8_t>(bits_),
            .l3_bytes = static_cast<std::uint8_t>(bits_ >> 8),
            .udp_bytes = static_cast<std::uint16_t>(bits_ >> 16)};
  }

 private:
  constexpr explicit Layout(std::uint32_t bits) noexcept : bits_(bits) {}
  std::uint32_t bits_ = 0;
};

struct alignas(kCacheLineBytes) Batch {
  unsigned count = 0;
  std::uint64_t plain = 0;    // bit per message that the fast path for plain messages can handle
  std::uint64_t padded = 0;   // bit per message whose frame may be longer than its datagram
  std::uint64_t traced = 0;   // bit per message that is being traced
  std::uint64_t refused = 0;  // bit per message that a content rule refuses; see `refusal`
  bool all_plain = false;     // assumed by expect_plain(); classify() clears it if a frame is not
  // Whether some message is for a capability. If so, ids of capabilities are replaced by their keys
  // (capability_keys.hpp), and the fields at the end are used.
  bool keyed = false;
  // The elements from `count` up to the next multiple of eight have no meaning. They are read
  // nevertheless, so their pointers must be valid.
  std::array<rte_mbuf*, kMaxBurst> frame;
  std::array<std::uint8_t*, kMaxBurst> start;           // of the frame's data
  std::array<const std::uint8_t*, kMaxBurst> envelope;  // where it starts
  std::array<Layout, kMaxBurst> layout;
  std::array<DropReason, kMaxBurst> refusal;
  // The destination ids. If sources are checked, each destination id is followed by its source id,
  // so that one lookup reads both from consecutive memory.
  alignas(kCacheLineBytes) std::array<Id, 2 * kMaxBurst> id;
  alignas(kCacheLineBytes) std::array<Action, 2 * kMaxBurst> action;
  std::array<RouteCache::Lookup, 2 * kMaxBurst / Routes::kMaxBurst> lookup;  // of the ids
  std::array<const Adjacency*, 2 * kMaxBurst> adjacency;  // by the actions' index

  bool groups_prefetched = false;               // by advance_resolve(), for select()
  std::uint64_t to_one = 0;                     // bit per message for one member of a capability
  std::array<Action, kMaxBurst> route;          // before select() replaced a group by its member
  std::array<std::uint32_t, kMaxBurst> member;  // chosen by select(), or kNobody
};

}  // namespace sluice::dataplane
