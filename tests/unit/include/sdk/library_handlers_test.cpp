// What only handlers in C++ have: how they end a reply and the program, and whose request their
// calls belong to. With sockets and threads, over a toy router. The suite `contract` has the rest.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sluice/agent.hpp>

#include <array>
#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "tests/unit/include/sdk/library_fixture.hpp"

namespace {

using namespace std::chrono_literals;

class LibraryHandlersTest : public sluice::agentlib::LibraryFixture {
 protected:
  static constexpr const char* kServer = "acme/test/server/1";
  static constexpr const char* kInner = "acme/test/inner/1";

  sluice::Agent asker_ = agent("acme/test/asker/1");
};

// The toy router does not seal, so a list admits nobody.
TEST_F(LibraryHandlersTest, AListOfCallersAlsoHoldsForWhatWasAcceptedBeforeIt) {
  const auto failure_of = [](sluice::Pending call) {
    try {
      call.get();
    } catch (const sluice::Error& error) {
      return error.reason();
    }
    return SLUICE_OK;
  };
  sluice::Agent server = agent(kServer);
  server.on_warning([](std::string_view) {});
  sluice::Pending early = asker_.async_request(kServer, "");
  asker_.send(kServer, "");
  while (server.counters()["received"] < 2)
    std::this_thread::yield();
  const auto never = [](const sluice::Message&) { ADD_FAILURE() << "a stranger has got in"; };
  EXPECT_THROW(server.serve("pay", never, {}), sluice::Error);
  server.serve("pay", never, {"**"});
  server.start();
  EXPECT_EQ(failure_of(std::move(early)), SLUICE_DENIED);
  EXPECT_EQ(failure_of(asker_.async_request(kServer, "")), SLUICE_DENIED);
  server.serve("open", [](const sluice::Message&) { return "here"; });
  EXPECT_EQ(asker_.request("@open", "").text(), "here");
  EXPECT_EQ(failure_of(asker_.async_request("@pay", "")), SLUICE_DENIED);
}

TEST_F(LibraryHandlersTest, AReplyGoesOnThroughWhatTheHandlerHasKept) {
  std::promise<sluice::Parts> kept_parts;
  std::promise<sluice::Message> kept_request;
  sluice::Agent server = agent(kServer);
  server.serve("parts", [&](const sluice::Message&, sluice::Parts& parts) {
    parts.write("a");
    kept_parts.set_value(parts);
  });
  server.serve("request", [&](const sluice::Message& message, sluice::Parts&) {
    kept_request.set_value(message);
  });
  server.serve("", [](const sluice::Message&) {});
  server.start();
  sluice::Pending first = asker_.async_request("@parts", "");
  sluice::Pending second = asker_.async_request("@request", "");
  sluice::Parts parts = kept_parts.get_future().get();
  const sluice::Message request = kept_request.get_future().get();
  asker_.request(kServer, "");  // the only thread has left both handlers
  parts.end("b");
  sluice::Parts(server.get(), request).end("c");
  EXPECT_EQ(first.get().text(), "ab");
  EXPECT_EQ(second.get().text(), "c");
}

TEST_F(LibraryHandlersTest, CallsBelongToTheRequestOfTheirThreadOrToTheirParent) {
  sluice::Agent inner = agent(kInner);
  inner.serve("", [](const sluice::Message& message) {
    return std::to_string(message.priority()) + (message.time_left() ? "t " : " ");
  });
  inner.start();
  sluice::Agent server = agent(kServer);
  server.serve("", [&](const sluice::Message& message) {
    const auto in_thread = [&](const sluice::CallOptions& options) {
      return std::async(std::launch::async, [&] { return server.request(kInner, "", options); })
          .get();
    };
    std::string seen(server.request(kInner, "").text());
    seen += server.request(kInner, "", {.priority = 1}).text();
    seen += server.request(kInner, "", {.detached = true}).text();
    seen += asker_.request(kInner, "").text();
    seen += in_thread({}).text();
    return seen += in_thread({.parent = message}).text();
  });
  server.start();
  EXPECT_EQ(asker_.request(kServer, "", {.timeout = 60s, .priority = 6}).text(),
            "6t 1t 3 6t 3 6t ");
}

TEST_F(LibraryHandlersTest, EmptyBracesAndTimesAreStillTimeouts) {
  sluice::Agent server = agent(kServer);
  server.serve("", [](const sluice::Message& message) { return message.time_left() ? "t" : "-"; });
  server.start();
  std::string seen(asker_.request(kServer, "", {}).text());
  seen += asker_.async_request(kServer, "", {60s}).get().text();
  const auto add = [&](const sluice::Message& part) { seen += part.text(); };
  asker_.stream(kServer, "", add, {});
  asker_.stream(kServer, "", add, 1min);
  asker_.stream(kServer, "", add, {.timeout = 1min});
  asker_.send(kServer, "", {});
  EXPECT_EQ(seen, "-t-tt");
  EXPECT_THROW(asker_.request("*all", "", {.priority = 1}), sluice::Error);
  EXPECT_THROW(asker_.request(kServer, "", {.priority = 8}), sluice::Error);
}

// std::exit() does the same to a static agent, but never comes back to the handler.
TEST_F(LibraryHandlersTest, AHandlerDestroysItsAgentWhileAnotherThreadRuns) {
  std::promise<void> has_begun;
  std::promise<void> may_go_on;
  std::array<std::future<void>, 2> runs;
  std::unique_ptr<sluice::Agent> server(new sluice::Agent(agent(kServer)));
  server->serve("", [&](const sluice::Message& message) {
    if (message.text() == "quit") {
      server.reset();
      return;
    }
    has_begun.set_value();
    may_go_on.get_future().wait();
  });
  sluice::Agent* const running = server.get();
  for (auto& run : runs)
    run = std::async(std::launch::async, [running] { running->run(); });
  sluice::Pending other = asker_.async_request(kServer, "work");
  has_begun.get_future().wait();
  EXPECT_THAT([&] { asker_.request(kServer, "quit"); },
              testing::ThrowsMessage<sluice::Error>(testing::HasSubstr("program exited")));
  may_go_on.set_value();
  EXPECT_NO_THROW(other.get());
  for (auto& run : runs)
    run.get();
}

}  // namespace
