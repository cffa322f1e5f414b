// A number of cycles means about the same time on every machine.
#include "sluice/cpu/cycles.hpp"

#include <gtest/gtest.h>

namespace sluice::cpu {
namespace {

// Returns the time in which a timer with this frequency counts so many cycles.
double timer_ns(double cycles, std::uint64_t timer_hz) {
  return cycles * 1e9 / static_cast<double>(timer_hz * cycles_per_timer_tick(timer_hz));
}

TEST(Cycles, LimitsKeepTheirTimeAt25Megahertz) {
  constexpr std::uint64_t kHz = 25'000'000;
  EXPECT_EQ(cycles_per_timer_tick(kHz), 120U);
  EXPECT_NEAR(timer_ns(1000, kHz), 333, 1) << "the default of limits.rule-cycles";
  EXPECT_NEAR(timer_ns(1 << 19, kHz), 174'763, 1) << "a busy worker wakes the manager";
}

TEST(Cycles, LastAboutEquallyLongWithEveryTimer) {
  for (const std::uint64_t khz :
       {19'200, 24'000, 50'000, 54'000, 62'500, 121'875, 1'000'000, 1'050'000})
    EXPECT_NEAR(timer_ns(3000, khz * 1000), 1000, 50) << khz << " kHz";
}

TEST(Cycles, AdvanceEvenIfTheFirmwareReportsAnAbsurdFrequency) {
  EXPECT_EQ(cycles_per_timer_tick(0), 1U);
  EXPECT_EQ(cycles_per_timer_tick(10'000'000'000), 1U);
}

}  // namespace
}  // namespace sluice::cpu
