#include "controlplane/jobs/broker/database_queue.hpp"

#include <algorithm>
#include <utility>
#include "controlplane/jobs/store/tables.hpp"

namespace sluice::jobs {
namespace {

// A batch should end well before the timeout of 5 s, and before Database::kTakeoverMs.
constexpr std::int64_t kBatchMs = 2000;

std::int64_t size_of(const Parts& parts) noexcept {
  return std::ssize(parts.terms) + std::ssize(parts.error) + std::ssize(parts.data);
}

std::int64_t deleted_by(const RowChange& change, const std::optional<Header>& before) noexcept {
  if (change.action == RowChange::kErase) return change.row.header.bytes();
  if (!before || !change.stores_data()) return 0;
  return change.row.parts.kind == Kind::kResult ? before->bytes() : before->checkpoint_bytes;
}

}  // namespace

// ---- Queueing.

void DatabaseQueue::write(RowChange change, OnCommit on_commit,
                          const std::optional<Header>& before) {
  marks_.erase(change.row.header.id);
  add({std::move(change), std::move(on_commit), before});
}

void DatabaseQueue::add(Write write) {
  const JobRow& row = write.change.row;
  const Subject subject = write.change.action == RowChange::kStorePauses
                              ? Subject{.tenant = row.lane.tenant}
                              : Subject{.job = row.header.id};
  const auto [entry, is_new] = pending_.try_emplace(subject);
  Pending& job = entry->second;
  count(job, job.writes.emplace_back(std::move(write)), 1);
  if (is_new) enqueue(entry->first, job);
}

void DatabaseQueue::count(Pending& job, const Write& write, int sign) {
  const Parts& parts = write.change.row.parts;
  const std::int64_t bytes = sign * (std::int64_t{sizeof job + sizeof write} + size_of(parts));
  job.bytes += bytes;
  backlog_bytes_ += bytes;
  if (job.blocked_ms != kNeverMs) blocked_.add_bytes(bytes);
  if (!write.is_mark) (parts.kind == Kind::kCheckpoint ? job.checkpoints : job.changes) += sign;
}

void DatabaseQueue::set_blocked(Pending& job, std::int64_t since_ms) {
  if (std::exchange(job.blocked_ms, since_ms) != kNeverMs) blocked_.add_bytes(-job.bytes);
  if (since_ms != kNeverMs) blocked_.add_bytes(job.bytes);
  for (Find& find : std::exchange(job.lookups, {}))
    lookups_.push(std::move(find));
}

void DatabaseQueue::enqueue(const Subject& subject, const Pending& job) {
  if (job.writes.empty()) return void(pending_.erase(subject));
  (job.writes.front().change.action == RowChange::kErase ? deletions_ : changes_).push(subject);
}

void DatabaseQueue::find(const RowLookup& lookup, OnRow on_row, OnBlocked on_blocked) {
  if (blocked_.is_blocked(lookup)) return on_blocked(nullptr);
  Find find{lookup, std::move(on_row), std::move(on_blocked)};
  const auto job = pending_.find({lookup.id});
  if (job != pending_.end() && job->second.changes != 0 && job->second.blocked_ms == kNeverMs)
    return job->second.lookups.push_back(std::move(find));
  lookups_.push(std::move(find));
}

bool DatabaseQueue::is_changing(const Id& id) const {
  const auto job = pending_.find({id});
  return job != pending_.end() && job->second.changes != 0;
}

void DatabaseQueue::discard(const Id& id, bool is_cancelled) {
  Pending& job = pending_.at({id});
  const Write& first = job.writes.front();
  const auto mark = marks_.extract(id);
  const Header& latest = mark.empty() ? job.writes.back().change.row.header : mark.mapped();
  Discarded discarded{first.change.row.lane, first.before, latest, first.change.row.parts.kind,
                      is_cancelled || latest.state == State::kCancelled};
  changes_.remove({id});
  set_blocked(job, kNeverMs);
  for (; !job.writes.empty() && job.writes.front().change.action != RowChange::kErase;
       job.writes.pop_front()) {
    const Write& write = job.writes.front();
    count(job, write, -1);
    if (!write.change.row.parts.terms.empty()) discarded.terms = write.change.row.parts.terms;
  }
  const bool is_erased = !job.writes.empty();
  enqueue({id}, job);
  if (!is_erased) on_discard_(discarded);
}

// ---- Taking turns.

std::optional<DatabaseQueue::Batch> DatabaseQueue::begin_batch(bool needs_commit, bool may_read) {
  blocked_.expire_lookups(now_ms());
  for (int turn = 0; turn < kWorkCount; ++turn) {
    work_ = static_cast<Work>((work_ + 1) % kWorkCount);
    if (work_ == kLookups && may_read && lookups_.is_ready(now_ms())) return begin_lookups();
    if (work_ == kQueries && may_read && queries_.is_ready(now_ms())) return begin_query();
    if (work_ == kDeletions && deletions_.is_ready(now_ms())) return begin_commit(deletions_);
    if (work_ == kChanges && (needs_commit || changes_.is_ready(now_ms()))) {
      commit_ms_ = now_ms();
      if (needs_commit) {
        for (const auto& [id, header] : std::exchange(marks_, {}))
          add({.change = {RowChange::kUpdate, {.header = header}}, .is_mark = true});
      }
      return begin_commit(changes_);
    }
  }
  return std::nullopt;
}

void DatabaseQueue::end_batch(std::int64_t took_ms) {
  // Queries and deletions are sized to take long, even in a fast database.
  if (work_ == kLookups || work_ == kChanges) delays_.add(ns_of(now_ms()), ns_of(took_ms));
  if (work_ == kLookups) {
    end_lookups(took_ms);
  } else if (work_ == kQueries) {
    if (queries_.is_isolated()) blocked_.report_query_until(0);
    Page page = std::exchange(page_, {});
    queries_.succeed(now_ms(), took_ms, kBatchMs).front().on_page(page);
  } else if (work_ == kChanges) {
    commit_took_ms_ = took_ms;
    end_commit(changes_.succeed(now_ms(), took_ms, kBatchMs));
  } else {
    // Deletions should delay other work only briefly, but must keep up with it.
    const std::int64_t target_ms = std::min(200 + 2 * commit_took_ms_, kBatchMs);
    end_commit(deletions_.succeed(now_ms(), took_ms, target_ms));
  }
}

void DatabaseQueue::fail_batch(std::int64_t took_ms, const Error& error) {
  if (work_ == kLookups) return fail_lookups(took_ms, error);
  if (work_ != kQueries)
    return fail_commit(work_ == kChanges ? changes_ : deletions_, took_ms, error);
  if (queries_.is_isolated()) {
    blocked_.set_cause(error.message());
    blocked_.report_query_until(now_ms() + 2 * BatchQueue<Query>::max_pause_ms(took_ms));
    if (const auto on_failure = queries_.batch().front().on_failure) {
      queries_.batch().clear();
      on_failure();
    }
  }
  queries_.fail(now_ms(), took_ms);
}

// ---- Commits.

std::int64_t DatabaseQueue::plan(Pending& job) {
  constexpr std::int64_t kMaxJobBytes = 1 << 20;
  std::int64_t total = 0;
  job.in_batch = 0;
  for (const Write& write : job.writes) {
    const std::int64_t cost =
        kRowBytes + size_of(write.change.row.parts) + deleted_by(write.change, write.before);
    if (total != 0 && (job.has_failed || total + cost > kMaxJobBytes)) break;
    total += cost;
    ++job.in_batch;
  }
  return total;
}

DatabaseQueue::Batch DatabaseQueue::begin_commit(BatchQueue<Subject>& queue) {
  queue.begin(now_ms(), [this](const Subject& subject) { return plan(pending_.at(subject)); });
  for (const Subject& subject : queue.batch()) {
    Pending& job = pending_.at(subject);
    auto write = job.writes.begin();
    for (std::int32_t i = 0; i < job.in_batch; ++i, ++write)
      batch_.push_back(std::move(write->change));
  }
  return {.changes = batch_};
}

void DatabaseQueue::return_changes(const std::vector<Subject>& subjects) {
  auto change = batch_.begin();
  for (const Subject& subject : subjects) {
    Pending& job = pending_.at(subject);
    auto write = job.writes.begin();
    for (std::int32_t i = 0; i < job.in_batch; ++i, ++write, ++change)
      write->change = std::move(*change);
  }
  batch_.clear();
}

void DatabaseQueue::end_commit(const std::vector<Subject>& subjects) {
  return_changes(subjects);
  std::vector<OnCommit> callbacks;
  for (const Subject& subject : subjects) {
    Pending& job = pending_.at(subject);
    job.has_failed = false;
    set_blocked(job, kNeverMs);
    for (; job.in_batch != 0; --job.in_batch, job.writes.pop_front()) {
      Write& write = job.writes.front();
      count(job, write, -1);
      if (write.change.stores_data()) blocked_.note_stored_data();
      if (write.on_commit) callbacks.push_back(std::move(write.on_commit));
    }
    enqueue(subject, job);
  }
  for (const OnCommit& on_commit : callbacks)
    on_commit();
}

void DatabaseQueue::fail_commit(BatchQueue<Subject>& queue, std::int64_t took_ms,
                                const Error& error) {
  return_changes(queue.batch());
  for (const Subject& subject : queue.batch()) {
    Pending& job = pending_.at(subject);
    if (!std::exchange(job.has_failed, true) && job.writes.front().change.stores_data())
      blocked_.note_unstored_job();
  }
  if (!queue.is_isolated()) return queue.fail(now_ms(), took_ms);
  const Subject subject = queue.batch().front();
  queue.fail(now_ms(), took_ms);
  Pending& job = pending_.at(subject);
  set_blocked(job, std::min(job.blocked_ms, now_ms()));
  const std::string name = subject.tenant
                               ? "the pauses of tenant " + std::to_string(*subject.tenant)
                               : "job " + to_string(subject.job);
  blocked_.set_cause(name + ": " + error.message());
  const auto verdict =
      blocked_.verdict_on(job.writes.front().change, error, now_ms() - job.blocked_ms);
  if (verdict == BlockedWork::Verdict::kAwaitRepair) job.blocked_ms = now_ms();
  if (verdict == BlockedWork::Verdict::kDiscard) discard(subject.job, false);
}

// ---- Reads.

DatabaseQueue::Batch DatabaseQueue::begin_lookups() {
  lookups_.begin(now_ms(), [](const Find&) { return kRowBytes; });
  std::vector<RowLookup> lookups;
  lookups.reserve(lookups_.batch().size());
  for (const Find& find : lookups_.batch())
    lookups.push_back(find.lookup);
  return {[this, lookups = std::move(lookups), max_bytes = lookups_.limit()](Sql& sql) -> Status {
    auto rows = find_rows(sql, lookups, max_bytes);
    if (!rows) return std::unexpected(rows.error());
    found_ = std::move(*rows);
    return {};
  }};
}

void DatabaseQueue::end_lookups(std::int64_t took_ms) {
  std::vector<FoundRow> rows = std::exchange(found_, {});
  for (const auto& [row, is_deferred] : rows)
    if (row) lookups_.add_cost(size_of(row->parts));
  std::vector<Find> deferred;
  for (std::size_t i = 0; Find & find : lookups_.succeed(now_ms(), took_ms, kBatchMs)) {
    auto& [row, is_deferred] = rows[i++];
    if (is_deferred) {
      deferred.push_back(std::move(find));
      continue;
    }
    const auto entry = pending_.find({find.lookup.id});
    Pending* job = entry != pending_.end() ? &entry->second : nullptr;
    // A steady stream of checkpoints must not hold up the lookups that do not read them.
    if (job == nullptr ||
        (job->changes == 0 && (job->checkpoints == 0 || find.lookup.data != Kind::kCheckpoint))) {
      find.on_row(row ? &*row : nullptr);
    } else if (job->blocked_ms == kNeverMs) {
      job->lookups.push_back(std::move(find));
    } else {
      const RowChange& change = job->writes.front().change;
      find.on_blocked(change.stores_data() ? &change.row.lane : nullptr);
    }
  }
  for (; !deferred.empty(); deferred.pop_back())
    lookups_.push_front(std::move(deferred.back()));
}

void DatabaseQueue::fail_lookups(std::int64_t took_ms, const Error& error) {
  if (lookups_.is_isolated()) {
    const Find find = std::move(lookups_.batch().front());
    lookups_.batch().clear();
    blocked_.block(find.lookup, now_ms() + BatchQueue<Find>::max_pause_ms(took_ms));
    blocked_.set_cause("job " + to_string(find.lookup.id) + ": " + error.message());
    find.on_blocked(nullptr);
  }
  lookups_.fail(now_ms(), took_ms);
}

// A query limits its own size, and fills a batch.
DatabaseQueue::Batch DatabaseQueue::begin_query() {
  queries_.begin(now_ms(), [](const Query&) { return kMaxBatchBytes; });
  return {[this, run = queries_.batch().front().run](Sql& sql) -> Status {
    auto page = run(sql);
    if (!page) return std::unexpected(page.error());
    page_ = std::move(*page);
    return {};
  }};
}

}  // namespace sluice::jobs
