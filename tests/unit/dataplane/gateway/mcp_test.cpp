// The routes that read JSON: MCP, the cards of A2A, and the list of capabilities.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "dataplane/gateway/mcp/entries.hpp"
#include "sluice/base/base64.hpp"
#include "tests/unit/dataplane/gateway/mcp_messages.hpp"

namespace sluice::gateway::scripted {
namespace {

using mcp::listed_name_of;

TEST(GatewayJson, ValuesKeepTheirText) {
  const auto object =
      JsonObject::parse(R"( {"n": 123456789012345678901234567890e-999 , )"
                        R"("\u0061":[ 1, {"x":"]"} ],"s":"\ud83d","t":"\u00fc\n"} )");
  ASSERT_TRUE(object);
  EXPECT_EQ((*object)["n"].raw(), "123456789012345678901234567890e-999");
  EXPECT_EQ((*object)["a"].raw(), R"([ 1, {"x":"]"} ])");
  EXPECT_EQ((*object)["a"].elements().value_or(std::vector<Json>(2)).at(0).number(), 1u);
  EXPECT_EQ((*object)["s"].raw(), R"("\ud83d")");
  EXPECT_FALSE((*object)["s"].text());
  EXPECT_EQ((*object)["t"].text(), "ü\n");
  EXPECT_FALSE((*object)["none"]);
  EXPECT_EQ(json_text("\"\\\x1b\xc2\x9b\xff"), "\"\\\"\\\\\\u001b\\u009b\xef\xbf\xbd\"");
}

TEST(GatewayJson, AllThatIsNotJsonIsRefused) {
  for (const char* value :
       {"01",       "1.",        "-",        "1e",          "+1",          "tru",
        "nulll",    "NaN",       R"("\x")",  R"("\u12g4")", R"("\u12")",   "\"\xff\"",
        "\"\n\"",   "[1,]",      "[1 2]",    R"(["a":1])",  "[}",          "{]",
        R"({"a"})", R"({"a":})", R"({1:1})", R"("a""b")",   R"(1"a")",     "",
        ",",        "[",         "{",        "1}{",         "1},{\"b\":1", "[[1]"}) {
    EXPECT_FALSE(JsonObject::parse(fmt::format(R"({{"a":{}}})", value))) << value;
  }
  for (const char* text :
       {"", "[]", "{", R"({"a":1)", R"({"a":{})", R"({"a":1,"\u0061":2})", "{} 1"})
    EXPECT_FALSE(JsonObject::parse(text)) << text;
  EXPECT_FALSE(JsonObject::parse(R"({"a":{"\x":1}})"));
  EXPECT_TRUE(JsonObject::parse(R"({"a":{"\ud83d\"":1}})"));
  const auto nested = [](std::size_t levels) {
    return "{\"a\":" + std::string(levels - 1, '[') + std::string(levels - 1, ']') + "}";
  };
  EXPECT_TRUE(JsonObject::parse(nested(512)));
  EXPECT_FALSE(JsonObject::parse(nested(513)));
  EXPECT_FALSE(JsonObject::parse(nested(1'000'000)));
}

