// The connection to PostgreSQL. It keeps no state between transactions, so it works through a
// pooler.
#include <libpq-fe.h>
#include <poll.h>
#include <spdlog/spdlog.h>
#include <algorithm>
#include <map>
#include <optional>
#include <tuple>
#include <utility>
#include "controlplane/jobs/store/postgres_bulk.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/text.hpp"

namespace sluice::jobs {
namespace {

using PostgresHandle = std::unique_ptr<PGconn, decltype(&PQfinish)>;

Error postgres_error(std::string_view text, ErrorCode code = ErrorCode::kUnavailable) {
  return {code, "PostgreSQL: " + std::string(cut(text, '\n'))};
}

// libpq reports each host on a line of its own, and indents its hints.
std::string errors_of_hosts(std::string_view text) {
  std::string errors;
  while (!text.empty()) {
    const std::string_view line = cut(text, '\n');
    if (!line.empty() && !line.starts_with('\t'))
      errors.append(errors.empty() ? "" : "; ").append(line);
  }
  return errors;
}

// An unescaped '/' or '@' in a password moves a part of the password into the port or the host.
bool has_valid_addresses(const PQconninfoOption* option) {
  for (; option->keyword != nullptr; ++option) {
    const std::string_view name = option->keyword;
    for (std::string_view list = option->val != nullptr ? option->val : ""; !list.empty();) {
      const std::string_view value = trimmed(cut(list, ','));
      if (name == "port" && value.find_first_not_of("+0123456789") != std::string_view::npos)
        return false;
      if (name == "host" && !value.starts_with('/') && value.find('@', 1) != std::string_view::npos)
        return false;
    }
  }
  return true;
}

// Such a URL can be valid, but its host, port or database can also be a part of the password.
bool has_late_at_sign(std::string_view url) {
  if (!url.starts_with("postgres")) return false;
  const std::size_t last = url.rfind('@');
  return last != std::string_view::npos && url.find_first_of("/@", url.find("//") + 2) != last;
}

using ConnectionOptions = std::map<std::string, std::string>;  // The keys are libpq's keywords.

std::vector<std::string> items_of(std::string_view list) {
  std::vector<std::string> items(static_cast<std::size_t>(std::ranges::count(list, ',')) + 1);
  for (std::string& item : items)
    item = cut(list, ',');
  return items;
}

// Returns the options for each host in the URL. libpq would choose a host by the role that it
// reports at the start of a connection, which PgBouncer caches across a promotion.
std::vector<ConnectionOptions> options_by_host(const PQconninfoOption* option) {
  ConnectionOptions all{{"connect_timeout", "3"},
                        {"target_session_attrs", "read-write"},
                        {"application_name", "sluice-jobs"}};
  for (; option->keyword != nullptr; ++option)
    if (option->val != nullptr) all[option->keyword] = option->val;
  // Only libpq knows the hosts of a service file or of the environment.
  const std::string& names = all["hostaddr"].empty() ? all["host"] : all["hostaddr"];
  if (names.empty()) return {all};
  all["target_session_attrs"] = "any";
  std::vector<ConnectionOptions> hosts(items_of(names).size(), all);
  for (const char* keyword : {"host", "hostaddr", "port"}) {
    // One port applies to all hosts, and libpq rejects a list of any other length.
    const std::vector<std::string> items = items_of(all[keyword]);
    for (std::size_t i = 0; items.size() == hosts.size() && i < hosts.size(); ++i)
      hosts[i][keyword] = items[i];
  }
  return hosts;
}

class Postgres final : public Sql {
 public:
  explicit Postgres(PostgresHandle handle) : handle_(std::move(handle)) {}

