// Polls the receive queues of one worker, and passes their bursts to the pipeline or to other
// workers. A full NIC ring would drop frames of any kind, so after a full burst the receiver
// empties the ring into a backlog, where the pipeline's triage decides what is dropped. That may
// take half of the worker's time. If the ring still does not run empty, discarding cannot protect
// anything, and the receiver only forwards for a while. If a full burst goes straight to the
// pipeline and its lookups have to wait for memory, the next burst is received during that wait.
// Created on the manager thread, and then used by the worker only; never allocates after creation.
#pragma once

#include <rte_mbuf.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "dataplane/pipeline/batch.hpp"
#include "dataplane/pipeline/pipeline.hpp"
#include "dataplane/worker/context.hpp"
#include "dataplane/worker/dispatch.hpp"
#include "dataplane/worker/receive_backlog.hpp"
#include "sluice/base/cacheline.hpp"

namespace sluice::dataplane {

class Receiver {
 public:
  // Returns the TSC. It is called only while a queue has several bursts waiting.
  using Clock = std::uint64_t (*)();

  Receiver(const WorkerContext& context, Clock clock);

  // Handles at most one burst of each queue, and returns the number of these frames.
  unsigned poll(Pipeline& pipeline, std::uint64_t now_tsc) noexcept;
  // Takes over the backlogs of the queues that `before` has polled too.
  void inherit(Receiver& before) noexcept;
  // Handles all frames that have been received, and receives no new ones. The manager waits for
  // this, so frames that remain in a backlog after a second are dropped (kShutdown).
  void flush(Pipeline& pipeline, std::uint64_t now_tsc) noexcept;

  // These return what has accumulated since the last call: a bit for each worker that was given
  // frames, and the number of received bursts.
  std::uint64_t take_wakeups() noexcept { return std::exchange(wakeups_, 0); }
  std::uint64_t take_bursts() noexcept { return std::exchange(bursts_, 0); }
  void clear_counters() noexcept;

 private:
  enum class Mode : std::uint8_t {
    kDirect,    // bursts go straight to the pipeline, and the backlog is empty
    kAhead,     // frames pass through the backlog
    kDraining,  // the backlog gets no new frames, because reading ahead was in vain
  };
  struct alignas(kCacheLineBytes) Queue {
    std::uint16_t port = 0;
    std::uint16_t dpdk_port = 0;
    std::uint16_t number = 0;
    Mode mode = Mode::kDirect;
    bool has_more = false;       // kAhead: the last read did not empty the ring
    std::uint32_t unbroken = 0;  // kAhead: frames read since the ring was last empty
    std::uint32_t pause = 0;     // kDirect: frames in full bursts before it reads ahead again
    std::uint32_t stocked = 0;   // kAhead: the size of the backlog for which there are buffers
    std::uint32_t early = 0;     // kDirect: how many of `frames` wait for the next poll()
    link::ReceiveQueueInfo* counters = nullptr;
    const std::atomic<bool>* discards_early = nullptr;
    std::unique_ptr<Dispatcher> dispatcher;   // null: this worker processes all frames itself
    std::unique_ptr<ReceiveBacklog> backlog;  // null if `discards_early` is
    std::array<rte_mbuf*, kMaxBurst> frames{};
  };

  unsigned receive(Queue& queue, rte_mbuf** frames, unsigned most) noexcept;
  std::span<rte_mbuf*> take_direct(Queue& queue, std::uint64_t now_tsc) noexcept;
  void note_full_burst(Queue& queue, std::uint64_t now_tsc) noexcept;
  void read_ahead(Pipeline& pipeline, std::uint64_t now_tsc) noexcept;
  bool read_into_backlog(Pipeline& pipeline, Queue& queue, std::uint64_t now_tsc,
                         std::uint64_t turn_tsc) noexcept;
  static bool may_grow(Queue& queue) noexcept;
  std::span<rte_mbuf*> take_from_backlog(Queue& queue) noexcept;
  bool process(Pipeline& pipeline, Queue& queue, std::span<rte_mbuf*> frames, std::uint64_t now_tsc,
               bool may_receive) noexcept;

  std::vector<Queue> queues_;
  Clock clock_;
  std::uint64_t tsc_hz_;
  std::uint64_t long_wait_;  // in cycles, times the size of a burst
  unsigned burst_;
  unsigned full_burst_;         // so many frames at once suggest that more are waiting
  unsigned backlogs_ = 0;       // queues whose mode is not kDirect
  std::uint64_t read_tsc_ = 0;  // when reading ahead last ended
  std::uint64_t wakeups_ = 0;
  std::uint64_t bursts_ = 0;
};

}  // namespace sluice::dataplane
