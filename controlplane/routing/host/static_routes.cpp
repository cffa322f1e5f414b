#include "controlplane/routing/host/static_routes.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "sluice/base/clock.hpp"
#include "sluice/wire/link_local.hpp"

namespace sluice::controlplane {
namespace {

// Not at once, so that two programs that disagree about a route do not keep each other busy.
constexpr std::uint64_t kRestoreRoutesNs = kNsPerSecond;
// The kernel does not report every route that it removes.
constexpr std::uint64_t kCheckRoutesNs = 10 * kNsPerSecond;

}  // namespace

void StaticRoutes::set(std::vector<ConfiguredWay> ways) {
  configured_ = std::move(ways);
  check_now();
}

void StaticRoutes::seen(const OwnRoute& route) {
  // Another router on this machine has other interfaces.
  const auto is_ours = [this](const RouteWay& way) {
    return interfaces_.port_of(way.ifindex) != HostInterfaces::kNoPort;
  };
  if (std::ranges::none_of(route.ways, is_ours)) return;
  in_kernel_[route.to] = route;
  check_now();
}

void StaticRoutes::answered(const OwnRoute& route, int error) {
  if (wanted_.contains(route.to)) answers_[route.to] = {route, error};
}

void StaticRoutes::add_entries(std::vector<KernelEntry>& entries) const {
  using enum KernelEntry::State;
  const Routes routes = possible();
  for (const ConfiguredWay& way : configured_) {
    KernelEntry& entry = entries.emplace_back();
    entry.name =
        fmt::format("route {}/{} via {}{}", to_string(way.to.address), way.to.prefix_length,
                    to_string(way.gateway), way.interface.empty() ? "" : " on " + way.interface);
    const auto answer = answers_.find(way.to);
    if (!way_for(way)) {
      entry.state = kWaitsForPort;
    } else if (answer == answers_.end() || answer->second.route != routes.at(way.to)) {
      // A router that runs without the kernel gets no answers, and waits for none.
      if (is_due() || kernel_.is_changing()) entry.state = kUnconfirmed;
    } else if (answer->second.error != 0) {
      entry.state = kRefused;
      entry.reason = std::strerror(answer->second.error);
    }
  }
}

void StaticRoutes::check_soon() {
  check_ns_ = std::min(check_ns_, checked_ns_ + kRestoreRoutesNs);
}

std::optional<RouteWay> StaticRoutes::way_for(const ConfiguredWay& configured) const {
  const IpAddress& gateway = configured.gateway;
  const auto ports = static_cast<std::uint16_t>(interfaces_.count());
  for (std::uint16_t number = 0; number < ports; ++number) {
    const HostInterfaces::Port& port = interfaces_.at(number);
    if (port.ifindex == 0 || !port.up) continue;
    const bool in_subnet =
        std::ranges::any_of(port.present, [&](const auto& own) { return is_in(gateway, own); });
    if (configured.interface.empty() ? in_subnet : configured.interface == port.interface)
      return RouteWay{port.ifindex, gateway, 1, !in_subnet && !is_ipv6_link_local(gateway)};
  }
  return std::nullopt;
}

// Returns the configured routes with the next hops that the kernel would accept now.
StaticRoutes::Routes StaticRoutes::possible() const {
  Routes routes;
  for (const ConfiguredWay& configured : configured_) {
    const auto way = way_for(configured);
    if (!way) continue;
    OwnRoute& route = routes[configured.to];
    route.to = configured.to;
    route.ways.insert(std::ranges::upper_bound(route.ways, *way), *way);
    // What the machine itself sends then does not depend on one port either.
    const auto& present = interfaces_.at(interfaces_.port_of(way->ifindex)).present;
    const auto& services = interfaces_.services();
    const auto source = std::ranges::find(services, route.to.address.family(), &IpAddress::family);
    if (source != services.end() &&
        std::ranges::find(present, *source, &InterfaceAddress::address) != present.end()) {
      route.source = *source;
    }
  }
  return routes;
}

void StaticRoutes::tick(std::uint64_t now_ns) {
  if (!std::exchange(has_read_, true)) kernel_.read_own_routes();
  if (now_ns < check_ns_) return;
  checked_ns_ = now_ns;
  check_ns_ = now_ns + kCheckRoutesNs;
  wanted_ = possible();
  std::erase_if(answers_, [this](const auto& answer) { return !wanted_.contains(answer.first); });
  for (const auto& [to, route] : std::exchange(in_kernel_, wanted_))
    if (!wanted_.contains(to)) kernel_.remove_route(to);
  for (const auto& [to, route] : wanted_)
    kernel_.add_route(route);
}

const OwnRoute* StaticRoutes::find(const IpAddress& destination, std::uint8_t prefix_length) const {
  const OwnRoute* longest = nullptr;
  for (const auto& [to, route] : wanted_) {
    if (to.prefix_length < prefix_length || !is_in(destination, to)) continue;
    longest = &route;
    prefix_length = to.prefix_length;
  }
  return longest;
}

}  // namespace sluice::controlplane
