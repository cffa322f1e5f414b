// Internals of the bridge, shared by its files: control_bridge.cpp (turn, traces, injects),
// bridge_requests.cpp (punts, heartbeats), bridge_reports.cpp, bridge_hold.cpp (the hold queue's
// sink), bridge_dead.cpp (dead letters). Manager thread only.
#pragma once

#include <array>
#include <deque>
#include <optional>
#include <string_view>

#include "dataplane/apply/control_bridge.hpp"
#include "dataplane/apply/frames.hpp"
#include "dataplane/apply/transmitter.hpp"
#include "dataplane/pipeline/decide.hpp"
#include "dataplane/table/request_meter.hpp"
#include "dataplane/table/tables.hpp"
#include "dataplane/table/trace_quota.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/fair_share.hpp"
#include "sluice/base/random.hpp"
#include "sluice/base/rate_limit.hpp"

namespace sluice::dataplane {

inline constexpr unsigned kBridgeBurst = 64;  // frames that are taken from a worker's ring at once

struct BeatBatch {  // for one slot
  std::uint32_t count = 0;
  std::array<link::Beat, link::kBeatsPerSlot> beat;
};

struct ControlBridge::State final : HoldSink {
  BridgeOptions options;
  EventSender& events;
  link::WorkerCounters& counters;  // the manager's
  HoldQueue hold;
  link::Settings settings{};
  FairRate notices;
  FairRate discoveries;

  link::Region* region = nullptr;
  std::optional<link::RingProducer<link::Slot, link::PuntRing::capacity>> punts;
  std::optional<link::RingConsumer<link::Slot, link::InjectRing::capacity>> injects;
  std::uint64_t punts_lost = 0;
  std::uint64_t injects_lost = 0;
  RateLimit inject_log{1, kNsPerSecond};
  FairRate denied_events;
  bool punted = false;
  bool corrupt = false;
  std::uint32_t trace_token = 0;
  std::uint32_t trace_left = 0;  // records still to come; 0: no trace is running
  std::uint32_t trace_count = 0;
  TraceQuota flagged;                   // over all workers
  std::uint64_t to_wake = 0;            // bit per worker with new entries in its rings
  Transmitter transmitter;              // for injected messages
  std::deque<link::Slot> dead_letters;  // for the control plane
  FairShare dead_share;                 // of dead_letters
  TraceQuota dead_quota;
  FairShare known_slots;  // of `punts`
  FairShare newcomer_slots;
  WaitingLines lines;
  std::uint64_t seed = load<std::uint64_t>(random_bytes<8>().data());  // for party_of_address()
  std::deque<BeatBatch> beats;                                         // for the control plane
  std::uint64_t beats_due_ns = 0;        // when they have waited long enough
  std::deque<std::uint64_t> beat_slots;  // positions in `punts` that may be unread
  std::deque<link::Slot> reports;        // for the control plane
  std::uint64_t reports_due_ns = 0;
  std::uint64_t now_ns = 0;        // monotonic clock at the start of this turn
  std::uint64_t realtime_now = 0;  // wall clock at the start of this turn

  State(const BridgeOptions& o, EventSender& e);

  // These return true if entries are left for the next turn.
  bool take_held(const WorkerContext& worker);
  bool take_punts(const WorkerContext& worker);
  bool take_beats(const WorkerContext& worker);
  bool take_traces(const WorkerContext& worker);
  bool take_injects();
  void take_all_held(const WorkerContext& worker);
  void take_denied(const WorkerContext& worker);
  bool take_loads(const WorkerContext& worker);
  void hold_or_release(rte_mbuf* frame, std::uint16_t worker);
  void drop_handed_over(const WorkerContext& worker);
  void punt(rte_mbuf* frame, const WorkerContext& worker);
  bool admit_request(rte_mbuf* frame, const WorkerContext& worker);
  std::uint32_t free_slots();
  bool takes_beats() const;  // whether the connected control plane does
  BeatBatch& open_batch();
  void add_beat(const link::Beat& beat);
  void send_beats();
  bool takes_reports() const;
  void add_report(const link::SlotHeader& header, const std::uint8_t* message);
  void send_reports(bool at_once);
  void lose_punt();
  link::Slot* next_slot();
  void forward_trace(link::TimedTrace trace);
  bool send_trace(const link::TimedTrace& trace);
  void inject(const link::Slot& slot, const link::SlotHeader& header);
  void lose_inject(std::string_view why);
  void wake_workers();

  void keep_dead_letter(const rte_mbuf& frame, DropReason reason);
  bool is_from_its_source(const rte_mbuf& frame) const;
  void send_dead_letters();
  void replay(const link::Slot& slot, const link::SlotHeader& header);
  DropReason send_again(const link::SlotHeader& header, const std::uint8_t* bytes);
  DropReason send_to_all(const Message& message, const std::uint8_t* bytes, std::uint32_t size);
  DropReason send_to(const Target& target, const std::uint8_t* message, std::uint32_t bytes);

  // Decides where a message goes now, without a check of its sender.
  Decision decide_now(const Message& message, std::uint32_t usable_ports) const;
  Surroundings surroundings(std::uint32_t usable_ports) const;
  Action route_of(const Message& message) const;
  // Returns what the worker's pipeline would currently do with a held message.
  Decision outlook(const rte_mbuf& frame, std::uint16_t worker) const;
  // Returns when to drop the message, on the clock of now_ns. The first call stores this time in
  // the frame.
  std::uint64_t deadline_of(rte_mbuf& frame, const Envelope& envelope) const;
  std::uint16_t ingress(const rte_mbuf& frame) const;  // port index
  std::uint32_t party_of(const rte_mbuf& frame) const;
  void tell_sender(rte_mbuf* frame, std::uint16_t worker, std::uint16_t port, DropReason reason);

  // Functions of HoldSink.
  bool release(void* message, std::uint16_t worker) override;
  void drop(void* message, std::uint16_t worker, HoldDrop why) override;
  bool discover(const Id& destination, void* message) override;
  bool waits_on(void* message, std::uint16_t worker) override;
};

inline std::optional<MessageView> view_of(const rte_mbuf& frame) {
  if (frame.nb_segs != 1) return std::nullopt;
  return view_message(rte_pktmbuf_mtod(&frame, const std::uint8_t*), frame.data_len, frame.l2_len,
                      frame.l3_len);
}

}  // namespace sluice::dataplane
