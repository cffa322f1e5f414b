// Services in C and C++, with sockets and threads: their end, their counters, and fork().
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <sluice/agent.hpp>

#include <array>
#include <csignal>
#include <future>

#include "tests/unit/include/sdk/library_fixture.hpp"

namespace {

using namespace std::chrono_literals;

class LibraryServiceTest : public sluice::agentlib::LibraryFixture {
 protected:
  static bool reaches(const sluice::Agent& agent, const std::string& counter, std::uint64_t value) {
    const auto until = std::chrono::steady_clock::now() + 10s;
    while (agent.counters().at(counter) < value && std::chrono::steady_clock::now() < until)
      std::this_thread::yield();
    return agent.counters().at(counter) == value;
  }
  sluice::Agent limited(std::uint32_t sluice_options::* limit, std::uint32_t value) {
    const std::string routers = router_.address();
    sluice_options options{};
    options.size = sizeof options;
    options.name = kServer;
    options.tenant = 1;
    options.routers = routers.c_str();
    options.*limit = value;
    return sluice::Agent(options);
  }

  static constexpr const char* kServer = "acme/test/server/1";
  sluice::Agent asker_ = agent("acme/test/asker/1");
};

TEST_F(LibraryServiceTest, TheDestructorFinishesAcceptedRequestsAndMessages) {
  std::atomic<int> handled = 0;
  std::vector<sluice::Pending> calls;
  sluice::Agent prober = agent("acme/test/prober/1");
  {
    sluice::Agent server = agent(kServer);
    server.serve("", [&](const sluice::Message&) {
      // Goes on when the destructor has begun, which the refusal of a further message shows.
      while (server.counters().at("refused_closing") == 0) {
        sluice::Pending further = prober.async_request(kServer, "further", 10ms);
        EXPECT_THROW(further.get(), sluice::Error);
      }
      ++handled;
    });
    for (int i = 0; i < 5; ++i) {
      calls.push_back(asker_.batch_request(kServer, "x"));
      calls.push_back(asker_.batch_send(kServer, "x"));
    }
    ASSERT_TRUE(reaches(server, "received", 10));
    server.start();
  }
  EXPECT_EQ(handled, 10);
  for (sluice::Pending& call : calls)
    EXPECT_NO_THROW(call.get());
  EXPECT_EQ(asker_.counters().at("sent"), 10u);
}

TEST_F(LibraryServiceTest, APlainCloseInCPassesUnfetchedRequestsOn) {
  std::optional<sluice::Pending> call;
  sluice::Agent other = agent("acme/test/server/2");
  {
    sluice::Agent leaving = agent(kServer);
    ASSERT_EQ(sluice_serve(leaving.get(), "work", nullptr), 0);
    call.emplace(asker_.async_request("@work", "x"));
    ASSERT_TRUE(reaches(leaving, "received", 1));
    other.serve("work", [](const sluice::Message&) { return "other"; });
    other.start();
  }
  EXPECT_EQ(call->get().text(), "other");
}

TEST_F(LibraryServiceTest, AShutdownKeepsItsLimitAndEndsTheWaitsOfOtherThreads) {
  sluice::Agent server = limited(&sluice_options::accept_timeout_ms, 600'000);
  asker_.want({"topic=news"});
  ASSERT_EQ(server.publish(R"({"topic": "news"})").agents.size(), 1U);
  router_.lose(1'000'000);
  server.enqueue(R"({"topic": "news"})");
  auto flushed = std::async(std::launch::async, sluice_flush, server.get(), 0, nullptr, nullptr);
  testing::internal::CaptureStderr();
  const auto start = std::chrono::steady_clock::now();
  auto patient = std::async(std::launch::async, sluice_shutdown, server.get(), -1);
  EXPECT_EQ(patient.wait_for(100ms), std::future_status::timeout);
  sluice_shutdown(server.get(), 0);
  patient.get();
  flushed.get();
  EXPECT_LT(std::chrono::steady_clock::now() - start, 4s);
  EXPECT_THAT(testing::internal::GetCapturedStderr(),
              testing::ContainsRegex("published records dropped.*: 1"));
  sluice_error error;
  EXPECT_EQ(sluice_send(server.get(), kServer, "", 0, 0, &error), -1);
  EXPECT_EQ(error.reason, SLUICE_CLOSED);
}

TEST_F(LibraryServiceTest, ALimitRejectsCopiesUntilACallEnds) {
  sluice::Agent caller = agent("acme/test/batch/1");
  sluice_limit_copies(caller.get(), 250'000);
  sluice::Agent server = agent(kServer);
  server.serve("", [](const sluice::Message& message) { return std::string(message.text()); });
  const std::string document(100'000, 'x');
  sluice::Pending first = caller.async_request(kServer, document);
  sluice::Pending second = caller.async_request(kServer, document);
  try {
    caller.async_request(kServer, document);
    ADD_FAILURE() << "a third copy does not fit";
  } catch (const sluice::Error& error) {
    EXPECT_EQ(error.reason(), SLUICE_BUSY);
    EXPECT_TRUE(error.retryable());
  }
  second.cancel();
  sluice::Pending third = caller.async_request(kServer, document);
  caller.send(kServer, document, sluice::CallOptions{});  // It needs no copy.
  server.start();
  EXPECT_EQ(first.get().text(), document);
  EXPECT_EQ(third.get().text(), document);
}

TEST_F(LibraryServiceTest, MaxMemoryRejectsNoCall) {
  const std::string routers = router_.address();
  sluice_options options{};
  options.size = sizeof options;
  options.name = "acme/test/batch/1";
  options.tenant = 1;
  options.routers = routers.c_str();
  options.max_memory = 250'000;
  sluice::Agent caller(options);
  const std::string document(100'000, 'x');
  router_.set_up(false);
  std::vector<sluice::Pending> calls;
  calls.reserve(17);
  for (int i = 0; i < 17; ++i)
    EXPECT_NO_THROW(calls.push_back(caller.async_request(kServer, document)));
  calls.clear();
  router_.set_up(true);
}

TEST_F(LibraryServiceTest, ASignalEndsAllThreadsThatWaitForMessages) {
  static sluice_agent* signalled = nullptr;
  sluice::Agent server = agent(kServer);
  signalled = server.get();
  const auto before = std::signal(SIGUSR1, [](int) { sluice_drain(signalled); });
  server.serve("work", [](const sluice::Message&) { return std::raise(SIGUSR1), "last"; });
  std::array<std::future<void>, 3> threads;
  for (auto& thread : threads)
    thread = std::async(std::launch::async, [&] { server.run(); });
  EXPECT_EQ(asker_.request("@work", "x").text(), "last");
  for (auto& thread : threads)
    EXPECT_EQ(thread.wait_for(10s), std::future_status::ready);
  std::signal(SIGUSR1, before);
  try {
    asker_.request("@work", "x", 200ms);
    FAIL();
  } catch (const sluice::Error& error) {
    EXPECT_EQ(error.reason(), SLUICE_UNREACHABLE) << "the router knows no member any more";
  }
  EXPECT_EQ(asker_.counters().at("failed_unreachable"), 1u);
}

TEST_F(LibraryServiceTest, AnEndlessStreamEndsAtTheLimit) {
  std::optional<sluice::Pending> call;
  {
    sluice::Agent server = limited(&sluice_options::close_timeout_ms, 100);
    server.serve("", [](const sluice::Message&, sluice::Parts& parts) {
      for (;;)
        parts.write("more");
    });
    server.start();
    call.emplace(asker_.begin_stream(kServer, "x"));
    call->end();
    sluice::Message part;
    ASSERT_TRUE(call->read(part));
  }
  const auto read_all = [&] {
    for (sluice::Message part; call->read(part);) {
    }
  };
  call->cancel();
  EXPECT_THROW(read_all(), sluice::Error);
}

TEST_F(LibraryServiceTest, DroppedDatagramsAreCountedAndTold) {
  std::promise<std::string> warning;
  sluice::Agent server = limited(&sluice_options::max_waiting, 3);
  server.serve("", [](const sluice::Message&) {});
  server.on_warning([&](std::string_view text) { warning.set_value(std::string(text)); });
  for (int i = 0; i < 10; ++i)
    asker_.post(kServer, "x");
  ASSERT_TRUE(reaches(server, "dropped_full", 7));
  server.start();
  EXPECT_THAT(warning.get_future().get(), testing::EndsWith("max_memory): 7"));
}

TEST_F(LibraryServiceTest, AMemberReportsItsOpenRequestsAsItsLoad) {
  sluice::Agent server = agent("acme/test/echo/1");
  ASSERT_EQ(sluice_serve(server.get(), "think", nullptr), 0);
  const auto becomes = [&](int load) {
    const auto until = std::chrono::steady_clock::now() + 10s;
    while (router_.last_load() != load && std::chrono::steady_clock::now() < until)
      std::this_thread::yield();
    return router_.last_load() == load;
  };
  EXPECT_EQ(router_.last_load(), -1);
  const std::array requests{asker_.async_request("@think", "1"),
                            asker_.async_request("@think", "2")};
  EXPECT_TRUE(becomes(2));
  for (const int left : {1, 0}) {
    sluice_event event;
    ASSERT_EQ(sluice_next(server.get(), &event, 10'000), 1);
    EXPECT_EQ(sluice_reply(server.get(), event.message, "", 0, 0, nullptr), 0);
    sluice_free(event.message);
    EXPECT_TRUE(becomes(left));
  }
  const sluice::Pending failing = asker_.async_request("@think", "3");
  sluice_event event;
  ASSERT_EQ(sluice_next(server.get(), &event, 10'000), 1);
  sluice_free(event.message);  // refuses it, which counts as load for a while
  const auto until = std::chrono::steady_clock::now() + 10s;
  while (router_.last_load() < 2 && std::chrono::steady_clock::now() < until)
    std::this_thread::yield();
  EXPECT_GE(router_.last_load(), 2);
  EXPECT_TRUE(becomes(0));
}

TEST_F(LibraryServiceTest, AChildProcessCannotRunTheAgentButCanDestroyIt) {
  sluice::Agent server = agent(kServer);
  server.serve("", [](const sluice::Message&) { return "parent"; });
  server.start(2);
  const pid_t child = ::fork();
  if (child == 0) {
    ::alarm(10);  // seconds
    try {
      server.run();
    } catch (const sluice::Error& error) {
      server.~Agent();
      ::_exit(std::string_view(error.what()).contains("fork()") ? 0 : 2);
    }
    ::_exit(1);
  }
  int status = 1;
  ::waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
  EXPECT_EQ(asker_.request(kServer, "x").text(), "parent");
}

}  // namespace
