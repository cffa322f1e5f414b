#include "controlplane/delivery/capabilities/address_book.hpp"

#include <gtest/gtest.h>

#include "sluice/base/clock.hpp"

namespace sluice::controlplane {
namespace {

struct Stored final : AddressJournal {
  Status ready() const override { return state; }
  void address_changed(StoredAddress stored) override {
    std::erase_if(records, [&](const StoredAddress& old) {
      return old.address == stored.address && old.tenant == stored.tenant &&
             old.origin == stored.origin;
    });
    if (!stored.record.empty()) records.push_back(std::move(stored));
  }
  Status state;
  std::vector<StoredAddress> records;
};

struct AddressBookTest : ::testing::Test {
  AddressBookTest() {
    book.set_journal(&stored);
    book.set_limit([](std::uint16_t) { return 2u; });
    book.on_change([this](const Id&) { ++changes; });
  }
  static Expression parse(const char* text) { return *Expression::parse(text); }

  Stored stored;
  AddressBook book;
  WorkTime time;
  int changes = 0;
};

TEST_F(AddressBookTest, LeasesEndUnlessTheyAreRenewed) {
  const Expression gpu = parse("a and gpu");
  ASSERT_TRUE(book.lease(gpu, 1, 0));
  EXPECT_NE(book.settings(gpu.id(), 1), nullptr);
  EXPECT_EQ(book.settings(gpu.id(), 2), nullptr);
  constexpr std::uint64_t kLeaseNs = AddressBook::kLeaseSeconds * kNsPerSecond;
  ASSERT_TRUE(book.lease(gpu, 1, kLeaseNs / 2));
  EXPECT_EQ(stored.records.size(), 1u) << "a renewal changes no record";
  book.expire(kLeaseNs, time);
  EXPECT_NE(book.find(gpu.id()), nullptr);
  book.expire(2 * kLeaseNs, time);
  EXPECT_EQ(book.find(gpu.id()), nullptr);
  EXPECT_TRUE(stored.records.empty());
}

TEST_F(AddressBookTest, ATenantHasALimit) {
  ASSERT_TRUE(book.lease(parse("a and b"), 1, 0));
  ASSERT_TRUE(book.lease(parse("a and c"), 1, 0));
  const auto refused = book.lease(parse("a and d"), 1, 0);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), ErrorCode::kExhausted);
  EXPECT_TRUE(book.lease(parse("a and b"), 1, 1)) << "it has this one already";
  EXPECT_TRUE(book.lease(parse("a and d"), 2, 0)) << "another tenant has its own limit";
  book.expire(UINT64_MAX, time);
  EXPECT_TRUE(book.lease(parse("a and d"), 1, 0));
}

TEST_F(AddressBookTest, ForgetsADeletedTenant) {
  const AddressUse use{.tenant = 1, .origin = AddressOrigin::kCommand, .settings = {}};
  ASSERT_TRUE(book.put(parse("a"), use));
  ASSERT_TRUE(book.lease(parse("a and b"), 1, 0));
  ASSERT_TRUE(book.lease(parse("a and b"), 2, 0));
  book.forget(1);
  EXPECT_EQ(book.find(parse("a").id()), nullptr);
  EXPECT_NE(book.settings(parse("a and b").id(), 2), nullptr);
  EXPECT_EQ(book.count_of(1), 0u);
  ASSERT_EQ(stored.records.size(), 1u);
  EXPECT_EQ(stored.records[0].tenant, 2);
}

TEST_F(AddressBookTest, IsTheSameAfterARestart) {
  const AddressSettings settings{
      .policy = GroupPolicy::kHash, .prefer = Nearness::kZone, .drain_s = 77};
  ASSERT_TRUE(
      book.put(parse("a"), {.tenant = 1, .origin = AddressOrigin::kCommand, .settings = settings}));
  ASSERT_TRUE(book.lease(parse("a and b"), 1, 0));
  book.configure({{parse("c"), {}}});
  ASSERT_EQ(stored.records.size(), 2u) << "the configuration needs no record";

  AddressBook next;
  for (const StoredAddress& record : stored.records)
    ASSERT_TRUE(next.restore(record, 0));
  EXPECT_EQ(*next.settings(parse("a").id(), 1), settings);
  EXPECT_NE(next.settings(parse("a and b").id(), 1), nullptr);

  StoredAddress damaged = stored.records.front();
  damaged.record.back() ^= 1;
  EXPECT_EQ(next.restore(damaged, 0).error().code(), ErrorCode::kCorrupt);
  damaged.record.resize(3);
  EXPECT_EQ(next.restore(damaged, 0).error().code(), ErrorCode::kCorrupt);
}

