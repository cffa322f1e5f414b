// The path to each address of agents and peers: follows the kernel's reports and the state of the
// ports, and keeps the adjacency of each address up to date. Frames are sent only to resolved
// neighbours: an address without a path has no adjacency, messages wait while a neighbour's link
// address is unknown, and the adjacency of a neighbour that does not answer is down. An agent
// accepts messages only from its contact: the router address at which it registered. Agents of one
// host with different contacts therefore get adjacencies with different source addresses. Also
// knows the router's own addresses, which no agent or peer can have. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "controlplane/registry/contacts.hpp"
#include "controlplane/registry/slot_array.hpp"
#include "controlplane/routing/host/next_hop.hpp"
#include "controlplane/routing/tables/programmer.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

struct Hop {
  IpAddress destination;
  NextHop next;                     // of several ways, it describes the best
  AdjacencyKey key;                 // valid if there is a handle
  std::uint32_t handle = kNoIndex;  // first adjacency; kNoIndex without a path
  std::uint32_t ports = 0;          // bit per port that leads there
  AdjacencyState state = AdjacencyState::kUnresolved;
  // The adjacency has a list of ways. It keeps its key when ways come and go, so that no route, and
  // no route image, has to change: the key has the lowest port that has been among them.
  bool spread = false;
  bool key_is_stale = false;  // that port has gone or has another index
  bool in_cluster = false;    // a router of the cluster is there
  bool silent = false;  // the dataplane gets no answer from the router there, so `state` is kDown
  std::uint16_t probe_port = 0;     // see AdjacencyValue
  bool flows = false;               // see AdjacencyValue
  link::FlowTest flow_test{};       // as the dataplane has reported it
  std::uint32_t backup = kNoIndex;  // handle of the adjacency to use while this path is down
  bool mixed = false;               // some agents there have a contact other than `contact`
  std::uint16_t contact = 0;        // contact of the first agent; number in Contacts
  std::uint32_t users = 0;  // agents that are reached over this path, and the peer at this address
  std::uint16_t mtu = 0;    // of the path, as a gateway has reported it; 0: that of the port

  bool is_undecided() const noexcept { return next.state == NextHop::State::kUnknown; }
  bool is_unreachable() const noexcept { return next.state == NextHop::State::kNoRoute; }
  bool is_up() const noexcept { return handle != kNoIndex && state == AdjacencyState::kUp; }
  bool is_down() const noexcept { return handle != kNoIndex && state == AdjacencyState::kDown; }
  bool is_resolving() const noexcept {
    return handle != kNoIndex && state == AdjacencyState::kUnresolved;
  }
};

class NextHopTable final : public NextHopListener {
 public:
  // `port_vlans`: VLAN of each port; 0: untagged.
  NextHopTable(Programmer& programmer, NextHops& next_hops, Contacts& contacts,
               std::vector<std::uint16_t> port_vlans);

  // Each callback is called when the path to an address has changed, before the old adjacency is
  // deleted.
  using OnChange = std::function<void(std::uint32_t number, const Hop& before)>;
  void on_change(OnChange callback) { changed_.push_back(std::move(callback)); }

  void set_port_carrier(std::uint16_t port, bool up);
  bool is_port_down(std::uint16_t port) const {
    return port < port_down_.size() && port_down_[port];
  }
  std::uint16_t vlan_of(std::uint16_t port) const {
    return port < vlans_.size() ? vlans_[port] : std::uint16_t{0};
  }
  // Sets whether the dataplane can use several ways to a host; if not, it gets the best one.
  // Returns the number of hosts to which several lead.
  std::size_t set_spreading(bool possible);
  // Sets the ports for routers: of several ways to a router of the cluster, only those through
  // these ports count. `source`: the only address by which the others know this router, if it is
  // so.
  void set_cluster(std::uint32_t ports, const std::optional<IpAddress>& source);
  // Call this when the indexes of the ports have changed. `moved[i]` is the new index of the port
  // that had index i; kNoPort: the port was removed. The addresses and states of the ports are
  // kept.
  static constexpr std::uint16_t kNoPort = 0xffff;
  void set_ports(std::vector<std::uint16_t> port_vlans, const std::vector<std::uint16_t>& moved);
  // A UDP port at which a router receives messages. The dataplane continually checks whether the
  // router responds there. `flows`: see AdjacencyValue.
  struct Probe {
    std::uint16_t udp_port = 0;  // 0: the caller knows of no router at the address
    bool flows = false;
    bool in_cluster = false;
  };
  // Returns the number of the path to this address, valid until release() has been called once for
  // each acquire().
  std::uint32_t acquire(const IpAddress& destination, const Probe& probe = {0, false, false});
  void release(std::uint32_t number);
  // Checks at once whether this neighbour still responds.
  void verify(std::uint32_t number) { next_hops_.verify(hops_[number].destination); }
  // Sets the adjacency that the dataplane uses while this path is down; kNoIndex: none.
  void set_backup(std::uint32_t number, std::uint32_t handle);
  // The dataplane reports that a router is not responding, or is responding again. Returns false if
  // that changes nothing. Call this also for each silent router when the connection to the
  // dataplane is lost, because the next dataplane reports them anew.
  bool set_silent(const IpAddress& destination, std::uint16_t port, bool silent);
  // Stores the result of the dataplane's test of flow ports, which the next dataplane inherits.
  void set_flow_test(const IpAddress& destination, std::uint16_t port, link::FlowTest result);
  void forget_flow_tests();  // for a dataplane that does not test them
  // Lowers the MTU of a path, so that the dataplane answers larger messages with the notice "too
  // big". Returns false if the report changes nothing, or is not about a packet of this router.
  bool narrow(const NarrowPath& path, std::uint64_t now_ns);
  // Gives paths the MTU of their port again kNarrowNs after it was lowered, because nobody reports
  // that a path has widened (RFC 1191, 6.3). A change of the path does so at once.
  static constexpr std::uint64_t kNarrowNs = 600 * kNsPerSecond;
  void widen(std::uint64_t now_ns);
  // Sets the contact of the first agent at this address. 0: unknown; the kernel then chooses the
  // source address.
  void set_contact(std::uint32_t number, std::uint16_t contact);
  // Returns the adjacency for an agent at this address with this contact; kNoIndex without a path.
  // Valid until the on_change() callbacks are called.
  std::uint32_t handle_for(std::uint32_t number, std::uint16_t contact);

