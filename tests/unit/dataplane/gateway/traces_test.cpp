// Trace context on each route, what restricted callers get, and the gateway's spans with their
// queue, in virtual time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "tests/unit/dataplane/gateway/decoded_spans.hpp"
#include "tests/unit/dataplane/gateway/golden_rows.hpp"
#include "tests/unit/dataplane/gateway/sign_in_gateway.hpp"

namespace sluice::gateway::toy::traces_test {
namespace {

using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;
using enum Kind;

constexpr std::string_view kSampled = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
constexpr std::string_view kUnsampled = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00";
constexpr std::string_view kNewHeaders =
    "MCP-Protocol-Version: 2026-07-28\r\nMcp-Method: prompts/list\r\n";
constexpr std::string_view kNewMeta = R"("io.modelcontextprotocol/protocolVersion":"2026-07-28",)"
                                      R"("io.modelcontextprotocol/clientCapabilities":{})";

std::string header_of(std::string_view context) {
  return fmt::format("traceparent: {}\r\n", context);
}
std::string member_of(std::string_view context) {
  return fmt::format(R"("traceparent":"{}")", context);
}
std::string at(std::string_view json, std::initializer_list<std::string_view> path) {
  Json value;
  for (const std::string_view name : path)
    json = (value = JsonObject::parse(json).value_or(JsonObject())[name]).raw();
  return value.text().value_or(std::string(json));
}
std::string context_of(const Got& call) {
  return at(call.json, {"traceparent"});
}
std::string meta_of(const Got& call, std::string_view name = "traceparent") {
  return at(call.payload, {"params", "_meta", name});
}

class GatewayTraces : public testing::Test {
 protected:
  GatewayTraces() {
    spans_.post = [this](const std::vector<Span>& batch) {
      last_batch_ = batch;
      posts_.push_back(spans_in(export_request({}, batch)));
    };
  }
  ~GatewayTraces() override { spans_.post = nullptr; }

  // Returns the call that the agent gets, and answers with this result of JSON-RPC.
  Got relay(const std::string& request, std::string_view result = "{}",
            std::string_view key = "result") {
    Peer& peer = gateway_.accept();
    peer.send(request);
    gateway_.pass(30);
    Got call = gateway_.agent->next();
    if (call.kind == kCall) {
      gateway_.answer(kPart, call.call, {},
                      at(call.json, {"mode"}) == "request"
                          ? fmt::format(R"({{"jsonrpc":"2.0","id":7,"{}":{}}})", key, result)
                          : "");
    }
    gateway_.settle();
    peer.has_left = true;
    gateway_.settle();
    return call;
  }
  // The same for a frame with these further members.
  Got relay(Client& client, std::string_view members) {
    client.say(kCall, number_ += 2, fmt::format(R"({{"to":"@web/a",{}}})", members), "hi");
    Got call = gateway_.agent->next();
    gateway_.answer(kPart, call.call);
    gateway_.settle();
    return call;
  }
  std::vector<DecodedSpan> take_spans() {
    spans_.flush();
    if (posts_.empty()) return {};
    spans_.posted(0);
    return std::exchange(posts_, {}).front();
  }
  void add_spans(std::size_t count) {
    for (; count != 0; --count) {
      spans_.add({.call = {.began_ns = gateway_.world.clock.now_ns(),
                           .trace = spans_.follow(parse_traceparent(kSampled))},
                  .service = "a/b/c"});
    }
  }

