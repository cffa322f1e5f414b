// The connection to SQLite.
#include <sqlite3.h>
#include <algorithm>
#include <map>
#include <tuple>
#include <utility>
#include "controlplane/jobs/store/sql.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::jobs {
namespace {

using SqliteHandle = std::unique_ptr<sqlite3, decltype(&sqlite3_close_v2)>;

constexpr int kBusyTimeoutMs = 5000;

std::unexpected<Error> sqlite_error(sqlite3* handle) {
  const std::string text = sqlite3_errmsg(handle);
  const int code = sqlite3_errcode(handle);
  return fail(code == SQLITE_CORRUPT || code == SQLITE_NOTADB ? ErrorCode::kCorrupt
              : code == SQLITE_FULL                           ? ErrorCode::kExhausted
              : text.starts_with("no such table")             ? ErrorCode::kNotFound
                                                              : ErrorCode::kUnavailable,
              "SQLite: " + text);
}

Result<SqliteHandle> open_sqlite_file(const std::string& path, int flags) {
  sqlite3* opened = nullptr;
  const int code = sqlite3_open_v2(path.c_str(), &opened, flags | SQLITE_OPEN_NOMUTEX, nullptr);
  SqliteHandle handle(opened, sqlite3_close_v2);
  if (code != SQLITE_OK) return std::unexpected(sqlite_error(opened).error().within(path));
  sqlite3_busy_timeout(opened, kBusyTimeoutMs);
  return handle;
}

// Only an INTEGER key needs no separate index.
std::string in_sqlite_dialect(std::string text) {
  using Pair = std::pair<std::string_view, std::string_view>;
  for (const auto& [from, to] :
       {Pair{"$", "?"}, Pair{"BIGINT", "INTEGER"}, Pair{"BYTEA", "BLOB"}}) {
    for (auto at = text.find(from); at != std::string::npos; at = text.find(from, at))
      text.replace(at, from.size(), to);
  }
  return text;
}

class Sqlite final : public Sql {
 public:
  explicit Sqlite(SqliteHandle handle) : handle_(std::move(handle)) {}

  Result<std::vector<Table>> run(std::span<const Statement> statements, Mode mode) override {
    int has_moved = 0;
    if (mode == kWrite)
      sqlite3_file_control(handle_.get(), "main", SQLITE_FCNTL_HAS_MOVED, &has_moved);
    if (has_moved != 0)
      return fail(ErrorCode::kUnavailable, "the database file has been removed or replaced");
    std::vector<Table> tables(statements.size());
    Table none;
    Status ok = step({"BEGIN"}, none);
    for (std::size_t i = 0; ok && i < statements.size(); ++i)
      ok = step(statements[i], tables[i]);
    if (ok) ok = step({"COMMIT"}, none);
    if (ok && mode == kWrite) shrink(statements.size() == 1);
    if (ok) return tables;
    std::ignore = step({"ROLLBACK"}, none);
    return std::unexpected(ok.error());
  }

  std::int64_t reusable_bytes() override {
    Table rows;
    const bool ok = step({"PRAGMA freelist_count"}, rows) && step({"PRAGMA page_size"}, rows);
    return ok ? rows[0][0].number * rows[1][0].number : 0;
  }

  void truncate_wal() override { checkpoint(); }

 private:
  struct Finalize {
    void operator()(sqlite3_stmt* statement) const noexcept { sqlite3_finalize(statement); }
  };

  static Cell cell_of(sqlite3_stmt* row, int column) {
    if (sqlite3_column_type(row, column) == SQLITE_INTEGER)
      return {sqlite3_column_int64(row, column), {}};
    const auto* bytes = static_cast<const char*>(sqlite3_column_blob(row, column));
    if (bytes == nullptr) return {};
    return {0, {bytes, static_cast<std::size_t>(sqlite3_column_bytes(row, column))}};
  }

  // Returns the space of deleted jobs to the file system. That moves pages through the WAL, so it
  // proceeds in small transactions, which may fail. A busy daemon keeps 64 MiB for reuse, and
  // spends about a fifth of its time here.
  void shrink(bool is_idle) {
    const std::uint64_t start_ns = monotonic_ns();
    if (!is_idle && start_ns < shrink_ns_) return;
    const std::uint64_t end_ns = start_ns + (is_idle ? 400 : 100) * kNsPerMs;
    const auto has_surplus = [&] { return reusable_bytes() > (is_idle ? 0 : 64 << 20); };
    // While a backup is reading, the checkpoint fails, and the WAL could only grow.
    for (bool continues = has_surplus() && checkpoint(); continues;) {
      const bool ok = release_pages(monotonic_ns() + 100 * kNsPerMs);
      shrink_pages_ = ok ? std::min(2 * shrink_pages_, 2048) : 1;
      continues = checkpoint() && ok && monotonic_ns() < end_ns && has_surplus();
    }
    const std::uint64_t now_ns = monotonic_ns();
    shrink_ns_ = now_ns + 4 * std::max(now_ns - start_ns, 100 * kNsPerMs);
  }

