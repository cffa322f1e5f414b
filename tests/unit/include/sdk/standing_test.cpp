// What a driver makes of routers that refuse it or are silent, in virtual time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sdk/core/driver/driver.hpp"
#include "sluice/agent/host_name.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::agentlib::standing_test {
namespace {

using agent::Refusal;
using testing::HasSubstr;

constexpr std::uint64_t kEpochNs = 1'700'000'000 * kNsPerSecond;

struct PlayedRouter {
  Refusal refusal = Refusal::kNone;
  bool answers = true;
  bool forwards = true;  // its dataplane runs
  bool has_lease = true;
  std::uint64_t clock_behind_ns = 0;
  bool is_leaving = false;
};

class AgentStanding : public testing::Test, Network {
 protected:
  void open(const char* routers) {
    Identity identity{.name = "a/b/c/d", .id = id_of_name("a/b/c/d"), .tenant = 1};
    ASSERT_TRUE(set_identity(identity, "routers", routers));
    EngineOptions options{.self = identity.id, .tenant = 1};
    options.epoch_ns = kEpochNs;
    options.warns = true;
    routers_ = {};
    driver_ =
        std::make_unique<Driver>(identity, options, std::nullopt, static_cast<Network&>(*this));
    run(100);
    events_.clear();
  }
  void run(int ms) {
    for (; ms > 0; ms -= 10, now_ns_ += 10 * kNsPerMs) {
      for (const auto& [router, datagram] : std::exchange(arrived_, {}))
        driver_->take(router, std::as_bytes(std::span(datagram)), now_ns_);
      driver_->advance(now_ns_);
      driver_->send(now_ns_);
      if (auto event = std::exchange(driver_->router_event(), std::nullopt))
        events_.push_back(std::move(*event));
    }
  }
  // Returns how a call to an agent that never answers has failed after this time, if it has.
  Failure call(int ms) {
    CallOptions options;
    options.to.id = id_of_name("a/b/c/other");
    driver_->submit(std::move(options), now_ns_);
    run(ms);
    const auto event = driver_->engine().take_event();
    return event ? event->failure : Failure{};
  }
  Failure why_unregistered() const { return driver_->why_unregistered().value_or(Failure{}); }

  std::array<PlayedRouter, 2> routers_;
  std::unique_ptr<Driver> driver_;
  std::vector<Event> events_;
  std::array<int, 2> messages_{};  // by router
  std::uint64_t now_ns_ = kNsPerSecond;

 private:
  Status send(std::size_t router, std::span<const Datagram> datagrams) override {
    for (const Datagram& one : datagrams)
      take(router, one.head_bytes != 0 ? one.head.envelope : load<Envelope>(one.body.data()));
    return {};
  }
  bool choose_source(std::size_t /*router*/) override { return false; }
  std::uint32_t datagram_bytes(std::size_t /*router*/) const override { return 1472; }

  void take(std::size_t number, const Envelope& request) {
    const PlayedRouter& router = routers_.at(number);
    const auto type = static_cast<MessageType>(request.type);
    Envelope e = request;
    std::string payload;
    if (!router.forwards) return;
    if (type == MessageType::kData) ++messages_.at(number);
    if (type == MessageType::kRegister && router.answers) {
      e.type = std::to_underlying(MessageType::kRegisterReply);
      const bool is_standby = number != driver_->session().target();
      payload = ProtobufWriter()
                    .number(1, std::to_underlying(router.refusal))
                    .bytes(2, "no")
                    .number(4, 10)
                    .number(7, router.is_leaving)
                    .number(8, is_standby && router.refusal == Refusal::kNone)
                    .take();
    } else if (type == MessageType::kEcho) {
      e.type = std::to_underlying(MessageType::kEchoReply);
    } else if (type == MessageType::kData && !router.has_lease) {
      e.type = std::to_underlying(MessageType::kNotice);
      e.reason = std::to_underlying(NoticeReason::kSourceDenied);
      payload.assign(reinterpret_cast<const char*>(&request), sizeof request);
    } else {
      return;
    }
    e.flags = 0;
    e.destination = request.source;
    e.source = id_of_name("router/r");
    e.timestamp_ns.set(kEpochNs + now_ns_ - router.clock_behind_ns);
    e.payload_length.set(static_cast<std::uint16_t>(payload.size()));
    arrived_.emplace_back(number,
                          std::string(reinterpret_cast<const char*>(&e), sizeof e) + payload);
  }

