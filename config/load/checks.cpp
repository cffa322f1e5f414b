// Finds keys that contradict each other. Each error is reported at the later of the two places and
// names the other one. A value that was already refused keeps its default and is not reported
// again.
#include <fmt/format.h>

#include <algorithm>
#include <bitset>
#include <map>
#include <unordered_map>
#include <utility>

#include "config/load/memory_need.hpp"
#include "config/load/reachable.hpp"
#include "config/load/reader.hpp"
#include "config/os/device.hpp"
#include "config/port_devices.hpp"
#include "sluice/base/expression.hpp"
#include "sluice/link/messages.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::config {
namespace {

constexpr std::size_t kMaxSocketBytes = 107;  // sun_path without the final NUL

class Checks {
 public:
  Checks(const Node& document, Report& report, const Config& config)
      : document_(document), report_(report), config_(config) {}

  void run() {
    check_workers();
    check_ports();
    check_without_kernel();
    check_routes(document_, report_, config_);
    check_hold();
    check_tenants();
    check_capabilities();
    check_agents();
    check_peers();
    check_leases();
    check_store();
    check_cluster();
    check_listeners();
    check_sockets();
    check_sizes();
  }

 private:
  void wrong(const Steps& where, std::string message) {
    report_.add(mark_of(document_, where), text_of(where), std::move(message));
  }

  bool is_worker(std::uint32_t core) const {
    const auto& workers = config_.dataplane.workers;
    return std::find(workers.begin(), workers.end(), core) != workers.end();
  }

  // Reports cores that occur twice in one list.
  void check_cores(const std::vector<std::uint32_t>& cores, Steps where, std::string_view what) {
    std::bitset<1024> seen;
    for (std::size_t i = 0; i < cores.size(); ++i) {
      if (cores[i] < seen.size() && !seen.test(cores[i])) {
        seen.set(cores[i]);
        continue;
      }
      where.emplace_back(i);
      wrong(where, fmt::format("core {} {}", cores[i], what));
      where.pop_back();
    }
  }

  void check_workers() {
    const auto& dataplane = config_.dataplane;
    check_cores(dataplane.workers, {"dataplane", "workers"},
                "already has a worker; each worker needs its own core");
    if (dataplane.manager_core && is_worker(*dataplane.manager_core)) {
      wrong({"dataplane", "manager-core"},
            fmt::format(
                "core {} belongs to a worker (dataplane.workers); choose another core, or 'any'",
                *dataplane.manager_core));
    }
  }

  template <class Member>
  void check_unique_ports(Member member, const char* key) {
    for (std::size_t i = 0; i < config_.ports.size(); ++i) {
      const auto& value = config_.ports[i].*member;
      for (std::size_t j = 0; j < i && !value.empty(); ++j) {
        if (config_.ports[j].*member != value) continue;
        wrong({"ports", i, key}, fmt::format("{} is already used by ports[{}]; must be unique",
                                             config::cited(value), j));
        break;
      }
    }
  }

  void check_ports() {
    if (config_.ports.size() > kMaxPorts) {
      return wrong({"ports"}, fmt::format("has {} ports; at most {} are supported",
                                          config_.ports.size(), kMaxPorts));
    }
    check_unique_ports(&Port::name, "name");
    check_bonds(document_, report_, config_);
    check_unique_ports(&Port::host_interface, "host-interface");
    check_interfaces(document_, report_, config_);
    check_devices(document_, report_, config_);
    for (std::size_t i = 0; i < config_.ports.size(); ++i) {
      check_port_workers(i);
      check_addresses(i);
      check_latency_probes(i);
    }
  }

  void check_without_kernel() {
    const Router& router = config_.router;
    if (router.kernel) return;
    const auto refuse = [&](bool is_used, const Steps& where) {
      if (!is_used) return;
      wrong(where,
            "needs the kernel's network, and router.kernel is false; such a router has only ports "
            "with 'device: local'. Set up a full router with: sluice setup");
    };
    for (std::size_t i = 0; i < config_.ports.size(); ++i) {
      const Port& port = config_.ports[i];
      refuse(!is_local_device(port.device), steps_to_device(port, i, 0));
    }
    refuse(!router.service_addresses.empty(), {"router", "service-addresses"});
    refuse(!router.gateways.empty(), {"router", "gateways"});
    refuse(!config_.routes.empty(), {"routes"});
    refuse(!config_.peers.empty(), {"peers"});
    refuse(config_.cluster.bind.has_value(), {"cluster", "bind"});
  }

