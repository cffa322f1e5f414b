// Who may report calls, that each report counts once, and the intervals of tenants.
#include "controlplane/registry/call_reports.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "tests/unit/controlplane/registry/inband_fixture.hpp"

namespace sluice::controlplane::call_reports_test {
namespace {

constexpr SipKey kTicketKey = WiredInBand::kTicketKey;
constexpr std::string_view kReport = "\x0a\x08\x1a\x04work\x28\x07";

std::string name_of(unsigned number) {
  return "a/b/c/" + std::to_string(number);
}
Endpoint endpoint_of(unsigned number) {
  return {parse_endpoint("10.0.0.2:1").value().address, static_cast<std::uint16_t>(1000 + number)};
}
link::Report report_of(unsigned agent, std::uint16_t number, std::uint16_t tenant = 1) {
  link::Report report{};
  report.from.agent = id_of_name(name_of(agent));
  report.from.remote = endpoint_of(agent).address;
  report.from.udp_port = endpoint_of(agent).port;
  report.from.tenant = tenant;
  report.number = number;
  report.interval_s = 5;
  return report;
}

class ReportsOfCalls : public InBandTest, private CallObserver {
 protected:
  ReportsOfCalls() {
    wired_.on_answer = [this](const link::Beat&, const Envelope& answer) {
      answer_ = read_heartbeat_reply(answer);
    };
    reports_.observe(this);
  }

  agent::RegisterReply join(unsigned number, bool reports = true, std::uint16_t tenant = 1) {
    agent::Register body;
    body.set_name(name_of(number));
    body.set_reports(reports);
    body.set_incarnation(incarnation_);
    now_ns_ += kNsPerMs;
    const auto bytes = message(name_of(number), body.SerializeAsString(), {.tenant = tenant});
    return parse<agent::RegisterReply>(inband_.handle(endpoint_of(number), bytes, now()),
                                       MessageType::kRegisterReply);
  }
  HeartbeatState take(const link::Report& report, std::string_view payload = kReport) {
    reports_.take(report, payload, now());
    return answer_.state;
  }
  Reporting reporting(unsigned number) const {
    return reports_.reporting(registry_.agents().find(id_of_name(name_of(number))));
  }
  void calls_reported(const Reporter& who, std::span<const CallRow> rows, Time) override {
    calls_ += rows[0].calls;
    last_ = std::to_string(who.tenant) + " " + std::string(who.service) + " " +
            std::string(rows[0].name);
  }

