// What `sluice doctor` and `sluice status` find wrong, on simulated machines and routers.
#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "controlplane/cli/router/doctor_host.hpp"
#include "controlplane/cli/router/doctor_program.hpp"
#include "fixture.hpp"

namespace sluice::cli {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

// A machine made of files below a directory of its own.
class DoctorHost : public testing::Test {
 protected:
  DoctorHost() {
    std::string name = testing::TempDir() + "doctor-XXXXXX";
    root_ = ::mkdtemp(name.data());
    config_.dataplane.workers = {2, 3};
    config_.dataplane.idle = config::IdlePolicy::kPoll;
  }
  ~DoctorHost() override { std::filesystem::remove_all(root_); }

  void put(const std::string& path, const std::string& line) const {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << line << '\n';
  }
  void set_governor(const std::string& governor, const std::string& driver) const {
    for (const char* core : {"2", "3"}) {
      const auto folder = std::string("/sys/devices/system/cpu/cpu") + core + "/cpufreq/";
      put(folder + "scaling_governor", governor);
      put(folder + "scaling_driver", driver);
    }
  }
  void add_card(const std::string& device) {
    config::Port port;
    port.name = "agents";
    port.device = device;
    port.workers = {2, 3};
    config_.ports.push_back(port);
  }

  std::string root_;
  config::Config config_;
  Host host() const { return Host(root_); }
};

TEST_F(DoctorHost, PollingWorkersNeedCoresOfTheirOwn) {
  put("/sys/devices/system/cpu/isolated", "0,3-5");
  const auto found = check_cores(config_, host());
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].severity, Severity::kHarms);
  EXPECT_EQ(found[0].message, "other programs may run on cores where workers poll: 2");
  EXPECT_NE(found[0].remedy.find("isolcpus=2,3 nohz_full=2,3"), std::string::npos);
  put("/sys/fs/cgroup/cpuset.cpus.isolated", "1-2");
  EXPECT_FALSE(is_wrong(check_cores(config_, host())));
  std::filesystem::remove_all(root_ + "/sys");
  config_.dataplane.idle = config::IdlePolicy::kAdaptive;
  EXPECT_TRUE(check_cores(config_, host()).empty());
}

TEST_F(DoctorHost, CoresAreFreeWhenAllSlicesOfSystemdLeaveThemOut) {
  const std::string groups = "/sys/fs/cgroup/";
  put(groups + "init.scope/cpuset.cpus.effective", "0-1");
  put(groups + "system.slice/cpuset.cpus.effective", "0-1");
  put(groups + "user.slice/cpuset.cpus.effective", "0-2");
  EXPECT_EQ(check_cores(config_, host()).at(0).message,
            "other programs may run on cores where workers poll: 2");
  put(groups + "user.slice/cpuset.cpus.effective", "0-1");
  EXPECT_FALSE(is_wrong(check_cores(config_, host())));
  put(groups + "machine.slice/cgroup.procs", "");  // not limited
  EXPECT_TRUE(is_wrong(check_cores(config_, host())));
}

TEST_F(DoctorHost, OnlyTheLowestClockSpeedHarms) {
  put("/sys/devices/system/cpu/isolated", "2-3");
  set_governor("powersave", "acpi-cpufreq");
  EXPECT_TRUE(is_wrong(check_cores(config_, host())));
  set_governor("powersave", "intel_pstate");
  const auto varies = check_cores(config_, host());
  EXPECT_FALSE(is_wrong(varies));
  EXPECT_EQ(varies.at(0).remedy,
            "echo performance | tee /sys/devices/system/cpu/cpu2/cpufreq/scaling_governor "
            "/sys/devices/system/cpu/cpu3/cpufreq/scaling_governor");
  set_governor("performance", "acpi-cpufreq");
  EXPECT_EQ(check_cores(config_, host()).at(0).severity, Severity::kGood);
}

