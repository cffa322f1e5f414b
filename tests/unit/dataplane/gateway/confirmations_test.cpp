// What a gateway confirms for its WebSocket clients, in virtual time: nothing for a client that is
// out of reach, and the outcome of queued records without a flush.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "tests/unit/dataplane/gateway/toy_pool.hpp"

namespace sluice::gateway::confirmations_test {
namespace {

using testing::HasSubstr;
using toy::Client;
using toy::Got;
using toy::pass_of;
using enum Kind;

class GatewayConfirmations : public testing::Test {
 protected:
  void SetUp() override {
    world_.knows_all = true;
    world_.subscriber = id_of_name("a/b/c/7");
    serve(*receiver_, 1, "7");
    sender_.hello(pass_of(2), R"(,"instance":"8","revision":2)");
    sender_.got.clear();
  }

  static void serve(Client& client, std::uint64_t pass, const std::string& instance) {
    client.hello(pass_of(pass), R"(,"revision":2,"instance":")" + instance + '"');
    client.say(kOffer, 3, R"({"capabilities":["web/a"]})");
    client.say(kAlive, 0, R"({"backlog":0})");
    client.got.clear();
  }
  void wait(int ms) {
    for (; ms > 0; ms -= 500) {
      sender_.say(kAlive, 0);
      world_.pass(std::min(ms, 500));
    }
  }
  void send(const std::string& to) {
    sender_.say(kCall, number_ += 2, R"({"mode":"send","to":")" + to + R"("})", "mail");
  }
  void enqueue(const std::string& fields) {
    using namespace std::string_literals;
    sender_.say(kCall, number_ += 2, R"({"mode":"enqueue")" + fields + "}",
                "\0\0\0\7{\"a\":1}\0\0\0\1x\0\0\0\0"s);
  }
  // Returns how many calls of the sender have ended in this way, and forgets all answers.
  std::ptrdiff_t pop_answers(Kind kind) {
    return std::ranges::count(std::exchange(sender_.got, {}), kind, &Got::kind);
  }
  void lose_network() {
    receiver_->answers_pings = false;
    send("a/b/c/7");
    wait(4100);
    sender_.got.clear();
    receiver_->got.clear();
  }

