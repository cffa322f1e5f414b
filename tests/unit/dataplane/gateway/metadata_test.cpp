// Tests metadata and users on every route, through real engines that encrypt their calls.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/dataplane/gateway/sign_in_gateway.hpp"

namespace sluice::gateway::toy::metadata_test {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

const std::string kForAnn = "Sluice-For-User: a/b/people/ann\r\n";
const std::string kBoth = kForAnn + "Sluice-Metadata: request=private\r\n";
const std::string kAnn = R"({"name":"ann","service":"a/b/people","delegated":true})";
const std::string kToolCall = rpc_of("tools/call", R"("name":"get_a")");

// Returns the metadata and the user of a delivered call.
std::string context_of(const Got& call) {
  if (call.kind != Kind::kCall) return "no call";
  const JsonObject json = JsonObject::parse(call.json).value();
  return json["metadata"].text().value_or("-") + ' ' +
         std::string(json["user"] ? json["user"].raw() : "-");
}

class Metadata : public testing::Test {
 protected:
  Metadata() {
    gateway_.agent.reset();
    gateway_.pass(1000);
    gateway_.world.vouching = vouching_;
    gateway_.reload(UsersPass::parse(pass("a/b/people", 50, {}, true)).value());
    gateway_.agent = std::make_unique<Client>(gateway_.world);
    gateway_.agent->hello(pass("a/b/c", 98), R"(,"instance":"agent")");
    gateway_.pass(100);
    gateway_.agent->say(Kind::kOffer, 3, R"({"capabilities":["web/a","mcp/a","sluice/jobs"]})");
    gateway_.agent->got.clear();
  }

  static std::string pass(std::string service, std::uint64_t id,
                          std::vector<std::string> act_for = {}, bool is_for_users = false) {
    agent::PassClaims claims =
        agent::parse_pass(pass_of(id, {}, 3600, {"**", "sluice/jobs"}))->claims;
    claims.service = std::move(service);
    claims.key = 0;
    claims.users = is_for_users;
    claims.act_for = std::move(act_for);
    return agent::make_pass(test::Vouching::key_of(1, 1), claims).value();
  }
  Peer& post(std::string_view path, std::string_view body, std::string_view headers,
             const std::string& bearer) {
    Peer& peer = gateway_.accept();
    peer.send(post_of(path, body, headers, bearer));
    gateway_.pass(100);
    return peer;
  }
  std::unique_ptr<Client> connect(const std::string& bearer) {
    auto client = std::make_unique<Client>(gateway_.world);
    client->hello(bearer, R"(,"revision":2)");
    gateway_.pass(100);
    EXPECT_THAT(client->next().json, HasSubstr(R"("metadata":true)"));
    return client;
  }
  // Returns the context that the handler gets, or the reason why the call has failed.
  std::string call(Client& client, std::string_view fields) {
    client.say(Kind::kCall, number_ += 2, fmt::format(R"({{"to":"@web/a",{}}})", fields));
    gateway_.pass(100);
    if (const Got got = client.next(); got.kind == Kind::kFail)
      return JsonObject::parse(got.json).value()["reason"].text().value_or("");
    return delivered();
  }
  std::string delivered() { return context_of(gateway_.agent->next()); }

