#include "controlplane/jobs/store/database.hpp"

#include <fmt/format.h>
#include <unistd.h>
#include <algorithm>
#include <utility>
#include "config/os/private_file.hpp"
#include "config/os/read_file.hpp"
#include "controlplane/jobs/store/tables.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/random.hpp"
#include "sluice/base/text.hpp"

namespace sluice::jobs {
namespace {

// If the condition fails, the term becomes NULL, and its constraint aborts the transaction.
// Statements find the head by its key, because a long snapshot leaves its table large for good.
constexpr const char* kFence =
    "UPDATE sluice_head SET term = CASE WHEN term = $1 AND beat = $2 THEN $3 END, "
    "beat = beat + $7, leader = $4, clock_ms = $5, skew_ms = $6 WHERE one = 1 RETURNING beat";

}  // namespace

std::unexpected<Error> Database::disconnect(Error error) {
  sql_.reset();
  unchanged_since_ms_.reset();  // The active daemon may have been unable to write, too.
  return std::unexpected(std::move(error));
}

// An empty id stands for a database without tables.
Status Database::check_id(const std::string& id) {
  const std::string& file = options_.expected_file;
  if (::access(file.c_str(), F_OK) != 0)
    return id.empty() ? Status() : config::replace_private_file(file, id + '\n');
  const auto expected = config::read_file(file, 1024);
  if (!expected) return std::unexpected(expected.error());
  if (trimmed(*expected) == id) return {};
  return fail(
      ErrorCode::kInvalidArgument,
      fmt::format(
          "the database {}; restore the previous one, or delete {} to continue without its jobs",
          id.empty() ? "has vanished, or has been replaced by an empty one"
                     : "is not the one that this daemon used before",
          file));
}

Result<std::vector<Sql::Table>> Database::create(const Sql::Statement& select) {
  if (auto ok = check_id(""); !ok) return std::unexpected(ok.error());
  const std::string id =
      fmt::format("{:012x}{}", realtime_ns() / kNsPerMs, hex_of(random_bytes<4>()));
  std::vector<Sql::Statement> statements = schema_statements();
  statements.push_back({"INSERT INTO sluice_head VALUES (1, $1, $2, $3, 0, 0, NULL, 0, 0, 0)",
                        {kSchemaVersion, id, key_id_}});
  statements.push_back(select);
  return sql_->run(statements, Sql::kWrite);
}

Result<Database::Head> Database::read_head() {
  if (!sql_) {
    auto connected = options_.connect();
    if (!connected) return std::unexpected(connected.error());
    sql_ = std::move(*connected);
  }
  const Sql::Statement select{
      "SELECT version, key_id, database_id, term, beat, leader, clock_ms, skew_ms, restored FROM "
      "sluice_head WHERE one = 1"};
  auto tables = sql_->run({&select, 1}, Sql::kRead);
  if (!tables && tables.error().code() == ErrorCode::kNotFound) tables = create(select);
  if (!tables) return std::unexpected(tables.error());
  if (tables->back().empty())
    return fail(ErrorCode::kInvalidArgument,
                "the table sluice_head is empty; restore the database from a backup");
  const std::vector<Sql::Cell>& cells = tables->back()[0];
  if (cells[0].number != kSchemaVersion) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("the database has schema version {}, which this release cannot read; "
                            "upgrade sluice-jobs",
                            cells[0].number));
  }
  if (cells[1].number != key_id_) {
    return fail(ErrorCode::kInvalidArgument,
                "the database is encrypted with another key; copy jobs.key from the daemon that "
                "created the database, or from a backup");
  }
  if (auto ok = check_id(cells[2].bytes); !ok) return std::unexpected(ok.error());
  if (cells[8].number == 0) lost_ += beat_file_.missing(cells[2].bytes, cells[4].number);
  beat_file_.store(cells[2].bytes, cells[4].number);
  return Head{cells[2].bytes,
              cells[3].number,
              cells[4].number,
              cells[5].bytes,
              {cells[6].number, cells[7].number},
              cells[8].number != 0};
}