  void check_latency_probes(std::size_t i) {
    const std::string& to = config_.ports[i].latency_probes_to;
    if (to.empty() || std::ranges::find(config_.ports, to, &Port::name) != config_.ports.end())
      return;
    wrong({"ports", i, "latency-probes-to"},
          fmt::format("there is no port {} in ports", config::cited(to)));
  }

  void check_port_workers(std::size_t i) {
    if (config_.dataplane.workers.empty()) return;
    const auto& cores = config_.ports[i].workers;
    const Node* given = node_of(document_, {"ports", i, "workers"});
    if (given == nullptr) return;
    if (given->is_list() && given->children.empty()) {
      wrong({"ports", i, "workers"}, "is empty; omit the key to use all workers");
    }
    check_cores(cores, {"ports", i, "workers"}, "is listed twice");
    for (std::size_t w = 0; w < cores.size(); ++w) {
      if (is_worker(cores[w])) continue;
      wrong({"ports", i, "workers", w},
            fmt::format("core {} is not in dataplane.workers ({})", cores[w],
                        fmt::join(config_.dataplane.workers, ", ")));
    }
  }

  // This is a warning, because a control plane can still serve the dataplane that is running.
  void check_sizes() {
    const std::string advice = report_.count() == 0 ? size_advice(config_) : "";
    if (advice.empty()) return;
    report_.warn(mark_of(document_, {"dataplane"}), "dataplane",
                 "has too few buffers or too little memory to start; " + advice);
  }

  static bool is_multicast(const IpAddress& ip) { return why_no_host(ip) == "a multicast address"; }

  // Why an interface cannot have this address; empty if it can.
  static std::string_view why_not_own(const Prefix& own) {
    const IpAddress& ip = own.address;
    if (is_multicast(ip)) return "a multicast address";
    if (!ip.is_v4() || ip.is_unspecified()) return {};
    const std::uint32_t address = ip.v4_part().get();
    if (address == UINT32_MAX) return "the broadcast address";
    if (is_broadcast_of(ip, ip, own.length)) return "the broadcast address of its subnet";
    const bool has_network = own.length <= 30;
    return has_network && (address & (UINT32_MAX >> own.length)) == 0
               ? "the network address of its subnet"
               : "";
  }

  void check_addresses(std::size_t i) {
    const auto& addresses = config_.ports[i].addresses;
    for (std::size_t a = 0; a < addresses.size(); ++a) {
      const IpAddress& ip = addresses[a].address;
      const Steps where{"ports", i, "addresses", a};
      if (const auto why = why_not_own(addresses[a]); !why.empty()) {
        wrong(where, fmt::format("is {}; must be the address of a host", why));
      }
      for (std::size_t j = 0; j <= i; ++j) {
        const auto& others = config_.ports[j].addresses;
        const auto end = j == i ? others.begin() + static_cast<std::ptrdiff_t>(a) : others.end();
        if (ip.is_unspecified() || std::none_of(others.begin(), end, [&](const Prefix& other) {
              return other.address == ip;
            })) {
          continue;
        }
        wrong(where,
              fmt::format("{} is already an address of ports[{}]", sluice::to_string(ip), j));
      }
    }
  }

  void check_hold() {
    const auto& hold = config_.hold;
    const std::uint32_t most = config_.dataplane.mbufs / 2;
    if (hold.total > most) {
      wrong({"hold", "total"},
            fmt::format("{0} exceeds half of dataplane.mbufs ({2}); set at most {1}", hold.total,
                        most, config_.dataplane.mbufs));
    }
    if (hold.total != 0 && hold.per_id > hold.total) {
      wrong({"hold", "per-id"},
            fmt::format("{} exceeds hold.total, which is {}", hold.per_id, hold.total));
    }
  }

