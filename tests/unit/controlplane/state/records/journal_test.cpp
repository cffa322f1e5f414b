#include "controlplane/state/records/journal.hpp"

#include <gtest/gtest.h>

#include "controlplane/registry/registry.hpp"
#include "controlplane/routing/tables/peers.hpp"
#include "controlplane/state/records/agent_record.hpp"
#include "controlplane/state/records/stored_agent.hpp"
#include "controlplane/state/records/stored_revocation.hpp"
#include "controlplane/store/route_tables.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "tests/unit/controlplane/state/records/journal_fixture.hpp"

namespace sluice::controlplane {
namespace {

TEST_F(JournalTest, ADiskThatHangsForEightSecondsHasFailedUntilItAnswers) {
  const auto pass = [this](std::uint64_t seconds) {
    now_.monotonic_ns += seconds * kNsPerSecond;
    journal_.tick();
  };
  ASSERT_TRUE(enroll("a/b/c/1"));
  wait("first");
  ASSERT_EQ(under_way(), 1u);
  pass(60);  // this process stood still, which counts as one second
  for (int second = 1; second < 7; ++second)
    pass(1);
  EXPECT_TRUE(answers_.empty());
  pass(1);
  EXPECT_EQ(answers_, std::vector<std::string>{"first refused"});
  EXPECT_FALSE(enroll("a/b/c/2", "10.0.0.3:7601"));
  EXPECT_TRUE(enroll("a/b/c/1", "10.0.0.4:7601")) << "known agents go on";
  complete();
  EXPECT_EQ(told_, (std::vector<std::string>{"the disk does not answer", "works"}));
  EXPECT_EQ(under_way(), 1u) << "what has changed meanwhile";
}

TEST_F(JournalTest, AnswersWaitForTheDisk) {
  ASSERT_TRUE(enroll("a/b/c/1"));
  wait("first");
  EXPECT_EQ(under_way(), 1u);
  EXPECT_TRUE(answers_.empty());
  complete();
  EXPECT_EQ(answers_, std::vector<std::string>{"first ok"});
  EXPECT_TRUE(has("a/b/c/1"));
  wait("nothing new");
  EXPECT_EQ(answers_.back(), "nothing new ok");
}

TEST_F(JournalTest, ARevocationIsWrittenWhenTheDiskWorksAgain) {
  const RevocationKey key{1, "a/b/c/*"};
  const Revocation record{.time_ns = 5, .in_force = true, .issued_s = 6, .ends_s = 7, .user = "al"};
  ASSERT_TRUE(registry_.revocations.merge(key, record, 0));
  journal_.revocation_changed(key);
  wait("first");
  ASSERT_EQ(under_way(), 1u);
  complete(full());
  EXPECT_EQ(answers_.back(), "first refused");
  now_.monotonic_ns += 2 * kNsPerSecond;
  journal_.tick();
  complete();
  std::vector<std::uint8_t> bytes = records_.at(key.what);
  EXPECT_TRUE(decode_revocation(key.what, bytes) == record);
  EXPECT_FALSE(decode_revocation("a/b/c", bytes));
  bytes.resize(sizeof(RevocationHead) - 1);
  EXPECT_FALSE(decode_revocation(key.what, bytes));
}

TEST_F(JournalTest, WhatComesTogetherIsWrittenTogether) {
  for (int i = 0; i < 100; ++i)
    ASSERT_TRUE(enroll("a/b/c/" + std::to_string(i)));
  EXPECT_EQ(under_way(), 1u);
  EXPECT_EQ(written_.front().first.size(), 100u);
  complete();
  EXPECT_EQ(records_.size(), 100u);
  EXPECT_EQ(journal_.info().written, 100u);
}

TEST_F(JournalTest, WhileTheDiskIsBusyChangesGather) {
  for (int i = 0; i < 50; ++i) {
    ASSERT_TRUE(enroll("a/b/c/" + std::to_string(i)));
    run_posted();
  }
  EXPECT_EQ(under_way(), 4u);
  wait("all");
  for (int i = 0; i < 4; ++i)
    complete();
  EXPECT_TRUE(answers_.empty());
  EXPECT_EQ(under_way(), 1u);
  EXPECT_EQ(written_.front().first.size(), 46u);
  complete();
  EXPECT_EQ(answers_, std::vector<std::string>{"all ok"});
  EXPECT_EQ(records_.size(), 50u);
}

// The first of two batches fails, the second succeeds: the records of the first must not count as
// durable, although nothing has changed since.
TEST_F(JournalTest, WhatFailedIsNotDurableBecauseALaterBatchIs) {
  ASSERT_TRUE(enroll("a/b/c/1"));
  ASSERT_EQ(under_way(), 1u);
  ASSERT_TRUE(enroll("a/b/c/2"));
  ASSERT_EQ(under_way(), 2u);
  const auto second = std::move(written_.back());
  written_.pop_back();
  const auto first = std::move(written_.front());
  written_.clear();
  first.second(full());
  second.second({});
  while (!posted_.empty() && written_.empty()) {
    const auto work = std::move(posted_.front());
    posted_.pop_front();
    work();
  }
  wait("owed");
  EXPECT_TRUE(answers_.empty());
  ASSERT_EQ(under_way(), 1u);
  complete();
  EXPECT_EQ(answers_, std::vector<std::string>{"owed ok"});
  EXPECT_TRUE(has("a/b/c/1"));
}

TEST_F(JournalTest, AFullDiskRefusesTheNewAndGoesOnWithTheOld) {
  ASSERT_TRUE(enroll("a/b/c/1"));
  under_way();
  complete();
  ASSERT_TRUE(enroll("a/b/c/2"));
  wait("second");
  ASSERT_TRUE(under_way());
  complete(full());
  EXPECT_EQ(answers_, std::vector<std::string>{"second refused"});
  EXPECT_EQ(told_, std::vector<std::string>{"no space left on device"});
  EXPECT_NE(journal_.info().failing_since_ns, 0u);
  EXPECT_EQ(journal_.info().waiting, 1u);
  EXPECT_FALSE(enroll("a/b/c/3"));
  EXPECT_FALSE(peers_.add("p", *parse_endpoint("10.0.0.9:1"), false));
  EXPECT_TRUE(enroll("a/b/c/1", "10.0.0.3:1"));
  EXPECT_EQ(under_way(), 0u) << "nothing is tried before the second is over";
  wait("known");
  EXPECT_EQ(answers_.back(), "known refused") << "who asks decides what that means";
}

TEST_F(JournalTest, RecoversByItselfAndOwesNothing) {
  ASSERT_TRUE(enroll("a/b/c/1"));
  ASSERT_TRUE(enroll("a/b/c/2"));
  ASSERT_TRUE(under_way());
  complete(full());
  registry_.leases.withdraw(id_of_name("a/b/c/2"), now_.realtime_ns);
  for (int round = 0; round < 3; ++round) {
    journal_.tick();
    EXPECT_EQ(under_way(), 0u);
    now_.monotonic_ns += kNsPerSecond;
    journal_.tick();
    ASSERT_EQ(under_way(), 1u);
    if (round < 2) complete(full());
  }
  EXPECT_EQ(told_.size(), 1u) << "once";
  complete();
  EXPECT_EQ(told_, (std::vector<std::string>{"no space left on device", "works"}));
  EXPECT_TRUE(has("a/b/c/1"));
  EXPECT_TRUE(has("a/b/c/2")) << "the time of its last request";
  EXPECT_EQ(journal_.info().waiting, 0u);
  EXPECT_EQ(journal_.info().failures, 3u);
  EXPECT_TRUE(enroll("a/b/c/3"));
}

TEST_F(JournalTest, AnIndexThatTakesNoWritesIsAFailureFromTheStart) {
  Status health = full();
  journal_.watch([&] { return health; });
  EXPECT_EQ(told_, std::vector<std::string>{"no space left on device"});
  EXPECT_EQ(journal_.info().error, "no space left on device");
  const auto refused = enroll("a/b/c/1");
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), ErrorCode::kUnavailable);
  // Nothing is waiting to be written, but new agents must still be refused.
  now_.monotonic_ns += 2 * kNsPerSecond;
  journal_.tick();
  EXPECT_FALSE(enroll("a/b/c/1"));
  EXPECT_EQ(told_.size(), 1u) << "said once";
  health = {};
  EXPECT_FALSE(enroll("a/b/c/1")) << "asked once a second";
  now_.monotonic_ns += 2 * kNsPerSecond;
  journal_.tick();
  EXPECT_EQ(told_.back(), "works");
  EXPECT_TRUE(enroll("a/b/c/1"));
  EXPECT_EQ(under_way(), 1u);
  complete();
  EXPECT_TRUE(has("a/b/c/1"));
}

