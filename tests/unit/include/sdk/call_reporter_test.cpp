// When a driver sends reports of calls, and what it does with the router's answers. The simulation
// agent_fleet checks that the sums are exact under faults.
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/include/sdk/sealed_net.hpp"

namespace sluice::agentlib::call_reporter_test {
namespace {

using sealed::Net;

struct CallReporting : ::testing::Test {
  CallReporting() {
    net.vouching.seal = Seal::kOff;
    net.on_answer = [this](std::string& datagram) {
      auto e = load<Envelope>(datagram.data());
      if (e.type != std::to_underlying(MessageType::kRegisterReply)) return;
      ++registrations;
      if (!gives_tickets) return;
      datagram += ProtobufWriter().bytes(16, std::string(sizeof(Ticket), 't')).number(19, 5).take();
      e.payload_length.set(static_cast<std::uint16_t>(datagram.size() - sizeof e));
      store(datagram.data(), e);
    };
    net.on_report = [this](const Envelope& report) {
      reports.push_back(report);
      return answer;
    };
    net.start("a/b/member/1", {"work"});
    caller = &net.start("a/b/caller/1");
  }

  void fail_a_call() { net.call(*caller, "@gone", "x", SLUICE_ANSWER_WANTED, 1); }

  Net net;
  Net::Agent* caller = nullptr;
  bool gives_tickets = true;
  int registrations = 0;
  std::optional<HeartbeatReply> answer =
      HeartbeatReply{.state = HeartbeatState::kReported, .wait_ms = 5000};
  std::vector<Envelope> reports;
};

TEST_F(CallReporting, OnlyAfterCallsAndAtTheRoutersInterval) {
  net.run(30'000);
  net.call(*caller, "@work", "x");
  net.run(3900);
  EXPECT_TRUE(reports.empty());
  answer = {.state = HeartbeatState::kReported, .wait_ms = 20'000};
  net.run(2200);
  EXPECT_EQ(reports.size(), 1U);
  net.call(*caller, "@work", "x");
  net.run(15'000);
  EXPECT_EQ(reports.size(), 1U);
  net.run(60'000);
  ASSERT_EQ(reports.size(), 2U);
  EXPECT_EQ(reports[1].message_type.get(), 2);
  EXPECT_EQ(reports[1].routing_key.get(), 20U);
}

TEST_F(CallReporting, AFirstFailureIsReportedSoonAndFurtherOnesAreNot) {
  fail_a_call();
  net.run(1300);
  EXPECT_EQ(reports.size(), 1U);
  fail_a_call();
  net.run(3900);
  EXPECT_EQ(reports.size(), 1U);
}

TEST_F(CallReporting, AReportIsRepeatedEverMoreSlowlyAndAtLastGivenUp) {
  answer.reset();
  fail_a_call();
  net.run(15'000);
  EXPECT_GE(reports.size(), 5U);
  EXPECT_LE(reports.size(), 8U);
  net.run(300'000);
  EXPECT_EQ(reports.size(), 30U);
  EXPECT_EQ(reports.back().message_type.get(), 1);
}

// As after a change to an older dataplane, which takes a report for a heartbeat.
TEST_F(CallReporting, ARouterThatNoLongerTakesReportsGetsNoMore) {
  answer = {.state = HeartbeatState::kRegister};
  gives_tickets = false;
  const int before = registrations;
  fail_a_call();
  net.run(2000);
  EXPECT_EQ(registrations, before + 1);
  fail_a_call();
  net.run(30'000);
  EXPECT_EQ(reports.size(), 1U);
  EXPECT_FALSE(caller->driver.finish_reports(net.now_ns));
}

TEST_F(CallReporting, ARouterThatRefusesItsOwnTicketsIsNotFlooded) {
  answer = {.state = HeartbeatState::kRegister};
  fail_a_call();
  net.run(15'000);
  EXPECT_LE(reports.size(), 9U);
}

TEST_F(CallReporting, AnAgentThatEndsWaitsBrieflyForTheAnswer) {
  net.call(*caller, "@work", "x");
  EXPECT_TRUE(caller->driver.finish_reports(net.now_ns));
  net.run(1);
  EXPECT_FALSE(caller->driver.finish_reports(net.now_ns));
  ASSERT_EQ(reports.size(), 1U);
  EXPECT_EQ(reports[0].routing_key.get(), 0U);

  answer.reset();
  Net::Agent& other = net.start("a/b/caller/2");
  net.call(other, "@work", "x");
  EXPECT_TRUE(other.driver.finish_reports(net.now_ns));
  net.run(250);
  EXPECT_GT(reports.size(), 4U);
  EXPECT_FALSE(other.driver.finish_reports(net.now_ns));
}

TEST_F(CallReporting, WhatIsLeftGoesBeforeTheUnregistration) {
  net.call(*caller, "@work", "x");
  caller->driver.unregister(net.now_ns);
  net.run(1);
  EXPECT_EQ(reports.size(), 1U);
}

}  // namespace
}  // namespace sluice::agentlib::call_reporter_test
