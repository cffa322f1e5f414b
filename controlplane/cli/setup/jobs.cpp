#include "controlplane/cli/setup/jobs.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <iterator>

#include "controlplane/cli/setup/changes.hpp"

namespace sluice::cli::setup {
namespace {

// Returns the tenant's index.
Result<std::size_t> tenant_for_jobs(const std::vector<config::Tenant>& tenants,
                                    const std::string& wanted) {
  const auto found = std::ranges::find_if(tenants, [&](const config::Tenant& tenant) {
    return wanted.empty() ? tenant.jobs || tenants.size() == 1
                          : tenant.name == wanted || std::to_string(tenant.id) == wanted;
  });
  if (found != tenants.end()) return static_cast<std::size_t>(found - tenants.begin());
  return fail(ErrorCode::kInvalidArgument,
              "--jobs needs --tenant with one of the tenants that 'sluice tenant list' shows");
}

// The router is running by then, and applies the change without a restart.
Status add_jobs_opt_in(System& system, const std::string& file, std::size_t tenant,
                       Configuration& next, Plan& plan) {
  next.before = next.text;
  const bool adds_port = local_port_of(next.config) == nullptr;
  if (auto ok = enable_jobs(next, tenant, file); !ok || !next.is_changed()) return ok;
  const std::string& name = next.config.tenants[tenant].name;
  Change change = configuration_change(system, file, next);
  change.what = fmt::format("enable jobs for tenant {} in {}{}", name, file,
                            adds_port ? ", add a local port" : "");
  if (!adds_port) change.content.clear();
  if (!plan.starts_after_reboot)
    change =
        followed_by(system, std::move(change), {"sluice", "--config", file, "config", "reload"});
  plan.changes.push_back(std::move(change));
  plan.notes.push_back(
      fmt::format("sluice-jobs may call as any service of tenant {}, because it runs each job in "
                  "its submitter's name.",
                  name));
  if (next.config.cluster.bind) {
    plan.notes.push_back(
        fmt::format("Set tenants.{}.jobs on the other routers too. Several daemons need "
                    "PostgreSQL; see sluice-jobs(8).",
                    name));
  }
  return {};
}

// A directory with files may serve another purpose, so its owner is never changed.
bool is_missing_or_empty(const std::string& directory) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error)) {
    if (at->path().filename() != "lost+found") return false;
  }
  return !error || error == std::errc::no_such_file_or_directory;
}

void add_jobs_daemon(System& system, const config::Jobs& jobs, bool is_requested, Plan& plan) {
  Daemons* const daemons = plan.daemons.get();
  const bool runs = daemons->runs(kJobs);
  if (!runs && is_missing_or_empty(system.machine().path(jobs.directory))) {
    // The snapshot for a backup runs with the directory's group, so that must not stay root.
    const std::string owner = daemons->has_user(kJobs) ? kJobs.program : "root";
    const Words install{"install", "-dm700", "-o" + owner, "-g" + owner, jobs.directory};
    plan.changes.push_back({"create " + jobs.directory,
                            {},
                            [&system, install] { return system.must_run(install); },
                            {}});
  }
  if (daemons->has_units())
    std::ranges::move(jobs_drop_in_changes(system, jobs), std::back_inserter(plan.changes));
  if (plan.starts_after_reboot) {
    plan.changes.push_back(
        {"enable sluice-jobs", {}, [daemons] { return daemons->enable_at_boot(kJobs); }, {}});
  } else if (!runs) {
    plan.changes.push_back({"start sluice-jobs",
                            {},
                            [daemons] { return daemons->start_jobs(); },
                            [daemons] { return daemons->stop(kJobs); },
                            !is_requested});
  }
}

// The daemon opens its database only after it has started.
Change jobs_check(System& system, const std::string& file, std::uint16_t tenant, bool has_units) {
  const Words list{"sluice", "--config",  file,       "job",
                   "list",   "--limit=1", "--tenant", std::to_string(tenant)};
  const std::string log =
      has_units ? "'journalctl -u sluice-jobs'" : Daemons::log_of(kJobs.program);
  return {"check that sluice-jobs answers",
          {},
          [&system, list, log] {
            const auto ok = system.must_run(list);
            return ok ? ok : fail(ok.error(), "see " + log);
          },
          {},
          true};
}

}  // namespace

Status plan_jobs(System& system, const Wishes& wishes, Configuration& next, Plan& plan) {
  const config::Config& config = next.config;
  if (!wishes.with_jobs) {
    if (std::ranges::any_of(config.tenants, &config::Tenant::jobs) &&
        system.machine().exists(config.jobs.directory + "/jobs.key"))
      add_jobs_daemon(system, config.jobs, false, plan);
    return {};
  }
  if (!system.must_run({kJobs.program, "--version"}))
    return fail(ErrorCode::kNotFound, "jobs need the package sluice-jobs");
  const auto tenant = tenant_for_jobs(config.tenants, wishes.tenant);
  if (!tenant) return std::unexpected(tenant.error());
  if (auto ok = add_jobs_opt_in(system, wishes.file, *tenant, next, plan); !ok) return ok;
  add_jobs_daemon(system, config.jobs, true, plan);
  if (!plan.changes.empty() && !plan.starts_after_reboot)
    plan.changes.push_back(
        jobs_check(system, wishes.file, config.tenants[*tenant].id, plan.daemons->has_units()));
  return {};
}

void plan_jobs_undo(System& system, Plan& plan) {
  Daemons* const daemons = plan.daemons.get();
  // A unit that keeps failing is enabled, but not active.
  const bool is_enabled =
      daemons->has_units() &&
      system.machine().exists("/etc/systemd/system/multi-user.target.wants/sluice-jobs.service");
  if (is_enabled || daemons->runs(kJobs))
    plan.changes.push_back(
        {"stop sluice-jobs", {}, [daemons] { return daemons->stop(kJobs); }, {}});
  if (daemons->has_units())
    std::ranges::move(jobs_drop_in_changes(system, {}), std::back_inserter(plan.changes));
}

}  // namespace sluice::cli::setup
