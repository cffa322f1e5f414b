// What the gateway's agents report to the router about their calls, in virtual time.
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "controlplane/registry/report_reader.hpp"
#include "tests/unit/dataplane/gateway/sign_in_gateway.hpp"

namespace sluice::gateway::toy::counting_test {
namespace {

using testing::HasSubstr;
using testing::Not;
using enum Kind;

class GatewayCounting : public testing::Test {
 protected:
  GatewayCounting() { gateway_.world.takes_reports = true; }

  // The sums of the reports so far: "NAME TOOL calls=N REASON=N; ...".
  std::string reported() {
    std::map<std::string, std::map<std::string_view, std::uint32_t>> sums;
    const auto reader = std::make_unique<CallReportReader>();
    for (const std::string& report : std::exchange(gateway_.world.reports, {})) {
      const std::span<const CallRow> rows = reader->read(report).value();
      for (const CallRow& row : rows) {
        auto& sum = sums[std::string(trimmed(fmt::format("{} {}", row.name, row.tool)))];
        sum["calls"] += row.calls;
        client_errors_ += row.client_errors;
        for (std::size_t i = 0; i < kCallFailures; ++i)
          if (row.failed[i] != 0) sum[to_string(static_cast<CallFailure>(i))] += row.failed[i];
        if (row.last_error) errors_.append(row.last_error->text) += '\n';
      }
    }
    std::string text;
    for (const auto& [key, sum] : sums) {
      text.append(text.empty() ? "" : "; ").append(key);
      for (const auto& [name, count] : sum)
        text += fmt::format(" {}={}", name, count);
    }
    return text;
  }
  std::string reported_soon() {
    gateway_.pass(10'000, 250);
    return reported();
  }
  // Returns the number of the call at the agent.
  std::uint32_t begin(const std::string& request) {
    gateway_.accept().send(request);
    gateway_.settle();
    return gateway_.agent->next().call;
  }
  void reply(std::uint32_t call, std::string_view members, bool is_last = true) {
    gateway_.answer(kPart, call, {}, fmt::format(R"({{"jsonrpc":"2.0","id":7,{}}})", members),
                    is_last);
    gateway_.settle();
  }
  static std::string tool_call(std::string_view path, std::string_view name) {
    return post_of(path, rpc_of("tools/call", fmt::format(R"("name":"{}")", name)));
  }

  sign_in_test::Gateway gateway_;
  std::uint32_t client_errors_ = 0;
  std::string errors_;
};

TEST_F(GatewayCounting, EachToolHasARowUnderItsServersName) {
  const std::string token = token_with("{}");
  gateway_.tool(pass_of(1), "/mcp/a", "get_a");
  gateway_.tool(token, "/mcp", "a__get_a");
  gateway_.tool(token, "/mcp", "a__get_bad");
  gateway_.tool(pass_of(1), "/mcp", "ask", R"({"to":"web/a","text":"hi"})");
  gateway_.rpc(token, "/mcp", "tools/list");
  gateway_.tool(pass_of(2, {"mcp/a"}), "/mcp/b", "denied");
  gateway_.ask(post_of("/agent/a/b/c/agent", "hi"));
  gateway_.ask(post_of("/any/web/*?mode=post", "hi"));
  EXPECT_EQ(reported_soon(),
            "a/b/c calls=1; mcp/a get_a calls=2; mcp/a get_bad calls=1 tool_error=1; "
            "web/* calls=1; web/a calls=1");
  gateway_.tool(token, "/mcp/a", token);
  EXPECT_EQ(reported_soon(), "mcp/a eyJ*** calls=1");
  gateway_.pass(60'000, 1000);
  EXPECT_TRUE(gateway_.world.reports.empty());
}

TEST_F(GatewayCounting, AnErrorInAReplyIsAFailureWithoutItsText) {
  reply(begin(tool_call("/mcp/a", "t")), R"("error":{"code":-32602,"message":"private"})");
  reply(begin(tool_call("/mcp/a", "u")), R"("error":{"code":"private"})");
  reply(begin(tool_call("/mcp/a", "v")), R"("private":1)");
  reply(begin(post_of("/mcp/a", rpc_of("prompts/list"))), R"("error":{"code":-32601})");
  reply(begin(post_of("/mcp/a", rpc_of("prompts/list"))), R"("error":{"code":-32603})");
  reply(begin(post_of("/any/web/a", rpc_of("message/send"))), R"("error":{"code":-32002})");
  reply(begin(post_of("/any/web/a", rpc_of("message/send"))), R"("error":{"code":-32603})");
  EXPECT_EQ(reported_soon(),
            "mcp/a calls=2 handler_error=1; mcp/a t calls=1 handler_error=1; "
            "mcp/a u calls=1 handler_error=1; mcp/a v calls=1 handler_error=1; "
            "web/a calls=2 handler_error=1");
  EXPECT_THAT(errors_, HasSubstr("JSON-RPC error -32602\n"));
  EXPECT_EQ(client_errors_, 1U);
  EXPECT_THAT(errors_, Not(HasSubstr("private")));
}

TEST_F(GatewayCounting, AnAnswerBeforeTheEndOfItsReplyIsNoCancellation) {
  const std::uint32_t call = begin(tool_call("/mcp/a", "ends"));
  reply(call, R"("result":{})", false);
  EXPECT_THAT(story_of(gateway_.peers.back()), testing::StartsWith("200 "));
  gateway_.pass(100);
  EXPECT_TRUE(gateway_.agent->got.empty());
  gateway_.answer(kPart, call);
  reply(begin(tool_call("/mcp/a", "stays")), R"("result":{})", false);
  gateway_.pass(1200);
  EXPECT_EQ(gateway_.agent->next().kind, kCancel);
  EXPECT_EQ(reported_soon(), "mcp/a ends calls=1; mcp/a stays calls=1");
}

TEST_F(GatewayCounting, ARedirectedToolCallCountsOnceInTheGatewaysTotals) {
  const auto& counters = gateway_.world.pool.counters();
  gateway_.answer(kFail, begin(tool_call("/mcp/a", "t")),
                  R"({"code":421,"detail":"route this call to the tool's function"})");
  // The gateway asks one replica for its tools, and then all replicas.
  constexpr std::uint64_t kListQueries = 2;
  for (std::uint64_t i = 0; i <= kListQueries; ++i) {
    for (int turn = 0; turn < 100 && gateway_.agent->got.empty(); ++turn)
      gateway_.pass(50, 10);
    const Got asked = gateway_.agent->next();
    ASSERT_THAT(asked.payload, HasSubstr(i < kListQueries ? "tools/list" : "tools/call"));
    reply(asked.call, R"("result":{"tools":[]})");
  }
  EXPECT_THAT(story_of(gateway_.peers.back()), testing::StartsWith("200 "));
  EXPECT_EQ(counters.calls, 1 + kListQueries);
  EXPECT_EQ(counters.failed_calls, 0U);
  EXPECT_EQ(reported_soon(), "mcp/a t calls=1");
}

TEST_F(GatewayCounting, AServerWithoutAMemberIsNamedOnceForEachCall) {
  const std::string gone = to_string(id_of_name("a/b/c/gone"));
  const std::string meta = R"("name":"t","_meta":{"io.modelcontextprotocol/protocolVersion":)"
                           R"("2026-07-28","io.modelcontextprotocol/clientCapabilities":{}})";
  for (const std::string& request :
       {tool_call("/mcp/old", "t"),
        post_of("/mcp/new", rpc_of("tools/call", meta),
                "MCP-Protocol-Version: 2026-07-28\r\nMcp-Method: tools/call\r\nMcp-Name: t\r\n"),
        tool_call("/mcp", "fitted__a_0123abcd"),
        post_of("/mcp?servers=chosen", rpc_of("tools/list")),
        post_of("/any/web/framed", rpc_of("message/send"), "A2A-Extensions: a\r\n"),
        post_of("/any/web/a/@" + gone, "hi")}) {
    gateway_.accept().send(request);
  }
  gateway_.pass(12'000);  // an idempotent question for a list is tried for 10 s
  EXPECT_EQ(reported_soon(),
            "mcp/chosen calls=1 no_member=1; mcp/fitted a_0123abcd calls=1 no_member=1; "
            "mcp/new t calls=1 no_member=1; mcp/old t calls=1 no_member=1; "
            "web/a calls=1 unreachable=1; web/framed calls=1 no_member=1");
  // The card of a client of A2A outlives its member.
  gateway_.ask(post_of("/any/web/a/@" + gone, rpc_of("message/send"), "A2A-Extensions: a\r\n"));
  EXPECT_EQ(reported_soon(), "web/a calls=1");
}

TEST_F(GatewayCounting, InspectionIsNotCounted) {
  for (const std::string& request :
       {post_of("/all/mcp/_bridges?timeout=3", ""),
        post_of("/mcp?servers=gone", rpc_of("tools/list", R"("_meta":{"sluice/explain":true})")),
        post_of("/any/web/gone/.well-known/agent-card.json", "").replace(0, 4, "GET")}) {
    gateway_.accept().send(request);
  }
  gateway_.pass(12'000);
  EXPECT_EQ(reported_soon(), "");
}

TEST_F(GatewayCounting, AnAgentReportsBeforeItEnds) {
  const auto client_with_call = [this] {
    auto client = std::make_unique<Client>(gateway_.world);
    client->hello(pass_of(1), R"(,"instance":"7")");
    client->say(kCall, 3, R"({"to":"@web/a"})", "hi");
    gateway_.run();
    return client;
  };
  gateway_.world.reports_to_lose = 2;
  client_with_call();
  gateway_.pass(150, 10);
  EXPECT_EQ(gateway_.world.pool.agents(), 1U);
  EXPECT_EQ(reported(), "web/a calls=1");

  const auto first = client_with_call();
  const auto second = client_with_call();
  EXPECT_TRUE(first->closed);
  EXPECT_EQ(reported_soon(), "web/a calls=2");

  EXPECT_EQ(gateway_.status(pass_of(2)), 200U);
  gateway_.drain();
  gateway_.settle();
  EXPECT_EQ(reported(), "web/a calls=1");
}

}  // namespace
}  // namespace sluice::gateway::toy::counting_test