TEST_F(AddressBookTest, TheConfigurationHasPrecedenceAndIsReplacedAsAWhole) {
  const Id a = parse("a").id();
  const auto with = [](GroupPolicy policy, std::uint16_t tenant = AddressUse::kAllTenants) {
    return AddressUse{.tenant = tenant, .settings = {.policy = policy}};
  };
  book.configure({{parse("a"), with(GroupPolicy::kHash)}});
  ASSERT_TRUE(book.put(parse("a"), {.origin = AddressOrigin::kCommand,
                                    .settings = {.policy = GroupPolicy::kLeast}}));
  EXPECT_EQ(book.settings(a, 1)->policy, GroupPolicy::kHash);
  changes = 0;
  book.configure({{parse("a"), with(GroupPolicy::kHash)}});
  EXPECT_EQ(changes, 0) << "nothing new";
  book.configure({{parse("a"), with(GroupPolicy::kRange, 1)}});
  EXPECT_EQ(book.settings(a, 1)->policy, GroupPolicy::kRange);
  EXPECT_EQ(book.settings(a, 2)->policy, GroupPolicy::kLeast);
  book.configure({});
  EXPECT_EQ(book.settings(a, 1)->policy, GroupPolicy::kLeast);
}

TEST_F(AddressBookTest, NothingNewWhileTheDiskFails) {
  stored.state = fail(ErrorCode::kUnavailable, "disk full");
  EXPECT_EQ(book.lease(parse("a and b"), 1, 0).error().code(), ErrorCode::kUnavailable);
  EXPECT_EQ(book.find(parse("a and b").id()), nullptr);
}

TEST_F(AddressBookTest, ExpressionsOfDepartedAgentsGiveWayAtTheLimit) {
  book.set_limit([](std::uint16_t) { return 4U; });
  const Id service = id_of_name("a/b/web/1");
  const Id task = id_of_name("a/b/task/1");
  const auto has = [this](const char* text) { return book.find(parse(text).id()) != nullptr; };
  ASSERT_TRUE(book.lease(parse("a and shared"), 1, 0, service));
  ASSERT_TRUE(book.lease(parse("a and unregistered"), 1, 0));
  for (const char* text : {"a and shared", "a and unregistered", "a and own", "a and reused"})
    ASSERT_TRUE(book.lease(parse(text), 1, 0, task));
  EXPECT_FALSE(book.lease(parse("a and new"), 1, 0, service));
  book.agent_left(task);
  EXPECT_TRUE(has("a and own")) << "it stays while there is room";
  EXPECT_EQ(book.needed_of(1), 2U);
  EXPECT_EQ(stored.records.size(), 2U);
  ASSERT_TRUE(book.lease(parse("a and reused"), 1, 0, service));
  EXPECT_TRUE(book.lease(parse("a and new"), 1, 0, service));
  EXPECT_FALSE(has("a and own"));
  EXPECT_FALSE(book.lease(parse("a and more"), 1, 0, service));
  EXPECT_EQ(book.count_of(1), 4U);
  EXPECT_EQ(stored.records.size(), 4U);
}

TEST_F(AddressBookTest, AnExpressionWithManyAgentsStaysForTheLast) {
  const auto agent = [](std::size_t number) { return id_of_name(std::to_string(number)); };
  for (std::size_t number = 0; number <= AddressHolders::kMostHolders; ++number)
    ASSERT_TRUE(book.lease(parse("a and b"), 1, 0, agent(number)));
  for (std::size_t number = 0; number < AddressHolders::kMostHolders; ++number)
    book.agent_left(agent(number));
  EXPECT_EQ(book.needed_of(1), 1U);
}

}  // namespace
}  // namespace sluice::controlplane
