#include "controlplane/jobs/broker/scheduler.hpp"

#include <algorithm>
#include "controlplane/jobs/broker/history.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::jobs {

Scheduler::Scheduler(Ledger& ledger, WorkerTransport& transport, std::uint64_t seed)
    : ledger_(ledger), transport_(transport), random_(seed) {
  ledger.database_queue().observe_discards(
      [this](const DatabaseQueue::Discarded& discarded) { fail_unstored(discarded); });
}

Scheduler::~Scheduler() {
  for (const auto& [token, attempt] : attempts_)
    transport_.cancel(token);
}

void Scheduler::add(const LaneKey& lane, Header header, const Terms& terms,
                    std::optional<std::string_view> payload) {
  const auto [entry, is_new] = lanes_.try_emplace(lane, lane);
  if (is_new) entry->second.is_paused = is_paused_(lane);
  OpenJob& job = jobs_[header.id];
  job = {.header = header,
         .lane = &entry->second,
         .priority = static_cast<std::uint8_t>(terms.priority()),
         .metadata_bytes = static_cast<std::uint16_t>(terms.metadata().size())};
  use_pass(job, terms);
  // A job behind a long backlog would occupy the cache for too long.
  if (++job.lane->jobs <= 1000 && payload && header.due_ms <= now_ms() &&
      cache_bytes_ + memory_of(job) <= kMaxCacheBytes) {
    job.body = std::make_unique<Body>(Body{terms, std::string(*payload)});
    cache_bytes_ += memory_of(job);
  }
  enqueue(job);
}

void Scheduler::use_pass(OpenJob& job, const Terms& terms) {
  const auto [pass, is_new] = passes_.try_emplace(terms.claims());
  if (is_new) {
    const auto claims = agent::read_claims(terms.claims()).value_or(agent::PassClaims());
    pass->second = {
        .tenant = job.lane->key.tenant, .expires_s = claims.expires_s, .key = claims.key};
  }
  ++pass->second.jobs;
  job.pass = pass;
  job.ends_ms = std::min(terms.ends_ms(), ledger_.clock().from_unix_s(pass->second.expires_s));
}

void Scheduler::renew(OpenJob& job, const Terms& terms) {
  const bool waits_for_end = job.timer_ms == job.ends_ms;
  if (--job.pass->second.jobs == 0) passes_.erase(job.pass);
  use_pass(job, terms);
  if (job.body) job.body->terms = terms;
  set_timer(job, waits_for_end ? kNeverMs : job.timer_ms);
  ledger_.update(job.lane->key, job.header, job.header, {.terms = &terms});
  if (job.token != 0) withdraw(job);
}

OpenJob* Scheduler::find(const Id& id) {
  const auto found = jobs_.find(id);
  return found == jobs_.end() ? nullptr : &found->second;
}

void Scheduler::set_timer(OpenJob& job, std::int64_t ms) {
  timers_.erase({job.timer_ms, &job});
  job.timer_ms = job.pass->second.denial.empty() ? std::min(ms, job.ends_ms) : 0;
  timers_.emplace(job.timer_ms, &job);
}

// A new replica may take over the job's conversation, which only another offer can show. A lane
// makes about 20 such offers per second, and reads at most 1 MB per second for them.
std::int64_t Scheduler::recheck_ms(const OpenJob& job) {
  const auto round_ms =
      static_cast<std::int64_t>(job.lane->jobs * (50 + job.header.data_bytes / 1000));
  return now_ms() + 5000 + std::uniform_int_distribution(std::int64_t{0}, 2 * round_ms)(random_);
}

void Scheduler::enqueue(OpenJob& job) {
  if (job.header.due_ms > now_ms()) return set_timer(job, job.header.due_ms);
  set_timer(job, job.replica == kUnknownReplica ? kNeverMs : recheck_ms(job));
  job.lane->add_due(job);
  enqueue(*job.lane);
}

void Scheduler::enqueue(JobLane& lane) {
  if (!std::exchange(lane.is_queued, true)) tenants_[lane.key.tenant].lanes.push_back(&lane);
}

void Scheduler::forget(OpenJob& job) {
  if (job.token != 0) end_attempt(job);
  if (job.body) cache_bytes_ -= memory_of(job);
  timers_.erase({job.timer_ms, &job});
  job.lane->remove_due(job);
  --job.lane->jobs;
  if (--job.pass->second.jobs == 0) passes_.erase(job.pass);
  jobs_.erase(Id(job.header.id));
}

