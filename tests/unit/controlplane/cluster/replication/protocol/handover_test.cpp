// Agents that move between routers.
#include "controlplane/cluster/replication/protocol/handover.hpp"

#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <optional>
#include <random>
#include <utility>
#include <variant>

#include "tests/support/rounds.hpp"
#include "tests/unit/controlplane/cluster/replication/protocol/handover_fixture.hpp"

namespace sluice::replication::handover_test {
namespace {

using Answer = OtherRouters::Answer;
using Router = HandoverRouter;

// ---- an agent registers here -------------------------------------------------------------------

TEST(Handover, AnAgentThatNobodyHasIsFree) {
  Router router;
  EXPECT_FALSE(router.handover.have(kAgent));
  EXPECT_EQ(router.ask(10), Answer::kGiven);
  EXPECT_TRUE(router.sent.empty());
  EXPECT_FALSE(router.handover.has_work());
}

TEST(Handover, TheRouterThatHasTheAgentDecides) {
  Router router;
  router.learn(kOther);
  EXPECT_TRUE(router.handover.have(kAgent));
  for (const bool yes : {true, false}) {
    EXPECT_EQ(router.ask(10), std::nullopt);
    ASSERT_EQ(router.sent.size(), 1u);
    const auto [to, frame] = std::exchange(router.sent, {}).front();
    EXPECT_EQ(to, kOther);
    EXPECT_EQ(frame.take().id(), as_text(kAgent));
    EXPECT_EQ(frame.take().tenant(), kTenant);
    EXPECT_EQ(frame.take().request_ns(), 10u);
    router.answer(10, yes);
    EXPECT_EQ(router.said, yes ? Answer::kGiven : Answer::kOutdated);
    EXPECT_FALSE(router.handover.has_work());
  }
}

TEST(Handover, AnIdOfAnotherTenantOrOfAConfigurationIsNotAskedFor) {
  Router router;
  router.learn(kOther, ClaimKind::kRegistered, kTenant + 1);
  EXPECT_EQ(router.ask(10), Answer::kConflict);
  EXPECT_TRUE(router.handover.is_taken(kAgent, kTenant));
  EXPECT_FALSE(router.handover.is_taken(kAgent, kTenant + 1));
  router.learn(kOther, ClaimKind::kConfigured);
  EXPECT_EQ(router.ask(11), Answer::kConflict);
  EXPECT_TRUE(router.sent.empty());
}

TEST(Handover, ARouterThatDoesNotAnswerIsSilentAfter50Milliseconds) {
  Router router;
  router.learn(kOther);
  EXPECT_EQ(router.ask(10), std::nullopt);
  router.tick();
  router.tick(49 * kNsPerMs);
  EXPECT_EQ(router.said, std::nullopt);
  router.tick(kNsPerMs);
  EXPECT_EQ(router.said, Answer::kSilent);
  EXPECT_FALSE(router.handover.has_work());
  router.answer(10, true);
  EXPECT_EQ(router.said, Answer::kSilent) << "the answer was too late";
}

// An agent that sends one request after the other must get answers, too.
TEST(Handover, EachRequestHasItsOwnAnswer) {
  Router router;
  router.learn(kOther);
  std::vector<std::pair<std::uint64_t, Answer>> answers;
  for (const std::uint64_t request_ns : {10, 11, 12}) {
    router.handover.ask_for(
        {.id = kAgent, .tenant = kTenant, .timestamp_ns = request_ns},
        [&answers, request_ns](Answer answer) { answers.emplace_back(request_ns, answer); });
    router.tick(20 * kNsPerMs);
  }
  router.answer(11, false);
  router.tick(10 * kNsPerMs);
  const std::vector<std::pair<std::uint64_t, Answer>> expected{{11, Answer::kOutdated},
                                                               {10, Answer::kSilent}};
  EXPECT_EQ(answers, expected);
}

// While the cluster believes that the router is alive, it may have accepted a later request.
TEST(Handover, ARouterThatIsDownKeepsNoAgents) {
  Router router;
  router.learn(kOther);
  router.connected = false;
  EXPECT_EQ(router.ask(10), Answer::kSilent);
  router.claims.set_up(kOther, false);
  EXPECT_EQ(router.ask(11), Answer::kGiven);
}

// ---- an agent registers elsewhere --------------------------------------------------------------

TEST(Handover, OnlyALaterRequestGetsTheAgent) {
  Router router;
  router.enroll(10);
  EXPECT_FALSE(router.gives(kOther, 9));
  EXPECT_FALSE(router.gives(kOther, 10)) << "this router has accepted it";
  EXPECT_TRUE(router.gives(kOther, 11));
  EXPECT_TRUE(router.gives(kOther, 11)) << "the answer to a repeated question is the same";
  EXPECT_FALSE(router.gives(kThird, 11)) << "the other router has accepted it";
  EXPECT_TRUE(router.has_agent()) << "until the other router claims it";
}

TEST(Handover, AnAgentThatHasLeftIsGivenToALaterRequest) {
  Router router;
  EXPECT_TRUE(router.gives(kOther, 10));
  router.enroll(11);
  ASSERT_TRUE(router.registry.remove(kAgent, router.now()));
  EXPECT_FALSE(router.gives(kOther, 11));
  EXPECT_TRUE(router.gives(kOther, 12));
  EXPECT_FALSE(router.handover.has_work());
}

TEST(Handover, AConfiguredAgentStays) {
  Router router;
  const auto added = router.registry.add({.id = kAgent,
                                          .name = "a/b/c/d",
                                          .tenant = kTenant,
                                          .endpoint = *parse_endpoint("10.0.0.2:7601"),
                                          .capabilities = {}},
                                         router.now());
  ASSERT_TRUE(added);
  EXPECT_FALSE(router.gives(kOther, 10));
  router.learn(kOther);
  router.tick();
  EXPECT_TRUE(router.has_agent());
  EXPECT_TRUE(router.sent.empty());
  EXPECT_FALSE(router.handover.has_work());
}

// As on one router: the configuration replaces a registration, of whatever tenant.
TEST(Handover, ARegisteredAgentYieldsToAConfigurationElsewhere) {
  for (const std::uint16_t tenant : {kTenant, std::uint16_t{kTenant + 1}}) {
    Router router;
    router.enroll(10);
    router.learn(kOther, ClaimKind::kConfigured, tenant);
    router.tick();
    EXPECT_FALSE(router.has_agent());
    EXPECT_TRUE(router.sent.empty()) << "there is nothing to ask";
    EXPECT_FALSE(router.handover.has_work());
    EXPECT_EQ(router.displaced, 1u);
    EXPECT_EQ(router.handover.counters().displaced, 1u);
    EXPECT_EQ(router.ask(11), Answer::kConflict) << "the agent's next request says why";
  }
}

// Both routers got a registration while they could not tell each other.
TEST(Handover, AnIdBelongsToTheTenantThatHadItFirst) {
  const std::uint32_t registered_s = 1'700'000'000;  // by Router::now()
  for (const std::uint32_t other_s : {registered_s - 1, registered_s + 1}) {
    Router router;
    router.enroll(10);
    router.since_s = other_s - 1;
    router.learn(kOther, ClaimKind::kRegistered, kTenant + 1);
    router.tick();
    EXPECT_EQ(router.has_agent(), other_s > registered_s);
    EXPECT_FALSE(router.handover.has_work());
  }
}

TEST(Handover, BothRoutersLearnWhereTheAgentWasAndIs) {
  Router before;
  before.enroll(10);
  Router after;
  after.learn(kOther);
  after.ask(11);
  before.read_from(after);
  after.read_from(before);
  ASSERT_EQ(after.said, Answer::kGiven);
  ASSERT_EQ(before.moves.size(), 1u);
  ASSERT_EQ(after.moves.size(), 1u);
  EXPECT_EQ(to_string(before.moves[0].here), "10.0.0.2:7601");
  EXPECT_EQ(to_string(before.moves[0].there), "10.0.0.3:7601");
  EXPECT_EQ(after.moves[0].here, before.moves[0].there);
  EXPECT_EQ(after.moves[0].there, before.moves[0].here);
}

TEST(Handover, AGivenAgentLeavesWhenTheOtherRouterClaimsIt) {
  Router router;
  router.enroll(10);
  EXPECT_TRUE(router.gives(kOther, 11));
  router.tick(9 * kNsPerSecond);
  EXPECT_TRUE(router.has_agent());
  router.learn(kOther);
  router.tick();
  EXPECT_FALSE(router.has_agent());
  EXPECT_TRUE(router.sent.empty()) << "there is nothing to ask";
  EXPECT_TRUE(router.gives(kOther, 11)) << "the other router may not have heard of it";
  router.tick(kNsPerSecond);
  EXPECT_FALSE(router.handover.has_work());
}

TEST(Handover, AGivenAgentStaysIfNobodyClaimsIt) {
  Router router;
  router.enroll(10);
  EXPECT_TRUE(router.gives(kOther, 11));
  router.tick();
  EXPECT_TRUE(router.handover.has_work());
  router.tick(10 * kNsPerSecond);
  EXPECT_TRUE(router.has_agent());
  EXPECT_FALSE(router.handover.has_work());
}

TEST(Handover, AGivenAgentStaysIfItHasComeBack) {
  Router router;
  router.enroll(10);
  EXPECT_TRUE(router.gives(kOther, 11));
  router.enroll(12);
  router.learn(kOther);
  router.tick();
  EXPECT_TRUE(router.has_agent());
  ASSERT_EQ(router.sent.size(), 1u);
  EXPECT_EQ(router.sent.front().second.take().request_ns(), 12u);
}

// ---- an agent with a standby -------------------------------------------------------------------

TEST(Handover, AStandbyStaysWhenItsFirstRouterChanges) {
  Router router;
  router.enroll(10, kTenant, true);
  EXPECT_TRUE(router.gives(kOther, 9)) << "the agent sends its standby registration afterwards";
  EXPECT_TRUE(router.gives(kThird, 11));
  router.learn(kOther);
  router.tick();
  EXPECT_TRUE(router.has_agent());
  EXPECT_TRUE(router.sent.empty());
  EXPECT_FALSE(router.handover.has_work());
}

TEST(Handover, AStandbyElsewhereIsNoRival) {
  Router router;
  router.enroll(10);
  router.learn(kOther, ClaimKind::kStandby);
  router.tick();
  EXPECT_TRUE(router.has_agent());
  EXPECT_TRUE(router.sent.empty());
  EXPECT_FALSE(router.handover.has_work());
}

// ---- two routers have the same agent -----------------------------------------------------------

// The agent registered at both while they could not ask each other, last at `late_`.
class TwoRouters : public ::testing::Test {
 protected:
  TwoRouters() {
    early_.enroll(10);
    late_.enroll(20);
  }
  void exchange_claims() {
    early_.learn_from_other(late_.claims_it());
    late_.learn_from_other(early_.claims_it());
  }
  void finish() {
    for (int i = 0; i < 5; ++i) {
      early_.tick(10 * kNsPerMs);
      late_.tick(10 * kNsPerMs);
      early_.read_from(late_);
      late_.read_from(early_);
      exchange_claims();
    }
    EXPECT_FALSE(early_.has_agent());
    EXPECT_TRUE(late_.has_agent());
    early_.tick(kNsPerSecond);
    late_.tick(kNsPerSecond);
    EXPECT_FALSE(early_.handover.has_work());
    EXPECT_FALSE(late_.handover.has_work());
  }

