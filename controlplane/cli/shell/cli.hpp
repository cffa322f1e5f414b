// The `sluice` command. run() parses the command line, runs the command and returns the exit
// status: 0 success, 1 failure, 2 wrong usage. Output streams, time and default paths are injected,
// so that tests can check all output. One thread at a time.
#pragma once

#include <chrono>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "config/config.hpp"
#include "controlplane/cli/shell/wrap.hpp"

namespace sluice::cli {

struct Environment {
  // Writes to standard output; returns 0, or the errno of a failed write.
  std::function<int(std::string_view)> out;
  std::function<void(std::string_view)> err;  // standard error
  bool terminal = false;                      // standard output is a terminal: colours, progress
  std::size_t columns = kDefaultColumns;      // width at which help wraps
  std::function<void(std::chrono::nanoseconds)> sleep;
  // Lets the user change a file in an editor; returns its exit status.
  std::function<int(const std::string& file)> edit;
  std::string default_config = std::string(config::kDefaultPath);
  std::string default_socket = "/run/sluice/api.sock";  // empty: only that of default_config
  std::string release;                                  // of this program
  std::string commit;
  bool quick_build = false;
};

inline constexpr std::string_view kQuickBuildWarning =
    "this is a quick build, in which only the message path is optimised; for production and for "
    "measurements, install the packages that scripts/package builds";

inline constexpr int kDone = 0;
inline constexpr int kFailed = 1;
inline constexpr int kWrongUsage = 2;

int run(std::span<const std::string> words, const Environment& environment);

// Writes all of the text; returns 0, or the errno of a failed write. For Environment::out.
int write_all(int fd, std::string_view text);
// Runs the user's editor and returns its exit status. Ctrl-C is for the editor alone. For
// Environment::edit.
int edit_file(const std::string& file);

}  // namespace sluice::cli
