// What `sluice setup` does to a machine, also twice, backwards, and when a step fails.
#include <sys/stat.h>

#include <fstream>

#include "config/schema/value.hpp"
#include "controlplane/cli/setup/kernel.hpp"
#include "controlplane/cli/setup/sizing.hpp"
#include "fake_system.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::cli::setup {
namespace {

using testing::AllOf;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

class SetupPlan : public OnServer {
 protected:
  SetupPlan() {
    system_.add({.name = "eth0"});
    system_.add({.name = "eth1", .node = 1, .speed = 25000});
    system_.add({.name = "eth2", .node = 1});
    system_.default_route_over("eth0");
  }
  const Wishes one_port_ = wish({"agents=eth1,10.0.0.1/24"});
};

TEST_F(SetupPlan, LeadsFromACardToARunningRouter) {
  EXPECT_THAT(changes(one_port_),
              ElementsAre("write /etc/sluice/main.key: a new key for tenant main",
                          "write /etc/sluice/sluice.yaml", "write /etc/sluice/taken",
                          "reserve 1024 MiB of huge pages on node 1",
                          "give eth1 (0000:02:00.0) to vfio-pci", HasSubstr("first/echo.agent"),
                          HasSubstr("first/asker.agent"), HasSubstr("first/behind-agents.agent"),
                          HasSubstr("enable the units"), "start the router"));
  EXPECT_THAT(system_.actions, IsEmpty()) << "planning changes nothing";
  EXPECT_FALSE(system_.machine().exists("/etc"));

  ASSERT_EQ(set_up(one_port_), "");
  EXPECT_TRUE(system_.is_running());
  EXPECT_EQ(system_.driver(1) + system_.driver(2) + system_.driver(3), "ixgbevfio-pciixgbe");
  EXPECT_EQ(system_.line(FakeSystem::pages(0)) + " " + system_.line(FakeSystem::pages(1)), "0 512");
  const auto config = written();
  EXPECT_THAT(config.dataplane.workers, ElementsAre(4, 5));
  EXPECT_EQ(config.dataplane.idle, config::IdlePolicy::kPoll);
  ASSERT_EQ(config.ports.size(), 2U);
  EXPECT_EQ(config.ports[0].device + " " + config.ports[1].device, "eth1 local");
  EXPECT_THAT(system_.machine().read("/etc/sluice/first/behind-agents.agent"),
              HasSubstr("routers: 10.0.0.1:7600\n"));
  for (const char* secret : {"/etc/sluice/main.key", "/etc/sluice/first/echo.agent"}) {
    struct stat about{};
    ASSERT_EQ(::stat(system_.machine().path(secret).c_str(), &about), 0);
    EXPECT_EQ(about.st_mode & 0777, 0600U) << secret;
  }
  EXPECT_THAT(system_.actions, Not(Contains("update-grub")));
}

TEST_F(SetupPlan, ASecondRunChangesNothing) {
  ASSERT_EQ(set_up(one_port_), "");
  EXPECT_THAT(changes(one_port_), IsEmpty());
  EXPECT_THAT(changes(wish({})), IsEmpty());
}

TEST_F(SetupPlan, EachBootTakesTheSameAgain) {
  ASSERT_EQ(set_up(one_port_), "");
  const auto running = system_.state();
  system_.reboot();
  ASSERT_EQ(system_.driver(2), "ixgbe");
  EXPECT_TRUE(take_all(system_, taken()));
  EXPECT_EQ(system_.state(), running);
}

TEST_F(SetupPlan, ABootTakesAnExchangedCardButNoOtherOne) {
  ASSERT_EQ(set_up(one_port_), "");
  system_.card(2).speed = 10000;  // and so another MAC address
  system_.reboot();
  EXPECT_TRUE(take_all(system_, taken()));
  system_.card(2).name = "eno1";
  system_.reboot();
  const auto refused = take_all(system_, taken());
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message(), HasSubstr("eth1 is no longer at 0000:02:00.0"));
  EXPECT_EQ(system_.driver(2), "ixgbe");
}