  Router early_;
  Router late_;
};

TEST_F(TwoRouters, TheLaterRequestKeepsTheAgent) {
  exchange_claims();
  finish();
}

TEST_F(TwoRouters, WhicheverAsksFirst) {
  late_.learn(kOther);
  late_.tick();
  early_.read_from(late_);
  late_.read_from(early_);
  EXPECT_TRUE(early_.has_agent()) << "it does not know yet that the other router has it";
  finish();
}

// A claim can change while its agent is contested; the question is then asked again.
TEST_F(TwoRouters, ARepeatedQuestionLosesNothing) {
  exchange_claims();
  late_.tick();
  early_.read_from(late_);
  exchange_claims();
  late_.tick();
  early_.read_from(late_);
  finish();
}

TEST_F(TwoRouters, AnAnswerIsAboutTheRequestInTheQuestion) {
  early_.learn(kOther);
  early_.tick();
  late_.read_from(early_);
  early_.enroll(30);
  early_.read_from(late_);
  EXPECT_TRUE(early_.has_agent());
}

TEST_F(TwoRouters, AskAgainAfterASecond) {
  early_.learn(kOther);
  early_.tick();
  EXPECT_EQ(std::exchange(early_.sent, {}).size(), 1u);
  early_.tick(999 * kNsPerMs);
  EXPECT_TRUE(early_.sent.empty());
  early_.tick(kNsPerMs);
  EXPECT_EQ(early_.sent.size(), 1u);
}

// The other router had given the agent up, and the agent registered there again before the answer
// came.
TEST(Handover, ARouterThatStillClaimsAGivenAgentIsAskedAgain) {
  Router router;
  router.enroll(10);
  router.learn(kOther);
  router.tick();
  router.answer(10, true);
  EXPECT_TRUE(router.has_agent());
  router.sent.clear();
  router.tick(kNsPerSecond);
  ASSERT_EQ(router.sent.size(), 1u);
  router.answer(10, false);
  EXPECT_FALSE(router.has_agent());
}

// The agents of a failed router register elsewhere, and its claims stay for an hour.
TEST_F(TwoRouters, ARouterThatIsDownIsNotAskedAgain) {
  late_.connected = false;
  late_.learn(kOther);
  late_.tick();
  EXPECT_TRUE(late_.handover.has_work()) << "the connection may come back";
  late_.claims.set_up(kOther, false);
  late_.tick(kNsPerSecond);
  EXPECT_FALSE(late_.handover.has_work());
  EXPECT_TRUE(late_.has_agent());
}

// Neither router's claim changes after that, so nothing else would show the conflict.
TEST_F(TwoRouters, AConflictIsSettledWhenTheConnectionIsBack) {
  exchange_claims();
  const auto connect = [&](bool on) {
    for (Router* router : {&early_, &late_}) {
      router->connected = on;
      router->claims.set_up(kOther, on);
    }
  };
  connect(false);
  early_.tick();
  late_.tick();
  EXPECT_FALSE(early_.handover.has_work() || late_.handover.has_work());
  connect(true);
  early_.handover.resume(kOther);
  late_.handover.resume(kOther);
  for (int i = 0; i < 3; ++i) {
    early_.tick(10 * kNsPerMs);
    late_.tick(10 * kNsPerMs);
    early_.read_from(late_);
    late_.read_from(early_);
  }
  EXPECT_FALSE(early_.has_agent());
  EXPECT_TRUE(late_.has_agent());
}

// ---- everything at random ----------------------------------------------------------------------

// An agent registers now here, now there, and sometimes as standby at the router that it left,
// while the connection between the two comes and goes. News arrive in order, but frames are handled
// a little later than the claims around them.
class RandomMoves {
 public:
  explicit RandomMoves(std::uint64_t seed) : random_(seed) {}

