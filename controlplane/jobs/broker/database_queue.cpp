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

// Returns whether the change stores the payload, a checkpoint or the result of a job.
bool stores_data(const RowChange& change) noexcept {
  return !change.row.parts.data.empty() && change.row.parts.kind <= Kind::kResult;
}

std::int64_t deleted_by(const RowChange& change, const std::optional<Header>& before) noexcept {
  if (change.action == RowChange::kErase) return change.row.header.bytes();
  if (!before || !stores_data(change)) return 0;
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
  const auto [entry, is_new] = pending_.try_emplace(write.change.row.header.id);
  Pending& job = entry->second;
  count(job, job.writes.emplace_back(std::move(write)), 1);
  if (is_new) enqueue(entry->first, job);
}

void DatabaseQueue::count(Pending& job, const Write& write, int sign) {
  const Parts& parts = write.change.row.parts;
  const std::int64_t bytes = sign * (std::int64_t{sizeof job + sizeof write} + size_of(parts));
  job.bytes += bytes;
  backlog_bytes_ += bytes;
  if (job.blocked_ms != kNeverMs) blocked_bytes_ += bytes;
  if (!write.is_mark) (parts.kind == Kind::kCheckpoint ? job.checkpoints : job.changes) += sign;
}

void DatabaseQueue::set_blocked(Pending& job, std::int64_t since_ms) {
  if (std::exchange(job.blocked_ms, since_ms) != kNeverMs) blocked_bytes_ -= job.bytes;
  if (since_ms != kNeverMs) blocked_bytes_ += job.bytes;
  for (Find& find : std::exchange(job.lookups, {}))
    lookups_.push(std::move(find));
}

void DatabaseQueue::enqueue(const Id& id, const Pending& job) {
  if (job.writes.empty()) return void(pending_.erase(id));
  (job.writes.front().change.action == RowChange::kErase ? deletions_ : changes_).push(id);
}

void DatabaseQueue::find(const RowLookup& lookup, OnRow on_row, OnBlocked on_blocked) {
  if (unreadable_.contains({lookup.id, lookup.data})) return on_blocked(nullptr);
  Find find{lookup, std::move(on_row), std::move(on_blocked)};
  const auto job = pending_.find(lookup.id);
  if (job != pending_.end() && job->second.changes != 0 && job->second.blocked_ms == kNeverMs)
    return job->second.lookups.push_back(std::move(find));
  lookups_.push(std::move(find));
}

bool DatabaseQueue::is_changing(const Id& id) const {
  const auto job = pending_.find(id);
  return job != pending_.end() && job->second.changes != 0;
}

std::string DatabaseQueue::blockage() const {
  const bool lasts =
      blocked_bytes_ != 0 || !unreadable_.empty() || now_ms() < query_blocked_until_ms_;
  return lasts ? blockage_ : "";
}

void DatabaseQueue::discard(const Id& id, bool is_cancelled) {
  Pending& job = pending_.at(id);
  const Write& first = job.writes.front();
  const auto mark = marks_.extract(id);
  const Header& latest = mark.empty() ? job.writes.back().change.row.header : mark.mapped();
  const Discarded discarded{first.change.row.lane, first.before, latest,
                            first.change.row.parts.kind,
                            is_cancelled || latest.state == State::kCancelled};
  changes_.remove(id);
  set_blocked(job, kNeverMs);
  for (; !job.writes.empty() && job.writes.front().change.action != RowChange::kErase;
       job.writes.pop_front())
    count(job, job.writes.front(), -1);
  const bool is_erased = !job.writes.empty();
  enqueue(id, job);
  if (!is_erased) on_discard_(discarded);
}

// ---- Taking turns.

std::optional<DatabaseQueue::Batch> DatabaseQueue::begin_batch(bool needs_commit, bool may_read) {
  std::erase_if(unreadable_, [this](const auto& entry) { return entry.second <= now_ms(); });
  for (int turn = 0; turn < kWorkCount; ++turn) {
    work_ = static_cast<Work>((work_ + 1) % kWorkCount);
    if (work_ == kLookups && may_read && lookups_.is_ready(now_ms())) return begin_lookups();
    if (work_ == kQueries && may_read && queries_.is_ready(now_ms())) return begin_query();
    if (work_ == kDeletions && deletions_.is_ready(now_ms())) return begin_commit(deletions_);
    if (work_ == kChanges && (needs_commit || changes_.is_ready(now_ms()))) {
      commit_ms_ = now_ms();
      for (const auto& [id, header] : std::exchange(marks_, {}))
        add({.change = {RowChange::kUpdate, {.header = header}}, .is_mark = true});
      return begin_commit(changes_);
    }
  }
  return std::nullopt;
}

