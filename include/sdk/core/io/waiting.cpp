// How the threads of an agent share its sockets: see core.hpp.
#include <poll.h>
#include <sched.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <span>
#include <utility>

#include "sdk/core/io/core.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::size_t kMostDescriptors = 32;
// Answers often arrive within microseconds, and waking a sleeping processor takes as long. So a
// thread whose last wait was this short polls for a while before it sleeps.
constexpr std::uint64_t kSoonNs = 50'000;
// With a router on this host: if another thread returns the processor within this time, it is
// probably the other agent handling a batch. A busy thread would keep it for a whole time slice.
constexpr std::uint64_t kOtherAgentNs = 500'000;

void clear(const UniqueFd& counter) noexcept {
  std::uint64_t value = 0;
  (void)!::read(counter.get(), &value, sizeof value);
}

}  // namespace

void Core::wake(Waiter& waiter) {
  if (&waiter == in_poll_) return wake_reader();
  waiter.is_woken = true;
  waiter.wake.notify_one();
}

void Core::signal(const UniqueFd& event) noexcept {
  const std::uint64_t one = 1;
  (void)!::write(event.get(), &one, sizeof one);
}

void Core::wake_reader() noexcept {
  wakes_.fetch_add(1, std::memory_order_relaxed);
  signal(reader_ == Reader::kLibrary ? release_ : wake_);
}

void Core::wait_for_reader(Lock& lock, std::uint64_t deadline_ns, Waiter& me) {
  const auto is_woken = [&me] { return me.is_woken; };
  me.is_woken = false;
  waiters_.push_back(&me);
  if (deadline_ns == kNever) {
    me.wake.wait(lock, is_woken);
  } else {
    const std::uint64_t now = monotonic_ns();
    me.wake.wait_for(lock, std::chrono::nanoseconds(deadline_ns - std::min(deadline_ns, now)),
                     is_woken);
  }
  std::erase(waiters_, &me);
}

// Polls for at most kSoonNs, and returns whether there is something to do. Yields to other threads
// in between; `lost` is the longest time for which one of them occupied the processor. Checks the
// memory shared with routers each time, and the descriptors less often, because only they need a
// system call.
bool Core::look(std::span<pollfd> polls, std::uint32_t wakes, std::uint64_t now_ns,
                std::uint64_t& lost) const noexcept {
  const unsigned every = links_.has_attachments() ? 32 : 1;
  unsigned turn = 0;
  for (const std::uint64_t until = now_ns + kSoonNs; now_ns < until; ++turn) {
    if (links_.has_input() || wakes_.load(std::memory_order_relaxed) != wakes) return true;
    // A router on this host only signals to programs that are about to sleep, so with a signal
    // pending, sleep() returns at once.
    if (turn % every == every - 1 && ::poll(polls.data(), polls.size(), 0) > 0)
      return !links_.has_attachments();
    ::sched_yield();
    const std::uint64_t took = monotonic_ns() - now_ns;
    lost = std::max(lost, took);
    now_ns += took;
  }
  return links_.has_input();
}

// Polling saves the time of waking up, unless another thread occupies the processor for long. If
// that costs more than polling has saved, threads sleep at once for a while, and then try polling
// again.
void Core::weigh(std::uint64_t lost_ns, std::uint64_t now_ns) noexcept {
  constexpr std::uint64_t kWakingNs = 10'000;
  constexpr std::uint64_t kMostRestNs = 50 * kNsPerMs;
  if (lost_ns <= (links_.has_attachments() ? kOtherAgentNs : kSoonNs)) {
    saved_ns_ = std::min(saved_ns_ + kWakingNs, kTrialNs);
  } else if (lost_ns <= saved_ns_) {
    saved_ns_ -= lost_ns;
  } else {
    rests_until_ns_ = now_ns + std::min(20 * lost_ns, kMostRestNs);
    saved_ns_ = kTrialNs;
  }
}

void Core::sleep(std::span<pollfd> polls, std::uint64_t now_ns, std::uint64_t until_ns) noexcept {
  const std::uint64_t ns = until_ns - std::min(now_ns, until_ns);
  const timespec limit{static_cast<time_t>(ns / kNsPerSecond),
                       static_cast<long>(ns % kNsPerSecond)};
  if (!links_.prepare_to_sleep()) return;
  ::ppoll(polls.data(), polls.size(), until_ns == kNever ? nullptr : &limit, nullptr);
}

