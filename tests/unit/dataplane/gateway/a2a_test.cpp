// The calls of A2A: the form of their replies, their headers, and their way when the member of the
// card has gone.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "dataplane/gateway/a2a/frames.hpp"
#include "tests/unit/dataplane/gateway/scripted_exchange.hpp"

namespace sluice::gateway::scripted::a2a_test {
namespace {

using HeaderList = std::vector<std::pair<std::string, std::string>>;

constexpr std::string_view kTask = R"({"jsonrpc":"2.0","id":1,"result":{"id":"t"}})";
constexpr std::string_view kNotFound = R"({"jsonrpc":"2.0","id":1,"error":{"code":-32001}})";

class GatewayA2a : public testing::Test {
 protected:
  HttpRequest request_of(std::string_view method, std::string_view params = {},
                         HeaderList headers = {}) const {
    return {
        "POST",
        path,
        {},
        std::move(headers),
        fmt::format(R"({{"params":{{{}}},"method":"{}","id":1,"jsonrpc":"2.0"}})", params, method)};
  }
  Asked& last() { return fleet.calls.back(); }
  void fail_last(sluice_reason reason = SLUICE_UNREACHABLE,
                 sluice_delivered delivered = SLUICE_NOT_DELIVERED) {
    last().on_reply(
        std::unexpected(Failure{.reason = reason, .delivered = delivered, .detail = "why"}));
    fleet.clock.pass(0);
  }
  void pass(int ms) {
    for (; ms > 0; ms -= 50)
      fleet.clock.pass(50 * kNsPerMs);
  }

