// Setup on simulated machines of AWS, Google Cloud and Azure, and with other virtual functions.
#include "controlplane/cli/setup/kernel.hpp"
#include "fake_system.hpp"

namespace sluice::cli::setup::clouds {
namespace {

using testing::AllOf;
using testing::Contains;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

class SetupInCloud : public OnServer {
 protected:
  SetupInCloud() { system_.erase("/sys/module"); }  // Debian's vfio requires an IOMMU.

  void set_fact(const std::string& name, const std::string& value) {
    system_.put("/sys/bus/pci/devices/0000:01:00.0/" + name, value);
  }
  void expect_working_advice() {
    EXPECT_THAT(set_up(wishes_),
                AllOf(HasSubstr("kernel bypass cannot work"), Not(HasSubstr("--no-iommu")),
                      HasSubstr("\n  sluice setup --port a=eth1,10.0.0.1/24 --kernel-driver")));
    EXPECT_THAT(system_.actions, IsEmpty());
    Wishes advised = wish({"a=eth1,10.0.0.1/24"});
    advised.kernel_driver = true;
    EXPECT_THAT(changes(advised), Contains("start the router"));
  }

  Wishes wishes_ = wish({"a=eth1,10.0.0.1/24"});
};

class SetupWithoutUio : public SetupInCloud, public testing::WithParamInterface<const char*> {};
INSTANTIATE_TEST_SUITE_P(Drivers, SetupWithoutUio,
                         testing::Values("ena", "gve", "gvnic", "iavf", "idpf", "ixgbevf"));

TEST_P(SetupWithoutUio, AdvisesTheKernelDriverUnlessThereIsAnIommu) {
  system_.add({.name = "eth1", .driver = GetParam(), .group = ""});
  system_.addresses["eth1"] = {"10.0.0.9"};  // Advice to use --force would lead nowhere.
  expect_working_advice();
  wishes_.no_iommu = true;
  expect_working_advice();
  system_.addresses.clear();
  system_.join("0000:01:00.0", "3");
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_EQ(system_.driver(1), "vfio-pci");
}

TEST_F(SetupInCloud, AVirtualFunctionIsRecognisedWithTheDriverOfItsPhysicalFunction) {
  system_.add({.name = "eth1", .driver = "qede", .group = ""});
  set_fact("physfn", "");
  expect_working_advice();
  system_.erase("/sys/bus/pci/devices/0000:01:00.0/physfn");
  set_fact("vendor", "0x1077");
  set_fact("device", "0x8090");
  expect_working_advice();
}

TEST_F(SetupInCloud, AnotherKernelOrAnIommuAtTheNextBootAllowsBypass) {
  system_.add({.name = "eth1", .driver = "ena", .group = ""});
  wishes_.boot_loader = true;
  EXPECT_TRUE(plan_setup(system_, wishes_).value().starts_after_reboot);
  wishes_.no_iommu = true;
  expect_working_advice();
  system_.put("/proc/sys/kernel/osrelease", "6.8.0");
  system_.put("/boot/config-6.8.0", std::string(300'000, '#') + "\nCONFIG_VFIO_NOIOMMU=y");
  EXPECT_THAT(changes(wishes_), Contains("start the router"));
}

TEST_F(SetupInCloud, ARouterThatAlreadyRunsWithUioKeepsItsNic) {
  system_.add({.name = "eth1", .group = ""});
  wishes_.no_iommu = true;
  ASSERT_EQ(set_up(wishes_), "");
  set_fact("physfn", "");
  EXPECT_THAT(changes(wishes_), IsEmpty());
  ASSERT_EQ(undo(), "");
  EXPECT_THAT(set_up(wish({})), HasSubstr("with \"net_af_packet0,iface=eth1\""));
  EXPECT_THAT(set_up(wishes_), HasSubstr("--replace --kernel-driver"));
  EXPECT_THAT(set_up(wishes_), HasSubstr("replaces the ports and cores"));
}

TEST_F(SetupInCloud, TheAdviceKeepsTheOtherOptionsAndNamesWhatMustComeFirst) {
  system_.add({.name = "eth1", .driver = "ena", .group = ""});
  system_.default_route_over("eth1");
  wishes_ = wish({"a=eth1,10.0.0.1/24,vlan=7,fd00::1/64"});
  wishes_.file = "/etc/bob's router.yaml";
  wishes_.default_next_hops = {"10.0.0.254"};
  wishes_.workers = {2, 3, 4};
  wishes_.with_gateway = true;
  EXPECT_THAT(set_up(wishes_),
              AllOf(HasSubstr("first move to another interface"),
                    HasSubstr("sluice setup --config '/etc/bob'\\''s router.yaml' --port "
                              "a=eth1,10.0.0.1/24,fd00::1/64,vlan=7 --default-route 10.0.0.254 "
                              "--workers 2-4 --gateway --kernel-driver")));
}

TEST_F(SetupInCloud, ThePromptsOfferOnlyWhatWorks) {
  system_.add({.name = "eth1", .driver = "ena", .group = ""});
  const Words answers = {"", "", "10.0.0.1/24", "", "3", "", "", ""};
  std::size_t next = 0;
  Wishes asked;
  const auto answer = [&](const std::string& prompt) {
    EXPECT_THAT(prompt, Not(HasSubstr("run without an IOMMU")));
    return answers.at(next++);
  };
  ASSERT_TRUE(ask_wishes(list_cards(system_, {}), answer, asked));
  EXPECT_TRUE(asked.kernel_driver);
}

TEST_F(SetupInCloud, TheWorkersForEnaFollowTheSizeOfTheInstance) {
  system_.add({.name = "", .driver = "vfio-pci", .node = -1});
  set_fact("vendor", "0x1d0f");
  ASSERT_EQ(set_up(wish({"a=0000:01:00.0,10.0.0.1/24"})), "");
  EXPECT_EQ(written().dataplane.workers.size(), 2U);
}

TEST_F(SetupInCloud, EnaPollsItsAdminQueueOnlyWithARecentDpdkAndAPositiveInterval) {
  system_.add({.name = "eth1", .driver = "ena", .group = ""});
  set_fact("vendor", "0x1d0f");
  const auto set_up_with = [&](const std::string& interval) {
    Wishes polling = wish({"a=eth1,10.0.0.1/24,control_path_poll_interval=" + interval});
    polling.no_iommu = true;
    return set_up(polling);
  };
  expect_working_advice();
  EXPECT_THAT(set_up_with("500"), HasSubstr("needs DPDK 24.03 or later"));
  system_.dpdk = 2411;
  const auto suggests_polling =
      AllOf(HasSubstr("\",control_path_poll_interval=500\""), Not(HasSubstr("cannot work")));
  EXPECT_THAT(set_up(wishes_), suggests_polling);
  EXPECT_THAT(set_up_with("0"), suggests_polling);
  for (const char* interval : {"1001", "-1", "5x"})
    EXPECT_THAT(set_up_with(interval), HasSubstr("must be 0 to 1000")) << interval;
  EXPECT_THAT(system_.actions, IsEmpty());
  ASSERT_EQ(set_up_with("500"), "");
  EXPECT_EQ(system_.driver(1), "uio_pci_generic");
  EXPECT_THAT(written().ports[0].device, HasSubstr(",control_path_poll_interval=500"));
}

TEST_F(SetupInCloud, AVirtualMachineGetsALongerWatchdogLimit) {
  const std::string drop_in =
      "/etc/systemd/system/sluice-dataplane.service.d/10-sluice-virtual-machine.conf";
  system_.add({.name = "eth1"});
  system_.put("/proc/cpuinfo", "flags\t\t: fpu avx hypervisor lahf_lm");
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_THAT(system_.machine().read(drop_in), HasSubstr("\nWatchdogSec=180\n"));
  system_.put("/proc/cpuinfo", "flags\t\t: fpu avx lahf_lm");
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_FALSE(system_.machine().exists(drop_in));
}

TEST_F(SetupInCloud, ASmallMtuIsInheritedAndOutlastsTheInterface) {
  system_.add({.name = "eth1", .driver = "gve"});
  system_.put("/sys/class/net/eth1/mtu", "1460");
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_EQ(written().ports[0].mtu, 1460U);
  EXPECT_THAT(changes(wishes_), IsEmpty());
  wishes_ = wish({"b=eth1,10.0.1.1/24"});
  wishes_.replace = true;
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_EQ(written().ports[0].mtu, 1460U);
}

TEST_F(SetupInCloud, ARepeatedSetupNamesAnMtuThatIsTooLarge) {
  system_.add({.name = "eth1", .driver = "gve"});
  wishes_.kernel_driver = true;
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_THAT(plan_setup(system_, wishes_).value().doubts, IsEmpty());
  system_.put("/sys/class/net/eth1/mtu", "1460");
  EXPECT_THAT(plan_setup(system_, wishes_).value().doubts,
              Contains(HasSubstr("--replace, and add mtu=1460")));
}

TEST_F(SetupInCloud, ABootLoadsVfioForANicThatIsAttachedLater) {
  system_.erase("/sys/bus/pci/drivers/vfio-pci");
  config::Taken record;
  record.cards.emplace_back().address = "0000:09:00.0";
  EXPECT_FALSE(take_all(system_, record));
  EXPECT_THAT(system_.actions, Contains(HasSubstr("modprobe vfio-pci")));
}

TEST_F(SetupInCloud, EveryKindOfPortInheritsOnlyASmallMtu) {
  system_.add({.name = "eth1"});
  system_.add({.name = "eth2"});
  system_.put("/sys/class/net/eth1/mtu", "9001");
  system_.put("/sys/class/net/eth2/mtu", "1450");
  const std::map<std::string, unsigned> mtus = {{"eth1", 1500},
                                                {"eth1+eth2", 1450},
                                                {"0000:02:00.0", 1450},
                                                {"net_af_packet0,iface=eth2", 1450},
                                                {"eth2,mtu=1500", 1500}};
  for (const auto& [device, mtu] : mtus) {
    wishes_ = wish({"a=" + device + ",10.0.0.1/24"});
    for (const bool kernel_driver : {false, true}) {
      wishes_.kernel_driver = kernel_driver;
      EXPECT_EQ(plan_setup(system_, wishes_).value().config.ports[0].mtu, mtu) << device;
    }
  }
}

TEST_F(SetupInCloud, AzureWorksOnlyThroughTheSyntheticInterface) {
  system_.add({.name = "enP1s2", .driver = "mlx5_core", .group = ""});
  system_.add_interface("eth1");
  system_.link("/sys/class/net/eth1/device/driver", "hv_netvsc");
  system_.link("/sys/class/net/enP1s2/master", "eth1");
  EXPECT_THAT(plan_setup(system_, wishes_).value().notes, Contains(HasSubstr("no kernel bypass")));
  for (const std::string device : {"net_af_packet0,iface=enP1s2", "0000:01:00.0", "enP1s2"}) {
    wishes_ = wish({"a=" + device + ",10.0.0.1/24"});
    expect_working_advice();
  }
  wishes_.forced = {"enP1s2"};
  EXPECT_THAT(set_up(wishes_), HasSubstr("hv_netvsc interface eth1"));
}

}  // namespace
}  // namespace sluice::cli::setup::clouds
