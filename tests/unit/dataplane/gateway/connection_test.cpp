// Requests of HTTP, the WebSocket, MCP and A2A through a Connection with the real codec. Wherever
// the network cuts them, the client gets the same.
#include <gtest/gtest.h>

#include "tests/unit/dataplane/gateway/clients.hpp"

namespace sluice::gateway::toy::connection_test {
namespace {

using enum Kind;

struct Row {
  std::string name;
  std::vector<std::string> sent;  // before each, the client waits for all that comes
  std::string story;
  std::string refusals = {};
  std::size_t uncut = 0;  // so many of `sent` go whole, because another row cuts them
};

std::string result_of(std::string_view json) {
  return fmt::format(R"({{"jsonrpc":"2.0","id":7,"result":{}}})", json);
}

// The agent echoes what it does not know.
void answer(Server& server, const Got& got) {
  const auto part = [&](std::string_view payload, bool is_last = true) {
    server.answer(kPart, got.call, {}, payload, is_last);
  };
  const std::string& text = got.payload;
  if (got.json.contains("post")) return;
  if (text == "parts" || text == "break") part("one\r\n", false);
  if (text == "break") return server.answer(kFail, got.call, R"({"detail":"no"})");
  if (text.starts_with("code "))
    return server.answer(kFail, got.call, fmt::format(R"({{"code":{}}})", text.substr(5)));
  if (text == "options") return part(got.json.substr(got.json.find(R"("mode")")));
  if (text.empty()) return part(R"({"name":"card"})");
  if (text.contains("tools/list"))
    return part(result_of(R"({"tools":[{"name":"t","inputSchema":{"type":"object"}}]})"));
  if (text.contains("progress")) part(R"({"method":"note"})", false);
  part(text.contains("tools/call") ? result_of("{}") : text, got.is_last);
}

// Returns what the client has got, and the refusals that were counted.
template <class Cut>
std::pair<std::string, std::string> play(Server& server, const Row& row,
                                         const Cut& send_in_pieces) {
  Peer& peer = server.accept();
  const auto send = [&](std::string_view piece) {
    peer.send(piece);
    for (server.settle(); !server.agent->got.empty(); server.settle()) {
      const Got got = server.agent->next();
      if (got.kind == kCall || got.kind == kPart) answer(server, got);
    }
  };
  for (std::size_t i = 0; i < row.sent.size(); ++i)
    i < row.uncut ? send(row.sent[i]) : send_in_pieces(row.sent[i], send);
  std::string story = story_of(peer);
  peer.has_left = true;
  server.pass(1);  // the engine sends only so much at one instant
  server.peers.clear();
  return {std::move(story), take_refusals(server)};
}

void try_all_cuts(const std::vector<Row>& rows) {
  for (const Row& row : rows) {
    SCOPED_TRACE(row.name);
    const std::size_t longest =
        std::ranges::max(std::span(row.sent).subspan(row.uncut), {}, &std::string::size).size();
    Server server(static_cast<std::uint16_t>(longest + 8));  // each WebSocket uses up a port
    const std::pair expected(row.story, row.refusals);
    for (std::size_t at = 0; at < longest; ++at) {
      const auto got = play(server, row, [&](std::string_view bytes, const auto& send) {
        if (at != 0 && at < bytes.size())
          send(std::exchange(bytes, bytes.substr(at)).substr(0, at));
        send(bytes);
      });
      EXPECT_EQ(got, expected) << "cut behind " << at << " bytes";
      if (got != expected) break;
    }
    const auto byte_by_byte = [](std::string_view bytes, const auto& send) {
      for (std::size_t at = 0; at < bytes.size(); ++at)
        send(bytes.substr(at, 1));
    };
    EXPECT_EQ(play(server, row, byte_by_byte), expected) << "byte by byte";
    EXPECT_EQ(server.leftovers(), "");
  }
}

constexpr std::string_view kChunked = "Transfer-Encoding: chunked\r\n";
constexpr std::string_view kEvents = "Accept: text/event-stream\r\n";

TEST(GatewayCuts, HttpCalls) {
  try_all_cuts({
      {"keep-alive",
       {post_of("/any/web/a?timeout=2&type=3&conversation=c&repeatable=1", "hi"),
        post_of("/agent/a/b/c/agent?mode=send", "hi"),
        post_of("/any/web/a?mode=post", "hi", "Connection: close\r\n")},
       "200 hi; 204; 202; end"},
      {"codes of a handler, and options",
       {post_of("/any/web/a", "code 409"), post_of("/any/web/a", "code 200"),
        post_of("/any/web/a?priority=7&wait=9&silence=9", "options"),
        post_of("/any/web/a?priority=8&wait=true", "hi"), post_of("/any/web/a?lifetime=1", "hi"),
        post_of("/any/web/a?mode=want", "a=1"), post_of("/publish", "[")},
       R"(409 refused; 502 refused; 200 "mode":"request","priority":7}; )"
       "200 hi; 200 hi; 400 invalid; 400 invalid",
       "invalid invalid"},
      {"pipelining, with a line end behind a body",
       {post_of("/any/web/a", "hi") +
        "\r\nHEAD /healthz HTTP/1.1\r\n\r\nGET /healthz HTTP/1.1\r\n\r\n"},
       "200 hi; 200; 200 ok"},
      {"chunks with an extension and a trailer",
       {head_of("POST /any/web/a", kChunked) +
        "2;a=b\r\nhi\r\nA\r\n0123456789\r\n0\r\nA: b\r\n\r\n"},
       "200 hi0123456789"},
      {"a trailer does not end the connection",
       {head_of("POST /any/web/a", kChunked) + "2\r\nhi\r\n0\r\nConnection: close\r\n\r\n"},
       "200 hi"},
      {"the host of a whole URL replaces the header, for one request",
       {post_of("http://gw/any/web/a?mode=send", "hi"),
        "GET HTTPS://gw?/mcp HTTP/1.1\r\nHost: other\r\n\r\n", head_of("GET http://other/mcp"),
        post_of("/any/web/a", "hi")},
       "204; 404 invalid; 421 invalid; 200 hi",
       "host not_found"},
      {"expect",
       {head_of("POST /any/web/a", "Expect: 100-continue\r\nContent-Length: 5\r\n"), "parts"},
       "100; 200 one\r\nparts"},
      {"events, and replies that break off",
       {post_of("/any/web/a", "parts", kEvents), post_of("/any/web/a", "break")},
       "200 data: one\ndata: \n\ndata: parts; 200 one\r\n...; end"},
      {"HTTP/1.0",
       {"POST /any/web/a HTTP/1.0\r\nHost: gw\r\nContent-Length: 5\r\nAuthorization: bearer " +
        pass_of(1) + "\r\n\r\nparts"},
       "200 one\r\nparts; end"},
  });
}

TEST(GatewayCuts, HttpRefusals) {
  const auto bare = [](std::string_view start, std::string_view headers = {}) {
    return fmt::format("{} HTTP/1.1\r\nHost: gw\r\n{}\r\n", start, headers);
  };
  try_all_cuts({
      {"that keep the connection",
       {bare("GET /"), bare("POST /mcp"), bare("POST /mcp", "Authorization: Bearer x\r\n"),
        bare("GET /mcp", "Origin: http://other\r\n"),
        bare("OPTIONS /mcp", "Origin: http://page\r\n"), bare("GET /mcp", "Host: gw\r\n"),
        bare("POST /connect"), bare("GET /connect")},
       "404 invalid; 401 denied; 401 denied; 403 denied; 204; 421 invalid; 405 invalid; 400 "
       "invalid",
       "origin host not_found method invalid no_pass bad_pass"},
      {"an unread body is no request",
       {bare("POST /mcp", "Content-Length: 25\r\n") + "GET /healthz HTTP/1.1\r\n\r\n"},
       "401 denied; end",
       "no_pass"},
      {"a length beside chunks",
       {bare("POST /mcp", "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n")},
       "400 invalid; end",
       "bad_http"},
      {"another coding",
       {bare("POST /mcp", "Transfer-Encoding: gzip, chunked\r\n")},
       "400 invalid; end",
       "bad_http"},
      {"a long body",
       {bare("POST /mcp", "Content-Length: 16777217\r\n")},
       "413 too large; end",
       "too_large"},
      {"no HTTP", {"GET /healthz HTTP/1.1\r\nA b\r\n\r\n"}, "400 invalid; end", "bad_http"},
      {"bad chunks",
       {head_of("POST /any/web/a", kChunked) + "2\r\nhi\r\nx\r\n\r\n"},
       "400 invalid; end",
       "bad_http"},
  });
}

TEST(GatewayCuts, WebSocket) {
  const std::string handshake(kHandshake);
  const std::string call = frame_head(kCall, true, 3, R"({"to":"@web/a"})") + "hi";
  std::string old_version = handshake;
  old_version.replace(old_version.find(": 13"), 4, ": 8");
  std::string two_lines = handshake;
  two_lines.insert(two_lines.find("Connection"), "Connection: keep-alive\r\nUpgrade: h2c\r\n");
  try_all_cuts({
      {"calls in fragments and in parts, and control frames",
       {handshake, hello_of(),
        masked(0x02, call.substr(0, 5)) + masked(0x89, "p") + masked(0x00, {}) +
            masked(0x80, call.substr(5)) + masked(0x8a, "unasked"),
        masked(0x88, "\x03\xe8")},
       "101; ready 1; part 3 hi; pong p; close 1000; end"},
      {"serving its own call",
       {handshake + hello_of(), message_of(kOffer, 3, R"({"capabilities":["web/w"]})"),
        message_of(kCall, 5, R"({"to":"@web/w"})", "hi"), message_of(kPart, 2, {}, "ho")},
       "101; ready 1; ready 3; call 2 hi; part 5 ho",
       "",
       1},
      {"text right behind the handshake",
       {handshake + masked(0x81, "hi")},
       "101; fail 0 invalid; close 1002; end",
       "bad_frame"},
      {"no mask", {handshake, "\x82\x02hi"}, "101; close 1002; end", "bad_frame", 1},
      {"a long hello", {handshake, "\x82\xfe\x40\x01mask"}, "101; close 1009; end", "too_large", 1},
      {"lists in two headers", {two_lines}, "101"},
      {"an old version", {old_version}, "426; end", "bad_http"},
  });
}

TEST(GatewayCuts, McpAndA2a) {
  const std::string new_call = rpc_of(
      "tools/call", R"("name":"t","_meta":{"io.modelcontextprotocol/protocolVersion":"2026-07-28",)"
                    R"("io.modelcontextprotocol/clientCapabilities":{}})");
  const std::string card = fmt::format(
      R"({{"name":"card","url":"http://gw/any/web/a/@{}/","preferredTransport":"JSONRPC",)"
      R"("security":[{{"sluice":[]}}],)"
      R"("securitySchemes":{{"sluice":{{"type":"http","scheme":"bearer"}}}}}})",
      to_string(id_of_name(kAgentName)));
  try_all_cuts({
      {"a tool of a new client",
       {post_of("/mcp/a", new_call,
                "MCP-Protocol-Version: 2026-07-28\r\nMcp-Method: tools/call\r\nMcp-Name: t\r\n")},
       "200 " + result_of("{}")},
      {"a tool of an old client, with a notification",
       {post_of("/mcp", rpc_of("tools/call", R"("name":"b__progress")"), kEvents)},
       "200 event: message\ndata: {\"method\":\"note\"}\n\nevent: message\ndata: " +
           result_of("{}")},
      {"a card, and the capabilities",
       {head_of("GET /any/web/a/.well-known/agent-card.json"),
        head_of("GET /capabilities?match=web/*")},
       "200 " + card +
           R"(; 200 {"capabilities":[{"name":"web/a","members":1}],"next":null,"silent":[]})"},
  });
}

}  // namespace
}  // namespace sluice::gateway::toy::connection_test
