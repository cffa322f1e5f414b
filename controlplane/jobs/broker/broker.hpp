// The broker is the jobs daemon without its I/O. It stands by until it acquires the database, which
// makes this daemon the leader, and then alternates between batches of reads and commits. When it
// loses the database to another daemon, it discards everything in memory. One thread uses it, apart
// from Task::work.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include "controlplane/jobs/broker/service.hpp"
#include "controlplane/jobs/broker/sweeper.hpp"
#include "controlplane/jobs/store/database.hpp"

namespace sluice::jobs {

class Broker {
 public:
  // A task is one blocking database operation. Run `work` in any thread, and then `finish` in the
  // broker's thread.
  struct Task {
    std::function<void()> work;
    std::function<void()> finish;
  };
  // This state exists only while the daemon is the leader.
  struct Leadership {
    // `is_restored` means that the database was restored from a backup.
    Leadership(Broker& broker, bool is_restored);
    bool has_loaded() const noexcept { return pauses.has_loaded() && sweeper.has_loaded(); }
    // Works like Sweeper::delete_tenant(), and also deletes the tenant's pauses.
    void delete_tenant(std::uint16_t tenant, const Sweeper::OnDeleted& on_done,
                       Sweeper::OnDeleted on_incomplete);

    Ledger ledger;
    Scheduler scheduler;
    StatusWriter status{ledger, scheduler};
    Listing listing{ledger, status};
    Pauses pauses{ledger, scheduler};
    JobService service{ledger, scheduler, status, listing, pauses};
    Sweeper sweeper;
  };

  // `key` encrypts the stored jobs. `limits` and `transport` must outlive the broker, and the
  // limits may change at any time. `seed` seeds the attempts' tokens and the retry jitter.
  Broker(Database::Options database, const agentlib::Key& key, const StorageLimits& limits,
         WorkerTransport& transport, std::uint64_t seed);

  void set_time(std::int64_t steady_ms, std::int64_t unix_ms) noexcept {
    clock_.set(steady_ms, unix_ms);
  }
  // Carries out a client's request, or rejects it if this daemon is not active or the database has
  // an error. Calls `on_reply` exactly once, now or later.
  void handle(agentlib::MessagePtr message, OnReply on_reply);
  // Works like handle(), for JobService::view().
  void view(std::uint16_t tenant, std::string_view request, VisibleTexts visible, OnReply on_reply);
  // Runs expired timers, starts attempts, and returns the next database task if one is needed. It
  // returns no further task until the previous one has finished.
  std::optional<Task> advance();
  // Returns how long the caller may sleep before the next advance(), at most 500 ms.
  std::int64_t wait_ms() const;

  // While this is false, the daemon leaves the database to a standby.
  void set_eligible(bool is_eligible) noexcept { is_eligible_ = is_eligible; }
  // Starts no more attempts, interrupts those that outlast the grace period, and then releases the
  // database.
  void stop(std::int64_t grace_ms) noexcept {
    stop_ms_ = std::min(stop_ms_, clock_.steady_ms() + grace_ms);
  }
  // Returns true once stop() has released the database, or kOutageMs after the grace period.
  bool has_stopped() const noexcept;

  bool is_leader() const noexcept { return leadership_ != nullptr; }
  // Returns null unless this daemon is the leader, and has loaded its jobs.
  Leadership* active() const noexcept {
    return leadership_ && leadership_->has_loaded() ? leadership_.get() : nullptr;
  }
  // The id is empty until the database has been read for the first time.
  const std::string& database_id() const noexcept { return database_id_; }
  // Returns the database's latest error, until the database works again.
  const std::optional<Error>& error() const noexcept { return error_; }
  // Returns whether the database has had an error for longer than one failed batch can explain.
  bool is_failing() const noexcept {
    return error_ && clock_.steady_ms() >= error_since_ms_ + kOutageMs + 3000;
  }
  // Returns the database's error if it works in general, but keeps failing for some jobs, or "".
  std::string blockage() const {
    if (!leadership_) return "";
    std::string text = leadership_->ledger.database_queue().blockage();
    if (text.empty() && leadership_->pauses.is_damaged())
      text = "stored pauses are damaged, so their jobs run; pause the destinations again";
    return text;
  }
  // Returns whether blockage() affects all jobs, because they cannot be loaded or stored.
  bool blocks_all() const noexcept {
    return active() == nullptr || leadership_->ledger.database_queue().stores_nothing();
  }
  // Returns how many committed transactions the database has lost, for a day after the latest loss.
  std::int64_t lost_transactions() const noexcept {
    return clock_.steady_ms() < lost_ms_ + 86'400'000 ? lost_transactions_ : 0;
  }
  // Only the thread that runs a task may call this, between the task's `work` and its `finish`.
  Database& database() noexcept { return database_; }

 private:
  static constexpr std::int64_t kOutageMs = 5000;

  struct FailedBatch {
    Error error;
    std::int64_t took_ms = 0;
  };

  // Makes a task that runs `work`, and then records its error or passes its result to `on_success`.
  template <class Work, class OnSuccess>
  Task task_for(Work work, OnSuccess on_success);
  // Chooses between acquiring the database, reading and committing. With `resigns`, it commits the
  // remaining changes and then releases the database.
  std::optional<Task> next_task(bool resigns);
  // Makes the task that reconnects after a failed batch, and tells the queue what became of it.
  Task recovery_task(const FailedBatch& batch);
  // Returns when a task is due even without new reads and changes.
  std::int64_t next_task_ms() const noexcept;
  // Records a database error that began at `since_ms`, and rejects all pending requests.
  void note_error(Error error, std::int64_t since_ms);
  // Returns the rejection for a request that arrives while the broker cannot use the database.
  Rejection unavailable() const;

  Vault vault_;
  Database database_;
  const StorageLimits& limits_;
  WorkerTransport& transport_;
  std::uint64_t seed_;
  JobClock clock_;
  std::unique_ptr<Leadership> leadership_;
  std::string database_id_;
  std::optional<Error> error_;
  std::optional<FailedBatch> failed_batch_;  // The outcome of this batch is not known yet.
  std::int64_t lost_transactions_ = 0;
  // These times are on the monotonic clock.
  std::int64_t error_since_ms_ = 0;
  std::int64_t task_ms_ = 0;         // The latest task began at this time.
  std::int64_t lost_ms_ = 0;         // The latest loss of transactions was found at this time.
  std::int64_t stop_ms_ = kNeverMs;  // The grace period of stop() ends at this time.
  bool has_task_ = false;            // A task has been handed out and has not finished.
  bool is_eligible_ = true;
};

}  // namespace sluice::jobs