TEST_F(SetupPlan, UndoGivesAllBackAndKeepsTheConfiguration) {
  system_.put(FakeSystem::pages(1), "7");
  const auto before = system_.state();
  Wishes wishes = one_port_;
  wishes.boot_loader = true;
  ASSERT_EQ(set_up(wishes), "");
  EXPECT_EQ(system_.line(FakeSystem::pages(1)), "519");
  ASSERT_EQ(undo(), "");
  EXPECT_FALSE(system_.is_running());
  EXPECT_EQ(system_.state({".yaml", ".key", ".agent"}), before);
  EXPECT_THAT(plan_undo(system_, kFile)->changes, IsEmpty());
  EXPECT_EQ(set_up(wish({})), "") << "the configuration is enough to begin again";
  EXPECT_EQ(system_.driver(2), "vfio-pci");
}

TEST_F(SetupPlan, AFailureOfAnyActionLeavesTheMachineAsItWas) {
  Wishes wishes = wish({"a=eth1,10.0.0.1/24", "b=eth2,10.0.1.1/24"});
  wishes.boot_loader = true;
  const auto before = system_.state();
  for (system_.fails_at = 0;; ++system_.fails_at) {
    system_.actions.clear();
    const auto error = set_up(wishes);
    if (error.empty()) break;
    ASSERT_THAT(error, HasSubstr("were rolled back")) << system_.actions[system_.fails_at];
    ASSERT_EQ(system_.state(), before) << system_.actions[system_.fails_at];
  }
  EXPECT_GE(system_.fails_at, 12);
}

TEST_F(SetupPlan, CtrlCDuringAnyActionLeavesTheMachineAsItWas) {
  const auto before = system_.state();
  int at = 0;
  for (;; ++at) {
    system_.actions.clear();
    system_.interrupted_at = at;
    const auto error = set_up(one_port_);
    if (error.empty()) break;
    ASSERT_EQ(error, "interrupted\nthe changes above were rolled back") << at;
    ASSERT_EQ(system_.state(), before) << at;
    ASSERT_FALSE(system_.is_running()) << at;
  }
  EXPECT_GE(at, 8);
  system_.interrupted_at = 0;
  EXPECT_EQ(undo(), "") << "it does not stop half way";
  EXPECT_EQ(system_.driver(2), "ixgbe");
}

TEST_F(SetupPlan, AKilledRunCanBeUndoneOrCompleted) {
  const Words stays = {".yaml", ".key", ".agent"};
  const auto before = system_.state();
  for (std::size_t made = 0, all = changes(one_port_).size(); made < 2 * all; ++made) {
    auto plan = plan_setup(system_, one_port_);
    plan->changes.resize(made % all);
    ASSERT_EQ(carry(plan), "");
    if (made >= all) {
      ASSERT_EQ(set_up(one_port_), "") << made;
      EXPECT_TRUE(system_.is_running() && system_.driver(2) == "vfio-pci") << made;
      EXPECT_TRUE(system_.machine().exists("/etc/sluice/first/echo.agent")) << made;
    }
    ASSERT_EQ(undo(), "") << made;
    ASSERT_EQ(system_.state(stays), before) << made;
    system_.erase("/etc");
  }
}

TEST_F(SetupPlan, OtherPortsNeedReplaceWhichKeepsTheRest) {
  ASSERT_EQ(set_up(one_port_), "");
  const auto key = system_.machine().read("/etc/sluice/main.key");
  system_.put(kFile, system_.machine().read(kFile) + "log: {level: debug}  # mine");
  Wishes other = wish({"agents=eth2,10.0.0.1/24,vlan=100"});
  EXPECT_THAT(set_up(other), HasSubstr("add --replace"));

  other.replace = true;
  const auto before = system_.state();
  system_.fails = "drivers_probe 0000:03";
  EXPECT_THAT(set_up(other), HasSubstr("it went wrong"));
  system_.fails.clear();
  ASSERT_TRUE(give_card_back(system_,
                             {.address = "0000:03:00.0", .driver = "ixgbe", .model = "8086:10fb"}));
  EXPECT_EQ(system_.state(), before);
  EXPECT_TRUE(system_.is_running()) << "the old router runs again";

  ASSERT_EQ(set_up(other), "");
  EXPECT_EQ(system_.driver(2) + " " + system_.driver(3), "ixgbe vfio-pci");
  EXPECT_EQ(written().ports[0].vlan, 100U);
  EXPECT_THAT(system_.machine().read(kFile), HasSubstr("log: {level: debug}  # mine"));
  EXPECT_EQ(system_.machine().read("/etc/sluice/main.key"), key);
}

