// Which cards `sluice setup` lists as free, which it refuses, and the ways around each refusal.
#include "controlplane/cli/setup/kernel.hpp"
#include "fake_system.hpp"

namespace sluice::cli::setup {
namespace {

using testing::AllOf;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class SetupRefusals : public OnServer {
 protected:
  Wishes wishes_ = wish({"agents=eth1,10.0.0.1/24"});
};

TEST_F(SetupRefusals, TheListSaysWhatEachCardDoes) {
  system_.add({.name = "eth0", .driver = "virtio-pci", .node = -1, .speed = -1});
  system_.add({.name = "eth1", .node = 1});
  system_.add({.name = "eth2", .driver = "r8169", .speed = 2500});
  system_.add({.name = "eth3", .group = ""});
  system_.add({.name = "eth4"});
  system_.add({.name = "", .driver = "nvme"});
  system_.add({.name = ""});
  system_.add_interface("bond0");
  system_.link("/sys/class/net/eth4/master", "bond0");
  system_.put("/sys/class/net/eth4/upper_bond0", "");
  system_.put("/sys/class/net/eth3/flags", "0x1002");
  system_.addresses["eth0"] = {"192.0.2.7"};
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_EQ(cards_text(list_cards(system_, taken()), Paint()),
            R"(NIC           PCI ADDRESS   DRIVER           SPEED  LINK  NODE  STATE
eth0          0000:01:00.0  virtio-pci   25 Gbit/s  up       -  has the address 192.0.2.7
eth1          0000:02:00.0  vfio-pci             -  -        1  the router has it
eth2          0000:03:00.0  r8169       2.5 Gbit/s  up       0  has no driver in DPDK
eth3          0000:04:00.0  ixgbe        25 Gbit/s  off      0  free, but without an IOMMU
eth4          0000:05:00.0  ixgbe        10 Gbit/s  up       0  is a member of bond0
0000:07:00.0  0000:07:00.0  ixgbe                -  -        0  is not in this network namespace
bond0         -             -            25 Gbit/s  up       -  only through the kernel
off: a NIC reports its link state only when the interface is up: ip link set eth3 up
)");
}

TEST_F(SetupRefusals, ACardInUseMustBeNamedTwice) {
  system_.add({.name = "eth1"});
  system_.add({.name = "eth2"});
  const std::string own = "/sys/class/net/eth1";
  const std::pair<const char*, std::function<void()>> uses[] = {
      {"has 4 virtual functions",
       [&] { system_.put("/sys/bus/pci/devices/0000:01:00.0/sriov_numvfs", "4"); }},
      {"carries eth1.100", [&] { system_.put(own + "/upper_eth1.100", ""); }},
      {"is a member of br0", [&] { system_.link(own + "/master", "br0"); }},
      {"has routes",
       [&] { system_.put("/proc/net/route", "Iface\neth1\t0000000A\t0\t0\t0\t0\t0\t000000FF"); }},
      {"has the address 192.0.2.7", [&] { system_.addresses["eth1"] = {"192.0.2.7"}; }},
      {"carries the default route",
       [&] {
         system_.put("/sys/class/net/br0/lower_eth1", "");
         system_.default_route_over("br0");
       }},
      {"carries your ssh session", [&] { system_.session = "192.0.2.7"; }}};
  for (const auto& [text, begin] : uses) {
    begin();
    wishes_.forced = {"eth2"};
    EXPECT_THAT(set_up(wishes_), AllOf(HasSubstr(text), HasSubstr("--force eth1")));
    EXPECT_THAT(set_up(wish({"a=01:00.0,10.0.0.1/24"})), HasSubstr(text));
    wishes_.forced = {"eth1"};
    EXPECT_THAT(changes(wishes_), Contains("give eth1 (0000:01:00.0) to vfio-pci")) << text;
  }
  EXPECT_THAT(system_.actions, IsEmpty());
}

TEST_F(SetupRefusals, AnUplinkWithOnlyALinkLocalAddressIsInUse) {
  for (const char* name : {"eth1", "eth2", "eth3"})
    system_.add({.name = name});
  const auto padded = [](const std::string& start) { return fmt::format("{:0<32}", start); };
  const auto route = [&](const std::string& to, const char* length, const char* flags,
                         const char* name) {
    return fmt::format("{0} {1} {2} 00 {2} 00000020 00000001 00000000 {3} {4}\n", padded(to),
                       length, padded(""), flags, name);
  };
  system_.put("/proc/net/ipv6_route",
              route("fd50", "40", "00000003", "eth1") + route("fe80", "40", "00000001", "eth3") +
                  route("fe8000000000000000000003", "80", "80200001", "eth3") +
                  route("ff", "08", "00000001", "eth3"));
  system_.put("/proc/net/if_inet6",
              "fe800000000000000000000000000002 03 40 20 80 eth2\n"
              "fe800000000000000000000300000000 04 40 20 80 eth3");
  system_.put("/proc/net/tcp6",
              "0: 000080FE000000000000000002000000:C350 000080FE000000000000000009000000:00B3 01");
  Words states;
  for (const Card& card : list_cards(system_, taken()))
    states.push_back(state_of(card));
  EXPECT_THAT(states,
              ElementsAre("has routes", "has a connection at its link-local address", "free"));
}

TEST_F(SetupRefusals, APortThatCarriesSshGoesOnlyWhenItIsNamed) {
  system_.add({.name = "eth1"});
  system_.add({.name = "eth2"});
  ASSERT_EQ(set_up(wishes_), "");
  system_.addresses["sl-agents"] = {"10.0.0.1"};
  system_.default_route_over("sl-agents");
  EXPECT_TRUE(plan_undo(system_, kFile)) << "a route alone is no session";

  // After sudo, only the kernel knows of the session.
  system_.put("/proc/net/tcp", "0: 0100000A:0016 090200C0:C350 01");
  EXPECT_THAT(undo(), AllOf(HasSubstr("an ssh session"), HasSubstr("--force agents")));
  system_.erase("/proc/net/tcp");
  system_.session = "10.0.0.1";
  EXPECT_THAT(undo(), HasSubstr("your ssh session"));
  for (const char* port :
       {"agents=eth2,10.0.0.1/24", "agents=eth1,10.0.0.2/24", "agents=eth1,10.0.0.1/24,vlan=7"}) {
    Wishes other = wish({port});
    other.replace = true;
    EXPECT_THAT(set_up(other), HasSubstr("--force agents")) << port;
    other.forced = {"agents"};
    EXPECT_THAT(changes(other), Contains("stop the router")) << port;
  }
  Wishes more = wish({"agents=eth1,10.0.0.1/24", "more=eth2,10.0.1.1/24"});
  more.replace = true;
  EXPECT_EQ(set_up(more), "") << "the session outlasts a restart";
  EXPECT_EQ(carry(plan_undo(system_, kFile, {"agents"})), "");
  EXPECT_FALSE(system_.is_running());
}

TEST_F(SetupRefusals, MistakesInTheOptionsChangeNothing) {
  system_.add({.name = "eth1"});
  system_.add({.name = "", .driver = "nvme"});
  system_.add_interface("br0");
  const std::pair<Words, const char*> rows[] = {
      {{"a=eth9,10.0.0.1/24"}, "has no NIC eth9"},
      {{"a=0000:02:00.0,10.0.0.1/24"}, "has no NIC 0000:02:00.0"},
      {{"a=eth1,10.0.0.1/24", "b=01:00.0,10.0.1.1/24"}, "eth1 is named twice"},
      {{"a=eth1,10.0.0.1/33"}, "ports[0].addresses"},
      {{"a=eth1,10.0.0.1/24,vlan=5000"}, "ports[0].vlan"},
      {{"a: b #=eth1,10.0.0.1/24"}, "ports[0].name"},
      {{"a=br0,10.0.0.1/24,mtu=90000"}, "ports[0].mtu"}};
  for (const auto& [ports, message] : rows)
    EXPECT_THAT(set_up(wish(ports)), HasSubstr(message));
  wishes_.tenant = "../x";
  EXPECT_THAT(set_up(wishes_), HasSubstr("tenants[0].name"));
  EXPECT_FALSE(system_.machine().exists("/etc"));
}

TEST_F(SetupRefusals, TheControlPlaneWaitsForTheDiskOfItsStore) {
  system_.add({.name = "eth1"});
  ASSERT_EQ(set_up(wishes_), "");
  const std::string drop_in = "/etc/systemd/system/sluice-controlplane.service.d/sluice-store.conf";
  EXPECT_FALSE(system_.machine().exists(drop_in));
  system_.put(kFile, system_.machine().read(kFile) + "\nstore: {directory: /srv/9% a/store}\n");
  ASSERT_EQ(carry(plan_drop_ins(system_, kFile, taken())), "");
  EXPECT_THAT(system_.machine().read(drop_in), HasSubstr("RequiresMountsFor=\"/srv/9%% a/store\""));
  ASSERT_EQ(undo(), "");
  EXPECT_FALSE(system_.machine().exists(drop_in));
}

TEST_F(SetupRefusals, WithoutAnIommuTheUserChooses) {
  system_.add({.name = "eth1", .group = ""});
  EXPECT_THAT(set_up(wishes_), AllOf(HasSubstr("--boot-loader"), HasSubstr("--kernel-driver"),
                                     HasSubstr("--no-iommu")));
  wishes_.no_iommu = true;
  ASSERT_EQ(set_up(wishes_), "");
  system_.reboot();
  EXPECT_TRUE(take_all(system_, taken()));
  EXPECT_EQ(system_.driver(1), "vfio-pci");
  const std::string drop_in = "/etc/systemd/system/sluice-dataplane.service.d/sluice-no-iommu.conf";
  EXPECT_THAT(system_.machine().read(drop_in), HasSubstr("CAP_SYS_RAWIO"));
  // As after an upgrade from a release whose unit needed none.
  ASSERT_TRUE(system_.remove_file(drop_in));
  ASSERT_EQ(carry(plan_drop_ins(system_, kFile, taken())), "");
  EXPECT_TRUE(system_.machine().exists(drop_in));
  EXPECT_EQ(system_.actions.back(), "systemctl daemon-reload");
  EXPECT_TRUE(plan_drop_ins(system_, kFile, taken()).value().changes.empty());
  ASSERT_EQ(undo(), "");
  EXPECT_FALSE(system_.machine().exists(drop_in));
  EXPECT_FALSE(system_.machine().vfio_without_iommu());
}

TEST_F(SetupRefusals, IfVfioInsistsOnAnIommuUioTakesTheCard) {
  system_.add({.name = "eth1", .group = ""});
  system_.erase("/sys/module");
  wishes_.no_iommu = true;
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_EQ(system_.driver(1), "uio_pci_generic");
  EXPECT_EQ(changes(wish({})), Words());
  system_.reboot();
  system_.erase("/sys/module");
  EXPECT_TRUE(take_all(system_, taken()));
  EXPECT_EQ(system_.driver(1), "uio_pci_generic");
  ASSERT_EQ(undo(), "");
  EXPECT_EQ(system_.driver(1), "ixgbe");
}

TEST_F(SetupRefusals, TheBootLoaderSwitchesTheIommuOnForTheNextBoot) {
  system_.add({.name = "eth1", .group = ""});
  wishes_.boot_loader = true;
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_THAT(system_.line("/etc/default/grub.d/sluice.cfg"),
              HasSubstr("intel_iommu=on iommu=pt isolcpus=1 "));
  EXPECT_FALSE(system_.is_running());
  EXPECT_EQ(system_.driver(1), "ixgbe");

  system_.put("/proc/cmdline", "intel_iommu=on iommu=pt");
  EXPECT_FALSE(take_all(system_, taken()));
  EXPECT_EQ(system_.driver(1), "ixgbe") << "a card that vfio would refuse stays with its driver";
  EXPECT_THAT(set_up(wish({})), HasSubstr("enable VT-d"));
  system_.join("0000:01:00.0", "3");
  EXPECT_TRUE(take_all(system_, taken()));
  EXPECT_EQ(system_.driver(1), "vfio-pci");
}

TEST_F(SetupRefusals, TheKernelCanKeepACardThatIsNoLifeline) {
  system_.add({.name = "eth1", .driver = "r8169", .group = ""});
  EXPECT_THAT(set_up(wishes_), HasSubstr("with --kernel-driver"));
  wishes_.kernel_driver = true;
  wishes_.forced = {"eth1"};
  system_.default_route_over("eth1");
  EXPECT_THAT(set_up(wishes_), HasSubstr("choose another one"));
  system_.erase("/proc/net/route");
  system_.put("/sys/class/net/eth1/flags", "0x1002");
  EXPECT_THAT(changes(wishes_), Contains("bring up eth1"));
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_EQ(written().ports[0].device, "net_af_packet0,iface=eth1");
  EXPECT_THAT(changes(wish({})), IsEmpty());
}

TEST_F(SetupRefusals, ACardThatWasUsedThroughTheKernelIsCheckedBeforeItLeaves) {
  system_.add({.name = "eth1"});
  wishes_.kernel_driver = true;
  ASSERT_EQ(set_up(wishes_), "");
  system_.default_route_over("eth1");
  wishes_.kernel_driver = false;
  wishes_.replace = true;
  EXPECT_THAT(set_up(wishes_), AllOf(HasSubstr("default route"), HasSubstr("--force eth1")));
  EXPECT_EQ(system_.driver(1), "ixgbe");
}

TEST_F(SetupRefusals, AnIommuGroupIsTakenWholeOrNotAtAll) {
  system_.add({.name = "eth1", .group = "5"});
  system_.add({.name = "eth2", .group = "5"});
  EXPECT_THAT(set_up(wishes_), HasSubstr("group 5 with eth2 (free)"));
  EXPECT_THAT(changes(wish({"up=eth1+eth2,10.0.0.1/24"})), Contains("start the router"));
  wishes_.forced = {"eth2"};
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_EQ(system_.driver(2), "vfio-pci");
  EXPECT_THAT(changes(wish({})), IsEmpty());
  ASSERT_EQ(undo(), "");
  EXPECT_EQ(system_.driver(2), "ixgbe");

  system_.add({.name = "", .driver = "nvme", .group = "5"});
  wishes_.forced.emplace_back("0000:03:00.0");
  EXPECT_THAT(set_up(wishes_), HasSubstr("with 0000:03:00.0 (nvme)"));
}

TEST_F(SetupRefusals, AMellanoxCardKeepsItsDriverAndNeedsNoIommu) {
  system_.add({.name = "eth1", .driver = "mlx5_core", .group = ""});
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_EQ(system_.driver(1), "mlx5_core");
  EXPECT_THAT(taken().cards, IsEmpty());
  EXPECT_THAT(taken().links, ElementsAre("eth1"));
  EXPECT_EQ(taken().pages.size(), 1U);
}

TEST_F(SetupRefusals, ACardThatVfioHadBeforeStaysThere) {
  system_.add({.name = "", .driver = "vfio-pci"});
  ASSERT_EQ(set_up(wish({"a=0000:01:00.0,10.0.0.1/24"})), "");
  ASSERT_EQ(undo(), "");
  EXPECT_THAT(system_.actions, testing::Not(Contains(HasSubstr("unbind"))));
}

}  // namespace
}  // namespace sluice::cli::setup
