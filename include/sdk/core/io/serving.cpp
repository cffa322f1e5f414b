// What a service needs beyond messages: places of handlers, counters, and the orderly end.
#include <cerrno>
#include <cstdio>
#include <string>

#include "sdk/core/io/core.hpp"
#include "sluice/base/names.hpp"

namespace sluice::agentlib {

// Takes no lock, so whoever reads the sockets next does the work: see step().
void Core::drain() noexcept {
  const int error = errno;
  must_drain_ = true;
  wakes_.fetch_add(1, std::memory_order_relaxed);
  signal_event(wake_);
  wake_library();
  errno = error;
}

std::string Core::shut_down(std::uint64_t deadline_ns) {
  if (!is_usable()) return {};
  Lock lock(mutex_);
  try {
    say_goodbye(lock, deadline_ns);
  } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch)
    // There is no memory. The other agents notice the end by a timeout.
  }
  closing_ = true;
  for (Waiter* waiter : waiters_)
    wake(*waiter);
  background_.notify_all();
  signal_event(wake_);
  wake_library();
  return engine_.tally().pop_warning(0);
}

void Core::say_goodbye(Lock& lock, std::uint64_t deadline_ns) {
  constexpr std::uint64_t kLookNs = 10 * kNsPerMs;
  if (batched_ != 0) go_on(monotonic_ns());
  driver_.drain(monotonic_ns());
  engine_.shorten_drain(deadline_ns);
  Waiter me;
  while (!closing_) {  // Another thread may finish first.
    const std::uint64_t now = monotonic_ns();
    const bool has_records = driver_.finish_records(now);
    const bool is_sending = engine_.finish(now) || has_records || driver_.finish_reports(now);
    const bool is_last = !is_sending || !session_.is_registered();
    if (is_last) engine_.cancel_all(now);
    go_on(now);
    if (is_last) return driver_.unregister(monotonic_ns());
    const std::uint64_t reads = election_.reads();
    wait(lock, now + kLookNs, me, [&] { return election_.reads() != reads; });
  }
}

Status Core::limit(const char* capability, std::uint32_t count) {
  std::uint64_t id_begin = HandlerSlots::kOthers;
  if (capability != nullptr) {
    if (auto ok = check_capability_name(capability); !ok) return ok;
    id_begin = load<Big64>(id_of_name(capability).bytes.data()).get();
  }
  const std::lock_guard guard(mutex_);
  engine_.limit(id_begin, count);
  hand_out_events();
  return {};
}

Status Core::allow(const char* capability, const std::optional<std::vector<std::string>>& callers) {
  const std::lock_guard guard(mutex_);
  return driver_.allow(capability, callers);
}

void Core::done(Message& message, bool has_failed, std::uint16_t code) noexcept {
  try {
    if (!is_usable()) return;
    const std::lock_guard guard(mutex_);
    engine_.set_time(monotonic_ns());
    engine_.done(message, has_failed, code);
    hand_out_events();
    follow_timers();
  } catch (const std::exception&) {  // no memory: the next message in the queue is lost
    return;
  }
}

// Fragments of confirmed messages are sent again, so only a receiver of single datagrams is warned.
void Core::count_overflows() noexcept {
  const std::uint32_t more = links_.overflows() - overflows_;
  overflows_ += more;
  Counters& tally = engine_.tally();
  if (tally[Counter::kReceivedUnconfirmed] != 0) {
    tally.lose(Counter::kDroppedSocket, more);
  } else {
    tally.count(Counter::kDroppedSocket, more);
  }
}

void Core::warn_of_job(const std::string& text, std::uint64_t ends_ms) {
  Lock lock(mutex_);
  const std::uint64_t end_s = (ends_ms + 500) / 1000;
  if (end_s != 0 && std::exchange(warned_pass_end_s_, end_s) == end_s) return;
  if (fetches_events_) {
    driver_.warn({.reason = end_s != 0 ? SLUICE_DENIED : SLUICE_REFUSED, .text = text});
    return step(monotonic_ns());
  }
  lock.unlock();
  std::fprintf(stderr, "sluice: %s\n", text.c_str());
}

std::vector<sluice_counter> Core::counters() {
  const std::lock_guard guard(mutex_);
  count_overflows();
  follow_timers();
  return engine_.counters();
}

}  // namespace sluice::agentlib