TEST_F(DoctorHost, CardsInSlotsWithFewerLanesAndOnOtherNodes) {
  const std::string card = "/sys/bus/pci/devices/0000:3b:00.0/";
  add_card("3b:00.0,safe-mode-support=1");
  add_card("net_tap0,iface=wire0");
  EXPECT_TRUE(check_cards(config_, host()).empty());
  put(card + "current_link_width", "4");
  put(card + "max_link_width", "8");
  put(card + "numa_node", "1");
  put("/sys/devices/system/node/node1/cpulist", "8-15");
  const auto found = check_cards(config_, host());
  ASSERT_EQ(found.size(), 2u);
  EXPECT_EQ(found[0].severity, Severity::kNote);
  EXPECT_EQ(found[0].remedy, "install the NIC in a slot with 8 lanes");
  EXPECT_EQ(found[1].severity, Severity::kHarms);
  EXPECT_EQ(found[1].message, "the NIC is on NUMA node 1, but none of its workers is");
  // A virtual card, and a worker on its node.
  put(card + "max_link_width", "255");
  put("/sys/devices/system/node/node1/cpulist", "3,8-15");
  EXPECT_TRUE(check_cards(config_, host()).empty());
}

TEST_F(DoctorHost, ReportsASlowPcieLink) {
  const std::string card = "/sys/bus/pci/devices/0000:3b:00.0/";
  add_card("3b:00.0");
  put(card + "max_link_speed", "16.0 GT/s PCIe");
  for (const char* speed : {"16.0 GT/s PCIe", "Unknown"}) {
    put(card + "current_link_speed", speed);
    EXPECT_TRUE(check_cards(config_, host()).empty()) << speed;
  }
  put(card + "current_link_speed", "8.0 GT/s PCIe");
  EXPECT_TRUE(check_cards(config_, host()).at(0).message.contains("8.0 GT/s PCIe instead of 16.0"));
}

TEST_F(DoctorHost, CpuPartitioningCountsAsIsolation) {
  config_.dataplane.idle = config::IdlePolicy::kPoll;
  put("/proc/1/status", "Name:\tsystemd\nCpus_allowed_list:\t0-1");
  EXPECT_EQ(check_cores(config_, host()).at(0).severity, Severity::kGood);
  put("/proc/1/status", "Name:\tsystemd\nCpus_allowed_list:\t0-2");
  EXPECT_EQ(check_cores(config_, host()).at(0).severity, Severity::kHarms);
}

TEST_F(DoctorHost, ClockMattersOnlyWithOtherMachines) {
  add_card("net_tap0,iface=wire0");
  EXPECT_TRUE(check_clock(config_, host(), false).empty());
  add_card("0000:3b:00.0");
  EXPECT_EQ(check_clock(config_, host(), false).at(0).remedy, "apt install chrony");
  put("/usr/sbin/chronyd", "");
  EXPECT_EQ(check_clock(config_, host(), false).at(0).remedy, "timedatectl set-ntp true");
  EXPECT_FALSE(is_wrong(check_clock(config_, host(), true)));
}

TEST_F(DoctorHost, JobsShouldWaitForTheClockAtBoot) {
  put("/etc/systemd/system/multi-user.target.wants/sluice-jobs.service", "");
  EXPECT_TRUE(check_clock_at_boot(config_, host()).empty());
  config_.tenants.emplace_back().jobs = true;
  EXPECT_TRUE(check_clock_at_boot(config_, Host(root_ + "/without-daemon")).empty());
  const auto remedy = [&] { return check_clock_at_boot(config_, host()).at(0).remedy; };
  EXPECT_EQ(remedy(), "systemctl enable systemd-time-wait-sync");
  put("/usr/sbin/ntpwait", "");
  EXPECT_EQ(remedy(), "systemctl enable ntpsec-wait");
  put("/usr/sbin/chronyd", "");
  EXPECT_EQ(remedy(), "systemctl enable chrony-wait");
  EXPECT_FALSE(is_wrong(check_clock_at_boot(config_, host())));
  for (const std::string link : {"sysinit.target.wants/systemd-time-wait-sync.service",
                                 "multi-user.target.wants/chrony-wait.service",
                                 "time-sync.target.wants/ntpsec-wait.service"}) {
    put("/etc/systemd/system/" + link, "");
    EXPECT_TRUE(check_clock_at_boot(config_, host()).empty()) << link;
    std::filesystem::remove(root_ + "/etc/systemd/system/" + link);
  }
}

