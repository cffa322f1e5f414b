// Revision 2 of the WebSocket's protocol, in virtual time: stuck clients, nested calls, a gateway
// that stops, and renewed passes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "tests/unit/dataplane/gateway/toy_pool.hpp"

namespace sluice::gateway::frames_revised_test {
namespace {

using testing::HasSubstr;
using testing::Not;
using toy::Client;
using toy::Got;
using toy::pass_of;
using enum Kind;

// A client that offers web/a, and one of release 0.3.0 that asks.
class GatewayRevised : public testing::Test {
 protected:
  void SetUp() override {
    server_->hello(pass_of(1, {}, 100), R"(,"instance":"7","revision":2)");
    ASSERT_THAT(server_->next().json, HasSubstr(R"("revision":2)"));
    server_->say(kOffer, 3, R"({"capabilities":["web/a"]})");
    ASSERT_EQ(server_->next().kind, kReady);
    asker_->hello(pass_of(2), R"(,"instance":"8")");
    ASSERT_THAT(asker_->next().json, Not(HasSubstr("revision")));
  }
  void TearDown() override {
    server_.reset();
    asker_.reset();
    other_.reset();
    world_.pass(30'000);
    EXPECT_EQ(world_.pool.agents(), 0U);
    EXPECT_EQ(world_.pool.passes(), 0U);
    EXPECT_EQ(world_.pool.counters().memory, 0U);
    EXPECT_EQ(world_.pool.counters().open_calls, 0U);
  }

  void ask(const std::string& more = {}, const std::string& to = "@web/a") {
    asker_->say(kCall, asked_ += 2, R"({"to":")" + to + '"' + more + "}", "hello");
  }
  bool has_signal(std::string_view name) {
    return std::exchange(server_->signals, {}).contains(name);
  }
  void pong() {
    ASSERT_TRUE(has_signal("ping"));
    server_->say(kAlive, 0, R"({"pong":true})");
  }
  Got begin(const std::string& more = {}, const std::string& to = "@web/a") {
    ask(more, to);
    if (server_->got.empty()) pong();
    return server_->next();
  }
  // The router prefers it from now on.
  void add_member() {
    other_->hello(pass_of(3));
    other_->say(kOffer, 3, R"({"capabilities":["web/a"]})");
    other_->got.clear();
  }
  void renew(std::uint32_t call, const std::string& pass) {
    server_->say(kHello, call, R"({"pass":")" + pass + R"("})");
  }
  void wait(int seconds) {
    for (; seconds > 0; --seconds) {
      server_->say(kAlive, 0);
      asker_->say(kAlive, 0);
      world_.pass(1000);
    }
  }

  toy::World world_;
  std::unique_ptr<Client> server_ = std::make_unique<Client>(world_);
  std::unique_ptr<Client> asker_ = std::make_unique<Client>(world_);
  std::unique_ptr<Client> other_ = std::make_unique<Client>(world_);
  std::uint32_t asked_ = 1;
};

TEST_F(GatewayRevised, AnOfferCanBeInThePayload) {
  server_->say(kOffer, 5, {}, R"({"capabilities":["web/b"]})" + std::string(100'000, ' '));
  EXPECT_EQ(server_->next().kind, kReady);
  server_->say(kOffer, 7, {}, R"({"capabilities":[]})" + std::string(512 << 10, ' '));
  EXPECT_THAT(server_->next().json, HasSubstr("at most 512 KiB"));
  server_->say(kOffer, 9, {}, "{");
  EXPECT_EQ(server_->next().kind, kFail);
  EXPECT_TRUE(world_.ports.contains(id_of_name("web/b")));
}

TEST_F(GatewayRevised, ASuspendedClientGetsNothingAndItsRequestGoesToAnother) {
  ask();
  add_member();
  world_.pass(990);
  EXPECT_TRUE(other_->got.empty());
  world_.pass(20);
  EXPECT_EQ(other_->next().payload, "hello");
  ask({}, "a/b/c/7");
  wait(2);
  EXPECT_TRUE(server_->got.empty());
  pong();
  EXPECT_THAT(server_->next().json, Not(HasSubstr("movable")));
  EXPECT_TRUE(server_->got.empty());
}

TEST_F(GatewayRevised, AHandlerThatBlocksKeepsOnlyItsOwnRequest) {
  for (int i = 0; i < 5; ++i)
    ask();
  pong();
  add_member();
  wait(2);
  EXPECT_EQ(server_->got.size(), 1U);
  EXPECT_EQ(other_->got.size(), 4U);
}

TEST_F(GatewayRevised, TheWindowDoublesAndAClientAtWorkNeedsNoPing) {
  for (int i = 0; i < 15; ++i)
    ask();
  for (const std::size_t count : {1U, 3U, 7U, 15U}) {
    pong();
    EXPECT_EQ(server_->got.size(), count);
  }
  for (int i = 0; i < 1000; ++i) {
    server_->say(kPart, server_->got.back().call);
    world_.pass(1);
    ask();
  }
  EXPECT_EQ(server_->got.size(), 1015U);
  EXPECT_FALSE(has_signal("ping"));
}

TEST_F(GatewayRevised, AClientWithALongRoundTripIsServedInTheEnd) {
  ask();
  for (int i = 0; i < 5 && server_->got.empty(); ++i) {
    world_.pass(1500);
    pong();
    world_.pass(900);
  }
  EXPECT_EQ(server_->next().payload, "hello");
}

TEST_F(GatewayRevised, AClientThatSaysItIsStalledGetsNothingUntilItsPong) {
  const Got call = begin();
  EXPECT_THAT(call.json, HasSubstr(R"("movable":true)"));
  server_->say(kFail, call.call, R"({"reason":"busy","delivered":"no","stalled":true})");
  wait(2);
  EXPECT_TRUE(server_->got.empty());
  pong();
  world_.pass(900);
  if (server_->got.empty()) pong();
  EXPECT_EQ(server_->next().payload, "hello");
}

TEST_F(GatewayRevised, WhenAClientDiesOnlyWhatMayRunTwiceGoesToAnother) {
  begin();
  begin(R"(,"repeatable":true)");
  world_.pass(200);
  ask();
  add_member();
  server_.reset();
  world_.pass(100);
  const Got lost = asker_->next();
  EXPECT_EQ(lost.call, 3U);
  EXPECT_THAT(lost.json, HasSubstr(R"("reason":"lost contact")"));
  EXPECT_THAT(lost.json, HasSubstr(R"("retryable":false)"));
  EXPECT_EQ(other_->got.size(), 2U);
}

TEST_F(GatewayRevised, PostsKeepPlacesPrioritiesAndLifetimes) {
  server_->say(kOffer, 5, R"({"capabilities":["web/a"],"limits":{"web/a":1}})");
  server_->next();
  const Got first = begin(R"(,"mode":"post")");
  ask(R"(,"mode":"post","priority":7,"lifetime_ms":8)");
  ask(R"(,"mode":"post","priority":1)");
  ask(R"(,"mode":"post","priority":6)");
  world_.pass(50);
  EXPECT_TRUE(server_->got.empty());
  server_->say(kPart, first.call);
  EXPECT_THAT(server_->next().json, HasSubstr(R"("priority":6)"));
}

TEST_F(GatewayRevised, ANestedCallHasDeadlineAndPriorityOfItsParentAndEndsWithIt) {
  begin(R"(,"timeout_ms":5000,"priority":6)");
  server_->say(kCall, 5, R"({"to":"a/b/c/8","parent":2})");
  EXPECT_THAT(asker_->next().json, HasSubstr(R"("timeout_ms":5000,"priority":6)"));
  asker_->say(kCancel, 3);
  world_.pass(10);
  EXPECT_EQ(asker_->next().kind, kCancel);
  server_->got.clear();
  server_->say(kCall, 7, R"({"to":"a/b/c/8","parent":2})");
  EXPECT_THAT(server_->next().json, HasSubstr(R"("reason":"cancelled")"));
  server_->say(kCall, 9, R"({"to":"a/b/c/8","parent":4})");
  EXPECT_THAT(server_->next().json, HasSubstr(R"("reason":"invalid")"));
}

TEST_F(GatewayRevised, AFailureHasItsCodeAndACutText) {
  server_->say(kFail, begin().call, R"({"code":404,"detail":")" + std::string(9000, 'x') + R"("})");
  const std::string json = asker_->next().json;
  EXPECT_THAT(json, HasSubstr('"' + std::string(8189, 'x') + R"(...")"));
  EXPECT_THAT(json, HasSubstr(R"("code":404)"));
}

TEST_F(GatewayRevised, AClientThatMovesKeepsItsNameUntilItsLastReplyHasArrived) {
  const Got call = begin();
  server_->frames.drain();
  wait(1);
  EXPECT_TRUE(has_signal("stopping"));
  EXPECT_TRUE(world_.ports.contains(id_of_name("web/a")));
  server_->say(kAlive, 0, R"({"moved":true})");
  EXPECT_FALSE(world_.ports.contains(id_of_name("web/a")));
  wait(10);
  server_->say(kPart, begin({}, "a/b/c/7").call);
  world_.is_away = true;
  server_->say(kPart, call.call, {}, "done");
  server_->say(kOffer, 5, R"({"capabilities":[],"draining":true})");
  world_.pass(500);
  EXPECT_TRUE(server_->got.empty());
  world_.is_away = false;
  wait(2);
  EXPECT_EQ(asker_->got.back().payload, "done");
  EXPECT_EQ(server_->next().kind, kReady);
  EXPECT_FALSE(server_->closed);
}

TEST_F(GatewayRevised, AClientThatDoesNotMoveIsClosedAfterFiveSeconds) {
  server_->frames.drain();
  wait(4);
  EXPECT_FALSE(server_->closed);
  wait(2);
  EXPECT_EQ(server_->closed, CloseCode::kGoingAway);
}

TEST_F(GatewayRevised, ARenewedPassKeepsTheCallsAndBringsItsRights) {
  const Got call = begin();
  wait(79);
  EXPECT_FALSE(has_signal("renew"));
  wait(3);
  EXPECT_THAT(server_->signals, HasSubstr(R"("renew":true,"warning":"pass 0000000000000001)"));
  server_->say(kCall, 5, R"({"to":"a/b/c/8"})");
  renew(7, pass_of(4, {"web/*"}));
  EXPECT_EQ(server_->next().kind, kReady);
  server_->signals.clear();
  world_.bad_passes = {1};
  wait(40);
  EXPECT_FALSE(has_signal("renew"));
  server_->say(kPart, call.call, {}, "done");
  EXPECT_EQ(asker_->got.back().payload, "done");
  server_->say(kCall, 9, R"({"to":"a/b/c/8"})");
  EXPECT_THAT(server_->next().json, HasSubstr("may call only"));
}

TEST_F(GatewayRevised, ARefusedPassDoesNotDisplaceTheOld) {
  world_.bad_passes = {4};
  std::uint32_t call = 3;
  for (const std::string& pass : {pass_of(4), pass_of(5, {}, 0), std::string("no pass")}) {
    renew(call += 2, pass);
    EXPECT_THAT(server_->next().json, HasSubstr(R"("reason":"denied")"));
    EXPECT_EQ(begin().payload, "hello");
  }
  world_.answers = false;
  renew(call + 2, pass_of(4));
  wait(5);
  EXPECT_THAT(server_->next().json, HasSubstr(R"("retryable":true)"));
  world_.answers = true;
  wait(90);
  EXPECT_FALSE(server_->closed);
  wait(6);
  EXPECT_THAT(server_->got.back().json, HasSubstr("the pass has expired: its validity ended at"));
}

TEST_F(GatewayRevised, SelectorsAreCheckedAndCountAsMemory) {
  const auto says = [&](std::uint32_t call, std::string_view json, const std::string& payload) {
    server_->say(kCall, call, json, payload);
    return server_->next().json;
  };
  EXPECT_THAT(says(5, R"({"mode":"want"})", "a=1\nb"), HasSubstr("invalid"));
  EXPECT_THAT(says(7, R"({"mode":"publish","record_bytes":3})", "{}"), HasSubstr("invalid"));
  world_.limits.pass_memory_mb = 1;
  std::string many;
  for (int i = 0; i < 10'000; ++i)
    many += "a=" + std::to_string(i) + '\n';
  EXPECT_THAT(says(9, R"({"mode":"want"})", many), HasSubstr("1 MiB"));
  server_->say(kCall, 11, R"({"mode":"publish"})", "{}");
  EXPECT_EQ(server_->next().payload, R"({"agents":[],"failed":{},"silent_routers":[]})");
  server_->say(kCall, 13, R"({"mode":"affected"})", R"({"a":1})");
  wait(11);
  EXPECT_THAT(server_->next().json, HasSubstr("unreachable"));
}

// This router does not seal, so a list admits nobody.
TEST_F(GatewayRevised, ListsOfCallersChangeOnlyWithAGoodOffer) {
  std::uint32_t number = 3;
  const auto offer = [&](const std::string& callers) {
    server_->say(kOffer, number += 2, R"({"capabilities":["web/a"],"callers":)" + callers + '}');
    return server_->next().kind;
  };
  const auto is_denied = [&](const std::string& to) {
    ask({}, to);
    return asker_->next().json.contains("denied") && server_->got.empty();
  };
  ASSERT_EQ(offer(R"({"web/a":["a/b/c"],"":["**@2"]})"), kReady);
  for (const char* wrong : {R"({"web/a":[]})", R"({"web/a":"a/b/c"})", R"({"web/a":null})",
                            R"({"web/a":[1]})", R"({"web/a":["web"]})", R"({"web/b":["a/b/c"]})",
                            R"({"":["**"],"":["**"]})", R"(["a/b/c"])", R"("a/b/c")"}) {
    EXPECT_EQ(offer(wrong), kFail) << wrong;
    EXPECT_TRUE(is_denied("@web/a")) << wrong;
  }
  world_.answers = false;
  server_->say(kOffer, number += 2, R"({"capabilities":["web/a","web/b"]})");
  wait(6);
  world_.answers = true;
  ASSERT_EQ(server_->next().kind, kFail);
  EXPECT_TRUE(is_denied("a/b/c/7"));
  ASSERT_EQ(offer(R"({"":["**"]})"), kReady);
  EXPECT_TRUE(is_denied("@web/a"));
  server_->say(kAlive, 0, R"({"moved":true})");
  EXPECT_TRUE(is_denied("a/b/c/7"));
  ASSERT_EQ(offer("{}"), kReady);
  EXPECT_EQ(begin().kind, kCall);
}

TEST_F(GatewayRevised, ACallThatArrivesBeforeTheRegistrationIsConfirmedWaits) {
  world_.confirms = false;
  other_->hello(pass_of(3), R"(,"instance":"9")");
  ask({}, "a/b/c/9");
  EXPECT_TRUE(other_->got.empty());
  world_.confirms = true;
  wait(2);
  ASSERT_EQ(other_->next().kind, kReady);
  EXPECT_EQ(other_->next().payload, "hello");
}

TEST_F(GatewayRevised, AClientWithoutAnotherGatewayIsServedWhileOutOfService) {
  world_.pool.set_out_of_service(true);
  server_->frames.service_changed();
  wait(1);
  EXPECT_TRUE(has_signal("out_of_service"));
  wait(10);
  EXPECT_EQ(begin().payload, "hello");
}

TEST_F(GatewayRevised, AStandInCanRequireATimeInService) {
  const auto answer = [this](const std::string& seconds) {
    Client client(world_);
    client.hello(pass_of(3), R"(,"stands_in_for":"a/b/c/7","min_service_s":)" + seconds);
    return client.next().json;
  };
  world_.pool.set_out_of_service(true);
  EXPECT_THAT(answer("0"), HasSubstr("out of service"));
  world_.pool.set_out_of_service(false);
  wait(5);
  EXPECT_THAT(answer("10"), HasSubstr("out of service"));
  EXPECT_THAT(answer("5"), HasSubstr("a/b/c/7.stand-in-"));
}

}  // namespace
}  // namespace sluice::gateway::frames_revised_test