// As when the directory of the index is moved away while nothing changes.
TEST_F(JournalTest, AFaultOfAnIdleIndexIsNoticed) {
  Status health;
  int asked = 0;
  journal_.watch([&] {
    ++asked;
    return health;
  });
  ASSERT_TRUE(enroll("a/b/c/1"));
  ASSERT_EQ(under_way(), 1u);
  health = full();
  journal_.tick();
  EXPECT_EQ(asked, 1) << "the pending write will tell";
  complete();
  EXPECT_TRUE(told_.empty());
  journal_.tick();
  EXPECT_EQ(told_, std::vector<std::string>{"no space left on device"});
  EXPECT_FALSE(enroll("a/b/c/2"));
  health = {};
  now_.monotonic_ns += 2 * kNsPerSecond;
  journal_.tick();
  EXPECT_EQ(told_.back(), "works");
  EXPECT_TRUE(enroll("a/b/c/2"));
}

TEST_F(JournalTest, AChangeWhileABatchIsUnderWayIsWrittenAgain) {
  ASSERT_TRUE(enroll("a/b/c/1"));
  ASSERT_EQ(under_way(), 1u);
  ASSERT_TRUE(enroll("a/b/c/1", "10.0.0.3:1"));
  wait("moved");
  ASSERT_EQ(under_way(), 2u);
  complete();
  EXPECT_TRUE(answers_.empty());
  complete();
  EXPECT_EQ(answers_, std::vector<std::string>{"moved ok"});
  const auto& bytes = records_.begin()->second;
  const auto stored = decode_agent(id_of_name("a/b/c/1"), 1, bytes);
  ASSERT_TRUE(stored);
  EXPECT_EQ(to_string(std::get<StoredAgent>(*stored).endpoint), "10.0.0.3:1");
}