  sign_in_test::Gateway gateway_{64};
  Spans& spans_ = gateway_.world.services.calls.spans;
  std::vector<std::vector<DecodedSpan>> posts_;
  std::vector<Span> last_batch_;
  std::uint32_t number_ = 3;
};

// A request on each route of HTTP.
std::vector<std::string> requests_with(const std::string& header) {
  const std::string to_agent = fmt::format("/agent/{}", kAgentName);
  const std::string ask = R"("name":"ask","arguments":{"to":"web/a","text":"hi"})";
  return {post_of("/any/web/a", "hi", header),
          post_of("/any/web/a?mode=send", "hi", header),
          post_of("/any/web/a?mode=post", "hi", header),
          post_of("/any/web/a", std::string(5000, 'x'), header),
          post_of(fmt::format("/any/web/a/@{}", to_string(id_of_name(kAgentName))), "hi", header),
          post_of(to_agent, "hi", header),
          post_of("/all/web/a", "hi", header),
          post_of("/any/web/a", rpc_of("message/send"), header),
          post_of("/any/web/a", rpc_of("agent/getAuthenticatedExtendedCard"), header),
          post_of("/mcp/a", rpc_of("initialize"), header),
          post_of("/mcp/a", rpc_of("tools/call", R"("name":"t")"), header),
          post_of("/mcp", rpc_of("tools/call", R"("name":"a__t")"), header),
          post_of("/mcp", rpc_of("tools/call", ask), header)};
}

TEST_F(GatewayTraces, EachRoutePassesTheContextOn) {
  for (const std::string& request : requests_with(header_of(kSampled)))
    EXPECT_EQ(context_of(relay(request)), kSampled) << request;
  EXPECT_TRUE(take_spans().empty());
  for (const std::string& header : {std::string(), header_of(kSampled) + header_of(kUnsampled),
                                    header_of(kSampled.substr(1)), header_of("\xff")}) {
    const Got call = relay(post_of("/any/web/a", "hi", header));
    EXPECT_EQ(call.payload + context_of(call), "hi") << header;
  }
}

TEST_F(GatewayTraces, EachRouteHasOneSpanBetweenCallerAndAgent) {
  spans_.configure(true, 0);
  for (const std::string& request : requests_with(header_of(kSampled))) {
    SCOPED_TRACE(request);
    const Got call = relay(request);
    const auto spans = take_spans();
    ASSERT_EQ(spans.size(), 1U);
    EXPECT_EQ(fmt::format("00-{}-{}-01", spans[0].trace_id, spans[0].parent), kSampled);
    EXPECT_NE(spans[0].id, spans[0].parent);
    EXPECT_EQ(context_of(call), spans[0].traceparent());
    const bool is_for_server = at(call.json, {"capability"}) == "mcp/a";
    EXPECT_EQ(meta_of(call), is_for_server ? spans[0].traceparent() : "");
  }
  const std::string card = "GET /any/web/a/.well-known/agent-card.json";
  EXPECT_EQ(context_of(relay(head_of(card, header_of(kSampled)))), kSampled);
  relay(post_of("/mcp", R"({"jsonrpc":"2.0","method":"notifications/a"})", header_of(kSampled)));
  relay(post_of("/any/web/a", "hi", header_of(kSampled), "no-pass"));
  EXPECT_TRUE(take_spans().empty());
}

TEST_F(GatewayTraces, MetaComesBeforeTheHeader) {
  for (const bool is_new : {false, true}) {
    const auto with = [&](std::string_view context, std::string_view header) {
      const std::string params =
          fmt::format(R"("_meta":{{{},"tracestate":"a=b"{}{}}},"x":1.50)", member_of(context),
                      is_new ? "," : "", is_new ? kNewMeta : "");
      const Got call = relay(post_of("/mcp/a", rpc_of("prompts/list", params),
                                     header_of(header).append(is_new ? kNewHeaders : "")));
      EXPECT_EQ(at(call.payload, {"params", "x"}), "1.50");
      return std::vector{context_of(call), meta_of(call), meta_of(call, "tracestate")};
    };
    spans_.configure(false, 0);
    EXPECT_THAT(with(kSampled, kUnsampled), ElementsAre(kSampled, kSampled, "a=b"));
    EXPECT_THAT(with("none", kSampled), ElementsAre(kSampled, kSampled, ""));
    EXPECT_THAT(with("none", "none"), ElementsAre("", "none", "a=b"));
    spans_.configure(true, 0);
    EXPECT_THAT(with(kUnsampled, kSampled), ElementsAre(kUnsampled, kUnsampled, "a=b"));
    EXPECT_TRUE(take_spans().empty());
    const auto got = with(kSampled, kUnsampled);
    const std::string own = take_spans().at(0).traceparent();
    EXPECT_THAT(got, ElementsAre(own, own, "a=b"));
  }
}

TEST_F(GatewayTraces, FramesHaveTheContextInBothDirections) {
  Client client(gateway_.world);
  client.hello(pass_of(1));
  EXPECT_EQ(context_of(relay(client, member_of(kSampled))), kSampled);
  for (const char* odd : {R"("traceparent":7)", R"("traceparent":"00-1")", R"("trace":"yes")"}) {
    const Got call = relay(client, odd);
    EXPECT_EQ(call.payload + context_of(call), "hi") << odd;
  }
  spans_.configure(true, 1);
  const Got call = relay(client, member_of(kSampled));
  EXPECT_EQ(context_of(call), take_spans().at(0).traceparent());

  // A nested call stays in the trace of its parent, also if its client knows of none.
  client.say(kOffer, number_ += 2, R"({"capabilities":["web/b"]})");
  client.got.clear();
  gateway_.send(post_of("/any/web/b", "hi", header_of(kUnsampled)));
  EXPECT_EQ(context_of(relay(client, fmt::format(R"("parent":{})", client.next().call))),
            kUnsampled);
}

TEST_F(GatewayTraces, AShareOfCallsWithoutAContextBeginsATrace) {
  spans_.configure(true, 1);
  EXPECT_EQ(context_of(relay(post_of("/any/web/a", "hi", header_of(kUnsampled)))), kUnsampled);
  const Got call = relay(post_of("/any/web/a", "hi", {}, token_with("{}")));
  const auto spans = take_spans();
  ASSERT_EQ(spans.size(), 1U);
  EXPECT_EQ(context_of(call), spans[0].traceparent());
  EXPECT_EQ(spans[0].parent, "");
  EXPECT_THAT(gateway_.take_log(), HasSubstr(" trace=" + spans[0].trace_id));
  for (const double share : {0.0, 0.25}) {
    spans_.configure(true, share);
    std::set<decltype(TraceContext::trace_id)> ids;
    for (int i = 0; i < 10'000; ++i) {
      const CallTrace trace = spans_.follow(std::nullopt);
      const TraceContext context = trace.onward.value_or(TraceContext());
      ASSERT_EQ(context.is_valid(), share > 0);
      ASSERT_EQ(context.is_sampled(), trace.has_span);
      if (trace.has_span) ids.insert(context.trace_id);
    }
    EXPECT_NEAR(static_cast<double>(ids.size()), 10'000 * share, 1200 * share);  // 7 sigma
  }
}

TEST_F(GatewayTraces, ASpanSaysWhatHasHappenedAndHasNoSecret) {
  spans_.configure(true, 1);
  const std::string member = to_string(id_of_name(kAgentName));
  const std::uint64_t began_ns = gateway_.world.clock.epoch_ns();
  relay(post_of("/any/web/a", "private"));
  const DecodedSpan span = take_spans().at(0);
  EXPECT_EQ(span.text,
            "forward web/a; kind=2; messaging.system=sluice; messaging.operation.name=forward; "
            "messaging.operation.type=process; messaging.destination.name=web/a; "
            "sluice.caller=a/b/c; sluice.member=" +
                member + "; status=0");
  EXPECT_EQ(span.began_ns, began_ns);
  EXPECT_EQ(span.ended_ns, began_ns + 30 * kNsPerMs);

  const std::string token = token_with(R"({"sub":"ann"})");
  const std::string tool = post_of("/mcp", rpc_of("tools/call", R"("name":"a__t")"), {}, token);
  relay(tool, R"({"isError":true})");
  EXPECT_EQ(take_spans().at(0).text,
            "tools/call t; kind=2; messaging.system=sluice; messaging.operation.name=forward; "
            "messaging.operation.type=process; messaging.destination.name=mcp/a; "
            "sluice.caller=a/b/people; sluice.member=" +
                member +
                "; enduser.id=ann; mcp.method.name=tools/call; jsonrpc.request.id=7; "
                "gen_ai.tool.name=t; "
                "gen_ai.operation.name=execute_tool; error.type=tool_error; sluice.delivered=yes; "
                "status=2");
  gateway_.world.services.calls.audit.cover("off");
  relay(tool);
  EXPECT_THAT(take_spans().at(0).text, Not(HasSubstr("ann")));

  relay(post_of("/any/web/b", "hi", {}, token));
  EXPECT_THAT(take_spans().at(0).text,
              EndsWith("error.type=denied; sluice.delivered=no; status=0"));
  gateway_.send(post_of("/agent/a/b/c/agent", "hang")).has_left = true;
  gateway_.settle();
  EXPECT_THAT(take_spans().at(0).text,
              testing::AllOf(StartsWith("forward; "), HasSubstr("error.type=cancelled")));
  relay(post_of("/any/%ff%0a" + pass_of(1) + "%20" + std::string(5000, 'x'), "hi"));
  const std::string odd = take_spans().at(0).text;
  EXPECT_THAT(odd, StartsWith("forward ??sluice-pass1.***"));
  EXPECT_LT(odd.size(), 770U);
}

TEST_F(GatewayTraces, SpansGoInBatchesOrAfterFiveSeconds) {
  spans_.configure(true, 0);
  add_spans(Spans::kBatch + 2);
  ASSERT_EQ(posts_.size(), 1U);
  EXPECT_EQ(posts_[0].size(), Spans::kBatch);
  spans_.posted(spans_rejected_in("\x0a\x06\x08\x03\x12\x02no"));
  gateway_.pass(4900);
  EXPECT_EQ(posts_.size(), 1U);
  gateway_.pass(200);
  ASSERT_EQ(posts_.size(), 2U);
  EXPECT_EQ(posts_[1].size(), 2U);
  spans_.posted(UINT64_MAX);
  EXPECT_EQ(spans_.exported(), Spans::kBatch - 3);
  EXPECT_EQ(spans_.dropped(), 5U);
  EXPECT_FALSE(spans_.receiver_is_away());
  gateway_.pass(60'000, 1000);
  EXPECT_EQ(posts_.size(), 2U);
  EXPECT_EQ(spans_rejected_in("{}") + spans_rejected_in("<html>") + spans_rejected_in("\x0a\xff"),
            0U);
}

TEST_F(GatewayTraces, AReceiverThatHangsCostsOnlySpans) {
  spans_.configure(true, 1);
  add_spans(5000);
  EXPECT_EQ(gateway_.status(pass_of(1)), 200U);
  EXPECT_EQ(posts_.size(), 1U);
  EXPECT_EQ(spans_.waiting(), Spans::kMostWaiting + Spans::kBatch);
  EXPECT_EQ(spans_.dropped(), 5001 - spans_.waiting());
  for (std::size_t posts = 1; posts <= 9; ++posts) {
    spans_.posted(fail(ErrorCode::kUnavailable, "no answer"));
    gateway_.pass(4000, 1000);
    ASSERT_EQ(posts_.size(), posts);
    gateway_.pass(1000, 1000);
  }
  EXPECT_EQ(spans_.dropped(), 5001U);
  EXPECT_TRUE(spans_.receiver_is_away());

  // It is found again without a call.
  ASSERT_EQ(posts_.size(), 10U);
  EXPECT_TRUE(posts_.back().empty());
  spans_.posted(0);
  EXPECT_FALSE(spans_.receiver_is_away());
}

TEST_F(GatewayTraces, AReloadTakesWhatWaitsToTheNewReceiver) {
  spans_.configure(true, 0);
  add_spans(2 * Spans::kBatch + 1);
  spans_.forget_receiver();
  EXPECT_EQ(posts_.size(), 2U);
  EXPECT_EQ(spans_.dropped(), Spans::kBatch);
  spans_.configure(false, 0);
  spans_.forget_receiver();
  add_spans(1);
  gateway_.pass(6000, 1000);
  EXPECT_EQ(posts_.size(), 2U);
  EXPECT_EQ(spans_.waiting(), 0U);
  EXPECT_EQ(spans_.dropped(), 2 * Spans::kBatch + 1);
}

TEST_F(GatewayTraces, TracestateFollowsTheContextOnEachRoute) {
  spans_.configure(true, 1);
  const std::string state = "tracestate: a=1\r\nTraceState: b=2\r\n";
  for (const std::string& request : requests_with(header_of(kSampled) + state)) {
    const Got call = relay(request);
    EXPECT_EQ(at(call.json, {"tracestate"}), "a=1,b=2") << request;
    EXPECT_EQ(meta_of(call, "tracestate"), meta_of(call).empty() ? "" : "a=1,b=2") << request;
    EXPECT_THAT(take_spans().at(0).text, HasSubstr("; state=a=1,b=2;"));
  }
  EXPECT_EQ(at(relay(post_of("/any/web/a", "hi", state)).json, {"tracestate"}), "");
  Client client(gateway_.world);
  client.hello(pass_of(1));
  const auto rows = rows_of("tracestate.tsv");
  ASSERT_FALSE(rows.empty());
  for (const auto& row : rows) {
    const Got call =
        relay(client, R"("tracestate":)" + json_text(row[0]) + "," + member_of(kSampled));
    EXPECT_EQ(at(call.json, {"tracestate"}), row[1]);
  }
}

TEST_F(GatewayTraces, TheGatewaysOwnContextHasNoUnknownFlags) {
  spans_.configure(true, 0);
  const std::string all_flags = std::string(kSampled.substr(0, 53)) + "ff";
  EXPECT_THAT(context_of(relay(post_of("/any/web/a", "hi", header_of(all_flags)))),
              EndsWith("-03"));
}

TEST(GatewaySpans, OnlyTheServicesFaultIsAnError) {
  const auto span_of = [](const Failure& failure) {
    Span span;
    span.call.end(failure);
    return spans_in(export_request({}, {&span, 1})).at(0).text;
  };
  const auto rows = rows_of("faults.tsv");
  ASSERT_FALSE(rows.empty());
  for (const auto& row : rows) {
    Failure failure{.detail = {}, .code = static_cast<std::uint16_t>(std::stoi(row[1]))};
    while (name_of(failure.reason) != row[0] && failure.reason != SLUICE_CLOSED)
      failure.reason = static_cast<sluice_reason>(failure.reason + 1);
    ASSERT_EQ(name_of(failure.reason), row[0]);
    EXPECT_THAT(span_of(failure), EndsWith(row[2] == "caller" ? "status=0" : "status=2"));
    EXPECT_EQ(span_of(failure).contains("sluice.code=" + row[1]), failure.code != 0);
  }
  EXPECT_THAT(span_of(refused(Refusal::kPassCalls, "")), EndsWith("status=0"));
  EXPECT_THAT(span_of(refused(Refusal::kNoRouter, "")), EndsWith("status=2"));
}

TEST_F(GatewayTraces, AJsonRpcErrorIsNamedByItsCode) {
  spans_.configure(true, 1);
  for (const std::string& request :
       {post_of("/mcp/a", rpc_of("prompts/list")), post_of("/any/web/a", rpc_of("message/send"))}) {
    relay(request, R"({"code":-32603})", "error");
    EXPECT_THAT(take_spans().at(0).text, EndsWith("type=-32603; sluice.delivered=yes; status=2"));
    relay(request, R"({"code":-32601})", "error");
    EXPECT_THAT(take_spans().at(0).text, EndsWith("type=-32601; sluice.delivered=yes; status=0"));
    relay(request, R"({"code":"private"})", "error");
    EXPECT_THAT(take_spans().at(0).text, Not(HasSubstr("private")));
  }
}

TEST_F(GatewayTraces, ATransientFailureIsRetriedWithBackoff) {
  const Error error(ErrorCode::kUnavailable, "status 503");
  const auto expect_retry_after = [&](unsigned seconds, unsigned asked_seconds) {
    spans_.retry(last_batch_, error, asked_seconds * kNsPerSecond);
    gateway_.pass(seconds * 1000 - 250, 250);
    EXPECT_FALSE(spans_.is_posting()) << seconds;
    gateway_.pass(seconds * 250 + 250, 250);
    EXPECT_TRUE(spans_.is_posting()) << seconds;
  };
  spans_.configure(true, 0);
  add_spans(3);
  spans_.flush();
  expect_retry_after(20, 20);
  spans_.posted(0);
  EXPECT_EQ(spans_.exported(), 3U);

  add_spans(2);
  spans_.flush();
  for (const unsigned seconds : {1, 2, 4, 8, 8, 8, 8, 8, 8})
    expect_retry_after(seconds, 0);
  EXPECT_EQ(spans_.dropped(), 0U);
  spans_.retry(last_batch_, error, 0);
  EXPECT_EQ(spans_.dropped(), 2U);
  EXPECT_EQ(spans_.waiting(), 0U);
}

TEST(GatewaySpans, TheCollectorsMessageIsReadWithoutSecrets) {
  const auto headers = export_headers("Authorization: Bearer secret").value();
  const std::string status = ProtobufWriter().number(1, 3).bytes(2, "bad key secret\n").take();
  EXPECT_EQ(collector_message(status, headers), "bad key ******?");
  EXPECT_EQ(collector_message(ProtobufWriter().bytes(1, status).take(), headers),
            "bad key ******?");
  EXPECT_EQ(collector_message("<html>", headers), "");
}

TEST(GatewaySpans, ResourceAttributesOverrideTheDefaults) {
  SpanOrigin origin{.version = "1", .host = "default", .url = ""};
  origin.overrides = resource_attributes(" host.name = a%2Cb ,, team=x+y=z").value();
  EXPECT_EQ(origin.overrides, (Attributes{{"host.name", "a,b"}, {"team", "x+y=z"}}));
  EXPECT_THAT(export_request(origin, {}),
              testing::AllOf(HasSubstr("a,b"), HasSubstr("team"), Not(HasSubstr("default"))));
  EXPECT_FALSE(resource_attributes("a=1,b"));
  EXPECT_FALSE(resource_attributes("=1"));
}

TEST_F(GatewayTraces, McpTakesAPriority) {
  const std::string body = rpc_of("tools/call", R"("name":"t")");
  EXPECT_EQ(at(relay(post_of("/mcp/a?priority=7", body, {}, pass_of(1))).json, {"priority"}), "7");
}

TEST_F(GatewayTraces, UsersAndLimitedPassesGetNoRecordsOfRouters) {
  const auto traced = [&](const std::string& bearer, std::string_view query = "trace=1") {
    for (int i = 0; i < 3; ++i) {
      const std::string path = fmt::format("/any/web/a?{}", query);
      EXPECT_EQ(relay(post_of(path, std::string(3000, 'x'), {}, bearer)).kind, kCall);
    }
    return std::exchange(gateway_.world.traced, 0) / 2;  // the offer and the first piece
  };
  EXPECT_EQ(traced(pass_of(1)), 3U);
  EXPECT_EQ(traced(pass_of(1), "trace=of-something-else"), 0U);
  EXPECT_EQ(traced(pass_of(2, {"web/a"})) + traced(token_with("{}")), 0U);
  Client client(gateway_.world);
  client.hello(pass_of(1));
  relay(client, R"("trace":true)");
  relay(client, R"("trace":true,"mode":"post")");
  EXPECT_EQ(gateway_.world.traced, 3U);
}

TEST(GatewayTraceSettings, NoErrorShowsASecret) {
  EXPECT_THAT(export_headers("# key\r\n\r\nAuthorization:  Basic a:b #c \r\n").value(),
              ElementsAre("Content-Type: application/x-protobuf", "Authorization: Basic a:b #c"));
  for (const std::string line : {"secret", "a=secret", "Bearer secret: a", ": secret",
                                 "a: secret\rb: c", "Content-Length: secret"}) {
    const auto headers = export_headers("a: b\n" + line);
    ASSERT_FALSE(headers) << line;
    EXPECT_THAT(headers.error().message(),
                testing::AllOf(StartsWith("line 2 "), Not(HasSubstr("secret"))));
  }
  for (const char* keys : {"url: 'https://a:secret@b/v1/traces'", "url: 'https://b/v1?key=secret'",
                           "url: 'http://b:4318'", "url: 'file:///a'", "sample: 1.5", "sample: nan",
                           "sample: 1%", "sample: -0.1"}) {
    const auto read = config::parse_gateway(fmt::format("gateway: {{traces: {{{}}}}}", keys), "g");
    ASSERT_FALSE(read) << keys;
    EXPECT_THAT(read.error().message(),
                testing::AllOf(HasSubstr("gateway.traces."), Not(HasSubstr("secret"))));
  }
  const auto text = config::change_gateway("", "/etc/g.yaml",
                                           {{"traces.url", "http://b/v1/traces"},
                                            {"traces.sample", "0.00001"},
                                            {"traces.headers-file", "h"}});
  const config::GatewayTraces traces = config::parse_gateway(text.value(), "/etc/g.yaml")->traces;
  EXPECT_EQ(traces.sample, 0.00001);
  EXPECT_EQ(traces.headers_file, "/etc/h");
}

}  // namespace
}  // namespace sluice::gateway::toy::traces_test
