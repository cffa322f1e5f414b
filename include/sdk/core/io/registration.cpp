// What a program has to do with its routers: it offers capabilities, and asks whether it is
// registered. The list of routers changes here, too.
#include <sys/epoll.h>

#include <exception>
#include <string>
#include <utility>

#include "sdk/core/io/core.hpp"

namespace sluice::agentlib {

// One call at a time has its capabilities on trial, so that a refusal concerns no other.
Status Core::serve(std::vector<std::string> capabilities) {
  constexpr std::uint64_t kTimeoutNs = 5 * kNsPerSecond;
  for (const std::string& capability : capabilities)
    if (auto ok = check_no_pass(capability); !ok) return ok;
  const std::uint64_t deadline_ns = monotonic_ns() + kTimeoutNs;
  Lock lock(mutex_);
  Waiter me;
  me.wants_answer = true;
  if (!wait(lock, deadline_ns, me, [this] { return !session_.has_trial(); }))
    return std::unexpected(Session::unconfirmed());
  std::erase_if(capabilities, [this](const std::string& name) { return session_.offers(name); });
  if (capabilities.empty()) return {};
  if (auto ok = session_.begin_trial(capabilities, monotonic_ns()); !ok) return ok;
  try {
    step(monotonic_ns());
    wait(lock, deadline_ns, me, [this] { return session_.is_trial_decided(); });
  } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch)
    // There is no memory. The trial must end all the same, and fails.
  }
  Status outcome = session_.end_trial(monotonic_ns());
  if (in_poll_ != nullptr && in_poll_->wants_answer) wake(*in_poll_);
  for (Waiter* waiter : waiters_)
    if (waiter->wants_answer) wake(*waiter);
  go_on(monotonic_ns());
  return outcome;
}

std::optional<Failure> Core::why_unregistered() {
  const std::lock_guard guard(mutex_);
  return driver_.why_unregistered();
}

// Threads that wait in the kernel use the links without the lock, so the news waits for them.
void Core::change_routers(std::uint64_t now_ns) {
  if (in_kernel_ != 0) return;
  const auto list = finder_.pop_list(session_, now_ns);
  if (!list) return;
  // A child process may keep a socket open, which would then stay in the set.
  for (; watched_ != 0; --watched_)
    ::epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, links_.descriptors()[watched_ - 1].fd, nullptr);
  driver_.set_routers(*list, now_ns);
  if (auto ok = links_.set_routers(*list); !ok) driver_.warn(failure_of(ok.error()));
  if (epoll_) links_.set_signals(true);
}

}  // namespace sluice::agentlib