  void run(int steps) {
    for (int i = 0; i < steps; ++i) {
      const std::size_t at = below(2);
      const std::size_t what = below(21);
      if (what == 0) request(at);
      if (what == 1) connect(below(4) > 0);
      if (what >= 2 && what < 6) sides_[at].router.tick(below(20) * kNsPerMs);
      if (what >= 6 && what < 11) publish(at);
      if (what >= 11 && what < 16) read(at);
      if (what >= 16) handle(at);
      send(at);
    }
  }
  // The agent is quiet until all is settled.
  void finish() {
    connect(true);
    for (std::size_t i = 0; i < 800; ++i) {
      const std::size_t at = i % 2;
      sides_[at].router.tick(50 * kNsPerMs);
      publish(at);
      while (!sides_[at].incoming.empty())
        read(at);
      handle(at);
      send(at);
    }
  }
  std::optional<ClaimKind> claimed_by(std::size_t at) const {
    return sides_[at].router.claims_it();
  }
  // The router that accepted the agent's last request, if any did.
  std::optional<std::size_t> owner() const { return owner_; }

 private:
  struct Side {
    Router router;
    std::deque<std::variant<std::optional<ClaimKind>, Frame>> incoming;  // the other one's claim
    std::deque<Frame> frames;  // read, but not handled yet
  };