  std::vector<std::pair<std::size_t, std::string>> arrived_;
};

TEST_F(AgentStanding, CallsFailOnlyIfNoRouterWillCarryThem) {
  constexpr PlayedRouter kRevoked{.refusal = Refusal::kBadToken, .has_lease = false};
  constexpr PlayedRouter kDead{.answers = false, .forwards = false};
  struct Row {
    const char* what;
    PlayedRouter first;
    std::optional<PlayedRouter> second;
    bool is_denied;
    bool is_for_good;
  };
  const Row rows[] = {
      {"revoked", kRevoked, {}, true, true},
      {"revoked at both", kRevoked, kRevoked, true, true},
      {"revoked, and the other is dead", kRevoked, kDead, true, false},
      {"the other accepts", kRevoked, PlayedRouter{}, false, false},
      {"the first forwards on, the other refuses", {.answers = false}, kRevoked, false, false},
      {"dead", kDead, {}, false, false},
      {"try again", {.refusal = Refusal::kUnavailable, .has_lease = false}, {}, false, false},
      {"a wrong time, but the lease holds", {.refusal = Refusal::kBadTime}, {}, false, false},
      {"a wrong time", {.refusal = Refusal::kBadTime, .has_lease = false}, {}, true, false},
      {"full", {.refusal = Refusal::kLimit, .has_lease = false}, {}, true, false},
      {"the pass seems to be from the future",
       {.refusal = Refusal::kBadToken, .clock_behind_ns = kEpochNs / 2},
       {},
       false,
       false}};
  for (const Row& row : rows) {
    SCOPED_TRACE(row.what);
    open(row.second ? "10.0.0.1,10.0.0.2" : "10.0.0.1");
    routers_ = {row.first, row.second.value_or(PlayedRouter{})};
    run(20'000);
    const Failure failure = call(100);
    EXPECT_EQ(failure.reason, row.is_denied ? SLUICE_DENIED : SLUICE_OK) << failure.text;
    const Failure why = why_unregistered();
    EXPECT_EQ(why.reason != SLUICE_OK && !why.retryable, row.is_for_good);
    if (!row.is_denied) continue;
    EXPECT_EQ(failure.text, "the router refused: no");
    EXPECT_EQ(failure.retryable, row.first.refusal == Refusal::kLimit);
    routers_ = {};
    run(11'000);
    EXPECT_EQ(call(100).reason, SLUICE_OK);
    EXPECT_EQ(why_unregistered().reason, SLUICE_OK);
  }
}

TEST_F(AgentStanding, TheFirstCallAfterARevocationLearnsOfIt) {
  open("10.0.0.1");
  routers_[0] = {.refusal = Refusal::kBadToken, .has_lease = false};
  EXPECT_EQ(call(100).reason, SLUICE_DENIED);
  ASSERT_EQ(events_.size(), 1U);
  EXPECT_EQ(events_[0].failure.reason, SLUICE_DENIED);
  Selectors& selectors = driver_->session().selectors();
  const auto job = selectors.search({Id{{1}}}, kNever, now_ns_);
  run(10);
  const auto outcome = selectors.pop_outcome(job).value_or(agent::Affected{});
  ASSERT_FALSE(outcome);
  EXPECT_EQ(outcome.error().code(), ErrorCode::kPermissionDenied);
}

TEST_F(AgentStanding, ARefusedCapabilityLeavesTheRegistrationAsItIs) {
  open("10.0.0.1,10.0.0.2");
  Session& session = driver_->session();
  routers_[0].refusal = routers_[1].refusal = Refusal::kBadToken;
  ASSERT_TRUE(session.begin_trial({"forbidden"}, now_ns_));
  run(10);
  routers_ = {};
  run(100);
  EXPECT_FALSE(session.end_trial(now_ns_));
  EXPECT_FALSE(session.offers("forbidden"));
  EXPECT_EQ(session.router(), 0U);
  EXPECT_EQ(session.standby(), 1U);
  EXPECT_TRUE(events_.empty());
}

TEST_F(AgentStanding, SilenceIsToldOnceAndSoIsItsEnd) {
  open("10.0.0.1,10.0.0.2");
  routers_[1].forwards = false;
  run(30'000);
  routers_[0].answers = false;
  run(60'000);
  EXPECT_TRUE(events_.empty()) << "the first dataplane still forwards";
  routers_[0].forwards = false;
  run(60'000);
  ASSERT_EQ(events_.size(), 1U);
  EXPECT_EQ(events_[0].kind, SLUICE_EVENT_WARNING);
  EXPECT_THAT(events_[0].failure.text, HasSubstr("no router answers"));
  EXPECT_EQ(why_unregistered().reason, SLUICE_UNREACHABLE);
  routers_[0] = {};
  run(30'000);
  ASSERT_EQ(events_.size(), 2U);
  EXPECT_EQ(events_[1].kind, SLUICE_EVENT_ROUTER);
  EXPECT_EQ(why_unregistered().reason, SLUICE_OK);
}

TEST(HostNames, AreNeitherMistypedAddressesNorSecrets) {
  for (const char* good : {"r", "sluice_1", "a-b.example.org.", "3f2a", "r:1"})
    EXPECT_TRUE(agent::parse_host_name(good, 7600)) << good;
  for (const char* bad : {"", ".", "a..b", "-a", "a b", "10.0.0", "10.0.0.256", "r:", "r:0",
                          "r:65536", "r:1x", "ws://r", "fd00::1::", "sluice-pass1.a.b"})
    EXPECT_FALSE(agent::parse_host_name(bad, 7600)) << bad;
  EXPECT_FALSE(agent::parse_host_name(std::string(64, 'a'), 7600));
}

TEST_F(AgentStanding, PostsWaitForTheAnswerOfTheNextRouterInAPlannedMove) {
  open("10.0.0.1,10.0.0.2");
  routers_[0].is_leaving = true;
  routers_[1].answers = false;
  driver_->session().renew(now_ns_);
  run(50);
  for (int i = 0; i < 3; ++i)
    ASSERT_TRUE(driver_->post({.id = id_of_name("a/b/c/other")}, {}, 0, now_ns_, {}));
  routers_[1].answers = true;
  run(1000);
  EXPECT_THAT(messages_, testing::ElementsAre(0, 3));
}

}  // namespace
}  // namespace sluice::agentlib::standing_test
