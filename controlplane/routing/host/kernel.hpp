// The interface between the host module and the kernel: requests to the kernel and its reports. It
// separates the logic from netlink, so that tests can replace the kernel. Control thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/routing/host/next_hop.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::controlplane {

struct InterfaceFact {
  std::uint32_t ifindex = 0;
  std::string name;
  bool up = false;      // administratively
  bool carrier = true;  // false: the port has no link, or the dataplane does not run
  MacAddress mac{};
};

struct AddressFact {
  std::uint32_t ifindex = 0;
  InterfaceAddress address;
  bool is_own = false;  // a control plane has set it; Linux keeps that mark since 5.18
};

// An ARP message has shown that a host at this interface uses the address.
struct AddressClaim {
  std::uint32_t ifindex = 0;
  IpAddress address;
  MacAddress mac{};
};

// States of a neighbour as in the kernel (NUD_* of linux/neighbour.h).
enum class NeighborState : std::uint16_t {
  kNone = 0x00,
  kIncomplete = 0x01,
  kReachable = 0x02,
  kStale = 0x04,
  kDelay = 0x08,
  kProbe = 0x10,
  kFailed = 0x20,
  kNoArp = 0x40,
  kPermanent = 0x80,
};

struct NeighborFact {
  std::uint32_t ifindex = 0;
  IpAddress address;
  NeighborState state = NeighborState::kNone;
  std::optional<MacAddress> mac;
};

// One next hop of a route.
struct RouteWay {
  std::uint32_t ifindex = 0;
  std::optional<IpAddress> gateway;
  std::uint32_t weight = 1;
  bool on_link = false;  // the gateway is a neighbour, although it is in no subnet of the interface

  friend bool operator==(const RouteWay&, const RouteWay&) = default;
  friend auto operator<=>(const RouteWay&, const RouteWay&) = default;
};

// The path that the kernel would take to one destination. If that leads through no port, its best
// one that does (route_search.hpp).
struct RouteFact {
  std::uint32_t ifindex = 0;  // 0: there is no route
  // False if the route is local, broadcast, unreachable or the like, or needs a header that the
  // router does not write (MPLS, segment routing, tunnels).
  bool unicast = false;
  std::optional<IpAddress> gateway;  // of either family: IPv4 can be routed via an IPv6 next hop
  std::optional<IpAddress> source;
  // These may be unknown for a neighbour on a port: all next hops of the route that the router can
  // follow, and the length of its prefix.
  std::vector<RouteWay> ways = {};
  std::uint8_t prefix_length = 128;
};

// A route that the router keeps in the kernel's main table. Protocol and metric mark it as the
// router's. The metric is above those of routing daemons and DHCP, so their routes come first. Its
// addresses have the same protocol.
inline constexpr std::uint8_t kOwnRouteProtocol = 76;
inline constexpr std::uint32_t kOwnRouteMetric = 7600;
struct OwnRoute {
  InterfaceAddress to;
  std::vector<RouteWay> ways;  // in order
  std::optional<IpAddress> source;

  friend bool operator==(const OwnRoute&, const OwnRoute&) = default;
};

enum class Dump : std::uint8_t { kLinks, kAddresses, kNeighbors, kOwnRoutes, kNextHopObjects };

class KernelListener {
 public:
  virtual ~KernelListener() = default;
  virtual std::vector<std::uint32_t> port_interfaces() const = 0;  // their indexes
  virtual void interface_seen(const InterfaceFact& link) = 0;
  virtual void interface_gone(std::uint32_t ifindex) = 0;
  virtual void address_seen(const AddressFact& address) = 0;
  virtual void address_gone(const AddressFact& address) = 0;
  virtual void neighbor_seen(const NeighborFact& neighbor) = 0;
  virtual void neighbor_gone(const NeighborFact& neighbor) = 0;
  virtual void routes_changed() = 0;
  virtual void route_found(const IpAddress& destination, const RouteFact& route) = 0;
  virtual void own_route_seen(const OwnRoute& route) = 0;  // after Kernel::read_own_routes()
  // A dump reports all existing objects of one kind between these two calls.
  virtual void dump_begins(Dump what) = 0;
  virtual void dump_ends(Dump what) = 0;
  // The kernel refused to set this address.
  virtual void address_refused(const AddressFact& address, int error) = 0;
  // The kernel answered Kernel::add_route(). `error` is 0 if it has the route.
  virtual void route_answered(const OwnRoute& /*route*/, int /*error*/) {}
  // The kernel refused a request that no other callback covers; `what` describes the request for
  // the log.
  virtual void request_failed(const std::string& what, int error) = 0;
};

class Kernel {
 public:
  virtual ~Kernel() = default;
  virtual void find_route(const IpAddress& destination) = 0;
  // Makes the kernel resolve or confirm a neighbour's link address, as if it had to send a packet
  // there.
  virtual void ask_neighbor(std::uint32_t ifindex, const IpAddress& address) = 0;
  // Makes the kernel verify a neighbour entry that it considers valid, by probing the neighbour
  // several times.
  virtual void probe_neighbor(std::uint32_t ifindex, const IpAddress& address,
                              const MacAddress& mac) = 0;
  virtual void set_up(std::uint32_t ifindex) = 0;
  virtual void add_address(std::uint32_t ifindex, const InterfaceAddress& address) = 0;
  virtual void remove_address(std::uint32_t ifindex, const InterfaceAddress& address) = 0;
  // A route of the router's own is replaced in one step. That of anybody else is never touched.
  virtual void add_route(const OwnRoute& route) = 0;
  virtual void remove_route(const InterfaceAddress& to) = 0;
  virtual void read_own_routes() = 0;
  // Makes the kernel report everything again, because the router uses more interfaces than before.
  virtual void read_again() = 0;
  // Whether the kernel has yet to answer a request to change an interface, address or route.
  virtual bool is_changing() const { return false; }
};

}  // namespace sluice::controlplane
