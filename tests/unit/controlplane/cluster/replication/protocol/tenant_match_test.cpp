#include "controlplane/cluster/replication/protocol/tenant_match.hpp"

#include <gtest/gtest.h>

namespace sluice::replication {
namespace {

using Kind = TenantDifference::Kind;

Tenant tenant(std::uint16_t number, const char* name, std::uint64_t key) {
  Tenant one;
  one.set_number(number);
  one.set_name(name);
  one.set_key_check(key);
  return one;
}

TEST(TenantMatch, ComparesNamesAndKeys) {
  const std::vector here{tenant(1, "one", 1),  tenant(2, "two", 2),  tenant(3, "three", 3),
                         tenant(4, "four", 4), tenant(5, "five", 0), tenant(6, "six", 6)};
  const std::vector there{tenant(1, "one", 1),  tenant(2, "zwei", 2), tenant(3, "three", 9),
                          tenant(4, "vier", 9), tenant(5, "cinq", 0), tenant(7, "seven", 7)};
  const std::vector<TenantDifference> expected{
      {2, Kind::kOtherName, "two", "zwei"},    {3, Kind::kOtherKey, "three", "three"},
      {4, Kind::kOtherTenant, "four", "vier"}, {5, Kind::kOtherTenant, "five", "cinq"},
      {6, Kind::kOnlyHere, "six", ""},         {7, Kind::kOnlyThere, "", "seven"}};
  EXPECT_EQ(compare_tenants(here, there), expected);
}

// A release that does not tell its keys.
TEST(TenantMatch, AnUnknownKeyIsNoDifference) {
  const std::vector here{tenant(1, "one", 1)};
  const std::vector there{tenant(1, "one", 0)};
  EXPECT_TRUE(compare_tenants(here, there).empty());
}

TEST(TenantMatch, UnderstandsAChangeOfTheKey) {
  const auto with = [](const char* name, std::uint64_t key, std::uint64_t previous) {
    std::vector one{tenant(1, name, key)};
    one[0].set_previous_key_check(previous);
    return one;
  };
  const auto kind = [](const std::vector<Tenant>& here, const std::vector<Tenant>& there) {
    const auto differences = compare_tenants(here, there);
    return differences.empty() ? std::nullopt : std::optional(differences[0].kind);
  };
  // Without names, too: the agents of kOtherTenant would be unreachable.
  for (const char* name : {"one", ""}) {
    EXPECT_EQ(kind(with(name, 1, 2), with(name, 1, 0)), Kind::kOtherPreviousKey);
    EXPECT_EQ(kind(with(name, 1, 2), with(name, 1, 2)), std::nullopt);
    EXPECT_EQ(kind(with(name, 2, 1), with(name, 1, 2)), Kind::kSwappedKeys);
    EXPECT_EQ(kind(with(name, 2, 1), with(name, 1, 0)), Kind::kOtherKey);
    EXPECT_EQ(kind(with(name, 2, 0), with(name, 1, 2)), Kind::kOtherKey);
  }
  auto strict = with("one", 1, 0);
  strict[0].set_only_passes(true);
  EXPECT_EQ(kind(strict, with("one", 1, 0)), Kind::kOtherTokens);
}

TEST(TenantMatch, SealsAreComparedBesideAllElse) {
  std::vector here{tenant(1, "one", 1), tenant(2, "two", 2), tenant(3, "three", 3)};
  const std::vector there{tenant(1, "one", 1), tenant(2, "zwei", 2), tenant(3, "drei", 4)};
  for (Tenant& one : here)
    one.set_seal(2);
  here[0].set_seal_readable(true);
  const auto found = compare_tenants(here, there);
  ASSERT_EQ(found.size(), 4u);
  EXPECT_EQ(found[0],
            (TenantDifference{1, Kind::kOtherSeal, "one", "one", {Seal::kRequired, true}, {}}));
  EXPECT_EQ(found[1].kind, Kind::kOtherName);
  EXPECT_EQ(found[2].kind, Kind::kOtherSeal);
  EXPECT_EQ(found[3].kind, Kind::kOtherTenant);
}

// A thousand routers may have tens of thousands of tenants each.
TEST(TenantMatch, RoutersWithTheSameTenantsShareOneList) {
  TenantLists lists;
  const std::vector same{tenant(1, "one", 1), tenant(2, "two", 2)};
  lists.set_own(same);
  const auto first = lists.share(same);
  EXPECT_EQ(first, lists.share(same));
  EXPECT_TRUE(first->differences.empty());
  auto other = lists.share({tenant(1, "one", 1), tenant(2, "zwei", 3)});
  EXPECT_NE(first, other);
  EXPECT_EQ(other->other_tenants, std::vector<std::uint16_t>{2});
  lists.set_own({tenant(2, "zwei", 3)});
  EXPECT_EQ(first->other_tenants, std::vector<std::uint16_t>{2});
  EXPECT_TRUE(other->other_tenants.empty());
  EXPECT_EQ(lists.size(), 2u);
  other.reset();
  EXPECT_EQ(lists.share(same), first);
  EXPECT_EQ(lists.size(), 1u);
}

}  // namespace
}  // namespace sluice::replication
