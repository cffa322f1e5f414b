// Leads from a wrong command line to the right one. A guess is never executed, so no script can
// come to depend on it. Each function returns lines to print below the error, without a final line
// break, or an empty text if it has no advice. Any thread; no state.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "controlplane/cli/shell/parse.hpp"

namespace sluice::cli {

// Advice for a task that has no command of the name that people expect.
struct Redirection {
  std::string_view nouns;  // separated by spaces
  std::string_view verbs;  // the same, and their synonyms also match; empty: any verb or none
  std::string_view advice;
};
std::span<const Redirection> redirections() noexcept;

// For two words that are no command, such as "tenant add" or "list agents". `second` may be empty.
std::string command_hint(std::string_view first, std::string_view second);
// Returns the option that has the meaning of an unknown one, such as "--data" for "--body".
std::string option_meant(const Command* command, std::string_view typed, std::string_view value);
// For an unknown option that resembles none of the command's.
std::string option_hint(const Command* command, std::string_view typed);
// For an argument that the command has no place for.
std::string argument_hint(const Command& command, std::string_view word);
// Describes an option ("--tenant") or parameter ("PORT") whose value is missing or invalid, without
// repeating `error`.
std::string value_hint(const Command& command, std::string_view name, std::string_view error);
// Shows an example of the command, preferably one that contains `part`.
std::string example_hint(const Command& command, std::string_view part = {});
// For an error of the command's handler that names no remedy itself.
std::string failure_hint(const Invocation& args, const Error& error);

}  // namespace sluice::cli