TEST_F(SetupPlan, AHandWrittenConfigurationGetsItsCardsAndStaysAsItIs) {
  const std::string text =
      "dataplane: {workers: [5]}\nports: [{name: a, device: eth1}, {name: b, device: '03:00.0'}]";
  system_.put(kFile, text);
  ASSERT_EQ(set_up(wish({})), "");
  EXPECT_EQ(system_.driver(2) + " " + system_.driver(3), "vfio-pci vfio-pci");
  EXPECT_EQ(system_.machine().read(kFile), text + "\n");
  EXPECT_THAT(system_.machine().list("/etc/sluice"), ElementsAre("sluice.yaml", "taken"));
}

TEST_F(SetupPlan, ACoreThatIsNotThereIsRefusedBeforeAnyChange) {
  Wishes wishes = one_port_;
  wishes.workers = {1000};
  EXPECT_THAT(set_up(wishes), HasSubstr("this machine has no core 1000"));
  EXPECT_THAT(system_.actions, IsEmpty());
}

TEST_F(SetupPlan, AKeyFromAnotherRouterIsUsed) {
  system_.put("/etc/sluice/lab.key", std::string(64, 'a'));
  Wishes wishes = one_port_;
  wishes.tenant = "lab";
  ASSERT_EQ(set_up(wishes), "");
  EXPECT_EQ(system_.line("/etc/sluice/lab.key"), std::string(64, 'a'));
}

TEST_F(SetupPlan, MakesABondAndADefaultRoute) {
  Wishes wishes = wish({"up=eth1+eth2,10.0.0.1/24,fd00::1/64,lacp-rate=slow,mtu=9000"});
  wishes.default_next_hops = {"10.0.0.254"};
  ASSERT_EQ(set_up(wishes), "");
  const auto config = written();
  EXPECT_THAT(config.ports[0].members, ElementsAre("eth1", "eth2"));
  EXPECT_EQ(config.ports[0].lacp_rate, config::LacpRate::kSlow);
  EXPECT_EQ(config.ports[0].addresses.size(), 2U);
  EXPECT_EQ(config.router.gateways.size(), 1U);
  EXPECT_GE(config.dataplane.memory_mb, config.dataplane.mbufs * 9600ULL >> 20);
  EXPECT_EQ(system_.driver(2) + " " + system_.driver(3), "vfio-pci vfio-pci");
}

TEST_F(SetupPlan, AMemberOnANodeWithoutWorkersGetsHugePagesThere) {
  Wishes wishes = wish({"up=eth1+eth2,10.0.0.1/24"});
  wishes.workers = {1};
  ASSERT_EQ(set_up(wishes), "");
  EXPECT_EQ(system_.line(FakeSystem::pages(0)) + " " + system_.line(FakeSystem::pages(1)),
            "512 10");
}

