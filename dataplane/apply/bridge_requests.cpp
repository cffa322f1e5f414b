// The bridge's handling of what agents send to the control plane: requests and short heartbeats.
// Both share the ring of slots. Heartbeats get the free slots first, but fewer than half of all;
// newcomers must leave some to the agents that the router knows.
#include <rte_ring.h>
#include <rte_ring_elem.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>

#include "dataplane/apply/bridge_state.hpp"
#include "dataplane/pipeline/notice.hpp"
#include "dataplane/pipeline/police.hpp"
#include "dataplane/table/party.hpp"
#include "sluice/wire/heartbeat.hpp"

namespace sluice::dataplane {

namespace {

constexpr unsigned kPuntsPerTurn = 256;
constexpr unsigned kBeatSlotsPerTurn = 256;
constexpr std::size_t kMostBeatSlots = 448;      // in the ring
constexpr std::size_t kMostBeatBatches = 16384;  // that wait for it: 32 MiB
constexpr std::uint32_t kSlotsForKnown = 128;
// Waking the control plane costs it as much as a hundred heartbeats, so they wait for each other.
constexpr std::uint64_t kBeatsWaitNs = 20 * kNsPerMs;
constexpr std::size_t kEnoughBeatBatches = 128;

}  // namespace

// ---- requests ----------------------------------------------------------------------------------

bool ControlBridge::State::takes_beats() const {
  const ForwardingState& state = *options.tables->forwarding.load(std::memory_order_relaxed);
  return punts && state.control_plane_synced && state.settings.heartbeats.per_second != 0;
}

bool ControlBridge::State::take_punts(const WorkerContext& worker) {
  if (worker.rings.to_control == nullptr) return false;
  std::array<void*, kBridgeBurst> frames;
  for (unsigned done = 0; done < kPuntsPerTurn; done += kBridgeBurst) {
    const unsigned n =
        rte_ring_sc_dequeue_burst(worker.rings.to_control, frames.data(), kBridgeBurst, nullptr);
    for (unsigned i = 0; i < n; ++i)
      punt(static_cast<rte_mbuf*>(frames[i]), worker);
    if (n < kBridgeBurst) return false;
  }
  return true;
}

void ControlBridge::State::punt(rte_mbuf* frame, const WorkerContext& worker) {
  const auto view = view_of(*frame);
  const auto* bytes = rte_pktmbuf_mtod(frame, const std::uint8_t*);
  const std::uint16_t port = ingress(*frame);
  const Envelope envelope = view ? load<Envelope>(bytes + view->offset) : Envelope{};
  if (view && is_report(envelope)) {
    add_report(punt_header(bytes, frame->l2_len, frame->l3_len, *view, port, realtime_now),
               bytes + view->offset);
    return rte_pktmbuf_free(frame);
  }
  // An agent's last report counts only while it is registered.
  if (envelope.type == std::to_underlying(MessageType::kUnregister)) send_reports(true);
  const bool fits = view && view->bytes <= sizeof(link::Slot::data);
  const bool is_marked = takes_beats();  // an older control plane would refuse the marks
  if (fits && is_marked && !admit_request(frame, worker)) return;
  link::Slot* slot = fits ? next_slot() : nullptr;
  if (slot != nullptr && view && punts) {
    const bool is_guarded =
        options.tables->forwarding.load(std::memory_order_relaxed)->port[port].source_guard;
    slot->header = punt_header(bytes, frame->l2_len, frame->l3_len, *view, port, realtime_now);
    if (is_marked)
      slot->header.detail = link::kFairlyMetered | (is_guarded ? link::kGuardedPort : 0);
    std::memcpy(slot->data.data(), bytes + view->offset, view->bytes);
    punts->commit(1);
    punted = true;
  } else {
    lose_punt();
  }
  rte_pktmbuf_free(frame);
}

// Returns whether the request may have a slot. If not, it has been answered or freed.
bool ControlBridge::State::admit_request(rte_mbuf* frame, const WorkerContext& worker) {
  constexpr std::uint32_t kSlots = link::PuntRing::capacity;
  const std::uint32_t free = free_slots();
  if (!FairShare::is_tight(free, kSlots)) {
    return known_slots.admit(0, free, kSlots) && newcomer_slots.admit(0, free, kSlots);
  }
  const ForwardingState& state = *options.tables->forwarding.load(std::memory_order_relaxed);
  const Routes* routes = options.tables->routes.load(std::memory_order_relaxed);
  const Message message = read_message(rte_pktmbuf_mtod(frame, const std::uint8_t*),
                                       parsed_of_held(*frame), ingress(*frame));
  const Envelope& envelope = message.envelope;
  const bool is_known =
      routes != nullptr &&
      source_matches(*options.tables, routes->find(envelope.source), message.ingress,
                     message.sender.address, message.sender.udp_port, envelope.tenant.get());
  const std::uint32_t party = is_known ? party_of_tenant(*state.tenants, envelope.tenant.get())
                                       : party_of_address(message.sender.address, seed);
  if (is_known ? known_slots.admit(party, free, kSlots)
               : newcomer_slots.admit(party, free - std::min(free, kSlotsForKnown), kSlots)) {
    return true;
  }
  lose_punt();
  if (is_known) add_beat(link::dropped_beat(envelope.source, envelope.tenant.get()));
  // A control plane that stands still is no reason to wait: agents should go to another router.
  if (understands_busy(envelope) && !state.control_plane_stalled) {
    const HeartbeatReply busy{
        .state = HeartbeatState::kBusy,
        .leaving = settings.heartbeats.leaving != 0,
        .wait_ms = is_known ? WaitingLines::kKnownMs
                            : lines.join(party, settings.punts_per_second, now_ns)};
    if (worker.rings.transmit != nullptr &&
        make_answer(*frame, parsed_of_held(*frame), state,
                    make_heartbeat_reply(envelope, state.router_id, busy, realtime_now)) &&
        rte_ring_free_count(worker.rings.transmit) > rte_ring_count(worker.rings.transmit) &&
        rte_ring_sp_enqueue(worker.rings.transmit, frame) == 0) {
      link::add(counters.port[message.ingress].notices, 1);
      to_wake |= std::uint64_t{1} << worker.index;
      return false;
    }
  }
  rte_pktmbuf_free(frame);
  return false;
}

std::uint32_t ControlBridge::State::free_slots() {
  bool ok = true;
  const std::uint32_t free = punts ? punts->free_slots(ok) : 0;
  corrupt = corrupt || !ok;
  return free;
}

// ---- short heartbeats --------------------------------------------------------------------------

// Returns the last batch, which has room. If too many wait, the oldest are lost: their agents'
// later heartbeats are worth more.
BeatBatch& ControlBridge::State::open_batch() {
  if (beats.empty()) beats_due_ns = now_ns + kBeatsWaitNs;
  if (!beats.empty() && beats.back().count < beats.back().beat.size()) return beats.back();
  if (beats.size() == kMostBeatBatches) {
    beats.pop_front();
    beats.front().beat[0] = {};
    beats.front().beat[0].kind = link::BeatKind::kLost;
  }
  return beats.emplace_back();
}

void ControlBridge::State::add_beat(const link::Beat& beat) {
  BeatBatch& batch = open_batch();
  batch.beat[batch.count++] = beat;
}

bool ControlBridge::State::take_beats(const WorkerContext& worker) {
  rte_ring* ring = worker.rings.beats;
  for (unsigned done = 0; ring != nullptr && rte_ring_empty(ring) == 0; ++done) {
    if (done == kBeatSlotsPerTurn) return true;
    BeatBatch& batch = open_batch();
    batch.count +=
        rte_ring_sc_dequeue_burst_elem(ring, &batch.beat[batch.count], sizeof(link::Beat),
                                       link::kBeatsPerSlot - batch.count, nullptr);
  }
  return false;
}

void ControlBridge::State::send_beats() {
  if (beats.empty()) return;
  if (!punts || !takes_beats()) return beats.clear();
  auto& ring = *punts;
  if (now_ns < beats_due_ns && beats.size() < kEnoughBeatBatches) return;
  std::uint32_t free = free_slots();
  const std::uint64_t consumed = ring.produced() + free - link::PuntRing::capacity;
  while (!beat_slots.empty() && beat_slots.front() < consumed)
    beat_slots.pop_front();
  for (; !beats.empty() && free != 0 && beat_slots.size() < kMostBeatSlots; --free) {
    link::Slot* slot = next_slot();
    if (slot == nullptr) break;
    slot->header = {};
    slot->header.kind = link::SlotKind::kBeats;
    slot->header.bytes = static_cast<std::uint32_t>(beats.front().count * sizeof(link::Beat));
    std::memcpy(slot->data.data(), beats.front().beat.data(), slot->header.bytes);
    beat_slots.push_back(ring.produced());
    ring.commit(1);
    punted = true;
    beats.pop_front();
  }
  beats_due_ns = now_ns;  // for the rest
}

}  // namespace sluice::dataplane
