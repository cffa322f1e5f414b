// Runs the daemon's agent in one tenant. It passes requests to the broker, and offers `sluice/jobs`
// while this daemon should get them. Every daemon also offers sluice/jobs/DATABASE-ID, by which it
// finds its standbys, and daemons that use another database. Use it from one thread only.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include "controlplane/jobs/broker/broker.hpp"
#include "controlplane/jobs/daemon/agents.hpp"
#include "controlplane/jobs/daemon/replica_finder.hpp"

namespace sluice::jobs {

class TenantServer {
 public:
  TenantServer(SharedPort& port, Broker& broker, const agent::Pass& pass,
               const std::string& router);

  // Switches the agent to this pass if it differs from the current one.
  void renew(const agent::Pass& pass);
  // Looks for other daemons every 2 s, updates the offer, and handles the received requests.
  void advance();
  // Returns null until the daemon knows that it may serve.
  ReplicaFinder* replicas() noexcept { return has_joined_ ? &replicas_ : nullptr; }
  // Returns whether a daemon with another database serves the tenant, so that this one must yield.
  bool has_found_split() const noexcept { return has_found_split_; }
  // Returns whether another daemon of this database was running when all routers last answered.
  bool has_standby() const noexcept { return has_standby_; }
  // Returns why the router rejects the agent, or "" if it does not.
  std::string refusal() const;

 private:
  // Asks the routers which databases are in use. During a database error, it also asks whether
  // another daemon offers `sluice/jobs`.
  void survey();
  // Reads the ResolveReply that lists the databases, and joins unless it shows a split.
  void take_databases(const std::string& bytes);
  // Offers `sluice/jobs` while this daemon is the leader. While its database is failing, it offers
  // it only if no other daemon does, so that callers learn the cause.
  void update_offer();
  void take_request(agentlib::Event& event);

  SharedPort& port_;
  Broker& broker_;
  agent::Pass pass_;
  std::shared_ptr<DaemonAgent> agent_;  // A reply can come after this object has been destroyed.
  ReplicaFinder replicas_{*agent_};
  std::uint64_t survey_ns_ = 0;  // The next survey is due at this time.
  // These are the driver's ids for the two lookups of the latest survey.
  std::uint32_t databases_lookup_ = 0;
  std::uint32_t servers_lookup_ = 0;
  int incomplete_surveys_ = 0;  // Counts the surveys before joining that not all routers answered.
  // No other database was found, and the agent offers its own database's id.
  bool has_joined_ = false;
  bool has_found_split_ = false;
  bool has_standby_ = false;
  bool another_serves_ = false;  // Another daemon offers `sluice/jobs`.
  bool serves_ = false;          // This agent offers `sluice/jobs`.
};

using TenantServers = std::map<std::uint16_t, TenantServer>;

}  // namespace sluice::jobs
