#include "tests/unit/controlplane/jobs/fixture.hpp"

namespace sluice::jobs::simulated {
namespace {

TEST(JobRequest, HasTheDocumentedDefaults) {
  const auto request = parse_request("op=submit&to=%40b+and+a&key=%00%27;&delay=1.5\nx\ny");
  ASSERT_TRUE(request);
  EXPECT_EQ(request->to, parse_request("op=list&to=@a and b")->to);
  EXPECT_EQ(request->key, std::string("\0';", 3));
  EXPECT_EQ(request->bytes, "x\ny");
  EXPECT_EQ(request->delay_ms, 1500);
  EXPECT_EQ(request->terms.attempts(), 15U);
  EXPECT_EQ(request->terms.attempt_timeout_ms(), 0);
  EXPECT_EQ(request->terms.lifetime_ms(), 7 * kDayMs);
}

TEST_F(Jobs, InvalidRequestsStoreNothing) {
  for (const char* options :
       {"&key=2", "&colour=red", "&delay", "&delay=", "&delay=-1", "&delay=nan", "&delay=inf",
        "&delay=1s", "&delay=2592001", "&lifetime=0", "&lifetime=1e99", "&attempt_timeout=-0.1",
        "&attempts=0", "&attempts=1001", "&attempts=1.5", "&priority=8", "&type=65535",
        "&conversation=x"})
    EXPECT_EQ(daemon_->ask(submission(options)).code, 400) << options;
  for (const char* to : {"", "*work", "@", "@a+and", "@sluice/jobs", "@sluice/jobs/x",
                         "sluice/jobs/daemon/1", "@a%0Ab"})
    EXPECT_EQ(daemon_->ask(submission("", "x", to)).code, 400) << to;
  for (const std::string& key : {std::string(), std::string(256, 'k'), std::string(5000, 'k')})
    EXPECT_EQ(daemon_->ask("op=submit&to=@work&key=" + key).code, 400);
  for (const char* request :
       {"", "op=run", "op=status", "op=status&id=7", "op=list&state=lost", "op=list\nx"})
    EXPECT_EQ(daemon_->ask(request).code, 400) << request;
  EXPECT_EQ(sql("SELECT count(*) FROM sluice_jobs"), 0);
}

TEST_F(Jobs, SizesAreLimited) {
  EXPECT_EQ(daemon_->ask(submission("", std::string(kMaxPayloadBytes + 1, 'x'))).code, 413);
  const std::string id = submit("&delay=1", std::string(kMaxPayloadBytes, 'x'));
  run(1000);
  const std::string save = attempt(id, accept(id)) + '\n' + std::string(kMaxCheckpointBytes, 'c');
  EXPECT_EQ(daemon_->offers.at(token_of(id)).body->payload.size(), kMaxPayloadBytes);
  EXPECT_EQ(ask("save", save).code, 200);
  EXPECT_EQ(ask("save", save + 'c').code, 413);
  finish(id, std::string(kMaxPayloadBytes + 1, 'r'));
  EXPECT_EQ(field(id), "failed");
  EXPECT_EQ(field(id, "reason"), std::to_string(SLUICE_TOO_LARGE));
}

}  // namespace
}  // namespace sluice::jobs::simulated
