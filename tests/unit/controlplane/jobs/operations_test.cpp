// What operators and submitters see of jobs, and how they control them.
#include "tests/unit/controlplane/jobs/fixture.hpp"

namespace sluice::jobs::simulated::operations {
namespace {

std::vector<Fields> lines_of(std::string_view text) {
  std::vector<Fields> lines;
  while (!text.empty())
    lines.push_back(take_line(text).value_or(Fields()));
  return lines;
}

TEST_F(Jobs, AStatusHasTheSubmissionAndTheLastFiveAttempts) {
  const std::string id = submit("&delay=5", "four");
  EXPECT_EQ(field(id, "obstacle"), "it is not due yet");
  for (std::uint16_t code = 501; code <= 506; ++code) {
    run(600'000);
    refuse(id, SLUICE_REFUSED, code);
    restart();
  }
  run(600'000);
  accept(id);
  EXPECT_FALSE(lines_of(ask("status", id).bytes).at(5).contains("ended"));
  finish(id);
  Answer status = ask("status", id, as_operator());
  EXPECT_EQ(status.fields["key"] + ' ' + status.fields["size"], "1 4");
  EXPECT_EQ(status.fields["submitted"], "1800000001.001");
  std::string attempts;
  for (Fields& line : lines_of(status.bytes)) {
    attempts += line["attempt"] + ':' + line["code"] + ' ';
    EXPECT_EQ(line["worker"], "acme/prod/worker/1");
    EXPECT_LE(line.at("started"), line.at("ended"));
  }
  EXPECT_EQ(attempts, "3:503 4:504 5:505 6:506 7: ");
}

TEST_F(Jobs, OtherCommitsNeitherHastenNorDelayTheMarkOfARunningJob) {
  daemon_->accept(token_of(submit()));
  for (int ms = 0; ms < 20; ms += 5) {
    daemon_->accept(token_of(submit()));
    EXPECT_EQ(sql("SELECT count(*) FROM sluice_jobs WHERE state = 1"), 0);
    run(5);
  }
  EXPECT_EQ(sql("SELECT count(*) FROM sluice_jobs WHERE state = 1"), 5);
}

TEST_F(Jobs, OnlyTheSubmittingServiceReadsAPayload) {
  const std::string id = submit("&type=7", "secret");
  agent::PassClaims limited = pass_of();
  limited.call = {"sluice/jobs", "other"};
  agent::PassClaims user = pass_of();
  user.users = true;
  for (const auto& pass : {as_operator(), limited, user, pass_of("")})
    EXPECT_EQ(ask("payload", id, pass).code, 403);
  for (const auto& pass : {pass_of("acme/prod/shop"), pass_of("acme/prod/web", 2)})
    EXPECT_EQ(ask("payload", id, pass).code, 404);
  EXPECT_EQ(ask("payload", id).bytes, "secret");
  EXPECT_EQ(ask("payload", id).fields["type"], "7");
  finish(id);
  EXPECT_EQ(ask("payload", id).code, 409);
}

TEST_F(Jobs, TheConsolesViewChangesNothingAndCanHideTexts) {
  const std::string id = daemon_->ask("op=submit&to=@work&key=order").fields["id"];
  refuse(id);
  const auto view = [&](const std::string& request, VisibleTexts visible,
                        std::uint16_t tenant = 1) {
    std::string text;
    daemon_->broker.view(tenant, request, visible,
                         [&](const Reply& reply) { text = reply.value_or("rejected"); });
    run();
    return text;
  };
  for (const std::string& request :
       {"op=status&id=" + id, std::string("op=list"), std::string("op=list&limit=5")}) {
    EXPECT_TRUE(view(request, {}).contains(id));
    EXPECT_FALSE(view(request, {}, 2).contains(id));
    for (const bool keys : {false, true}) {
      const std::string text = view(request, {.keys = keys, .errors = !keys});
      EXPECT_EQ(text.contains("order"), keys);
      EXPECT_EQ(text.contains("why"), !keys);
    }
  }
  const std::string status = view("op=status&id=" + id, {.keys = true, .errors = true});
  EXPECT_EQ(lines_of(status).at(0), ask("status", id).fields);
  EXPECT_TRUE(status.ends_with(ask("status", id).bytes));
  EXPECT_EQ(StatusLine(VisibleTexts()).add("unlisted", "x").add("id", "a").finish(), "id=a\n");
  for (const char* op : {"result", "payload", "cancel", "retry", "delete", "load"})
    EXPECT_EQ(view(("id=" + id + "&op=").append(op), {}), "rejected");
  EXPECT_EQ(view("op=pause&to=@work", {}), "rejected");
}

TEST_F(Jobs, ARetryKeepsAChosenDueTimeButNotTheBackoff) {
  const std::string delayed = submit("&delay=1000");
  const std::string deferred = submit();
  ask("retry_delay&delay=500", attempt(deferred, accept(deferred)));
  refuse(deferred);
  const std::string plain = submit("&attempts=1");
  refuse(plain);
  const std::vector due{field(delayed, "due"), field(deferred, "due")};
  sql("UPDATE sluice_head SET restored = 1");
  restart();
  EXPECT_EQ(field(delayed) + field(delayed, "due"), "failed" + due[0]);
  for (const std::string& id : {delayed, deferred, plain})
    ask("retry", id, as_operator());
  EXPECT_EQ((std::vector{field(delayed, "due"), field(deferred, "due")}), due);
  EXPECT_NE(token_of(plain), 0U);
  EXPECT_EQ(daemon_->offers.size(), 1U);
  ask("cancel", delayed);
  ask("retry", delayed);
  EXPECT_NE(token_of(delayed), 0U);
}

TEST_F(Jobs, ARetrySkipsTheDelayUnlessARestoreHasFailedTheJob) {
  const std::string id = submit("&delay=1000");
  daemon_->scheduler().deny(daemon_->scheduler().passes().begin()->first, "revoked");
  run(500);
  EXPECT_EQ(field(id) + field(id, "due"), "failed");
  agent::PassClaims renewed = pass_of();
  ++renewed.id;
  ask("retry", id, renewed);
  EXPECT_NE(token_of(id), 0U);
}

TEST_F(Jobs, ARetryCanKeepEveryChosenDelayButNoBackoff) {
  const std::string delayed = submit("&delay=1000");
  const std::string deferred = submit();
  ask("retry_delay&delay=500", attempt(deferred, accept(deferred)));
  refuse(deferred);
  const std::string plain = submit();
  refuse(plain);
  EXPECT_TRUE(ask("retry", plain).fields.contains("due_in")) << "it still waits for its backoff";
  for (const std::string& id : {delayed, deferred, plain})
    ask("cancel", id);
  const std::vector<std::string> left{"999.980", "500.000", ""};
  const auto due_in = [&] {
    return std::vector{field(delayed, "due_in"), field(deferred, "due_in"), field(plain, "due_in")};
  };
  EXPECT_EQ(due_in(), left);
  for (const std::string& id : {delayed, deferred, plain})
    EXPECT_EQ(ask("retry&keep_delay=1", id).fields["state"], "waiting");
  EXPECT_NE(token_of(plain), 0U);
  EXPECT_EQ(due_in(), left);
  run(999'979);
  EXPECT_EQ(token_of(delayed), 0U);
  run(1);
  EXPECT_FALSE(ask("status", delayed).fields.contains("due_in"));
  EXPECT_EQ(ask("cancel&keep_delay=1", delayed).code, 400);
}

TEST_F(Jobs, APauseWarnsIfItsDestinationHasNeitherAJobNorAReplica) {
  daemon_->has_replicas = false;
  submit();
  const auto pause = [&](const std::string& to, std::uint16_t tenant = 1) {
    auto answer = daemon_->send("op=pause&to=" + to, as_operator(tenant));
    run();
    return answer;
  };
  const auto real = pause("@work");
  const auto mistyped = pause("@wrok");
  const auto foreign = pause("@work", 2);
  EXPECT_EQ(real->fields, (Fields{{"paused", "@work"}}));
  run(1000);
  EXPECT_EQ(mistyped->fields["paused"], "@work\n@wrok");
  EXPECT_TRUE(mistyped->fields["warning"].contains("@wrok"));
  EXPECT_TRUE(foreign->fields.contains("warning"));
  const auto idle = pause("@idle");
  daemon_->has_replicas = true;  // The router answers later.
  run(10);
  EXPECT_EQ(idle->code, 200);
  EXPECT_FALSE(idle->fields.contains("warning"));
}

TEST_F(Jobs, ARetriedJobGetsAllItsAttemptsAgain) {
  const std::string id = submit("&attempts=2");
  for (const bool is_retried : {false, true}) {
    if (is_retried) ask("retry", id);
    EXPECT_EQ(field(id, "attempt"), "0");
    refuse(id);
    ASSERT_EQ(field(id), "waiting");
    run(60'000);
    refuse(id);
    ASSERT_EQ(field(id), "failed");
  }
}

TEST_F(Jobs, ARetriedJobIsNoLongerSuspectedOfCrashingWorkers) {
  const std::string id = submit("&attempts=2");
  refuse(id, SLUICE_LOST_CONTACT);
  run(60'000);
  refuse(id, SLUICE_LOST_CONTACT);
  EXPECT_EQ(sql("SELECT losses FROM sluice_jobs"), 2);
  ask("retry", id);
  EXPECT_EQ(sql("SELECT losses FROM sluice_jobs"), 0);
}

TEST_F(Jobs, AHandlersRetryDelayAppliesOnceAndSurvivesARestart) {
  const std::string id = submit();
  const std::string first = attempt(id, accept(id));
  for (const char* wrong : {"retry_delay", "retry_delay&delay=-1", "retry_delay&delay=3e6"})
    EXPECT_EQ(ask(wrong, first).code, 400);
  EXPECT_EQ(ask("retry_delay&delay=3600", first).code, 200);
  refuse(id, SLUICE_REFUSED, 429);
  EXPECT_EQ(ask("retry_delay&delay=0", first).code, 409);
  restart();
  run(3'599'000);
  EXPECT_EQ(token_of(id), 0U);
  run(1000);
  refuse(id);
  run(2000);
  ask("retry_delay&delay=60", attempt(id, accept(id)));
  daemon_->scheduler().interrupt(true);
  run(59'000);
  EXPECT_EQ(token_of(id), 0U);
  run(1000);
  EXPECT_NE(token_of(id), 0U);
}

TEST_F(Jobs, ARunningAttemptAndItsRetryDelaySurviveACrashOrRestore) {
  for (const bool restores : {false, true}) {
    const std::string id = submit();
    refuse(id);
    run(1000);
    ask("retry_delay&delay=3600", attempt(id, accept(id)));
    if (restores) sql("UPDATE sluice_head SET restored = 1");
    restart();
    EXPECT_TRUE(lines_of(ask("status", id).bytes).at(1)["error"].contains("was running"));
    if (restores) ask("retry", id);
    run(3'500'000);
    EXPECT_EQ(token_of(id), 0U);
    run(100'000);
    ASSERT_NE(token_of(id), 0U);
    finish(id);
  }
}

TEST_F(Jobs, ARetryDelayBeyondTheLifetimeExplainsTheFailure) {
  const std::string id = submit("&lifetime=60");
  ask("retry_delay&delay=61", attempt(id, accept(id)));
  refuse(id, SLUICE_REFUSED, 429);
  EXPECT_EQ(field(id) + field(id, "code"), "failed429");
  EXPECT_TRUE(field(id, "obstacle").contains("lifetime"));
}

TEST_F(Jobs, AnErrorAtTheWorkersDeadlineIsATimeout) {
  const std::string id = submit("&attempt_timeout=5");
  accept(id);
  run(4975);
  refuse(id);
  EXPECT_EQ(field(id, "reason"), std::to_string(SLUICE_TIMEOUT));
  EXPECT_EQ(lines_of(ask("status", id).bytes).at(0)["error"], "why & how");
}

TEST_F(Jobs, APauseCoversItsCapabilityInOneTenantAcrossRestarts) {
  const auto job_for = [&](const char* to, std::uint16_t tenant = 1) {
    return daemon_->ask(submission("", "x", to), pass_of("a/b/c", tenant)).fields["id"];
  };
  const std::string running = job_for("@llm/chat");
  accept(running);
  const std::vector held{job_for("@llm/chat"), job_for("@gpu+and+(llm/chat+or+x)"),
                         job_for("@llm/*")};
  const std::vector others{job_for("@llm/chat", 2), job_for("@llm/chat2"),
                           job_for("@gpu+and+not+llm/chat")};
  const auto offered = [&](const std::vector<std::string>& ids) {
    return std::ranges::count_if(ids, [&](const std::string& id) { return token_of(id) != 0; });
  };
  EXPECT_EQ(daemon_->ask("op=pause&to=@llm/chat").code, 403);
  EXPECT_EQ(daemon_->ask("op=pause&to=@llm/chat", as_operator()).code, 200);
  EXPECT_EQ(offered(held), 0);
  ASSERT_EQ(offered({running}), 1);
  finish(running);
  restart();
  daemon_->ask("op=resume&to=@llm/chat", as_operator(2));
  EXPECT_EQ(offered(held), 0);
  EXPECT_EQ(offered(others), 3);
  EXPECT_TRUE(ask("status", held[1], as_operator()).fields["obstacle"].contains("paused"));
  EXPECT_EQ(daemon_->ask("op=list", as_operator()).fields["paused"], "@llm/chat");
  daemon_->ask("op=resume&to=@llm/chat", as_operator());
  EXPECT_EQ(offered(held), 3);
  restart();
  EXPECT_EQ(offered(held), 3);
}

TEST_F(Jobs, DeletingATenantRemovesItsPausesWithoutStartingAJob) {
  daemon_->ask("op=pause&to=@work", as_operator());
  daemon_->ask("op=pause&to=@work", as_operator(2));
  submit();
  std::uint64_t deleted = 0;
  daemon_->broker.active()->delete_tenant(
      1, [&](std::uint64_t jobs) { deleted = jobs; }, [](std::uint64_t) { ADD_FAILURE(); });
  while (const auto task = daemon_->advance()) {
    EXPECT_TRUE(daemon_->offers.empty());
    task->work();
    task->finish();
  }
  EXPECT_EQ(deleted, 1U);
  restart();
  EXPECT_TRUE(daemon_->broker.active()->pauses.of(1).empty());
  EXPECT_EQ(daemon_->broker.active()->pauses.of(2).size(), 1U);
}

TEST_F(Jobs, TheKeyOfAJobThatWillNotRunCausesAWarning) {
  const std::string request = submission();
  const std::string id = daemon_->ask(request).fields["id"];
  refuse(id, SLUICE_REFUSED, 400);
  EXPECT_TRUE(daemon_->ask(request).fields["warning"].contains("failed job " + id));
  EXPECT_FALSE(ask("retry", id).fields.contains("warning"));
  ask("cancel", id);
  EXPECT_TRUE(daemon_->ask(request).fields["warning"].contains("cancelled job"));
}

TEST_F(Jobs, AServicesCursorHidesTheSequenceNumbers) {
  const std::string first = submit();
  const std::string second = submit();
  const std::string next = daemon_->ask("op=list&limit=1").fields["next"];
  EXPECT_NE(daemon_->ask("op=list&limit=1").fields["next"], next);
  restart();
  EXPECT_EQ(lines_of(daemon_->ask("op=list&after=" + next).bytes).at(0)["id"], second);
  EXPECT_EQ(lines_of(daemon_->ask("op=list&after=1").bytes).at(0)["id"], first);
  EXPECT_EQ(daemon_->ask("op=list&after=" + next, pass_of("acme/prod/shop")).code, 400);
  for (const std::string& wrong : std::vector<std::string>{"", "-1", "1x", next.substr(4)})
    EXPECT_EQ(daemon_->ask("op=list&after=" + wrong).code, 400);
  EXPECT_EQ(daemon_->ask("op=list&limit=1", as_operator()).fields["next"], "1");
}

TEST_F(Jobs, AListAsksAboutThePassesOfJobsThatEndedEarlier) {
  agent::PassClaims pass = pass_of();
  for (pass.id = 1; pass.id <= 33; ++pass.id)
    ask("cancel", daemon_->ask(submission(), pass).fields["id"]);
  Listing& listing = daemon_->broker.active()->listing;
  const auto first = daemon_->send("op=list&check_passes=1");
  run();
  PassState state = PassState::kRevoked;
  for (const auto& [tenant, claims] : listing.take_questions())
    listing.take_answer(claims, std::exchange(state, PassState::kExpired));
  run();
  std::map<std::string, int> revoked;
  for (Fields& line : lines_of(first->bytes))
    ++revoked[line["revoked"]];
  EXPECT_EQ(revoked["1"], 1);
  EXPECT_EQ(revoked["expired"], 31);
  const auto unanswered = daemon_->send("op=list&check_passes=1&after=" + first->fields["next"]);
  run();
  run(5000);
  EXPECT_EQ(lines_of(unanswered->bytes).size(), 1U);
  EXPECT_FALSE(unanswered->bytes.contains("revoked"));
}

}  // namespace
}  // namespace sluice::jobs::simulated::operations
