// For the tests of sign-in: a gateway with an issuer, and an agent that answers by itself. One
// thread.
#pragma once

#include "tests/unit/dataplane/gateway/clients.hpp"
#include "tests/unit/dataplane/gateway/toy_issuer.hpp"

namespace sluice::gateway::toy::sign_in_test {

inline constexpr std::string_view kBob = R"({"sub":"bob","groups":["some"]})";

struct Gateway : SignInServer {
  using SignInServer::SignInServer;

  // The agent is an MCP server that echoes all else, and does not answer "hang".
  void run() {
    for (settle(); !agent->got.empty(); settle()) {
      const Got got = agent->next();
      if (got.kind != Kind::kCall || got.payload == "hang") continue;
      std::string result;
      if (got.payload.contains("tools/list")) {
        result = R"({"cacheScope":"public","nextCursor":"","tools":[{"name":"get_a"},)"
                 R"({"name":"drop"},{"name":"read.me"},{"name":"get.key"}]})";
      } else if (got.payload.contains("server/discover")) {
        result = R"({"capabilities":{"tools":{},"prompts":{}}})";
      } else {
        arrived.push_back(got.payload);
        if (got.payload.contains("jsonrpc"))
          result = got.payload.contains("get_bad") ? R"({"isError":true})" : "{}";
      }
      answer(Kind::kPart, got.call, {},
             result.empty() ? got.payload : R"({"jsonrpc":"2.0","id":7,"result":)" + result + '}');
    }
  }
  Peer& send(const std::string& request) {
    Peer& peer = accept();
    peer.send(request);
    run();
    return peer;
  }
  Response ask(const std::string& request) {
    Peer& peer = send(request);
    peer.has_left = true;
    pass(20);
    return Transcript(peer.received).responses.at(0);
  }
  std::size_t status(const std::string& bearer) {
    return ask(post_of("/any/web/a", "hi", {}, bearer)).status;
  }
  std::string rpc(const std::string& bearer, std::string_view path, std::string_view method,
                  std::string_view params = {}) {
    return ask(post_of(path, rpc_of(method, params), {}, bearer)).body;
  }
  std::string tool(const std::string& bearer, std::string_view path, std::string_view name,
                   std::string_view arguments = "{}") {
    return rpc(bearer, path, "tools/call",
               fmt::format(R"("name":"{}","arguments":{})", name, arguments));
  }
  std::string take_log() {
    pass(20);
    return std::exchange(log, {});
  }

  std::vector<std::string> arrived;
};

}  // namespace sluice::gateway::toy::sign_in_test
