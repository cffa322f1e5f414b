#include "dataplane/worker/receiver.hpp"

#include <rte_ethdev.h>
#include <rte_mempool.h>

#include <algorithm>

namespace sluice::dataplane {
namespace {

// The vector code of several drivers returns no more than this in one call.
constexpr unsigned kDriverBurst = 32;
// Reading ahead is in vain if a whole backlog and this many more frames did not empty the ring.
constexpr std::uint32_t kTrialFrames = 8192;
// The pause after that is this many times as long, so the trials cost a few per cent.
constexpr std::uint32_t kPausePerTrial = 16;
// Urgent frames overtake a backlog in which they would wait longer than this. Looking for them
// costs time, which a worker with a shorter backlog needs to catch up.
constexpr std::uint64_t kLongWaitMs = 2;
// Counting free buffers is slow, so it is done once for so many frames of a backlog.
constexpr std::uint32_t kStockStep = 256;
// Fractions of a pool: with fewer free buffers, backlogs start to refuse frames, and then stop
// growing at all.
constexpr unsigned kScarceBuffers = 3;
constexpr unsigned kBuffersToLeave = 8;

}  // namespace

Receiver::Receiver(const WorkerContext& context, Clock clock)
    : clock_(clock),
      tsc_hz_(context.tsc_hz),
      long_wait_(context.tsc_hz / 1000 * kLongWaitMs * context.burst),
      burst_(context.burst),
      full_burst_(std::min(burst_, kDriverBurst)) {
  for (const ServedPort& served : context.served) {
    Queue& queue = queues_.emplace_back();
    queue.port = served.port;
    queue.dpdk_port = context.ports->port[served.port].dpdk_port;
    queue.number = served.rx_queue;
    queue.counters = served.counters;
    queue.discards_early = served.discards_early;
    if (served.dispatch) {
      queue.dispatcher =  // lint: allow allocation: at creation
          std::make_unique<Dispatcher>(context.index, served.workers, context.rings.dispatch_out);
    }
    if (served.discards_early != nullptr)  // lint: allow allocation: at creation
      queue.backlog = std::make_unique<ReceiveBacklog>(served.ring_frames);
  }
}

unsigned Receiver::poll(Pipeline& pipeline, std::uint64_t now_tsc) noexcept {
  if (backlogs_ != 0) read_ahead(pipeline, now_tsc);
  unsigned work = 0;
  bool keeps = false;
  for (Queue& queue : queues_) {
    const std::span<rte_mbuf*> frames =
        queue.mode == Mode::kDirect ? take_direct(queue, now_tsc) : take_from_backlog(queue);
    if (frames.empty()) continue;
    work += static_cast<unsigned>(frames.size());
    keeps = process(pipeline, queue, frames, now_tsc, queue.mode == Mode::kDirect);
  }
  if (!keeps) pipeline.send_kept();
  return work;
}

inline unsigned Receiver::receive(Queue& queue, rte_mbuf** frames, unsigned most) noexcept {
  const unsigned n =
      rte_eth_rx_burst(queue.dpdk_port, queue.number, frames, static_cast<std::uint16_t>(most));
  if (n == 0) return 0;
  ++bursts_;
  if (queue.counters == nullptr) return n;
  link::add(queue.counters->frames, n);
  if (n >= full_burst_) link::add(queue.counters->full_bursts, 1);
  return n;
}

inline std::span<rte_mbuf*> Receiver::take_direct(Queue& queue, std::uint64_t now_tsc) noexcept {
  const unsigned n = queue.early != 0 ? std::exchange(queue.early, 0)
                                      : receive(queue, queue.frames.data(), burst_);
  if (n >= full_burst_) {
    note_full_burst(queue, now_tsc);
  } else {
    queue.pause = 0;
  }
  return {queue.frames.data(), n};
}

// Returns whether the pipeline has kept the frames, which it does only after a full burst, because
// another one probably follows. With `may_receive`, that next burst is then received early.
inline bool Receiver::process(Pipeline& pipeline, Queue& queue, std::span<rte_mbuf*> frames,
                              std::uint64_t now_tsc, bool may_receive) noexcept {
  auto own = static_cast<unsigned>(frames.size());
  if (queue.dispatcher) {
    own = queue.dispatcher->spread(pipeline, queue.port, frames.data(), own);
    wakeups_ |= queue.dispatcher->take_wakeups();
    if (own == 0) return false;
  }
  if (frames.size() == burst_ && pipeline.gains_from_keeping()) {
    auto receive_early = [&] { queue.early = receive(queue, queue.frames.data(), burst_); };
    const Interlude interlude{
        [](void* work) noexcept { (*static_cast<decltype(receive_early)*>(work))(); },
        &receive_early};
    pipeline.receive_and_keep(queue.port, frames.data(), own, now_tsc,
                              may_receive ? interlude : Interlude{});
    return true;
  }
  pipeline.receive(queue.port, frames.data(), own, now_tsc);
  return false;
}

inline void Receiver::note_full_burst(Queue& queue, std::uint64_t now_tsc) noexcept {
  if (queue.discards_early == nullptr || !queue.discards_early->load(std::memory_order_relaxed))
    return;
  if (queue.pause != 0) {
    queue.pause -= std::min(queue.pause, burst_);
    return;
  }
  queue.mode = Mode::kAhead;
  queue.unbroken = 0;
  queue.stocked = kStockStep;
  if (backlogs_++ == 0) read_tsc_ = now_tsc;
}

// Reads the rings in turn until they are empty, but no longer than the other work since the last
// call has taken. The first read belongs to that work, because a direct queue needs it too.
void Receiver::read_ahead(Pipeline& pipeline, std::uint64_t now_tsc) noexcept {
  const std::uint64_t working_since_tsc = std::exchange(read_tsc_, now_tsc);
  const std::uint64_t turn_tsc = now_tsc - working_since_tsc;
  const auto read_each = [&](bool is_first) {
    bool has_more = false;
    for (Queue& queue : queues_) {
      if (queue.mode == Mode::kAhead && (is_first || queue.has_more))
        has_more |= read_into_backlog(pipeline, queue, now_tsc, turn_tsc);
    }
    return has_more;
  };
  if (!read_each(true)) return;
  read_tsc_ = clock_();
  const std::uint64_t until_tsc = read_tsc_ + (read_tsc_ - working_since_tsc);
  while (read_tsc_ < until_tsc && read_each(false))
    read_tsc_ = clock_();
}

// Returns whether another read is worthwhile. The backlog moves by one burst in `turn_tsc`.
bool Receiver::read_into_backlog(Pipeline& pipeline, Queue& queue, std::uint64_t now_tsc,
                                 std::uint64_t turn_tsc) noexcept {
  ReceiveBacklog& backlog = *queue.backlog;
  if (!may_grow(queue)) return false;
  rte_mbuf** frames = backlog.tail();
  const unsigned n = receive(queue, frames, kDriverBurst);
  if (n != 0) {
    const bool is_long = backlog.size() * turn_tsc > long_wait_;
    const unsigned rest = is_long ? pipeline.expedite(queue.port, frames, n, now_tsc) : n;
    const unsigned kept = pipeline.admit(queue.port, backlog.room(), frames, rest);
    backlog.push(kept, rest - kept);
  }
  queue.has_more = n == kDriverBurst;
  queue.unbroken = queue.has_more ? queue.unbroken + n : 0;
  const bool is_in_vain = queue.unbroken > backlog.most_places() + kTrialFrames;
  if (!is_in_vain && queue.discards_early->load(std::memory_order_relaxed)) return queue.has_more;
  queue.mode = Mode::kDraining;
  queue.pause = queue.unbroken * kPausePerTrial;
  return false;
}

// When buffers are scarce, frames stay in the ring as long as they may be a burst that fits there.
bool Receiver::may_grow(Queue& queue) noexcept {
  ReceiveBacklog& backlog = *queue.backlog;
  if (backlog.size() < queue.stocked) return true;
  const rte_mempool& pool = *backlog.tail()[-1]->pool;
  const unsigned free = rte_mempool_avail_count(&pool);
  if (free < pool.size / kScarceBuffers) {
    if (backlog.size() + queue.unbroken <= backlog.ring_frames()) return false;
    backlog.start_refusing();
    if (free < pool.size / kBuffersToLeave) return false;
  }
  queue.stocked += kStockStep;
  return true;
}

std::span<rte_mbuf*> Receiver::take_from_backlog(Queue& queue) noexcept {
  const std::span<rte_mbuf*> frames = queue.backlog->pop(burst_);
  if (queue.backlog->empty() && (queue.mode == Mode::kDraining || !queue.has_more)) {
    queue.mode = Mode::kDirect;
    --backlogs_;
  }
  return frames;
}

void Receiver::inherit(Receiver& before) noexcept {
  for (Queue& old : before.queues_) {
    if (old.mode == Mode::kDirect) continue;
    const auto same = std::ranges::find_if(queues_, [&](const Queue& queue) {
      return queue.discards_early == old.discards_early && queue.number == old.number;
    });
    if (same == queues_.end()) continue;
    std::swap(same->backlog, old.backlog);
    same->mode = std::exchange(old.mode, Mode::kDirect);
    same->pause = old.pause;
    same->stocked = old.stocked;
    --before.backlogs_;
    ++backlogs_;
  }
  read_tsc_ = before.read_tsc_;
}

void Receiver::flush(Pipeline& pipeline, std::uint64_t now_tsc) noexcept {
  for (Queue& queue : queues_) {
    if (const unsigned n = std::exchange(queue.early, 0); n != 0)
      process(pipeline, queue, {queue.frames.data(), n}, now_tsc, false);
    if (queue.mode != Mode::kDirect) queue.mode = Mode::kDraining;
    while (queue.mode != Mode::kDirect) {
      const auto frames = take_from_backlog(queue);
      if (clock_() - now_tsc > tsc_hz_) {
        pipeline.shut_out(frames.data(), static_cast<unsigned>(frames.size()), false);
      } else if (!frames.empty()) {
        process(pipeline, queue, frames, now_tsc, false);
      }
    }
  }
  pipeline.send_kept();
}

void Receiver::clear_counters() noexcept {
  for (const Queue& queue : queues_) {
    if (queue.counters != nullptr)
      std::atomic_ref(queue.counters->frames).store(0, std::memory_order_relaxed);
  }
}

}  // namespace sluice::dataplane
