// Tickets, batches of short heartbeats, and leases that the router excuses.
#include "controlplane/registry/renewals.hpp"

#include <gtest/gtest.h>

#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sluice/agent/pass.hpp"
#include "tests/unit/controlplane/registry/inband_fixture.hpp"

namespace sluice::controlplane::renewals_test {
namespace {

constexpr SipKey kTicketKey = WiredInBand::kTicketKey;
constexpr std::uint32_t kMarks = link::kFairlyMetered | link::kGuardedPort;

std::string name_of(unsigned number) {
  return "a/b/c/" + std::to_string(number);
}
Endpoint endpoint_of(unsigned number) {
  return {parse_endpoint("10.0.0.2:1").value().address, static_cast<std::uint16_t>(1000 + number)};
}
link::Beat beat_of(unsigned number, std::uint16_t tenant = 1) {
  link::Beat beat{};
  beat.agent = id_of_name(name_of(number));
  beat.remote = endpoint_of(number).address;
  beat.udp_port = endpoint_of(number).port;
  beat.tenant = tenant;
  return beat;
}

class ShortHeartbeats : public InBandTest {
 protected:
  ShortHeartbeats() {
    wired_.on_answer = [this](const link::Beat&, const Envelope& answer) {
      EXPECT_EQ(read_heartbeat_reply(answer).state, HeartbeatState::kRegister);
      told_.push_back(answer.destination);
    };
  }

  agent::RegisterReply join(unsigned number, std::uint16_t tenant = 1, std::uint32_t marks = kMarks,
                            std::uint16_t knows = kKnowsHeartbeats) {
    agent::Register body;
    body.set_name(name_of(number));
    body.set_lease_s(lease_s_);
    now_ns_ += kNsPerMs;
    auto bytes = message(name_of(number), body.SerializeAsString(), {.tenant = tenant});
    sluice::store(&bytes[offsetof(Envelope, message_type)], Big16(knows));
    return parse<agent::RegisterReply>(
        inband_.handle(endpoint_of(number), bytes, now(), {}, std::nullopt, marks),
        MessageType::kRegisterReply);
  }
  // Takes the heartbeats every ten seconds.
  void pass(unsigned seconds, const std::vector<link::Beat>& beats = {}) {
    for (unsigned second = 1; second <= seconds; ++second) {
      now_ns_ += kNsPerSecond;
      if (second % 10 == 0) renewals_.take(beats, now());
      while (registry_.leases.expire(now(), 100, {})) {
      }
    }
  }
  bool lives(unsigned number) const {
    return registry_.agents().find(id_of_name(name_of(number))) != kNoIndex;
  }

