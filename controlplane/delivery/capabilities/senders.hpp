// Determines from the configuration which tenants may address the agents of which other tenants.
// Control thread only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include "controlplane/registry/agent_table.hpp"
#include "controlplane/registry/tenants.hpp"

namespace sluice::controlplane {

class Senders {
 public:
  explicit Senders(const Tenants& tenants) : tenants_(tenants) {}

  // Call this when the tenants have changed.
  void update() {
    allowed_.clear();
    for (const auto& [sender, tenant] : tenants_)
      for (const auto to : tenant.allow)
        allowed_[to].push_back(sender);
  }
  // Returns the tenants that may address agents of at least one of these tenants, sorted.
  std::vector<std::uint16_t> to(std::span<const std::uint16_t> tenants) const {
    std::set<std::uint16_t> senders(tenants.begin(), tenants.end());
    for (const auto tenant : tenants) {
      const auto others = allowed_.find(tenant);
      if (others != allowed_.end()) senders.insert(others->second.begin(), others->second.end());
    }
    return {senders.begin(), senders.end()};
  }
  // Returns those of these sorted tenants whose agents are members of the address for this sender,
  // sorted.
  std::vector<std::uint16_t> visible(std::uint16_t sender, std::string_view address,
                                     std::span<const std::uint16_t> tenants) const {
    auto mine = serving(sender, address);
    std::erase_if(mine, [&](auto to) { return !std::ranges::binary_search(tenants, to); });
    std::ranges::sort(mine);
    return mine;
  }
  std::vector<std::uint16_t> serving(std::uint16_t sender, std::string_view address) const {
    return serving_tenants(tenants_, sender, address);
  }
  // Whether agents with this set of capabilities are sluice-jobs, which no expression selects.
  bool is_job_daemon(const Capabilities& capabilities, std::uint32_t set) const {
    return capabilities.has_reserved(set) && has_jobs(tenants_, capabilities.tenant_of(set));
  }

 private:
  const Tenants& tenants_;
  std::map<std::uint16_t, std::vector<std::uint16_t>> allowed_;  // senders, by destination
};

}  // namespace sluice::controlplane