TEST(GatewayMcp, BadRequestsAreRefusedOnceAndReachNoServer) {
  const auto with_body = [](std::string body) {
    return HttpRequest{"POST", "/mcp/a", {}, {}, std::move(body)};
  };
  const auto with_version = [](HttpRequest request, std::string version) {
    request.headers.emplace_back("mcp-protocol-version", std::move(version));
    return request;
  };
  struct Row {
    HttpRequest request;
    std::string code;
    Refusal refusal;
  };
  const std::string named = R"("name":"t",)";
  const std::vector<Row> rows = {
      {with_body("[{}]"), "-32600", Refusal::kInvalid},
      {with_body("{"), "-32700", Refusal::kBadJson},
      {with_body(R"({"jsonrpc":"2.0","id":null,"method":"m"})"), "-32600", Refusal::kInvalid},
      {with_body(R"({"jsonrpc":"2.0","id":1,"method":"a","method":"b"})"), "-32700",
       Refusal::kBadJson},
      {old_request("/mcp", "tools/call", R"({"name":"a","n\u0061me":"b"})"), "-32602",
       Refusal::kBadJson},
      {old_request("/mcp", "m", R"({"name":"a","Name":"b"})"), "-32602", Refusal::kBadJson},
      {with_body(R"({"params":{},"param\u017f":{}})"), "-32700", Refusal::kBadJson},
      {old_request("/mcp", "m", R"({"_meta":{"a":1,"a":2}})"), "-32602", Refusal::kBadJson},
      {with_version(old_request("/mcp", "m"), "2026-07-28"), "-32602", Refusal::kInvalid},
      {with_version(old_request("/mcp", "m"), "2099-01-01"), "-32022", Refusal::kMcpVersion},
      {old_request("/mcp", "m", fmt::format("{{{}}}", kMeta)), "-32020", Refusal::kMcpHeader},
      {new_request("/mcp", "m", {}, {{"mcp-method", "m"}}), "-32020", Refusal::kMcpHeader},
      {new_request("/mcp/a", "tools/call", named), "-32020", Refusal::kMcpHeader},
      {new_request("/mcp/a", "prompts/get", named, {{"mcp-name", "u"}}), "-32020",
       Refusal::kMcpHeader},
      {new_request("/mcp/a", "tools/call", named, {{"mcp-name", "=?base64?dA?="}}), "-32020",
       Refusal::kMcpHeader},
  };
  ScriptedCaller fleet;
  for (const Row& row : rows) {
    const Client client(fleet, serve_mcp, row.request);
    EXPECT_EQ(client.status, 400u) << row.request.body;
    EXPECT_EQ(at(client.body, {"error", "code"}), row.code) << row.request.body;
    EXPECT_EQ(client.counted, std::vector{row.refusal}) << row.request.body;
  }
  EXPECT_EQ(Client(fleet, serve_mcp, {"GET", "/mcp", {}, {}, {}}).status, 405u);
  EXPECT_EQ(Client(fleet, serve_mcp, old_request("/mcp/A", "ping")).status, 404u);
  EXPECT_EQ(Client(fleet, serve_mcp, old_request("/mcp/secret", "ping")).status, 403u);
  EXPECT_EQ(Client(fleet, serve_mcp, new_request("/mcp/a", "initialize")).status, 404u);
  EXPECT_EQ(Client(fleet, serve_mcp, old_request("/mcp/a", "subscriptions/listen")).status, 200u);
  EXPECT_TRUE(fleet.calls.empty());
}

TEST(GatewayMcp, AnOldClientIsGreetedFromTheServersDiscovery) {
  ScriptedCaller fleet;
  const Client client(fleet, serve_mcp,
                      old_request("/mcp/a", "initialize", R"({"protocolVersion":"2025-06-18"})"));
  EXPECT_EQ(fleet.calls.at(0).payload,
            fmt::format(R"({{"jsonrpc":"2.0","id":7,"method":"server/discover","params":{{{}}}}})",
                        kMeta));
  const std::string discovered =
      result(R"({"capabilities":{"tools":{"listChanged":true},"extensions":{}},)"
             R"("_meta":{"io.modelcontextprotocol/serverInfo":{"name":"s"}}})");
  fleet.calls[0].reply(discovered);
  EXPECT_EQ(client.body, R"({"jsonrpc":"2.0","id":7,"result":{"protocolVersion":"2025-06-18",)"
                         R"("capabilities":{"tools":{}},"serverInfo":{"name":"s"}}})");
  const Client fresh(fleet, serve_mcp, new_request("/mcp/a", "server/discover"));
  fleet.calls.at(1).reply(discovered);
  EXPECT_EQ(at(fresh.body, {"result", "capabilities"}), R"({"tools":{"listChanged":true}})");
}

TEST(GatewayMcp, NotificationsOrSilenceMakeEvents) {
  ScriptedCaller fleet;
  Client client(fleet, serve_mcp, new_request("/mcp/a", "subscriptions/listen"));
  EXPECT_EQ(fleet.calls.at(0).payload, client.request().body);
  client.is_reading = false;
  fleet.calls[0].reply(R"({"method":"notifications/progress"})", false);
  EXPECT_TRUE(fleet.calls[0].is_paused);
  client.handler->on_room();
  EXPECT_FALSE(fleet.calls[0].is_paused);
  fleet.calls[0].reply(result("{}"), false);
  fleet.calls[0].reply("");
  EXPECT_EQ(client.events.size(), 2u);
  EXPECT_EQ(client.ends, 1);

  const Client waiting(fleet, serve_mcp, new_request("/mcp/a", "m"));
  fleet.clock.pass(14 * kNsPerSecond);
  EXPECT_EQ(waiting.status, 0u);
  fleet.clock.pass(kNsPerSecond);
  EXPECT_EQ(waiting.status, 200u);
  const Client unknown(fleet, serve_mcp, new_request("/mcp/a", "m"));
  fleet.calls.at(2).reply(R"({"id":7,"error":{"code":-32601}})");
  EXPECT_EQ(unknown.status, 404u);
}

