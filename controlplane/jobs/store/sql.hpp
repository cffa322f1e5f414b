// Represents one connection to SQLite or PostgreSQL. Both accept the same statements, with the
// types BIGINT and BYTEA and the parameters $1, $2 and so on. Calls block, and only one thread may
// make them at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>
#include "sluice/base/result.hpp"

namespace sluice::jobs {

class Sql {
 public:
  using Value = std::variant<std::int64_t, std::string_view>;  // Empty bytes are NULL.
  struct Statement {
    const char* text;  // The text must have static storage, because its address identifies it.
    std::vector<Value> values = {};
    // PostgreSQL runs consecutive statements with the same `bulk_text` as this one statement, in
    // which each parameter is an array. They must not change the same row twice. In a result, an
    // additional last column numbers each row's statement from 1.
    const char* bulk_text = nullptr;
  };
  // A BIGINT sets `number`, a BYTEA sets `bytes`, and NULL sets neither.
  struct Cell {
    std::int64_t number = 0;
    std::string bytes;
  };
  using Table = std::vector<std::vector<Cell>>;
  enum Mode : std::uint8_t { kRead, kWrite };

  virtual ~Sql() = default;
  // Runs one transaction, and returns each statement's rows once the changes are synced to disk.
  // kNotFound means a missing table, and kCorrupt means damaged data. After any other error, the
  // transaction may have been committed, and the connection must be replaced. kExhausted means a
  // full disk.
  virtual Result<std::vector<Table>> run(std::span<const Statement> statements, Mode mode) = 0;
  // Aborts the transactions of daemons that have vanished while they were writing.
  virtual void abort_stale_writers() {}
  // Returns the unused space in an SQLite file, which new rows fill before the file grows.
  virtual std::int64_t reusable_bytes() { return 0; }
  // Returns the space of SQLite's WAL to the file system, unless a backup is reading.
  virtual void truncate_wal() {}
};

Result<std::unique_ptr<Sql>> open_sqlite(const std::string& path);
// Writes a consistent copy of a database, which may be in use.
Status copy_sqlite(const std::string& from, const std::string& to);
// Connects to the first of the URL's hosts that accepts writes. Fails with kInvalidArgument if the
// URL is malformed. No error contains a password.
Result<std::unique_ptr<Sql>> open_postgres(const std::string& url);

}  // namespace sluice::jobs
