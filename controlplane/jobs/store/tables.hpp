// Defines the schema of the jobs' tables, and the statements that read and change jobs. Calls
// block, and only one thread may use a connection.
#pragma once

#include <span>
#include <vector>
#include "controlplane/jobs/store/records.hpp"
#include "controlplane/jobs/store/sql.hpp"

namespace sluice::jobs {

inline constexpr std::int64_t kSchemaVersion = 1;

std::vector<Sql::Statement> schema_statements();
// Appends the statements that apply the changes. They point into `changes`, which must stay valid.
void add_statements(std::span<const RowChange> changes, std::vector<Sql::Statement>& statements);

// Returns one entry per lookup, and omits data that is damaged. It always answers the first lookup,
// but defers those whose data would exceed `max_bytes`.
Result<std::vector<FoundRow>> find_rows(Sql& sql, std::span<const RowLookup> lookups,
                                        std::int64_t max_bytes);
// Examines a bounded number of rows, so a page before the end can be empty.
Result<Page> scan_rows(Sql& sql, const Scan& scan);
// Returns a row with only the tenant and the data for each tenant that has paused destinations.
Result<Page> pause_rows(Sql& sql);
// Returns the next page of open jobs after this sequence number. For the finished jobs, which can
// be millions, it returns only totals.
Result<Page> load_rows(Sql& sql, std::int64_t after);
// Returns the first rows whose `delete_ms` lies in this closed range, and where to continue.
Result<Page> expired_rows(Sql& sql, std::int64_t from_ms, std::int64_t until_ms);

}  // namespace sluice::jobs
