#include "controlplane/cluster/replication/remote_routes.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sluice/route/adjacency.hpp"
#include "sluice/wire/flow_port.hpp"

namespace sluice::replication {

using controlplane::Hop;
using controlplane::RouteSpec;

RemoteRoutes::RemoteRoutes(const controlplane::Directory& directory, ClaimTable& claims,
                           controlplane::NextHopTable& next_hops,
                           controlplane::Programmer& programmer, std::uint32_t ports)
    : directory_(directory),
      claims_(claims),
      next_hops_(next_hops),
      programmer_(programmer),
      ports_(ports) {
  claims_.observe(*this);
  next_hops_.on_change([this](std::uint32_t number, const Hop&) { hop_changed(number); });
}

RemoteRoutes::Router& RemoteRoutes::at(std::uint32_t origin) {
  if (routers_.size() <= origin) routers_.resize(origin + std::size_t{1});
  return routers_[origin];
}

// ---- routers -----------------------------------------------------------------------------------

void RemoteRoutes::set_ways(std::uint32_t origin, const std::vector<RouterWay>& ways) {
  at(origin).told = ways;
  // An adjacency cannot store this port, so such a router is treated like one on an edge port.
  for (RouterWay& way : at(origin).told)
    way.flows = way.flows && way.address.port != kRouterAtMessagePort;
  if (!take_ways(origin)) return;
  // Another router may get the room of an address that is no longer used.
  for (const std::uint32_t other : std::exchange(without_room_, {}))
    take_ways(other);
}

// Acquires the paths to a router again if its endpoints have changed. Returns whether some were
// released.
bool RemoteRoutes::take_ways(std::uint32_t origin) {
  Router& router = at(origin);
  const std::vector<RouterWay>& ways = router.told;
  const auto is_known = [](const Way& way, const RouterWay& other) {
    return way.address == other.address && way.flows == other.flows;
  };
  if (std::ranges::equal(router.ways, ways, is_known)) return false;
  // The new hops are acquired before the old ones are released, in case they are the same.
  std::vector<Way> next;
  for (const auto& [address, flows] : ways) {
    if (!next_hops_.check_address(address.address) || address.port == 0) continue;
    if (auto ok = programmer_.router().add_peer(address.address); !ok) {
      programmer_.tell_problem(ok.error());
      without_room_.insert(origin);
      continue;
    }
    const auto hop = next_hops_.acquire(
        address.address, {.udp_port = address.port, .flows = flows, .in_cluster = true});
    next.push_back({address, flows, hop});
  }
  const auto before = std::exchange(router.ways, std::move(next));
  for (const Way& way : before)
    by_hop_.erase({way.hop, origin});
  for (const Way& way : router.ways)
    by_hop_.emplace(way.hop, origin);
  std::erase_if(by_address_, [origin](const auto& each) { return each.second == origin; });
  for (const Way& way : router.ways)
    by_address_[way.address.address] = origin;
  settle(origin);
  for (const Way& way : before) {
    if (std::ranges::find(router.ways, way.hop, &Way::hop) == router.ways.end()) {
      next_hops_.set_backup(way.hop, kNoIndex);
      hop_changed(way.hop);  // a router that was renamed has the same address
    }
    programmer_.router().remove_peer(way.address.address);
    next_hops_.release(way.hop);
  }
  return !before.empty();
}

void RemoteRoutes::set_own(controlplane::Forwarding& own) {
  own_ = &own;
  own.on_waiting([this](std::uint32_t slot) { agent_moved(slot); });
}

void RemoteRoutes::set_up(std::uint32_t origin, bool up) {
  at(origin).up = up;
  settle(origin);
}

void RemoteRoutes::set_ports(std::uint32_t ports) {
  if (std::exchange(ports_, ports) == ports) return;
  for (std::uint32_t origin = 0; origin < routers_.size(); ++origin)
    settle(origin);
}

void RemoteRoutes::verify(std::uint32_t origin) {
  for (const Way& way : at(origin).ways)
    next_hops_.verify(way.hop);
}

// Most hops lead to agents, and there may be a million of them.
void RemoteRoutes::hop_changed(std::uint32_t number) {
  std::vector<std::uint32_t> origins;
  for (auto at = by_hop_.lower_bound({number, 0}); at != by_hop_.end() && at->first == number; ++at)
    origins.push_back(at->second);
  for (const std::uint32_t origin : origins)
    settle(origin);
}

// Whether messages for the agent of a claim arrive at the router that claims it.
bool RemoteRoutes::is_reached(std::uint32_t claim) {
  const std::uint32_t origin = claims_.origin_of(claim);
  const Router& router = at(origin);
  return claims_.is_up(origin) && router.target.kind == ActionKind::kAdjacency && has_link(router);
}

// Chooses the path to router `origin` again. If this changes the target of the routes to its
// agents, work() programs them again.
void RemoteRoutes::settle(std::uint32_t origin) {
  Router& router = routers_[origin];
  router.current = best_way(router);
  back_up(router);
  const Target target = target_of(router);
  if (std::exchange(router.target, target) != target) {
    program_router(origin);
    router.outdated = claims_.size_of(origin);
    if (router.outdated > 0 && request_work_) request_work_();
  }
  if (path_) path_(origin);
  const bool silent = has_only_silent_links(router);
  if (std::exchange(router.silent, silent) != silent && silence_changed_) silence_changed_(origin);
}

// Makes each path the backup of the previous one, and the first path the backup of the last. The
// dataplane then switches to another path by itself. It does not change the UDP port, so all paths
// must have the same port.
void RemoteRoutes::back_up(const Router& router) {
  std::vector<const Way*> ring;
  for (const Way& way : router.ways) {
    const Hop& hop = next_hops_.at(way.hop);
    const bool fits = hop.handle != kNoIndex && is_allowed(hop) &&
                      way.address.port == router.ways[router.current].address.port;
    fits ? ring.push_back(&way) : next_hops_.set_backup(way.hop, kNoIndex);
  }
  for (std::size_t i = 0; i < ring.size(); ++i) {
    const Way& next = *ring[(i + 1) % ring.size()];
    next_hops_.set_backup(ring[i]->hop, next_hops_.at(next.hop).handle);
  }
}

bool RemoteRoutes::has_link(const Router& router) const {
  return std::ranges::any_of(router.ways,
                             [this](const Way& way) { return next_hops_.at(way.hop).is_up(); });
}

bool RemoteRoutes::has_only_silent_links(const Router& router) const {
  const auto is_silent = [this](const Way& way) { return next_hops_.at(way.hop).silent; };
  return std::ranges::any_of(router.ways, is_silent) && !has_link(router);
}

// Returns the first path that is up or, if there is none, the first path whose neighbour is being
// resolved. A silent path counts as up: the dataplane uses its backup until the router responds
// again, and no route changes.
std::size_t RemoteRoutes::best_way(const Router& router) const {
  const auto hop = [this](const Way& way) -> const Hop& { return next_hops_.at(way.hop); };
  const auto is_known = [](const Hop& each) { return each.is_up() || each.silent; };
  auto best = std::ranges::find_if(router.ways, is_known, hop);
  if (best == router.ways.end()) best = std::ranges::find_if(router.ways, &Hop::is_resolving, hop);
  return best == router.ways.end() ? 0 : static_cast<std::size_t>(best - router.ways.begin());
}

RemoteRoutes::Target RemoteRoutes::target_of(const Router& router) const {
  if (router.ways.empty()) return {};
  const Way& way = router.ways[router.current];
  const Hop& hop = next_hops_.at(way.hop);
  if (hop.is_undecided()) return {};
  const bool gone = !router.up && hop.next.via != way.address.address;
  if (hop.handle == kNoIndex || !is_allowed(hop) || gone) {
    return {.kind = ActionKind::kUnreachable};
  }
  Target target{ActionKind::kAdjacency, hop.handle, way.address.port};
  target.has_own_port = way.flows && programmer_.adjacencies().knows_routers();
  const Hop* second = find_hop(next_hops_, programmer_.adjacencies(), hop.backup);
  if (second != nullptr && second->flows == way.flows) target.second = hop.backup;
  return target;
}

RemoteRoutes::Path RemoteRoutes::path_to(std::uint32_t origin) const {
  if (origin >= routers_.size() || routers_[origin].ways.empty()) return {};
  const Router& router = routers_[origin];
  const Way& way = router.ways[router.current];
  const bool is_reached = router.target.kind != ActionKind::kUnreachable;
  return {is_reached ? &next_hops_.at(way.hop) : nullptr, way.address.port, router.up};
}

std::uint32_t RemoteRoutes::router_at(const IpAddress& address) const {
  const auto at = by_address_.find(address);
  return at == by_address_.end() ? kNoIndex : at->second;
}

bool RemoteRoutes::is_cut_off(std::uint32_t origin) const {
  const auto may_deliver = [this](const Way& way) {
    const Hop& hop = next_hops_.at(way.hop);
    return hop.is_undecided() || (is_allowed(hop) && (hop.is_up() || hop.is_resolving()));
  };
  return origin >= routers_.size() || std::ranges::none_of(routers_[origin].ways, may_deliver);
}

bool RemoteRoutes::is_flawless(std::uint32_t origin) const {
  if (origin >= routers_.size() || routers_[origin].ways.empty()) return false;
  const Router& router = routers_[origin];
  const Hop& hop = next_hops_.at(router.ways[router.current].hop);
  const auto is_silent = [this](const Way& way) { return next_hops_.at(way.hop).silent; };
  return hop.is_up() && !hop.is_undecided() && is_allowed(hop) &&
         std::ranges::none_of(router.ways, is_silent);
}

std::string RemoteRoutes::obstacle(std::uint32_t origin) const {
  if (is_flawless(origin)) {
    const Way& used = routers_[origin].ways[routers_[origin].current];
    if (!used.flows || next_hops_.at(used.hop).flow_test != link::FlowTest::kBlocked) return "";
    return fmt::format("messages to {} are lost; allow UDP from source ports {} to {}",
                       to_string(used.address), kFirstFlowPort, kFirstFlowPort + kFlowPorts - 1);
  }
  if (origin >= routers_.size() || routers_[origin].ways.empty()) {
    return "it has no port for routers; set 'role: trunk' or 'routers: true' for one of its ports";
  }
  const Router& router = routers_[origin];
  const Way& way = router.ways[router.current];
  const Hop& hop = next_hops_.at(way.hop);
  const std::string address = to_string(way.address.address);
  if (hop.is_undecided()) return "waiting for the kernel's route to " + address;
  if (hop.handle == kNoIndex) return "no port of this router has a path to " + address;
  if (!is_allowed(hop)) {
    return "the path to " + address + " leads through a port without 'routers: true'";
  }
  if (hop.is_resolving()) return "resolving the link address of " + address;
  for (const Way& each : router.ways) {
    if (next_hops_.at(each.hop).silent)
      return to_string(each.address.address) + " is not responding";
  }
  return address + " is not responding";
}

bool RemoteRoutes::blocks_flow_ports(std::uint32_t origin) const {
  const auto is_blocked = [this](const Way& way) {
    return !way.flows && next_hops_.at(way.hop).flow_test == link::FlowTest::kBlocked;
  };
  return origin < routers_.size() && std::ranges::any_of(routers_[origin].ways, is_blocked);
}

// ---- routes ------------------------------------------------------------------------------------

// Works from the last claim to the first. When a claim is erased, the last one takes its place, and
// the route of that claim is already up to date.
bool RemoteRoutes::work(std::size_t most) {
  bool more = false;
  for (std::uint32_t origin = 0; origin < routers_.size(); ++origin) {
    Router& router = routers_[origin];
    router.outdated = std::min(router.outdated, claims_.size_of(origin));
    for (; router.outdated > 0 && most > 0; --most) {
      const std::uint32_t slot = claims_.slot_in(origin, --router.outdated);
      const Id& id = claims_.at(slot).id;
      const std::uint32_t leader = claims_.find(id);
      const bool is_used =
          leader == slot || (leader != kNoIndex && claims_.standby_of(leader) == slot);
      if (is_used) leader_changed(id, leader);
    }
    more = more || router.outdated > 0;
  }
  return more;
}

void RemoteRoutes::leader_changed(const Id& id, std::uint32_t slot) {
  if (directory_.admission().is_reserved(id)) return;
  const std::uint32_t at = directory_.agents().find(id);
  if (at == kNoIndex) return program(id, slot);
  const controlplane::Agent& agent = directory_.agents().at(at);
  if (agent.waits) {
    // The route to the agent itself remains until the path to the other router is known.
    if (slot == kNoIndex || has_path(slot)) program(id, slot, at);
  } else if (slot != kNoIndex && contested_) {
    // A first router and its standby do not compete for the agent.
    const bool competes = !agent.standby && claims_.at(slot).kind != ClaimKind::kStandby;
    if (competes) contested_(id);
  }
}

// Keeps the route to the router from which the agent has moved here, until the kernel has resolved
// the path to the agent. If that router has failed, messages wait in the hold queue instead.
void RemoteRoutes::agent_added(std::uint32_t slot) {
  const Hop* hop = own_ == nullptr ? nullptr : own_->hop_of(slot);
  const controlplane::Agent& agent = directory_.agents().at(slot);
  if (hop == nullptr || !hop->is_undecided() || agent.waits) return;
  const std::uint32_t claim = claims_.find(agent.id);
  if (claim != kNoIndex && is_reached(claim)) program(agent.id, claim);
}

void RemoteRoutes::agent_moved(std::uint32_t slot) {
  const controlplane::Agent& agent = directory_.agents().at(slot);
  if (agent.waits) leader_changed(agent.id, claims_.find(agent.id));
}

void RemoteRoutes::agent_removed(std::uint32_t slot) {
  const Id& id = directory_.agents().at(slot).id;
  if (const std::uint32_t claim = claims_.find(id); claim != kNoIndex) program(id, claim);
}

// Returns the target of the agent's messages if the router of its leading claim fails. kNone: there
// is none.
RemoteRoutes::Target RemoteRoutes::standby_for(std::uint32_t claim, std::uint32_t agent) {
  if (agent != kNoIndex && own_ != nullptr) {
    const std::uint32_t handle = own_->handle_of(agent);
    if (handle == kNoIndex) return {};
    return {ActionKind::kAdjacency, handle, own_->udp_port_of(directory_.agents().at(agent))};
  }
  const std::uint32_t other = claims_.standby_of(claim);
  return other == kNoIndex ? Target{} : at(claims_.origin_of(other)).target;
}

// Returns the route for a claim. The dataplane switches to the standby by itself if the router does
// not respond.
controlplane::RouteSpec RemoteRoutes::route_of(std::uint32_t claim, std::uint32_t agent) {
  const Target target = at(claims_.origin_of(claim)).target;
  RouteSpec route{target.kind, target.handle, target.udp_port, claims_.at(claim).tenant};
  if (target.kind != ActionKind::kAdjacency) return route;
  const Target standby = standby_for(claim, agent);
  const bool fits = target.has_own_port || standby.udp_port == target.udp_port;
  if (standby.kind != ActionKind::kAdjacency || !fits) return route;
  const std::uint32_t pair =
      programmer_.adjacencies().pair(target.handle, standby.handle, target.second);
  if (pair == kNoIndex) return route;
  route.handle = pair;
  route.udp_port = standby.udp_port;
  return route;
}

// Agents of all tenants may ping the router itself.
void RemoteRoutes::program_router(std::uint32_t origin) {
  auto& routes = programmer_.routes();
  const Id& id = claims_.router(origin);
  const Target& target = routers_[origin].target;
  if (target.kind == ActionKind::kNone) {
    if (routes.find(id)) routes.remove(id);
    return;
  }
  const RouteSpec route{target.kind, target.handle, target.udp_port, controlplane::kRouterTenant};
  if (auto ok = routes.set(id, route); !ok) programmer_.tell_problem(ok.error());
}

void RemoteRoutes::program(const Id& id, std::uint32_t slot, std::uint32_t agent) {
  auto& routes = programmer_.routes();
  if (slot == kNoIndex) {
    routes.remove(id);
    if (released_) released_(id);
    return;
  }
  const Target& target = at(claims_.origin_of(slot)).target;
  // Until the router's path is known, a route programmed by an earlier control plane stays in the
  // dataplane, and messages to a new agent wait in the hold queue. remove() would also delete a
  // route that only the route image has.
  if (target.kind == ActionKind::kNone) {
    if (routes.find(id)) routes.remove(id);
    return;
  }
  if (auto ok = routes.set(id, route_of(slot, agent)); !ok) programmer_.tell_problem(ok.error());
}

void delete_leftover(const Id& id, const controlplane::AgentTable& agents,
                     controlplane::RouteTable& routes) {
  if (!routes.find(id) && agents.find(id) == kNoIndex) routes.remove(id);
}

}  // namespace sluice::replication
