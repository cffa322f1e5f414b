// Pass C of the pipeline: polices messages, chooses the next hop, rewrites the headers and puts
// the frames into the egress buffers. Two paths give the same result. The vector path,
// forward_plain(), takes data that leaves for the next hop of its route, eight messages at a time.
// The general path, forward_general(), can do everything, and takes the rest. Among eight messages,
// those of the vector path use up a rate first. Worker only.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "dataplane/pipeline/next_hop.hpp"
#include "dataplane/pipeline/plain_routes.hpp"
#include "dataplane/pipeline/police_plain.hpp"
#include "dataplane/pipeline/rewrite_plain.hpp"
#include "dataplane/pipeline/verdicts.hpp"

namespace sluice::dataplane {

void forward_general(Lane& lane, const Burst& burst, unsigned i) noexcept;

// Values that forward_plain() needs for every message of a burst.
struct PlainWay {
  PlainWay(const Lane& lane, const Burst& burst) noexcept
      : actions(lane.batch.next_hops()),
        clear_ports(Words{} + lane.egress.clear_ports()),
        tag(Words{} + Egress::tag(burst.ingress, FrameRole::kForwarded, 0)),
        message_port(Words{} + Big16(burst.state->message_port).raw()),
        ipv4_on_ingress(AdjacencyWords::ipv4_on(burst.ingress)) {}

