// The host interfaces of the router's ports and their addresses. Configured addresses are set on an
// interface whenever it appears, and again when another program removes them. Those that an earlier
// process has set are removed unless they are still configured. Used by Host only, which passes the
// kernel's reports and the time. A service address belongs to no port: a configured one is set on
// every host interface, and those of lo are reported with every port's.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/routing/host/kernel.hpp"
#include "controlplane/routing/host/kernel_entry.hpp"
#include "controlplane/routing/host/next_hop.hpp"

namespace sluice::controlplane {

// Hosts whose link address is configured.
struct KnownNeighbors {
  InterfaceAddress hosts;
  MacAddress mac;
};

struct HostPort {
  std::string interface;                    // empty: no port has this index
  std::vector<InterfaceAddress> addresses;  // configured
  std::vector<KnownNeighbors> neighbors = {};
  // The dataplane goes on using the subnet that it has started with, whatever the file says now.
  bool is_local = false;
};

class HostInterfaces {
 public:
  static constexpr std::uint16_t kNoPort = 0xffff;

  struct Port {
    std::string interface;
    std::set<InterfaceAddress> own;     // configured for this port
    std::set<InterfaceAddress> wanted;  // these and the configured service addresses
    std::set<InterfaceAddress> present;
    std::vector<KnownNeighbors> neighbors;
    bool is_local = false;
    std::uint32_t ifindex = 0;  // 0: the interface does not exist
    bool up = false;
    bool carrier = false;
    MacAddress mac{};
    bool seen = false;      // found in the current dump
    bool announce = false;  // the addresses changed and the listener must be told
    bool restore = false;   // another program removed a configured address
    std::set<InterfaceAddress> seen_addresses;
    std::set<InterfaceAddress> left_over;     // of an earlier process, and no longer wanted
    std::map<InterfaceAddress, int> refused;  // by the kernel, with its last error
    std::uint64_t retry_ns = 0;               // time to set missing addresses again
  };

  // `on_gone` is called with the port whose interface has disappeared, `on_link` with a port that
  // has a link again.
  using OnPort = std::function<void(std::uint16_t)>;
  HostInterfaces(Kernel& kernel, std::vector<HostPort> ports, OnPort on_gone, OnPort on_link,
                 std::function<bool()> are_ports_changing);
  void on_log(std::function<void(const std::string&, bool)> log) { log_ = std::move(log); }

  // Replaces the ports. A port whose interface is already known keeps the interface's state.
  // Returns a table from old to new index; kNoPort: the port was removed.
  std::vector<std::uint16_t> set_ports(std::vector<HostPort> ports);

  void set_services(std::vector<IpAddress> addresses);
  const std::vector<IpAddress>& services() const { return services_; }  // the configured ones
  bool is_service(const IpAddress& address) const;
  // Returns an address for messages through the port if the kernel names none.
  std::optional<IpAddress> any_address(std::uint16_t port, Family family) const;

  std::size_t count() const { return ports_.size(); }
  std::vector<std::uint32_t> indexes() const;  // of the interfaces that exist
  std::uint16_t port_of(std::uint32_t ifindex) const;
  std::uint16_t find(const std::string& interface) const;  // kNoPort: no port has it
  const Port& at(std::uint16_t port) const { return ports_[port]; }
  // Returns the configured link address of a neighbour.
  std::optional<MacAddress> configured_mac(std::uint16_t port, const IpAddress& neighbor) const;
  bool any() const { return !port_by_ifindex_.empty(); }
  // Whether all interfaces exist, are up and have their addresses (except those that the kernel
  // refused), or the time to wait for them is over.
  bool ready() const;
  // Whether an interface that is up still waits for a configured address, or has a change that
  // take_changed() has not returned yet.
  bool is_changing() const;
  void add_entries(std::vector<KernelEntry>& entries) const;  // of the configured addresses
  // Returns whether routes may have changed since the last call.
  bool take_changed() { return std::exchange(changed_, false); }

  void seen(const InterfaceFact& link);
  void gone(std::uint32_t ifindex);
  void address_seen(const AddressFact& fact);
  void address_gone(const AddressFact& fact);
  void address_refused(const AddressFact& fact, int error);
  // Whether another host uses a configured address of the port to which it is connected.
  bool conflicts(const AddressClaim& claim) const;
  void dump_begins(Dump what);
  void dump_ends(Dump what);

  // Reports the changed addresses of ports, once each port has all its addresses.
  void announce(std::uint64_t now_ns, NextHopListener* listener);
  // Restores configured addresses that another program removed, and tries again to set those that
  // the kernel refused. Call this periodically and not at once, so that two programs that disagree
  // about an address do not keep each other busy.
  void restore();
  // Asks the kernel at once for the addresses that it has refused, and forgets its earlier answers.
  void retry_refused();

 private:
  static bool complete(const Port& port);
  void want(Port& port);
  void set_loopback(std::set<InterfaceAddress> addresses);
  std::vector<InterfaceAddress> accepted_on(const Port& port);
  void configure(Port& port);
  void reconfigure(Port& port, const std::set<InterfaceAddress>& before);
  void remove_left_over(Port& port);
  void addresses_changed(Port& port);
  void log(const std::string& line, bool warn = false) {
    if (log_) log_(line, warn);
  }

  Kernel& kernel_;
  std::vector<Port> ports_;
  std::unordered_map<std::uint32_t, std::uint16_t> port_by_ifindex_;
  std::vector<IpAddress> services_;
  std::set<InterfaceAddress> loopback_;
  std::set<InterfaceAddress> seen_loopback_;  // in the current dump
  OnPort on_gone_;
  OnPort on_link_;
  std::function<bool()> are_ports_changing_;
  std::function<void(const std::string&, bool)> log_;
  bool changed_ = false;
  std::uint64_t now_ns_ = 0;
  std::uint64_t settled_ns_ = 0;
};

}  // namespace sluice::controlplane
