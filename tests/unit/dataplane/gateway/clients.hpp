// For the tests of connections: the requests of clients, and what they got as one line of text. Any
// thread.
#pragma once

#include <fmt/format.h>

#include <string>
#include <string_view>

#include "tests/unit/dataplane/gateway/toy_server.hpp"
#include "tests/unit/dataplane/gateway/transcript.hpp"

namespace sluice::gateway::toy {

// `headers`: each with its line end.
inline std::string head_of(std::string_view start, std::string_view headers = {},
                           const std::string& pass = pass_of(1)) {
  return fmt::format("{} HTTP/1.1\r\nHost: gw\r\nAuthorization: Bearer {}\r\n{}\r\n", start, pass,
                     headers);
}
inline std::string post_of(std::string_view path, std::string_view body,
                           std::string_view headers = {}, const std::string& pass = pass_of(1)) {
  return head_of(fmt::format("POST {}", path),
                 fmt::format("{}Content-Length: {}\r\n", headers, body.size()), pass)
      .append(body);
}
inline std::string rpc_of(std::string_view method, std::string_view params = {}) {
  return fmt::format(R"({{"jsonrpc":"2.0","id":7,"method":"{}","params":{{{}}}}})", method, params);
}
inline std::string hello_of(const std::string& pass = pass_of(1), std::string_view more = {}) {
  return message_of(Kind::kHello, 1, fmt::format(R"({{"pass":"{}"{}}})", pass, more));
}

// Of a failure it has only the reason, and of a long body the length. "end": the server sends no
// more.
inline std::string story_of(const Peer& peer) {
  constexpr std::array kKinds{"",     "hello", "offer",  "ready",  "call",
                              "part", "fail",  "cancel", "credit", "alive"};
  const auto reason_in = [](std::string_view json) {
    return JsonObject::parse(json).value_or(JsonObject())["reason"].text().value_or("?");
  };
  const auto shown = [](const std::string& body) {
    return body.size() > 1000 ? fmt::format("{} bytes", body.size()) : body;
  };
  const Transcript all(peer.received, true);
  std::string story(all.fault);
  const auto add = [&](std::string_view item) {
    story.append(story.empty() ? "" : "; ").append(trimmed(item));
  };
  for (const Response& one : all.responses) {
    const bool is_problem = one.header("Content-Type") == "application/problem+json";
    const bool is_of_beast = !one.header("Server").empty();  // its words change with its version
    add(fmt::format("{} {}{}", one.status,
                    is_problem    ? reason_in(one.body)
                    : is_of_beast ? ""
                                  : shown(one.body),
                    one.is_whole ? "" : "..."));
  }
  for (const Got& one : all.frames) {
    add(fmt::format("{} {} {}", kKinds.at(std::to_underlying(one.kind)), one.call,
                    one.kind == Kind::kFail ? reason_in(one.json) : shown(one.payload)));
  }
  for (const std::string& pong : all.pongs)
    add("pong " + pong);
  if (all.close_code) add(fmt::format("close {}", *all.close_code));
  if (peer.is_shut || !peer.connection) add("end");
  return story;
}

// The labels of all refusals since the last call, each as often as it was counted.
inline std::string take_refusals(Server& server) {
  std::string labels;
  for (std::size_t i = 0; i < kRefusals.size(); ++i) {
    for (auto& count = server.world.pool.counters().refused[i]; count != 0; --count)
      labels.append(labels.empty() ? "" : " ").append(kRefusals[i].label);
  }
  return labels;
}

}  // namespace sluice::gateway::toy
