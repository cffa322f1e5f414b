// A session whose clock, address and routers change, against a model of the routers in virtual
// time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <set>

#include "sdk/core/session/session.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/protobuf.hpp"
#include "tests/unit/include/sdk/model_router.hpp"

namespace sluice::agentlib {
namespace {

using router_model::fields;
using router_model::ModelRouter;
using router_model::text_of;

constexpr std::uint64_t kMs = kNsPerMs;
constexpr std::int64_t kS = kNsPerSecond;
constexpr std::uint64_t kEpochNs = 1'700'000'000 * kNsPerSecond;

class SessionChangesTest : public ::testing::Test {
 protected:
  void start(const char* routers = "10.0.0.1") {
    Identity identity;
    EXPECT_TRUE(set_identity(identity, "name", "acme/test/agent/1"));
    EXPECT_TRUE(set_identity(identity, "tenant", "1"));
    EXPECT_TRUE(set_identity(identity, "routers", routers));
    ASSERT_TRUE(check_identity(identity));
    session_.emplace(identity, 1472);
    run(100 * kMs);
  }
  void run(std::uint64_t ns) {
    for (const std::uint64_t end = now_ns_ + ns; now_ns_ < end; now_ns_ += kMs) {
      while (session_->next_ns() <= now_ns_) {
        const auto request = session_->next({now_ns_, time(clock_ns_)});
        if (!request) break;
        EXPECT_LE(request->bytes.size(), 1472U);
        if (lose_every_ == 0 || ++requests_ % lose_every_ != 0) take(*request);
      }
      ASSERT_GT(session_->next_ns(), now_ns_) << "the session would spin";
      was_refused_ = was_refused_ || session_->error();
    }
  }
  std::uint64_t time(std::int64_t offset_ns) const {
    return kEpochNs + now_ns_ + static_cast<std::uint64_t>(offset_ns);
  }
  void take(const Session::Request& request) {
    ModelRouter& router = routers_.at(request.router);
    Envelope e = load<Envelope>(request.bytes.data());
    if (!router.is_up) return;
    if (request.is_echo) {
      ++router.echoes;
      if (router.port == port_) return session_->input(request.router, e, {}, now_ns_);
      if (router.guards) deny();
      return;
    }
    if (e.type == std::to_underlying(MessageType::kHeartbeat)) {
      if (!router.is_slow)
        session_->input(request.router, make_heartbeat_reply(e, {}, {}, time(0)), {}, now_ns_);
      return;
    }
    const bool registers = e.type == std::to_underlying(MessageType::kRegister);
    const std::string_view body =
        fields(std::string_view(request.bytes).substr(kEnvelopeBytes), 1).at(0).bytes;
    const std::string reply = answer(router, registers, e.timestamp_ns.get(), body);
    e.type =
        std::to_underlying(registers ? MessageType::kRegisterReply : MessageType::kResolveReply);
    e.timestamp_ns.set(time(router.clock_ns));
    if (!router.is_slow) session_->input(request.router, e, reply, now_ns_, kSource);
  }
  std::string answer(ModelRouter& router, bool registers, std::uint64_t sent,
                     std::string_view body) {
    const std::uint64_t here = time(router.clock_ns);
    if (sent > here + 30 * kS || sent < here - 30 * kS) {
      return ProtobufWriter().number(1, 4).bytes(2, "the clocks differ").take();
    }
    if (sent <= router.accepted_ns && router.accepted_ns <= here + 30 * kS) {
      return ProtobufWriter()
          .number(1, 4)
          .fixed64(12, router.is_old ? 0 : router.accepted_ns)
          .take();
    }
    router.accepted_ns = sent;
    if (!registers) return router.search(body);
    ++router.registrations;
    router.port = port_;
    router.expects_move = router.expects_move || !fields(body, 11).empty();
    router.incarnation = fields(body, 6).at(0).value;
    ProtobufWriter reply;
    reply.number(4, heartbeat_s_).number(8, fields(body, 5).size());
    if (!router.is_old) {
      reply.bytes(9, std::string(text_of(kSource.address)).append(text_of(Big16(port_))));
    }
    reply.number(7, router.is_leaving)
        .number(23, router.allows_failback)
        .number(24, router.is_alone)
        .number(25, router.pins);
    if (fields(body, 5).empty()) router.claimed_ns = sent;
    if (router.issues_tickets) reply.bytes(14, std::string(sizeof(Ticket), 't')).number(15, 600);
    if (seen_to_) reply.bytes(13, text_of(*seen_to_));
    if (!router.is_reading_store) reply.bytes(20, router.change_selectors(body));
    return reply.take();
  }
  void deny() {
    Envelope about{};
    about.source = session_->identity().id;
    Envelope notice{};
    notice.type = std::to_underlying(MessageType::kNotice);
    notice.reason = std::to_underlying(NoticeReason::kSourceDenied);
    session_->input(0, notice, text_of(about), now_ns_);
  }