void Scheduler::fail(OpenJob& job, Failure failure) {
  // An attempt that was interrupted by a restart may leave no record, so any job may have run.
  failure.delivered =
      job.header.state == State::kRunning ? SLUICE_DELIVERED : SLUICE_MAYBE_DELIVERED;
  const bool was_running = job.header.state == State::kRunning;
  if (was_running) ++job.header.attempts;
  ledger_.fail(job.lane->key, job.header, failure,
               was_running ? &record_attempt(*job.body, now_ms(), &failure) : nullptr);
  forget(job);
}

void Scheduler::fail_unstored(const DatabaseQueue::Discarded& discarded) {
  const std::string part = discarded.kind == Kind::kResult ? "result" : "checkpoint";
  const Failure failure{.reason = discarded.is_cancelled ? SLUICE_CANCELLED : SLUICE_SYSTEM,
                        .delivered = SLUICE_DELIVERED,
                        .text = discarded.is_cancelled
                                    ? "the job was cancelled"
                                    : "the database could not store the job's " + part};
  auto terms = ledger_.terms_of({discarded.latest, discarded.lane, {.terms = discarded.terms}});
  if (terms && discarded.latest.state == State::kDone && !terms->history().empty())
    record_error(*terms->mutable_history()->rbegin(), failure);
  if (OpenJob* job = find(discarded.latest.id)) {
    if (job->header.state == State::kRunning)
      terms = record_attempt(*job->body, now_ms(), &failure);
    forget(*job);
  }
  ledger_.revert(discarded, failure, terms ? &*terms : nullptr);
}

void Scheduler::erase(const JobRow& row, DatabaseQueue::OnCommit on_commit) {
  OpenJob* job = find(row.header.id);
  ledger_.erase(row.lane, job != nullptr ? job->header : row.header, std::move(on_commit));
  if (job != nullptr) forget(*job);
}

void Scheduler::deny(const std::string& claims, const std::string& why) {
  const auto pass = passes_.find(claims);
  if (pass != passes_.end() && std::exchange(pass->second.denial, why).empty()) has_denials_ = true;
}

void Scheduler::pause_lanes(std::function<bool(const LaneKey&)> is_paused) {
  is_paused_ = std::move(is_paused);
  for (auto& [key, lane] : lanes_) {
    lane.is_paused = is_paused_(key);
    if (!lane.is_paused) continue;
    for (OpenJob* job : std::vector(lane.offers()))
      withdraw(*job);
  }
  wake();
}

std::string Scheduler::obstacle_of(const OpenJob& job) const {
  if (job.header.state == State::kRunning) return {};
  // If the next read is due but has not begun, something else holds the job back.
  if (job.is_blocked && (job.token != 0 || job.header.due_ms > now_ms()))
    return "the database cannot read or change this job";
  if (job.header.due_ms > now_ms()) return "it is not due yet";
  if (!job.lane->is_paused && job.token == 0 && job.is_suspect() && !job.lane->admits_suspect())
    return "it has lost two workers, and waits for other jobs that may have crashed them";
  return obstacle_of(*job.lane);
}

std::string Scheduler::obstacle_of(const JobLane& lane) const {
  if (lane.is_paused) return "its destination is paused";
  if (const std::string_view limit = ledger_.usage().limit_on_results(lane.key); !limit.empty())
    return std::string(limit);
  if (ledger_.database_queue().is_congested()) return "the database is overloaded";
  if (!lane.obstacle.empty()) return lane.obstacle;
  if (lane.health.avoids_any(now_ms())) return "a replica that keeps failing is being avoided";
  const auto is_busy = [this](const OpenJob* job) {
    return attempts_.at(job->token).busy_at.has_value();
  };
  return std::ranges::any_of(lane.offers(), is_busy) ? "its replicas are busy"
                                                     : "it is waiting for its turn";
}

bool Scheduler::is_stalled(const JobLane& lane) const {
  constexpr std::int64_t kStalledMs = 300'000;
  // A pause or long attempts explain a wait, but the pause may be forgotten, or the handlers hang.
  constexpr std::int64_t kExplainedMs = 3'600'000;
  if (lane.is_paused) return lane.oldest_due_ms() <= now_ms() - kExplainedMs;
  const bool is_working = !lane.workers().empty() && lane.obstacle.empty();
  return lane.waiting_since_ms <= now_ms() - (is_working ? kExplainedMs : kStalledMs);
}

