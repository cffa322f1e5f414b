#include "sluice/base/fair_share.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <map>
#include <random>
#include <thread>
#include <vector>

#include "dataplane/table/party.hpp"
#include "dataplane/table/ranking.hpp"

namespace sluice::dataplane::fair_share_test {
namespace {

struct Ring {
  bool offer(std::uint32_t party) {
    if (!share.admit(party, capacity - entries.size(), capacity)) return false;
    entries.push_back(party);
    return true;
  }

  std::size_t capacity;
  FairShare share{};
  std::deque<std::uint32_t> entries{};
};

TEST(FairShare, APartyThatIsAloneGetsNearlyAllPlaces) {
  for (const std::size_t capacity : {255U, 1023U, 4095U}) {
    Ring ring{capacity};
    while (ring.offer(1)) {
    }
    EXPECT_GT(ring.entries.size(), capacity * 8 / 10);
    EXPECT_TRUE(ring.offer(2));
  }
}

TEST(FairShare, AQuietPartyLosesNothingBesideManyBusyOnes) {
  for (const std::uint32_t busy : {1U, 3U, 200U}) {
    Ring ring{1023};
    for (unsigned step = 0; step < 3000; ++step) {
      for (std::uint32_t party = 1; party <= std::max(busy, 10U); ++party)
        ring.offer(1 + (party + step) % busy);
      if (step % (2 * busy + 2) == 0) {
        ASSERT_TRUE(ring.offer(0)) << busy << " at " << step;
      }
      ring.entries.pop_front();
    }
  }
}

TEST(FairRate, BusyPartiesGetEqualPartsWhateverTheyAskFor) {
  for (const std::uint64_t per_second : {20U, 100U, 10'000U}) {
    FairRate rate;
    rate.set(per_second, per_second / 10 + 1, 10 * per_second);
    std::map<std::uint32_t, double> passed;
    for (std::uint64_t tick = 1; tick <= 100'000; ++tick) {  // the rate allows 10,000
      for (const std::uint32_t party : {1U, 1U, 1U, 1U, 1U, 2U})
        passed[party] += rate.allow(tick, [&] { return party; }) ? 1 : 0;
    }
    EXPECT_NEAR(passed[1], 5000, 1000) << per_second;
    EXPECT_NEAR(passed[2], 5000, 1000) << per_second;
  }
}

TEST(FairRate, AQuietPartyHasItsBurstsEvenAtALowRate) {
  for (const std::uint64_t per_second : {20U, 100U, 600U, 1000U}) {
    FairRate rate;
    rate.set(per_second, per_second / 10 + 1, 10'000);
    for (std::uint64_t tick = 1; tick <= 30'000; ++tick) {
      rate.allow(tick, [] { return 1U; });
      for (unsigned i = 0; tick % 5000 == 0 && i < 3; ++i)
        ASSERT_TRUE(rate.allow(tick, [] { return 2U; })) << per_second << " at " << tick;
    }
  }
}

TEST(FairRate, APartyThatIsAloneGetsTheWholeRateAndNoMore) {
  FairRate rate;
  rate.set(100, 10, 1000);
  unsigned passed = 0;
  for (std::uint64_t ms = 1; ms <= 10'000; ++ms)
    passed += rate.allow(ms, [] { return 1U; }) ? 1 : 0;
  EXPECT_GE(passed, 1000U);
  EXPECT_LE(passed, 1010U);
  rate.set(0, 10, 1000);
  EXPECT_FALSE(rate.allow(20'000, [] { return 2U; }));
}

TEST(FairRate, ThreadsShareOneBurstAndLeaveRoomForAQuietParty) {
  constexpr std::uint64_t kTscHz = 3'000'000'000;
  constexpr std::uint64_t kAfterAYear = kTscHz * 365 * 86'400;
  FairRate rate;
  std::atomic<unsigned> passed = 0;
  rate.set(100'000, 10'000, kTscHz);
  std::vector<std::jthread> threads(8);
  for (auto& thread : threads) {
    thread = std::jthread([&] {
      for (unsigned i = 0; i < 20'000; ++i)
        passed += rate.allow(kAfterAYear, [] { return 1U; }) ? 1 : 0;
    });
  }
  threads.clear();
  EXPECT_GT(passed, 9500U);
  EXPECT_LT(passed, 10'000U);
  EXPECT_TRUE(rate.allow(kAfterAYear - kTscHz, [] { return 2U; })) << "even with a stale clock";
}

TEST(Ranking, KnowsWhoHasMostAfterAnyHistory) {
  constexpr std::uint32_t kParties = 12;
  Ranking<std::vector<std::uint32_t>> ranking(std::vector<std::uint32_t>(kParties + 1));
  std::vector<std::uint32_t> counts(kParties + 1);
  std::mt19937 random(1);
  for (unsigned step = 0; step < 20'000; ++step) {
    const auto party = static_cast<std::uint32_t>(random() % kParties);
    if (counts[party] != 0 && (counts[party] == kParties || random() % 2 == 0)) {
      --counts[party];
      ranking.remove(party);
    } else {
      ++counts[party];
      ranking.add(party);
    }
    ASSERT_EQ(ranking.count(party), counts[party]);
    ASSERT_EQ(counts[ranking.first()], std::ranges::max(counts));
    ASSERT_EQ(counts[ranking.unused()], 0U);
  }
}

TEST(Party, TenantsAreToldApartWhateverTheirNumbers) {
  Tenants tenants;
  tenants.set(1, {});
  tenants.set(1 + FairShare::kParties, {});
  EXPECT_NE(party_of_tenant(tenants, 1), party_of_tenant(tenants, 1 + FairShare::kParties));
  EXPECT_NE(party_of_tenant(tenants, 0), party_of_tenant(tenants, 1)) << "of another router";
  EXPECT_LT(party_of_tenant(tenants, UINT16_MAX), kTenantParties);
  EXPECT_GE(party_of_address(IpAddress{}, 1), kTenantParties);
}

// The sanitizers notice a byte that is read beyond the end.
TEST(Party, AnyBytesAreAFrameStart) {
  std::mt19937 random(2);
  const std::array<std::uint16_t, 3> types = {kEtherTypeIpv4, kEtherTypeIpv6, kEtherTypeVlan};
  for (unsigned round = 0; round < 5000; ++round) {
    std::vector<std::uint8_t> bytes(random() % 70);
    std::ranges::generate(bytes, [&] { return static_cast<std::uint8_t>(random()); });
    for (std::size_t at = 12; at <= 16 && at + 2 <= bytes.size(); at += 4)
      store(&bytes[at], Big16(types[random() % types.size()]));
    const FrameStart start(bytes.data(), bytes.size());
    ASSERT_TRUE(start.protocol == 0 || bytes.size() >= 34);
  }
}

}  // namespace
}  // namespace sluice::dataplane::fair_share_test
