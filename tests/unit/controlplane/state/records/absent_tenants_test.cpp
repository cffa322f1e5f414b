// Tenants that are removed and return, with an index on an in-memory disk: while the process runs,
// across restarts, and while the disk refuses writes.
#include "controlplane/state/records/absent_tenants.hpp"

#include <gtest/gtest.h>

#include "controlplane/store/index.hpp"
#include "controlplane/store/route_tables.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "tests/support/captured_log.hpp"
#include "tests/support/fault_fs.hpp"
#include "tests/unit/controlplane/state/records/storing_process.hpp"

namespace sluice::controlplane {
namespace {

const Tenants kOne{{1, {.name = "one"}}};
const Tenants kBoth{{1, {.name = "one"}}, {2, {.name = "two"}}};
const Tenants kOther{{1, {.name = "one"}}, {2, {.name = "other"}}};

class AbsentTenantsTest : public ::testing::Test {
 protected:
  AbsentTenantsTest() { start(kBoth); }

  void start(const Tenants& tenants, unsigned writes = UINT_MAX) {
    process_.reset();
    index_.reset();
    auto opened = store::Index::open(fs_, {.directory = "/store", .tables = route_tables()});
    ASSERT_TRUE(opened) << opened.error().message();
    index_ = *std::move(opened);
    process_ = std::make_unique<StoringProcess>(*index_, now_, tenants, writes);
  }
  void reload(const Tenants& tenants) {
    process_->reload(tenants);
    process_->run();
  }
  void pass(std::uint64_t seconds) {
    now_.monotonic_ns += seconds * kNsPerSecond;
    now_.realtime_ns += seconds * kNsPerSecond;
  }
  // Number of agents of this tenant in the index.
  std::uint64_t stored(std::uint16_t tenant) {
    auto usage = index_->maintenance().usage(tenant, {});
    return usage && usage->contains(tenant) ? usage->at(tenant).at(kAgentsTable).keys : 0;
  }
  bool away(std::uint16_t tenant) const { return is_away(process_->keeper.shown(), tenant); }