TEST_F(DoctorHost, SlowDisksMatterOnlyIfAgentsWaitForThem) {
  EXPECT_FALSE(is_wrong(check_disk(config_, 10ms)));
  EXPECT_TRUE(is_wrong(check_disk(config_, 80ms)));
  EXPECT_TRUE(check_disk(config_, std::nullopt).empty());
  config_.store.fsync = config::StoreSync::kInterval;
  EXPECT_TRUE(check_disk(config_, 80ms).empty());
}

TEST_F(DoctorHost, ARouterThatWasNeverStartedIsNoFault) {
  const Error error(ErrorCode::kUnavailable, "cannot reach it");
  const auto judge = [&](bool dataplane_runs) {
    return no_answer(error, dataplane_runs, "/var/lib/sluice", host());
  };
  put("/etc/systemd/system/multi-user.target.wants/sluice-controlplane.service", "");
  EXPECT_EQ(judge(false), (Finding{Severity::kNote, "router", "not running",
                                   "sluice-dataplane & sluice-controlplane &"}));
  put("/run/systemd/system/x", "");
  EXPECT_EQ(judge(false).remedy, "systemctl enable --now sluice-dataplane sluice-controlplane");
  EXPECT_EQ(judge(true).severity, Severity::kStops);
  put("/var/lib/sluice/controlplane.lock", "7");
  EXPECT_EQ(judge(false), (Finding{Severity::kStops, "control plane", "cannot reach it",
                                   "systemctl restart sluice-controlplane"}));
}

TEST_F(DoctorHost, ARouterThatSetupHasStartedMustRun) {
  put("/etc/sluice/taken", "");
  put("/var/lib/sluice/controlplane.lock", "7");
  EXPECT_EQ(no_answer(Error(ErrorCode::kUnavailable, "gone"), false, "/var/lib/sluice", host()),
            (Finding{Severity::kStops, "control plane", "gone", "sluice setup"}));
}

TEST_F(DoctorHost, NamesTheDropInsOfTheDataplanesUnit) {
  const auto found = [&] {
    std::string text;
    for (const auto& f :
         check_unit(config_, std::string(config::kDefaultPath), config::Machine(root_)))
      text += std::string(label(f.severity)) + " " + f.message + "\n";
    return text;
  };
  add_card("net_af_xdp0,iface=eth1");
  EXPECT_EQ(found(), "") << "no unit runs this router";
  put("/run/systemd/system/x", "");
  put("/etc/systemd/system/multi-user.target.wants/sluice-dataplane.service", "");
  EXPECT_EQ(found(), "FAIL the dataplane's unit lacks the drop-in af-xdp, for AF_XDP ports\n");
  put("/etc/systemd/system/sluice-dataplane.service.d/sluice-af-xdp.conf", "");
  EXPECT_EQ(found(), "");

  config_.ports[0].device = "0000:03:00.0";
  put("/sys/bus/pci/devices/0000:03:00.0/vendor", "0x8086");
  put("/sys/kernel/iommu_groups/7/name", "");
  std::filesystem::create_symlink("7", root_ + "/sys/bus/pci/devices/0000:03:00.0/iommu_group");
  EXPECT_EQ(found(),
            "NOTE the drop-in af-xdp gives the dataplane privileges that it does not need\n");
  put("/sys/module/vfio/parameters/enable_unsafe_noiommu_mode", "Y");
  EXPECT_TRUE(found().contains("FAIL the dataplane's unit lacks the drop-in no-iommu")) << found();
  put("/proc/cpuinfo", "flags : fpu hypervisor");
  EXPECT_TRUE(found().contains("not prepared for pauses of a virtual machine")) << found();
}

TEST_F(DoctorHost, RecommendsThatSecretsNeedRoot) {
  EXPECT_TRUE(check_access(config_).empty());
  config_.api.group = "sluice";
  EXPECT_TRUE(check_access(config_).at(0).remedy.contains("api.secrets-need-root true"));
  config_.api.secrets_need_root = true;
  EXPECT_TRUE(check_access(config_).empty());
}

