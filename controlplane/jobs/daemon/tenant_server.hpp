// The daemon's agent in one tenant. It passes requests to the broker, and offers `sluice/jobs`
// while this daemon should get them. Every daemon also offers sluice/jobs/DATABASE-ID, by which it
// finds its standbys, and daemons that use another database. One thread.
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

  void renew(const agent::Pass& pass);
  void advance();
  // Returns null until the daemon knows that it may serve.
  ReplicaFinder* replicas() noexcept { return has_joined_ ? &replicas_ : nullptr; }
  bool has_found_split() const noexcept { return has_found_split_; }
  // Whether another daemon of this database was running when all routers last answered.
  bool has_standby() const noexcept { return has_standby_; }
  // Why the router rejects the agent; empty if it does not.
  std::string refusal() const;

 private:
  void survey();
  void take_databases(const std::string& bytes);
  void update_offer();
  void take_request(agentlib::Event& event);

  SharedPort& port_;
  Broker& broker_;
  agent::Pass pass_;
  std::shared_ptr<DaemonAgent> agent_;  // A reply can come after this object has been destroyed.
  ReplicaFinder replicas_{*agent_};
  std::uint64_t survey_ns_ = 0;
  std::uint32_t databases_lookup_ = 0;
  std::uint32_t servers_lookup_ = 0;
  int incomplete_surveys_ = 0;
  bool has_joined_ = false;
  bool has_found_split_ = false;
  bool has_standby_ = false;
  bool another_serves_ = false;
  bool serves_ = false;
};

using TenantServers = std::map<std::uint16_t, TenantServer>;

}  // namespace sluice::jobs
