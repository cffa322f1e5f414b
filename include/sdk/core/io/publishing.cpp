// Selectors for the program's threads: they wait for the session's jobs, and send a message to many
// agents.
#include <utility>

#include "sdk/core/io/core.hpp"

namespace sluice::agentlib {

Status Core::change_selectors(agent::SelectorChanges changes, std::uint64_t deadline_ns) {
  Lock lock(mutex_);
  const auto job = session_.selectors().change(std::move(changes), deadline_ns, monotonic_ns());
  const auto outcome = wait_for_job(lock, job);
  return outcome ? Status{} : std::unexpected(outcome.error());
}

Result<agent::Affected> Core::affected(std::vector<Id> selectors, std::uint64_t deadline_ns) {
  Lock lock(mutex_);
  return wait_for_job(
      lock, session_.selectors().search(std::move(selectors), deadline_ns, monotonic_ns()));
}

// The session ends every job in time.
Selectors::Outcome Core::wait_for_job(Lock& lock, Selectors::Job job) {
  go_on(monotonic_ns());
  Waiter me;
  me.wants_answer = true;
  std::optional<Selectors::Outcome> outcome;
  wait(lock, kNever, me, [&] {
    outcome = session_.selectors().take_outcome(job);
    return outcome.has_value();
  });
  if (!outcome) return fail(ErrorCode::kUnavailable, "the agent was closed");
  Selectors::Outcome result = std::move(*outcome);
  const bool is_unanswered = !result && result.error().code() == ErrorCode::kTimeout;
  if (const auto& error = session_.error(); is_unanswered && error) return std::unexpected(*error);
  return result;
}

std::vector<Failure> Core::send_each(std::span<const Id> agents, Bytes payload,
                                     std::uint64_t deadline_ns) {
  Lock lock(mutex_);
  const auto publication =
      driver_.publish({.agents = agents, .payload = payload, .deadline_ns = deadline_ns});
  go_on(monotonic_ns());
  Waiter me;
  me.wants_answer = true;
  wait(lock, kNever, me, [&] { return publication->is_done(); });
  return std::move(publication->outcomes());
}

}  // namespace sluice::agentlib
