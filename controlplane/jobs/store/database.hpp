// Decides which daemon may write to a database, and commits that daemon's changes exactly once.
// Every transaction raises the `beat` in sluice_head, and aborts unless `term` and `beat` are what
// its daemon expects. A standby raises `term` when `beat` has not changed for 10 s. The error
// kInvalidArgument is permanent; after any other one, the leader must call recover(). Calls block,
// and only one thread may make them at a time.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include "controlplane/jobs/store/beat_file.hpp"
#include "controlplane/jobs/store/records.hpp"
#include "controlplane/jobs/store/sql.hpp"

namespace sluice::jobs {

class Database {
 public:
  static constexpr std::int64_t kTakeoverMs = 10'000;

  struct Options {
    std::function<Result<std::unique_ptr<Sql>>()> connect;
    // This is the daemon's name. A restarted daemon with the same name takes over at once.
    std::string daemon;
    // This file stores the database's id, so that a lost or replaced database is noticed.
    std::string expected_file;
    std::string beat_file = {};  // This is the path for BeatFile.
  };
  // Describes the only row of the table sluice_head.
  struct Head {
    std::string id;  // An older database has a lower id.
    std::int64_t term = 0;
    std::int64_t beat = 0;
    std::string leader;  // This names the active daemon, and is empty after it has resigned.
    StoredClock clock;
    bool is_restored = false;  // The database was restored from a backup.
    bool is_acquired = false;  // This call of acquire() has made the daemon the active one.
  };

  // `key_id` identifies the encryption key. A database that was created with another is rejected.
  Database(Options options, std::int64_t key_id) : options_(std::move(options)), key_id_(key_id) {}

  // Creates the tables if necessary, and reads the head. With `may_lead`, it makes this daemon the
  // active one if no other is.
  Result<Head> acquire(std::int64_t steady_ms, bool may_lead);
  // Returns false if the head has vanished. `resigns` lets a standby take over at once.
  Result<bool> commit(std::span<const RowChange> changes, const StoredClock& clock,
                      bool resigns = false);
  // Runs `reader` on the connection. After an error, this fails until recover() has reconnected.
  Status read(const std::function<Status(Sql&)>& reader);
  // kDeposed means that another daemon has taken over, or that the database has lost transactions.
  enum class Recovery : std::uint8_t { kCommitted, kNotCommitted, kDeposed };
  // Reconnects, and determines for good whether the failed call has committed its changes. It fails
  // for as long as the tables of jobs cannot be written.
  Result<Recovery> recover(const StoredClock& clock);
  // Returns how many transactions have been found missing since the last call.
  std::int64_t take_lost() noexcept { return std::exchange(lost_, 0); }
  // Returns the space for new jobs in an SQLite database. `disk_mb` measures the free disk space.
  std::int64_t free_mb(const std::function<std::int64_t()>& disk_mb, std::int64_t min_free_mb);

 private:
  // Connects if necessary, and checks the schema version, the key and the database's id.
  Result<Head> read_head();
  // Creates the tables, and runs `select` in the same transaction.
  Result<std::vector<Sql::Table>> create(const Sql::Statement& select);
  // Compares the id with `expected_file`, or writes that file if it is missing. An empty id stands
  // for a database without tables.
  Status check_id(const std::string& id);
  // Closes the connection, and returns the error for the caller to pass on.
  std::unexpected<Error> disconnect(Error error);

  Options options_;
  std::int64_t key_id_;
  std::unique_ptr<Sql> sql_;
  std::int64_t term_ = 0;  // This is the last term that this process has tried to begin.
  std::int64_t beat_ = 0;
  std::optional<std::int64_t> unchanged_since_ms_;  // A standby has seen the same beat since then.
  std::int64_t recoveries_ = 0;  // recover() has tried this many transactions since `beat_`.
  BeatFile beat_file_{options_.beat_file};
  std::int64_t lost_ = 0;
};

// Copies an SQLite database. A daemon that opens the copy fails its open jobs.
Status write_snapshot(const std::string& from, const std::string& to);

}  // namespace sluice::jobs
