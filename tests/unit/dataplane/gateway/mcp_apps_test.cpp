// The tools of an App: the list of all its replicas, and the routes of a call.
#include <gtest/gtest.h>
#include <unistd.h>

#include <fstream>

#include "dataplane/gateway/mcp/entries.hpp"
#include "dataplane/gateway/mcp/server_lists.hpp"
#include "sdk/core/engine/common/tool_call.hpp"
#include "sluice/agent/binding.hpp"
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
    for (int turn = 0; turn < 4; ++turn) {
      fleet_.clock.pass(0);
      answer_bindings();
    }
    return fleet_.calls.back();
  }
  void answer_bindings() {
    const std::string tag = ProtobufWriter().bytes(23, "x").take().substr(0, 2);
    for (; binding_ && seen_lookups_ < fleet_.lookups.size(); ++seen_lookups_) {
      const Asked& lookup = fleet_.lookups[seen_lookups_];
      if (!lookup.is_open || !lookup.payload.starts_with(tag)) continue;
      const std::string value(1, static_cast<char>(*binding_));
      lookup.on_answer(ProtobufWriter().bytes(24, value).take());
    }
  }
  void wait_ms(std::uint64_t ms) {
    latest();
    fleet_.clock.pass(ms * kNsPerMs);
  }
  bool goes_to_server() {
    const Asked& asked = latest();
    return asked.is_open && !asked.tool.empty() && asked.function.empty() && !asked.member;
  }
  void lack_tool() {
    latest().reply(R"({"error":{"code":-32602,"data":{"sluice/unknownTool":true}}})");
  }
  void fall_back(sluice_reason reason) {
    const Client client = call("b");
    EXPECT_EQ(latest().function, "shop/b");
    fail(reason);
    EXPECT_EQ(latest().member, second_);
    latest().reply(result("{}"));
    EXPECT_EQ(at(client.body, {"result"}), "{}");
  }
  void fail(sluice_reason reason, sluice_delivered delivered = SLUICE_NOT_DELIVERED) {
    latest().on_reply(
        std::unexpected(Failure{.reason = reason, .delivered = delivered, .detail = "failed"}));
  }
  // Two replicas send their lists. If the second one is empty, its replica is silent.
  void send_lists(const std::string& first, const std::string& second) {
    wait_ms(100);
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
    send_lists(first, second);
    return names_in(client);
  }
  Client call(std::string_view name) {
    return {fleet_, serve_mcp,
            old_request("/mcp/shop", "tools/call", fmt::format(R"({{"name":"{}"}})", name))};
  }

  ScriptedCaller fleet_;
  std::optional<agent::Binding> binding_ = agent::Binding::kFree;  // A silent router has none.
  std::size_t seen_lookups_ = 0;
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
  EXPECT_EQ(latest().type, 0);
  EXPECT_TRUE(latest().payload.ends_with(agentlib::tool_call::kRoutableSuffix));
  latest().on_reply(std::unexpected(Failure{
      .reason = SLUICE_REFUSED, .detail = "route this call to the tool's function", .code = 421}));
  send_lists(version("a"), version("b"));
  EXPECT_EQ(latest().function, "shop/b");
  const Client second = call("a");
  EXPECT_EQ(latest().function, "shop/a");
}

