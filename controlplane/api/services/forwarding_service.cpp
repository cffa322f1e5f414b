#include <fmt/format.h>

#include <algorithm>

#include "controlplane/api/services/convert.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/cluster/replication/cluster_parts.hpp"
#include "controlplane/delivery/capabilities/capability.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/routing/host/host.hpp"
#include "controlplane/routing/link/link.hpp"
#include "controlplane/routing/tables/forwarding.hpp"
#include "controlplane/routing/tables/next_hop_table.hpp"
#include "controlplane/routing/tables/peers.hpp"
#include "controlplane/routing/tables/programmer.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::uint32_t kAdjacenciesAtOnce = 512;
constexpr std::size_t kMaxShownMembers = 10'000;  // of a capability

std::string_view name_of(NeighborState state) {
  switch (state) {
    case NeighborState::kNone:
      return "none";
    case NeighborState::kIncomplete:
      return "incomplete";
    case NeighborState::kReachable:
      return "reachable";
    case NeighborState::kStale:
      return "stale";
    case NeighborState::kDelay:
      return "delay";
    case NeighborState::kProbe:
      return "probe";
    case NeighborState::kFailed:
      return "failed";
    case NeighborState::kNoArp:
      return "noarp";
    case NeighborState::kPermanent:
      return "permanent";
  }
  return "unknown";
}

// Explains to users why messages cannot reach a known agent.
std::string why_not(const Hop* hop) {
  if (hop == nullptr || hop->is_undecided()) {
    return "waiting for the kernel to find a route to its endpoint";
  }
  return fmt::format("the kernel has no route to {} through a port of this router",
                     to_string(hop->destination));
}

std::string name_of(const Subsystems& subsystems, const GroupMember& member, const Id& id) {
  if (member.peer != kNoIndex) return subsystems.peers.at(member.peer).name;
  if (member.router != kNoIndex) {
    auto* const exchange = subsystems.cluster.exchange.load();
    return exchange == nullptr ? std::string() : exchange->finder().router_name(id);
  }
  if (member.agent == kNoIndex) return {};  // it has just left
  return std::string(subsystems.registry.agents().at(member.agent).name_view());
}

void fill_group(const Subsystems& subsystems, const Id& capability, api::LookupRouteReply& reply) {
  for (const auto& [chosen, spec] :
       subsystems.capabilities.groups().members(capability, kMaxShownMembers)) {
    auto* member = reply.add_members();
    member->set_id(bytes_of(spec.id));
    member->set_name(name_of(subsystems, chosen, spec.id));
    member->set_tenant(spec.tenant);
    member->set_weight(spec.weight);
    member->set_udp_port(spec.udp_port);
    if (const Hop* hop =
            find_hop(subsystems.next_hops, subsystems.programmer.adjacencies(), spec.adjacency)) {
      fill_adjacency(subsystems, *hop, spec.adjacency, *member->mutable_adjacency());
    }
  }
  if (reply.members().empty()) reply.set_reason("no agent in this group is reachable");
}

void fill_route(const Subsystems& subsystems, const Id& id, const RouteSpec& route,
                api::LookupRouteReply& reply) {
  reply.set_kind(static_cast<api::RouteKind>(route.kind));
  reply.set_tenant(route.tenant);
  reply.set_udp_port(route.udp_port);
  const auto slot = subsystems.registry.agents().find(id);
  const auto capability = subsystems.registry.agents().capabilities().find(id);
  if (slot != kNoIndex) {
    reply.set_name(std::string(subsystems.registry.agents().at(slot).name_view()));
  } else if (capability != kNoIndex) {
    reply.set_name(subsystems.registry.agents().capabilities().at(capability).name);
  }
  if (route.kind == ActionKind::kAdjacency) {
    if (const Hop* hop =
            find_hop(subsystems.next_hops, subsystems.programmer.adjacencies(), route.handle)) {
      fill_adjacency(subsystems, *hop, route.handle, *reply.mutable_adjacency());
      // The route of a waiting standby contains the agent's port, but messages are sent to the
      // router's port.
      if (hop->flows) reply.set_udp_port(hop->probe_port);
    }
  } else if (route.kind == ActionKind::kGroup) {
    fill_group(subsystems, id, reply);
  } else if (route.kind == ActionKind::kUnreachable && slot != kNoIndex) {
    reply.set_reason(why_not(subsystems.forwarding.hop_of(slot)));
  } else if (route.kind == ActionKind::kLocal) {
    reply.set_reason("this router itself");
  }
}

void fill_unusable_peer(const std::string& name, const UnusablePeer& peer, api::Peer& to) {
  to.set_name(name);
  to.set_address(to_string(peer.address));
  to.set_origin(api::ORIGIN_STATIC);
  to.set_reachability(api::REACH_NO_ROUTE);
  to.set_unusable(peer.why);
}

}  // namespace

