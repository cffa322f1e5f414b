// The state of the exchange of agents as shown to operators: the other routers, and this router's
// counters. Plain values; any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "controlplane/cluster/replication/protocol/move_watch.hpp"
#include "controlplane/cluster/replication/protocol/tenant_match.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::replication {

// A router of the cluster, as the cluster's membership knows it.
struct FleetRouter {
  Id id;
  std::string name;
  Endpoint streams;  // where it takes connections; port 0: it does not exchange agents
  bool up = false;
  bool left = false;  // it left the cluster, or an operator removed it

  friend bool operator==(const FleetRouter&, const FleetRouter&) = default;
};

struct FleetRouterStatus {
  FleetRouter router;
  std::uint64_t down_ns = 0;  // how long its control plane has not responded; 0: it responds
  bool connected = false;
  bool silent = false;                // it does not respond to the dataplane over any link
  bool complete = false;              // this router knows all its agents
  std::uint64_t agents = 0;           // its agents that this router knows
  std::uint64_t missing = 0;          // further agents, for which the claim table has no room
  std::uint64_t unused = 0;           // agents whose tenant number belongs to another tenant here
  std::uint64_t repaired = 0;         // agents that were wrong here and have been corrected
  std::uint64_t repaired_age_ns = 0;  // since the last correction
  std::uint64_t behind = 0;           // batches of changes whose confirmation is overdue
  std::uint64_t behind_ns = 0;        // for how long it has been behind this router
  std::uint64_t our_lag_ns = 0;       // for how long this router has been behind it
  std::int64_t clock_ahead_ns = 0;    // how far its clock is ahead of this router's
  std::vector<TenantDifference> tenants;  // that are not the same at this router; the first ones
  std::size_t more_tenants = 0;           // number of the others
  std::string obstacle;  // what keeps agents or messages from being exchanged; may be empty
  bool ignores_revocations = false;  // its release is too old
  bool has_revocations = false;      // it has confirmed all that this router has, if there are any
  std::string revocations_error = {};  // why it cannot confirm them; may be empty
  bool lacks_passes = false;           // its release knows neither passes nor previous keys
  bool lacks_seal = false;             // its release cannot seal
  bool blocks_flow_ports = false;
  bool hides_settings = false;                         // its release is too old to send Settings
  std::shared_ptr<const Settings> settings = nullptr;  // null: not known
};

// Whether certain revocations are in effect at another router.
struct Confirmation {
  std::string name;
  std::string obstacle;     // empty: they are
  bool may_follow = false;  // waiting for it makes sense
};

// How other routers answered when one of their agents registered at this router.
struct HandoverCounters {
  std::uint64_t given = 0;     // the agent has moved here
  std::uint64_t outdated = 0;  // the other router has accepted a later request
  std::uint64_t refused = 0;   // the id belongs to a configuration or to another tenant
  std::uint64_t silent = 0;    // no answer in time
  // Agents that registered here and were removed, because another router has the id in its
  // configuration, or had it first under another tenant.
  std::uint64_t displaced = 0;
};

// An agent that is registered at both this router and another one.
struct ContestedAgent {
  Id id;
  std::string name;  // may be empty
  std::string router;
  std::uint64_t for_ns = 0;
};

struct RestlessStatus {
  RestlessAgent agent;
  std::string name;  // may be empty
  std::string router;
};

// Two routers that use one name.
struct Namesake {
  std::string name;
  IpAddress known;      // the one that may speak for the name
  IpAddress other;      // the same if they also share their address
  bool is_own = false;  // one of them is this router
};

struct FleetStatus {
  std::uint64_t agents = 0;                // of this router, which the others are told about
  std::vector<FleetRouterStatus> routers;  // all others, ordered by name
  std::uint64_t invalid_frames = 0;
  HandoverCounters handovers;
  std::vector<ContestedAgent> contested;  // the first ones
  std::vector<RestlessStatus> restless;
  std::uint64_t revocations = 0;  // in force
  bool is_informed = true;        // of the revocations of the cluster, since the start
  bool has_passes = false;        // agents of this router are registered with passes
  std::shared_ptr<const Settings> settings = nullptr;  // of this router; null: not set yet
  std::vector<Namesake> namesakes = {};
  // Members from before this router's start that it has not found again.
  std::vector<std::string> lost = {};
  std::string out_of_service = {};  // the reason; empty while this router is in service
};

}  // namespace sluice::replication