  Selectors::Outcome finish(Selectors::OperationId job) {
    for (int i = 0; i < 3000; ++i, run(10 * kMs))
      if (auto outcome = session_->selectors().pop_outcome(job)) return *outcome;
    return fail(ErrorCode::kInternal, "the job never ended");
  }
  Selectors::OperationId want(int first, int last, std::uint64_t deadline_ns = UINT64_MAX) {
    return session_->selectors().change({.add = texts(first, last), .remove = {}}, deadline_ns,
                                        now_ns_);
  }
  Selectors::OperationId search() {
    return session_->selectors().search({Id{{1}}}, UINT64_MAX, now_ns_);
  }
  std::vector<std::string> texts(int first, int last) const {
    std::vector<std::string> all;
    for (int i = first; i < last; ++i)
      all.push_back("order.customer=" + std::to_string(i) + padding_);
    return all;
  }

  const Endpoint kSource = *parse_endpoint("10.0.0.9:4000");
  std::uint16_t port_ = 4000;  // as the routers see it
  std::optional<IpAddress> seen_to_;
  std::array<ModelRouter, 2> routers_;
  std::optional<Session> session_;
  std::uint64_t now_ns_ = kNsPerSecond;
  std::int64_t clock_ns_ = 0;  // by which the agent's clock is wrong
  std::uint64_t heartbeat_s_ = 1;
  bool was_refused_ = false;
  int lose_every_ = 0;
  int requests_ = 0;
  std::string padding_;  // makes a few selectors need many parts
};

// Of two routers that have accepted an agent, the one with the later registration keeps it.
TEST_F(SessionChangesTest, ItsFirstRouterHasTheLatestRegistrationAfterAnAbandonedFailover) {
  for (std::uint64_t slow_ms = 2000; slow_ms < 8000; slow_ms += 250) {
    routers_ = {};
    routers_[0].issues_tickets = routers_[1].issues_tickets = true;
    start("10.0.0.1, 10.0.0.2");
    routers_[0].is_slow = routers_[1].is_slow = true;
    run(slow_ms * kMs);
    routers_[0].is_slow = false;
    run(5 * kS);
    EXPECT_GT(routers_[0].claimed_ns, routers_[1].claimed_ns) << slow_ms;
    const int registrations = routers_[0].registrations;
    run(3 * kS);
    EXPECT_EQ(routers_[0].registrations, registrations) << "short heartbeats suffice again";
  }
}

// ---- clocks

TEST_F(SessionChangesTest, IsBackSoonAfterItsClockWasCorrected) {
  for (const bool is_old : {false, true}) {
    for (const std::int64_t step_ns : {3600 * kS, -3600 * kS, 35 * kS}) {
      routers_[0] = {.is_old = is_old, .selectors = {}};
      start();
      clock_ns_ = step_ns;
      run(40 * kS);
      EXPECT_FALSE(session_->is_registered());
      clock_ns_ = 0;
      run(2100 * kMs);
      EXPECT_TRUE(session_->is_registered()) << step_ns;
    }
  }
}

TEST_F(SessionChangesTest, ALongLeaseDoesNotDelayTheReturn) {
  heartbeat_s_ = 60;
  start();
  routers_[0].clock_ns = -3600 * kS;
  run(200 * kS);
  ASSERT_FALSE(session_->is_registered());
  routers_[0].clock_ns = 0;
  run(2100 * kMs);
  EXPECT_TRUE(session_->is_registered());
}

TEST_F(SessionChangesTest, ANewProgramGoesOnFromTheTimeOfOneWhoseClockWasAhead) {
  clock_ns_ = 25 * kS;
  start();
  const std::uint64_t accepted_ns = routers_[0].accepted_ns;
  clock_ns_ = 0;
  start();
  EXPECT_TRUE(session_->is_registered());
  EXPECT_FALSE(was_refused_);
  EXPECT_GT(session_->last_request_ns(), accepted_ns);
}

TEST_F(SessionChangesTest, NoticesNothingWhenBothClocksAreSetBack) {
  for (const std::int64_t step_ns : {3600 * kS, 31 * kS, 20 * kS}) {
    routers_[0] = {.clock_ns = clock_ns_ = step_ns, .selectors = {}};
    start();
    routers_[0].clock_ns = clock_ns_ = 0;
    const int before = routers_[0].registrations;
    run(5 * kS);
    EXPECT_GE(routers_[0].registrations, before + 4);
    EXPECT_FALSE(was_refused_) << step_ns;
  }
}

TEST_F(SessionChangesTest, NoReplyMakesItSignATimeFarAhead) {
  start();
  Envelope e{};
  e.type = std::to_underlying(MessageType::kRegisterReply);
  e.timestamp_ns.set(time(3600 * kS));
  session_->input(0, e, ProtobufWriter().number(1, 4).fixed64(12, time(3600 * kS)).take(), now_ns_);
  run(3 * kS);
  EXPECT_LE(session_->last_request_ns(), time(0));
  EXPECT_TRUE(session_->is_registered());
}

// ---- NAT

TEST_F(SessionChangesTest, RegistersAtOnceWhenDeniedButAtMostFiveTimesASecond) {
  heartbeat_s_ = 1000;
  start();
  const std::uint64_t incarnation = routers_[0].incarnation;
  port_ = 5000;
  deny();
  run(kMs);
  EXPECT_EQ(routers_[0].port, 5000);
  EXPECT_EQ(routers_[0].incarnation, incarnation);
  EXPECT_TRUE(session_->take_repaired());
  for (int i = 0; i < 1000; ++i, run(kMs))
    deny();
  EXPECT_EQ(routers_[0].registrations, 2 + 5);
}

TEST_F(SessionChangesTest, AnIdleAgentFindsALostMappingWithAndWithoutSourceGuard) {
  heartbeat_s_ = 1000;
  for (const bool guards : {true, false}) {
    routers_[0] = {.guards = guards, .selectors = {}};
    port_ = 5000;
    start();
    run(60 * kS);
    EXPECT_EQ(routers_[0].echoes, 12);
    EXPECT_EQ(routers_[0].registrations, 1);
    port_ = 5001;
    run(5800 * kMs);
    EXPECT_EQ(routers_[0].port, 5001);
  }
}

TEST_F(SessionChangesTest, SendsEchoesOnlyBehindNatAndInSilence) {
  heartbeat_s_ = 1000;
  start();
  run(20 * kS);
  EXPECT_EQ(routers_[0].echoes, 0);
  seen_to_ = parse_ip("192.168.0.1");
  start();
  for (int i = 0; i < 20; ++i, run(kS))
    session_->heard(0, now_ns_);
  EXPECT_EQ(routers_[0].echoes, 0);
  run(5 * kS);
  EXPECT_EQ(routers_[0].echoes, 1);
}

TEST_F(SessionChangesTest, KeepsTheMappingToTheStandbyRouter) {
  heartbeat_s_ = 1000;
  port_ = 5000;
  start("10.0.0.1,10.0.0.2");
  run(60 * kS);
  EXPECT_EQ(routers_[1].registrations, 3);
}

TEST_F(SessionChangesTest, AChangeJustBeforeTheStandbyRoutersReplyReachesItAtOnce) {
  start("10.0.0.1,10.0.0.2");
  session_->renew(now_ns_);
  std::vector<Session::Request> in_flight;
  while (auto request = session_->next({now_ns_, time(0)}))
    in_flight.push_back(std::move(*request));
  ASSERT_EQ(in_flight.size(), 2U);
  session_->renew(now_ns_);
  for (const auto& request : in_flight)
    take(request);
  const auto before = routers_[1].registrations;
  run(100 * kMs);
  EXPECT_EQ(routers_[1].registrations, before + 1);
}

// ---- selectors

TEST_F(SessionChangesTest, ManySelectorsArriveThoughRequestsAreLost) {
  start();
  lose_every_ = 3;
  const auto first = want(0, 1000);
  const auto second = want(1000, 1001);
  EXPECT_TRUE(finish(second) && finish(first));
  EXPECT_THAT(routers_[0].selectors, testing::UnorderedElementsAreArray(texts(0, 1001)));
}

TEST_F(SessionChangesTest, ARefusedChangeIsUndoneWholeAndAlone) {
  routers_[0].most_selectors = 500;
  start();
  const std::array jobs{want(0, 10), want(10, 1000), want(2000, 2001)};
  EXPECT_TRUE(finish(jobs[0]));
  EXPECT_EQ(finish(jobs[1]).error().code(), ErrorCode::kExhausted);
  EXPECT_TRUE(finish(jobs[2]));
  EXPECT_EQ(routers_[0].selectors.size(), 11U);
}

TEST_F(SessionChangesTest, SelectorsReturnAtARouterThatHasLostThem) {
  start();
  ASSERT_TRUE(finish(want(0, 300)));
  routers_[0].selectors = {"left=over"};
  run(1100 * kMs);
  EXPECT_THAT(routers_[0].selectors, testing::UnorderedElementsAreArray(texts(0, 300)));
}

TEST_F(SessionChangesTest, LostSelectorsReturnSoonAfterTheRouterHasReadItsStore) {
  heartbeat_s_ = 1000;
  ModelRouter& router = routers_[0];
  router.issues_tickets = true;
  start();
  ASSERT_TRUE(finish(want(0, 300)));
  for (const auto& [reading_s, limit_s] : {std::pair{60U, 8U}, {1U, 1U}}) {
    router.selectors.clear();
    router.registrations = 0;
    router.is_reading_store = true;
    session_->renew(now_ns_);
    run(reading_s * kNsPerSecond);
    EXPECT_LT(router.registrations, 15);
    router.is_reading_store = false;
    run(limit_s * kNsPerSecond);
    EXPECT_EQ(router.selectors.size(), 300U) << reading_s;
  }
}

TEST_F(SessionChangesTest, TheSelectorsOfAnIdleAgentFollowAFailover) {
  heartbeat_s_ = 1000;
  start("10.0.0.1,10.0.0.2");
  ASSERT_TRUE(finish(want(0, 300)));
  routers_[0].is_up = false;
  run(3500 * kMs);
  EXPECT_EQ(routers_[1].selectors, routers_[0].selectors);
}

class FailbackTest : public SessionChangesTest {
 protected:
  void SetUp() override {
    heartbeat_s_ = 1;
    routers_[0].allows_failback = routers_[1].allows_failback = true;
    routers_[0].is_up = false;
    start("10.0.0.1,10.0.0.2");
    run(5 * kS);
    routers_[0].is_up = true;
  }
  std::size_t router_later() {
    run(10 * kS);
    return session_->router();
  }
};

TEST_F(FailbackTest, AnAgentReturnsOnceItsRouterHasACluster) {
  routers_[0].is_alone = true;
  EXPECT_EQ(router_later(), 1U);
  routers_[0].is_alone = false;
  EXPECT_EQ(router_later(), 0U);
}

TEST_F(FailbackTest, ALoneRouterIsBetterThanOneThatLeaves) {
  routers_[0].is_up = false;
  routers_[0].is_alone = routers_[1].is_leaving = true;
  EXPECT_EQ(router_later(), 1U);
  routers_[0].is_up = true;
  EXPECT_EQ(router_later(), 0U);
}

TEST_F(FailbackTest, ASubscriberReturnsOnlyWhenItsSelectorsAreThere) {
  ASSERT_TRUE(finish(want(0, 400)));
  lose_every_ = 4;
  for (int ms = 0; ms < 20'000 && session_->router() != 0; ++ms)
    run(kMs);
  EXPECT_EQ(session_->router(), 0U);
  EXPECT_EQ(routers_[0].selectors.size(), 400U);
}

TEST_F(FailbackTest, ASubscriberReturnsEvenIfTheCopyTakesManyHeartbeats) {
  ASSERT_TRUE(finish(want(0, 3000)));
  lose_every_ = 3;
  for (int ms = 0; ms < 20'000 && session_->router() != 0; ++ms)
    run(kMs);
  EXPECT_EQ(routers_[0].selectors.size(), 3000U);
  EXPECT_EQ(router_later(), 0U);
  EXPECT_EQ(session_->selectors().pop_gaps(), 0U);
}

TEST_F(FailbackTest, ASubscriberMovesToARouterThatRefusesItsSelectorsOnlyIfItMust) {
  ASSERT_TRUE(finish(want(0, 400)));
  routers_[0].most_selectors = 399;
  EXPECT_EQ(router_later(), 1U);
  routers_[1].is_leaving = true;
  EXPECT_EQ(router_later(), 0U);
}

TEST_F(FailbackTest, AnAgentStaysWithTheSelectorsOfAnOperator) {
  routers_[1].pins = true;
  EXPECT_EQ(router_later(), 1U);
}

TEST_F(SessionChangesTest, JobsGoOnAtTheNextRouter) {
  start("10.0.0.1,10.0.0.2");
  ASSERT_TRUE(finish(want(0, 300)));
  routers_[0].is_up = false;
  const auto change = want(300, 400);
  const auto found = finish(search());
  ASSERT_TRUE(found);
  EXPECT_EQ(found->agents.size(), 3U);
  EXPECT_TRUE(finish(change));
  EXPECT_EQ(routers_[1].selectors.size(), 400U);
}

TEST_F(SessionChangesTest, ARouterWithALowerLimitIsReportedAndGetsThemWhenTheyFit) {
  start("10.0.0.1,10.0.0.2");
  ASSERT_TRUE(finish(want(0, 300)));
  routers_[0].is_up = false;
  routers_[1].most_selectors = 200;
  run(20 * kS);
  EXPECT_TRUE(session_->selectors().pop_problem());
  run(20 * kS);
  EXPECT_FALSE(session_->selectors().pop_problem());
  EXPECT_TRUE(finish(
      session_->selectors().change({.add = {}, .remove = texts(200, 300)}, UINT64_MAX, now_ns_)));
  EXPECT_THAT(routers_[1].selectors, testing::UnorderedElementsAreArray(texts(0, 200)));
}

TEST_F(SessionChangesTest, JobsEndWithoutARouterAndLeaveNothingBehind) {
  start();
  routers_[0].is_up = false;
  const std::uint64_t began_ns = now_ns_;
  const auto patient = search();
  EXPECT_EQ(finish(want(0, 3, now_ns_ + kS)).error().code(), ErrorCode::kTimeout);
  EXPECT_LT(now_ns_, began_ns + 1100 * kMs);
  EXPECT_EQ(finish(patient).error().code(), ErrorCode::kTimeout);
  routers_[0].is_up = true;
  run(5 * kS);
  EXPECT_TRUE(session_->is_registered() && routers_[0].selectors.empty());
}

TEST_F(SessionChangesTest, ASearchWaitsForARouterThatIsNotReady) {
  routers_[0].not_ready = 3;
  start();
  EXPECT_TRUE(finish(search()));
  routers_[0].not_ready = 1000;
  EXPECT_THAT(finish(search()).error().message(), testing::HasSubstr("not ready"));
}

TEST_F(SessionChangesTest, ASelectorMustFitBesideTheCapabilities) {
  start();
  for (int i = 0; i < 6; ++i)
    ASSERT_TRUE(session_->serve(std::to_string(i) + std::string(200, 'x'), now_ns_));
  const auto job = session_->selectors().change(
      {.add = {"a=" + std::string(400, 'x')}, .remove = {}}, UINT64_MAX, now_ns_);
  EXPECT_THAT(finish(job).error().message(), testing::HasSubstr("does not fit"));
  EXPECT_TRUE(finish(want(0, 20)));
  EXPECT_EQ(routers_[0].selectors.size(), 20U);
}

// ---- gaps in subscriptions

class SubscriberTest : public SessionChangesTest {
 protected:
  void SetUp() override {
    padding_.assign(195, 'x');
    start("10.0.0.1,10.0.0.2");
    ASSERT_TRUE(finish(want(0, 300)));
  }
  void begin_slow_drain() {
    routers_[0].is_leaving = true;
    lose_every_ = 3;
    run(2 * kS);
    ASSERT_FALSE(routers_[1].selectors.empty());
  }
  void expect_move_without_gap() {
    for (int ms = 0; ms < 30'000; ++ms, run(kMs))
      ASSERT_GE(routers_.at(session_->router()).selectors.size(), 300U) << ms;
    EXPECT_EQ(session_->router(), 1U);
    EXPECT_EQ(gaps_later(), 0U);
  }
  std::uint64_t gaps_later() {
    run(30 * kS);
    return session_->selectors().pop_gaps();
  }
};

TEST_F(SubscriberTest, RenewsItsLeaseAtADrainingRouterUntilTheCopyIsComplete) {
  begin_slow_drain();
  const int registrations = routers_[0].registrations;
  run(2 * kS);
  EXPECT_GT(routers_[0].registrations, registrations);
  EXPECT_TRUE(routers_[0].expects_move);
  expect_move_without_gap();
}

TEST_F(SubscriberTest, TakesAlongWhatItChangesDuringTheCopy) {
  begin_slow_drain();
  ASSERT_TRUE(finish(want(300, 310)));
  EXPECT_EQ(session_->router(), 0U);
  session_->selectors().change({.add = {}, .remove = texts(0, 5)}, UINT64_MAX, now_ns_);
  const auto unfinished = want(310, 900);
  expect_move_without_gap();
  EXPECT_TRUE(finish(unfinished));
  const auto all = texts(5, 900);
  EXPECT_EQ(routers_[1].selectors, std::set(all.begin(), all.end()));
}

TEST_F(SubscriberTest, WaitsForANextRouterThatIsSilent) {
  routers_[1].is_up = false;
  routers_[0].is_leaving = true;
  run(9 * kS);
  EXPECT_FALSE(routers_[0].expects_move);
  routers_[1].is_up = true;
  expect_move_without_gap();
}

TEST_F(SubscriberTest, CopiesItsSelectorsWhenItsRouterIsNoLongerListed) {
  lose_every_ = 3;
  session_->set_routers(
      {.routers = session_->identity().routers, .before = {0, 1}, .leaves_first = true}, now_ns_);
  expect_move_without_gap();
}

TEST_F(SubscriberTest, CountsAnExpiredLeaseOnceItsSelectorsAreBack) {
  routers_[0].selectors.clear();
  lose_every_ = 3;
  run(2 * kS);
  EXPECT_EQ(session_->selectors().pop_gaps(), 0U);
  EXPECT_EQ(gaps_later(), 1U);
  routers_[0].selectors.clear();
  EXPECT_TRUE(finish(want(300, 301)));
  EXPECT_EQ(gaps_later(), 1U) << "the answer to a change has shown the loss";
}

TEST_F(SubscriberTest, CountsAFailoverEvenIfTheNextRouterHasItsSelectors) {
  routers_[1].selectors = routers_[0].selectors;
  routers_[0].is_up = false;
  EXPECT_EQ(gaps_later(), 1U);
}

TEST_F(SubscriberTest, CountsACrashDuringTheCopy) {
  begin_slow_drain();
  routers_[0].is_up = false;
  EXPECT_EQ(gaps_later(), 1U);
  EXPECT_EQ(routers_[1].selectors.size(), 300U);
}

TEST_F(SubscriberTest, CountsOnceThatItsSelectorsAreRefused) {
  routers_[1].most_selectors = 10;
  routers_[0].is_leaving = true;
  EXPECT_EQ(gaps_later(), 1U);
}

TEST_F(SubscriberTest, CountsOnceThatItsRouterIsCutOff) {
  routers_[1].is_up = false;
  routers_[0].is_leaving = routers_[0].is_alone = true;
  EXPECT_EQ(gaps_later(), 1U);
}

TEST_F(SubscriberTest, CountsNeitherARefusedChangeNorTheSelectorsOfAnEarlierProgram) {
  routers_[0].most_selectors = 350;
  EXPECT_FALSE(finish(want(300, 400)));
  EXPECT_EQ(gaps_later(), 0U);
  start();
  EXPECT_TRUE(finish(want(0, 5)));
  EXPECT_EQ(gaps_later(), 0U);
}

}  // namespace
}  // namespace sluice::agentlib
