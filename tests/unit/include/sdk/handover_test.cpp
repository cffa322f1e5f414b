// An agent passes its name to a successor, and shares broadcasts with its stand-in.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>
#include <vector>

#include "sdk/core/pubsub/distributor.hpp"
#include "tests/unit/include/sdk/sealed_net.hpp"

namespace sluice::agentlib::handover_test {
namespace {

using sealed::Net;
using Numbers = std::vector<std::size_t>;
constexpr const char* kName = "a/b/c/1";
constexpr std::uint64_t kSeeds = 40;

struct Conditions {
  std::uint64_t loss_percent = 0;
  std::uint64_t late_percent = 0;
  bool is_slow = false;  // The receiver's queue is usually full.
};

// One agent sends numbered messages to another, whose name moves.
class Move {
 public:
  explicit Move(Seal seal, std::uint64_t seed = 0, Conditions conditions = {})
      : random_(seed), conditions_(conditions) {
    net_.vouching.seal = seal;
    sender_ = &net_.start("a/b/d/1");
    dispatcher_ = std::make_unique<Distributor>(sender_->driver.engine(),
                                                [this](const auto&, auto) { return audience_; });
    start_receiver();
    net_.on_path = [this](const std::string& datagram) {
      if (random_() % 100 < conditions_.loss_percent) return false;
      if (random_() % 100 >= conditions_.late_percent) return true;
      late_.emplace(net_.now_ns + (random_() % (20 * kNsPerMs)), datagram);
      return false;
    };
  }

  void publish() {
    auto record = std::make_shared<OutgoingRecord>();
    record->payload = Payload::copy(sealed::bytes_in(next_text()));
    record->number = sent.size();
    record->published_ns = net_.now_ns;
    record->is_queued = true;
    record->publication = std::make_shared<Publication>();
    record->audience = audience_;
    dispatcher_->add(record, 0, net_.now_ns);
  }
  void send() { outcomes_.push_back(&net_.submit(*sender_, kName, next_text(), 0)); }
  void request() { outcomes_.push_back(&net_.submit(*sender_, kName, next_text())); }

  std::uint64_t now_ns() const { return net_.now_ns; }
  Engine& receiver() { return receiver_->driver.engine(); }
  void hand_over() { receiver().hand_over(net_.now_ns); }
  void start_receiver() {
    receiver_ = &net_.start(kName);
    if (conditions_.is_slow) receiver().options().max_waiting = 4;
  }
  void run(std::uint64_t ms) {
    for (; ms != 0; --ms) {
      for (; !late_.empty() && late_.begin()->first <= net_.now_ns; late_.erase(late_.begin()))
        net_.inject(late_.begin()->second);
      receiver_->is_paused = conditions_.is_slow && random_() % 20 != 0;
      dispatcher_->advance(net_.now_ns);
      net_.run(1);
      for (const Net::Handled& message : std::exchange(receiver_->handled, {}))
        handled.push_back(std::stoul(message.text));
    }
  }
  // The successor starts as soon as a gateway would allow it.
  void move_under_load(void (Move::*produce)()) {
    const auto work = [&](std::uint64_t steps) {
      for (; steps != 0; --steps, run(2))
        if (sent.size() < 150) (this->*produce)();
    };
    work(random_() % 50);
    hand_over();
    while (!receiver().is_drained())
      work(1);
    work(1 + (random_() % 10));
    start_receiver();
    work(20);
  }
  // Waits for all outcomes, and returns the number of failures.
  std::uint64_t finish() {
    const auto is_open = [](const Net::Outcome* one) { return !one->has_ended; };
    for (int i = 0; i < 600; ++i, run(100))
      if (!dispatcher_->is_awaited() && std::ranges::none_of(outcomes_, is_open)) break;
    conditions_ = {};
    run(30);
    std::uint64_t failures = dispatcher_->pop_unconfirmed();
    for (const Net::Outcome* one : outcomes_)
      failures += is_open(one) || one->failure.reason != SLUICE_OK ? 1 : 0;
    return failures;
  }
  Numbers in_doubt() const {
    Numbers numbers;
    for (std::size_t i = 0; i < outcomes_.size(); ++i)
      if (outcomes_[i]->failure.reason == SLUICE_RESTARTED) numbers.push_back(i);
    return numbers;
  }

  Numbers sent;
  Numbers handled;

 private:
  std::string next_text() {
    sent.push_back(sent.size());
    const bool is_long = conditions_.late_percent != 0 && random_() % 10 == 0;
    return std::to_string(sent.back()) + std::string(is_long ? 5000 : 1, ' ');
  }

  Net net_;
  std::mt19937_64 random_;
  Conditions conditions_;
  Net::Agent* sender_ = nullptr;
  Net::Agent* receiver_ = nullptr;
  AudiencePtr audience_ = std::make_shared<Audience>(Audience{{{0, id_of_name(kName)}}, {}});
  std::unique_ptr<Distributor> dispatcher_;
  std::multimap<std::uint64_t, std::string> late_;
  std::vector<const Net::Outcome*> outcomes_;
};

Conditions conditions_of(std::uint64_t seed) {
  return {
      .loss_percent = (seed & 1) * 5, .late_percent = (seed & 2) * 5, .is_slow = (seed & 4) != 0};
}

class NameHandover : public testing::TestWithParam<Seal> {};

TEST_P(NameHandover, KeepsEveryRecordInOrder) {
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Move move(GetParam(), seed, conditions_of(seed));
    move.move_under_load(&Move::publish);
    EXPECT_EQ(move.finish(), 0U) << "seed " << seed;
    EXPECT_THAT(move.handled, testing::ContainerEq(move.sent)) << "seed " << seed;
  }
}

TEST_P(NameHandover, RecordsKeepTheirOrderWithoutAnAnnouncement) {
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Move move(GetParam(), seed, {.late_percent = 30});
    move.publish();
    move.run(200);
    move.start_receiver();
    for (int i = 0; i < 20; ++i)
      move.publish();
    const std::uint64_t failures = move.finish();
    EXPECT_TRUE(std::ranges::is_sorted(move.handled)) << "seed " << seed;
    EXPECT_GE(move.handled.size() + failures, move.sent.size()) << "seed " << seed;
  }
}

