// What a client behind a proxy depends on: that a stop refuses nothing, that it learns of each end
// in its own protocol, and that a refusal names its cause.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>

#include "tests/unit/dataplane/gateway/clients.hpp"

namespace sluice::gateway::toy::proxy_test {
namespace {

using enum Kind;
using testing::HasSubstr;

Peer& client_of(Server& server, std::string_view request) {
  Peer& peer = server.accept();
  peer.send(request);
  server.settle();
  return peer;
}

void reply(Server& server, std::uint32_t call, std::string_view payload, bool is_last = true) {
  server.answer(kPart, call, {}, payload, is_last);
  server.settle();
}

using Cause = std::pair<std::string_view, std::function<void(Server&)>>;

// With the words for each. The pass must last 2 s.
std::vector<Cause> causes_of_an_end() {
  return {{"the other agent's connection closed", [](Server& server) { server.agent.reset(); }},
          {"the pass has expired", [](Server& server) { server.pass(2500); }},
          {"the gateway has stopped", [](Server& server) { server.drain(), server.give_up(); }}};
}

TEST(GatewayProxy, AStreamOfJsonRpcEndsWithAnErrorOfJsonRpc) {
  const std::string pass = pass_of(1, {}, 2);
  const std::string events = "Accept: text/event-stream\r\n";
  for (const auto& [request, name, data] :
       {std::tuple(post_of("/any/web/a", rpc_of("SubscribeToTask"), "A2A-Version: 1.0\r\n", pass),
                   "error", "google.rpc.ErrorInfo"),
        std::tuple(post_of("/any/web/a", rpc_of("message/stream"), {}, pass), "error", "delivered"),
        std::tuple(post_of("/any/web/a", rpc_of("other"), events, pass), "error", "delivered"),
        std::tuple(post_of("/mcp/a", rpc_of("prompts/list"), events, pass), "message",
                   "delivered")}) {
    for (const auto& [words, end] : causes_of_an_end()) {
      SCOPED_TRACE(request + ", " + std::string(words));
      Server server;
      const Peer& peer = client_of(server, request);
      reply(server, 2, R"({"method":"note"})", false);
      end(server);
      server.settle();
      const std::string story = story_of(peer);
      EXPECT_THAT(story, HasSubstr(fmt::format("event: {}\ndata: ", name) +
                                   R"({"jsonrpc":"2.0","id":7,"error":{"code":-32603,"message":")" +
                                   std::string(words)));
      EXPECT_THAT(story, HasSubstr(data));
    }
  }
}

TEST(GatewayProxy, AFailureOfJsonRpcIsAlsoAProblem) {
  Server server;
  const Peer& peer = client_of(server, post_of("/any/web/a", rpc_of("message/send")));
  server.agent.reset();
  server.settle();
  EXPECT_EQ(story_of(peer), "502 lost contact");
  EXPECT_THAT(peer.received, HasSubstr(R"(,"jsonrpc":"2.0","id":7,"error":{"code":-32603,)"));
}

TEST(GatewayProxy, OnlyACutReplyOfHttp10IsReset) {
  std::string request = post_of("/any/web/a", "hi", {}, pass_of(1, {}, 2));
  request.replace(request.find("1.1"), 3, "1.0");
  auto causes = causes_of_an_end();
  causes.emplace_back("", [](Server& server) { reply(server, 2, "last"); });
  for (const auto& [words, end] : causes) {
    Server server;
    const Peer& peer = client_of(server, request);
    reply(server, 2, "one", false);
    EXPECT_TRUE(peer.connection->needs_reset());  // also if the gateway is killed
    end(server);
    server.settle();
    ASSERT_TRUE(peer.is_shut);
    EXPECT_EQ(peer.connection->needs_reset(), !words.empty()) << words;
  }
}

TEST(GatewayProxy, AStoppingGatewayServesAllThatReachIt) {
  Server server;
  const std::string call = post_of("/any/web/a", "hi");
  server.state.has_stop_signal = true;
  EXPECT_EQ(story_of(client_of(server, "GET /healthz HTTP/1.1\r\n\r\n")), "503 stopping; end");
  const Peer& early = client_of(server, call);
  reply(server, 2, "ho");
  EXPECT_EQ(story_of(early), "200 ho; end");

  Peer& late = server.accept();
  const Peer& silent = server.accept();
  server.drain();
  server.pass(50, 10);
  EXPECT_TRUE(late.connection->is_busy());
  late.send(post_of("/any/web/a", "hi", {}, pass_of(2)));
  server.pass(50, 10);
  EXPECT_FALSE(silent.connection);
  reply(server, 4, "ho");
  EXPECT_EQ(story_of(late), "200 ho; end");
  EXPECT_EQ(take_refusals(server), "");
  EXPECT_EQ(server.leftovers(), "");
}

TEST(GatewayProxy, AStopDoesNotWaitForSubscriptions) {
  const std::string listen =
      post_of("/mcp/a",
              rpc_of("subscriptions/listen",
                     R"("_meta":{"io.modelcontextprotocol/protocolVersion":"2026-07-28",)"
                     R"("io.modelcontextprotocol/clientCapabilities":{}})"),
              "MCP-Protocol-Version: 2026-07-28\r\nMcp-Method: subscriptions/listen\r\n");
  Server server;
  const Peer& early = client_of(server, listen);
  EXPECT_EQ(story_of(early), "");
  server.drain();
  for (const Peer* peer : std::array<const Peer*, 2>{&early, &client_of(server, listen)})
    EXPECT_THAT(story_of(*peer), testing::EndsWith(R"(subscriptionId":7}}}; end)"));
}

