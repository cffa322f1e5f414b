// The environment of golden tests: one router with four ports, hosts and agents on each, and the
// real pipeline of one worker over DPDK ring ports. receive() passes frames in; outputs() returns
// all frames that came out, with the place where each did. All buffers must be back in the pool
// when a World is destroyed.
//
//   port 0  edge, untagged, guarded      10.0.0.1  fd00::1
//   port 1  edge, untagged, guarded      10.0.1.1  fd00:1::1
//   port 2  edge, VLAN 100, guarded      10.0.2.1  fd00:2::1
//   port 3  trunk, untagged              10.0.3.1  fd00:3::1   peer: host 1
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "dataplane/pipeline/pipeline.hpp"
#include "dataplane/table/tables.hpp"
#include "tests/golden/packet.hpp"

struct rte_ring;
struct rte_mempool;

namespace sluice::golden {

// Ends the program if a world cannot be set up.
inline void require(bool ok, const char* what) {
  if (ok) return;
  std::fprintf(stderr, "golden world: %s\n", what);
  std::abort();
}

inline constexpr unsigned kPorts = 4;
inline constexpr std::uint16_t kTrunk = 3;
inline constexpr std::uint16_t kTenant = 7;
inline constexpr std::uint16_t kTaggedVlan = 100;
inline constexpr std::uint64_t kNowNs = 1'700'000'000'000'000'000;
inline constexpr HashKey kHashKey{{1, 2, 3}};
inline constexpr std::uint32_t kMostCopies = 150;  // of a message to all members
inline constexpr unsigned kTxRoom = 63;  // frames that a port accepts before it is congested

// The place where a frame came out: a port, or one of these.
enum : int { kHost = 100, kHold = 101, kControl = 102 };

struct Host {
  std::uint16_t port;
  Family family;
  std::uint8_t number;
};

struct Output {
  int where;
  Bytes bytes;
  friend bool operator==(const Output&, const Output&) = default;
};

class World {
 public:
  World();
  ~World();
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  // Ids and addresses.
  static Id agent_id(const Host& host);
  static std::uint16_t agent_port(const Host& host);
  static IpAddress router_address(std::uint16_t port, Family family);
  static IpAddress host_address(const Host& host);
  static MacAddress router_mac(std::uint16_t port);
  static MacAddress host_mac(const Host& host);
  static Id router_id();

  // A message from the agent on `from` to an id, as it arrives.
  static Packet message(const Host& from, const Id& to, std::size_t payload = 100);
  // The same message as it must leave towards the agent on `to`.
  static Packet forwarded(const Packet& arrived, const Host& to);
  static Packet forwarded(const Packet& arrived, const Host& to, std::uint16_t udp_port);
  // The frame with source and destination swapped, as in the router's answer. The caller sets the
  // envelope.
  static Packet turned(const Packet& arrived);

  // Tables. The adjacency of a host is created on first use, with state up.
  std::uint32_t adjacency(const Host& host);
  void set_adjacency(const Host& host, AdjacencyState state, std::uint32_t backup = kNoIndex,
                     std::uint16_t mtu = 1500);
  void add_agent(const Host& host, std::uint16_t tenant = kTenant);
  void set_route(const Id& id, Action action);
  // Adds the groups of a capability: one for messages from agents, and one without the hosts on the
  // trunk, which are other routers, for messages from these.
  void add_group(const Id& capability, GroupPolicy policy, const std::vector<Host>& members);
  void erase_group(const Id& capability);  // keeps its routes
  // The parts of add_group().
  std::uint32_t add_member(const Host& host, std::uint16_t tenant = kTenant);
  std::uint32_t add_member(const Id& id, Action action, bool usable = true);
  static Id key_of(const Id& capability, bool from_router);
  std::uint32_t set_slots(const Id& key, GroupPolicy policy,
                          const std::vector<std::uint32_t>& members, std::uint32_t next = kNoIndex);
  // Commits a route image with these agents; `known`: whether the hosts in its dictionary have
  // adjacencies.
  void commit_image(const std::vector<Host>& agents, bool known = true);
  void prune();  // removes routes from the delta that are the same in the image
  void delete_route(const Id& id);
  dataplane::ForwardingState& state() { return *draft_; }
  void publish();  // the changes made to state()
  // These change and publish kTenant: its limit, and the other tenant that it may address.
  void limit(const dataplane::TenantLimit& limit);
  void allow(std::uint16_t destination);
  void without_routes();
  void trace(const Id& source, const Id& destination, std::uint32_t count);
  void set_port_up(std::uint16_t port, bool up);
  void fill_tx(std::uint16_t port);  // the port accepts no more frames
  void empty_tx(std::uint16_t port);
  void fill_control();  // the ring to the control plane is full afterwards
  void empty_control();
  void sends_segments(bool yes);
  void pass_latency_probes(std::uint16_t from, std::uint16_t to);

  // Input.
  void receive(std::uint16_t port, const std::vector<Bytes>& frames);
  void receive_and_keep(std::uint16_t port, const std::vector<Bytes>& frames);
  void receive_chained(std::uint16_t port, const Bytes& first, const Bytes& second);
  void receive_flagged(std::uint16_t port, const Bytes& frame, std::uint64_t ol_flags);
  void receive_without_headroom(std::uint16_t port, const Bytes& frame);
  void release(std::uint16_t port, const std::vector<Bytes>& frames);
  void exhaust_buffers();             // no copies can be made until the World is destroyed
  void advance_ms(std::uint64_t ms);  // call at most once
  dataplane::Pipeline& pipeline() { return *pipeline_; }
  // For tests that run whole workers: puts frames into the receive queue of the port.
  void feed(std::uint16_t port, const std::vector<Bytes>& frames);
  rte_mbuf* make(std::uint16_t port, const Bytes& bytes);
  dataplane::Tables& tables() { return *tables_; }
  static const dataplane::PortTable& ports();
  static rte_mempool* pool();

  // Frames that came out since the last call, ordered by place (0..3, host, hold, control) and then
  // by time.
  std::vector<Output> outputs();
  std::vector<link::TimedTrace> records();
  std::vector<link::Beat> beats();
  // "0.frames=1 0.messages=1 ...": every counter that is not zero, except byte counters.
  std::string counters() const;
  const link::WorkerCounters& worker_counters() const { return *counters_; }
  // Whether every received frame is accounted for, summed over all ports.
  bool balanced() const;
  // Buffers that are not in the pool.
  unsigned missing_buffers() const;

 private:
  void connect();

  std::unique_ptr<dataplane::Tables> tables_;
  std::unique_ptr<dataplane::ForwardingState> draft_;
  std::unique_ptr<link::WorkerCounters> counters_;
  std::unique_ptr<dataplane::Pipeline> pipeline_;
  std::uint64_t now_tsc_;
  std::vector<rte_mbuf*> hoarded_;
};

}  // namespace sluice::golden