grpc::Status ForwardingService::LookupRoute(grpc::ServerContext*,
                                            const api::LookupRouteRequest* request,
                                            api::LookupRouteReply* reply) {
  const std::string& what = request->what();
  const auto given = parse_id(what);
  if (!given) {
    if (auto ok = check_capability_name(what); !ok) return to_grpc(ok.error());
  }
  const Id id = given ? *given : id_of_name(what);
  reply->set_id(bytes_of(id));
  const bool found = control_.run([&] {
    auto route = subsystems_.programmer.routes().find(id);
    // The route to a group of any size does not have the address's id as its key, so search for the
    // address itself.
    const Address* address = subsystems_.capabilities.any_size().find(id);
    if (!route && address != nullptr && !address->groups.empty()) {
      route = RouteSpec{ActionKind::kGroup, kNoIndex, 0, 0};
    }
    if (route) {
      fill_route(subsystems_, id, *route, *reply);
      // If only other routers have members of this capability, this router does not know its name,
      // so use the name in the request.
      if (route->kind == ActionKind::kGroup && reply->name().empty() && !given) {
        reply->set_name(what);
      }
      return true;
    }
    const auto slot = subsystems_.registry.agents().find(id);
    if (slot == kNoIndex) return false;
    reply->set_name(std::string(subsystems_.registry.agents().at(slot).name_view()));
    reply->set_reason(why_not(subsystems_.forwarding.hop_of(slot)));
    return true;
  });
  if (found) return grpc::Status::OK;
  auto near = suggest_agents(control_, subsystems_, what);
  if (near.empty()) near = suggest_capabilities(control_, subsystems_, what);
  return {grpc::StatusCode::NOT_FOUND, fmt::format("no route to '{}'{}", what, near)};
}

grpc::Status ForwardingService::CountRoutes(grpc::ServerContext*, const api::CountRoutesRequest*,
                                            api::CountRoutesReply* reply) {
  control_.run([&] {
    reply->set_programmed(subsystems_.programmer.routes().count());
    reply->set_agents(subsystems_.registry.agents().size());
    reply->set_capabilities(subsystems_.capabilities.groups().count());
    reply->set_unreachable(subsystems_.forwarding.unreachable());
    reply->set_local(1);
    if (const auto* status = subsystems_.link.status()) {
      reply->set_dataplane(link::read(status->tables.routes));
      reply->set_capacity(link::read(status->tables.routes_capacity));
    }
  });
  return grpc::Status::OK;
}

grpc::Status ForwardingService::ListAdjacencies(grpc::ServerContext* context,
                                                const api::ListAdjacenciesRequest* request,
                                                grpc::ServerWriter<api::AdjacencyPage>* writer) {
  std::uint32_t wanted = kNoIndex;
  if (!request->port().empty()) {
    const auto port = control_.run([&] { return find_port(subsystems_, request->port()); });
    if (!port) return to_grpc(port.error());
    wanted = *port;
  }
  bool more = true;
  for (std::uint32_t first = 0; more; first += kAdjacenciesAtOnce) {
    api::AdjacencyPage page;
    more = control_.run([&] {
      const std::uint32_t end = subsystems_.programmer.adjacencies().end();
      const std::uint32_t last = std::min(end, first + kAdjacenciesAtOnce);
      for (std::uint32_t handle = first; handle < last; ++handle) {
        const Hop* hop =
            find_hop(subsystems_.next_hops, subsystems_.programmer.adjacencies(), handle);
        if (hop == nullptr || (wanted != kNoIndex && (hop->ports >> wanted & 1) == 0)) continue;
        fill_adjacency(subsystems_, *hop, handle, *page.add_adjacencies());
      }
      return last < end;
    });
    if (page.adjacencies().empty()) continue;
    if (context->IsCancelled() || !streams_.write(*context, *writer, page))
      return grpc::Status::CANCELLED;
  }
  return grpc::Status::OK;
}

grpc::Status ForwardingService::ListPorts(grpc::ServerContext*,
                                          const api::ListPortsRequest* request,
                                          api::ListPortsReply* reply) {
  const auto done = control_.run([&]() -> sluice::Status {
    if (!request->port().empty()) {
      const auto port = find_port(subsystems_, request->port());
      if (!port) return std::unexpected(port.error());
      fill_port(subsystems_, *port, *reply->add_ports(), /*with_driver_counters=*/true);
      return {};
    }
    for (std::uint16_t port = 0; port < port_count(subsystems_); ++port)
      if (!subsystems_.host.interface(port).empty())
        fill_port(subsystems_, port, *reply->add_ports());
    return {};
  });
  return done ? grpc::Status::OK : to_grpc(done.error());
}

