// What sluice/agent.hpp tells a program later: that a router refuses or accepts the agent, and that
// a message has arrived. With sockets and threads, over a toy router.
#include <gmock/gmock.h>

#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/include/sdk/library_fixture.hpp"

namespace {

using namespace std::chrono_literals;

// Carries what handlers see to the test's thread.
class Notes {
 public:
  void add(std::string note) {
    const std::lock_guard guard(mutex_);
    notes_.push_back(std::move(note));
    added_.notify_one();
  }
  std::string next() {
    std::unique_lock lock(mutex_);
    if (!added_.wait_for(lock, 10s, [this] { return !notes_.empty(); })) return "nothing";
    std::string note = std::move(notes_.front());
    notes_.pop_front();
    return note;
  }

 private:
  std::mutex mutex_;
  std::condition_variable added_;
  std::deque<std::string> notes_;
};

class LibraryEventsTest : public sluice::agentlib::LibraryFixture {
 protected:
  static constexpr const char* kServer = "acme/test/server/1";

  // Returns the reason and whether the message has arrived; nothing if the call has not failed.
  static std::optional<std::pair<sluice_reason, sluice_delivered>> failure_of(
      sluice::Pending pending) {
    try {
      pending.get();
    } catch (const sluice::Error& error) {
      return std::pair(error.reason(), error.delivered());
    }
    return std::nullopt;
  }

  Notes notes_;  // outlives the threads of the server
  sluice::Agent server_ = agent(kServer);
};

TEST_F(LibraryEventsTest, OnRouterGetsTheRefusalAndThenTheRegistration) {
  server_.on_router([this](const sluice::Error*) { notes_.add("the replaced handler"); });
  server_.on_router([this](const sluice::Error* error) {
    if (error == nullptr) return notes_.add("registered");
    notes_.add((error->reason() == SLUICE_DENIED ? "denied: " : "") + std::string(error->what()));
  });
  server_.start();
  // An offer makes the agent register again.
  const auto offer = [this] { server_.serve("a", [](const sluice::Message&) {}); };
  router_.set_refuses(true);
  EXPECT_THROW(offer(), sluice::Error);
  EXPECT_THAT(notes_.next(), testing::MatchesRegex("denied: .*the token is wrong.*"));
  router_.set_refuses(false);
  offer();
  EXPECT_EQ(notes_.next(), "registered");
}

TEST_F(LibraryEventsTest, AsyncSendReturnsAtOnceAndEndsWhenTheMessageHasArrived) {
  sluice::Agent sender = agent("acme/test/sender/1");
  router_.set_up(false);
  sluice::Pending plain = sender.async_send(kServer, "plain");
  sluice::Pending keyed = sender.async_send(kServer, "keyed", 30s, sluice::Conversation("talk"));
  router_.set_up(true);
  // No handler runs yet, so these cannot wait for one.
  EXPECT_EQ(plain.get().text(), "");
  EXPECT_EQ(keyed.get().text(), "");

  server_.serve("", [this](const sluice::Message& message) {
    notes_.add(message.wants_reply() ? "a request" : std::string(message.text()));
  });
  server_.start();
  const std::vector<std::string> got = {notes_.next(), notes_.next()};
  EXPECT_THAT(got, testing::UnorderedElementsAre("plain", "keyed"));
}

TEST_F(LibraryEventsTest, AsyncSendLeavesItsFailureToGet) {
  sluice::Agent sender = agent("acme/test/sender/1");
  EXPECT_EQ(failure_of(sender.async_send("acme/test/nobody/1", "x")),
            std::pair(SLUICE_UNREACHABLE, SLUICE_NOT_DELIVERED));
  router_.set_up(false);
  const std::pair timeout(SLUICE_TIMEOUT, SLUICE_MAYBE_DELIVERED);
  EXPECT_EQ(failure_of(sender.async_send(kServer, "x", 50ms)), timeout);
  EXPECT_EQ(failure_of(sender.async_send(kServer, "x", 50ms, sluice::Conversation(1))), timeout);
  router_.set_up(true);
}

}  // namespace
