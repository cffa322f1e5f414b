// Logs what an operator must know about a configuration: warnings, why a reload is refused, and
// what it changed. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "config/config.hpp"

namespace sluice::controlplane {

void log_warnings(const std::vector<config::Diagnostic>& warnings);

// Loads the file for a reload, and logs its warnings and errors. See config::check_change().
Result<config::Config> load_again(const std::string& file, const std::string& running_rules);

// Logs what a reload has changed. `agents_before` is the number of agents in the previous
// configuration. If most of them are missing, an export has probably failed, and a warning says so.
void log_reload(const config::Config& now, const std::vector<config::Difference>& differences,
                std::uint64_t agents_before);

}  // namespace sluice::controlplane