Result<Database::Head> Database::acquire(std::int64_t steady_ms, bool may_lead) {
  auto head = read_head();
  if (!head) return disconnect(head.error());
  if (std::exchange(beat_, head->beat) != head->beat || !unchanged_since_ms_)
    unchanged_since_ms_ = steady_ms;
  // A later term under this daemon's name belongs to a cloned machine.
  const bool was_own = head->leader == options_.daemon && (term_ == 0 || head->term <= term_);
  const bool is_vacant =
      head->leader.empty() || was_own || steady_ms >= *unchanged_since_ms_ + kTakeoverMs;
  if (!may_lead || !is_vacant) return head;
  sql_->abort_stale_writers();
  term_ = head->term + 1;
  const std::int64_t step = head->is_restored ? beat_file_.after_restore() - beat_ : 1;
  const Sql::Statement fence{
      kFence,
      {head->term, beat_, term_, options_.daemon, head->clock.now_ms, head->clock.skew_ms, step}};
  if (const auto tables = sql_->run({&fence, 1}, Sql::kWrite); !tables)
    return disconnect(tables.error());
  beat_ += step;
  unchanged_since_ms_.reset();
  recoveries_ = 0;
  head->is_acquired = true;
  return head;
}

Result<bool> Database::commit(std::span<const RowChange> changes, const StoredClock& clock,
                              bool resigns) {
  if (!sql_) return fail(ErrorCode::kUnavailable, "the database is not connected");
  const std::string_view leader = resigns ? std::string_view() : options_.daemon;
  std::vector<Sql::Statement> statements{
      {kFence, {term_, beat_, term_, leader, clock.now_ms, clock.skew_ms, 1}}};
  add_statements(changes, statements);
  const auto tables = sql_->run(statements, Sql::kWrite);
  if (!tables) return disconnect(tables.error());
  beat_file_.store(++beat_);
  return !tables->front().empty();
}

// The failed transaction may still be running, or may not be replicated yet. Another commit settles
// both. It raises the beat by two, so that an odd distance always stands for the failed
// transaction.
Result<Database::Recovery> Database::recover(const StoredClock& clock) {
  const auto head = read_head();
  if (!head) return disconnect(head.error());
  if (head->term != term_ || head->leader != options_.daemon || head->beat < beat_ ||
      head->beat > beat_ + 1 + 2 * recoveries_)
    return Recovery::kDeposed;
  sql_->abort_stale_writers();
  ++recoveries_;
  const Sql::Statement fence{
      kFence, {term_, head->beat, term_, options_.daemon, clock.now_ms, clock.skew_ms, 2}};
  // The probe is a separate transaction, because a locked table is no reason for a takeover.
  const std::vector<Sql::Statement> probe{{"UPDATE sluice_jobs SET state = 0 WHERE 1 = 0"},
                                          {"UPDATE sluice_data SET bytes = NULL WHERE 1 = 0"}};
  auto tables = sql_->run({&fence, 1}, Sql::kWrite);
  if (tables) tables = sql_->run(probe, Sql::kWrite);
  if (!tables) return disconnect(tables.error());
  const bool is_committed = (head->beat - beat_) % 2 != 0;
  beat_ = head->beat + 2;
  beat_file_.store(beat_);
  recoveries_ = 0;
  return is_committed ? Recovery::kCommitted : Recovery::kNotCommitted;
}

Status Database::read(const std::function<Status(Sql&)>& reader) {
  const Status ok =
      sql_ ? reader(*sql_) : fail(ErrorCode::kUnavailable, "the database is not connected");
  return ok ? ok : disconnect(ok.error());
}

Status write_snapshot(const std::string& from, const std::string& to) {
  ::unlink(to.c_str());
  if (auto ok = copy_sqlite(from, to); !ok) return ok;
  const auto copy = open_sqlite(to);
  if (!copy) return std::unexpected(copy.error());
  const Sql::Statement mark{"UPDATE sluice_head SET restored = 1, leader = NULL"};
  const auto tables = (*copy)->run({&mark, 1}, Sql::kWrite);
  return tables ? Status() : std::unexpected(tables.error());
}

std::int64_t Database::free_mb(const std::function<std::int64_t()>& disk_mb,
                               std::int64_t min_free_mb) {
  if (!sql_) return disk_mb();
  const auto measure = [&] {
    // The unused space in the file is of no help unless the disk has room for the WAL.
    const std::int64_t mb = disk_mb();
    const bool wal_fits = mb > std::min<std::int64_t>(64, min_free_mb / 2);
    return mb + (wal_fits ? sql_->reusable_bytes() >> 20 : 0);
  };
  if (const std::int64_t mb = measure(); mb >= min_free_mb) return mb;
  // The WAL file keeps the size of its largest contents, which must not block new jobs.
  sql_->truncate_wal();
  return measure();
}

}  // namespace sluice::jobs