grpc::Status ForwardingService::ListNeighbors(grpc::ServerContext*,
                                              const api::ListNeighborsRequest* request,
                                              api::ListNeighborsReply* reply) {
  std::vector<Host::NeighborView> neighbors;
  const auto done = control_.run([&]() -> sluice::Status {
    std::uint32_t wanted = kNoIndex;
    if (!request->port().empty()) {
      const auto port = find_port(subsystems_, request->port());
      if (!port) return std::unexpected(port.error());
      wanted = *port;
    }
    subsystems_.host.for_each_neighbor([&](const Host::NeighborView& neighbor) {
      const bool counts = neighbor.state != NeighborState::kNoArp || neighbor.users > 0;
      if (counts && (wanted == kNoIndex || neighbor.port == wanted)) neighbors.push_back(neighbor);
    });
    return {};
  });
  if (!done) return to_grpc(done.error());
  std::ranges::sort(neighbors, {}, [](const auto& neighbor) {
    return std::pair(neighbor.port, neighbor.address);
  });
  const auto names = control_.run([&] { return port_names(subsystems_); });
  for (const auto& neighbor : neighbors) {
    auto* out = reply->add_neighbors();
    out->set_address(to_string(neighbor.address));
    out->set_port(neighbor.port < names.size() ? names[neighbor.port] : "");
    if (neighbor.has_mac) out->set_mac(sluice::to_string(neighbor.mac));
    out->set_state(std::string(name_of(neighbor.state)));
    out->set_adjacencies(static_cast<std::uint32_t>(neighbor.users));
  }
  return grpc::Status::OK;
}

grpc::Status ForwardingService::AddPeer(grpc::ServerContext*, const api::AddPeerRequest* request,
                                        api::AddPeerReply* reply) {
  const auto done = control_.run([&]() -> sluice::Status {
    const auto address =
        parse_endpoint(request->address(), subsystems_.runtime.config().router.message_port);
    if (!address) {
      return fail(ErrorCode::kInvalidArgument,
                  fmt::format("'{}' is not a valid address; expected 192.0.2.2, 192.0.2.2:7600 or "
                              "[fd00::1]:7600",
                              request->address()));
    }
    if (auto ok = check_capability_name(request->name());
        !ok || request->name().find('/') != std::string::npos) {
      return fail(ErrorCode::kInvalidArgument,
                  fmt::format("'{}' is not a valid name; letters, digits and - _ . : are allowed",
                              request->name()));
    }
    const auto number = subsystems_.peers.add(request->name(), *address, false);
    if (!number) return std::unexpected(number.error());
    fill_peer(subsystems_, *number, *reply->mutable_peer());
    return {};
  });
  if (!done) return to_grpc(done.error());
  if (auto durable = wait_durable(control_, subsystems_); !durable) {
    control_.run([&] { return subsystems_.peers.remove(request->name()); });
    return to_grpc(fail(std::move(durable.error()), "the peer was not added").error());
  }
  wait_applied(control_, subsystems_);
  return grpc::Status::OK;
}

grpc::Status ForwardingService::DeletePeer(grpc::ServerContext*,
                                           const api::DeletePeerRequest* request,
                                           api::DeletePeerReply* reply) {
  const auto done = control_.run([&]() -> sluice::Status {
    const auto& unusable = subsystems_.peers.unusable();
    if (const auto stored = unusable.find(request->name()); stored != unusable.end()) {
      fill_unusable_peer(stored->first, stored->second, *reply->mutable_peer());
      subsystems_.peers.remove_unusable(request->name());
      return {};
    }
    const auto number = subsystems_.peers.find(request->name());
    if (number == kNoIndex) {
      return fail(ErrorCode::kNotFound, no_peer(subsystems_.peers, request->name()));
    }
    if (subsystems_.peers.at(number).configured) {
      return fail(ErrorCode::kInvalidArgument,
                  fmt::format("peer '{}' is in the configuration; remove it from {} and run "
                              "`sluice config reload`",
                              request->name(), subsystems_.runtime.config_file()));
    }
    fill_peer(subsystems_, number, *reply->mutable_peer());
    return subsystems_.peers.remove(request->name());
  });
  if (!done) return to_grpc(done.error());
  wait_applied(control_, subsystems_);
  if (auto durable = wait_durable(control_, subsystems_); !durable) {
    return to_grpc(fail(std::move(durable.error()),
                        "the peer was deleted, but will reappear after a restart unless the store "
                        "recovers before then")
                       .error());
  }
  return grpc::Status::OK;
}

grpc::Status ForwardingService::ListPeers(grpc::ServerContext*, const api::ListPeersRequest*,
                                          api::ListPeersReply* reply) {
  control_.run([&] {
    for (const auto number : subsystems_.peers.all())
      fill_peer(subsystems_, number, *reply->add_peers());
    for (const auto& [name, peer] : subsystems_.peers.unusable())
      fill_unusable_peer(name, peer, *reply->add_peers());
  });
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
