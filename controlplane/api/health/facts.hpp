// All that the rows of table.hpp judge. A member's default means "well, or not known", so that a
// row is silent about what nobody has filled in: the command has only `status` from a control plane
// of an earlier release. controlplane/api/services/health_facts.cpp fills in the rest. Plain
// values; any thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "calls.pb.h"
#include "controlplane/api/health/capacity.hpp"
#include "controlplane/api/health/job_facts.hpp"
#include "controlplane/api/health/trends.hpp"
#include "passes.pb.h"
#include "sluice.pb.h"
#include "sluice/link/gateway_report.hpp"

namespace sluice::health {

// The circuit breaker keeps these replicas of a service out of rotation.
struct Ejection {
  std::uint32_t tenant = 0;
  std::string service;
  std::vector<std::string> replicas;  // These are the names of those at this router.
  std::uint64_t elsewhere = 0;
};

// How much of something is in use.
struct Use {
  std::string name;
  std::uint64_t used = 0;
  std::uint64_t limit = 0;  // 0: there is none

  bool reaches(std::uint64_t percent) const noexcept {
    return limit != 0 && used * 100 >= limit * percent;
  }
};

// A call to a file system that has not returned yet.
struct DiskWait {
  std::string use;  // "store" or "log"
  std::string directory;
  std::uint64_t waits_ns = 0;
};

struct DiskSpace {
  api::DiskStatus bytes;
  std::uint64_t free_inodes = 0;
  std::uint64_t inodes = 0;  // 0: the file system has no such limit
};

struct LogWait {
  std::string process;
  std::uint64_t waits_ns = 0;  // since the first line that it has not taken
};

struct PortAddress {
  std::string port;
  std::string interface;
  std::string address;
};

struct DropKind {
  std::string reason;
  std::string text;
  std::string remedy;
};

// The state of a running gateway, from its latest report or else from its metrics.
struct GatewayFacts : link::GatewayState {
  std::string port;
  bool is_silent = false;
  std::string file;
  std::string users_pass_file;
  std::string restart_error;
  std::vector<Use> limits = {};  // by their keys in gateway.limits
  std::uint64_t delay_ns = 0;    // of its main loop, while that is persistently slow
};

// The gateway.yaml next to the router's configuration, which may explain why no gateway runs.
struct GatewayFile {
  std::string path;  // empty if there is no such file
  std::string error;
  std::string other_router;  // the socket that it names, unless that is a port for gateways
  std::string port;
  // The rest is set only while no gateway reports at that port, as before release 0.5.0.
  std::string tls_error;  // why the certificate and key on disk are unusable
  std::string tls_stamp;  // They are checked again only when this has changed.
  bool refuses_scrapes = false;
  std::optional<GatewayFacts> scraped;
};

// The names of the router's ports for gateways, by the paths of their sockets.
using GatewaySockets = std::map<std::string, std::string>;

struct GatewayPort {
  std::string name;
  std::optional<unsigned> attached;  // nullopt: the dataplane is of an earlier release
};

// An instance of the unit sluice-agent@, as which agents and bridges run.
struct AgentUnit {
  std::string name;
  bool is_enabled = false;
  std::string state;  // systemd's SubState
  std::uint64_t restarts = 0;
  std::uint64_t runs_ns = 0;
};

struct Facts {
  api::StatusReply status;
  Trends recent;  // sample_health() has the keys

  // The machine.
  std::vector<DiskWait> disk_waits;
  std::vector<DiskSpace> disks;
  std::vector<LogWait> logs;
  std::string file_error;             // of the configuration's files, if one has changed
  std::uint32_t overdue_trial = 0;    // a revision that should have been taken back
  std::vector<std::string> outdated;  // programs that were installed again after their start
  std::int64_t agents_ahead_ns = 0;   // by the last request that was refused for its time
  std::int64_t refusing_step_ns = 0;  // of the clock, if all requests since then were refused
  // These are the typical delays while the part is persistently slow (DelayWatch), and otherwise 0.
  std::uint64_t control_delay_ns = 0;
  std::uint64_t store_delay_ns = 0;

  // The network.
  std::vector<std::string> missing_members;  // of bonds
  std::vector<PortAddress> interfaces_down;
  std::vector<PortAddress> missing_addresses;
  std::vector<PortAddress> dead_next_hops;
  std::uint64_t agents_without_route = 0;
  std::uint64_t silent_links = 0;  // to other routers
  std::vector<Use> local_ports;    // programs at each

  // The dataplane.
  Use members;
  std::vector<DropKind> drop_kinds;             // those that are not intended
  std::vector<std::string> readable_for_rules;  // names of tenants; see config::Tenant
  std::string rules_fault;                      // why the content rules are not in use

  // Agents, and the programs beside the router.
  api::ListPassesReply ending_passes;  // Those that matter most come first.
  std::vector<Capacity> capacities;
  std::vector<std::string> inherited_drains;  // names of agents
  api::ListTenantsReply tenants;  // only doctor asks for them, because they lead only to advice
  std::vector<GatewayPort> gateway_ports;  // at which a gateway should be
  GatewayFile gateway_file;
  std::vector<GatewayFacts> gateways;
  std::vector<AgentUnit> agent_units;
  JobFacts jobs;
  api::ListServicesReply troubled_services;  // of all routers; those with enough fresh failures
  std::vector<Ejection> ejections;
};

// The problem table_filling begins at this level.
inline constexpr std::uint64_t kTableFillingPercent = 90;

// The names are the keys of the section `dataplane`.
inline std::vector<Use> dataplane_tables(const Facts& facts) {
  const auto& tables = facts.status.dataplane().tables();
  return {{"routes", tables.routes(), tables.routes_capacity()},
          {"adjacencies", tables.adjacencies(), tables.adjacencies_capacity()},
          {"groups", tables.groups(), tables.groups_capacity()},
          facts.members};
}

inline std::string remedy_for_table(const Use& table) {
  return "raise dataplane." + table.name + ", then: systemctl restart sluice-dataplane";
}

// The key in Facts::recent of a value that a port, member, worker, process or reason has.
inline std::string key_of(std::string_view value, std::string_view owner) {
  return std::string(value).append("/").append(owner);
}

}  // namespace sluice::health
