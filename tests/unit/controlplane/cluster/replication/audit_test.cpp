#include "controlplane/cluster/replication/audit.hpp"

#include <gtest/gtest.h>

#include "controlplane/cluster/replication/finding_watch.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "tests/support/captured_log.hpp"

namespace sluice::replication {
namespace {

class AuditTest : public ::testing::Test {
 protected:
  AuditTest() {
    router_.router = {.id = id_of_name("router/b"), .name = "b", .streams = {}, .up = true};
    router_.connected = router_.complete = true;
    router_.agents = 12;
  }
  // "kind text" of the only finding; "" if there is none.
  std::string finding() const {
    const auto findings = Audit(fleet_).findings();
    EXPECT_LE(findings.size(), 1u);
    if (findings.empty()) return "";
    return std::string(to_string(findings[0].kind)) + " " + findings[0].text;
  }
  void expect(const std::string& beginning) const {
    EXPECT_EQ(finding().substr(0, beginning.size()), beginning);
  }

  FleetStatus fleet_;
  FleetRouterStatus& router_ = fleet_.routers.emplace_back();
};

TEST_F(AuditTest, AnOlderRouterIsAProblemOnceSomethingIsRevoked) {
  router_.ignores_revocations = true;
  EXPECT_EQ(finding(), "");
  fleet_.revocations = 1;
  expect("revocations b: its release does not support revocations");
  router_.ignores_revocations = false;
  EXPECT_EQ(finding(), "");
  router_.revocations_error = "disk full";
  expect("revocations b: it cannot confirm the revocations: disk full");
}

TEST_F(AuditTest, NothingIsWrong) {
  router_.behind = 5;
  router_.behind_ns = 9 * kNsPerSecond;
  router_.clock_ahead_ns = -static_cast<std::int64_t>(kNsPerSecond);
  fleet_.contested = {{.name = "a/b/c/d", .router = "b", .for_ns = kNsPerSecond}};
  EXPECT_EQ(finding(), "");
}

TEST_F(AuditTest, ARouterWithoutPassesMattersOnceTheyAreUsed) {
  router_.lacks_passes = true;
  EXPECT_EQ(finding(), "");
  fleet_.has_passes = true;
  expect("tenants b: its release is too old to support passes");
}

TEST_F(AuditTest, ARouterThatCannotSealMattersOnceThatIsRequired) {
  router_.tenants = {
      {1, TenantDifference::Kind::kOtherSeal, "one", "one", {Seal::kOffered, true}, {}}};
  expect(
      "tenants b: tenant 1 (one) has 'seal: off' on that router and 'seal: offered' with "
      "seal-readable on this one");
  router_.lacks_seal = true;
  EXPECT_EQ(finding(), "");
  router_.tenants[0].sealing_here.seal = Seal::kRequired;
  expect(
      "tenants b: its release is too old to seal (encrypt) calls, and tenant 1 (one) has 'seal: "
      "required'");
}

TEST_F(AuditTest, ARouterThatIsDown) {
  router_.router.up = router_.connected = false;
  expect(
      "down b: its control plane is not responding, so the list of its agents may be out of "
      "date");
  router_.agents = 0;
  expect("down b: it is dead");
  router_.router.left = true;
  EXPECT_EQ(finding(), "");
  fleet_.lost = {"c"};
  expect("down c: it was a member before this router started");
}

std::shared_ptr<const Settings> settings_of(const std::string& release,
                                            const std::vector<std::string>& rules) {
  Settings settings;
  settings.set_release(release);
  std::string order;
  for (const std::string& name : rules) {
    Settings::Item& item = *settings.add_items();
    item.set_kind(Settings::Item::RULE);
    item.set_name(name);
    order += name;
  }
  Settings::Item& item = *settings.add_items();
  item.set_kind(Settings::Item::ORDER);
  item.set_value(order);
  settings.set_sum(order);
  return std::make_shared<const Settings>(settings);
}

TEST_F(AuditTest, RulesInAnotherOrder) {
  fleet_.settings = settings_of("1", {"x", "y"});
  router_.settings = settings_of("1", {"y", "x"});
  expect("settings b: it has the content rules of tenant 0 in another order");
  router_.settings = settings_of("1", {"x"});
  expect("settings b: the content rule 'y' of tenant 0 is missing on that router");
}

TEST_F(AuditTest, AnotherReleaseIsNamedButDoesNoHarm) {
  fleet_.settings = settings_of("0.3.0", {"x"});
  router_.settings = settings_of("0.4.0", {"x"});
  EXPECT_EQ(finding(), "");
  EXPECT_EQ(Audit(fleet_).notes().at(0),
            "b: it runs version 0.4.0, and this router 0.3.0; finish the upgrade");
  router_.settings = nullptr;
  router_.hides_settings = true;
  EXPECT_EQ(finding(), "");
  EXPECT_TRUE(Audit(fleet_).notes().at(0).starts_with("b: it runs an older version"));
}

TEST_F(AuditTest, BlockedFlowPortsAreANote) {
  router_.blocks_flow_ports = true;
  EXPECT_EQ(finding(), "");
  EXPECT_TRUE(Audit(fleet_).notes().at(0).starts_with("b: flow ports are blocked"));
}

TEST_F(AuditTest, ARouterWithoutAConnection) {
  router_.connected = false;
  router_.obstacle = "no connection to 10.0.0.1:7601: timed out";
  expect("obstacle b: no connection to 10.0.0.1:7601: timed out");
}

TEST_F(AuditTest, AgentsThatAreMissing) {
  router_.complete = false;
  expect("incomplete b: it has not sent all its agents yet");
  router_.complete = true;
  router_.missing = 7;
  expect("no_room b: this router has no capacity for 7 of its agents");
}

TEST_F(AuditTest, ARouterThatReadsSlowly) {
  router_.behind = 5;
  router_.behind_ns = 12 * kNsPerSecond;
  expect("behind b: it has been behind for 12 s, by 5 batches");
}

TEST_F(AuditTest, ARouterThatRespondsLate) {
  router_.behind_ns = 12 * kNsPerSecond;
  router_.our_lag_ns = 2 * kNsPerSecond;
  expect("behind b: it has been responding late for 12 s");
}

TEST_F(AuditTest, ARouterThatIsBehindDoesNotBlameTheSender) {
  router_.our_lag_ns = router_.behind_ns = 12 * kNsPerSecond;
  router_.complete = false;
  expect("behind b: this router has been receiving its changes late for 12 s");
}

TEST_F(AuditTest, AClockThatIsWrong) {
  router_.clock_ahead_ns = 86'400 * static_cast<std::int64_t>(kNsPerSecond);
  expect("clock b: its clock is 86400.0 s ahead of this router's");
  router_.clock_ahead_ns = -1'500'000'000;
  expect("clock b: its clock is 1.5 s behind this router's");
}

TEST_F(AuditTest, TenantsThatDiffer) {
  using Kind = TenantDifference::Kind;
  router_.tenants = {{1, Kind::kOtherTenant, "acme", "umbra"}};
  expect("tenants b: tenant 1 is 'umbra' on that router and 'acme' on this one, so the");
  router_.tenants = {{1, Kind::kOtherKey, "acme", "acme"}};
  expect("tenants b: tenant 1 (acme) has a different key on that router");
  router_.tenants = {{1, Kind::kOtherName, "acme", "acme2"}};
  expect(
      "tenants b: tenant 1 is called 'acme2' on that router and 'acme' on this one, with the same "
      "key");
  router_.tenants = {{2, Kind::kOnlyHere, "tools", ""}};
  expect("tenants b: it has no tenant 2 (tools), so agents of that tenant cannot register there");
  router_.tenants = {{2, Kind::kOnlyThere, "", "tools"}};
  expect("tenants b: it has tenant 2 (tools), which this router lacks, so agents of that");
  router_.more_tenants = 990;
  const auto findings = Audit(fleet_).findings();
  ASSERT_EQ(findings.size(), 2u);
  EXPECT_EQ(findings.back().text, "b: 990 more tenants differ");
}

TEST_F(AuditTest, AgentsAtTwoRouters) {
  fleet_.contested = {{.name = "a/b/c/d", .router = "b", .for_ns = 3 * kNsPerSecond}};
  expect("two_places agent a/b/c/d is registered both at this router and at b");
  fleet_.contested.clear();
  const Endpoint here = *parse_endpoint("10.0.0.7:7700");
  fleet_.restless = {
      {.agent = {{.id = id_of_name("a/b/c/d"), .tenant = 4, .here = here, .there = {}}, 6},
       .name = "",
       .router = "b"}};
  expect(
      "restless agent 69b3db0f-c351-854b-9f59-b63568d114e3 (tenant 4) keeps moving, 6 times so "
      "far, between this router (10.0.0.7:7700) and b (unknown endpoint): two programs");
}

TEST(FindingWatch, LogsWhatLastsAndItsEnd) {
  const testing::CapturedLog log;
  FindingWatch watch;
  const std::vector<Finding> findings{{FindingKind::kClock, "b", "b: its clock is wrong"}};
  const auto at = [](std::uint64_t s) { return (1000 + s) * kNsPerSecond; };
  watch.update(findings, at(0));
  watch.update({}, at(5));
  watch.update(findings, at(10));
  watch.update(findings, at(20));
  EXPECT_EQ(log.text(), "") << "it may be gone in a moment";
  watch.update(findings, at(25));
  watch.update(findings, at(30));
  EXPECT_EQ(log.lines_with("event=cluster_problem kind=clock problem=\"b: its clock is wrong\""),
            1u);
  watch.update({}, at(40));
  EXPECT_TRUE(log.has("event=cluster_problem_gone kind=clock router=b after_s=30")) << log.text();
}

TEST_F(AuditTest, AccessSettingsAreFindingsAndLimitsAreNotes) {
  auto here = std::make_shared<Settings>();
  auto there = std::make_shared<Settings>();
  here->set_sum("differs");
  for (const auto kind : {Settings::Item::ACCESS, Settings::Item::LIMIT}) {
    Settings::Item& item = *here->add_items();
    item.set_kind(kind);
    item.set_tenant(2);
    item.set_name(kind == Settings::Item::ACCESS ? "allow" : "rate");
    item.set_value("100");
  }
  fleet_.settings = here;
  router_.settings = there;
  EXPECT_EQ(finding(), "") << "release 0.4.0 does not send these settings";
  there->set_has_tenants(true);
  expect("settings b: the setting 'allow' of tenant 2 is missing on that router");
  EXPECT_EQ(
      Audit(fleet_).notes().at(0),
      "b: the setting 'rate' of tenant 2 is the default on that router and '100' on this one");
}

TEST_F(AuditTest, FindingsOfOtherRoutersAreNotRepeated) {
  const Audit healthy(fleet_);
  router_.obstacle = "no connection";
  const Audit broken(fleet_);
  const std::map<std::string, Findings> others{{"c", broken.for_other_router()}};
  EXPECT_EQ(healthy.only_elsewhere(others, "a"),
            std::vector<std::string>{"c reports: b: no connection"});
  EXPECT_TRUE(broken.only_elsewhere(others, "a").empty());
}

}  // namespace
}  // namespace sluice::replication
