// Rows for durable jobs.
#include <fmt/format.h>

#include "controlplane/api/health/facts.hpp"
#include "controlplane/api/health/table.hpp"
#include "sluice/base/quantities.hpp"

namespace sluice::health {
namespace durable {
namespace {

void jobs_down(const Facts& facts, Found& found) {
  const JobFacts& state = facts.jobs;
  if (state.is_split || !state.store_error.empty()) return;
  if (state.has_vanished) {
    found.add("jobs", "sluice-jobs has stopped or hangs on this router",
              "systemctl restart sluice-jobs; if you have removed it from this router, restart "
              "sluice-controlplane");
  } else if (!state.port_error.empty()) {
    found.add(
        "jobs", "sluice-jobs cannot attach to the dataplane: " + state.port_error,
        "it needs a free place on a local port that is not for gateways; see `sluice port list`");
  } else if (const auto& tenants = state.unserved_tenants; !tenants.empty()) {
    found.add(
        "jobs",
        fmt::format("no sluice-jobs serves tenant {}{}, so jobs are neither accepted nor run",
                    tenants.front(),
                    tenants.size() == 1 ? "" : fmt::format(" and {} more", tenants.size() - 1)));
  }
}

void jobs_store_failing(const Facts& facts, Found& found) {
  if (!facts.jobs.store_error.empty())
    found.add("jobs", "sluice-jobs cannot use its database: " + facts.jobs.store_error);
}

void jobs_store_slow(const Facts& facts, Found& found) {
  if (facts.jobs.database_delay_ns == 0 || !facts.jobs.store_error.empty()) return;
  found.add("jobs", fmt::format("the database is slow: transactions take {}, which delays all jobs",
                                quantities::duration_text(facts.jobs.database_delay_ns)));
}

void jobs_blocked(const Facts& facts, Found& found) {
  if (!facts.jobs.blockage.empty())
    found.add("jobs", "the database keeps failing for some jobs: " + facts.jobs.blockage);
}

void jobs_lost(const Facts& facts, Found& found) {
  if (facts.jobs.lost_transactions == 0) return;
  found.add("jobs", fmt::format("the database has lost {}, so confirmed jobs may be missing, and "
                                "finished jobs may run again",
                                quantities::counted(facts.jobs.lost_transactions, "transaction")));
}

void jobs_split(const Facts& facts, Found& found) {
  if (facts.jobs.is_split)
    found.add("jobs",
              "sluice-jobs is not serving, because another daemon of the cluster uses a different "
              "database");
}

void jobs_nearly_full(const Facts& facts, Found& found) {
  if (facts.jobs.is_full) {
    found.add("jobs",
              "a limit is exceeded, so new jobs are rejected and stored jobs may wait: " +
                  facts.jobs.nearly_full,
              "delete finished jobs with `sluice job delete`, or raise the limit");
  } else if (!facts.jobs.nearly_full.empty()) {
    found.add("jobs", "a limit is nearly reached: " + facts.jobs.nearly_full);
  }
}

void jobs_previous_key(const Facts& facts, Found& found) {
  for (const auto& [tenant, count] : facts.jobs.with_previous_key)
    found.add("jobs", fmt::format("removing the previous key of tenant {} would fail {}", tenant,
                                  quantities::counted(count, "open job")));
}

// The findings name a service, so they do not fail `sluice status --strict`.
void add_services(const Facts& facts, std::uint64_t JobFacts::Service::* count,
                  std::string_view state, const auto& detail_of, std::string_view remedy,
                  Found& found) {
  constexpr unsigned kMaxNamed = 10;
  unsigned named = 0;
  for (const JobFacts::Service& service : facts.jobs.services) {
    if (service.*count == 0) continue;
    if (named++ == kMaxNamed) {
      found.add("services", fmt::format("more services have {} jobs", state)).service = "(other)";
      return;
    }
    Finding& finding = found.add(
        "service " + service.name,
        fmt::format("has {}{} (tenant {})",
                    quantities::counted(service.*count, fmt::format("{} job", state)),
                    detail_of(service), service.tenant),
        fmt::format("{}: `sluice job list --state {} --tenant {}`", remedy, state, service.tenant));
    finding.service = service.name;
    finding.tenant = service.tenant;
  }
}

void jobs_failed(const Facts& facts, Found& found) {
  add_services(
      facts, &JobFacts::Service::failed, "failed", [](const JobFacts::Service&) { return ""; },
      "check the errors, then retry or delete the jobs", found);
}

void jobs_stalled(const Facts& facts, Found& found) {
  const auto detail_of = [](const JobFacts::Service& service) {
    return service.obstacle.empty() ? ", but no replica"
                                    : ", and the next one cannot start: " + service.obstacle;
  };
  add_services(facts, &JobFacts::Service::stalled, "waiting", detail_of,
               "remove the cause, or cancel the jobs", found);
}

// A database shows its speed only while it is in use.
constexpr Alert kStoreSlow{.name = "SluiceJobsStoreSlow", .after = "5m", .bridges_gaps = true};

// clang-format off
constexpr Row kRows[] = {
    {"jobs_down", Severity::kStops, {"SluiceJobsDown"},
     "This router's sluice-jobs has stopped, or a tenant with jobs has had no daemon on any "
     "router for 20 s",
     "check `systemctl status sluice-jobs`, or install the daemon with `sluice setup --jobs`",
     jobs_down},
    {"jobs_store_failing", Severity::kStops, {"SluiceJobsStoreFailing"},
     "sluice-jobs cannot use its database, and rejects new jobs",
     "repair the database or its disk; sluice-jobs then continues by itself", jobs_store_failing},
    {"jobs_store_slow", Severity::kNote, kStoreSlow,
     "The transactions of sluice-jobs keep taking more than 250 ms",
     "check the load on the database, its disk, and the network to it", jobs_store_slow},
    {"jobs_blocked", Severity::kHarms, {"SluiceJobsBlocked"},
     "The database keeps failing for some jobs",
     "check the database's free space, time limits and log; other jobs continue", jobs_blocked},
    {"jobs_lost", Severity::kHarms, {"SluiceJobsLost"},
     "The database has lost committed transactions",
     "check that sluice-jobs uses the right server, and submit recent jobs again with their keys; "
     "this warning ends after a day, or when sluice-jobs restarts", jobs_lost},
    {"jobs_split", Severity::kStops, {"SluiceJobsSplit"},
     "The job daemons of a cluster use different databases",
     "give all daemons one database (jobs.database-file), then restart this router's sluice-jobs",
     jobs_split},
    {"jobs_nearly_full", Severity::kHarms, {"SluiceJobsNearlyFull", "10m"},
     "Stored jobs use more than 80 % of a limit",
     "add replicas, delete finished jobs with `sluice job delete`, or raise the limit",
     jobs_nearly_full},
    {"jobs_previous_key", Severity::kHarms, {"SluiceJobsPreviousKey", "10m"},
     "Open jobs were submitted with a tenant's previous key, and fail if that key is removed",
     "wait for the jobs, or run `sluice job retry --state waiting` with each submitter's new pass",
     jobs_previous_key},
    {"jobs_stalled", Severity::kHarms, {"SluiceJobsStalled"},
     "Jobs have been due for five minutes, and none has started",
     "remove the reported cause, or cancel the jobs with `sluice job cancel`",
     jobs_stalled},
    {"jobs_failed", Severity::kHarms, {"SluiceJobsFailed"},
     "Jobs have failed, and have not been retried or deleted",
     "`sluice job list --state failed --tenant TENANT` shows their errors", jobs_failed},
};
// clang-format on

}  // namespace
}  // namespace durable

std::span<const Row> job_rows() {
  return durable::kRows;
}

}  // namespace sluice::health
