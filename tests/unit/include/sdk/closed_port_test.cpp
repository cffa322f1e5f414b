// A host's report of a closed port moves only the requests whose programs accept a second run, and
// only if it covers every transmission of their first fragment.
#include "sluice/wire/closed_port.hpp"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/unit/include/sdk/service_fixture.hpp"

namespace sluice::agentlib {
namespace {

class ClosedPorts : public ServiceFixture {
 protected:
  static constexpr std::uint32_t kOrdinary = SLUICE_ANSWER_WANTED;
  static constexpr std::uint32_t kEager = kOrdinary | SLUICE_EAGER;
  static constexpr std::uint32_t kRepeatable = kOrdinary | SLUICE_REPEATABLE;
  static constexpr std::uint64_t kRoundTripNs = 2 * kNsPerMs;
  static constexpr std::size_t kBytes = 2000;  // This takes two fragments, and fits into no offer.

  ClosedPorts() {
    world_[asker_].router().runs_until_ns = kNever;
    world_.weather().delay_ns = kRoundTripNs / 2;
    world_.watch = [this](const std::string& datagram) {
      const auto head = load<Datagram::Head>(datagram.data());
      if (head.envelope.source != world_.id(asker_) || !names_receiver(head.envelope) ||
          head.frame.kind() != FrameKind::kPiece)
        return;
      (head.frame.offset.get() == 0 ? first_ : later_).push_back(head.envelope);
    };
  }

  CallOptions request(std::uint32_t flags, std::size_t bytes = 1) const {
    return {.to = capability_,
            .payload = Payload::copy(std::vector<std::byte>(bytes)),
            .flags = flags,
            .reroutes_eager = reroutes_eager_};
  }
  // Leaves the caller with `slots` acceptances of one replica, and then adds a second replica.
  void warm_up(std::uint32_t flags, int slots = 1) {
    member(0);
    for (int round = 0; round < 5; ++round) {
      for (int i = 0; i < slots; ++i)
        ask(request(flags, kBytes));
      run(10 * kRoundTripNs);
    }
    world_.withdraw(members_[0].agent, capability_.id);
    member(0);
    members_[0].begun = succeeded_ = 0;
    first_.clear();
    later_.clear();
  }
  void kill_first() { world_.stop(members_[0].agent); }
  void report(const Envelope& refused) {
    const ClosedPortNotice notice = make_closed_port_notice(refused, Id{{7}}, 1);
    world_[asker_].input(std::as_bytes(std::span(&notice, 1)), world_.now_ns);
    world_.flush(asker_);
  }
  void run_until_resent() {
    while (first_.size() < 2 && failures_.empty())
      run(kNsPerMs);
    ASSERT_EQ(first_.size(), 2U);
  }
  // Lets the first replica run the request and die, without the caller hearing of either.
  void run_unheard() {
    world_.loses = [this](const std::string& datagram) {
      return load<Envelope>(datagram.data()).source == world_.id(members_[0].agent);
    };
    run(kRoundTripNs);
    ASSERT_EQ(members_[0].begun, 1U);
    kill_first();
  }
  void expect_failure_without_second_run() {
    run(11 * kNsPerSecond);
    EXPECT_EQ(members_[1].begun, 0U);
    ASSERT_EQ(failures_.size(), 1U);
    EXPECT_EQ(failures_[0].delivered, SLUICE_MAYBE_DELIVERED);
    EXPECT_FALSE(failures_[0].retryable);
  }

  // Reports each transmission of a first fragment twice, until the call ends.
  void report_all_copies() {
    for (std::size_t reported = 0; failures_.empty() && succeeded_ == 0; run(kNsPerMs)) {
      for (; reported < first_.size(); ++reported) {
        const Envelope refused = first_[reported];
        report(refused);
        report(refused);
      }
    }
  }

