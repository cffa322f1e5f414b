// `sluice dev --mcp`: runs sluice-bridge with a list of MCP servers. Only the bridge reads the
// list; what is known here comes from its notifications. Main thread only.
#pragma once

#include <string>

#include "controlplane/cli/dev/processes.hpp"

namespace sluice::cli::dev {

inline constexpr const char* kBridge = "sluice-bridge";

struct McpServers {
  std::string summary;  // such as "2 of 3 servers are offered; files is down"
  Words problems;
};

// Finds what would fail anyway, before the router is started.
Status check_mcp_list(const std::string& file);

// Returns when each server is offered or has failed, or the bridge no longer waits for it. Fails if
// the list as a whole is invalid. `variables`: those that lead to the router.
Result<McpServers> start_mcp_servers(Processes& processes, Variables variables,
                                     const std::string& file);

// Returns the bridge's own messages since the last call, without the output of its servers.
Words take_bridge_messages(Processes& processes);

}  // namespace sluice::cli::dev
