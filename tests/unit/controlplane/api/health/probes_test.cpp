// What the probes make of files and of systemd's answers, and that one that hangs holds nobody up.
#include "controlplane/api/health/probes.hpp"

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <future>

#include "controlplane/api/health/gateway_reports.hpp"
#include "controlplane/api/health/probe.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::health::probes_test {
namespace {

TEST(Probe, KeepsItsLastAnswerWhileAJobHangs) {
  constexpr std::chrono::seconds kLong{50};
  Probe<int> probe;
  probe.ask([](const int&) { return 1; });
  EXPECT_EQ(probe.latest(kLong).answer, 1);
  std::promise<void> release;
  probe.ask([released = release.get_future().share()](const int& before) {
    released.wait();
    return before + 1;
  });
  probe.ask([](const int&) { return 9; });
  const auto during = probe.latest(std::chrono::milliseconds(2));
  EXPECT_EQ(during.answer, 1);
  EXPECT_GE(during.waits_ns, 2'000'000U);
  release.set_value();
  EXPECT_EQ(probe.latest(kLong).answer, 2);
  EXPECT_EQ(probe.latest().waits_ns, 0U);
}

TEST(Probes, FilesCountIfTheNextStartWouldFail) {
  const std::string file = fmt::format("{}probed-{}.yaml", testing::TempDir(), ::getpid());
  const std::string rules = file + ".rules";
  const config::LoadedFiles loaded{.text = "portz: 1\n", .named = {}};
  FileVerdict verdict;
  const auto is_invalid = [&] {
    verdict = look_at_files(file, loaded, verdict);
    return verdict.is_invalid;
  };
  std::ofstream(file) << loaded.text;
  EXPECT_FALSE(is_invalid()) << "the router runs with it";
  std::ofstream(file) << "portz: 22\n";
  EXPECT_TRUE(is_invalid());
  std::ofstream(file) << "dataplane: {workers: [1]}\nports: [{name: a, device: net_null0}]\n"
                      << "rules-file: " << rules << "\n";
  EXPECT_TRUE(is_invalid()) << "the rules are missing";
  std::ofstream(rules) << "rules: []\n";
  EXPECT_FALSE(is_invalid());
  std::ofstream(rules) << "rules: [{nam";
  EXPECT_TRUE(is_invalid());
  std::filesystem::remove(rules);
  std::filesystem::remove(file);
  EXPECT_TRUE(is_invalid());
}

TEST(Probes, ReadTheFileOfTheGateway) {
  const std::string file = fmt::format("{}probed-{}.yaml", testing::TempDir(), ::getpid());
  std::ofstream(file) << "gateway: {router: /run/a/local/g, lisen: 1}\n";
  EXPECT_TRUE(look_at_gateway_file(file, {{"/run/a/local/g", "g"}}).error.contains("lisen"));
  std::ofstream(file) << "gateway: {router: /run/b/local/g}\n";
  EXPECT_EQ(look_at_gateway_file(file, {{"/run/a/local/g", "g"}}).other_router, "/run/b/local/g");
  std::filesystem::remove(file);
}

class ReportingGateway : public testing::Test {
 protected:
  void SetUp() override {
    collect(0);
    ASSERT_EQ(
        ::connect(socket_.get(), reinterpret_cast<const sockaddr*>(&address_), sizeof address_), 0);
  }
  std::vector<GatewayFacts> collect(std::uint64_t second) {
    return reports_.collect({{port_, "g"}}, second * kNsPerSecond);
  }
  void send(const auto& message) {
    ASSERT_GT(::send(socket_.get(), &message, sizeof message, 0), 0);
  }

  std::string port_ = fmt::format("/tmp/sluice-port-{}", ::getpid());
  sockaddr_un address_ = link::gateway_report_address(port_).value_or(sockaddr_un{});
  GatewayReports reports_;
  UniqueFd socket_{::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0)};
  link::GatewayReport report_;
};

TEST_F(ReportingGateway, IsSilentAfterFourSecondsAndGoneWithItsConnection) {
  EXPECT_TRUE(collect(1).empty());
  send(report_);
  EXPECT_EQ(collect(1).at(0).port, "g");
  EXPECT_FALSE(collect(4).at(0).is_silent);
  EXPECT_TRUE(collect(5).at(0).is_silent);
  send(report_);
  EXPECT_FALSE(collect(60).at(0).is_silent) << "only the control plane was late";
  socket_ = UniqueFd();
  EXPECT_TRUE(collect(61).empty());
  reports_.collect({}, 0);
  EXPECT_FALSE(std::filesystem::exists(address_.sun_path));
}

TEST_F(ReportingGateway, MaySendLongerOrShorterReports) {
  report_.agents = {9, 10};
  send(std::array{report_, link::GatewayReport()});
  EXPECT_TRUE(collect(1).at(0).limits.at(1).reaches(90));
  send(report_.state);
  EXPECT_FALSE(collect(2).at(0).limits.at(1).reaches(90));
}

TEST_F(ReportingGateway, CannotPutShellSyntaxIntoARemedy) {
  report_.file = {"/etc/a; b"};
  report_.restart_error.fill('x');
  send(report_);
  EXPECT_EQ(collect(1).at(0).file, "FILE");
  EXPECT_EQ(collect(1).at(0).restart_error, std::string(512, 'x'));
}

TEST(Probes, ReadWhatSystemdShows) {
  const auto units = units_in(
      "NRestarts=7\nId=sluice-agent@a.b.service\nSubState=running\nUnitFileState=enabled\n"
      "ActiveEnterTimestampMonotonic=4\n\nId=sluice-agent@c.service\nSubState=failed\n",
      9000);
  ASSERT_EQ(units.size(), 2U);
  EXPECT_EQ(units[0].name, "sluice-agent@a.b");
  EXPECT_TRUE(units[0].is_enabled);
  EXPECT_EQ(units[0].restarts, 7U);
  EXPECT_EQ(units[0].runs_ns, 5000U);
  EXPECT_EQ(units[1].state, "failed");
  EXPECT_TRUE(units_in("Failed to connect to bus\n", 0).empty());
}

}  // namespace
}  // namespace sluice::health::probes_test
