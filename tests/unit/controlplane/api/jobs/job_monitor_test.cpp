// What the router makes of the reports of sluice-jobs, in virtual time.
#include "controlplane/api/jobs/job_monitor.hpp"

#include "controlplane/api/calls/call_survey.hpp"
#include "tests/unit/controlplane/delivery/calls/reporting_router.hpp"
#include "tests/unit/controlplane/delivery/capabilities/fake_routers.hpp"

namespace sluice::controlplane::job_monitor_test {
namespace {

class JobMonitorTest : public testing::Test {
 protected:
  JobMonitorTest() {
    router_.tenants[1].jobs = true;
    report_.set_role(jobs::link::Report::ACTIVE);
  }
  health::JobFacts after(unsigned seconds) {
    for (unsigned second = 0; second < seconds; ++second) {
      router_.pass(1);
      monitor_.tick(router_.now_ns);
    }
    return monitor_.facts(router_.now_ns);
  }
  void add_backlog(const std::string& destination) {
    jobs::link::Backlog& backlog = *report_.add_destinations();
    backlog.set_tenant(1);
    backlog.set_destination(destination);
    backlog.set_waiting(3);
    monitor_.take(1, report_, router_.now_ns);
  }
  std::uint64_t waiting_for(const std::string& service) const {
    api::ShowServiceRequest request;
    request.set_name(service);
    return calls::show_service(ask_, request, 0).value_or(api::ShowServiceReply()).jobs().waiting();
  }

  FakeRouters others_;
  calls::ReportingRouter router_;
  JobMonitor monitor_{router_.call_stats};
  jobs::link::Report report_;
  calls::AskRouters ask_ = [this](const replication::SoughtCalls& sought) {
    replication::FoundCalls found;
    found.answers.emplace_back("a", router_.call_stats.answer(sought.question, router_.now_ns));
    return found;
  };
};

TEST_F(JobMonitorTest, ATenantNeedsADaemonAfterAGracePeriod) {
  EXPECT_TRUE(after(20).unserved_tenants.empty());
  EXPECT_EQ(after(2).unserved_tenants, std::vector<std::string>{"one"});
  router_.offer("sluice/jobs/daemon/b-1", "sluice/jobs");
  EXPECT_TRUE(after(1).unserved_tenants.empty());
  EXPECT_FALSE(after(60).has_vanished);
}

TEST_F(JobMonitorTest, KnowsWhetherOnlyAnotherRouterHasTheDaemon) {
  EXPECT_FALSE(monitor_.is_served_elsewhere());
  router_.offer("sluice/jobs/daemon/crashed-1", "sluice/jobs");
  EXPECT_FALSE(monitor_.is_served_elsewhere());
  others_.paths.emplace_back();
  others_.offers[id_of_name("sluice/jobs")].push_back({0, 1, 1});
  router_.call_stats.set_routers(others_);
  EXPECT_TRUE(monitor_.is_served_elsewhere());
  add_backlog("@work");
  EXPECT_FALSE(monitor_.is_served_elsewhere());
}

TEST_F(JobMonitorTest, ASilentDaemonIsMissedUntilJobsAreDisabled) {
  router_.offer("sluice/jobs/daemon/b-1", "sluice/jobs");
  add_backlog("@pay");
  EXPECT_FALSE(after(5).has_vanished);
  EXPECT_TRUE(after(4).has_vanished);
  EXPECT_EQ(waiting_for("pay"), 0U);
  for (const bool enabled : {false, true}) {
    router_.tenants[1].jobs = enabled;
    EXPECT_FALSE(after(1).has_vanished);
  }
}

TEST_F(JobMonitorTest, ASecondDaemonDoesNotHideTheActiveOne) {
  monitor_.take(2, {}, router_.now_ns);
  add_backlog("@pay");
  monitor_.take(2, {}, router_.now_ns);
  monitor_.disconnected(2);
  EXPECT_EQ(waiting_for("pay"), 3U);
}

TEST_F(JobMonitorTest, DestinationsAreServicesEvenWithoutReplicas) {
  for (const char* destination : {"@b and a", "@a and b", "a/b/c/1", "a/b/c/2", "@\xff"})
    add_backlog(destination);
  EXPECT_EQ(waiting_for("a and b"), 6U);
  EXPECT_EQ(waiting_for("a/b/c"), 6U);
  EXPECT_EQ(calls::list_services(ask_, {}).services_size(), 3);
}

TEST_F(JobMonitorTest, CallsToTheDaemonCauseNoServiceProblem) {
  router_.offer("sluice/jobs/daemon/a-1", "sluice/jobs");
  EXPECT_EQ(calls::list_services(ask_, {}).services_size(), 0);
  for (int round = 0; round < 3; ++round) {
    router_.report({.to = "sluice/jobs", .calls = 100, .failed = 100, .code = 503});
    after(5);
  }
  EXPECT_EQ(calls::troubled_services(ask_).services_size(), 0);
  router_.tenants[1].jobs = false;
  EXPECT_EQ(calls::troubled_services(ask_).services_size(), 1);
}

}  // namespace
}  // namespace sluice::controlplane::job_monitor_test
