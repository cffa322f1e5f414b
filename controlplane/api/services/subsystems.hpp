// References to the subsystems that the services use, and functions of the process that they call.
// Use everything on the control thread only, unless a comment says otherwise.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "config/config.hpp"
#include "controlplane/registry/tenants.hpp"
#include "controlplane/state/records/store_info.hpp"
#include "controlplane/state/records/stored_tenant.hpp"
#include "sluice/base/result.hpp"

// The subsystems are only declared, so that each service compiles only the ones that it uses.
namespace sluice::calls {
class CallStats;
}
namespace sluice::config {
struct LoadedFiles;
}
namespace sluice::replication {
struct ClusterParts;
}
namespace sluice::controlplane::store {
class Index;
}

namespace sluice::controlplane {

class CapabilityGroups;
class Committer;
class Forwarding;
class HealthWatch;
class Host;
class InBand;
class JobLink;
class Link;
class NextHopTable;
class Peers;
class Programmer;
class RuleManager;
class Selectors;
class TraceHub;
struct DeadLetterDesk;
struct ImageManagerInfo;
struct Registry;

class Runtime {
 public:
  virtual ~Runtime() = default;
  virtual const config::Config& config() const = 0;
  virtual const std::string& config_file() const = 0;  // any thread
  virtual std::uint64_t config_loaded_ns() const = 0;  // since the Unix epoch
  virtual std::uint64_t started_ns() const = 0;        // monotonic; any thread
  virtual std::uint64_t logs_lost() const = 0;         // any thread
  virtual std::uint64_t log_waits_ns() const = 0;      // see ProcessLog; any thread
  virtual void reopen_log() = 0;                       // any thread
  virtual std::string version() const = 0;             // any thread
  virtual StoreInfo store_info() const = 0;
  virtual ImageManagerInfo image_info() const = 0;
  virtual StoredTenants stored_tenants() const = 0;
  // Call this after the store has deleted all records of this tenant. The tenant's routes are then
  // soon removed from the route image, too.
  virtual void tenant_deleted(std::uint16_t tenant) = 0;
  // Calls back on the control thread when all changes of agents and peers before this call are
  // durable, or have failed to become so.
  virtual void when_durable(std::function<void(Status)> callback) = 0;
  // Loads the configuration file and puts all of it into effect or, if that fails, nothing. Calls
  // back on the control thread with the outcome (on failure, the reason) of a load that began after
  // this call.
  virtual void reload(std::function<void(const Result<std::vector<config::Difference>>&)> done) = 0;
  // The changes in the file that the last load could not apply, because they need a restart.
  virtual const std::vector<config::Difference>& config_waiting() const = 0;
  // The files as they were loaded last. Shows whether they have changed since then.
  virtual std::shared_ptr<const config::LoadedFiles> config_files() const = 0;
};

struct Subsystems {
  Runtime& runtime;
  Registry& registry;
  NextHopTable& next_hops;
  Peers& peers;
  Forwarding& forwarding;
  CapabilityGroups& capabilities;
  Programmer& programmer;
  Link& link;
  Host& host;
  const InBand& inband;
  const Tenants& tenants;
  TraceHub& traces;
  const replication::ClusterParts& cluster;
  const RuleManager& rules;
  store::Index* index = nullptr;           // any thread; null only in tests that do not need it
  Selectors* selectors = nullptr;          // likewise
  DeadLetterDesk* dead_letters = nullptr;  // null only in tests
  Committer* committer = nullptr;          // likewise; any thread but the control thread
  calls::CallStats* calls = nullptr;       // null only in tests
  HealthWatch* health = nullptr;           // likewise
  JobLink* jobs = nullptr;                 // likewise
};

}  // namespace sluice::controlplane
