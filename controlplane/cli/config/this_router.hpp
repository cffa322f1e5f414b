// The router on this machine, whose files a command reads and changes, and the user who runs the
// command. One thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "config/change/candidate.hpp"
#include "controlplane/cli/shell/context.hpp"

namespace sluice::cli {

struct ThisRouter {
  std::string file;         // its configuration
  bool is_running = false;  // its control plane answers
  bool is_member = false;   // and is in a cluster
};

// Returns the router whose control plane answers; if there is no answer, the router that the
// configuration describes. `new_text` is the configuration that is to replace the file.
Result<ThisRouter> find_router(Context& c, std::string_view new_text = {});

// Returns the running router's settings in the form of config::loadable_settings().
Result<std::string> settings_in_effect(Client& client);

// Refuses a configuration with which the running dataplane could not start again.
Status check_next_start(const Context& c, const config::Candidate& candidate);

// Returns the errors that would prevent a commit.
std::vector<std::string> obstacles(const Context& c, const config::History& history,
                                   const config::Candidate& candidate, bool is_running);
// Prints them on standard error, unless the check would have to read large files of agents.
void warn_of_obstacles(const Context& c, const config::History& history,
                       const config::Candidate& candidate);

// Returns who works on the candidate, so that others are told: "alice on pts/3".
std::string author_name();
// Returns the user who runs the command, as the control plane would record it in the history.
std::string kernel_user();

}  // namespace sluice::cli
