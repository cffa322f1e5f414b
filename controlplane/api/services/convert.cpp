#include "controlplane/api/services/convert.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "controlplane/api/services/convert_bond.hpp"
#include "controlplane/api/services/convert_nics.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/routing/host/host.hpp"
#include "controlplane/routing/link/link.hpp"
#include "controlplane/routing/tables/forwarding.hpp"
#include "controlplane/routing/tables/next_hop_table.hpp"
#include "controlplane/routing/tables/peers.hpp"
#include "controlplane/routing/tables/programmer.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

grpc::Status to_grpc(const Error& error) {
  grpc::StatusCode code = grpc::StatusCode::INTERNAL;
  switch (error.code()) {
    case ErrorCode::kInvalidArgument:
      code = grpc::StatusCode::INVALID_ARGUMENT;
      break;
    case ErrorCode::kNotFound:
      code = grpc::StatusCode::NOT_FOUND;
      break;
    case ErrorCode::kAlreadyExists:
      code = grpc::StatusCode::ALREADY_EXISTS;
      break;
    case ErrorCode::kPermissionDenied:
      code = grpc::StatusCode::PERMISSION_DENIED;
      break;
    case ErrorCode::kUnavailable:
      code = grpc::StatusCode::UNAVAILABLE;
      break;
    case ErrorCode::kExhausted:
      code = grpc::StatusCode::RESOURCE_EXHAUSTED;
      break;
    case ErrorCode::kTimeout:
      code = grpc::StatusCode::DEADLINE_EXCEEDED;
      break;
    case ErrorCode::kCorrupt:
      code = grpc::StatusCode::DATA_LOSS;
      break;
    case ErrorCode::kUnsupported:
      code = grpc::StatusCode::UNIMPLEMENTED;
      break;
    case ErrorCode::kInternal:
      break;
  }
  return {code, error.message()};
}

void fill_differences(const std::vector<config::Difference>& differences,
                      google::protobuf::RepeatedPtrField<proto::ConfigDifference>& to) {
  for (const auto& difference : differences) {
    auto* out = to.Add();
    out->set_key(difference.key);
    out->set_live(difference.change == config::Change::kLive);
    out->set_restart(difference.restart);
  }
}

std::string bytes_of(const Id& id) {
  return {reinterpret_cast<const char*>(id.bytes.data()), id.bytes.size()};
}

std::uint32_t port_count(const Subsystems& subsystems) {
  return static_cast<std::uint32_t>(subsystems.host.port_count());
}

namespace {

// Null: no port has this index.
const config::Port* port_at(const Subsystems& subsystems, std::uint32_t port) {
  if (port >= subsystems.host.port_count()) return nullptr;
  const auto& ports = subsystems.runtime.config().ports;
  const auto& interface = subsystems.host.interface(static_cast<std::uint16_t>(port));
  const auto at = std::ranges::find(ports, interface, &config::Port::host_interface);
  return at == ports.end() ? nullptr : &*at;
}

}  // namespace

std::string port_name(const Subsystems& subsystems, std::uint32_t port) {
  const config::Port* found = port_at(subsystems, port);
  return found != nullptr ? found->name : fmt::format("port{}", port);
}

std::vector<std::string> port_names(const Subsystems& subsystems) {
  std::vector<std::string> names;
  for (std::uint32_t port = 0; port < port_count(subsystems); ++port)
    names.push_back(port_name(subsystems, port));
  return names;
}

Result<std::uint32_t> find_port(const Subsystems& subsystems, const std::string& name) {
  const auto& ports = subsystems.runtime.config().ports;
  const auto at = std::ranges::find(ports, name, &config::Port::name);
  if (at != ports.end()) {
    const auto index = subsystems.host.find_port(at->host_interface);
    if (index != Host::kNoPort) return index;
  }
  std::vector<std::string> names;
  for (const auto& port : ports)
    names.push_back(port.name);
  return fail(ErrorCode::kNotFound, fmt::format("there is no port '{}'; the ports are: {}", name,
                                                fmt::join(names, ", ")));
}

