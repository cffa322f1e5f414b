// Converts the records of a daemon's --check to findings. There is also a finding if the daemon did
// not finish in time. One thread.
#pragma once

#include <string_view>

#include "config/os/check_run.hpp"
#include "controlplane/cli/router/doctor.hpp"

namespace sluice::cli {

using config::CheckOutput;
using config::CheckRun;
using config::path_of_program;

// `program` and `file` (the configuration that it has checked) appear in the findings' texts.
Findings findings_in(const CheckOutput& output, std::string_view program, std::string_view file);

// Whether a dataplane is already running, according to the findings of the dataplane's --check.
bool dataplane_runs(const Findings& of_dataplane) noexcept;
// Removes the findings that the dataplane's --check reports only because the dataplane is already
// running.
void forgive_running(Findings& of_dataplane, bool has_huge_pages);

}  // namespace sluice::cli