TEST_F(JournalTest, PeersOfCommandsAreKeptAndConfiguredOnesAreNot) {
  ASSERT_TRUE(peers_.add("p", *parse_endpoint("10.0.0.9:7"), false));
  ASSERT_TRUE(peers_.add("q", *parse_endpoint("10.0.0.8:7"), true));
  ASSERT_EQ(under_way(), 1u);
  complete();
  ASSERT_EQ(records_.size(), 1u);
  const auto address = decode_peer("p", records_.begin()->second);
  ASSERT_TRUE(address);
  EXPECT_EQ(to_string(*address), "10.0.0.9:7");
  ASSERT_TRUE(peers_.remove("p"));
  ASSERT_TRUE(peers_.remove("q"));
  ASSERT_EQ(under_way(), 1u);
  complete();
  EXPECT_TRUE(records_.empty());
  EXPECT_FALSE(decode_peer("p", std::vector<std::uint8_t>(19)));
  EXPECT_FALSE(decode_peer("p", std::vector<std::uint8_t>{1, 0}));
}

class ParkedTest : public JournalTest {
 protected:
  ParkedTest() {
    EXPECT_TRUE(enroll("a/b/c/1"));
    EXPECT_EQ(under_way(), 1u);
    complete();
    now_.realtime_ns += kNsPerSecond;
    EXPECT_TRUE(enroll("a/b/c/1"));  // not written
  }
  std::uint64_t park_tenant() {
    std::uint32_t slot = 0;
    return park(
        registry_, {1},
        [this](const Id& id, std::uint16_t tenant, auto record) {
          journal_.parked(id, tenant, std::move(record));
        },
        slot)[1];
  }
  // Some time later, failed records are written again.
  void try_again() {
    now_.monotonic_ns += 2 * kNsPerSecond;
    journal_.tick();
    ASSERT_EQ(under_way(), 1u);
    complete();
  }
  std::uint64_t renewed() const {
    const auto stored = decode_agent(id_of_name("a/b/c/1"), 1, records_.begin()->second);
    return std::get<StoredAgent>(*stored).renewed_realtime_ns;
  }
};

