// Lets the user's commands find the programs and SDKs of a clone that is built but not installed.
// Reads the environment, so call it on the main thread.
#pragma once

#include <string>

#include "controlplane/cli/dev/processes.hpp"

namespace sluice::cli::dev {

// Returns whether this command runs from the build directory of a clone.
bool runs_in_build_tree();

// Searches PATH, and for Sluice's own commands also the build directory. Returns an empty string
// if there is no such program.
std::string find_command(const std::string& name);

// Adds PATH, PYTHONPATH and LD_LIBRARY_PATH where they lack a directory of the clone. The user's
// own entries stay first.
Variables with_search_paths(Variables variables);

}  // namespace sluice::cli::dev
