// The router's view of its host: the host interfaces of its ports, and the next hops and link
// addresses of every watched destination. The source address for a destination stays the same as
// long as the port has this address, even if the kernel later prefers another one, because
// neighbours know the router by it. Neighbours in use are refreshed, because the kernel does not
// see the traffic; neighbours that do not respond are probed again, less and less often. While the
// host interfaces are missing (they exist only while the dataplane runs), the last known next hops
// are kept, so that a restarted dataplane forwards at once. Control thread only; no clock of its
// own: tick() passes the time.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/routing/host/interfaces.hpp"
#include "controlplane/routing/host/kernel.hpp"
#include "controlplane/routing/host/next_hop.hpp"
#include "controlplane/routing/host/static_routes.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/rate_limit.hpp"

namespace sluice::controlplane {

class Host final : public NextHops, public KernelListener {
 public:
  static constexpr std::uint16_t kNoPort = HostInterfaces::kNoPort;

  // While `are_ports_changing` returns true, an interface that disappears is no cause for a
  // warning.
  Host(
      Kernel& kernel, std::vector<HostPort> ports,
      std::function<bool()> are_ports_changing = [] { return false; });
  Host(const Host&) = delete;
  Host& operator=(const Host&) = delete;

  void set_listener(NextHopListener& listener) { listener_ = &listener; }
  // Receives log lines (event=... key=value). `warn` is true for warnings.
  void on_log(std::function<void(const std::string&, bool warn)> log) {
    interfaces_.on_log(log);
    log_ = std::move(log);
  }
  void tick(std::uint64_t now_ns);
  // Replaces the ports; their position is their index. `renumbered` is called with a table from old
  // to new index (kNoPort: the port was removed) before the listener is notified of changes.
  using Renumbered = std::function<void(const std::vector<std::uint16_t>& moved)>;
  void set_ports(std::vector<HostPort> ports, const Renumbered& renumbered);

  // Replaces the configured service addresses and routes.
  void set_routing(std::vector<IpAddress> services, std::vector<ConfiguredWay> routes);
  // Whether the address belongs to no port: it is configured as such, or on lo.
  bool is_service(const IpAddress& address) const { return interfaces_.is_service(address); }

  // Whether the kernel's links, addresses and neighbours have all been read at least once.
  bool dumped() const { return (dumped_ & kAllDumps) == kAllDumps; }
  // Whether the interface of at least one port exists.
  bool has_interfaces() const { return interfaces_.any(); }
  bool ready() const { return interfaces_.ready(); }
  // Whether configured addresses or routes are still on their way to the kernel.
  bool is_changing() const {
    return has_interfaces() &&
           (kernel_.is_changing() || interfaces_.is_changing() || routes_.is_due());
  }
  // Asks the kernel again for what it has refused, because the cause may be gone.
  void retry_refused() {
    interfaces_.retry_refused();
    routes_.check_now();
  }
  // Returns the configured addresses and routes, with an entry for each next hop.
  std::vector<KernelEntry> kernel_entries() const {
    std::vector<KernelEntry> entries;
    interfaces_.add_entries(entries);
    routes_.add_entries(entries);
    return entries;
  }
  // One more than the highest index of a port.
  std::size_t port_count() const { return interfaces_.count(); }
  // The index of the port with this host interface.
  std::uint16_t find_port(const std::string& interface) const {
    return interfaces_.find(interface);
  }
  // Returns the name of the port's host interface; empty: no port has this index.
  const std::string& interface(std::uint16_t port) const { return interfaces_.at(port).interface; }
  std::uint32_t ifindex(std::uint16_t port) const { return interfaces_.at(port).ifindex; }
  bool is_up(std::uint16_t port) const { return interfaces_.at(port).up; }
  const std::set<InterfaceAddress>& addresses(std::uint16_t port) const {
    return interfaces_.at(port).present;
  }

  struct NeighborView {
    std::uint16_t port;
    IpAddress address;
    NeighborState state;
    bool has_mac;
    MacAddress mac;
    std::size_t users;  // destinations reached through it
  };
  void for_each_neighbor(const std::function<void(const NeighborView&)>& visit) const;
  // The neighbours that do not respond although others are reached through them, and their ports.
  std::vector<std::pair<std::uint16_t, IpAddress>> failed_gateways() const;

  // Call this when a host at this interface uses the address: logs a warning if it is also an
  // address of the router.
  void address_claimed(const AddressClaim& claim);

  // The port and the source MAC address of the frame that carried an accepted registration.
  struct Sender {
    std::uint16_t port = kNoPort;
    MacAddress mac{};
  };
  // Call this when an agent at a watched destination has registered. A new agent overrules the
  // probes that its neighbour has missed so far. A renewal only has a failed neighbour probed at
  // once, because a host that can send but not receive renews forever.
  void agent_registered(const IpAddress& destination, const Sender& sender, bool is_new);

