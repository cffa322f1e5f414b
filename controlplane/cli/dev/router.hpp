// Starts the programs of `sluice dev`, each when what it needs is ready, and makes the pass for
// agents. Main thread only.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "config/config.hpp"
#include "controlplane/cli/dev/folder.hpp"
#include "controlplane/cli/dev/listener.hpp"
#include "controlplane/cli/dev/processes.hpp"

namespace sluice::cli::dev {

inline constexpr std::string_view kEcho = "dev/echo";  // a capability that always answers

// Fails unless this daemon of Sluice is installed.
Status check_installed(const std::string& program, std::string_view package);

// Each name is a full service name, or the last part of dev/dev/NAME.
struct PassHolder {
  std::string name = "agent";
  std::vector<std::string> act_for = {};
};

// Asks the running router for a pass that may serve, subscribe to and call everything.
Result<std::string> create_pass(const config::Config& config, const PassHolder& holder);

struct Addresses {
  std::optional<Endpoint> gateway;  // nullopt: it is not installed
  Endpoint console;
};

// Returns the variables by which programs find the router. They mean nothing if `processes` has got
// a signal to stop. `seal`: as for configure_router().
Result<Variables> start_router(Folder& folder, Processes& processes, const Addresses& addresses,
                               const std::string& seal, const PassHolder& holder);

}  // namespace sluice::cli::dev