  bool reroutes_eager_ = true;
  // The envelopes of the caller's fragments, by whether they begin a message.
  std::vector<Envelope> first_;
  std::vector<Envelope> later_;
};

// The parameters are the request's option and its size.
class MovingRequests : public ClosedPorts,
                       public ::testing::WithParamInterface<std::pair<std::uint32_t, int>> {};

TEST_P(MovingRequests, SucceedElsewhereWithinThreeRoundTrips) {
  const auto [option, bytes] = GetParam();
  reroutes_eager_ = option == SLUICE_EAGER;
  warm_up(kOrdinary | option);
  kill_first();
  const std::uint64_t start_ns = world_.now_ns;
  ask(request(kOrdinary | option, static_cast<std::size_t>(bytes)));
  run(kRoundTripNs);
  report(first_.at(0));
  while (succeeded_ == 0 && failures_.empty())
    run(kNsPerMs / 100);
  // The fixture's handlers reply in the step after their start.
  EXPECT_LE(world_.now_ns - start_ns, (3 * kRoundTripNs) + (kNsPerMs / 100));
  EXPECT_EQ(succeeded_, 1U);
  EXPECT_EQ(members_[1].begun, 1U);
}
INSTANTIATE_TEST_SUITE_P(ClosedPorts, MovingRequests,
                         ::testing::Values(std::pair(SLUICE_EAGER, 0), std::pair(SLUICE_EAGER, 1),
                                           std::pair(SLUICE_EAGER, 5000),
                                           std::pair(SLUICE_REPEATABLE, 5000)));

// The parameter is the size of an eager request.
class EagerRequests : public ClosedPorts, public ::testing::WithParamInterface<std::size_t> {};

// A busy control plane delays the report, and the host's rate limit suppresses all further ones.
TEST_P(EagerRequests, MoveAfterOneLateReport) {
  warm_up(kEager);
  kill_first();
  ask(request(kEager, GetParam()));
  run(kNsPerSecond);
  report(first_.at(0));
  run(5 * kRoundTripNs);
  EXPECT_EQ(succeeded_, 1U);
  EXPECT_EQ(members_[1].begun, 1U);
}

TEST_P(EagerRequests, AreSentAgainIfTheirReplicaAnswersTheProbe) {
  warm_up(kEager);
  world_.loses = [](const std::string&) { return true; };
  ask(request(kEager, GetParam()));
  world_.loses = nullptr;
  run(10 * kRoundTripNs);
  EXPECT_EQ(succeeded_, 1U);
  EXPECT_EQ(members_[0].begun, 1U);
  EXPECT_EQ(members_[1].begun, 0U);
}
INSTANTIATE_TEST_SUITE_P(ClosedPorts, EagerRequests, ::testing::Values(2, 100, 2000, 10'000));

// A small plaintext request that is repeatable goes to the capability, in place of its offer.
class DirectRequests : public ClosedPorts {
 protected:
  DirectRequests() {
    world_.watch = [this](const std::string& datagram) {
      const auto envelope = load<Envelope>(datagram.data());
      if (envelope.destination == capability_.id) offers_.push_back(envelope);
    };
  }
  // Sends a request whose first datagram meets a dead replica, and waits for one round trip.
  void ask_dead_replica(std::uint32_t flags) {
    warm_up(flags);
    run(kNsPerSecond);
    offers_.clear();
    start_ns_ = world_.now_ns;
    world_.loses = [](const std::string&) { return true; };
    ask(request(flags));
    world_.loses = nullptr;
    run(kRoundTripNs);
  }
  // Returns how long the request has taken.
  std::uint64_t run_until_success() {
    while (succeeded_ == 0 && failures_.empty())
      run(kNsPerMs / 100);
    EXPECT_EQ(succeeded_, 1U);
    return world_.now_ns - start_ns_;
  }

  std::vector<Envelope> offers_;
  std::uint64_t start_ns_ = 0;
};

TEST_F(DirectRequests, SucceedElsewhereWithinThreeRoundTrips) {
  ask_dead_replica(kRepeatable);
  report(offers_.at(0));
  EXPECT_LE(run_until_success(), (3 * kRoundTripNs) + (kNsPerMs / 100));
}

TEST_F(DirectRequests, WaitForTheirTimerWithoutAMatchingReport) {
  ask_dead_replica(kRepeatable);
  Envelope other_call = offers_.at(0);
  Envelope other_capability = other_call;
  other_call.sequence.set(other_call.sequence.get() + 1);
  other_capability.destination = Id{{3}};
  report(other_call);
  report(other_capability);
  EXPECT_EQ(run_until_success() / kNsPerMs,
            (OfferSender::kFirstOfferNs + (2 * kRoundTripNs)) / kNsPerMs);
}

TEST_F(DirectRequests, ReportsDoNotHastenOrdinaryOffers) {
  ask_dead_replica(kOrdinary);
  report(offers_.at(0));
  run(5 * kRoundTripNs);
  EXPECT_EQ(offers_.size(), 1U);
}

TEST_F(DirectRequests, ForgedReportsRunARequestAtMostTwice) {
  for (int i = 0; i < 3; ++i)
    member(10 * kRoundTripNs);
  ask(request(kRepeatable));
  for (; succeeded_ == 0 && failures_.empty(); run(kNsPerMs / 10))
    for (const Envelope& refused : std::vector(offers_))
      report(refused);
  run(kNsPerSecond);
  EXPECT_EQ(succeeded_, 1U);
  EXPECT_LE(members_[0].begun + members_[1].begun + members_[2].begun, 2U);
}

TEST_F(ClosedPorts, OneReportMovesAllRequestsOfASharedDatagram) {
  world_[asker_].router().shares_until_ns = kNever;
  warm_up(kEager, 3);
  kill_first();
  for (int i = 0; i < 3; ++i)
    world_[asker_].submit(request(kEager), world_.now_ns);
  world_.flush(asker_);
  ASSERT_EQ(first_.size(), 1U);
  report(first_.at(0));
  run(3 * kRoundTripNs);
  EXPECT_EQ(succeeded_, 3U);
}

TEST_F(ClosedPorts, LaterRequestsDoNotUseTheSlotsOfTheDeadReplica) {
  warm_up(kEager, 3);
  kill_first();
  ask(request(kEager));
  report(first_.at(0));
  ask(request(kEager));
  ask(request(kEager));
  run(3 * kRoundTripNs);
  EXPECT_EQ(succeeded_, 3U);
}

TEST_F(ClosedPorts, RepeatedReportsMoveARequestOnce) {
  warm_up(kEager);
  kill_first();
  ask(request(kEager));
  const Envelope refused = first_.at(0);
  for (int i = 0; i < 20; ++i, run(kNsPerMs / 2))
    report(refused);
  EXPECT_EQ(succeeded_, 1U);
  EXPECT_EQ(members_[1].begun, 1U);
}

TEST_F(ClosedPorts, ARetransmittedRequestMovesWhenAllItsCopiesAreRefused) {
  warm_up(kEager);
  kill_first();
  ask(request(kEager));
  run_until_resent();
  report(first_.at(1));
  report(first_.at(0));
  run(3 * kRoundTripNs);
  EXPECT_EQ(succeeded_, 1U);
}

TEST_F(ClosedPorts, ARequestThatRanStaysWhenItsRetransmissionsAreRefused) {
  warm_up(kEager);
  ask(request(kEager));
  run_unheard();
  run_until_resent();
  report(first_.at(1));
  report(first_.at(1));
  expect_failure_without_second_run();
}

TEST_F(ClosedPorts, ALateReportDoesNotMoveARequestWhoseRetransmissionRan) {
  warm_up(kEager);
  world_.cut(1);
  ask(request(kEager));
  run_until_resent();
  run_unheard();
  report(first_.at(0));
  expect_failure_without_second_run();
}

TEST_F(ClosedPorts, ReportsOfOtherDatagramsMoveNothing) {
  warm_up(kEager);
  ask(request(kEager, kBytes));
  run_unheard();
  Envelope guessed = first_.at(0);
  guessed.timestamp_ns.set(guessed.timestamp_ns.get() + 1);
  report(guessed);
  guessed = first_.at(0);
  guessed.destination = world_.id(members_[1].agent);
  report(guessed);
  report(later_.at(0));
  expect_failure_without_second_run();
}

TEST_F(ClosedPorts, AnAcknowledgedRequestStays) {
  warm_up(kEager);
  members_[0].takes_ns = kNever;
  ask(request(kEager));
  run(100 * kNsPerMs);
  kill_first();
  for (const Envelope& refused : std::vector(first_))
    report(refused);
  run(11 * kNsPerSecond);
  EXPECT_EQ(members_[0].begun, 1U);
  EXPECT_EQ(members_[1].begun, 0U);
  EXPECT_EQ(failures_.size(), 1U);
}

TEST_F(ClosedPorts, ARequestRunsOnceIfItsReplicaRestartsOnTheSamePort) {
  warm_up(kEager);
  kill_first();
  ask(request(kEager));
  run(kRoundTripNs);
  world_.start(members_[0].agent);
  run_until_resent();
  run(2 * kRoundTripNs);
  report(first_.at(0));
  run(11 * kNsPerSecond);
  EXPECT_EQ(members_[0].begun + members_[1].begun, succeeded_);
  EXPECT_EQ(succeeded_ + failures_.size(), 1U);
}

TEST_F(ClosedPorts, AMovedRequestDoesNotMoveAgainAndMayHaveBeenDelivered) {
  warm_up(kEager);
  kill_first();
  ask(request(kEager));
  report(first_.at(0));
  run(kRoundTripNs + 1);
  ASSERT_EQ(first_.back().destination, world_.id(members_[1].agent));
  world_.stop(members_[1].agent);
  member(0);
  report(first_.back());
  expect_failure_without_second_run();
  EXPECT_EQ(members_[2].begun, 0U);
}

// In these two tests, the reports are forged, or the network has duplicated the datagram: one copy
// ran, and the other one drew the error.
TEST_F(ClosedPorts, AnOrdinaryRequestStaysEvenIfAllItsCopiesAreRefused) {
  member(0);
  ask(request(kOrdinary));
  run(kRoundTripNs + 1);
  run_unheard();
  member(0);
  report_all_copies();
  expect_failure_without_second_run();
}

TEST_F(ClosedPorts, AnEagerRequestStaysUnlessItsProgramHasOptedIn) {
  reroutes_eager_ = false;
  warm_up(kEager);
  ask(request(kEager));
  run_unheard();
  report_all_copies();
  expect_failure_without_second_run();
}

TEST_F(ClosedPorts, ForgedReportsRunARepeatableRequestAtMostTwice) {
  reroutes_eager_ = false;
  warm_up(kRepeatable);
  member(0);
  ask(request(kRepeatable, kBytes));
  report_all_copies();
  run(kNsPerSecond);
  EXPECT_EQ(succeeded_, 1U);
  EXPECT_EQ(members_[0].begun + members_[1].begun + members_[2].begun, 2U);
}

// Released SDKs check only this length before they take a notice as proof.
TEST_F(ClosedPorts, TheNoticeIsTooShortForReleasedSdks) {
  const ClosedPortNotice notice = make_closed_port_notice({}, Id{{7}}, 1);
  const auto parsed = parse(std::as_bytes(std::span(&notice, 1)));
  ASSERT_TRUE(parsed);
  EXPECT_LT(parsed->payload.size(), kNoticePayloadBytes);
}

TEST_F(ClosedPorts, ForgedReportsRepeatNoOrdinaryOrEagerRequestOfABusyCaller) {
  constexpr std::uint16_t kCalls = 3000;
  world_.weather() = {.loss = 0.002, .twice = 0.1};
  member(0);
  member(0);
  for (std::uint16_t number = 1; number <= kCalls; ++number) {
    ask({.to = capability_, .flags = number % 2 == 0 ? kOrdinary : kEager, .type = number});
    for (; succeeded_ + failures_.size() < number; run(25'000))
      for (const Envelope& refused : std::exchange(first_, {}))
        report(refused);
  }
  EXPECT_EQ(succeeded_, kCalls);
  EXPECT_EQ(members_[0].begun + members_[1].begun, kCalls);
}

}  // namespace
}  // namespace sluice::agentlib
