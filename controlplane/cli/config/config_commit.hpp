// Commits a change to the configuration in one step, without touching the shared candidate.
// One thread.
#pragma once

#include <functional>
#include <string>

#include "controlplane/cli/config/commit_report.hpp"
#include "controlplane/cli/config/this_router.hpp"
#include "controlplane/cli/shell/context.hpp"

namespace sluice::cli {

// Returns the new text of the file. It runs while the configuration is locked, and again if
// another commit comes first.
using ConfigEdit = std::function<Result<std::string>(const std::string& present)>;

// Honours the command's --confirm, --comment and --restart, and prints the result.
Outcome commit_edit(Context& c, const ThisRouter& router, const ConfigEdit& edit,
                    Detail detail = Detail::kKeys);

// Fails if the command has an option that needs a running control plane.
Status check_without_router(const Context& c);

}  // namespace sluice::cli
