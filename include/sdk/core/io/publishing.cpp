// Publish/subscribe for the program's threads, which wait for the session's jobs and the publisher.
#include <utility>

#include "sdk/core/io/core.hpp"

namespace sluice::agentlib {

Selectors::OperationId Core::change_selectors(agent::SelectorChanges changes,
                                              std::uint64_t deadline_ns) {
  const std::lock_guard guard(mutex_);
  const std::uint64_t now = monotonic_ns();
  const auto job = session_.selectors().change(std::move(changes), deadline_ns, now);
  changes_.insert(job);
  go_on(now);
  return job;
}

Status Core::await_change(Selectors::OperationId job) {
  Lock lock(mutex_);
  if (changes_.erase(job) == 0)
    return fail(ErrorCode::kInvalidArgument, "there is no open change of selectors with this id");
  const auto outcome = wait_for_job(lock, job);
  return outcome ? Status{} : std::unexpected(outcome.error());
}

Result<agent::Affected> Core::affected(std::vector<Id> selectors, std::uint64_t deadline_ns) {
  Lock lock(mutex_);
  return wait_for_job(
      lock, session_.selectors().search(std::move(selectors), deadline_ns, monotonic_ns()));
}

// The session ends every job in time.
Selectors::Outcome Core::wait_for_job(Lock& lock, Selectors::OperationId job) {
  go_on(monotonic_ns());
  Waiter me;
  me.wants_answer = true;
  std::optional<Selectors::Outcome> outcome;
  wait(lock, kNever, me, [&] {
    outcome = session_.selectors().pop_outcome(job);
    return outcome.has_value();
  });
  if (!outcome) return fail(ErrorCode::kUnavailable, "the agent was closed");
  Selectors::Outcome result = std::move(*outcome);
  const bool is_unanswered = !result && result.error().code() == ErrorCode::kTimeout;
  if (const auto& error = session_.error(); is_unanswered && error) return std::unexpected(*error);
  return result;
}

std::uint64_t Core::publish(std::vector<std::string> selectors, RecordOptions options) {
  const std::lock_guard guard(mutex_);
  const std::uint64_t now = monotonic_ns();
  publications_[++records_] =
      driver_.publisher().publish(std::move(selectors), std::move(options), now);
  go_on(now);
  return records_;
}

Result<Publication> Core::await_publication(std::uint64_t number) {
  Lock lock(mutex_);
  const auto known = publications_.extract(number);
  if (!known) return fail(ErrorCode::kInvalidArgument, "there is no open publication with this id");
  Publication& publication = *known.mapped();
  Waiter me;
  me.wants_answer = true;
  if (!wait(lock, kNever, me, [&] { return publication.is_done(); }))
    return fail(ErrorCode::kUnavailable, "the agent was closed");
  if (publication.error) return std::unexpected(*publication.error);
  return std::move(publication);
}

// A program that only queues records must also read their acknowledgements from time to time.
Status Core::enqueue(std::vector<std::string> selectors, RecordOptions options) {
  constexpr std::uint64_t kRecordsPerStep = 256;
  const std::lock_guard guard(mutex_);
  if (const Error* denial = session_.denial()) return std::unexpected(*denial);
  const std::uint64_t now = monotonic_ns();
  driver_.publisher().enqueue(std::move(selectors), std::move(options.payload), options.trace, now);
  if (++records_ % kRecordsPerStep == 0 || now >= batch_due_ns_) {
    step(now);
  } else if (batched_ == 0) {
    add_to_batch(now);
  }
  return {};
}

std::optional<std::uint64_t> Core::flush(std::uint64_t deadline_ns) {
  Lock lock(mutex_);
  Publisher& publisher = driver_.publisher();
  const std::uint64_t mark = publisher.begin_flush();
  go_on(monotonic_ns());
  Waiter me;
  me.wants_answer = true;
  if (!wait(lock, deadline_ns, me, [&] { return publisher.is_flushed(mark); })) return std::nullopt;
  return publisher.pop_unconfirmed();
}

}  // namespace sluice::agentlib
