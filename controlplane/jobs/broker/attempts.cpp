// The life of an attempt: its offer, its acceptance, its checkpoints and its outcome.
#include <algorithm>
#include <vector>
#include "controlplane/jobs/broker/history.hpp"
#include "controlplane/jobs/broker/scheduler.hpp"
#include "sluice/agent/job_protocol.hpp"

namespace sluice::jobs {
namespace {

bool is_final(const Failure& failure) noexcept {
  return failure.reason == SLUICE_DENIED || failure.reason == SLUICE_INVALID ||
         failure.reason == SLUICE_TOO_LARGE ||
         (failure.code / 100 == 4 && failure.code != 408 && failure.code != 429);
}

// A worker starts counting attempt_timeout slightly before the daemon does. If a nested call
// inherits that deadline, the handler's error can therefore arrive just before the timer expires.
bool is_timeout(const OpenJob& job, const Failure& failure, std::int64_t now_ms) {
  constexpr std::int64_t kLeadMs = 100;
  if (job.header.state != State::kRunning || failure.code != 0 || is_final(failure)) return false;
  const std::int64_t timeout_ms = job.body->terms.attempt_timeout_ms();
  return timeout_ms != 0 &&
         now_ms + std::min(kLeadMs, timeout_ms / 10) >= job.body->attempt.started_ms() + timeout_ms;
}

// A job that meets one shutdown after another may be their cause.
bool grant_free_retry(OpenJob& job, const Failure& failure) noexcept {
  constexpr std::uint8_t kMaxShutdowns = 5;
  if (!failure.is_released) return false;
  if (failure.delivered == SLUICE_NOT_DELIVERED) return true;
  if (job.shutdowns == kMaxShutdowns) return false;
  ++job.shutdowns;
  return true;
}

}  // namespace

void Scheduler::begin_attempt(OpenJob& job) {
  while (job.token == 0 || attempts_.contains(job.token))
    job.token = random_();
  attempts_[job.token] = {.job = &job, .ends_ms = job.ends_ms};
  set_memory(attempts_[job.token], memory_of(job));
  if (job.replica != kUnknownReplica) set_timer(job, kNeverMs);
  job.lane->offered(job);
  job.lane->offered_ms = now_ms();
  if (job.body) {
    cache_bytes_ -= memory_of(job);
    return send(job);
  }
  ledger_.database_queue().find(
      {job.header.id, Kind::kPayload},
      [this, token = job.token, &job](const JobRow* row) {
        if (!attempts_.contains(token)) return;
        auto terms = row != nullptr ? ledger_.terms_of(*row) : std::nullopt;
        auto payload = row != nullptr ? ledger_.data_of(*row) : std::nullopt;
        if (!terms || !payload) return fail(job, damage_failure());
        job.body = std::make_unique<Body>(Body{std::move(*terms), std::move(*payload)});
        job.is_blocked = false;
        send(job);
      },
      [this, token = job.token, &job](const LaneKey*) {
        if (!attempts_.contains(token)) return;
        job.is_blocked = true;
        job.header.due_ms = now_ms() + 10'000;
        requeue(job);
      });
}

void Scheduler::set_memory(Attempt& attempt, std::int64_t bytes) {
  const std::int64_t added = bytes - std::exchange(attempt.bytes, bytes);
  attempt_bytes_ += added;
  tenants_[attempt.job->lane->key.tenant].attempt_bytes += added;
}

void Scheduler::send(OpenJob& job) {
  job.body->attempt.set_number(job.header.attempts + 1U);
  const JobOption option{
      .attempt = Big32(job.header.attempts + 1U), .token = Big64(job.token), .id = job.header.id};
  transport_.start(job.lane->key, *job.body, option,
                   std::max<std::int64_t>(job.ends_ms - now_ms(), 1));
}

void Scheduler::end_attempt(OpenJob& job) {
  transport_.cancel(job.token);
  set_memory(attempts_.at(job.token), 0);
  const bool was_accepted = attempts_.extract(std::exchange(job.token, 0)).mapped().is_accepted;
  job.lane->ended(job);
  enqueue(*job.lane);
  if (was_accepted || cache_bytes_ + memory_of(job) > kMaxCacheBytes) job.body.reset();
  if (job.body) cache_bytes_ += memory_of(job);
}

// Ends an attempt without counting it.
void Scheduler::requeue(OpenJob& job) {
  if (job.body && job.body->attempt.has_retry_delay_ms())
    job.header.due_ms = now_ms() + job.body->attempt.retry_delay_ms();
  std::optional<Terms> terms;
  if (job.header.state == State::kRunning) {
    const Failure failure{.reason = SLUICE_CLOSED,
                          .delivered = SLUICE_DELIVERED,
                          .text = "the attempt was interrupted, and does not count"};
    terms = record_attempt(*job.body, now_ms(), &failure);
  }
  end_attempt(job);
  if (terms) {
    Header next = job.header;
    next.state = State::kWaiting;
    ledger_.update(job.lane->key, job.header, next, {.terms = &*terms});
  }
  enqueue(job);
}

void Scheduler::withdraw(OpenJob& job) {
  if (!attempts_.at(job.token).is_accepted && !transport_.has_worker(job.token)) requeue(job);
}

bool Scheduler::interrupt(bool also_running) {
  for (auto next = attempts_.begin(); next != attempts_.end();) {
    OpenJob& job = *(next++)->second.job;
    also_running ? requeue(job) : withdraw(job);
  }
  return attempts_.empty();
}

void Scheduler::accepted(std::uint64_t token) {
  const auto attempt = attempts_.find(token);
  if (attempt == attempts_.end() || std::exchange(attempt->second.is_accepted, true)) return;
  OpenJob& job = *attempt->second.job;
  job.lane->accepted(job, transport_.replica_of(token));
  job.lane->health.seen(job.replica, now_ms());
  job.lane->obstacle.clear();
  enqueue(*job.lane);
  ledger_.mark_running(job.lane->key, job.header);
  job.body->attempt.set_worker(transport_.worker_name(token));
  job.body->attempt.set_started_ms(now_ms());
  if (const std::int64_t timeout_ms = job.body->terms.attempt_timeout_ms(); timeout_ms != 0)
    set_timer(job, now_ms() + timeout_ms);
}

void Scheduler::delivered(std::uint64_t token) {
  const auto attempt = attempts_.find(token);
  if (attempt == attempts_.end()) return;
  accepted(token);
  std::string().swap(attempt->second.job->body->payload);
  set_memory(attempt->second, attempt->second.job->metadata_bytes + kBodyBytes);
}

void Scheduler::busy(std::uint64_t token) {
  const auto attempt = attempts_.find(token);
  if (attempt == attempts_.end() || attempt->second.is_accepted) return;
  OpenJob& job = *attempt->second.job;
  JobLane& lane = *job.lane;
  const Replica replica = transport_.replica_of(token);
  const auto before = std::exchange(attempt->second.busy_at, replica);
  if (before == replica) return;
  lane.health.seen(replica, now_ms());
  lane.obstacle.clear();
  if (transport_.has_affinity(lane.key)) {
    if (replica == kUnknownReplica) return;  // The next offer will show the replica.
    if (OpenJob* surplus = lane.wait_for(job, replica)) withdraw(*surplus);
    return enqueue(lane);
  }
  if (before) return;
  for (OpenJob* surplus : lane.narrow())
    withdraw(*surplus);
}

void Scheduler::finished(std::uint64_t token, std::expected<StoredResult, Failure> outcome) {
  const auto attempt = attempts_.find(token);
  if (attempt == attempts_.end()) return;
  OpenJob& job = *attempt->second.job;
  JobLane& lane = *job.lane;
  if (outcome && outcome->data().size() > kMaxPayloadBytes) {
    outcome = std::unexpected(Failure{.reason = SLUICE_TOO_LARGE,
                                      .delivered = SLUICE_DELIVERED,
                                      .text = "the result of a job can have at most 15 MiB"});
  }
  if (outcome || outcome.error().delivered == SLUICE_DELIVERED) accepted(token);
  if (outcome) {
    lane.succeeded(job);
    // An earlier attempt can succeed while its replica is avoided, which clears that replica.
    if (lane.health.avoids_any(now_ms())) transport_.avoid(lane.key, job.replica, 0);
    lane.health.succeeded(job.replica, now_ms());
    Header stored = job.header;
    Header done = stored;
    done.state = State::kDone;
    ++done.attempts;
    done.data_bytes = static_cast<std::uint32_t>(outcome->data().size());
    done.checkpoint_bytes = 0;
    const Terms terms = std::move(record_attempt(*job.body, now_ms(), nullptr));
    forget(job);
    return ledger_.update(
        lane.key, stored, done,
        {.terms = &terms, .kind = Kind::kResult, .data = outcome->SerializeAsString()});
  }
  const Failure& failure = outcome.error();
  if (now_ms() >= job.ends_ms || is_timeout(job, failure, now_ms())) {
    // The job reports the time limit, and the attempt keeps the handler's own error.
    if (failure.reason == SLUICE_REFUSED) record_error(job.body->attempt, failure);
    return on_timer(job);
  }
  if (now_ms() >= attempt->second.ends_ms || grant_free_retry(job, failure)) {
    lane.backoff_until_ms = now_ms() + 50;  // A worker may return every job at once.
    review_ms_ = std::min(review_ms_, lane.backoff_until_ms);
    return requeue(job);
  }
  if (failure.delivered != SLUICE_NOT_DELIVERED || is_final(failure))
    return count_failure(job, failure);
  // The job goes to the back, because it may be the only one whose replica is unreachable.
  job.header.due_ms = now_ms();
  lane.backoff_until_ms = now_ms() + 500;
  lane.obstacle = failure.text;
  lane.narrow();
  requeue(job);
}

bool Scheduler::blame_replica(OpenJob& job, const Failure& failure) {
  JobLane& lane = *job.lane;
  // A router's denial, as by a content rule, says nothing about the replica that answered last.
  if (failure.reason == SLUICE_DENIED && failure.notice != NoticeReason::kNone) return false;
  // With affinity, a replica gets only its own jobs, which may be what fails.
  const bool may_be_the_job = transport_.has_affinity(lane.key) || is_final(failure) ||
                              job.body->attempt.has_retry_delay_ms();
  if (failure.reason != SLUICE_DENIED && may_be_the_job) return false;
  const Replica replica = transport_.replica_of(job.token);
  const std::int64_t pause_ms = lane.health.failed(replica, now_ms());
  if (pause_ms != 0) transport_.avoid(lane.key, replica, pause_ms);
  return pause_ms != 0;
}

void Scheduler::count_failure(OpenJob& job, const Failure& failure) {
  // An offer that only probes an avoided replica is not an attempt. With affinity, no other replica
  // can take the job, so the denial is final.
  if (blame_replica(job, failure) && failure.delivered == SLUICE_NOT_DELIVERED &&
      !transport_.has_affinity(job.lane->key))
    return requeue(job);
  if (job.body->attempt.worker().empty())
    job.body->attempt.set_worker(transport_.worker_name(job.token));
  Header next = job.header;
  const std::int64_t backoff_ms = std::min(1000 << std::min<int>(next.attempts++, 10), 600'000);
  next.due_ms = now_ms() + backoff_ms +
                std::uniform_int_distribution(-backoff_ms / 4, std::int64_t{0})(random_);
  if (job.body->attempt.has_retry_delay_ms())
    next.due_ms = now_ms() + job.body->attempt.retry_delay_ms();
  if (failure.reason == SLUICE_LOST_CONTACT || failure.reason == SLUICE_RESTARTED) {
    if (++next.losses >= OpenJob::kSuspectLosses) job.lane->isolate_suspects();
    // Another suspect may have crashed the worker, which must not cost this job its last attempt.
    if (job.lane->has_overlapped(job) && next.attempts >= job.body->terms.attempts())
      --next.attempts;
  }
  // A job that cannot run again fails now, and so keeps the error that explains why.
  const bool is_last = is_final(failure) || next.attempts >= job.body->terms.attempts() ||
                       next.due_ms >= job.ends_ms;
  next.state = is_last ? State::kFailed : State::kWaiting;
  const Terms terms = record_attempt(*job.body, now_ms(), &failure);
  end_attempt(job);
  ledger_.update(job.lane->key, job.header, next, {.terms = &terms, .error = &failure});
  is_last ? forget(job) : enqueue(job);
}

OpenJob* Scheduler::find_running(const Id& id, std::uint64_t token,
                                 const agentlib::Message& request) {
  OpenJob* job = find(id);
  if (job == nullptr || job->token != token || !transport_.is_from_worker(token, request))
    return nullptr;
  accepted(token);  // The handler's request can overtake the acknowledgement.
  return job;
}

void Scheduler::save(OpenJob& job, std::string_view checkpoint, std::uint64_t number,
                     DatabaseQueue::OnCommit on_commit) {
  std::uint64_t& last = attempts_.at(job.token).last_save;
  Header next = job.header;
  Ledger::Content content;
  if (number == 0 || number > last) {
    last = std::max(last, number);
    next.losses = 0;
    job.shutdowns = 0;
    next.checkpoint_bytes = static_cast<std::uint32_t>(checkpoint.size());
    content = {.kind = Kind::kCheckpoint, .data = checkpoint};
  }
  ledger_.update(job.lane->key, job.header, next, content, std::move(on_commit));
}

// The delay counts from the end of the attempt. The stored due time applies if the daemon ends
// first.
void Scheduler::set_retry_delay(OpenJob& job, std::int64_t delay_ms,
                                DatabaseQueue::OnCommit on_commit) {
  job.body->attempt.set_retry_delay_ms(delay_ms);
  Header next = job.header;
  next.due_ms = now_ms() + delay_ms;
  ledger_.update(job.lane->key, job.header, next, {}, std::move(on_commit));
}

}  // namespace sluice::jobs
