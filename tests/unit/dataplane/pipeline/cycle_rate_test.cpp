// The cycle counter of this machine, and the rate by which the dataplane converts it to time.
#include "sluice/cpu/cycle_rate.hpp"

#include <gtest/gtest.h>

#include <thread>

#include "sluice/base/clock.hpp"
#include "tests/support/eal.hpp"

namespace sluice::cpu {
namespace {

TEST(CycleRate, IsThatOfAProcessorAndAgreesWithTheClock) {
  testing::start_eal(64);
  const auto per_ns = static_cast<double>(cycles_per_second()) / 1e9;
  EXPECT_GT(per_ns, 0.7);

  // The test may lose its core at any time, so each reading lies between two times.
  const std::uint64_t before_first_ns = monotonic_ns();
  const std::uint64_t first = cycles();
  const std::uint64_t after_first_ns = monotonic_ns();
  std::uint64_t before_last_ns = after_first_ns;
  for (; before_last_ns - after_first_ns < 2'000'000; before_last_ns = monotonic_ns())
    std::this_thread::yield();
  const double counted_ns = static_cast<double>(cycles() - first) / per_ns;
  EXPECT_LT(counted_ns, 1.2 * static_cast<double>(monotonic_ns() - before_first_ns));
  EXPECT_GT(counted_ns, 0.8 * static_cast<double>(before_last_ns - after_first_ns));
}

}  // namespace
}  // namespace sluice::cpu
