// run: replaces this process with the Python SDK's runner, which therefore receives signals
// directly and determines the exit status
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <string>
#include <vector>

#include "controlplane/cli/dev/build_tree.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"

namespace sluice::cli {
namespace {

std::string find_python() {
  const std::string environment = dev::variable("VIRTUAL_ENV");
  const std::string own =
      environment.empty() ? "" : dev::find_program(environment + "/bin/python3");
  return own.empty() ? dev::find_program("python3") : own;
}

}  // namespace

Outcome run_application(Context& c) {
  const std::string python = find_python();
  if (python.empty()) {
    return fail(ErrorCode::kNotFound,
                "python3 is not in PATH; install Python, or activate a virtual environment");
  }
  dev::Words words{python, "-m", "sluice", "run", c.args.text("MODULE:APP")};
  const dev::Words& more = c.args.all("ARGUMENT");
  words.insert(words.end(), more.begin(), more.end());
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words)
    arguments.push_back(word.data());
  arguments.push_back(nullptr);

  for (const auto& [name, value] : dev::with_search_paths({}))
    ::setenv(name.c_str(), value.c_str(), 1);
  // main() silences gRPC only for this program.
  if (dev::variable("GRPC_VERBOSITY") == "NONE") ::unsetenv("GRPC_VERBOSITY");
  ::execv(python.c_str(), arguments.data());
  return fail(ErrorCode::kUnavailable,
              fmt::format("cannot start {}: {}", python, std::strerror(errno)));
}

}  // namespace sluice::cli
