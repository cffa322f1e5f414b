#include "controlplane/jobs/store/tables.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <iterator>
#include <unordered_set>
#include <utility>

namespace sluice::jobs {
namespace {

Sql::Value value_of(const Id& id) {
  return std::string_view(reinterpret_cast<const char*>(id.bytes.data()), id.bytes.size());
}

// Reads the columns in the order of the schema. Any of them may be damaged.
JobRow row_of(std::vector<Sql::Cell>& cells) {
  constexpr std::size_t kColumns = 14;
  cells.resize(kColumns);
  const auto number = [&](std::size_t column, std::int64_t most) {
    return std::clamp<std::int64_t>(cells[column].number, 0, most);
  };
  const auto size = [&](std::size_t column) {
    return static_cast<std::uint32_t>(cells[column].bytes.size());
  };
  const bool has_state = number(1, kStateNames.size() - 1) == cells[1].number;
  JobRow row{
      {.seq = cells[0].number,
       .state = has_state ? static_cast<State>(cells[1].number) : State::kWaiting,
       .attempts = static_cast<std::uint16_t>(number(2, INT16_MAX)),
       .losses = static_cast<std::uint16_t>(number(3, INT16_MAX)),
       .due_ms = number(4, INT64_MAX / 2),
       .delete_ms = number(5, INT64_MAX / 2),
       .data_bytes = static_cast<std::uint32_t>(number(6, 16 << 20)),
       .checkpoint_bytes = static_cast<std::uint32_t>(number(7, 16 << 20)),
       .lane_bytes = size(12) + size(13),
       .terms_bytes = size(8),
       .error_bytes = size(9)},
      {static_cast<std::uint16_t>(number(11, UINT16_MAX)), std::move(cells[12].bytes),
       std::move(cells[13].bytes)},
      {.terms = has_state ? std::move(cells[8].bytes) : "", .error = std::move(cells[9].bytes)}};
  std::memcpy(row.header.id.bytes.data(), cells[10].bytes.data(),
              std::min(cells[10].bytes.size(), sizeof(Id)));
  return row;
}

Page page_of(Sql::Table& table) {
  Page page;
  page.rows.reserve(table.size());
  for (auto& cells : table)
    page.rows.push_back(row_of(cells));
  return page;
}

// Prepends three values to the statement: the bounds of the next range of `seq`, and the limit.
Result<Page> read_window(Sql& sql, std::int64_t after, std::int64_t limit, Sql::Statement select) {
  const Sql::Statement find_ends{
      "SELECT (SELECT min(seq) FROM sluice_jobs WHERE seq > $1), max(seq) FROM sluice_jobs",
      {after}};
  auto tables = sql.run({&find_ends, 1}, Sql::kRead);
  if (!tables) return std::unexpected(tables.error());
  const std::int64_t first = (*tables)[0][0][0].number;
  if (first == 0) return Page();
  const std::int64_t last =
      first + std::min<std::int64_t>((*tables)[0][0][1].number - first, 20'000);
  select.values.insert(select.values.begin(), {first, last, limit});
  tables = sql.run({&select, 1}, Sql::kRead);
  if (!tables) return std::unexpected(tables.error());
  Page page = page_of((*tables)[0]);
  page.next = std::ssize(page.rows) == limit ? page.rows.back().header.seq : last;
  return page;
}

Status read_data(Sql& sql, std::span<JobRow* const> rows) {
  std::vector<Sql::Statement> statements;
  statements.reserve(rows.size());
  for (const JobRow* row : rows) {
    statements.push_back(
        {"SELECT bytes FROM sluice_data WHERE seq = $1 AND kind = $2",
         {row->header.seq, std::to_underlying(row->parts.kind)},
         "SELECT bytes, n FROM unnest($1, $2) WITH ORDINALITY AS v (v1, v2, n), LATERAL (SELECT "
         "bytes FROM sluice_data WHERE seq = v1 AND kind = v2 LIMIT 1) AS data"});
  }
  auto tables = sql.run(statements, Sql::kRead);
  if (!tables) return std::unexpected(tables.error());
  for (std::size_t i = 0; i < rows.size(); ++i)
    if (Sql::Table& table = (*tables)[i]; !table.empty())
      rows[i]->parts.data = std::move(table[0][0].bytes);
  return {};
}

enum Group : std::uint8_t { kDeleteData, kDeleteJob, kUpdate, kInsert, kWriteData, kGroupCount };
using Groups = std::array<std::vector<Sql::Statement>, kGroupCount>;

void delete_data(std::int64_t seq, Groups& groups) {
  groups[kDeleteData].push_back({"DELETE FROM sluice_data WHERE seq = $1",
                                 {seq},
                                 "DELETE FROM sluice_data WHERE seq = ANY ($1)"});
}

void write_data(std::int64_t seq, const Parts& parts, Groups& groups) {
  groups[kWriteData].push_back(
      {"INSERT INTO sluice_data VALUES ($1, $2, $3) ON CONFLICT (seq, kind) DO UPDATE SET bytes = "
       "excluded.bytes",
       {seq, std::to_underlying(parts.kind), parts.data},
       "INSERT INTO sluice_data SELECT * FROM unnest($1, $2, $3) ON CONFLICT (seq, kind) DO UPDATE "
       "SET bytes = excluded.bytes"});
}

// In a join, "= ANY" keeps PostgreSQL from reading a table that its statistics show as small.
void add_change(const RowChange& change, Groups& groups) {
  const auto& [job, lane, parts] = change.row;
  if (change.action == RowChange::kEndRestore)
    return groups[kUpdate].push_back({"UPDATE sluice_head SET restored = 0 WHERE one = 1"});
  if (change.action == RowChange::kStorePauses) {
    // No job has a negative sequence number, so release 0.5.0 can use the same tables.
    const std::int64_t seq = -std::int64_t{lane.tenant};
    return parts.data.empty() ? delete_data(seq, groups) : write_data(seq, parts, groups);
  }
  if (change.action == RowChange::kErase || parts.kind == Kind::kResult)
    delete_data(job.seq, groups);
  if (change.action == RowChange::kErase)
    return groups[kDeleteJob].push_back({"DELETE FROM sluice_jobs WHERE seq = $1",
                                         {job.seq},
                                         "DELETE FROM sluice_jobs WHERE seq = ANY ($1)"});
  std::vector<Sql::Value> values{job.seq,        std::to_underlying(job.state),
                                 job.attempts,   job.losses,
                                 job.due_ms,     job.delete_ms,
                                 job.data_bytes, job.checkpoint_bytes,
                                 parts.terms,    parts.error};
  if (change.action == RowChange::kInsert) {
    values.insert(values.end(), {value_of(job.id), lane.tenant, lane.service, lane.destination});
    groups[kInsert].push_back(
        {"INSERT INTO sluice_jobs VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, "
         "$14)",
         std::move(values),
         "INSERT INTO sluice_jobs SELECT * FROM unnest($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, "
         "$11, $12, $13, $14)"});
  } else {
    groups[kUpdate].push_back(
        {"UPDATE sluice_jobs SET state = $2, attempts = $3, losses = $4, due_ms = $5, delete_ms = "
         "$6, data_bytes = $7, checkpoint_bytes = $8, terms = COALESCE($9, terms), error = "
         "CASE WHEN $2 != 2 THEN COALESCE($10, error) END WHERE seq = $1",
         std::move(values),
         "UPDATE sluice_jobs SET state = v2, attempts = v3, losses = v4, due_ms = v5, delete_ms = "
         "v6, data_bytes = v7, checkpoint_bytes = v8, terms = COALESCE(v9, terms), error = "
         "CASE WHEN v2 != 2 THEN COALESCE(v10, error) END FROM unnest($1, $2, $3, $4, $5, $6, $7, "
         "$8, $9, $10) AS v (v1, v2, v3, v4, v5, v6, v7, v8, v9, v10) WHERE seq = v1 AND seq = ANY "
         "($1)"});
  }
  if (!parts.data.empty()) write_data(job.seq, parts, groups);
}

}  // namespace

std::vector<Sql::Statement> schema_statements() {
  return {
      {"CREATE TABLE sluice_head (one BIGINT PRIMARY KEY, version BIGINT, database_id BYTEA, "
       "key_id BIGINT, term BIGINT NOT NULL, beat BIGINT, leader BYTEA, clock_ms BIGINT, skew_ms "
       "BIGINT, restored BIGINT)"},
      {"CREATE TABLE sluice_jobs (seq BIGINT PRIMARY KEY, state BIGINT, attempts BIGINT, losses "
       "BIGINT, due_ms BIGINT, delete_ms BIGINT, data_bytes BIGINT, checkpoint_bytes BIGINT, terms "
       "BYTEA, error BYTEA, id BYTEA UNIQUE, tenant BIGINT, service BYTEA, destination BYTEA)"},
      {"CREATE INDEX sluice_jobs_expiry ON sluice_jobs (delete_ms) WHERE delete_ms > 0"},
      {"CREATE TABLE sluice_data (seq BIGINT, kind BIGINT, bytes BYTEA, PRIMARY KEY (seq, kind))"}};
}

void add_statements(std::span<const RowChange> changes, std::vector<Sql::Statement>& statements) {
  while (!changes.empty()) {
    // Changes of different jobs are independent, so their statements can be grouped.
    std::unordered_set<std::int64_t> jobs;
    Groups groups;
    for (; !changes.empty() && jobs.insert(changes.front().row.header.seq).second;
         changes = changes.subspan(1))
      add_change(changes.front(), groups);
    for (auto& group : groups)
      std::ranges::move(group, std::back_inserter(statements));
    // The next change concerns one of these jobs again, so it must not join their bulk statement.
    // PostgreSQL would apply only one of two updates to a row, and may choose either.
    if (!changes.empty()) statements.back().bulk_text = nullptr;
  }
}

Result<std::vector<FoundRow>> find_rows(Sql& sql, std::span<const RowLookup> lookups,
                                        std::int64_t max_bytes) {
  std::vector<Sql::Statement> statements;
  statements.reserve(lookups.size());
  for (const RowLookup& lookup : lookups)
    statements.push_back({"SELECT * FROM sluice_jobs WHERE id = $1",
                          {value_of(lookup.id)},
                          "SELECT job.*, n FROM unnest($1) WITH ORDINALITY AS v (v1, n), LATERAL "
                          "(SELECT * FROM sluice_jobs WHERE id = v1 LIMIT 1) AS job"});
  auto tables = sql.run(statements, Sql::kRead);
  if (!tables) return std::unexpected(tables.error());
  std::vector<FoundRow> rows(lookups.size());
  std::vector<JobRow*> with_data;
  std::int64_t room = max_bytes;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if ((*tables)[i].empty()) continue;
    JobRow& row = rows[i].row.emplace(row_of((*tables)[i][0]));
    const auto kind = lookups[i].data;
    if (!kind) continue;
    // However large the first data is, it leaves some room, so that small jobs do not queue behind
    // it.
    const std::int64_t bytes =
        with_data.empty() ? std::min(row.header.bytes(), room - room / 8) : row.header.bytes();
    rows[i].is_deferred = bytes > room;
    if (rows[i].is_deferred) continue;
    room -= bytes;
    row.parts.kind = *kind;
    with_data.push_back(&row);
  }
  if (with_data.empty()) return rows;
  Status ok = read_data(sql, with_data);
  if (ok) return rows;
  // Damaged data must fail only its own job.
  const auto can_continue = [&] { return ok || ok.error().code() == ErrorCode::kCorrupt; };
  for (std::size_t i = 0; i < with_data.size() && can_continue(); ++i)
    ok = read_data(sql, {&with_data[i], 1});
  if (!can_continue()) return std::unexpected(ok.error());
  return rows;
}

Result<Page> scan_rows(Sql& sql, const Scan& scan) {
  return read_window(sql, scan.after, scan.limit,
                     {"SELECT * FROM sluice_jobs WHERE seq BETWEEN $1 AND $2 AND ($4 = 0 OR tenant "
                      "= $4) AND ($5 IS NULL OR service = $5) AND ($6 IS NULL OR destination = $6) "
                      "AND ($7 < 0 OR state = $7) ORDER BY seq LIMIT $3",
                      {scan.lane.tenant, scan.lane.service, scan.lane.destination,
                       scan.state ? std::to_underlying(*scan.state) : -1}});
}

Result<Page> pause_rows(Sql& sql) {
  const Sql::Statement select{"SELECT -seq, bytes FROM sluice_data WHERE seq < 0"};
  auto tables = sql.run({&select, 1}, Sql::kRead);
  // A damaged page of data must not stop all jobs, so it counts as one damaged row.
  if (!tables && tables.error().code() == ErrorCode::kCorrupt)
    return Page{.rows = {JobRow{.parts = {.kind = Kind::kPauses}}}};
  if (!tables) return std::unexpected(tables.error());
  Page page;
  for (auto& cells : tables->front()) {
    page.rows.push_back({.lane = {.tenant = static_cast<std::uint16_t>(cells[0].number)},
                         .parts = {.kind = Kind::kPauses, .data = std::move(cells[1].bytes)}});
  }
  return page;
}

Result<Page> load_rows(Sql& sql, std::int64_t after) {
  auto page = read_window(sql, after, 2000,
                          {"SELECT * FROM sluice_jobs WHERE seq BETWEEN $1 AND $2 AND "
                           "COALESCE(state, 0) NOT BETWEEN 2 AND 4 ORDER BY seq LIMIT $3"});
  if (!page || page->next == 0) return page;
  const Sql::Statement sum{
      "SELECT tenant, service, destination, state, count(*), CAST(sum(data + CASE WHEN texts > $3 "
      "THEN texts ELSE $3 END) AS BIGINT) FROM (SELECT tenant, service, destination, state, "
      "data_bytes + checkpoint_bytes AS data, length(service) + length(destination) + "
      "COALESCE(length(terms), 0) + COALESCE(length(error), 0) AS texts FROM sluice_jobs WHERE seq "
      "> $1 AND seq <= $2 AND state BETWEEN 2 AND 4) AS jobs GROUP BY 1, 2, 3, 4",
      {after, page->next, Header::kMinRowBytes}};
  const auto tables = sql.run({&sum, 1}, Sql::kRead);
  if (!tables) return std::unexpected(tables.error());
  for (const auto& cells : tables->front()) {
    page->finished.emplace_back(
        LaneKey{static_cast<std::uint16_t>(cells[0].number), cells[1].bytes, cells[2].bytes},
        Total{static_cast<State>(cells[3].number), cells[4].number, cells[5].number});
  }
  return page;
}

Result<Page> expired_rows(Sql& sql, std::int64_t from_ms, std::int64_t until_ms) {
  constexpr std::int64_t kLimit = 1000;
  const Sql::Statement select{
      "SELECT * FROM sluice_jobs WHERE delete_ms BETWEEN $1 AND $2 AND delete_ms > 0 AND state > 1 "
      "ORDER BY delete_ms LIMIT $3",
      {from_ms, until_ms, kLimit}};
  auto tables = sql.run({&select, 1}, Sql::kRead);
  if (!tables) return std::unexpected(tables.error());
  Page page = page_of((*tables)[0]);
  if (std::ssize(page.rows) == kLimit) page.next = page.rows.back().header.delete_ms;
  return page;
}

}  // namespace sluice::jobs