void Scheduler::on_timer(OpenJob& job) {
  const PassUse& pass = job.pass->second;
  if (!pass.denial.empty()) return fail(job, {.reason = SLUICE_DENIED, .text = pass.denial});
  if (now_ms() < job.ends_ms) {
    if (job.token == 0) {
      job.lane->remove_due(job);
      job.replica = kUnknownReplica;
      return enqueue(job);
    }
    return count_failure(job, {.reason = SLUICE_TIMEOUT,
                               .delivered = SLUICE_DELIVERED,
                               .text = "the attempt did not finish within attempt_timeout"});
  }
  // The two clocks are rounded separately, so their distance varies slightly.
  if (now_ms() + 10 >= ledger_.clock().from_unix_s(pass.expires_s))
    return fail(
        job, {.reason = SLUICE_DENIED,
              .text = "the submitter's pass expired at " + agent::pass_date_text(pass.expires_s)});
  const std::string obstacle = obstacle_of(job);
  fail(job, {.reason = SLUICE_TIMEOUT,
             .text = "the job's lifetime has expired" + (obstacle.empty() ? "" : "; " + obstacle)});
}

void Scheduler::advance(bool starts_attempts) {
  const auto has_due_timer = [this] {
    return !timers_.empty() && timers_.begin()->first <= now_ms();
  };
  // A million timers can expire together, and must not hold up the network.
  for (int budget = 2000;
       budget != 0 && has_due_timer() && !ledger_.database_queue().is_congested(); --budget)
    on_timer(*timers_.begin()->second);
  if (now_ms() >= review_ms_) review();
  if (starts_attempts && !ledger_.database_queue().is_congested()) start_attempts();
}

std::int64_t Scheduler::next_ms() const {
  if (timers_.empty() || ledger_.database_queue().is_congested()) return review_ms_;
  return std::min(review_ms_, timers_.begin()->first);
}

void Scheduler::review() {
  review_ms_ = now_ms() + 500;
  // Removing a key denies many passes, which share this one scan.
  if (std::exchange(has_denials_, false)) {
    for (auto& [id, job] : jobs_)
      if (!job.pass->second.denial.empty()) set_timer(job, 0);
  }
  const bool lacks_memory = std::exchange(lacks_memory_, false);
  // An idle lane stays until now, so that it keeps its window between bursts.
  std::erase_if(lanes_, [](const auto& entry) {
    const JobLane& lane = entry.second;
    return lane.jobs == 0 && !lane.is_queued && !lane.health.has_failures();
  });
  std::vector<JobLane*> due;
  for (auto& [key, lane] : lanes_) {
    for (const auto& [worker, attempts] : lane.workers())
      lane.health.seen(worker, now_ms());
    lane.health.forget_absent(now_ms());
    const bool is_due = !lane.is_paused && lane.oldest_due_ms() != kNeverMs;
    lane.waiting_since_ms = is_due ? std::min(lane.waiting_since_ms, now_ms()) : kNeverMs;
    if (is_due) due.push_back(&lane);
  }
  // Offers to busy replicas must not keep the memory from lanes that could make progress. They are
  // withdrawn, and the lanes that have waited longest go first.
  if (lacks_memory) std::ranges::stable_sort(due, {}, &JobLane::offered_ms);
  for (JobLane* lane : due) {
    enqueue(*lane);
    if (!lacks_memory) continue;
    for (OpenJob* job : std::vector(lane->offers()))
      if (attempts_.at(job->token).busy_at) withdraw(*job);
  }
}

// The tenant whose attempts hold the least memory goes first, and its lanes take turns.
void Scheduler::start_attempts() {
  while (true) {
    Tenant* tenant = nullptr;
    for (auto& [number, other] : tenants_) {
      if (!other.lanes.empty() &&
          (tenant == nullptr || other.attempt_bytes < tenant->attempt_bytes))
        tenant = &other;
    }
    if (tenant == nullptr) return;
    JobLane& lane = *tenant->lanes.front();
    tenant->lanes.pop_front();
    lane.is_queued = false;
    OpenJob* job = !lane.is_paused && now_ms() >= lane.backoff_until_ms ? lane.next() : nullptr;
    if (job == nullptr || job->timer_ms <= now_ms()) continue;  // The job is about to expire.
    if (const std::string_view limit = ledger_.usage().limit_on_results(lane.key); !limit.empty()) {
      lane.obstacle = limit;
    } else if (!transport_.has_replica(lane.key)) {
      lane.obstacle = "its destination has no replica";
    } else if (attempt_bytes_ + tenant->attempt_bytes / 4 + memory_of(*job) > kMaxAttemptBytes) {
      lacks_memory_ = true;  // One tenant can take 80 % of the memory that the others leave.
      lane.obstacle = "other attempts fill the memory of sluice-jobs";
    } else {
      begin_attempt(*job);
      enqueue(lane);
    }
  }
}

}  // namespace sluice::jobs
