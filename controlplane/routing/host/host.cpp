#include "controlplane/routing/host/host.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <tuple>

#include "sluice/base/clock.hpp"
#include "sluice/wire/link_local.hpp"

namespace sluice::controlplane {

namespace {
constexpr std::uint64_t kUpkeepPeriodNs = kNsPerSecond;
// Minimum time between two lookups of all destinations, so that a routing daemon that loads a table
// causes little work.
constexpr std::uint64_t kLookupPeriodNs = 200 * kNsPerMs;
// How long neighbours are trusted after their port has got a link or a new agent has registered:
// the kernel asks a neighbour three times, once a second, before it reports a failure.
constexpr std::uint64_t kTrustNs = 3 * kNsPerSecond;

bool has(const std::set<InterfaceAddress>& addresses, const IpAddress& address) {
  return std::ranges::find(addresses, address, &InterfaceAddress::address) != addresses.end();
}
}  // namespace

Host::Host(Kernel& kernel, std::vector<HostPort> ports, std::function<bool()> are_ports_changing)
    : kernel_(kernel),
      interfaces_(
          kernel, std::move(ports), [this](std::uint16_t port) { forget_states(port); },
          [this](std::uint16_t port) { try_again(port); }, std::move(are_ports_changing)) {}

// ---- ports -------------------------------------------------------------------------------------

void Host::set_ports(std::vector<HostPort> ports, const Renumbered& renumbered) {
  const auto moved = interfaces_.set_ports(std::move(ports));
  renumber(moved);
  renumbered(moved);
  configure_neighbors();
  std::vector<IpAddress> others;  // a copy, because the listener may call watch and unwatch
  for (const auto& [destination, watch] : watches_) {
    const bool had_path = watch.told.state >= NextHop::State::kResolving;
    if (had_path && watch.told != next_hop_of(watch)) others.push_back(destination);
  }
  for (const auto& destination : others) {
    const auto at = watches_.find(destination);
    if (at == watches_.end()) continue;
    if (!at->second.uses.empty()) {
      evaluate(destination, at->second);
      continue;
    }
    // The path to the destination may now lead through another port. Until the kernel has answered,
    // messages wait.
    look_up(destination, at->second);
    at->second.told = {};
    if (listener_ != nullptr) listener_->next_hop_changed(destination, {});
  }
  kernel_.read_again();
}

void Host::renumber(const std::vector<std::uint16_t>& moved) {
  for (auto& [key, neighbor] : std::exchange(neighbors_, {})) {
    const std::uint16_t port = moved[key.port];
    if (port != kNoPort) neighbors_.emplace(NeighborKey{port, key.address}, std::move(neighbor));
  }
  for (auto& [destination, watch] : watches_) {
    for (Use& use : watch.uses)
      use.neighbor.port = moved[use.neighbor.port];
    std::erase_if(watch.uses, [](const Use& use) { return use.neighbor.port == kNoPort; });
  }
}

void Host::set_routing(std::vector<IpAddress> services, std::vector<ConfiguredWay> routes) {
  interfaces_.set_services(std::move(services));
  routes_.set(std::move(routes));
}

// Applies the configured link addresses of neighbours, which may have changed.
void Host::configure_neighbors() {
  std::vector<NeighborKey> changed;
  for (auto& [key, neighbor] : neighbors_) {
    const auto mac = interfaces_.configured_mac(key.port, key.address);
    if (!mac && !neighbor.configured) continue;
    if (mac && neighbor.configured && neighbor.mac == *mac) continue;
    neighbor.configured = neighbor.has_mac = mac.has_value();
    neighbor.mac = mac.value_or(MacAddress{});
    neighbor.failed = false;
    changed.push_back(key);
    if (!mac) ask(key, neighbor, kNsPerSecond);
  }
  for (const auto& key : changed)
    evaluate_users(key);
}

// ---- destinations ------------------------------------------------------------------------------

void Host::watch(const IpAddress& destination) {
  const auto [at, fresh] = watches_.try_emplace(destination);
  if (fresh) look_up(destination, at->second);
}

void Host::unwatch(const IpAddress& destination) {
  const auto at = watches_.find(destination);
  if (at == watches_.end()) return;
  set_uses(destination, at->second, {});
  watches_.erase(at);
}

void Host::verify(const IpAddress& destination) {
  const auto at = watches_.find(destination);
  if (at == watches_.end()) return;
  for (const Use& use : at->second.uses) {
    const Neighbor& neighbor = neighbors_.find(use.neighbor)->second;
    const auto ifindex = interfaces_.at(use.neighbor.port).ifindex;
    if (!neighbor.configured && neighbor.has_mac && !neighbor.failed && ifindex != 0)
      kernel_.probe_neighbor(ifindex, use.neighbor.address, neighbor.mac);
  }
}

void Host::look_up(const IpAddress& destination, Watch& watch) {
  if (watch.looking) {
    watch.again = true;
    return;
  }
  watch.looking = true;
  kernel_.find_route(destination);
}

// Returns the source address for a destination. `chosen` is the source address that was used last.
// It is still used if it is configured but temporarily missing. `preferred` is returned if it is
// not an address of the port, because it is then specified by the route itself.
IpAddress Host::source_for(const HostInterfaces::Port& port, const IpAddress& preferred,
                           IpAddress& chosen) {
  if (!has(port.present, preferred)) return preferred;
  if (!has(port.present, chosen) && !has(port.wanted, chosen)) chosen = preferred;
  return has(port.present, chosen) ? chosen : preferred;
}

void Host::route_found(const IpAddress& destination, const RouteFact& route) {
  const auto at = watches_.find(destination);
  if (at == watches_.end() || !at->second.looking) return;
  Watch& watch = at->second;
  watch.looking = false;
  if (std::exchange(watch.again, false)) {
    look_up(destination, watch);
    return;
  }
  const RouteWay chosen{route.ifindex, route.gateway};
  std::vector<Use> uses;
  if (route.unicast)
    uses = uses_of(destination, route.ways.empty() ? std::span(&chosen, 1) : std::span(route.ways));
  auto port = interfaces_.port_of(route.ifindex);
  std::optional<IpAddress> source = route.source;
  if (port == kNoPort && source && !interfaces_.is_service(*source)) source.reset();
  // The kernel lacks a configured route if another router on this machine has set the same one.
  if (route.unicast && uses.empty()) {
    if (const OwnRoute* own = routes_.find(destination, route.prefix_length)) {
      uses = uses_of(destination, own->ways);
      source = own->source;
    }
  }
  if (port == kNoPort && !uses.empty()) port = uses.front().neighbor.port;
  if (port != kNoPort && !source) source = interfaces_.any_address(port, destination.family());
  if (uses.empty() || !source || source->family() != destination.family()) {
    // While interfaces are missing, the kernel finds no route to any destination. The lookup is
    // repeated when they are back.
    lookup_due_ = lookup_due_ || !ready();
    if (!ready()) return;
    uses.clear();
  } else if (interfaces_.is_service(*source)) {
    watch.source = *source;
  } else {
    watch.source = source_for(interfaces_.at(port), *source, watch.chosen);
  }
  set_uses(destination, watch, std::move(uses));
  if (const auto sender = std::exchange(watch.newcomer, std::nullopt))
    agent_registered(destination, *sender, true);
  // The listener may have called unwatch.
  if (const auto still = watches_.find(destination); still != watches_.end())
    evaluate(destination, still->second);
}

// Returns the next hops that are on ports, each once.
std::vector<Host::Use> Host::uses_of(const IpAddress& destination,
                                     std::span<const RouteWay> ways) const {
  std::vector<Use> uses;
  // For such an address, the kernel names the first link that it finds.
  if (is_ipv6_link_local(destination) && interfaces_.count() > 1) return uses;
  for (const RouteWay& way : ways) {
    const NeighborKey key{interfaces_.port_of(way.ifindex), way.gateway.value_or(destination)};
    if (key.port == kNoPort) continue;
    const auto known = std::ranges::find(uses, key, &Use::neighbor);
    if (known != uses.end()) {
      known->weight += way.weight;
    } else {
      uses.push_back({key, way.weight});
    }
  }
  return uses;
}

void Host::set_uses(const IpAddress& destination, Watch& watch, std::vector<Use> uses) {
  for (Use& use : uses) {
    const auto known = std::ranges::find(watch.uses, use.neighbor, &Use::neighbor);
    use.position = known != watch.uses.end() ? known->position : join(destination, use.neighbor);
  }
  for (const Use& old : std::exchange(watch.uses, std::move(uses)))
    if (std::ranges::find(watch.uses, old.neighbor, &Use::neighbor) == watch.uses.end()) leave(old);
}

// Returns the destination's position among the neighbour's users.
std::uint32_t Host::join(const IpAddress& destination, const NeighborKey& key) {
  Neighbor& neighbor = neighbors_[key];
  neighbor.users.push_back(destination);
  if (const auto mac = interfaces_.configured_mac(key.port, key.address)) {
    neighbor.configured = neighbor.has_mac = true;
    neighbor.failed = false;
    neighbor.mac = *mac;
  } else if (!neighbor.has_mac || neighbor.state == NeighborState::kNone) {
    ask(key, neighbor, kNsPerSecond);
  }
  return static_cast<std::uint32_t>(neighbor.users.size() - 1);
}

void Host::leave(const Use& use) {
  const auto at = neighbors_.find(use.neighbor);
  Neighbor& neighbor = at->second;
  neighbor.users[use.position] = neighbor.users.back();
  neighbor.users.pop_back();
  if (use.position < neighbor.users.size()) {
    auto& moved = watches_.find(neighbor.users[use.position])->second.uses;
    std::ranges::find(moved, use.neighbor, &Use::neighbor)->position = use.position;
  }
  if (neighbor.users.empty() && neighbor.state == NeighborState::kNone) neighbors_.erase(at);
}

NextHop Host::next_hop_of(const Watch& watch) const {
  if (watch.uses.empty()) return {.state = NextHop::State::kNoRoute};
  const auto way_of = [this](const Use& use) {
    const Neighbor& neighbor = neighbors_.find(use.neighbor)->second;
    const auto state = neighbor.failed    ? NextHop::State::kFailed
                       : neighbor.has_mac ? NextHop::State::kUp
                                          : NextHop::State::kResolving;
    return NextHop::Way{state, use.neighbor.port, neighbor.mac, use.neighbor.address, use.weight};
  };
  NextHop next{.source = watch.source};
  if (watch.uses.size() > 1) {
    for (const Use& use : watch.uses)
      next.ways.push_back(way_of(use));
    std::ranges::sort(next.ways, {}, [](const auto& way) { return std::tie(way.port, way.via); });
  }
  next.describe(next.ways.empty() ? way_of(watch.uses.front()) : next.ways.front());
  return next;
}

void Host::evaluate(const IpAddress& destination, Watch& watch) {
  const NextHop next = next_hop_of(watch);
  if (next == watch.told) return;
  watch.told = next;
  if (listener_ != nullptr) listener_->next_hop_changed(destination, next);
}

void Host::evaluate_users(const NeighborKey& key) {
  // A copy, because the listener may call watch and unwatch.
  const auto users = neighbors_[key].users;
  for (const auto& destination : users) {
    const auto at = watches_.find(destination);
    if (at != watches_.end() && !at->second.uses.empty()) evaluate(destination, at->second);
  }
}

void Host::address_claimed(const AddressClaim& claim) {
  if (!interfaces_.conflicts(claim) || !conflict_logs_.allow(now_ns_)) return;
  log(fmt::format("event=address_conflict interface={} address={} mac={} effect=\"agents lose "
                  "messages\" remedy=\"another machine uses this address of the router: change one "
                  "of them\"",
                  interfaces_.at(interfaces_.port_of(claim.ifindex)).interface,
                  to_string(claim.address), sluice::to_string(claim.mac)),
      true);
}

// ---- neighbours --------------------------------------------------------------------------------

void Host::neighbor_seen(const NeighborFact& fact) {
  const auto port = interfaces_.port_of(fact.ifindex);
  if (port == kNoPort) return;
  const NeighborKey key{port, fact.address};
  Neighbor& neighbor = neighbors_[key];
  neighbor.seen = true;
  neighbor.state = fact.state;
  if (fact.state == NeighborState::kNoArp || neighbor.configured) return;  // for example multicast
  if (fact.state == NeighborState::kFailed && now_ns_ < neighbor.trusted_until_ns)
    return ask(key, neighbor, kNsPerSecond);
  const bool before_failed = neighbor.failed;
  const bool before_mac = neighbor.has_mac;
  const MacAddress before = neighbor.mac;
  if (fact.state == NeighborState::kFailed) {
    if (!neighbor.failed) neighbor.attempts = 0;
    neighbor.failed = true;
    const std::uint64_t longest = neighbor.leads_to_others(key.address) ? 4 : 30;
    const auto pause = std::min<std::uint64_t>(2ULL << std::min(neighbor.attempts, 4u), longest);
    neighbor.ask_after_ns = now_ns_ + pause * kNsPerSecond;
    ++neighbor.attempts;
  } else if (fact.mac && fact.state != NeighborState::kIncomplete) {
    neighbor.failed = false;
    neighbor.attempts = 0;
    neighbor.has_mac = true;
    neighbor.mac = *fact.mac;
  }
  const bool changed =
      neighbor.failed != before_failed || neighbor.has_mac != before_mac || neighbor.mac != before;
  if (neighbor.users.empty() || !changed) return;
  log_neighbor(key, neighbor, before_failed, before_mac ? std::optional(before) : std::nullopt);
  const bool other_path = neighbor.failed != before_failed;
  evaluate_users(key);
  if (other_path) look_up_behind(key);
}

// Looks up the destinations behind a gateway again, because the kernel may now prefer a route whose
// gateway responds.
void Host::look_up_behind(const NeighborKey& gateway) {
  const auto known = neighbors_.find(gateway);
  if (known == neighbors_.end()) return;
  for (const auto& destination : known->second.users) {
    const auto at = watches_.find(destination);
    if (destination != gateway.address && at != watches_.end()) look_up(destination, at->second);
  }
}

// Logs a change of a neighbour. The number of lines is limited: a failed host causes one, a failed
// switch only a few, with the number of suppressed lines.
void Host::log_neighbor(const NeighborKey& key, const Neighbor& neighbor, bool was_failed,
                        const std::optional<MacAddress>& before) {
  if (!neighbor_logs_.allow(now_ns_)) return;
  const auto refused = neighbor_logs_.take_refused();
  const auto where =
      fmt::format("interface={} address={} destinations={}{}", interfaces_.at(key.port).interface,
                  to_string(key.address), neighbor.users.size(),
                  refused > 0 ? fmt::format(" suppressed={}", refused) : "");
  if (neighbor.failed) {
    log("event=neighbor_failed " + where, true);
  } else if (!before || was_failed) {
    log(fmt::format("event=neighbor_resolved mac={} {}", sluice::to_string(neighbor.mac), where));
  } else {
    log(fmt::format("event=neighbor_mac_changed from={} to={} {}", sluice::to_string(*before),
                    sluice::to_string(neighbor.mac), where));
  }
}

void Host::neighbor_gone(const NeighborFact& fact) {
  const auto port = interfaces_.port_of(fact.ifindex);
  if (port == kNoPort) return;
  const auto at = neighbors_.find({port, fact.address});
  if (at == neighbors_.end()) return;
  at->second.state = NeighborState::kNone;
  if (at->second.users.empty()) {
    neighbors_.erase(at);
    return;
  }
  // The kernel removes neighbours to which it sends no traffic itself. This neighbour is still in
  // use, so it is resolved again.
  if (!at->second.failed && !at->second.configured) ask(at->first, at->second, kNsPerSecond);
}

// Forgets the states of the neighbours behind a vanished interface, which the kernel removes
// without reporting each one. Their link addresses stay in use.
void Host::forget_states(std::uint16_t port) {
  for (auto& [key, neighbor] : neighbors_) {
    if (key.port == port) neighbor.state = NeighborState::kNone;
  }
}

// Call this when the port has a link again. Neighbours that failed while there was no link are used
// again at once, until the kernel reports that they really do not respond.
void Host::try_again(std::uint16_t port) {
  std::vector<NeighborKey> usable;
  for (auto& [key, neighbor] : neighbors_) {
    if (key.port != port) continue;
    neighbor.trusted_until_ns = now_ns_ + kTrustNs;
    if (!neighbor.failed) continue;
    neighbor.state = NeighborState::kNone;
    neighbor.attempts = 0;
    neighbor.ask_after_ns = 0;
    if (!neighbor.has_mac) continue;
    neighbor.failed = false;
    usable.push_back(key);
  }
  for (const auto& key : usable)
    evaluate_users(key);
}

void Host::agent_registered(const IpAddress& destination, const Sender& sender, bool is_new) {
  const auto at = watches_.find(destination);
  if (at == watches_.end()) return;
  if (is_new && at->second.looking) at->second.newcomer = sender;
  const auto key = find_sender(destination, at->second, sender);
  if (!key) return;
  Neighbor& neighbor = neighbors_.find(*key)->second;
  if (neighbor.failed && neighbor.state != NeighborState::kIncomplete) {
    neighbor.state = NeighborState::kIncomplete;  // one request serves all agents of the host
    ask(*key, neighbor, kNsPerSecond);
  }
  if (is_new) trust(*key, sender.mac);
}

// Returns the next hop of the destination from which a frame came: the host itself or a gateway.
std::optional<Host::NeighborKey> Host::find_sender(const IpAddress& destination, const Watch& watch,
                                                   const Sender& sender) const {
  for (const Use& use : watch.uses) {
    const NeighborKey& key = use.neighbor;
    if (key.port != sender.port) continue;
    if (key.address == destination || neighbors_.find(key)->second.mac == sender.mac) return key;
  }
  return std::nullopt;
}

// Discards a neighbour's failure, including one that the kernel is about to report: an ARP request
// from the neighbour does not end a round of probes. Link addresses are learned only from the
// kernel, so messages wait if `mac` is not the known one.
void Host::trust(const NeighborKey& key, const MacAddress& mac) {
  Neighbor& neighbor = neighbors_.find(key)->second;
  neighbor.trusted_until_ns = now_ns_ + kTrustNs;
  if (!std::exchange(neighbor.failed, false)) return;
  neighbor.ask_after_ns = 0;
  neighbor.has_mac = neighbor.has_mac && neighbor.mac == mac;
  if (neighbor.has_mac) log_neighbor(key, neighbor, true, mac);
  evaluate_users(key);
  look_up_behind(key);
}

void Host::for_each_neighbor(const std::function<void(const NeighborView&)>& visit) const {
  for (const auto& [key, neighbor] : neighbors_) {
    const auto state = neighbor.configured ? NeighborState::kPermanent : neighbor.state;
    visit({key.port, key.address, state, neighbor.has_mac && !neighbor.failed, neighbor.mac,
           neighbor.users.size()});
  }
}

std::vector<std::pair<std::uint16_t, IpAddress>> Host::failed_gateways() const {
  std::vector<std::pair<std::uint16_t, IpAddress>> failed;
  for (const auto& [key, neighbor] : neighbors_) {
    if (neighbor.failed && neighbor.leads_to_others(key.address))
      failed.emplace_back(key.port, key.address);
  }
  std::ranges::sort(failed);
  return failed;
}

void Host::ask(const NeighborKey& key, Neighbor& neighbor, std::uint64_t again_after_ns) {
  const auto ifindex = interfaces_.at(key.port).ifindex;
  if (ifindex == 0 || !asks_.allow(now_ns_)) return;
  neighbor.ask_after_ns = now_ns_ + again_after_ns;
  kernel_.ask_neighbor(ifindex, key.address);
}

void Host::keep_fresh(const NeighborKey& key, Neighbor& neighbor) {
  if (neighbor.users.empty() || neighbor.configured || now_ns_ < neighbor.ask_after_ns) return;
  const bool unconfirmed =
      neighbor.state == NeighborState::kNone || neighbor.state == NeighborState::kStale ||
      neighbor.state == NeighborState::kIncomplete || neighbor.state == NeighborState::kFailed;
  if (neighbor.failed || !neighbor.has_mac || unconfirmed) ask(key, neighbor, 2 * kNsPerSecond);
}

// ---- dumps and time ----------------------------------------------------------------------------

void Host::dump_begins(Dump what) {
  interfaces_.dump_begins(what);
  if (what != Dump::kNeighbors) return;
  for (auto& [key, neighbor] : neighbors_)
    neighbor.seen = false;
}

void Host::dump_ends(Dump what) {
  dumped_ |= static_cast<std::uint8_t>(1u << static_cast<unsigned>(what));
  interfaces_.dump_ends(what);
  if (what == Dump::kNeighbors) {
    for (auto at = neighbors_.begin(); at != neighbors_.end();) {
      auto& neighbor = at->second;
      if (!neighbor.seen) neighbor.state = NeighborState::kNone;
      at = neighbor.seen || !neighbor.users.empty() ? std::next(at) : neighbors_.erase(at);
    }
  }
  if (what != Dump::kOwnRoutes) lookup_due_ = true;
}

void Host::request_failed(const std::string& what, int error) {
  if (error == ENODEV || !failure_logs_.allow(now_ns_)) return;  // the interface was just removed
  const auto refused = failure_logs_.take_refused();
  // The kernel's neighbour table is full (see ip-sysctl).
  const auto* remedy = error == ENOBUFS && what == "ask-neighbor"
                           ? " remedy=\"raise net.ipv4.neigh.default.gc_thresh3 and "
                             "net.ipv6.neigh.default.gc_thresh3\""
                           : "";
  log(fmt::format("event=kernel_refused request=\"{}\" error=\"{}\"{}{}", what,
                  std::strerror(error), remedy,
                  refused > 0 ? fmt::format(" suppressed={}", refused) : ""),
      true);
}

void Host::tick(std::uint64_t now_ns) {
  now_ns_ = now_ns;
  interfaces_.announce(now_ns, listener_);
  if (interfaces_.take_changed()) {
    lookup_due_ = true;
    routes_.check_now();
  }
  if (dumped() && ready()) routes_.tick(now_ns);  // first, so that the lookups find these routes
  if (lookup_due_ && now_ns >= next_lookup_ns_ && dumped() && ready()) {
    lookup_due_ = false;
    next_lookup_ns_ = now_ns + kLookupPeriodNs;
    for (auto& [destination, watch] : watches_)
      look_up(destination, watch);
  }
  if (now_ns < next_upkeep_ns_) return;
  next_upkeep_ns_ = now_ns + kUpkeepPeriodNs;
  interfaces_.restore();
  for (auto& [key, neighbor] : neighbors_)
    keep_fresh(key, neighbor);
}

}  // namespace sluice::controlplane
