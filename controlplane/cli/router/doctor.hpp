// Findings: what is wrong with this machine or its router, as `sluice doctor` and `sluice status`
// show it, each with its remedy. Plain values; any thread.
#pragma once

#include <string>
#include <string_view>

#include "config/config.hpp"
#include "controlplane/api/health/table.hpp"
#include "controlplane/cli/shell/json.hpp"
#include "sluice.pb.h"

namespace sluice::cli {

using health::Finding;
using health::Findings;
using health::Severity;

// Returns "FAIL", "WARN", "NOTE" or "PASS", as the daemons' --check prints them.
std::string_view label(Severity severity) noexcept;
// Whether any finding has severity kStops or kHarms.
bool is_wrong(const Findings& findings) noexcept;
// Returns the findings to print as text. This omits the note that a service is affected, if the
// service's own problem already says so.
Findings without_repetitions(const Findings& findings);
// Writes the member "problems": a list with an object for each finding except PASS.
void write_problems(JsonWriter& json, const Findings& findings);

struct Context;
// Whether this user can read the logs and the state: root can, and whoever runs `sluice dev`.
bool may_examine(const Context& c);

// Returns what is wrong with a running router, worst first: what its control plane has found, and
// what only the command can see. `file_error`: why its changed configuration file is not valid.
Findings problems_of(const api::StatusReply& status, const std::string& file_error = {});
// Rewrites the remedies that start a daemon, for a router without the kernel's network.
void advise_for_development(Findings& findings);
// Returns the next step towards sealed calls, if there is one.
Findings advice_on_sealing(const api::ListTenantsReply& tenants);
// Returns the settings that would keep several tenants apart, but are not used.
Findings unguarded_tenants(const config::Config& config);

}  // namespace sluice::cli
