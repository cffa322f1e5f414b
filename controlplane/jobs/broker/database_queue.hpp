// Collects reads and changes while the database is busy, and hands them out in batches. The changes
// of one job are committed in order, but different jobs can overtake each other. A lookup waits
// until all changes of its job are committed, so its callback sees a row that is both durable and
// current. A job is "blocked" while the database works, but keeps failing to read or change that
// job. Only one batch may be in progress. Use it from one thread only.
#pragma once

#include <functional>
#include <list>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>
#include "controlplane/jobs/broker/batch_queue.hpp"
#include "controlplane/jobs/broker/blocked_work.hpp"
#include "controlplane/jobs/broker/clock.hpp"
#include "controlplane/jobs/store/sql.hpp"
#include "sluice/base/delay_watch.hpp"

namespace sluice::jobs {

class DatabaseQueue {
 public:
  using OnCommit = std::function<void()>;
  using OnRow = std::function<void(JobRow*)>;  // The row is null if the job does not exist.
  // The argument is the job's lane if the callback may call discard(), and otherwise null.
  using OnBlocked = std::function<void(const LaneKey*)>;
  struct Query {
    std::function<Result<Page>(Sql&)> run;  // This function runs in the database's thread.
    // Unlike a lookup, this callback may get outdated rows, for which is_changing() is true.
    std::function<void(Page&)> on_page;
    // A query with this callback is dropped after two failures. Others are retried indefinitely.
    std::function<void()> on_failure = nullptr;
  };
  // A batch either runs `reader`, or commits `changes`.
  struct Batch {
    std::function<Status(Sql&)> reader;
    std::span<const RowChange> changes;
  };
  // Describes a job whose uncommitted changes were dropped, without calling their callbacks.
  struct Discarded {
    LaneKey lane;
    std::optional<Header> stored;  // The database has this header, unless the job was new.
    Header latest;                 // The changes would have led to this header.
    Kind kind = Kind::kPayload;    // This part could not be stored.
    bool is_cancelled = false;
    std::string terms = {};  // These are the latest encrypted terms among the changes, if any.
  };

  explicit DatabaseQueue(const JobClock& clock) : clock_(clock) {}

  // `before` is the header that an update replaces.
  void write(RowChange change, OnCommit on_commit = {}, const std::optional<Header>& before = {});
  // Queues a "mark", which records that a job is running. Nothing waits for its commit, and the
  // job's next change replaces it. Marks wait until commit_due_ms(), so most short jobs need none.
  void mark(const Header& header) {
    if (marks_.empty()) marks_due_ms_ = commit_ms_ + 20;
    marks_[header.id] = header;
  }
  // Calls one of the two callbacks. It may call `on_blocked` before it returns.
  void find(const RowLookup& lookup, OnRow on_row, OnBlocked on_blocked);
  void query(Query query) { queries_.push(std::move(query)); }
  // Gives up on the payload, checkpoint or result that blocks a job. This also happens when
  // BlockedWork decides so.
  void discard(const Id& id, bool is_cancelled);
  void observe_discards(std::function<void(const Discarded&)> observer) {
    on_discard_ = std::move(observer);
  }

  // Returns whether the job has an uncommitted change other than a checkpoint or a mark.
  bool is_changing(const Id& id) const;
  // As uncommitted changes pile up, the daemon first pauses timers and new attempts, then rejects
  // client requests, and finally stops taking the outcomes of attempts. Blocked jobs count only
  // towards the last limit.
  bool is_congested() const noexcept {
    return backlog_bytes_ - blocked_.bytes() > kMaxBatchBytes || !accepts_outcomes();
  }
  bool accepts_requests() const noexcept { return backlog_bytes_ - blocked_.bytes() < (128 << 20); }
  bool accepts_outcomes() const noexcept { return backlog_bytes_ < (256 << 20); }
  // Returns whether changes wait that should be committed before the daemon resigns.
  bool has_changes() const { return changes_.has_viable() || deletions_.is_ready(now_ms()); }
  bool has_marks() const noexcept { return !marks_.empty(); }
  // Returns the cost of one batch of deletions, or 0 while deletions are waiting.
  std::int64_t room_for_deletions() const noexcept {
    return deletions_.has_fresh() ? 0 : deletions_.limit();
  }
  // Returns the database's error while a job is blocked or a query keeps failing, and otherwise "".
  std::string blockage() const { return blocked_.cause(now_ms()); }
  // Returns whether the data of several jobs has failed, and no data has been stored since.
  bool stores_nothing() const noexcept { return blocked_.stores_nothing(); }
  // Returns how long lookups and changes take while they are persistently slow, and otherwise 0.
  std::uint64_t delay_ns() const { return delays_.typical_ns(ns_of(now_ms())); }

