// Everything that a worker needs to know before it starts: the queues to poll, the ports to send
// to, the tables to read, and the rings to other threads. Written on the main thread; the worker
// has a copy of its own (Worker::change_ports). All pointers outlive the worker; nothing here is
// owned.
//
// Buffers in rings: mbuf->port is the DPDK port on which the frame was received, or, in rings for
// transmission, the port through which to send it. Frames in to_hold and to_control are unchanged
// since they were received, and their mbuf gives the offset of the envelope: l2_len + l3_len + 8.
#pragma once

#include <rte_mempool.h>
#include <rte_ring.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <vector>

#include "dataplane/pipeline/pipeline.hpp"
#include "dataplane/pipeline/ports.hpp"
#include "dataplane/worker/waker.hpp"
#include "sluice/link/nics.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

// How a receive queue wakes a worker that sleeps.
struct QueueInterrupt {
  int fd = -1;  // -1: it cannot, so the worker polls it between short sleeps
  // Of a card: `fd` is an eventfd, and the worker switches the interrupt on for each sleep, under
  // this lock of the port. Drivers such as ixgbe change one mask for all queues, not atomically.
  // Null: `fd` is readable as long as frames wait (TAP).
  std::mutex* switching = nullptr;  // lint: allow lock: only before and after a sleep
};

struct ServedPort {
  std::uint16_t port = 0;      // the port's index in the configuration
  std::uint16_t rx_queue = 0;  // only this worker polls the queue
  // True if the port has fewer queues than workers. The hash of the UDP 4-tuple then decides which
  // worker gets a frame from this queue: this one, or one of the port's workers that have a ring in
  // dispatch_out.
  bool dispatch = false;
  std::uint64_t workers = UINT64_MAX;  // a bit for each worker that serves the port
  QueueInterrupt interrupt{};
  link::ReceiveQueueInfo* counters = nullptr;  // in shared memory, if the queue has them
  std::uint32_t ring_frames = 0;               // the most frames that can wait in the queue
  // Whether the worker may discard frames to keep the queue from overflowing; null: never. The
  // setting can change at any time. Relaxed, because no other data depends on it.
  const std::atomic<bool>* discards_early = nullptr;
};
static_assert(kMaxWorkers == 64, "`workers` has one bit per worker");

enum class IdlePolicy : std::uint8_t {
  kPoll,      // never sleeps
  kAdaptive,  // spins, then pauses, then sleeps until a queue or ring has frames
};

// The rings contain pointers to mbufs unless noted otherwise. Each has a single producer and a
// single consumer.
struct WorkerRings {
  // Rings to the manager thread.
  rte_ring* to_host = nullptr;     // frames for the kernel
  rte_ring* to_hold = nullptr;     // messages that wait for their destination
  rte_ring* to_control = nullptr;  // punted messages
  rte_ring* trace = nullptr;       // elements: link::TimedTrace (rte_ring_create_elem)
  rte_ring* denied = nullptr;      // elements: DeniedSource; a small ring, may be null
  rte_ring* loads = nullptr;       // elements: LoadReport; may be null
  rte_ring* beats = nullptr;       // elements: link::Beat; may be null
  // Rings from the manager thread.
  rte_ring* release = nullptr;   // held messages, to process again as if just received
  rte_ring* transmit = nullptr;  // complete frames to send
  // Rings between workers, indexed by worker. Null for the worker itself, and where no ring is
  // needed.
  std::vector<rte_ring*> dispatch_in;   // received frames for this worker to process
  std::vector<rte_ring*> dispatch_out;  // received frames for other workers to process
  std::vector<rte_ring*> transmit_in;   // complete frames for ports whose queue this worker owns
};

struct WorkerContext {
  std::uint16_t index = 0;
  std::uint16_t core = 0;
  int socket = -1;
  std::uint16_t workers = 1;    // number of workers, among which tenant rates are divided
  std::uint16_t burst = 32;     // 1 .. 64
  std::uint32_t copies = 1024;  // largest number of copies of a message to all members
  IdlePolicy idle = IdlePolicy::kPoll;
  // For kAdaptive: the time without work before the first sleep, and the longest sleep while some
  // queue cannot wake the worker.
  std::uint32_t idle_after_us = 200;
  std::uint32_t idle_sleep_us = 500;
  std::uint64_t tsc_hz = 0;

  std::vector<ServedPort> served;
  std::array<PortEgress, kMaxPorts> egress{};
  const PortTable* ports = nullptr;
  Tables* tables = nullptr;
  rte_mempool* mempool = nullptr;  // on the worker's node; for notices and headers of copies

  link::WorkerCounters* counters = nullptr;
  link::WorkerInfo* info = nullptr;

  WorkerRings rings;
  Waker* waker = nullptr;        // this worker's own
  Waker* manager = nullptr;      // to wake after a push to a ring of the manager
  std::vector<Waker*> wakers{};  // of all workers, by index
};

}  // namespace sluice::dataplane
