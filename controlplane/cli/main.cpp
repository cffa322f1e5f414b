// The main program of the `sluice` command: passes arguments, standard streams and time to the
// library.
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <string>
#include <thread>
#include <vector>

#include "controlplane/cli/shell/cli.hpp"
#include "sluice/base/version.hpp"

int main(int argc, char** argv) {
  // Silences gRPC's own log on standard error, because our error messages already cover these
  // failures. A user who sets the variable still gets that log.
  ::setenv("GRPC_VERBOSITY", "NONE", 0);
  sluice::cli::Environment environment;
  environment.out = [](std::string_view text) {
    return sluice::cli::write_all(STDOUT_FILENO, text);
  };
  environment.err = [](std::string_view text) { std::fwrite(text.data(), 1, text.size(), stderr); };
  environment.terminal = ::isatty(STDOUT_FILENO) == 1;
  // When help is piped into a pager, standard error is still the terminal.
  environment.columns = sluice::cli::terminal_columns(
      std::getenv("COLUMNS"), environment.terminal ? STDOUT_FILENO : STDERR_FILENO);
  if (const char* file = std::getenv("SLUICE_CONFIG"); file != nullptr && *file != '\0') {
    environment.default_config = file;
    // If the file is gone, commands must not reach the machine's own router instead.
    environment.default_socket.clear();
  }
  environment.release = sluice::build::release();
  environment.commit = sluice::build::commit();
  environment.quick_build = sluice::build::is_quick();
  environment.edit = sluice::cli::edit_file;
  environment.sleep = [](std::chrono::nanoseconds time) { std::this_thread::sleep_for(time); };
  const std::vector<std::string> words(argv + 1, argv + argc);
  return sluice::cli::run(words, environment);
}