TEST_P(NameHandover, AMessageSurvivesIfTheNewProcessSpeaksFirst) {
  Move move(GetParam());
  move.send();
  move.run(200);
  move.start_receiver();
  move.receiver().probe(id_of_name("a/b/d/1"), move.now_ns());
  move.send();
  EXPECT_EQ(move.finish(), 0U);
  EXPECT_EQ(move.handled, move.sent);
}

TEST(NameHandoverRace, TheOldAgentDoesNotOutbidItsSuccessor) {
  for (const bool hands_over : {false, true}) {
    Engine old({.self = id_of_name(kName), .incarnation = 5});
    Engine peer({.self = id_of_name("a/b/d/1"), .incarnation = 1});
    if (hands_over) old.hand_over(1);
    Datagram::Head answer = peer.transport().head_for(id_of_name(kName), FrameKind::kRefuse, 1);
    answer.frame.extra.set(std::to_underlying(RefuseReason::kSuperseded));
    answer.frame.heard.set(5);
    answer.frame.transfer.set(6);
    old.input(std::as_bytes(std::span(&answer, 1)), 2);
    EXPECT_EQ(old.options().incarnation == 5, hands_over);
  }
}

// Concurrent sends keep their order only while none has to be sent again. If the network loses
// the last packet to the old agent, the sender cannot know its fate, and must get an error.
TEST_P(NameHandover, DeliversEveryConfirmedSendOnce) {
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    Move move(GetParam(), seed, conditions_of(seed));
    move.move_under_load(&Move::send);
    const std::uint64_t failures = move.finish();
    if (seed % 8 != 0) std::ranges::sort(move.handled);
    const auto in_doubt = conditions_of(seed).loss_percent != 0 ? move.in_doubt() : Numbers();
    EXPECT_EQ(failures, in_doubt.size()) << "seed " << seed;
    for (const std::size_t number : in_doubt)
      if (!std::ranges::binary_search(move.handled, number)) std::erase(move.sent, number);
    EXPECT_THAT(move.handled, testing::ContainerEq(move.sent)) << "seed " << seed;
  }
}

TEST_P(NameHandover, SendersWaitForALateSuccessor) {
  for (const auto produce : {&Move::publish, &Move::send}) {
    Move move(GetParam());
    (move.*produce)();
    move.run(100);
    move.hand_over();
    for (int i = 0; i < 15; ++i, move.run(1000))
      (move.*produce)();
    EXPECT_EQ(move.handled.size(), 1U);
    move.start_receiver();
    EXPECT_EQ(move.finish(), 0U);
    move.run(3000);
    EXPECT_EQ(move.handled, move.sent);
  }
}

TEST_P(NameHandover, DeferredRequestsDoNotHoldUpOtherMessages) {
  Move move(GetParam());
  move.receiver().defer_requests();
  move.request();
  move.run(100);
  move.send();
  move.run(100);
  EXPECT_THAT(move.handled, testing::ElementsAre(1));
  move.hand_over();
  move.run(100);
  move.start_receiver();
  EXPECT_EQ(move.finish(), 0U);
  EXPECT_THAT(move.handled, testing::ElementsAre(1, 0));
}

// Without any encryption, a broadcast has no offers, and the client drops the duplicate. Offers
// reach plaintext agents where encryption is optional.
TEST_P(NameHandover, ABroadcastReachesEitherAnAgentOrItsStandIn) {
  for (const std::uint32_t flags : {0U, std::uint32_t{SLUICE_ANSWER_WANTED | SLUICE_PART}}) {
    Net net;
    net.vouching.seal = std::max(GetParam(), Seal::kOffered);
    std::optional<agent::PassClaims> claims;
    if (GetParam() != Seal::kOff) claims.emplace().offer = {"news"};
    Net::Agent& sender = net.start("a/b/d/1");
    const Net::Agent& named = net.start(kName, {"news"}, claims);
    const Net::Agent& other = net.start("a/b/c/2", {"news"}, claims);
    Net::Agent& stand_in = net.start("a/b/c/1.stand-in-0123456789abcdef", {"news"}, claims);
    stand_in.driver.engine().options().replica_tag = load<Big32>(named.id.bytes.data()).get();
    for (std::size_t count = 1; count <= 3; ++count) {
      const Net::Outcome& outcome = net.call(sender, "*news", "hello", flags, 3000);
      EXPECT_EQ(outcome.failure.reason, SLUICE_OK);
      EXPECT_EQ(named.handled.size() + stand_in.handled.size(), count);
      EXPECT_EQ(other.handled.size(), count);
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Encryption, NameHandover, testing::Values(Seal::kOff, Seal::kRequired));

}  // namespace
}  // namespace sluice::agentlib::handover_test
