// Finds problems in the exchange of agents, for `sluice cluster check`, the metrics and the log.
// The result depends only on the given status. Control thread only.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/cluster/replication/protocol/fleet_status.hpp"

namespace sluice::replication {

enum class FindingKind : std::uint8_t {
  kDown,         // a router's control plane does not answer
  kObstacle,     // agents or messages are not exchanged with a router
  kIncomplete,   // a router has not sent all its agents yet
  kNoRoom,       // this router has no room for all agents of another one
  kBehind,       // a router, or the connection to it, is too slow
  kClock,        // the clocks of two routers differ
  kTenants,      // the tenants of two routers differ
  kTwoPlaces,    // two routers have the same agent
  kRestless,     // an agent moves again and again
  kRevocations,  // a router does not apply the revocations
  kDoubleName,   // two routers have one name
  kSettings,     // the content rules, policies or access settings of two routers differ
  kCount,
};
std::string_view to_string(FindingKind kind) noexcept;

struct Finding {
  FindingKind kind{};
  std::string router;  // its name; empty: the finding is not about one router
  std::string text;    // what is wrong and what to do

  friend bool operator==(const Finding&, const Finding&) = default;
};

class Audit {
 public:
  explicit Audit(const FleetStatus& fleet);

  const std::vector<Finding>& findings() const { return findings_; }
  // What is under way and does no harm.
  const std::vector<std::string>& notes() const { return notes_; }

  Findings for_other_router() const;
  // Returns the findings of other routers, which are given by name, that this audit does not have.
  std::vector<std::string> only_elsewhere(const std::map<std::string, Findings>& others,
                                          const std::string& own_name) const;

 private:
  void check(const FleetRouterStatus& status);
  void check_lag(const FleetRouterStatus& status);
  void check_revocations(const FleetRouterStatus& status, std::uint64_t in_force);
  void check_flow_ports(const FleetRouterStatus& status);
  void check_tenants(const FleetRouterStatus& status);
  void check_settings(const FleetRouterStatus& status, const Settings* own);
  void check_members(const FleetStatus& fleet);
  void check_agents(const FleetStatus& fleet);
  void add(FindingKind kind, std::string text) { findings_.push_back({kind, {}, std::move(text)}); }
  void add(FindingKind kind, const FleetRouterStatus& status, const std::string& text) {
    const std::string& name = status.router.name;
    findings_.push_back({kind, name, name + ": " + text});
  }

  std::vector<Finding> findings_;
  std::vector<std::string> notes_;
};

}  // namespace sluice::replication
