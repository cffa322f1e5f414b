#include "controlplane/registry/inband.hpp"

#include <gtest/gtest.h>

#include "agent.pb.h"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "tests/unit/controlplane/registry/inband_fixture.hpp"

namespace sluice::controlplane {
namespace {

TEST_F(InBandTest, WhoCannotBeAnsweredIsNotRegistered) {
  agent::Register body;
  body.set_name("a/b/c/1");
  for (const char* from : {"0.0.0.0:7601", "127.0.0.1:7601", "224.0.0.1:7601",
                           "255.255.255.255:7601", "[::]:7601", "[::1]:7601", "[ff02::1]:7601"}) {
    now_ns_ += kNsPerSecond;
    const auto refused = inband_.counters().refused;
    const auto outcome = inband_.handle(*parse_endpoint(from),
                                        message("a/b/c/1", body.SerializeAsString(), {}), now());
    EXPECT_TRUE(outcome.reply.empty()) << from;
    EXPECT_TRUE(outcome.warn);
    EXPECT_NE(outcome.log.find("cannot be a sender"), std::string::npos) << outcome.log;
    EXPECT_EQ(inband_.counters().refused, refused + 1) << from;
    EXPECT_EQ(registry_.agents().find(id_of_name("a/b/c/1")), kNoIndex) << from;
  }
}

TEST_F(InBandTest, KeepsTheAddressThatTheAgentRegisteredAt) {
  agent::Register body;
  body.set_name("a/b/c/1");
  const auto contact = [&](const char* to) {
    now_ns_ += kNsPerMs;
    inband_.handle(*parse_endpoint("10.0.0.2:7601"),
                   message("a/b/c/1", body.SerializeAsString(), {}), now(), *parse_ip(to));
    const auto slot = registry_.agents().find(id_of_name("a/b/c/1"));
    return to_string(registry_.contacts.at(registry_.agents().at(slot).contact));
  };
  EXPECT_EQ(contact("10.0.0.1"), "10.0.0.1");
  EXPECT_EQ(contact("10.0.0.100"), "10.0.0.100") << "it uses another one now";
}

// Each heartbeat of two programs with one token moves the agent. One warning a minute says enough.
TEST_F(InBandTest, AnAgentThatKeepsMovingIsReportedOnceAMinute) {
  agent::Register body;
  body.set_name("a/b/c/1");
  std::vector<int> warned;
  for (int second = 0; second < 150; second += 5) {
    now_ns_ += 5 * kNsPerSecond;
    const char* from = second % 2 == 0 ? "10.0.0.2:7601" : "10.0.0.3:7601";
    const auto outcome = inband_.handle(*parse_endpoint(from),
                                        message("a/b/c/1", body.SerializeAsString(), {}), now());
    const bool is_restless = outcome.log.find("event=agent_restless") != std::string::npos;
    EXPECT_EQ(outcome.warn, is_restless) << outcome.log;
    if (is_restless) warned.push_back(second);
  }
  EXPECT_EQ(warned, (std::vector{15, 75, 135}));
}

TEST_F(InBandTest, RegistersAndTellsLeaseAndRouter) {
  const auto reply = enroll("a/b/c/1", {}, {"echo"});
  EXPECT_EQ(reply.status(), agent::OK);
  EXPECT_EQ(reply.lease_s(), 30u);
  EXPECT_EQ(reply.heartbeat_s(), 10u);
  EXPECT_EQ(reply.router_name(), "test");
  ASSERT_EQ(reply.router_id().size(), 16u);
  const auto slot = registry_.agents().find(id_of_name("a/b/c/1"));
  ASSERT_NE(slot, kNoIndex);
  EXPECT_EQ(to_string(registry_.agents().at(slot).endpoint), "10.0.0.2:7601");
  EXPECT_EQ(registry_.agents().capabilities().names_of(registry_.agents().at(slot).capabilities),
            std::vector<std::string>{"echo"});
}

TEST_F(InBandTest, RefusesWithoutProof) {
  EXPECT_EQ(enroll("a/b/c/1", {.sign = false}).status(), agent::BAD_TOKEN);
  EXPECT_EQ(enroll("a/b/c/1", {.key = "another key of another tenant..."}).status(),
            agent::BAD_TOKEN);
  EXPECT_EQ(enroll("a/b/c/1", {.tenant = 9}).status(), agent::UNKNOWN_TENANT);
  EXPECT_EQ(enroll("a/b/c/1", {.tenant = 3}).status(), agent::BAD_TOKEN) << "no key, no tokens";
  EXPECT_EQ(registry_.agents().size(), 0u);
  inband_.credentials().set_require_token(false);
  EXPECT_EQ(enroll("a/b/c/1", {.tenant = 3, .sign = false}).status(), agent::OK);
  EXPECT_EQ(enroll("a/b/c/2", {.key = "a wrong one is still wrong......"}).status(),
            agent::BAD_TOKEN);
}

TEST_F(InBandTest, RefusesOtherTimes) {
  const auto second = static_cast<std::int64_t>(kNsPerSecond);
  EXPECT_EQ(enroll("a/b/c/1", {.clock_off_ns = 31 * second}).status(), agent::BAD_TIME);
  EXPECT_EQ(enroll("a/b/c/1", {.clock_off_ns = -31 * second}).status(), agent::BAD_TIME);
  EXPECT_EQ(enroll("a/b/c/1", {.clock_off_ns = 29 * second}).status(), agent::OK);
  EXPECT_EQ(enroll("a/b/c/1", {}).status(), agent::BAD_TIME) << "earlier than the last one";
}

TEST_F(InBandTest, RefusesATamperedBodyAndAReplay) {
  agent::Register body;
  body.set_name("a/b/c/1");
  auto bytes = message("a/b/c/1", body.SerializeAsString(), {});
  const auto from = *parse_endpoint("10.0.0.2:7601");
  auto tampered = bytes;
  tampered[kEnvelopeBytes + 5] ^= 1;
  const auto refused = inband_.handle(from, tampered, now());
  if (!refused.reply.empty()) {
    EXPECT_NE(parse<agent::RegisterReply>(refused, MessageType::kRegisterReply).status(),
              agent::OK);
  }
  ASSERT_EQ(registry_.agents().size(), 0u);
  auto first = inband_.handle(from, bytes, now());
  EXPECT_EQ(parse<agent::RegisterReply>(first, MessageType::kRegisterReply).status(), agent::OK);
  auto again = inband_.handle(*parse_endpoint("10.6.6.6:666"), bytes, now());
  EXPECT_EQ(parse<agent::RegisterReply>(again, MessageType::kRegisterReply).status(),
            agent::BAD_TIME);
  EXPECT_EQ(
      to_string(registry_.agents().at(registry_.agents().find(id_of_name("a/b/c/1"))).endpoint),
      "10.0.0.2:7601");
}

TEST_F(InBandTest, UnregistersOnlyWithProof) {
  ASSERT_EQ(enroll("a/b/c/1", {}).status(), agent::OK);
  now_ns_ += kNsPerSecond;
  const auto from = *parse_endpoint("10.0.0.2:7601");
  auto bytes = message("a/b/c/1", "", {.type = MessageType::kUnregister, .sign = false});
  inband_.handle(from, bytes, now());
  EXPECT_EQ(registry_.agents().size(), 1u);
  bytes = message("a/b/c/1", "", {.type = MessageType::kUnregister});
  const auto reply =
      parse<agent::RegisterReply>(inband_.handle(from, bytes, now()), MessageType::kRegisterReply);
  EXPECT_EQ(reply.status(), agent::OK);
  EXPECT_EQ(registry_.agents().size(), 0u);
}

// The key of tenant 2 can make a token for any id, including those of tenant 1's agents.
TEST_F(InBandTest, AProofOfAnotherTenantIsNone) {
  ASSERT_EQ(enroll("a/b/c/1", {}).status(), agent::OK);
  now_ns_ += kNsPerSecond;
  const auto from = *parse_endpoint("10.0.0.2:7601");
  const auto bytes = message("a/b/c/1", "", {.type = MessageType::kUnregister, .tenant = 2});
  const auto reply =
      parse<agent::RegisterReply>(inband_.handle(from, bytes, now()), MessageType::kRegisterReply);
  EXPECT_EQ(reply.status(), agent::CONFLICT);
  EXPECT_EQ(registry_.agents().size(), 1u);
  now_ns_ += kNsPerSecond;
  agent::Resolve what;
  what.set_capability("echo");
  EXPECT_EQ(resolve("a/b/c/1", what, 2).status(), agent::CONFLICT);
}

TEST_F(InBandTest, ResolvesNamesIdsAndCapabilities) {
  ASSERT_EQ(enroll("a/b/c/1", {}, {"echo"}).status(), agent::OK);
  ASSERT_EQ(enroll("a/b/c/2", {.tenant = 2, .from = "10.0.0.2:7602"}, {"echo"}).status(),
            agent::OK);
  wired_.is_available = [&](std::uint32_t slot) {
    return registry_.agents().at(slot).name_view() == "a/b/c/1";
  };
  agent::Resolve what;
  what.set_capability("echo");
  auto reply = resolve("a/b/c/1", what);
  EXPECT_EQ(reply.status(), agent::OK);
  ASSERT_EQ(reply.members_size(), 2) << "tenant 1 may address tenant 2";
  EXPECT_TRUE(reply.members(0).available());
  EXPECT_FALSE(reply.members(1).available());
  EXPECT_EQ(resolve("a/b/c/2", what, 2).members_size(), 1) << "but not the other way round";

  what.set_agent("a/b/c/1");
  reply = resolve("a/b/c/1", what);
  ASSERT_EQ(reply.members_size(), 1);
  EXPECT_EQ(reply.members(0).name(), "a/b/c/1");
  EXPECT_EQ(reply.members(0).capabilities(0), "echo");
  what.set_agent("a/b/c/9");
  EXPECT_EQ(resolve("a/b/c/1", what).status(), agent::NOT_FOUND);
  what.set_id("short");
  EXPECT_EQ(resolve("a/b/c/1", what).status(), agent::BAD_REQUEST);
}

TEST_F(InBandTest, AnExpressionGetsAnAddressForAWhile) {
  ASSERT_EQ(enroll("a/b/c/1", {}, {"echo", "gpu"}).status(), agent::OK);
  agent::Resolve what;
  what.set_capability("gpu and echo");
  FakeAddresses& addresses = wired_.addresses;
  auto reply = resolve("a/b/c/1", what);
  EXPECT_EQ(reply.status(), agent::OK) << reply.message();
  EXPECT_EQ(addresses.leased, "echo and gpu 1");
  EXPECT_EQ(load<Id>(reply.address().data()), id_of_name("echo and gpu"));
  EXPECT_EQ(reply.lease_s(), 300u);
  ASSERT_EQ(reply.members_size(), 1);
  EXPECT_EQ(reply.members(0).name(), "a/b/c/1");

  what.set_capability("not gpu");
  reply = resolve("a/b/c/1", what);
  EXPECT_EQ(reply.status(), agent::BAD_REQUEST);
  EXPECT_NE(reply.message().find("without 'not'"), std::string::npos);
  what.set_capability("gpu or echo");
  addresses.full = true;
  EXPECT_EQ(resolve("a/b/c/1", what).status(), agent::LIMIT);
}

// A renewal by an agent that does not know that it is being drained changes nothing.
TEST_F(InBandTest, AnAgentStaysDrainedWhenItRenews) {
  ASSERT_EQ(enroll("a/b/c/1", {}, {"echo"}).status(), agent::OK);
  const auto slot = registry_.agents().find(id_of_name("a/b/c/1"));
  ASSERT_TRUE(*registry_.directory.set_capability(slot, "status:draining", true));
  ASSERT_EQ(enroll("a/b/c/1", {}, {"echo"}).status(), agent::OK);
  EXPECT_TRUE(is_draining(registry_.agents(), slot));
}

TEST_F(InBandTest, RepliesFitADatagramHoweverManyMembers) {
  for (int i = 0; i < 200; ++i) {
    ASSERT_EQ(enroll("organisation/namespace/service/instance-" + std::to_string(i), {}, {"echo"})
                  .status(),
              agent::OK);
  }
  agent::Resolve what;
  what.set_capability("echo");
  const auto reply = resolve("organisation/namespace/service/instance-0", what);
  EXPECT_GT(reply.members_size(), 5);
  EXPECT_LE(reply.ByteSizeLong(), 1200u);
}

TEST_F(InBandTest, AnAgentWithLongCapabilitiesIsFound) {
  std::vector<std::string> capabilities;
  for (int i = 10; i < 42; ++i)
    capabilities.push_back("machine-learning/inference/model-number-" + std::to_string(i));
  ASSERT_EQ(enroll("a/b/c/1", {}, capabilities).status(), agent::OK);
  agent::Resolve what;
  what.set_agent("a/b/c/1");
  const auto reply = resolve("a/b/c/1", what);
  ASSERT_EQ(reply.status(), agent::OK) << reply.message();
  EXPECT_GT(reply.members(0).capabilities_size(), 20);
  EXPECT_LE(reply.ByteSizeLong(), 1200u);
}

TEST_F(InBandTest, SurvivesAnyBytes) {
  const auto from = *parse_endpoint("10.0.0.2:7601");
  agent::Register body;
  body.set_name("a/b/c/1");
  const auto good = message("a/b/c/1", body.SerializeAsString(), {});
  for (std::size_t size = 0; size < good.size(); ++size) {
    inband_.handle(from, std::span(good).first(size), now());
  }
  std::uint64_t state = 88172645463325252ULL;
  for (int i = 0; i < 20'000; ++i) {
    auto bytes = good;
    for (int flips = 0; flips < 3; ++flips) {
      state ^= state << 13;
      state ^= state >> 7;
      state ^= state << 17;
      bytes[state % bytes.size()] ^= static_cast<std::uint8_t>(state >> 32);
    }
    now_ns_ += kNsPerMs;
    const auto outcome = inband_.handle(from, bytes, now());
    ASSERT_LE(outcome.reply.size(), 1400u);
  }
  EXPECT_LE(registry_.agents().size(), 1u) << "no changed message can be signed";
}

TEST_F(InBandTest, LimitsOneSenderOnly) {
  inband_.set_request_limit(10);
  agent::Register body;
  body.set_name("a/b/c/1");
  const auto bytes = message("a/b/c/1", body.SerializeAsString(), {});
  for (int i = 0; i < 100; ++i)
    inband_.handle(*parse_endpoint("10.0.0.2:1"), bytes, now());
  EXPECT_EQ(inband_.counters().rate_limited, 90u);
  EXPECT_FALSE(inband_.handle(*parse_endpoint("10.0.0.3:1"), bytes, now()).reply.empty());
  now_ns_ += kNsPerSecond / 10;
  EXPECT_FALSE(inband_.handle(*parse_endpoint("10.0.0.2:1"), bytes, now()).reply.empty());
}

TEST_F(InBandTest, TheLimitOfASenderCanChange) {
  const auto answered = [&](int requests) {
    int replies = 0;
    for (int i = 0; i < requests; ++i) {
      const auto bytes = message("a/b/c/1", "", {});
      replies += inband_.handle(*parse_endpoint("10.0.0.2:1"), bytes, now()).reply.empty() ? 0 : 1;
    }
    return replies;
  };
  inband_.set_request_limit(3);
  EXPECT_EQ(answered(10), 3);
  inband_.set_request_limit(3);
  EXPECT_EQ(answered(10), 0) << "nothing has changed";
  inband_.set_request_limit(5);
  EXPECT_EQ(answered(10), 5);
}

class InBandWithDiskTest : public InBandTest {
 protected:
  InBandWithDiskTest() : InBandTest({.storage = [this] { return disk_status(); }}) {}