  // The statements before a sync point form one transaction, which takes one round trip.
  Result<std::vector<Table>> run(std::span<const Statement> statements, Mode mode) override {
    // Both kinds restore a search path that has no schema for tables. pg_restore and postgres_fdw
    // leave such a path on a pooler's connection.
    // A commit must reach the disk, and a lock must not pile up connections.
    // The tables grow faster than their statistics, so the planner must always use the indexes.
    const Statement settings{
        "SELECT set_config('lock_timeout', '4s', true), CASE WHEN "
        "current_setting('synchronous_commit') = 'off' "
        "THEN set_config('synchronous_commit', 'on', true) END, "
        "set_config('enable_seqscan', 'off', true), set_config('jit', 'off', true), CASE WHEN "
        "current_schemas(false) <@ '{pg_catalog}' THEN set_config('search_path', NULL, true) END"};
    // abort_stale_writers() does not see a read that the daemon has abandoned, so it must time out.
    const Statement read_settings{
        "SELECT set_config('lock_timeout', '4s', true), CASE current_setting('statement_timeout') "
        "WHEN '0' THEN set_config('statement_timeout', '30s', true) END, CASE WHEN "
        "current_schemas(false) <@ '{pg_catalog}' THEN set_config('search_path', NULL, true) END"};
    const std::vector<Bulk> bulks = bulks_of(statements);
    bool is_sent = send({mode == kRead ? &read_settings : &settings, 1});
    for (const Bulk bulk : bulks)
      is_sent = is_sent && send(bulk);
    if (!is_sent || PQpipelineSync(handle_.get()) != 1) return connection_error();
    auto results = receive();
    if (!results) return results;
    return tables_of(bulks, std::span(*results).last(bulks.size()));
  }

  void abort_stale_writers() override {
    const Statement terminate{
        "SELECT pg_terminate_backend(pid) FROM pg_locks JOIN pg_stat_activity USING (pid) "
        "WHERE datname = current_database() AND usename = session_user "
        "AND relation = 'sluice_head'::regclass AND mode = 'RowExclusiveLock' "
        "AND xact_start < now() - interval '5 s'"};
    std::ignore = run({&terminate, 1}, kRead);
  }

 private:
  static constexpr int kSilenceMs = 5000;

  std::unexpected<Error> connection_error() const {
    return std::unexpected(postgres_error(PQerrorMessage(handle_.get())));
  }

  bool send(Bulk bulk) {
    const std::vector<PostgresParameter> parameters = parameters_of(bulk);
    std::vector<Oid> types;
    std::vector<const char*> values;
    std::vector<int> lengths;
    for (const auto& [type, bytes] : parameters) {
      types.push_back(type);
      values.push_back(bytes.empty() ? nullptr : bytes.data());
      lengths.push_back(static_cast<int>(bytes.size()));
    }
    const std::vector<int> binary(types.size(), 1);
    return PQsendQueryParams(handle_.get(), bulk.size() == 1 ? bulk[0].text : bulk[0].bulk_text,
                             static_cast<int>(types.size()), types.data(), values.data(),
                             lengths.data(), binary.data(), 1) == 1;
  }

  Status await_result() {
    PGconn* handle = handle_.get();
    while (PQstatus(handle) == CONNECTION_OK) {
      const int unsent = PQflush(handle);
      if (unsent < 0) break;
      if (PQisBusy(handle) == 0) return {};
      pollfd socket{PQsocket(handle), static_cast<short>(unsent != 0 ? POLLIN | POLLOUT : POLLIN),
                    0};
      if (::poll(&socket, 1, kSilenceMs) == 0)
        return fail(ErrorCode::kTimeout, "PostgreSQL has not responded for 5 s");
      if (PQconsumeInput(handle) == 0) break;
    }
    return connection_error();
  }

  Result<std::vector<Table>> receive() {
    std::vector<Table> tables;
    std::optional<Error> error;
    for (bool had_result = true;;) {
      if (auto ok = await_result(); !ok) return std::unexpected(ok.error());
      const std::unique_ptr<PGresult, decltype(&PQclear)> result(PQgetResult(handle_.get()),
                                                                 PQclear);
      // One null result ends each statement, and a second one means that nothing will follow.
      if (!std::exchange(had_result, result != nullptr) && !result) return connection_error();
      if (!result) continue;
      const ExecStatusType status = PQresultStatus(result.get());
      if (status == PGRES_PIPELINE_SYNC) break;
      if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK) {
        tables.push_back(table_of(result.get()));
      } else if (!error) {
        error = error_of(result.get());
        if (error->code() != ErrorCode::kNotFound && error->code() != ErrorCode::kCorrupt) break;
      }
    }
    if (error) return std::unexpected(*error);
    return tables;
  }

