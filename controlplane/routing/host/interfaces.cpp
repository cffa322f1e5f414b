#include "controlplane/routing/host/interfaces.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "sluice/base/clock.hpp"
#include "sluice/route/limits.hpp"
#include "sluice/wire/link_local.hpp"

namespace sluice::controlplane {

namespace {
// When an interface appears or vanishes, other interfaces and addresses often change too. These
// changes are expected within this time.
constexpr std::uint64_t kSettleNs = 2 * kNsPerSecond;
constexpr std::uint64_t kRetryNs = 30 * kNsPerSecond;

// The remedy for the operator if the kernel refuses an address; empty if none is known.
std::string remedy_for(const std::string& interface, const IpAddress& address, int error) {
  if (error == EPERM) return "start the control plane with CAP_NET_ADMIN";
  if (address.is_v4()) return {};
  if (error == EACCES) {
    return fmt::format(
        "IPv6 is disabled: set sysctl net.ipv6.conf.all.disable_ipv6=0 and "
        "net.ipv6.conf.{}.disable_ipv6=0, or remove the address from ports[].addresses",
        interface);
  }
  if (error == EOPNOTSUPP || error == EAFNOSUPPORT) {
    return "the kernel has no IPv6: start it without ipv6.disable=1, or remove the address from "
           "ports[].addresses";
  }
  return {};
}

constexpr std::uint32_t kLoopbackIndex = 1;  // in every network namespace

bool can_serve(const IpAddress& address) {
  return why_no_host(address).empty() && !is_ipv6_link_local(address);
}

}  // namespace

HostInterfaces::HostInterfaces(Kernel& kernel, std::vector<HostPort> ports, OnPort on_gone,
                               OnPort on_link, std::function<bool()> are_ports_changing)
    : kernel_(kernel),
      on_gone_(std::move(on_gone)),
      on_link_(std::move(on_link)),
      are_ports_changing_(std::move(are_ports_changing)) {
  set_ports(std::move(ports));
}

std::vector<std::uint16_t> HostInterfaces::set_ports(std::vector<HostPort> ports) {
  std::vector<Port> before = std::exchange(ports_, std::vector<Port>(ports.size()));
  std::vector<std::uint16_t> moved(before.size(), kNoPort);
  port_by_ifindex_.clear();
  for (std::uint16_t number = 0; number < ports.size(); ++number) {
    HostPort& wanted = ports[number];
    Port& port = ports_[number];
    const auto known = std::ranges::find(before, wanted.interface, &Port::interface);
    if (known != before.end() && !wanted.interface.empty()) {
      moved[static_cast<std::size_t>(known - before.begin())] = number;
      port = std::move(*known);
      known->interface.clear();
    }
    port.interface = std::move(wanted.interface);
    port.neighbors = std::move(wanted.neighbors);
    port.is_local = wanted.is_local;
    port.own = {wanted.addresses.begin(), wanted.addresses.end()};
    if (port.ifindex != 0) port_by_ifindex_[port.ifindex] = number;
    want(port);
  }
  changed_ = changed_ || !moved.empty();
  return moved;
}

void HostInterfaces::want(Port& port) {
  const auto before = std::exchange(port.wanted, port.own);
  for (const IpAddress& address : services_)
    port.wanted.insert({address, static_cast<std::uint8_t>(address.is_v4() ? 32 : 128)});
  if (port.ifindex != 0 && port.wanted != before) reconfigure(port, before);
}

void HostInterfaces::set_services(std::vector<IpAddress> addresses) {
  if (std::exchange(services_, std::move(addresses)) == services_) return;
  changed_ = true;
  for (Port& port : ports_)
    want(port);
}

void HostInterfaces::set_loopback(std::set<InterfaceAddress> addresses) {
  if (std::exchange(loopback_, std::move(addresses)) == loopback_) return;
  for (Port& port : ports_)
    addresses_changed(port);
}

bool HostInterfaces::is_service(const IpAddress& address) const {
  return std::ranges::find(services_, address) != services_.end() ||
         std::ranges::find(loopback_, address, &InterfaceAddress::address) != loopback_.end();
}

std::optional<IpAddress> HostInterfaces::any_address(std::uint16_t port, Family family) const {
  std::optional<IpAddress> link_local;
  for (const auto* addresses : {&ports_[port].present, &loopback_}) {
    for (const auto& [address, length] : *addresses) {
      if (address.family() != family) continue;
      if (!is_ipv6_link_local(address)) return address;
      link_local = address;
    }
  }
  return link_local;
}

std::uint16_t HostInterfaces::find(const std::string& interface) const {
  const auto at = std::ranges::find(ports_, interface, &Port::interface);
  return at == ports_.end() ? kNoPort : static_cast<std::uint16_t>(at - ports_.begin());
}

std::vector<std::uint32_t> HostInterfaces::indexes() const {
  std::vector<std::uint32_t> all;
  for (const Port& port : ports_)
    if (port.ifindex != 0) all.push_back(port.ifindex);
  return all;
}

std::uint16_t HostInterfaces::port_of(std::uint32_t ifindex) const {
  const auto at = port_by_ifindex_.find(ifindex);
  return at == port_by_ifindex_.end() ? kNoPort : at->second;
}

std::optional<MacAddress> HostInterfaces::configured_mac(std::uint16_t port,
                                                         const IpAddress& neighbor) const {
  for (const auto& known : ports_[port].neighbors) {
    if (is_in(neighbor, known.hosts)) return known.mac;
  }
  return std::nullopt;
}

bool HostInterfaces::complete(const Port& port) {
  const auto is_settled = [&port](const InterfaceAddress& address) {
    return port.present.contains(address) || port.refused.contains(address);
  };
  return port.interface.empty() ||
         (port.ifindex != 0 && port.up && std::ranges::all_of(port.wanted, is_settled));
}

bool HostInterfaces::ready() const {
  if (std::ranges::all_of(ports_, complete)) return true;
  // Interfaces and addresses that are still missing after this time will probably not appear soon,
  // so continue without them.
  return any() && now_ns_ >= settled_ns_;
}

bool HostInterfaces::is_changing() const {
  return changed_ ||
         std::ranges::any_of(ports_, [](const Port& port) { return port.up && !complete(port); });
}

void HostInterfaces::add_entries(std::vector<KernelEntry>& entries) const {
  using enum KernelEntry::State;
  for (const Port& port : ports_) {
    for (const InterfaceAddress& address : port.wanted) {
      KernelEntry& entry = entries.emplace_back();
      entry.name = fmt::format("address {}/{} on {}", to_string(address.address),
                               address.prefix_length, port.interface);
      if (port.present.contains(address)) continue;
      entry.state = port.up ? kUnconfirmed : kWaitsForPort;
      const auto refusal = port.refused.find(address);
      if (refusal == port.refused.end()) continue;
      const std::string remedy = remedy_for(port.interface, address.address, refusal->second);
      entry.state = kRefused;
      entry.reason = std::strerror(refusal->second) + (remedy.empty() ? "" : " (" + remedy + ")");
    }
  }
}

void HostInterfaces::seen(const InterfaceFact& link) {
  const auto known = port_of(link.ifindex);
  if (known != kNoPort && ports_[known].interface != link.name) gone(link.ifindex);  // renamed
  const auto at = std::ranges::find(ports_, link.name, &Port::interface);
  if (at == ports_.end()) return;
  Port& port = *at;
  port.seen = true;
  if (port.ifindex != link.ifindex) {
    if (port.ifindex != 0) gone(port.ifindex);
    port.ifindex = link.ifindex;
    port.up = false;
    port_by_ifindex_[link.ifindex] = static_cast<std::uint16_t>(at - ports_.begin());
    settled_ns_ = now_ns_ + kSettleNs;
    log(fmt::format("event=host_interface_appeared interface={} ifindex={}", link.name,
                    link.ifindex));
    if (!link.up) kernel_.set_up(link.ifindex);
    configure(port);
    port.announce = port.announce || !loopback_.empty();
  }
  if (port.up != link.up) {
    port.up = link.up;
    settled_ns_ = now_ns_ + kSettleNs;
    changed_ = true;
  }
  port.mac = link.mac;
  if (port.carrier == link.carrier) return;
  port.carrier = link.carrier;
  changed_ = true;  // routes with several next hops may now use another one
  if (port.carrier) on_link_(port_by_ifindex_[link.ifindex]);
}

void HostInterfaces::gone(std::uint32_t ifindex) {
  const auto number = port_of(ifindex);
  if (number == kNoPort) return;
  Port& port = ports_[number];
  // When a port is removed, its interface disappears, too.
  log(fmt::format("event=host_interface_gone interface={} ifindex={}", port.interface, ifindex),
      !are_ports_changing_());
  port_by_ifindex_.erase(ifindex);
  settled_ns_ = now_ns_ + kSettleNs;
  port.ifindex = 0;
  port.up = false;
  port.carrier = false;
  port.restore = false;
  port.present.clear();
  port.left_over.clear();
  port.refused.clear();
  on_gone_(number);
}

// ---- addresses ---------------------------------------------------------------------------------

void HostInterfaces::configure(Port& port) {
  port.retry_ns = now_ns_ + kRetryNs;
  for (const auto& address : port.wanted) {
    if (!port.present.contains(address)) kernel_.add_address(port.ifindex, address);
  }
}

// Removes addresses that are no longer configured, and sets the others again, because the kernel
// can also remove other addresses of the same network.
void HostInterfaces::reconfigure(Port& port, const std::set<InterfaceAddress>& before) {
  for (const auto& address : before)
    if (!port.wanted.contains(address)) kernel_.remove_address(port.ifindex, address);
  for (const auto& address : port.wanted)
    kernel_.add_address(port.ifindex, address);
  port.refused.clear();
  port.retry_ns = now_ns_ + kRetryNs;
}

void HostInterfaces::remove_left_over(Port& port) {
  std::erase_if(port.left_over, [&](const InterfaceAddress& address) {
    return !port.present.contains(address) || port.wanted.contains(address);
  });
  if (port.left_over.empty()) return;
  for (const auto& [address, length] : port.left_over) {
    log(
        fmt::format("event=address_removed interface={} address={}/{} reason=\"it is no longer "
                    "configured\"",
                    port.interface, to_string(address), length));
  }
  reconfigure(port, std::exchange(port.left_over, {}));
}

void HostInterfaces::address_seen(const AddressFact& fact) {
  if (fact.ifindex == kLoopbackIndex && can_serve(fact.address.address)) {
    seen_loopback_.insert(fact.address);
    auto addresses = loopback_;
    addresses.insert(fact.address);
    return set_loopback(std::move(addresses));
  }
  const auto number = port_of(fact.ifindex);
  if (number == kNoPort) return;
  Port& port = ports_[number];
  port.seen_addresses.insert(fact.address);
  port.refused.erase(fact.address);
  const bool is_subnet = fact.address.prefix_length < (fact.address.address.is_v4() ? 32 : 128);
  if (fact.is_own && !port.wanted.contains(fact.address) && !(port.is_local && is_subnet))
    port.left_over.insert(fact.address);
  // The kernel has accepted an address, so it may now accept the others, too, for example because
  // IPv6 was enabled again.
  if (!port.refused.empty()) port.retry_ns = 0;
  if (port.present.insert(fact.address).second) addresses_changed(port);
}

void HostInterfaces::address_gone(const AddressFact& fact) {
  if (fact.ifindex == kLoopbackIndex) {
    auto addresses = loopback_;
    addresses.erase(fact.address);
    return set_loopback(std::move(addresses));
  }
  const auto number = port_of(fact.ifindex);
  if (number == kNoPort || ports_[number].present.erase(fact.address) == 0) return;
  Port& port = ports_[number];
  port.restore = port.restore || port.wanted.contains(fact.address);
  addresses_changed(port);
}

void HostInterfaces::address_refused(const AddressFact& fact, int error) {
  const auto number = port_of(fact.ifindex);
  if (number == kNoPort || error == ENODEV) return;  // the interface was just removed
  Port& port = ports_[number];
  changed_ = true;
  const auto [known, fresh] = port.refused.try_emplace(fact.address, error);
  if (!fresh && std::exchange(known->second, error) == error) return;
  const std::string remedy = remedy_for(port.interface, fact.address.address, error);
  log(fmt::format("event=kernel_refused request=\"add-address interface={} address={}/{}\" "
                  "error=\"{}\"{}",
                  port.interface, to_string(fact.address.address), fact.address.prefix_length,
                  std::strerror(error),
                  remedy.empty() ? "" : fmt::format(" remedy=\"{}\"", remedy)),
      true);
}

// Checks only configured addresses, because other addresses may be virtual ones, which move between
// machines.
bool HostInterfaces::conflicts(const AddressClaim& claim) const {
  const auto number = port_of(claim.ifindex);
  if (number == kNoPort || claim.mac == ports_[number].mac) return false;
  // Two ports on one network hear each other use a service address.
  if (is_service(claim.address) && std::ranges::find(ports_, claim.mac, &Port::mac) != ports_.end())
    return false;
  return std::ranges::find(ports_[number].wanted, claim.address, &InterfaceAddress::address) !=
         ports_[number].wanted.end();
}

// Notes that the addresses have changed. announce() reports them once they are complete, so that
// the listener does not see them one by one.
void HostInterfaces::addresses_changed(Port& port) {
  changed_ = true;
  port.announce = true;
}

// The port's own addresses come first, so that a machine with many on lo does not displace them.
std::vector<InterfaceAddress> HostInterfaces::accepted_on(const Port& port) {
  std::vector<InterfaceAddress> all(port.present.begin(), port.present.end());
  for (const auto& [address, length] : loopback_) {
    if (std::ranges::find(all, address, &InterfaceAddress::address) != all.end()) continue;
    if (all.size() >= kMaxLocalAddressesPerPort) {
      log(fmt::format("event=service_address_unused interface={} address={} reason=\"a port takes "
                      "{} addresses, including those of lo\"",
                      port.interface, to_string(address), kMaxLocalAddressesPerPort),
          true);
      break;
    }
    all.push_back({address, static_cast<std::uint8_t>(address.is_v4() ? 32 : 128)});
  }
  return all;
}

void HostInterfaces::announce(std::uint64_t now_ns, NextHopListener* listener) {
  now_ns_ = now_ns;
  for (std::uint16_t number = 0; number < ports_.size(); ++number) {
    Port& port = ports_[number];
    remove_left_over(port);
    if (!port.announce || port.ifindex == 0) continue;
    if (!complete(port) && now_ns < settled_ns_) continue;
    port.announce = false;
    if (listener != nullptr) listener->addresses_changed(number, accepted_on(port));
  }
}

// Adds configured addresses that are missing from interfaces that are up. The kernel removes the
// IPv6 addresses of an interface that is set down, and does not restore them when the interface is
// up again.
void HostInterfaces::restore() {
  for (Port& port : ports_) {
    if (port.ifindex == 0 || !port.up) continue;
    const bool missing = !std::ranges::includes(port.present, port.wanted);
    if (!missing || (!port.restore && now_ns_ < port.retry_ns)) continue;
    const bool removed = std::exchange(port.restore, false);
    for (const auto& address : port.wanted) {
      if (!removed || port.present.contains(address) || port.refused.contains(address)) continue;
      log(fmt::format("event=address_restored interface={} address={}/{} reason=\"the configured "
                      "address was removed from the interface\"",
                      port.interface, to_string(address.address), address.prefix_length),
          true);
    }
    configure(port);
  }
}

void HostInterfaces::retry_refused() {
  for (Port& port : ports_) {
    if (port.refused.empty()) continue;
    port.refused.clear();
    configure(port);
  }
}

// ---- dumps -------------------------------------------------------------------------------------

void HostInterfaces::dump_begins(Dump what) {
  if (what == Dump::kAddresses) seen_loopback_.clear();
  for (Port& port : ports_) {
    if (what == Dump::kLinks) port.seen = false;
    if (what == Dump::kAddresses) port.seen_addresses.clear();
  }
}

void HostInterfaces::dump_ends(Dump what) {
  if (what == Dump::kAddresses) set_loopback(seen_loopback_);
  for (Port& port : ports_) {
    if (what == Dump::kLinks && port.ifindex != 0 && !port.seen) gone(port.ifindex);
    if (what != Dump::kAddresses || port.present == port.seen_addresses) continue;
    port.present = port.seen_addresses;
    addresses_changed(port);
  }
}

}  // namespace sluice::controlplane