  std::uint32_t lease_s_ = 0;  // that join() asks for
  std::optional<std::uint16_t>& digest_ = wired_.selectors_digest;
  std::vector<Id> told_;
  Renewals& renewals_ = wired_.renewals;
};

TEST_F(ShortHeartbeats, OnlyThoseWhoCanUseATicketGetOne) {
  const auto reply = join(1);
  ASSERT_EQ(reply.ticket().size(), sizeof(Ticket));
  EXPECT_EQ(reply.ticket_s(), 3600U);
  const TicketHolder holder{id_of_name(name_of(1)), endpoint_of(1).address, endpoint_of(1).port, 1};
  const auto terms = read_ticket(kTicketKey, holder, load<Ticket>(reply.ticket().data()));
  EXPECT_EQ(terms.value_or(TicketTerms{}).until_s, now().realtime_ns / kNsPerSecond + 3600);
  EXPECT_EQ(join(2, 1, kMarks, 0).ticket(), "");
  EXPECT_EQ(join(3, 1, link::kFairlyMetered).ticket(), "");
  EXPECT_EQ(join(4, 1, 0).ticket(), "");
  renewals_.configure({.ticket_s = 0});
  EXPECT_EQ(join(5).ticket(), "");
}

TEST_F(ShortHeartbeats, KeepTheLivingAndNotTheDead) {
  std::vector<link::Beat> beats;
  for (unsigned number = 0; number < 100; ++number) {
    join(number);
    if (number != 50) beats.push_back(beat_of(number));
  }
  pass(42, beats);
  EXPECT_FALSE(lives(50));
  pass(100, beats);
  EXPECT_EQ(registry_.agents().size(), 99U);
  EXPECT_EQ(renewals_.counters().renewed, 14 * 99U);
  EXPECT_TRUE(told_.empty());
}

TEST_F(ShortHeartbeats, CountNoLongerThanTheTicket) {
  renewals_.configure({.ticket_s = 100});
  join(1);
  pass(150, {beat_of(1)});
  EXPECT_FALSE(lives(1));
}

TEST_F(ShortHeartbeats, AnAgentThatIsNotAsItsTicketSaysMustRegister) {
  for (unsigned number = 1; number <= 3; ++number)
    join(number);
  join(4, 1, kMarks, 0);
  std::vector beats{beat_of(1, 2), beat_of(2), beat_of(3), beat_of(4), beat_of(5)};
  ++beats[1].udp_port;
  beats[2].kind = link::BeatKind::kStandby;
  pass(10, beats);
  EXPECT_EQ(told_.size(), 5U);
  pass(32, beats);
  EXPECT_EQ(registry_.agents().size(), 0U);
}

TEST_F(ShortHeartbeats, OtherSelectorsAskForARegistrationButKeepTheLease) {
  join(1);
  link::Beat beat = beat_of(1);
  beat.selectors = 5;
  pass(10, {beat});
  digest_ = 5;
  pass(10, {beat});
  EXPECT_TRUE(told_.empty());
  digest_ = 0;
  pass(60, {beat});
  EXPECT_EQ(told_.size(), 6U);
  EXPECT_TRUE(lives(1));
}

TEST_F(ShortHeartbeats, ADroppedHeartbeatExcusesOnlyAgentsThatMayHaveSentIt) {
  join(1);
  join(2);
  join(3, 2);
  ASSERT_NE(link::beat_class(beat_of(1).agent), link::beat_class(beat_of(2).agent));
  pass(200, {link::dropped_beat(beat_of(1).agent, 1), link::dropped_beat(beat_of(3).agent, 1)});
  EXPECT_TRUE(lives(1));
  EXPECT_FALSE(lives(2));
  EXPECT_FALSE(lives(3));
  pass(24);
  EXPECT_TRUE(lives(1));
  pass(3);
  EXPECT_FALSE(lives(1));
}

TEST_F(ShortHeartbeats, LossesWithoutEndExcuseForAnHour) {
  join(1);
  link::Beat lost{};
  lost.kind = link::BeatKind::kLost;
  pass(3600, {lost});
  EXPECT_TRUE(lives(1));
  EXPECT_NE(renewals_.counters().excused, 0U);
  pass(50, {lost});
  EXPECT_FALSE(lives(1));
}

TEST_F(ShortHeartbeats, SettingsThatChangeNoAnswerEndNoTicket) {
  join(1);
  const auto before = renewals_.settings(false, now());
  registry_.leases.set_policy({.min_s = 10, .max_s = 7200, .grace_s = 20});
  renewals_.configure({.ticket_s = 7200, .requests_per_second = 100, .previous_keys = {{1, 5}}});
  pass(30, {beat_of(1)});
  EXPECT_TRUE(told_.empty());
  EXPECT_EQ(renewals_.settings(false, now()), before);
}

TEST_F(ShortHeartbeats, NewDurationsConcernOnlyThoseWhoWouldGetAnother) {
  join(1);
  for (const unsigned lease_s : {30U, 600U}) {
    lease_s_ = lease_s;
    join(lease_s);
  }
  const std::vector beats{beat_of(1), beat_of(30), beat_of(600)};
  registry_.leases.set_policy({.default_s = 60});
  pass(10, beats);
  EXPECT_EQ(std::exchange(told_, {}), std::vector{beats[0].agent});
  lease_s_ = 0;
  EXPECT_EQ(join(1).lease_s(), 60U);
  registry_.leases.set_policy({.default_s = 60, .max_s = 300});
  pass(10, beats);
  EXPECT_EQ(told_, std::vector{beats[2].agent});
}

TEST_F(ShortHeartbeats, ANewKeyConcernsOnlyItsTenantAndOnlyOnce) {
  join(1);
  join(2, 2);
  const std::vector beats{beat_of(1), beat_of(2, 2)};
  tenants_[1].previous_token_key = std::exchange(tenants_[1].token_key, "another key");
  const std::uint32_t key =
      agent::key_id({reinterpret_cast<const std::uint8_t*>(kKey.data()), kKey.size()});
  renewals_.configure({.previous_keys = {{1, key}}});
  pass(10, beats);
  EXPECT_TRUE(join(1).previous_key());
  pass(30, beats);
  EXPECT_EQ(told_, std::vector{beats[0].agent});
}

TEST_F(ShortHeartbeats, ShorterTicketsEndTheOldOnesAtATenthOfTheLimit) {
  std::vector<link::Beat> beats;
  for (unsigned number = 0; number < 50; ++number) {
    join(number);
    beats.push_back(beat_of(number));
  }
  renewals_.configure({.ticket_s = 600, .requests_per_second = 100});
  pass(10, beats);
  EXPECT_EQ(told_.size(), 10U);
  pass(100, beats);
  EXPECT_EQ(registry_.agents().size(), 0U) << "heartbeats alone keep none of them";
}

TEST_F(ShortHeartbeats, TheLimitPerAddressIsOnlyForAnOlderDataplane) {
  inband_.set_request_limit(1);
  for (unsigned number = 0; number < 5; ++number)
    EXPECT_EQ(join(number).lease_s(), 30U);
}

TEST_F(ShortHeartbeats, AnAgentIsOverdueUnlessTheRouterHasMissedHeartbeats) {
  join(1);
  const auto is_overdue = [&] {
    const AgentTable& agents = registry_.agents();
    return renewals_.is_overdue(agents.at(agents.find(id_of_name(name_of(1)))), now().monotonic_ns);
  };
  pass(12);
  EXPECT_FALSE(is_overdue());
  pass(2);
  EXPECT_TRUE(is_overdue());
  renewals_.missed_any(now().monotonic_ns);
  pass(12);
  EXPECT_FALSE(is_overdue());
}

}  // namespace
}  // namespace sluice::controlplane::renewals_test
