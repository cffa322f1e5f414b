// Encodes and decodes rtnetlink messages with libmnl. Decoding checks every length, and skips
// messages that the router does not need. Any thread; no state.
#pragma once

#include <linux/netlink.h>

#include <cstdint>
#include <span>
#include <variant>
#include <vector>

#include "controlplane/routing/host/kernel.hpp"

namespace sluice::controlplane::netlink {

// Each function appends one request with the given sequence number.
using Buffer = std::vector<std::uint8_t>;
void put_dump(Buffer& to, std::uint32_t sequence, Dump what);
void put_probe_neighbor(Buffer& to, std::uint32_t sequence, std::uint32_t ifindex,
                        const IpAddress& address, const MacAddress& mac);
void put_ask_neighbor(Buffer& to, std::uint32_t sequence, std::uint32_t ifindex,
                      const IpAddress& address);
void put_set_up(Buffer& to, std::uint32_t sequence, std::uint32_t ifindex);
void put_address(Buffer& to, std::uint32_t sequence, std::uint32_t ifindex,
                 const InterfaceAddress& address);
void put_remove_address(Buffer& to, std::uint32_t sequence, std::uint32_t ifindex,
                        const InterfaceAddress& address);

struct InterfaceGone {
  std::uint32_t ifindex;
};
struct AddressGone {
  AddressFact address;
};
struct NeighborGone {
  NeighborFact neighbor;
};
struct RouteGone {};

// Holds monostate if the message is irrelevant or invalid.
using Parsed = std::variant<std::monostate, InterfaceFact, InterfaceGone, AddressFact, AddressGone,
                            NeighborFact, NeighborGone, RouteFact, RouteGone>;
Parsed parse(const nlmsghdr& message);

}  // namespace sluice::controlplane::netlink