  void check_tenants() {
    std::unordered_map<std::string, std::size_t> names;
    std::unordered_map<std::uint16_t, std::size_t> ids;
    for (std::size_t i = 0; i < config_.tenants.size(); ++i) {
      const Tenant& tenant = config_.tenants[i];
      tenants_known_ = tenants_known_ && tenant.id != 0;
      tenants_.set(tenant.id);
      if (const auto [at, fresh] = ids.emplace(tenant.id, i); !fresh && tenant.id != 0) {
        wrong({"tenants", i, "id"},
              fmt::format("{} is already the id of tenants[{}]", tenant.id, at->second));
      }
      if (const auto [at, fresh] = names.emplace(tenant.name, i); !fresh && !tenant.name.empty()) {
        wrong({"tenants", i, "name"}, fmt::format("{} is already the name of tenants[{}]",
                                                  config::cited(tenant.name), at->second));
      }
      if (!tenant.token_key.empty() && !tenant.token_key_file.empty()) {
        wrong({"tenants", i, "token-key-file"},
              "cannot be combined with token-key; remove one of them");
      }
      if (!tenant.previous_token_key.empty() && !tenant.previous_token_key_file.empty()) {
        wrong({"tenants", i, "previous-token-key-file"},
              "cannot be combined with previous-token-key; remove one of them");
      }
      if (tenant.rate == 0 && tenant.burst != 0) {
        wrong({"tenants", i, "burst"}, "has no effect without rate");
      }
    }
    for (std::size_t i = 0; i < config_.tenants.size(); ++i)
      check_allowed(i);
  }

  void check_capabilities() {
    std::map<std::pair<std::string, std::uint32_t>, std::size_t> known;
    for (std::size_t i = 0; i < config_.capabilities.size(); ++i) {
      const Capability& capability = config_.capabilities[i];
      const std::uint32_t tenant = capability.tenant.value_or(0);
      check_tenant(static_cast<std::uint16_t>(tenant), {"capabilities", i, "tenant"});
      if (capability.circuit_breaker && capability.policy == CapabilityPolicy::kRange) {
        wrong({"capabilities", i, "circuit-breaker"},
              "cannot be used with the policy 'range', whose replicas serve different keys");
      } else if (capability.circuit_breaker && capability.error_percent == 0) {
        wrong({"capabilities", i, "circuit-breaker"}, "needs an error-percent above 0");
      }
      if (capability.address.empty()) continue;
      const auto address = Expression::parse(capability.address);
      if (!address) {
        wrong({"capabilities", i, "address"}, address.error().message());
      } else if (const auto [at, fresh] = known.emplace(std::pair(address->text(), tenant), i);
                 !fresh) {
        wrong({"capabilities", i, "address"},
              fmt::format("is equivalent to capabilities[{}] for the same tenant", at->second));
      }
    }
  }

  void check_allowed(std::size_t i) {
    const Tenant& tenant = config_.tenants[i];
    if (tenant.allow.size() >= kMaxAllowedPerTenant) {
      const Steps where{"tenants", i, "allow"};
      report_.warn(mark_of(document_, where), text_of(where),
                   fmt::format("should have at most {} entries; only the first {} apply, and the "
                               "tenant's agents cannot address other routers",
                               kMaxAllowedPerTenant - 1, kMaxAllowedPerTenant));
    }
    std::map<std::uint16_t, std::size_t> known;
    for (std::size_t a = 0; a < tenant.allow.size(); ++a) {
      const std::uint16_t other = tenant.allow[a].tenant;
      const Steps where{"tenants", i, "allow", a};
      if (other == tenant.id && other != 0) {
        wrong(where, "is the tenant itself, which may always address its own agents");
        continue;
      }
      check_tenant(other, where);
      // Earlier releases have accepted the same number twice.
      const bool is_plain = !tenant.allow[a].capabilities;
      const auto [first, fresh] = known.emplace(other, a);
      if (!fresh && (!is_plain || tenant.allow[first->second].capabilities)) {
        wrong(where, fmt::format("tenant {} is already in allow[{}]", other, first->second));
      } else if (is_plain && tenants_.test(other) && !std::exchange(warned_of_allow_, true)) {
        report_.warn(
            mark_of(document_, where), text_of(where),
            fmt::format("a plain number lets the agents of tenant {0} serve every capability "
                        "for which this tenant has no member; write {{tenant: {0}, "
                        "capabilities: [...]}}, with '**' for all",
                        other));
      }
    }
  }

