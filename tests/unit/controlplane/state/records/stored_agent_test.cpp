// The part of the registry that survives a restart: written to the journal and restored in another
// registry.
#include <gtest/gtest.h>

#include <map>

#include "controlplane/state/records/agent_record.hpp"
#include "controlplane/state/records/stored_agent.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {
namespace {

constexpr std::uint64_t kRealtimeS = 1'700'000'000;

// Stores the registry's records as bytes, like the real journal.
class FakeJournal final : public RegistryObserver {
 public:
  Status ready() const {
    if (!failing) return {};
    return fail(ErrorCode::kUnavailable, "no space left on device", ErrorSource::kStore);
  }
  void record_changed(const Id& id, std::uint16_t tenant) override {
    ++changes;
    waiting.insert({{id, tenant}, true});
  }
  void parked(const Id& id, std::uint16_t tenant, std::vector<std::uint8_t> record) {
    waiting.erase({id, tenant});
    records[{id, tenant}] = std::move(record);
  }
  void flush(Registry& registry, Time now) {
    for (const auto& [key, unused] : waiting) {
      const auto stored = stored_of(registry, key.first, key.second, now);
      records.erase(key);
      if (const auto* agent = std::get_if<StoredAgent>(&stored)) encode_agent(*agent, records[key]);
      if (const auto* gone = std::get_if<StoredDeparted>(&stored))
        encode_departed(*gone, records[key]);
    }
    waiting.clear();
  }

  using Key = std::pair<Id, std::uint16_t>;
  std::map<Key, bool> waiting;
  std::map<Key, std::vector<std::uint8_t>> records;
  unsigned changes = 0;
  bool failing = false;
};

class StoredAgentTest : public ::testing::Test {
 protected:
  StoredAgentTest() {
    keep(before_);
    before_.leases.set_policy(policy_);
    after_.leases.set_policy(policy_);
  }

  void keep(Registry& registry) { registry.directory.observe(journal_); }
  std::uint64_t park_tenant() {
    std::uint32_t slot = 0;
    return park(
        before_, {1},
        [this](const Id& id, std::uint16_t tenant, auto record) {
          journal_.parked(id, tenant, std::move(record));
        },
        slot)[1];
  }
  static Result<Directory::Granted> configure(Registry& registry, AgentSpec spec,
                                              std::uint8_t generation) {
    spec.generation = generation;
    return registry.directory.claim(spec, ClaimSource::kConfiguration, 0);
  }

  Time at(std::int64_t second) const {
    return {
        static_cast<std::uint64_t>(monotonic_s_ + second) * kNsPerSecond,
        static_cast<std::uint64_t>(static_cast<std::int64_t>(kRealtimeS) + second) * kNsPerSecond};
  }
  Result<Leases::Granted> enroll(Registry& registry, std::string_view name, std::int64_t second,
                                 const char* where = "10.0.0.2:7601",
                                 const std::vector<std::string>& capabilities = {"translate"}) {
    return registry.leases.register_agent({.id = id_of_name(name),
                                           .name = name,
                                           .tenant = 1,
                                           .endpoint = *parse_endpoint(where),
                                           .capabilities = capabilities,
                                           .lease_s = 30,
                                           .timestamp_ns = at(second).realtime_ns},
                                          at(second));
  }
  Status unregister(std::string_view name, std::int64_t second) {
    return before_.leases.unregister({.id = id_of_name(name),
                                      .tenant = 1,
                                      .endpoint = *parse_endpoint("10.0.0.2:7601"),
                                      .timestamp_ns = at(second).realtime_ns},
                                     at(second));
  }
  // Restores the state as a restarted process does. `monotonic_s` is the value of the monotonic
  // clock, which starts at 0 with the machine.
  void restart(std::int64_t second, std::int64_t monotonic_s = 0) {
    journal_.flush(before_, at(second));
    if (monotonic_s != 0) monotonic_s_ = monotonic_s - second;
    keep(after_);
    for (const auto& [key, bytes] : std::map(journal_.records)) {
      const auto stored = decode_agent(key.first, key.second, bytes);
      ASSERT_TRUE(stored) << stored.error().message();
      if (const auto* agent = std::get_if<StoredAgent>(&*stored)) {
        EXPECT_TRUE(restore(after_, *agent, kNoIndex, at(second)).value_or(false));
      } else {
        restore(after_, std::get<StoredDeparted>(*stored), at(second));
      }
    }
    after_.leases.keep_restored_until(at(second).monotonic_ns + restart_grace_s_ * kNsPerSecond);
  }
  bool expired(std::string_view name, std::int64_t second) {
    while (after_.leases.expire(at(second), 1000, nullptr)) {
    }
    return after_.agents().find(id_of_name(name)) == kNoIndex;
  }
  // Seconds until the lease ends, as seen at `second`.
  std::int64_t left_s(std::string_view name, std::int64_t second) {
    const Lease* lease =
        after_.leases.find(after_.agents().at(after_.agents().find(id_of_name(name))));
    return lease->renewed_ns / static_cast<std::int64_t>(kNsPerSecond) + lease->granted_s -
           static_cast<std::int64_t>(at(second).monotonic_ns / kNsPerSecond);
  }