  toy::World world_;
  std::unique_ptr<Client> receiver_ = std::make_unique<Client>(world_);
  Client sender_{world_};
  std::uint32_t number_ = 1;
};

TEST_F(GatewayConfirmations, SendsWaitUntilAnAbsentClientReturns) {
  lose_network();
  send("a/b/c/7");
  send("@web/a");
  wait(22'000);
  EXPECT_TRUE(sender_.got.empty());
  EXPECT_TRUE(receiver_->got.empty());
  receiver_->answers_pings = true;
  receiver_->say(kAlive, 0, R"({"pong":true})");
  wait(3000);
  EXPECT_EQ(pop_answers(kPart), 2);
  EXPECT_EQ(std::ranges::count(receiver_->got, "mail", &Got::payload), 2);
}

TEST_F(GatewayConfirmations, SendsFailAsUndeliveredIfTheClientNeverReturns) {
  lose_network();
  send("a/b/c/7");
  send("@web/a");
  wait(26'000);
  ASSERT_TRUE(receiver_->closed);
  ASSERT_FALSE(receiver_->got.empty());
  EXPECT_THAT(receiver_->got.back().json, HasSubstr("from this client for 30 s"));
  receiver_.reset();
  wait(15'000);
  ASSERT_EQ(sender_.got.size(), 2U);
  for (const Got& answer : sender_.got)
    EXPECT_THAT(answer.json, HasSubstr(R"("delivered":"no")"));
}

TEST_F(GatewayConfirmations, AnotherReplicaGetsTheWaitingSend) {
  lose_network();
  send("@web/a");
  wait(1000);
  Client other(world_);
  serve(other, 3, "9");
  wait(3000);
  EXPECT_EQ(pop_answers(kPart), 1);
  EXPECT_EQ(std::ranges::count(other.got, "mail", &Got::payload), 1);
}

TEST_F(GatewayConfirmations, APublisherWaitsForAnAbsentSubscriberOnlyOnce) {
  lose_network();
  for (const int ms : {11'000, 500}) {
    sender_.say(kCall, number_ += 2, R"({"mode":"publish"})", R"({"a":1})");
    wait(ms);
    EXPECT_THAT(sender_.next().payload, HasSubstr(R"("agents":[],"failed":{")"));
  }
  EXPECT_TRUE(receiver_->got.empty());
}

TEST_F(GatewayConfirmations, AnOverdueKeepaliveRevealsAnIdleClient) {
  receiver_->answers_pings = false;
  wait(15'100);
  send("a/b/c/7");
  EXPECT_TRUE(sender_.got.empty());
  EXPECT_EQ(receiver_->pings, 1);
  EXPECT_EQ(sender_.pings, 0);
}

TEST_F(GatewayConfirmations, AClientWithRareKeepalivesStillGetsItsMessages) {
  wait(20'000);
  send("a/b/c/7");
  wait(100);
  EXPECT_EQ(pop_answers(kPart), 1);
}

TEST_F(GatewayConfirmations, ABlockedProgramWhoseLibraryAnswersGetsItsMessages) {
  for (int second = 0; second < 20; ++second) {
    send("a/b/c/7");
    EXPECT_EQ(pop_answers(kPart), 1);
    wait(1000);
  }
}

TEST_F(GatewayConfirmations, AProgramWhoseOnlyThreadIsBlockedGetsItsRecords) {
  receiver_->answers_pings = false;
  receiver_->has_responsive_host = true;
  wait(16'000);
  for (int second = 0; second < 12; ++second) {
    sender_.say(kCall, number_ += 2, R"({"mode":"publish"})", R"({"a":1})");
    wait(1000);
    EXPECT_THAT(sender_.next().payload, HasSubstr(R"("agents":[")")) << second;
  }
}

TEST_F(GatewayConfirmations, SendsContinueWhenTheHostOfABlockedProgramReturns) {
  lose_network();
  send("a/b/c/7");
  wait(2000);
  EXPECT_TRUE(sender_.got.empty());
  receiver_->has_responsive_host = true;
  wait(5000);
  EXPECT_EQ(pop_answers(kPart), 1);
}

TEST_F(GatewayConfirmations, AClientOfTheFirstRevisionGetsNoWebSocketPing) {
  Client old(world_);
  old.hello(pass_of(3), R"(,"instance":"9")");
  for (int round = 0; round < 3; ++round) {
    send("a/b/c/9");
    EXPECT_EQ(pop_answers(kPart), 1);
    wait(9000);
  }
  EXPECT_EQ(old.pings, 0);
}

TEST_F(GatewayConfirmations, ReportsTheLatestSettledBatch) {
  enqueue("");
  wait(100);
  EXPECT_EQ(sender_.signals, "");
  for (const char* batch : {"4", "6", "8"})
    enqueue(std::string(R"(,"batch":)") + batch);
  wait(200);
  EXPECT_EQ(sender_.signals, R"({"settled":4,"unconfirmed":0}{"settled":8,"unconfirmed":0})");
}

TEST_F(GatewayConfirmations, AFlushStillCountsTheFailuresOfASettledBatch) {
  world_.unreachable = world_.subscriber;
  enqueue(R"(,"batch":1)");
  wait(1000);
  EXPECT_EQ(sender_.signals, "");
  wait(3000);
  EXPECT_THAT(sender_.signals, HasSubstr(R"({"settled":1,"unconfirmed":1})"));
  sender_.got.clear();
  sender_.say(kCall, number_ += 2, R"({"mode":"flush"})");
  EXPECT_EQ(sender_.next().payload, "1");
}

}  // namespace
}  // namespace sluice::gateway::confirmations_test
