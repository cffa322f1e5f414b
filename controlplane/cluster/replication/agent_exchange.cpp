#include "controlplane/cluster/replication/agent_exchange.hpp"

#include <spdlog/spdlog.h>
#include <asio/post.hpp>

#include <algorithm>
#include <charconv>
#include <optional>
#include <set>
#include <utility>

#include "config/load/router_endpoints.hpp"
#include "config/os/device.hpp"
#include "config/process/log.hpp"
#include "sluice/agent/auth.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/random.hpp"
#include "sluice/wire/link_local.hpp"

namespace sluice::replication {
namespace {

using membership::ClusterMember;
using membership::MemberState;

// The members are read again after this time even if no change was reported.
constexpr std::uint64_t kLookAgainNs = 5 * kNsPerSecond;
constexpr std::size_t kDeletedAtOnce = 50'000;  // routes
constexpr std::size_t kMostListens = 64;

// Returns the service address at which the cluster knows this router, if it has one. The others
// recognise its messages and probes by their source, so it then uses no other address towards them.
std::optional<IpAddress> cluster_service_address(const config::Config& config) {
  const auto& known_as = config.cluster.advertise ? config.cluster.advertise : config.cluster.bind;
  const auto& services = config.router.service_addresses;
  if (!known_as || std::ranges::find(services, known_as->address) == services.end())
    return std::nullopt;
  return known_as->address;
}

std::string_view tag_of(const ClusterMember& member, std::string_view key) {
  for (const auto& [name, value] : member.tags)
    if (name == key) return value;
  return {};
}

std::uint16_t port_from(std::string_view text) {
  std::uint16_t port = 0;
  const auto end = std::from_chars(text.data(), text.data() + text.size(), port).ptr;
  return end == text.data() + text.size() ? port : std::uint16_t{0};
}

// Returns a bit for each port through which other routers may be reached.
std::uint32_t router_ports(const config::Config& config, const controlplane::Host& host) {
  std::uint32_t bits = 0;
  for (const config::Port& port : config.ports) {
    const std::uint16_t index = host.find_port(port.host_interface);
    if (port.routers && index != controlplane::Host::kNoPort) bits |= 1u << index;
  }
  return bits;
}

// Returns the indexes of the ports through which agents on other hosts reach this router.
std::vector<std::uint16_t> agent_ports(const config::Config& config,
                                       const controlplane::Host& host) {
  std::vector<std::uint16_t> indexes;
  for (const config::Port& port : config.ports) {
    const std::uint16_t index = host.find_port(port.host_interface);
    if (port.role == config::PortRole::kEdge && !config::is_local_device(port.device) &&
        index != controlplane::Host::kNoPort) {
      indexes.push_back(index);
    }
  }
  return indexes;
}

std::vector<Endpoint> agent_endpoints(const config::Config& config,
                                      const controlplane::Host& host) {
  std::vector<Endpoint> endpoints;
  for (const std::uint16_t port : agent_ports(config, host)) {
    for (const auto& [address, length] : host.addresses(port))
      if (!is_ipv6_link_local(address)) endpoints.push_back({address, config.router.message_port});
  }
  return endpoints;
}

// Shows whether two routers have the same token key for a tenant, but not the key: half of the
// token that the nil id would have. No agent has that id.
std::uint64_t key_check(std::uint16_t tenant, const std::string& token_key) {
  if (token_key.empty()) return 0;
  const auto* key = reinterpret_cast<const std::uint8_t*>(token_key.data());
  const auto token = agent::make_token({key, token_key.size()}, tenant, Id{});
  return load<Big64>(token.data()).get();
}

StreamsOptions streams_of(const config::Config& config, const membership::Membership& membership) {
  StreamsOptions streams;
  streams.self = config::router_id(config);
  streams.bind = {config.cluster.bind->address,
                  static_cast<std::uint16_t>(config.cluster.sync_port)};
  streams.encryption = config.cluster.encryption;
  streams.derive = [&membership](std::string_view fingerprint,
                                 std::string_view context) -> Result<PairKey> {
    auto key = membership.derive(
        fingerprint, {reinterpret_cast<const std::uint8_t*>(context.data()), context.size()});
    if (!key) return std::unexpected(key.error());
    return PairKey{std::move(key->fingerprint), key->secret};
  };
  streams.log = [](const std::string& line, bool warn) {
    spdlog::log(warn ? spdlog::level::warn : spdlog::level::info, "{}", harmless(line));
  };
  return streams;
}

// Returns the routers that have announced this router's zone.
std::set<Id> near_of(const std::vector<ClusterMember>& members, const std::string& zone) {
  std::set<Id> routers;
  for (const ClusterMember& member : members) {
    const auto id = parse_id(tag_of(member, "id"));
    if (id && !zone.empty() && tag_of(member, "zone") == zone) routers.insert(*id);
  }
  return routers;
}

}  // namespace

std::vector<FleetRouter> routers_of(const std::vector<ClusterMember>& members) {
  std::vector<FleetRouter> routers;
  for (const ClusterMember& member : members) {
    const auto id = parse_id(tag_of(member, "id"));
    if (member.self || !member.router || !id) continue;
    routers.push_back({.id = *id,
                       .name = member.name,
                       .streams = {member.address.address, port_from(tag_of(member, "sync"))},
                       .up = member.state <= MemberState::kSuspect,
                       .left = member.state == MemberState::kLeft});
  }
  return routers;
}

// What the member's thread and the kernel have said.
struct AgentExchange::Look {
  std::string zone;
  std::uint16_t sync_port = 0;
  std::optional<std::vector<Endpoint>> listens;  // only if the look was due
  std::vector<ClusterMember> members;
  std::set<std::string> removed;
  std::set<std::string> lost;
  std::vector<membership::DoubleName> doubles;
};

void AgentExchange::stop() {
  errands_.finish();
  if (replication_ != nullptr) router_file_->save(replication_->routers_to_remember());
  replication_.reset();
  router_file_.reset();
}

void AgentExchange::start(const Parts& parts, const config::Config& config,
                          membership::Membership& membership, std::uint64_t keep_claims_until_ns,
                          std::size_t expected_routers) {
  if (config.cluster.sync_port == 0) return;
  parts_.emplace(parts);
  membership_ = &membership;
  ReplicationOptions options;
  options.replica = {.router = config::router_id(config),
                     .epoch = realtime_ns(),
                     .sum_key = random_bytes<16>(),
                     .keep_claims_until_ns = keep_claims_until_ns};
  options.ports = router_ports(config, parts.host);
  options.streams = streams_of(config, membership);
  options.when_applied = parts.when_applied;
  options.expected_routers = expected_routers;
  router_file_ =
      std::make_unique<RouterFile>(config.router.state_dir, monotonic_ns(), realtime_ns());
  options.remembered = router_file_->load();
  auto started = Replication::start(parts.io, parts.registry, parts.next_hops, parts.programmer,
                                    parts.answers, std::move(options));
  if (started) {
    replication_ = std::move(*started);
    return;
  }
  spdlog::error(
      "event=sync_unavailable port={} error={} effect=\"no agents are exchanged with "
      "other routers\" remedy=\"free the port, or change cluster.sync-port\"",
      config.cluster.sync_port, quoted_value(started.error().message()));
}

void AgentExchange::tick(std::uint64_t now_ns, const config::Config& config) {
  if (replication_ == nullptr || !replication_->knows_own_agents()) return;
  replication_->tick(now_ns);
  replication_->expressions().send_changes();
  replication_->expressions().retry_refused(now_ns);
  introduce(config);
  awaits_revocations_ = replication_->awaits_revocations(now_ns);
  if (is_settled(now_ns)) {
    delete_unclaimed();
    release_paths();
  }
  if (is_looking_) return;
  const bool is_due = now_ns >= next_look_ns_;
  if (is_due) next_look_ns_ = now_ns + kLookAgainNs;
  if (members_changed_.exchange(false, std::memory_order_relaxed) || is_due) look(config, is_due);
}

void AgentExchange::watch_service(const config::Config& config, const controlplane::LinkInfo& link,
                                  std::uint64_t now_ns) {
  if (replication_ == nullptr) return;
  const auto ports = agent_ports(config, parts_->host);
  const auto is_down = [this](std::uint16_t port) { return parts_->next_hops.is_port_down(port); };
  replication_->watch_service(
      {.is_dataplane_ready = link.state == controlplane::LinkState::kReady,
       .has_earlier_routes = link.connections == 1 && link.sync_id != 1,
       .is_unplugged = !ports.empty() && std::ranges::all_of(ports, is_down)},
      now_ns);
}

// The member's thread may be waiting for a disk, and the kernel for its lock for all interfaces.
void AgentExchange::look(const config::Config& config, bool is_due) {
  is_looking_ = true;
  errands_.post("", [this, is_due, cluster = config.cluster, ports = config.ports] {
    auto seen = std::make_shared<Look>();
    seen->zone = cluster.zone;
    seen->sync_port = static_cast<std::uint16_t>(cluster.sync_port);
    if (is_due) seen->listens = config::cluster_endpoints(cluster, ports, config::host_addresses());
    seen->members = membership_->members();
    seen->removed = membership_->removed();
    seen->lost = membership_->lost();
    seen->doubles = membership_->doubles();
    asio::post(parts_->io, [this, seen] { take(*seen); });
  });
}

void AgentExchange::take(const Look& seen) {
  is_looking_ = false;
  if (replication_ == nullptr) return;
  tell_listens(seen);
  replication_->set_routers(routers_of(seen.members));
  find_troubles(seen);
  for (const std::string& name : seen.removed)
    replication_->forget(name);
  for (const ClusterMember& member : seen.members)
    replication_->note_member(member.name);
  router_file_->save(replication_->routers_to_remember());
  replication_->members().set_near(near_of(seen.members, seen.zone));
  if (seen.listens) findings_.update(Audit(replication_->status()).findings(), monotonic_ns());
}

// All addresses count, because after a crash the others may still know this router at one that it
// no longer announces.
void AgentExchange::tell_listens(const Look& seen) {
  if (!seen.listens) return;
  auto listens = *seen.listens;
  const auto self = std::ranges::find_if(seen.members, &ClusterMember::self);
  if (self != seen.members.end()) listens.insert(listens.begin(), self->address);
  listens.resize(std::min(listens.size(), kMostListens));
  for (Endpoint& endpoint : listens)
    endpoint.port = seen.sync_port;
  replication_->set_listens(listens);
}

void AgentExchange::find_troubles(const Look& seen) {
  std::set<std::string> strangers;
  for (const ClusterMember& member : seen.members)
    if (!member.router) strangers.insert(member.name);
  std::vector<std::string> lost;
  for (const std::string& name : seen.lost) {
    if (strangers_.contains(name)) {
      strangers.insert(name);
    } else {
      lost.push_back(name);
    }
  }
  strangers_ = std::move(strangers);
  std::vector<Namesake> namesakes;
  for (const auto& [name, known, other, is_own] : seen.doubles)
    namesakes.push_back({name, known.address, other.address, is_own});
  replication_->set_troubles(std::move(namesakes), std::move(lost));
}

bool AgentExchange::may_be_claimed(const Id& id) {
  if (is_settled(monotonic_ns())) return false;
  unclaimed_.push_back(id);
  return true;
}

void AgentExchange::delete_unclaimed() {
  for (std::size_t n = 0; n < kDeletedAtOnce && !unclaimed_.empty(); ++n) {
    const Id id = unclaimed_.back();
    unclaimed_.pop_back();
    if (!replication_->have(id))
      delete_leftover(id, parts_->registry.agents(), parts_->programmer.routes());
  }
}

bool AgentExchange::keep_paths(const controlplane::RouteImage& image) {
  if (std::exchange(has_kept_paths_, true) || is_settled(monotonic_ns())) return false;
  for (std::uint32_t i = 0; i < image.view.dictionary_size(); ++i) {
    const IpAddress address = controlplane::key_of(image.view.destination(i)).destination;
    if (parts_->next_hops.find(address) == nullptr) {
      kept_paths_.push_back(parts_->next_hops.acquire(address));
    }
  }
  return !kept_paths_.empty();
}

void AgentExchange::release_paths() {
  for (const std::uint32_t path : std::exchange(kept_paths_, {}))
    parts_->next_hops.release(path);
}

// Announces this router's message endpoints and its tenants to the other routers if they have
// changed. The endpoints of trunk ports come first, because they are preferred.
void AgentExchange::introduce(const config::Config& config) {
  const std::uint32_t ports = router_ports(config, parts_->host);
  const auto service = cluster_service_address(config);
  parts_->next_hops.set_cluster(ports, service);
  replication_->routes().set_ports(ports);
  const bool accepts_flows = parts_->programmer.adjacencies().accepts_flows();
  std::vector<RouterWay> ways;
  for (const auto role : {config::PortRole::kTrunk, config::PortRole::kEdge}) {
    for (const config::Port& port : config.ports) {
      const std::uint16_t index = parts_->host.find_port(port.host_interface);
      if (port.role != role || !port.routers || index == controlplane::Host::kNoPort) continue;
      // On an edge port, agents are recognised by the UDP port from which they send.
      const bool flows = accepts_flows && role == config::PortRole::kTrunk;
      if (service) {  // reached over all these ports; edge ports come last, and so decide
        ways.clear();
        ways.emplace_back(Endpoint{*service, config.router.message_port}, flows);
        continue;
      }
      for (const auto& [address, length] : parts_->host.addresses(index)) {
        if (is_ipv6_link_local(address) || parts_->host.is_service(address)) continue;
        ways.emplace_back(Endpoint{address, config.router.message_port}, flows);
      }
    }
  }
  auto endpoints = agent_endpoints(config, parts_->host);
  if (ways == told_ways_ && config.tenants == told_tenants_ && endpoints == told_agent_endpoints_)
    return;
  replication_->set_agent_endpoints(endpoints);
  told_agent_endpoints_ = std::move(endpoints);
  std::vector<Tenant> tenants;
  for (const auto& tenant : config.tenants) {
    tenants.emplace_back().set_number(tenant.id);
    tenants.back().set_name(tenant.name);
    tenants.back().set_key_check(key_check(tenant.id, tenant.token_key));
    tenants.back().set_previous_key_check(key_check(tenant.id, tenant.previous_token_key));
    tenants.back().set_only_passes(!tenant.tokens);
    tenants.back().set_seal(static_cast<std::uint32_t>(tenant.seal));
    tenants.back().set_seal_readable(tenant.seal != Seal::kOff && tenant.has_readable_payloads());
  }
  replication_->introduce(ways, std::move(tenants));
  told_ways_ = std::move(ways);
  told_tenants_ = config.tenants;
}

}  // namespace sluice::replication
