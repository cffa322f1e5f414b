// The adjacencies that the dataplane should have. An adjacency defines the port on which frames to
// a next hop leave and the addresses that they carry. Routes, groups and other adjacencies (as
// their backup) refer to it by handle. One thread.
#pragma once

#include <vector>

#include "controlplane/routing/tables/handle_table.hpp"
#include "controlplane/routing/tables/stage.hpp"
#include "sluice/base/result.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::controlplane {

// Identifies an adjacency. All its other properties may change while routes refer to it.
struct AdjacencyKey {
  std::uint16_t port = 0;
  std::uint16_t vlan = 0;  // 0: untagged
  IpAddress destination;
  // 0: the first adjacency of a host. Other values: additional adjacencies of the host, which have
  // other source addresses and exist only as long as the first one does.
  std::uint16_t variant = 0;
  // Set only for a pair: handle of its standby. The other fields describe the pair's first
  // adjacency.
  std::uint32_t standby = kNoIndex;

  friend bool operator==(const AdjacencyKey&, const AdjacencyKey&) = default;
  friend auto operator<=>(const AdjacencyKey&, const AdjacencyKey&) = default;
};

struct AdjacencyKeyHash {
  std::size_t operator()(const AdjacencyKey& key) const noexcept {
    const std::uint64_t low = load<std::uint64_t>(key.destination.bytes.data());
    const std::uint64_t high = load<std::uint64_t>(key.destination.bytes.data() + 8);
    const std::uint64_t where =
        std::uint64_t{key.standby} << 32 | std::uint64_t{key.port} << 16 | key.vlan;
    return (low ^ high * 0x9e3779b97f4a7c15ULL ^ where * 0xc2b2ae3d27d4eb4fULL) *
           0x9e3779b97f4a7c15ULL;
  }
};

struct AdjacencyValue {
  IpAddress source;  // same family as the destination
  MacAddress mac{};  // of the next hop; ignored while unresolved
  AdjacencyState state = AdjacencyState::kUnresolved;
  std::uint16_t mtu = 0;            // 0: the port's MTU
  std::uint32_t backup = kNoIndex;  // handle of the adjacency to use while this one is down
  // UDP port of the router at the destination, which the dataplane probes; 0: it is not a router.
  std::uint16_t probe_port = 0;
  bool flows =
      false;  // that router accepts messages from any flow port (sluice/wire/flow_port.hpp)
  link::FlowTest flow_test{};
  std::uint32_t first = kNoIndex;  // set only for a pair: handle of its first adjacency
  // See link::AdjacencyWays. No ports: the only way is `mac`, on the port of the key.
  std::uint32_t ports = 0;
  std::vector<link::Way> ways = {};

  friend bool operator==(const AdjacencyValue&, const AdjacencyValue&) = default;
};

class AdjacencyTable : public HandleTable<AdjacencyKey, AdjacencyValue, AdjacencyKeyHash> {
 public:
  using HandleTable::HandleTable;

  // Returns the handle. Errors: kInvalidArgument, and kExhausted if all handles are in use.
  Result<std::uint32_t> set(const AdjacencyKey& key, const AdjacencyValue& value);
  // Sets the time without a response after which the dataplane treats a router as dead; 0: routers
  // are not probed. Call this before the link starts.
  void set_dead_after(std::uint32_t ms) { dead_after_ms_ = ms; }
  // Whether the dataplane can send messages to another router from flow ports, and to that router's
  // UDP port instead of the port in a route. Only a dataplane that probes routers can do this.
  bool knows_routers() const {
    return dead_after_ms_ != 0 && !connection_.lacks_feature(link::kAdjacencyPairs);
  }
  // Whether the dataplane accepts messages from flow ports. Releases that support adjacency pairs
  // do.
  bool accepts_flows() const { return !connection_.lacks_feature(link::kAdjacencyPairs); }
  // Returns the handle of the pair (link::AdjacencyPair) that uses `standby` as soon as `first`,
  // and `second` if it is valid, are down. kNoIndex if there is no room or a handle is invalid. The
  // pair exists as long as something refers to it.
  std::uint32_t pair(std::uint32_t first, std::uint32_t standby, std::uint32_t second = kNoIndex);
  // Returns the first adjacency of a pair, and the handle itself if it is not a pair.
  std::uint32_t first_of(std::uint32_t handle) const {
    return handle < end() && at(handle).value.first != kNoIndex ? at(handle).value.first : handle;
  }
  void release(std::uint32_t handle);
  // Deletes the adjacency when nothing refers to it any more; until then, set() restores it. The
  // dataplane keeps using it until it has the pending routes, so an agent that moves loses nothing.
  void remove(const AdjacencyKey& key);
  const AdjacencyKey& key(std::uint32_t handle) const { return at(handle).key; }
  const IpAddress& source(std::uint32_t handle) const { return at(first_of(handle)).value.source; }

  // ---- for the feed
  // Returns the handle to send to the dataplane instead of this one: a dataplane of release 0.1.0
  // supports only the first adjacency of each host.
  std::uint32_t sent_as(std::uint32_t handle) const;
  // Returns the UDP port to put into a route to this adjacency when it is sent to the dataplane. If
  // the adjacency is a pair and the dataplane does not support pairs, this is the port of the first
  // adjacency's router instead of `udp_port`.
  std::uint16_t sent_port(std::uint32_t handle, std::uint16_t udp_port) const;
  // Returns kNoIndex if the dataplane does not have this adjacency.
  std::uint32_t find_sent(const AdjacencyKey& key) const;
  bool stage_next(Stage& stage);      // false: no change is pending
  bool stage_deletion(Stage& stage);  // false: nothing can be deleted
  // Sets the removed adjacencies to down that could not be deleted. Returns whether there are
  // changes to send.
  bool retire();

 private:
  // Pairs get a quarter of the handles, so that the adjacencies of hosts still find room.
  static constexpr std::uint32_t kMaxPairs = kMaxAdjacencies / 4;

  bool sends_pairs() const { return connection_.has_feature(link::kAdjacencyPairs); }
  bool is_pair(std::uint32_t handle) const { return at(handle).value.first != kNoIndex; }
  void dissolve(std::uint32_t handle);
  bool is_hidden(std::uint32_t handle) const;
  void stage_set(Stage& stage, std::uint32_t handle, bool with_backup);
  void stage_pair(Stage& stage, std::uint32_t handle);
  void stage_probe(Stage& stage, std::uint32_t handle) const;

  std::uint32_t dead_after_ms_ = 0;
  std::uint32_t pairs_ = 0;
  std::vector<std::uint32_t> retiring_;  // removed, but still in their earlier state
};

}  // namespace sluice::controlplane
