// Decides which daemon may write to a database, and commits that daemon's changes exactly once.
// Every transaction raises the `beat` in sluice_head, and aborts unless `term` and `beat` are what
// its daemon expects. A standby raises `term` when `beat` has not changed for 10 s. The error
// kInvalidArgument is permanent; after any other one, repeat the call. Calls block; one thread at a
// time.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include "controlplane/jobs/store/records.hpp"
#include "controlplane/jobs/store/sql.hpp"

namespace sluice::jobs {

class Database {
 public:
  static constexpr std::int64_t kTakeoverMs = 10'000;

  struct Options {
    std::function<Result<std::unique_ptr<Sql>>()> connect;
    std::string daemon;         // A restarted daemon with the same name takes over at once.
    std::string expected_file;  // remembers the database's id, to notice when it vanishes
  };
  struct Head {
    std::string id;  // An older database has a lower id.
    std::int64_t term = 0;
    std::int64_t beat = 0;
    std::string leader;
    StoredClock clock;
    bool is_restored = false;  // from a backup
    bool is_acquired = false;
  };

  Database(Options options, std::int64_t key_id) : options_(std::move(options)), key_id_(key_id) {}

  // Creates the tables if necessary, and makes this daemon the active one if no other is.
  Result<Head> acquire(std::int64_t steady_ms, bool may_lead);
  // Returns false if another daemon has taken over, or if the database has lost transactions. After
  // an error, the next call must have the same changes. `resigns` lets a standby take over at once.
  Result<bool> commit(std::span<const RowChange> changes, const StoredClock& clock,
                      bool resigns = false);
  // After an error, this fails until commit() has succeeded again.
  Status read(const std::function<Status(Sql&)>& reader);

 private:
  Result<Head> read_head();
  Result<std::vector<Sql::Table>> create(const Sql::Statement& select);
  Status check_id(const std::string& id);
  std::unexpected<Error> disconnect(Error error);

  Options options_;
  std::int64_t key_id_;
  std::unique_ptr<Sql> sql_;
  std::int64_t term_ = 0;  // the last one that this process has tried to begin
  std::int64_t beat_ = 0;
  std::optional<std::int64_t> unchanged_since_ms_;  // of the beat, as a standby
  bool has_landed_ = false;  // The changes were committed although commit() has failed.
};

// Copies an SQLite database. A daemon that opens the copy fails its open jobs.
Status write_snapshot(const std::string& from, const std::string& to);

}  // namespace sluice::jobs
