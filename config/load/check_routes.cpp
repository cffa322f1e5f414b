// Checks the service addresses, gateways and static routes against the ports, so that the kernel
// refuses none of them later.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "config/load/reachable.hpp"
#include "config/load/reader.hpp"
#include "config/schema/table_routes.hpp"
#include "sluice/wire/link_local.hpp"

namespace sluice::config {
namespace {

// A value that was refused keeps its default, the unspecified address, and is not reported again.
class RouteChecks {
 public:
  RouteChecks(const Node& document, Report& report, const Config& config)
      : document_(document), report_(report), config_(config) {}

  void run() {
    for (std::size_t i = 0; i < config_.router.service_addresses.size(); ++i)
      check_service_address(i);
    check_room();
    for (std::size_t i = 0; i < config_.router.gateways.size(); ++i) {
      const IpAddress& gateway = config_.router.gateways[i];
      check_next_hop({"router", "gateways", i}, {network_of(gateway, 0), 0}, gateway, nullptr,
                     "list it under routes, with its port");
    }
    if (config_.routes.size() > kMaxStaticRoutes) {
      return wrong(
          {"routes"},
          fmt::format(
              "has {} routes; at most {} are supported. For more routes, use a routing daemon",
              config_.routes.size(), kMaxStaticRoutes));
    }
    for (std::size_t i = 0; i < config_.routes.size(); ++i)
      check_route(i);
  }

 private:
  void wrong(const Steps& where, std::string message) {
    report_.add(mark_of(document_, where), text_of(where), std::move(message));
  }

  void check_service_address(std::size_t i) {
    const auto& all = config_.router.service_addresses;
    const IpAddress& address = all[i];
    if (address.is_unspecified()) return;
    const Steps where{"router", "service-addresses", i};
    const std::string text = sluice::to_string(address);
    if (is_ipv6_link_local(address))
      return wrong(where, text + " is link-local, so it cannot be reached through every port");
    if (&*std::ranges::find(all, address) != &address)
      return wrong(where, text + " is listed twice");
    for (const Port& port : config_.ports) {
      if (std::ranges::find(port.addresses, address, &Prefix::address) == port.addresses.end())
        continue;
      wrong(
          where,
          fmt::format(
              "{} is an address of port {}; a service address must differ from all port addresses",
              text, port.name));
    }
  }

  void check_room() {
    const std::size_t services = config_.router.service_addresses.size();
    for (const Port& port : config_.ports) {
      if (services == 0 || services + port.addresses.size() <= kMaxAddresses) continue;
      return wrong(
          {"router", "service-addresses"},
          fmt::format("port {} would have {} addresses with these; at most {} are supported",
                      port.name, services + port.addresses.size(), kMaxAddresses));
    }
  }

  void check_route(std::size_t i) {
    const StaticRoute& route = config_.routes[i];
    const Prefix network{network_of(route.to.address, route.to.length), route.to.length};
    if (network != route.to) {
      return wrong(
          {"routes", i, "to"},
          fmt::format("{} is a host in a network; write {}, or /{} for the host alone",
                      to_string(route.to), to_string(network), network.address.is_v4() ? 32 : 128));
    }
    const auto port = std::ranges::find(config_.ports, route.port, &Port::name);
    if (!route.port.empty() && port == config_.ports.end()) {
      return wrong({"routes", i, "port"},
                   fmt::format("there is no port {} in ports", config::cited(route.port)));
    }
    const Node* to = node_of(document_, {"routes", i, "to"});
    if (route.to == Prefix{} && (to == nullptr || !to->text.ends_with("/0"))) return;
    for (std::size_t hop = 0; hop < route.via.size(); ++hop) {
      check_next_hop({"routes", i, "via", hop}, route.to, route.via[hop],
                     route.port.empty() ? nullptr : &*port, "name its port with 'port'");
    }
  }

  void check_next_hop(const Steps& where, const Prefix& to, const IpAddress& hop, const Port* port,
                      std::string_view remedy) {
    if (hop.is_unspecified()) return;
    const std::string text = sluice::to_string(hop);
    if (const auto why = why_unreachable(config_, hop); !why.empty())
      return wrong(where, fmt::format("{} is {}; must be the address of another host", text, why));
    if (hop.is_v4() && !to.address.is_v4())
      return wrong(where, text + " is an IPv4 address; an IPv6 network needs an IPv6 next hop");
    if (port == nullptr && is_ipv6_link_local(hop)) {
      return wrong(where,
                   fmt::format("{} is link-local, so it could be at any port; {}", text, remedy));
    }
    if (port == nullptr) {
      const auto found = std::ranges::find_if(
          config_.ports, [&](const Port& each) { return has_in_subnet(each, hop); });
      if (found == config_.ports.end())
        return wrong(where,
                     fmt::format("{} is in no subnet of a port; correct it, or {}", text, remedy));
      port = &*found;
    }
    auto& hops = next_hops_[to_string(to)];
    if (!hops.emplace(port->name, hop).second) {
      wrong(where, fmt::format("{} is already a next hop to {}", text, to_string(to)));
    } else if (hops.size() == kMaxNextHops + 1) {
      wrong(where, fmt::format("{} has more than {} next hops", to_string(to), kMaxNextHops));
    }
  }

  const Node& document_;
  Report& report_;
  const Config& config_;
  std::map<std::string, std::set<std::pair<std::string, IpAddress>>> next_hops_;  // by network
};

}  // namespace

void check_routes(const Node& document, Report& report, const Config& config) {
  RouteChecks(document, report, config).run();
}

}  // namespace sluice::config