  void check_tenant(std::uint16_t tenant, const Steps& where) {
    if (tenant == 0 || !tenants_known_ || tenants_.test(tenant)) return;
    wrong(where, fmt::format("tenant {} is not configured; define it in tenants", tenant));
  }

  // Reports an endpoint whose address cannot belong to another host.
  void check_endpoint(const Endpoint& endpoint, const Steps& where) {
    if (endpoint == Endpoint{}) return;
    if (const auto why = why_unreachable(config_, endpoint.address); !why.empty()) {
      wrong(where, fmt::format("{} is {}; must be the address of another host",
                               sluice::to_string(endpoint.address), why));
    }
  }

  void check_agents() {
    for (std::size_t i = 0; i < config_.agents.size(); ++i) {
      const StaticAgent& agent = config_.agents[i];
      check_tenant(agent.tenant, {"agents", i, "tenant"});
      check_endpoint(agent.endpoint, {"agents", i, "endpoint"});
    }
  }

  void check_peers() {
    if (config_.peers.size() > kMaxPeers) {
      wrong({"peers"},
            fmt::format("has {} peers; at most {} are supported", config_.peers.size(), kMaxPeers));
    }
    std::unordered_map<std::string, std::size_t> names;
    std::unordered_map<std::string, std::size_t> addresses;
    for (std::size_t i = 0; i < config_.peers.size(); ++i) {
      const Peer& peer = config_.peers[i];
      if (const auto [at, fresh] = names.emplace(peer.name, i); !fresh && !peer.name.empty()) {
        wrong({"peers", i, "name"}, fmt::format("{} is already the name of peers[{}]",
                                                config::cited(peer.name), at->second));
      }
      if (!peer.name.empty() && peer.name == config_.router.name) {
        wrong({"peers", i, "name"}, "is this router's own name");
      }
      const bool read = peer.address.address != IpAddress{};
      // A router is identified by its address alone, not by its port.
      const auto text = sluice::to_string(peer.address.address);
      if (const auto [at, fresh] = addresses.emplace(text, i); !fresh && read) {
        wrong({"peers", i, "address"},
              fmt::format("{} is already the address of peers[{}]", text, at->second));
      }
      if (read) check_endpoint(peer.address, {"peers", i, "address"});
      for (std::size_t a = 0; a < peer.agents.size(); ++a) {
        check_tenant(peer.agents[a].tenant, {"peers", i, "agents", a, "tenant"});
      }
    }
  }

  void check_store() {
    const auto& store = config_.store;
    if (store.agents >= config_.dataplane.routes && !store.base) {
      wrong({"store", "agents"},
            fmt::format("{} agents do not fit into dataplane.routes ({}) without base segments; "
                        "raise dataplane.routes, or set store.base: true",
                        store.agents, config_.dataplane.routes));
    }
    // Half of the table must stay free for routes that arrive while a route image is being built.
    const std::uint32_t most = config_.dataplane.routes / 2;
    if (store.base && store.base_delta_max > most) {
      wrong(
          {"store", "base-delta-max"},
          fmt::format("{} exceeds half of dataplane.routes ({}), so the route table would fill up "
                      "before a base segment is built; set at most {}, or raise dataplane.routes",
                      store.base_delta_max, config_.dataplane.routes, most));
    }
  }

