#include "dataplane/apply/control_bridge.hpp"

#include <rte_ring_elem.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstring>
#include <utility>

#include "dataplane/apply/bridge_state.hpp"
#include "dataplane/pipeline/pipeline.hpp"
#include "dataplane/table/party.hpp"

namespace sluice::dataplane {

namespace {

constexpr unsigned kTracesPerTurn = 64;
constexpr unsigned kLoadsPerTurn = 1024;
constexpr unsigned kDeniedPerSecond = 100;
constexpr unsigned kInjectsPerTurn = 128;
constexpr std::uint32_t kHeldPerTurn = 1024;
// Held messages may use at most half of the buffers, so that reception always has some.
constexpr std::uint32_t kHeldShare = 2;

// Allows a tenth of the actions per second at once. 0 per second allows none.
void set_rate(FairRate& limit, std::uint32_t per_second) {
  limit.set(per_second, per_second / 10, kNsPerSecond);
}

bool waiting(const rte_ring* ring) {
  return ring != nullptr && rte_ring_empty(ring) == 0;
}

}  // namespace

ControlBridge::State::State(const BridgeOptions& o, EventSender& e)
    : options(o),
      events(e),
      counters(o.status->counters[link::kManagerCounters]),
      hold(o.mbufs / kHeldShare, *this),
      transmitter(options) {
  denied_events.set(kDeniedPerSecond, kDeniedPerSecond, kNsPerSecond);
}

ControlBridge::ControlBridge(const BridgeOptions& options, EventSender& events)
    : state_(std::make_unique<State>(options, events)) {}
ControlBridge::~ControlBridge() = default;

void ControlBridge::attach(link::Region& region) {
  State& s = *state_;
  s.region = &region;
  s.punts.emplace(region.punts);
  s.injects.emplace(region.injects);
  s.punts_lost = 0;
  s.beat_slots.clear();
  s.punted = s.corrupt = false;
}

void ControlBridge::detach() {
  State& s = *state_;
  s.region = nullptr;
  s.punts.reset();
  s.injects.reset();
  s.corrupt = false;  // the error was that of the old connection
  if (s.trace_left == 0) return;
  s.trace_left = 0;  // nobody reads the trace any more
  s.options.tables->publish(std::unique_ptr<const TraceFilter>());
}

ControlBridge::Progress ControlBridge::run(std::uint64_t now_ns) {
  State& s = *state_;
  s.now_ns = now_ns;
  s.realtime_now = realtime_ns();
  bool more = false;
  for (const WorkerContext* worker : s.options.workers)
    more |= s.take_beats(*worker);
  s.send_beats();
  for (const WorkerContext* worker : s.options.workers) {
    more |= s.take_held(*worker);
    more |= s.take_punts(*worker);
    more |= s.take_traces(*worker);
    s.take_denied(*worker);
    more |= s.take_loads(*worker);
  }
  s.send_reports(false);
  more |= s.take_injects();
  more |= s.hold.advance(now_ns, kHeldPerTurn);
  s.send_dead_letters();
  s.wake_workers();
  if (s.corrupt) return Progress::kCorrupt;
  return more ? Progress::kMore : Progress::kIdle;
}

void ControlBridge::State::wake_workers() {
  transmitter.wake_workers();
  wake(options, std::exchange(to_wake, 0));
}

link::Slot* ControlBridge::State::next_slot() {
  if (!punts) return nullptr;
  bool ok = true;
  link::Slot* slot = punts->reserve(ok);
  corrupt = corrupt || !ok;
  return slot;
}

void ControlBridge::State::lose_punt() {
  if (region == nullptr) return;
  // The control plane reads this counter for its metrics.
  std::atomic_ref(region->punts_lost).store(++punts_lost, std::memory_order_relaxed);
}

bool ControlBridge::State::take_traces(const WorkerContext& worker) {
  if (worker.rings.trace == nullptr) return false;
  link::TimedTrace trace;
  for (unsigned i = 0; i < kTracesPerTurn; ++i) {
    if (rte_ring_sc_dequeue_elem(worker.rings.trace, &trace, sizeof trace) != 0) return false;
    forward_trace(trace);
  }
  return true;
}

// Sends the record in the format that the connected control plane supports. Returns false if the
// ring is full.
bool ControlBridge::State::send_trace(const link::TimedTrace& trace) {
  link::Slot* slot = next_slot();
  if (slot == nullptr) return false;
  const bool timed = settings.flagged_per_second != 0;
  slot->header = {};
  slot->header.kind = timed ? link::SlotKind::kTimedTrace : link::SlotKind::kTrace;
  slot->header.bytes = timed ? sizeof trace : sizeof trace.record;
  std::memcpy(slot->data.data(), &trace, slot->header.bytes);
  punts->commit(1);
  punted = true;
  return true;
}

// Passes a record on. It can be for the running trace, for the message's trace flag, or for both.
// Records of flagged messages must never displace requests of agents, so they use only half of the
// ring.
void ControlBridge::State::forward_trace(link::TimedTrace trace) {
  const bool wanted = trace_left != 0 && trace.record.token == trace_token;
  if (!wanted) trace.record.token = 0;  // of a stopped trace, or of none
  const Tenants& tenants = *options.tables->forwarding.load(std::memory_order_relaxed)->tenants;
  bool ok = true;
  trace.flagged = trace.flagged != 0 && punts &&
                          punts->free_slots(ok) >= link::PuntRing::capacity / 2 &&
                          flagged.take(party_of_tenant(tenants, trace.tenant), now_ns,
                                       settings.flagged_per_second)
                      ? 1
                      : 0;
  corrupt = corrupt || !ok;
  if (!wanted && trace.flagged == 0) return;
  if (!send_trace(trace) && wanted) lose_punt();
  if (!wanted) return;
  if (--trace_left > 0) return;
  options.tables->publish(std::unique_ptr<const TraceFilter>());
  link::Event event{};
  event.kind = link::EventKind::kTraceDone;
  event.body.counted.count = trace_count;
  event.body.counted.sync_id_or_token = trace_token;
  events.send(event);
}

// Reports messages that source guard refused, unless they exceed the rate limit.
void ControlBridge::State::take_denied(const WorkerContext& worker) {
  if (worker.rings.denied == nullptr) return;
  DeniedSource denied;
  for (unsigned i = 0; i < kBridgeBurst; ++i) {
    if (rte_ring_sc_dequeue_elem(worker.rings.denied, &denied, sizeof denied) != 0) return;
    const auto party = [&] { return party_of_address(denied.what.address, 0); };
    if (region == nullptr || !denied_events.allow(now_ns, party)) continue;
    link::Event event{};
    event.kind = link::EventKind::kSourceDenied;
    event.body.source_denied = denied.what;
    events.send(event);
  }
}

// Stores the load that agents have reported.
bool ControlBridge::State::take_loads(const WorkerContext& worker) {
  if (worker.rings.loads == nullptr) return false;
  MemberTable& members = options.tables->members;
  std::array<LoadReport, kBridgeBurst> loads;
  for (unsigned done = 0; done < kLoadsPerTurn; done += kBridgeBurst) {
    const unsigned n = rte_ring_sc_dequeue_burst_elem(worker.rings.loads, loads.data(),
                                                      sizeof(LoadReport), kBridgeBurst, nullptr);
    for (unsigned i = 0; i < n; ++i) {
      const LoadReport& report = loads[i];
      if (const auto member = members.find({report.agent, report.tenant}))
        members.set_load(*member, report.load);
    }
    if (n < kBridgeBurst) return false;
  }
  return true;
}

bool ControlBridge::State::take_injects() {
  if (!injects) return false;
  bool ok = true;
  const std::uint32_t ready = injects->available(ok);
  corrupt = corrupt || !ok;
  const std::uint32_t n = std::min(ready, kInjectsPerTurn);
  for (std::uint32_t i = 0; i < n; ++i) {
    const link::Slot& slot = injects->peek(0);
    inject(slot, slot.header);  // inject() copies the header before checking it
    injects->release(1);
  }
  return ready > n;
}

void ControlBridge::State::inject(const link::Slot& slot, const link::SlotHeader& shared) {
  const link::SlotHeader header = load<link::SlotHeader>(&shared);
  if (header.kind == link::SlotKind::kReplay) return replay(slot, header);
  const std::uint16_t port = header.port;
  if (port >= options.ports->count ||
      !valid_inject(header, options.ports->count, options.ports->port[port].mtu)) {
    lose_inject("a field is out of range, or the message is longer than the MTU");
    return;
  }
  const std::string_view why = transmitter.send(header, slot.data.data());
  if (!why.empty()) lose_inject(why);
}

void ControlBridge::State::lose_inject(std::string_view why) {
  ++injects_lost;
  if (inject_log.allow(now_ns))
    spdlog::warn("event=inject_lost reason=\"{}\" lost={}", why, injects_lost);
}

bool ControlBridge::prepare_wait() {
  State& s = *state_;
  if (s.injects && !s.injects->prepare_wait()) return false;
  return std::ranges::none_of(s.options.workers, [](const WorkerContext* worker) {
    const WorkerRings& rings = worker->rings;
    return waiting(rings.to_hold) || waiting(rings.to_control) || waiting(rings.trace) ||
           waiting(rings.denied) || waiting(rings.loads) || waiting(rings.beats);
  });
}

void ControlBridge::cancel_wait() {
  if (state_->injects) state_->injects->cancel_wait();
}

std::uint64_t ControlBridge::next_deadline_ns() const {
  const State& s = *state_;
  const bool waits = !s.dead_letters.empty() && s.punts;  // for the control plane to read
  const std::uint64_t soon_ns = s.now_ns + kNsPerMs;
  return std::min({s.hold.next_deadline_ns(), waits ? soon_ns : UINT64_MAX,
                   s.beats.empty() ? UINT64_MAX : std::max(s.beats_due_ns, soon_ns),
                   s.reports.empty() ? UINT64_MAX : std::max(s.reports_due_ns, soon_ns)});
}

bool ControlBridge::take_wakeup() {
  State& s = *state_;
  if (!s.punted || !s.punts) return false;
  s.punted = false;
  return s.punts->needs_wakeup();
}

void ControlBridge::stop() {
  State& s = *state_;
  for (const WorkerContext* worker : s.options.workers) {
    s.drop_handed_over(*worker);
    while (s.take_punts(*worker)) {
    }
  }
  s.hold.drop_all(HoldDrop::kShutdown);
}

void ControlBridge::port_leaves(std::uint16_t port) {
  State& s = *state_;
  for (const WorkerContext* worker : s.options.workers)
    s.take_all_held(*worker);
  const std::uint16_t id = s.options.ports->port[port].dpdk_port;
  s.hold.drop_if(
      [id](const void* frame) { return static_cast<const rte_mbuf*>(frame)->port == id; },
      HoldDrop::kPortGone);
}

void ControlBridge::publish_status() {
  auto& info = state_->options.status->tables;
  const auto put = [](std::uint64_t& field, std::uint64_t value) {
    std::atomic_ref(field).store(value, std::memory_order_relaxed);
  };
  const HoldQueue& hold = state_->hold;
  put(info.held, hold.size());
  put(info.hold_capacity, std::min(hold.capacity(), state_->settings.hold_total));
  put(info.hold_expired, hold.expired());
  put(info.hold_released, hold.released());
}

void ControlBridge::route_appeared(const Id& id) {
  state_->hold.release(id);
}
void ControlBridge::image_changed() {
  const Routes* routes = state_->options.tables->routes.load(std::memory_order_relaxed);
  if (routes == nullptr) return;
  state_->hold.release_known([&](const Id& id) {
    const ActionKind kind = routes->find(id).kind();
    return kind != ActionKind::kNone && kind != ActionKind::kDeleted;
  });
}

// Releases all held messages. Messages for capabilities are held under the old keys of their
// routes, but the workers now look for the new keys.
void ControlBridge::keys_changed() {
  state_->hold.release_known([](const Id&) { return true; });
}

void ControlBridge::adjacencies_changed() {
  state_->hold.release_unresolved();
}

void ControlBridge::settings_changed(const link::Settings& settings) {
  State& s = *state_;
  s.settings = settings;
  s.hold.set_limits({.per_id = settings.hold_per_id, .total = settings.hold_total});
  set_rate(s.notices, settings.notices_per_second);
  set_rate(s.discoveries, settings.discoveries_per_second);
}

void ControlBridge::trace_changed(std::uint32_t token, std::uint32_t count) {
  state_->trace_token = token;
  state_->trace_left = state_->trace_count = count;
}

}  // namespace sluice::dataplane