  const test::Vouching vouching_{.seal = Seal::kRequired};
  const std::string desk_ = pass("a/b/desk", 1, {"a/b/people"});
  const std::string plain_ = pass("a/b/desk", 2);
  sign_in_test::Gateway gateway_;
  std::uint32_t number_ = 1;
};

std::vector<std::pair<std::string, std::string>> routes() {
  return {{"/any/web/a", "x"},
          {"/any/web/a?mode=send", "x"},
          {"/any/web/a/@" + to_string(id_of_name(kAgentName)), "x"},
          {"/all/web/a", "x"},
          {"/any/web/a", rpc_of("SendMessage")},
          {"/any/web/a", rpc_of("GetExtendedAgentCard")},
          {"/mcp/a", kToolCall},
          {"/mcp/a", rpc_of("tools/list")},
          {"/mcp/a", rpc_of("resources/read", R"("uri":"a:b")")},
          {"/mcp", rpc_of("tools/call", R"("name":"a__get_a")")},
          {"/mcp", rpc_of("tools/call", R"("name":"ask","arguments":{"to":"web/a","text":"x"})")},
          {"/agent/a/b/c/agent", "x"},
          {"/any/web/a?mode=job", "x"}};
}

TEST_F(Metadata, EveryRouteCarriesBothHeadersAndLogsOnlyTheUser) {
  for (const auto& [path, body] : routes()) {
    SCOPED_TRACE(::testing::Message() << path << ' ' << body);
    Peer& peer = post(path, body, kBoth, desk_);
    EXPECT_EQ(delivered(), "request=private " + kAnn) << story_of(peer) << peer.received;
    peer.has_left = true;
    const std::string log = gateway_.take_log();
    EXPECT_THAT(log, ContainsRegex("service=a/b/desk pass=\\w+ for_user=a/b/people/ann from="));
    EXPECT_THAT(log, Not(HasSubstr("private")));
    gateway_.agent->got.clear();
  }
  EXPECT_EQ(gateway_.leftovers(), "");
}

TEST_F(Metadata, NoRouteLetsACallerNameAUserWithoutTheClaim) {
  const std::vector<std::string> bearers{plain_, pass("a/b/desk", 3, {"a/b/people2"}), token_with(),
                                         token_with(R"({"sub":"bob"})")};
  for (const std::string& bearer : bearers) {
    for (const auto& [path, body] : routes()) {
      SCOPED_TRACE(::testing::Message() << path << ' ' << body);
      Peer& peer = post(path, body, kForAnn, bearer);
      EXPECT_EQ(story_of(peer), "403 denied");
      EXPECT_EQ(delivered(), "no call");
      EXPECT_THAT(gateway_.take_log(), ContainsRegex("for_user=a/b/people/ann .*result=denied"));
      peer.has_left = true;
    }
  }
}

TEST_F(Metadata, NoScopeIsSuggestedToAUserWhoNamesAUser) {
  gateway_.settings.grants.push_back({.claim = "scope", .has = "extra", .call = {"web/*"}});
  gateway_.reload(gateway_.sign_in.pass());
  const Peer& peer = post("/any/web/a", "x", kForAnn, token_with());
  EXPECT_EQ(story_of(peer), "403 denied");
  EXPECT_THAT(peer.received, Not(HasSubstr("insufficient_scope")));
}

TEST_F(Metadata, AUserMustBeWellFormedAndStaysTextInTheLog) {
  for (const std::string& headers :
       {kForAnn + kForAnn, std::string("Sluice-For-User: ann\r\n"),
        std::string("Sluice-For-User: =?base64?*?=\r\n"), std::string("Sluice-Metadata: a\r\n")})
    EXPECT_EQ(story_of(post("/any/web/a", "x", headers, desk_)), "400 invalid") << headers;
  gateway_.take_log();
  post("/any/web/a?mode=send", "x", "Sluice-For-User: =?base64?YS9iL3Blb3BsZS/Dtgp4?=\r\n", desk_);
  EXPECT_THAT(delivered(), HasSubstr(R"("name":"ö\nx")"));
  EXPECT_THAT(gateway_.take_log(), HasSubstr(R"(for_user="a/b/people/ö\nx" )"));
}

TEST_F(Metadata, ASignedInUserArrivesAsTheUserWhateverOtherHeadersSay) {
  post("/any/web/a", "x", "Sluice-User: bob\r\nSluice-For-User:\r\nSluice-Metadata: a=1\r\n",
       token_with());
  EXPECT_EQ(delivered(), R"(a=1 {"name":"ann","service":"a/b/people","delegated":false})");
}

TEST_F(Metadata, TheNextRequestOfAConnectionStartsEmpty) {
  Peer& peer = post("/any/web/a?mode=send", "x", kBoth, desk_);
  EXPECT_EQ(delivered(), "request=private " + kAnn);
  gateway_.take_log();
  peer.send(post_of("/any/web/a?mode=send", "x", {}, desk_));
  gateway_.pass(100);
  EXPECT_EQ(delivered(), "- -");
  EXPECT_EQ(gateway_.take_log(), "");
}

TEST_F(Metadata, APostCarriesNothing) {
  EXPECT_EQ(story_of(post("/any/web/a?mode=post", "x", kBoth, desk_)), "202");
  EXPECT_EQ(delivered(), "- -");
}

TEST_F(Metadata, TheAuditCanBeTurnedOff) {
  gateway_.world.services.calls.audit.cover("off");
  EXPECT_EQ(story_of(post("/any/web/a?mode=send", "x", kBoth, desk_)), "204");
  EXPECT_EQ(gateway_.take_log(), "");
}

TEST_F(Metadata, TheBaggageOfAnMcpRequestReplacesTheHeader) {
  const std::string body = rpc_of("tools/call", R"("name":"t","_meta":{"baggage":"a=body"})");
  post("/mcp/a", body, "Baggage: b=header\r\n", desk_);
  EXPECT_EQ(delivered(), "- -");
  gateway_.world.settings.metadata_headers = {"baggage"};
  post("/mcp/a", body, "Baggage: b=header\r\n" + kForAnn, desk_);
  EXPECT_EQ(delivered(), "a=body " + kAnn);
  post("/mcp/a", kToolCall, "Baggage: b=header\r\n", desk_);
  EXPECT_EQ(delivered(), "b=header -");
}

TEST_F(Metadata, CachedListsAreFetchedWithoutTheUser) {
  post("/mcp?servers=a", rpc_of("tools/list"), kBoth, desk_);
  EXPECT_EQ(delivered(), "- -");
}

TEST_F(Metadata, AUsersResponseFromAnAppDoesNotEnterTheCache) {
  post("/mcp/a", rpc_of("tools/list"), kForAnn, desk_);
  gateway_.answer(Kind::kPart, gateway_.agent->next().call, {},
                  R"({"result":{"tools":[{"name":"of_ann"}],"_meta":{"sluice/digest":"1"}}})");
  gateway_.pass(100);
  const Got again = gateway_.agent->next();
  EXPECT_EQ(context_of(again), "- -");
  gateway_.answer(Kind::kPart, again.call, {}, R"({"result":{"tools":[{"name":"common"}]}})");
  gateway_.pass(2000);  // The gateway waits for further replicas.
  const Peer& other = post("/mcp?servers=a", rpc_of("tools/list"), {}, desk_);
  EXPECT_THAT(other.received, HasSubstr("a__common"));
  EXPECT_THAT(other.received, Not(HasSubstr("of_ann")));
}

TEST_F(Metadata, OnlyTheSameUserCanCancelAnMcpCall) {
  const std::string cancel = R"({"jsonrpc":"2.0","method":"notifications/cancelled",)"
                             R"("params":{"requestId":7}})";
  post("/mcp/a", kToolCall, kForAnn, desk_);
  post("/mcp/a", cancel, "Sluice-For-User: a/b/people/bob\r\n", desk_);
  post("/mcp/a", cancel, {}, desk_);
  EXPECT_EQ(gateway_.world.pool.counters().open_calls, 1U);
  post("/mcp/a", cancel, kForAnn, desk_);
  EXPECT_EQ(gateway_.world.pool.counters().open_calls, 0U);
}

TEST_F(Metadata, ExplicitFieldsReplaceInheritedOnes) {
  const auto client = connect(desk_);
  const std::string inherited = R"("inherited_metadata":"a=1","inherited_user":"a/b/people/ann")";
  EXPECT_EQ(call(*client, inherited), "a=1 " + kAnn);
  EXPECT_EQ(call(*client, inherited + R"(,"metadata":"b=2","mode":"send")"), "b=2 " + kAnn);
  EXPECT_THAT(gateway_.take_log(), ContainsRegex("for_user=a/b/people/ann .*result=ok"));
  EXPECT_EQ(call(*client, inherited + R"(,"for_user":"")"), "a=1 -");
  EXPECT_EQ(call(*client, inherited + R"(,"metadata":"","for_user":null)"), "- " + kAnn);
  EXPECT_THAT(call(*client, inherited + R"(,"for_user":"a/b/people/bob")"), HasSubstr("bob"));
  EXPECT_EQ(call(*client, inherited + R"(,"mode":"post")"), "- -");
  for (const char* wrong :
       {R"("metadata":{})", R"("metadata":"a")", R"("for_user":"ann")",
        R"("metadata":"a=1","mode":"post")", R"("metadata":"a=1","mode":"want")"})
    EXPECT_EQ(call(*client, wrong), "invalid") << wrong;
}

TEST_F(Metadata, WithoutTheClaimAnInheritedUserIsOmittedAndAnExplicitOneDenied) {
  const std::string inherited = R"("inherited_metadata":"a=1","inherited_user":"a/b/people/bob")";
  const auto service = connect(plain_);
  EXPECT_EQ(call(*service, inherited + R"(,"mode":"send")"), "a=1 -");
  EXPECT_EQ(gateway_.take_log(), "");
  EXPECT_EQ(call(*service, R"("for_user":"a/b/people/bob")"), "denied");
  EXPECT_THAT(gateway_.take_log(), ContainsRegex("for_user=a/b/people/bob .*result=denied"));
  const auto user = connect(token_with());
  EXPECT_EQ(call(*user, inherited),
            R"(a=1 {"name":"ann","service":"a/b/people","delegated":false})");
  EXPECT_EQ(call(*user, R"("for_user":"a/b/people/bob")"), "denied");
}

TEST_F(Metadata, AClientIsWarnedOnceOfAnOmittedUser) {
  const auto warns = [&](Client& client, std::string_view fields) {
    client.signals.clear();
    client.say(Kind::kCall, number_ += 2,
               fmt::format(R"({{"to":"@web/a","inherited_user":"a/b/people/bob"{}}})", fields));
    gateway_.pass(6000);
    return client.signals.contains("--act-for");
  };
  EXPECT_FALSE(warns(*connect(desk_), ""));
  EXPECT_TRUE(warns(*connect(pass("a/b/desk", 3, {"a/b/staff"})), ""));
  const auto service = connect(plain_);
  EXPECT_FALSE(warns(*service, "")) << "Nobody has used --act-for towards this service.";
  service->say(Kind::kOffer, number_ += 2, R"({"capabilities":["web/desk"]})");
  post("/any/web/desk", "x", "Sluice-For-User: a/b/people/bob\r\n", desk_);
  EXPECT_FALSE(warns(*service, R"(,"for_user":"")"));
  EXPECT_TRUE(warns(*service, ""));
  EXPECT_FALSE(warns(*service, ""));
}

TEST_F(Metadata, BlockingAUserCancelsTheRequestsMadeForThatUser) {
  const auto desk = connect(desk_);
  desk->say(Kind::kOffer, number_ += 2, R"({"capabilities":["web/desk"]})");
  desk->got.clear();
  const Peer& ann = post("/any/web/desk", "x", {}, token_with());
  desk->say(Kind::kAlive, 0, R"({"pong":true})");
  const Got request = desk->next();
  ASSERT_EQ(request.kind, Kind::kCall) << ann.received;
  const std::string parent = fmt::format(R"("parent":{})", request.call);
  EXPECT_EQ(call(*desk, parent), "- -");
  EXPECT_EQ(call(*desk, parent + R"(,"inherited_user":"a/b/people/ann")"), "- " + kAnn);
  gateway_.settings.blocked = {"ann"};
  gateway_.reload(gateway_.sign_in.pass());
  gateway_.pass(100);
  EXPECT_EQ(story_of(ann), "403 denied");
  EXPECT_EQ(gateway_.agent->next().kind, Kind::kCancel);
  EXPECT_EQ(gateway_.world.pool.counters().open_calls, 0U);
}

TEST(MetadataInPlaintext, ExplicitValuesAreInvalidAndConvertedOnesAreDropped) {
  sign_in_test::Gateway gateway;
  gateway.world.settings.metadata_headers = {"x-id"};
  const Response refusal = gateway.ask(post_of("/any/web/a", "x", "Sluice-Metadata: a=1\r\n"));
  EXPECT_EQ(refusal.status, 400U);
  EXPECT_THAT(refusal.body, HasSubstr("need encryption"));
  EXPECT_EQ(gateway.ask(post_of("/any/web/a", "x", "X-Id: 7\r\n")).body, "x");
}

}  // namespace
}  // namespace sluice::gateway::toy::metadata_test
