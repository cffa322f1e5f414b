// Collects reads and changes while the database is busy, and hands them out in batches. Changes are
// committed in order. A lookup waits until all changes of its job are committed, so its callback
// sees a row that is both durable and current. Only one batch may be in progress. Use it from one
// thread only.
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
  using OnRow = std::function<void(JobRow*)>;  // The row is null if the job does not exist.
  struct Query {
    std::function<Result<Page>(Sql&)> run;  // This function runs in the database's thread.
    // Unlike a lookup, this callback may get outdated rows, for which is_changing() is true.
    std::function<void(Page&)> on_page;
  };

  void write(RowChange change, OnCommit on_commit = {});
  // Queues a "mark", which records that a job is running. Nothing waits for its commit, and the
  // job's next change replaces it.
  void mark(const Header& header) { marks_[header.id] = header; }
  void find(const RowLookup& lookup, OnRow on_row) {
    lookups_.push_back({lookup, std::move(on_row)});
  }
  void query(Query query) { queries_.push_back(std::move(query)); }

  // Returns whether the job has an uncommitted change other than a checkpoint.
  bool is_changing(const Id& job) const { return pending_changes_.contains(job); }
  // As uncommitted changes pile up, the daemon first pauses timers, sweeps and new attempts, then
  // rejects client requests, and finally stops taking the outcomes of attempts.
  bool is_congested() const noexcept { return backlog_bytes_ > kBatchBytes; }
  bool accepts_requests() const noexcept { return backlog_bytes_ < (128U << 20); }
  bool accepts_outcomes() const noexcept { return backlog_bytes_ < (256U << 20); }
  bool has_changes() const noexcept { return !writes_.empty() || !batch_.empty(); }
  bool has_marks() const noexcept { return !marks_.empty(); }
  bool has_reads() const noexcept { return !lookups_.empty() || !queries_.empty(); }

  // Returns the changes for the next transaction, and returns the same ones again until
  // end_commit() is called.
  std::span<const RowChange> begin_commit();
  // Reports that the transaction has been committed, and runs the callbacks of its changes.
  void end_commit();
  // Returns the work for the database's thread. Call end_reads() if it has succeeded.
  std::function<Status(Sql&)> begin_reads();
  // Passes the results of the reads to their callbacks, and queues outdated lookups again.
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
  // These maps count each job's uncommitted changes. Checkpoints are counted separately, because a
  // steady stream of them must not hold up lookups that do not read the checkpoint.
  std::unordered_map<Id, std::uint32_t, IdHash> pending_changes_;
  std::unordered_map<Id, std::uint32_t, IdHash> pending_checkpoints_;
  std::size_t backlog_bytes_ = 0;  // The uncommitted changes occupy this much memory.
  std::deque<Find> lookups_;
  std::deque<Query> queries_;

  bool is_committing_ = false;
  // These callbacks belong to the first changes in `batch_`. The remaining changes are marks.
  std::vector<OnCommit> batch_callbacks_;
  // The database's thread uses these members while a batch is in progress.
  std::vector<RowChange> batch_;
  std::vector<std::optional<JobRow>> found_;
  std::optional<Page> page_;
};

}  // namespace sluice::jobs
