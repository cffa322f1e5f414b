// What a gateway does when a token, a key or the users' pass changes while it is in use, and what
// refused callers cost and leave in the record.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "config/tool_passes.hpp"
#include "dataplane/gateway/agents/agent.hpp"
#include "tests/unit/dataplane/gateway/sign_in_gateway.hpp"

namespace sluice::gateway::toy::sign_in_life_test {
namespace {

using sign_in_test::Gateway;
using sign_in_test::kBob;
using testing::ContainsRegex;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;

constexpr std::string_view kClosed = "101; ready 1; fail 0 closed; close 1001; end";
constexpr std::array<std::uint8_t, 16> kTenantKey{};

std::string token_for_2_s() {
  return token_with(fmt::format(R"({{"exp":{}}})", kNowS + 2 - Token::kLeewayS));
}

const Peer& open_socket(Gateway& gateway, const std::string& bearer) {
  return gateway.send(std::string(kHandshake) + hello_of(bearer));
}

TEST(Refusals, CutLongTextsBeforeTheyMaskThem) {
  const auto long_with = [](std::string text) {
    while (text.size() < (8U << 20))
      text += text;
    return text;
  };
  // Masking all of these would take longer than the test may.
  const std::string tokens = long_with("eyJa.eyJ ");
  EXPECT_THAT(cited_text(tokens), testing::StartsWith("'eyJ*** eyJ*** "));
  EXPECT_LE(without_credentials(tokens).size(), 4096U);
  const std::string detail = detail_of({.detail = long_with("sluice-pass1.a ")});
  EXPECT_THAT(detail, testing::StartsWith("sluice-pass1.*** sluice-pass1.*** "));
  EXPECT_EQ(detail.size(), std::size_t{SLUICE_MAX_ERROR_BYTES});
  EXPECT_EQ(detail_of({.detail = long_with(pass_of(1))}), "sluice-pass1.***");
  EXPECT_EQ(for_record(tokens).size(), 257U);
}

TEST(SignIn, ATokenIsCheckedAgainAfterTheBody) {
  const auto story_with = [](const std::string& token, void (*change)(Gateway&)) {
    Gateway gateway;
    const std::string request = post_of("/any/web/a", "hi", {}, token);
    Peer& peer = gateway.send(request.substr(0, request.size() - 1));
    change(gateway);
    gateway.reload();
    gateway.pass(2500);
    peer.send("i");
    gateway.run();
    return fmt::format("{}: {} {}", story_of(peer), gateway.arrived.size(), take_refusals(gateway));
  };
  const std::string token = token_with();
  EXPECT_EQ(story_with(token_for_2_s(), [](Gateway&) {}), "401 denied: 0 token_ended");
  EXPECT_EQ(story_with(token, [](Gateway& one) { one.settings.blocked = {"ann"}; }),
            "401 denied: 0 bad_token");
  EXPECT_EQ(story_with(token, [](Gateway& one) { one.settings.grants[0].call = {"mcp/a"}; }),
            "503 closed: 0 closing");
  EXPECT_EQ(story_with(token, [](Gateway& one) { one.settings.blocked = {"eve"}; }), "200 hi: 1 ");
}

TEST(SignIn, AWithdrawnKeyEndsItsWebSockets) {
  const SigningKey next;
  for (const char* id : {R"("kid":"3",)", R"("kid":"1",)"}) {  // it is gone, or replaced
    Gateway gateway;
    const auto publish = [&](std::vector<std::string> keys) {
      gateway.reload();
      gateway.settle();
      gateway.keys = std::move(keys);
      gateway.give_keys();
      gateway.run();
    };
    const Peer& old = open_socket(gateway, token_with());
    publish({gateway.keys[0], next.jwk(R"("kid":"2",)")});
    const Peer& young =
        open_socket(gateway, next.sign(R"({"alg":"ES256","kid":"2"})", claims_with()));
    EXPECT_EQ(story_of(old), "101; ready 1");
    publish({next.jwk(id), gateway.keys[1]});
    EXPECT_EQ(story_of(old), kClosed);
    EXPECT_EQ(story_of(young), "101; ready 1");
  }
}

TEST(SignIn, ASubscriptionEndsWithItsToken) {
  Gateway gateway;
  const Peer& peer = gateway.send(post_of(
      "/mcp",
      rpc_of("subscriptions/listen", R"("notifications":{"toolsListChanged":true},"_meta":{)"
                                     R"("io.modelcontextprotocol/protocolVersion":"2026-07-28",)"
                                     R"("io.modelcontextprotocol/clientCapabilities":{}})"),
      "Accept: text/event-stream\r\nMcp-Protocol-Version: 2026-07-28\r\n"
      "Mcp-Method: subscriptions/listen\r\n",
      token_for_2_s()));
  const Peer& call = gateway.send(post_of("/any/web/a", "hang", {}, token_for_2_s()));
  gateway.pass(1000);
  EXPECT_THAT(story_of(peer), testing::AllOf(HasSubstr("acknowledged"), EndsWith("...")));
  gateway.pass(1500);
  EXPECT_THAT(story_of(peer), testing::AllOf(HasSubstr(R"("result")"), Not(EndsWith("..."))));
  EXPECT_EQ(story_of(call), "") << "a call goes on";
  EXPECT_EQ(gateway.leftovers(), "");
}

TEST(SignIn, ABlockedUserCostsOneSignatureAndIsRecorded) {
  Gateway gateway;
  gateway.world.limits.unknown_passes = 3;
  gateway.settings.blocked = {"ann"};
  gateway.reload();
  gateway.pass(1000);
  const std::string token = token_with();
  for (int i = 0; i < 10; ++i)
    EXPECT_EQ(story_of(gateway.send(post_of("/any/web/a", "hi", {}, token))), "401 denied; end");
  EXPECT_EQ(gateway.status(token_with(R"({"sub":"eve"})")), 200U);
  EXPECT_THAT(gateway.take_log(),
              ContainsRegex("^(event=call user=ann client=desk [^\n]* to=web/a "
                            "result=bad_token [^\n]*\n){10}event=call user=eve"));
  EXPECT_THAT(story_of(open_socket(gateway, token)), HasSubstr("fail 1 denied"));
  EXPECT_THAT(gateway.take_log(), ContainsRegex("user=ann .* to=connect result=bad_token "));
  gateway.settings.blocked.clear();
  gateway.reload();
  gateway.pass(1000);
  EXPECT_EQ(gateway.status(token), 200U);
}

TEST(SignIn, EachUserHasADefaultConversation) {
  struct Owner final : BindingOwner {
    virtual ~Owner() = default;
    void on_ready() override {}
    void on_end(const Failure& /*failure*/) override {}
  };
  Gateway gateway;
  Owner owner;
  const auto conversation_of = [&](std::string_view changes) {
    const auto token = gateway.sign_in.check(token_with(changes), "/mcp", {}, nullptr).value();
    const auto binding =
        gateway.world.pool.bind(users_pass().text, {.from = {}, .token = token}, owner).value();
    gateway.settle();
    return binding->agent().default_conversation();
  };
  EXPECT_NE(conversation_of("{}"), conversation_of(kBob));
  EXPECT_EQ(conversation_of("{}"), conversation_of(R"({"groups":["some"]})"));
}

TEST(ToolPasses, AllowNothingAtAGatewayThatKnowsNoTools) {
  agent::PassClaims claims =
      agent::parse_pass(pass_of(1, {std::string(config::kNoCall)})).value().claims;
  EXPECT_FALSE(agent::may_reach(claims, "mcp/a"));
  claims.offer = {"**"};
  EXPECT_NE(agent::lacks_for(claims, config::kNoCall), agent::Lacks::kNothing);

  Gateway gateway;
  claims.tools = {"a/get_*"};
  const std::string pass = agent::make_pass(kTenantKey, claims).value();
  EXPECT_THAT(gateway.tool(pass, "/mcp/a", "get_a"), HasSubstr(R"("result":{})"));
  EXPECT_THAT(gateway.ask(post_of("/any/web/a", "", {}, pass)).body,
              HasSubstr("may call only tools"));
}

TEST(ToolPasses, AClaimOfALaterReleaseIsRefused) {
  const agent::PassClaims claims = users_pass().claims;
  const std::string pass =
      agent::sign_claims(kTenantKey, agent::write_claims(claims) + "\xf8\x01\x01");  // field 31
  Gateway gateway;
  EXPECT_THAT(gateway.ask(post_of("/any/web/a", "", {}, pass)).body,
              HasSubstr("release does not know"));
  EXPECT_EQ(take_refusals(gateway), "bad_pass");
  EXPECT_FALSE(UsersPass::parse(pass));
}

TEST(CallRecords, SayWhatWasDeniedOrHasFailed) {
  Gateway gateway;
  EXPECT_THAT(gateway.tool(token_with(kBob), "/mcp/b", "drop"), HasSubstr("this caller may not"));
  EXPECT_THAT(gateway.take_log(), HasSubstr("to=mcp/b method=tools/call tool=drop result=denied"));

  gateway.world.services.calls.audit.cover("all");
  for (const std::string& bearer : {token_with(), pass_of(1)}) {
    gateway.send(std::string(kHandshake) + hello_of(bearer))
        .send(message_of(Kind::kOffer, 3, R"({"capabilities":["pay"]})"));
    EXPECT_THAT(gateway.take_log(), HasSubstr("to=pay method=offer result=denied delivered=no"));
  }

  for (const char* method : {"message/send", "message/stream"}) {
    gateway.accept().send(post_of("/any/web/a", rpc_of(method), {}, token_with()));
    gateway.settle();
    gateway.answer(Kind::kPart, gateway.agent->next().call, {},
                   R"({"jsonrpc":"2.0","id":7,"error":{"code":-32602,"message":"no"}})");
    EXPECT_THAT(gateway.take_log(), HasSubstr(" result=error delivered=yes")) << method;
  }
}

}  // namespace
}  // namespace sluice::gateway::toy::sign_in_life_test
