#include "config/load/check_jobs.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "config/jobs.hpp"

namespace sluice::config {

void check_jobs(const Node& document, const Config& config, Report& report) {
  const auto reject = [&](std::size_t position, std::string message) {
    const Steps where{"tenants", position, "jobs"};
    report.add(mark_of(document, where), text_of(where), std::move(message));
  };
  std::map<std::uint16_t, std::size_t> positions;
  for (std::size_t i = 0; i < config.tenants.size(); ++i) {
    const Tenant& tenant = config.tenants[i];
    if (!tenant.jobs) continue;
    positions.emplace(tenant.id, i);
    if (tenant.token_key.empty() && tenant.token_key_file.empty())
      reject(i, "durable jobs need passes, but the tenant has no key; set token-key-file");
    if (tenant.seal == Seal::kOff)
      reject(i, "durable jobs need encrypted calls; set 'seal: offered' or 'seal: required'");
  }
  if (positions.empty()) return;
  const auto check_agent = [&](const StaticAgent& agent) {
    const std::string error = reserved_name_error(agent.name, agent.capabilities);
    if (error.empty() || !positions.contains(agent.tenant)) return true;
    reject(positions.at(agent.tenant),
           fmt::format("{}; change or remove the static agent {}", error,
                       agent.name.empty() ? sluice::to_string(agent.id) : agent.name));
    return false;
  };
  if (std::ranges::all_of(config.agents, check_agent)) config.file_agents.for_each(check_agent);
  for (const Peer& peer : config.peers)
    if (std::ranges::all_of(peer.agents, check_agent)) peer.file_agents.for_each(check_agent);
}

}  // namespace sluice::config