  const Action* actions;
  Words clear_ports;
  Words tag;
  Words message_port;
  Words ipv4_on_ingress;
};

// What the vector path has made of eight messages. It has not changed messages without a bit.
struct PlainResult {
  Words port;
  Words bytes;
  Words tag;         // see Egress::tag()
  unsigned ready;    // bit per message that has to be added to the egress buffer
  unsigned dropped;  // bit per message that was dropped
};

// Adds the messages that are ready to the egress buffers, and passes the others to the general
// path, all in their order.
void finish_rows(Lane& lane, const Burst& burst, unsigned first,
                 const PlainResult& result) noexcept;

// Returns the UDP ports for eight next hops, as ports_towards() does for one.
[[gnu::always_inline]] inline Words ports_towards(const std::uint8_t* const* envelopes,
                                                  const AdjacencyWords& hops,
                                                  const ActionWords& routes,
                                                  Words message_port) noexcept {
  const Words to_agents = routes.agent << 16 | message_port;
  const Words is_agent = equal(hops.router_port(), 0);
  if (rows_of(is_agent) == kAllRows) return to_agents;
  static_assert(kFlowPorts == 256 && kFirstFlowPort % kFlowPorts == 0);
  constexpr std::ptrdiff_t kEndOfKey = offsetof(Envelope, routing_key) + sizeof(Big64);
  static_assert(offsetof(Envelope, routing_key) == offsetof(Envelope, source) + sizeof(Id));
  const auto columns = load_columns(envelopes, kEndOfKey - 16);
  const Words flow = columns.at[3] >> 24;
  const Words ports = choose(is_agent, to_agents,
                             to_last_big16(hops.router_port()) | flow << 8 | kFirstFlowPort >> 8);
  const Words is_probed = equal(hops.router_port(), kRouterAtMessagePort);
  if (rows_of(is_probed) == 0) return ports;
  Words sender = columns.at[0] ^ columns.at[1];
  sender ^= sender >> 16;
  const Words by_sender =
      routes.agent << 16 | ((sender ^ sender << 8) & 0xff00) | kFirstFlowPort >> 8;
  const Words is_router = equal((routes.agent ^ message_port) << 16, 0);
  return choose(is_probed, choose(is_router, by_sender, to_agents), ports);
}

// Tells the mbufs in `rows` where their frames begin and end now.
inline void set_frames(rte_mbuf* const* frames, unsigned rows, Words headroom,
                       Words bytes) noexcept {
  const auto starts = in_memory(headroom);
  const auto lengths = in_memory(bytes);
  const auto set = [&](std::size_t row) {
    frames[row]->data_off = static_cast<std::uint16_t>(starts[row]);
    frames[row]->data_len = static_cast<std::uint16_t>(lengths[row]);
    frames[row]->pkt_len = lengths[row];
  };
  each_bit(rows, set);
}

using WayRows = std::array<const Adjacency*, kRows>;

// Chooses the ways of eight messages, as way_out() does for one if all ports are usable, and puts
// their ports into `hops`. An adjacency with one way is its own way.
[[gnu::always_inline]] inline void choose_ways(const WaySets& sets,
                                               const std::uint8_t* const* envelopes,
                                               const Adjacency* const* adjacencies,
                                               const ActionWords& routes, AdjacencyWords& hops,
                                               WayRows& ways) noexcept {
  const unsigned single = rows_of_zeros(hops.port() / kMaxPorts);
  if (single == kAllRows) {
    for (std::size_t row = 0; row < kRows; ++row)
      ways[row] = adjacencies[row];
    return;
  }
  const Words buckets = flow_buckets(envelopes, routes.agent << 16 | hops.address_sum());
  const auto places = in_memory(hops.port() * WaySets::kBuckets + buckets);
  for (unsigned row = 0; row < kRows; ++row)
    ways[row] = &sets.way_at(places[row]);
  each_bit(single, [&](std::size_t row) { ways[row] = adjacencies[row]; });
  hops.leave_by(load_columns(ways.data(), AdjacencyWords::kAt));
}

// Forwards the eight messages from `first` on: on the vector path those that have a bit in `plain`
// and need no special treatment. Without kSpread, adjacencies with several ways need such
// treatment.
template <bool kSpread>
[[gnu::always_inline]] inline void forward_plain(Lane& lane, const Burst& burst,
                                                 const PlainWay& way, std::size_t first,
                                                 unsigned plain) noexcept {
  Batch& batch = lane.batch;
  const Arrivals& in = batch.arrivals[first / kRows];
  const WaySets& sets = lane.config.tables->adjacencies.ways();
  unsigned proven = kAllRows;
  if (burst.guard) {
    const Action* actions = &batch.from.action[first];
    const Adjacency* const* hosts = &batch.from.adjacency[first];
    proven = rows_of_zeros(kSpread ? wrong_sources(actions, hosts, in, sets.behind(burst.ingress))
                                   : wrong_sources(actions, hosts, in, way.ipv4_on_ingress));
  }

  std::uint8_t* const* envelopes = &batch.envelope[first];
  const Adjacency* const* next_hops = &batch.to.adjacency[first];
  const ActionWords routes(way.actions + first);
  const unsigned at_home = rows_of_zeros((routes.agent ^ in.origins.tenant) >> 16);
  AdjacencyWords hops(next_hops);
  WayRows ways;
  if constexpr (kSpread) choose_ways(sets, envelopes, next_hops, routes, hops, ways);
  const Layouts out = hops.layouts();
  const Words udp_bytes = big16<0>(in.origins.length_and_checksum);
  const Words shorter = in.layouts.bytes - out.bytes;
  const Words below_mtu = hops.mtu() - out.l3_bytes() - udp_bytes;
  Words wrong =
      routes.not_adjacency() | hops.not_up() | ((in.headroom + shorter) | below_mtu) >> 31;
  wrong |= ~shift_right(way.clear_ports, hops.port()) & 1;
  Policed policed{.accepted = rows_of_zeros(wrong) & plain, .dropped = 0};

  if (burst.extra_checks || (policed.accepted & ~(proven & at_home)) != 0) [[unlikely]] {
    policed = police_plain(lane, burst, static_cast<unsigned>(first), policed.accepted,
                           {.proven = proven, .at_home = at_home});
  }
  const unsigned ready = policed.accepted;
  lane.tally.of(FrameRole::kForwarded) += static_cast<unsigned>(std::popcount(ready));

  const Words bytes = out.bytes + udp_bytes;
  if ((ready & ~rows_of_zeros(shorter | in.origins.padding)) != 0)
    set_frames(&batch.frame[first], ready, in.headroom + shorter, bytes);
  const Words ports = ports_towards(envelopes, hops, routes, way.message_port);
  rewrite_plain(envelopes, ready, in.origins,
                {next_hops, kSpread ? ways.data() : next_hops, out, hops.address_sum(), ports},
                lane.no_frame);

  const Words traffic_class = in.origins.first >> 29;
  const Words tag = traffic_class << 16 | way.tag;
  const Words port = hops.port();
  if ((ready & rows_like_first(port)) == kAllRows)
    return lane.egress.add(port[0], &batch.frame[first], bytes, tag);
  finish_rows(lane, burst, static_cast<unsigned>(first),
              {port, bytes, tag, ready, policed.dropped});
}

}  // namespace sluice::dataplane