TEST(GatewayMcp, AFailedToolSaysWhetherItMayHaveRun) {
  ScriptedCaller fleet;
  const HttpRequest request =
      old_request("/mcp", "tools/call", R"({"name":"a__t","arguments":[1.10]})");
  for (const auto delivered : {SLUICE_NOT_DELIVERED, SLUICE_MAYBE_DELIVERED}) {
    const Client client(fleet, serve_mcp, request);
    fleet.calls.back().on_reply(
        std::unexpected(Failure{.reason = SLUICE_TIMEOUT, .delivered = delivered, .detail = "\""}));
    EXPECT_EQ(at(client.body, {"result", "isError"}), "true");
    EXPECT_EQ(client.body.contains("may have run"), delivered == SLUICE_MAYBE_DELIVERED);
  }
  EXPECT_EQ(fleet.calls[0].to, "@mcp/a");
  EXPECT_EQ(at(fleet.calls[0].payload, {"params"}),
            fmt::format(R"({{"name":"t","arguments":[1.10],{}}})", kMeta));
  for (const std::string& reply :
       {std::string("no"), result(R"({"resultType":"input_required"})")}) {
    const Client client(fleet, serve_mcp, request);
    fleet.calls.back().reply(reply);
    EXPECT_EQ(at(client.body, {"result", "isError"}), "true");
  }
}

TEST(GatewayMcp, AnOldClientCancelsOnlyACallThatIsCertainlyMeant) {
  ScriptedCaller fleet;
  const HttpRequest cancel{
      "POST",
      "/mcp/a",
      {},
      {},
      R"({"jsonrpc":"2.0","method":"notifications/cancelled","params":{"requestId":7}})"};
  const Client first(fleet, serve_mcp, old_request("/mcp/a", "m"));
  const Client second(fleet, serve_mcp, old_request("/mcp/a", "m"));
  EXPECT_EQ(Client(fleet, serve_mcp, cancel).status, 202u);
  EXPECT_TRUE(fleet.calls.at(0).is_open && fleet.calls.at(1).is_open);
  fleet.calls[1].reply(result("{}"));
  EXPECT_EQ(Client(fleet, serve_mcp, cancel).status, 202u);
  EXPECT_FALSE(fleet.calls[0].is_open);
  EXPECT_EQ(first.ends, 1);
  EXPECT_NE(at(first.body, {"error"}), "");
}

TEST(GatewayMcp, OldClientsAreToldApartByASessionThatNobodyStores) {
  ScriptedCaller fleet;
  const auto greet = [&] {
    const Client client(fleet, serve_mcp, old_request("/mcp/a", "initialize"));
    fleet.calls.back().reply(result("{}"));
    EXPECT_EQ(client.headers.at(0).first, "Mcp-Session-Id");
    return client.headers.at(0).second;
  };
  const std::string mine = greet();
  const std::string others = greet();
  const auto of = [](const std::string& session, HttpRequest request) {
    request.headers.emplace_back("mcp-session-id", session);
    return request;
  };
  HttpRequest cancel = old_request("/mcp/a", "m");
  cancel.body = R"({"jsonrpc":"2.0","method":"notifications/cancelled","params":{"requestId":7}})";

  ScriptedCaller elsewhere;  // another gateway
  const Client other(elsewhere, serve_mcp, of(others, old_request("/mcp/a", "m")));
  for (const HttpRequest& request : {of(mine, cancel), cancel, of("", cancel)})
    EXPECT_EQ(Client(elsewhere, serve_mcp, request).status, 202u);
  const Client own(elsewhere, serve_mcp, of(mine, old_request("/mcp/a", "m")));
  EXPECT_EQ(Client(elsewhere, serve_mcp, of(mine, cancel)).status, 202u);
  EXPECT_TRUE(elsewhere.calls.at(0).is_open);
  EXPECT_FALSE(elsewhere.calls.at(1).is_open);
}

