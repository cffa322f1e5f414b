// The order of records when transfers end without the subscriber's knowledge, or its name moves.
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <tuple>
#include <utility>

#include "sdk/core/engine/common/stand_in_option.hpp"
#include "tests/unit/include/sdk/sealed_net.hpp"
#include "tests/unit/include/sdk/world.hpp"

namespace sluice::agentlib::record_order_test {
namespace {

constexpr std::size_t kLong = 200;

bool is_long(const std::string& datagram) {
  return datagram.size() > kLong;
}

// Records begin with a digit, and other messages with a letter.
class RecordOrder : public testing::Test {
 protected:
  void SetUp() override {
    publish('0');
    run(10);
  }
  std::uint64_t submit(std::size_t from, const std::string& text, CallOptions options) {
    options.to = {.id = world_.id(subscriber_)};
    options.payload = Payload::copy(std::as_bytes(std::span(text)));
    const std::uint64_t call = world_[from].submit(std::move(options), world_.now_ns);
    world_.flush(from);
    return call;
  }
  std::uint64_t publish(char digit) {
    return submit(publisher_, std::string(1, digit), {.events = &events_, .is_ordered = true});
  }
  std::uint64_t send(std::size_t bytes, std::uint32_t flags = 0) {
    return submit(publisher_, std::string(bytes, 'x'), {.flags = flags});
  }
  void cancel(std::uint64_t call) {
    world_[publisher_].cancel(call, world_.now_ns);
    world_.flush(publisher_);
  }
  void run(std::uint64_t ms) {
    const std::uint64_t end_ns = world_.now_ns + (ms * kNsPerMs);
    while (const auto event = world_.next(subscriber_, end_ns - world_.now_ns)) {
      if (!event->message) continue;
      const char first = *static_cast<const char*>(event->message->data);
      if (first != 'x') handled_ += first;
    }
    for (; !events_.empty(); events_.pop())
      outcomes_[events_.front().id] = events_.front().failure.reason;
  }
  void start_successor() {
    world_.start(subscriber_);
    world_[subscriber_].probe(world_.id(publisher_), world_.now_ns);
    world_.flush(subscriber_);
    run(10);
  }
  // Like a gateway client that moves, publishes record 9 through a stand-in once the call has
  // ended.
  void move_publisher_after(std::uint64_t call) {
    for (int i = 0; i < 2000 && !outcomes_.contains(call); ++i)
      run(10);
    EXPECT_EQ(outcomes_.at(call), SLUICE_OK);
    submit(world_.add(), "9", {.events = &events_, .is_ordered = true});
    run(16'000);
  }

  Fifo<Event> events_;
  World world_{1};
  std::size_t publisher_ = world_.add();
  std::size_t subscriber_ = world_.add();
  std::map<std::uint64_t, sluice_reason> outcomes_;
  std::string handled_;
};

TEST_F(RecordOrder, ASuccessorDoesNotWaitForAMessageThatItsPredecessorHasReceived) {
  world_.loses = is_long;
  send(kLong);
  send(1);
  run(100);
  start_successor();
  move_publisher_after(publish('1'));
  EXPECT_EQ(handled_, "019");
}

TEST_F(RecordOrder, ARecordDoesNotWaitForAMessageThatWasCancelledBeforeItsTurn) {
  for (const bool is_published_first : {false, true}) {
    handled_.clear();
    // The second message waits, because the subscriber has no room for both.
    world_[subscriber_].options().max_memory = 400'000;
    send(1);
    run(10);
    world_.loses = [](const std::string& datagram) {
      return is_long(datagram) && load<Frame>(datagram.data() + sizeof(Envelope)).offset.get() == 0;
    };
    send(20'000);
    const std::uint64_t waiting = send(390'000);
    run(10);
    if (!is_published_first) cancel(waiting);
    const std::uint64_t record = publish('1');
    run(10);
    if (is_published_first) cancel(waiting);
    world_.loses = nullptr;
    move_publisher_after(record);
    EXPECT_EQ(handled_, "19") << is_published_first;
  }
}

TEST_F(RecordOrder, ARejectedRequestDoesNotLetRecordsPassThoseThatAwaitASuccessor) {
  world_[subscriber_].hand_over(world_.now_ns);
  world_.flush(subscriber_);
  run(100);
  publish('1');
  run(100);
  // The successor is about to move, too, and the rejection is its first frame.
  world_.start(subscriber_);
  world_[subscriber_].defer_requests();
  send(1, SLUICE_ANSWER_WANTED);
  run(1);
  publish('2');
  run(2000);
  EXPECT_EQ(handled_, "012");
}

TEST_F(RecordOrder, ASuccessorDoesNotGetARecordThatItsPredecessorHasSkipped) {
  // A router's outage also extends this limit.
  world_[publisher_].options().accept_timeout_ns = 40 * kNsPerSecond;
  world_.deny(publisher_);
  const std::uint64_t skipped = publish('1');
  run(1);
  world_.deny(publisher_, false);
  publish('2');
  world_.deny(publisher_);
  run(16'000);
  ASSERT_EQ(handled_, "02");
  world_.deny(publisher_, false);
  start_successor();
  run(3000);
  EXPECT_EQ(handled_, "02");
  EXPECT_EQ(outcomes_.at(skipped), SLUICE_RESTARTED);
}

TEST_F(RecordOrder, ADrainHandlesTheConfirmedRecordsOfAPublisherThatFellSilent) {
  world_.deny(publisher_);
  publish('1');
  run(1);
  world_.deny(publisher_, false);
  publish('2');
  world_.deny(publisher_);
  run(10);
  world_[subscriber_].hand_over(world_.now_ns);
  world_.flush(subscriber_);
  run(3000);
  EXPECT_EQ(handled_, "02");
  EXPECT_TRUE(world_[subscriber_].is_drained());
  EXPECT_EQ(world_[subscriber_].tally()[Counter::kDroppedClosing], 0U);
}

TEST_F(RecordOrder, ARecordInDoubtKeepsItsPlaceWhenTheNameMovesTwice) {
  world_.start(subscriber_);
  world_[subscriber_].hand_over(world_.now_ns);
  // The second refusal proves that the first process has not received record 2.
  std::string proof;
  world_.loses = [&proof, refusals = 0](const std::string& datagram) mutable {
    const auto frame = load<Frame>(datagram.data() + sizeof(Envelope));
    if (frame.kind() != FrameKind::kRefuse || ++refusals != 2) return false;
    proof = datagram;
    return true;
  };
  publish('1');
  publish('2');
  run(5);
  world_.start(subscriber_);
  world_[publisher_].input(std::as_bytes(std::span(proof)), world_.now_ns);
  world_.flush(publisher_);
  run(2000);
  EXPECT_EQ(handled_, "012");
}

constexpr const char* kName = "a/b/c/1";
constexpr const char* kStandIn = "a/b/c/1.stand-in-0123456789abcdef";
constexpr const char* kNextStandIn = "a/b/c/1.stand-in-fedcba9876543210";
constexpr const char* kSubscriber = "a/b/d/1";
using Move = std::pair<const char*, const char*>;

// The agents are Drivers that are given only their names and passes, as in a gateway.
class HeldRecord : public testing::TestWithParam<std::tuple<Seal, Move>> {
 protected:
  using Net = sealed::Net;
  static constexpr std::size_t kLostBytes = 300;

  void SetUp() override {
    const auto& [seal, move] = GetParam();
    net_.vouching.seal = seal;
    subscriber_ = &net_.start(kSubscriber);
    old_ = &net_.start(move.first);
    new_ = &net_.start(move.second);
    publish(*old_, "0");
    net_.on_path = [this](const std::string& datagram) {
      return load<Envelope>(datagram.data()).source != old_->id ||
             (!is_cut_ && datagram.size() < kLostBytes);
    };
  }
  void publish(Net::Agent& from, const std::string& text, std::uint64_t deadline_ns = kNever) {
    outcome_ = {};
    from.driver.submit({.to = {.id = subscriber_->id},
                        .payload = Payload::copy(sealed::bytes_in(text)),
                        .deadline_ns = deadline_ns,
                        .user = &outcome_,
                        .is_ordered = true},
                       net_.now_ns);
    net_.run(100);
  }
  // Publishes record 1 behind a message that never arrives.
  void hold(std::uint64_t deadline_ns = kNever) {
    net_.submit(*old_, kSubscriber, std::string(kLostBytes, 'x'), 0);
    net_.run(1);
    publish(*old_, "1", deadline_ns);
  }
  void expect_order_after_move() {
    for (int i = 0; i < 2000 && !outcome_.has_ended; ++i)
      net_.run(10);
    EXPECT_EQ(outcome_.failure.reason, SLUICE_OK);
    ASSERT_EQ(handled(), "0");
    publish(*new_, "9" + std::string(3000, ' '));
    EXPECT_EQ(handled(), "019");
    net_.run(16'000);
    EXPECT_EQ(handled(), "019");
  }
  std::string handled() const {
    std::string digits;
    for (const Net::Handled& message : subscriber_->handled)
      if (message.text[0] != 'x') digits += message.text[0];
    return digits;
  }

  Net::Outcome outcome_;  // of the latest record
  Net net_;
  Net::Agent* subscriber_ = nullptr;
  Net::Agent* old_ = nullptr;
  Net::Agent* new_ = nullptr;
  bool is_cut_ = false;
};

TEST_P(HeldRecord, KeepsItsPlaceAfterLostContact) {
  hold();
  is_cut_ = true;
  expect_order_after_move();
}

TEST_P(HeldRecord, KeepsItsPlaceAfterItsTimeLimit) {
  hold(net_.now_ns + kNsPerSecond);
  expect_order_after_move();
}

TEST_P(HeldRecord, KeepsItsPlaceAfterACancellationWasDropped) {
  hold();
  is_cut_ = true;
  net_.run(14'000);
  is_cut_ = false;
  net_.run(600);  // A remaining cancellation would arrive now.
  expect_order_after_move();
}

TEST_P(HeldRecord, IsReleasedByARecordButNotByAnotherMessage) {
  hold(net_.now_ns + kNsPerSecond);
  net_.call(*new_, kSubscriber, "x", 0);
  expect_order_after_move();
}

TEST_P(HeldRecord, IsNotReleasedByAnotherProgram) {
  hold();
  publish(net_.start("a/b/c/2.stand-in-0123456789abcdef"), "7");
  Net::Agent& misnamed = net_.start("a/b/c/3");
  misnamed.driver.engine().options().stand_in_option = stand_in_option(misnamed.id, kNextStandIn);
  publish(misnamed, "8");
  EXPECT_EQ(handled(), "078");
}

INSTANTIATE_TEST_SUITE_P(Moves, HeldRecord,
                         testing::Combine(testing::Values(Seal::kOff, Seal::kRequired),
                                          testing::Values(Move{kName, kStandIn},
                                                          Move{kStandIn, kName},
                                                          Move{kStandIn, kNextStandIn})));

}  // namespace
}  // namespace sluice::agentlib::record_order_test