void DatabaseQueue::end_batch(std::int64_t took_ms) {
  if (work_ == kLookups) {
    end_lookups(took_ms);
  } else if (work_ == kQueries) {
    if (queries_.is_isolated()) query_blocked_until_ms_ = 0;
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
    blockage_ = error.message();
    query_blocked_until_ms_ = now_ms() + 2 * BatchQueue<Query>::max_pause_ms(took_ms);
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

DatabaseQueue::Batch DatabaseQueue::begin_commit(BatchQueue<Id>& queue) {
  queue.begin(now_ms(), [this](const Id& id) { return plan(pending_.at(id)); });
  for (const Id& id : queue.batch()) {
    Pending& job = pending_.at(id);
    auto write = job.writes.begin();
    for (std::int32_t i = 0; i < job.in_batch; ++i, ++write)
      batch_.push_back(std::move(write->change));
  }
  return {.changes = batch_};
}

void DatabaseQueue::return_changes(const std::vector<Id>& ids) {
  auto change = batch_.begin();
  for (const Id& id : ids) {
    Pending& job = pending_.at(id);
    auto write = job.writes.begin();
    for (std::int32_t i = 0; i < job.in_batch; ++i, ++write, ++change)
      write->change = std::move(*change);
  }
  batch_.clear();
}

void DatabaseQueue::end_commit(const std::vector<Id>& ids) {
  return_changes(ids);
  std::vector<OnCommit> callbacks;
  for (const Id& id : ids) {
    Pending& job = pending_.at(id);
    job.has_failed = false;
    set_blocked(job, kNeverMs);
    for (; job.in_batch != 0; --job.in_batch, job.writes.pop_front()) {
      Write& write = job.writes.front();
      count(job, write, -1);
      if (stores_data(write.change)) unstored_jobs_ = 0;
      if (write.on_commit) callbacks.push_back(std::move(write.on_commit));
    }
    enqueue(id, job);
  }
  for (const OnCommit& on_commit : callbacks)
    on_commit();
}

void DatabaseQueue::fail_commit(BatchQueue<Id>& queue, std::int64_t took_ms, const Error& error) {
  constexpr std::int64_t kDiscardMs = 60'000;
  constexpr std::int64_t kMaxBlockedBytes = 128 << 20;
  return_changes(queue.batch());
  for (const Id& id : queue.batch()) {
    Pending& job = pending_.at(id);
    if (!std::exchange(job.has_failed, true) && stores_data(job.writes.front().change))
      ++unstored_jobs_;
  }
  if (!queue.is_isolated()) return queue.fail(now_ms(), took_ms);
  const Id id = queue.batch().front();
  queue.fail(now_ms(), took_ms);
  Pending& job = pending_.at(id);
  set_blocked(job, std::min(job.blocked_ms, now_ms()));
  blockage_ = "job " + to_string(id) + ": " + error.message();
  const RowChange& change = job.writes.front().change;
  const bool awaits_space =
      error.code() == ErrorCode::kExhausted && change.action != RowChange::kInsert;
  // While the database stores nothing, the minute does not begin.
  if (stores_nothing() && change.action != RowChange::kInsert) job.blocked_ms = now_ms();
  if (stores_data(change) && !awaits_space &&
      (now_ms() >= job.blocked_ms + kDiscardMs || blocked_bytes_ > kMaxBlockedBytes))
    discard(id, false);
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
    const auto entry = pending_.find(find.lookup.id);
    Pending* job = entry != pending_.end() ? &entry->second : nullptr;
    // A steady stream of checkpoints must not hold up the lookups that do not read them.
    if (job == nullptr ||
        (job->changes == 0 && (job->checkpoints == 0 || find.lookup.data != Kind::kCheckpoint))) {
      find.on_row(row ? &*row : nullptr);
    } else if (job->blocked_ms == kNeverMs) {
      job->lookups.push_back(std::move(find));
    } else {
      const RowChange& change = job->writes.front().change;
      find.on_blocked(stores_data(change) ? &change.row.lane : nullptr);
    }
  }
  for (; !deferred.empty(); deferred.pop_back())
    lookups_.push_front(std::move(deferred.back()));
}

void DatabaseQueue::fail_lookups(std::int64_t took_ms, const Error& error) {
  if (lookups_.is_isolated()) {
    const Find find = std::move(lookups_.batch().front());
    lookups_.batch().clear();
    unreadable_[{find.lookup.id, find.lookup.data}] =
        now_ms() + BatchQueue<Find>::max_pause_ms(took_ms);
    blockage_ = "job " + to_string(find.lookup.id) + ": " + error.message();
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