namespace {

proto::Reachability reachability_of(const Subsystems& subsystems, const Hop* hop) {
  if (hop == nullptr) return proto::REACH_UNKNOWN;
  switch (hop->next.state) {
    case NextHop::State::kUnknown:
      return proto::REACH_UNKNOWN;
    case NextHop::State::kNoRoute:
      return proto::REACH_NO_ROUTE;
    default:
      break;
  }
  if (subsystems.link.info().state != LinkState::kReady) return proto::REACH_DOWN;
  switch (hop->state) {
    case AdjacencyState::kUp:
      return proto::REACH_UP;
    case AdjacencyState::kDown:
      return proto::REACH_DOWN;
    default:
      return proto::REACH_RESOLVING;
  }
}

std::uint64_t left(std::uint64_t end_ns, std::uint64_t now_ns) {
  return end_ns > now_ns ? end_ns - now_ns : 0;
}

void fill_lease(const Subsystems& subsystems, const Lease& lease, proto::Agent& to) {
  const std::uint64_t now_ns = monotonic_ns();
  const std::uint64_t end_ns = lease.renewed_ns + lease.granted_s * kNsPerSecond;
  const std::uint64_t expires_ns = subsystems.registry.leases.expires_ns(lease);
  to.set_lease_s(lease.granted_s);
  to.set_lease_left_ns(left(end_ns, now_ns));
  to.set_grace_left_ns(left(expires_ns, std::max(end_ns, now_ns)));
  to.set_renewed_ns(subsystems.registry.leases.renewed_realtime_ns(lease));
  to.set_moves(lease.moves);
}

}  // namespace

std::string known_name(const Registry& registry, const Id& id) {
  const AgentTable& agents = registry.agents();
  if (const auto slot = agents.find(id); slot != kNoIndex)
    return std::string(agents.at(slot).name_view());
  const auto capability = agents.capabilities().find(id);
  return capability == kNoIndex ? std::string() : agents.capabilities().at(capability).name;
}

void fill_agent(const Subsystems& subsystems, std::uint32_t slot, proto::Agent& to) {
  const Agent& agent = subsystems.registry.agents().at(slot);
  to.set_id(bytes_of(agent.id));
  to.set_name(std::string(agent.name_view()));
  to.set_tenant(agent.tenant);
  to.set_origin(static_cast<proto::AgentOrigin>(agent.kind));
  if (agent.peer != kNoIndex) {
    const PeerInfo& peer = subsystems.peers.at(agent.peer);
    to.set_peer(peer.name);
    to.set_endpoint(to_string(peer.address));
  } else {
    to.set_endpoint(to_string(agent.endpoint));
  }
  for (auto& name : subsystems.registry.agents().capabilities().names_of(agent.capabilities))
    to.add_capabilities(std::move(name));
  const Hop* hop = subsystems.forwarding.hop_of(slot);
  to.set_reachability(reachability_of(subsystems, hop));
  if (hop != nullptr && hop->handle != kNoIndex) to.set_port(port_name(subsystems, hop->next.port));
  to.set_registered_ns(agent.added_s * kNsPerSecond);
  to.set_standby(agent.standby);
  to.set_standby_in_use(agent.standby && !agent.waits);
  if (agent.kind == AgentKind::kStatic) to.set_seals("no");
  const Lease* lease = subsystems.registry.leases.find(agent);
  if (lease == nullptr) return;
  fill_lease(subsystems, *lease, to);
  to.set_seals(lease->seals == Seals::kYes ? "yes" : lease->seals == Seals::kNo ? "no" : "unknown");
}

void fill_agent(const FoundAgent& agent, proto::Agent& to) {
  to.set_id(bytes_of(agent.id));
  to.set_name(agent.name);
  to.set_tenant(agent.tenant);
  to.set_origin(static_cast<proto::AgentOrigin>(agent.kind));
  to.set_endpoint(to_string(agent.endpoint));
  to.mutable_capabilities()->Add(agent.capabilities.begin(), agent.capabilities.end());
  to.set_reachability(agent.available ? proto::REACH_UP : proto::REACH_DOWN);
  to.set_registered_ns(agent.added_s * kNsPerSecond);
  to.set_router(agent.router);
}