TEST_F(ParkedTest, IsWrittenAsItWas) {
  const auto latest = now_.realtime_ns;
  EXPECT_EQ(park_tenant(), 1u);
  EXPECT_EQ(registry_.agents().size(), 0u);
  EXPECT_EQ(journal_.parked_of({1}).size(), 1u);
  ASSERT_EQ(under_way(), 1u);
  complete();
  ASSERT_TRUE(has("a/b/c/1"));
  EXPECT_EQ(renewed(), latest);
  EXPECT_TRUE(journal_.parked_of({1}).empty());
}

// The earlier change is still being written and fails, while the parked record succeeds. Then the
// parked record must be written again, not a deletion of the agent.
TEST_F(ParkedTest, SurvivesAFailureOfWhatWasBefore) {
  ASSERT_TRUE(enroll("a/b/c/1", "10.0.0.3:1"));
  ASSERT_EQ(under_way(), 1u);
  park_tenant();
  ASSERT_EQ(under_way(), 2u);
  const auto second = std::move(written_.back());
  written_.pop_back();
  const auto first = std::move(written_.front());
  written_.clear();
  first.second(full());
  second.second({});
  run_posted();
  try_again();
  EXPECT_TRUE(has("a/b/c/1"));
}

TEST_F(ParkedTest, SurvivesItsOwnFailure) {
  park_tenant();
  ASSERT_EQ(under_way(), 1u);
  complete(full());
  EXPECT_EQ(journal_.parked_of({1}).size(), 1u);
  try_again();
  EXPECT_TRUE(has("a/b/c/1"));
}

TEST_F(ParkedTest, GoesWhenItIsForgotten) {
  park_tenant();
  EXPECT_FALSE(forget(registry_, id_of_name("a/b/c/1"), 1, now_));
  ASSERT_EQ(under_way(), 1u);
  complete();
  EXPECT_FALSE(has("a/b/c/1"));
}

TEST_F(JournalTest, KnowsWhatIsNewerThanTheIndex) {
  const auto newer = [&](std::string_view name, std::uint16_t tenant = 1) {
    return journal_.is_newer(id_of_name(name), tenant);
  };
  ASSERT_TRUE(enroll("a/b/c/1"));
  ASSERT_EQ(under_way(), 1u);
  complete();
  ASSERT_TRUE(enroll("a/b/c/2"));
  ASSERT_EQ(under_way(), 1u);
  ASSERT_TRUE(enroll("a/b/c/3"));
  EXPECT_FALSE(newer("a/b/c/3")) << "nobody reads";
  journal_.begin_reading({1});
  EXPECT_FALSE(newer("a/b/c/1"));
  EXPECT_TRUE(newer("a/b/c/2")) << "under way";
  EXPECT_TRUE(newer("a/b/c/3")) << "waits";
  complete();
  EXPECT_TRUE(newer("a/b/c/2")) << "what is read is of before";
  ASSERT_TRUE(registry_.directory.remove(id_of_name("a/b/c/1")));
  EXPECT_TRUE(newer("a/b/c/1"));
  EXPECT_FALSE(newer("a/b/c/1", 2));
  journal_.end_reading();
  EXPECT_FALSE(newer("a/b/c/1"));
}

