// People at a gateway, through real connections: challenges, keys that come late, rights on each
// route, their agents, and the record of their calls.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/dataplane/gateway/sign_in_gateway.hpp"

namespace sluice::gateway::toy::sign_in_test {
namespace {

using enum Kind;
using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

std::string names_in(const std::string& response) {
  std::string names;
  const JsonObject all = JsonObject::parse(response).value();
  for (const Json one : elements_of(members_of(all["result"])["tools"]))
    names += members_of(one)["name"].text().value_or("?") + ' ';
  return names;
}

TEST(SignIn, ClientsAreLedToTheIssuer) {
  Gateway gateway;
  const auto get = [&](std::string_view path) {
    return gateway.ask(fmt::format("GET {} HTTP/1.1\r\nHost: gw\r\n\r\n", path));
  };
  EXPECT_THAT(std::string(get("/mcp/a?x=1").header("WWW-Authenticate")),
              testing::Eq(R"(Bearer resource_metadata="http://gw/.well-known/oauth-protected-)"
                          R"(resource/mcp/a?x=1", scope="fleet more")"));
  EXPECT_THAT(std::string(gateway.ask(post_of("/any/a", "", {}, "x")).header("WWW-Authenticate")),
              HasSubstr(R"(-resource", scope="fleet more", error="invalid_token")"));
  EXPECT_EQ(get("/.well-known/oauth-protected-resource/mcp?servers=a").body,
            R"({"resource":"http://gw/mcp?servers=a","authorization_servers":["https://id"],)"
            R"("scopes_supported":["fleet","more"],"bearer_methods_supported":["header"]})");
  EXPECT_EQ(get("/.well-known/oauth-protected-resource/any").status, 404U);
  gateway.world.settings.url = "http://gw/in";
  for (const char* path : {"/in/.well-known/oauth-protected-resource/mcp/a",
                           "/.well-known/oauth-protected-resource/in/mcp/a"}) {
    EXPECT_THAT(get(path).body, HasSubstr(R"("resource":"http://gw/in/mcp/a")"));
  }
  gateway.settings = {};
  gateway.reload({});
  EXPECT_EQ(get("/.well-known/oauth-protected-resource").status, 404U);
  take_refusals(gateway);
  EXPECT_EQ(gateway.status(token_with()), 401U);
  EXPECT_EQ(take_refusals(gateway), "bad_pass");
}

TEST(SignIn, ANewKeyWorksAtOnceAndUnknownOnesCostOneRequest) {
  Gateway gateway;
  const SigningKey next;
  const auto with_key = [&](int id) {
    return next.sign(fmt::format(R"({{"alg":"ES256","kid":"{}"}})", id), claims_with());
  };
  const Peer& first = gateway.send(post_of("/any/web/a", "hi", {}, with_key(2)));
  const Peer& page = gateway.send(std::string(kHandshake) + hello_of(with_key(2)));
  EXPECT_EQ(story_of(first), "");
  EXPECT_EQ(gateway.status(token_with()), 200U) << "others do not wait";
  EXPECT_EQ(gateway.requests.back().keys_url, "https://id/keys");
  gateway.keys = {next.jwk(R"("kid":"2",)")};
  gateway.give_keys();
  gateway.run();
  EXPECT_EQ(story_of(first), "200 hi");
  EXPECT_EQ(story_of(page), "101; ready 1");
  EXPECT_EQ(gateway.status(token_with()), 401U) << "its key has been removed";

  gateway.pass(10'000);
  take_refusals(gateway);
  const std::size_t before = gateway.requests.size();
  for (int id = 3; id < 1003; ++id) {
    const auto got = gateway.sign_in.check(with_key(id), "/mcp", {}, nullptr);
    ASSERT_EQ(got.has_value(), id <= 500) << id;
    if (id == 500) gateway.give_keys();
  }
  EXPECT_EQ(gateway.requests.size(), before + 1);
  EXPECT_EQ(gateway.leftovers(), "");
}

TEST(SignIn, KnownKeysHoldForADayWithoutTheIssuer) {
  Gateway gateway;
  const std::string unknown = usual_key().sign(R"({"alg":"ES256","kid":"2"})", claims_with());
  const Peer& waiting = gateway.send(post_of("/any/web/a", "hi", {}, unknown));
  gateway.pass(3000);
  EXPECT_EQ(story_of(waiting), "503 unreachable; end") << "the issuer hangs";
  EXPECT_EQ(gateway.status(unknown), 503U);
  gateway.give_no_keys();
  EXPECT_TRUE(gateway.sign_in.issuer_is_away());
  EXPECT_EQ(gateway.status(unknown), 503U);
  EXPECT_EQ(take_refusals(gateway), "no_issuer no_issuer no_issuer");
  EXPECT_EQ(gateway.status(token_with()), 200U);
  EXPECT_EQ(gateway.status(pass_of(1)), 200U);

  for (const std::size_t keys : {1, 0}) {
    const std::size_t before = gateway.requests.size();
    gateway.world.clock.pass((keys != 0 ? 86'000 : 400) * kNsPerSecond);
    EXPECT_EQ(gateway.requests.size(), before + 1);
    gateway.give_no_keys();
    EXPECT_EQ(gateway.sign_in.keys(), keys);
  }
  gateway.world.clock.pass(10 * kNsPerSecond);
  gateway.give_keys();
  EXPECT_FALSE(gateway.sign_in.issuer_is_away());
  EXPECT_EQ(gateway.sign_in.keys(), 1U);
}

// The same rules hold for a grant and for the claim of a pass.
void try_single_tools(Gateway& gateway, const std::string& bearer) {
  const std::string all = names_in(gateway.rpc(token_with(), "/mcp?servers=a", "tools/list"));
  const std::string fitted = all.substr(all.find("a__get_key_"), 19);
  const std::string readable = all.substr(all.find("a__read_me_"), 19);
  EXPECT_EQ(names_in(gateway.rpc(bearer, "/mcp", "tools/list")), "a__get_a " + readable + ' ');
  const std::string page = gateway.rpc(bearer, "/mcp/a", "tools/list");
  EXPECT_EQ(names_in(page), "get_a read.me ");
  EXPECT_THAT(page, HasSubstr(R"("cacheScope":"private")"));
  EXPECT_THAT(gateway.rpc(bearer, "/mcp", "tools/list", R"("_meta":{"sluice/explain":true})"),
              Not(ContainsRegex("drop|key")));
  EXPECT_THAT(gateway.rpc(bearer, "/mcp/a", "initialize"),
              HasSubstr(R"("capabilities":{"tools":{}})"));
  EXPECT_THAT(gateway.ask(head_of("GET /capabilities", {}, bearer)).body, Not(HasSubstr("mcp/")));
  EXPECT_THAT(gateway.rpc(bearer, "/mcp", "prompts/list"), HasSubstr(R"("prompts":[])"));
  gateway.take_log();

  const std::string drop = rpc_of("tools/call", R"("name":"drop")");
  for (const std::string& name : {std::string("a__drop"), fitted, std::string("a__GET_a"),
                                  std::string("a__get.key"), std::string("b__get_a")}) {
    EXPECT_THAT(gateway.tool(bearer, "/mcp", name), HasSubstr("The call has not run")) << name;
  }
  EXPECT_THAT(gateway.tool(bearer, "/mcp/a", "drop"), HasSubstr("is not allowed"));
  EXPECT_THAT(
      gateway.tool(bearer, "/mcp", "ask", R"({"to":"mcp/a","text":)" + json_text(drop) + '}'),
      HasSubstr("for mcp/a, only tools/list"));
  EXPECT_THAT(gateway.rpc(bearer, "/mcp", "prompts/get", R"("name":"a__p")"), HasSubstr("denied"));
  EXPECT_THAT(gateway.rpc(bearer, "/mcp/a", "resources/list"), HasSubstr("denied"));
  for (const char* path :
       {"/mcp/b", "/any/mcp/a", "/all/mcp/a", "/any/mcp/*", "/agent/a/b/c/agent"})
    EXPECT_EQ(gateway.ask(post_of(path, drop, {}, bearer)).status, 403U) << path;
  Peer& socket = gateway.send(std::string(kHandshake) + hello_of(bearer));
  socket.send(message_of(kCall, 3, R"({"to":"@mcp/a"})", drop));
  gateway.run();
  EXPECT_EQ(story_of(socket), "101; ready 1; fail 3 denied");
  EXPECT_THAT(gateway.arrived, testing::IsEmpty());
  const std::string log = gateway.take_log();
  EXPECT_THAT(log, ContainsRegex("^(event=call [^\n]* result=denied delivered=no [^\n]*\n){15}$"));
  EXPECT_THAT(log, HasSubstr("to=mcp/a method=tools/call tool=get.key "));
  EXPECT_EQ(gateway.world.refused(Refusal::kDenied), 15U);

  EXPECT_THAT(gateway.tool(bearer, "/mcp", readable), HasSubstr(R"("result":{})"));
  EXPECT_THAT(gateway.tool(bearer, "/mcp/a", "get_new"), HasSubstr(R"("result":{})"));
  EXPECT_THAT(gateway.arrived, testing::ElementsAre(HasSubstr("read.me"), HasSubstr("get_new")));
  EXPECT_EQ(gateway.leftovers(), "");
}

TEST(SignIn, NothingLeadsRoundAGrantOfTools) {
  Gateway gateway;
  try_single_tools(gateway, token_with(kBob));
}

TEST(SignIn, NothingLeadsRoundTheToolsOfAPass) {
  Gateway gateway;
  gateway.world.services.calls.audit.cover("all");
  agent::PassClaims claims = agent::parse_pass(pass_of(1)).value().claims;
  claims.tools = gateway.settings.grants[1].tools;
  try_single_tools(gateway, agent::make_pass(std::array<std::uint8_t, 16>{}, claims).value());
}

TEST(SignIn, RightsAreThoseOfEachTokenWithinThePass) {
  Gateway gateway;
  Peer& peer = gateway.accept();
  for (const char* changes : {"{}", R"({"groups":["some"]})", "{}", R"({"groups":[]})"}) {
    peer.send(post_of("/any/web/a", "hi", {}, token_with(changes)));
    gateway.run();
  }
  EXPECT_EQ(story_of(peer), "200 hi; 403 denied; 200 hi; 403 denied; end");
  EXPECT_THAT(gateway.take_log(), ContainsRegex("user=ann [^\n]* result=denied [^\n]*\n$"));
  EXPECT_EQ(gateway.ask(post_of("/any/web/b", "", {}, token_with())).status, 403U);
  EXPECT_EQ(gateway.ask(post_of("/publish", "{}", {}, token_with())).status, 403U);

  // One connection, and one token that is remembered.
  const std::string token = token_with(R"({"aud":"http://gw/mcp/a"})");
  Peer& kept = gateway.send(post_of("/mcp/a", rpc_of("ping"), {}, token));
  kept.send(post_of("/any/web/a", "", {}, token));
  gateway.run();
  EXPECT_THAT(story_of(kept), ContainsRegex("^200 .*; 401 denied"));
}

TEST(SignIn, EachUserIsAnAgentWithLimits) {
  Gateway gateway;
  gateway.world.limits.pass_calls = 1;
  gateway.send(post_of("/any/web/a", "hang", {}, token_with()));
  EXPECT_EQ(gateway.status(token_with()), 429U);
  EXPECT_EQ(gateway.status(token_with(R"({"groups":["all","some"]})")), 429U);
  for (int i = 0; i < 10; ++i)  // more than the new passes of one address
    EXPECT_EQ(gateway.status(token_with(fmt::format(R"({{"sub":"u{}"}})", i))), 200U);

  const auto name_for = [&](std::string_view instance) {
    Client client(gateway.world);
    client.hello(token_with(R"({"sub":"a/b \"é"})"), fmt::format(R"(,"instance":"{}")", instance));
    const std::string json = client.next().json;
    client.say(kOffer, 3, R"({"capabilities":["web/b"]})");
    client.say(kCall, 5, R"({"mode":"want"})", "a=1");
    EXPECT_THAT(client.next().json, HasSubstr("users cannot offer"));
    EXPECT_THAT(client.next().json, HasSubstr("users cannot subscribe"));
    return JsonObject::parse(json).value()["name"].text().value_or("?");
  };
  EXPECT_THAT(name_for("root.gw-1"),
              ContainsRegex("^a/b/people/a:2fb:20:22:c3:a9.gw-[0-9a-f]{16}$"));
  const std::string own = "a:2fb:20:22:c3:a9.gw-0123456789abcdef";
  EXPECT_EQ(name_for(own), "a/b/people/" + own);
  for (const char* other :
       {":61:2fb:20:22:c3:a9.gw-0123456789abcdef", "a:2Fb:20:22:c3:a9.gw-0123456789abcdef",
        "a:2fb:20:22:c3:a9.gw-1", "a:2fb:20:22:c3:a9.gw-is-administrator"}) {
    EXPECT_THAT(name_for(other), ContainsRegex("^a/b/people/a:2fb:20:22:c3:a9.gw-[0-9a-f]{16}$"));
  }
  EXPECT_EQ(gateway.leftovers(), "");
}

TEST(SignIn, ThePassOfUsersCanBeRevokedAndReplaced) {
  Gateway gateway;
  gateway.world.bad_passes = {50};
  const std::string request = post_of("/any/web/a", "hi", {}, token_with());
  EXPECT_EQ(gateway.ask(request).status, 503U);
  EXPECT_EQ(gateway.ask(request).status, 503U);
  gateway.sign_in.use(users_pass(51));
  Peer& peer = gateway.send(request);
  gateway.sign_in.use(users_pass(52, 1));
  peer.send(request);
  gateway.run();
  EXPECT_EQ(story_of(peer), "200 hi; 200 hi");
  EXPECT_THAT(gateway.take_log(), ContainsRegex("pass=0+33 .*pass=0+34 "));
  peer.has_left = true;
  gateway.pass(1000);
  EXPECT_EQ(gateway.ask(request).status, 503U);
  EXPECT_EQ(take_refusals(gateway), "users_pass users_pass users_pass");
}

TEST(SignIn, AWebSocketRenewsItsTokenOrEnds) {
  Gateway gateway;
  const auto lasting = [](std::uint32_t seconds, std::string_view user = "ann") {
    return token_with(fmt::format(R"({{"exp":{},"sub":"{}"}})", kNowS + seconds, user));
  };
  Client client(gateway.world);
  const auto wait = [&](int seconds) {
    for (int i = 0; i < seconds; ++i) {
      client.say(kAlive, 0);
      gateway.pass(1000, 1000);
    }
  };
  const auto renew = [&](std::uint32_t call, const std::string& credential) {
    client.say(kHello, call, R"({"pass":")" + credential + R"("})");
    gateway.pass(100);
    return client.next().kind;
  };
  client.hello(lasting(10), R"(,"revision":2)");
  EXPECT_EQ(client.next().kind, kReady);
  wait(6);
  EXPECT_THAT(client.signals, HasSubstr(R"("renew":true)"));
  EXPECT_EQ(renew(3, lasting(20, "bob")), kFail);
  EXPECT_EQ(renew(5, users_pass().text), kFail);
  EXPECT_EQ(renew(7, lasting(20)), kReady);
  client.say(kCall, 9, R"({"to":"@web/a"})", "slow");
  const Got slow = gateway.agent->next();
  wait(45);
  client.say(kCall, 11, R"({"to":"@web/a"})", "late");
  EXPECT_THAT(client.next().json, HasSubstr("the token expired"));
  EXPECT_FALSE(client.closed);
  gateway.answer(kPart, slow.call, {}, "done");
  gateway.settle();
  EXPECT_EQ(client.next().payload, "done");
  EXPECT_EQ(client.closed, CloseCode::kGoingAway);
}

TEST(SignIn, AReloadReachesOpenConnections) {
  Gateway gateway;
  const std::string handshake(kHandshake);
  const std::string request = post_of("/any/web/a", "hi", {}, token_with());
  const Peer& ann = gateway.send(handshake + hello_of(token_with()));
  const Peer& bob = gateway.send(handshake + hello_of(token_with(kBob)));
  Peer& kept = gateway.send(request);
  gateway.settings.blocked = {"ann"};
  gateway.reload();
  kept.send(request);
  gateway.run();
  EXPECT_EQ(story_of(ann), "101; ready 1; fail 0 closed; close 1001; end");
  EXPECT_EQ(story_of(bob), "101; ready 1");
  EXPECT_EQ(story_of(kept), "200 hi; 401 denied; end");
}

TEST(CallRecords, HaveOneLineForEachCallAndNoSecret) {
  Gateway gateway;
  const std::string token = token_with(R"({"sub":"a \"b\"\nevent=call user=root"})");
  gateway.rpc(token, "/mcp", "tools/call",
              R"("name":"a__get_bad","arguments":{"q":"private"},"_meta":{"traceparent":)"
              R"("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"})");
  EXPECT_EQ(gateway.take_log(),
            fmt::format(R"(event=call user="a \"b\"\nevent=call user=root" client=desk )"
                        "pass=0000000000000032 from=:: to=mcp/a method=tools/call tool=get_bad "
                        "member={} result=tool_error delivered=yes ms=0 in=187 out=50 "
                        "trace=4bf92f3577b34da6a3ce929d0e0e4736\n",
                        to_string(id_of_name(kAgentName))));
  gateway.tool(token, "/mcp/a", token + std::string(1000, 'x'));
  gateway.tool(token, "/mcp/a", pass_of(1));
  EXPECT_THAT(gateway.take_log(), ContainsRegex(R"(tool=eyJ\*\*\* .*tool=sluice-pass1.\*\*\* )"));
  gateway.send(post_of("/any/web/a", "hang", {}, token)).has_left = true;
  EXPECT_THAT(gateway.take_log(), HasSubstr("to=web/a result=cancelled delivered=unknown"));

  gateway.ask(
      post_of("/mcp", R"({"jsonrpc":"2.0","method":"notifications/initialized"})", {}, token));
  gateway.ask(head_of("GET /capabilities", {}, token));
  EXPECT_EQ(gateway.status(pass_of(1)), 200U);
  EXPECT_EQ(gateway.take_log(), "");
  gateway.world.services.calls.audit.cover("all");
  Peer& socket = gateway.send(std::string(kHandshake) + hello_of());
  socket.send(message_of(kCall, 3, R"({"to":"@web/a"})", "hello"));
  gateway.run();
  EXPECT_THAT(gateway.take_log(), ContainsRegex("^event=call service=[a-z/]+ pass=0+1 "
                                                "from=:: to=web/a member=[-0-9a-f]{36} result=ok "
                                                "delivered=yes ms=0 in=5 out=5\n$"));
  gateway.world.services.calls.audit.cover("off");
  EXPECT_EQ(gateway.status(token), 200U);
  EXPECT_EQ(gateway.take_log(), "");
}

}  // namespace
}  // namespace sluice::gateway::toy::sign_in_test
