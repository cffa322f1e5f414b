#include "controlplane/cli/dev/mcp_servers.hpp"

#include <fmt/format.h>

#include <filesystem>
#include <fstream>
#include <map>

#include "config/os/check_run.hpp"
#include "controlplane/cli/dev/router.hpp"
#include "controlplane/cli/setup/system.hpp"

namespace sluice::cli::dev {
namespace {

constexpr const char* kBridgeDaemon = "bridge";
constexpr std::string_view kBridgeSays = "sluice-bridge: ";
constexpr std::string_view kReady = "ready: ";

// The one that belongs to this command comes first.
std::string path_of_bridge() {
  const std::string beside = find_program(config::path_of_program(kBridge));
  return beside.empty() ? find_program(kBridge) : beside;
}

McpServers servers_in_log(const std::string& path) {
  McpServers servers;
  servers.log = BridgeLog(path);
  std::map<std::string, std::string> problems;  // the last one of each server
  for (const std::string& text : servers.log.news()) {
    const std::string server = text.substr(0, text.find(' '));
    if (text.starts_with(kReady)) {
      servers.summary = text.substr(kReady.size());
    } else if (text.starts_with("serving mcp/")) {
      problems.erase(setup::split(text, ' ').at(1));
    } else if (text.starts_with(server + " is not offered: ")) {
      problems[server] = text;
    } else {
      servers.problems.push_back(text);
    }
  }
  for (const auto& [server, text] : problems)
    servers.problems.push_back(text);
  if (servers.summary.contains(';'))
    servers.problems.push_back(fmt::format("{}; see {}", servers.summary, path));
  return servers;
}

}  // namespace

Words BridgeLog::news() {
  Words found;
  std::ifstream file(path_);
  file.seekg(static_cast<std::streamoff>(offset_));
  for (std::string line; std::getline(file, line) && !file.eof();) {
    offset_ += line.size() + 1;
    if (!line.starts_with(kBridgeSays)) continue;
    std::string text = line.substr(kBridgeSays.size());
    const bool is_servers = text.starts_with("mcp/") && text.find(':') < text.find(' ');
    if (!is_servers) found.push_back(std::move(text));
  }
  return found;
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
  if (ok) {
    const std::string ready = fmt::format("{}{}", kBridgeSays, kReady);
    ok = processes.wait_until(kBridgeDaemon,
                              [&] { return processes.has_said(kBridgeDaemon, ready); });
  }
  if (!ok) return std::unexpected(ok.error());
  return servers_in_log(processes.log_of(kBridgeDaemon));
}

}  // namespace sluice::cli::dev