  const LeasePolicy policy_{.default_s = 30, .min_s = 5, .max_s = 60, .grace_s = 10};
  std::uint64_t restart_grace_s_ = 0;
  std::int64_t monotonic_s_ = 5000;
  FakeJournal journal_;
  Registry before_{SipKey{1, 2}, {.admission = {.storage = [this] { return journal_.ready(); }}}};
  Registry after_{SipKey{3, 4}, {.admission = {.storage = [this] { return journal_.ready(); }}}};
};

TEST_F(StoredAgentTest, TheAddressThatAnAgentRegisteredAtComesBack) {
  const auto address = *parse_ip("10.0.0.100");
  ASSERT_TRUE(before_.leases.register_agent({.id = id_of_name("a/b/c/1"),
                                             .name = "a/b/c/1",
                                             .tenant = 1,
                                             .endpoint = *parse_endpoint("10.0.0.2:7601"),
                                             .timestamp_ns = at(0).realtime_ns,
                                             .contact = before_.contacts.number_of(address)},
                                            at(0)));
  after_.contacts.number_of(*parse_ip("10.0.0.1"));  // has the same number there
  restart(1);
  const Agent& agent = after_.agents().at(after_.agents().find(id_of_name("a/b/c/1")));
  EXPECT_EQ(after_.contacts.at(agent.contact), address);
}

TEST_F(StoredAgentTest, AgentsAndLeasesComeBack) {
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  ASSERT_TRUE(before_.add({.id = id_of_name("a/b/c/2"),
                           .name = "a/b/c/2",
                           .tenant = 2,
                           .endpoint = *parse_endpoint("10.0.0.3:1"),
                           .capabilities = std::vector<std::string>{"draw", "paint"}},
                          at(1)));
  restart(10);
  ASSERT_EQ(after_.agents().size(), 2u);
  const Agent& first = after_.agents().at(after_.agents().find(id_of_name("a/b/c/1")));
  EXPECT_EQ(first.name_view(), "a/b/c/1");
  EXPECT_EQ(first.kind, AgentKind::kRegistered);
  EXPECT_EQ(after_.agents().capabilities().names_of(first.capabilities),
            std::vector<std::string>{"translate"});
  EXPECT_EQ(first.added_s, kRealtimeS);
  EXPECT_EQ(left_s("a/b/c/1", 10), 20) << "the lease continues";
  const Agent& second = after_.agents().at(after_.agents().find(id_of_name("a/b/c/2")));
  EXPECT_EQ(second.kind, AgentKind::kStatic);
  EXPECT_EQ(second.tenant, 2);
  EXPECT_EQ(to_string(second.endpoint), "10.0.0.3:1");
  EXPECT_FALSE(expired("a/b/c/1", 39)) << "30 s and 10 s of grace";
  EXPECT_TRUE(expired("a/b/c/1", 42));
  EXPECT_FALSE(expired("a/b/c/2", 100'000)) << "no lease, no end";
}

TEST_F(StoredAgentTest, WhatIsForgottenIsGoneForGood) {
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  const Id added = id_of_name("a/b/c/2");
  ASSERT_TRUE(before_.add(
      {.id = added, .name = "a/b/c/2", .tenant = 2, .endpoint = *parse_endpoint("10.0.0.3:1")},
      at(0)));
  const Id unknown = id_of_name("a/b/c/3");  // known to the journal, but not to the registry
  journal_.flush(before_, at(1));
  journal_.records[{unknown, 2}] = {1, 2, 3};
  EXPECT_FALSE(forget(before_, added, 1, at(1))) << "it is another tenant's";
  EXPECT_NE(before_.agents().find(added), kNoIndex);
  EXPECT_TRUE(forget(before_, added, 2, at(1)));
  EXPECT_FALSE(forget(before_, unknown, 2, at(1)));
  EXPECT_TRUE(forget(before_, id_of_name("a/b/c/1"), 1, at(1)));
  EXPECT_EQ(before_.agents().size(), 0u);
  journal_.flush(before_, at(1));
  ASSERT_EQ(journal_.records.size(), 1u) << "the time of the last request";
  EXPECT_FALSE(enroll(before_, "a/b/c/1", 0)) << "the request that was recorded";
  while (before_.leases.expire(at(100), 1000, nullptr)) {
  }
  journal_.flush(before_, at(100));
  EXPECT_TRUE(journal_.records.empty());
}

TEST_F(StoredAgentTest, WhatIsConfiguredIsNotForgotten) {
  const Id id = id_of_name("a/b/c/1");
  ASSERT_TRUE(configure(
      before_,
      {.id = id, .name = "a/b/c/1", .tenant = 1, .endpoint = *parse_endpoint("10.0.0.3:1")}, 1));
  EXPECT_FALSE(forget(before_, id, 1, at(1)));
  EXPECT_NE(before_.agents().find(id), kNoIndex);
}

TEST_F(StoredAgentTest, ParkedAgentsLeaveTheRegistryAndNotTheJournal) {
  const Id configured = id_of_name("a/b/c/3");
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  ASSERT_TRUE(before_.add({.id = id_of_name("a/b/c/2"),
                           .name = "a/b/c/2",
                           .tenant = 2,
                           .endpoint = *parse_endpoint("10.0.0.3:7601")},
                          at(0)));
  ASSERT_TRUE(configure(
      before_, {.id = configured, .tenant = 1, .endpoint = *parse_endpoint("10.0.0.4:1")}, 1));
  journal_.flush(before_, at(0));
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 5));
  EXPECT_EQ(park_tenant(), 1u);
  EXPECT_EQ(before_.agents().find(id_of_name("a/b/c/1")), kNoIndex);
  EXPECT_NE(before_.agents().find(id_of_name("a/b/c/2")), kNoIndex) << "of another tenant";
  EXPECT_NE(before_.agents().find(configured), kNoIndex) << "the configuration's to take out";
  EXPECT_EQ(journal_.records.size(), 2u);
  restart(15);
  EXPECT_EQ(left_s("a/b/c/1", 15), 20) << "with the latest renewal";
  EXPECT_FALSE(enroll(after_, "a/b/c/1", 5)) << "the request that was recorded";
}

TEST_F(StoredAgentTest, ParkedAgentsOutliveTheMemoryOfAnEarlierDeparture) {
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  ASSERT_TRUE(unregister("a/b/c/1", 2));
  ASSERT_TRUE(before_.add({.id = id_of_name("a/b/c/1"),
                           .name = "a/b/c/1",
                           .tenant = 1,
                           .endpoint = *parse_endpoint("10.0.0.3:7601")},
                          at(3)));
  journal_.flush(before_, at(3));
  EXPECT_EQ(park_tenant(), 1u);
  before_.leases.expire(at(100), 1000, nullptr);
  journal_.flush(before_, at(100));
  EXPECT_EQ(journal_.records.size(), 1u);
}

TEST_F(StoredAgentTest, ALeaseIsOverWithItsGrace) {
  const StoredAgent leased{
      .id = id_of_name("a/b/c/1"), .granted_s = 30, .renewed_realtime_ns = at(0).realtime_ns};
  EXPECT_FALSE(after_.leases.is_over(leased.lease(), at(39)));
  EXPECT_TRUE(after_.leases.is_over(leased.lease(), at(40)));
  EXPECT_FALSE(after_.leases.is_over(leased.lease(), at(-3600))) << "a clock that went back";
  EXPECT_FALSE(after_.leases.is_over({}, at(90'000))) << "it has none";
}

TEST_F(StoredAgentTest, OldRequestsStayRefused) {
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 5));
  restart(6);
  EXPECT_FALSE(enroll(after_, "a/b/c/1", 5)) << "the request that was recorded";
  EXPECT_TRUE(enroll(after_, "a/b/c/1", 7));
}

TEST_F(StoredAgentTest, WhoLeftStaysAwayForRecordedRequests) {
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  ASSERT_TRUE(unregister("a/b/c/1", 2));
  restart(3);
  EXPECT_EQ(after_.agents().size(), 0u);
  EXPECT_FALSE(enroll(after_, "a/b/c/1", 1));
  EXPECT_TRUE(enroll(after_, "a/b/c/1", 4));
}

TEST_F(StoredAgentTest, RecordsOfThoseWhoLeftDoNotStay) {
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  ASSERT_TRUE(unregister("a/b/c/1", 2));
  journal_.flush(before_, at(2));
  EXPECT_EQ(journal_.records.size(), 1u);
  before_.leases.expire(at(63), 1, nullptr);
  journal_.flush(before_, at(63));
  EXPECT_TRUE(journal_.records.empty());
}

TEST_F(StoredAgentTest, OutdatedRecordsOfThoseWhoLeftAreCleanedAtStart) {
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  ASSERT_TRUE(unregister("a/b/c/1", 2));
  journal_.flush(before_, at(2));
  ASSERT_EQ(journal_.records.size(), 1u);
  restart(100);
  journal_.flush(after_, at(100));
  EXPECT_TRUE(journal_.records.empty());
}

TEST_F(StoredAgentTest, RenewalsAreWrittenWhenHalfOfTheLeaseHasPassed) {
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  journal_.flush(before_, at(0));
  EXPECT_EQ(journal_.changes, 1u);
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 10));
  EXPECT_EQ(journal_.changes, 1u);
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 20));
  EXPECT_EQ(journal_.changes, 2u);
  journal_.flush(before_, at(20));
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 30));
  EXPECT_EQ(journal_.changes, 2u);
  restart(34);
  EXPECT_EQ(left_s("a/b/c/1", 34), 16) << "10 s of the last renewal are lost, never more than 15";
}

