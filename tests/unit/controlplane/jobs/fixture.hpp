// A simulated daemon with an empty database: SQLite, or PostgreSQL at the URL in the variable
// SLUICE_TEST_POSTGRES. One thread.
#pragma once

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>

#include "tests/unit/controlplane/jobs/simulated_daemon.hpp"

namespace sluice::jobs::simulated {

class Jobs : public testing::Test {
 protected:
  Jobs() {
    world_.database.expected_file = folder_ + "/jobs.expected";
    world_.database.connect = [this] {
      return url_ != nullptr ? open_postgres(url_) : open_sqlite(folder_ + "/jobs.db");
    };
    std::filesystem::create_directories(folder_);
    drop_tables();
    restart();
  }
  ~Jobs() override { std::filesystem::remove_all(folder_); }

  // Returns the first number of the result.
  std::int64_t sql(const char* text) const {
    const Sql::Statement statement{text};
    const auto tables = world_.database.connect().value()->run({&statement, 1}, Sql::kWrite);
    EXPECT_TRUE(tables) << tables.error().message();
    return tables && !tables->front().empty() ? tables->front()[0][0].number : 0;
  }
  void drop_tables() const {
    for (const char* text : {"DROP TABLE IF EXISTS sluice_head", "DROP TABLE IF EXISTS sluice_jobs",
                             "DROP TABLE IF EXISTS sluice_data"})
      sql(text);
  }
  void restart() {
    daemon_.reset();
    ++world_.steady_ms;
    daemon_ = std::make_unique<Daemon>(world_);
    run();
  }
  void run(std::int64_t ms = 0) { daemon_->run(ms); }
  std::string submission(const std::string& options = "", const std::string& payload = "x",
                         const std::string& to = "@work") {
    return "op=submit&to=" + to + "&key=" + std::to_string(++keys_) + options + '\n' + payload;
  }
  std::string submit(const std::string& options = "", const std::string& payload = "x") {
    Answer answer = daemon_->ask(submission(options, payload));
    EXPECT_EQ(answer.code, 200) << answer.bytes;
    return answer.fields["id"];
  }
  Answer ask(const std::string& op, const std::string& id,
             const agent::PassClaims& pass = pass_of()) {
    return daemon_->ask("op=" + op + "&id=" + id, pass);
  }
  std::string field(const std::string& id, const std::string& name = "state") {
    return ask("status", id).fields[name];
  }
  // Returns 0 if the job has no attempt.
  std::uint64_t token_of(const std::string& id) const {
    for (const auto& [token, offer] : daemon_->offers)
      if (to_string(offer.option.id) == id) return token;
    return 0;
  }
  std::uint64_t accept(const std::string& id) {
    daemon_->accept(token_of(id));
    run(20);
    return token_of(id);
  }
  void finish(const std::string& id, const std::string& result = "ok") {
    daemon_->answer(token_of(id), result);
    run();
  }
  void refuse(const std::string& id, sluice_reason reason = SLUICE_REFUSED, std::uint16_t code = 0,
              sluice_delivered delivered = SLUICE_DELIVERED) {
    ASSERT_NE(token_of(id), 0U);
    daemon_->scheduler().finished(
        token_of(id),
        std::unexpected(
            Failure{.reason = reason, .delivered = delivered, .code = code, .text = "why & how"}));
    run();
  }
  static std::string attempt(const std::string& id, std::uint64_t token) {
    return id + "&token=" + std::to_string(token);
  }

  const char* url_ = std::getenv("SLUICE_TEST_POSTGRES");
  std::string folder_ = testing::TempDir() + "sluice-jobs-" + std::to_string(::getpid());
  World world_;
  std::unique_ptr<Daemon> daemon_;
  int keys_ = 0;
};

}  // namespace sluice::jobs::simulated