TEST(GatewayProxy, AMemberThatLeavesIsGivenUpAtOnce) {
  Server server;
  const std::string call = post_of("/any/web/a/@" + to_string(id_of_name(kAgentName)), "hi");
  const Peer& open = client_of(server, call);
  server.agent->say(kOffer, 5, R"({"capabilities":[],"draining":true})");
  for (int i = 0; i < 3; ++i) {  // by its own word, by the router's, and from memory
    const Peer& peer = client_of(server, call);
    EXPECT_EQ(story_of(peer), "502 unreachable");
    EXPECT_THAT(peer.received, HasSubstr(R"("delivered":"no")"));
  }
  reply(server, 2, "ho");
  EXPECT_EQ(story_of(open), "200 ho");
}

TEST(GatewayProxy, ARefusalNamesItsCause) {
  Server server;
  const auto bare = [](std::string_view start, std::string_view headers = "Host: gw\r\n") {
    return fmt::format("{} HTTP/1.1\r\n{}\r\n", start, headers);
  };
  server.pass(1000);
  const std::string oauth = R"("error_description":"this gateway takes a pass, not OAuth)";
  for (const auto& [request, words] : std::vector<std::pair<std::string, std::string>>{
           {bare("GET /mcp", "Host: pool:81\r\n"), "'pool:81', but gateway.url is http://gw"},
           {bare("GET /mcp", "Host: gw\r\nOrigin: http://x\r\n"), "'http://x' is not in gateway"},
           {bare("GET /connect"), "has no upgrade; a proxy must"},
           {bare("GET /in/mcp"), "there is no path '/in/mcp'"},
           {bare("GET /" + pass_of(1)), "***'"},
           {bare("POST /register"), oauth},
           {bare("GET /.well-known/oauth-protected-resource/mcp"), oauth},
           {bare("POST /mcp"), R"(WWW-Authenticate: Bearer realm="sluice")"},
           {head_of("POST /mcp", {}, pass_of(1, {}, 1)),
            R"(Bearer error="invalid_token", error_description="the pass has expired: its)"}}) {
    const Peer& peer = client_of(server, request);
    EXPECT_THAT(peer.received, HasSubstr(words));
    EXPECT_EQ(Transcript(peer.received).fault, "");
  }
}

TEST(GatewayProxy, ClientsAreToldApartWithOrWithoutTheirPort) {
  for (const auto& [first, second, is_same] :
       {std::tuple("192.0.2.1", "192.0.2.1:40123", true),
        std::tuple("192.0.2.1:1", "192.0.2.1, 192.0.2.2:1", false),
        std::tuple("2001:db8::1", "[2001:db8::1]:40123", true),
        std::tuple("[2001:db8::1]:1", "[2001:db8:1::1]:1", false),
        std::tuple("unknown", "192.0.2.1, unix:", true)}) {
    // Two addresses share a limit once in 4096 gateways.
    int refusals = 0;
    for (int gateways = 0; gateways < 3; ++gateways) {
      Server server;
      server.world.settings.behind_proxy = true;
      server.world.limits.unknown_passes_per_address = 1;
      server.pass(1000);
      for (const auto& [from, pass] : {std::pair(first, 1), std::pair(second, 2)}) {
        client_of(server, post_of("/any/web/a", "hi", fmt::format("X-Forwarded-For: {}\r\n", from),
                                  pass_of(pass)));
      }
      refusals += take_refusals(server) == "unknown_passes" ? 1 : 0;
    }
    EXPECT_EQ(refusals == 3, is_same) << second;
  }
}

}  // namespace
}  // namespace sluice::gateway::toy::proxy_test
