// Programs the routes to the agents of other routers: follows the claims (which router has an
// agent), the routers (their message endpoints, and whether they are up) and the next hops. An
// agent of this router has precedence over claims, unless it is a standby that waits, and a claim
// over a capability with the same id. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/cluster/replication/protocol/claim_table.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/routing/tables/forwarding.hpp"
#include "controlplane/routing/tables/next_hop_table.hpp"

namespace sluice::replication {

// An endpoint at which a router receives messages.
struct RouterWay {
  // NOLINTNEXTLINE(google-explicit-constructor): most callers have only an endpoint
  RouterWay(const Endpoint& where, bool from_any_flow = false)
      : address(where), flows(from_any_flow) {}

  Endpoint address;
  bool flows;  // from any flow port (sluice/wire/flow_port.hpp), not only from the message port

  friend bool operator==(const RouterWay&, const RouterWay&) = default;
};

class RemoteRoutes final : public ClaimObserver, public controlplane::RegistryObserver {
 public:
  // Must observe the directory after the object that programs the routes of this router's agents.
  // `ports`: a bit for each port through which routers may be reached. On any other port, a host
  // that forges a router's address could send messages in the name of all agents of that router.
  RemoteRoutes(const controlplane::Directory& directory, ClaimTable& claims,
               controlplane::NextHopTable& next_hops, controlplane::Programmer& programmer,
               std::uint32_t ports);

  // Sets the endpoints at which a router receives messages, best first. `origin` is the router's
  // number in the claim table.
  void set_ways(std::uint32_t origin, const std::vector<RouterWay>& ways);
  // Sets the object that knows the paths to the agents that are registered here. It is needed where
  // this router is only an agent's standby: without it, the agent's route lacks the direct path to
  // the agent.
  void set_own(controlplane::Forwarding& own);
  // Sets whether the router is up: its control plane responds to the cluster, or has left the
  // cluster in an orderly way, as it also does for a restart. If it is not up, its dataplane may
  // still forward, so a direct neighbour stays in use as long as it answers. A router behind a
  // gateway becomes unreachable, because only its control plane shows whether it is alive.
  void set_up(std::uint32_t origin, bool up);
  // Replaces the ports through which routers may be reached; see the constructor.
  void set_ports(std::uint32_t ports);
  // Whether the router does not respond to the dataplane over any link.
  bool is_silent(std::uint32_t origin) const {
    return origin < routers_.size() && routers_[origin].silent;
  }
  // Whether at least one link to the router is up.
  bool reaches(std::uint32_t origin) const {
    return origin < routers_.size() && has_link(routers_[origin]);
  }
  // Whether every path to the router is known to be missing or down. A path that the kernel is
  // still looking up or resolving may deliver messages.
  bool is_cut_off(std::uint32_t origin) const;
  // Whether the flow ports have failed their test on a link that works without them.
  bool blocks_flow_ports(std::uint32_t origin) const;
  // Sets the callback that is called when is_silent() has changed.
  void on_silence(std::function<void(std::uint32_t origin)> callback) {
    silence_changed_ = std::move(callback);
  }
  // Checks whether the router still answers at its endpoints. Call this when the connection to it
  // has ended.
  void verify(std::uint32_t origin);

  // Sets the function that is called when work() should be called from the event loop.
  void on_work(std::function<void()> request) { request_work_ = std::move(request); }
  // Programs up to `most` routes of routers whose path has changed. Returns whether more are left.
  bool work(std::size_t most);
  // Sets the callback that is called when no router claims this id any more.
  void on_released(std::function<void(const Id&)> callback) { released_ = std::move(callback); }
  // Sets the callback that is called when a router claims an agent that is also registered at this
  // one.
  void on_contested(std::function<void(const Id&)> callback) { contested_ = std::move(callback); }

  // Sets the callback that is called when the path to a router may have changed, or when the router
  // is up or down.
  void on_path(std::function<void(std::uint32_t origin)> callback) { path_ = std::move(callback); }

