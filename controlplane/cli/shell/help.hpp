// Help texts made from the command table; the manual page uses the same headings. Any thread; no
// state.
#pragma once

#include <string>

#include "controlplane/cli/shell/parse.hpp"

namespace sluice::cli {

// Returns the help for the command of `args`, else for its noun, else the top-level help.
std::string help_for(const Invocation& args, std::size_t columns);
// Returns the usage of a command, such as "agent add AGENT ENDPOINT [options]".
std::string synopsis(const Command& command);
// Returns the heading of an option, such as "--count N (default 5)".
std::string heading_of(const Option& option);
// Both return the help text, followed by the alias if there is one.
std::string description_of(const Option& option);
std::string description_of(const Command& command);

}  // namespace sluice::cli
