// The library's thread sleeps while the program waits for long, and takes over when the program
// stays away. These tests use sockets and threads, over a toy router.
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>
#include <stdexcept>
#include <string>
#include <thread>

#include "tests/unit/include/sdk/library_fixture.hpp"

namespace {

using namespace std::chrono_literals;

class LibraryTakeoverTest : public sluice::agentlib::LibraryFixture {
 protected:
  static constexpr const char* kServer = "acme/test/server/1";

  // The wait lasts long enough for the library's thread to fall asleep.
  void wait_in_vain() {
    sluice_event event;
    ASSERT_EQ(sluice_next(server_.get(), &event, 20), 0);
  }
  // The test's thread is in send(), so only the server's library thread can acknowledge.
  void expect_acknowledgement() {
    sluice::Agent sender = agent("acme/test/sender/1");
    EXPECT_NO_THROW(sender.send(kServer, "x", 4s));
  }
  // The limit is shorter than the server's heartbeat interval.
  template <class Condition>
  static bool soon(const Condition& condition) {
    const auto until = std::chrono::steady_clock::now() + 4s;
    while (!condition() && std::chrono::steady_clock::now() < until)
      std::this_thread::yield();
    return condition();
  }
  static std::ptrdiff_t open_descriptors() {
    return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  }
  static std::set<std::filesystem::path> threads() {
    return {std::filesystem::directory_iterator("/proc/self/task"), {}};
  }
  int sleeps_of_library_thread() const {
    for (const std::filesystem::path& thread : threads()) {
      if (earlier_threads_.contains(thread)) continue;
      std::ifstream status(thread / "status");
      for (std::string word; status >> word;)
        if (word == "voluntary_ctxt_switches:" && status >> word) return std::stoi(word);
    }
    throw std::runtime_error("the library's thread was not found");
  }

  std::set<std::filesystem::path> earlier_threads_ = threads();
  sluice::Agent server_ = agent(kServer);
};

TEST_F(LibraryTakeoverTest, ReturningFromLongWaitsDoesNotWakeTheLibraryThread) {
  constexpr int kWaits = 50;
  wait_in_vain();
  const int before = sleeps_of_library_thread();
  for (int i = 0; i < kWaits; ++i)
    wait_in_vain();
  EXPECT_LT(sleeps_of_library_thread() - before, kWaits);
}

TEST_F(LibraryTakeoverTest, MessagesAreAcknowledgedWhileTheProgramStaysAway) {
  for (int waits = 0; waits < 3; ++waits)
    wait_in_vain();
  expect_acknowledgement();
}

TEST_F(LibraryTakeoverTest, TimersRunWhileAHandlerBlocks) {
  server_.serve("work", [this](const sluice::Message&) {
    return soon([this] { return router_.last_load() > 0; }) ? "reported" : "silent";
  });
  wait_in_vain();
  server_.start();
  EXPECT_EQ(agent("acme/test/caller/1").request("@work", "x").text(), "reported");
}

TEST_F(LibraryTakeoverTest, DrainingBeginsWhileTheProgramStaysAway) {
  ASSERT_EQ(sluice_serve(server_.get(), "work", nullptr), 0);
  wait_in_vain();
  const std::uint64_t before = router_.bytes();
  server_.drain();
  EXPECT_TRUE(soon([&] { return router_.bytes() != before; })) << "the capability is not withdrawn";
}

TEST_F(LibraryTakeoverTest, AShutdownEndsALongWaitAndTheLibraryThread) {
  wait_in_vain();
  std::jthread waiting([this] {
    sluice_event event;
    while (sluice_next(server_.get(), &event, -1) == 1)
      sluice_free(event.message);
  });
  expect_acknowledgement();
  sluice_shutdown(server_.get(), 0);
  waiting.join();
  sluice_event event;
  EXPECT_EQ(sluice_next(server_.get(), &event, 0), -1);
}

TEST_F(LibraryTakeoverTest, TheLibraryThreadStandsInForAnEventLoopThatBeginsLate) {
  wait_in_vain();
  ASSERT_GE(sluice_fd(server_.get()), 0);
  wait_in_vain();
  expect_acknowledgement();
}

TEST_F(LibraryTakeoverTest, AChildProcessDoesNotCancelTheAlarmOfItsParent) {
  wait_in_vain();
  const pid_t child = ::fork();
  if (child == 0) {
    sluice_event event;
    const int result = sluice_next(server_.get(), &event, 20);
    sluice_drain(server_.get());
    sluice_close(server_.get());
    ::_exit(result == -1 ? 0 : 1);
  }
  int status = 1;
  ::waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
  expect_acknowledgement();
}

TEST_F(LibraryTakeoverTest, TheTakeoverNeedsNoFurtherDescriptor) {
  sluice::Agent sender = agent("acme/test/sender/1");
  const std::ptrdiff_t before = open_descriptors();
  wait_in_vain();
  sender.send(kServer, "x", 4s);
  EXPECT_EQ(open_descriptors(), before);
}

}  // namespace
