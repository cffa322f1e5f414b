// What a worker does with the messages of agents for the router itself: it passes requests and
// reports on to the control plane, and answers short heartbeats (sluice/wire/heartbeat.hpp).
#include <rte_ring.h>
#include <rte_ring_elem.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "dataplane/pipeline/notice.hpp"
#include "dataplane/pipeline/police.hpp"
#include "dataplane/pipeline/verdicts.hpp"
#include "dataplane/table/party.hpp"
#include "sluice/agent/call_report.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/route/ticket.hpp"

namespace sluice::dataplane {
namespace {

using link::TraceStage;
using link::Verdict;

// Whether the sender is registered as the source of message i, also on a port without source guard.
bool is_registered_sender(const Lane& lane, const Burst& burst, unsigned i,
                          const Message& message) noexcept {
  if (burst.routes == nullptr) return false;
  Action route;
  if (burst.guard) {
    route = lane.batch.from.action[i];
  } else {
    burst.routes->lookup_burst(&message.envelope.source, 1, &route);
  }
  return source_matches(*lane.config.tables, route, burst.ingress, message.sender.address,
                        message.sender.udp_port, message.envelope.tenant.get());
}

std::uint32_t party_of_sender(const Lane& lane, const Burst& burst, const Message& message,
                              bool is_proven) noexcept {
  return is_proven ? party_of_tenant(*burst.state->tenants, message.envelope.tenant.get())
                   : party_of_address(message.sender.address, lane.config.seed);
}

// Sends the answer in the buffer of message i. `dropped`: why the message goes no further; kCount
// if the answer is all that it wanted.
void reply_in_place(Lane& lane, const Burst& burst, unsigned i, const Message& message,
                    HeartbeatReply reply, DropReason dropped) noexcept {
  rte_mbuf* frame = lane.batch.frame[i];
  const bool is_served = dropped == DropReason::kCount;
  reply.leaving = burst.state->settings.heartbeats.leaving != 0;
  const Envelope answer =
      make_heartbeat_reply(message.envelope, burst.state->router_id, reply, burst.now_ns);
  if ((burst.usable_ports >> burst.ingress & 1) == 0)
    return drop(lane, burst, i, is_served ? DropReason::kPortDown : dropped, TraceStage::kPolice);
  if (!make_answer(*frame, lane.batch.parsed(i), *burst.state, answer))
    return drop(lane, burst, i, is_served ? DropReason::kNoBuffer : dropped, TraceStage::kPolice);
  if (is_served) {
    if (is_traced(lane, i))
      lane.trace.after(i, frame_start(*frame), frame->data_len, burst.ingress);
    trace_end(
        lane, burst, i,
        {.stage = TraceStage::kRewrite, .verdict = Verdict::kAnswer, .detail = burst.ingress});
  } else {
    trace_end(lane, burst, i,
              {.stage = TraceStage::kPolice, .verdict = Verdict::kDrop, .reason = dropped});
    lane.tally.drop(dropped);
  }
  const FrameRole role = is_served ? FrameRole::kAnswer : FrameRole::kNotice;
  ++lane.tally.of(role);
  lane.egress.add(burst.ingress, frame, frame->pkt_len,
                  Egress::tag(burst.ingress, role, answer.traffic_class()));
}

// If the ring is full, the control plane learns of the loss as soon as there is room.
bool pass_on(Lane& lane, link::Beat beat) noexcept {
  rte_ring* ring = lane.config.exits.beats;
  if (ring == nullptr) return false;
  lane.manager_has_work = true;
  if (lane.desk.has_lost) {
    link::Beat lost{};
    lost.kind = link::BeatKind::kLost;
    if (rte_ring_sp_enqueue_elem(ring, &lost, sizeof lost) != 0) return false;
  }
  lane.desk.has_lost = rte_ring_sp_enqueue_elem(ring, &beat, sizeof beat) != 0;
  return !lane.desk.has_lost;
}

// Keeps the agent's lease from ending, at the cost of one report a second for a flood.
void report_dropped(Lane& lane, const ForwardingState& state, const Envelope& envelope,
                    std::uint64_t now_ns) noexcept {
  if (state.settings.heartbeats.per_second == 0) return;
  RequestDesk::Told& told = lane.desk.drops[link::beat_class(envelope.source)];
  const auto second = static_cast<std::uint16_t>(now_ns / kNsPerSecond % UINT16_MAX + 1);
  if (told.tenant == envelope.tenant.get() && told.second == second) return;
  told = {.tenant = envelope.tenant.get(), .second = second};
  pass_on(lane, link::dropped_beat(envelope.source, told.tenant));
}

link::Beat beat_of(const Lane& lane, const Burst& burst, unsigned i, const Message& message,
                   bool standby) noexcept {
  const Parsed parsed = lane.batch.parsed(i);
  const std::uint8_t* start = lane.batch.start[i];
  const std::uint8_t* ip = start + parsed.l2_bytes;
  return {.agent = message.envelope.source,
          .remote = message.sender.address,
          .local = parsed.family() == Family::kIpv4
                       ? IpAddress::v4(header_at<Ipv4Header>(ip).destination)
                       : IpAddress::v6(header_at<Ipv6Header>(ip).destination),
          .mac = header_at<EthernetHeader>(start).source,
          .udp_port = message.sender.udp_port,
          .vlan = lane.config.ports->port[burst.ingress].vlan,
          .port = static_cast<std::uint8_t>(burst.ingress),
          .kind = standby ? link::BeatKind::kStandby : link::BeatKind::kFirst,
          .tenant = message.envelope.tenant.get(),
          .selectors = message.envelope.message_type.get()};
}

// Returns the terms of the heartbeat's ticket if it was made for this sender and has not ended.
std::optional<TicketTerms> terms_of_ticket(const Lane& lane, const Burst& burst,
                                           const Message& message) noexcept {
  const link::HeartbeatSettings& settings = burst.state->settings.heartbeats;
  const Envelope& envelope = message.envelope;
  const auto terms = read_ticket(
      lane.desk.ticket_key,
      {envelope.source, message.sender.address, message.sender.udp_port, envelope.tenant.get()},
      envelope.destination);
  const std::uint64_t now_s = burst.now_ns / kNsPerSecond;
  if (!terms || now_s >= terms->until_s) return std::nullopt;
  if (terms->generation != settings.generation && now_s >= settings.old_until_s)
    return std::nullopt;
  return terms;
}

// A heartbeat over the limit is answered like any other: its lease does not end either.
void take_heartbeat(Lane& lane, const Burst& burst, unsigned i, const Message& message) noexcept {
  const ForwardingState& state = *burst.state;
  const link::HeartbeatSettings& settings = state.settings.heartbeats;
  const bool knows_tickets = settings.per_second != 0;
  auto terms = knows_tickets ? terms_of_ticket(lane, burst, message) : std::nullopt;
  // Until the tables are whole, a missing route proves nothing. A wrong ticket does.
  const bool can_tell = state.control_plane_synced || (knows_tickets && !terms);
  // The route of a standby leads to its first router, so there the ticket alone vouches for it.
  if (terms &&
      !(burst.guard && (terms->standby != 0 || is_registered_sender(lane, burst, i, message))))
    terms.reset();
  const auto party = [&] { return party_of_sender(lane, burst, message, terms.has_value()); };
  HeartbeatReply reply;
  DropReason dropped = DropReason::kCount;
  if (!terms) {
    if (!lane.limits.refusals.allow(burst.now_tsc, party))
      return drop(lane, burst, i, DropReason::kPuntLimited, TraceStage::kPolice);
    reply.state = HeartbeatState::kRegister;
  } else if (state.control_plane_synced) {
    if (!lane.limits.heartbeats.allow(burst.now_tsc, party)) {
      dropped = DropReason::kPuntLimited;
      report_dropped(lane, *burst.state, message.envelope, burst.now_ns);
    } else if (!pass_on(lane, beat_of(lane, burst, i, message, terms->standby != 0))) {
      dropped = DropReason::kPuntFull;
    }
    if (terms->generation != settings.generation) {
      reply.wait_ms = static_cast<std::uint32_t>(std::clamp<std::uint64_t>(
          (settings.old_until_s * kNsPerSecond - burst.now_ns) / kNsPerMs, 1, UINT32_MAX));
    }
  }
  // An agent that must register is told so even now, or it would believe that it has a lease.
  if (!can_tell || (terms && state.control_plane_stalled))
    reply = {.state = HeartbeatState::kNoControlPlane};
  reply_in_place(lane, burst, i, message, reply, dropped);
}

void hand_to_manager(Lane& lane, const Burst& burst, unsigned i) noexcept {
  ++lane.tally.punted;
  lane.manager_has_work = true;
  trace_end(lane, burst, i, {.stage = TraceStage::kPolice, .verdict = Verdict::kPunt});
}

// Reports have a limit of their own, and leave three quarters of the ring to requests. The control
// plane checks that the ticket's holder is still registered.
void take_report(Lane& lane, const Burst& burst, unsigned i, const Message& message) noexcept {
  const Envelope& envelope = message.envelope;
  const auto terms = read_ticket(
      lane.desk.report_key,
      {envelope.source, message.sender.address, message.sender.udp_port, envelope.tenant.get()},
      envelope.destination);
  const bool is_proven = terms && burst.now_ns / kNsPerSecond < terms->until_s;
  const auto party = [&] { return party_of_sender(lane, burst, message, is_proven); };
  const auto refuse = [&](DropReason reason) { drop(lane, burst, i, reason, TraceStage::kPolice); };
  const auto answer = [&](HeartbeatState state, DropReason dropped) {
    reply_in_place(lane, burst, i, message, {.state = state}, dropped);
  };
  if (!is_proven) {
    if (!lane.limits.report_refusals.allow(burst.now_tsc, party))
      return refuse(DropReason::kSourceDenied);
    return answer(HeartbeatState::kRegister, DropReason::kSourceDenied);
  }
  if (envelope.payload_length.get() > kMaxReportBytes) return refuse(DropReason::kPuntTooBig);
  for (std::uint32_t cost = link::report_cost(envelope.payload_length.get()); cost != 0; --cost)
    if (!lane.limits.reports.allow(burst.now_tsc, party)) return refuse(DropReason::kReportLimited);
  if (!burst.state->control_plane_synced || burst.state->control_plane_stalled)
    return answer(HeartbeatState::kNoControlPlane, DropReason::kCount);
  rte_mbuf* frame = lane.batch.frame[i];
  mark_headers(*frame, lane.batch.parsed(i));
  rte_ring* ring = lane.config.exits.to_control;
  if (ring == nullptr || rte_ring_count(ring) > rte_ring_get_capacity(ring) / 4 ||
      rte_ring_sp_enqueue(ring, frame) != 0) {
    return refuse(DropReason::kReportLimited);
  }
  hand_to_manager(lane, burst, i);
}

// Drops a request for which there is no room, and tells its sender when to come back.
void turn_away(Lane& lane, const Burst& burst, unsigned i, const Message& message, bool is_known,
               DropReason reason) noexcept {
  const std::uint32_t party = party_of_sender(lane, burst, message, is_known);
  if (is_known) report_dropped(lane, *burst.state, message.envelope, burst.now_ns);
  if (!understands_busy(message.envelope) ||
      !lane.limits.refusals.allow(burst.now_tsc, [party] { return party; })) {
    return drop(lane, burst, i, reason, TraceStage::kPolice);
  }
  // Turns follow each other as if newcomers had the whole limit. Who comes back too early is only
  // told again; too late, and the limit would go unused after a burst of known agents.
  const std::uint64_t per_second = burst.state->settings.punts_per_second;
  const std::uint32_t wait_ms =
      is_known ? WaitingLines::kKnownMs : lane.limits.waiting.join(party, per_second, burst.now_ns);
  reply_in_place(lane, burst, i, message, {.state = HeartbeatState::kBusy, .wait_ms = wait_ms},
                 reason);
}

}  // namespace

void excuse_discarded(Lane& lane, const ForwardingState& state, const Message& message,
                      std::uint64_t now_ns) noexcept {
  const Envelope& envelope = message.envelope;
  const auto type = static_cast<MessageType>(envelope.type);
  const TicketHolder holder{envelope.source, message.sender.address, message.sender.udp_port,
                            envelope.tenant.get()};
  const bool is_proven =
      type == MessageType::kHeartbeat
          ? read_ticket(lane.desk.ticket_key, holder, envelope.destination).has_value()
          : type == MessageType::kRegister && is_of_its_tenant(*lane.config.tables, state, message);
  if (is_proven) report_dropped(lane, state, envelope, now_ns);
}

void punt(Lane& lane, const Burst& burst, unsigned i, const Message& message) noexcept {
  if (is_report(message.envelope) && burst.state->settings.heartbeats.reports != 0)
    return take_report(lane, burst, i, message);
  if (message.envelope.type == std::to_underlying(MessageType::kHeartbeat))
    return take_heartbeat(lane, burst, i, message);
  rte_mbuf* frame = lane.batch.frame[i];
  const Parsed parsed = lane.batch.parsed(i);
  if (!burst.state->control_plane_connected)
    return drop(lane, burst, i, DropReason::kNoControlPlane, TraceStage::kPolice);
  if (parsed.udp_bytes - sizeof(UdpHeader) > sizeof(link::Slot::data))
    return drop(lane, burst, i, DropReason::kPuntTooBig, TraceStage::kPolice);
  const bool is_known = is_registered_sender(lane, burst, i, message);
  const std::uint32_t party = party_of_sender(lane, burst, message, is_known);
  if (!lane.limits.requests.allow(is_known, party, burst.now_tsc))
    return turn_away(lane, burst, i, message, is_known, DropReason::kPuntLimited);
  mark_headers(*frame, parsed);
  rte_ring* ring = lane.config.exits.to_control;
  if (!has_place(ring, lane.desk.ring, [party] { return party; }) ||
      rte_ring_sp_enqueue(ring, frame) != 0) {
    return turn_away(lane, burst, i, message, is_known, DropReason::kPuntFull);
  }
  hand_to_manager(lane, burst, i);
}

}  // namespace sluice::dataplane
