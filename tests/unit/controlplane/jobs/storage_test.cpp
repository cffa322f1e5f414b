#include <set>

#include "controlplane/jobs/store/postgres_bulk.hpp"
#include "controlplane/jobs/store/tables.hpp"
#include "tests/unit/controlplane/jobs/fixture.hpp"

namespace sluice::jobs::simulated {
namespace {

TEST_F(Jobs, NothingIsConfirmedBeforeItsCommit) {
  const std::string running = submit();
  const std::string ending = submit();
  const std::string save = "op=save&id=" + attempt(running, accept(running)) + "\nx";
  const std::vector answers = {daemon_->send(submission()), daemon_->send(save),
                               daemon_->send("op=result&wait=9&id=" + ending)};
  daemon_->answer(token_of(ending), "ok");
  while (const auto task = daemon_->advance()) {
    EXPECT_TRUE(answers[0]->code == 0 || sql("SELECT count(*) FROM sluice_jobs") == 3);
    EXPECT_TRUE(answers[1]->code == 0 ||
                sql("SELECT count(*) FROM sluice_data WHERE kind = 1") == 1);
    EXPECT_TRUE(answers[2]->code == 0 ||
                sql("SELECT count(*) FROM sluice_data WHERE kind = 2") == 1);
    task->work();
    task->finish();
  }
  for (const auto& answer : answers)
    EXPECT_EQ(answer->code, 200);
}

TEST_F(Jobs, ASlowDatabaseIsReportedUntilItIsFastAgain) {
  const auto delay_ms_after_tasks_of = [&](std::int64_t ms) {
    for (const std::int64_t end_ms = world_.steady_ms + 8000; world_.steady_ms < end_ms;) {
      daemon_->send(submission());
      const auto task = daemon_->advance();
      world_.steady_ms += ms;
      if (!task) continue;
      task->work();
      daemon_->advance();
      task->finish();
    }
    return daemon_->broker.active()->ledger.database_queue().delay_ns() / kNsPerMs;
  };
  EXPECT_EQ(delay_ms_after_tasks_of(200), 0U);
  EXPECT_EQ(delay_ms_after_tasks_of(600), 600U);
  EXPECT_EQ(delay_ms_after_tasks_of(200), 0U);
}

// Round N fails the Nth transaction of a job's life, before or after it takes effect.
TEST_F(Jobs, ConfirmationsSurviveAFaultAroundEveryTransaction) {
  for (int round = 0; round < 4 * 14; ++round) {
    SCOPED_TRACE(round);
    daemon_->next_fault = [round, left = round / 4]() mutable {
      return left-- != 0      ? Fault::kNone
             : round % 2 == 0 ? Fault::kBeforeCommit
                              : Fault::kAfterCommit;
    };
    const std::string request = submission();
    std::string id;
    std::string result;
    bool has_saved = false;
    for (int step = 0; step < 10 && result.empty(); ++step, run(30'000)) {
      if (id.empty()) id = daemon_->ask(request).fields["id"];
      if (token_of(id) != 0) {
        const std::string own = attempt(id, accept(id));
        const Answer loaded = ask("load", own);
        EXPECT_TRUE(!has_saved || loaded.code != 200 || loaded.bytes == "half");
        has_saved |= ask("save", own + "\nhalf").code == 200;
        finish(id, std::to_string(step));
      }
      if (const Answer answer = ask("result", id); answer.code == 200) result = answer.bytes;
      if (daemon_->broker.error() && round % 4 >= 2) restart();
    }
    restart();
    EXPECT_NE(result, "");
    EXPECT_EQ(ask("result", id).bytes, result);
  }
  EXPECT_EQ(sql("SELECT count(*) FROM sluice_data"), keys_);
}

TEST_F(Jobs, OutcomesWaitForAFailingDatabase) {
  const std::string id = submit();
  accept(id);
  daemon_->next_fault = [] { return Fault::kBeforeCommit; };
  EXPECT_EQ(daemon_->ask(submission()).code, 503);
  run(60'000);
  EXPECT_EQ(daemon_->ask(submission()).code, 507);
  finish(id, "kept");
  daemon_->next_fault = [] { return Fault::kNone; };
  run(500);
  EXPECT_EQ(ask("result", id).bytes, "kept");
}

TEST_F(Jobs, AStandbyTakesOverOnlyFromASilentDaemon) {
  const std::string id = submit();
  Daemon standby(world_, "b");
  for (int i = 0; i < 10; ++i) {
    run(2000);
    standby.run();
  }
  standby.run(9500);
  EXPECT_FALSE(standby.broker.is_leader());
  standby.run(500);
  ASSERT_EQ(standby.offers.size(), 1U);
  standby.answer(standby.offers.begin()->first, "new");
  standby.run();
  finish(id, "old");
  EXPECT_EQ(daemon_->ask(submission()).code, 503);
  run(500);
  run(500);
  EXPECT_FALSE(daemon_->broker.is_leader());
  EXPECT_EQ(standby.ask("op=result&id=" + id).bytes, "new");
}

TEST_F(Jobs, ADaemonWithoutARouterHandsOverAtOnce) {
  accept(submit());
  daemon_->broker.set_eligible(false);
  run();
  run(1000);
  Daemon standby(world_, "b");
  standby.run();
  EXPECT_TRUE(standby.broker.is_leader());
  EXPECT_TRUE(daemon_->offers.empty() && standby.offers.empty());
  standby.run(25'000);
  EXPECT_EQ(standby.offers.size(), 1U);
}

TEST_F(Jobs, ADatabaseThatLostTransactionsIsLoadedAgain) {
  const std::string id = submit();
  ask("cancel", id);
  sql("UPDATE sluice_jobs SET state = 0, delete_ms = 0");
  sql("UPDATE sluice_head SET beat = beat - 1");
  for (int i = 0; i < 3; ++i)
    run(2000);
  EXPECT_NE(token_of(id), 0U);
}

TEST_F(Jobs, ADamagedRowFailsOnlyItsJob) {
  std::vector<std::string> ids(7);
  for (std::string& id : ids)
    id = submit("&delay=1");
  sql("UPDATE sluice_jobs SET terms = (SELECT terms FROM sluice_jobs WHERE seq = 1) WHERE seq = 2");
  sql("UPDATE sluice_data SET bytes = (SELECT bytes FROM sluice_data WHERE seq = 1) WHERE seq = 3");
  sql("DELETE FROM sluice_data WHERE seq = 4");
  sql("UPDATE sluice_jobs SET destination = service WHERE seq = 5");
  sql("UPDATE sluice_jobs SET state = 99, data_bytes = -1 WHERE seq = 6");
  sql("UPDATE sluice_jobs SET terms = NULL WHERE seq = 7");
  restart();
  run(1000);
  finish(ids[0]);
  for (const std::string& id : ids)
    EXPECT_EQ(field(id, "error"), id == ids[0] ? "" : "the stored job is damaged");
  sql("UPDATE sluice_jobs SET tenant = 2 WHERE seq = 1");
  restart();
  EXPECT_EQ(ask("result", ids[0], pass_of("acme/prod/web", 2)).fields["state"], "failed");
}

TEST_F(Jobs, AnUnusableDatabaseStopsTheStart) {
  const auto refusal = [&](std::uint8_t key) {
    Daemon other(world_, "a", key);
    other.run();
    const auto& error = other.broker.error();
    return error && error->code() == ErrorCode::kInvalidArgument ? error->message() : "";
  };
  EXPECT_TRUE(refusal(2).contains("copy jobs.key"));
  sql("UPDATE sluice_head SET database_id = leader");
  EXPECT_TRUE(refusal(1).contains("is not the one"));
  sql("UPDATE sluice_head SET version = 2");
  EXPECT_TRUE(refusal(1).contains("upgrade sluice-jobs"));
  drop_tables();
  EXPECT_TRUE(refusal(1).contains("has vanished"));
  std::filesystem::remove(world_.database.expected_file);
  restart();
  EXPECT_EQ(field(submit()), "waiting");
}

TEST_F(Jobs, ARestoreFailsOpenJobsOnce) {
  const std::string done = submit();
  finish(done);
  const std::string open = submit();
  if (url_ != nullptr) {
    sql("UPDATE sluice_head SET restored = 1");
  } else {
    ASSERT_TRUE(write_snapshot(folder_ + "/jobs.db", folder_ + "/copy"));
    daemon_.reset();
    std::filesystem::rename(folder_ + "/copy", folder_ + "/jobs.db");
  }
  restart();
  EXPECT_EQ(ask("result", done).bytes, "ok");
  EXPECT_EQ(field(open), "failed");
  ask("retry", open);
  restart();
  EXPECT_NE(token_of(open), 0U);
}

TEST_F(Jobs, FinishedJobsAreDeleted) {
  const std::string failed = submit("&attempts=1");
  refuse(failed);
  const auto pages = [&] { return url_ == nullptr ? sql("PRAGMA page_count") : 0; };
  const std::int64_t at_start = pages();
  for (int day = 0; day < 14; ++day) {
    EXPECT_EQ(field(failed), "failed");
    finish(submit(), std::string(100'000, 'r'));
    ask("cancel", submit());
    run(kDayMs - 1000);
    EXPECT_EQ(sql("SELECT count(*) FROM sluice_jobs"), 3);
    run(1000);
  }
  EXPECT_EQ(ask("status", failed).code, 404);
  EXPECT_EQ(sql("SELECT count(*) FROM sluice_data"), 0);
  EXPECT_EQ(daemon_->broker.active()->ledger.usage().tenants().at(1).bytes, 0);
  run(2000);
  EXPECT_EQ(pages(), at_start);
}

TEST_F(Jobs, TheWalOfEarlierTransactionsDoesNotBlockNewJobs) {
  const std::string file = folder_ + "/small-disk.db";
  Database database(
      {.connect = [&] { return open_sqlite(file); }, .expected_file = file + ".expected"}, 1);
  ASSERT_TRUE(database.acquire(0, true));
  const Sql::Statement fill{"CREATE TABLE filler AS SELECT zeroblob(20 << 20)"};
  ASSERT_TRUE(open_sqlite(file).value()->run({&fill, 1}, Sql::kWrite));
  const auto disk_mb = [&] {
    using std::filesystem::file_size;
    return 64 - static_cast<std::int64_t>((file_size(file) + file_size(file + "-wal")) >> 20);
  };
  EXPECT_EQ(database.free_mb(disk_mb, 16), 24) << "a WAL of full size is faster to write";
  EXPECT_EQ(database.free_mb(disk_mb, 32), 44);
}

TEST(JobVault, HidesAndBindsEachPart) {
  Vault vault({1});
  const LaneKey lane{1, "a/b/c", "@work"};
  const Id id = vault.job_id(lane, "key");
  const std::string stored = vault.encrypt(id, lane, Kind::kPayload, "secret");
  EXPECT_FALSE(stored.contains("secret"));
  EXPECT_NE(stored, vault.encrypt(id, lane, Kind::kPayload, "secret"));
  EXPECT_EQ(vault.decrypt(id, lane, Kind::kPayload, stored), "secret");
  EXPECT_FALSE(vault.decrypt(id, lane, Kind::kTerms, stored));
  EXPECT_FALSE(Vault({2}).decrypt(id, lane, Kind::kPayload, stored));
  EXPECT_NE(id, vault.job_id({1, "a/b/ck", "@work"}, "ey"));
}

TEST_F(Jobs, ABatchKeepsItsJobsApartAndTheChangesOfEachJobInOrder) {
  std::vector<std::shared_ptr<Answer>> answers(300);
  for (std::size_t i = 0; i < answers.size(); ++i)
    answers[i] = daemon_->send(submission("", std::string(i, '\0')));
  for (run(); !daemon_->offers.empty(); run()) {
    for (const auto& [token, offer] : std::map(daemon_->offers)) {
      daemon_->accept(token);
      daemon_->send("op=save&id=" + attempt(to_string(offer.option.id), token) + "\nhalf");
      daemon_->answer(token, offer.body->payload);
    }
  }
  for (auto& answer : answers) {
    daemon_->send("op=status&id=" + to_string(Id()));
    answer = daemon_->send("op=result&id=" + answer->fields["id"]);
  }
  run();
  for (std::size_t i = 0; i < answers.size(); ++i)
    EXPECT_EQ(answers[i]->bytes, std::string(i, '\0'));
  EXPECT_EQ(sql("SELECT count(*) FROM sluice_data"), 300);
}

TEST(JobTables, NoBulkStatementChangesARowTwice) {
  const std::vector<RowChange> kinds{
      {RowChange::kUpdate, {.header = {.seq = 1}}},
      {RowChange::kUpdate, {.header = {.seq = 2}}},
      {RowChange::kUpdate, {.header = {.seq = 1}, .parts = {.data = "checkpoint"}}},
      {RowChange::kStorePauses, {.header = {}, .parts = {.data = "pauses"}}}};
  for (std::size_t order = 0; order < 256; ++order) {
    const std::vector changes{kinds[order % 4], kinds[order / 4 % 4], kinds[order / 16 % 4],
                              kinds[order / 64]};
    std::vector<Sql::Statement> statements;
    add_statements(changes, statements);
    for (const Bulk bulk : bulks_of(statements)) {
      std::set<Sql::Value> rows;
      for (const Sql::Statement& statement : bulk)
        ASSERT_TRUE(rows.insert(statement.values[0]).second) << "order " << order;
    }
  }
}

}  // namespace
}  // namespace sluice::jobs::simulated
