// Models a slow and failing database server around an SQLite database in memory. A transaction
// takes virtual time for its rows and bytes, and times out after 5 s. A transaction that seems to
// fail may be committed at once, later, or never. Use it from one thread only.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/jobs/store/sql.hpp"

namespace sluice::jobs::simulated {

class Dice {
 public:
  explicit Dice(std::uint64_t seed) : random_(seed) {}
  std::int64_t below(std::int64_t end) { return static_cast<std::int64_t>(random_() >> 1) % end; }
  bool one_in(std::int64_t count) { return count != 0 && below(count) == 0; }
  std::int64_t pick(std::initializer_list<std::int64_t> values) {
    return values.begin()[below(std::ssize(values))];
  }

 private:
  std::mt19937_64 random_;
};

class Storage {
 public:
  // Makes every statement fail that starts with this text and concerns one job.
  struct Defect {
    std::string_view statement;
    ErrorCode error = ErrorCode::kUnavailable;
  };

  explicit Storage(Dice& dice) : dice_(dice) {}

  std::unique_ptr<Sql> connect() { return std::make_unique<Connection>(*this); }
  // Runs a statement without faults.
  Sql::Table query(const char* text, std::vector<Sql::Value> values = {}) {
    const Sql::Statement statement{text, std::move(values)};
    return std::move(database_->run({&statement, 1}, Sql::kRead).value().front());
  }
  // Returns the time that the transactions since the last call have taken.
  std::int64_t take_ms() { return std::exchange(spent_ms_, 0); }
  void forget_late_transaction() { late_.clear(); }

  std::int64_t latency_ms = 1;
  std::int64_t deletion_ms = 0;  // Deleting a job takes this long, apart from its bytes.
  std::int64_t bytes_per_ms = 1'000'000;
  std::int64_t fails_one_in = 0;
  bool is_down = false;
  std::map<std::int64_t, Defect> defects;  // The key is the job's sequence number.

 private:
  using Tables = Result<std::vector<Sql::Table>>;
  static constexpr std::int64_t kTimeoutMs = 5000;

  struct Connection final : Sql {
    explicit Connection(Storage& its_storage) : storage(its_storage) {}
    Tables run(std::span<const Statement> statements, Mode mode) override {
      return storage.run(statements, mode);
    }
    Storage& storage;
  };

  Tables run(std::span<const Sql::Statement> statements, Sql::Mode mode) {
    if (is_down) return failure(dice_.one_in(2) ? ErrorCode::kTimeout : ErrorCode::kUnavailable);
    if (!late_.empty() && dice_.one_in(2))
      std::ignore = database_->run(std::exchange(late_, {}), Sql::kWrite);
    std::int64_t ms = latency_ms;
    for (const Sql::Statement& statement : statements) {
      if (const Defect* defect = defect_of(statement)) return failure(defect->error);
      ms += duration_of(statement);
    }
    if (ms > kTimeoutMs) return failure(ErrorCode::kTimeout);
    spent_ms_ += ms;
    if (!dice_.one_in(fails_one_in)) return database_->run(statements, mode);
    if (mode == Sql::kWrite && !dice_.one_in(3)) postpone(statements);
    return failure(ErrorCode::kUnavailable);
  }

  Tables failure(ErrorCode code) {
    spent_ms_ += code == ErrorCode::kTimeout ? kTimeoutMs : latency_ms;
    return fail(code, "injected");
  }

  const Defect* defect_of(const Sql::Statement& statement) const {
    for (const auto& [seq, defect] : defects) {
      if (!statement.values.empty() && statement.values[0] == Sql::Value(seq) &&
          std::string_view(statement.text).starts_with(defect.statement))
        return &defect;
    }
    return nullptr;
  }

  std::int64_t duration_of(const Sql::Statement& statement) {
    const std::string_view text = statement.text;
    if (text.starts_with("DELETE FROM sluice_jobs")) return deletion_ms;
    if (text.starts_with("INSERT INTO sluice_data"))
      return std::ssize(std::get<std::string_view>(statement.values[2])) / bytes_per_ms;
    if (!text.starts_with("DELETE FROM sluice_data") && !text.starts_with("SELECT bytes")) return 0;
    return query("SELECT sum(data_bytes) FROM sluice_jobs WHERE seq = $1",
                 {statement.values[0]})[0][0]
               .number /
           bytes_per_ms;
  }

  void postpone(std::span<const Sql::Statement> statements) {
    late_.assign(statements.begin(), statements.end());
    late_bytes_.clear();
    for (Sql::Statement& statement : late_) {
      for (Sql::Value& value : statement.values)
        if (auto* bytes = std::get_if<std::string_view>(&value))
          *bytes = late_bytes_.emplace_back(*bytes);
    }
  }

  Dice& dice_;
  std::unique_ptr<Sql> database_ = open_sqlite(":memory:").value();
  std::int64_t spent_ms_ = 0;
  std::vector<Sql::Statement> late_;  // The server is still working on this transaction.
  std::deque<std::string> late_bytes_;
};

}  // namespace sluice::jobs::simulated
