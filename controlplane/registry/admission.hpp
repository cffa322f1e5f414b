// Decides whether an agent may be added to the directory, or changed: there are limits for the
// router and for each tenant, names and the ids of routers are reserved, and checks of other
// subsystems may refuse it. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "controlplane/registry/agent_table.hpp"
#include "controlplane/registry/claim.hpp"
#include "controlplane/registry/shares.hpp"
#include "controlplane/registry/tenants.hpp"

namespace sluice::controlplane {

// The checks of other subsystems. The defaults accept every agent.
struct AdmissionChecks {
  // Fails if no agent can be reached at this address.
  std::function<Status(const IpAddress&)> address = [](const IpAddress&) { return Status(); };
  // Fails while new agents cannot be stored durably (disk full, read-only); known agents continue
  // in memory. If not set, agents do not survive a restart.
  std::function<Status()> storage = nullptr;
  // Whether some agent is at this address, so that another one needs no adjacency.
  std::function<bool(const IpAddress&)> has_host = [](const IpAddress&) { return true; };
};

class Admission {
 public:
  explicit Admission(AdmissionChecks checks) : checks_(std::move(checks)) {}

  bool survives_restart() const { return checks_.storage != nullptr; }
  void set_limit(std::size_t agents) { limit_ = agents; }
  std::size_t limit() const { return limit_; }
  // Reserves the id of this router or of another router, which no agent may have, because the
  // router itself answers pings to it.
  void reserve(const Id& id) { reserved_.insert(id); }
  bool is_reserved(const Id& id) const { return reserved_.contains(id); }
  // Takes the tenants' limits and names. Returns whether the names have changed.
  bool set_tenants(const Tenants& tenants);
  Shares& shares() { return shares_; }
  const Shares& shares() const { return shares_; }

  // Fails with kPermissionDenied if tenants[].names forbids the tenant to register this name, which
  // may be empty.
  Status check_name(std::uint16_t tenant, std::string_view name) const;
  bool has_names() const { return !names_.empty(); }
  // Checks a request or command against what the agent's tenant may have. `slot`: of the same agent
  // as it is now; kNoIndex: it is new.
  Status check_share(const AgentSpec& spec, ClaimSource source, const AgentTable& agents,
                     std::uint32_t slot) const;
  // Checks an agent that is new. `agents`: the number of agents that the directory has.
  Status check_new(const AgentSpec& spec, ClaimSource source, std::size_t agents) const;
  Status check_address(const IpAddress& address) const { return checks_.address(address); }

 private:
  Status check_limits(const AgentSpec& spec, const AgentTable& agents, const Agent* held) const;

  AdmissionChecks checks_;
  Shares shares_;
  std::map<std::uint16_t, std::uint32_t> limits_;            // of the tenants that have one
  std::map<std::uint16_t, std::vector<std::string>> names_;  // of the tenants that have some
  // The patterns of all tenants by their first part, which may be a wildcard.
  std::map<std::string, std::vector<std::string>, std::less<>> taken_;
  std::unordered_set<std::uint16_t> with_jobs_;
  std::size_t limit_ = SIZE_MAX;
  std::unordered_set<Id, IdHash> reserved_;
};

}  // namespace sluice::controlplane
