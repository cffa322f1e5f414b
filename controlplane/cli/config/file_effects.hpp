// What `config apply` does that no changed setting shows: to the router's own file, and through the
// content of the key, rule and agent files that the configuration names. One thread; no state.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "config/change/candidate.hpp"
#include "controlplane/cli/config/this_router.hpp"

namespace sluice::cli {

struct FileEffects {
  std::vector<std::string> changes;
  std::vector<std::string> warnings;
};

// Call this before the commit. `is_edited`: the running router has not loaded the candidate's base.
FileEffects file_effects(Client& client, const ThisRouter& router,
                         const config::Candidate& candidate, bool is_edited);

// `time_ns`: since the Unix epoch. Returns false if there is no such file.
bool was_written_after(const std::string& path, std::uint64_t time_ns);

}  // namespace sluice::cli
