// The keys of bonds, and what contradicts them.
#include <fmt/format.h>

#include "config/load/ports_request.hpp"
#include "config/port_devices.hpp"
#include "tests/unit/config/support.hpp"

namespace sluice::config::bonds_test {
namespace {

const std::string kCards = "members: [0000:3b:00.0, 0000:3b:00.1]";

std::string file_of(const std::string& keys, const std::string& more_ports = {}) {
  return "dataplane: {workers: [1]}\nports:\n  - {name: up, " + keys + "}\n" + more_ports;
}

void expect_mistake(const std::string& text, std::string_view wanted) {
  const auto said = only_mistake(text);
  EXPECT_TRUE(said.starts_with("f:") && said.contains(wanted)) << said;
}

TEST(Bonds, UseFastLacpUnlessToldOtherwise) {
  const Port port = good(file_of(kCards)).ports.at(0);
  EXPECT_EQ(devices_text(port), "0000:3b:00.0 + 0000:3b:00.1");
  EXPECT_EQ(port.bond, BondMode::kLacp);
  EXPECT_EQ(port.lacp_rate, LacpRate::kFast);
  EXPECT_EQ(good(file_of(kCards + ", lacp-rate: slow")).ports.at(0).lacp_rate, LacpRate::kSlow);
  EXPECT_EQ(good(file_of(kCards + ", bond: active-backup")).ports.at(0).bond,
            BondMode::kActiveBackup);
}

TEST(Bonds, APortHasADeviceOrMembers) {
  expect_mistake(file_of("mtu: 1500"), "ports[0].device: is missing; a port needs a device");
  expect_mistake(file_of(kCards + ", device: net_null0"), "cannot be combined with device");
  expect_mistake(file_of("members: []"), "ports[0].members: is empty");
  expect_mistake(file_of("members: 0000:3b:00.0"), "ports[0].members: must be a list");
  expect_mistake(file_of("members: [net_tap0]"),
                 "ports[0].members[0]: net_tap has no physical link");
}

TEST(Bonds, KeysWithoutEffectAreRefused) {
  expect_mistake(file_of("device: net_null0, bond: lacp"), "ports[0].bond: is only for a bond");
  expect_mistake(file_of("device: net_null0, lacp-rate: slow"), "is only for a bond");
  expect_mistake(file_of(kCards + ", bond: active-backup, lacp-rate: fast"), "'bond: lacp'");
  expect_mistake(file_of(kCards + ", bond: 802.3ad"), "must be lacp | active-backup");
}

TEST(Bonds, NoDeviceOrInterfaceServesTwice) {
  expect_mistake(file_of("members: [0000:3b:00.0, 0000:3b:00.0]"),
                 "ports[0].members[1]: '0000:3b:00.0' is already used by ports[0]");
  expect_mistake(file_of(kCards, "  - {name: b, device: 0000:3b:00.1}"),
                 "ports[1].device: '0000:3b:00.1' is already used by ports[0]");
  expect_mistake(file_of(R"(members: ["net_af_packet0,iface=e", "net_af_packet1,iface=e"])"),
                 "ports[0].members[1]: interface 'e' is already used by ports[0]");
  expect_mistake(file_of(R"(members: ["net_af_packet0,iface=e"], host-interface: e)"),
                 "'e' is the interface that ports[0].members[0] uses");
}

TEST(Bonds, MembersCountAgainstTheLimits) {
  const auto bonds = [](int count, int members) {
    std::string text = "dataplane: {workers: [1]}\nports:\n";
    for (int b = 0; b < count; ++b) {
      text += fmt::format("  - name: b{}\n    members:\n", b);
      for (int m = 0; m < members; ++m)
        text += fmt::format("      - 0000:{:02x}:{:02x}.0\n", b, m);
    }
    return text;
  };
  EXPECT_EQ(good(bonds(4, 7)).ports.size(), 4U);
  expect_mistake(bonds(4, 8), "has 36 ports and members of bonds; at most 32");
  expect_mistake(bonds(1, 9), "has 9 items; at most 8");
  EXPECT_GT(good(file_of(kCards + ", descriptors: 16384")).dataplane.mbufs, 2 * 2 * 16384U);
}

TEST(Bonds, AreReadBackAsTheyAreShownAndRequested) {
  for (const char* more : {"", ", lacp-rate: slow", ", bond: active-backup"}) {
    const Config config = good(file_of(kCards + more, "  - {name: b, device: net_null0}"));
    EXPECT_EQ(good(show_yaml(config)).ports, config.ports) << more;
    const auto request = read_ports_request(ports_request(config));
    ASSERT_TRUE(request) << request.error().message();
    EXPECT_EQ(request->config.ports, config.ports) << more;
  }
}

}  // namespace
}  // namespace sluice::config::bonds_test
