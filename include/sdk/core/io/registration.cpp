// What a program has to do with its routers: it offers capabilities, and asks whether it is
// registered. The list of routers changes here, too.
#include <sys/epoll.h>

#include <exception>
#include <string>
#include <utility>

#include "sdk/core/io/core.hpp"

namespace sluice::agentlib {

// One thread at a time registers, and takes along the capabilities of all threads that wait.
Status Core::serve(std::vector<std::string> capabilities) {
  for (const std::string& capability : capabilities)
    if (auto ok = check_no_pass(capability); !ok) return ok;
  const auto mine = std::make_shared<Offering>(Offering{.capabilities = std::move(capabilities)});
  Lock lock(mutex_);
  offerings_.push_back(mine);
  Waiter me;
  me.wants_answer = true;
  wait(lock, kNever, me, [&] { return mine->outcome || !session_.has_trial(); });
  if (!mine->outcome && !closing_) offer_together(lock, std::exchange(offerings_, {}));
  if (in_poll_ != nullptr && in_poll_->wants_answer) wake(*in_poll_);
  for (Waiter* waiter : waiters_)
    if (waiter->wants_answer) wake(*waiter);
  go_on(monotonic_ns());
  return mine->outcome.value_or(std::unexpected(Session::unconfirmed()));
}

// A refusal does not say which capability it concerns, so each half then gets its own trial.
// NOLINTNEXTLINE(misc-no-recursion): the depth is the logarithm of the number of threads
void Core::offer_together(Lock& lock, std::span<const std::shared_ptr<Offering>> offerings) {
  std::vector<std::string> names;
  for (const auto& offering : offerings) {
    for (const std::string& name : offering->capabilities)
      if (!session_.offers(name)) names.push_back(name);
  }
  const Status outcome = names.empty() ? Status{} : run_trial(lock, names);
  if (!outcome && !outcome.error().retryable() && offerings.size() > 1) {
    offer_together(lock, offerings.first(offerings.size() / 2));
    return offer_together(lock, offerings.subspan(offerings.size() / 2));
  }
  for (const auto& offering : offerings)
    offering->outcome = outcome;
}

Status Core::run_trial(Lock& lock, const std::vector<std::string>& capabilities) {
  constexpr std::uint64_t kTimeoutNs = 5 * kNsPerSecond;
  if (auto ok = session_.begin_trial(capabilities, monotonic_ns()); !ok) return ok;
  try {
    step(monotonic_ns());
    Waiter me;
    me.wants_answer = true;
    wait(lock, monotonic_ns() + kTimeoutNs, me, [this] { return session_.is_trial_decided(); });
  } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch)
    // There is no memory. The trial must end all the same, and fails.
  }
  return session_.end_trial(monotonic_ns());
}

std::optional<Failure> Core::why_unregistered() {
  const std::lock_guard guard(mutex_);
  return driver_.why_unregistered();
}

// Threads that wait in the kernel use the links without the lock, so the news waits for them.
void Core::change_routers(std::uint64_t now_ns) {
  if (election_.has_pollers()) return;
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
