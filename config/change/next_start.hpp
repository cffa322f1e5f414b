// Whether the dataplane would start with a configuration on this machine. The dataplane reads most
// of its keys only at startup, so mistakes in them would otherwise be found only when the router is
// already down. Runs the installed dataplane with --check. Reports no obstacles if the dataplane is
// not installed or does not finish within seconds. Any thread; no state.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "config/config.hpp"
#include "sluice/base/result.hpp"

namespace sluice::config {

struct StartProblems {
  std::vector<std::string> obstacles;  // these prevent the start
  std::vector<std::string> unopened;   // the dataplane starts without these ports
};

// Returns the problems that the dataplane would have at a start with this configuration text, each
// with its remedy. Leaves out problems that do not depend on the configuration: missing privileges,
// too little free memory, a running dataplane.
StartProblems problems_at_start(const std::string& text);
// Returns the obstacles from the output of the dataplane's --check --tsv.
std::vector<std::string> obstacles_in(std::string_view output);

// Turns the warning about sizes into an error, because no machine can start with them. The daemons
// only warn, so that a control plane can still serve the dataplane that is running.
Checked with_sizes_required(Checked checked);

// Fails if the dataplane would start, or open a port, with the text `before`, but not with `after`.
Status check_next_start(const std::string& before, const std::string& after);

}  // namespace sluice::config
