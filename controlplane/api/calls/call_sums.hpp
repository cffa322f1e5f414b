// The calls to one service, added up from the replies of all routers. The
// lists have bounds of their own, because other routers are not trusted. Plain values; any thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "controlplane/delivery/calls/stats_messages.hpp"

namespace sluice::calls {

// What the routers know of the members.
struct KnownAgents {
  struct Agent {
    std::string name;
    std::string router;  // empty: it has gone
    std::optional<bool> reporting;
  };
  void add(const std::string& router, const stats::Reply& reply);
  std::string name_of(const Id& id) const;  // or the id
  bool has_gone(const Id& id) const;

  std::map<Id, Agent> agents;
  bool is_complete = true;  // all routers have answered
};

struct ServiceSums {
  struct Replica : RecentOutcomes {
    std::uint64_t open = 0;
  };
  struct Stored {
    Incident incident;
    bool has_cause = true;  // The cause at a router of an earlier release is unknown.
  };
  struct Tool {
    Figures recent;
    Figures total;
  };
  struct Step {
    CallRates sums;
    Histogram<std::uint64_t> taken;
  };
  // Only a question about one service gets these.
  struct Details {
    std::map<std::string, Tool> tools;
    std::vector<stats::Service::Error> errors;  // latest first
    std::map<std::uint32_t, Step> history;      // by age
    std::optional<stats::Jobs> jobs;

    void add(const stats::Service& from);
  };

  explicit ServiceSums(ServiceKey service);

  // This router's reply comes first. A router that has another tenant under the same number adds
  // nothing, and false is returned.
  bool add(const stats::Service& from);
  // Lists members that need not have had a call.
  void add_member(const Id& id);
  // Returns whether all routers have stored this incident.
  bool has_stored(const Incident& incident) const;

  ServiceKey key;
  // The requests to this service have this ParentCalls::address.
  std::uint64_t address = 0;
  std::string tenant_name;
  std::optional<std::uint64_t> member_count;
  std::set<std::string> served_by;
  // All routers use the highest thresholds that any of them has configured.
  std::optional<std::uint32_t> error_percent;
  std::optional<std::uint32_t> slow_factor;
  std::vector<Stored> stored;     // by the routers
  Incident before;                // is the most severe of these
  bool incident_changed = false;  // within the last minute
  CallRates rates;
  Figures recent;
  Figures total;
  RecentOutcomes judged;
  RecentOutcomes absences;
  std::map<std::string, RecentOutcomes> callers;
  std::map<ParentKey, RecentOutcomes> parents;
  std::map<Id, Replica> members;
  std::uint64_t reached = 0;
  bool never_served = true;
  bool is_job_daemon = false;
  std::uint32_t tool_count = 0;
  controlplane::CircuitCensus census;  // Only a question about circuits gets it.
  Details details;
};

}  // namespace sluice::calls
