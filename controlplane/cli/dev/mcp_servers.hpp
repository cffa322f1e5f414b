// `sluice dev --mcp`: runs sluice-bridge with a list of MCP servers. Only the bridge reads the
// list; what is known here comes from its log. Main thread only.
#pragma once

#include <cstddef>
#include <string>
#include <utility>

#include "controlplane/cli/dev/processes.hpp"

namespace sluice::cli::dev {

inline constexpr const char* kBridge = "sluice-bridge";

// What the bridge itself says, without the output of its servers.
class BridgeLog {
 public:
  explicit BridgeLog(std::string path = {}) : path_(std::move(path)) {}
  Words news();  // the whole lines since the last call

 private:
  std::string path_;
  std::size_t offset_ = 0;
};

struct McpServers {
  std::string summary;  // such as "2 of 3 servers are offered; files is down"
  Words problems;
  BridgeLog log;  // has been read as far as these two tell
};

// Finds what would fail anyway, before the router is started.
Status check_mcp_list(const std::string& file);

// Returns when each server is offered or has failed, or the bridge no longer waits for it. Fails if
// the list as a whole is invalid. `variables`: those that lead to the router.
Result<McpServers> start_mcp_servers(Processes& processes, Variables variables,
                                     const std::string& file);

}  // namespace sluice::cli::dev