TEST_F(SetupPlan, ABondStartsWithoutAMissingCardAndGetsItWithoutAStop) {
  EXPECT_THAT(set_up(wish({"up=eth1+eth9,10.0.0.1/24"})), HasSubstr("has no NIC eth9"));
  ASSERT_EQ(set_up(wish({"up=eth1+eth2,10.0.0.1/24"})), "");
  system_.reboot();
  const auto path = [&](const char* file) { return system_.machine().path(file); };
  std::filesystem::rename(path("/sys/bus/pci/devices/0000:03:00.0"), path("/card"));
  std::filesystem::rename(path("/sys/class/net/eth2"), path("/interface"));
  ASSERT_EQ(set_up(wish({})), "");
  EXPECT_TRUE(system_.is_running());
  EXPECT_EQ(taken().cards.size(), 2U);
  std::filesystem::rename(path("/card"), path("/sys/bus/pci/devices/0000:03:00.0"));
  std::filesystem::rename(path("/interface"), path("/sys/class/net/eth2"));
  EXPECT_THAT(changes(wish({})), ElementsAre("give eth2 (0000:03:00.0) to vfio-pci"));
}

TEST_F(SetupPlan, TheOtherPortsStartWithoutARemovedNic) {
  ASSERT_EQ(set_up(wish({"a=eth1,10.0.0.1/24", "b=eth2,10.0.1.1/24"})), "");
  system_.reboot();
  system_.erase("/sys/bus/pci/devices/0000:02:00.0");
  system_.erase("/sys/class/net/eth1");
  EXPECT_FALSE(take_all(system_, taken())) << "the failure makes systemd try again";
  EXPECT_EQ(system_.driver(3), "vfio-pci");
  EXPECT_THAT(plan_setup(system_, wish({})).value().notes,
              testing::Contains("The NIC eth1 is missing; port a stays down."));
  EXPECT_THAT(changes(wish({})), ElementsAre("start the router"));
  ASSERT_EQ(set_up(wish({})), "");
  EXPECT_TRUE(system_.is_running());
  EXPECT_EQ(taken().cards.size(), 2U);
  system_.erase("/sys/bus/pci/devices/0000:03:00.0");
  EXPECT_THAT(set_up(wish({})), HasSubstr("has no NIC eth1"));
}

TEST_F(SetupPlan, ALinkTakesNoAdvertisedRouteWhileTheRouterHasIt) {
  const std::string file = advertised_route_switch("br0");
  system_.add_interface("br0");
  system_.put(file, "1");
  system_.put(advertised_route_switch("default"), "1");
  ASSERT_EQ(set_up(wish({"a=br0,10.0.0.1/24"})), "");
  EXPECT_EQ(system_.line(file), "0");
  system_.put(file, "1");
  EXPECT_TRUE(take_all(system_, taken()));
  EXPECT_EQ(system_.line(file), "0");
  ASSERT_EQ(undo(), "");
  EXPECT_EQ(system_.line(file), "1");
}

TEST_F(SetupPlan, AGatewayThatIsConfiguredIsAPartOfTheRouter) {
  const std::string unit = "/etc/systemd/system/multi-user.target.wants/sluice-gateway.service";
  Wishes wishes = one_port_;
  wishes.with_gateway = true;
  ASSERT_EQ(set_up(wishes), "");
  ASSERT_EQ(undo(), "");
  ASSERT_FALSE(system_.machine().exists(unit));
  system_.fails = "gateway.yaml --check";
  EXPECT_THAT(set_up(wish({})), HasSubstr("'start the gateway' has failed"));
  EXPECT_TRUE(system_.is_running());
  system_.fails.clear();
  ASSERT_EQ(set_up(wish({})), "");
  EXPECT_TRUE(system_.machine().exists(unit));

  const config::Port before = written().ports.back();
  wishes = wish({"agents=eth2,10.0.0.1/24"});
  wishes.replace = true;
  ASSERT_EQ(set_up(wishes), "");
  EXPECT_TRUE(written().ports.back().gateway);
  EXPECT_EQ(written().ports.back().addresses, before.addresses);
}

