#include "dataplane/worker/loop.hpp"

#include <rte_ethdev.h>
#include <rte_ring.h>

#include <algorithm>
#include <bit>
#include <utility>

#include "sluice/base/clock.hpp"
#include "sluice/cpu/cycles.hpp"

namespace sluice::dataplane {
namespace {

unsigned take(rte_ring* ring, rte_mbuf** frames, unsigned n) noexcept {
  if (ring == nullptr) return 0;
  return rte_ring_sc_dequeue_burst(ring, reinterpret_cast<void**>(frames), n, nullptr);
}

}  // namespace

Worker::Loop::Polled::Polled(const WorkerContext& context)
    : receiver(context, [] { return cpu::cycles(); }),
      dispatched(context.rings.dispatch_in),
      passed(context.rings.transmit_in),
      idler(std::make_unique<Idler>(context)) {
  for (unsigned port = 0; port < kMaxPorts; ++port) {
    const std::uint16_t queue = context.egress[port].tx_queue;
    if (queue != kNoQueue && context.ports->port[port].bond)
      bonds.push_back({context.ports->port[port].dpdk_port, queue});
  }
}

Worker::Loop::Loop(const WorkerContext& context, std::unique_ptr<Pipeline> pipeline)
    : context_(context),
      counters_(*context.counters),
      pipeline_(std::move(pipeline)),
      polled_(context),
      burst_(context.burst),
      clears_seen_(link::read(context.counters->clear_requests)) {}

void Worker::Loop::change_ports(const WorkerContext& context, std::uint32_t fresh) {
  next_ = std::make_unique<NextPorts>(Polled(context));
  next_->change.prepare(context.egress);
  next_->change.fresh = fresh;
  offered_.store(next_.get(), std::memory_order_release);
  if (context_.waker != nullptr) context_.waker->wake();
}

bool Worker::Loop::has_taken_ports() noexcept {
  if (offered_.load(std::memory_order_acquire) != nullptr) return false;
  next_.reset();
  return true;
}

void Worker::Loop::take_ports(std::uint64_t now_tsc) noexcept {
  NextPorts* next = offered_.load(std::memory_order_acquire);
  if (next == nullptr) [[likely]]
    return;
  next->polled.receiver.inherit(polled_.receiver);
  polled_.receiver.flush(*pipeline_, now_tsc);
  wake_others(now_tsc, false);
  std::swap(polled_, next->polled);
  pipeline_->change_ports(next->change);
  offered_.store(nullptr, std::memory_order_release);
}

void Worker::Loop::run(const std::atomic<bool>& stop) noexcept {
  Readers& readers = context_.tables->readers;
  readers.add(context_.index);
  readers.online(context_.index);
  housekeep(cpu::cycles());
  // Relaxed: no other data depends on the flag.
  while (!stop.load(std::memory_order_relaxed)) {
    const std::uint64_t now_tsc = cpu::cycles();
    account(now_tsc);
    const unsigned work = poll(now_tsc);
    busy_since_tsc_ = work != 0 ? now_tsc : 0;
    readers.quiescent(context_.index);
    const bool has_offer = offered_.load(std::memory_order_relaxed) != nullptr;
    if ((++loops_ & (kHousekeepingLoops - 1)) == 0 || now_tsc >= housekeeping_due_tsc_ || has_offer)
      housekeep(now_tsc);
    if (work != 0) {
      polled_.idler->busy();
    } else if (polled_.idler->step(now_tsc) == Idler::Step::kSleep) {
      rest(now_tsc, stop);
    }
  }
  finish();
  readers.offline(context_.index);
  readers.remove(context_.index);
}

unsigned Worker::Loop::poll(std::uint64_t now_tsc) noexcept {
  unsigned work = polled_.receiver.poll(*pipeline_, now_tsc);
  work += poll_rings(now_tsc, work >= burst_);
  // Sending waiting frames counts as work only if a port accepts some. A port that accepts no
  // frames for a long time (a broken device, a stalled peer) must not keep the core busy.
  if (pipeline_->drain_egress()) ++work;
  wake_others(now_tsc, work >= burst_);
  // Link probes alone do not keep an idle worker awake. After a full burst, more may be waiting,
  // and the pipeline may have kept its frames, so the worker must not sleep.
  const unsigned quiet = pipeline_->take_quiet();
  return work < burst_ ? work - std::min(quiet, work) : work;
}

unsigned Worker::Loop::poll_rings(std::uint64_t now_tsc, bool busy) noexcept {
  unsigned work = polled_.dispatched.poll(busy, [&](rte_ring* ring) {
    const unsigned n = take(ring, frames_.data(), burst_);
    if (n != 0) pipeline_->receive_dispatched(frames_.data(), n, now_tsc);
    return n;
  });
  work += polled_.passed.poll(busy, [&](rte_ring* ring) {
    const unsigned n = take(ring, frames_.data(), burst_);
    if (n != 0) pipeline_->transmit_passed(frames_.data(), n);
    return n;
  });
  if (const unsigned n = take(context_.rings.release, frames_.data(), burst_); n != 0) {
    pipeline_->receive_released(frames_.data(), n, now_tsc);
    work += n;
  }
  if (const unsigned n = take(context_.rings.transmit, frames_.data(), burst_); n != 0) {
    pipeline_->transmit_foreign(frames_.data(), n);
    work += n;
  }
  return work;
}

// Waking the manager is a system call. A busy worker makes it only now and then, so that a few
// frames for the kernel in each burst do not slow down all messages.
void Worker::Loop::wake_others(std::uint64_t now_tsc, bool busy) noexcept {
  const bool can_wait = busy && now_tsc - woke_manager_tsc_ < kWakeManagerTsc;
  if (pipeline_->take_manager_wakeup(can_wait) && context_.manager != nullptr) {
    woke_manager_tsc_ = now_tsc;
    context_.manager->wake();
  }
  std::uint64_t workers = pipeline_->take_worker_wakeups() | polled_.receiver.take_wakeups();
  for (; workers != 0; workers &= workers - 1) {
    const auto worker = static_cast<std::size_t>(std::countr_zero(workers));
    if (worker < context_.wakers.size() && context_.wakers[worker] != nullptr) {
      context_.wakers[worker]->wake();
    }
  }
}

// Adds the time of the previous loop to the counters if that loop had work. One TSC reading marks
// the end of that loop and the start of the next.
void Worker::Loop::account(std::uint64_t now_tsc) noexcept {
  if (busy_since_tsc_ == 0) return;
  const std::uint64_t took_tsc = now_tsc - busy_since_tsc_;
  ++busy_loops_;
  busy_tsc_ += took_tsc;
  longest_tsc_ = std::max(longest_tsc_, took_tsc);
}

void Worker::Loop::housekeep(std::uint64_t now_tsc) noexcept {
  housekeeping_due_tsc_ = now_tsc + context_.tsc_hz / kLeastHousekeepings;
  link::add(counters_.bursts, polled_.receiver.take_bursts());
  take_ports(now_tsc);
  for (const BondQueue& bond : polled_.bonds)  // makes the driver send its marker responses
    rte_eth_tx_burst(bond.dpdk_port, bond.queue, frames_.data(), 0);
  pipeline_->set_clock(now_tsc, realtime_ns());
  if (const std::uint64_t clears = link::read(counters_.clear_requests); clears != clears_seen_) {
    clears_seen_ = clears;
    clear_counters();
  }
  link::add(counters_.loops, loops_ - std::exchange(loops_published_, loops_));
  link::add(counters_.busy_loops, std::exchange(busy_loops_, 0));
  link::add(counters_.busy_tsc, std::exchange(busy_tsc_, 0));
  if (longest_tsc_ > link::read(counters_.longest_loop_tsc)) {
    std::atomic_ref(counters_.longest_loop_tsc).store(longest_tsc_, std::memory_order_relaxed);
  }
}

// Clears all counters of this worker, except the request to clear them, which belongs to the
// manager.
void Worker::Loop::clear_counters() noexcept {
  auto* words = reinterpret_cast<std::uint64_t*>(&counters_);
  for (std::size_t i = 0; i < sizeof counters_ / sizeof *words; ++i) {
    if (&words[i] == &counters_.clear_requests) continue;
    std::atomic_ref(words[i]).store(0, std::memory_order_relaxed);
  }
  polled_.receiver.clear_counters();
  longest_tsc_ = 0;
}

// Sleeps once. After arming the wakers, checks queues, rings and requests a last time, so that
// anything that arrived in between is not left waiting.
void Worker::Loop::rest(std::uint64_t now_tsc, const std::atomic<bool>& stop) noexcept {
  Readers& readers = context_.tables->readers;
  polled_.idler->prepare();
  // Relaxed: the fence in prepare() pairs with the one in Waker::wake().
  if (poll(now_tsc) != 0 || offered_.load(std::memory_order_relaxed) != nullptr ||
      stop.load(std::memory_order_relaxed)) {
    polled_.idler->cancel();
    polled_.idler->busy();
    return;
  }
  readers.offline(context_.index);
  if (context_.info != nullptr) {
    std::atomic_ref(context_.info->sleeping).store(1, std::memory_order_relaxed);
  }
  const std::uint64_t slept_ns = polled_.idler->sleep(!pipeline_->egress_idle());
  if (context_.info != nullptr) {
    std::atomic_ref(context_.info->sleeping).store(0, std::memory_order_relaxed);
  }
  readers.online(context_.index);
  link::add(counters_.sleeps, 1);
  link::add(counters_.slept_ns, slept_ns);
  housekeep(cpu::cycles());
}

void Worker::Loop::finish() noexcept {
  polled_.receiver.flush(*pipeline_, cpu::cycles());
  drain_rings();
  for (unsigned i = 0; i < kFinalDrains && !pipeline_->egress_idle(); ++i)
    pipeline_->drain_egress();
  pipeline_->stop();
  housekeep(cpu::cycles());
}

void Worker::Loop::drain_rings() noexcept {
  const auto discard = [&](rte_ring* ring, auto&& with) {
    while (const unsigned n = take(ring, frames_.data(), kMaxBurst))
      with(n);
  };
  for (rte_ring* ring : polled_.dispatched.all())
    discard(ring, [&](unsigned n) { pipeline_->shut_out(frames_.data(), n, false); });
  discard(context_.rings.release,
          [&](unsigned n) { pipeline_->shut_out(frames_.data(), n, true); });
  for (rte_ring* ring : polled_.passed.all())
    discard(ring, [&](unsigned n) { pipeline_->transmit_passed(frames_.data(), n); });
  discard(context_.rings.transmit,
          [&](unsigned n) { pipeline_->transmit_foreign(frames_.data(), n); });
}

}  // namespace sluice::dataplane
