// The daemon without its I/O. It stands by until it acquires the database, and then runs the
// journal's batches, reads and commits in turn. When it loses the database to another daemon, it
// discards everything in memory. One thread, apart from Task::work.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include "controlplane/jobs/broker/service.hpp"
#include "controlplane/jobs/broker/sweeper.hpp"
#include "controlplane/jobs/store/database.hpp"

namespace sluice::jobs {

class Broker {
 public:
  // Run `work` in any thread, and then `finish` in the broker's thread.
  struct Task {
    std::function<void()> work;
    std::function<void()> finish;
  };
  // The state that exists while this daemon is the active one.
  struct Leadership {
    Leadership(Broker& broker, bool is_restored);

    Ledger ledger;
    Scheduler scheduler;
    JobService service{ledger, scheduler};
    Sweeper sweeper;
  };

  // `limits` may change, and must outlive the broker, like `transport`.
  Broker(Database::Options database, const agentlib::Key& key, const StorageLimits& limits,
         WorkerTransport& transport, std::uint64_t seed);

  void set_time(std::int64_t steady_ms, std::int64_t unix_ms) noexcept {
    clock_.set(steady_ms, unix_ms);
  }
  void handle(agentlib::MessagePtr message, OnReply on_reply);
  // Does what is due. It returns no further task until the previous one has finished.
  std::optional<Task> advance();
  std::int64_t wait_ms() const;

  // While this is false, the daemon leaves the database to a standby.
  void set_eligible(bool is_eligible) noexcept { is_eligible_ = is_eligible; }
  // Starts no more attempts, interrupts those that outlast the grace period, and resigns.
  void stop(std::int64_t grace_ms) noexcept {
    stop_ms_ = std::min(stop_ms_, clock_.steady_ms() + grace_ms);
  }
  bool has_stopped() const noexcept;

  bool is_leader() const noexcept { return leadership_ != nullptr; }
  // Returns null unless this daemon is the leader, and has loaded its jobs.
  Leadership* active() const noexcept {
    return leadership_ && leadership_->sweeper.has_loaded() ? leadership_.get() : nullptr;
  }
  const std::string& database_id() const noexcept { return database_id_; }  // empty until known
  const std::optional<Error>& error() const noexcept { return error_; }     // of the database
  bool is_failing() const noexcept {
    return error_ && clock_.steady_ms() >= error_since_ms_ + kOutageMs;
  }

 private:
  static constexpr std::int64_t kOutageMs = 5000;

  template <class Work, class OnSuccess>
  Task task_for(Work work, OnSuccess on_success);
  std::optional<Task> next_task(bool resigns);
  std::int64_t next_task_ms() const noexcept;
  void note_error(Error error, std::int64_t since_ms);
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
  // These times are on the monotonic clock.
  std::int64_t error_since_ms_ = 0;
  std::int64_t task_ms_ = 0;    // when the latest task began
  std::int64_t commit_ms_ = 0;  // when the latest commit began
  std::int64_t stop_ms_ = kNeverMs;
  bool has_task_ = false;
  bool is_connected_ = false;  // The latest task has succeeded.
  bool has_read_last_ = false;
  bool has_failed_read_ = false;
  bool is_eligible_ = true;
};

}  // namespace sluice::jobs