  // Returns the next batch, if one is ready. With `needs_commit`, a commit gets its turn even
  // without changes, and includes the marks.
  std::optional<Batch> begin_batch(bool needs_commit, bool may_read);
  // Reports that the batch has succeeded, and runs its callbacks.
  void end_batch(std::int64_t took_ms);
  // Reports that the batch has certainly had no effect, and that the database works again.
  void fail_batch(std::int64_t took_ms, const Error& error);
  // Returns when the marks or the daemon's next beat need a commit, on the monotonic clock.
  std::int64_t commit_due_ms() const noexcept {
    return has_marks() ? marks_due_ms_ : commit_ms_ + 2000;
  }

 private:
  // The kinds of work take turns in this order.
  enum Work : std::uint8_t { kLookups, kChanges, kQueries, kDeletions, kWorkCount };
  // The changes of one subject are committed in order. It is a job, or the pauses of a tenant.
  struct Subject {
    Id job = {};
    std::optional<std::uint16_t> tenant = {};

    bool operator==(const Subject&) const = default;
  };
  struct SubjectHash {
    std::size_t operator()(const Subject& subject) const noexcept {
      return IdHash()(subject.job) + subject.tenant.value_or(0);
    }
  };
  struct Write {
    RowChange change;
    OnCommit on_commit;
    std::optional<Header> before;
    bool is_mark = false;
  };
  struct Find {
    RowLookup lookup;
    OnRow on_row;
    OnBlocked on_blocked;
  };
  // Holds the uncommitted changes of a subject, which is in the queue for its first change.
  struct Pending {
    std::list<Write> writes;
    std::vector<Find> lookups;  // These lookups wait for the changes.
    std::int64_t bytes = 0;     // The writes occupy this much memory.
    std::int32_t changes = 0;   // This many writes are neither marks nor checkpoints.
    std::int32_t checkpoints = 0;
    std::int32_t in_batch = 0;           // This many of the first writes are in the batch.
    bool has_failed = false;             // The first write was in a failed batch.
    std::int64_t blocked_ms = kNeverMs;  // The job has been blocked since this time.
  };

  std::int64_t now_ms() const noexcept { return clock_.steady_ms(); }
  static std::uint64_t ns_of(std::int64_t ms) noexcept {
    return static_cast<std::uint64_t>(ms) * kNsPerMs;
  }
  void add(Write write);
  // `sign` is 1 to add the write to all counts, and -1 to remove it.
  void count(Pending& job, const Write& write, int sign);
  // Starts or, with kNeverMs, ends the job's blockage, and queues its waiting lookups again.
  void set_blocked(Pending& job, std::int64_t since_ms);
  // Gives the job's first change a turn, or forgets the job if it has none.
  void enqueue(const Subject& subject, const Pending& job);
  // Chooses the job's writes for the next batch, and returns their cost.
  static std::int64_t plan(Pending& job);

  Batch begin_commit(BatchQueue<Subject>& queue);
  // Moves the changes of the batch back into their writes.
  void return_changes(const std::vector<Subject>& subjects);
  void end_commit(const std::vector<Subject>& subjects);
  void fail_commit(BatchQueue<Subject>& queue, std::int64_t took_ms, const Error& error);
  Batch begin_lookups();
  void end_lookups(std::int64_t took_ms);
  void fail_lookups(std::int64_t took_ms, const Error& error);
  Batch begin_query();

  const JobClock& clock_;
  std::unordered_map<Subject, Pending, SubjectHash> pending_;
  std::unordered_map<Id, Header, IdHash> marks_;
  BatchQueue<Find> lookups_;
  BatchQueue<Subject> changes_;
  BatchQueue<Query> queries_;
  BatchQueue<Subject> deletions_{true};
  Work work_ = kDeletions;      // The latest batch was of this kind.
  std::int64_t commit_ms_ = 0;  // The latest commit began at this time. Deletions do not count.
  std::int64_t marks_due_ms_ = 0;
  std::int64_t commit_took_ms_ = 0;
  std::int64_t backlog_bytes_ = 0;  // The uncommitted changes occupy this much memory.
  BlockedWork blocked_;
  DelayWatch delays_{250 * kNsPerMs};
  std::function<void(const Discarded&)> on_discard_;

  // The database's thread uses these members while a batch is in progress.
  std::vector<RowChange> batch_;
  std::vector<FoundRow> found_;
  Page page_;
};

}  // namespace sluice::jobs
