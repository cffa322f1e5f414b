#include "dataplane/app/wiring.hpp"

#include <fmt/format.h>
#include <rte_errno.h>
#include <rte_malloc.h>
#include <rte_mbuf.h>
#include <spdlog/spdlog.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "config/ring_sizes.hpp"
#include "dataplane/worker/element_ring.hpp"
#include "sluice/cpu/cycle_rate.hpp"
#include "sluice/link/messages.hpp"

namespace sluice::dataplane {
namespace {

// Returns a bit mask of these workers.
std::uint64_t worker_bits(const std::vector<std::uint16_t>& workers) noexcept {
  std::uint64_t bits = 0;
  for (const auto worker : workers)
    bits |= std::uint64_t{1} << worker;
  return bits;
}

}  // namespace

Result<std::unique_ptr<Wiring>> Wiring::create(const Parts& parts) {
  std::unique_ptr<Wiring> wiring(new Wiring);
  const auto count = parts.worker_nodes.size();
  wiring->huge_pages_ = parts.huge_pages;
  wiring->dispatch_.rings.resize(count * count);
  wiring->transmit_.rings.resize(count * count);
  if (auto ok = wiring->make_wakers(count); !ok) return std::unexpected(ok.error());
  for (std::uint16_t i = 0; i < count; ++i) {
    if (auto ok = wiring->make_context(parts, i); !ok) return std::unexpected(ok.error());
    if (auto ok = wiring->make_rings(parts, i); !ok) return std::unexpected(ok.error());
  }
  if (auto ok = wiring->connect_ports(parts.ports); !ok) return std::unexpected(ok.error());
  return wiring;
}

Wiring::~Wiring() {
  std::size_t left = 0;
  for (auto* ring : mbuf_rings_) {
    std::array<void*, 64> frames;
    while (const unsigned n =
               ::rte_ring_dequeue_burst(ring, frames.data(), frames.size(), nullptr)) {
      ::rte_pktmbuf_free_bulk(reinterpret_cast<rte_mbuf**>(frames.data()), n);
      left += n;
    }
    ::rte_free(ring);
  }
  for (auto* ring : element_rings_)
    ::rte_ring_free(ring);
  for (const int fd : event_fds_)
    ::close(fd);
  if (left > 0) spdlog::debug("event=rings_emptied frames={}", left);
}

std::vector<const WorkerContext*> Wiring::worker_pointers() const {
  std::vector<const WorkerContext*> pointers;
  for (const auto& worker : workers_)
    pointers.push_back(worker.get());
  return pointers;
}

Status Wiring::make_wakers(std::size_t workers) {
  for (std::size_t i = 0; i <= workers; ++i) {
    const int fd = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (fd < 0)
      return fail(ErrorCode::kExhausted, fmt::format("eventfd: {}", std::strerror(errno)));
    event_fds_.push_back(fd);
    auto waker = std::make_unique<Waker>(fd);
    if (i == workers) {
      manager_ = std::move(waker);
    } else {
      wakers_.push_back(std::move(waker));
    }
  }
  return {};
}

Status Wiring::make_context(const Parts& parts, std::uint16_t index) {
  const auto& dataplane = parts.config.dataplane;
  auto context = std::make_unique<WorkerContext>();
  context->index = index;
  context->core = static_cast<std::uint16_t>(dataplane.workers[index]);
  context->socket = parts.worker_nodes[index];
  context->workers = static_cast<std::uint16_t>(parts.worker_nodes.size());
  context->burst = static_cast<std::uint16_t>(dataplane.burst);
  context->copies = parts.config.limits.copies;
  context->idle =
      dataplane.idle == config::IdlePolicy::kPoll ? IdlePolicy::kPoll : IdlePolicy::kAdaptive;
  context->idle_after_us = dataplane.idle_after_us;
  context->idle_sleep_us = dataplane.idle_sleep_us;
  context->tsc_hz = cpu::cycles_per_second();
  context->ports = &parts.ports.table();
  context->tables = &parts.tables;
  context->mempool = parts.mempools.of(context->socket);
  context->counters = &parts.status.counters[index];
  context->info = &parts.status.worker[index];
  context->waker = wakers_[index].get();
  context->manager = manager_.get();
  for (const auto& waker : wakers_)
    context->wakers.push_back(waker.get());
  auto& info = parts.status.worker[index];
  info.core = context->core;
  info.socket = context->socket;
  info.used = 1;
  workers_.push_back(std::move(context));
  return {};
}

Result<rte_ring*> Wiring::make_ring(const std::string& name, std::uint32_t count, int socket) {
  // rte_ring_create() takes one of DPDK's 2560 memory zones, but 64 workers can need 8064 rings.
  const auto bytes = static_cast<std::size_t>(::rte_ring_get_memsize(count));
  auto* ring =
      static_cast<rte_ring*>(::rte_zmalloc_socket("ring", bytes, alignof(rte_ring), socket));
  if (ring == nullptr ||
      ::rte_ring_init(ring, name.c_str(), count, RING_F_SP_ENQ | RING_F_SC_DEQ) != 0) {
    ::rte_free(ring);
    return fail(ErrorCode::kExhausted,
                fmt::format("cannot create ring {}; raise dataplane.memory-mb", name));
  }
  mbuf_rings_.push_back(ring);
  return ring;
}

Result<rte_ring*> Wiring::make_element_ring(const std::string& name, std::uint32_t bytes,
                                            std::uint32_t count, int socket) {
  auto* ring =
      dpdk::rte_ring_create_elem(name.c_str(), bytes, count, socket, RING_F_SP_ENQ | RING_F_SC_DEQ);
  if (ring == nullptr) {
    return fail(ErrorCode::kExhausted, fmt::format("ring {}: {}; raise dataplane.memory-mb", name,
                                                   ::rte_strerror(rte_errno)));
  }
  element_rings_.push_back(ring);
  return ring;
}

Status Wiring::make_rings(const Parts& parts, std::uint16_t index) {
  auto& context = *workers_[index];
  const int socket = parts.huge_pages ? context.socket : SOCKET_ID_ANY;
  struct Wanted {
    rte_ring** ring;
    const char* name;
    std::uint32_t count;
  };
  auto& rings = context.rings;
  const std::array wanted = {Wanted{&rings.to_host, "host", config::kToHostRing},
                             Wanted{&rings.to_hold, "hold", config::kToHoldRing},
                             Wanted{&rings.to_control, "control", config::kToControlRing},
                             Wanted{&rings.release, "release", config::kReleaseRing},
                             Wanted{&rings.transmit, "transmit", config::kTransmitRing}};
  for (const auto& want : wanted) {
    auto ring = make_ring(fmt::format("{}-{}", want.name, index), want.count, socket);
    if (!ring) return std::unexpected(ring.error());
    *want.ring = *ring;
  }
  auto trace = make_element_ring(fmt::format("trace-{}", index), sizeof(link::TimedTrace),
                                 config::kTraceRing, socket);
  if (!trace) return std::unexpected(trace.error());
  rings.trace = *trace;
  auto denied = make_element_ring(fmt::format("denied-{}", index), sizeof(DeniedSource),
                                  config::kDeniedRing, socket);
  if (!denied) return std::unexpected(denied.error());
  rings.denied = *denied;
  auto loads = make_element_ring(fmt::format("loads-{}", index), sizeof(LoadReport),
                                 config::kLoadsRing, socket);
  if (!loads) return std::unexpected(loads.error());
  rings.loads = *loads;
  auto beats = make_element_ring(fmt::format("beats-{}", index), sizeof(link::Beat),
                                 beats_ring(parts.config), socket);
  if (!beats) return std::unexpected(beats.error());
  rings.beats = *beats;
  const auto count = parts.worker_nodes.size();
  rings.dispatch_in.resize(count);
  rings.dispatch_out.resize(count);
  rings.transmit_in.resize(count);
  return {};
}

// Returns the ring from one worker to another, and creates it on first use.
Result<rte_ring*> Wiring::ring_between(RingsBetween& kind, std::uint16_t from, std::uint16_t to) {
  auto& ring = kind.rings[from * workers_.size() + to];
  if (ring == nullptr) {
    const int socket = huge_pages_ ? workers_[to]->socket : SOCKET_ID_ANY;
    auto fresh =
        make_ring(fmt::format("{}-{}-{}", kind.name, from, to), config::kWorkerRing, socket);
    if (!fresh) return fresh;
    ring = *fresh;
  }
  return ring;
}

// Connects the rings over which the workers that poll the port spread its frames.
Status Wiring::connect_receivers(const OpenPort& open) {
  const auto& queues = open.plan.queues;
  for (const auto from : queues.poller) {
    for (const auto to : open.serving) {
      if (!queues.dispatch || to == from) continue;
      auto ring = ring_between(dispatch_, from, to);
      if (!ring) return std::unexpected(ring.error());
      workers_[from]->rings.dispatch_out[to] = *ring;
      workers_[to]->rings.dispatch_in[from] = *ring;
    }
  }
  return {};
}

Result<PortEgress> Wiring::way_to(const OpenPort& open, std::uint16_t from) {
  const auto& queues = open.plan.queues;
  if (queues.own_tx(from))
    return PortEgress{.tx_queue = queues.tx_queue_of(from), .paths = open.paths.get()};
  const auto to = queues.sender[from];
  auto ring = ring_between(transmit_, from, to);
  if (!ring) return std::unexpected(ring.error());
  workers_[to]->rings.transmit_in[from] = *ring;
  return PortEgress{.through = *ring, .through_worker = to};
}

Status Wiring::connect_ports(const Ports& ports) {
  std::vector<std::vector<ServedPort>> served(workers_.size());
  std::vector<std::array<PortEgress, kMaxPorts>> egress(workers_.size());
  for (std::uint16_t port = 0; port < ports.count(); ++port) {
    const OpenPort* open = ports.at(port);
    if (open == nullptr) continue;
    if (auto ok = connect_receivers(*open); !ok) return ok;
    const auto& queues = open->plan.queues;
    for (std::uint16_t queue = 0; queue < queues.rx_queues; ++queue) {
      served[queues.poller[queue]].push_back(
          {port, queue, queues.dispatch, worker_bits(open->serving), open->interrupts.of(queue),
           ports.queue_counters(port, queue), open->ring_frames(), &open->discards_early});
    }
    for (std::uint16_t worker = 0; worker < workers_.size(); ++worker) {
      auto way = way_to(*open, worker);
      if (!way) return std::unexpected(way.error());
      egress[worker][port] = *way;
    }
  }
  for (std::size_t worker = 0; worker < workers_.size(); ++worker) {
    workers_[worker]->served = std::move(served[worker]);
    workers_[worker]->egress = egress[worker];
  }
  return {};
}

}  // namespace sluice::dataplane
