#include "dataplane/pipeline/pipeline.hpp"

#include <rte_ring.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <utility>

#include "dataplane/pipeline/peer_life.hpp"
#include "dataplane/pipeline/port_change.hpp"
#include "dataplane/pipeline/run.hpp"
#include "dataplane/pipeline/triage.hpp"
#include "sluice/cpu/cycles.hpp"

namespace sluice::dataplane {
namespace {

// Forgets that the ids of released messages were missing, because they have been found. When such
// an id is missing again, its messages must wait again.
void forget_found(Lane& lane) noexcept {
  const Batch& batch = lane.batch;
  each_bit(batch.routed, [&](std::size_t i) {
    const ActionKind found = batch.to.action[i].kind();
    if (found != ActionKind::kNone && found != ActionKind::kDeleted)
      lane.negative.forget(batch.to.id[i]);
  });
}

void process(Lane& lane, std::uint16_t port, rte_mbuf** frames, unsigned n, std::uint64_t now_tsc,
             Arrival arrival, Interlude interlude = {}) noexcept {
  const Burst burst = begin_burst(lane, port, now_tsc, arrival);
  start_lookups(lane, burst, frames, n);
  if (interlude.run != nullptr) interlude.run(interlude.argument);
  run_burst(lane, burst);
  if (burst.released) [[unlikely]]
    forget_found(lane);
  // Content rules do not apply to the copies, so this recursion ends.
  if (const unsigned copies = std::exchange(lane.copy_count, 0); copies != 0) [[unlikely]] {
    process(lane, port, lane.copies.data(), copies, now_tsc, Arrival::kReleased);
  }
}

// Processes frames from several ports: consecutive frames from the same port form a burst.
void process_mixed(Lane& lane, rte_mbuf** frames, unsigned n, std::uint64_t now_tsc,
                   Arrival arrival) noexcept {
  for (unsigned i = 0; i < n;) {
    unsigned end = i + 1;
    while (end < n && frames[end]->port == frames[i]->port)
      ++end;
    const std::uint16_t port = port_of(lane, *frames[i]);
    // This should always be true, because only this process fills the rings, with frames from ports
    // in the table.
    if (port < kMaxPorts) {
      process(lane, port, frames + i, end - i, now_tsc, arrival);
    } else {
      rte_pktmbuf_free_bulk(frames + i, end - i);
    }
    i = end;
  }
  send_kept(lane);
}

bool has_much_room(const PipelineExits& exits) noexcept {
  const std::array rings = {exits.to_host, exits.to_hold, exits.to_control, exits.trace,
                            exits.denied,  exits.loads,   exits.beats};
  return std::ranges::all_of(rings, [](const rte_ring* ring) {
    return ring == nullptr || rte_ring_count(ring) < rte_ring_get_capacity(ring) / 8;
  });
}

void count_refused(link::PortCounters& counters, const Triaged& result,
                   DropReason reason) noexcept {
  if (result.for_kernel != 0) link::add(counters.to_host_dropped, result.for_kernel);
  if (result.messages == 0) return;
  link::add(counters.messages, result.messages);
  link::add(counters.dropped[std::to_underlying(reason)], result.messages);
}

void clear(link::PortCounters& counters) noexcept {
  auto* words = reinterpret_cast<std::uint64_t*>(&counters);
  for (std::size_t i = 0; i < sizeof counters / sizeof *words; ++i)
    std::atomic_ref(words[i]).store(0, std::memory_order_relaxed);
}

}  // namespace

Result<std::unique_ptr<Pipeline>> Pipeline::create(const PipelineConfig& config) {
  const bool complete = config.ports != nullptr && config.tables != nullptr &&
                        config.mempool != nullptr && config.counters != nullptr;
  if (!complete || config.tsc_hz == 0 || config.workers == 0) {
    return fail(ErrorCode::kInvalidArgument,
                "internal error: a forwarding worker is missing its ports, tables, buffers, "
                "counters, clock rate or worker count; report this as a bug");
  }
  auto memory = LaneMemory::allocate(config);
  if (!memory) return std::unexpected(std::move(memory.error()));
  // lint: allow allocation: at creation
  auto lane = std::make_unique<Lane>(config, std::move(*memory));
  // lint: allow allocation: at creation
  return std::unique_ptr<Pipeline>(new Pipeline(std::move(lane)));
}

Pipeline::Pipeline(std::unique_ptr<Lane> lane) noexcept : lane_(std::move(lane)) {}
Pipeline::~Pipeline() = default;

void Pipeline::change_ports(PortChange& change) noexcept {
  send_kept();
  lane_->egress.change(change);
  lane_->adopted_state = nullptr;
  for (std::uint32_t left = change.fresh; left != 0; left &= left - 1)
    clear(lane_->config.counters->port[std::countr_zero(left)]);
}

void Pipeline::receive(std::uint16_t port, rte_mbuf** frames, unsigned n,
                       std::uint64_t now_tsc) noexcept {
  receive_and_keep(port, frames, n, now_tsc);
  send_kept();
}
void Pipeline::receive_and_keep(std::uint16_t port, rte_mbuf** frames, unsigned n,
                                std::uint64_t now_tsc, Interlude interlude) noexcept {
  process(*lane_, port, frames, n, now_tsc, Arrival::kQueue, interlude);
}
void Pipeline::send_kept() noexcept {
  dataplane::send_kept(*lane_);
}
bool Pipeline::gains_from_keeping() const noexcept {
  return lane_->route_cache.resting();
}
void Pipeline::receive_dispatched(rte_mbuf** frames, unsigned n, std::uint64_t now_tsc) noexcept {
  process_mixed(*lane_, frames, n, now_tsc, Arrival::kDispatched);
}
void Pipeline::receive_released(rte_mbuf** frames, unsigned n, std::uint64_t now_tsc) noexcept {
  process_mixed(*lane_, frames, n, now_tsc, Arrival::kReleased);
}

void Pipeline::transmit_foreign(rte_mbuf** frames, unsigned n) noexcept {
  for (unsigned i = 0; i < n; ++i)
    lane_->quiet_frames += frames[i]->hash.usr == kQuietFrame ? 1 : 0;
  lane_->egress.send_complete(frames, n, true);
}
void Pipeline::transmit_passed(rte_mbuf** frames, unsigned n) noexcept {
  lane_->egress.send_complete(frames, n, false);
}

void Pipeline::count_dispatched(std::uint16_t port, std::uint64_t frames,
                                std::uint64_t bytes) noexcept {
  link::add(lane_->config.counters->port[port].frames, frames);
  link::add(lane_->config.counters->port[port].bytes, bytes);
}

bool Pipeline::dispatch(std::uint16_t port, std::uint16_t worker, rte_ring* ring, rte_mbuf** frames,
                        unsigned n) noexcept {
  const QueueRoom room{lane_->dispatch_rings[worker], rte_ring_free_count(ring),
                       rte_ring_get_capacity(ring)};
  const Triaged result = triage(*lane_, port, room, frames, n);
  rte_ring_sp_enqueue_bulk(ring, reinterpret_cast<void* const*>(frames), result.kept, nullptr);
  count_refused(lane_->config.counters->port[port], result, DropReason::kDispatchFull);
  return result.kept != 0;
}

unsigned Pipeline::expedite(std::uint16_t port, rte_mbuf** frames, unsigned n,
                            std::uint64_t now_tsc) noexcept {
  std::array<rte_mbuf*, 4> urgent{};  // so few that a flood of them gains little
  unsigned found = 0;
  // Pairs with the release store with which the applier published the object.
  const ForwardingState& state = *lane_->config.tables->forwarding.load(std::memory_order_acquire);
  for (unsigned i = 0; i < n; ++i) {
    if (found < urgent.size() && is_urgent(*frames[i], state.message_port)) {
      urgent[found++] = frames[i];
    } else {
      frames[i - found] = frames[i];
    }
  }
  if (found != 0) receive(port, urgent.data(), found, now_tsc);
  return n - found;
}

unsigned Pipeline::admit(std::uint16_t port, const QueueRoom& room, rte_mbuf** frames,
                         unsigned n) noexcept {
  const Triaged result = triage(*lane_, port, room, frames, n);
  if (result.kept == n) return n;
  count_dispatched(port, n - result.kept, result.bytes);
  count_refused(lane_->config.counters->port[port], result, DropReason::kOverload);
  return result.kept;
}

void Pipeline::shut_out(rte_mbuf** frames, unsigned n, bool released) noexcept {
  for (unsigned i = 0; i < n; ++i) {
    const std::uint16_t port = port_of(*lane_, *frames[i]);
    if (port < kMaxPorts) {
      link::PortCounters& counters = lane_->config.counters->port[port];
      link::add(released ? counters.released : counters.messages, 1);
      link::add(counters.dropped[static_cast<std::size_t>(DropReason::kShutdown)], 1);
    }
    rte_pktmbuf_free(frames[i]);
  }
}

bool Pipeline::drain_egress() noexcept {
  const bool drained = lane_->egress.drain();
  if (lane_->group_copies.idle()) [[likely]]
    return drained;
  send_kept();
  const std::uint64_t now_tsc = cpu::cycles();
  if (lane_->group_copies.go_on(*lane_, now_tsc)) return true;
  rte_mbuf* next = lane_->group_copies.take_waiting();
  process_mixed(*lane_, &next, 1, now_tsc, Arrival::kWaited);
  return true;
}
bool Pipeline::egress_idle() const noexcept {
  return lane_->egress.idle() && lane_->group_copies.idle();
}

void Pipeline::set_clock(std::uint64_t now_tsc, std::uint64_t wall_ns) noexcept {
  lane_->clock.set(now_tsc, wall_ns);
  lane_->adopted_state = nullptr;
}

void Pipeline::stop() noexcept {
  send_kept();
  lane_->group_copies.stop(*lane_);
  while (rte_mbuf* frame = lane_->group_copies.take_waiting()) {
    const std::uint16_t port = port_of(*lane_, *frame);  // kNoPort: it was removed
    if (port < kMaxPorts) {
      link::PortCounters& counters = lane_->config.counters->port[port];
      link::add(counters.dropped[static_cast<std::size_t>(DropReason::kShutdown)], 1);
    }
    rte_pktmbuf_free(frame);
  }
  lane_->egress.drop_all();
}

std::uint64_t Pipeline::take_worker_wakeups() noexcept {
  return lane_->egress.take_wakeups();
}
bool Pipeline::take_manager_wakeup(bool can_wait) noexcept {
  if (!lane_->manager_has_work || (can_wait && has_much_room(lane_->config.exits))) return false;
  return std::exchange(lane_->manager_has_work, false);
}
unsigned Pipeline::take_quiet() noexcept {
  return std::exchange(lane_->quiet_frames, 0);
}

}  // namespace sluice::dataplane
