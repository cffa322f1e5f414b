// The tools of an App: the list of all its replicas, and the routes of a call.
#include <gtest/gtest.h>

#include "dataplane/gateway/mcp/entries.hpp"
#include "sdk/core/engine/tool_call.hpp"
#include "tests/unit/dataplane/gateway/mcp_messages.hpp"

namespace sluice::gateway::scripted::mcp_apps_test {
namespace {

std::string function_tool(std::string_view name, std::string_view function) {
  return fmt::format(R"({{"name":"{}","_meta":{{"sluice/function":"{}"}}}})", name, function);
}

// The list of a replica whose tools have one letter each.
std::string version(std::string_view letters) {
  std::vector<std::string> all;
  for (const char letter : letters)
    all.push_back(function_tool(std::string(1, letter), fmt::format("shop/{}", letter)));
  return result(
      fmt::format(R"({{"tools":{},"_meta":{{"sluice/digest":"{}"}}}})", json_array(all), letters));
}

class GatewayApps : public ::testing::Test {
 protected:
  const Asked& latest() {
    for (int turn = 0; turn < 3; ++turn)
      fleet_.clock.pass(0);
    return fleet_.calls.back();
  }
  void fail(sluice_reason reason, sluice_delivered delivered = SLUICE_NOT_DELIVERED) {
    latest().on_reply(
        std::unexpected(Failure{.reason = reason, .delivered = delivered, .detail = "failed"}));
  }
  // Two replicas send their lists. If the second one is empty, its replica is silent.
  void send_lists(const std::string& first, const std::string& second) {
    latest().reply(first);
    const Asked& all = latest();
    ASSERT_EQ(all.to, "*mcp/shop");
    fleet_.lookups.back().list({"mcp/shop"});
    all.reply(first, false);
    all.on_reply(Part{.data = second, .from = second_, .is_last = second.empty()});
    EXPECT_FALSE(all.is_open);
    latest();
  }
  std::string listed(const std::string& first, const std::string& second) {
    const Client client(fleet_, serve_mcp, old_request("/mcp/shop", "tools/list"));
    latest().reply(first);
    send_lists(first, second);
    return names_in(client);
  }
  Client call(std::string_view name) {
    return {fleet_, serve_mcp,
            old_request("/mcp/shop", "tools/call", fmt::format(R"({{"name":"{}"}})", name))};
  }

  ScriptedCaller fleet_;
  const Id second_ = id_of_name("a/b/c/2");
};

TEST_F(GatewayApps, AListNamesOnlyTheFunctionThatFitsItsTool) {
  const auto accepted = [](std::string_view name, std::string_view function) {
    const std::string json = result(function_tool(name, function));
    return mcp::read_entry("shop", mcp::ListKind::kTools, JsonObject::parse(json).value()["result"])
        ->function;
  };
  EXPECT_EQ(accepted("a_b", "shop/a/b"), "shop/a/b");
  EXPECT_EQ(accepted("shop", "shop"), "shop");
  EXPECT_EQ(accepted("a", "bank/a"), "");
  EXPECT_EQ(accepted("a", "shop/b"), "");
  EXPECT_EQ(accepted("*", "shop/*"), "");
  EXPECT_EQ(accepted("a or bank", "shop/a or bank"), "");
}

TEST_F(GatewayApps, ASilentReplicaKeepsItsToolsForAMinute) {
  EXPECT_EQ(listed(version("ab"), version("bc")), "a b c ");
  EXPECT_EQ(listed(version("ab"), ""), "a b c ");
  fleet_.clock.pass(61 * kNsPerSecond);
  EXPECT_EQ(listed(version("ab"), ""), "a b ");
}

TEST_F(GatewayApps, TheFirstCallIsRedirectedToItsFunction) {
  const Client first = call("b");
  EXPECT_EQ(latest().type, agentlib::tool_call::kRoutableType);
  latest().on_reply(std::unexpected(Failure{
      .reason = SLUICE_REFUSED, .detail = "route this call to the tool's function", .code = 421}));
  send_lists(version("a"), version("b"));
  EXPECT_EQ(latest().function, "shop/b");
  const Client second = call("a");
  EXPECT_EQ(latest().function, "shop/a");
}

TEST_F(GatewayApps, AnUnreachableFunctionFallsBackToAReplicaWithTheTool) {
  listed(version("a"), version("ab"));
  const Client first = call("b");
  fail(SLUICE_UNREACHABLE);
  EXPECT_EQ(latest().member, second_);
  latest().reply(result("{}"));
  EXPECT_EQ(at(first.body, {"result"}), "{}");
  const Client second = call("b");
  EXPECT_EQ(latest().member, second_);
  fleet_.clock.pass(10 * kNsPerSecond);
  const Client third = call("b");
  EXPECT_EQ(latest().function, "shop/b");
}

TEST_F(GatewayApps, AReplicaOfAnEarlierReleaseGetsItsOwnTools) {
  EXPECT_EQ(listed(version("a"), tools(tool("old"))), "a old ");
  const Client client = call("old");
  EXPECT_EQ(latest().member, second_);
  EXPECT_EQ(latest().function, "");
}

TEST_F(GatewayApps, ACallThatMayHaveRunIsNotRepeated) {
  listed(version("a"), version("a"));
  const Client lost = call("a");
  fail(SLUICE_UNREACHABLE, SLUICE_MAYBE_DELIVERED);
  EXPECT_EQ(lost.ends, 1);
  const Client invalid = call("a");
  latest().reply(R"({"error":{"code":-32602,"message":"no such file"}})");
  EXPECT_EQ(invalid.ends, 1);
}

TEST_F(GatewayApps, AnUnknownToolRefreshesTheListOnce) {
  listed(version("a"), version("a"));
  const Client client = call("b");
  send_lists(version("a"), version("a"));
  latest().reply(R"({"error":{"code":-32602,"message":"this replica has no tool 'b'"}})");
  EXPECT_EQ(at(client.body, {"error", "code"}), "-32602");
}

}  // namespace
}  // namespace sluice::gateway::scripted::mcp_apps_test
