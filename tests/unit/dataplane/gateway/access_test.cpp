// Crosses every restriction with every route to a handler, for new calls and for open ones, and
// checks what the gateway reports about its clients' credentials.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/dataplane/gateway/sign_in_gateway.hpp"

namespace sluice::gateway::toy::access_test {
namespace {

using sign_in_test::Gateway;
using testing::ContainsRegex;
using testing::HasSubstr;

// Each level includes the ones before it.
enum class Level : std::uint8_t { kNothing, kTool, kServer, kEverything };
using enum Level;

// A way to call the tool get_a of the server mcp/a. A path without a leading slash is the
// destination of a WebSocket call.
struct Way {
  Level needs;
  std::string path;
  std::string body = rpc_of("tools/call", R"("name":"get_a")");
};

std::vector<Way> ways() {
  const std::string id = to_string(id_of_name(kAgentName));
  const Way direct{kTool, "/mcp/a"};
  return {direct,
          {kTool, "/mcp", rpc_of("tools/call", R"("name":"a__get_a")")},
          {kServer, "/mcp",
           rpc_of("tools/call", R"("name":"ask","arguments":{"to":"mcp/a","text":)" +
                                    json_text(direct.body) + '}')},
          {kServer, "/any/mcp/a"},
          {kServer, "/any/mcp%2Fa/"},
          {kServer, "/any/mcp/a/@" + id},
          {kServer, "/all/mcp/a?timeout=60"},
          {kServer, "@mcp/a"},
          {kEverything, "/any/mcp/*"},
          {kEverything, "/agent/" + id},
          {kEverything, "/agent/a/b/c/agent"},
          {kEverything, "@mcp/a or web/a"},
          {kEverything, "a/b/c/agent"},
          {kEverything, id}};
}

Peer& start(Gateway& gateway, const Way& way, const std::string& bearer) {
  Peer& peer = gateway.accept();
  if (way.path.starts_with('/')) {
    peer.send(post_of(way.path, way.body, {}, bearer));
  } else {
    peer.send(std::string(kHandshake) + hello_of(bearer));
    gateway.settle();
    peer.send(message_of(Kind::kCall, 3, fmt::format(R"({{"to":"{}"}})", way.path), way.body));
  }
  gateway.pass(100);
  return peer;
}

struct Restriction {
  Level allows;
  std::vector<std::string> call;
  std::vector<std::string> tools = {};
};

std::vector<Restriction> restrictions() {
  return {{kServer, {"mcp/*", "other"}},
          {kServer, {"mcp/a"}},
          {kTool, {}, {"a/get_*"}},
          {kNothing, {}, {"a/drop"}},
          {kNothing, {"mcp/b"}}};
}

std::string pass_with(agent::PassClaims claims, const Restriction& restriction) {
  claims.call = restriction.call;
  claims.tools = restriction.tools;
  return agent::make_pass(std::array<std::uint8_t, 16>{}, claims).value();
}

// After the change, an open call must continue exactly if a new call is allowed.
void try_change(Level allows, const std::function<void(Gateway&)>& change) {
  for (const Way& way : ways()) {
    SCOPED_TRACE(way.path + ' ' + way.body);
    Gateway gateway;
    const Peer& peer = start(gateway, way, token_with());
    const Got open = gateway.agent->next();
    ASSERT_EQ(open.kind == Kind::kCall, way.needs <= kServer);
    if (way.needs > kServer) continue;
    change(gateway);
    gateway.pass(100);
    const bool is_allowed = way.needs <= allows;
    EXPECT_EQ(gateway.world.pool.counters().open_calls, is_allowed ? 1U : 0U);
    gateway.answer(Kind::kPart, open.call, {}, R"({"id":7,"result":{"secret":1}})");
    gateway.pass(100);
    EXPECT_EQ(peer.received.contains("secret"), is_allowed) << story_of(peer);
    gateway.agent->got.clear();
    start(gateway, way, token_with());
    EXPECT_EQ(gateway.agent->next().kind == Kind::kCall, is_allowed);
    EXPECT_EQ(gateway.leftovers(), "");
  }
}

TEST(Access, APassRestrictsEveryRoute) {
  std::vector<Restriction> all = restrictions();
  all.push_back({kEverything, {}});
  for (const Restriction& one : all) {
    for (const Way& way : ways()) {
      Gateway gateway;
      start(gateway, way, pass_with(agent::parse_pass(pass_of(1)).value().claims, one));
      EXPECT_EQ(gateway.agent->next().kind == Kind::kCall, way.needs <= one.allows) << way.path;
    }
  }
}

TEST(Access, GrantsAndTheUsersPassApplyToNewAndOpenCalls) {
  for (const Restriction& one : restrictions()) {
    SCOPED_TRACE(json_array(one.call) + json_array(one.tools));
    try_change(one.allows, [&](Gateway& gateway) {
      gateway.settings.grants = {{.call = one.call, .tools = one.tools}};
      gateway.reload();
    });
    try_change(one.allows, [&](Gateway& gateway) {
      gateway.reload(UsersPass::parse(pass_with(users_pass(51).claims, one)).value());
    });
  }
}

TEST(Access, ARejectedUserLosesAllOpenCalls) {
  for (const std::string user : {"ann", "eve"}) {
    try_change(user == "ann" ? kNothing : kServer, [&](Gateway& gateway) {
      gateway.settings.blocked = {user};
      gateway.reload();
    });
  }
  try_change(kNothing, [](Gateway& gateway) {
    gateway.settings.grants.clear();
    gateway.reload();
  });
  try_change(kNothing, [](Gateway& gateway) {
    gateway.settings = {};
    gateway.reload({});
  });
}

TEST(Access, OpenCallsOutliveTheOldUsersPass) {
  try_change(kServer, [](Gateway& gateway) {
    gateway.sign_in.use(users_pass(51, 2));
    gateway.pass(100);
    gateway.sign_in.use(users_pass(52));
    gateway.world.bad_passes = {50};
    gateway.pass(12'000, 500);
  });
}

TEST(Access, AWebSocketFollowsItsGrantsAndDrainsForAnotherService) {
  Gateway gateway;
  Peer& peer = start(gateway, {kServer, "@web/a"}, token_with());
  const Got open = gateway.agent->next();
  std::uint32_t number = 3;
  for (const char* server : {"mcp/b", "mcp/a"}) {
    gateway.settings.grants = {{.call = {"web/a", server}}};
    gateway.reload();
    peer.send(message_of(Kind::kCall, number += 2, R"({"to":"@mcp/a"})", "hi"));
    gateway.run();
  }
  agent::PassClaims claims = users_pass(51).claims;
  claims.service = "a/b/staff";
  gateway.reload(UsersPass::parse(pass_with(claims, {kServer, {}})).value());
  gateway.pass(100);
  gateway.answer(Kind::kPart, open.call, {}, "done");
  gateway.pass(100);
  EXPECT_EQ(story_of(peer),
            "101; ready 1; fail 5 denied; part 7 hi; part 3 done; fail 0 closed; close 1001; end");
}

TEST(Access, ARevokedUserIsNotARevokedPass) {
  for (const bool is_pass_revoked : {false, true}) {
    Gateway gateway;
    Client client(gateway.world);
    client.hello(token_with(), R"(,"instance":"ann.gw-0123456789abcdef")");
    gateway.world.revoked_agents = {id_of_name("a/b/people/ann.gw-0123456789abcdef")};
    if (is_pass_revoked) gateway.world.bad_passes = {50};
    gateway.pass(12'000, 500);
    EXPECT_TRUE(client.closed);
    EXPECT_EQ(gateway.sign_in.pass_is_refused(), is_pass_revoked);
  }
}

TEST(Access, AMissingScopeGetsAChallenge) {
  Gateway gateway;
  gateway.settings.scopes = {"read"};
  gateway.settings.grants = {{.claim = "scope", .has = "read", .tools = {"a/get_a"}},
                             {.claim = "scope", .has = "write", .call = {"web/*", "mcp/b"}}};
  gateway.reload();
  const auto challenge = [&](std::string_view path, std::string_view claims) {
    const Response response = gateway.ask(post_of(path, rpc_of("ping"), {}, token_with(claims)));
    EXPECT_EQ(response.status, 403U);
    return std::string(response.header("WWW-Authenticate"));
  };
  EXPECT_THAT(challenge("/mcp", "{}"), HasSubstr(R"(scope="read", error="insufficient_scope")"));
  for (const char* path : {"/mcp/b", "/any/web/a"})
    EXPECT_THAT(challenge(path, R"({"scope":"read"})"), HasSubstr(R"(scope="read write")"));
  EXPECT_EQ(challenge("/any/web/b", R"({"scope":"read"})"), "") << "the users' pass forbids it";
}

TEST(Access, AnExpiredPassIsReportedUntilItsServiceReturns) {
  for (const char* path : {"/any/web/a", "@web/a"}) {
    Gateway gateway;
    gateway.pass(2000);
    start(gateway, {kServer, path}, pass_of(1, {}, 1));
    EXPECT_EQ(gateway.world.services.expired_passes.services(), 1U);
    start(gateway, {kServer, path}, pass_of(2));
    EXPECT_EQ(gateway.world.services.expired_passes.services(), 0U);
  }
}

TEST(CallRecords, NameARunningToolOnEveryRoute) {
  for (const Way& way : ways()) {
    Gateway gateway;
    gateway.world.services.calls.audit.cover("all");
    start(gateway, way, pass_of(1));
    EXPECT_EQ(gateway.take_log(), "");
    gateway.pass(3000);
    EXPECT_THAT(gateway.take_log(),
                ContainsRegex("^[^\n]* method=tools/call tool=get_a result=begun [^\n]*\n$"))
        << way.path;
  }
}

TEST(CallRecords, NameTheClientOfEachProvider) {
  Gateway gateway;
  for (const char* claim : {"azp", "cid", "appid"}) {
    gateway.status(token_with(fmt::format(R"({{"client_id":null,"{}":"app"}})", claim)));
    EXPECT_THAT(gateway.take_log(), HasSubstr(" client=app "));
  }
}

TEST(Failures, AStreamEndsWithTheFieldsOfBothErrorFormats) {
  Gateway gateway;
  Peer& peer = gateway.accept();
  peer.send(post_of("/any/web/a", rpc_of("generate"), "Accept: text/event-stream\r\n"));
  gateway.settle();
  gateway.answer(Kind::kPart, gateway.agent->next().call, {}, "{}", false);
  gateway.settle();
  gateway.give_up();
  gateway.settle();
  EXPECT_THAT(peer.received, ContainsRegex(R"(data: ."jsonrpc":"2.0","id":7.*,"reason":"closed")"));
}

TEST(ToolLists, AreStoredOnceOrLeaveRoomForCalls) {
  for (const bool are_equal : {true, false}) {
    Gateway gateway;
    gateway.world.limits.memory_mb = 1;
    for (int i = 0; i < 20; ++i) {
      const Peer& peer = start(gateway, {kTool, "/mcp?servers=a", rpc_of("tools/list")},
                               token_with(fmt::format(R"({{"sub":"u{}"}})", i)));
      const std::string text(60'000, static_cast<char>('a' + (are_equal ? 0 : i)));
      gateway.answer(Kind::kPart, gateway.agent->next().call, {},
                     R"({"result":{"tools":[{"name":"t","description":")" + text + R"("}]}})");
      gateway.pass(100);
      ASSERT_TRUE(peer.received.contains(text)) << i << story_of(peer);
    }
    EXPECT_LT(gateway.world.pool.counters().memory, are_equal ? 100'000U : 600'000U);
    EXPECT_EQ(gateway.leftovers(), "");
  }
}

}  // namespace
}  // namespace sluice::gateway::toy::access_test
