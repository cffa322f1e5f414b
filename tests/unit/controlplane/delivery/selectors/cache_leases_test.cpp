// What publishers learn about subscribers and their groups, and when they are told of a change.
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "controlplane/delivery/selectors/selector_messages.hpp"
#include "tests/unit/controlplane/delivery/selectors/selectors_fixture.hpp"

namespace sluice::controlplane {
namespace {

struct OtherRouter final : SelectorFinder {
  void find_selectors(const SoughtSelectors& /*sought*/,
                      std::function<void(FoundSelectors)> /*done*/) override {}
  void recall(std::uint32_t /*router*/, std::uint16_t /*tenant*/, const SmallFilter& /*changed*/,
              const std::function<void()>& done) override {
    answer = done;
  }
  std::function<void()> answer;
};

class CacheLeasesTest : public SelectorsTest {
 protected:
  CacheLeasesTest() {
    for (const char* name : {"a/b/c/1", "a/b/c/2", "a/b/other/1"})
      add_agent(name);
    add("a/b/c/1", {"a=0"});
  }

  agent::Selected ask(const std::vector<std::string>& texts, bool wants_lease = true) {
    SelectorMessages messages(*selectors_, registry_->agents(), [](std::uint32_t) { return true; });
    agent::RecordQuery query;
    query.set_lease(wants_lease);
    for (const std::string& text : texts) {
      const Id id = id_of_name(text);
      query.mutable_selectors()->append(id.bytes.begin(), id.bytes.end());
    }
    if (wants_lease)
      messages.lease(publisher_, query, {1},
                     [this](const auto& reply) { recalls_.push_back(reply.selected().recall()); });
    agent::Selected selected;
    messages.select(query, {1}, [&](const auto& reply) { selected = reply.selected(); });
    return selected;
  }
  void subscribe(const std::string& text) {
    selectors_->edit({.add = items("a/b/c/2", {text})}, [this](const auto&) { ++confirmed_; });
    run();
  }

