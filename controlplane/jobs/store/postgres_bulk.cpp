#include "controlplane/jobs/store/postgres_bulk.hpp"

#include <utility>
#include "sluice/base/bytes.hpp"

namespace sluice::jobs {
namespace {

template <class Number>
void append_number(std::string& to, Number number) {
  to.append(reinterpret_cast<const char*>(&number), sizeof number);
}

void append_value(std::string& to, const Sql::Value& value, bool has_length) {
  const auto* bytes = std::get_if<std::string_view>(&value);
  const auto length = static_cast<std::uint32_t>(bytes != nullptr ? bytes->size() : sizeof(Big64));
  if (has_length) append_number(to, Big32(length == 0 ? UINT32_MAX : length));  // -1 means NULL.
  if (bytes != nullptr) {
    to += *bytes;
  } else {
    append_number(to, Big64(static_cast<std::uint64_t>(std::get<std::int64_t>(value))));
  }
}

}  // namespace

std::vector<Bulk> bulks_of(std::span<const Sql::Statement> statements) {
  // The worst plan for a join compares each element of an array with each other one.
  constexpr std::size_t kMaxStatements = 256;
  std::vector<Bulk> bulks;
  for (const Sql::Statement& statement : statements) {
    if (!bulks.empty() && statement.bulk_text != nullptr &&
        statement.bulk_text == bulks.back()[0].bulk_text && bulks.back().size() < kMaxStatements) {
      bulks.back() = {bulks.back().data(), bulks.back().size() + 1};
    } else {
      bulks.emplace_back(&statement, 1);
    }
  }
  return bulks;
}

std::vector<PostgresParameter> parameters_of(Bulk bulk) {
  const auto count = static_cast<std::uint32_t>(bulk.size());
  std::vector<PostgresParameter> parameters(bulk[0].values.size());
  for (std::size_t i = 0; i < parameters.size(); ++i) {
    auto& [type, bytes] = parameters[i];
    if (std::holds_alternative<std::string_view>(bulk[0].values[i])) type = kBytea;
    if (count > 1) {
      // One dimension, possibly with NULLs; the type and number of the elements; the first index.
      for (const std::uint32_t field : {1U, 1U, std::uint32_t{type}, count, 1U})
        append_number(bytes, Big32(field));
      type = type == kBytea ? kByteaArray : kBigintArray;
    }
    for (const Sql::Statement& statement : bulk)
      append_value(bytes, statement.values[i], count > 1);
  }
  return parameters;
}

std::vector<Sql::Table> tables_of(std::span<const Bulk> bulks, std::span<Sql::Table> results) {
  std::vector<Sql::Table> tables;
  for (std::size_t i = 0; i < bulks.size(); ++i) {
    if (bulks[i].size() == 1) {
      tables.push_back(std::move(results[i]));
      continue;
    }
    const std::size_t first = tables.size();
    tables.resize(first + bulks[i].size());
    for (auto& row : results[i]) {
      const auto number = static_cast<std::size_t>(row.back().number);
      row.pop_back();
      tables.at(first + number - 1).push_back(std::move(row));
    }
  }
  return tables;
}

}  // namespace sluice::jobs
