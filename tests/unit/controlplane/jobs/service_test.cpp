#include "config/jobs.hpp"
#include "tests/unit/controlplane/jobs/fixture.hpp"

namespace sluice::jobs::simulated {
namespace {

agent::PassClaims operator_pass() {
  agent::PassClaims pass = pass_of(std::string(kOperatorService));
  pass.offer.emplace_back(config::kInternalPassMark);
  return pass;
}

TEST_F(Jobs, OneKeyIsOneJobWithinAService) {
  const std::string request = "op=submit&to=@work&key=';DROP+TABLE+sluice_jobs\nx";
  const auto first = daemon_->send(request);
  const std::string id = daemon_->ask(request).fields["id"];
  EXPECT_EQ(first->fields["id"], id);
  EXPECT_EQ(daemon_->offers.size(), 1U);
  finish(id);
  restart();
  EXPECT_EQ(daemon_->ask(request).fields["state"], "done");
  EXPECT_EQ(daemon_->ask(request + 'y').code, 422);
  EXPECT_EQ(daemon_->ask("op=submit&to=@other&key=';DROP+TABLE+sluice_jobs\nx").code, 422);
  EXPECT_EQ(daemon_->ask(request, pass_of("acme/prod/shop")).fields["state"], "waiting");
  EXPECT_EQ(daemon_->ask(request, pass_of("acme/prod/web", 2)).fields["state"], "waiting");
}

TEST_F(Jobs, EveryOperationChecksTheCaller) {
  const std::string id = submit();
  agent::PassClaims limited = pass_of();
  limited.call = {"sluice/jobs", "other/*"};
  limited.tools = {"files/read"};
  agent::PassClaims user = pass_of();
  user.users = true;
  for (const char* op : {"status", "result", "result&wait=5", "cancel", "retry", "delete"}) {
    for (const auto& pass : {pass_of("acme/prod/shop"), pass_of("acme/prod/web", 2)})
      EXPECT_EQ(ask(op, id, pass).code, 404) << op;
    for (const auto& pass : {limited, user, pass_of(""), pass_of(std::string(kOperatorService))})
      EXPECT_EQ(ask(op, id, pass).code, 403) << op;
  }
  for (const char* to :
       {"@work", "@mcp/files", "@other/*", "@other/a+or+work", "acme/prod/worker/1"})
    EXPECT_EQ(daemon_->ask(submission("", "x", to), limited).code, 403) << to;
  EXPECT_EQ(daemon_->ask("op=list", limited).bytes, "");
  EXPECT_EQ(daemon_->ask("op=list", pass_of("acme/prod/shop")).bytes, "");
  EXPECT_EQ(daemon_->ask(submission("", "x", "@other/a"), limited).code, 200);
  EXPECT_EQ(daemon_->ask(submission(), operator_pass()).code, 403);
  EXPECT_EQ(ask("status", id, operator_pass()).fields["state"], "waiting");
}

TEST_F(Jobs, OnlyTheOwnersRetryReplacesThePass) {
  const std::string id = submit();
  const auto claims = [&] { return daemon_->offers.at(token_of(id)).body->terms.claims(); };
  daemon_->scheduler().deny(claims(), "revoked");
  run(500);
  EXPECT_EQ(field(id, "reason"), std::to_string(SLUICE_DENIED));
  agent::PassClaims other = operator_pass();
  other.id = 8;
  ask("retry", id, other);
  EXPECT_EQ(agent::read_claims(claims())->id, 7U);
  EXPECT_EQ(ask("cancel", id).fields["state"], "cancelled");
  other = pass_of();
  other.id = 9;
  ask("retry", id, other);
  EXPECT_EQ(agent::read_claims(claims())->id, 9U);
}

TEST_F(Jobs, AJobEndsWithItsPassOrItsLifetime) {
  agent::PassClaims pass = pass_of();
  pass.expires_s = kStartS + 100;
  EXPECT_EQ(daemon_->ask(submission("&delay=100"), pass).code, 400);
  const std::string repeated = submission();
  EXPECT_TRUE(daemon_->ask(repeated, pass).fields.contains("warning"));
  Answer lasting = daemon_->ask(repeated, pass);
  Answer brief = daemon_->ask(submission("&lifetime=50"), pass);
  EXPECT_EQ(lasting.fields["ends"], "1800000100.000");
  EXPECT_TRUE(lasting.fields.contains("warning"));
  EXPECT_FALSE(brief.fields.contains("warning"));
  run(50'000);
  EXPECT_EQ(field(brief.fields["id"], "reason"), std::to_string(SLUICE_TIMEOUT));
  run(50'000);
  EXPECT_EQ(field(lasting.fields["id"], "reason"), std::to_string(SLUICE_DENIED));
  EXPECT_TRUE(daemon_->offers.empty());
}

TEST_F(Jobs, ResultWaitsForTheEnd) {
  const std::string id = submit();
  const auto brief = daemon_->send("op=result&wait=1&id=" + id);
  std::shared_ptr<Answer> patient;
  for (int i = 1; i < 1000; ++i)
    patient = daemon_->send("op=result&wait=20&id=" + id);
  EXPECT_EQ(ask("result&wait=1", id).code, 429);
  run(1000);
  EXPECT_EQ(brief->fields["state"], "waiting");
  EXPECT_EQ(patient->code, 0);
  finish(id, "report");
  EXPECT_EQ(patient->bytes, "report");
}

TEST_F(Jobs, TheNextAttemptHasTheLastCheckpoint) {
  const std::string id = submit();
  const std::string first = attempt(id, accept(id));
  EXPECT_EQ(ask("load", first).fields["found"], "0");
  daemon_->send("op=save&number=2&id=" + first + "\ntwo");
  daemon_->send("op=save&number=1&id=" + first + "\none");
  refuse(id);
  restart();
  run(1000);
  const std::string second = attempt(id, accept(id));
  EXPECT_EQ(ask("save", first + "\nlate").code, 409);
  EXPECT_EQ(ask("load", second).bytes, "two");
  ask("save", second + "&number=1\n");
  EXPECT_EQ(ask("load", second).fields["found"], "1");
  EXPECT_EQ(ask("load", second).bytes, "");
}

TEST_F(Jobs, LimitsRejectOnlyNewJobs) {
  world_.limits.service_jobs = 2;
  world_.limits.service_mb = 1;
  world_.limits.tenant_mb = 2;
  const std::string large(900'000, 'x');
  const std::string id = submit("", large);
  const auto refusal = [&](const std::string& payload, const char* service = "acme/prod/web") {
    const Answer answer = daemon_->ask(submission("", payload), pass_of(service));
    return answer.code == 429 ? answer.bytes : "";
  };
  EXPECT_TRUE(daemon_->broker.active()->ledger.usage().nearly_full().contains("jobs.service-mb"));
  EXPECT_TRUE(refusal(large).contains("jobs.service-mb"));
  EXPECT_EQ(refusal(large, "a/b/c"), "");
  EXPECT_TRUE(refusal(large, "a/b/d").contains("jobs.tenant-mb"));
  submit();
  restart();
  EXPECT_TRUE(refusal("").contains("jobs.service-jobs"));
  world_.limits.free_mb = 1023;
  finish(id);
  EXPECT_TRUE(refusal("").contains("jobs.min-free-mb"));
  world_.limits.free_mb = 1024;
  EXPECT_EQ(refusal(large), "");
}

TEST_F(Jobs, ManyDestinationsAreLimitedListedAndDeleted) {
  daemon_->has_replicas = false;
  for (int i = 0; i < 1000; ++i)
    daemon_->send(submission("", "x", "@work/" + std::to_string(i)));
  EXPECT_EQ(daemon_->ask(submission()).code, 429);
  EXPECT_EQ(daemon_->ask(submission("", "x", "@work/7")).code, 200);
  daemon_->ask(submission(), pass_of("a/b/c", 2));
  const auto count = [&](const std::string& filter) {
    std::ptrdiff_t lines = 0;
    for (std::string next = "0"; !next.empty();) {
      Answer page = daemon_->ask(("op=list&after=" + next).append(filter), operator_pass());
      lines += std::ranges::count(page.bytes, '\n');
      next = page.fields["next"];
    }
    return lines;
  };
  EXPECT_EQ(count(""), 1001);
  EXPECT_EQ(count("&to=@work/7&state=waiting"), 2);
  EXPECT_EQ(count("&state=failed"), 0);
  std::uint64_t deleted = 0;
  daemon_->broker.active()->sweeper.delete_tenant(1, [&](std::uint64_t jobs) { deleted = jobs; });
  run();
  EXPECT_EQ(deleted, 1001U);
  EXPECT_EQ(sql("SELECT count(*) FROM sluice_data"), 1);
}

TEST_F(Jobs, SteadyCheckpointsDoNotHoldUpACancellation) {
  const std::string id = submit();
  const std::string save = "op=save&id=" + attempt(id, accept(id)) + "\nx";
  const auto answer = daemon_->send("op=cancel&id=" + id);
  for (int i = 0; i < 10; ++i) {
    daemon_->send(save);
    if (const auto task = daemon_->advance()) {
      task->work();
      task->finish();
    }
  }
  EXPECT_EQ(answer->fields["state"], "cancelled");
}

TEST_F(Jobs, ErrorsAndHistoryCountTowardsTheSizeUntilARetrySucceeds) {
  world_.limits.service_mb = 1;
  const auto used = [&] { return daemon_->broker.active()->ledger.usage().tenants().at(1).bytes; };
  const std::string id = submit("&attempts=5");
  EXPECT_EQ(used(), 512 + 1) << "an ordinary job counts as it always has";
  for (int i = 0; i < 5; ++i) {
    run(60'000);
    daemon_->scheduler().finished(token_of(id),
                                  std::unexpected(Failure{.reason = SLUICE_REFUSED,
                                                          .delivered = SLUICE_DELIVERED,
                                                          .text = std::string(1 << 20, 'e')}));
    run();
    const std::int64_t counted = used();
    EXPECT_GT(counted,
              sql("SELECT CAST(length(terms) + length(error) AS BIGINT) FROM sluice_jobs"));
    restart();
    EXPECT_EQ(used(), counted) << field(id);
  }
  EXPECT_EQ(field(id), "failed");
  EXPECT_EQ(daemon_->ask(submission()).code, 429);
  EXPECT_EQ(ask("retry", id).code, 200);
  finish(id);
  EXPECT_EQ(sql("SELECT count(error) FROM sluice_jobs"), 0);
  const std::int64_t counted = used();
  EXPECT_LT(counted, 2000);
  restart();
  EXPECT_EQ(used(), counted);
  ask("delete", id);
  EXPECT_EQ(used(), 0);
}

TEST_F(Jobs, LongOptionsCountTowardsTheSize) {
  const auto used = [&] { return daemon_->broker.active()->ledger.usage().tenants().at(1).bytes; };
  const std::string request =
      "op=submit&to=@" + std::string(120, 'w') + "&key=" + std::string(255, 'k');
  agent::PassClaims pass = pass_of("acme/prod/" + std::string(50, 's'));
  const std::string id = daemon_->ask(request, pass).fields["id"];
  EXPECT_GT(used(), 512);
  ask("cancel", id, pass);
  pass.id = UINT64_MAX;
  ask("retry", id, pass);
  finish(id);
  ask("delete", id, pass);
  EXPECT_EQ(used(), 0);
}

TEST_F(Jobs, AttemptsPauseWhileResultsExceedTheLimit) {
  world_.limits.service_mb = 1;
  const std::string large = submit();
  const std::string id = submit("&delay=1");
  finish(large, std::string(2 << 20, 'r'));
  restart();
  run(1000);
  EXPECT_EQ(token_of(id), 0U);
  ask("delete", large);
  run(500);
  EXPECT_NE(token_of(id), 0U);
}

TEST_F(Jobs, RetryRenewsThePassOfAnOpenJobAndKeepsItsDelay) {
  agent::PassClaims old = pass_of();
  old.expires_s = kStartS + 100;
  const std::string delayed = daemon_->ask(submission("&delay=50"), old).fields["id"];
  const std::string running = daemon_->ask(submission(), old).fields["id"];
  const std::uint64_t token = accept(running);
  EXPECT_TRUE(ask("retry", delayed, old).fields.contains("warning"));
  for (const std::string& id : {delayed, running}) {
    ask("retry", id);
    ask("retry", id, old);
    ask("retry", id, pass_of("acme/prod/other"));
  }
  EXPECT_EQ(token_of(delayed), 0U);
  run(200'000);
  EXPECT_EQ(token_of(running), token);
  refuse(running, SLUICE_TIMEOUT);
  EXPECT_EQ(field(running, "attempt"), "0");
  restart();
  EXPECT_NE(token_of(delayed), 0U);
  EXPECT_EQ(daemon_->scheduler().passes().size(), 1U);
}

TEST_F(Jobs, ACancelledWaitForAResultEndsAtOnce) {
  const auto answer = daemon_->send("op=result&wait=20&id=" + submit());
  for (const int tenant : {2, 1}) {
    daemon_->broker.active()->service.abandon(static_cast<std::uint16_t>(tenant),
                                              daemon_->last_request);
    run();
    EXPECT_EQ(answer->code, tenant == 1 ? 200 : 0);
  }
}

}  // namespace
}  // namespace sluice::jobs::simulated
