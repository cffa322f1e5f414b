// Trace context in the interfaces of C and C++, with sockets and threads, over a toy router.
#include <gtest/gtest.h>
#include <sluice/agent.hpp>
#include <sluice/agent_testing.hpp>

#include <future>
#include <string>

#include "tests/unit/include/sdk/library_fixture.hpp"

namespace sluice::library_traces_test {
namespace {

constexpr const char* kFirst = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
constexpr const char* kSecond = "00-4bf92f3577b34da6a3ce929d0e0e4736-1111111111111111-00";

CallOptions traced(const std::string& traceparent) {
  CallOptions options;
  options.traceparent = traceparent;
  return options;
}
std::string context_of(const Message& message) {
  return message.traceparent();
}

class LibraryTracesTest : public agentlib::LibraryFixture {
 protected:
  LibraryTracesTest() {
    server_.serve("context", context_of);
    server_.start();
  }

  Agent server_ = agent("acme/test/server/1");
  Agent asker_ = agent("acme/test/asker/1");
};

TEST_F(LibraryTracesTest, TheHandlerGetsAValidContextAndNoOther) {
  const Message reply = asker_.request("@context", "x", traced(kFirst));
  EXPECT_EQ(reply.text(), kFirst);
  EXPECT_EQ(reply.traceparent(), "");
  EXPECT_EQ(asker_.request("@context", std::string(100'000, 'x'), traced(kSecond)).text(), kSecond);
  EXPECT_EQ(asker_.request("@context", "x").text(), "");
  EXPECT_EQ(asker_.request("@context", "x", traced("00-<script>")).text(), "");
  Pending parts = asker_.begin_request("@context", "first", traced(kFirst));
  parts.end("last");
  EXPECT_EQ(parts.get().text(), kFirst);
}

TEST_F(LibraryTracesTest, TheFieldCountsOnlyWithItsFlag) {
  sluice_call call{};
  call.size = sizeof call;
  call.to = "@context";
  call.flags = SLUICE_ANSWER_WANTED | SLUICE_AWAITED;
  call.traceparent = kFirst;
  EXPECT_EQ(Pending(asker_.get(), sluice_submit(asker_.get(), &call, nullptr)).get().text(), "");
  call.flags |= SLUICE_TRACEPARENT;
  call.traceparent = nullptr;
  EXPECT_EQ(Pending(asker_.get(), sluice_submit(asker_.get(), &call, nullptr)).get().text(), "");
  EXPECT_EQ(Message().traceparent(), "");
}

TEST_F(LibraryTracesTest, ANestedCallGoesOnInItsParentsTraceUnlessItNamesAnother) {
  Agent middle = agent("acme/test/middle/1");
  middle.serve("middle", [&](const Message& message) {
    CallOptions options = traced(message.text() == "own" ? kSecond : "");
    options.detached = message.text() == "detached";
    return std::string(middle.request("@context", "x", options).text());
  });
  middle.start();
  EXPECT_EQ(asker_.request("@middle", "nested", traced(kFirst)).text(), kFirst);
  EXPECT_EQ(asker_.request("@middle", "own", traced(kFirst)).text(), kSecond);
  EXPECT_EQ(asker_.request("@middle", "detached", traced(kFirst)).text(), "");
}

TEST(LibraryTraces, ATestRequestTakesAStateAfterItsParent) {
  auto request = test_message("x");
  EXPECT_THROW(request.set_tracestate("a=1"), Error);
  request.set_traceparent(kFirst);
  request.set_tracestate("a=1, b=2\r\n");
  EXPECT_EQ(request.tracestate(), "a=1");
}

TEST_F(LibraryTracesTest, APostHasItsContext) {
  std::promise<std::string> got;
  Agent sink = agent("acme/test/sink/1");
  sink.serve("sink", [&](const Message& message) {
    got.set_value(std::string(message.text()) + message.traceparent());
    return std::string();
  });
  sink.start();
  asker_.post("@sink", "posted ", traced(kFirst));
  EXPECT_EQ(got.get_future().get(), std::string("posted ") + kFirst);
}

TEST(TestMessages, CanHaveATraceContext) {
  TestMessage message = test_message("x");
  EXPECT_THROW(message.set_traceparent("00-"), Error);
  message.set_traceparent(kFirst);
  EXPECT_EQ(test_handle(context_of, std::move(message)).text, kFirst);
}

}  // namespace
}  // namespace sluice::library_traces_test
