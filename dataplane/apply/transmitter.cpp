#include "dataplane/apply/transmitter.hpp"

#include <rte_ring.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

#include "dataplane/apply/frames.hpp"

namespace sluice::dataplane {

namespace {

// Returns the worker that sends through a port: one that polls the port, or else one that can reach
// it. The choice depends on the receiver, which spreads the work and keeps each receiver's messages
// in order.
std::uint16_t sender_for(const BridgeOptions& options, const link::SlotHeader& header) {
  const std::uint16_t port = header.port;
  std::array<std::uint16_t, kMaxWorkers> pollers;
  std::size_t count = 0;
  for (const WorkerContext* worker : options.workers) {
    if (std::ranges::any_of(worker->served, [&](const auto& s) { return s.port == port; }))
      pollers[count++] = worker->index;
  }
  if (count != 0)
    return pollers[(std::size_t{header.remote.bytes.back()} + header.remote_udp_port) % count];
  for (const WorkerContext* worker : options.workers) {
    if (worker->egress[port].exists()) return worker->index;
  }
  return 0;
}

}  // namespace

std::string_view Transmitter::send(const link::SlotHeader& header, const std::uint8_t* message,
                                   std::uint32_t mark) {
  if (options_.workers.empty()) return "no worker is running";
  const std::size_t headers = inject_header_bytes(header);
  rte_mbuf* frame = rte_pktmbuf_alloc(options_.mempool);
  if (frame == nullptr) return "no free packet buffer";
  auto* start = reinterpret_cast<std::uint8_t*>(
      rte_pktmbuf_append(frame, static_cast<std::uint16_t>(headers + header.bytes)));
  const std::uint16_t sender = sender_for(options_, header);
  rte_ring* ring = options_.workers[sender]->rings.transmit;
  if (start == nullptr || ring == nullptr) {
    rte_pktmbuf_free(frame);
    return "the packet buffer is too small, or the worker has no ring";
  }
  std::memcpy(start + headers, message, header.bytes);
  write_inject_headers(header, options_.ports->port[header.port].mac, start);
  frame->port = options_.ports->port[header.port].dpdk_port;
  frame->hash.usr = mark;
  if (rte_ring_sp_enqueue(ring, frame) != 0) {
    rte_pktmbuf_free(frame);
    return "the worker's ring is full";
  }
  to_wake_ |= std::uint64_t{1} << sender;
  return {};
}

void wake(const BridgeOptions& options, std::uint64_t workers) {
  for (; workers != 0; workers &= workers - 1) {
    Waker* waker = options.workers[static_cast<std::size_t>(std::countr_zero(workers))]->waker;
    if (waker != nullptr) waker->wake();
  }
}

}  // namespace sluice::dataplane