  static Error error_of(const PGresult* result) {
    const char* field = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    const std::string_view state = field != nullptr ? field : "";
    const ErrorCode code = state == "42P01"   ? ErrorCode::kNotFound
                           : state == "XX001" ? ErrorCode::kCorrupt
                           : state == "53100" ? ErrorCode::kExhausted
                                              : ErrorCode::kUnavailable;
    return postgres_error(PQresultErrorMessage(result), code);
  }

  static Table table_of(const PGresult* result) {
    Table table(static_cast<std::size_t>(PQntuples(result)));
    for (int line = 0; auto& row : table) {
      row.resize(static_cast<std::size_t>(PQnfields(result)));
      for (int column = 0; Cell & cell : row) {
        const char* value = PQgetvalue(result, line, column);
        const auto size = static_cast<std::size_t>(PQgetlength(result, line, column));
        if (PQftype(result, column++) == kBigint && size == sizeof(Big64)) {
          cell.number = static_cast<std::int64_t>(load<Big64>(value).get());
        } else {
          cell.bytes.assign(value, size);
        }
      }
      ++line;
    }
    return table;
  }

  PostgresHandle handle_;
};

// An administrator may have chosen `local` so that work continues while the standby is down.
void warn_if_standby_is_skipped(Sql& sql) {
  const Sql::Statement skips{
      "SELECT 1 WHERE current_setting('synchronous_commit') = 'local' "
      "AND current_setting('synchronous_standby_names') <> ''"};
  const auto tables = sql.run({&skips, 1}, Sql::kRead);
  if (!tables || tables->front().empty()) return;
  spdlog::warn(
      "event=database_standby_skipped effect=\"a failover of PostgreSQL can lose confirmed jobs\" "
      "remedy=\"set synchronous_commit to on instead of local for the daemon's database user\"");
}

Result<std::unique_ptr<Sql>> connect_for_writing(const ConnectionOptions& options) {
  std::vector<const char*> names;
  std::vector<const char*> values;
  for (const auto& [name, value] : options) {
    names.push_back(name.c_str());
    values.push_back(value.c_str());
  }
  names.push_back(nullptr);
  values.push_back(nullptr);
  PostgresHandle handle(PQconnectdbParams(names.data(), values.data(), 0), PQfinish);
  if (PQstatus(handle.get()) != CONNECTION_OK || PQsetnonblocking(handle.get(), 1) != 0 ||
      PQenterPipelineMode(handle.get()) != 1)
    return fail(ErrorCode::kUnavailable, PQerrorMessage(handle.get()));
  PQsetNoticeProcessor(handle.get(), [](void*, const char*) {}, nullptr);
  const std::string server =
      std::string("the server at \"") + PQhost(handle.get()) + "\", port " + PQport(handle.get());
  auto sql = std::make_unique<Postgres>(std::move(handle));
  const Sql::Statement role{"SELECT 1 WHERE current_setting('transaction_read_only') = 'off'"};
  const auto tables = sql->run({&role, 1}, Sql::kRead);
  if (!tables)
    return fail(ErrorCode::kUnavailable, server + " failed: " + tables.error().message());
  if (tables->front().empty()) return fail(ErrorCode::kUnavailable, server + " is read-only");
  warn_if_standby_is_skipped(*sql);
  return sql;
}

}  // namespace

Result<std::unique_ptr<Sql>> open_postgres(const std::string& url) {
  // The parser's own message would repeat the password.
  const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> parsed(
      PQconninfoParse(url.c_str(), nullptr), PQconninfoFree);
  if (!parsed || url.empty() || !has_valid_addresses(parsed.get())) {
    return fail(
        ErrorCode::kInvalidArgument,
        "jobs.database-file must contain one URL such as postgresql://USER:PASSWORD@HOST/DATABASE, "
        "with special characters percent-encoded");
  }
  std::string errors;
  for (const ConnectionOptions& host : options_by_host(parsed.get())) {
    auto sql = connect_for_writing(host);
    if (sql) return sql;
    errors += sql.error().message() + '\n';
  }
  return std::unexpected(postgres_error(
      has_late_at_sign(url)
          ? "cannot connect, and the cause is hidden because it may contain the password; "
            "percent-encode the characters '@' and '/' in the URL's password and parameters"
          : errors_of_hosts(errors)));
}

}  // namespace sluice::jobs