TEST_F(DoctorHost, MeasuringADiskLeavesNothingBehind) {
  write_time(root_ + "/not/there", 10s);
  EXPECT_TRUE(std::filesystem::is_empty(root_));
}

Findings checked(const std::string& script) {
  auto run = CheckRun::start("/bin/sh", {"-c", script});
  if (!run) return {};
  return findings_in(run->finish(Clock::now() + 20s), "sluice-dataplane", "a.yaml");
}

TEST(DoctorProgram, TakesTheLinesOfTheDataplaneOver) {
  const auto found = checked(
      "echo 'pass\tcores\tworkers on 1'; echo 'warn\tmemory\tslower: 5 MiB\tsysctl x';"
      "echo 'fail\tport a\tno driver\tmodprobe b; bind c'; exit 1");
  const Findings wanted = {{Severity::kGood, "cores", "workers on 1", ""},
                           {Severity::kHarms, "memory", "slower: 5 MiB", "sysctl x"},
                           {Severity::kStops, "port a", "no driver", "modprobe b; bind c"}};
  EXPECT_EQ(found, wanted);
}

TEST(DoctorProgram, TakesMistakesAndWarningsOfTheConfigurationOver) {
  const auto wrong =
      checked("printf 'fail\tconfiguration\ta.yaml:1:1: x\\nnot a record\\n' >&2; exit 1");
  ASSERT_EQ(wrong.size(), 2u);
  EXPECT_EQ(wrong[0].message, "a.yaml:1:1: x");
  EXPECT_EQ(wrong[1].severity, Severity::kStops);
  const auto warned =
      checked("echo 'note\tconfiguration\ta.yaml:3:1: secret\tchmod 600 a'; echo 'pass\ta\tok'");
  ASSERT_EQ(warned.size(), 2u);
  EXPECT_EQ(warned[0],
            (Finding{Severity::kNote, "configuration", "a.yaml:3:1: secret", "chmod 600 a"}));
  EXPECT_EQ(warned[1].severity, Severity::kGood);
}

TEST(DoctorProgram, SaysHowACheckFailed) {
  EXPECT_EQ(checked("exit 3").at(0).message, "its --check failed with status 3");
  auto run = CheckRun::start("/bin/sh", {"-c", "exec sleep 60"});
  ASSERT_TRUE(run);
  const auto late = findings_in(run->finish(Clock::now()), "sluice-dataplane", "a.yaml");
  EXPECT_EQ(late.at(0).message, "its --check did not finish in time");
  EXPECT_FALSE(is_wrong(late));
  EXPECT_FALSE(CheckRun::start("/nowhere/sluice-dataplane", {}));
}

TEST(DoctorProgram, ARunningDataplaneIsNoFault) {
  const Findings all = {{Severity::kStops, "single", "another dataplane is running", ""},
                        {Severity::kHarms, "memory", "slower without huge pages", ""},
                        {Severity::kStops, "tun", "missing", ""}};
  ASSERT_TRUE(dataplane_runs(all));
  auto small_pages = all;
  forgive_running(small_pages, false);
  EXPECT_EQ(small_pages, (Findings{all[1], all[2]}));
  auto huge_pages = all;
  forgive_running(huge_pages, true);
  EXPECT_EQ(huge_pages, Findings{all[2]});
  EXPECT_FALSE(dataplane_runs(huge_pages));
}

class DoctorRouter : public testing::Test {
 protected:
  DoctorRouter() {
    fill(router_.state());
    status().clear_cluster();
  }
  api::StatusReply& status() { return router_.state().status; }
  FakeControlPlane router_;
};

TEST_F(DoctorRouter, StatusBeginsWithWhatIsWrong) {
  EXPECT_EQ(router_.run({"status", "--strict"}).status, kDone);
  EXPECT_TRUE(router_.run({"status"}).out.starts_with("router "));
  auto& port = *status().mutable_dataplane()->mutable_ports(0);
  port.set_link_up(false);
  auto ran = router_.run({"status"});
  EXPECT_EQ(ran.status, kDone);
  EXPECT_TRUE(
      ran.out.starts_with("problem        port agents: has no link\n"
                          "               ip link set edge1 up"))
      << ran.out;
  ran = router_.run({"status", "--strict", "--json"});
  EXPECT_EQ(ran.status, kFailed);
  EXPECT_EQ(nlohmann::json::parse(ran.out)["problems"][0]["check"], "port agents");
}