  ScriptedCaller fleet;
  const Id gone = id_of_name("a/b/c/gone");
  const Id other = id_of_name("a/b/c/1");  // sends all replies
  const std::string path = "/any/poet/@" + to_string(gone) + "/";
  const Route route = route_of(path);
};

TEST_F(GatewayA2a, TheMethodDecidesTheFormOfTheReply) {
  struct Row {
    std::string_view method;
    std::string accept;
    std::vector<std::string_view> parts;
    std::size_t events;
  };
  const std::string both = "application/json, text/event-stream";
  for (const Row& row : std::vector<Row>{{"SendStreamingMessage", "*/*", {kTask}, 1},
                                         {"message/stream", "application/json", {kTask, kTask}, 2},
                                         {"SubscribeToTask", "*/*", {kTask, kNotFound}, 2},
                                         {"SendMessage", both, {kTask}, 0},
                                         {"tasks/get", "text/event-stream", {kTask}, 0},
                                         {"SendStreamingMessage", both, {kNotFound}, 0},
                                         {"tasks/resubscribe", both, {kNotFound}, 1},
                                         {"OfAnExtension", both, {kTask}, 0},
                                         {"OfAnExtension", both, {kTask, kTask}, 2},
                                         {"OfAnExtension", "text/event-stream", {kTask}, 1}}) {
    SCOPED_TRACE(fmt::format("{}, {}", row.method, row.accept));
    const std::string version = row.method.contains('/') ? "0.3" : "1.0";
    const Client client(
        fleet, route,
        request_of(row.method, {}, {{"accept", row.accept}, {"a2a-version", version}}));
    for (const std::string_view part : row.parts)
      last().reply(part, false);
    last().reply({});
    EXPECT_EQ(client.events.size(), row.events);
    EXPECT_EQ(client.body, row.events == 0 ? row.parts[0] : "");
    EXPECT_EQ(client.ends, 1);
  }
}

TEST_F(GatewayA2a, ALongRequestIsRecognisedAndOtherProtocolsAreNot) {
  const std::string text = fmt::format(R"("text":"{}")", std::string(5000, 'x'));
  const HeaderList headers{{"accept", "text/event-stream"}};
  for (const auto& [method, events] : {std::pair("message/send", 0U), std::pair("AddTask", 1U)}) {
    const Client client(fleet, route, request_of(method, text, headers));
    last().reply(kTask);
    EXPECT_EQ(client.events.size(), events) << method;
  }
}

TEST_F(GatewayA2a, NewWorkGoesToAnyMemberUnlessItMayHaveRun) {
  const Client client(fleet, route, request_of("SendMessage"));
  EXPECT_EQ(last().member, gone);
  fail_last();
  EXPECT_EQ(last().to, "@poet");
  EXPECT_FALSE(last().member);
  last().reply(kTask);
  EXPECT_EQ(client.body, kTask);

  for (const auto& [params, reason, delivered] :
       {std::tuple("", SLUICE_LOST_CONTACT, SLUICE_MAYBE_DELIVERED),
        std::tuple(R"("message":{"taskId":"t"})", SLUICE_BUSY, SLUICE_NOT_DELIVERED)}) {
    const Client failing(fleet, route, request_of("SendMessage", params));
    const std::size_t calls = fleet.calls.size();
    fail_last(reason, delivered);
    EXPECT_EQ(fleet.calls.size(), calls);
    EXPECT_GE(failing.status, 500U);
  }
}

TEST_F(GatewayA2a, ATaskOrContextIsFoundAtAnotherMember) {
  struct Row {
    std::string_view method, params, question, answer;
  };
  for (const Row& row :
       {Row{"tasks/cancel", R"("id":"t")", R"("tasks/get")", kTask},
        Row{"message/send", R"("message":{"task_id":"t","contextId":"c"})", R"("id":"t")", kTask},
        Row{"tasks/pushNotificationConfig/set", R"("taskId":"t","tenant":"x")", R"("tenant":"x")",
            kTask},
        Row{"message/stream", R"("message":{"contextId":"c"})", R"("ListTasks")",
            R"({"result":{"tasks":[{"contextId":"c"}]}})"}}) {
    SCOPED_TRACE(row.method);
    const HttpRequest request = request_of(row.method, row.params);
    const Client client(fleet, route, request);
    fail_last();
    EXPECT_EQ(last().to, "*poet");
    EXPECT_TRUE(last().payload.contains(row.question)) << last().payload;
    for (const std::string_view answer : {kNotFound, std::string_view("no JSON"), row.answer}) {
      EXPECT_EQ(last().to, "*poet");
      last().reply(answer, false);
      fleet.clock.pass(0);
    }
    EXPECT_EQ(last().member, other);
    EXPECT_EQ(last().payload, request.body);
  }
}

TEST_F(GatewayA2a, ATaskWaitsForABridgeThatRestartsButAContextDoesNot) {
  for (const auto& [method, params, ms] : {std::tuple("GetTask", R"("id":"t")", 10'000),
                                           std::tuple("ListTasks", R"("contextId":"c")", 500)}) {
    const Client client(fleet, route, request_of(method, params));
    fail_last();
    pass(ms - 50);
    EXPECT_EQ(last().to, "*poet");
    pass(50);
    EXPECT_EQ(last().to, "@poet");
    last().reply(kNotFound);
    EXPECT_EQ(client.body, kNotFound);
    EXPECT_EQ(std::ranges::count(fleet.calls, true, &Asked::is_open), 0);
  }
}

TEST_F(GatewayA2a, ATaskThatTheMemberLacksIsSoughtOnce) {
  for (const bool is_elsewhere : {true, false}) {
    const Client client(fleet, route, request_of("GetTask", R"("id":"t")"));
    last().reply(kNotFound);
    fleet.clock.pass(0);
    last().reply(is_elsewhere ? kTask : kNotFound, false);
    pass(500);
    last().reply(kTask);
    EXPECT_EQ(client.body, is_elsewhere ? kTask : kNotFound);
    EXPECT_EQ(client.ends, 1);
  }
}

TEST_F(GatewayA2a, ACardIsThatOfAnyMemberOnceItsOwnHasGone) {
  for (const HttpRequest& request :
       {HttpRequest{"GET", path + ".well-known/agent.json", {}, {}, {}},
        request_of("GetExtendedAgentCard")}) {
    const Client client(fleet, route_of(request.path), request);
    fail_last();
    EXPECT_FALSE(last().member);
    last().reply(R"({"result":{}})");
    EXPECT_TRUE(client.body.contains(to_string(other))) << client.body;
  }
}

TEST_F(GatewayA2a, ExtensionsGoInAFrameOnlyToABridge) {
  const HttpRequest request =
      request_of("SendMessage", {}, {{"a2a-extensions", "a"}, {"a2a-extensions", "b"}});
  for (const unsigned status : {200U, 401U}) {
    const Client client(fleet, route, request);
    EXPECT_EQ(last().type, a2a::kHelloType);
    last().reply(a2a::kGreeting);
    EXPECT_EQ(last().type, a2a::kFramedType);
    EXPECT_EQ(last().payload,
              "{\"version\":0,\"headers\":{\"a2a-extensions\":\"a, b\"}}\n" + request.body);
    last().reply(fmt::format(R"({{"status":{},"headers":{{}}}})", status), false);
    last().reply(kTask);
    EXPECT_EQ(client.status, status == 200 ? 200U : 502U);
    EXPECT_EQ(client.body == kTask, status == 200);
  }
  const Client client(fleet, route, request);
  last().reply(R"({"name":"the card of an agent without a bridge"})");
  EXPECT_EQ(last().payload, request.body);
}

}  // namespace
}  // namespace sluice::gateway::scripted::a2a_test
