// The configuration that fulfils a user's wishes: a new one, the one that exists, or that one with
// other ports. Writes nothing. One thread.
#pragma once

#include <optional>
#include <string>

#include "config/config.hpp"
#include "controlplane/cli/setup/wishes.hpp"

namespace sluice::cli::setup {

struct Configuration {
  std::string text;
  std::optional<std::string> before;  // the text of the file; nullopt: there is none
  config::Config config;
  Words notes;  // about choices that the user should check

  bool is_changed() const { return before != text; }
  bool is_from_setup() const;
};

Result<Configuration> configure(const System& system, const Cards& cards, const Wishes& wishes);

// The path of a file that the configuration in `file` names.
std::string beside(const std::string& file, const std::string& name);
// The first port for programs on this host; null if there is none.
const config::Port* local_port_of(const config::Config& config);
// Adds a port for gateways unless there is one.
Status add_gateway_port(Configuration& configuration, const std::string& file);
// Also adds a local port for sluice-jobs unless there is one.
Status enable_jobs(Configuration& configuration, std::size_t tenant_index, const std::string& file);

}  // namespace sluice::cli::setup
