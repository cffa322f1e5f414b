#include "controlplane/routing/tables/next_hop_table.hpp"

#include <algorithm>
#include <bit>

#include "sluice/base/bit_set.hpp"
#include "sluice/wire/link_local.hpp"

namespace sluice::controlplane {

NextHopTable::NextHopTable(Programmer& programmer, NextHops& next_hops, Contacts& contacts,
                           std::vector<std::uint16_t> port_vlans)
    : programmer_(programmer),
      next_hops_(next_hops),
      contacts_(contacts),
      vlans_(std::move(port_vlans)) {}

std::uint32_t NextHopTable::acquire(const IpAddress& destination, const Probe& probe) {
  const auto [at, fresh] = by_address_.try_emplace(destination, 0);
  if (fresh) {
    at->second = hops_.allocate();
    hops_[at->second].destination = destination;
    count(hops_[at->second], +1);
    next_hops_.watch(destination);
  }
  ++hops_[at->second].users;
  if (probe.udp_port != 0) set_probe(at->second, probe);
  return at->second;
}

void NextHopTable::release(std::uint32_t number) {
  Hop& hop = hops_[number];
  if (--hop.users > 0) return;
  count(hop, -1);
  for (const auto& key : take_variants(number))
    programmer_.adjacencies().remove(key);
  if (hop.handle != kNoIndex) programmer_.adjacencies().remove(hop.key);
  next_hops_.unwatch(hop.destination);
  by_address_.erase(hop.destination);
  narrow_until_ns_.erase(number);
  hops_.release(number);
}

const Hop* NextHopTable::find(const IpAddress& destination) const {
  const auto at = by_address_.find(destination);
  return at == by_address_.end() ? nullptr : &hops_[at->second];
}

const Hop* find_hop(const NextHopTable& hops, const AdjacencyTable& adjacencies,
                    std::uint32_t handle) {
  const std::uint32_t first = adjacencies.first_of(handle);
  return adjacencies.is_valid(first) ? hops.find(adjacencies.key(first).destination) : nullptr;
}

std::size_t NextHopTable::memory_bytes() const {
  constexpr std::size_t kNodeBytes = 64;
  return hops_.memory_bytes() + by_address_.size() * kNodeBytes;
}

void NextHopTable::count(const Hop& hop, int sign) {
  const auto change = static_cast<std::uint32_t>(sign);
  counts_.hops += static_cast<std::size_t>(sign);
  if (hop.is_undecided()) counts_.undecided += change;
  if (hop.is_resolving()) counts_.resolving += change;
  if (hop.silent) counts_.silent += change;
}

// ---- changes in the kernel and of the ports ----------------------------------------------------

void NextHopTable::next_hop_changed(const IpAddress& destination, const NextHop& next_hop) {
  const auto at = by_address_.find(destination);
  if (at != by_address_.end()) settle(at->second, next_hop);
}

void NextHopTable::set_port_carrier(std::uint16_t port, bool up) {
  if (port_down_.size() <= port) port_down_.resize(port + 1u);
  if (port_down_[port] == !up) return;
  port_down_[port] = !up;
  for (std::uint32_t number = 0; number < hops_.end(); ++number) {
    const Hop& hop = hops_[number];
    if (hop.handle != kNoIndex && (ports_of(hop) >> port & 1) != 0) settle(number, hop.next);
  }
}

void NextHopTable::set_ports(std::vector<std::uint16_t> port_vlans,
                             const std::vector<std::uint16_t>& moved) {
  vlans_ = std::move(port_vlans);
  auto own = std::exchange(own_, {});
  own_.resize(vlans_.size());
  const auto down = std::exchange(port_down_, std::vector<bool>(vlans_.size()));
  for (std::uint16_t old = 0; old < moved.size(); ++old)
    if (moved[old] != old) programmer_.ports().forget(old);
  for (std::uint16_t old = 0; old < moved.size(); ++old) {
    const std::uint16_t port = moved[old];
    if (port == kNoPort) continue;
    if (old < down.size()) port_down_[port] = down[old];
    if (old >= own.size()) continue;
    own_[port] = std::move(own[old]);
    if (port == old) continue;
    for (const auto& [address, length] : own_[port]) [[maybe_unused]]
      const auto ok = programmer_.ports().add_address(port, address);
  }
  // The caller reports the next hops of ports that have moved. All others may have a new VLAN.
  for (std::uint32_t number = 0; number < hops_.end(); ++number) {
    Hop& hop = hops_[number];
    if (hop.handle == kNoIndex) continue;
    const auto stays = [&](std::size_t port) { return port < moved.size() && moved[port] == port; };
    bool all_stay = true;
    each_bit(ports_of(hop), [&](std::size_t port) { all_stay = all_stay && stays(port); });
    hop.key_is_stale = !stays(hop.key.port);
    if (all_stay && (hop.key_is_stale || hop.key.vlan != vlans_[hop.key.port]))
      settle(number, NextHop(hop.next));
  }
  // A new MTU of a port replaces those of its adjacencies in the dataplane.
  widen(UINT64_MAX);
}

std::size_t NextHopTable::set_spreading(bool possible) {
  const bool changes = std::exchange(spreads_, possible) != possible;
  std::size_t hosts = 0;
  for (std::uint32_t number = 0; number < hops_.end(); ++number) {
    const Hop& hop = hops_[number];
    if (hop.handle == kNoIndex) continue;
    hosts += hop.next.ways.empty() ? 0 : 1;
    if (changes && (hop.spread || !hop.next.ways.empty())) settle(number, hop.next);
  }
  return hosts;
}

// ---- the ways to a host ------------------------------------------------------------------------

AdjacencyState NextHopTable::state_of(NextHop::State state, std::uint16_t port) const {
  if (is_port_down(port)) return AdjacencyState::kDown;
  switch (state) {
    case NextHop::State::kUp:
      return AdjacencyState::kUp;
    case NextHop::State::kFailed:
      return AdjacencyState::kDown;
    default:
      return AdjacencyState::kUnresolved;
  }
}

// Returns a bit for each port whose ways count.
std::uint32_t NextHopTable::ports_of(const Hop& hop) const {
  std::uint32_t ports = 1U << hop.next.port % kMaxPorts;
  for (const NextHop::Way& way : hop.next.ways)
    ports |= 1U << way.port;
  return hop.in_cluster && (ports & cluster_ports_) != 0 ? ports & cluster_ports_ : ports;
}

// The best way is the first that is up or, without one, the first that may come up soon.
void NextHopTable::describe_best_way(Hop& hop) const {
  if (hop.next.ways.empty()) return;
  const std::uint32_t ports = ports_of(hop);
  const auto rank = [&](const NextHop::Way& way) {
    if ((ports >> way.port & 1) == 0) return 3;
    const AdjacencyState state = state_of(way.state, way.port);
    return state == AdjacencyState::kUp ? 0 : state == AdjacencyState::kUnresolved ? 1 : 2;
  };
  hop.next.describe(*std::ranges::min_element(hop.next.ways, {}, rank));
}

std::vector<link::Way> NextHopTable::usable_ways(const Hop& hop) const {
  const NextHop& next = hop.next;
  std::vector<NextHop::Way> ways = next.ways;
  if (ways.empty()) ways.push_back({next.state, next.port, next.mac, next.via});
  std::erase_if(ways, [&](const NextHop::Way& way) {
    return (hop.ports >> way.port & 1) == 0 || state_of(way.state, way.port) != AdjacencyState::kUp;
  });
  if (ways.size() > link::kMaxWays) {  // other hosts use the others
    const auto first = static_cast<std::ptrdiff_t>(IpAddressHash{}(hop.destination) % ways.size());
    std::ranges::rotate(ways, ways.begin() + first);
    ways.resize(link::kMaxWays);
  }
  std::uint64_t heaviest = UINT8_MAX;
  for (const NextHop::Way& way : ways)
    heaviest = std::max<std::uint64_t>(heaviest, way.weight);
  std::vector<link::Way> usable;
  for (const NextHop::Way& way : ways) {
    const auto weight =
        std::max<std::uint64_t>(std::uint64_t{way.weight} * UINT8_MAX / heaviest, 1);
    usable.push_back(
        {way.mac, static_cast<std::uint8_t>(way.port), static_cast<std::uint8_t>(weight)});
  }
  return usable;
}

// Returns what all adjacencies of the hop have in common.
AdjacencyValue NextHopTable::value_for(const Hop& hop, const IpAddress& source) const {
  AdjacencyValue value{.source = source,
                       .mac = hop.next.mac,
                       .state = state_of(hop.next.state, hop.next.port),
                       .mtu = hop.mtu};
  if (hop.spread) {
    value.ports = hop.ports;
    value.ways = usable_ways(hop);
  }
  return value;
}

// Updates the adjacency after the next hop or the state of its port has changed.
void NextHopTable::settle(std::uint32_t number, const NextHop& next) {
  Hop& hop = hops_[number];
  const Hop before = hop;
  const auto variants = take_variants(number);
  hop.next = next;
  describe_best_way(hop);
  if (hop.next.port != before.next.port || hop.next.via != before.next.via) hop.mtu = 0;
  if (std::exchange(hop.key_is_stale, false)) hop.spread = false;
  program(hop);
  count(before, -1);
  count(hop, +1);
  const bool moved = hop.handle != before.handle;
  for (const auto& changed : changed_)
    changed(number, before);
  // The callbacks have already added those additional adjacencies again that are still needed.
  // Delete the others.
  for (const auto& key : variants) {
    if (!variants_.contains({number, key.variant}) || moved) programmer_.adjacencies().remove(key);
  }
  if (moved && before.handle != kNoIndex) programmer_.adjacencies().remove(before.key);
}

void NextHopTable::program(Hop& hop) {
  const bool had_path = std::exchange(hop.handle, kNoIndex) != kNoIndex;
  const bool has_path =
      hop.next.state >= NextHop::State::kResolving && hop.next.port < vlans_.size();
  const bool was_spread = std::exchange(hop.spread, false);
  if (!has_path) {
    hop.silent = false;
    hop.flow_test = {};
    return;
  }
  hop.ports = spreads_ ? ports_of(hop) : 1U << hop.next.port;
  auto port = static_cast<std::uint16_t>(std::countr_zero(hop.ports));
  if (was_spread && spreads_) port = std::min(port, hop.key.port);
  hop.spread = spreads_ && (!hop.next.ways.empty() || port != hop.next.port);
  // The dataplane's report concerned the old adjacency, so it is discarded with that.
  hop.silent = hop.silent && had_path && hop.key.port == port;
  if (hop.key.port != port) hop.flow_test = {};
  hop.key = {port, vlans_[port], hop.destination};

  auto& adjacencies = programmer_.adjacencies();
  AdjacencyValue value = value_for(hop, source_for(hop, hop.contact));
  value.backup = adjacencies.is_valid(hop.backup) ? hop.backup : kNoIndex;
  value.probe_port = hop.probe_port;
  value.flows = hop.flows;
  value.flow_test = hop.flow_test;
  const bool unusable = hop.silent && value.state == AdjacencyState::kUp;
  hop.state = unusable ? AdjacencyState::kDown : value.state;
  const auto handle = adjacencies.set(hop.key, value);
  if (handle) {
    hop.handle = *handle;
  } else {
    programmer_.tell_problem(handle.error());
  }
}

// ---- narrow paths ------------------------------------------------------------------------------

bool NextHopTable::narrow(const NarrowPath& path, std::uint64_t now_ns) {
  const auto at = by_address_.find(path.destination);
  if (at == by_address_.end() || !owns(path.source)) return false;
  Hop& hop = hops_[at->second];
  if (hop.handle == kNoIndex || (hop.mtu != 0 && hop.mtu <= path.mtu)) return false;
  hop.mtu = path.mtu;
  narrow_until_ns_[at->second] = now_ns + kNarrowNs;
  settle(at->second, NextHop(hop.next));
  return true;
}

void NextHopTable::widen(std::uint64_t now_ns) {
  std::vector<std::uint32_t> due;
  for (const auto& [number, until_ns] : narrow_until_ns_)
    if (until_ns <= now_ns) due.push_back(number);
  for (const std::uint32_t number : due) {
    if (narrow_until_ns_.erase(number) == 0) continue;  // a callback has released it
    if (std::exchange(hops_[number].mtu, 0) != 0) settle(number, NextHop(hops_[number].next));
  }
}

// ---- links to routers --------------------------------------------------------------------------

void NextHopTable::set_cluster(std::uint32_t ports, const std::optional<IpAddress>& source) {
  if (ports == cluster_ports_ && source == cluster_source_) return;
  cluster_ports_ = ports;
  cluster_source_ = source;
  for (std::uint32_t number = 0; number < hops_.end(); ++number) {
    const Hop& hop = hops_[number];
    if (hop.handle != kNoIndex && hop.in_cluster) settle(number, hop.next);
  }
}

void NextHopTable::set_probe(std::uint32_t number, const Probe& probe) {
  Hop& hop = hops_[number];
  if (probe.in_cluster && !std::exchange(hop.in_cluster, true) && hop.handle != kNoIndex)
    settle(number, hop.next);
  if (hop.probe_port == probe.udp_port && hop.flows == probe.flows) return;
  hop.probe_port = probe.udp_port;
  hop.flows = probe.flows;
  if (hop.handle != kNoIndex) program(hop);
}

void NextHopTable::set_backup(std::uint32_t number, std::uint32_t handle) {
  Hop& hop = hops_[number];
  if (handle == hop.handle) handle = kNoIndex;
  if (std::exchange(hop.backup, handle) == handle || hop.handle == kNoIndex) return;
  // If the port has a new VLAN, set_ports() settles this hop next, which also programs it.
  if (hop.key.port < vlans_.size() && hop.key.vlan == vlans_[hop.key.port]) program(hop);
}

bool NextHopTable::set_silent(const IpAddress& destination, std::uint16_t port, bool silent) {
  const auto at = by_address_.find(destination);
  if (at == by_address_.end()) return false;
  Hop& hop = hops_[at->second];
  if (hop.handle == kNoIndex || hop.key.port != port || hop.silent == silent) return false;
  counts_.silent += silent ? 1 : UINT32_MAX;
  hop.silent = silent;
  settle(at->second, NextHop(hop.next));
  return true;
}

void NextHopTable::set_flow_test(const IpAddress& destination, std::uint16_t port,
                                 link::FlowTest result) {
  const std::uint32_t number = number_of(destination);
  if (number == kNoIndex) return;
  Hop& hop = hops_[number];
  if (hop.handle == kNoIndex || hop.key.port != port) return;
  if (std::exchange(hop.flow_test, result) != result) program(hop);
}

void NextHopTable::forget_flow_tests() {
  for (const auto& [address, number] : by_address_)
    set_flow_test(address, hops_[number].key.port, link::FlowTest::kUnknown);
}

// ---- source addresses --------------------------------------------------------------------------

bool NextHopTable::owns(const IpAddress& address) const {
  return std::ranges::any_of(own_, [&](const auto& port) {
    return std::ranges::find(port, address, &InterfaceAddress::address) != port.end();
  });
}

// Returns the source address of messages to agents at this hop. `contact` is the number of the
// router address at which they registered; 0: unknown. If the router does not have that address
// now, returns the address that the kernel has chosen.
IpAddress NextHopTable::source_for(const Hop& hop, std::uint16_t contact) const {
  const IpAddress address = contacts_.at(contact);
  if (contact != 0 && owns(address)) return address;
  if (hop.in_cluster && cluster_source_ && cluster_source_->family() == hop.destination.family())
    return *cluster_source_;
  return hop.next.source;
}

void NextHopTable::set_contact(std::uint32_t number, std::uint16_t contact) {
  Hop& hop = hops_[number];
  if (std::exchange(hop.contact, contact) == contact) return;
  if (hop.handle != kNoIndex) settle(number, hop.next);
}

std::uint32_t NextHopTable::handle_for(std::uint32_t number, std::uint16_t contact) {
  Hop& hop = hops_[number];
  if (contact == hop.contact) return hop.handle;
  hop.mixed = true;
  if (hop.handle == kNoIndex) return kNoIndex;
  const IpAddress source = source_for(hop, contact);
  const std::uint16_t variant = contacts_.number_of(source);
  if (variant == 0 || source == source_for(hop, hop.contact)) return hop.handle;
  const auto known = variants_.find({number, variant});
  if (known != variants_.end()) return known->second;
  AdjacencyKey key = hop.key;
  key.variant = variant;
  const auto handle = programmer_.adjacencies().set(key, value_for(hop, source));
  if (!handle) {
    programmer_.tell_problem(handle.error());
    return hop.handle;
  }
  variants_[{number, variant}] = *handle;
  return *handle;
}

// Forgets the additional adjacencies of a hop and returns their keys. The adjacencies themselves
// still exist afterwards.
std::vector<AdjacencyKey> NextHopTable::take_variants(std::uint32_t number) {
  std::vector<AdjacencyKey> keys;
  auto at = variants_.lower_bound({number, 0});
  while (at != variants_.end() && at->first.first == number) {
    keys.push_back(programmer_.adjacencies().key(at->second));
    at = variants_.erase(at);
  }
  return keys;
}

// ---- the router's own addresses ----------------------------------------------------------------

void NextHopTable::addresses_changed(std::uint16_t port,
                                     std::span<const InterfaceAddress> addresses) {
  if (own_.size() <= port) own_.resize(port + 1u);
  auto& known = own_[port];
  std::vector<InterfaceAddress> wanted(addresses.begin(), addresses.end());
  const auto has = [](const std::vector<InterfaceAddress>& in, const IpAddress& address) {
    return std::ranges::find(in, address, &InterfaceAddress::address) != in.end();
  };
  for (const auto& [address, length] : known) {
    if (!has(wanted, address)) programmer_.ports().remove_address(port, address);
  }
  // An address that the port had no room for before may have room now.
  for (const auto& [address, length] : wanted) {
    if (auto ok = programmer_.ports().add_address(port, address); !ok)
      programmer_.tell_problem(ok.error());
  }
  if (known == wanted) return;
  known = std::move(wanted);
  for (std::uint32_t number = 0; number < hops_.end(); ++number) {
    const Hop& hop = hops_[number];
    if (hop.handle == kNoIndex) continue;
    const IpAddress& source = programmer_.adjacencies().source(hop.handle);
    if (hop.mixed || source != source_for(hop, hop.contact)) settle(number, hop.next);
  }
}

Status NextHopTable::check_address(const IpAddress& address) const {
  const auto refuse = [&](std::string_view what) {
    return fail(ErrorCode::kInvalidArgument, to_string(address) + " is " + std::string(what) +
                                                 "; no agent or router can be reached there");
  };
  if (const auto why = why_no_host(address); !why.empty()) return refuse(why);
  if (is_ipv6_link_local(address) && vlans_.size() > 1) {
    return fail(ErrorCode::kInvalidArgument,
                to_string(address) +
                    " is a link-local address, which does not say which port leads to it; use "
                    "another address of the host");
  }
  for (const auto& port : own_) {
    for (const auto& own : port) {
      if (own.address == address) return refuse("this router's own address");
      if (is_broadcast_of(address, own.address, own.prefix_length)) {
        return refuse("the broadcast address of a network of this router");
      }
    }
  }
  return {};
}

}  // namespace sluice::controlplane
