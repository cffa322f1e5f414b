#include "dataplane/pipeline/forward.hpp"

#include <rte_ring.h>
#include <rte_ring_elem.h>

#include <algorithm>
#include <bit>

#include "dataplane/pipeline/peer_life.hpp"
#include "dataplane/pipeline/police.hpp"
#include "dataplane/pipeline/rules.hpp"

namespace sluice::dataplane {
namespace {

using link::TraceStage;
using link::Verdict;

// Reports a denied source to the manager, for the control plane's log. If the ring is full, the
// report is lost.
void report_denied(Lane& lane, const Burst& burst, const Message& message) noexcept {
  rte_ring* ring = lane.config.exits.denied;
  const auto party = [&] { return party_of_address(message.sender.address, lane.config.seed); };
  if (!has_place(ring, lane.denied_ring, party)) return;
  DeniedSource denied{.what = {.source = message.envelope.source,
                               .address = message.sender.address,
                               .udp_port = message.sender.udp_port,
                               .port = burst.ingress,
                               .tenant = message.envelope.tenant.get()},
                      .reserved = 0};
  if (rte_ring_sp_enqueue_elem(ring, &denied, sizeof denied) == 0) lane.manager_has_work = true;
}

// Checks whether the source may send the message. Returns kCount if so, otherwise the drop reason.
inline DropReason check_source(Lane& lane, const Burst& burst, unsigned i,
                               const Message& message) noexcept {
  const std::uint16_t tenant = message.envelope.tenant.get();
  if (burst.guard) {
    const Action route = lane.batch.from.action[i];
    if (!source_matches(*lane.config.tables, route, burst.ingress, message.sender.address,
                        message.sender.udp_port, tenant) &&
        !is_from_router(*burst.state, message)) {
      return DropReason::kSourceDenied;
    }
  }
  // A message that has waited for another one was metered when it arrived.
  if (burst.metered && !burst.waited && within_rate(lane, burst, tenant, 1) == 0)
    return DropReason::kRateLimited;
  return DropReason::kCount;
}

// Handles a message with which an agent reports its load. Only source guard proves the identity of
// the agent. Returns false for all other messages.
bool take_load_report(Lane& lane, const Burst& burst, unsigned i, const Message& message) noexcept {
  const Envelope& envelope = message.envelope;
  if (envelope.type != static_cast<std::uint8_t>(MessageType::kLoad)) [[likely]]
    return false;
  DropReason reason = DropReason::kTypeNotAllowed;
  if (burst.guard) reason = check_source(lane, burst, i, message);
  if (reason == DropReason::kSourceDenied) report_denied(lane, burst, message);
  if (reason != DropReason::kCount) {
    drop(lane, burst, i, reason, TraceStage::kPolice);
    return true;
  }
  LoadReport report{
      .agent = envelope.source,
      .tenant = envelope.tenant.get(),
      .load = static_cast<std::uint8_t>(std::min<unsigned>(envelope.message_type.get(), UINT8_MAX)),
      .reserved = 0};
  rte_ring* ring = lane.config.exits.loads;
  const auto party = [&] { return party_of_tenant(*burst.state->tenants, report.tenant); };
  if (has_place(ring, lane.loads_ring, party) &&
      rte_ring_sp_enqueue_elem(ring, &report, sizeof report) == 0) {
    lane.manager_has_work = true;
  }
  --(burst.released ? lane.tally.released : lane.tally.messages);
  ++lane.tally.load_reports;
  trace_end(lane, burst, i, {.stage = TraceStage::kPolice, .verdict = Verdict::kPunt});
  rte_pktmbuf_free(lane.batch.frame[i]);
  return true;
}

// Returns how the general path chooses a member: it first tries the member that select() has
// chosen. It may search some slots even if other messages have used up those of the burst.
Draws draws_for(Lane& lane, unsigned i) noexcept {
  constexpr std::uint32_t kLeastSearched = 64;
  lane.slots_left = std::max(lane.slots_left, kLeastSearched);
  return {.turns = &lane.turns,
          .first = lane.batch.keyed ? lane.batch.member[i] : kNobody,
          .slots_left = &lane.slots_left};
}

// Records the member to which a group's message is sent.
void note_member(Lane& lane, unsigned i, const Decision& decision) noexcept {
  if (decision.member == kNobody) return;
  // A rule may have sent a message to the capability that select() has not seen.
  const bool selected = lane.batch.keyed && (lane.batch.to_one >> i & 1) != 0;
  if (selected && decision.member != lane.batch.member[i])
    link::add(lane.config.counters->drawn_again, 1);
  if (!is_traced(lane, i)) return;
  const Action action = lane.config.tables->members.at(decision.member);
  trace_step(lane, i,
             {.stage = TraceStage::kResolve,
              .verdict = Verdict::kForward,
              .detail = action.index(),
              .action = action.bits()});
}

// Rewrites message i for `target` and puts it into the egress buffer. Drops the message if it is
// too big, if the port is congested, or if the buffer has no room for the headers.
void send_message(Lane& lane, const Burst& burst, unsigned i, const Target& target) noexcept {
  const auto refuse = [&](DropReason reason, TraceStage stage) {
    drop(lane, burst, i, reason, stage);
  };
  const auto way = way_out(lane.config.tables->adjacencies.ways(), target, lane.batch.envelope[i],
                           burst.usable_ports);
  if (!way) return refuse(DropReason::kPortDown, TraceStage::kRewrite);
  const Adjacency& adjacency = *way;
  rte_mbuf* frame = lane.batch.frame[i];
  const Parsed parsed = lane.batch.parsed(i);
  std::uint8_t* start = lane.batch.start[i];
  const auto& envelope = header_at<Envelope>(lane.batch.envelope[i]);
  const std::size_t headers = header_bytes(adjacency);
  if (ip_bytes(adjacency.family) + parsed.udp_bytes > adjacency.mtu) {
    return refuse(DropReason::kTooBig, TraceStage::kRewrite);
  }
  if (frame->data_off + parsed.udp_offset() < headers) {
    return refuse(DropReason::kNoBuffer, TraceStage::kRewrite);
  }
  const UdpPorts ports =
      ports_towards(adjacency, target.udp_port, burst.state->message_port, envelope);
  // Checked before the message is changed, because a notice to the sender needs the original.
  if (lane.egress.refuses(adjacency, ports.source, ports.destination, envelope)) {
    return refuse(DropReason::kEgressFull, TraceStage::kEgress);
  }
  std::uint8_t* moved = rewrite(start, parsed, adjacency, ports);
  set_frame(*frame, moved, static_cast<std::uint32_t>(headers + parsed.udp_bytes));
  if (is_traced(lane, i)) {
    trace_step(lane, i, {.stage = TraceStage::kRewrite, .verdict = Verdict::kForward});
    lane.trace.after(i, moved, frame->data_len, adjacency.port);
    trace_end(
        lane, burst, i,
        {.stage = TraceStage::kEgress, .verdict = Verdict::kForward, .detail = adjacency.port});
  }
  ++lane.tally.of(FrameRole::kForwarded);
  lane.egress.add(adjacency.port, frame, frame->pkt_len,
                  Egress::tag(burst.ingress, FrameRole::kForwarded, envelope.traffic_class()));
}

// Adds the messages in `rows`, which are ready, to the buffers of their ports.
void add_by_port(Lane& lane, unsigned first, unsigned rows, const PlainResult& result) noexcept {
  const Words wanted = mask_of(rows);
  while (rows != 0) {
    const std::uint32_t port = result.port[std::countr_zero(rows)];
    const Words same = equal(result.port, port) & wanted;
    lane.egress.add_rows(port, &lane.batch.frame[first], same, result.bytes, result.tag);
    rows &= ~rows_of(same);
  }
}

}  // namespace

void finish_rows(Lane& lane, const Burst& burst, unsigned first,
                 const PlainResult& result) noexcept {
  const unsigned messages = static_cast<unsigned>(lane.batch.messages >> first) & kAllRows;
  unsigned ready = result.ready;
  for (unsigned left = messages & ~ready & ~result.dropped;; left &= left - 1) {
    const unsigned before = ready & (left ^ (left - 1));  // all, if none is left
    add_by_port(lane, first, before, result);
    ready &= ~before;
    if (left == 0) return;
    forward_general(lane, burst, first + static_cast<unsigned>(std::countr_zero(left)));
  }
}

void forward_general(Lane& lane, const Burst& burst, unsigned i) noexcept {
  const Parsed parsed = lane.batch.parsed(i);
  const Message message = read_message(lane.batch.start[i], parsed, burst.ingress);
  if (take_probe(lane, burst, i, message) || take_load_report(lane, burst, i, message)) return;
  lane.tally.general += burst.released || burst.waited ? 0 : 1;
  const Action action = lane.batch.to.action[i];
  if (is_traced(lane, i)) {
    trace_step(lane, i,
               {.stage = TraceStage::kResolve,
                .verdict = Verdict::kForward,
                .detail = action.index(),
                .action = action.bits()});
  }
  const auto police = [&] {
    const DropReason reason = check_source(lane, burst, i, message);
    if (reason == DropReason::kSourceDenied) report_denied(lane, burst, message);
    if (reason != DropReason::kCount) return reason;
    const DropReason refusal = refused_by_rule(lane, i);
    if (refusal == DropReason::kCount) {
      trace_step(lane, i, {.stage = TraceStage::kPolice, .verdict = Verdict::kForward});
    }
    return refusal;
  };
  const Surroundings around{.tables = *lane.config.tables,
                            .state = *burst.state,
                            .has_routes = burst.routes != nullptr,
                            .usable_ports = burst.usable_ports};
  const Decision decision = decide(around, message, action, draws_for(lane, i), police);
  note_member(lane, i, decision);
  switch (decision.verdict) {
    case Verdict::kForward:
      return send_message(lane, burst, i, decision.target);
    case Verdict::kDeliverSeveral:
      return lane.group_copies.deliver(lane, burst, i, message, action.index());
    case Verdict::kHold:
      return decision.unknown ? hold_unknown(lane, burst, i) : hold(lane, burst, i);
    case Verdict::kPunt:
      return punt(lane, burst, i, message);
    case Verdict::kAnswer:
      return answer_echo(lane, burst, i);
    case Verdict::kHost:
    case Verdict::kDrop:
      break;
  }
  drop(lane, burst, i, decision.reason, decision.stage);
}

}  // namespace sluice::dataplane