TEST_F(SetupPlan, RenewsItsCredentialsWhenTheKeyWasReplaced) {
  Wishes wishes = one_port_;
  wishes.with_gateway = true;
  ASSERT_EQ(set_up(wishes), "");
  for (const char* file : {"/etc/sluice/first/echo.agent", "/etc/sluice/first/gateway.pass"}) {
    const std::string before = system_.machine().read(file);
    ASSERT_EQ(set_up(wish({})), "");
    EXPECT_EQ(system_.machine().read(file), before);
    std::string key = system_.machine().read("/etc/sluice/main.key");
    std::ranges::rotate(key.begin(), key.begin() + 1, key.end() - 1);
    ASSERT_TRUE(system_.write_file("/etc/sluice/main.key", key, 0600));
    ASSERT_EQ(set_up(wish({})), "");
    EXPECT_NE(system_.machine().read(file), before);
  }
}

TEST_F(SetupPlan, RenewsAPassInItsLastFifthForTenYearsWithoutWideningIt) {
  constexpr std::uint32_t kDayS = 86'400;
  const char* file = "/etc/sluice/first/echo.agent";
  ASSERT_EQ(set_up(one_port_), "");
  const std::string key = config::decode_key(system_.line("/etc/sluice/main.key")).value();
  for (const auto& [age_days, lasts_days] : {std::pair(71U, 90U), {73, 3650}, {91, 3650}}) {
    const auto issued_s =
        static_cast<std::uint32_t>(realtime_ns() / kNsPerSecond) - age_days * kDayS;
    const auto old = agent::make_pass(std::vector<std::uint8_t>(key.begin(), key.end()),
                                      {.tenant = 1,
                                       .service = "a/b/c",
                                       .id = 1,
                                       .issued_s = issued_s,
                                       .expires_s = issued_s + 90 * kDayS,
                                       .offer = {"echo"}});
    ASSERT_TRUE(system_.write_file(file, old.value() + "\n# mine\n", 0600));
    ASSERT_EQ(set_up(wish({})), "");
    const std::string text = system_.machine().read(file);
    const auto claims = agent::parse_pass(text.substr(0, text.find('\n'))).value().claims;
    EXPECT_EQ(claims.expires_s - claims.issued_s, lasts_days * kDayS);
    EXPECT_THAT(claims.offer, ElementsAre("echo"));
    EXPECT_THAT(text, HasSubstr("# mine"));
  }
}

TEST_F(SetupPlan, ItsAgentsSealAndATokenIsRenewedOnceItIsRefused) {
  const char* file = "/etc/sluice/first/echo.agent";
  ASSERT_EQ(set_up(one_port_), "");
  EXPECT_EQ(written().tenants.at(0).seal, Seal::kOffered);
  EXPECT_THAT(system_.machine().read(file), HasSubstr("\npass: sluice-pass1."));
  const auto with_seal = [&](const std::string& from, const std::string& to) {
    std::string text = system_.machine().read("/etc/sluice/sluice.yaml");
    text.replace(text.find("seal: " + from) + 6, from.size(), to);
    EXPECT_TRUE(system_.write_file("/etc/sluice/sluice.yaml", text, 0640));
    EXPECT_EQ(set_up(wish({})), "");
    return system_.machine().read(file);
  };
  ASSERT_TRUE(system_.write_file(file, "name: a/b/c/d\ntenant: 1\ntoken: of another key\n", 0600));
  const std::string with_token = with_seal("offered", "off");
  EXPECT_THAT(with_token, HasSubstr("/echo/1\ntenant: 1\ntoken: "));
  EXPECT_EQ(with_seal("off", "offered"), with_token);
  EXPECT_THAT(with_seal("offered", "required"), HasSubstr("\npass: sluice-pass1."));
}

TEST_F(SetupPlan, SaysWhyAGatewayIsNotStarted) {
  Wishes wishes = one_port_;
  wishes.with_gateway = true;
  ASSERT_EQ(set_up(wishes), "");
  std::ofstream(system_.machine().path("/etc/sluice/gateway.yaml"))
      << "gateway: {router: /run/other/local/gateway}\n";
  const auto plan = plan_setup(system_, wish({}));
  ASSERT_TRUE(plan);
  EXPECT_THAT(plan->notes, testing::Contains(HasSubstr("gateway.router is not in /run/sluice")));
}