void Core::read(Lock& lock, std::uint64_t deadline_ns, Waiter* me) {
  if (batched_ != 0) return go_on(monotonic_ns());  // which may already end the wait
  const std::uint64_t until = std::min(deadline_ns, next_ns());
  const std::uint64_t now = monotonic_ns();
  if (until > now) {
    std::array<pollfd, kMostDescriptors> polls;
    const auto& descriptors = links_.descriptors();
    const std::size_t count = std::min(descriptors.size(), polls.size() - 1);
    std::copy_n(descriptors.begin(), count, polls.begin());
    const UniqueFd& wake = me == nullptr ? release_ : wake_;
    polls[count] = {wake.get(), POLLIN, 0};
    ++in_kernel_;
    if (me != nullptr) in_poll_ = me;
    reads_until_ns_ = std::max(reads_until_ns_, until);
    const bool looks = was_answered_soon_ && now >= rests_until_ns_;
    const std::uint32_t wakes = wakes_.load(std::memory_order_relaxed);
    const auto waited_for = std::span(polls).first(count + 1);
    lock.unlock();
    std::uint64_t lost = 0;
    if (!looks || !look(waited_for, wakes, now, lost)) sleep(waited_for, now, until);
    lock.lock();
    const std::uint64_t end = monotonic_ns();
    was_answered_soon_ = links_.has_attachments()
                             ? end - now < 4 * kSoonNs + std::min(lost, kOtherAgentNs)
                             : end - now < kSoonNs;
    if (looks) weigh(lost, end);
    if (--in_kernel_ == 0) {
      reads_until_ns_ = 0;
      if (!epoll_) links_.set_signals(false);
    }
    if (me != nullptr) in_poll_ = nullptr;
    if (polls[count].revents != 0) clear(wake);
    // A thread of the program has taken over reading, and must find the datagrams.
    if (me == nullptr && reader_ != Reader::kLibrary) return;
  }
  step(monotonic_ns());
}

// Called when a thread stops waiting. Lets another one read.
void Core::leave() {
  if (reader_ != Reader::kNone) return;
  if (!waiters_.empty()) {
    wake(*waiters_.front());
  } else if (background_sleeps_) {
    background_.notify_one();
  }
}

void Core::work_in_background() {
  using namespace std::chrono_literals;
  Lock lock(mutex_);
  while (!closing_) {
    try {
      epoll_ ? wait_beside_program(lock) : read_in_background(lock);
    } catch (const std::exception&) {  // no memory at present
      background_.wait_for(lock, 100ms);
    }
    if (reader_ == Reader::kLibrary) reader_ = Reader::kNone;
  }
}

// While the program keeps reading, this thread only checks now and then. If it slept instead, the
// program would have to wake it after every message.
void Core::read_in_background(Lock& lock) {
  using namespace std::chrono_literals;
  const std::uint64_t reads = reads_;
  background_.wait_for(lock, 2ms);
  if (closing_ || epoll_ || reads_ != reads) return;
  if (reader_ != Reader::kNone) {
    background_sleeps_ = true;
    background_.wait(lock);
    background_sleeps_ = false;
    return;
  }
  reader_ = Reader::kLibrary;
  while (reader_ == Reader::kLibrary && !closing_ && !epoll_)
    read(lock, kNever, nullptr);
}

// The program's event loop reads the sockets. This thread only reads if the loop is busy for long.
void Core::wait_beside_program(Lock& lock) {
  using namespace std::chrono_literals;
  lock.unlock();
  pollfd ready{epoll_.get(), POLLIN, 0};
  ::poll(&ready, 1, -1);
  lock.lock();
  const std::uint64_t reads = reads_;
  background_.wait_for(lock, 20ms);
  if (!closing_ && reads_ == reads) step(monotonic_ns());
}

// ---- For programs that wait by themselves.

int Core::fd() {
  const std::lock_guard guard(mutex_);
  if (!epoll_) {
    timer_ = UniqueFd(::timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC));
    if (timer_) epoll_ = UniqueFd(::epoll_create1(EPOLL_CLOEXEC));
    if (!epoll_) return -1;
    for (const int fd : {wake_.get(), timer_.get()}) {
      epoll_event event{.events = EPOLLIN, .data = {}};
      ::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, fd, &event);
    }
    watch_descriptors();
    links_.set_signals(true);
    signal(release_);  // the library's thread stops reading
    signal(wake_);     // and the program begins
    background_.notify_one();
  }
  return epoll_.get();
}

void Core::watch_descriptors() {
  const auto& descriptors = links_.descriptors();
  for (; epoll_ && watched_ < descriptors.size(); ++watched_) {
    epoll_event event{.events = EPOLLIN, .data = {}};
    ::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, descriptors[watched_].fd, &event);
  }
}

void Core::prepare_program_to_wait() {
  clear(wake_);
  if (links_.has_input() || must_drain_) signal(wake_);
  set_program_timer();
}

void Core::set_program_timer() {
  const std::uint64_t next = next_ns();
  const std::uint64_t now = monotonic_ns();
  // A timer that fires too early costs one call; setting the timer for each message costs more.
  if (timer_ns_ > now && timer_ns_ <= next) return;
  timer_ns_ = std::max(next, now + 1);
  itimerspec at{};
  if (next != kNever) {
    at.it_value = {static_cast<time_t>(timer_ns_ / kNsPerSecond),
                   static_cast<long>(timer_ns_ % kNsPerSecond)};
  }
  ::timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &at, nullptr);
}

}  // namespace sluice::agentlib
