// Collects reads and changes while the database is busy, and hands them out in batches. Changes are
// committed in order. A lookup waits until all changes of its job are committed, so its callback
// sees a row that is both durable and current. Only one batch may be in progress. One thread.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>
#include "controlplane/jobs/store/records.hpp"
#include "controlplane/jobs/store/sql.hpp"

namespace sluice::jobs {

class DatabaseQueue {
 public:
  using OnCommit = std::function<void()>;
  using OnRow = std::function<void(JobRow*)>;  // gets null if the job does not exist
  struct Query {
    std::function<Result<Page>(Sql&)> run;  // in the database's thread
    std::function<void(Page&)> on_page;     // may get rows for which is_changing() holds
  };

  void write(RowChange change, OnCommit on_commit = {});
  // Records that a job is running. Nothing waits for this, and the job's next change replaces it.
  void mark(const Header& header) { marks_[header.id] = header; }
  void find(const RowLookup& lookup, OnRow on_row) {
    lookups_.push_back({lookup, std::move(on_row)});
  }
  void query(Query query) { queries_.push_back(std::move(query)); }

  bool is_changing(const Id& job) const { return pending_changes_.contains(job); }
  // A growing backlog first pauses the work that can wait, then requests, and finally outcomes.
  bool is_congested() const noexcept { return backlog_bytes_ > kBatchBytes; }
  bool accepts_requests() const noexcept { return backlog_bytes_ < (128U << 20); }
  bool accepts_outcomes() const noexcept { return backlog_bytes_ < (256U << 20); }
  bool has_changes() const noexcept { return !writes_.empty() || !batch_.empty(); }
  bool has_marks() const noexcept { return !marks_.empty(); }
  bool has_reads() const noexcept { return !lookups_.empty() || !queries_.empty(); }

  // Returns the same changes until end_commit() is called.
  std::span<const RowChange> begin_commit();
  void end_commit();
  // Returns the work for the database's thread. Call end_reads() if it has succeeded.
  std::function<Status(Sql&)> begin_reads();
  void end_reads();

 private:
  // These limits keep a transaction far shorter than Database::kTakeoverMs.
  static constexpr std::size_t kBatchBytes = 16 << 20;
  static constexpr std::size_t kBatchSize = 2000;

  struct Write {
    RowChange change;
    OnCommit on_commit;
  };
  struct Find {
    RowLookup lookup;
    OnRow on_row;
  };

  std::deque<Write> writes_;
  std::unordered_map<Id, Header, IdHash> marks_;
  // These count uncommitted changes. A steady stream of checkpoints must not hold up other lookups.
  std::unordered_map<Id, std::uint32_t, IdHash> pending_changes_;
  std::unordered_map<Id, std::uint32_t, IdHash> pending_checkpoints_;
  std::size_t backlog_bytes_ = 0;
  std::deque<Find> lookups_;
  std::deque<Query> queries_;

  bool is_committing_ = false;
  std::vector<OnCommit> batch_callbacks_;  // The marks follow these changes in the batch.
  // The database's thread uses these members while a batch is in progress.
  std::vector<RowChange> batch_;
  std::vector<std::optional<JobRow>> found_;
  std::optional<Page> page_;
};

}  // namespace sluice::jobs