  void check_cluster() {
    const auto& cluster = config_.cluster;
    if (cluster.bind && is_multicast(cluster.bind->address)) {
      wrong({"cluster", "bind"}, "is a multicast address; must be an address of this host");
    }
    if (cluster.advertise &&
        (cluster.advertise->address.is_unspecified() || is_multicast(cluster.advertise->address))) {
      wrong({"cluster", "advertise"}, fmt::format("{} is not a unicast address",
                                                  sluice::to_string(cluster.advertise->address)));
    }
    if (cluster.dead_after_ms != 0 && cluster.dead_after_ms < link::kMinDeadAfterMs) {
      wrong({"cluster", "dead-after-ms"},
            fmt::format("is {}; must be 0 or at least {}", cluster.dead_after_ms,
                        link::kMinDeadAfterMs));
    }
    if (cluster.probe_interval_ms && cluster.probe_timeout_ms &&
        *cluster.probe_timeout_ms >= *cluster.probe_interval_ms) {
      wrong({"cluster", "probe-timeout-ms"},
            fmt::format("{} must be less than cluster.probe-interval-ms, which is {}",
                        *cluster.probe_timeout_ms, *cluster.probe_interval_ms));
    }
  }

  // Whether the two listeners would bind to the same address and port. A cluster that binds to [::]
  // also listens on IPv4.
  static bool collide(const Endpoint& metrics, const Endpoint& cluster) {
    if (metrics.port != cluster.port) return false;
    if (metrics.address == cluster.address || cluster.address == IpAddress{}) return true;
    return metrics.address.is_v4() == cluster.address.is_v4() &&
           (metrics.address.is_unspecified() || cluster.address.is_unspecified());
  }

  void check_listeners() {
    const auto& metrics = config_.metrics.listen;
    const auto& cluster = config_.cluster.bind;
    if (!metrics || !cluster || !collide(*metrics, *cluster)) return;
    // If metrics.listen has its default value, the error is reported at cluster.bind, which was set
    // explicitly.
    const bool chosen = is_given(document_, {"metrics", "listen"});
    wrong(chosen ? Steps{"metrics", "listen"} : Steps{"cluster", "bind"},
          fmt::format("TCP port {} is already used by {}, which is {}", metrics->port,
                      chosen ? "cluster.bind" : "metrics.listen",
                      sluice::to_string(chosen ? *cluster : *metrics)));
  }

  void check_leases() {
    const auto& leases = config_.leases;
    if (leases.min_s > leases.max_s) {
      return wrong({"leases", "min-s"},
                   fmt::format("{} exceeds leases.max-s, which is {}", leases.min_s, leases.max_s));
    }
    if (leases.default_s < leases.min_s || leases.default_s > leases.max_s) {
      wrong({"leases", "default-s"},
            fmt::format("{} is not between leases.min-s and leases.max-s, which are {} and {}",
                        leases.default_s, leases.min_s, leases.max_s));
    }
  }

  void check_sockets() {
    const auto check = [&](const std::string& path, const Steps& where) {
      if (path.size() <= kMaxSocketBytes) return;
      wrong(where, fmt::format("the socket path {} has {} bytes; the limit is {}",
                               config::cited(path), path.size(), kMaxSocketBytes));
    };
    check(link_socket(config_), {"router", "run-dir"});
    // The default path is shorter than the path of the dataplane's socket, which has already been
    // checked.
    if (is_given(document_, {"api", "socket"})) check(config_.api.socket, {"api", "socket"});
    // gRPC takes the path for part of an address, in which these characters have a meaning.
    if (const auto at = config_.api.socket.find_first_of("?#%"); at != std::string::npos) {
      wrong(is_given(document_, {"api", "socket"}) ? Steps{"api", "socket"}
                                                   : Steps{"router", "run-dir"},
            fmt::format("the socket path {} contains '{}', which the sluice command cannot use; "
                        "choose another path",
                        config::cited(config_.api.socket), config_.api.socket[at]));
    }
    if (same_path(config_.api.socket, link_socket(config_))) {
      wrong({"api", "socket"}, "is the dataplane's socket; choose another path");
    }
  }

  const Node& document_;
  Report& report_;
  const Config& config_;
  std::bitset<65536> tenants_;
  bool warned_of_allow_ = false;  // once is enough, for there may be thousands of tenants
  bool tenants_known_ = true;
};

}  // namespace

void check_together(const Node& document, Report& report, const Config& config) {
  Checks(document, report, config).run();
}

}  // namespace sluice::config
