#include "dataplane/pipeline/verdicts.hpp"

#include <rte_ring.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <utility>

#include "dataplane/pipeline/active_rules.hpp"
#include "dataplane/pipeline/dead_letter.hpp"
#include "dataplane/pipeline/hold_deadline.hpp"
#include "dataplane/pipeline/notice.hpp"
#include "dataplane/pipeline/police.hpp"
#include "dataplane/pipeline/rewrite.hpp"
#include "dataplane/pipeline/turn_around.hpp"
#include "sluice/wire/content.hpp"
#include "sluice/wire/terms.hpp"

namespace sluice::dataplane {
namespace {

using link::TraceStage;
using link::Verdict;

bool give(rte_ring* ring, rte_mbuf* frame) noexcept {
  return ring != nullptr && rte_ring_sp_enqueue(ring, frame) == 0;
}

Envelope envelope_of(const rte_mbuf& frame, const Parsed& parsed) noexcept {
  return load<Envelope>(frame_start(frame) + parsed.envelope_offset());
}

std::uint16_t tenant_at(const Lane& lane, unsigned i) noexcept {
  return header_at<Envelope>(lane.batch.envelope[i]).tenant.get();
}

// Sends a notice in the frame's own buffer if the sender gets one, and returns true. If it returns
// false, the caller still owns the frame.
bool notify(Lane& lane, const Burst& burst, rte_mbuf* frame, const Parsed& parsed,
            DropReason reason) noexcept {
  const NoticeReason told = info(reason).notice;
  if (told == NoticeReason::kNone || !parsed.has_envelope) return false;
  const Envelope envelope = envelope_of(*frame, parsed);
  if (!wants_notice(envelope) || (burst.usable_ports >> burst.ingress & 1) == 0) return false;
  if (!lane.limits.notices.allow(burst.now_tsc,
                                 [&] { return party_of(lane, burst, *frame, parsed); })) {
    ++lane.tally.notices_limited;
    return false;
  }
  if (!make_notice(*frame, parsed, *burst.state, told, burst.now_ns)) return false;
  ++lane.tally.of(FrameRole::kNotice);
  lane.egress.add(burst.ingress, frame, frame->pkt_len,
                  Egress::tag(burst.ingress, FrameRole::kNotice, envelope.traffic_class()));
  return true;
}

// Keeps a dropped message as a dead letter, sends it back as a notice, or frees it.
void dispose(Lane& lane, const Burst& burst, rte_mbuf* frame, const Parsed& parsed,
             DropReason reason) noexcept {
  if (bury(lane, burst, frame, parsed, reason)) return;
  if (!notify(lane, burst, frame, parsed, reason)) rte_pktmbuf_free(frame);
}

// Records the beginning of an invalid message, which `sluice drops` shows.
void note_wrong_start(const Lane& lane, const Burst& burst, const rte_mbuf& frame,
                      const Parsed& parsed) noexcept {
  constexpr std::uint64_t kNoted = std::uint64_t{1} << 56;
  const auto start = load<std::uint64_t>(frame_start(frame) + parsed.envelope_offset());
  std::atomic_ref(lane.config.counters->port[burst.ingress].wrong_start)
      .store((start & (kNoted - 1)) | kNoted, std::memory_order_relaxed);
}

struct Reasons {
  std::uint32_t token = 0;  // of the running trace; 0: none
  bool flagged = false;
};

void begin_trace(Lane& lane, const Burst& burst, unsigned slot, const rte_mbuf& frame,
                 std::uint16_t tenant, Reasons why) noexcept {
  lane.trace.begin(slot,
                   {.received_ns = burst.now_ns,
                    .received_tsc = burst.now_tsc,
                    .token = why.token,
                    .tenant = tenant,
                    .flagged = why.flagged,
                    .ingress_port = burst.ingress,
                    .worker = lane.config.worker,
                    .frame_bytes = static_cast<std::uint16_t>(frame.pkt_len)},
                   frame_start(frame), frame.data_len);
}

// Sends a finished record to the manager. If the ring is full, the record is lost. A running trace
// then records another message in its place, because it ends only when the manager has all records.
void send_record(Lane& lane, const Burst& burst, unsigned slot) noexcept {
  if (lane.trace.finish(slot)) {
    link::add(lane.config.counters->traced, 1);
  } else if (lane.trace.has_token(slot)) {
    burst.trace->give_back();
  }
  lane.manager_has_work = true;
}

bool has_trace_flag(const rte_mbuf& frame, const Parsed& parsed) noexcept {
  return parsed.has_envelope &&
         (frame_start(frame)[parsed.envelope_offset() + offsetof(Envelope, flags)] &
          message_flag::kTrace) != 0;
}

// Messages of senders that are not proven can name any tenant. Those of all workers together get
// half of a tenant's records, so that the other half is left for it in manager and control plane.
bool may_leave_record(Lane& lane, const Burst& burst, const rte_mbuf& frame,
                      const Parsed& parsed) noexcept {
  const std::uint16_t per_second = burst.state->settings.flagged_per_second;
  if (per_second == 0 || !has_trace_flag(frame, parsed)) return false;
  const std::uint32_t party = party_of(lane, burst, frame, parsed);
  if (party < kTenantParties) return lane.limits.flagged.take(party, burst.now_ns, per_second);
  const int for_others = std::max(per_second / 2, 1);
  return lane.limits.flagged.take(kTenantParties, burst.now_ns,
                                  static_cast<std::uint16_t>(for_others));
}

// Traces frame i, which is no valid message. A frame without an envelope matches only a filter that
// accepts any id.
void trace_refused(Lane& lane, const Burst& burst, unsigned i, const Parsed& parsed) noexcept {
  static_assert(TraceRecorder::kSlots == kMaxBurst);
  const rte_mbuf& frame = *lane.batch.frame[i];
  const Envelope envelope = parsed.has_envelope ? envelope_of(frame, parsed) : Envelope{};
  Reasons why{.flagged = may_leave_record(lane, burst, frame, parsed)};
  if (burst.trace != nullptr && burst.trace->matches(envelope.source, envelope.destination) &&
      burst.trace->claim()) {
    why.token = burst.trace->token();
  }
  if (why.token == 0 && !why.flagged) return;
  begin_trace(lane, burst, i, frame, envelope.tenant.get(), why);
  lane.trace.step(i, {.stage = TraceStage::kClassify,
                      .verdict = Verdict::kDrop,
                      .reason = parsed.reason,
                      .detail = parsed.has_envelope ? parsed.envelope_offset() : 0});
  send_record(lane, burst, i);
}

void begin_message_trace(Lane& lane, const Burst& burst, unsigned i, const Envelope& envelope,
                         Reasons why) noexcept {
  Batch& batch = lane.batch;
  batch.traced |= std::uint64_t{1} << i;
  begin_trace(lane, burst, i, *batch.frame[i], envelope.tenant.get(), why);
  lane.trace.step(i, {.stage = TraceStage::kClassify,
                      .verdict = Verdict::kForward,
                      .detail = batch.parsed(i).envelope_offset()});
}

std::uint32_t terms_for(Lane& lane, const Burst& burst, const Envelope& asking) noexcept {
  const Tables& tables = *lane.config.tables;
  Action route;
  if (burst.routes != nullptr) burst.routes->lookup_burst(&asking.source, 1, &route);
  if (route.kind() != ActionKind::kAdjacency || route.tenant() != asking.tenant.get()) return 0;
  // Pairs with the release store that published the rules.
  const ActiveRules* rules = tables.rules.load(std::memory_order_acquire);
  std::uint32_t given = AdjacencyTable::mtu(tables.adjacencies.at(route.index()));
  if (rules == nullptr || rules->set().has_rules(asking.tenant.raw()) == 0)
    given |= terms::kNoRules;
  const Tenants& tenants = *burst.state->tenants;
  if (meter_of(lane, tenants, tenants.index_of(route.tenant())) == nullptr) given |= terms::kNoRate;
  return given;
}

}  // namespace

void begin_flagged_trace(Lane& lane, const Burst& burst, unsigned i) noexcept {
  const rte_mbuf& frame = *lane.batch.frame[i];
  const Parsed parsed = lane.batch.parsed(i);
  if (!may_leave_record(lane, burst, frame, parsed)) return;
  begin_message_trace(lane, burst, i, envelope_of(frame, parsed), {.flagged = true});
}

void begin_traces(Lane& lane, const Burst& burst) noexcept {
  Batch& batch = lane.batch;
  const std::uint32_t token = burst.trace->token();
  for (std::uint64_t left = batch.messages; left != 0; left &= left - 1) {
    const auto i = static_cast<unsigned>(std::countr_zero(left));
    const Envelope envelope = envelope_of(*batch.frame[i], batch.parsed(i));
    // Link probes arrive all the time, and would soon end a trace of any message.
    if (envelope.type == static_cast<std::uint8_t>(MessageType::kLinkProbe)) continue;
    if (!burst.trace->matches(envelope.source, envelope.destination)) continue;
    if (!burst.trace->claim()) return;
    if (is_traced(lane, i)) {
      lane.trace.set_token(i, token);
    } else {
      begin_message_trace(lane, burst, i, envelope, {.token = token});
    }
  }
}

void trace_step(Lane& lane, unsigned i, const TraceRecorder::Step& step) noexcept {
  if (is_traced(lane, i)) lane.trace.step(i, step);
}

void trace_end(Lane& lane, const Burst& burst, unsigned i,
               const TraceRecorder::Step& step) noexcept {
  if (!is_traced(lane, i)) return;
  lane.trace.step(i, step);
  send_record(lane, burst, i);
}

void drop(Lane& lane, const Burst& burst, unsigned i, DropReason reason,
          TraceStage stage) noexcept {
  rte_mbuf* frame = lane.batch.frame[i];
  trace_end(lane, burst, i, {.stage = stage, .verdict = Verdict::kDrop, .reason = reason});
  lane.tally.drop(reason);
  dispose(lane, burst, frame, lane.batch.parsed(i), reason);
}

void drop_frame(Lane& lane, const Burst& burst, unsigned i, const Parsed& parsed) noexcept {
  rte_mbuf* frame = lane.batch.frame[i];
  if (burst.trace != nullptr || has_trace_flag(*frame, parsed)) [[unlikely]]
    trace_refused(lane, burst, i, parsed);
  if (parsed.reason == DropReason::kBadVersion) note_wrong_start(lane, burst, *frame, parsed);
  lane.tally.drop(parsed.reason);
  dispose(lane, burst, frame, parsed, parsed.reason);
}

void hold(Lane& lane, const Burst& burst, unsigned i) noexcept {
  rte_mbuf* frame = lane.batch.frame[i];
  mark_headers(*frame, lane.batch.parsed(i));
  if (!burst.released) set_hold_deadline(*frame, kNotHeldBefore);
  const auto party = [&] { return party_of_tenant(*burst.state->tenants, tenant_at(lane, i)); };
  rte_ring* ring = lane.config.exits.to_hold;
  if (!has_place(ring, lane.hold_ring, party, lane.most_to_hold) || !give(ring, frame)) {
    lane.negative.forget(lane.batch.to.id[i]);
    return drop(lane, burst, i, DropReason::kHoldFull, TraceStage::kResolve);
  }
  ++lane.tally.held;
  lane.manager_has_work = true;
  trace_end(lane, burst, i, {.stage = TraceStage::kResolve, .verdict = Verdict::kHold});
}

void hold_unknown(Lane& lane, const Burst& burst, unsigned i) noexcept {
  const Id& id = lane.batch.to.id[i];
  switch (lane.negative.on_miss(id, burst.now_tsc, lane.hold_times, tenant_at(lane, i))) {
    case MissVerdict::kHold:
      return hold(lane, burst, i);
    case MissVerdict::kHoldFull:
      return drop(lane, burst, i, DropReason::kHoldFull, TraceStage::kResolve);
    case MissVerdict::kUnknown:
      link::add(lane.config.counters->negative_hits, 1);
      return drop(lane, burst, i, DropReason::kUnknownDestination, TraceStage::kResolve);
  }
}

void answer_echo(Lane& lane, const Burst& burst, unsigned i) noexcept {
  if ((burst.usable_ports >> burst.ingress & 1) == 0) {
    return drop(lane, burst, i, DropReason::kPortDown, TraceStage::kPolice);
  }
  rte_mbuf* frame = lane.batch.frame[i];
  const Parsed parsed = lane.batch.parsed(i);
  std::uint8_t* start = frame_start(*frame);
  std::uint8_t* at = start + parsed.envelope_offset();
  auto envelope = load<Envelope>(at);
  const std::uint64_t before = checksum_add(at, offsetof(Envelope, destination));
  if (envelope.message_type.get() == agent_frame::kMessageType && envelope.sequence.get() == 0)
    envelope.sequence.set(terms_for(lane, burst, envelope));
  envelope.type = std::to_underlying(MessageType::kEchoReply);
  envelope.hop_limit = kFirstHopLimit;
  std::swap(envelope.source, envelope.destination);
  store(at, envelope);
  const std::uint64_t after = checksum_add(at, offsetof(Envelope, destination));

  const std::uint16_t from = load<UdpHeader>(start + parsed.udp_offset()).source_port.get();
  const std::uint16_t to = answer_port(*burst.state, start, parsed);
  turn_around(start, parsed, parsed.udp_bytes, to);
  std::uint8_t* field = start + parsed.udp_offset() + offsetof(UdpHeader, checksum);
  const auto checksum = load<std::uint16_t>(field);
  if (checksum != 0) {
    store(field, updated_checksum(checksum, before + Big16(from).raw(), after + Big16(to).raw()));
  }
  set_frame(*frame, start, parsed.frame_bytes());
  if (is_traced(lane, i)) lane.trace.after(i, start, parsed.frame_bytes(), burst.ingress);
  trace_end(lane, burst, i,
            {.stage = TraceStage::kRewrite, .verdict = Verdict::kAnswer, .detail = burst.ingress});
  ++lane.tally.of(FrameRole::kAnswer);
  lane.egress.add(burst.ingress, frame, frame->pkt_len,
                  Egress::tag(burst.ingress, FrameRole::kAnswer, envelope.traffic_class()));
}

void flush_host(Lane& lane) noexcept {
  const unsigned n = std::exchange(lane.for_host_count, 0);
  if (n == 0) return;
  // A flood from very many addresses could fill the ring, so the last places are shared by port.
  constexpr unsigned kSharedByPort = 16;
  const auto party = [&](const rte_mbuf& frame) -> std::uint32_t {
    if (rte_ring_free_count(lane.config.exits.to_host) < kSharedByPort) return port_of(lane, frame);
    return party_of_address(FrameStart(frame_start(frame), frame.data_len).source,
                            lane.config.seed);
  };
  const unsigned refused =
      enqueue_fairly(lane.config.exits.to_host, lane.host_ring, lane.for_host.data(), n, party);
  lane.tally.to_host += n - refused;
  lane.tally.to_host_dropped += refused;
  if (refused != n) lane.manager_has_work = true;
  for (unsigned i = 0; i < refused; ++i)
    rte_pktmbuf_free(lane.for_host[i]);
}

}  // namespace sluice::dataplane
