// The gateway's side of a client's backlog and of its move to another gateway, in virtual time.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "tests/unit/dataplane/gateway/toy_pool.hpp"

namespace sluice::gateway::frames_move_test {
namespace {

using testing::HasSubstr;
using testing::Not;
using toy::Client;
using toy::Got;
using toy::pass_of;
using enum Kind;

// A client that handles one message at a time, and one that sends to it.
class GatewayMove : public testing::Test {
 protected:
  void SetUp() override {
    world_.limits.drain_s = 20;
    sender_->hello(pass_of(2), R"(,"instance":"8")");
    ASSERT_EQ(sender_->next().kind, kReady);
  }
  void TearDown() override {
    EXPECT_TRUE(client_->sends_well);
    client_.reset();
    previous_.reset();
    sender_.reset();
    world_.pass(60'000);
    EXPECT_EQ(world_.pool.agents(), 0U);
    EXPECT_EQ(world_.pool.counters().memory, 0U);
    EXPECT_EQ(world_.pool.counters().open_calls, 0U);
  }

  // Returns the fields of the ready frame.
  std::string open(const std::string& hello = R"(,"instance":"7")") {
    previous_ = std::exchange(client_, std::make_unique<Client>(world_));
    client_->hello(pass_of(1), R"(,"revision":2)" + hello);
    const Got ready = client_->next();
    client_->say(kOffer, 3, R"({"capabilities":["web/a"],"limits":{"":1,"web/a":1}})");
    EXPECT_EQ(client_->next().kind, kReady);
    return ready.json;
  }
  void connect(const std::string& hello = R"(,"instance":"7")") {
    EXPECT_THAT(open(hello), HasSubstr(R"("hands_over":true)"));
    signal(R"({"backlog":0})");
  }
  void wait(int ms) {
    constexpr std::string_view kPing = R"({"ping":true})";
    for (; ms > 0; ms -= 10) {
      for (std::size_t at = 0; (at = client_->signals.find(kPing)) != std::string::npos;) {
        client_->signals.erase(at, kPing.size());
        if (is_awake_) client_->say(kAlive, 0, R"({"pong":true})");
      }
      world_.pass(10);
    }
  }
  void signal(std::string_view json) {
    client_->say(kAlive, 0, json);
    wait(10);
  }
  void hand_over() {
    signal(R"({"moved":true})");
    signal(R"({"hand_over":true})");
  }
  // Sends each letter as one message.
  void send(std::string_view letters, std::string_view mode = "send",
            std::string_view to = "a/b/c/7") {
    for (const char letter : letters) {
      sender_->say(kCall, number_ += 2, fmt::format(R"({{"to":"{}","mode":"{}"}})", to, mode),
                   {&letter, 1});
      wait(10);
    }
  }
  void finish(std::uint32_t call) {
    client_->say(kPart, call);
    wait(10);
  }
  bool has_signal(std::string_view name) const { return client_->signals.contains(name); }

  // Returns the new calls as "a=2" (message a is call 2), and the new copies as "(a)".
  std::string arrivals() {
    std::string story;
    for (const Got& frame : std::exchange(client_->got, {})) {
      const auto json = JsonObject::parse(frame.json).value_or(JsonObject());
      if (const auto start = json["start"].number()) {
        for (std::uint64_t i = 0; i < json["count"].number().value_or(0); ++i)
          story += fmt::format("{}={} ", copies_.at(*start + i), frame.call + (2 * i));
      } else if (const auto queued = json["queued"].number()) {
        story += fmt::format("({}) ", copies_[*queued] = frame.payload);
      } else if (frame.kind == kCall) {
        story += fmt::format("{}={} ", frame.payload, frame.call);
      }
    }
    return story.substr(0, story.size() - 1);
  }
  std::size_t confirmed() const {
    for (const Got& frame : sender_->got)
      EXPECT_EQ(frame.kind, kPart) << frame.json;
    return sender_->got.size();
  }

  toy::World world_;
  std::unique_ptr<Client> client_;
  std::unique_ptr<Client> previous_;
  std::unique_ptr<Client> sender_ = std::make_unique<Client>(world_);
  std::map<std::uint64_t, std::string> copies_;
  std::uint32_t number_ = 1;
  bool is_awake_ = true;
};

TEST_F(GatewayMove, WaitingSendsAreCopiedAndStartInOrder) {
  connect();
  send("abc");
  send("p", "post");
  send("q", "request");
  EXPECT_EQ(confirmed(), 3U);
  EXPECT_THAT(arrivals(), testing::EndsWith("a=2 (b) (c)"));
  std::string story;
  for (const std::uint32_t call : {2U, 4U, 6U, 8U}) {
    finish(call);
    story += arrivals().substr(0, 1);
  }
  EXPECT_THAT(story, testing::UnorderedElementsAre('b', 'c', 'p', 'q'));
  EXPECT_LT(story.find('b'), story.find('c'));
}

TEST_F(GatewayMove, ConsecutiveStartsShareAFrame) {
  connect();
  send("abcdef");
  arrivals();
  client_->say(kOffer, 5, R"({"capabilities":["web/a"],"limits":{"":10}})");
  wait(10);
  EXPECT_LT(std::ranges::count(client_->got, kCall, &Got::kind), 5);
  EXPECT_EQ(arrivals(), "b=4 c=6 d=8 e=10 f=12");
}

TEST_F(GatewayMove, CopiesWaitForRoomInTheSocket) {
  connect();
  send("a");
  arrivals();
  client_->room = false;
  send("bc");
  EXPECT_EQ(arrivals(), "");
  client_->room = true;
  client_->frames.on_room();
  wait(10);
  EXPECT_EQ(arrivals(), "(b) (c)");
}

TEST_F(GatewayMove, AnOlderClientGetsNoCopies) {
  open();
  send("ab");
  finish(2);
  send("c", "post", "*web/a");
  EXPECT_THAT(client_->got.back().json, Not(HasSubstr("broadcast")));
  EXPECT_EQ(arrivals(), "a=2 b=4 c=6");
}

TEST_F(GatewayMove, TheClientsOwnBacklogUsesUpItsRoom) {
  open(R"(,"instance":"7","parallel":3,"backlog":3)");
  send("abcd");
  EXPECT_EQ(confirmed(), 0U);
  signal(R"({"backlog":1})");
  wait(2000);
  EXPECT_EQ(confirmed(), 2U);
  signal(R"({"backlog":0})");
  wait(2000);
  EXPECT_EQ(confirmed(), 3U);
}

TEST_F(GatewayMove, AHandoverNeedsTheSignalMoved) {
  connect();
  signal(R"({"hand_over":true})");
  wait(500);
  EXPECT_EQ(client_->signals, "");
}

TEST_F(GatewayMove, TheNameIsServedUntilTheOpenCallsHaveEnded) {
  connect();
  send("q", "request", "@web/a");
  client_->say(kCall, 5, R"({"to":"a/b/c/8"})");
  hand_over();
  send("r", "request");
  EXPECT_EQ(arrivals(), "q=2 r=4");
  finish(2);
  finish(4);
  wait(500);
  EXPECT_FALSE(has_signal("release"));
  sender_->say(kPart, 2);
  wait(200);
  EXPECT_EQ(client_->signals, R"({"release":true}{"handed_over":true})");
}

TEST_F(GatewayMove, ARequestBehindTheBacklogFinishesAfterTheRelease) {
  connect();
  send("ab");
  send("q", "request");
  arrivals();
  hand_over();
  wait(500);
  EXPECT_EQ(client_->signals, R"({"release":true})");
  send("c");
  EXPECT_EQ(arrivals(), "q=4 (c)");
  finish(2);
  finish(4);
  wait(200);
  EXPECT_TRUE(has_signal("handed_over"));
  EXPECT_EQ(arrivals(), "");
  EXPECT_EQ(confirmed(), 4U);
  EXPECT_FALSE(client_->closed);
}

TEST_F(GatewayMove, AHandoverEndsOnlyWhenTheClientHasEveryMessage) {
  connect();
  send("a");
  arrivals();
  client_->room = false;
  send("bcd");
  hand_over();
  wait(500);
  EXPECT_FALSE(has_signal("handed_over"));
  client_->room = true;
  client_->frames.on_room();
  wait(200);
  EXPECT_EQ(arrivals(), "(b) (c) (d)");
  EXPECT_TRUE(has_signal("handed_over"));
}

TEST_F(GatewayMove, AStalledClientCanHandOver) {
  connect();
  is_awake_ = false;
  wait(500);
  send("ab");
  wait(2000);
  hand_over();
  wait(200);
  EXPECT_EQ(arrivals(), "(a) (b)");
  EXPECT_TRUE(has_signal("handed_over"));
}

TEST_F(GatewayMove, SendersWaitInOrderForTheSuccessor) {
  connect();
  send("a");
  hand_over();
  arrivals();
  send("bcd");
  wait(12'000);
  EXPECT_EQ(arrivals(), "");
  EXPECT_EQ(confirmed(), 1U);
  connect(R"(,"instance":"7","takes_over":true)");
  wait(2000);
  EXPECT_EQ(arrivals(), "(b) (c) (d) b=2");
  EXPECT_EQ(confirmed(), 4U);
}

TEST_F(GatewayMove, AStoppingGatewayDefersRequestsAfterHalfOfItsTime) {
  connect();
  send("q", "request", "@web/a");
  client_->frames.drain();
  hand_over();
  wait(9800);
  send("r", "request");
  finish(4);
  EXPECT_EQ(arrivals(), "q=2 r=4");
  wait(300);
  send("s", "request");
  EXPECT_EQ(arrivals(), "");
  send("a");
  EXPECT_THAT(arrivals(), testing::EndsWith("a=6"));
  finish(2);
  wait(200);
  EXPECT_TRUE(has_signal("handed_over"));
  connect(R"(,"instance":"7","takes_over":true)");
  wait(2000);
  EXPECT_EQ(arrivals(), "s=2");
}

TEST_F(GatewayMove, ALongRequestDoesNotCostTheRequestsThatCannotWaitForIt) {
  const auto request = [this](std::string_view text, int timeout_ms) {
    sender_->say(kCall, number_ += 2,
                 fmt::format(R"({{"to":"a/b/c/7","mode":"request","timeout_ms":{}}})", timeout_ms),
                 text);
    wait(10);
  };
  connect();
  send("q", "request", "@web/a");
  client_->frames.drain();
  hand_over();
  wait(11'000);
  request("r", 60'000);  // After this refusal, the sender makes offers.
  request("s", 3000);
  EXPECT_EQ(arrivals(), "q=2 s=4");
  finish(4);
  wait(4500);
  request("t", 3000);  // It could still run when the gateway must hand over.
  EXPECT_EQ(arrivals(), "");
  finish(2);
  wait(200);
  EXPECT_TRUE(has_signal("handed_over"));
}

TEST_F(GatewayMove, ADrainingRouterDefersRequestsOnlyForAWhile) {
  connect();
  send("q", "request", "@web/a");
  world_.pool.set_out_of_service(true);
  hand_over();
  wait(10'100);
  send("r", "request");
  EXPECT_EQ(arrivals(), "q=2");
  wait(11'000);
  EXPECT_EQ(arrivals(), "r=4");
}

TEST_F(GatewayMove, AnEndlessRequestDelaysTheReleaseOnlyUntilShortlyBeforeTheEnd) {
  connect();
  send("q", "request", "@web/a");
  client_->frames.drain();
  hand_over();
  wait(17'900);
  EXPECT_FALSE(has_signal("release"));
  wait(200);
  EXPECT_TRUE(has_signal("release"));
  send("a");
  EXPECT_EQ(confirmed(), 0U);
}

TEST_F(GatewayMove, AClientThatDoesNotHandOverIsClosedAfterHalfOfTheTime) {
  connect();
  client_->frames.drain();
  signal(R"({"moved":true})");
  wait(9900);
  EXPECT_FALSE(client_->closed);
  wait(1000);
  EXPECT_EQ(client_->closed, CloseCode::kGoingAway);
  EXPECT_FALSE(has_signal("warning"));
}

TEST_F(GatewayMove, ASubscriberThatDoesNotMoveIsWarned) {
  connect();
  world_.answers = false;  // This router would reject the selector.
  client_->say(kCall, 5, R"({"mode":"want"})", "a=1");
  client_->frames.drain();
  wait(5100);
  EXPECT_TRUE(has_signal("records may have been lost"));
}

TEST_F(GatewayMove, AClientThatIsClosingCanStillFlush) {
  connect();
  client_->say(kOffer, 5, R"({"capabilities":[],"draining":true})");
  wait(1500);
  client_->frames.drain();
  wait(100);
  client_->got.clear();
  client_->say(kCall, 7, R"({"mode":"flush"})");
  EXPECT_EQ(client_->next().payload, "0");
}

TEST_F(GatewayMove, AnOlderSubscriberIsWarnedWhenItMoves) {
  open();
  world_.answers = false;
  client_->say(kCall, 5, R"({"mode":"want"})", "a=1");
  signal(R"({"moved":true})");
  EXPECT_TRUE(has_signal("records may have been lost"));
}

TEST_F(GatewayMove, TheAgentOfABrokenConnectionDoesNotRegisterAgain) {
  connect();
  sender_.reset();
  client_->say(kCall, 5, R"({"mode":"publish"})", R"({"a":1})");  // Its lookup gets no answer.
  client_ = std::make_unique<Client>(world_);
  wait(200);
  ASSERT_EQ(world_.pool.agents(), 1U);
  const std::size_t registrations = world_.registrations;
  world_.pool.attached();
  wait(1000);
  EXPECT_EQ(world_.registrations, registrations);
}

TEST_F(GatewayMove, AFlushIsAcceptedUntilTheEnd) {
  connect();
  client_->frames.drain();
  hand_over();
  wait(11'000);
  client_->say(kCall, 5, R"({"mode":"flush"})");
  EXPECT_EQ(client_->next().payload, "0");
}

TEST_F(GatewayMove, OnlyAFinalFlushEndsBackgroundDeliveries) {
  connect();
  world_.knows_all = true;
  world_.subscriber = id_of_name("a/b/c/7");
  const auto publish = [this](const std::string& text) {
    sender_->say(kCall, number_ += 2, R"({"mode":"publish","record_bytes":7})",
                 R"({"a":1})" + text);
    for (int round = 0; round < 500 && sender_->got.empty(); ++round)
      wait(10);
    return sender_->next().payload;
  };
  for (const bool is_final : {true, false}) {
    world_.unreachable = world_.subscriber;
    EXPECT_THAT(publish("a"), HasSubstr("not delivered"));
    EXPECT_THAT(publish("b"), HasSubstr("without waiting"));
    sender_->say(kCall, number_ += 2, fmt::format(R"({{"mode":"flush","final":{}}})", is_final));
    EXPECT_EQ(sender_->next().payload, "0");
    world_.unreachable = {};
    wait(3000);
    EXPECT_EQ(arrivals().contains('b'), !is_final);
  }
}

TEST_F(GatewayMove, AStandInGetsNoMessageOfItsOwnClient) {
  connect(R"(,"stands_in_for":"a/b/c/own")");
  Client own(world_);
  own.hello(pass_of(1), R"(,"instance":"own","revision":2)");
  own.say(kCall, 3, R"({"to":"@web/a","mode":"send"})", "x");
  wait(3000);
  EXPECT_EQ(arrivals(), "");
  EXPECT_THAT(own.got.back().json, HasSubstr("never receives its own"));
}

TEST_F(GatewayMove, AStandInHandsOverItsBacklog) {
  connect(R"(,"stands_in_for":"a/b/c/7")");
  send("ab", "send", "@web/a");
  EXPECT_THAT(arrivals(), testing::EndsWith("a=2 (b)"));
  hand_over();
  wait(1000);
  EXPECT_EQ(client_->signals, R"({"release":true}{"handed_over":true})");
  EXPECT_EQ(arrivals(), "");
}

TEST_F(GatewayMove, AStandInHoldsSubscriptionsOnlyIfItsRouterMergesThem) {
  EXPECT_THAT(open(R"(,"stands_in_for":"a/b/c/7")"), Not(HasSubstr("holds_subscriptions")));
  world_.merges_stand_ins = true;
  EXPECT_THAT(open(R"(,"stands_in_for":"a/b/c/7")"), HasSubstr(R"("holds_subscriptions":true)"));
  EXPECT_THAT(open(), Not(HasSubstr("holds_subscriptions")));
}

TEST_F(GatewayMove, EachBroadcastHasItsOwnNumber) {
  connect();
  std::set<std::string> numbers;
  std::uint32_t call = 0;
  for (const char* mode : {"post", "post", "request", "request"}) {
    send("a", mode, "*web/a");
    const Got frame = client_->next();
    const auto json = JsonObject::parse(frame.json).value_or(JsonObject());
    if (const auto number = json["broadcast"].text()) numbers.insert(*number);
    finish(call += 2);
    client_->got.clear();
  }
  EXPECT_EQ(numbers.size(), 4U);
}

TEST_F(GatewayMove, ADuplicateIsNeitherAReplyNorAFailure) {
  connect();
  send("q", "request", "*web/a");
  client_->say(kFail, 2, R"({"duplicate":true})");
  wait(11'000);
  ASSERT_EQ(confirmed(), 1U);
  EXPECT_TRUE(sender_->next().is_last);
  send("r", "request", "@web/a");
  EXPECT_EQ(arrivals(), "q=2 r=4");
}

TEST_F(GatewayMove, ClientsAreNotToldToLeaveWhileTheRouterIsDown) {
  open();
  for (const bool is_down : {true, false}) {
    world_.pool.set_out_of_service(true, is_down);
    client_->frames.service_changed();
    sender_->frames.service_changed();
  }
  EXPECT_EQ(client_->signals, R"({"out_of_service":true}{"stopping":true,"out_of_service":true})");
  EXPECT_EQ(sender_->signals, "");
}

}  // namespace
}  // namespace sluice::gateway::frames_move_test
