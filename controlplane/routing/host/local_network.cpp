#include "controlplane/routing/host/local_network.hpp"

#include <asio/post.hpp>

#include <algorithm>
#include <utility>

#include "sluice/agent/local_port.hpp"

namespace sluice::controlplane {

void LocalNetwork::start(KernelListener& listener) {
  listener_ = &listener;
  read_again();
}

void LocalNetwork::later(std::function<void()> answer) {
  asio::post(io_, std::move(answer));
}

void LocalNetwork::read_again() {
  later([this] {
    follow_ports();
    listener_->dump_begins(Dump::kLinks);
    for (const auto& [index, interface] : interfaces_)
      listener_->interface_seen({.ifindex = index, .name = interface.name, .up = true});
    listener_->dump_ends(Dump::kLinks);
    listener_->dump_begins(Dump::kAddresses);
    for (const auto& [index, interface] : interfaces_)
      for (const InterfaceAddress& address : interface.addresses)
        listener_->address_seen({index, address});
    listener_->dump_ends(Dump::kAddresses);
    // It keeps no neighbours; those that are in use are asked for again.
    listener_->dump_begins(Dump::kNeighbors);
    listener_->dump_ends(Dump::kNeighbors);
  });
}

void LocalNetwork::follow_ports() {
  std::vector<std::string> names = names_();
  std::erase(names, "");
  std::erase_if(interfaces_,
                [&](const auto& known) { return std::erase(names, known.second.name) == 0; });
  for (std::string& name : names)
    interfaces_[++last_index_].name = std::move(name);
}

void LocalNetwork::add_address(std::uint32_t ifindex, const InterfaceAddress& address) {
  later([this, ifindex, address] {
    const auto at = interfaces_.find(ifindex);
    if (at != interfaces_.end() && at->second.addresses.insert(address).second)
      listener_->address_seen({ifindex, address});
  });
}

void LocalNetwork::remove_address(std::uint32_t ifindex, const InterfaceAddress& address) {
  later([this, ifindex, address] {
    const auto at = interfaces_.find(ifindex);
    if (at != interfaces_.end() && at->second.addresses.erase(address) != 0)
      listener_->address_gone({ifindex, address});
  });
}

void LocalNetwork::find_route(const IpAddress& destination) {
  later([this, destination] { listener_->route_found(destination, route_to(destination)); });
}

// The longest prefix decides.
RouteFact LocalNetwork::route_to(const IpAddress& destination) const {
  RouteFact route;
  int longest = -1;
  for (const auto& [index, interface] : interfaces_) {
    for (const InterfaceAddress& own : interface.addresses) {
      if (own.address == destination) return {};
      if (!is_in(destination, own) || own.prefix_length <= longest) continue;
      longest = own.prefix_length;
      route = {.ifindex = index, .unicast = true, .source = own.address};
    }
  }
  return route;
}

void LocalNetwork::ask_neighbor(std::uint32_t ifindex, const IpAddress& address) {
  later([this, ifindex, address] { listener_->neighbor_seen(neighbor(ifindex, address)); });
}

NeighborFact LocalNetwork::neighbor(std::uint32_t ifindex, const IpAddress& address) const {
  NeighborFact fact{.ifindex = ifindex, .address = address, .state = NeighborState::kFailed};
  const auto at = interfaces_.find(ifindex);
  if (at == interfaces_.end() || !address.is_v4()) return fact;
  for (const InterfaceAddress& own : at->second.addresses) {
    if (!is_in(address, own)) continue;
    const std::uint32_t number = address.v4_part().get() - own.address.v4_part().get() - 1;
    if (number > UINT8_MAX) continue;
    MacAddress mac = agent::kFirstProgramMac;
    mac.back() = static_cast<std::uint8_t>(number);
    return {ifindex, address, NeighborState::kPermanent, mac};
  }
  return fact;
}

}  // namespace sluice::controlplane