TEST_F(SetupPlan, TheGatewaysUserCannotReadKeysInTheConfiguration) {
  ASSERT_EQ(set_up(one_port_), "");
  EXPECT_FALSE(system_.all_can_read(kFile));
  const auto text =
      "dataplane: {workers: [1]}\nports: [{name: a, device: eth1}]\ntenants: [{id: 1, "
      "name: a, token-key: " +
      std::string(64, 'a') + "}]\n";
  ASSERT_TRUE(system_.write_file(kFile, text, 0644));
  ASSERT_EQ(set_up({.file = kFile, .with_gateway = true}), "");
  EXPECT_FALSE(system_.all_can_read(kFile));
}

TEST_F(SetupPlan, EachPortGetsTheWorkersOfItsNode) {
  system_.add({.name = "eth3", .node = 0});
  ASSERT_EQ(set_up(wish({"a=eth2,10.0.0.1/24", "b=eth3,10.0.1.1/24"})), "");
  EXPECT_THAT(written().ports[0].workers, ElementsAre(4));
  EXPECT_THAT(written().ports[1].workers, ElementsAre(1)) << "not core 0";
  EXPECT_EQ(taken().pages.size(), 2U);
}

TEST_F(SetupPlan, WorkersPollOnIsolatedCoresButNotOnTheirSecondThreads) {
  system_.put("/sys/devices/system/cpu/isolated", "6-7,14-15");
  ASSERT_EQ(set_up(one_port_), "");
  EXPECT_THAT(written().dataplane.workers, ElementsAre(6, 7));
  EXPECT_EQ(written().dataplane.idle, config::IdlePolicy::kPoll);
}

TEST_F(SetupPlan, ASmallMachineGetsOneWorkerAndLittleMemory) {
  system_.put("/proc/meminfo", "MemTotal: 1500000 kB");
  system_.erase("/sys/devices/system/node/node1");
  Wishes wishes = one_port_;
  wishes.boot_loader = true;
  for (const auto& [online, worker] : {std::pair{"0-1", 1}, {"0,8", 8}, {"0", 0}}) {
    system_.put("/sys/devices/system/cpu/online", online);
    const auto plan = plan_setup(system_, wishes);
    ASSERT_TRUE(plan) << plan.error().message();
    EXPECT_THAT(plan->config.dataplane.workers, ElementsAre(worker));
    EXPECT_EQ(plan->config.dataplane.idle, config::IdlePolicy::kAdaptive);
    for (const Change& change : plan->changes)
      EXPECT_THAT(change.content, Not(HasSubstr("isolcpus")));
    EXPECT_THAT(changes(wishes), Contains("reserve 256 MiB of huge pages on node 0"));
  }
}

TEST_F(SetupPlan, ALocalRouterWithoutSystemdTakesNothing) {
  system_.erase("/run/systemd");
  ASSERT_EQ(set_up({.file = kFile, .local = true}), "");
  EXPECT_THAT(system_.actions, ElementsAre(HasSubstr("--check"), "spawn sluice-dataplane",
                                           "spawn sluice-controlplane"));
  EXPECT_EQ(written().dataplane.huge_pages, config::HugePages::kOff);
  EXPECT_FALSE(system_.machine().exists("/etc/sluice/taken"));
  EXPECT_THAT(set_up({.file = "/tmp/other.yaml", .local = true}), HasSubstr("stop it first"));
  EXPECT_EQ(undo(), "");
  EXPECT_FALSE(system_.is_running());
}

TEST_F(SetupPlan, ARollbackEndsDaemonsThatDoNotHoldTheirLocksYet) {
  system_.erase("/run/systemd");
  system_.starts_slowly = true;
  system_.interrupted_at = 2;
  EXPECT_THAT(set_up({.file = kFile, .local = true}),
              AllOf(HasSubstr("interrupted"), HasSubstr("were rolled back")));
  EXPECT_THAT(system_.actions, Contains("spawn sluice-controlplane"));
  EXPECT_THAT(system_.starting, IsEmpty());
}

}  // namespace
}  // namespace sluice::cli::setup
