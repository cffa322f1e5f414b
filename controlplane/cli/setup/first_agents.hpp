// The agents with which a new router is tried: files for the user, and a request that setup sends
// itself. One thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "config/config.hpp"
#include "controlplane/cli/setup/system.hpp"

namespace sluice::cli::setup {

struct FirstAgent {
  std::string name;
  std::string file;
  std::string router;  // where it reaches the router
  std::string port;    // behind which its host is; empty: it runs on the router's host
};

// Agents of the first tenant: one that answers and one that asks on the router's host, then one for
// a host behind each port. None without a local port and a tenant's key. `file`: the configuration.
std::vector<FirstAgent> first_agents(const config::Config& config, const std::string& file);
// The text of an agent's file. It has a secret: a token, or a pass if the tenant seals or takes no
// tokens.
Result<std::string> agent_text(const System& system, const FirstAgent& agent,
                               const config::Tenant& tenant, const std::string& file);

// The text of a file with only a pass of the first tenant, which may call all and offer nothing.
Result<std::string> first_pass(const System& system, const config::Config& config,
                               const std::string& file);
// If the file has a pass of the tenant's current key that has expired or is in the last fifth of
// its lifetime, returns the file's text with a renewed pass. All claims and other lines stay.
std::optional<std::string> renewed_text(const System& system, const std::string& path,
                                        const config::Tenant& tenant, const std::string& file);
// Whether the router would refuse the token or pass in one of these files: it has ended, the tenant
// takes no tokens, or it has another key, as after `sluice cluster join --replace-tenants`.
bool needs_renewal(const System& system, const std::string& path, const config::Tenant& tenant,
                   const std::string& file);
// Lets two agents of their own exchange a request and its reply through the local port of the
// running router. first_agents() must not be empty.
Status send_first_request(const System& system, const config::Config& config,
                          const std::string& file);

}  // namespace sluice::cli::setup