TEST_F(StoredAgentTest, WhatAnAgentChangesIsWrittenAtOnce) {
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0)->kept);
  journal_.flush(before_, at(0));
  ASSERT_TRUE(before_.leases.confirm(id_of_name("a/b/c/1"), at(0).realtime_ns, true));
  EXPECT_FALSE(enroll(before_, "a/b/c/1", 1)->kept);
  EXPECT_TRUE(enroll(before_, "a/b/c/1", 2, "10.0.0.9:1")->kept);
  EXPECT_TRUE(enroll(before_, "a/b/c/1", 3, "10.0.0.9:1", {"draw"})->kept);
  restart(3);
  const Agent& agent = after_.agents().at(after_.agents().find(id_of_name("a/b/c/1")));
  EXPECT_EQ(to_string(agent.endpoint), "10.0.0.9:1");
  EXPECT_EQ(after_.agents().capabilities().names_of(agent.capabilities),
            std::vector<std::string>{"draw"});
  EXPECT_EQ(after_.leases.find(agent)->moves, 1u);
}

TEST_F(StoredAgentTest, AClockThatWentBackGivesTheWholeLeaseAtMost) {
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  journal_.flush(before_, at(0));
  restart(-7200, 5010);
  EXPECT_EQ(left_s("a/b/c/1", -7200), 30);
  EXPECT_TRUE(expired("a/b/c/1", -7200 + 42));
}

