// The part of a plan that concerns durable jobs: the tenant's opt-in, the directory and the daemon.
// One thread.
#pragma once

#include "controlplane/cli/setup/configuration.hpp"
#include "controlplane/cli/setup/plan.hpp"

namespace sluice::cli::setup {

// Appends to a plan that starts the router with `next`. Without --jobs, the daemon is started only
// on a machine that has its key, because most routers of a cluster run no daemon.
Status plan_jobs(System& system, const Wishes& wishes, Configuration& next, Plan& plan);
// Stops the daemon. The stored jobs and the tenants' settings stay.
void plan_jobs_undo(System& system, Plan& plan);

}  // namespace sluice::cli::setup
