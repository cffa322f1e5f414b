// The HTTP routes of jobs, with a daemon that the test plays.
#include <gmock/gmock.h>

#include "tests/unit/dataplane/gateway/scripted_exchange.hpp"
#include "tests/unit/dataplane/gateway/sign_in_gateway.hpp"

namespace sluice::gateway::jobs_test {
namespace {

using testing::Contains;
using testing::HasSubstr;
using testing::Pair;

const std::string kId = "0f8fad5b-d9cb-469f-a165-70867728950e";
const std::string kPath = "/jobs/" + kId;

struct JobRoutes : testing::Test {
  scripted::Client& send(const HttpRequest& request) {
    return clients.emplace_back(fleet, route_of(request.path), request);
  }
  void answer(const std::string& rest, const char* service = "sluice/jobs/daemon") {
    const sluice_caller caller{.service = service};
    fleet.calls.back().on_reply(
        Part{.data = "id=" + kId + '&' + rest, .is_last = true, .caller = &caller});
    fleet.clock.run();
  }
  void reject(std::uint16_t code) {
    fleet.calls.back().on_reply(std::unexpected(Failure{.reason = SLUICE_REFUSED, .code = code}));
    fleet.clock.pass(kNsPerSecond);
  }

  scripted::ScriptedCaller fleet;
  std::deque<scripted::Client> clients;
};

TEST_F(JobRoutes, ASubmissionBecomesOneLineAndGetsItsLocation) {
  const auto& client = send({"POST",
                             "/any/a/b",
                             "mode=job&delay=1.5&conversation=chat",
                             {{"idempotency-key", "\"k&to=x\""}},
                             "body"});
  EXPECT_EQ(fleet.calls.at(0).to, "@sluice/jobs");
  // The tests of the Python and TypeScript packages expect the same number.
  EXPECT_EQ(fleet.calls[0].payload,
            "op=submit&conversation=14974538168083983303&delay=1.5&key=k%26to%3Dx&to=%40a/b\nbody");
  answer("state=waiting&to=%40a/b&due=7.25&warning=%22soon\n");
  EXPECT_EQ(client.status, 202U);
  EXPECT_THAT(client.headers, Contains(Pair("Location", "https://gateway.example/in" + kPath)));
  EXPECT_THAT(client.body, HasSubstr(R"("state":"waiting","to":"@a/b","attempt":0,"due":7.250,)"
                                     R"("ends":null,"error":null,"warning":"\"soon"})"));
}

TEST_F(JobRoutes, AResendKeepsItsRandomKeyAndARejectionItsStatus) {
  for (const std::uint16_t code : std::array<std::uint16_t, 2>{422, 429}) {
    const auto& client = send({"POST", "/agent/a/b/c/1", "mode=job"});
    reject(503);
    EXPECT_EQ(client.ends, 0);
    EXPECT_EQ(fleet.calls.end()[-1].payload, fleet.calls.end()[-2].payload);
    reject(code);
    EXPECT_EQ(client.status, code);
  }
  EXPECT_NE(fleet.calls.front().payload, fleet.calls.back().payload);
}

TEST_F(JobRoutes, AResultIsTheReplyItsFailureOrTheStatus) {
  const HttpRequest request{
      "GET", kPath + "/result", "timeout=30", {{"accept", "application/json"}}};
  const auto& done = send(request);
  answer("state=running\n");
  EXPECT_EQ(done.ends, 0);
  answer("state=done\n[1]");
  EXPECT_EQ(std::tuple(done.status, done.type, done.body),
            std::tuple(200U, "application/json", "[1]"));
  const auto& failed = send(request);
  answer("state=failed&reason=3&code=410&error=gone\n");
  EXPECT_EQ(failed.status, 410U);
  const auto& drained = send(request);
  drained.handler->on_drain();
  EXPECT_THAT(fleet.calls.back().payload, HasSubstr("wait=0.000"));
  answer("state=running\n");
  EXPECT_EQ(drained.status, 202U);
  const auto& forged = send(request);
  answer("state=done\n[1]", "a/b/c");
  EXPECT_EQ(forged.status, 403U);
}

TEST_F(JobRoutes, AcceptAloneLeavesAResultUnchanged) {
  for (const char* accept :
       {"application/x-ndjson", "text/event-stream", "application/json, text/event-stream"}) {
    const auto& client = send({"GET", kPath + "/result", "", {{"accept", accept}}});
    answer("state=done&chunks=3,3\n[1][2]");
    EXPECT_EQ(client.body, "[1][2]");
    EXPECT_EQ(client.type, "application/octet-stream");
  }
}

TEST_F(JobRoutes, AResultHasTheFormatsOfAStreamedReply) {
  const auto result = [&](const char* accept, const std::string& rest) -> const scripted::Client& {
    const auto& client = send({"GET", kPath + "/result", "chunks=1", {{"accept", accept}}});
    answer("state=done" + rest);
    EXPECT_EQ(client.ends, 1);
    return client;
  };
  const char* ndjson = "application/x-ndjson";
  EXPECT_THAT(result(ndjson, "\nhi").headers, Contains(Pair("Cache-Control", "no-store")));
  EXPECT_EQ(result(ndjson, "\n").type, ndjson);
  EXPECT_EQ(result(ndjson, "&chunks=2,3,1\nhi[1]7").body, "\"hi\"\n[1]\n\"7\"\n");
  EXPECT_EQ(result(ndjson, "&chunks=3,3\n[1][2]").body, "[1]\n[2]\n");
  EXPECT_EQ(result("text/event-stream", "\n[1][2]").events.size(), 1U);
  EXPECT_EQ(result(ndjson, "&chunks=x,99,5\nhi").body, "\"hi\"\n");
  EXPECT_EQ(result("text/event-stream", "&chunks=1,1\nab").events.size(), 2U);
  EXPECT_EQ(result("application/json, text/event-stream", "\nhi").body, "hi");
  EXPECT_EQ(result("*/*", "&chunks=3,3\n[1][2]").body, "[1][2]");
  EXPECT_EQ(result("application/json, text/event-stream", "&chunks=1,2\n[1]").body, "[1]");
}

TEST_F(JobRoutes, AWeightOfZeroRefusesAFormat) {
  const auto result = [&](const char* accept) -> const scripted::Client& {
    const auto& client = send({"GET", kPath + "/result", "chunks=1", {{"accept", accept}}});
    answer("state=done&chunks=3,3\n[1][2]");
    return client;
  };
  for (const char* accept : {"text/event-stream;q=0", "text/event-stream; a=b ; Q=0.000 , */*"})
    EXPECT_EQ(result(accept).body, "[1][2]") << accept;
  for (const char* accept : {"text/event-stream;q=0.001", "text/event-stream;aq=0, a/b;q=0"})
    EXPECT_EQ(result(accept).events.size(), 2U) << accept;
  EXPECT_EQ(result("text/event-stream;q=0, application/x-ndjson").body, "[1]\n[2]\n");
  EXPECT_TRUE((HttpRequest{.headers = {{"accept", "a/b, */*;q=0"}}}.accepts_only("a/b")));
  EXPECT_FALSE((HttpRequest{.headers = {{"accept", "a/b, */*;q=0.1"}}}.accepts_only("a/b")));
}

TEST_F(JobRoutes, BadRequestsReachNoDaemon) {
  for (const std::string& path :
       std::vector<std::string>{"/jobs/", "/jobs/x", kPath + "/delete", kPath + "/x/retry"})
    EXPECT_EQ(send({"POST", path}).status, 404U) << path;
  EXPECT_EQ(send({"GET", kPath + "/cancel"}).status, 405U);
  EXPECT_EQ(send({"POST", kPath}).status, 405U);
  EXPECT_EQ(send({"GET", kPath + "/result", "timeout=-1"}).status, 400U);
  for (const std::string& path : std::vector<std::string>{"/all/a", "/publish", "/any/a/@" + kId})
    EXPECT_EQ(send({"POST", path, "mode=job"}).status, 400U) << path;
  for (const char* query : {"mode=job&op=delete", "mode=job&dealy=5", "mode=job&delay=1&delay=2"})
    EXPECT_EQ(send({"POST", "/any/a", query}).status, 400U) << query;
  EXPECT_EQ(send({"POST", "/any/a", "mode=job&key=a", {{"idempotency-key", "b"}}}).status, 400U);
  EXPECT_EQ(send({"POST", "/any/a", "mode=job", {}, std::string((15 << 20) + 1, 'x')}).status,
            413U);
  EXPECT_TRUE(fleet.calls.empty());
}

TEST_F(JobRoutes, AListHasPagesAndAStatusItsHistory) {
  const auto& list = send({"GET", "/jobs", "state=failed&after=7"});
  EXPECT_EQ(fleet.calls.back().payload, "op=list&after=7&state=failed\n");
  answer("next=9\nid=a&key=k&size=0\nid=b\n");
  EXPECT_THAT(list.body, HasSubstr(R"("key":"k","size":0},{"id":"b")"));
  EXPECT_THAT(list.body, HasSubstr(R"(}],"next":"9"})"));
  const auto& status = send({"GET", kPath});
  answer("state=running\nattempt=1&worker=w&started=5\n");
  EXPECT_THAT(status.body,
              HasSubstr(R"([{"attempt":1,"worker":"w","started":5.000,"ended":null,)"));
  const auto& waiting = send({"GET", kPath});
  answer("state=waiting\n");
  EXPECT_THAT(waiting.body, HasSubstr(R"("history":[])"));
  EXPECT_EQ(send({"GET", "/jobs", "op=delete"}).status, 400U);
  EXPECT_EQ(send({"POST", "/jobs"}).status, 405U);
}

TEST(JobUsers, AreDeniedAndLogged) {
  toy::sign_in_test::Gateway gateway;
  for (const std::string& request :
       {toy::post_of("/any/web/a?mode=job", "hi", {}, toy::token_with()),
        toy::head_of("GET " + kPath, {}, toy::token_with())}) {
    const auto response = gateway.ask(request);
    EXPECT_EQ(response.status, 403U);
    EXPECT_THAT(response.body, HasSubstr("signed-in users cannot use jobs"));
    EXPECT_THAT(gateway.take_log(), HasSubstr("result=denied"));
  }
}

}  // namespace
}  // namespace sluice::gateway::jobs_test
