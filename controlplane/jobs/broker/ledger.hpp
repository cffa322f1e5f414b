// Every change of a stored job goes through the ledger, which encrypts it, updates the storage
// usage, sets the job's retention, and queues the change for the database. Use it from one thread
// only.
#pragma once

#include <job_parts.pb.h>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include "controlplane/jobs/broker/clock.hpp"
#include "controlplane/jobs/broker/database_queue.hpp"
#include "controlplane/jobs/broker/usage.hpp"
#include "controlplane/jobs/store/vault.hpp"
#include "sdk/core/engine/common/failure.hpp"

namespace sluice::jobs {

using agentlib::Failure;

inline Failure damage_failure() {
  return {.reason = SLUICE_SYSTEM,
          .delivered = SLUICE_MAYBE_DELIVERED,
          .text = "the stored job is damaged"};
}

class Ledger {
 public:
  // Holds the parts that a change replaces, in plaintext. Absent parts stay as they are.
  struct Content {
    const Terms* terms = nullptr;
    const Failure* error = nullptr;
    std::optional<Kind> kind;  // This says what `data` is. Without it, `data` is not stored.
    std::string_view data;
  };

  Ledger(Vault& vault, const JobClock& clock, const StorageLimits& limits)
      : vault_(vault), clock_(clock), limits_(limits) {}

  // Adds stored jobs to the usage, and notes their highest sequence number. Call this for every
  // page of load_rows() before the first insert().
  void count_stored(const Page& page);
  Header new_job(const Id& id) noexcept { return {.seq = ++last_seq_, .id = id}; }
  // Returns the header with the sizes that its row has after `content` is stored.
  static Header measured(const LaneKey& lane, Header job, const Content& content);
  // `job` must be measured().
  void insert(const LaneKey& lane, const Header& job, const Content& content,
              DatabaseQueue::OnCommit on_commit);
  // Replaces `job` with `next`, both in memory and in the database.
  void update(const LaneKey& lane, Header& job, Header next, const Content& content,
              DatabaseQueue::OnCommit on_commit = {});
  // Ends the job with this failure. The reason SLUICE_CANCELLED makes it a cancelled job.
  void fail(const LaneKey& lane, Header& job, const Failure& failure, const Terms* terms = nullptr);
  void mark_running(const LaneKey& lane, Header& job);
  void erase(const LaneKey& lane, const Header& job, DatabaseQueue::OnCommit on_commit = {});
  // Undoes the changes that the database could not store, and ends their job.
  void revert(const DatabaseQueue::Discarded& job, const Failure& failure, const Terms* terms);
  // Replaces the tenant's paused destinations.
  void store_pauses(std::uint16_t tenant, const StoredPauses& pauses,
                    DatabaseQueue::OnCommit on_commit);
  // The observer is called when an open job ends, before that is committed.
  void observe_ends(std::function<void(const Id&)> observer) { on_end_ = std::move(observer); }

  // These functions decrypt a part of the row. They return nullopt if it is absent or damaged.
  std::optional<Terms> terms_of(const JobRow& row) {
    return parse<Terms>(row, Kind::kTerms, row.parts.terms);
  }
  std::optional<StoredError> error_of(const JobRow& row) {
    return parse<StoredError>(row, Kind::kError, row.parts.error);
  }
  std::optional<StoredResult> result_of(const JobRow& row) {
    return parse<StoredResult>(row, Kind::kResult, row.parts.data);
  }
  std::optional<StoredPauses> pauses_of(const JobRow& row) {
    return parse<StoredPauses>(row, Kind::kPauses, row.parts.data);
  }
  std::optional<std::string> data_of(const JobRow& row) {
    return vault_.decrypt(row.header.id, row.lane, row.parts.kind, row.parts.data);
  }
  // Returns whether a retry of this job waits for its due time. That is so for the submitter's
  // delay if a restore has failed the job, and for the delay that a failed job's handler has
  // chosen.
  bool keeps_due_time(const JobRow& row, const Terms& terms);
  // Returns whether the submitter or the handler has chosen the job's due time, unlike a backoff.
  static bool has_chosen_due_time(const Header& job, const Terms& terms);

  DatabaseQueue& database_queue() noexcept { return database_queue_; }
  const StorageUsage& usage() const noexcept { return usage_; }
  const JobClock& clock() const noexcept { return clock_; }
  Vault& vault() noexcept { return vault_; }

 private:
  template <class Message>
  std::optional<Message> parse(const JobRow& row, Kind kind, std::string_view stored) {
    const auto bytes = vault_.decrypt(row.header.id, row.lane, kind, stored);
    Message message;
    if (!bytes || !message.ParseFromString(*bytes)) return std::nullopt;
    return message;
  }
  Parts encrypt(const LaneKey& lane, const Id& id, const Content& content);

  Vault& vault_;
  const JobClock& clock_;
  const StorageLimits& limits_;
  StorageUsage usage_{limits_};
  DatabaseQueue database_queue_{clock_};
  std::int64_t last_seq_ = 0;
  std::function<void(const Id&)> on_end_ = [](const Id&) {};
};

}  // namespace sluice::jobs
