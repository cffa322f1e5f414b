#include "dataplane/app/eal_args.hpp"

#include <gtest/gtest.h>

#include <algorithm>

#include "tests/unit/dataplane/app/fake_machine.hpp"

namespace sluice::dataplane {
namespace {

using Arguments = std::vector<std::string>;

MemoryPlan plan(bool huge_pages, std::vector<int> nodes = {0}) {
  MemoryPlan plan;
  plan.huge_pages = huge_pages;
  plan.nodes = std::move(nodes);
  plan.reserve_bytes = 512 * kMebibyte;
  return plan;
}

bool has(const Arguments& arguments, const std::string& wanted) {
  return std::ranges::find(arguments, wanted) != arguments.end();
}

TEST(EalArguments, WithoutHugePagesAndPci) {
  const auto arguments = eal_arguments(small_config(), plan(false), CoreSet{0, 2});
  ASSERT_TRUE(arguments);
  EXPECT_EQ(*arguments, (Arguments{"sluice-dataplane", "--file-prefix=sluice-run-sluice",
                                   "--lcores=0@(0,2),1@1", "--main-lcore=0", "--no-huge", "-m512",
                                   "--no-shconf", "--no-pci", "--vdev=net_tap0,iface=dtap0",
                                   "--no-telemetry"}));
}

TEST(EalArguments, ThePciBusStaysOnForMissingNics) {
  auto config = small_config();
  const auto expecting = [&](const char* device, bool physical) {
    config.ports[0].device = device;
    Arguments arguments{"--no-pci"};
    expect_nics(arguments, config, physical);
    return arguments;
  };
  EXPECT_EQ(expecting("net_null0", true), Arguments{"--no-pci"});
  EXPECT_EQ(expecting("eth7", false), Arguments{"--allow=ffff:ff:1f.7"});
  EXPECT_EQ(expecting("0000:03:00.0", true), (Arguments{"--allow=ffff:ff:1f.7", "--iova-mode=pa"}));
}

TEST(EalArguments, HugePagesLeaveNoFiles) {
  const auto arguments = eal_arguments(small_config(), plan(true, {0, 2}), CoreSet{0});
  ASSERT_TRUE(arguments);
  EXPECT_TRUE(has(*arguments, "--in-memory"));
  EXPECT_FALSE(has(*arguments, "--socket-mem=512,0,512")) << "DPDK takes pages as it needs them";
  EXPECT_FALSE(has(*arguments, "--no-huge"));
}

TEST(EalArguments, DevicesThatShareMemoryNeedFilesBehindIt) {
  auto config = small_config();
  config.ports[0].device = "net_memif0,role=client,zero-copy=yes";
  auto memory = plan(true, {0, 2});
  memory.shared = true;
  const auto arguments = eal_arguments(config, memory, CoreSet{0});
  ASSERT_TRUE(arguments);
  EXPECT_TRUE(has(*arguments, "--socket-mem=512,0,512"));
  EXPECT_TRUE(has(*arguments, "--single-file-segments"));
  EXPECT_FALSE(has(*arguments, "--in-memory"));
}

TEST(EalArguments, OnlyConfiguredPciDevicesAreTouched) {
  auto config = small_config();
  config.ports[0].device = "03:00.0,mpwqe=1";
  const auto arguments = eal_arguments(config, plan(true), CoreSet{0});
  ASSERT_TRUE(arguments);
  EXPECT_TRUE(has(*arguments, "--allow=0000:03:00.0,mpwqe=1"));
  EXPECT_FALSE(has(*arguments, "--no-pci"));
}

TEST(EalArguments, ExtraOnesComeLastAndMaySwitchTelemetryOn) {
  auto config = small_config();
  config.dataplane.eal_args = {"--telemetry", "--iova-mode=va"};
  const auto arguments = eal_arguments(config, plan(false), CoreSet{0});
  ASSERT_TRUE(arguments);
  EXPECT_FALSE(has(*arguments, "--no-telemetry"));
  EXPECT_EQ(arguments->back(), "--iova-mode=va");
}

TEST(EalArguments, WhatTheConfigurationDecidesCannotBeSetTwice) {
  for (const char* argument :
       {"-l", "--lcores=0-3", "-m512", "--vdev=net_null0", "--file-prefix", "--no-huge",
        "--proc-type=secondary", "--numa-mem=512", "--memory-size=512"}) {
    auto config = small_config();
    config.dataplane.eal_args = {argument};
    const auto arguments = eal_arguments(config, plan(false), CoreSet{0});
    ASSERT_FALSE(arguments) << argument;
    EXPECT_NE(arguments.error().message().find("cannot be set here"), std::string::npos);
  }
}

TEST(EalArguments, OnlyDriversOfConfiguredPortsAreLoaded) {
  auto config = small_config();
  EXPECT_EQ(drivers_to_load(config), (Arguments{"librte_mempool_ring.", "librte_net_tap.so"}));
  config.ports.push_back(config.ports[0]);
  config.ports[1].device = "03:00.0";
  const auto drivers = drivers_to_load(config);
  EXPECT_TRUE(has(drivers, "librte_net_")) << "the card's driver is not known yet";
  config.dataplane.eal_args = {"-d", "/opt/librte_net_mine.so"};
  EXPECT_EQ(drivers_to_load(config), Arguments{""}) << "all";
}

TEST(EalArguments, CablesKeepTheirMacAddresses) {
  const FakeMachine files;
  files.write("/sys/class/net/wire0/address", "02:00:00:00:00:07\n");
  files.write("/sys/class/net/eth1/address", "02:00:00:00:00:08\n");
  Arguments arguments = {"--vdev=net_tap0,iface=wire0", "--vdev=net_tap1,iface=moved",
                         "--vdev=net_tap2,iface=wire0,mac=fixed",
                         "--vdev=net_af_packet0,iface=eth1"};
  auto expected = arguments;
  expected[0] += ",mac=02:00:00:00:00:07";
  keep_mac_addresses(arguments, files.machine());
  EXPECT_EQ(arguments, expected);
}

TEST(EalArguments, ANewDataplaneLeavesExclusiveDevicesAlone) {
  auto config = small_config();
  config.ports.push_back({.name = "to-s", .device = "net_memif0,role=client"});
  auto arguments = eal_arguments(config, plan(false), CoreSet{0});
  ASSERT_TRUE(arguments);
  use_stand_ins(*arguments, config, false);
  EXPECT_TRUE(has(*arguments, "--vdev=net_tap0,iface=dtap0"));
  EXPECT_TRUE(has(*arguments, "--vdev=net_null_for_to-s,no-rx=1"));
  EXPECT_FALSE(has(*arguments, "--vdev=net_memif0,role=client"));
  EXPECT_TRUE(has(*arguments, "--no-pci"));
}

TEST(EalArguments, ANewDataplaneCanUseTheCardsLater) {
  auto config = small_config();
  config.ports[0].device = "03:00.0,mpwqe=1";
  auto arguments = eal_arguments(config, plan(true), CoreSet{0});
  ASSERT_TRUE(arguments);
  use_stand_ins(*arguments, config, true);
  EXPECT_FALSE(has(*arguments, "--allow=0000:03:00.0,mpwqe=1"));
  EXPECT_TRUE(has(*arguments, "--allow=ffff:ff:1f.7")) << "otherwise, DPDK uses all cards";
  EXPECT_FALSE(has(*arguments, "--no-pci"));
  EXPECT_TRUE(has(*arguments, "--iova-mode=pa")) << "as the other dataplane";

  config.dataplane.eal_args = {"--iova-mode=va"};
  arguments = eal_arguments(config, plan(true), CoreSet{0});
  ASSERT_TRUE(arguments);
  use_stand_ins(*arguments, config, true);
  EXPECT_FALSE(has(*arguments, "--iova-mode=pa"));
}

TEST(EalArguments, ABondHasAllItsMembersOrOneStandIn) {
  auto config = small_config();
  config.ports[0].device.clear();
  config.ports[0].members = {"03:00.0", "03:00.1"};
  auto arguments = eal_arguments(config, plan(true), CoreSet{0});
  ASSERT_TRUE(arguments);
  EXPECT_TRUE(has(*arguments, "--allow=0000:03:00.0") && has(*arguments, "--allow=0000:03:00.1"));
  use_stand_ins(*arguments, config, true);
  EXPECT_FALSE(has(*arguments, "--allow=0000:03:00.0") || has(*arguments, "--allow=0000:03:00.1"));
  EXPECT_TRUE(has(*arguments, "--vdev=net_null_for_" + config.ports[0].name + ",no-rx=1"));
}

TEST(EalArguments, TwoRunDirectoriesNeverShareAPrefix) {
  EXPECT_NE(file_prefix("/run/a"), file_prefix("/run/b"));
}

}  // namespace
}  // namespace sluice::dataplane
