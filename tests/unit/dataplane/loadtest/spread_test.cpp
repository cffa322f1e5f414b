// A load test on a large server: order by sender, the workers' shares, and the generator's cores.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "dataplane/loadtest/pktgen_layout.hpp"
#include "dataplane/loadtest/placement.hpp"
#include "dataplane/loadtest/report.hpp"
#include "sluice/loadtest/fleet.hpp"
#include "sluice/loadtest/sender_order.hpp"
#include "sluice/loadtest/worker_shares.hpp"
#include "tests/unit/dataplane/app/fake_machine.hpp"

namespace sluice::loadtest::spread_test {
namespace {

TEST(LoadSpread, OnlyMessagesOfOneSenderAndStreamHaveAnOrder) {
  constexpr std::uint32_t kSenders = 8192;
  SenderOrder order;
  const auto overtaken = [&](std::uint32_t stream, std::uint32_t first) {
    std::uint32_t count = 0;
    for (std::uint32_t i = 0; i < kSenders; ++i)
      count += order.is_overtaken(sender_id(i), stream, first - i) ? 1 : 0;
    return count;
  };
  EXPECT_EQ(overtaken(3, UINT32_MAX), 0U);
  EXPECT_EQ(overtaken(3, 20'000), 0U) << "the numbers wrap";
  EXPECT_EQ(overtaken(4, 10'000), 0U);
  EXPECT_EQ(overtaken(3, 10'000), kSenders);
  order.clear();
  EXPECT_EQ(overtaken(3, 10'000), 0U);
}

TEST(LoadSpread, TheReportHasEachShareAndWarnsIfTheyAreUneven) {
  const WorkerCounts before = {{0, 4, 1000}, {1, 5, 0}};
  Report report;
  Series& series = report.series.emplace_back();
  series.workers = shares_between(before, {{0, 4, 1025}, {1, 5, 75}});
  EXPECT_TRUE(to_text(report).contains("50 to 150 % of an even share."));
  EXPECT_TRUE(to_text(report).contains("1     5  75.00 %\n")) << to_text(report);
  EXPECT_TRUE(to_page(report).contains("75.00 %"));
  EXPECT_TRUE(to_json(report).contains(
      R"("workers_even":true,"workers":[{"index":0,"core":4,"messages":25,"share":0.25},)"));
  series.workers = shares_between(before, {{0, 4, 1024}, {1, 5, 76}});
  EXPECT_TRUE(summary_of(report).findings.back().starts_with("Warning: "));
  EXPECT_TRUE(shares_between(before, before).empty());
  EXPECT_TRUE(shares_between(before, {{0, 4, 9}, {1, 5, 9}}).empty()) << "after a restart";
}

TEST(LoadSpread, TheSearchBeginsAtTheLineRate) {
  const Series series{.mean_bytes = 106};
  EXPECT_NEAR(first_rate(series, {.link_bits_per_s = 100e9}), 96.15e6, 1e4);
  EXPECT_EQ(first_rate(series, {.most = 5e6, .link_bits_per_s = 100e9}), 5e6);
  EXPECT_EQ(first_rate(series, {}), 20e6);
  EXPECT_EQ(verdict_of(Rate{}, series, {.link_bits_per_s = 100e9}).limit, Limit::kLink);
}

TEST(LoadSpread, PktgenGetsOneMappingForEachPort) {
  PktgenOptions options{.in = "03:00.1", .out = "03:00.0", .cores = {4, 6, 7, 9}, .main_core = 2};
  const auto arguments = [&] {
    const PktgenLayout layout = lay_out(options);
    return fmt::format("{} {}", layout.lcores_option, fmt::join(layout.port_options, " "));
  };
  EXPECT_EQ(arguments(), "--lcores=0@2,1@4,2@6,3@7,4@9 -m [1-2].1 -m [3-4].0");
  options.model = PktgenModel::kSharedTimer;
  EXPECT_EQ(arguments(), "--lcores=0@2,1@4,2@6,3@7,4@9 -m [1-4:1-4].1 -m [1-4:1-4].0");
  options.free_mb = 4096;
  EXPECT_EQ(arguments(), "--lcores=0@2,1@4 -m 1.1 -m 1.0");
  options.model = PktgenModel::kPortPerThread;
  options.out = options.in;
  EXPECT_EQ(arguments(), "--lcores=0@2,1@4,2@6,3@7,4@9 -m [1-4].0");
  options.in = "net_virtio_user0";
  options.out = "net_virtio_user1,queues=2";
  EXPECT_EQ(arguments(), "--lcores=0@2,1@4,2@6,3@7 -m 1.0 -m [2-3].1");
  options.cores = {4};
  EXPECT_EQ(arguments(), "--lcores=0@2,1@4,2@2 -m 1.0 -m 2.1");
}

TEST(LoadSpread, TheGeneratorRunsOnTheNodeOfItsNic) {
  const dataplane::FakeMachine fake;
  fake.write("/sys/devices/system/node/node0/cpulist", "0-1\n");
  fake.write("/sys/devices/system/node/node1/cpulist", "2-3\n");
  fake.write("/sys/bus/pci/devices/0000:b1:00.0/numa_node", "1\n");
  const auto place = [&](const char* cores) {
    return place_generator(fake.machine(), {.in = "b1:00.0", .out = "b1:00.0", .cores = cores}, {});
  };
  EXPECT_EQ(place("").value().cores, config::CoreSet{2});
  EXPECT_TRUE(place("3").value().warnings.empty());
  EXPECT_TRUE(place("1").value().warnings.at(0).ends_with("choose --core from 2-3"));
  for (const char* invalid : {"2-3", "2,", "3-2", "2x", "-1"})
    EXPECT_FALSE(place(invalid)) << invalid;
}

}  // namespace
}  // namespace sluice::loadtest::spread_test