  std::size_t below(std::size_t bound) { return random_() % bound; }

  void request(std::size_t at) {
    Router& router = sides_[at].router;
    const std::uint64_t request_ns = ++last_request_ns_;
    // It chooses a standby when its last normal registration has been accepted.
    if (owner_ && owner_ != at && accepted_ns_ == normal_request_ns_ && below(3) == 0) {
      router.enroll(request_ns, kTenant, true);
      return;
    }
    normal_request_ns_ = request_ns;
    if (router.claims_it() == ClaimKind::kRegistered) return enroll(at, request_ns);
    router.handover.ask_for({.id = kAgent, .tenant = kTenant, .timestamp_ns = request_ns},
                            [this, at, request_ns](Answer answer) {
                              if (answer != Answer::kOutdated) enroll(at, request_ns);
                            });
  }
  void enroll(std::size_t at, std::uint64_t request_ns) {
    if (!sides_[at].router.enroll(request_ns) || request_ns < accepted_ns_) return;
    accepted_ns_ = request_ns;
    owner_ = at;
  }
  void connect(bool on) {
    for (Side& side : sides_) {
      if (std::exchange(side.router.connected, on) == on) continue;
      side.router.has_news = true;
      side.incoming.clear();
    }
  }
  void send(std::size_t from) {
    for (auto& [to, frame] : std::exchange(sides_[from].router.sent, {}))
      sides_[1 - from].incoming.emplace_back(std::move(frame));
  }
  void publish(std::size_t from) {
    Router& router = sides_[from].router;
    send(from);
    if (!router.connected || !std::exchange(router.has_news, false)) return;
    sides_[1 - from].incoming.emplace_back(router.claims_it());
  }
  void read(std::size_t at) {
    Side& side = sides_[at];
    if (side.incoming.empty()) return;
    const auto news = std::move(side.incoming.front());
    side.incoming.pop_front();
    if (const auto* frame = std::get_if<Frame>(&news)) return side.frames.push_back(*frame);
    side.router.learn_from_other(std::get<std::optional<ClaimKind>>(news));
  }
  void handle(std::size_t at) {
    for (const Frame& frame : std::exchange(sides_[at].frames, {}))
      sides_[at].router.receive(frame);
  }