TEST_F(GatewayApps, AnUnreachableFunctionFallsBackToAReplicaWithTheTool) {
  listed(version("a"), version("ab"));
  fall_back(SLUICE_UNREACHABLE);
  fall_back(SLUICE_UNREACHABLE);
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

TEST_F(GatewayApps, TheFirstNewReplicaIsFoundAmongThoseOfAnEarlierRelease) {
  const Client client = call("b");
  latest().reply(R"({"error":{"code":-32602,"message":"this replica has no tool 'b'"}})");
  send_lists(tools(tool("old")), version("b"));
  EXPECT_EQ(latest().function, "shop/b");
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

TEST_F(GatewayApps, ARestartOrADecliningReplicaKeepsTheRouteToTheFunction) {
  listed(version("a"), version("ab"));
  for (int round = 0; round < 2; ++round) {
    for (const sluice_reason reason : {SLUICE_DENIED, SLUICE_DENIED, SLUICE_UNREACHABLE})
      fall_back(reason);
    const Client client = call("b");
    EXPECT_EQ(latest().function, "shop/b");
    latest().reply(result("{}"));
  }
}

TEST_F(GatewayApps, ANewRuleAppliesAfter100Milliseconds) {
  listed(version("a"), version("ab"));
  const Client before = call("b");
  EXPECT_EQ(latest().function, "shop/b");
  binding_ = agent::Binding::kBound;
  wait_ms(100);
  const Client dropped = call("b");
  EXPECT_TRUE(goes_to_server());
  fail(SLUICE_DENIED);
  EXPECT_EQ(dropped.ends, 1);
  const Client passed = call("b");
  EXPECT_TRUE(goes_to_server());
  lack_tool();
  EXPECT_EQ(latest().member, second_);
}

TEST_F(GatewayApps, ASteeredCallNeverNamesAReplica) {
  binding_ = agent::Binding::kSteered;
  listed(version("a"), version("ab"));
  const Client client = call("b");
  for (int attempt = 0; attempt < 16; ++attempt) {
    if (attempt == 8) send_lists(version("a"), version("ab"));
    ASSERT_TRUE(goes_to_server());
    lack_tool();
  }
  EXPECT_EQ(at(client.body, {"error", "code"}), "-32602");
}

TEST_F(GatewayApps, ASilentOrOldRouterMayHaveAnyRule) {
  listed(version("a"), version("ab"));
  binding_.reset();
  const Client first = call("b");
  wait_ms(500);
  EXPECT_TRUE(goes_to_server());
  fleet_.lookups.back().on_answer(
      std::unexpected(Failure{.reason = SLUICE_INVALID, .detail = "unknown request"}));
  const std::size_t lookups = fleet_.lookups.size();
  wait_ms(5000);
  const Client second = call("b");
  lack_tool();
  EXPECT_TRUE(goes_to_server());
  EXPECT_EQ(fleet_.lookups.size(), lookups);
}

class GatewayAppsInOutage : public GatewayApps {
 protected:
  void SetUp() override {
    fleet_.saved_bindings().set_port(port_);
    save(2, agent::Binding::kSteered);  // The caller belongs to tenant 1.
    listed(version("a"), version("ab"));
    binding_.reset();
  }
  void TearDown() override { ::unlink(file_.c_str()); }

  void save(std::uint16_t tenant, agent::Binding binding) const {
    std::ofstream(file_) << agent::binding_file::kHeader
                         << agent::binding_file::line_of(tenant, id_of_name("mcp/shop"), binding);
  }
  // Returns the capability that a new call has gone to after `ms`.
  std::string route_after(std::uint64_t ms) {
    wait_ms(100);
    const Client client = call("b");
    wait_ms(ms);
    if (!latest().is_open) return "none";
    return goes_to_server() ? "mcp/shop" : latest().function;
  }

  const std::string port_ = fmt::format("{}gateway-{}", ::testing::TempDir(), ::getpid());
  const std::string file_ = port_ + ".bindings";
};

TEST_F(GatewayAppsInOutage, CallsGoToTheirFunctionAndOnlyTheFirstWaits) {
  EXPECT_EQ(route_after(500), "shop/b");
  for (int round = 0; round < 50; ++round)
    EXPECT_EQ(route_after(0), "shop/b");
}

TEST_F(GatewayAppsInOutage, ARuleThatIsNewerThanTheLastAnswerApplies) {
  binding_ = agent::Binding::kFree;
  EXPECT_EQ(route_after(0), "shop/b");
  binding_.reset();
  save(1, agent::Binding::kBound);
  EXPECT_EQ(route_after(500), "mcp/shop");
}

TEST_F(GatewayAppsInOutage, ARuleOfAStartingControlPlaneAppliesAfter100Milliseconds) {
  EXPECT_EQ(route_after(500), "shop/b");
  save(1, agent::Binding::kSteered);
  EXPECT_EQ(route_after(0), "mcp/shop");
}

TEST_F(GatewayAppsInOutage, AnUnreadableFileMayHideAnyRule) {
  for (const char* text : {"", "sluice-bindings 2\n", "sluice-bindings 1\n1 0"}) {
    std::ofstream(file_) << text;
    EXPECT_EQ(route_after(500), "mcp/shop");
  }
}

TEST_F(GatewayAppsInOutage, TheFileIsIgnoredFromADowngradeUntilTheNextUpgrade) {
  EXPECT_EQ(route_after(500), "shop/b");
  fleet_.lookups.back().on_answer(
      std::unexpected(Failure{.reason = SLUICE_INVALID, .detail = "unknown request"}));
  EXPECT_EQ(route_after(0), "mcp/shop");
  wait_ms(60'000);
  EXPECT_EQ(route_after(500), "mcp/shop");
  fleet_.lookups.back().on_answer(ProtobufWriter().bytes(24, std::string(1, 0)).take());
  EXPECT_EQ(route_after(500), "shop/b");
}

TEST_F(GatewayApps, UnknownToolsShareOneSurveyPer100Milliseconds) {
  listed(version("a"), version("a"));
  const std::size_t calls = fleet_.calls.size();
  const Client first = call("x");
  wait_ms(90);
  const Client second = call("y");
  wait_ms(0);
  EXPECT_EQ(fleet_.calls.size(), calls);
  wait_ms(10);
  EXPECT_EQ(fleet_.calls.size(), calls + 1);
}

TEST_F(GatewayApps, AFullCacheKeepsTheRoutes) {
  const auto huge = fleet_.list_cache().intern({}, 0, std::size_t{1} << 30);
  ASSERT_TRUE(fleet_.list_cache().is_full());
  listed(version("a"), version("a"));
  const Client client = call("a");
  EXPECT_EQ(latest().function, "shop/a");
}

}  // namespace
}  // namespace sluice::gateway::scripted::mcp_apps_test
