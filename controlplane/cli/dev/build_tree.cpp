#include "controlplane/cli/dev/build_tree.hpp"

#include <filesystem>

#include "config/os/check_run.hpp"
#include "controlplane/cli/dev/folder.hpp"
#include "controlplane/cli/dev/mcp_servers.hpp"
#include "controlplane/cli/setup/system.hpp"

namespace sluice::cli::dev {
namespace {

void extend_search_path(Variables& variables, const char* name, const Words& directories) {
  const std::string before = variable(name);
  std::string path = before;
  for (const std::string& directory : directories) {
    if (!setup::has(setup::split(path, ':'), directory))
      path += (path.empty() ? "" : ":") + directory;
  }
  if (path != before) variables.emplace_back(name, path);
}

// Resolves one of the links that Meson creates beside the command and does not install. Returns an
// empty string if there is no such link.
std::string linked_directory(const char* link) {
  std::error_code error;
  const auto own = std::filesystem::read_symlink("/proc/self/exe", error).parent_path();
  return std::filesystem::canonical(own / link, error);
}

}  // namespace

bool runs_in_build_tree() {
  return !linked_directory("sdk-python").empty();
}

std::string find_command(const std::string& name) {
  std::string found = find_program(name);
  const bool is_ours =
      name == "sluice" || name == kBridge || name == "sluice-a2a" || name == "sluice-gateway";
  return found.empty() && is_ours ? find_program(config::path_of_program(name)) : found;
}

Variables with_search_paths(Variables variables) {
  namespace fs = std::filesystem;
  Words programs;
  for (const char* name : {"sluice", kBridge, "sluice-gateway"}) {
    const fs::path command = find_command(name);
    if (command != find_program(name)) programs.push_back(command.parent_path());
  }
  // An unset PATH stands for the system's default, which must not be replaced.
  if (!variable("PATH").empty()) extend_search_path(variables, "PATH", programs);

  for (const auto& [name, link] :
       {std::pair{"PYTHONPATH", "sdk-python"}, std::pair{"LD_LIBRARY_PATH", "sdk-library"}}) {
    const std::string directory = linked_directory(link);
    if (!directory.empty()) extend_search_path(variables, name, {directory});
  }
  return variables;
}

}  // namespace sluice::cli::dev
