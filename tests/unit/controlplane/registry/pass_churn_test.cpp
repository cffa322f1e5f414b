// The passes of many tasks must not displace those that matter, in the history or in the list of
// passes that expire soon.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "controlplane/registry/credentials/ending_passes.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::controlplane::pass_churn_test {
namespace {

constexpr std::uint32_t kHourS = 3600;
constexpr std::uint32_t kDayS = 24 * kHourS;
constexpr std::string_view kTenantKey = "0123456789abcdef";

class PassChurnTest : public ::testing::Test {
 protected:
  PassChurnTest() { wait(0); }

  void wait(std::uint32_t seconds) { history_.tick(now_s_ += seconds); }
  Credential pass(std::string_view service, std::uint32_t lasts_s, std::uint16_t tenant = 1) {
    const std::uint32_t key = agent::key_id(
        {reinterpret_cast<const std::uint8_t*>(kTenantKey.data()), kTenantKey.size()});
    return {CredentialKind::kPass, tenant, key, ++passes_, now_s_, now_s_ + lasts_s, service};
  }
  std::uint32_t start(const Credential& with) {
    std::uint32_t number = CredentialTable::kNoNumber;
    table_.assign(number, with);
    return number;
  }
  void use(const Credential& with) { table_.release(start(with)); }
  void run_tasks(std::size_t count, std::uint32_t lasts_s, std::uint16_t tenant = 1) {
    for (std::size_t task = 0; task < count; ++task)
      use(pass(fmt::format("ci/job/run{}", passes_), lasts_s, tenant));
  }
  bool remembers(const Credential& one) const {
    return history_.entries().contains(
        {one.tenant, std::string(one.service), one.expires_s, one.pass_id});
  }
  std::vector<std::string> first_ending(std::size_t most) const {
    std::vector<std::string> services;
    for (const auto& one : ending_passes(registry_, tenants_, {.now_s = now_s_, .most = most}))
      services.emplace_back(one.pass.service);
    return services;
  }

  const Tenants tenants_{{1, {.name = "one", .token_key = std::string(kTenantKey)}},
                         {2, {.name = "two", .token_key = std::string(kTenantKey)}}};
  Registry registry_{SipKey{1, 2}};
  CredentialTable& table_ = registry_.leases.credentials();
  PassHistory& history_ = table_.history();
  std::uint32_t now_s_ = 1'700'000'000;
  std::uint64_t passes_ = 0;
};

TEST_F(PassChurnTest, ShortPassesLeaveRoomForLastingOnes) {
  const Credential earlier = pass("a/b/earlier", 90 * kDayS);
  use(earlier);
  run_tasks(PassHistory::kCapacity + 1, kHourS);
  const Credential later = pass("a/b/later", 90 * kDayS);
  use(later);
  EXPECT_TRUE(remembers(earlier));
  EXPECT_TRUE(remembers(later));
  EXPECT_EQ(history_.entries().size(), PassHistory::kCapacity + 2);
  EXPECT_EQ(history_.needed(1), 2U);
}

TEST_F(PassChurnTest, LastingPassesOfTasksReplaceOnlyEachOther) {
  const Credential nightly = pass("a/b/nightly", 90 * kDayS);
  const Credential running = pass("a/b/web", 90 * kDayS);
  const Credential foreign = pass("x/y/once", 90 * kDayS, 2);
  use(nightly);
  use(foreign);
  start(running);
  wait(kDayS);
  use(nightly);
  wait(kHourS);
  run_tasks(PassHistory::kCapacity + 1, 90 * kDayS);
  const Credential later = pass("x/y/later", 90 * kDayS, 2);
  use(later);
  for (const Credential& one : {nightly, running, foreign, later})
    EXPECT_TRUE(remembers(one)) << one.service;
  EXPECT_EQ(history_.needed(1), history_.limit_of(1));
  wait(36 * kDayS);
  EXPECT_EQ(history_.needed(1), 1U) << "the idle passes are abandoned";
}

TEST_F(PassChurnTest, RevocationsOfTasksDoNotMakeAnotherPassRenewable) {
  history_.note_revocation({.time_ns = 1, .tenant = 1, .id = 1, .in_force = true});
  history_.note_revocation(
      {.time_ns = 1, .tenant = 2, .id = 1, .in_force = true, .is_short = true});
  for (std::uint64_t id = 2; id < 3 * PassHistory::kCapacity; ++id) {
    history_.note_revocation(
        {.time_ns = id, .tenant = 1, .id = id, .in_force = true, .is_short = true});
  }
  EXPECT_TRUE(history_.was_revoked(1, 1));
  EXPECT_TRUE(history_.was_revoked(2, 1));
  EXPECT_FALSE(history_.was_revoked(1, 2));
  EXPECT_LE(history_.revocations().size(), PassHistory::kCapacity + 2);
}

TEST_F(PassChurnTest, PassesThatMatterAreListedFirst) {
  const Credential nightly = pass("a/b/nightly", 10 * kDayS);
  start(pass("a/b/web", 10 * kDayS));
  use(nightly);
  wait(9 * kDayS);
  use(nightly);
  run_tasks(1200, kHourS);
  start(pass("ci/job/running", kHourS));
  wait(3300);
  const auto listed = first_ending(1000);
  ASSERT_EQ(listed.size(), 1000U);
  EXPECT_EQ(std::vector(listed.begin(), listed.begin() + 3),
            (std::vector<std::string>{"a/b/web", "a/b/nightly", "ci/job/running"}));
}

TEST_F(PassChurnTest, TenantsTakeTurnsInTheList) {
  for (int task = 0; task < 20; ++task)
    start(pass(fmt::format("ci/job/run{}", task), 10 * kDayS));
  start(pass("x/y/web", 10 * kDayS + 1, 2));
  wait(9 * kDayS);
  EXPECT_EQ(std::ranges::count(first_ending(2), "x/y/web"), 1);
}

}  // namespace
}  // namespace sluice::controlplane::pass_churn_test
