// Fills in defaults that depend on other values. Runs after reading and before the checks, so that
// the checks see the values in effect.
#include <fmt/format.h>

#include <algorithm>

#include "config/load/memory_need.hpp"
#include "config/load/reader.hpp"
#include "config/load/router_endpoints.hpp"
#include "config/load/rules.hpp"
#include "config/os/host_name.hpp"
#include "config/schema/table.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/text.hpp"
#include "sluice/route/agent_rates.hpp"
#include "sluice/route/capacity.hpp"

namespace sluice::config {
namespace {

constexpr std::uint32_t kMinDefaultBurst = 64;
constexpr std::uint16_t kDefaultClusterPort = 7946;
constexpr std::uint32_t kBaseDeltaMax = 100'000;
constexpr std::uint32_t kWanDeadAfterMs = 1000;

void name_of_host(const Node& document, Report& report, Router& router) {
  if (!router.name.empty() || is_given(document, {"router", "name"})) return;
  const std::string& host = first_host_name();
  if (kPlainName.ok(host)) {
    router.name = host;
    if (const auto renamed = host_name(); renamed != host) {
      report.warn(mark_of(document, {"router"}), "router.name",
                  fmt::format("the host was renamed to {}; the router is still called {}, but will "
                              "take the new name when it restarts, and its cluster will then treat "
                              "it as a different router; to keep the old name, set router.name",
                              config::cited(renamed), config::cited(host)));
    }
    return;
  }
  report.add(mark_of(document, {"router"}), "router.name",
             fmt::format("is missing, and the host's name, {}, is not a valid default; must be {}",
                         config::cited(host), kPlainName.allowed));
}

// The vector code of i40e, ice, iavf and bnxt receives whole groups of 8 frames, so with a smaller
// burst these cards would receive nothing. Earlier releases have accepted any number.
void round_burst(const Node& document, Report& report, Dataplane& dataplane) {
  constexpr std::uint32_t kGroup = 8;
  if (dataplane.burst % kGroup == 0) return;
  const std::uint32_t rounded = (dataplane.burst / kGroup + 1) * kGroup;
  report.warn(mark_of(document, {"dataplane", "burst"}), "dataplane.burst",
              fmt::format("{} is rounded up to {}, because NICs receive in groups of {}; write {}",
                          dataplane.burst, rounded, kGroup, rounded));
  dataplane.burst = rounded;
}

bool is_automatic(const Node& document, const Steps& where) {
  const Node* node = node_of(document, where);
  return node == nullptr || equal_ignoring_case(node->text, "auto");
}

// Returns the memory into which the default route table does not grow. This formula must not
// change, because a control plane derives the table size of an older dataplane from it.
std::uint64_t other_memory_mb(const Config& config) {
  constexpr std::uint64_t kBytesBesidesMtu = 1536;
  constexpr std::uint64_t kBytesPerAdjacency = 96;
  constexpr std::uint64_t kRestMb = 96;
  std::uint64_t mtu = Port().mtu;
  for (const Port& port : config.ports)
    mtu = std::max<std::uint64_t>(mtu, port.mtu);
  const Dataplane& dataplane = config.dataplane;
  const std::uint64_t bytes =
      dataplane.mbufs * (mtu + kBytesBesidesMtu) + dataplane.adjacencies * kBytesPerAdjacency;
  return (bytes >> 20) + kRestMb;
}

// Sets what follows from the size of the fleet. The route table of a large one grows into a quarter
// of the memory that nothing else needs.
void resolve_fleet(const Node& document, Config& config) {
  constexpr std::uint32_t kLargeFleet = 1'000'000;
  constexpr std::uint64_t kRoutesPerMb = 2048;
  const std::uint32_t agents = config.store.agents;
  if (!is_given(document, {"limits", "punts-per-second"}))
    config.limits.punts_per_second = request_limit_for(agents);
  if (!is_given(document, {"limits", "heartbeats-per-second"}))
    config.limits.heartbeats_per_second = heartbeat_limit_for(agents, config.leases.default_s);
  Dataplane& dataplane = config.dataplane;
  if (!is_given(document, {"dataplane", "routes"}) && agents > kLargeFleet) {
    const std::uint64_t memory_mb = dataplane.memory_mb;
    const std::uint64_t spare_mb = memory_mb - std::min(memory_mb, other_memory_mb(config));
    dataplane.routes = static_cast<std::uint32_t>(std::min(
        {dataplane.routes + spare_mb * kRoutesPerMb, kMaxRoutes, std::uint64_t{agents} / 5}));
  }
  if (config.store.base_delta_max == 0)
    config.store.base_delta_max = std::min(kBaseDeltaMax, dataplane.routes / 2);
}

void resolve_ports(const Node& document, Config& config) {
  for (std::size_t i = 0; i < config.ports.size(); ++i) {
    Port& port = config.ports[i];
    if (!is_given(document, {"ports", i, "workers"})) port.workers = config.dataplane.workers;
    if (port.host_interface.empty() && !port.name.empty()) port.host_interface = "sl-" + port.name;
    // Each device has one name, and most routers have a local port already.
    if (port.gateway && port.device == "local") port.device = "local_gateway";
    port.routers = port.routers || port.role == PortRole::kTrunk;
    if (!is_given(document, {"ports", i, "source-guard"})) {
      port.source_guard = port.role == PortRole::kEdge;
    }
  }
}

void resolve_cluster(Config& config) {
  auto& cluster = config.cluster;
  if (cluster.bind && cluster.bind->port == 0) cluster.bind->port = kDefaultClusterPort;
  if (cluster.advertise && cluster.advertise->port == 0) {
    cluster.advertise->port = cluster.bind ? cluster.bind->port : kDefaultClusterPort;
  }
  if (!cluster.advertise) cluster.advertise = endpoint_for_routers(config);
  if (cluster.keys_file.empty()) cluster.keys_file = config.router.state_dir + "/cluster.keys";
}

void resolve_tenants(Config& config) {
  for (Tenant& tenant : config.tenants) {
    if (tenant.rate != 0 && tenant.burst == 0) {
      tenant.burst = std::max(kMinDefaultBurst, tenant.rate / 10);
    }
  }
}

void resolve_capabilities(const Node& document, Config& config) {
  for (std::size_t i = 0; i < config.capabilities.size(); ++i) {
    const auto has = [&](const char* key) { return is_given(document, {"capabilities", i, key}); };
    config.capabilities[i].sets_policy =
        has("policy") || has("prefer") || has("drain-s") ||
        !(has("error-percent") || has("slow-factor") || has("circuit-breaker"));
  }
}

void resolve_agent(const Node& document, Report& report, Steps where, StaticAgent& agent) {
  const bool named = !agent.name.empty();
  const bool numbered = !agent.id.is_nil();
  if (named && numbered) {
    where.emplace_back("id");
    report.add(mark_of(document, where), text_of(where),
               "cannot be combined with name, from which the id is derived; remove one of them");
  }
  if (!named && !numbered) {
    auto name = where;
    name.emplace_back("name");
    auto id = where;
    id.emplace_back("id");
    // If the file has a name or id, it was invalid and has already been reported.
    if (!is_given(document, name) && !is_given(document, id)) {
      report.add(mark_of(document, where), text_of(where), "needs a name or an id");
    }
  }
  if (named) agent.id = id_of_name(agent.name);
}

}  // namespace

void resolve_defaults(const Node& document, Report& report, Config& config) {
  name_of_host(document, report, config.router);
  if (!is_given(document, {"hold", "total"})) {
    config.hold.total = std::min(kMaxDefaultHold, config.dataplane.mbufs / 4);
  }
  if (config.store.directory.empty()) config.store.directory = config.router.state_dir + "/store";
  if (!is_given(document, {"store", "agents"})) config.store.agents = config.dataplane.routes - 1;
  if (config.cluster.profile == ClusterProfile::kWan &&
      !is_given(document, {"cluster", "dead-after-ms"})) {
    config.cluster.dead_after_ms = kWanDeadAfterMs;
  }
  resolve_fleet(document, config);
  if (config.api.socket.empty()) config.api.socket = config.router.run_dir + "/api.sock";
  round_burst(document, report, config.dataplane);
  resolve_ports(document, config);
  // The defaults above follow the base sizes, not the automatic ones, which depend on them.
  config.dataplane.automatic = {.memory_mb = is_automatic(document, {"dataplane", "memory-mb"}),
                                .mbufs = is_automatic(document, {"dataplane", "mbufs"})};
  resolve_sizes(config);
  resolve_cluster(config);
  resolve_tenants(config);
  resolve_capabilities(document, config);
  resolve_rules(config.rules);
  for (std::size_t i = 0; i < config.agents.size(); ++i) {
    resolve_agent(document, report, {"agents", i}, config.agents[i]);
  }
  for (std::size_t p = 0; p < config.peers.size(); ++p) {
    Peer& peer = config.peers[p];
    if (peer.address.port == 0) peer.address.port = config.router.message_port;
    for (std::size_t i = 0; i < peer.agents.size(); ++i) {
      resolve_agent(document, report, {"peers", p, "agents", i}, peer.agents[i]);
    }
  }
}

Id router_id(const Config& config) {
  return id_of_name("router/" + config.router.name);
}

std::uint64_t agents_in(const Config& config) {
  std::uint64_t count = config.agents.size() + config.file_agents.size();
  for (const Peer& peer : config.peers)
    count += peer.agents.size() + peer.file_agents.size();
  return count;
}

void release_files(Config& config) {
  config.file_agents.release();
  for (Peer& peer : config.peers)
    peer.file_agents.release();
}

std::string link_socket(const Config& config) {
  return config.router.run_dir + "/dataplane.sock";
}

}  // namespace sluice::config
