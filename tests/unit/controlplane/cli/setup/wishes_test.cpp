// The options and prompts of `sluice setup`, and what `sluice report` leaves out.
#include <random>

#include "config/change/join_token.hpp"
#include "controlplane/cli/router/report_secrets.hpp"
#include "fake_system.hpp"
#include "sluice/base/base64.hpp"

namespace sluice::cli::setup {
namespace {

using reporting::configuration_to_send;
using reporting::without_secrets;
using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

TEST(SetupOptions, APortHasCardsAddressesAndKeys) {
  const auto port = parse_port("up=eth1+0000:3b:00.1,10.0.0.1/24,vlan=7,fd00::1/64").value();
  EXPECT_EQ(port.name, "up");
  EXPECT_THAT(port.devices, ElementsAre("eth1", "0000:3b:00.1"));
  EXPECT_THAT(port.addresses, ElementsAre("10.0.0.1/24", "fd00::1/64"));
  EXPECT_THAT(port.keys, ElementsAre(testing::Pair("vlan", "7")));
  EXPECT_THAT(parse_port("a=net_vhost0,iface=/run/x,10.0.0.1/24")->devices,
              ElementsAre("net_vhost0,iface=/run/x"));
  const std::pair<const char*, const char*> rows[] = {
      {"eth1,10.0.0.1/24", "must be NAME=NIC,ADDRESS"},
      {"a=eth1+,10.0.0.1/24", "a NIC is missing"},
      {"a=eth1", "address is missing"},
      {"a=eth1,10.0.0.1", "such as 10.0.0.1/24"},
      {"a=eth1,10.0.0.1/24,vlna=7", "'vlna=7' is neither"}};
  for (const auto& [text, message] : rows)
    EXPECT_THAT(parse_port(text).error().message(), HasSubstr(message));
  EXPECT_THAT(parse_workers("1,4-6").value(), ElementsAre(1, 4, 5, 6));
  for (const char* text : {"1,", "a", "3-1", "1-2-3", "1x", "99999999999"})
    EXPECT_FALSE(parse_workers(text)) << text;
}

TEST(SetupOptions, AnyTextIsRefusedOrIsAWholePort) {
  const Words parts = {"a",        "=",           ",",    "+",       "eth1",
                       "net_tap0", "10.0.0.1/24", "vlan", ",::1/64", "a=b"};
  std::mt19937 random(1);
  int accepted = 0;
  for (int round = 0; round < 5000; ++round) {
    std::string text;
    for (auto i = random() % 7; i > 0; --i)
      text += parts[random() % parts.size()];
    const auto port = parse_port(text);
    if (!port) continue;
    ++accepted;
    ASSERT_FALSE(port->name.empty() || port->devices.empty() || has(port->devices, "") ||
                 port->addresses.empty())
        << text;
  }
  EXPECT_GT(accepted, 20);
}

class SetupPrompts : public OnServer {
 protected:
  Status answer(Words answers) {
    std::ranges::reverse(answers);
    const auto ask = [&](const std::string& prompt) -> std::optional<std::string> {
      asked_ += prompt + "\n";
      if (answers.empty()) return std::nullopt;
      auto next = answers.back();
      answers.pop_back();
      return next;
    };
    return ask_wishes(list_cards(system_, {}), ask, wishes_);
  }
  Wishes wishes_ = wish({});
  std::string asked_;
};

TEST_F(SetupPrompts, OnlyTheAddressHasNoUsualAnswer) {
  system_.add({.name = "eth0"});
  system_.add({.name = "eth1"});
  system_.put("/sys/class/net/eth0/carrier", "0");
  ASSERT_TRUE(answer({"", "", "", "10.0.0/24", " 10.0.0.1/24 ", "", "", ""})) << asked_;
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_EQ(written().ports[0].name + " " + written().ports[0].device, "agents eth1");
}

TEST_F(SetupPrompts, ACardInUseIsAskedForTwiceAndAMissingIommuOnce) {
  system_.add({.name = "eth0", .group = ""});
  system_.default_route_over("eth0");
  ASSERT_TRUE(answer({"eth7", "eth0", "y", "eth0", "eth0", "up", "10.0.0.1/24", "eth0", "", "3",
                      "10.0.0.254", "lab"}))
      << asked_;
  EXPECT_THAT(asked_, AllOf(HasSubstr("no NIC 'eth7'"), HasSubstr("eth0 was skipped"),
                            HasSubstr("eth0 already has a port")));
  EXPECT_THAT(wishes_.forced, ElementsAre("eth0"));
  EXPECT_THAT(wishes_.default_next_hops, ElementsAre("10.0.0.254"));
  EXPECT_TRUE(wishes_.no_iommu);
  EXPECT_EQ(wishes_.tenant, "lab");
  EXPECT_FALSE(answer({"eth0"})) << "the input ends";
}

TEST(ReportSecrets, KeysAndTokensAreRemovedWhereverTheyStand) {
  std::mt19937 random(1);
  for (int round = 0; round < 300; ++round) {
    std::string bytes(16 + 8 * (round % 3), '\0');
    std::ranges::generate(bytes, [&] { return static_cast<char>(random()); });
    const auto base64 = to_base64(bytes);
    const auto hex =
        fmt::format("{:02x}", fmt::join(std::vector<std::uint8_t>(bytes.begin(), bytes.end()), ""));
    for (const auto& secret :
         {base64, hex, to_text(config::JoinToken{{"10.0.0.1:7946"}, "", {base64}})}) {
      for (const char* before : {"", "key=", "a: '", "/etc/", "0x"})
        ASSERT_THAT(without_secrets(before + secret + "' x"),
                    Not(HasSubstr(secret.substr(10, 10))));
    }
  }
  const std::string harmless =
      "/sys/devices/system/node/node0/hugepages/hugepages-2048kB/nr_hugepages: 512 0000:3b:00.0\n"
      "daf51e0a-3f29-8bc5-a1b4-3824491b312c fd00:1234:5678::1 acme/prod/translate/7\n";
  EXPECT_EQ(without_secrets(harmless), harmless);
}

TEST(ReportSecrets, TheConfigurationHasNoKeysCommentsOrPatterns) {
  const FakeSystem system;
  const std::string valid = R"(dataplane: {workers: [1]}  # hunter2
ports: [{name: a, device: eth1}]
tenants: [{id: 1, name: t, token-key: 00112233445566778899aabbccddeeff}]
rules: [{name: leak, tenant: 1, literal: hunter2, action: drop}]
)";
  const auto sent = [&](const std::string& text) {
    system.put(kFile, text);
    return configuration_to_send(system.machine().path(kFile));
  };
  EXPECT_THAT(sent(valid),
              AllOf(HasSubstr("eth1"), Not(HasSubstr("hunter2")), Not(HasSubstr("0011"))));
  EXPECT_THAT(sent(valid + "log: {level: hunter2}"),
              AllOf(HasSubstr("line 5"), Not(HasSubstr("hunter2"))));
}

}  // namespace
}  // namespace sluice::cli::setup
