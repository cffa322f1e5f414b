// The metadata and the user of a job.
#include "tests/unit/controlplane/jobs/fixture.hpp"

namespace sluice::jobs::simulated {
namespace {

constexpr const char* kAnn = "acme/prod/people/ann & co";

agent::PassClaims acting_pass(std::uint64_t id = 8) {
  agent::PassClaims pass = pass_of();
  pass.id = id;
  pass.act_for = {"acme/prod/people"};
  return pass;
}

class JobUsers : public Jobs {
 protected:
  Answer submit_for(std::string_view user, std::string_view metadata = "request=7",
                    const agent::PassClaims& pass = acting_pass()) {
    daemon_->next_context = agentlib::parse_context(metadata, user).value();
    return daemon_->ask("op=submit&to=@work&key=one\nx", pass);
  }
  // Checks what the transport needs to make the attempt for the user.
  void expect_offer_for_ann(const std::string& id, std::uint64_t pass_id) {
    ASSERT_NE(token_of(id), 0U);
    const Terms& terms = daemon_->offers.at(token_of(id)).body->terms;
    EXPECT_EQ(terms.user(), kAnn);
    EXPECT_EQ(terms.metadata(), "request=7");
    const agent::PassClaims claims = agent::read_claims(terms.claims()).value();
    EXPECT_EQ(claims.act_for, acting_pass().act_for);
    EXPECT_EQ(claims.id, pass_id);
  }
};

TEST_F(JobUsers, AreStoredAndShownInEveryStatus) {
  Answer submitted = submit_for(kAnn);
  const std::string id = submitted.fields["id"];
  EXPECT_EQ(submitted.fields["user"], kAnn);
  restart();
  expect_offer_for_ann(id, 8);
  EXPECT_EQ(ask("payload", id).fields["user"], kAnn);
  finish(id);
  for (const char* op : {"status", "result", "cancel", "retry"})
    EXPECT_EQ(ask(op, id).fields["user"], kAnn) << op;
  EXPECT_EQ(field(id, "metadata"), "request=7");
  const std::string listed = daemon_->ask("op=list").bytes;
  std::string_view lines = listed;
  EXPECT_EQ(take_line(lines).value()["user"], kAnn);
  const Fields plain = ask("status", submit()).fields;
  EXPECT_FALSE(plain.contains("user") || plain.contains("metadata"));
}

TEST_F(JobUsers, NeedAPassThatCoversThem) {
  EXPECT_EQ(submit_for(kAnn, "", pass_of()).code, 403);
  EXPECT_EQ(submit_for("acme/prod/staff/ann").code, 403);
  EXPECT_EQ(sql("SELECT count(*) FROM sluice_jobs"), 0);
  EXPECT_EQ(submit_for("", "request=7", pass_of()).code, 200);
}

TEST_F(JobUsers, DoNotShareAKey) {
  const std::string id = submit_for(kAnn).fields["id"];
  EXPECT_EQ(submit_for("acme/prod/people/bob").code, 422);
  EXPECT_EQ(submit_for("").code, 422);
  EXPECT_EQ(submit_for(kAnn, "request=8").fields["id"], id);
  EXPECT_EQ(field(id, "metadata"), "request=7");
  ask("delete", id);
  EXPECT_EQ(submit_for("").code, 200);
  EXPECT_EQ(submit_for(kAnn).code, 422);
}

TEST_F(JobUsers, SurviveARetryWhoeverAsksForIt) {
  const std::string id = submit_for(kAnn).fields["id"];
  ask("cancel", id);
  daemon_->next_context = agentlib::parse_context("request=8", "acme/prod/people/bob").value();
  EXPECT_EQ(ask("retry", id, acting_pass(9)).fields["user"], kAnn);
  expect_offer_for_ann(id, 9);
  EXPECT_EQ(ask("retry", id, acting_pass(10)).code, 200);
  expect_offer_for_ann(id, 10);
  ask("cancel", id);
  EXPECT_EQ(ask("retry", id, as_operator()).code, 200);
  expect_offer_for_ann(id, 10);
}

TEST_F(JobUsers, PreventARetryWithAPassThatDoesNotCoverThem) {
  const std::string id = submit_for(kAnn).fields["id"];
  EXPECT_EQ(ask("retry", id).code, 403);
  expect_offer_for_ann(id, 8);
  ask("cancel", id);
  EXPECT_EQ(ask("retry", id).code, 403);
  EXPECT_EQ(field(id), "cancelled");
}

TEST_F(JobUsers, AreHiddenFromTheConsole) {
  const std::string id = submit_for(kAnn).fields["id"];
  for (const std::string& request : {"op=status&id=" + id, std::string("op=list")}) {
    std::string text;
    daemon_->broker.active()->service.view(1, parse_request(request).value(), {true, true},
                                           [&](const Reply& reply) { text = reply.value(); });
    run();
    EXPECT_TRUE(text.contains(id)) << text;
    EXPECT_FALSE(text.contains("people") || text.contains("request")) << text;
  }
}

TEST_F(JobUsers, MetadataCountsTowardsTheStorageLimit) {
  world_.limits.service_mb = 1;
  submit("&delay=60", std::string((1 << 20) - 8000, 'x'));
  EXPECT_EQ(submit_for(kAnn, "a=" + std::string(8000, 'x')).code, 429);
  EXPECT_EQ(submit_for(kAnn, "a=" + std::string(6500, 'x')).code, 200);
  restart();
  EXPECT_EQ(daemon_->ask(submission("", std::string(1000, 'x'))).code, 429);
}

}  // namespace
}  // namespace sluice::jobs::simulated
