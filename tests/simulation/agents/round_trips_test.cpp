// Counts the round trips that a distant, busy caller needs for encrypted calls to eight replicas.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>

#include "tests/simulation/agents/station.hpp"

namespace sluice::agentlib::fleet {
namespace {

// Returns how many calls each of the concurrent callers completes per round trip, after a warm-up.
double calls_per_round_trip(double round_trip_ms, std::size_t concurrency,
                            std::uint32_t flags = 0) {
  constexpr std::uint64_t kSeconds = 3;
  Testbed testbed(1);
  Station& caller = testbed.add();
  caller.line.set({.round_trip_ms = round_trip_ms});
  for (int i = 0; i < 8; ++i)
    testbed.add().serve("work");
  testbed.agenda.run(kNsPerSecond);
  const Target work = options_for("@work").value().to;
  std::size_t calls = 0;
  caller.on_outcome = [&] {
    ++calls;
    caller.request(work, flags);
  };
  for (std::size_t i = 0; i < concurrency; ++i)
    caller.request(work, flags);
  testbed.agenda.run(2 * kNsPerSecond);
  calls = 0;
  testbed.agenda.run(kSeconds * kNsPerSecond);
  EXPECT_TRUE(caller.failures.empty());
  return static_cast<double>(calls) / static_cast<double>(concurrency) /
         (kSeconds * 1000 / round_trip_ms);
}

// In its 100 ms, a run has time for an offer and four requests at 20 ms, or three at 30 ms.
TEST(RoundTrips, RunsUseAllOfTheirTime) {
  EXPECT_NEAR(calls_per_round_trip(20, 64), 0.8, 0.01);
  EXPECT_NEAR(calls_per_round_trip(30, 64), 0.75, 0.01);
}

TEST(RoundTrips, AnOrdinaryCallMakesItsOwnOfferIfNoRunFits) {
  EXPECT_NEAR(calls_per_round_trip(60, 64), 0.5, 0.01);
}

TEST(RoundTrips, AnEagerCallNeedsOne) {
  EXPECT_GT(calls_per_round_trip(30, 64, SLUICE_EAGER), 0.99);
  EXPECT_GT(calls_per_round_trip(60, 64, SLUICE_EAGER), 0.99);
}

}  // namespace
}  // namespace sluice::agentlib::fleet
