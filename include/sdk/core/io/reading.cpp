// What an agent does when it is its turn: it reads datagrams, sends, and hands out events.
#include <algorithm>
#include <span>
#include <utility>

#include "sdk/core/engine/common/prefetch.hpp"
#include "sdk/core/io/core.hpp"

namespace sluice::agentlib {
namespace {

// The datagrams of a router on this host lie in the cache of another processor. This begins to
// bring one here while the previous one is handled.
void fetch(Bytes datagram) noexcept {
  prefetch_bytes(datagram.data(), std::min(datagram.size(), agent::kMostPrefetchedBytes));
}

}  // namespace

std::uint64_t Core::next_ns() const noexcept {
  return std::min({driver_.next_ns(), links_.next_ns(), finder_.next_ns(), batch_due_ns_});
}

void Core::step(std::uint64_t now_ns) {
  election_.count_read();
  if (must_drain_.load(std::memory_order_relaxed) && must_drain_.exchange(false)) {
    driver_.drain(now_ns);
  }
  if (now_ns >= looked_ns_ + 100 * kNsPerMs) {
    looked_ns_ = now_ns;
    free_spare_blocks(now_ns);
    count_overflows();
    driver_.set_unix_time(realtime_ns(), now_ns);
    if (links_.follow_addresses()) session_.renew(now_ns);
  }
  for (std::size_t router = 0; router < links_.size(); ++router)
    receive(router, now_ns);
  while (const auto router = links_.go_on(now_ns))
    driver_.attached(*router, links_.address(*router), now_ns);
  driver_.advance(now_ns);
  finder_.look(driver_, now_ns);
  if (finder_.has_changes()) change_routers(now_ns);
  go_on(now_ns);
}

void Core::receive(std::size_t router, std::uint64_t now_ns) {
  constexpr int kMostBatches = 16;       // then others have their turn
  constexpr std::size_t kMostKept = 32;  // without an acknowledgement
  // Only a socket with a long queue can have overflowed. The senders must learn of that before they
  // notice the gap, which lies behind the queue.
  constexpr std::size_t kLongQueueBytes = 96 << 10;
  constexpr std::size_t kBufferOverheadBytes = 512;
  std::size_t queued_bytes = 0;
  for (int i = 0; i < kMostBatches; ++i) {
    const auto more = links_.receive(router);
    if (!more) return driver_.handle_error(router, now_ns);
    std::size_t kept = 0;
    std::size_t bytes = 0;
    const std::span<const Bytes> datagrams = links_.received();
    for (const Bytes datagram : datagrams) {
      if (kept + 1 < datagrams.size()) fetch(datagrams[kept + 1]);
      driver_.take(router, datagram, now_ns);
      bytes += datagram.size();
      queued_bytes += datagram.size() + kBufferOverheadBytes;
      if (queued_bytes >= kLongQueueBytes) {
        queued_bytes = 0;
        count_overflows();
      }
      if (++kept % kMostKept == 0) go_on(now_ns);  // acknowledges them, so that the sender goes on
    }
    if (links_.has_unjoined_burst(router)) driver_.handle_unjoined_burst(router, now_ns);
    if (const std::size_t packets = links_.packets_if_joined())
      driver_.handle_joined(router, packets, bytes, now_ns);
    if (!*more) return;
  }
}

void Core::go_on(std::uint64_t now_ns) {
  batched_ = 0;
  batch_due_ns_ = kNever;
  if (!closing_) driver_.send(now_ns);  // The session would register the agent again.
  if (epoll_) watch_descriptors();
  hand_out_events();
  follow_timers();
}

// Defers go_on(), so that several calls share one system call, or one hand-over to a local router.
// Nobody waits for a reply to one-way messages, so their batches are longer.
void Core::add_to_batch(std::uint64_t now_ns, bool is_one_way) {
  if (++batched_ >= (is_one_way ? 128 : 32)) return go_on(now_ns);
  if (batched_ != 1) return;
  batch_due_ns_ = now_ns + kNsPerMs;
  follow_timers();
}

// Makes sure that nobody sleeps beyond the next timer.
void Core::follow_timers() {
  const std::uint64_t next = next_ns();
  if (election_.shorten_poll(next)) wake_reader(election_.reader());
  if (epoll_ && next < timer_ns_) set_program_timer();
}

void Core::hand_out_events() {
  while (auto event = engine_.take_event(true)) {
    const auto known = awaited_.find(event->id);
    if (known == awaited_.end()) {
      engine_.fetched(*event);
      continue;
    }
    Awaited& awaited = known->second;
    if (awaited.waiter != nullptr) {
      wake(*awaited.waiter);
    } else if (epoll_ && awaited.events.empty()) {
      ready_calls_.push(event->id);
    }
    awaited.events.push(std::move(*event));
  }
  const bool has_answer = driver_.pop_answered();
  std::size_t events = engine_.events() + ready_calls_.size() + (driver_.router_event() ? 1 : 0);
  if (engine_.is_drained() && !is_drained_.exchange(true)) events = SIZE_MAX;  // for all threads
  if (events == 0 && writers_ == 0 && !has_answer) return;
  const auto tell = [&](Waiter& waiter) {
    const bool gets_event = waiter.wants_event && events != 0;
    if (gets_event) --events;
    if (gets_event || (has_answer && waiter.wants_answer) ||
        (waiter.writes != 0 && engine_.has_room(waiter.writes)) ||
        (waiter.fills != 0 && engine_.is_writable(waiter.fills)) ||
        (waiter.reads != 0 && engine_.is_readable(waiter.reads)))
      wake(waiter);
  };
  if (in_poll_ != nullptr) tell(*in_poll_);  // another thread has read meanwhile
  for (Waiter* waiter : waiters_)
    tell(*waiter);
  if (events != 0 && epoll_) wake_reader(election_.reader());
}

}  // namespace sluice::agentlib