  bool is_claimed(const Id& id) const { return claims_.find(id) != kNoIndex; }
  // The path on which messages reach a router.
  struct Path {
    const controlplane::Hop* hop = nullptr;  // null: there is none
    std::uint16_t udp_port = 0;
    bool up = true;  // see set_up()
  };
  Path path_to(std::uint32_t origin) const;
  std::uint32_t router_at(const IpAddress& address) const;  // its origin, or kNoIndex
  // Returns what is wrong with the paths to this router; empty if nothing is.
  std::string obstacle(std::uint32_t origin) const;

 private:
  // These functions implement the interface ClaimObserver, which describes them.
  void leader_changed(const Id& id, std::uint32_t slot) override;
  void prefetch(const Id& id) const override { programmer_.routes().prefetch(id); }
  // These functions implement the interface RegistryObserver, which describes them.
  void agent_added(std::uint32_t slot) override;
  void agent_moved(std::uint32_t slot) override;
  void agent_removed(std::uint32_t slot) override;

  struct Way {
    Endpoint address;
    bool flows = false;
    std::uint32_t hop = kNoIndex;  // in NextHopTable
  };
  // Where the routes to a router's agents point. kNone: the path to the router is not known yet.
  struct Target {
    ActionKind kind = ActionKind::kNone;
    std::uint32_t handle = kNoIndex;
    std::uint16_t udp_port = 0;
    std::uint32_t second = kNoIndex;  // another adjacency of the same router
    // The dataplane sends to `udp_port`, even if the route names another port.
    bool has_own_port = false;

    friend bool operator==(const Target&, const Target&) = default;
  };
  struct Router {
    bool up = true;
    bool silent = false;
    std::vector<RouterWay> told;  // its endpoints, of which `ways` has those in use
    std::vector<Way> ways;
    std::size_t current = 0;  // index of the way in use
    Target target;
    std::size_t outdated = 0;  // this many claims, from the first on, need their routes updated
  };

  bool take_ways(std::uint32_t origin);
  void hop_changed(std::uint32_t number);
  void settle(std::uint32_t origin);
  void back_up(const Router& router);
  bool is_reached(std::uint32_t claim);
  bool is_flawless(std::uint32_t origin) const;  // whether its path is up, and no link is silent
  bool has_link(const Router& router) const;     // whether a path to it is up
  bool has_only_silent_links(const Router& router) const;
  std::size_t best_way(const Router& router) const;
  Target target_of(const Router& router) const;
  bool is_allowed(const controlplane::Hop& hop) const { return (hop.ports & ~ports_) == 0; }
  bool has_path(std::uint32_t claim) {
    return at(claims_.origin_of(claim)).target.kind != ActionKind::kNone;
  }
  void program_router(std::uint32_t origin);
  // Programs the route of an agent. `agent`: the agent's slot if it is also registered here, as a
  // waiting standby.
  void program(const Id& id, std::uint32_t slot, std::uint32_t agent = kNoIndex);
  controlplane::RouteSpec route_of(std::uint32_t claim, std::uint32_t agent);
  Target standby_for(std::uint32_t claim, std::uint32_t agent);
  Router& at(std::uint32_t origin);

  const controlplane::Directory& directory_;
  ClaimTable& claims_;
  controlplane::NextHopTable& next_hops_;
  controlplane::Programmer& programmer_;
  const controlplane::Forwarding* own_ = nullptr;
  std::uint32_t ports_;
  std::vector<Router> routers_;  // by origin
  std::unordered_map<IpAddress, std::uint32_t, controlplane::IpAddressHash> by_address_;  // origins
  std::set<std::pair<std::uint32_t, std::uint32_t>> by_hop_;  // hops and the origins they lead to
  std::set<std::uint32_t> without_room_;  // origins with an endpoint for which there was no room
  std::function<void()> request_work_;
  std::function<void(std::uint32_t)> silence_changed_;
  std::function<void(const Id&)> released_;
  std::function<void(const Id&)> contested_;
  std::function<void(std::uint32_t)> path_;
};

// Deletes the route of an id that only the previous control plane knew, unless the id has a route
// again, as that of another router does, or belongs to an agent of this router.
void delete_leftover(const Id& id, const controlplane::AgentTable& agents,
                     controlplane::RouteTable& routes);

}  // namespace sluice::replication
