// Connects the exchange of agents with the rest of the router: the members of the cluster, the
// router's own addresses and tenants, the configuration and the log. Control thread only, unless a
// comment says otherwise.
#pragma once

#include <asio/io_context.hpp>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "config/config.hpp"
#include "config/process/errands.hpp"
#include "controlplane/cluster/membership/membership.hpp"
#include "controlplane/cluster/replication/finding_watch.hpp"
#include "controlplane/cluster/replication/replication.hpp"
#include "controlplane/routing/host/host.hpp"
#include "controlplane/routing/link/link.hpp"

namespace sluice::replication {

class AgentExchange {
 public:
  struct Parts {
    asio::io_context& io;
    controlplane::Registry& registry;
    controlplane::NextHopTable& next_hops;
    controlplane::Programmer& programmer;
    const controlplane::Host& host;
    LocalAnswers& answers;
    std::function<void(std::function<void(Status)>)> when_applied;  // see ClaimGate::Path
  };

  // Call this when the members of the cluster have changed. Any thread.
  void members_changed() { members_changed_.store(true, std::memory_order_relaxed); }

  // Starts the exchange of agents, unless cluster.sync-port is 0. If the port is in use, the router
  // works without the exchange, and a log line reports this. `keep_claims_until_ns`: see
  // ReplicaConfig. `expected_routers`: see RevocationExchange. `membership` must outlive this
  // object.
  void start(const Parts& parts, const config::Config& config, membership::Membership& membership,
             std::uint64_t keep_claims_until_ns, std::size_t expected_routers);
  void tick(std::uint64_t now_ns, const config::Config& config);
  // Call this after tick().
  void watch_service(const config::Config& config, const controlplane::LinkInfo& link,
                     std::uint64_t now_ns);
  void stop();
  // Whether another router may still claim this agent, which only the previous control plane knew.
  // If so, the agent's old route must be kept. If nobody claims it in time, tick() deletes the
  // route.
  bool may_be_claimed(const Id& id);
  // Keeps the paths to other routers until is_settled(): the route image of the previous control
  // plane has routes to routers whose addresses this control plane does not know yet. Returns
  // whether the kernel must still resolve some of the paths, which happens at most once.
  bool keep_paths(const controlplane::RouteImage& image);

  // Whether the other routers have sent all their agents, or the time limit for this has passed
  // (see Replication::is_settled).
  bool is_settled(std::uint64_t now_ns) {
    return replication_ == nullptr || replication_->is_settled(now_ns);
  }
  // The latest time at which is_settled() becomes true; 0: no agents are exchanged.
  std::uint64_t settles_by_ns() const {
    return replication_ == nullptr ? 0 : replication_->settles_by_ns();
  }
  // Whether this router may still lack revocations, as of the last tick().
  bool awaits_revocations() const { return awaits_revocations_; }
  Replication* replication() { return replication_.get(); }

 private:
  void introduce(const config::Config& config);
  struct Look;
  void look(const config::Config& config, bool is_due);
  void take(const Look& seen);
  void tell_listens(const Look& seen);
  void find_troubles(const Look& seen);
  void delete_unclaimed();
  void release_paths();

  std::atomic<bool> members_changed_{true};
  std::optional<Parts> parts_;
  membership::Membership* membership_ = nullptr;
  std::unique_ptr<Replication> replication_;
  std::unique_ptr<RouterFile> router_file_;
  std::uint64_t next_look_ns_ = 0;
  std::vector<RouterWay> told_ways_;
  std::vector<Endpoint> told_agent_endpoints_;
  std::vector<config::Tenant> told_tenants_;
  std::set<std::string> strangers_;  // members, also lost ones, that are known to be no routers
  FindingWatch findings_;
  std::vector<Id> unclaimed_;              // see may_be_claimed()
  std::vector<std::uint32_t> kept_paths_;  // in NextHopTable; see keep_paths()
  bool has_kept_paths_ = false;
  bool awaits_revocations_ = false;
  bool is_looking_ = false;
  Errands errands_{"cluster-look"};
};

// Returns the other routers among the members of the cluster.
std::vector<FleetRouter> routers_of(const std::vector<membership::ClusterMember>& members);

}  // namespace sluice::replication
