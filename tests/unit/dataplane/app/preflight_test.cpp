// Tests every refusal of the preflight. Each row changes one thing on a good machine or in a good
// configuration, and has the expected message and remedy.
#include "dataplane/app/preflight.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/file.h>
#include <unistd.h>

#include <functional>

#include "config/load/device_names.hpp"
#include "dataplane/app/manager_cores.hpp"
#include "tests/unit/dataplane/app/fake_machine.hpp"

namespace sluice::dataplane {
namespace {

struct Row {
  const char* name;
  std::function<void(FakeMachine&, config::Config&)> change;
  const char* check;
  Level level;
  const char* message;  // part of it
  std::string remedy;
};

void use_device(config::Config& config, const std::string& device) {
  config.ports[0].device = device;
}

constexpr const char* kNic = "0000:03:00.0";

void e810(const FakeMachine& fake) {
  fake.write("/dev/vfio/vfio", "");
  fake.pci(kNic, "vfio-pci", "7");
  fake.write(std::string("/sys/bus/pci/devices/") + kNic + "/vendor", "0x8086\n");
  fake.write(std::string("/sys/bus/pci/devices/") + kNic + "/device", "0x1592\n");
  fake.write("/lib/firmware/intel/ice/ddp/ice.pkg", "");
}

// A bond of a good card and this device.
void use_bond(const FakeMachine& fake, config::Config& config, const std::string& second) {
  e810(fake);
  config.ports[0].device.clear();
  config.ports[0].members = {kNic, second};
}

const std::vector<Row>& rows() {
  using M = FakeMachine&;
  using C = config::Config&;
  static const std::vector<Row> kRows = {
      {"no such core", [](M, C c) { c.dataplane.workers = {64}; }, "cores", Level::kFail,
       "no core 64", "dataplane.workers from 0-3"},
      {"a member is missing", [](M m, C c) { use_bond(m, c, "0000:03:00.1"); }, "port p0",
       Level::kWarn, "starts without a member: no PCI device 0000:03:00.1", "dpdk-devbind.py"},
      {"a member has come with its kernel driver",
       [](M m, C c) {
         use_bond(m, c, "0000:04:00.0");
         m.pci("0000:04:00.0", "ice", "8");
       },
       "port p0", Level::kWarn, "without a member: 0000:04:00.0 is bound to ice", "sluice setup"},
      {"all members are missing",
       [](M m, C c) {
         use_bond(m, c, "0000:03:00.1");
         m.remove("/sys/bus/pci");
       },
       "port p0", Level::kFail, "no PCI device 0000:03:00.0", "dpdk-devbind.py"},
      {"a member on a node without huge pages",
       [](M m, C c) {
         use_bond(m, c, "0000:04:00.0");
         m.pci("0000:04:00.0", "vfio-pci", "8");
         m.write("/sys/bus/pci/devices/0000:04:00.0/numa_node", "1\n");
         m.huge_pages(0, "2048", 256);
         c.dataplane.huge_pages = config::HugePages::kOn;
       },
       "memory", Level::kFail, "on node 1 for members of bonds", "node1/hugepages"},
      {"an advertised default route",
       [](M m, C c) {
         m.interface("eth7");
         m.advertised_route("eth7");
         use_device(c, "net_af_packet0,iface=eth7");
       },
       "port p0", Level::kWarn, "from an IPv6 router advertisement", "eth7.accept_ra_defrtr=0"},
      {"a member in two spellings", [](M m, C c) { use_bond(m, c, "03:00.0"); }, "port p0",
       Level::kFail, "0000:03:00.0 is already used by port p0", "each member"},
      {"members of two kinds",
       [](M m, C c) {
         use_bond(m, c, "net_af_packet0,iface=eth7");
         m.write("/sys/class/net/eth7/ifindex", "7\n");
       },
       "port p0", Level::kFail, "are not of the same type", "make all members NICs"},
      {"members of two models",
       [](M m, C c) {
         use_bond(m, c, "0000:04:00.0");
         m.pci("0000:04:00.0", "vfio-pci", "8");
       },
       "port p0", Level::kWarn, "are different models", "the same model"},
      {"core offline", [](M, C c) { c.dataplane.workers = {4}; }, "cores", Level::kFail,
       "core 4 is offline", "echo 1 > /sys/devices/system/cpu/cpu4/online"},
      {"core not allowed", [](M m, C) { m.grant("2-3"); }, "cores", Level::kFail,
       "this process may not use core 1; its cpuset (cgroup) allows only 2-3", "AllowedCPUs="},
      {"manager's core not allowed",
       [](M m, C c) {
         m.grant("0-2");
         c.dataplane.manager_core = 3;
       },
       "cores", Level::kFail,
       "this process may not use core 3; its cpuset (cgroup) allows only 0-2",
       "dataplane.manager-core from 0-2"},
      {"two workers on a core", [](M, C c) { c.dataplane.workers = {1, 1}; }, "cores", Level::kFail,
       "two workers on core 1", "once"},
      {"manager on a worker's core", [](M, C c) { c.dataplane.manager_core = 1; }, "manager",
       Level::kFail, "core 1 is assigned to both the manager and a worker",
       "dataplane.manager-core"},
      {"manager's core missing", [](M, C c) { c.dataplane.manager_core = 77; }, "cores",
       Level::kFail, "no core 77", "dataplane.manager-core"},
      {"no core for the manager, workers poll",
       [](M, C c) {
         c.dataplane.workers = {0, 1, 2, 3};
         c.dataplane.idle = config::IdlePolicy::kPoll;
       },
       "manager", Level::kFail, "no core is left for the manager", "adaptive"},
      {"no core for the manager, workers sleep", [](M, C c) { c.dataplane.workers = {0, 1, 2, 3}; },
       "manager", Level::kWarn, "the manager thread shares one", "remove a core"},
      {"reserve too small", [](M, C c) { c.dataplane.memory_mb = 64; }, "memory", Level::kFail,
       "dataplane.memory-mb is 64", "set dataplane.memory-mb to"},
      {"huge pages demanded, none there",
       [](M, C c) { c.dataplane.huge_pages = config::HugePages::kOn; }, "memory", Level::kFail,
       "512 MiB of huge pages needed on node 0, 0 MiB free",
       "echo $(($(cat /sys/devices/system/node/node0/hugepages/hugepages-2048kB/nr_hugepages) + "
       "256)) > /sys/devices/system/node/node0/hugepages/hugepages-2048kB/nr_hugepages"},
      {"no huge pages, automatic", [](M, C) {}, "memory", Level::kWarn, "without huge pages",
       "nr_hugepages"},
      {"memory short", [](M m, C) { m.write("/proc/meminfo", "MemAvailable:    10240 kB\n"); },
       "memory", Level::kFail, "10 MiB available (MemAvailable)", "nr_hugepages"},
      {"memory short, huge pages off",
       [](M m, C c) {
         m.write("/proc/meminfo", "MemAvailable:    10240 kB\n");
         c.dataplane.huge_pages = config::HugePages::kOff;
       },
       "memory", Level::kFail, "huge pages are not used: disabled by dataplane.huge-pages",
       "free memory, or lower dataplane.mbufs"},
      {"too few buffers", [](M, C c) { c.hold.total = 40000; }, "buffers", Level::kFail,
       "there are only 32768", "set dataplane.mbufs to"},
      {"no tun", [](M m, C) { m.remove("/dev/net/tun"); }, "tun", Level::kFail,
       "/dev/net/tun is missing", "modprobe tun"},
      {"not root", [](M m, C) { m.status("0-3", "0000000000000000"); }, "privileges", Level::kFail,
       "CAP_NET_ADMIN", "root"},
      {"run directory is a file", [](M m, C) { m.write("/run/sluice", "x"); }, "run-dir",
       Level::kFail, "/run/sluice is not a directory", "router.run-dir"},
      {"run directory below a file",
       [](M m, C) {
         m.remove("/run");
         m.write("/run", "x");
       },
       "run-dir", Level::kFail, "/run is not a directory", "router.run-dir"},
      {"run directory leads nowhere", [](M m, C) { m.link("/run/sluice", "nowhere"); }, "run-dir",
       Level::kFail, "/run/sluice is not a directory", "router.run-dir"},
      {"unknown driver", [](M, C c) { use_device(c, "net_magic0"); }, "port p0", Level::kFail,
       "'net_magic0' is neither a PCI address", "ports[].device"},
      {"driver not installed", [](M m, C) { m.remove(driver_file("net_tap")); }, "port p0",
       Level::kFail, "driver net_tap is not installed",
       "apt install librte-net-tap" + std::to_string(RTE_VER_YEAR + 1)},
      {"one device for two ports",
       [](M, C c) {
         c.ports.push_back(c.ports[0]);
         c.ports[1].name = "p1";
       },
       "port p1", Level::kFail, "net_tap0 is already used by port p0", "use a different device"},
      {"interface missing", [](M, C c) { use_device(c, "net_af_packet0,iface=eth9"); }, "port p0",
       Level::kFail, "no interface eth9", "ip link"},
      {"interface not named", [](M, C c) { use_device(c, "net_af_packet0"); }, "port p0",
       Level::kFail, "net_af_packet needs iface=", "ports[].device"},
      {"jumbo frames on a TAP port",
       [](M, C c) {
         use_device(c, "net_tap0,iface=wire0");
         c.ports[0].mtu = 9000;
       },
       "port p0", Level::kFail, "its mtu must not exceed 1504", "ports[].device"},
      {"interface with the default route",
       [](M m, C c) {
         m.write("/sys/class/net/eth9/address", "x");
         m.route("eth9\t00000000\t0102000A\t0003\t0\t0\t0\t00000000\t0\t0\t0\n");
         use_device(c, "net_af_packet0,iface=eth9");
       },
       "port p0", Level::kFail, "eth9 carries this machine's default route", "another device"},
      {"a wire that is there and is none",
       [](M m, C c) {
         m.interface("wire0");
         use_device(c, "net_tap0,iface=wire0");
       },
       "interfaces", Level::kFail,
       "ports[0].device: wire0 already exists and is not a TAP interface",
       "ip link delete dev wire0"},
      {"a wire of one queue",
       [](M m, C c) {
         m.interface("wire0", "0x1802");
         use_device(c, "net_tap0,iface=wire0");
       },
       "interfaces", Level::kFail, "a single-queue TAP interface", "another iface="},
      {"a wire of another process",
       [](M m, C c) {
         m.interface("wire0", "0x1902", "1");
         use_device(c, "net_tap0,iface=wire0");
       },
       "interfaces", Level::kFail, "wire0 already exists and is in use by another process",
       "fdinfo"},
      {"a companion that is there and is none", [](M m, C) { m.interface("sl-p0"); }, "interfaces",
       Level::kFail, "ports[0].host-interface: sl-p0 already exists and is not a TAP interface",
       "set ports[0].host-interface"},
      {"a companion of many queues", [](M m, C) { m.interface("sl-p0", "0x1902"); }, "interfaces",
       Level::kFail, "a multi-queue TAP interface", "ports[0].host-interface"},
      {"a companion of another process", [](M m, C) { m.interface("sl-p0", "0x1802", "1"); },
       "interfaces", Level::kFail, "sl-p0 already exists and is in use by another process",
       "fdinfo"},
      {"no such PCI device", [](M, C c) { use_device(c, kNic); }, "port p0", Level::kFail,
       "no PCI device 0000:03:00.0", "--status-dev net"},
      {"kernel driver",
       [](M m, C c) {
         m.pci(kNic, "ixgbe", "7", "eth0");
         use_device(c, kNic);
       },
       "port p0", Level::kFail, "bound to ixgbe instead of vfio-pci",
       "dpdk-devbind.py -b vfio-pci 0000:03:00.0"},
      {"no driver at all",
       [](M m, C c) {
         m.pci(kNic, "", "7");
         use_device(c, kNic);
       },
       "port p0", Level::kFail, "has no driver", "sluice setup"},
      {"device with the default route",
       [](M m, C c) {
         m.pci(kNic, "mlx5_core", "7", "eth0");
         m.route("eth0\t00000000\t0102000A\t0003\t0\t0\t0\t00000000\t0\t0\t0\n");
         use_device(c, kNic);
       },
       "port p0", Level::kFail, "eth0 carries this machine's default route", "another device"},
      {"no vfio",
       [](M m, C c) {
         m.pci(kNic, "vfio-pci", "7");
         use_device(c, kNic);
       },
       "port p0", Level::kFail, "/dev/vfio/vfio is missing", "modprobe vfio-pci"},
      {"group not viable",
       [](M m, C c) {
         m.write("/dev/vfio/vfio", "");
         m.pci(kNic, "vfio-pci", "7");
         m.pci("0000:03:00.1", "ixgbe", "7");
         use_device(c, kNic);
       },
       "port p0", Level::kFail,
       "IOMMU group 7 is not viable: its device 0000:03:00.1 is bound to ixgbe",
       "dpdk-devbind.py -b vfio-pci 0000:03:00.1"},
      {"no IOMMU",
       [](M m, C c) {
         m.write("/dev/vfio/vfio", "");
         m.pci(kNic, "vfio-pci", "");
         use_device(c, kNic);
       },
       "port p0", Level::kFail, "is not in an IOMMU group", "intel_iommu=on"},
      {"no IOMMU, accepted",
       [](M m, C c) {
         m.write("/dev/vfio/vfio", "");
         m.write("/sys/module/vfio/parameters/enable_unsafe_noiommu_mode", "Y\n");
         m.pci(kNic, "vfio-pci", "");
         m.huge_pages(0, "2048", 256);
         use_device(c, kNic);
       },
       "port p0", Level::kWarn, "vfio without an IOMMU", "intel_iommu=on"},
      {"no IOMMU and no huge pages",
       [](M m, C c) {
         m.write("/dev/vfio/vfio", "");
         m.write("/sys/module/vfio/parameters/enable_unsafe_noiommu_mode", "Y\n");
         m.pci(kNic, "vfio-pci", "");
         use_device(c, kNic);
       },
       "memory", Level::kFail, "port p0 has no IOMMU, so it needs huge pages", "nr_hugepages"},
      {"no IOMMU, and only the capabilities of the unit",
       [](M m, C c) {
         m.pci(kNic, "uio_pci_generic", "7");
         m.huge_pages(0, "2048", 256);
         m.status("0-3", "0000000000007000");
         use_device(c, kNic);
       },
       "port p0", Level::kFail, "CAP_SYS_ADMIN is missing", "sluice setup --drop-ins"},
      {"uio and no huge pages",
       [](M m, C c) {
         m.pci(kNic, "uio_pci_generic", "7");
         use_device(c, kNic);
       },
       "memory", Level::kFail, "port p0 has no IOMMU, so it needs huge pages", "nr_hugepages"},
      {"uio and huge pages switched off",
       [](M m, C c) {
         m.pci(kNic, "igb_uio", "7");
         use_device(c, kNic);
         c.dataplane.huge_pages = config::HugePages::kOff;
       },
       "memory", Level::kFail, "disabled by dataplane.huge-pages", "dataplane.huge-pages to on"},
      {"E810 without its firmware package",
       [](M m, C c) {
         e810(m);
         m.remove("/lib/firmware");
         use_device(c, kNic);
       },
       "port p0", Level::kFail, "needs the firmware package /lib/firmware/intel/ice/ddp/ice.pkg",
       "firmware-misc-nonfree"},
#ifndef RTE_HAS_LIBARCHIVE
      {"compressed firmware",
       [](M m, C c) {
         e810(m);
         m.remove("/lib/firmware");
         m.write("/lib/firmware/intel/ice/ddp/ice.pkg.zst", "");
         use_device(c, kNic);
       },
       "port p0", Level::kFail, "is compressed",
       "zstd -d < /lib/firmware/intel/ice/ddp/ice.pkg.zst"},
#endif
  };
  return kRows;
}

class Preflight : public testing::TestWithParam<Row> {};

TEST_P(Preflight, SaysWhatIsWrongAndWhatToDo) {
  const auto& row = GetParam();
  FakeMachine fake;
  auto config = small_config();
  row.change(fake, config);
  const auto report = preflight(config, fake.machine());
  EXPECT_EQ(report.ok(), row.level != Level::kFail);
  bool found = false;
  std::string all;
  for (const auto& finding : report.findings) {
    all += to_string(finding) + "\n";
    found = found || (finding.check == row.check && finding.level == row.level &&
                      finding.message.find(row.message) != std::string::npos &&
                      finding.remedy.find(row.remedy) != std::string::npos);
  }
  EXPECT_TRUE(found) << all;
}

INSTANTIATE_TEST_SUITE_P(Rows, Preflight, testing::ValuesIn(rows()), [](const auto& row) {
  std::string name = row.param.name;
  for (auto& c : name) {
    if (std::isalnum(static_cast<unsigned char>(c)) == 0) c = '_';
  }
  return name;
});

TEST(PreflightMachine, AGoodMachinePassesEverything) {
  const FakeMachine fake;
  fake.huge_pages(0, "2048", 256);
  const auto report = preflight(small_config(), fake.machine());
  for (const auto& finding : report.findings)
    EXPECT_EQ(finding.level, Level::kPass) << to_string(finding);
  EXPECT_EQ(report.findings.size(), 10U);
}

TEST(PreflightMachine, InterfacesThatWereLeftAreTakenOver) {
  const FakeMachine fake;
  fake.interface("sl-p0", "0x1802", "0");
  fake.interface("wire0", "0x1902", "0");
  auto config = small_config();
  use_device(config, "net_tap0,iface=wire0");
  EXPECT_TRUE(preflight(config, fake.machine()).ok());
}

TEST(PreflightMachine, DpdkStartsWithoutTheMembersThatAreMissing) {
  const FakeMachine fake;
  fake.interface("eth8");
  auto config = small_config();
  config.ports[0].device.clear();
  config.ports[0].members = {"eth7", "eth8"};
  config::resolve_devices(config.ports, fake.machine());
  EXPECT_EQ(config.ports[0].members[0], "net_af_packet_eth7,iface=eth7");
  EXPECT_TRUE(preflight(config, fake.machine()).ok());
  EXPECT_EQ(with_usable_devices(config, fake.machine()).ports[0].members,
            std::vector<std::string>{"net_af_packet_eth8,iface=eth8"});
}

TEST(PreflightMachine, AStartToleratesAMissingDeviceButNoConfigurationError) {
  const FakeMachine fake;
  fake.interface("eth9");
  fake.route("eth9\t00000000\t0102000A\t0003\t0\t0\t0\t00000000\t0\t0\t0\n");
  auto config = small_config();
  config.ports.push_back(config.ports[0]);
  config.ports[1].name = "p1";
  config.ports[1].host_interface = "sl-p1";
  const auto starts_with_device = [&](const std::string& device) {
    config.ports[1].device = device;
    PreflightReport report;
    detail::check_ports({config, fake.machine(), report.findings});
    tolerate_unusable_devices(report, config, fake.machine());
    return report.ok();
  };
  EXPECT_TRUE(starts_with_device(kNic));
  EXPECT_TRUE(starts_with_device("eth7"));
  EXPECT_FALSE(starts_with_device("net_af_packet0,iface=eth9"));
  EXPECT_FALSE(starts_with_device("net_af_packet0"));
  EXPECT_FALSE(starts_with_device(config.ports[0].device));
}

TEST(PreflightMachine, AGoodNicPasses) {
  const FakeMachine fake;
  fake.write("/dev/vfio/vfio", "");
  fake.pci(kNic, "vfio-pci", "7");
  fake.pci("0000:00:01.0", "pcieport", "7");
  auto config = small_config();
  use_device(config, "03:00.0");
  EXPECT_TRUE(preflight(config, fake.machine()).ok());
}

TEST(PreflightMachine, AnE810PassesWithItsFirmwareOrInSafeMode) {
  const FakeMachine fake;
  e810(fake);
  auto config = small_config();
  use_device(config, "03:00.0");
  EXPECT_TRUE(preflight(config, fake.machine()).ok());
  fake.remove("/lib/firmware/intel/ice/ddp/ice.pkg");
  fake.write("/lib/firmware/updates/intel/ice/ddp/ice-001122ffff334455.pkg", "");
  EXPECT_TRUE(preflight(config, fake.machine()).ok()) << "the package of this card";
  fake.remove("/lib/firmware");
  EXPECT_FALSE(preflight(config, fake.machine()).ok());
  use_device(config, "03:00.0,safe-mode-support=1");
  EXPECT_TRUE(preflight(config, fake.machine()).ok());
}

TEST(PreflightMachine, AnotherDataplaneIsNamedByItsPid) {
  const FakeMachine fake;
  fake.write("/run/sluice/dataplane.lock", "4711\n");
  fake.interface("sl-p0", "0x1802", "0");
  EXPECT_TRUE(preflight(small_config(), fake.machine()).ok()) << "left by a dead dataplane";
  const int fd = ::open(fake.path("/run/sluice/dataplane.lock").c_str(), O_RDWR | O_CLOEXEC);
  ASSERT_EQ(::flock(fd, LOCK_EX | LOCK_NB), 0);
  fake.interface("sl-p0", "0x1802", "1");  // belongs to that dataplane, so it is not reported
  const auto report = preflight(small_config(), fake.machine());
  ::close(fd);
  EXPECT_FALSE(report.ok());
  for (const auto& finding : report.findings) {
    if (finding.level == Level::kFail) {
      EXPECT_NE(finding.message.find("pid 4711"), std::string::npos) << finding.message;
    }
  }
}

TEST(PreflightMachine, TheManagerTakesTheCoresThatNoWorkerHas) {
  const FakeMachine fake;
  auto config = small_config();
  EXPECT_EQ(manager_cores(config, fake.machine()), (CoreSet{0, 2, 3}));
  config.dataplane.manager_core = 2;
  EXPECT_EQ(manager_cores(config, fake.machine()), CoreSet{2});
}

// With isolcpus=1,2, every process starts with only the other cores in its mask, but may be pinned
// to any core.
TEST(PreflightMachine, IsolatedCoresAreForWorkersAndNotForTheManager) {
  const FakeMachine fake;
  fake.status("0,3", "000001ffffffffff");
  auto config = small_config();
  EXPECT_TRUE(preflight(config, fake.machine()).ok());
  EXPECT_EQ(manager_cores(config, fake.machine()), (CoreSet{0, 3}));
  config.dataplane.manager_core = 2;
  EXPECT_TRUE(preflight(config, fake.machine()).ok());
}

TEST(PreflightMachine, FindingsReadAsOneLine) {
  EXPECT_EQ(to_string(Finding{Level::kPass, "tun", "/dev/net/tun", ""}), "PASS  tun: /dev/net/tun");
  EXPECT_EQ(to_string(Finding{Level::kFail, "tun", "missing", "modprobe tun"}),
            "FAIL  tun: missing; remedy: modprobe tun");
}

TEST(PreflightMachine, DpdkStartsOnANodeWithHugePages) {
  FakeMachine fake;
  fake.write("/sys/devices/system/node/node0/cpulist", "0\n");
  fake.write("/sys/devices/system/node/node1/cpulist", "1-3\n");
  fake.huge_pages(1, "2048", 256);
  auto config = small_config();
  const auto start = [&] {
    return start_cores(config, fake.machine(), plan_memory(config, fake.machine()));
  };
  EXPECT_EQ(manager_cores(config, fake.machine()), (CoreSet{2, 3}));
  EXPECT_EQ(start(), (CoreSet{2, 3}));
  config.dataplane.manager_core = 0;
  EXPECT_EQ(start(), CoreSet{2});
  config.dataplane.manager_core.reset();
  config.dataplane.workers = {1, 2, 3};
  EXPECT_EQ(manager_cores(config, fake.machine()), CoreSet{0});
  EXPECT_EQ(start(), CoreSet{3});
  config.dataplane.huge_pages = config::HugePages::kOff;
  EXPECT_EQ(start(), CoreSet{0});
}

}  // namespace
}  // namespace sluice::dataplane