  std::mt19937_64 random_;
  std::array<Side, 2> sides_;
  std::uint64_t last_request_ns_ = 0;
  std::uint64_t normal_request_ns_ = 0;  // the last one that was no standby registration
  std::uint64_t accepted_ns_ = 0;
  std::optional<std::size_t> owner_;
};

TEST(Handover, AfterAnyMovesTheAgentIsWhereItsLastRequestWas) {
  for (std::uint64_t seed = 0; seed < test::rounds(2000U); ++seed) {
    SCOPED_TRACE(seed);
    RandomMoves moves(seed);
    moves.run(seed % 2 == 0 ? 60 : 600);
    moves.finish();
    if (!moves.owner()) continue;
    ASSERT_EQ(moves.claimed_by(*moves.owner()), ClaimKind::kRegistered);
    ASSERT_NE(moves.claimed_by(1 - *moves.owner()), ClaimKind::kRegistered);
  }
}

TEST(Handover, QueriesDuringAMoveDoNotKeepTheAgent) {
  Router router;
  const auto query = [&](std::uint64_t request_ns) {
    const controlplane::Requester who{
        .id = kAgent, .tenant = kTenant, .endpoint = {}, .timestamp_ns = request_ns};
    return router.registry.leases.note_request(who, router.now()).has_value();
  };
  ASSERT_TRUE(router.enroll(10));
  ASSERT_TRUE(query(30));
  EXPECT_FALSE(router.gives(kOther, 10)) << "a replayed registration";
  EXPECT_TRUE(router.gives(kOther, 20));
  EXPECT_FALSE(router.gives(kThird, 20));
  EXPECT_FALSE(query(30)) << "a replayed query";
  EXPECT_TRUE(query(40));
  router.learn(kOther);
  router.tick();
  EXPECT_FALSE(router.has_agent());
}

TEST(Handover, AFailoverIsNoSignOfASecondProgram) {
  Router before;
  Router after;
  ASSERT_TRUE(before.enroll(10));
  after.learn(kOther);
  after.handover.ask_for(
      {.id = kAgent, .tenant = kTenant, .endpoint = {}, .timestamp_ns = 20, .is_arriving = true},
      [&](Answer answer) { after.said = answer; });
  before.read_from(after);
  after.read_from(before);
  EXPECT_EQ(after.said, Answer::kGiven);
  EXPECT_EQ(before.moves.size() + after.moves.size(), 0U);
}

TEST(Handover, ABusyRouterExtendsTheOverlapWithinALimit) {
  const auto overlap_ms = [](int busy_ms) {
    Router before;
    Router after;
    int ms = 0;
    before.handover.set_barrier([&](std::uint64_t) { return ms >= busy_ms; });
    EXPECT_TRUE(before.enroll(10));
    after.learn(kOther);
    after.handover.ask_for(
        {.id = kAgent, .tenant = kTenant, .endpoint = {}, .timestamp_ns = 20, .is_arriving = true},
        [](Answer) {});
    before.read_from(after);
    before.learn(kOther);
    for (; before.handover.is_handing_over(kAgent) && ms < 9000; ++ms)
      before.tick(kNsPerMs);
    EXPECT_FALSE(before.has_agent());
    return ms;
  };
  EXPECT_NEAR(overlap_ms(0), 250, 10);
  EXPECT_NEAR(overlap_ms(600), 790, 10);
  EXPECT_NEAR(overlap_ms(3000), 3190, 10);
  EXPECT_NEAR(overlap_ms(9000), 4190, 10);
}

}  // namespace
}  // namespace sluice::replication::handover_test
