// The workers, sizes and huge pages that `sluice setup` chooses on a large server.
#include "config/load/memory_need.hpp"
#include "controlplane/cli/setup/kernel.hpp"
#include "controlplane/cli/setup/sizing.hpp"
#include "fake_system.hpp"

namespace sluice::cli::setup {
namespace {

// Two sockets of 36 cores, each divided into six NUMA nodes. eth1 is on the node of cores 42-47.
class LargeServer : public OnServer {
 protected:
  LargeServer() {
    const std::string top = "/sys/devices/system";
    system_.erase(top);
    system_.put("/proc/meminfo", "MemTotal: 512000000 kB");
    system_.put(top + "/cpu/online", "0-71");
    for (int node = 0; node < 12; ++node) {
      system_.put(fmt::format("{}/node/node{}/cpulist", top, node),
                  fmt::format("{}-{}", 6 * node, 6 * node + 5));
      system_.put(fmt::format("{}/cpu/cpu{}/topology/physical_package_id", top, 6 * node),
                  std::to_string(node / 6));
      system_.put(FakeSystem::pages(node), "0");
    }
    system_.add({.name = "eth1", .node = 7, .speed = 100000});
  }

  // Runs setup, and returns the workers of the first port.
  std::string serving(const char* workers = "") {
    wishes_.workers = config::parse_core_list(workers);
    wishes_.replace = true;
    if (auto error = set_up(wishes_); !error.empty()) return error;
    const auto config = written();
    EXPECT_EQ(config::size_advice(config), "");
    const auto& cores = config.ports.at(0).workers;
    return config::to_string(config::CoreSet(cores.begin(), cores.end()));
  }
  void pcie_link(const char* speed, const char* lanes) {
    system_.put("/sys/bus/pci/devices/0000:01:00.0/current_link_speed", speed);
    system_.put("/sys/bus/pci/devices/0000:01:00.0/current_link_width", lanes);
  }
  void edit(const std::string& from, const std::string& to) {
    auto text = system_.machine().read(kFile);
    system_.put(kFile, text.replace(text.find(from), from.size(), to));
  }

  Wishes wishes_ = wish({"agents=0000:01:00.0,10.0.0.1/24"});
};

TEST_F(LargeServer, WorkersFillTheNodeAndThenTheSocket) {
  EXPECT_EQ(serving(), "36-37,42-47");
  EXPECT_EQ(written().dataplane.idle, config::IdlePolicy::kPoll);
}

TEST_F(LargeServer, ASlowNicDoesNotNeedPolling) {
  system_.put("/sys/class/net/eth1/speed", "1000");
  EXPECT_EQ(serving(), "42");
  EXPECT_EQ(written().dataplane.idle, config::IdlePolicy::kAdaptive);
}

TEST_F(LargeServer, AllRequestedWorkersServeTheOnlyNic) {
  for (const char* workers : {"40-47", "36-67", "4-67"})
    EXPECT_EQ(serving(workers), workers);
  EXPECT_EQ(serving(), "4-67") << "--replace keeps the workers";
  EXPECT_THAT(serving("1-65"), testing::HasSubstr("at most 64"));
}

TEST_F(LargeServer, CpuPartitioningKeepsWorkersOffHousekeepingCores) {
  system_.put("/sys/devices/system/cpu/nohz_full", "4-35,44-71");
  EXPECT_EQ(serving(), "44-51");
}

TEST_F(LargeServer, ABoundNicIsSizedByItsPcieLink) {
  ASSERT_TRUE(take_card(system_, {.address = "0000:01:00.0", .model = "8086:10fb"}, false));
  pcie_link("Unknown", "255");
  EXPECT_THAT(plan_setup(system_, wishes_)->notes,
              testing::Contains(testing::HasSubstr("is unknown. To choose")));
  pcie_link("16.0 GT/s PCIe", "16");
  EXPECT_EQ(serving(), "36-37,42-47");
  pcie_link("5.0 GT/s PCIe", "8");
  system_.put("/sys/bus/pci/devices/0000:01:00.1/class", "0x020000");
  EXPECT_EQ(estimate_speed_mbit(system_, "0000:01:00.0"), 10'000U) << "two ports share the link";
}

TEST_F(LargeServer, ExplicitSizesStayUntilTheyAreTooSmall) {
  ASSERT_EQ(serving("42"), "42");
  edit("  idle:", "  mbufs: 65536\n  memory-mb: 768\n  idle:");
  ASSERT_EQ(serving("42-45"), "42-45");
  EXPECT_EQ(written().dataplane.memory_mb, 768U);
  ASSERT_EQ(serving("36-67"), "36-67");
  EXPECT_TRUE(written().dataplane.automatic.mbufs);
}

TEST_F(LargeServer, ARestartReservesThePagesOfAGrownConfiguration) {
  const auto pages = [&](int node) { return number_in(system_.line(FakeSystem::pages(node))); };
  ASSERT_EQ(serving("42"), "42");
  system_.actions.clear();
  ASSERT_TRUE(grow_pages(system_, taken(), kFile));
  EXPECT_TRUE(system_.actions.empty());
  edit("[42]", "[42, 43, 44, 45, 46, 47, 48, 49, 50, 51, 52, 53, 54, 55, 56, 57]");
  ASSERT_TRUE(grow_pages(system_, taken(), kFile));
  for (const int node : {7, 8, 9})
    EXPECT_EQ(pages(node), 768U) << "768 MiB for each of two dataplanes";
  EXPECT_THAT(changes(wish({})), testing::IsEmpty());
  ASSERT_EQ(undo(), "");
  EXPECT_EQ(pages(7) + pages(8) + pages(9), 0U);
}

}  // namespace
}  // namespace sluice::cli::setup