TEST(GatewayMcp, DeepValuesPassOrTheirDepthIsNamed) {
  ScriptedCaller fleet;
  for (const std::size_t levels : {500U, 600U}) {
    const std::string deep = std::string(levels, '[') + std::string(levels, ']');
    const Client asking(fleet, serve_mcp,
                        old_request("/mcp/a", "m", fmt::format(R"({{"a":{}}})", deep)));
    EXPECT_EQ(asking.body.contains("more than 512 levels"), levels > 512);
    const Client client(fleet, serve_mcp, old_request("/mcp", "tools/call", R"({"name":"a__t"})"));
    fleet.calls.back().reply(result(fmt::format(R"({{"structuredContent":{{"a":{}}}}})", deep)));
    EXPECT_TRUE(client.body.contains(levels > 512 ? "more than 512 levels" : deep));
  }
}

TEST(GatewayMcp, AnAnswerGoesToTheBridgeThatHasAsked) {
  ScriptedCaller fleet;
  const Id bridge = id_of_name("a/b/c/2");
  const std::string state = fmt::format(R"("requestState":"sluice:{}:1",)", to_string(bridge));
  for (const std::string& params : {state, std::string(R"("requestState":"sluice:",)")})
    const Client client(fleet, serve_mcp, new_request("/mcp/a", "m", params));
  EXPECT_EQ(fleet.calls.at(0).member, bridge);
  EXPECT_EQ(fleet.calls.at(1).member, std::nullopt);
}

TEST(GatewayMcp, NoServerHidesAnother) {
  ScriptedCaller fleet;
  const Client client(fleet, serve_mcp, new_request("/mcp", "tools/list"));
  const Client other(fleet, serve_mcp, old_request("/mcp", "tools/list"));
  ASSERT_EQ(fleet.lookups.size(), 1u);
  fleet.lookups[0].list(
      {"mcp/Not", "mcp/a", "mcp/bad", "mcp/big", "mcp/hung", "mcp/odd", "mcp/secret"});
  fleet.clock.pass(0);
  ASSERT_EQ(fleet.calls.size(), 5u) << "clients share the lists";
  fleet.calls[0].reply(tools(tool("z"), R"(,"nextCursor":"2")"));
  fleet.calls[1].reply(tools(tool("x") + R"(,{"title":"y"})"));
  fleet.calls[2].reply(tools(tool(std::string(1 << 20, 'x')) + "," + tool("s")));
  fleet.clock.pass(0);
  EXPECT_EQ(at(fleet.calls.at(5).payload, {"params", "cursor"}), "\"2\"");
  EXPECT_EQ(fleet.calls[5].member, id_of_name("a/b/c/1"));
  fleet.calls[5].reply(tools(tool("b") + "," + tool("b")));
  fleet.clock.pass(1800 * kNsPerMs);
  fleet.calls[4].reply("no JSON");
  EXPECT_EQ(client.status, 0u);
  fleet.clock.pass(200 * kNsPerMs);
  EXPECT_EQ(names_in(client), "a__b a__z ask bad__x big__s find_capabilities ");
  EXPECT_EQ(names_in(other), names_in(client));
  EXPECT_EQ(names_in(Client(fleet, serve_mcp, old_request("/mcp", "tools/list"))),
            names_in(client));

  fleet.clock.pass(10 * kNsPerSecond);
  const Client later(fleet, serve_mcp, old_request("/mcp", "tools/list"));
  fleet.lookups.at(1).list({}, {}, "far");
  fleet.clock.pass(0);
  EXPECT_EQ(fleet.calls.size(), 10u) << "the servers of a silent router are still asked";
}

TEST(GatewayMcp, AListEndsAtACursorThatComesAgain) {
  ScriptedCaller fleet;
  const Client client(fleet, serve_mcp, new_request("/mcp", "tools/list"));
  fleet.lookups.at(0).list({"mcp/a"});
  std::string page = tool("t");
  for (int i = 0; i < 600; ++i)
    page.append(",").append(tool("t"));
  for (std::size_t i = 0; i < 2; ++i) {
    fleet.clock.pass(0);
    fleet.calls.at(i).reply(tools(page, R"(,"nextCursor":"8")"));
  }
  fleet.clock.pass(0);
  EXPECT_EQ(fleet.calls.size(), 2u);
  EXPECT_EQ(names_in(client), "a__t ask find_capabilities ");
}