  Id publisher_ = id_of_name("a/b/other/1");
  std::vector<std::uint64_t> recalls_;
  int confirmed_ = 0;
};

TEST_F(CacheLeasesTest, AChangeAndItsRepetitionWaitForTheAffectedPublisher) {
  ask({"a=1"});
  subscribe("a=2");
  EXPECT_EQ(confirmed_, 1);
  subscribe("a=1");
  subscribe("a=1");
  ASSERT_EQ(recalls_.size(), 1U);
  selectors_->leases().release(id_of_name("a/b/c/1"), recalls_[0]);
  EXPECT_EQ(confirmed_, 1);
  selectors_->leases().release(publisher_, recalls_[0]);
  EXPECT_EQ(confirmed_, 3);
}

TEST_F(CacheLeasesTest, OnlyTheLastPartOfAChangeWaitsAndCoversTheEarlierOnes) {
  ask({"a=1"});
  selectors_->edit({.awaits_publishers = false, .add = items("a/b/c/2", {"a=1"})},
                   [this](const auto&) { ++confirmed_; });
  run();
  subscribe("a=2");
  EXPECT_EQ(confirmed_, 1);
  ASSERT_EQ(recalls_.size(), 1U);
  selectors_->leases().release(publisher_, recalls_[0]);
  EXPECT_EQ(confirmed_, 2);
}

TEST_F(CacheLeasesTest, ANewFieldAffectsEverybodyButASilentPublisherOnlyUntilItsLeaseExpires) {
  const std::uint64_t before_ns = monotonic_ns();
  EXPECT_FALSE(SmallFilter::from(ask({"a=1"}).fields()).may_contain(field_hash("b=")));
  subscribe("b=1");
  selectors_->leases().tick(before_ns + CacheLeases::kLeaseNs - 1);
  EXPECT_EQ(recalls_.size(), 2U);
  EXPECT_EQ(confirmed_, 0);
  selectors_->leases().tick(monotonic_ns() + CacheLeases::kLeaseNs);
  EXPECT_EQ(confirmed_, 1);
  EXPECT_TRUE(SmallFilter::from(ask({"a=1"}).fields()).may_contain(field_hash("b=")));
}

TEST_F(CacheLeasesTest, ARemovedSubscriberIsRecalledButNotAnotherTenantsChange) {
  ask({"a=0"});
  add_agent("x/y/z/1", 2);
  add("x/y/z/1", {"a=0"});
  EXPECT_TRUE(recalls_.empty());
  remove_agent("a/b/c/1");
  run();
  EXPECT_EQ(recalls_.size(), 1U);
}

TEST_F(CacheLeasesTest, AnotherRouterIsAwaitedButNotByItsOwnChange) {
  OtherRouter other;
  selectors_->leases().set_finder(&other);
  selectors_->leases().grant_router(1, 5, SmallFilter::full(), monotonic_ns());
  subscribe("a=1");
  selectors_->leases().recall_here(1, SmallFilter::full(), [this] { confirmed_ += 10; });
  EXPECT_EQ(confirmed_, 10);
  other.answer();
  EXPECT_EQ(confirmed_, 11);
}

TEST_F(CacheLeasesTest, AnotherRouterIsAwaitedOnlyForTheValuesThatItHasAskedAbout) {
  OtherRouter other;
  selectors_->leases().set_finder(&other);
  SelectorMessages messages(*selectors_, registry_->agents(), [](std::uint32_t) { return true; });
  SoughtSelectors sought{.tenants = {1}, .is_leased = true, .asking_router = 5};
  sought.selectors = {id_of_name("a=1")};
  messages.select_for_router(sought);
  subscribe("a=2");
  EXPECT_EQ(confirmed_, 1);
  for (const char* affected : {"a=1", "new=1"}) {
    const int before = confirmed_;
    subscribe(affected);
    ASSERT_EQ(confirmed_, before) << affected;
    other.answer();
    EXPECT_EQ(confirmed_, before + 1);
  }
}

TEST(CacheLeases, ABusyRoutersValuesLastAsLongAsTheirLeasesButNotForEver) {
  const auto filter_of = [](const char* text) {
    SmallFilter filter;
    filter.add(id_of_name(text));
    return filter;
  };
  OtherRouter other;
  CacheLeases leases;
  leases.set_finder(&other);
  for (std::uint64_t ms = 0; ms <= 3000; ms += 100) {
    leases.grant_router(1, 5, filter_of(ms == 900 ? "a=1" : "a=2"), kNsPerSecond + (ms * kNsPerMs));
    leases.recall(1, filter_of("a=1"), [] {});
    EXPECT_EQ(std::exchange(other.answer, nullptr) != nullptr, ms >= 900 && ms < 2000) << ms;
  }
}

TEST_F(CacheLeasesTest, GroupsBelongToAServiceAndSurviveARestart) {
  add("a/b/c/1", {"=g=a=1", "=g=a=2", "=h=a=2", "a=2"});
  add("a/b/c/2", {"=g=a=1", "=gone=a=1"});
  add("a/b/other/1", {"=g=a=1"});
  edit({.remove = items("a/b/c/2", {"=gone=a=1"})});
  for (int run = 0; run < 2; ++run, start()) {
    EXPECT_EQ(selectors_->table().size(), 7U);
    EXPECT_EQ(ask({"a=1"}, false).agents().size(), 2 * sizeof(Id));
    using Masks = std::multiset<std::uint64_t>;
    std::map<std::uint64_t, Masks> groups;
    const std::string bytes = ask({"a=1", "a=2"}).matches();
    for (std::size_t at = 0; at < bytes.size(); at += sizeof(SubscriberMatch)) {
      const auto match = load<SubscriberMatch>(bytes.data() + at);
      groups[match.group.get()].insert(match.selectors.get());
    }
    std::multiset<Masks> found;
    for (const auto& [group, masks] : groups)
      found.insert(masks);
    EXPECT_EQ(found, (std::multiset<Masks>{{1}, {1, 3}, {2}, {2}}));
    EXPECT_EQ(groups[0], Masks{2});
  }
}

}  // namespace
}  // namespace sluice::controlplane
