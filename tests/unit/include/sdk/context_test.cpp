// Who may send metadata and name a user, and what a receiver believes of them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/include/sdk/context_fixture.hpp"

namespace sluice::agentlib::sealed::context_test {
namespace {

using Context = ContextFixture;
using testing::HasSubstr;

TEST_F(Context, ReachesRequestsSendsAndAllReplicasButNoReply) {
  Agent& pay = start(kPay, {"pay"});
  Agent& second = start("acme/prod/pay/2", {"pay"});
  Agent& desk = start_desk();
  const Outcome& outcome = finish(submit(desk, request(kPay, "text")));
  ASSERT_EQ(outcome.replies.size(), 1U);
  expect_whole(outcome.replies[0], "text", "", "");
  CallOptions one_way = request(kPay, "text");
  one_way.flags &= ~std::uint32_t{SLUICE_ANSWER_WANTED};
  const Handled sent = deliver(desk, std::move(one_way), pay);
  expect_whole(sent, "text");
  EXPECT_TRUE(sent.is_delegated);
  EXPECT_EQ(sent.caller, kDesk);
  CallOptions to_all = request("*pay", "all");
  to_all.deadline_ns = now_ns + (100 * kNsPerMs);
  expect_whole(deliver(desk, std::move(to_all), second), "all");
  expect_whole(pay.handled.back(), "all");
  EXPECT_EQ(desk.counter("dropped_metadata"), 0U);
}

TEST_F(Context, ConcurrentCallsKeepTheirOwn) {
  Agent& pay = start(kPay, {"pay"});
  Agent& desk = start_desk();
  for (int i = 0; i < 100; ++i) {
    const std::string n = std::to_string(i);
    submit(desk, request("@pay", n, {"n=" + n, kAnn + n}));
  }
  run(2000);
  ASSERT_EQ(pay.handled.size(), 100U);
  for (const Handled& one : pay.handled)
    expect_whole(one, one.text, "n=" + one.text, kAnn + one.text);
}

TEST_F(Context, AnUncoveredUserIsDeniedIfExplicitAndOmittedIfInherited) {
  Agent& pay = start(kPay);
  const agent::PassClaims others{.act_for = {"acme/prod/staff"}};
  for (Agent* caller : {&start("acme/prod/web/1"), &start(kDesk, {}, others)}) {
    const Failure& failure = finish(submit(*caller, request(kPay, "text"))).failure;
    EXPECT_EQ(failure.reason, SLUICE_DENIED);
    EXPECT_EQ(failure.delivered, SLUICE_NOT_DELIVERED);
    EXPECT_THAT(failure.text, HasSubstr("--act-for"));
    const ContextPtr inherited = parse_context(kMetadata, kAnn).value();
    expect_whole(deliver(*caller, request(kPay, "text", {}, inherited), pay), "text", kMetadata,
                 "");
  }
}

TEST_F(Context, AnOmittedUserIsCountedAndCausesOneWarning) {
  Agent& pay = start(kPay);
  Agent& web = start("acme/prod/web/1");
  web.driver.engine().options().warns = true;
  deliver(start_desk(), request("acme/prod/web/1", "text"), web);
  const ContextPtr inherited = parse_context(kMetadata, kAnn).value();
  deliver(web, request(kPay, "text", {.for_user = ""}, inherited), pay);
  EXPECT_EQ(web.counter("dropped_user"), 0U);
  for (int i = 0; i < 2; ++i) {
    deliver(web, request(kPay, "text", {}, inherited), pay);
    run(6000);
  }
  EXPECT_EQ(web.counter("dropped_user"), 2U);
  EXPECT_THAT(web.warnings, testing::ElementsAre(HasSubstr("--act-for")));
}

TEST_F(Context, ASignedInCallersUserIsOmittedWithoutAWarningUnlessThePassHasAClaim) {
  Agent& pay = start(kPay);
  Agent& ann = start("acme/prod/people/ann.gw-01", {}, agent::PassClaims{.users = true});
  Agent& web = start("acme/prod/web/1");
  Agent& desk = start(kDesk, {}, agent::PassClaims{.act_for = {"acme/prod/staff"}});
  for (const auto& [name, service] : {std::pair{"acme/prod/web/1", &web}, {kDesk, &desk}}) {
    service->driver.engine().options().warns = true;
    deliver(ann, request(name, "text", {}), *service);
    deliver(*service, request(kPay, "text", {}, parse_context("", kAnn).value()), pay);
    run(6000);
    EXPECT_EQ(service->counter("dropped_user"), 1U);
  }
  EXPECT_THAT(web.warnings, testing::IsEmpty());
  EXPECT_THAT(desk.warnings, testing::ElementsAre(HasSubstr("--act-for")));
}

TEST_F(Context, AnOptionReplacesOnlyItsOwnInheritedValue) {
  Agent& pay = start(kPay);
  Agent& desk = start_desk();
  const ContextPtr inherited = parse_context(kMetadata, kAnn).value();
  const auto with = [&](const ContextOptions& given) {
    return deliver(desk, request(kPay, "x", given, inherited), pay);
  };
  expect_whole(with({.metadata = "a=1"}), "x", "a=1", kAnn);
  expect_whole(with({.metadata = ""}), "x", "", kAnn);
  expect_whole(with({.for_user = "acme/prod/people/bob"}), "x", kMetadata, "acme/prod/people/bob");
  expect_whole(with({"", ""}), "x", "", "");
}

TEST_F(Context, TheReceiverChecksTheClaimItself) {
  Agent& pay = start(kPay);
  Agent& web = start("acme/prod/web/1");
  web.driver.engine().sealing().claims =
      std::make_shared<agent::PassClaims>(agent::PassClaims{.act_for = {"acme/prod/people"}});
  expect_whole(deliver(web, request(kPay, "text"), pay), "text", kMetadata, "");
}

TEST_F(Context, AnotherPassAppliesToTheFirstCallOnAnOpenChannel) {
  Agent& pay = start(kPay);
  Agent& desk = start(kDesk);
  const auto replace_pass = [&](const agent::PassClaims& claims) {
    run(200);  // A late acknowledgement would renew the channel.
    ASSERT_TRUE(desk.driver.session().offer_pass(vouching.pass_for(kDesk, claims), now_ns));
    run(10);
  };
  expect_whole(deliver(desk, request(kPay, "text", {}), pay), "text", "", "");
  replace_pass({.act_for = {"acme/prod/people"}});
  expect_whole(deliver(desk, request(kPay, "text"), pay), "text");
  replace_pass({.act_for = {"acme/prod/staff"}});
  EXPECT_EQ(finish(submit(desk, request(kPay, "text"))).failure.reason, SLUICE_DENIED);
  const std::string text(100'000, 'x');
  expect_whole(deliver(desk, request(kPay, text, {kMetadata, "acme/prod/staff/bob"}), pay), text,
               kMetadata, "acme/prod/staff/bob");
  replace_pass({});
  expect_whole(deliver(pay, request(kDesk, "text", {}), desk), "text", "", "");
  expect_whole(deliver(desk, request(kPay, "text", {}, parse_context("", kAnn).value()), pay),
               "text", "", "");
}

TEST_F(Context, AnotherPassAppliesToAChannelThatIsNotOpenYet) {
  Agent& pay = start(kPay);
  Agent& desk = start(kDesk);
  on_path = [](std::string& datagram) { return !has(datagram, OptionKind::kSeal); };
  const Outcome& earlier = submit(desk, request(kPay, "earlier", {}));
  run(10);
  ASSERT_TRUE(desk.driver.session().offer_pass(
      vouching.pass_for(kDesk, {.act_for = {"acme/prod/people"}}), now_ns));
  run(10);
  const Outcome& later = submit(desk, request(kPay, "later"));
  on_path = [](std::string&) { return true; };
  EXPECT_EQ(finish(earlier).failure.reason, SLUICE_OK);
  EXPECT_EQ(finish(later).failure.reason, SLUICE_OK);
  ASSERT_EQ(pay.handled.size(), 2U);
  std::ranges::sort(pay.handled, {}, &Handled::text);
  expect_whole(pay.handled[1], "later");
}

TEST_F(Context, CallsInBothDirectionsSurviveAPassWithOtherUsers) {
  Agent& pay = start(kPay);
  Agent& desk = start_desk();
  expect_whole(deliver(desk, request(kPay, "text"), pay), "text");
  pay.is_paused = desk.is_paused = true;
  const Outcome& outgoing = submit(desk, request(kPay, "out"));
  const Outcome& incoming = submit(pay, request(kDesk, "in", {}));
  run(200);
  ASSERT_TRUE(desk.driver.session().offer_pass(
      vouching.pass_for(kDesk, {.act_for = {"acme/prod/people", "acme/prod/staff"}}), now_ns));
  run(10);
  pay.is_paused = false;
  run(10);
  desk.is_paused = false;
  EXPECT_EQ(finish(outgoing).failure.reason, SLUICE_OK);
  EXPECT_EQ(finish(incoming).failure.reason, SLUICE_OK);
  expect_whole(pay.handled.back(), "out");
}

TEST_F(Context, ASignedInCallerIsTheUserOnlyInItsOwnTenant) {
  Agent& pay = start(kPay);
  Agent& ann = start("acme/prod/people/ann.gw-01", {}, agent::PassClaims{.users = true});
  const Handled got = deliver(ann, request(kPay, "text", {}), pay);
  expect_whole(got, "text", "", kAnn);
  EXPECT_FALSE(got.is_delegated);
  expect_whole(deliver(ann, request(kPay, "text", {.metadata = kMetadata}), pay), "text");
  EXPECT_EQ(finish(submit(ann, request(kPay, "text"))).failure.reason, SLUICE_DENIED);
  Agent& foreign =
      start("acme/prod/people/ann.gw-02", {}, agent::PassClaims{.tenant = 2, .users = true});
  expect_whole(deliver(foreign, request(kPay, "text", {}), pay), "text", "", "");
}

TEST_F(Context, OtherReceiversGetThePayloadAndTheSenderWarnsOnce) {
  vouching.seal = Seal::kOffered;
  Agent& desk = start_desk();
  desk.driver.engine().options().warns = true;
  const std::vector<std::pair<const char*, Agent*>> receivers{
      {"@old", &start_older("acme/prod/old/1", {"old"})},
      {"@foreign", &start("acme/prod/foreign/1", {"foreign"}, agent::PassClaims{.tenant = 2})},
      {"@plain", &start("acme/prod/plain/1", {"plain"}, std::nullopt)}};
  on_path = [](std::string& datagram) {
    EXPECT_FALSE(has(datagram, OptionKind::kContext));
    return true;
  };
  for (const auto& [to, receiver] : receivers) {
    for (const char* text : {"text", ""})
      expect_whole(deliver(desk, request(to, text), *receiver), text, "", "");
    run(6000);
  }
  EXPECT_EQ(desk.counter("dropped_metadata"), 6U);
  EXPECT_THAT(desk.warnings, testing::ElementsAre(HasSubstr("without their metadata")));
}

TEST_F(Context, WithoutEncryptionOnlyExplicitValuesAreInvalid) {
  vouching.seal = Seal::kOff;
  Agent& pay = start(kPay);
  Agent& desk = start_desk();
  for (const ContextOptions& given : {ContextOptions{.metadata = kMetadata}, {.for_user = kAnn}}) {
    const Failure& failure = finish(submit(desk, request(kPay, "text", given))).failure;
    EXPECT_EQ(failure.reason, SLUICE_INVALID);
    EXPECT_THAT(failure.text, HasSubstr("'seal: off'"));
  }
  const ContextPtr inherited = parse_context(kMetadata, kAnn).value();
  expect_whole(deliver(desk, request(kPay, "text", {.metadata = ""}, inherited), pay), "text", "",
               "");
}

TEST(ContextBlockFormat, IsBelievedOnlyIfItIsValidAndFromTheOwnTenant) {
  const auto claims = std::make_shared<const agent::PassClaims>(
      agent::PassClaims{.service = "a/b/desk", .act_for = {"a/b/people"}});
  const PeerIdentity own("a/b/desk/1", "", claims, false, 0, {.is_of_own_tenant = true});
  const PeerIdentity foreign("a/b/desk/1", "", claims, false, 0, {.reads_context = true});
  const std::string block =
      "\x0a\x03k=v\x12\x0e"
      "a/b/people/ann";
  EXPECT_EQ(write_context_block(Baggage::parse("k=v").value(), "a/b/people/ann"), block);
  const ContextPtr context = read_context_block(bytes_in(block + "\x1a\x05later"), &own);
  ASSERT_TRUE(context && context->user);
  EXPECT_STREQ(context->user->name, "ann");
  EXPECT_STREQ(context->user->service, "a/b/people");
  EXPECT_FALSE(read_context_block(bytes_in(block), &foreign));
  EXPECT_FALSE(read_context_block(bytes_in(block), nullptr));
  EXPECT_FALSE(read_context_block(bytes_in(block.substr(0, block.size() - 1)), &own));
  EXPECT_FALSE(read_context_block(bytes_in("\x0a\x03k=\n"), &own));
}

}  // namespace
}  // namespace sluice::agentlib::sealed::context_test