TEST_F(DoctorRouter, APortWithoutALinkNamesItsOtherEnd) {
  auto& port = *status().mutable_dataplane()->mutable_ports(0);
  port.set_link_up(false);
  const auto remedy = [&](const char* device) {
    port.set_device(device);
    return problems_of(status()).at(0).remedy;
  };
  EXPECT_EQ(remedy("net_tap0,iface=wire0,persist"),
            "ip link set wire0 up (in the interface's network namespace)");
  EXPECT_EQ(remedy("net_vhost0,iface=/run/sluice/in.sock,queues=2"),
            "start the virtual machine or program that connects to /run/sluice/in.sock");
  EXPECT_EQ(remedy("net_memif0,socket=/run/memif.sock"),
            "start the virtual machine or program that connects to /run/memif.sock");
  EXPECT_EQ(remedy("net_af_packet0,iface=no-such-if"), "ip link set no-such-if up");
  EXPECT_EQ(remedy("net_af_packet0,iface=lo"),
            "check the cable of lo and the port at its other end; a new port needs a moment");
  EXPECT_EQ(remedy("0000:3b:00.0"), "check the cable and the port at its other end");
}

TEST_F(DoctorRouter, AFileThatIsNotValidIsAProblem) {
  const std::string file = testing::TempDir() + "changed.yaml";
  auto& state = router_.state().config_state;
  state.set_file(file);
  state.set_file_changed(true);
  const std::string valid = "dataplane: {workers: [1]}\nports: [{name: a, device: net_null0}]\n";
  std::ofstream(file) << valid;
  EXPECT_EQ(router_.run({"status", "--strict"}).status, kDone);
  std::ofstream(file) << valid << "portz: 1\n";
  const auto ran = router_.run({"status", "--strict"});
  EXPECT_EQ(ran.status, kFailed);
  EXPECT_TRUE(ran.out.starts_with(
      "problem        configuration: the file has changed and is not valid: " + file +
      ":3:1: portz: "))
      << ran.out;
  EXPECT_FALSE(ran.out.contains("config reload` applies it")) << ran.out;
  EXPECT_EQ(router_.run({"status", "--strict", "--json"}).status, kFailed);
}

TEST_F(DoctorRouter, FindsTheWorstFirst) {
  auto& tables = *status().mutable_dataplane()->mutable_tables();
  tables.set_groups_capacity(100);
  tables.set_groups(79);
  EXPECT_TRUE(problems_of(status()).empty());
  tables.set_groups(89);
  EXPECT_FALSE(is_wrong(problems_of(status())));
  tables.set_groups(95);
  status().mutable_cluster()->add_obstacles("r3 is down");
  status().mutable_store()->set_error("No space left on device");
  const auto found = problems_of(status());
  ASSERT_EQ(found.size(), 3u);
  EXPECT_EQ(found[0].check, "store");
  EXPECT_EQ(found[1].message, "r3 is down");
  EXPECT_EQ(found[2].message, "the table is 95 % full: 95 of 100");
}

TEST_F(DoctorRouter, WithoutItsDataplaneARouterBlamesNoOtherOne) {
  status().mutable_cluster()->add_unreachable("r3");
  status().clear_dataplane();
  for (const auto& finding : problems_of(status()))
    EXPECT_FALSE(finding.message.contains("r3")) << finding.message;
}

TEST_F(DoctorRouter, ShowsWhatTheControlPlaneHasFoundAndDoesNotJudgeAgain) {
  const Findings told = {{Severity::kStops, "gateway", "it hangs", "restart it", "gateway_hangs"}};
  status().mutable_dataplane()->mutable_ports(0)->set_link_up(false);
  status().set_checks(1);
  health::set_problems(told, status());
  EXPECT_EQ(problems_of(status()), told);
  const auto ran = router_.run({"status", "--strict", "--json"});
  EXPECT_EQ(ran.status, kFailed);
  EXPECT_EQ(nlohmann::json::parse(ran.out)["problems"][0]["name"], "gateway_hangs");
}