  // Releases up to `shrink_pages_` in one transaction. A page can cost a search of the whole free
  // list, so only the clock can limit the work. Each step releases one page.
  bool release_pages(std::uint64_t end_ns) {
    sqlite3_stmt* vacuum = nullptr;
    if (sqlite3_prepare_v2(handle_.get(), "PRAGMA incremental_vacuum", -1, &vacuum, nullptr) !=
        SQLITE_OK)
      return false;
    for (int pages = 1; sqlite3_step(vacuum) == SQLITE_ROW; ++pages)
      if (pages == shrink_pages_ || monotonic_ns() >= end_ns) break;
    return sqlite3_finalize(vacuum) == SQLITE_OK;  // This commits.
  }

  // Empties the WAL, and cuts both files to their contents. It does not wait for readers.
  bool checkpoint() {
    sqlite3_busy_timeout(handle_.get(), 0);
    const int code = sqlite3_wal_checkpoint_v2(handle_.get(), nullptr, SQLITE_CHECKPOINT_TRUNCATE,
                                               nullptr, nullptr);
    sqlite3_busy_timeout(handle_.get(), kBusyTimeoutMs);
    return code == SQLITE_OK;
  }

  Status step(const Statement& statement, Table& table) {
    auto& cached = prepared_[statement.text];
    sqlite3_stmt* prepared = cached.get();
    if (prepared == nullptr) {
      const std::string text = in_sqlite_dialect(statement.text);
      if (sqlite3_prepare_v2(handle_.get(), text.c_str(), -1, &prepared, nullptr) != SQLITE_OK)
        return sqlite_error(handle_.get());
      cached.reset(prepared);
    }
    for (int index = 0; const Value& value : statement.values) {
      if (const auto* bytes = std::get_if<std::string_view>(&value)) {
        sqlite3_bind_blob64(prepared, ++index, bytes->empty() ? nullptr : bytes->data(),
                            bytes->size(), nullptr);
      } else {
        sqlite3_bind_int64(prepared, ++index, std::get<std::int64_t>(value));
      }
    }
    int code = 0;
    while ((code = sqlite3_step(prepared)) == SQLITE_ROW) {
      auto& row = table.emplace_back(static_cast<std::size_t>(sqlite3_column_count(prepared)));
      for (int column = 0; Cell & cell : row)
        cell = cell_of(prepared, column++);
    }
    Status ok = code == SQLITE_DONE ? Status() : sqlite_error(handle_.get());
    sqlite3_reset(prepared);
    return ok;
  }

  SqliteHandle handle_;
  std::map<const char*, std::unique_ptr<sqlite3_stmt, Finalize>> prepared_;
  std::uint64_t shrink_ns_ = 0;  // A busy daemon does not shrink the file before this time.
  int shrink_pages_ = 256;
};

}  // namespace

Result<std::unique_ptr<Sql>> open_sqlite(const std::string& path) {
  auto handle = open_sqlite_file(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE);
  if (!handle) return std::unexpected(handle.error());
  // With secure_delete, every deleted page would pass through the WAL. The data is encrypted.
  const char* settings =
      "PRAGMA auto_vacuum = INCREMENTAL; PRAGMA secure_delete = OFF; "
      "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA temp_store = MEMORY; "
      "PRAGMA cache_size = -32768; PRAGMA wal_autocheckpoint = 4000; "
      "PRAGMA journal_size_limit = 67108864";
  if (sqlite3_exec(handle->get(), settings, nullptr, nullptr, nullptr) != SQLITE_OK)
    return sqlite_error(handle->get());
  return std::make_unique<Sqlite>(std::move(*handle));
}

// Before SQLite 3.51.3, two connections that write or checkpoint can corrupt a database in WAL
// mode. The source is therefore opened only for reading.
Status copy_sqlite(const std::string& from, const std::string& to) {
  const auto source = open_sqlite_file(from, SQLITE_OPEN_READONLY);
  if (!source) return std::unexpected(source.error());
  const std::unique_ptr<char, decltype(&sqlite3_free)> text(
      sqlite3_mprintf("VACUUM INTO %Q", to.c_str()), sqlite3_free);
  if (sqlite3_exec(source->get(), text.get(), nullptr, nullptr, nullptr) == SQLITE_OK) return {};
  return sqlite_error(source->get());
}

}  // namespace sluice::jobs