TEST_F(StoredAgentTest, AClockThatJumpedAheadLeavesTheGrace) {
  restart_grace_s_ = 30;
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  restart(90'000);
  EXPECT_EQ(left_s("a/b/c/1", 90'000), 0);
  const Lease* lease =
      after_.leases.find(after_.agents().at(after_.agents().find(id_of_name("a/b/c/1"))));
  EXPECT_EQ(after_.leases.expires_ns(*lease), at(90'030).monotonic_ns);
  EXPECT_FALSE(expired("a/b/c/1", 90'029)) << "until agents had time to renew";
  EXPECT_TRUE(expired("a/b/c/1", 90'031));
}

TEST_F(StoredAgentTest, ARenewedAgentHasNoMoreGraceThanOthers) {
  restart_grace_s_ = 3000;
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  restart(10);
  ASSERT_TRUE(enroll(after_, "a/b/c/1", 12));
  EXPECT_TRUE(expired("a/b/c/1", 12 + 42));
}

TEST_F(StoredAgentTest, AMachineThatWasOffHasAClockThatStartsAgain) {
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  restart(15, 3);  // 3 s after the machine started; the lease is older
  EXPECT_EQ(left_s("a/b/c/1", 15), 15);
  EXPECT_FALSE(expired("a/b/c/1", 39));
  EXPECT_TRUE(expired("a/b/c/1", 42));
}

TEST_F(StoredAgentTest, WhatTheConfigurationHasIsNotKept) {
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  journal_.flush(before_, at(0));
  const AgentSpec spec{.id = id_of_name("a/b/c/1"),
                       .name = "a/b/c/1",
                       .tenant = 1,
                       .endpoint = *parse_endpoint("10.0.0.7:1")};
  ASSERT_TRUE(configure(before_, spec, 1));
  journal_.flush(before_, at(1));
  EXPECT_TRUE(journal_.records.empty()) << "the configuration took its place";
  ASSERT_TRUE(configure(before_, spec, 2));
  before_.directory.remove_if(
      [](const Agent& agent) { return agent.is_configured() && agent.generation != 3; });
  EXPECT_TRUE(journal_.waiting.empty());
}

TEST_F(StoredAgentTest, AnAgentOfTheApiThatIsConfiguredLaterLeavesTheJournal) {
  const AgentSpec spec{
      .id = id_of_name("a/b/c/1"), .tenant = 1, .endpoint = *parse_endpoint("10.0.0.7:1")};
  ASSERT_TRUE(before_.add(spec, at(0)));
  journal_.flush(before_, at(0));
  ASSERT_EQ(journal_.records.size(), 1u);
  ASSERT_TRUE(configure(before_, spec, 1));
  journal_.flush(before_, at(1));
  EXPECT_TRUE(journal_.records.empty());
}

TEST_F(StoredAgentTest, WithoutRoomOnTheDiskNobodyNewComesInAndTheOthersGoOn) {
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  journal_.failing = true;
  const auto refused = enroll(before_, "a/b/c/2", 1);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), ErrorCode::kUnavailable);
  EXPECT_FALSE(before_.add({.id = id_of_name("a/b/c/3")}, at(1)));
  EXPECT_TRUE(enroll(before_, "a/b/c/1", 10, "10.0.0.9:1")) << "renewed and moved, in memory";
  EXPECT_EQ(before_.agents().size(), 1u);
}

TEST_F(StoredAgentTest, ARegistrationThatCouldNotBeKeptIsTakenBack) {
  const auto first = at(0).realtime_ns;
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  before_.leases.withdraw(id_of_name("a/b/c/1"), first - 1);
  EXPECT_EQ(before_.agents().size(), 1u) << "another request was granted since";
  before_.leases.withdraw(id_of_name("a/b/c/1"), first);
  EXPECT_EQ(before_.agents().size(), 0u);
  journal_.flush(before_, at(1));
  EXPECT_EQ(journal_.records.size(), 1u) << "the time of the request";
  before_.leases.expire(at(61), 1000, nullptr);
  journal_.flush(before_, at(61));
  EXPECT_TRUE(journal_.records.empty());
}

TEST_F(StoredAgentTest, RestoreRespectsTheLimitAndWhoIsThere) {
  ASSERT_TRUE(enroll(before_, "a/b/c/1", 0));
  ASSERT_TRUE(enroll(before_, "a/b/c/2", 0));
  journal_.flush(before_, at(0));
  after_.directory.admission().set_limit(1);
  unsigned restored = 0;
  for (const auto& [key, bytes] : journal_.records) {
    const auto stored = decode_agent(key.first, key.second, bytes);
    const auto ok = restore(after_, std::get<StoredAgent>(*stored), kNoIndex, at(1));
    restored += ok ? 1 : 0;
    EXPECT_TRUE(ok || ok.error().code() == ErrorCode::kExhausted);
    EXPECT_FALSE(restore(after_, std::get<StoredAgent>(*stored), kNoIndex, at(1)).value_or(false));
  }
  EXPECT_EQ(restored, 1u);
}

}  // namespace
}  // namespace sluice::controlplane
