#include "dataplane/pipeline/egress.hpp"

#include <rte_ethdev.h>
#include <rte_ring.h>

#include "dataplane/table/party.hpp"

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
    : ports_(ports), counters_(counters), reachable_(reachable_ports(ways)), ways_(ways) {
  direct_ = direct_ports();
  for (unsigned port = 0; port < kMaxPorts; ++port) {
    // lint: allow allocation: at creation
    if (ways_[port].exists()) queue_[port] = std::make_unique<ClassQueue>();
  }
}

void Egress::change(PortChange& change) noexcept {
  for (unsigned port = 0; port < kMaxPorts; ++port) {
    const bool stays = change.ways[port].exists();
    if (!stays && (backlogged_ >> port & 1) != 0) drop_port(port, DropReason::kPortDown);
    if (stays != (queue_[port] != nullptr)) std::swap(queue_[port], change.queues[port]);
  }
  ways_ = change.ways;
  reachable_ = reachable_ports(ways_);
  direct_ = direct_ports();
}

std::uint32_t Egress::direct_ports() const noexcept {
  std::uint32_t ports = 0;
  for (unsigned port = 0; port < kMaxPorts; ++port)
    ports |= std::uint32_t{own_queue(port) && !ports_.port[port].bond} << port;
  return ports;
}

// Passes the frames, `bytes` long in total, to the driver or to another worker's ring. Returns how
// many were accepted; these are then the first of `frames` and of their `tags`. Only frames passed
// to the driver are counted as sent by the port.
unsigned Egress::transmit(unsigned port, rte_mbuf** frames, std::uint32_t* tags, unsigned n,
                          std::uint64_t bytes) noexcept {
  unsigned sent = 0;
  if ((direct_ >> port & 1) != 0) {
    sent = rte_eth_tx_burst(ports_.port[port].dpdk_port, ways_[port].tx_queue, frames,
                            static_cast<std::uint16_t>(n));
    // A transmit callback that sends frames itself leaves null pointers (io/packet/offload.cpp).
    while (sent < n && frames[sent] == nullptr)
      ++sent;
  } else if (own_queue(port)) {
    sent = offer_to_bond(port, frames, tags, n);
  } else {
    return pass_on(port, frames, n);
  }
  link::PortCounters& counters = counters_.port[port];
  link::add(counters.egress_frames, sent);
  link::add(counters.egress_bytes, bytes - sum_bytes(frames + sent, n - sent));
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

// If one member is congested, the driver still sends the frames of the others, and writes those
// that it refuses over the end of the array, sorted by member. This function restores their order
// and finds their tags, for which each frame carries its position.
unsigned Egress::offer_to_bond(unsigned port, rte_mbuf** frames, std::uint32_t* tags,
                               unsigned n) noexcept {
  for (unsigned i = 0; i < n; ++i)
    frames[i]->hash.usr = i;
  const unsigned sent = rte_eth_tx_burst(ports_.port[port].dpdk_port, ways_[port].tx_queue, frames,
                                         static_cast<std::uint16_t>(n));
  if (sent == n) return sent;
  std::array<rte_mbuf*, 2 * kMaxBurst> refused{};  // by position
  for (unsigned i = sent; i < n; ++i)
    if (frames[i] != nullptr) refused[frames[i]->hash.usr] = frames[i];
  unsigned end = n;
  for (unsigned i = n; i-- > 0;) {
    if (refused[i] == nullptr) continue;
    frames[--end] = refused[i];
    frames[end]->hash.usr = tags[i];
    std::swap(tags[i], tags[end]);
  }
  return end;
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
  std::uint32_t sent = 0;
  if ((backlogged_ >> port & 1) == 0) [[likely]]
    sent = transmit(port, buffer.frame.data(), tags.data(), n, sum_of(buffer.bytes));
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

void Egress::wait(unsigned port, rte_mbuf* frame) noexcept {
  backlogged_ |= 1u << port;
  link::add(counters_.port[port].egress_queued, 1);
  const Place place = place_of(*frame);
  rte_mbuf* out = queue_[port]->push(frame, place.traffic_class, place.owner);
  if (out != nullptr) lose(out, port, DropReason::kEgressFull);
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

bool Egress::drain_all() noexcept {
  const std::uint32_t up = ports_.up.load(std::memory_order_relaxed);
  bool some = false;
  for (std::uint32_t left = backlogged_; left != 0; left &= left - 1) {
    const auto port = static_cast<unsigned>(std::countr_zero(left));
    if ((up >> port & 1) != 0) {
      some = drain_port(port) || some;
    } else {
      drop_port(port, DropReason::kPortDown);
      some = true;
    }
  }
  return some;
}

bool Egress::drain_port(unsigned port) noexcept {
  ClassQueue& queue = *queue_[port];
  const bool own = own_queue(port);
  bool some = false;
  while (!queue.empty()) {
    std::array<rte_mbuf*, kMaxBurst> frames;
    std::array<std::uint32_t, kMaxBurst> tags;
    const unsigned n = queue.front(frames.data(), kMaxBurst);
    for (unsigned i = 0; i < n; ++i)
      tags[i] = frames[i]->hash.usr;
    const unsigned sent =
        transmit(port, frames.data(), tags.data(), n, sum_bytes(frames.data(), n));
    // A bond may have left other frames than the last ones.
    const unsigned taken_out = sent != 0 && ports_.port[port].bond ? n : sent;
    queue.pop(taken_out);
    for (unsigned i = taken_out; i-- > sent;) {
      const Place place = place_of(*frames[i]);
      queue.put_back(frames[i], place.traffic_class, place.owner);
    }
    for (unsigned i = 0; own && i < sent; ++i)
      count_sent(tags[i]);
    some = some || sent != 0;
    if (sent < n) return some;
  }
  backlogged_ &= ~(1u << port);
  return some;
}

void Egress::drop_port(unsigned port, DropReason reason) noexcept {
  ClassQueue& queue = *queue_[port];
  while (!queue.empty()) {
    rte_mbuf* frame = nullptr;
    queue.front(&frame, 1);
    queue.pop(1);
    lose(frame, port, reason);
  }
  backlogged_ &= ~(1u << port);
}

void Egress::drop_all() noexcept {
  for (std::uint32_t left = backlogged_; left != 0; left &= left - 1)
    drop_port(static_cast<unsigned>(std::countr_zero(left)), DropReason::kShutdown);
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
        dpdk_port < kMaxPorts ? ports_.index_of_dpdk_port[dpdk_port] : std::uint32_t{kNoPort};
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
  unsigned sent = 0;
  if ((backlogged_ >> port & 1) == 0)
    sent = transmit(port, frames, tags.data(), n, sum_bytes(frames, n));
  for (unsigned i = 0; own_queue(port) && i < sent; ++i)
    count_sent(tags[i]);
  for (unsigned i = sent; i < n; ++i)
    wait(port, frames[i]);
}

}  // namespace sluice::dataplane