TEST(GatewayMcp, NamesFitAndHeadersAgreeWithArguments) {
  EXPECT_EQ(listed_name_of("a", std::string(45, 't')), "a__" + std::string(45, 't'));
  EXPECT_EQ(listed_name_of("a", std::string(46, 't')).size(), 48u);
  EXPECT_NE(listed_name_of("a", "x.y"), listed_name_of("a", "x/y"));
  const std::string name = listed_name_of("a", "x.y");
  EXPECT_TRUE(name.starts_with("a__x_y_") && mcp::may_be_fitted(name));

  ScriptedCaller fleet;
  const auto call = [&](std::string_view value, HeaderList headers) {
    headers.emplace_back("mcp-name", "=?base64?" + to_base64(name) + "?=");
    return new_request("/mcp", "tools/call",
                       fmt::format(R"("name":"{}","arguments":{{"in":{{"n":{}}}}},)", name, value),
                       headers);
  };
  const Client first(fleet, serve_mcp, call("42.0", {{"mcp-param-count", "42"}}));
  fleet.calls.at(0).reply(
      tools(tool("x.y", R"(,"properties":{"in":{"properties":{"n":{"x-mcp-header":"Count"}}}})")));
  fleet.clock.pass(0);
  EXPECT_EQ(at(fleet.calls.at(1).payload, {"params", "name"}), "\"x.y\"");
  EXPECT_EQ(Client(fleet, serve_mcp, call("null", {})).status, 0u);
  for (const HttpRequest& wrong :
       {call("1", {}), call("1", {{"mcp-param-count", "2"}}),
        call("null", {{"mcp-param-count", "2"}}), call("1,\"n\":2", {{"mcp-param-count", "1"}})}) {
    EXPECT_EQ(Client(fleet, serve_mcp, wrong).status, 400u) << wrong.body;
  }
}

TEST(GatewayMcp, AFittedNameOutlastsAServerThatIsBusy) {
  ScriptedCaller fleet;
  const HttpRequest call = old_request(
      "/mcp", "tools/call", fmt::format(R"({{"name":"{}"}})", listed_name_of("a", "x.y")));
  const Client unknown(fleet, serve_mcp, call);
  fleet.clock.pass(2 * kNsPerSecond);
  EXPECT_EQ(unknown.ends, 0);
  fleet.clock.pass(28 * kNsPerSecond);
  EXPECT_TRUE(unknown.events.at(0).contains("has not run"));
  for (const bool answers : {true, false}) {
    fleet.clock.pass(10 * kNsPerSecond);
    const Client client(fleet, serve_mcp, call);
    if (answers) fleet.calls.back().reply(tools(tool("x.y")));
    fleet.clock.pass(2 * kNsPerSecond);
    EXPECT_EQ(at(fleet.calls.back().payload, {"params", "name"}), "\"x.y\"");
    EXPECT_GT(fleet.kept_bytes, 0u);
  }
  fleet.clock.pass(30 * kNsPerSecond);
  fleet.clock.pass(3600 * kNsPerSecond);
  EXPECT_EQ(fleet.kept_bytes, 0u);
}

TEST(GatewayMcp, AListFailsIfTheGatewayItselfRefuses) {
  ScriptedCaller fleet;
  fleet.most_kept_bytes = 10;
  HttpRequest request = old_request("/mcp", "tools/list");
  request.query = "servers=a";
  const Client client(fleet, serve_mcp, request);
  fleet.calls.at(0).reply(tools(tool("t")));
  fleet.clock.pass(0);
  EXPECT_EQ(client.status, 429u);
  EXPECT_EQ(client.counted, std::vector{Refusal::kPassMemory});
}

TEST(GatewayMcp, OldClientsGetOnlyObjectsAsStructuredOutput) {
  ScriptedCaller fleet;
  const Client list(fleet, serve_mcp, old_request("/mcp/a", "tools/list"));
  fleet.calls.at(0).reply(tools(R"({"name":"t","outputSchema":{"type":"array"}})"));
  EXPECT_EQ(at(list.body, {"result", "tools"}), "[" + tool("t") + "]");
  const Client call(fleet, serve_mcp, old_request("/mcp/a", "tools/call", R"({"name":"t"})"));
  fleet.calls.at(1).reply(result(R"({"content":[],"structuredContent":[1]})"));
  EXPECT_EQ(at(call.body, {"result"}), R"({"content":[]})");
}