TEST_F(DoctorRouter, AProblemOfAServiceIsShownAndFailsNoHealthCheckOfARouter) {
  const Findings told = {{Severity::kHarms, "service a", "is gone", "", "service_missing", "a", 7}};
  status().set_checks(1);
  health::set_problems(told, status());
  EXPECT_EQ(problems_of(status()), told);
  EXPECT_TRUE(is_wrong(told)) << "for doctor";
  const auto ran = router_.run({"status", "--strict", "--json"});
  EXPECT_EQ(ran.status, kDone);
  EXPECT_EQ(nlohmann::json::parse(ran.out)["problems"][0]["service"], "a");
}

TEST_F(DoctorRouter, AnInterfaceThatTheControlPlaneDoesNotSeeStopsTheRouter) {
  auto& port = *status().mutable_dataplane()->mutable_ports(0);
  port.clear_addresses();
  port.set_host_ifindex(0);
  const auto found = problems_of(status());
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].severity, Severity::kStops);
  EXPECT_TRUE(found[0].message.contains("does not see the interface " + port.host_interface()))
      << found[0].message;
}

TEST_F(DoctorRouter, ADataplaneThatIsGoneOrStalledStopsTheRouter) {
  status().mutable_link()->set_stalled(true);
  EXPECT_EQ(problems_of(status()).at(0).remedy, "systemctl restart sluice-dataplane");
  status().clear_dataplane();
  EXPECT_EQ(problems_of(status()).at(0).remedy, "systemctl start sluice-dataplane");
}

TEST(DoctorOfLoad, SaysHowNearTheLimitsAre) {
  api::StatusReply status;
  status.mutable_dataplane();
  status.mutable_registry()->set_agents_limit(1000);
  auto& load = *status.mutable_renewals();
  load.set_heartbeats_limit(100);
  load.set_requests_limit(100);
  load.set_requests(79);
  status.mutable_registry()->set_agents(799);
  EXPECT_TRUE(problems_of(status).empty());
  status.mutable_registry()->set_agents(941);
  EXPECT_EQ(problems_of(status).at(0).name, "near_capacity");
  EXPECT_FALSE(is_wrong(problems_of(status)));
  status.mutable_registry()->set_agents(960);
  load.set_heartbeats(85);
  const Findings near = problems_of(status);
  ASSERT_EQ(near.size(), 2U);
  EXPECT_EQ(near[0].message, "at 96 % of the limit: 960 of 1,000");
  EXPECT_EQ(near[1].message, "at 85 % of the limit: 85 of 100 a second");
  EXPECT_FALSE(is_wrong(near));
  load.set_dropped(3);
  EXPECT_TRUE(is_wrong(problems_of(status)));
  status.mutable_registry()->set_agents(1000);
  EXPECT_EQ(problems_of(status)[0].message,
            "the limit of 1,000 is reached: new agents are rejected");
}

TEST(DoctorTenants, SeveralTenantsShouldHaveLimitsAndNames) {
  config::Config config;
  config.store.agents = 1000;
  config.tenants = {{.id = 1, .name = "one"}};
  EXPECT_EQ(unguarded_tenants(config), Findings{});
  config.tenants.push_back({.id = 2, .name = "two"});
  const Findings found = unguarded_tenants(config);
  ASSERT_EQ(found.size(), 2U);
  EXPECT_EQ(found[0].remedy, "sluice config set tenants.one.agents 500");
  EXPECT_FALSE(is_wrong(found));
  for (auto& tenant : config.tenants) {
    tenant.agents = 500;
    tenant.names = {tenant.name + "/**"};
  }
  EXPECT_EQ(unguarded_tenants(config), Findings{});
  config.limits.reserved_percent = 0;
  EXPECT_EQ(unguarded_tenants(config).size(), 1U);
}

}  // namespace
}  // namespace sluice::cli
