// Creates join tokens, and tries to use the tokens of other routers.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "config/change/join_token.hpp"
#include "config/load/router_endpoints.hpp"
#include "controlplane/api/services/cluster_service.hpp"
#include "controlplane/api/services/cluster_view.hpp"
#include "controlplane/api/services/convert.hpp"
#include "controlplane/cluster/membership/join_trial.hpp"
#include "controlplane/cluster/membership/key_file.hpp"
#include "controlplane/cluster/replication/cluster_parts.hpp"
#include "controlplane/routing/host/host.hpp"

namespace sluice::controlplane {
namespace {

using membership::JoinAnswer;
using membership::JoinTrial;

constexpr std::size_t kMaxOwnAddresses = 8;
constexpr std::size_t kMaxTokenAddresses = 12;
constexpr std::chrono::seconds kTryTime{3};

bool is_own(const std::vector<config::HostAddress>& own, const IpAddress& address) {
  return std::ranges::find(own, address, &config::HostAddress::address) != own.end();
}

// Returns the endpoints of other hosts in a token.
Result<std::vector<Endpoint>> others_in(const config::JoinToken& token,
                                        const std::vector<config::HostAddress>& own) {
  std::vector<Endpoint> endpoints;
  for (const std::string& text : token.join) {
    const auto endpoint = parse_endpoint(text, membership::kDefaultPort);
    if (endpoint && !is_own(own, endpoint->address)) endpoints.push_back(*endpoint);
  }
  if (!endpoints.empty()) return endpoints;
  return fail(ErrorCode::kInvalidArgument,
              "the token contains no address of another router; it was probably created on this "
              "router. Run the command on the router that is to join the cluster");
}

Result<membership::WireSettings> wire_of(const config::JoinToken& token) {
  membership::WireSettings wire;
  wire.label = token.label;
  if (token.keys.empty()) return wire;
  std::vector<membership::Key> keys;
  for (const std::string& text : token.keys) {
    auto key = membership::Key::from_base64(text);
    if (!key) return fail(std::move(key.error()), "the token");
    keys.push_back(std::move(*key));
  }
  auto ring = membership::keyring_of(keys);
  if (!ring) return std::unexpected(ring.error());
  wire.keyring = std::move(*ring);
  return wire;
}

Error nobody_joined(const std::vector<JoinAnswer>& answers) {
  const auto refusal = std::ranges::find(answers, JoinAnswer::Kind::kRefused, &JoinAnswer::kind);
  if (refusal != answers.end()) {
    return {ErrorCode::kPermissionDenied,
            fmt::format("{} rejects the token: the cluster's keys have changed since the token was "
                        "created, or that router belongs to another cluster; create a new token "
                        "with 'sluice cluster join-token' on that router",
                        to_string(refusal->endpoint))};
  }
  std::string text;
  for (const JoinAnswer& answer : answers)
    text += why_not_joined(to_string(answer.endpoint), answer.why) + "\n";
  return {ErrorCode::kUnavailable, text +
                                       "check that sluice-controlplane is running on that router, "
                                       "and that firewalls allow TCP and UDP traffic to this port"};
}

// Checks that no other member has this name, because members know each other by name.
Status check_name(const JoinTrial& trial, const std::string& name,
                  const std::vector<config::HostAddress>& own) {
  for (const auto& member : trial.members) {
    if (member.name != name || is_own(own, member.address.address)) continue;
    return fail(ErrorCode::kAlreadyExists,
                fmt::format("the cluster already has a router named '{}', at {}; change "
                            "router.name in this router's configuration, restart sluice-dataplane "
                            "and sluice-controlplane, and repeat the command",
                            name, to_string(member.address)));
  }
  return {};
}

// Returns the endpoints that answered. A router can answer at several addresses; the one that it
// announces is enough.
std::vector<Endpoint> answered(const JoinTrial& trial) {
  std::vector<Endpoint> all;
  std::vector<Endpoint> announced;
  for (const JoinAnswer& answer : trial.answers) {
    if (answer.kind != JoinAnswer::Kind::kAnswered) continue;
    all.push_back(answer.endpoint);
    const auto& members = trial.members;
    if (std::ranges::find(members, answer.endpoint, &JoinTrial::Member::address) != members.end())
      announced.push_back(answer.endpoint);
  }
  return announced.empty() ? all : announced;
}

// Returns the port through which this host reaches one of the endpoints; empty if there is none.
std::string port_to(const std::vector<Endpoint>& endpoints, const Subsystems& subsystems) {
  for (const Endpoint& endpoint : endpoints) {
    const IpAddress source = membership::source_address_to(endpoint.address);
    if (subsystems.host.is_service(source)) continue;  // it does not tell the port
    for (std::uint16_t port = 0; port < port_count(subsystems); ++port) {
      for (const auto& present : subsystems.host.addresses(port))
        if (present.address == source) return port_name(subsystems, port);
    }
  }
  return {};
}

}  // namespace

grpc::Status ClusterService::JoinToken(grpc::ServerContext*, const api::JoinTokenRequest* request,
                                       api::JoinTokenReply* reply) {
  auto* const cluster = subsystems_.cluster.member.load();
  if (cluster == nullptr) return no_cluster();
  config::Cluster own;
  std::vector<config::Port> ports;
  std::vector<config::Tenant> tenants;
  control_.run([&] {
    if (request->tenants()) tenants = subsystems_.runtime.config().tenants;
    own = subsystems_.runtime.config().cluster;
    ports = subsystems_.runtime.config().ports;
  });
  const auto status = cluster->status();
  config::JoinToken token{.join = {}, .label = status.label, .keys = {}};
  if (request->tenants()) token.tenants = config::tenants_with_keys(tenants);
  own.bind = status.bind;
  for (const Endpoint& endpoint : cluster_endpoints(own, ports, config::host_addresses()))
    if (token.join.size() < kMaxOwnAddresses) token.join.push_back(to_string(endpoint));
  for (const auto& member : cluster->members()) {
    if (member.self || !member.router || member.state != membership::MemberState::kAlive) continue;
    if (token.join.size() == kMaxTokenAddresses) break;
    token.join.push_back(to_string(member.address));
  }
  if (status.encrypted) {
    const auto keys = membership::load_keys(own.keys_file);
    if (!keys) return to_grpc(keys.error());
    for (const auto& key : *keys)
      token.keys.push_back(key.to_base64());
  }
  reply->set_token(config::to_text(token));
  return grpc::Status::OK;
}

grpc::Status ClusterService::TryJoin(grpc::ServerContext*, const api::TryJoinRequest* request,
                                     api::TryJoinReply* reply) {
  const auto token = config::parse_join_token(request->token());
  if (!token) return to_grpc(token.error());
  const auto own = config::host_addresses();
  const auto endpoints = others_in(*token, own);
  if (!endpoints) return to_grpc(endpoints.error());
  auto wire = wire_of(*token);
  if (!wire) return to_grpc(wire.error());
  const auto trial = try_join(*endpoints, std::move(*wire), kTryTime);
  const auto join = answered(trial);
  if (join.empty()) return to_grpc(nobody_joined(trial.answers));
  const auto name = control_.run([&] { return subsystems_.runtime.config().router.name; });
  if (auto ok = check_name(trial, name, own); !ok) return to_grpc(ok.error());
  for (const Endpoint& endpoint : join)
    reply->add_join(to_string(endpoint));
  for (const auto& member : trial.members)
    if (member.name != name) reply->add_routers(member.name);
  control_.run([&] { reply->set_port(port_to(join, subsystems_)); });
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
