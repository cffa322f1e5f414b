// The command line that both daemons share: it selects the action and the configuration file. Call
// these functions in the main thread before anything else; they change only getopt's state.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace sluice {

struct Arguments {
  enum class Action : std::uint8_t { kRun, kCheck, kClean, kHelp, kVersion, kUsage };

  Action action = Action::kRun;
  std::string config;  // path
  std::string error;   // for kUsage: describes the error
  bool tsv = false;    // for kCheck: print the records of check_record.hpp
};

// The texts that differ between the two daemons.
struct Program {
  std::string_view name;
  std::string_view version;
  std::string_view check;       // help text of --check
  std::string_view notes;       // lines at the end of the help
  std::string_view clean = {};  // help text of --clean; empty: the program has no such option
};

Arguments parse_arguments(int argc, char** argv);
std::string usage(const Program& program);

inline constexpr int kExitOk = 0;
inline constexpr int kExitFailed = 1;
inline constexpr int kExitUsage = 2;

// Prints the help, the version or a usage error, and returns the exit status. Returns nullopt if
// the program should run, check its configuration or clean up.
std::optional<int> answer(const Arguments& arguments, const Program& program);
// Prints the reason for a failure to standard error; returns kExitFailed.
int complain(const Program& program, std::string_view message);

}  // namespace sluice