  std::uint64_t incarnation_ = 1;
  std::uint64_t calls_ = 0;
  std::string last_;
  HeartbeatReply answer_;
  CallReports& reports_ = wired_.reports;
};

TEST_F(ReportsOfCalls, OnlyAgentsThatAskGetATicketAndOnlyIfTheDataplaneKnowsReports) {
  const auto reply = join(1);
  ASSERT_EQ(reply.report_ticket().size(), sizeof(Ticket));
  EXPECT_EQ(reply.report_s(), 5U);
  const TicketHolder holder{id_of_name(name_of(1)), endpoint_of(1).address, endpoint_of(1).port, 1};
  const auto ticket = load<Ticket>(reply.report_ticket().data());
  EXPECT_TRUE(read_ticket(report_key(kTicketKey), holder, ticket));
  EXPECT_FALSE(read_ticket(kTicketKey, holder, ticket));
  EXPECT_EQ(join(2, false).report_ticket(), "");
  reports_.set_possible(false);
  EXPECT_EQ(join(3).report_ticket(), "");
  EXPECT_THAT((std::vector{reporting(1), reporting(2), reporting(3)}),
              ::testing::ElementsAre(Reporting::kYes, Reporting::kNo, Reporting::kNo));
  EXPECT_EQ(reports_.count(1, Reporting::kNo), 2U);
  ASSERT_TRUE(registry_.remove(id_of_name(name_of(2)), now()));
  EXPECT_EQ(reports_.count(1, Reporting::kNo), 1U);
  EXPECT_EQ(reports_.count(1, Reporting::kYes), 1U);
  EXPECT_EQ(reports_.count(1, Reporting::kUnknown), 0U);
}

TEST_F(ReportsOfCalls, ALeaseFromBeforeARestartIsUnknownUntilItsAgentReports) {
  ASSERT_TRUE(registry_.leases.register_agent({.id = id_of_name(name_of(1)),
                                               .name = name_of(1),
                                               .tenant = 1,
                                               .endpoint = endpoint_of(1),
                                               .timestamp_ns = now().realtime_ns},
                                              now()));
  EXPECT_EQ(reporting(1), Reporting::kUnknown);
  EXPECT_EQ(reports_.count(1, Reporting::kUnknown), 1U);
  take(report_of(1, 12'000));
  EXPECT_EQ(reporting(1), Reporting::kYes);
  EXPECT_EQ(calls_, 7U);
}

TEST_F(ReportsOfCalls, EachCountsOnceAlsoWhereTheNumbersGoRound) {
  join(1);
  for (const std::uint16_t number :
       std::vector<std::uint16_t>{16382, 16382, 16383, 16382, 1, 16383, 3, 2, 3}) {
    EXPECT_EQ(take(report_of(1, number)), HeartbeatState::kReported);
    join(1);
  }
  EXPECT_EQ(calls_, 4 * 7U);
  EXPECT_EQ(last_, "1 a/b/c work");
  EXPECT_EQ(reports_.counters().repeated, 5U);
  ++incarnation_;
  join(1);
  take(report_of(1, 1));
  EXPECT_EQ(calls_, 5 * 7U);
}

TEST_F(ReportsOfCalls, NobodyReportsForAnotherAgentOrTenant) {
  join(1);
  link::Report moved = report_of(1, 1);
  ++moved.from.udp_port;
  for (const link::Report& report : {report_of(2, 1), report_of(1, 1, 2), moved})
    EXPECT_EQ(take(report), HeartbeatState::kRegister);
  EXPECT_EQ(reports_.counters().unregistered, 3U);
  EXPECT_EQ(calls_, 0U);
}

TEST_F(ReportsOfCalls, ABrokenOneIsCountedAndConfirmed) {
  join(1);
  EXPECT_EQ(take(report_of(1, 1), kReport.substr(1)), HeartbeatState::kReported);
  take(report_of(1, 0));
  take(report_of(1, UINT16_MAX));
  EXPECT_EQ(reports_.counters().malformed, 3U);
  EXPECT_EQ(calls_, 0U);
  EXPECT_EQ(reporting(1), Reporting::kYes);
}

TEST_F(ReportsOfCalls, AFloodOfShortRowsIsLimitedAndOtherTenantsGoOn) {
  constexpr unsigned kRows = 25;
  std::string many;
  for (unsigned row = 0; row < kRows; ++row)
    many += kReport;
  join(1);
  join(2, true, 2);
  const auto next = [&] { return static_cast<std::uint16_t>(calls_ / 7 % kReportNumbers + 1); };
  for (unsigned i = 1; i <= 100'000; ++i) {  // in 2 s
    now_ns_ += 20'000;
    take(report_of(1, next()), many);
    if (i % 1000 != 0) continue;
    const std::uint64_t before = calls_;
    take(report_of(2, static_cast<std::uint16_t>(i / 1000), 2));
    ASSERT_EQ(std::exchange(calls_, before), before + 7);
  }
  const std::uint64_t taken = calls_ / 7;
  EXPECT_GE(taken * kRows, 2 * CallReports::kMostRowsPerSecond);
  EXPECT_LE(taken * kRows, 4 * CallReports::kMostRowsPerSecond);
  EXPECT_EQ(taken + reports_.counters().limited, 100'000U);
}

TEST_F(ReportsOfCalls, ALargeFleetGetsALongerIntervalAndOtherTenantsKeepTheirs) {
  join(1);
  join(2, true, 2);
  std::uint16_t number = 0;
  const auto live = [&](unsigned agents, unsigned seconds) {
    for (unsigned second = 0; second < seconds; ++second) {
      link::Report report = report_of(1, 0);
      report.interval_s = static_cast<std::uint16_t>(reports_.interval_s(1));
      for (unsigned i = 0; i < agents / report.interval_s; ++i) {
        report.number = number = static_cast<std::uint16_t>(number % kReportNumbers + 1);
        take(report);
      }
      take(report_of(2, static_cast<std::uint16_t>(second + 1), 2));
      now_ns_ += kNsPerSecond;
      reports_.tick(now().monotonic_ns);
    }
  };
  reports_.tick(now().monotonic_ns);
  live(99'000, 4);
  EXPECT_EQ(reports_.interval_s(1), 8U);
  EXPECT_EQ(answer_.wait_ms, 5000U);
  EXPECT_EQ(join(3).report_s(), 8U);
  live(0, 10);
  EXPECT_EQ(reports_.interval_s(1), 5U);
}

}  // namespace
}  // namespace sluice::controlplane::call_reports_test
