#include "tests/unit/controlplane/jobs/fixture.hpp"

namespace sluice::jobs::simulated {
namespace {

TEST_F(Jobs, ALongDelayAndALongAttemptRunOnce) {
  const std::string id = submit("&delay=864000");
  run(10 * kDayMs - 1);
  EXPECT_EQ(token_of(id), 0U);
  run(1);
  const std::uint64_t token = accept(id);
  run(6 * kDayMs);
  EXPECT_EQ(token_of(id), token);
  finish(id);
  EXPECT_EQ(field(id, "attempt"), "1");
}

TEST_F(Jobs, BackoffDoublesUpToTenMinutes) {
  const std::string id = submit();
  for (int failures = 0; failures < 14; ++failures) {
    refuse(id);
    const std::int64_t ms = std::min(1000 << failures, 600'000);
    run(ms * 3 / 4 - 1);
    EXPECT_EQ(token_of(id), 0U);
    run(ms / 4 + 1);
  }
  EXPECT_EQ(daemon_->offers.at(token_of(id)).option.attempt.get(), 15U);
  refuse(id);
  EXPECT_EQ(field(id), "failed");
  EXPECT_EQ(field(id, "error"), "why & how");
}

TEST_F(Jobs, OnlyTheCallersFaultsAreFinal) {
  const auto state_after = [&](sluice_reason reason, std::uint16_t code,
                               sluice_delivered delivered) {
    const std::string id = submit();
    refuse(id, reason, code, delivered);
    return field(id);
  };
  for (const sluice_reason reason : {SLUICE_DENIED, SLUICE_INVALID, SLUICE_TOO_LARGE})
    EXPECT_EQ(state_after(reason, 0, SLUICE_NOT_DELIVERED), "failed");
  for (const int code : {0, 399, 400, 408, 429, 499, 500})
    EXPECT_EQ(state_after(SLUICE_REFUSED, static_cast<std::uint16_t>(code), SLUICE_DELIVERED),
              code == 400 || code == 499 ? "failed" : "waiting");
}

TEST_F(Jobs, WaitingCostsNoAttempt) {
  daemon_->has_replicas = false;
  const std::string id = submit("&attempts=1&attempt_timeout=1");
  run(kDayMs);
  EXPECT_EQ(token_of(id), 0U);
  daemon_->has_replicas = true;
  for (const sluice_reason reason : {SLUICE_BUSY, SLUICE_UNREACHABLE, SLUICE_TIMEOUT}) {
    run(1000);
    run(5000);
    refuse(id, reason, 0, SLUICE_NOT_DELIVERED);
  }
  run(1000);
  EXPECT_EQ(field(id, "attempt"), "0");
  accept(id);
  run(1000);
  EXPECT_EQ(field(id), "failed");
  EXPECT_EQ(token_of(id), 0U);
}

TEST_F(Jobs, ALateOutcomeChangesNothing) {
  const std::string id = submit("&attempt_timeout=1");
  const std::uint64_t first = accept(id);
  run(1000);
  run(1000);
  finish(id, "second");
  daemon_->answer(first, "first");
  ask("cancel", id);
  ask("retry", id);
  EXPECT_EQ(ask("result", id).bytes, "second");
}

TEST_F(Jobs, NewJobsPassThousandsInBackoff) {
  for (int i = 0; i < 2000; ++i)
    daemon_->send(submission());
  for (run(); !daemon_->offers.empty(); run()) {
    while (!daemon_->offers.empty())
      daemon_->scheduler().finished(daemon_->offers.begin()->first,
                                    std::unexpected(Failure{SLUICE_REFUSED, SLUICE_DELIVERED}));
  }
  EXPECT_EQ(sql("SELECT count(*) FROM sluice_jobs WHERE attempts = 1"), 2000);
  EXPECT_NE(token_of(submit()), 0U);
}

TEST_F(Jobs, FewOffersWaitAtBusyReplicas) {
  std::vector<std::string> ids(20);
  for (std::string& id : ids)
    id = submit();
  EXPECT_EQ(daemon_->offers.size(), 2U);
  for (std::size_t i = 0; i < 4; ++i)
    accept(ids[i]);
  EXPECT_EQ(daemon_->offers.size(), 4U + 6U);
  daemon_->scheduler().busy(token_of(ids[8]));
  run();
  EXPECT_EQ(daemon_->offers.size(), 4U + 2U);
  EXPECT_NE(token_of(ids[4]), 0U);
}

TEST_F(Jobs, OneOfferWaitsForEachOfManyWorkers) {
  std::vector<std::string> ids(40);
  for (std::string& id : ids)
    id = submit();
  for (std::size_t i = 0; i < 10; ++i) {
    daemon_->offers.at(token_of(ids[i])).replica = 100 + i / 2;
    accept(ids[i]);
  }
  daemon_->scheduler().busy(token_of(ids[10]));
  run();
  EXPECT_EQ(daemon_->offers.size(), 10U + 5U);
}

TEST_F(Jobs, ABusyShardHoldsUpOnlyItsOwnJobs) {
  daemon_->is_sticky = true;
  std::vector<std::string> ids(30);
  for (std::size_t i = 0; i < ids.size(); ++i)
    ids[i] = submit("&attempts=1&conversation=" + std::to_string(1 + i / 10));
  for (const std::string& id : {ids[0], ids[1]})
    daemon_->scheduler().busy(token_of(id));
  // The conversation is the replica's number.
  std::set<Replica> idle{3};
  const auto count_done = [&] {
    for (int round = 0; round < 40; ++round, run()) {
      for (const auto& [token, offer] : std::map(daemon_->offers)) {
        if (!daemon_->offers.contains(token)) continue;
        const Replica replica = daemon_->offers[token].replica = offer.body->terms.conversation();
        const bool has_moved = idle.contains(4) && token == token_of(ids[15]);
        idle.contains(replica) || has_moved ? daemon_->answer(token, "")
                                            : daemon_->scheduler().busy(token);
      }
    }
    return sql("SELECT count(*) FROM sluice_jobs WHERE state = 2");
  };
  EXPECT_EQ(count_done(), 10);
  EXPECT_EQ(daemon_->offers.size(), 2U);
  EXPECT_NE(token_of(ids[10]), 0U);
  idle.insert(4);
  run(10'000);
  EXPECT_EQ(count_done(), 11);
  finish(ids[10]);
  accept(ids[11]);
  run(10'000);
  idle = {1, 2};
  EXPECT_EQ(count_done(), 30);
}

TEST_F(Jobs, ReturnsAndFiveShutdownsWithoutACheckpointDoNotCount) {
  const std::string id = submit("&attempts=1&attempt_timeout=1");
  const auto state_after = [&](int times, sluice_delivered delivered) {
    for (; times != 0; --times, run(50))
      daemon_->scheduler().finished(
          accept(id), std::unexpected(Failure{
                          .reason = SLUICE_REFUSED, .delivered = delivered, .is_released = true}));
    return field(id);
  };
  EXPECT_EQ(state_after(10, SLUICE_NOT_DELIVERED), "waiting");
  EXPECT_EQ(state_after(5, SLUICE_DELIVERED), "waiting");
  ask("save", attempt(id, accept(id)));
  EXPECT_EQ(state_after(5, SLUICE_DELIVERED), "waiting");
  EXPECT_EQ(state_after(1, SLUICE_DELIVERED), "failed");
}

TEST_F(Jobs, AnAgentGetsEightAttemptsByName) {
  for (int i = 0; i < 12; ++i) {
    const std::string id = daemon_->ask(submission("", "x", "a/b/c/1")).fields["id"];
    if (token_of(id) != 0) accept(id);
  }
  EXPECT_EQ(daemon_->offers.size(), 8U);
}

TEST_F(Jobs, EveryEighthOfferIgnoresThePriority) {
  const std::string low = submit("&delay=1&priority=0");
  for (int i = 0; i < 20; ++i)
    submit("&delay=1&priority=7");
  std::size_t done = 0;
  for (run(1000); token_of(low) == 0; ++done)
    finish(to_string(daemon_->offers.begin()->second.option.id));
  EXPECT_EQ(done + daemon_->offers.size(), 8U);
}

TEST_F(Jobs, AJobThatKillsItsWorkerFailsAlone) {
  std::vector<std::string> ids(8);
  for (std::string& id : ids)
    id = submit("&attempts=4");
  for (int round = 0; round < 30; ++round, run(10'000)) {
    for (int pass = 0; pass < 3; ++pass) {
      for (const std::string& id : ids)
        if (token_of(id) != 0) accept(id);
    }
    const bool crashes = token_of(ids[0]) != 0;
    for (const auto& [token, offer] : std::map(daemon_->offers))
      crashes ? refuse(to_string(offer.option.id), SLUICE_LOST_CONTACT)
              : finish(to_string(offer.option.id));
  }
  for (const std::string& id : ids)
    EXPECT_EQ(field(id), id == ids[0] ? "failed" : "done");
}

TEST_F(Jobs, OneTenantCannotTakeAllMemory) {
  for (int i = 0; i < 20; ++i)
    daemon_->ask(submission("", "x", "@work/" + std::to_string(i)));
  sql("UPDATE sluice_jobs SET data_bytes = 15 * 1024 * 1024");
  restart();
  EXPECT_EQ(daemon_->offers.size(), 13U);
  EXPECT_NE(token_of(submit()), 0U);
  EXPECT_NE(token_of(daemon_->ask(submission(), pass_of("a/b/c", 2)).fields["id"]), 0U);
}

TEST_F(Jobs, JumpsOfTheSystemClockChangeNoDelayOrRetention) {
  const std::string done = submit();
  finish(done);
  const std::string id = submit("&delay=60");
  for (const std::int64_t days : {20, -20}) {
    world_.jump_ms = days * kDayMs;
    run(20'000);
    restart();
    EXPECT_EQ(token_of(id), 0U);
    EXPECT_EQ(field(done), "done");
  }
  run(20'000);
  EXPECT_NE(token_of(id), 0U);
}

TEST_F(Jobs, ARunningJobWaitsAfterACrashButNotAfterAStop) {
  const std::string id = submit("&attempts=1");
  accept(id);
  restart();
  run(24'999);
  EXPECT_EQ(token_of(id), 0U);
  run(1);
  accept(id);
  daemon_->broker.stop(30'000);
  const std::string later = submit();
  run(29'999);
  EXPECT_EQ(daemon_->offers.size(), 1U);
  run(1);
  EXPECT_TRUE(daemon_->broker.has_stopped());
  daemon_ = std::make_unique<Daemon>(world_, "standby");
  run();
  EXPECT_EQ(daemon_->offers.at(token_of(id)).option.attempt.get(), 1U);
  EXPECT_NE(token_of(later), 0U);
}

}  // namespace
}  // namespace sluice::jobs::simulated