  Status disk_status() const {
    if (!is_disk_full_) return {};
    return fail(ErrorCode::kUnavailable, "no room", ErrorSource::kStore);
  }

  bool is_disk_full_ = false;
};

TEST_F(InBandWithDiskTest, RepliesThatPromiseSomethingWaitForTheDisk) {
  agent::Register body;
  body.set_name("a/b/c/1");
  const auto ask = [&](MessageType type) {
    now_ns_ += kNsPerMs;
    const auto bytes = message("a/b/c/1", body.SerializeAsString(), {.type = type});
    return inband_.handle(*parse_endpoint("10.0.0.2:7601"), bytes, now());
  };
  const auto fresh = ask(MessageType::kRegister);
  ASSERT_TRUE(fresh.pending);
  EXPECT_TRUE(fresh.pending->fresh);
  const auto repeated = ask(MessageType::kRegister);
  ASSERT_TRUE(repeated.pending) << "its reply promises as much as the first";
  EXPECT_TRUE(repeated.pending->fresh);
  EXPECT_EQ(inband_.settle(fresh, {}, now()).reply, fresh.reply);
  const Status full = fail(ErrorCode::kExhausted, "no room", ErrorSource::kStore);
  EXPECT_EQ(inband_.settle(repeated, full, now()).reply, repeated.reply) << "the agent is stored";
  EXPECT_FALSE(ask(MessageType::kRegister).pending) << "a renewal promises nothing new";
  body.add_capabilities("echo");
  const auto changed = ask(MessageType::kRegister);
  ASSERT_TRUE(changed.pending);
  EXPECT_FALSE(changed.pending->fresh);
  EXPECT_TRUE(ask(MessageType::kUnregister).pending);
}

TEST_F(InBandWithDiskTest, WhatTheDiskDidNotTakeIsTakenBack) {
  agent::Register body;
  body.set_name("a/b/c/1");
  now_ns_ += kNsPerMs;
  const auto bytes = message("a/b/c/1", body.SerializeAsString(), {});
  const auto granted = inband_.handle(*parse_endpoint("10.0.0.2:7601"), bytes, now());
  ASSERT_TRUE(granted.pending);
  ASSERT_EQ(registry_.agents().size(), 1u);
  const auto refused =
      inband_.settle(granted, fail(ErrorCode::kExhausted, "no room", ErrorSource::kStore), now());
  const auto reply = parse<agent::RegisterReply>(refused, MessageType::kRegisterReply);
  EXPECT_EQ(reply.status(), agent::UNAVAILABLE);
  EXPECT_NE(reply.message().find("no room"), std::string::npos);
  EXPECT_TRUE(refused.warn);
  EXPECT_EQ(registry_.agents().size(), 0u);
  EXPECT_EQ(inband_.counters().accepted, 0u);
  EXPECT_EQ(inband_.counters().refused, 1u);
  is_disk_full_ = true;
  EXPECT_EQ(enroll("a/b/c/1", {}).status(), agent::UNAVAILABLE);
}

TEST_F(InBandWithDiskTest, ARepeatedRegistrationIsRefusedWithTheFirst) {
  agent::Register body;
  body.set_name("a/b/c/1");
  const auto ask = [&] {
    now_ns_ += kNsPerMs;
    const auto bytes = message("a/b/c/1", body.SerializeAsString(), {});
    return inband_.handle(*parse_endpoint("10.0.0.2:7601"), bytes, now());
  };
  const Status full = fail(ErrorCode::kExhausted, "no room", ErrorSource::kStore);
  for (const auto& granted : {ask(), ask()}) {
    ASSERT_TRUE(granted.pending);
    const auto refused = inband_.settle(granted, full, now());
    EXPECT_EQ(parse<agent::RegisterReply>(refused, MessageType::kRegisterReply).status(),
              agent::UNAVAILABLE);
  }
  EXPECT_EQ(registry_.agents().size(), 0u);
}

TEST_F(InBandWithDiskTest, ARequestIsAcceptedWhenItsReplyIsDecided) {
  agent::Register body;
  body.set_name("a/b/c/1");
  const auto ask = [&] {
    now_ns_ += kNsPerMs;
    const auto bytes = message("a/b/c/1", body.SerializeAsString(), {});
    return inband_.handle(*parse_endpoint("10.0.0.2:7601"), bytes, now());
  };
  const auto fresh = ask();
  EXPECT_EQ(inband_.counters().accepted, 0u);
  EXPECT_EQ(inband_.settle(fresh, {}, now()).reply, fresh.reply);
  EXPECT_EQ(inband_.counters().accepted, 1u);
  ask();
  EXPECT_EQ(inband_.counters().accepted, 2u) << "a renewal waits for nothing";
  body.add_capabilities("echo");
  const auto changed = ask();
  const Status full = fail(ErrorCode::kExhausted, "no room", ErrorSource::kStore);
  EXPECT_EQ(inband_.settle(changed, full, now()).reply, changed.reply) << "it is in memory";
  EXPECT_EQ(inband_.counters().accepted, 3u);
  EXPECT_EQ(inband_.counters().refused, 0u);
}

}  // namespace
}  // namespace sluice::controlplane
