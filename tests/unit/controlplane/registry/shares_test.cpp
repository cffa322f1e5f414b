// What one tenant leaves to the others: in tables, lists and the log, of time, agents and names.
#include "controlplane/registry/shares.hpp"

#include <array>
#include <random>

#include "controlplane/registry/credentials/early_requests.hpp"
#include "inband_fixture.hpp"

namespace sluice::controlplane {
namespace {

std::uint64_t take_all(auto& table, std::uint16_t tenant, std::uint64_t most = 10'000) {
  std::uint64_t taken = 0;
  for (; taken < most && table.may_take(tenant); ++taken)
    table.add(tenant);
  return taken;
}

constexpr std::array<std::uint16_t, 3> kThreeTenants{1, 2, 9};

TEST(Reserves, EachTenantFindsItsPartAndTheRestGoesToTheFirst) {
  Reserves table;
  table.configure(1200, 25, kThreeTenants);
  EXPECT_EQ(take_all(table, 2), 1000U);
  EXPECT_EQ(take_all(table, 7), 0U) << "nothing is kept for a tenant that is not configured";
  EXPECT_EQ(take_all(table, 9), 100U);
  EXPECT_EQ(take_all(table, 1), 100U);
  table.remove(1, 10);
  table.remove(2, 5);
  EXPECT_EQ(take_all(table, 9), 5U) << "what a tenant gives back of its part is kept for it again";
}

TEST(Reserves, ATenantThatIsAloneIsNeverRefused) {
  Reserves table;
  table.configure(100, 25, std::span(kThreeTenants).first(1));
  EXPECT_EQ(take_all(table, 1, 500), 500U);
  table.configure(100, 0, kThreeTenants);
  EXPECT_EQ(take_all(table, 1, 500), 500U);
}

TEST(Reserves, AfterAnyHistoryAllPartsFit) {
  std::mt19937 random(31);
  Reserves table;
  table.configure(120, 50, kThreeTenants);
  for (int step = 0; step < 5000; ++step) {
    const std::uint16_t tenant = kThreeTenants[random() % 3];
    const std::uint64_t count = 1 + random() % 9;
    if (random() % 3 == 0 && count <= table.used().of(tenant)) {
      table.remove(tenant, count);
    } else if (table.may_take(tenant, count)) {
      table.add(tenant, count);
    }
    std::uint64_t needed = 0;
    for (const auto each : kThreeTenants)
      needed += std::max<std::uint64_t>(table.used().of(each), 20);
    ASSERT_LE(needed, 120U) << step;
  }
}

TEST(SharedRoom, NobodyGetsMoreThanItLeavesFree) {
  SharedRoom room(1000);
  EXPECT_EQ(take_all(room, 1), 1000U);
  EXPECT_EQ(take_all(room, 2), 500U);
  EXPECT_EQ(take_all(room, 3), 250U);
  EXPECT_FALSE(room.anybody_may_take(1));
  room.remove(1, 1000);
  EXPECT_TRUE(room.anybody_may_take(1));
}

// Lets each of these tenants work whenever it may, for ten seconds. Returns the time of the first.
std::uint64_t ms_worked(std::span<const std::uint16_t> tenants, bool limited) {
  std::uint64_t now_ns = kNsPerSecond;
  std::uint64_t worked_ms = 0;
  WorkTime time;
  time.set_clocks({[&] { return now_ns; }, [&] { return now_ns; }});
  time.set_limited(limited);
  while (now_ns < 11 * kNsPerSecond) {
    const std::uint64_t before_ns = now_ns;
    for (const auto tenant : tenants) {
      if (!time.allows(tenant)) continue;
      time.run(tenant, [&] { time.run(tenant, [&] { now_ns += kNsPerMs; }); });
      if (tenant == tenants.front()) ++worked_ms;
    }
    EXPECT_TRUE(time.allows(77));
    if (now_ns == before_ns) now_ns += kNsPerMs;
  }
  return worked_ms;
}

TEST(WorkTime, TenantsShareAQuarterOfIt) {
  const auto one = std::span(kThreeTenants).first(1);
  EXPECT_EQ(ms_worked(one, false), 10'000U);
  EXPECT_NEAR(static_cast<double>(ms_worked(one, true)), 2500, 50);
  EXPECT_NEAR(static_cast<double>(ms_worked(kThreeTenants, true)), 2500.0 / 3, 50);
}

TEST(TenantLines, AQuietTenantGetsItsLines) {
  TenantLines lines(20, kNsPerSecond);
  int written = 0;
  for (int i = 0; i < 100; ++i)
    written += !lines.skips(2, 100 * kNsPerSecond) && lines.allow(2, 100 * kNsPerSecond) ? 1 : 0;
  EXPECT_EQ(written, 20);
  EXPECT_FALSE(lines.skips(1, 100 * kNsPerSecond));
  EXPECT_TRUE(lines.allow(1, 100 * kNsPerSecond));
  EXPECT_EQ(lines.take_refused(), 80U);
}

TEST(MemoriesOfRequests, OneTenantDoesNotPushOutThoseOfAnother) {
  const Id quiet = id_of_name("a/b/c/1");
  const std::uint64_t far_ns = kRealtime + 3600 * kNsPerSecond;
  EarlyRequests early;
  RecentMoves moves;
  early.add(quiet, 1, far_ns, kRealtime);
  Id noisy;
  for (std::uint32_t i = 0; i <= EarlyRequests::kMost; ++i) {
    sluice::store(noisy.bytes.data(), i);
    early.add(noisy, 2, kRealtime + 60 * kNsPerSecond + i, kRealtime);
    moves.note(noisy, kNsPerSecond, 2);
  }
  EXPECT_FALSE(early.contains(noisy, 2, kRealtime + 60 * kNsPerSecond + EarlyRequests::kMost));
  EXPECT_TRUE(early.contains(quiet, 1, far_ns));
  moves.note(quiet, kNsPerSecond, 1);
  moves.note(quiet, kNsPerSecond, 1);
  EXPECT_TRUE(moves.note(quiet, kNsPerSecond, 1).is_due);
}

TEST(AllowedTenants, ServeTheAddressesWhoseNamesAreAllListed) {
  const Tenants tenants{
      {1, {.allow = {2, 3, 4}, .allow_only = {{2, {"translate/**", "zone/*", "gpu"}}, {3, {}}}}}};
  using Numbers = std::vector<std::uint16_t>;
  for (const char* text :
       {"gpu", "translate/de/en", "translate/*", "translate/**", "zone/eu", "zone/*",
        "gpu and not beta", "gpu and (not beta or zone/eu)", "gpu and (translate/* or zone/eu)"}) {
    EXPECT_EQ(serving_tenants(tenants, 1, Expression::parse(text)->text()), (Numbers{1, 2, 4}))
        << text;
  }
  for (const char* text : {"pay", "not", "translate", "gpu/big", "zone/**", "zone/eu/west", "*/de",
                           "gpu or pay", "gpu and pay", "gpu and (pay or zone/eu)"}) {
    EXPECT_EQ(serving_tenants(tenants, 1, Expression::parse(text)->text()), (Numbers{1, 4}))
        << text;
  }
  EXPECT_EQ(serving_tenants(tenants, 1, {}), (Numbers{1, 4}));
  EXPECT_EQ(serving_tenants(tenants, 2, "gpu"), Numbers{2});
}

TEST(SharedRoom, ATenantsLimitIsWhatItHasWhenOthersHaveOverfilledTheRoom) {
  SharedRoom room(10);
  room.add(1, 25);
  room.add(2, 3);
  EXPECT_EQ(room.limit_of(2), 3U);
}

class TenantLimitsTest : public InBandTest {
 protected:
  TenantLimitsTest()
      : InBandTest({.has_host = [](const IpAddress& address) {
          return address == *parse_ip("10.0.0.2");
        }}) {}

  Admission& admission() { return registry_.directory.admission(); }
  agent::ReplyStatus status_in(std::uint16_t tenant, const std::string& name,
                               const std::vector<std::string>& capabilities = {}) {
    return enroll(name, {.tenant = tenant, .from = tenant == 1 ? "10.0.0.2:1" : "10.0.0.2:2"},
                  capabilities)
        .status();
  }
  Status add(const std::string& name, std::uint16_t tenant, ClaimSource source) {
    const std::vector<std::string> capabilities{"gpu"};
    const auto claimed = registry_.directory.claim({.id = id_of_name(name),
                                                    .name = name,
                                                    .tenant = tenant,
                                                    .endpoint = *parse_endpoint("10.0.0.9:1"),
                                                    .capabilities = capabilities},
                                                   source, 0);
    return claimed ? Status() : std::unexpected(claimed.error());
  }
};

TEST_F(TenantLimitsTest, ATenantHasOnlySoManyAgents) {
  tenants_[2].agents = 2;
  admission().set_tenants(tenants_);
  EXPECT_EQ(status_in(2, "b/b/c/1"), agent::OK);
  EXPECT_EQ(status_in(2, "b/b/c/2"), agent::OK);
  const auto refused = enroll("b/b/c/3", {.tenant = 2});
  EXPECT_EQ(refused.status(), agent::LIMIT);
  EXPECT_TRUE(refused.message().contains("tenants[].agents")) << refused.message();
  EXPECT_FALSE(add("b/b/c/4", 2, ClaimSource::kCommand));
  EXPECT_TRUE(add("b/b/c/4", 2, ClaimSource::kStore)) << "a lower limit ends no lease";
  EXPECT_EQ(status_in(2, "b/b/c/1", {"echo"}), agent::OK);
  EXPECT_EQ(status_in(1, "a/b/c/1"), agent::OK);
}

TEST_F(TenantLimitsTest, ATenantWithALimitLeavesMembersAndHostsToTheOthers) {
  Shares& shares = admission().shares();
  for (Reserves* table : {&shares.members, &shares.hosts}) {
    table->configure(120, 25, kThreeTenants);
    take_all(*table, 2);
  }
  EXPECT_EQ(status_in(2, "b/b/c/1", {"echo"}), agent::OK) << "it has no limit yet";
  tenants_[1].agents = tenants_[2].agents = 1000;
  admission().set_tenants(tenants_);
  EXPECT_EQ(status_in(2, "b/b/c/1", {"echo", "gpu"}), agent::OK) << "it is a member already";
  EXPECT_EQ(status_in(2, "b/b/c/2", {"echo"}), agent::LIMIT);
  EXPECT_EQ(status_in(2, "b/b/c/2"), agent::OK);
  EXPECT_EQ(status_in(2, "b/b/c/2", {"echo"}), agent::LIMIT);
  EXPECT_EQ(enroll("b/b/c/2", {.tenant = 2, .from = "[fd00::7]:1"}).status(), agent::LIMIT);
  EXPECT_EQ(enroll("a/b/c/1", {.from = "[fd00::7]:1"}, {"echo"}).status(), agent::OK);
}

TEST_F(TenantLimitsTest, NamesBelongToTheirTenant) {
  ASSERT_EQ(status_in(2, "acme/prod/bank/1"), agent::OK);
  tenants_[1].names = {"acme/**", "*/lab/*/7"};
  EXPECT_TRUE(admission().set_tenants(tenants_));
  EXPECT_FALSE(admission().set_tenants(tenants_));
  EXPECT_EQ(status_in(2, "acme/prod/bank/1"), agent::BAD_TOKEN) << "also a renewal";
  ASSERT_TRUE(registry_.directory.remove(id_of_name("acme/prod/bank/1")));

  EXPECT_EQ(status_in(1, "acme/prod/bank/1"), agent::OK);
  EXPECT_TRUE(add("acme/prod/static/1", 2, ClaimSource::kCommand));
  EXPECT_EQ(status_in(1, "any/lab/x/7"), agent::OK);
  EXPECT_EQ(status_in(1, "any/lab/x/8"), agent::BAD_TOKEN);
  EXPECT_EQ(status_in(2, "any/lab/x/8"), agent::OK);
  EXPECT_EQ(status_in(2, "any/lab/y/7"), agent::BAD_TOKEN);
  const auto nameless = parse<agent::RegisterReply>(
      inband_.handle(*parse_endpoint("10.0.0.2:2"), message("acme/prod/bank/2", "", {.tenant = 2}),
                     now()),
      MessageType::kRegisterReply);
  EXPECT_TRUE(nameless.message().contains("needs a name")) << "its id is that of another's name";
}

TEST_F(TenantLimitsTest, NewCapabilitiesWaitForTheTenantsTimeButRenewalsDoNot) {
  ASSERT_EQ(status_in(2, "b/b/c/1", {"echo"}), agent::OK);
  std::uint64_t worked_ns = 0;
  WorkTime& time = admission().shares().time;
  time.set_clocks({[this] { return now_ns_; }, [&] { return worked_ns; }});
  time.set_limited(true);
  time.run(2, [&] { worked_ns += kNsPerSecond; });
  EXPECT_EQ(status_in(2, "b/b/c/1", {"echo"}), agent::OK);
  EXPECT_EQ(status_in(2, "b/b/c/2"), agent::OK);
  EXPECT_EQ(status_in(2, "b/b/c/1", {"gpu"}), agent::NOT_READY);
  EXPECT_EQ(status_in(1, "a/b/c/1", {"gpu"}), agent::OK);
  now_ns_ += 4 * kNsPerSecond;
  EXPECT_EQ(status_in(2, "b/b/c/1", {"gpu"}), agent::OK);
}

TEST_F(TenantLimitsTest, TheMembersOfOthersDoNotHideATenantsOwn) {
  for (int i = 0; i < 5000; ++i)
    ASSERT_TRUE(add("a/b/c/" + std::to_string(i), 1, ClaimSource::kCommand));
  ASSERT_EQ(status_in(2, "b/b/c/1", {"gpu"}), agent::OK);
  agent::Resolve what;
  what.set_capability("gpu");
  const auto reply = resolve("b/b/c/1", what, 2);
  ASSERT_EQ(reply.members_size(), 1);
  EXPECT_EQ(reply.members(0).name(), "b/b/c/1");
}

TEST_F(TenantLimitsTest, AnAllowedTenantIsFoundByNameAndForTheListedCapabilities) {
  tenants_[1].allow_only[2] = {"translate/**"};
  ASSERT_EQ(status_in(2, "b/b/c/1", {"pay", "translate/de"}), agent::OK);
  agent::Resolve what;
  what.set_agent("b/b/c/1");
  EXPECT_EQ(resolve("a/b/c/1", what).members_size(), 1);
  what.set_capability("translate/de");
  EXPECT_EQ(resolve("a/b/c/1", what).members_size(), 1);
  what.set_capability("pay");
  EXPECT_EQ(resolve("a/b/c/1", what).status(), agent::NOT_FOUND);
  const Id pay = id_of_name("pay");
  what.set_id(std::string(pay.bytes.begin(), pay.bytes.end()));
  EXPECT_EQ(resolve("a/b/c/1", what).status(), agent::NOT_FOUND);
}

}  // namespace
}  // namespace sluice::controlplane