  Time now_{5000 * kNsPerSecond, 1'700'000'000 * kNsPerSecond};
  test::FaultFs fs_;
  std::unique_ptr<store::Index> index_;
  std::unique_ptr<StoringProcess> process_;
};

TEST_F(AbsentTenantsTest, AgentsOfATenantThatLeavesStayInTheIndexOnly) {
  process_->enroll("a/b/c/1", 1);
  process_->enroll("a/b/c/2", 2);
  process_->add("a/b/c/3", 2);
  process_->run();
  reload(kOne);
  EXPECT_TRUE(process_->has("a/b/c/1"));
  EXPECT_FALSE(process_->has("a/b/c/2"));
  EXPECT_FALSE(process_->has("a/b/c/3"));
  EXPECT_EQ(process_->registry.agents().counts().of(2), 0u);
  EXPECT_EQ(stored(2), 2u);
  EXPECT_TRUE(away(2));
  EXPECT_EQ(process_->left, 1u) << "the base segment is to be built without them";
}

TEST_F(AbsentTenantsTest, ManyAgentsLeaveInStepsAndMayReturnMeanwhile) {
  constexpr unsigned kAgents = 4500;
  for (unsigned number = 0; number < kAgents; ++number)
    process_->add("a/b/c/" + std::to_string(number), 2);
  process_->run();
  process_->reload(kOne);
  EXPECT_GT(process_->registry.agents().size(), 0u);
  EXPECT_LT(process_->registry.agents().size(), kAgents);
  reload(kBoth);
  EXPECT_EQ(process_->registry.agents().size(), kAgents);
  reload(kOne);
  EXPECT_EQ(process_->registry.agents().size(), 0u);
  EXPECT_EQ(stored(2), kAgents);
}

TEST_F(AbsentTenantsTest, OnlyTheFirstOfManyTenantsAreLogged) {
  Tenants many = kOne;
  for (std::uint16_t tenant = 100; tenant < 130; ++tenant)
    many[tenant] = {.name = std::to_string(tenant)};
  reload(many);
  for (std::uint16_t tenant = 100; tenant < 130; ++tenant)
    process_->add("a/b/c/" + std::to_string(tenant), tenant);
  process_->run();
  for (const bool at_start : {false, true}) {
    const testing::CapturedLog log;
    at_start ? start(kOne) : reload(kOne);
    EXPECT_EQ(log.lines_with("event=tenant_away"), 20u);
    EXPECT_TRUE(log.has("event=more_tenants_away tenants=10 agents=10")) << log.text();
    EXPECT_TRUE(away(129));
    EXPECT_EQ(stored(129), 1u);
  }
  reload(many);
  EXPECT_EQ(process_->registry.agents().size(), 30u);
}

TEST_F(AbsentTenantsTest, TheyComeBackAsTheyWereWithWhatIsLeftOfTheirLeases) {
  process_->enroll("a/b/c/2", 2);
  process_->add("a/b/c/3", 2);
  process_->run();
  pass(5);
  process_->enroll("a/b/c/2", 2);  // a renewal that the index does not know of
  pass(10);
  reload(kOne);
  pass(10);
  reload(kBoth);
  ASSERT_TRUE(process_->has("a/b/c/2"));
  EXPECT_EQ(process_->find("a/b/c/2")->tenant, 2);
  EXPECT_EQ(process_->find("a/b/c/2")->name_view(), "a/b/c/2");
  EXPECT_EQ(
      process_->registry.agents().capabilities().names_of(process_->find("a/b/c/2")->capabilities),
      std::vector<std::string>{"translate"});
  EXPECT_EQ(process_->left_s("a/b/c/2"), 30u - 20 + 10) << "of the lease, and the grace";
  EXPECT_TRUE(process_->has("a/b/c/3"));
  EXPECT_FALSE(away(2));
  EXPECT_EQ(stored(2), 2u);
}

TEST_F(AbsentTenantsTest, WhoseLeaseEndedMeanwhileIsForgottenAtTheReturn) {
  process_->enroll("a/b/c/2", 2);
  process_->add("a/b/c/3", 2);
  process_->run();
  reload(kOne);
  pass(41);
  EXPECT_EQ(stored(2), 2u);
  reload(kBoth);
  EXPECT_FALSE(process_->has("a/b/c/2"));
  EXPECT_TRUE(process_->has("a/b/c/3"));
  EXPECT_EQ(stored(2), 1u);
}

TEST_F(AbsentTenantsTest, OverRestarts) {
  process_->enroll("a/b/c/2", 2, 60);
  process_->enroll("a/b/c/4", 2, 5);
  process_->add("a/b/c/3", 2);
  process_->run();
  start(kOne);
  EXPECT_EQ(process_->registry.agents().size(), 0u);
  EXPECT_EQ(process_->restored.away.at(2), 3u);
  EXPECT_EQ(process_->left, 1u);
  EXPECT_EQ(process_->keeper.stored().at(2), (StoredTenant{"two", true}));
  pass(30);
  start(kOne);
  EXPECT_EQ(process_->restored.expired, 1u);
  EXPECT_EQ(process_->left, 0u) << "its routes were deleted before";
  EXPECT_EQ(stored(2), 2u);
  start(kBoth);
  EXPECT_TRUE(process_->has("a/b/c/2"));
  EXPECT_TRUE(process_->has("a/b/c/3"));
  EXPECT_EQ(process_->left_s("a/b/c/2"), 60u - 30 + 10);
  EXPECT_FALSE(away(2));
}

TEST_F(AbsentTenantsTest, ARestartThatBringsATenantBackGivesNoGraceToLeasesThatEnded) {
  process_->enroll("a/b/c/1", 1);
  process_->enroll("a/b/c/2", 2);
  process_->run();
  reload(kOne);
  pass(41);
  start(kBoth);
  EXPECT_TRUE(process_->has("a/b/c/1")) << "it could not renew because the router was away";
  EXPECT_FALSE(process_->has("a/b/c/2"));
  EXPECT_EQ(stored(2), 0u);
}

// More agents than fit into one batch of the journal.
constexpr unsigned kMoreThanABatch = 9'000;

TEST_F(AbsentTenantsTest, EndedLeasesDoNotComeBackWhenTheReturnIsCutShort) {
  for (const bool at_start : {false, true}) {
    start(kBoth);
    for (unsigned i = 0; i < kMoreThanABatch; ++i)
      process_->enroll("a/b/c/" + std::to_string(i), 2);
    process_->run();
    reload(kOne);
    pass(41);
    if (at_start) {
      start(kBoth, 1);
    } else {
      process_->writes_left = 1;
      reload(kBoth);
    }
    EXPECT_LT(stored(2), kMoreThanABatch);
    EXPECT_GT(stored(2), 0u) << "killed too late";
    start(kBoth);
    EXPECT_EQ(process_->registry.agents().size(), 0u);
    EXPECT_EQ(stored(2), 0u);
    EXPECT_EQ(process_->keeper.stored().at(2), (StoredTenant{"two", false}));
  }
}

TEST_F(AbsentTenantsTest, ATenantIsBackInTheIndexWhenItsReturnIsDurable) {
  process_->add("a/b/c/3", 2);
  process_->run();
  reload(kOne);
  fs_.set_read_only(true);
  process_->add("a/b/c/1", 1);
  process_->run();
  reload(kBoth);
  EXPECT_FALSE(away(2)) << "for people it is here";
  EXPECT_TRUE(is_away(process_->keeper.stored(), 2));
  reload(kOther);
  EXPECT_TRUE(process_->checked) << "it may be renamed";
  EXPECT_EQ(process_->registry.agents().counts().of(2), 1u);
  reload(kOne);
  EXPECT_TRUE(away(2));
  reload(kOther);
  fs_.set_read_only(false);
  pass(2);
  process_->journal.tick();
  process_->run();
  process_->keeper.tick();
  process_->run();
  EXPECT_EQ(process_->keeper.stored().at(2), (StoredTenant{"other", false}));
  start(kOther);
  EXPECT_TRUE(process_->has("a/b/c/3"));
}

TEST_F(AbsentTenantsTest, OutAgainBeforeTheReturnIsDurable) {
  process_->add("a/b/c/3", 2);
  process_->run();
  reload(kOne);
  process_->writes_left = 0;  // all writes hang
  reload(kBoth);
  EXPECT_TRUE(process_->has("a/b/c/3"));
  reload(kOne);
  EXPECT_TRUE(away(2));
  start(kOther);
  EXPECT_FALSE(process_->checked);
}

TEST_F(AbsentTenantsTest, ATenantWithoutAgentsIsForgottenWhenItLeaves) {
  reload(kOne);
  EXPECT_FALSE(process_->keeper.stored().contains(2));
  start(kOther);
  EXPECT_TRUE(process_->checked);
  EXPECT_EQ(process_->keeper.stored().at(2).name, "other");
}

TEST_F(AbsentTenantsTest, ANumberIsNotGivenToAnotherTenantWhileAgentsWait) {
  process_->add("a/b/c/3", 2);
  process_->run();
  reload(kOne);
  reload(kOther);
  ASSERT_FALSE(process_->checked);
  const std::string why = process_->checked.error().message();
  EXPECT_NE(why.find("'other' has number 2, but agents of 'two'"), std::string::npos) << why;
  EXPECT_NE(why.find("sluice store delete --tenant 2"), std::string::npos) << why;
  start(kOther);
  EXPECT_FALSE(process_->checked) << "over a restart, too";
  start(kOne);
  forget(process_->registry, id_of_name("a/b/c/3"), 2, now_);
  process_->keeper.forget(2);
  process_->run();
  EXPECT_EQ(stored(2), 0u);
  reload(kOther);
  EXPECT_TRUE(process_->checked);
  EXPECT_EQ(process_->registry.agents().size(), 0u);
}

TEST_F(AbsentTenantsTest, NorWhileThoseWaitThatHadNoRoom) {
  process_->add("a/b/c/3", 2);
  process_->run();
  reload(kOne);
  process_->add("a/b/c/1", 1);
  process_->registry.directory.admission().set_limit(1);
  reload(kBoth);
  EXPECT_FALSE(process_->has("a/b/c/3"));
  EXPECT_EQ(process_->keeper.stored().at(2), (StoredTenant{"two", false}));
  reload(kOne);
  EXPECT_TRUE(away(2));
  reload(kOther);
  EXPECT_FALSE(process_->checked);
  process_->registry.directory.admission().set_limit(2);
  reload(kBoth);
  EXPECT_TRUE(process_->has("a/b/c/3"));
  ASSERT_TRUE(process_->registry.directory.remove(id_of_name("a/b/c/3")));
  process_->run();
  reload(kOne);
  EXPECT_FALSE(process_->keeper.stored().contains(2)) << "nothing stayed behind this time";
}

TEST_F(AbsentTenantsTest, NorWhileThoseWaitThatAreDamaged) {
  const Id id = id_of_name("a/b/c/3");
  store::WriteBatch batch;
  batch.put(kAgentsTable, 2, id.bytes, std::vector<std::uint8_t>{99});
  ASSERT_TRUE(index_->write(batch));
  start(kBoth);
  EXPECT_EQ(process_->restored.unusable.size(), 1u);
  reload(kOne);
  EXPECT_TRUE(away(2));
  start(kOne);
  EXPECT_TRUE(away(2)) << "over a restart, too";
  reload(kBoth);
  reload(kOne);
  EXPECT_TRUE(away(2));
  forget(process_->registry, id, 2, now_);
  process_->keeper.forget(2);
  process_->run();
  EXPECT_EQ(stored(2), 0u);
  reload(kOther);
  EXPECT_TRUE(process_->checked);
}

TEST_F(AbsentTenantsTest, APassThatFailsIsTriedAgain) {
  test::FaultFs other_fs;
  const auto open_other = [&] {
    return store::Index::open(other_fs, {.directory = "/store", .tables = route_tables()}).value();
  };
  auto damaged = open_other();
  store::WriteBatch batch;
  for (int i = 0; i < 100; ++i)
    batch.put(kAgentsTable, 3, id_of_name("a/b/c/" + std::to_string(i)).bytes,
              std::vector<std::uint8_t>(100));
  ASSERT_TRUE(damaged->write(batch));
  ASSERT_TRUE(damaged->maintenance().compact({}));
  damaged.reset();
  for (const std::string& file : other_fs.all_files())
    if (file.find("/seg-") != std::string::npos)
      other_fs.flip_bit(file, other_fs.contents(file).size() / 2, 3);
  damaged = open_other();

  process_->enroll("a/b/c/2", 2, 60);
  process_->add("a/b/c/3", 2);
  process_->run();
  reload(kOne);
  process_->seen = damaged.get();
  reload(kBoth);
  EXPECT_FALSE(process_->has("a/b/c/3"));
  EXPECT_TRUE(is_away(process_->keeper.stored(), 2)) << "the next process is to ask as this one";
  reload(kOne);
  EXPECT_TRUE(away(2));
  reload(kOther);
  EXPECT_FALSE(process_->checked);
  reload(kBoth);
  process_->seen = index_.get();
  process_->keeper.tick();
  process_->run();
  EXPECT_FALSE(process_->has("a/b/c/3")) << "not all the time";
  pass(31);
  process_->add("a/b/c/4", 2);
  process_->keeper.tick();
  process_->run();
  EXPECT_TRUE(process_->has("a/b/c/2"));
  EXPECT_TRUE(process_->has("a/b/c/3"));
  EXPECT_TRUE(process_->has("a/b/c/4"));
  EXPECT_EQ(process_->keeper.stored().at(2), (StoredTenant{"two", false}));
  EXPECT_EQ(stored(2), 3u);
}

TEST_F(AbsentTenantsTest, ATenantMayBeRenamed) {
  process_->add("a/b/c/3", 2);
  process_->run();
  reload(kOther);
  EXPECT_TRUE(process_->has("a/b/c/3"));
  start(kBoth);
  EXPECT_TRUE(process_->checked);
  EXPECT_TRUE(process_->has("a/b/c/3"));
}

TEST_F(AbsentTenantsTest, AnIdThatAnotherTenantTookMeanwhileStaysThatOnes) {
  process_->add("a/b/c/3", 2);
  process_->run();
  reload(kOne);
  pass(1);
  process_->add("a/b/c/3", 1);
  process_->run();
  EXPECT_EQ(stored(2), 1u);
  reload(kBoth);
  EXPECT_EQ(process_->find("a/b/c/3")->tenant, 1);
  EXPECT_EQ(stored(2), 0u);
}

TEST_F(AbsentTenantsTest, APeerThatCannotBeUsedStaysUntilItIsDeleted) {
  store::WriteBatch batch;
  const std::array<std::uint8_t, 1> name{'p'};
  batch.put(kPeersTable, 0, name, encode_peer({*parse_ip("224.0.0.1"), 7600}));
  ASSERT_TRUE(index_->write(batch));
  for (int round = 0; round < 2; ++round) {
    start(kBoth);
    EXPECT_EQ(process_->peers.find("p"), kNoIndex);
    ASSERT_TRUE(process_->peers.unusable().contains("p"));
  }
  process_->peers.remove_unusable("p");
  process_->run();
  start(kBoth);
  EXPECT_TRUE(process_->peers.unusable().empty());
}

TEST_F(AbsentTenantsTest, AnAgentThatCannotBeUsedStaysUntilItIsDeleted) {
  const Id id = id_of_name("a/b/c/1");
  process_->add("a/b/c/1", 1);
  process_->run();
  reload({{2, {.name = "two"}}});
  process_->registry.directory.admission().reserve(id);
  reload(kBoth);
  EXPECT_FALSE(process_->has("a/b/c/1"));
  EXPECT_EQ(process_->registry.unusable.tenant_of(id), 1);
  start(kBoth);
  EXPECT_TRUE(process_->has("a/b/c/1"));

  store::WriteBatch batch;
  const std::array<std::uint8_t, 1> of_a_later_release{0xff};
  batch.put(kAgentsTable, 1, id.bytes, of_a_later_release);
  ASSERT_TRUE(index_->write(batch));
  start(kBoth);
  EXPECT_TRUE(process_->registry.unusable.contains(id, 1));
  EXPECT_EQ(stored(1), 1u);
  process_->registry.directory.record_changed(id, 1);
  process_->run();
  EXPECT_EQ(process_->registry.unusable.size(), 0u);
  EXPECT_EQ(stored(1), 0u);
}

TEST_F(AbsentTenantsTest, AgentsThatCannotBeUsedAreNamedAndGoWithTheirTenant) {
  store::WriteBatch batch;
  const std::array<std::uint8_t, 1> of_a_later_release{0xff};
  for (int i = 0; i < 100; ++i) {
    const Id id = id_of_name("a/b/c/" + std::to_string(i));
    batch.put(kAgentsTable, i < 30 ? 1 : 2, id.bytes, of_a_later_release);
  }
  ASSERT_TRUE(index_->write(batch));
  const testing::CapturedLog log;
  start(kOne);
  EXPECT_EQ(log.lines_with("event=agent_not_restored"), 100u);
  EXPECT_EQ(process_->registry.unusable.size(), 100u);
  process_->keeper.forget(2);
  EXPECT_EQ(process_->registry.unusable.size(), 30u);
}

TEST_F(AbsentTenantsTest, AlsoWhenBothComeWithARestart) {
  for (int i = 0; i < 20; ++i)
    process_->add("a/b/c/" + std::to_string(i), 2);
  process_->run();
  reload(kOne);
  for (int i = 0; i < 20; ++i)
    process_->add("a/b/c/" + std::to_string(i), 1);
  process_->run();
  start(kBoth);
  for (int i = 0; i < 20; ++i)
    EXPECT_EQ(process_->find("a/b/c/" + std::to_string(i))->tenant, 1);
  EXPECT_EQ(process_->restored.outdated, 20u);
  EXPECT_EQ(process_->restored.agents, 20u);
}

TEST_F(AbsentTenantsTest, WhatHappensWhileTheIndexIsReadGoesBeforeWhatItHas) {
  process_->add("a/b/c/3", 2);
  process_->add("a/b/c/4", 2);
  process_->add("a/b/c/5", 2);
  process_->run();
  reload(kOne);
  process_->reload(kBoth);  // posted functions have not run yet
  process_->add("a/b/c/3", 2);
  ASSERT_TRUE(process_->registry.directory.remove(id_of_name("a/b/c/3")));
  forget(process_->registry, id_of_name("a/b/c/4"), 2, now_);
  process_->run();
  EXPECT_FALSE(process_->has("a/b/c/3")) << "deleted since";
  EXPECT_FALSE(process_->has("a/b/c/4"));
  EXPECT_TRUE(process_->has("a/b/c/5"));
  EXPECT_EQ(stored(2), 1u);
}

TEST_F(AbsentTenantsTest, OutAndInAndOutAgainAtOnce) {
  process_->add("a/b/c/3", 2);
  process_->run();
  process_->reload(kOne);
  process_->reload(kBoth);
  process_->reload(kOne);
  process_->run();
  EXPECT_FALSE(process_->has("a/b/c/3"));
  EXPECT_TRUE(away(2));
  process_->reload(kBoth);
  process_->reload(kOne);
  process_->reload(kBoth);
  process_->run();
  EXPECT_TRUE(process_->has("a/b/c/3"));
  EXPECT_EQ(stored(2), 1u);
}

TEST_F(AbsentTenantsTest, ManyComeBackInPieces) {
  constexpr unsigned kMany = 9'000;
  const auto run_one = [this] {
    ASSERT_FALSE(process_->posted.empty());
    const auto work = std::move(process_->posted.front());
    process_->posted.pop_front();
    work();
  };
  const auto missing = [this] {
    for (int i = 0;; ++i)
      if (const auto name = "a/b/c/" + std::to_string(i); !process_->has(name)) return name;
  };
  for (unsigned i = 0; i < kMany; ++i)
    process_->add("a/b/c/" + std::to_string(i), 2);
  process_->run();
  reload(kOne);
  EXPECT_EQ(stored(2), kMany);
  process_->reload(kBoth);
  while (process_->registry.agents().size() == 0)
    run_one();
  EXPECT_LT(process_->registry.agents().size(), kMany);
  process_->reload(kOne);
  process_->run();
  EXPECT_EQ(process_->registry.agents().size(), 0u) << "it left while it was coming";
  EXPECT_EQ(stored(2), kMany);
  process_->reload(kBoth);
  while (process_->registry.agents().size() == 0)
    run_one();
  const auto deleted = missing();
  forget(process_->registry, id_of_name(deleted), 2, now_);
  process_->run();
  EXPECT_FALSE(process_->has(deleted)) << "before its turn had come";
  EXPECT_EQ(process_->registry.agents().size(), kMany - 1);
  EXPECT_EQ(stored(2), kMany - 1);
}

TEST_F(AbsentTenantsTest, WithADiskThatTakesNothingTheyComeBackFromMemory) {
  process_->add("a/b/c/3", 2);
  process_->enroll("a/b/c/2", 2);
  process_->run();
  pass(10);
  process_->enroll("a/b/c/2", 2);
  fs_.set_read_only(true);
  reload(kOne);
  EXPECT_FALSE(process_->journal.ready());
  EXPECT_FALSE(process_->has("a/b/c/2"));
  reload(kBoth);
  ASSERT_TRUE(process_->has("a/b/c/2"));
  EXPECT_EQ(process_->left_s("a/b/c/2"), 30u + 10) << "the renewal is not lost";
  EXPECT_TRUE(process_->has("a/b/c/3"));
  fs_.set_read_only(false);
  pass(2);
  process_->journal.tick();
  process_->run();
  EXPECT_TRUE(process_->journal.ready());
  EXPECT_EQ(stored(2), 2u);
}

TEST_F(AbsentTenantsTest, WithADiskThatTakesNothingForAWhileTheyAreKept) {
  process_->add("a/b/c/3", 2);
  process_->enroll("a/b/c/2", 2);
  process_->run();
  fs_.set_read_only(true);
  pass(1);
  process_->enroll("a/b/c/2", 2, 60);
  reload(kOne);
  EXPECT_FALSE(process_->journal.ready());
  fs_.set_read_only(false);
  pass(2);
  process_->journal.tick();
  process_->run();
  EXPECT_TRUE(process_->journal.ready());
  start(kBoth);
  EXPECT_TRUE(process_->has("a/b/c/3"));
  EXPECT_EQ(process_->left_s("a/b/c/2"), 60u - 2 + 10);
}

}  // namespace
}  // namespace sluice::controlplane
