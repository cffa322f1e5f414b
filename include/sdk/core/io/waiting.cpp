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

timespec to_timespec(std::uint64_t ns) noexcept {
  return {static_cast<time_t>(ns / kNsPerSecond), static_cast<long>(ns % kNsPerSecond)};
}

void clear(const UniqueFd& counter) noexcept {
  std::uint64_t value = 0;
  (void)!::read(counter.get(), &value, sizeof value);
}

void wait_until_readable(std::unique_lock<std::mutex>& lock, const UniqueFd& descriptor) {
  pollfd ready{descriptor.get(), POLLIN, 0};
  lock.unlock();
  ::poll(&ready, 1, -1);
  lock.lock();
}

}  // namespace

void Core::wake(Waiter& waiter) {
  if (&waiter == in_poll_) return wake_reader(election_.reader());
  waiter.is_woken = true;
  waiter.wake.notify_one();
}

void signal_event(const UniqueFd& event) noexcept {
  const std::uint64_t one = 1;
  (void)!::write(event.get(), &one, sizeof one);
}

void Core::set_alarm(std::uint64_t delay_ns) noexcept {
  const itimerspec setting{.it_interval = {}, .it_value = to_timespec(delay_ns)};
  ::timerfd_settime(alarm_.get(), 0, &setting, nullptr);
}

void Core::wake_reader(Reader reader) noexcept {
  wakes_.fetch_add(1, std::memory_order_relaxed);
  reader == Reader::kLibrary ? wake_library() : signal_event(wake_);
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

// Polls for at most kSpinNs, and returns whether there is something to do. Yields to other threads
// in between; `lost` is the longest time for which one of them occupied the processor. Checks the
// memory shared with routers each time, and the descriptors less often, because only they need a
// system call.
bool Core::look(std::span<pollfd> polls, std::uint32_t wakes, std::uint64_t now_ns,
                std::uint64_t& lost) const noexcept {
  const unsigned every = links_.has_attachments() ? 32 : 1;
  unsigned turn = 0;
  for (const std::uint64_t until = now_ns + SpinPolicy::kSpinNs; now_ns < until; ++turn) {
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

void Core::sleep(std::span<pollfd> polls, std::uint64_t now_ns, std::uint64_t until_ns) noexcept {
  const timespec limit = to_timespec(until_ns - std::min(now_ns, until_ns));
  if (!links_.prepare_to_sleep()) return;
  ::ppoll(polls.data(), polls.size(), until_ns == kNever ? nullptr : &limit, nullptr);
}

void Core::read(Lock& lock, std::uint64_t deadline_ns, Waiter* me) {
  if (batched_ != 0) return go_on(monotonic_ns());  // which may already end the wait
  const std::uint64_t until = std::min(deadline_ns, next_ns());
  const std::uint64_t now = monotonic_ns();
  // The wake-up from drain() may have ended an earlier sleep, or have been replaced by the alarm.
  if (until > now && !must_drain_) {
    std::array<pollfd, kMostDescriptors> polls;
    const auto& descriptors = links_.descriptors();
    const std::size_t count = std::min(descriptors.size(), polls.size() - 1);
    std::copy_n(descriptors.begin(), count, polls.begin());
    const UniqueFd& wake = me == nullptr ? alarm_ : wake_;
    polls[count] = {wake.get(), POLLIN, 0};
    if (me != nullptr && election_.cancel_alarm()) set_alarm(0);
    election_.begin_poll(until);
    if (me != nullptr) in_poll_ = me;
    const bool spins = spin_policy_.should_spin(now);
    const std::uint32_t wakes = wakes_.load(std::memory_order_relaxed);
    const auto waited_for = std::span(polls).first(count + 1);
    lock.unlock();
    std::uint64_t lost = 0;
    if (!spins || !look(waited_for, wakes, now, lost)) sleep(waited_for, now, until);
    lock.lock();
    const std::uint64_t end = monotonic_ns();
    spin_policy_.record({.begin_ns = now,
                         .end_ns = end,
                         .preempted_ns = lost,
                         .has_spun = spins,
                         .is_local = links_.has_attachments()});
    election_.end_poll(end - now);
    if (!election_.has_pollers() && !epoll_) links_.set_signals(false);
    if (me != nullptr) in_poll_ = nullptr;
    if (polls[count].revents != 0) clear(wake);
    // A thread of the program has taken over reading, and must find the datagrams.
    if (me == nullptr && election_.reader() != Reader::kLibrary) return;
  }
  step(monotonic_ns());
}

// Called when a thread stops waiting. Lets another one read.
void Core::leave() {
  using Successor = ReaderElection::Successor;
  const Successor successor = election_.leave(!waiters_.empty());
  if (successor == Successor::kWaiter) wake(*waiters_.front());
  if (successor == Successor::kLibrary) set_alarm(ReaderElection::kTakeoverNs);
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
    election_.release(Reader::kLibrary);
  }
}

void Core::read_in_background(Lock& lock) {
  election_.begin_check();
  background_.wait_for(lock, std::chrono::nanoseconds(ReaderElection::kTakeoverNs));
  while (!closing_ && !epoll_ && election_.end_check() == ReaderElection::Duty::kSleep) {
    wait_until_readable(lock, alarm_);
    clear(alarm_);
    election_.end_sleep();
  }
  while (election_.reader() == Reader::kLibrary && !closing_ && !epoll_)
    read(lock, kNever, nullptr);
}

// The program's event loop reads the sockets. This thread only reads if the loop is busy for long.
void Core::wait_beside_program(Lock& lock) {
  using namespace std::chrono_literals;
  wait_until_readable(lock, epoll_);
  const std::uint64_t reads = election_.reads();
  background_.wait_for(lock, 20ms);
  if (!closing_ && election_.reads() == reads) step(monotonic_ns());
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
    wake_library();       // the library's thread stops reading
    signal_event(wake_);  // and the program begins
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
  if (links_.has_input() || must_drain_) signal_event(wake_);
  set_program_timer();
}

void Core::set_program_timer() {
  const std::uint64_t next = next_ns();
  const std::uint64_t now = monotonic_ns();
  // A timer that fires too early costs one call; setting the timer for each message costs more.
  if (timer_ns_ > now && timer_ns_ <= next) return;
  timer_ns_ = std::max(next, now + 1);
  itimerspec at{};
  if (next != kNever) at.it_value = to_timespec(timer_ns_);
  ::timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &at, nullptr);
}

}  // namespace sluice::agentlib