  // These functions implement the interface NextHops, which describes them.
  void watch(const IpAddress& destination) override;
  void unwatch(const IpAddress& destination) override;
  void verify(const IpAddress& destination) override;
  // These functions implement the interface KernelListener, which describes them.
  std::vector<std::uint32_t> port_interfaces() const override { return interfaces_.indexes(); }
  void interface_seen(const InterfaceFact& link) override { interfaces_.seen(link); }
  void interface_gone(std::uint32_t ifindex) override { interfaces_.gone(ifindex); }
  void address_seen(const AddressFact& fact) override { interfaces_.address_seen(fact); }
  void address_gone(const AddressFact& fact) override { interfaces_.address_gone(fact); }
  void neighbor_seen(const NeighborFact& fact) override;
  void neighbor_gone(const NeighborFact& fact) override;
  void routes_changed() override {
    lookup_due_ = true;
    routes_.check_soon();
  }
  void own_route_seen(const OwnRoute& route) override { routes_.seen(route); }
  void route_found(const IpAddress& destination, const RouteFact& route) override;
  void dump_begins(Dump what) override;
  void dump_ends(Dump what) override;
  void address_refused(const AddressFact& fact, int error) override {
    interfaces_.address_refused(fact, error);
  }
  void route_answered(const OwnRoute& route, int error) override { routes_.answered(route, error); }
  void request_failed(const std::string& what, int error) override;

 private:
  static constexpr std::uint8_t kAllDumps = 7;

  struct NeighborKey {
    std::uint16_t port = kNoPort;
    IpAddress address;
    friend bool operator==(const NeighborKey&, const NeighborKey&) = default;
  };
  struct KeyHash {
    std::size_t operator()(const NeighborKey& key) const noexcept {
      return IpAddressHash{}(key.address) * 31 + key.port;
    }
  };
  struct Neighbor {
    NeighborState state = NeighborState::kNone;
    MacAddress mac{};
    bool has_mac = false;  // true until the kernel reports a failure
    bool failed = false;
    // The link address is configured, so the kernel's state of the neighbour is ignored.
    bool configured = false;
    bool seen = false;           // found in the current dump
    std::uint32_t attempts = 0;  // since the neighbour failed
    std::uint64_t ask_after_ns = 0;
    // Failures before this time are ignored, because their probes may have been sent before the
    // port had a link or before the host was there.
    std::uint64_t trusted_until_ns = 0;
    std::vector<IpAddress> users;

    bool leads_to_others(const IpAddress& own) const {
      return users.size() > 1 || (users.size() == 1 && users[0] != own);
    }
  };
  // A neighbour through which a destination is reached.
  struct Use {
    NeighborKey neighbor;
    std::uint32_t weight = 1;
    std::uint32_t position = 0;  // index in the neighbour's users
  };
  struct Watch {
    NextHop told;           // last state reported to the listener
    std::vector<Use> uses;  // empty: there is no path
    IpAddress source;
    IpAddress chosen;                // source address to keep as long as the port has it
    bool looking = false;            // a route lookup is in progress
    bool again = false;              // something changed since the lookup began
    std::optional<Sender> newcomer;  // a new agent has registered since the lookup began
  };

  static IpAddress source_for(const HostInterfaces::Port& port, const IpAddress& preferred,
                              IpAddress& chosen);
  void renumber(const std::vector<std::uint16_t>& moved);
  void configure_neighbors();
  void forget_states(std::uint16_t port);
  void try_again(std::uint16_t port);
  std::optional<NeighborKey> find_sender(const IpAddress& destination, const Watch& watch,
                                         const Sender& sender) const;
  void trust(const NeighborKey& key, const MacAddress& mac);
  void look_up(const IpAddress& destination, Watch& watch);
  std::vector<Use> uses_of(const IpAddress& destination, std::span<const RouteWay> ways) const;
  void set_uses(const IpAddress& destination, Watch& watch, std::vector<Use> uses);
  std::uint32_t join(const IpAddress& destination, const NeighborKey& key);
  void leave(const Use& use);
  NextHop next_hop_of(const Watch& watch) const;
  void evaluate(const IpAddress& destination, Watch& watch);
  void evaluate_users(const NeighborKey& key);
  void look_up_behind(const NeighborKey& gateway);
  void keep_fresh(const NeighborKey& key, Neighbor& neighbor);
  void ask(const NeighborKey& key, Neighbor& neighbor, std::uint64_t again_after_ns);
  void log_neighbor(const NeighborKey& key, const Neighbor& neighbor, bool was_failed,
                    const std::optional<MacAddress>& before);
  void log(const std::string& line, bool warn = false) {
    if (log_) log_(line, warn);
  }

  Kernel& kernel_;
  NextHopListener* listener_ = nullptr;
  std::function<void(const std::string&, bool)> log_;
  HostInterfaces interfaces_;
  StaticRoutes routes_{kernel_, interfaces_};
  std::unordered_map<NeighborKey, Neighbor, KeyHash> neighbors_;
  std::unordered_map<IpAddress, Watch, IpAddressHash> watches_;
  RateLimit neighbor_logs_{20, 200'000'000};
  RateLimit failure_logs_{10, 1'000'000'000};
  RateLimit conflict_logs_{1, 60 * kNsPerSecond};
  RateLimit asks_{1000, 1'000'000};  // burst of 1000, then one per millisecond
  std::uint8_t dumped_ = 0;          // one bit per Dump
  bool lookup_due_ = false;
  std::uint64_t now_ns_ = 0;
  std::uint64_t next_upkeep_ns_ = 0;
  std::uint64_t next_lookup_ns_ = 0;
};

}  // namespace sluice::controlplane
