#include "dataplane/pipeline/egress.hpp"

#include <rte_ethdev.h>
#include <rte_ring.h>

#include <algorithm>
#include <atomic>

#include "dataplane/table/party.hpp"
#include "sluice/cpu/cycle_rate.hpp"
#include "sluice/cpu/cycles.hpp"

namespace sluice::dataplane {
namespace {

constexpr unsigned ingress_of(std::uint32_t tag) noexcept {
  return tag & 0xff;
}
constexpr FrameRole role_of(std::uint32_t tag) noexcept {
  return static_cast<FrameRole>(tag >> 8 & 0xff);
}
constexpr unsigned class_of(std::uint32_t tag) noexcept {
  return tag >> 16 & (kTrafficClasses - 1);
}
constexpr unsigned kHighestClass = kTrafficClasses - 1;

// Where a frame waits in a class queue.
struct Place {
  std::uint32_t owner;
  unsigned traffic_class;
};

// Returns the envelope of a frame that is about to be sent, or null if the frame is no message.
const Envelope* leaving_envelope(const rte_mbuf& frame, const FrameStart& start) noexcept {
  if (start.protocol != kIpProtocolUdp) return nullptr;
  const rte_mbuf* part = &frame;
  std::size_t at = start.payload + sizeof(UdpHeader);
  if (at == frame.data_len && frame.next != nullptr) {  // a copy that shares its payload
    part = frame.next;
    at = 0;
  }
  if (at + kEnvelopeBytes > part->data_len) return nullptr;
  const auto* envelope = rte_pktmbuf_mtod_offset(part, const Envelope*, at);
  return envelope->version() == kEnvelopeVersion ? envelope : nullptr;
}

// A message waits in its tenant's line. Replies, notices and probes of this router go first, which
// the limits of requests and notices allow. They may name a tenant that nothing has proven, so
// their lines are by receiver. Anybody can make the kernel answer, so its frames take turns like a
// tenant's.
Place place_of(const rte_mbuf& frame) noexcept {
  constexpr std::uint32_t kReceivers = 64;
  const std::uint32_t tag = frame.hash.usr;
  const FrameStart start(rte_pktmbuf_mtod(&frame, const std::uint8_t*), frame.data_len);
  const Envelope* envelope = leaving_envelope(frame, start);
  const bool foreign = role_of(tag) == FrameRole::kForeign;
  if (envelope == nullptr)
    return {ClassQueue::kRouter, foreign && !start.finds_neighbours ? 0 : class_of(tag)};
  const bool is_data = envelope->type == static_cast<std::uint8_t>(MessageType::kData);
  if (role_of(tag) == FrameRole::kNotice || (foreign && !is_data)) {
    return {ClassQueue::kUrgent | party_of_address(start.destination, 0) % kReceivers,
            class_of(tag)};
  }
  return {envelope->tenant.get(), foreign ? envelope->traffic_class() : class_of(tag)};
}

std::uint64_t sum_bytes(rte_mbuf* const* frames, unsigned n) noexcept {
  std::uint64_t bytes = 0;
  for (unsigned i = 0; i < n; ++i)
    bytes += frames[i]->pkt_len;
  return bytes;
}

}  // namespace

Egress::Egress(const PortTable& ports, const std::array<PortEgress, kMaxPorts>& ways,
               link::WorkerCounters& counters)
    : ports_(ports), counters_(counters), tsc_hz_(cpu::cycles_per_second()) {
  PortChange first;
  first.prepare(ways);
  change(first);
}

void Egress::change(PortChange& change) noexcept {
  direct_ = bonds_ = 0;
  for (unsigned port = 0; port < kMaxPorts; ++port) {
    const PortEgress& way = change.ways[port];
    const bool stays = way == ways_[port] && backlog_[port] != nullptr &&
                       backlog_[port]->outlets().size() == TransmitBacklog::outlets_for(way);
    if (!stays) {
      leave_port(port, DropReason::kPortDown);
      std::swap(backlog_[port], change.backlogs[port]);
    }
    if (way.tx_queue != kNoQueue) (TransmitBacklog::is_bond(way) ? bonds_ : direct_) |= 1U << port;
  }
  ways_ = change.ways;
  reachable_ = reachable_ports(ways_);
}

// Passes the frames to the driver of the port or of one of its members, and returns how many of the
// first ones it has accepted.
unsigned Egress::give(std::uint16_t dpdk_port, unsigned port, rte_mbuf** frames,
                      unsigned n) noexcept {
  unsigned sent =
      rte_eth_tx_burst(dpdk_port, ways_[port].tx_queue, frames, static_cast<std::uint16_t>(n));
  // A transmit callback that sends frames itself leaves null pointers (io/packet/offload.cpp).
  while (sent < n && frames[sent] == nullptr)
    ++sent;
  return sent;
}

// A driver has accepted the first of n frames, which were `bytes` long in total.
void Egress::count_transmitted(unsigned port, rte_mbuf* const* frames, unsigned sent, unsigned n,
                               std::uint64_t bytes) noexcept {
  link::PortCounters& counters = counters_.port[port];
  link::add(counters.egress_frames, sent);
  link::add(counters.egress_bytes, bytes - sum_bytes(frames + sent, n - sent));
}

// Passes new frames to a driver or to another worker's ring, unless older ones wait for it. Returns
// how many were accepted; the others are then the last of `frames` and of their `tags`.
inline unsigned Egress::offer(unsigned port, rte_mbuf** frames, std::uint32_t* tags, unsigned n,
                              std::uint64_t bytes) noexcept {
  unsigned sent = 0;
  if (((direct_ & ~backlogged_) >> port & 1) != 0) {
    sent = give(ports_.port[port].dpdk_port, port, frames, n);
  } else if (is_bond(port)) {
    sent = offer_to_bond(port, frames, tags, n);
  } else {
    return (backlogged_ >> port & 1) != 0 ? 0 : pass_on(port, frames, n);
  }
  count_transmitted(port, frames, sent, n, bytes);
  return sent;
}

unsigned Egress::pass_on(unsigned port, rte_mbuf** frames, unsigned n) noexcept {
  const PortEgress& way = ways_[port];
  const std::uint16_t dpdk_port = ports_.port[port].dpdk_port;
  for (unsigned i = 0; i < n; ++i)
    frames[i]->port = dpdk_port;
  const unsigned taken =
      rte_ring_sp_enqueue_burst(way.through, reinterpret_cast<void* const*>(frames), n, nullptr);
  if (taken != 0) wakeups_ |= std::uint64_t{1} << way.through_worker;
  return taken;
}

void Egress::flush_port(unsigned port, Tally& tally) noexcept {
  Buffer& buffer = buffer_[port];
  const std::uint32_t n = buffer.count;
  if (n == 0) return;
  auto& tags = buffer.tag;
  const bool through = !own_queue(port);
  if (through) [[unlikely]] {
    for (std::uint32_t i = 0; i < n; ++i)
      buffer.frame[i]->hash.usr = tags[i];
  }
  const unsigned sent = offer(port, buffer.frame.data(), tags.data(), n, sum_of(buffer.bytes));
  if (through) [[unlikely]] {
    for (std::uint32_t i = 0; i < sent; ++i)
      tally.of(role_of(tags[i])) -= 1;  // the other worker will count the frame
  }
  for (std::uint32_t i = sent; i < n; ++i) {
    tally.of(role_of(tags[i])) -= 1;
    buffer.frame[i]->hash.usr = tags[i];
    wait(port, buffer.frame[i]);
  }
  buffer.count = 0;
  buffer.bytes = Words{};
}

bool Egress::has_no_room(const Adjacency& way, std::uint16_t udp_ports,
                         const Envelope& envelope) noexcept {
  TransmitBacklog& backlog = *backlog_[way.port];
  const unsigned member = is_bond(way.port) ? backlog.member_of[member_bucket(way, udp_ports)] : 0;
  if (!backlog.outlets()[member].queue.refuses(envelope.traffic_class(), envelope.tenant.get()))
    return false;
  count_overflow(way.port, member);
  return true;
}

void Egress::wait(unsigned port, rte_mbuf* frame) noexcept {
  backlogged_ |= 1u << port;
  link::add(counters_.port[port].egress_queued, 1);
  enqueue(port, frame);
}

void Egress::enqueue(unsigned port, rte_mbuf* frame) noexcept {
  const unsigned member = is_bond(port) ? member_for(port, *frame) : 0;
  const Place place = place_of(*frame);
  ClassQueue& queue = backlog_[port]->outlets()[member].queue;
  rte_mbuf* out = queue.push(frame, place.traffic_class, place.owner);
  if (out == nullptr) return;
  count_overflow(port, member);
  lose(out, port, DropReason::kEgressFull);
}

void Egress::count_overflow(unsigned port, unsigned member) noexcept {
  if (QueueProgress* report = progress(port, member)) link::add(report->dropped, 1);
}

// Drops a frame. `port` is kNoPort if the frame is for a port that is not in the port table.
void Egress::lose(rte_mbuf* frame, unsigned port, DropReason reason) noexcept {
  const std::uint32_t tag = frame->hash.usr;
  link::PortCounters& ingress = counters_.port[ingress_of(tag)];
  switch (role_of(tag)) {
    case FrameRole::kForwarded:
    case FrameRole::kAnswer:
      link::add(ingress.dropped[static_cast<std::size_t>(reason)], 1);
      break;
    case FrameRole::kCopy:
      link::add(ingress.copies_dropped, 1);
      break;
    case FrameRole::kNotice:
    case FrameRole::kForeign:
      break;
  }
  if (port < kMaxPorts) link::add(counters_.port[port].egress_dropped, 1);
  rte_pktmbuf_free(frame);
}

void Egress::count_sent(std::uint32_t tag) noexcept {
  link::PortCounters& ingress = counters_.port[ingress_of(tag)];
  switch (role_of(tag)) {
    case FrameRole::kForwarded:
      return link::add(ingress.forwarded, 1);
    case FrameRole::kCopy:
      return link::add(ingress.copies, 1);
    case FrameRole::kAnswer:
      return link::add(ingress.answered, 1);
    case FrameRole::kNotice:
      return link::add(ingress.notices, 1);
    case FrameRole::kForeign:
      return;
  }
}

// Several ports can share the ring to another worker, so they take turns at being the first.
bool Egress::drain_all() noexcept {
  for (std::uint32_t left = bonds_; left != 0; left &= left - 1)
    follow_bond(static_cast<unsigned>(std::countr_zero(left)));
  const std::uint32_t up = ports_.up.load(std::memory_order_relaxed);
  const unsigned first = first_drained_;
  bool some = false;
  for (auto left = std::rotr(backlogged_, static_cast<int>(first)); left != 0; left &= left - 1) {
    const unsigned port = (first + static_cast<unsigned>(std::countr_zero(left))) % kMaxPorts;
    if ((up >> port & 1) == 0) {
      drop_port(port, DropReason::kPortDown);
      some = true;
    } else if (drain_port(port)) {
      if (!own_queue(port) && first_drained_ == first) first_drained_ = (port + 1) % kMaxPorts;
      some = true;
    }
  }
  return some;
}

bool Egress::drain_port(unsigned port) noexcept {
  const auto outlets = backlog_[port]->outlets();
  bool some = false;
  bool is_empty = true;
  for (unsigned member = 0; member < outlets.size(); ++member) {
    const ClassQueue& queue = outlets[member].queue;
    if (queue.empty()) continue;
    spare_buffers(port, member);
    if (!is_bond(port) || is_open(port, member)) some = drain_outlet(port, member) || some;
    is_empty = is_empty && queue.empty();
  }
  if (is_empty) backlogged_ &= ~(1u << port);
  return some;
}

bool Egress::drain_outlet(unsigned port, unsigned member) noexcept {
  ClassQueue& queue = backlog_[port]->outlets()[member].queue;
  bool some = false;
  for (bool accepts = true; accepts && !queue.empty();) {
    std::array<rte_mbuf*, kMaxBurst> frames;
    std::array<std::uint32_t, kMaxBurst> tags;
    const unsigned n = queue.front(frames.data(), kMaxBurst);
    unsigned sent = 0;
    if (own_queue(port)) {
      for (unsigned i = 0; i < n; ++i)
        tags[i] = frames[i]->hash.usr;
      const std::uint64_t bytes = sum_bytes(frames.data(), n);
      sent = is_bond(port) ? give_to_member(port, member, frames.data(), n)
                           : give(ports_.port[port].dpdk_port, port, frames.data(), n);
      count_transmitted(port, frames.data(), sent, n, bytes);
      for (unsigned i = 0; i < sent; ++i)
        count_sent(tags[i]);
    } else {
      sent = pass_on(port, frames.data(), n);
    }
    queue.pop(sent);
    some = some || sent != 0;
    accepts = sent == n;
  }
  note_offer(port, member, some);
  return some;
}

// Time in which the worker did not run counts for at most a tenth of a second.
void Egress::note_offer(unsigned port, unsigned member, bool accepted) noexcept {
  QueueProgress* report = progress(port, member);
  if (report == nullptr) return;
  Outlet& outlet = backlog_[port]->outlets()[member];
  if (accepted) {
    outlet.forget_stall();
  } else {
    const std::uint64_t now_tsc = cpu::cycles();
    const std::uint64_t before_tsc = std::exchange(outlet.refused_tsc, now_tsc);
    if (before_tsc != 0) outlet.stalled_tsc += std::min(now_tsc - before_tsc, tsc_hz_ / 10);
  }
  // Relaxed: no other data depends on these values.
  std::atomic_ref(report->stalled_tsc).store(outlet.stalled_tsc, std::memory_order_relaxed);
  std::atomic_ref(report->refused_tsc).store(outlet.refused_tsc, std::memory_order_relaxed);
}

// All ports receive into the same buffers. When few are left, a queue keeps only one burst.
void Egress::spare_buffers(unsigned port, unsigned member) noexcept {
  constexpr unsigned kShareOfPool = 16;
  constexpr unsigned kCountsPerSecond = 1000;  // counting reads the caches of all cores
  Outlet& outlet = backlog_[port]->outlets()[member];
  if (outlet.queue.size() < kMaxBurst) return;
  const std::uint64_t now_tsc = cpu::cycles();
  if (now_tsc - outlet.pool_counted_tsc < tsc_hz_ / kCountsPerSecond) return;
  outlet.pool_counted_tsc = now_tsc;
  rte_mbuf* next = nullptr;
  outlet.queue.front(&next, 1);
  const bool is_scarce = rte_mempool_avail_count(next->pool) < next->pool->size / kShareOfPool;
  outlet.queue.set_limit(is_scarce ? kMaxBurst : ClassQueue::kLimit);
  while (rte_mbuf* frame = outlet.queue.shed()) {
    count_overflow(port, member);
    lose(frame, port, DropReason::kEgressFull);
  }
}

void Egress::drop_port(unsigned port, DropReason reason) noexcept {
  for (Outlet& outlet : backlog_[port]->outlets()) {
    while (!outlet.queue.empty())
      lose(outlet.queue.take(), port, reason);
    if (outlet.control == nullptr) outlet.forget_stall();
  }
  backlogged_ &= ~(1u << port);
}

// A bond without a link still needs its LACP frames, so only this function drops them.
void Egress::leave_port(unsigned port, DropReason reason) noexcept {
  if (backlog_[port] == nullptr) return;
  for (Outlet& outlet : backlog_[port]->outlets())
    rte_pktmbuf_free(std::exchange(outlet.control, nullptr));
  drop_port(port, reason);
}

void Egress::drop_all() noexcept {
  for (unsigned port = 0; port < kMaxPorts; ++port)
    leave_port(port, DropReason::kShutdown);
}

void Egress::send_complete(rte_mbuf** frames, unsigned n, bool foreign) noexcept {
  for (unsigned i = 0; foreign && i < n; ++i)
    frames[i]->hash.usr = tag(0, FrameRole::kForeign, kHighestClass);
  for (unsigned i = 0; i < n;) {
    unsigned end = i + 1;
    while (end < n && frames[end]->port == frames[i]->port)
      ++end;
    const std::uint16_t dpdk_port = frames[i]->port;
    const unsigned port =
        dpdk_port < kMaxPorts ? load_index(ports_.index_of_dpdk_port[dpdk_port]) : kNoPort;
    if (port < kMaxPorts && (usable_ports() >> port & 1) != 0) {
      send_run(port, frames + i, end - i);
    } else {
      for (; i < end; ++i)
        lose(frames[i], port, DropReason::kPortDown);
    }
    i = end;
  }
}

void Egress::send_run(unsigned port, rte_mbuf** frames, unsigned n) noexcept {
  std::array<std::uint32_t, kMaxBurst> tags;
  for (unsigned i = 0; i < n; ++i)
    tags[i] = frames[i]->hash.usr;
  const unsigned sent = offer(port, frames, tags.data(), n, sum_bytes(frames, n));
  for (unsigned i = 0; own_queue(port) && i < sent; ++i)
    count_sent(tags[i]);
  for (unsigned i = sent; i < n; ++i)
    wait(port, frames[i]);
}

}  // namespace sluice::dataplane
