// Who gets how much of the limit on requests, and how long newcomers wait, in simulated time.
#include "dataplane/table/request_meter.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <vector>

#include "sluice/base/clock.hpp"

#include "dataplane/table/trace_quota.hpp"

namespace sluice::dataplane::request_meter_test {
namespace {

constexpr std::uint64_t kLimit = 10'000;

struct Sender {
  bool is_known;
  std::uint64_t per_second;
};

// Returns what each sender gets through per second, after the first second.
std::vector<double> rates(const std::vector<Sender>& senders) {
  constexpr std::uint64_t kSteps = 10'000;  // per second
  RequestMeter meter;
  meter.set(kLimit, kSteps);
  std::vector<double> passed(senders.size());
  for (std::uint64_t now = 1; now <= 3 * kSteps; ++now) {
    for (std::uint32_t i = 0; i < senders.size(); ++i) {
      const std::uint64_t rate = senders[i].per_second;
      for (auto n = (now - 1) * rate / kSteps; n < now * rate / kSteps; ++n)
        if (meter.allow(senders[i].is_known, i, now) && now > kSteps) passed[i] += 0.5;
    }
  }
  return passed;
}

TEST(RequestMeter, WhoIsAloneGetsAll) {
  EXPECT_NEAR(rates({{true, 3 * kLimit}})[0], kLimit, 100);
  EXPECT_NEAR(rates({{false, 3 * kLimit}})[0], kLimit, 100);
}

TEST(RequestMeter, KnownAgentsGoFirstButLeaveAnEighth) {
  const auto some = rates({{false, 10 * kLimit}, {true, 7000}});
  EXPECT_NEAR(some[1], 7000, 1);
  EXPECT_NEAR(some[0], 3000, 100);
  const auto many = rates({{false, 5 * kLimit}, {true, 5 * kLimit}});
  EXPECT_NEAR(many[0], 1250, 100);
  EXPECT_NEAR(many[1], 8750, 100);
}

TEST(RequestMeter, QuietOnesLoseNothingBesideFloods) {
  const auto got = rates({{true, 10 * kLimit}, {false, 10 * kLimit}, {true, 500}, {false, 100}});
  EXPECT_NEAR(got[2], 500, 1);
  EXPECT_NEAR(got[3], 100, 1);
}

TEST(RequestMeter, ALimitOfZeroLetsNobodyPass) {
  RequestMeter meter;
  meter.set(0, 1000);
  EXPECT_FALSE(meter.allow(true, 1, 5000));
  EXPECT_FALSE(meter.allow(false, 1, 5000));
}

TEST(WaitingLines, ACrowdComesBackAtTheRateOfTheLimit) {
  WaitingLines lines;
  std::vector<unsigned> in_second(WaitingLines::kMostMs / 1000 + 1);
  for (std::uint32_t i = 0; i < 10 * kLimit; ++i)
    ++in_second[lines.join(i % 4, kLimit, kNsPerSecond) / 1000];
  EXPECT_NEAR(in_second[5], kLimit, 10);
  EXPECT_EQ(in_second[11], 0U);
}

TEST(WaitingLines, SoDoesOneWhoseHostsShareLinesUnequally) {
  WaitingLines lines;
  std::vector<unsigned> in_second(WaitingLines::kMostMs / 1000 + 1);
  for (std::uint32_t i = 0; i < 10 * kLimit; ++i) {
    const IpAddress host = IpAddress::v4(Big32(0x0a000002U + i % 250));
    ++in_second[lines.join(party_of_address(host, 7), kLimit, kNsPerSecond) / 1000];
  }
  EXPECT_NEAR(in_second[8], kLimit, kLimit / 10.0);
  EXPECT_EQ(in_second[11], 0U);
}

TEST(WaitingLines, AFloodLengthensOnlyItsOwnLineAndNotForEver) {
  WaitingLines lines;
  std::uint32_t longest = 0;
  for (int i = 0; i < 20'000; ++i)
    longest = std::max(longest, lines.join(1, 100, kNsPerSecond));
  EXPECT_NEAR(longest, WaitingLines::kMostMs - 50, 50);
  EXPECT_LT(lines.join(2, 100, kNsPerSecond), 200U);
}

TEST(TraceQuota, AWorkerWithALaggingClockGetsNoSecondQuota) {
  TraceQuota quota;
  EXPECT_TRUE(quota.take(1, 100 * kNsPerSecond, 1));
  EXPECT_FALSE(quota.take(1, 100 * kNsPerSecond - 1, 1));
  EXPECT_TRUE(quota.take(1, 101 * kNsPerSecond, 1));
  EXPECT_TRUE(quota.take(1, 50 * kNsPerSecond, 1)) << "the clock was set back";
}

}  // namespace
}  // namespace sluice::dataplane::request_meter_test
