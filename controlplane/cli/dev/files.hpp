// The configuration of `sluice dev`. Missing files are written; those that exist stay, except for
// the keys that depend on this start. One thread.
#pragma once

#include <string>

#include "config/config.hpp"
#include "config/gateway.hpp"
#include "controlplane/cli/dev/folder.hpp"

namespace sluice::cli::dev {

inline constexpr std::string_view kRouterFile = "sluice.yaml";
inline constexpr std::string_view kGatewayFile = "gateway.yaml";

// The result has a tenant and a port for programs. `seal`, unless it is empty, is set for that
// tenant.
Result<config::Config> configure_router(const Folder& folder, const std::string& seal);
// Returns the router's configuration with jobs enabled for this tenant, unless the user's settings
// rule that out.
Result<std::string> with_jobs(const std::string& text, const Folder& folder, std::uint16_t tenant);
// `port`: the router's port for gateways.
Result<config::Gateway> configure_gateway(const Folder& folder, const config::Port& port,
                                          const Endpoint& listen);
// Returns the secret in this file, which gets a random one if it is missing.
Result<std::string> secret_in(const std::string& file);

}  // namespace sluice::cli::dev