  const Hop& at(std::uint32_t number) const { return hops_[number]; }
  std::uint32_t number_of(const IpAddress& destination) const {  // kNoIndex: there is no such path
    const auto at = by_address_.find(destination);
    return at == by_address_.end() ? kNoIndex : at->second;
  }
  const Hop* find(const IpAddress& destination) const;  // null: no agent or peer has this address

  struct Counts {
    std::size_t hops = 0;
    std::uint32_t undecided = 0;  // the kernel has not answered yet
    std::uint32_t resolving = 0;  // the neighbour's link address is being resolved
    std::uint32_t silent = 0;     // links to routers that do not answer
  };
  const Counts& counts() const { return counts_; }
  std::size_t memory_bytes() const;
  // Fails if no agent or router can have this address; the error explains why.
  Status check_address(const IpAddress& address) const;

 private:
  // Implementation of NextHopListener.
  void next_hop_changed(const IpAddress& destination, const NextHop& next_hop) override;
  void addresses_changed(std::uint16_t port, std::span<const InterfaceAddress> addresses) override;

  void set_probe(std::uint32_t number, const Probe& probe);
  void settle(std::uint32_t number, const NextHop& next);
  void program(Hop& hop);
  bool owns(const IpAddress& address) const;
  IpAddress source_for(const Hop& hop, std::uint16_t contact) const;
  std::vector<AdjacencyKey> take_variants(std::uint32_t number);
  void count(const Hop& hop, int sign);
  AdjacencyState state_of(NextHop::State state, std::uint16_t port) const;
  std::uint32_t ports_of(const Hop& hop) const;
  void describe_best_way(Hop& hop) const;
  std::vector<link::Way> usable_ways(const Hop& hop) const;
  AdjacencyValue value_for(const Hop& hop, const IpAddress& source) const;

  Programmer& programmer_;
  NextHops& next_hops_;
  Contacts& contacts_;
  std::vector<std::uint16_t> vlans_;
  std::vector<bool> port_down_;
  std::vector<std::vector<InterfaceAddress>> own_;  // by port
  SlotArray<Hop> hops_;
  std::unordered_map<IpAddress, std::uint32_t, IpAddressHash> by_address_;
  // Handles of further adjacencies, by number of the hop and number of the source address in
  // contacts_.
  std::map<std::pair<std::uint32_t, std::uint16_t>, std::uint32_t> variants_;
  std::map<std::uint32_t, std::uint64_t> narrow_until_ns_;  // by number of the hop
  bool spreads_ = true;
  std::uint32_t cluster_ports_ = 0;
  std::optional<IpAddress> cluster_source_;
  Counts counts_;
  std::vector<OnChange> changed_;
};

// Whether nothing waits for the kernel's answer about this address: it has answered, or no agent or
// peer has the address.
inline bool is_decided(const NextHopTable& next_hops, const IpAddress& address) {
  const Hop* hop = next_hops.find(address);
  return hop == nullptr || !hop->is_undecided();
}

// Returns the path that an adjacency belongs to; null if it belongs to none any more. `handle` may
// refer to a pair; the result is then the path that the pair uses first.
const Hop* find_hop(const NextHopTable& hops, const AdjacencyTable& adjacencies,
                    std::uint32_t handle);

}  // namespace sluice::controlplane
