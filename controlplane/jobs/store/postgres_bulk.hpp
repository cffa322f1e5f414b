// Combines statements of the same form into one statement with array parameters, because PostgreSQL
// needs longer to parse and plan a statement than to change a row. Any thread may call these
// functions.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>
#include "controlplane/jobs/store/sql.hpp"

namespace sluice::jobs {

// A bulk is a run of consecutive statements that are sent as one.
using Bulk = std::span<const Sql::Statement>;

// These are PostgreSQL's object identifiers of the types.
enum PostgresType : std::uint16_t {
  kBytea = 17,
  kBigint = 20,
  kByteaArray = 1001,
  kBigintArray = 1016
};

struct PostgresParameter {
  PostgresType type = kBigint;
  std::string bytes;  // The value is in PostgreSQL's binary format, and is empty for NULL.
};

std::vector<Bulk> bulks_of(std::span<const Sql::Statement> statements);
// The parameters are arrays if the bulk has several statements.
std::vector<PostgresParameter> parameters_of(Bulk bulk);
// Takes one result per bulk, and returns one table per statement.
std::vector<Sql::Table> tables_of(std::span<const Bulk> bulks, std::span<Sql::Table> results);

}  // namespace sluice::jobs
