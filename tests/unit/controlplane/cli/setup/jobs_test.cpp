// sluice setup --jobs, under the simulated systemd.
#include "fake_system.hpp"

namespace sluice::cli::setup::jobs_test {
namespace {

using testing::Contains;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

constexpr const char* kEnabled = "/etc/systemd/system/multi-user.target.wants/sluice-jobs.service";

class SetUpJobs : public OnServer {
 protected:
  static Wishes jobs_for(const std::string& tenant = {}) {
    return {.file = kFile, .tenant = tenant, .with_jobs = true};
  }
  // The router has two tenants and no local port.
  void start_router(const std::string& more = {}) {
    system_.put(kFile, R"(dataplane: {workers: [1], huge-pages: off}
ports:
  - {name: agents, device: net_tap0, addresses: [10.0.0.1/24]}
tenants:
  - {id: 1, name: plain, token-key-file: plain.key}
  - {id: 2, name: shop, token-key-file: shop.key, seal: offered}
)" + more);
    ASSERT_EQ(set_up(wish({})), "");
    system_.actions.clear();
  }
};

TEST_F(SetUpJobs, StatesWhatANewRouterAllows) {
  Wishes wishes = jobs_for();
  wishes.local = wishes.with_gateway = true;
  const auto plan = plan_setup(system_, wishes);
  ASSERT_EQ(carry(plan), "");
  EXPECT_THAT(plan->notes, Contains(HasSubstr("may call as any service of tenant main")));
  EXPECT_TRUE(written().tenants[0].jobs);
  EXPECT_EQ(written().ports.size(), 2U);
  EXPECT_TRUE(system_.machine().exists(kEnabled));
  EXPECT_THAT(changes(wishes), IsEmpty());
}

TEST_F(SetUpJobs, ChangesOnlyTheNamedTenantWithoutARestart) {
  start_router();
  EXPECT_THAT(set_up(jobs_for()), HasSubstr("needs --tenant"));
  EXPECT_THAT(set_up(jobs_for("other")), HasSubstr("needs --tenant"));
  EXPECT_THAT(set_up(jobs_for("plain")), HasSubstr("tenants.plain.seal offered"));
  ASSERT_EQ(set_up(jobs_for("shop")), "");
  EXPECT_FALSE(written().tenants[0].jobs);
  EXPECT_TRUE(written().tenants[1].jobs);
  EXPECT_EQ(written().ports.back().name, "jobs");
  EXPECT_THAT(system_.actions, Not(Contains(HasSubstr("stop"))));
}

TEST_F(SetUpJobs, WithdrawsTheOptInIfTheDaemonDoesNotStart) {
  start_router();
  const auto before = system_.state();
  system_.fails = "enable --now sluice-jobs";
  EXPECT_THAT(set_up(jobs_for("2")), HasSubstr("rolled back"));
  EXPECT_EQ(system_.state(), before);
}

TEST_F(SetUpJobs, ResumesAfterUndoOnlyWhereTheDaemonHasRun) {
  const std::string drop_in = "/etc/systemd/system/sluice-jobs.service.d/sluice-directory.conf";
  start_router("jobs: {directory: /srv/100%}");
  ASSERT_EQ(set_up(jobs_for("shop")), "");
  EXPECT_THAT(system_.machine().read(drop_in), HasSubstr("ReadWritePaths=\"/srv/100%%\""));
  ASSERT_EQ(undo(), "");
  EXPECT_FALSE(system_.machine().exists(kEnabled));
  EXPECT_FALSE(system_.machine().exists(drop_in));
  EXPECT_THAT(changes(wish({})), Not(Contains("start sluice-jobs")));
  system_.put("/srv/100%/jobs.key", "key");
  EXPECT_THAT(changes(wish({})), Contains("start sluice-jobs"));
  EXPECT_THAT(changes(wish({})), Not(Contains("create /srv/100%")));
}

}  // namespace
}  // namespace sluice::cli::setup::jobs_test
