#include "controlplane/cli/dev/mcp_servers.hpp"

#include <fmt/format.h>

#include <filesystem>
#include <utility>

#include "config/os/check_run.hpp"
#include "controlplane/cli/dev/router.hpp"

namespace sluice::cli::dev {
namespace {

constexpr const char* kBridgeDaemon = "bridge";
// The bridge sends these variables from notify.py.
constexpr std::string_view kMessageVariable = "X_SLUICE_MESSAGE";
constexpr std::string_view kIncompleteVariable = "X_SLUICE_INCOMPLETE";

// The one that belongs to this command comes first.
std::string path_of_bridge() {
  const std::string beside = find_program(config::path_of_program(kBridge));
  return beside.empty() ? find_program(kBridge) : beside;
}

McpServers servers_at_start(Processes& processes) {
  McpServers servers;
  for (const auto& [name, value] : processes.take_notifications(kBridgeDaemon)) {
    if (name == "STATUS") servers.summary = value;
    if (name == kMessageVariable) servers.problems.push_back(value);
    if (name == kIncompleteVariable && value == "1")
      servers.problems.push_back(
          fmt::format("{}; see {}", servers.summary, processes.log_of(kBridgeDaemon)));
  }
  return servers;
}

}  // namespace

Words take_bridge_messages(Processes& processes) {
  Words messages;
  for (const auto& [name, value] : processes.take_notifications(kBridgeDaemon))
    if (name == kMessageVariable) messages.push_back(value);
  return messages;
}

Status check_mcp_list(const std::string& file) {
  if (path_of_bridge().empty()) return check_installed(kBridge, kBridge);
  std::error_code error;
  if (std::filesystem::is_regular_file(file, error)) return {};
  return fail(ErrorCode::kNotFound,
              fmt::format("--mcp takes a file such as mcp.json, but {}: {}", file,
                          error ? error.message() : "not a regular file"));
}

Result<McpServers> start_mcp_servers(Processes& processes, Variables variables,
                                     const std::string& file) {
  std::error_code ignored;
  const std::string list = std::filesystem::absolute(file, ignored);
  // The servers inherit them, so the console's secret stays out.
  std::erase_if(variables, [](const auto& one) { return one.first == "SLUICE_CONSOLE"; });
  // The router ends next, so running calls are given up.
  Status ok = processes.start({.name = kBridgeDaemon,
                               .words = {path_of_bridge(), "--config", list},
                               .end_signal = SIGINT,
                               .variables = std::move(variables)});
  if (ok) ok = processes.wait_until_all_ready();
  if (!ok) return std::unexpected(ok.error());
  return servers_at_start(processes);
}

}  // namespace sluice::cli::dev