TEST_F(JournalTest, TenantsAreKeptTheLatestLast) {
  const StoredTenant two{"two", false};
  const StoredTenant away{"two", true};
  journal_.tenant_changed(2, &two);
  ASSERT_EQ(under_way(), 1u);
  journal_.tenant_changed(2, &away);
  ASSERT_EQ(under_way(), 2u);
  const auto second = std::move(written_.back());
  written_.pop_back();
  const auto first = std::move(written_.front());
  written_.clear();
  first.second(full());
  second.second({});
  run_posted();
  ASSERT_EQ(under_way(), 1u) << "the first is owed";
  complete();
  ASSERT_EQ(records_.size(), 1u);
  const auto& [key, record] = *records_.begin();
  const auto stored =
      decode_tenant({reinterpret_cast<const std::uint8_t*>(key.data()), key.size()}, record);
  ASSERT_TRUE(stored);
  EXPECT_EQ(stored->first, 2);
  EXPECT_EQ(stored->second, away) << "not what it was when that failed";
  journal_.tenant_changed(2, nullptr);
  ASSERT_EQ(under_way(), 1u);
  complete();
  EXPECT_TRUE(records_.empty());
}

TEST_F(JournalTest, OfAddressesOnlyTheLatestChangeIsWrittenAgain) {
  StoredAddress address{.address = id_of_name("a"), .tenant = 1, .origin = 1, .record = {7}};
  journal_.address_changed(address);
  ASSERT_EQ(under_way(), 1u);
  address.record.clear();
  journal_.address_changed(address);
  ASSERT_EQ(under_way(), 2u);
  complete(full());
  complete(full());
  now_.monotonic_ns += 2 * kNsPerSecond;
  journal_.tick();
  while (under_way() > 0)
    complete();
  EXPECT_TRUE(records_.empty());

  // If the newer change is durable, nothing is owed for the older one.
  address.record = {7};
  journal_.address_changed(address);
  ASSERT_EQ(under_way(), 1u);
  address.record.clear();
  journal_.address_changed(address);
  ASSERT_EQ(under_way(), 2u);
  complete(full());
  complete();
  wait("last");
  run_posted();
  EXPECT_EQ(answers_, std::vector<std::string>{"last ok"});
}

TEST_F(JournalTest, ARecordThatIsNoTenantIsRefused) {
  const std::vector<std::uint8_t> key{0, 2};
  EXPECT_TRUE(decode_tenant(key, std::vector<std::uint8_t>{1, 0}));
  EXPECT_FALSE(decode_tenant(key, std::vector<std::uint8_t>{1}));
  EXPECT_FALSE(decode_tenant(key, std::vector<std::uint8_t>{2, 0}));
  EXPECT_FALSE(decode_tenant(key, std::vector<std::uint8_t>{1, 2}));
  EXPECT_FALSE(decode_tenant(std::vector<std::uint8_t>{2}, std::vector<std::uint8_t>{1, 0}));
}

TEST_F(JournalTest, AnOrderlyStopWritesTheLatestRenewals) {
  ASSERT_TRUE(enroll("a/b/c/1"));
  under_way();
  complete();
  now_.monotonic_ns += 2 * kNsPerSecond;
  now_.realtime_ns += 2 * kNsPerSecond;
  ASSERT_TRUE(enroll("a/b/c/1"));
  EXPECT_EQ(under_way(), 0u) << "not half of the lease";
  journal_.finish();
  ASSERT_EQ(written_.size(), 1u);
  complete();
  const auto stored = decode_agent(id_of_name("a/b/c/1"), 1, records_.begin()->second);
  EXPECT_EQ(std::get<StoredAgent>(*stored).renewed_realtime_ns, now_.realtime_ns);
}

}  // namespace
}  // namespace sluice::controlplane
