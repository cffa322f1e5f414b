// A program that exits with an open agent says what it loses.
#include <gtest/gtest.h>
#include <sluice/agent.hpp>

#include <cstdlib>
#include <string>

#include "tests/unit/include/sdk/toy_router.hpp"

namespace library_exit_test {
namespace {

sluice::Agent open(const char* name, const std::string& routers) {
  sluice_options options{};
  options.size = sizeof options;
  options.name = name;
  options.tenant = 1;
  options.routers = routers.c_str();
  return sluice::Agent(options);
}

// The receiver confirms `sent` messages and fetches `fetched` of them. exit() destroys no locals.
[[noreturn]] void exit_with(int sent, int fetched, bool finishes) {
  const sluice::agentlib::ToyRouter router;
  sluice::Agent sender = open("acme/test/sender/1", router.address());
  const sluice::Agent receiver = open("acme/test/receiver/1", router.address());
  sluice_limit(receiver.get(), nullptr, 1, nullptr);
  for (int i = 0; i < sent; ++i)
    sender.send("acme/test/receiver/1", "order");
  for (sluice_event event{}; fetched != 0 && sluice_next(receiver.get(), &event, -1) == 1;) {
    if (event.message == nullptr) continue;
    --fetched;
    if (finishes) sluice_free(event.message);
    if (fetched == 0) std::exit(0);  // NOLINT(concurrency-mt-unsafe)
  }
  std::abort();
}

TEST(LibraryExitDeathTest, CountsTheConfirmedMessagesThatAreLost) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(exit_with(10, 1, false), testing::ExitedWithCode(0),
              "^sluice: the program is exiting without closing the agent acme/test/receiver/1; "
              "messages dropped at shutdown: 9; handlers interrupted: 1\n$");
}

TEST(LibraryExitDeathTest, IsSilentIfNothingIsLost) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(exit_with(3, 3, true), testing::ExitedWithCode(0), "^$");
}

}  // namespace
}  // namespace library_exit_test
