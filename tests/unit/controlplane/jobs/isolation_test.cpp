// One job, replica or batch that fails must not hold up the others, and must be reported.
#include "tests/unit/controlplane/jobs/fixture.hpp"

namespace sluice::jobs::simulated {
namespace {

// The database rejects every value of more than 10 kB, and "@bad", while `error_` is set.
class JobsWithSizeLimit : public Jobs {
 protected:
  struct Limited final : Sql {
    Limited(std::unique_ptr<Sql> its_inner, const std::optional<ErrorCode>& its_error)
        : inner(std::move(its_inner)), error(its_error) {}
    Result<std::vector<Table>> run(std::span<const Statement> statements, Mode mode) override {
      for (const Statement& statement : statements) {
        for (const Value& value : statement.values) {
          const auto* bytes = std::get_if<std::string_view>(&value);
          if (error && bytes != nullptr && (bytes->size() > 10'000 || *bytes == "@bad"))
            return fail(*error, "too large");
        }
      }
      return inner->run(statements, mode);
    }
    std::unique_ptr<Sql> inner;
    const std::optional<ErrorCode>& error;
  };

  JobsWithSizeLimit() {
    world_.database.connect =
        [this, connect = world_.database.connect]() -> Result<std::unique_ptr<Sql>> {
      return std::make_unique<Limited>(connect().value(), error_);
    };
    restart();
  }
  void pass(int seconds) {
    for (; seconds > 0 || daemon_->broker.error(); --seconds)
      run(1000);
  }

  std::optional<ErrorCode> error_ = ErrorCode::kTimeout;
  const std::string large_ = std::string(20'000, 'x');
};

TEST_F(JobsWithSizeLimit, AResultThatCannotBeStoredFailsOnlyItsJob) {
  const std::string large = submit();
  const std::string small = submit();
  daemon_->answer(token_of(large), large_);
  finish(small);
  pass(10);
  EXPECT_EQ(field(small), "done");
  EXPECT_EQ(ask("status", large).code, 507);
  EXPECT_TRUE(daemon_->broker.blockage().contains(large));
  pass(100);
  EXPECT_EQ(field(large, "error"), "the database could not store the job's result");
  const std::string history = percent_decoded(ask("status", large).bytes);
  EXPECT_TRUE(history.contains("worker=acme") && history.contains("could not store")) << history;
  EXPECT_EQ(daemon_->broker.blockage(), "");
  ask("retry", large);
  finish(large);
  EXPECT_EQ(field(large), "done");
}

TEST_F(JobsWithSizeLimit, OnlyItsOwnerCanCancelABlockedJob) {
  const std::string ended = submit();
  const std::string saving = submit();
  daemon_->send("op=save&id=" + attempt(saving, accept(saving)) + '\n' + large_);
  finish(ended, large_);
  pass(20);
  const auto resent =
      daemon_->send("op=save&id=" + attempt(saving, token_of(saving)) + '\n' + large_);
  for (const std::string& id : {ended, saving}) {
    EXPECT_EQ(ask("cancel", id, pass_of("acme/prod/shop")).code, 404);
    EXPECT_EQ(ask("cancel", id).fields["state"], "cancelled");
    EXPECT_TRUE(ask("status", id).bytes.contains("cancelled"));
    EXPECT_EQ(ask("delete", id).code, 200);
  }
  EXPECT_EQ(resent->code, 409);
  EXPECT_EQ(daemon_->broker.active()->ledger.usage().tenants().at(1).bytes, 0);
}

TEST_F(JobsWithSizeLimit, AResultWaitsForAFullDiskButASubmissionDoesNot) {
  error_ = ErrorCode::kExhausted;
  const std::string id = submit();
  daemon_->send(submission("", large_));
  finish(id, large_);
  pass(5);
  daemon_->send(submission("", large_));
  pass(150);
  error_.reset();
  pass(31);
  EXPECT_EQ(ask("result", id).bytes, large_);
  EXPECT_EQ(sql("SELECT count(*) FROM sluice_jobs"), 1);
  EXPECT_EQ(daemon_->broker.active()->ledger.usage().tenants().at(1).open(), 0);
}

TEST_F(JobsWithSizeLimit, ResultsWaitWhileNothingCanBeStored) {
  std::vector<std::string> ids(3);
  for (std::string& id : ids)
    accept(id = submit());
  for (const std::string& id : ids)
    finish(id, large_);
  pass(200);
  EXPECT_TRUE(daemon_->broker.blocks_all());
  error_.reset();
  pass(40);
  EXPECT_FALSE(daemon_->broker.blocks_all());
  for (const std::string& id : ids)
    EXPECT_EQ(field(id), "done");
}

TEST_F(JobsWithSizeLimit, PausesThatCannotBeStoredBlockOnlyTheirTenant) {
  daemon_->broker.active()->pauses.replace(1, {large_});
  pass(10);
  EXPECT_EQ(daemon_->broker.blockage(), "the pauses of tenant 1: too large");
  EXPECT_EQ(daemon_->ask("op=pause&to=@work", as_operator(2)).code, 200);
  EXPECT_EQ(daemon_->ask("op=resume&to=@work", as_operator(2)).code, 200);
}

TEST_F(JobsWithSizeLimit, AFailingListIsDropped) {
  submit();
  for (int round = 0; round < 10; ++round) {
    EXPECT_EQ(daemon_->ask("op=list&to=@bad").code, 503);
    pass(5);
    EXPECT_EQ(daemon_->ask("op=list&to=@bad").code, 507);
    pass(30);
  }
  pass(60);
  EXPECT_EQ(daemon_->broker.blockage(), "");
  EXPECT_EQ(daemon_->ask("op=list").code, 200);
}

TEST_F(Jobs, AReplicaIsAvoidedForDenialsButNotForInvalidJobs) {
  const auto offer_to = [this](Replica replica) {
    std::string id = submit();
    daemon_->offers.at(token_of(id)).replica = replica;
    return id;
  };
  accept(offer_to(1));
  const std::string running = offer_to(2);
  accept(running);
  for (int i = 0; i < 10; ++i)
    refuse(offer_to(2), SLUICE_REFUSED, 400);
  EXPECT_TRUE(daemon_->avoided_until_ms.empty());
  for (const bool fails : {true, true, true, false}) {
    const std::string id = offer_to(2);
    refuse(id, SLUICE_DENIED, 0, SLUICE_NOT_DELIVERED);
    EXPECT_EQ(field(id), fails ? "failed" : "waiting");
    EXPECT_EQ(ask("status", id).bytes.contains("worker=acme"), fails);
  }
  EXPECT_GT(daemon_->avoided_until_ms[2], world_.steady_ms);
  finish(running);
  EXPECT_LE(daemon_->avoided_until_ms[2], world_.steady_ms);
}

// Replica 1 works, and replica 2 is avoided for its denials.
class JobsWithDenyingReplica : public Jobs {
 protected:
  JobsWithDenyingReplica() {
    const std::string id = submit();
    daemon_->offers.at(token_of(id)).replica = 1;
    finish(id);
    for (int i = 0; i < 3; ++i)
      state_after_denial(2);
    EXPECT_EQ(state_after_denial(2), "waiting");
  }
  std::string state_after_denial(Replica replica,
                                 const Failure& denial = {SLUICE_DENIED, SLUICE_NOT_DELIVERED}) {
    const std::string id = submit();
    daemon_->offers.at(token_of(id)).replica = replica;
    daemon_->scheduler().finished(token_of(id), std::unexpected(denial));
    std::string state = field(id);
    ask("cancel", id);
    return state;
  }
};

TEST_F(JobsWithDenyingReplica, ADenialIsFinalWithAffinity) {
  daemon_->is_sticky = true;
  EXPECT_EQ(state_after_denial(2), "failed");
}

TEST_F(JobsWithDenyingReplica, ARoutersDenialIsFinal) {
  EXPECT_EQ(state_after_denial(2, {.reason = SLUICE_DENIED,
                                   .delivered = SLUICE_NOT_DELIVERED,
                                   .notice = NoticeReason::kRefused}),
            "failed");
}

TEST_F(JobsWithDenyingReplica, ADenialIsFinalIfAllReplicasDeny) {
  for (int i = 0; i < 4; ++i)
    EXPECT_EQ(state_after_denial(1), "failed");
  EXPECT_EQ(state_after_denial(2), "failed");
}

TEST_F(JobsWithDenyingReplica, ADenialIsFinalAfterTheOtherReplicaHasLeft) {
  run(30'000);
  EXPECT_EQ(state_after_denial(2), "waiting");
  run(30'000);
  EXPECT_EQ(state_after_denial(2), "failed");
}

TEST_F(Jobs, AHangingHandlerAndAForgottenPauseAreReportedAfterAnHour) {
  const auto is_stalled = [this] {
    return daemon_->scheduler().is_stalled(daemon_->scheduler().lanes().begin()->second);
  };
  const std::string id = submit();
  daemon_->offers.at(token_of(id)).replica = 1;
  accept(id);
  submit();
  run(1000);
  run(3'000'000);
  EXPECT_FALSE(is_stalled());
  run(700'000);
  EXPECT_TRUE(is_stalled());
  daemon_->broker.active()->pauses.replace(1, {"@work"});
  run(1000);
  EXPECT_TRUE(is_stalled());
  daemon_->scheduler().interrupt(true);
  EXPECT_TRUE(ask("status", id).bytes.contains("interrupted"));
}

TEST_F(Jobs, DamagedPausesAreReported) {
  daemon_->broker.active()->pauses.replace(1, {"@work"});
  run();
  sql("UPDATE sluice_data SET bytes = NULL");
  restart();
  EXPECT_TRUE(daemon_->broker.blockage().contains("pauses are damaged"));
}

TEST_F(Jobs, DeletedBytesCountTowardsABatch) {
  for (int i = 0; i < 20; ++i)
    finish(submit());
  sql("UPDATE sluice_jobs SET data_bytes = 7000000");
  restart();
  world_.steady_ms += kDayMs;
  std::int64_t left = 20;
  while (const auto task = daemon_->advance()) {
    task->work();
    task->finish();
    const std::int64_t before = std::exchange(left, sql("SELECT count(*) FROM sluice_jobs"));
    EXPECT_LE(before - left, 2);
  }
  EXPECT_EQ(left, 0);
}

TEST_F(Jobs, LostTransactionsAreReportedUnlessTheyWereRestored) {
  world_.database.beat_file = folder_ + "/jobs.beat";
  restart();
  finish(submit());
  sql("UPDATE sluice_head SET beat = beat - 2");
  for (int i = 0; i < 3; ++i)
    run(2000);
  EXPECT_EQ(daemon_->broker.lost_transactions(), 2);
  run(kDayMs);
  EXPECT_EQ(daemon_->broker.lost_transactions(), 0);
  sql("UPDATE sluice_head SET beat = beat - 3");
  restart();
  EXPECT_EQ(daemon_->broker.lost_transactions(), 3);
  sql("UPDATE sluice_head SET beat = beat - 1, restored = 1");
  restart();
  EXPECT_EQ(daemon_->broker.lost_transactions(), 0);
}

TEST_F(Jobs, AStandbyThatStartsAfterARestoreReportsNoLoss) {
  world_.database.beat_file = folder_ + "/jobs.beat";
  const auto lost_at_standby = [this] {
    World world = world_;
    world.database.beat_file = folder_ + "/standby.beat";
    Daemon standby(world, "b");
    standby.run();
    return standby.broker.lost_transactions();
  };
  for (int restores = 0; restores < 2; ++restores) {
    for (int i = 0; i < 5; ++i)
      finish(submit());
    EXPECT_EQ(lost_at_standby(), 0);
    sql("UPDATE sluice_head SET beat = 1, restored = 1");
    restart();
    EXPECT_EQ(lost_at_standby(), 0);
  }
  sql("UPDATE sluice_head SET beat = beat - 1");
  EXPECT_EQ(lost_at_standby(), 1);
}

TEST_F(Jobs, UndoingARestoreLosesOnlyTheTransactionsSinceThen) {
  world_.database.beat_file = folder_ + "/jobs.beat";
  sql("UPDATE sluice_head SET restored = 1");
  restart();
  for (int i = 0; i < 5; ++i)
    finish(submit());
  sql("UPDATE sluice_head SET beat = 1000");
  restart();
  EXPECT_GE(daemon_->broker.lost_transactions(), 10);
  EXPECT_LE(daemon_->broker.lost_transactions(), 30);
}

TEST_F(Jobs, SuspectsRunTogetherAgainButOnlyTheCulpritFails) {
  std::vector<std::string> ids(12);
  for (std::string& id : ids)
    id = submit("&attempts=3");
  sql("UPDATE sluice_jobs SET attempts = 2, losses = 2");
  restart();
  std::size_t most = 0;
  for (int round = 0; round < 20; ++round, run(10'000)) {
    for (const std::string& id : ids)
      if (token_of(id) != 0) accept(id);
    most = std::max(most, daemon_->offers.size());
    const bool crashes = token_of(ids[5]) != 0;
    for (const auto& [token, offer] : std::map(daemon_->offers))
      crashes ? refuse(to_string(offer.option.id), SLUICE_LOST_CONTACT)
              : finish(to_string(offer.option.id));
  }
  EXPECT_GE(most, 8U);
  for (const std::string& id : ids)
    EXPECT_EQ(field(id), id == ids[5] ? "failed" : "done");
}

TEST(JobReplicas, AreAvoidedOnlyWhileAnotherOneWorks) {
  ReplicaHealth health;
  for (Replica i = 0; i < 20; ++i)
    EXPECT_EQ(health.failed(1 + i / 10, 0), 0);
  health.succeeded(2, 0);
  health.failed(2, 0);
  std::int64_t now_ms = 0;
  for (const std::int64_t pause_ms : {100, 400, 1600, 6400, 25'600, 30'000}) {
    EXPECT_EQ(health.failed(1, now_ms), pause_ms);
    now_ms += health.failed(1, now_ms);
  }
  health.forget_absent(now_ms);
  EXPECT_EQ(health.failed(1, now_ms), 0);
}

// The hosts are missing directories, so no connection leaves the process.
TEST(JobPostgres, ErrorsNameAllHostsButNoPartOfThePassword) {
  const auto error_of = [](const std::string& url) {
    return open_postgres("postgresql://" + url).error();
  };
  EXPECT_EQ(error_of("%2Fmissing:secret/x@%2Fmissing/jobs").code(), ErrorCode::kInvalidArgument);
  EXPECT_FALSE(error_of("%2Fmissing:4711/x@%2Fmissing/jobs").message().contains("4711"));
  const std::string both = error_of("jobs:secret@%2Fmissing-a,%2Fmissing-b/jobs").message();
  EXPECT_TRUE(both.contains("missing-a") && both.contains("missing-b")) << both;
}

}  // namespace
}  // namespace sluice::jobs::simulated
