// The content type and framing of replies to plain HTTP calls.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/unit/dataplane/gateway/scripted_exchange.hpp"

namespace sluice::gateway::scripted::reply_body_test {
namespace {

HttpRequest json_request(const char* accept) {
  HttpRequest request;
  request.method = "POST";
  request.path = "/any/a";
  request.headers = {{"content-type", "application/json"}, {"accept", accept}};
  return request;
}

// Returns the subtype and the body.
std::string response_to(const std::vector<std::string>& chunks, const char* accept = "*/*") {
  ScriptedCaller fleet;
  Client client(fleet, route_of("/any/a"), json_request(accept));
  for (const std::string& chunk : chunks)
    fleet.calls.at(0).reply(chunk, &chunk == &chunks.back());
  EXPECT_EQ(client.ends, 1);
  return client.type.substr(client.type.find('/') + 1) + ' ' + client.body;
}

TEST(HttpReplyBody, OnlyJsonIsLabelledAsJson) {
  for (const std::string text : {"{}", " [1, {}]\n", "7", "null", "\"a\""})
    EXPECT_EQ(response_to({text}), "json " + text);
  for (const std::string text :
       {"", "hello", "{}{}", "1,2", "1],[2", "1,", "1 2", "[NaN]", "{", "\"\xff\""})
    EXPECT_EQ(response_to({text}), "octet-stream " + text);
  EXPECT_EQ(response_to({"[", "{}", ",{}", "]", ""}), "json [{},{}]");
  EXPECT_EQ(response_to({"{}", ""}), "json {}");
  EXPECT_EQ(response_to({"[", "oops", ""}), "octet-stream [oops");
}

TEST(HttpReplyBody, AClientThatAcceptsOnlyJsonGetsThatLabelOnAStream) {
  EXPECT_EQ(response_to({"\n", "{}"}, "application/json"), "json \n{}");
  EXPECT_EQ(response_to({"\"a", "b\""}, "application/json"), "json \"ab\"");
  EXPECT_EQ(response_to({"{}", "{}"}, "application/json"), "json {}\n{}");
  EXPECT_EQ(response_to({"a", "b"}, "application/json, */*"), "octet-stream ab");
  EXPECT_EQ(response_to({"ab"}, "application/json"), "octet-stream ab");
}

TEST(HttpReplyBody, ALongDocumentKeepsItsLabel) {
  const std::string start = R"({"a\"]":[true,-1e3,")" + std::string(300'000, 'x');
  EXPECT_TRUE(response_to({start, "\"]}", "\n"}) == "json " + start + "\"]}\n");
  EXPECT_TRUE(response_to({"[INFO " + start, ""}).starts_with("octet-stream "));
  for (const char* end : {"\"]", "\"]}{}"})
    EXPECT_TRUE(response_to({start, end}).ends_with(start + end)) << end;
}

TEST(HttpReplyBody, OnlyAdjacentDocumentsAreSeparated) {
  EXPECT_EQ(response_to({"{}", "[]", "{}", ""}), "octet-stream {}\n[]\n{}");
  EXPECT_EQ(response_to({"{}\n", "{}\n", ""}), "octet-stream {}\n{}\n");
  EXPECT_EQ(response_to({"1", "2", "{}", "{}"}), "octet-stream 12{}{}");
  EXPECT_EQ(response_to({"{}", "{}"}, "application/octet-stream"), "octet-stream {}{}");
}

TEST(HttpReplyBody, EveryLineOfNdjsonParses) {
  const char* accept = "application/x-ndjson";
  EXPECT_EQ(response_to({"{\n}", " 7", "a b", ""}, accept), "x-ndjson {}\n\" 7\"\n\"a b\"\n");
  EXPECT_EQ(response_to({"{}"}, accept), "x-ndjson {}\n");
  EXPECT_EQ(response_to({"{}\r\n[1", "]\n\n[2", "]"}, accept), "x-ndjson {}\n[1]\n[2]\n");
  EXPECT_EQ(response_to({"\xff", "a"}, accept),
            "octet-stream \xff"
            "a");
}

TEST(HttpReplyBody, ASlowStreamIsNotHeldBack) {
  for (const char* chunk : {"{}", "[1,"}) {
    ScriptedCaller fleet;
    Client client(fleet, route_of("/any/a"), json_request("*/*"));
    fleet.calls.at(0).reply(chunk, false);
    fleet.clock.set(fleet.clock.now_ns() + kNsPerSecond, 0);
    fleet.clock.run();
    EXPECT_EQ(client.body, chunk);
    EXPECT_EQ(client.type, *chunk == '[' ? "application/json" : "application/octet-stream");
  }
}

}  // namespace
}  // namespace sluice::gateway::scripted::reply_body_test
