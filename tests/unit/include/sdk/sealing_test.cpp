// Sealed calls between drivers: who is told what, who is refused, and how agents follow changes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "sluice/wire/terms.hpp"
#include "tests/unit/include/sdk/sealed_net.hpp"

namespace sluice::agentlib::sealed::calls_test {
namespace {

using testing::HasSubstr;

constexpr std::uint64_t kHourMs = 3'600'000;
constexpr const char* kWeb = "acme/prod/web/1";
constexpr const char* kPay = "acme/prod/pay/1";

class Sealing : public testing::Test, protected Net {
 protected:
  // Returns who the member was told has called; "failed: ..." if the call has.
  std::string caller_of(Agent& from, std::string_view to, Agent& member) {
    const Outcome& outcome = call(from, to, "text");
    if (outcome.failure.reason != SLUICE_OK) return "failed: " + outcome.failure.text;
    return member.handled.back().caller;
  }
  void expect_denied(Agent& from, std::string_view to, const char* text) {
    const Failure& failure = call(from, to, "text").failure;
    EXPECT_EQ(failure.reason, SLUICE_DENIED) << to << ": " << failure.text;
    EXPECT_EQ(failure.delivered, SLUICE_NOT_DELIVERED);
    EXPECT_THAT(failure.text, HasSubstr(text));
  }
  static void allow(Agent& agent, const char* capability, std::vector<std::string> callers) {
    ASSERT_TRUE(agent.driver.allow(capability, std::move(callers)));
  }
};

TEST_F(Sealing, RepeatableRequestsAtTenASecondDoNotWaitForAnOffer) {
  int queries = 0;
  on_answer = [&](std::string& datagram) {
    auto envelope = load<Envelope>(datagram.data());
    if (envelope.type != std::to_underlying(MessageType::kEchoReply)) return;
    ++queries;
    envelope.sequence.set(terms::kNoRules);
    store(datagram.data(), envelope);
  };
  for (int i = 0; i < 8; ++i)
    start("acme/prod/pay/" + std::to_string(i), {"pay"});
  Agent& web = start(kWeb);
  std::uint64_t sent_ns = 0;
  on_path = [&](std::string& datagram) {
    const auto envelope = load<Envelope>(datagram.data());
    if (envelope.source == web.id && envelope.payload_length.get() == sizeof(Frame) + 4)
      sent_ns = envelope.timestamp_ns.get() - kEpochNs;
    return true;
  };
  for (int i = 0; i < 20; ++i) {
    const std::uint64_t submitted_ns = now_ns;
    const Outcome& outcome = submit(web, "@pay", "text", SLUICE_ANSWER_WANTED | SLUICE_REPEATABLE);
    run(110);
    EXPECT_EQ(outcome.replies.size(), 1U);
    EXPECT_EQ(sent_ns == submitted_ns, i >= 3) << i;
  }
  run(300);
  queries = 0;
  run(1000);
  EXPECT_EQ(queries, 0);
}

TEST_F(Sealing, NoKindOfCallShowsItsPayloadAndBothEndsAreNamed) {
  std::string capture;
  on_path = [&](std::string& datagram) { return capture += datagram, true; };
  Agent& pay = start(kPay, {"pay"});
  const std::string secret = "card 4111";
  std::string pieces;
  while (pieces.size() < 9000)
    pieces += secret;
  int instance = 0;
  for (const char* to : {kPay, "@pay", "*pay"}) {
    for (const std::uint32_t flags : {0, +SLUICE_REPEATABLE}) {
      const std::string name = "acme/prod/web/" + std::to_string(++instance);
      Agent& web = start(name);
      const std::string& text = to[0] == '*' ? secret : pieces;
      const Outcome& outcome = call(web, to, text, SLUICE_ANSWER_WANTED | flags, 100);
      ASSERT_EQ(outcome.replies.size(), 1U) << to << ": " << outcome.failure.text;
      EXPECT_EQ(outcome.replies[0].text, text);
      EXPECT_EQ(outcome.replies[0].caller, kPay);
      EXPECT_EQ(pay.handled.back().caller, name);

      pay.handled.clear();
      ASSERT_TRUE(web.driver.post(target_of(to), bytes_in(secret), 0, now_ns));
      run(1500);
      ASSERT_EQ(pay.handled.size(), 1U) << to;
      EXPECT_EQ(pay.handled[0].caller, name);
      EXPECT_EQ(pay.handled[0].flags, SLUICE_UNCONFIRMED);
      EXPECT_EQ(web.driver.engine().status().memory, 0U);
    }
  }
  EXPECT_GT(capture.size(), 8 * pieces.size());
  EXPECT_FALSE(capture.contains(secret));
}

TEST_F(Sealing, ReadablePayloadsAreProvenButNotHidden) {
  vouching.is_readable = true;
  Agent& pay = start(kPay, {"pay"});
  Agent& web = start(kWeb);
  int changed = 0;
  on_path = [&](std::string& datagram) {
    if (has(datagram, OptionKind::kSeal) && datagram.ends_with("pay 1") && changed++ == 0)
      datagram.back() = '9';
    return true;
  };
  EXPECT_EQ(call(web, "@pay", "pay 1").failure.reason, SLUICE_OK);
  EXPECT_EQ(pay.counter("dropped_altered"), 1U);
  ASSERT_EQ(pay.handled.size(), 1U);
  EXPECT_EQ(pay.handled[0].text, "pay 1");
}

TEST_F(Sealing, FirstMessagesKeepTheirOrder) {
  Agent& pay = start(kPay);
  Agent& web = start(kWeb);
  for (int i = 0; i < 200; ++i)
    submit(web, kPay, std::to_string(i), 0);
  run(30);
  ASSERT_EQ(pay.handled.size(), 200U);
  for (std::size_t i = 0; i < 200; ++i)
    ASSERT_EQ(pay.handled[i].text, std::to_string(i));
}

TEST_F(Sealing, BothEndsMayBeginAtOnceAndAnAgentMayCallItself) {
  Agent& pay = start(kPay);
  Agent& web = start(kWeb);
  const std::vector outcomes{&submit(web, kPay, "a"), &submit(pay, kWeb, "b"),
                             &submit(web, kWeb, "c")};
  run(5);
  for (const Outcome* outcome : outcomes)
    EXPECT_EQ(outcome->replies.size(), 1U);
}

TEST_F(Sealing, CallersAreLimitedByCapabilityAndTenant) {
  Agent& pay = start(kPay, {"pay", "status"});
  Agent& web = start(kWeb);
  Agent& batch = start("acme/prod/batch/1");
  Agent& other = start("acme/prod/web/2", {}, agent::PassClaims{.tenant = 2});
  allow(pay, "pay", {"acme/*/web"});
  EXPECT_EQ(caller_of(web, "@pay", pay), kWeb);
  expect_denied(batch, "@pay", "the service acme/prod/batch may not call 'pay'");
  expect_denied(other, "@pay", "not among the callers");
  EXPECT_EQ(caller_of(batch, "@status", pay), "acme/prod/batch/1");
  EXPECT_EQ(caller_of(batch, kPay, pay), "acme/prod/batch/1");
  allow(pay, nullptr, {"**@2"});
  expect_denied(web, kPay, "not among the callers");
  expect_denied(web, "@status", "not among the callers");
  EXPECT_EQ(caller_of(other, kPay, pay), "acme/prod/web/2");
  EXPECT_THAT(call(batch, "*pay", "", SLUICE_ANSWER_WANTED, 100).failure.text,
              HasSubstr("may not call"));
  EXPECT_EQ(pay.handled.size(), 4U);
  for (const char* bad :
       {"web", "a/b/c/d", "a/b/c@0", "a/b/c@", "a/b/c@70000", "a/**/c", "a/b/w*", ""})
    EXPECT_FALSE(pay.driver.allow("pay", std::vector<std::string>{bad})) << bad;
  EXPECT_FALSE(pay.driver.allow("pay", std::vector<std::string>{}));
}

TEST_F(Sealing, AListAlsoHoldsForMessagesThatWait) {
  Agent& pay = start(kPay);
  Agent& web = start(kWeb);
  pay.driver.engine().set_stalled(true);
  const Outcome& request = submit(web, kPay, "request");
  submit(web, kPay, "message", 0);
  run(5);
  ASSERT_EQ(pay.counter("waiting"), 2U);
  allow(pay, nullptr, {"acme/prod/batch"});
  pay.driver.engine().set_stalled(false);
  run(5);
  EXPECT_EQ(request.failure.reason, SLUICE_DENIED);
  EXPECT_TRUE(pay.handled.empty());
  EXPECT_EQ(pay.counter("waiting") + pay.counter("memory"), 0U);
}

TEST_F(Sealing, AListAlsoHoldsForAWaitingMessageToAWithdrawnCapability) {
  Agent& pay = start(kPay, {"pay"});
  Agent& web = start(kWeb, {}, agent::PassClaims{.call = {"pay"}});
  pay.driver.engine().set_stalled(true);
  submit(web, "@pay", "message", 0);
  run(5);
  ASSERT_EQ(pay.counter("waiting"), 1U);
  pay.driver.session().withdraw("pay", now_ns);
  allow(pay, nullptr, {"acme/prod/batch"});
  pay.driver.engine().set_stalled(false);
  run(5);
  EXPECT_TRUE(pay.handled.empty());
}

TEST_F(Sealing, AFirstContactMayTakeLongerThanAnAgentIsRemembered) {
  Agent& web = start(kWeb);
  web.driver.engine().options().accept_timeout_ns = kHourMs * kNsPerMs;
  const Outcome& outcome = submit(web, kPay, "text");
  run(500'000);
  start(kPay);
  run(1000);
  EXPECT_EQ(outcome.replies.size(), 1U);
}

TEST_F(Sealing, OfferedDoesNotFallBackToClearByAccident) {
  vouching.seal = Seal::kOffered;
  const auto soon_s = static_cast<std::uint32_t>((kEpochNs + now_ns) / kNsPerSecond + 100);
  Agent& web = start(kWeb, {}, agent::PassClaims{.expires_s = soon_s});
  Agent& pay = start(kPay, {"pay"});
  on_path = [](std::string& datagram) { return !has(datagram, OptionKind::kHello); };
  (void)call(web, "@pay", "a hello is lost", SLUICE_ANSWER_WANTED, 10);
  on_path = [](std::string&) { return true; };
  run(3000);
  EXPECT_EQ(caller_of(web, "@pay", pay), kWeb);

  ASSERT_TRUE(web.driver.session().offer_pass(vouching.pass_for(kWeb), now_ns));
  run(110'000);  // the channel ends with the earlier pass
  EXPECT_EQ(caller_of(web, kPay, pay), kWeb);

  has_control_plane = false;  // the offer arrives before the reply to the registration
  Agent& late = start("acme/prod/pay/2");
  submit(web, "acme/prod/pay/2", "text");
  run(100);
  has_control_plane = true;
  run(2000);
  ASSERT_EQ(late.handled.size(), 1U);
  EXPECT_EQ(late.handled[0].caller, kWeb);
}

TEST_F(Sealing, AnotherTenantCannotTakeOverAChannelInUse) {
  Agent& web = start(kWeb);
  EXPECT_EQ(caller_of(web, kPay, start(kPay)), kWeb);
  Agent& other = start(kPay, {}, agent::PassClaims{.tenant = 2});
  EXPECT_NE(call(web, kPay, "text").failure.reason, SLUICE_OK);
  EXPECT_TRUE(other.handled.empty());
  run(30'000);
  EXPECT_EQ(caller_of(web, kPay, other), kWeb);
}

TEST_F(Sealing, AMemberEnforcesTheClaimCall) {
  Agent& pay = start(kPay, {"pay", "status"});
  Agent& web = start(kWeb, {}, agent::PassClaims{.call = {"status"}});
  EXPECT_EQ(caller_of(web, "@status", pay), kWeb);
  expect_denied(web, "@pay", "--call");
  expect_denied(web, kPay, "--call");
  EXPECT_EQ(pay.counter("refused_caller"), 2U);
  pay.driver.session().remember_offers();
  pay.driver.session().withdraw("status", now_ns);
  EXPECT_EQ(caller_of(web, "@status", pay), kWeb) << "a call that was on its way";
}

TEST_F(Sealing, AMemberWithoutTheRightGetsNoPiece) {
  vouching.offers_of_others = {"status"};
  Agent& rogue = start("acme/prod/rogue/1", {"pay"}, agent::PassClaims{.offer = {"status"}});
  Agent& other = start("acme/prod/pay/2", {"pay"}, agent::PassClaims{.tenant = 2});
  Agent& web = start(kWeb);
  EXPECT_THAT(caller_of(web, "@pay", rogue), HasSubstr("may not offer"));
  Agent& pay = start(kPay, {"pay"});
  for (int i = 0; i < 6; ++i)
    EXPECT_EQ(caller_of(web, "@pay", pay), kWeb);
  EXPECT_EQ(call(web, "*pay", "", SLUICE_ANSWER_WANTED, 500).replies.size(), 1U);
  EXPECT_TRUE(rogue.handled.empty() && other.handled.empty());
  EXPECT_GT(web.counter("refused_member"), 6U);
}

TEST_F(Sealing, OfferedGoesInClearToThoseWhoCannotSeal) {
  vouching.seal = Seal::kOffered;
  Agent& pay = start(kPay, {"pay"});
  Agent& web = start(kWeb);
  Agent& old = start("acme/prod/old/1", {"old"}, std::nullopt);
  EXPECT_EQ(caller_of(web, "@pay", pay), kWeb);
  for (const char* to : {"acme/prod/old/1", "@old"})
    EXPECT_EQ(caller_of(web, to, old), "");
  EXPECT_EQ(call(web, "*old", "", SLUICE_ANSWER_WANTED, 100).replies.size(), 1U);
  EXPECT_EQ(caller_of(old, "@pay", pay), "");
  allow(pay, nullptr, {"**"});
  expect_denied(old, "@pay", "only agents with a pass");
  expect_denied(old, kPay, "only sealed messages");
  ASSERT_TRUE(old.driver.post(target_of(kPay), {}, 0, now_ns));
  run(10);
  EXPECT_EQ(pay.handled.size(), 2U);
}

class SealingOffered : public Sealing {
 protected:
  SealingOffered() {
    vouching.seal = Seal::kOffered;
    on_path = [this](std::string& datagram) {
      EXPECT_FALSE(datagram.contains(kSecret));
      return !loses_hellos_ || !has(datagram, OptionKind::kHello);
    };
  }

  static constexpr const char* kSecret = "card 4111";
  bool loses_hellos_ = false;
};

TEST_F(SealingOffered, CallsWaitForASlowHandshake) {
  allow(start(kPay, {"pay"}), "pay", {"**"});
  Agent& web = start(kWeb);
  loses_hellos_ = true;
  const std::vector outcomes{&submit(web, "@pay", kSecret), &submit(web, kPay, kSecret)};
  run(7000);
  loses_hellos_ = false;
  run(2000);
  for (const Outcome* outcome : outcomes)
    EXPECT_EQ(outcome->replies.size(), 1U) << outcome->failure.text;
}

TEST_F(SealingOffered, AnImpossibleHandshakeIsARetryableFailure) {
  Agent& web = start(kWeb);
  start(kPay, {"pay"}, agent::PassClaims{.tenant = 2});
  has_control_plane = false;
  const Failure& failure = call(web, "@pay", kSecret).failure;
  EXPECT_TRUE(failure.retryable);
  EXPECT_EQ(failure.delivered, SLUICE_NOT_DELIVERED);
  has_control_plane = true;
  EXPECT_EQ(call(web, "@pay", kSecret).replies.size(), 1U);
}

TEST_F(SealingOffered, WithoutAVoucherOnlyAgentsThatCannotEncryptAreReached) {
  start(kPay, {"pay"});
  Agent& web = start(kWeb);
  Agent& old = start("acme/prod/old/1", {"old"}, std::nullopt);
  has_control_plane = false;
  run(4 * kHourMs);
  EXPECT_THAT(call(web, "@pay", kSecret).failure.text, HasSubstr("valid voucher"));
  EXPECT_EQ(caller_of(web, "@old", old), "");
  EXPECT_EQ(caller_of(old, kWeb, web), "");
}

TEST_F(SealingOffered, AReplyWaitsIfItsChannelHasExpired) {
  const auto soon_s = static_cast<std::uint32_t>((kEpochNs + now_ns) / kNsPerSecond + 3);
  Agent& web = start(kWeb, {}, agent::PassClaims{.expires_s = soon_s});
  Agent& pay = start(kPay);
  pay.driver.engine().set_stalled(true);
  const Outcome& outcome = submit(web, kPay, kSecret);
  run(100);
  loses_hellos_ = true;
  ASSERT_TRUE(web.driver.session().offer_pass(vouching.pass_for(kWeb), now_ns));
  run(3200);
  pay.driver.engine().set_stalled(false);
  run(100);
  loses_hellos_ = false;
  run(3000);
  EXPECT_EQ(outcome.replies.size(), 1U) << outcome.failure.text;
}

TEST_F(SealingOffered, AgentsFollowARouterThatNoLongerSupportsEncryption) {
  Agent& pay = start(kPay, {"pay"});
  Agent& web = start(kWeb);
  vouching.seal = Seal::kOff;
  vouching.tenants = {};  // It rejects every request for a voucher.
  run(4 * kHourMs);
  EXPECT_EQ(caller_of(web, "@pay", pay), "");
}

TEST_F(Sealing, RequiredSaysWhoCannotSeal) {
  Agent& pay = start(kPay, {"pay"});
  Agent& old = start("acme/prod/old/1", {"old"}, std::nullopt);
  expect_denied(pay, "acme/prod/old/1", "cannot seal");
  expect_denied(pay, "@old", "cannot seal");
  expect_denied(old, "@pay", "only sealed messages");
  expect_denied(old, kPay, "only sealed messages");
  EXPECT_TRUE(pay.handled.empty() && old.handled.empty());
}

TEST_F(Sealing, ARestartedAgentGetsTheNextMessage) {
  for (const Seal seal : {Seal::kRequired, Seal::kOffered}) {
    vouching.seal = seal;
    Agent& web = start(kWeb);
    for (int i = 0; i < 3; ++i)
      EXPECT_EQ(caller_of(web, kPay, start(kPay)), kWeb);
    if (seal == Seal::kOffered) {
      EXPECT_EQ(caller_of(web, kPay, start(kPay, {}, std::nullopt)), "");
    }
  }
}

// The agents hear of each change one after the other.
TEST_F(Sealing, NoCallFailsFromAnySettingToAnyOther) {
  vouching.seal = Seal::kOff;
  Agent& pay = start(kPay, {"pay"});
  Agent& web = start(kWeb);
  int round = 0;
  for (int twice = 0; twice < 2; ++twice) {
    for (const int seal : {1, 2, 1, 0, 2, 0}) {
      vouching.seal = static_cast<Seal>(seal);
      for (Agent* hears : twice == 0 ? std::vector{&pay, &web} : std::vector{&web, &pay}) {
        hears->driver.session().renew(now_ns);
        for (int i = 0; i < 10; ++i, run(20)) {
          ASSERT_THAT(caller_of(web, i % 2 == 0 ? kPay : "@pay", pay),
                      testing::Not(HasSubstr("failed")))
              << round;
        }
      }
      EXPECT_EQ(pay.handled.back().caller, seal == 0 ? "" : kWeb) << round;
      EXPECT_EQ(pay.handled.size(), 20U * ++round);
      run(2000);
    }
  }
}

TEST_F(Sealing, AnAgentThatOnlyPostsFollowsAChangeAtOnce) {
  vouching.seal = Seal::kOffered;
  Agent& pay = start(kPay);
  Agent& web = start(kWeb);
  for (const auto& [seal, hears] : {std::pair{Seal::kRequired, &pay}, {Seal::kOffered, &web}}) {
    vouching.seal = seal;
    hears->driver.session().renew(now_ns);
    run(10);
    pay.handled.clear();
    for (int i = 0; i < 200; ++i, run(10))
      ASSERT_TRUE(web.driver.post(target_of(kPay), {}, 0, now_ns));
    EXPECT_EQ(pay.handled.size(), 199U);
  }
}

TEST_F(Sealing, AWrongClockIsNamedAndEndsNoSealingForGood) {
  vouching.seal = Seal::kOffered;
  Agent& pay = start(kPay);
  std::uint64_t& epoch_ns = pay.driver.engine().options().epoch_ns;
  epoch_ns += 4 * kHourMs * kNsPerMs;
  pay.driver.session().renew(now_ns);
  run(2000);
  expect_denied(start("acme/prod/web/2"), kPay, "clocks");
  epoch_ns = kEpochNs;
  run(1000);
  EXPECT_EQ(caller_of(start(kWeb), kPay, pay), kWeb);
}

TEST_F(Sealing, ANewKeyAndANewPassChangeTheChannel) {
  Agent& pay = start(kPay, {"pay"});
  Agent& web = start(kWeb);
  EXPECT_EQ(caller_of(web, "@pay", pay), kWeb);
  vouching.key = 2;
  EXPECT_EQ(caller_of(start("acme/prod/web/2"), "@pay", pay), "acme/prod/web/2");
  ASSERT_TRUE(
      web.driver.session().offer_pass(vouching.pass_for(kWeb, {.call = {"status"}}), now_ns));
  run(10);
  (void)call(web, "@pay", "");
  run(10);
  expect_denied(web, "@pay", "--call");
}

TEST_F(Sealing, ChannelsAreRenewedAndOutlastTheControlPlaneByHours) {
  Agent& pay = start(kPay, {"pay"});
  Agent& web = start(kWeb);
  const auto go_on = [&](std::uint64_t ms) {
    for (std::uint64_t at = 0; at < ms; at += 150'000, run(150'000))
      ASSERT_EQ(caller_of(web, "@pay", pay), kWeb) << at;
  };
  go_on(4 * kHourMs);
  EXPECT_THAT(web.counter("channels"), testing::AllOf(testing::Ge(8U), testing::Le(10U)));
  has_control_plane = false;
  go_on(kHourMs * 3 / 2);
  EXPECT_EQ(web.counter("dropped_no_channel") + pay.counter("dropped_no_channel"), 0U);
  run(2 * kHourMs);
  EXPECT_EQ(pay.driver.channels().links(), 0U);
  EXPECT_THAT(caller_of(web, "@pay", pay), HasSubstr("no router has issued it a valid voucher"));
  has_control_plane = true;
  run(30'000);
  EXPECT_EQ(caller_of(web, "@pay", pay), kWeb);
}

}  // namespace
}  // namespace sluice::agentlib::sealed::calls_test
