// Linux names as devices, the record that keeps them, and the devices that a configuration refuses.
#include <random>

#include "config/load/device_names.hpp"
#include "fake_system.hpp"

namespace sluice::cli::setup {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

using DeviceNames = OnServer;

TEST_F(DeviceNames, BecomeWhatDpdkUnderstands) {
  system_.add({.name = "eth1"});
  system_.add({.name = "eth2", .driver = "mlx5_core"});
  system_.add({.name = "eth3", .driver = "virtio-pci"});
  system_.add_interface("bond0.7");
  ASSERT_EQ(set_up(wish({"a=eth1,10.0.0.1/24"})), "");
  system_.add_interface("eth1");  // the kernel has given the name to another interface
  const std::pair<const char*, const char*> rows[] = {
      {"eth1", "0000:01:00.0"},
      {"eth2,txq_inline=1", "0000:02:00.0,txq_inline=1"},
      {"eth3", "net_af_packet_eth3,iface=eth3"},
      {"bond0.7", "net_af_packet_bond0.7,iface=bond0.7"},
      {"eth9", "eth9"},
      {"local", "local"},
      {"", ""},
      {"net_tap0,iface=eth1", "net_tap0,iface=eth1"}};
  for (const auto& [text, device] : rows)
    EXPECT_EQ(config::resolve_device(text, system_.machine()), device);
  EXPECT_EQ(config::card_of_interface("eth3", system_.machine()), "0000:03:00.0");
  std::vector<config::Port> ports{{.members = {"eth1", "eth2"}}};
  config::resolve_devices(ports, system_.machine());
  EXPECT_THAT(ports[0].members, ElementsAre("0000:01:00.0", "0000:02:00.0"));
}

TEST(DeviceChecks, ReportEachDeviceThatNoMachineCouldRun) {
  const auto checked = config::check_text(R"(dataplane: {workers: [1]}
ports:
  - {name: a, device: "net_bonding0,mode=4"}
  - {name: b, device: net_tapp0}
  - {name: c, device: net_af_packet0}
  - {name: d, device: "net_af_packet1,iface=eth1", mtu: 9000}
  - {name: e, device: eth1}
  - {name: f, device: "0000:3b:00.0"}
  - {name: g, members: [eth2, "3B:00.0", "0000:3b:00.8"]}
  - {name: h, device: "local,x=1"}
  - {name: i, device: "eth3,x=1"}
  - {name: j, device: net_tap0, mtu: 9000}
)",
                                          "x.yaml");
  Words found;
  for (const auto& wrong : checked.diagnostics)
    found.push_back(fmt::format("{} {}: {}", wrong.line, wrong.key, wrong.message));
  EXPECT_THAT(found, ElementsAre(HasSubstr("3 ports[0].device: a bond is not a device"),
                                 HasSubstr("4 ports[1].device: 'net_tapp0' is neither"),
                                 HasSubstr("5 ports[2].device: net_af_packet needs iface="),
                                 HasSubstr("7 ports[4].device: is the same device as"),
                                 HasSubstr("9 ports[6].members[1]: is the same device as"),
                                 HasSubstr("9 ports[6].members[2]: '0000:3b:00.8' is neither"),
                                 HasSubstr("10 ports[7].device: device 'local' has no options"),
                                 HasSubstr("12 ports[9].device: net_tap truncates")));
}

TEST(TakenRecord, IsReadAsWrittenAndNeverNamesAPathElsewhere) {
  const config::Taken taken{
      .config_file = "/etc/a b.yaml",
      .cards = {{"0000:01:00.0", "eth1", "igb", "8086:10c9", "02:00:00:00:00:01"},
                {"0000:02:00.0"}},
      .pages = {{1, 512, 7, 519}},
      .links = {"eth2"},
      .no_iommu = true,
      .boot_loader = true};
  const auto text = to_text(taken);
  EXPECT_EQ(config::parse_taken(text).value(), taken);
  EXPECT_THAT(config::parse_taken("\ncard ../x a b c d").error().message(), HasSubstr("taken:2:"));
  std::mt19937 random(1);
  for (int round = 0; round < 2000; ++round) {
    std::string damaged = text;
    for (int i = 0; i < 3; ++i)
      damaged[random() % damaged.size()] = " \n/-.09a"[random() % 8];
    const auto read = config::parse_taken(damaged);
    if (!read) continue;
    ASSERT_EQ(config::parse_taken(to_text(*read)).value(), *read) << damaged;
    for (const auto& card : read->cards)
      ASSERT_FALSE(card.address.contains('/')) << damaged;
  }
}

}  // namespace
}  // namespace sluice::cli::setup
