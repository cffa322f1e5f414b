#include "controlplane/jobs/broker/database_queue.hpp"

#include <algorithm>
#include <utility>
#include "controlplane/jobs/store/tables.hpp"

namespace sluice::jobs {
namespace {

std::size_t memory_of(const RowChange& change) noexcept {
  const Parts& parts = change.row.parts;
  return 2 * sizeof change + parts.terms.size() + parts.error.size() + parts.data.size();
}

}  // namespace

void DatabaseQueue::write(RowChange change, OnCommit on_commit) {
  marks_.erase(change.row.header.id);
  ++(change.row.parts.kind == Kind::kCheckpoint ? pending_checkpoints_
                                                : pending_changes_)[change.row.header.id];
  backlog_bytes_ += memory_of(change);
  writes_.push_back({std::move(change), std::move(on_commit)});
}

std::span<const RowChange> DatabaseQueue::begin_commit() {
  if (std::exchange(is_committing_, true)) return batch_;
  for (std::size_t bytes = 0; !writes_.empty() && bytes < kBatchBytes && batch_.size() < kBatchSize;
       writes_.pop_front()) {
    bytes += memory_of(batch_.emplace_back(std::move(writes_.front().change)));
    batch_callbacks_.push_back(std::move(writes_.front().on_commit));
  }
  // A mark must not overtake an earlier change of its job.
  if (!writes_.empty()) return batch_;
  for (const auto& [id, header] : std::exchange(marks_, {}))
    batch_.push_back({RowChange::kUpdate, {.header = header}});
  return batch_;
}

void DatabaseQueue::end_commit() {
  for (const RowChange& change : std::span(batch_).first(batch_callbacks_.size())) {
    backlog_bytes_ -= memory_of(change);
    auto& counts =
        change.row.parts.kind == Kind::kCheckpoint ? pending_checkpoints_ : pending_changes_;
    if (--counts[change.row.header.id] == 0) counts.erase(change.row.header.id);
  }
  batch_.clear();
  is_committing_ = false;
  for (const OnCommit& on_commit : std::exchange(batch_callbacks_, {}))
    if (on_commit) on_commit();
}

std::function<Status(Sql&)> DatabaseQueue::begin_reads() {
  std::vector<RowLookup> lookups(std::min(lookups_.size(), kBatchSize));
  for (std::size_t i = 0; i < lookups.size(); ++i)
    lookups[i] = lookups_[i].lookup;
  return [this, lookups = std::move(lookups),
          run = queries_.empty() ? nullptr : queries_.front().run](Sql& sql) -> Status {
    if (!lookups.empty()) {
      auto rows = find_rows(sql, lookups);
      if (!rows) return std::unexpected(rows.error());
      found_ = std::move(*rows);
    }
    if (!run) return {};
    auto page = run(sql);
    if (!page) return std::unexpected(page.error());
    page_ = std::move(*page);
    return {};
  };
}

void DatabaseQueue::end_reads() {
  for (std::optional<JobRow>& row : std::exchange(found_, {})) {
    Find first = std::move(lookups_.front());
    lookups_.pop_front();
    if (is_changing(first.lookup.id) || (first.lookup.data == Kind::kCheckpoint &&
                                         pending_checkpoints_.contains(first.lookup.id))) {
      lookups_.push_back(std::move(first));
    } else {
      first.on_row(row ? &*row : nullptr);
    }
  }
  if (auto page = std::exchange(page_, std::nullopt)) {
    queries_.front().on_page(*page);
    queries_.pop_front();
  }
}

}  // namespace sluice::jobs