void fill_adjacency(const Subsystems& subsystems, const Hop& hop, std::uint32_t handle,
                    proto::Adjacency& to) {
  to.set_handle(handle);
  to.set_port(port_name(subsystems, hop.next.port));
  if (hop.next.mac != MacAddress{}) to.set_mac(sluice::to_string(hop.next.mac));
  to.set_source(to_string(subsystems.programmer.adjacencies().source(handle)));
  to.set_destination(to_string(hop.destination));
  to.set_next_hop(to_string(hop.next.via));
  to.set_state(hop.state == AdjacencyState::kUp     ? proto::ADJACENCY_UP
               : hop.state == AdjacencyState::kDown ? proto::ADJACENCY_DOWN
                                                    : proto::ADJACENCY_UNRESOLVED);
  if (const auto* port = port_at(subsystems, hop.next.port)) {
    to.set_vlan(port->vlan);
    to.set_mtu(port->mtu);
  }
  const PeerInfo* peer = subsystems.peers.find_at(hop.destination);
  to.set_agents(hop.users - (peer != nullptr ? 1 : 0));
  if (peer != nullptr) to.set_peer(peer->name);
}

void fill_peer(const Subsystems& subsystems, std::uint32_t number, proto::Peer& to) {
  const PeerInfo& peer = subsystems.peers.at(number);
  to.set_name(peer.name);
  to.set_address(to_string(peer.address));
  to.set_origin(proto::ORIGIN_STATIC);
  to.set_agents(peer.agents);
  const Hop& hop = subsystems.next_hops.at(peer.hop);
  if (hop.flow_test != link::FlowTest::kUnknown)
    to.set_flow_ports(hop.flow_test == link::FlowTest::kOpen ? "open" : "blocked");
  to.set_reachability(reachability_of(subsystems, &hop));
  if (hop.handle != kNoIndex) to.set_port(port_name(subsystems, hop.next.port));
}

void fill_port(const Subsystems& subsystems, std::uint32_t port, proto::Port& to,
               bool with_driver_counters) {
  const config::Port* known = port_at(subsystems, port);
  if (known == nullptr) return;
  const config::Port& configured = *known;
  to.set_index(port);
  to.set_name(configured.name);
  to.set_role(std::string(config::to_string(configured.role)));
  to.set_device(configured.device);
  to.set_mtu(configured.mtu);
  to.set_vlan(configured.vlan);
  to.set_source_guard(configured.source_guard);
  if (subsystems.runtime.config().router.kernel) {
    to.set_host_interface(configured.host_interface);
    to.set_host_ifindex(subsystems.host.ifindex(static_cast<std::uint16_t>(port)));
  }
  for (const auto& own : subsystems.host.addresses(static_cast<std::uint16_t>(port)))
    to.add_addresses(fmt::format("{}/{}", to_string(own.address), own.prefix_length));
  to.set_socket(-1);
  const auto* status = subsystems.link.status();
  if (!configured.members.empty()) {
    fill_bond(configured, port, subsystems.link.info().is_live() ? status : nullptr,
              *to.mutable_bond());
  }
  if (status == nullptr || port >= std::min<std::uint32_t>(status->ports, kMaxPorts)) return;
  const link::PortInfo& info = status->port[port];
  to.set_driver(text_of(info.driver));
  to.set_mac(sluice::to_string(info.mac));
  to.set_link_up(subsystems.link.info().is_live() && info.link_up != 0);
  to.set_speed_mbps(info.speed_mbps);
  to.set_mtu(info.mtu);
  to.set_rx_queues(info.rx_queues);
  to.set_tx_queues(info.tx_queues);
  to.set_dispatch(info.dispatch != 0);
  to.set_socket(info.socket);
  to.set_missed(link::read(info.missed));
  to.set_rx_nombuf(link::read(status->port_health[port].rx_nombuf));
  to.set_resets(link::read(status->port_health[port].resets));
  for (std::uint32_t worker = 0; worker < kMaxWorkers; ++worker) {
    if ((info.workers >> worker & 1) != 0) to.add_workers(worker);
  }
  if (const link::NicRegion* nics = subsystems.link.nics())
    fill_nics(*nics, configured, with_driver_counters, to);
}

}  // namespace sluice::controlplane