TEST(GatewayCapabilities, PagesAreJoinedAndKeptForFiveSeconds) {
  ScriptedCaller fleet;
  const HttpRequest request{"GET", "/capabilities", "match=a/*", {}, {}};
  const Client client(fleet, serve_capabilities, request);
  fleet.lookups.at(0).list({"a/1", "a/secret"}, "a/secret", "far");
  fleet.clock.pass(0);
  EXPECT_TRUE(fleet.lookups.at(1).payload.ends_with("a/secret"));
  fleet.lookups[1].list({}, {}, "far");
  fleet.clock.pass(0);
  EXPECT_EQ(client.body,
            R"({"capabilities":[{"name":"a/1","members":2}],"next":null,"silent":["far"]})");
  EXPECT_EQ(Client(fleet, serve_capabilities, request).body, client.body);
  fleet.clock.pass(5 * kNsPerSecond);
  EXPECT_EQ(Client(fleet, serve_capabilities, request).status, 0u);
  EXPECT_EQ(Client(fleet, serve_capabilities, {"GET", "/capabilities", "match=a*", {}, {}}).status,
            400u);
}

TEST(GatewayCapabilities, AListGoesOnAfterANameThatThePassMaySee) {
  ScriptedCaller fleet;
  const Client client(fleet, serve_capabilities, {"GET", "/capabilities", {}, {}, {}});
  for (int page = 0; page <= 40; ++page) {
    fleet.lookups.at(page).list({page == 40 ? "open" : "secret"}, "secret");
    fleet.clock.pass(0);
  }
  EXPECT_EQ(at(client.body, {"next"}), "\"open\"");
}

TEST(GatewayCapabilities, OnePassCannotFloodTheRouter) {
  ScriptedCaller fleet;
  for (int i = 0; i < 1000; ++i) {
    const std::size_t before = fleet.lookups.size();
    const Client client(fleet, serve_capabilities,
                        {"GET", "/capabilities", "match=a" + std::to_string(i), {}, {}});
    if (fleet.lookups.size() > before) fleet.lookups.back().list({});
    EXPECT_TRUE(i < 100 || client.status == 429) << i;
  }
  EXPECT_EQ(fleet.lookups.size(), 64u);
}

TEST(GatewayCards, ACardNamesTheMemberAtTheGatewaysAddress) {
  ScriptedCaller fleet;
  const HttpRequest request{"GET",
                            "/any/poet/.well-known/agent-card.json",
                            {},
                            {{"a2a-version", "1.0"}, {"host", "other.example"}},
                            {}};
  const std::string address =
      "https://gateway.example/in/any/poet/@" + to_string(id_of_name("a/b/c/1")) + "/";
  const Client client(fleet, serve_card, request);
  EXPECT_EQ(fleet.calls.at(0).type, 0x100);
  fleet.calls[0].reply(R"({"signatures":[],"supportedInterfaces":)"
                       R"([{"url":"x","protocolBinding":"GRPC"},{"url":"y"}]})");
  EXPECT_EQ(at(client.body, {"supportedInterfaces"}), R"([{"url":")" + address + "\"}]");
  EXPECT_EQ(at(client.body, {"signatures"}) + at(client.body, {"url"}), "");
  EXPECT_EQ(at(client.body, {"securitySchemes", "sluice", "httpAuthSecurityScheme", "scheme"}),
            "\"Bearer\"");

  const Client extended(
      fleet, serve_card,
      {"POST", "/any/poet/", {}, {}, R"({"method":"agent/getAuthenticatedExtendedCard"})"});
  fleet.calls.at(1).reply(result(R"({"url":"x","preferredTransport":"GRPC"})"));
  EXPECT_EQ(at(extended.body, {"result", "url"}), json_text(address));
  EXPECT_EQ(at(extended.body, {"result", "preferredTransport"}), "\"JSONRPC\"");
  for (const std::string& bad :
       {std::string("hello"), "{\"a\":\"" + std::string(1 << 20, 'x') + "\"}"}) {
    const Client turned_away(fleet, serve_card, request);
    fleet.calls.back().reply(bad);
    EXPECT_EQ(turned_away.status, 502u);
  }
}

}  // namespace
}  // namespace sluice::gateway::scripted
