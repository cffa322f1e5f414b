// Routers that tell each other about their agents, in one process and in virtual time: the real
// protocol, log and tables of claims and offers, joined by pipes that have delay, bandwidth, loss
// and cuts. A run depends only on its seed, unless it measures the processor (Cost::measured). One
// thread.
//
// Nobody passes on what it heard, so routers do not influence each other by what they receive. In a
// large fleet it is therefore enough that a few of them, the replicas, keep everybody's claims. The
// others are origins: they only send, and only to replicas.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "controlplane/cluster/replication/protocol/replica.hpp"
#include "tests/simulation/clockwork.hpp"
#include "tests/simulation/network.hpp"

namespace sluice::simulation {

// What the simulated parts cost: sockets, encryption, waiting for a thread.
struct Cost {
  std::uint64_t receive_ns = 11'000;  // a frame, in the receiver's kernel and TLS
  // The time in which a router writes a batch to one peer, among other work. The order of its peers
  // is random.
  std::uint64_t write_ns = 17'000;
  std::uint64_t turn_ns =
      5'000'000;          // the longest turn of a control thread; it may just have begun
  bool measured = false;  // add the real processor time of the replication code
};

struct FleetConfig {
  std::uint32_t routers = 12;
  std::uint32_t replicas = 4;  // the first ones
  std::uint64_t seed = 1;
  double loss = 0;  // of frames: each time costs a retransmission
  double bits_per_s = 1e9;
  std::size_t ring_bytes = 64u << 20;
  std::size_t claims = 16'000'000;  // limit of a replica
  std::uint32_t capabilities = 0;   // in the whole fleet; each agent offers one of them
  Cost cost;
};

class Fleet {
 public:
  static constexpr std::uint64_t kTickNs = 100'000;  // the "ms" of Clockwork and Network

  explicit Fleet(const FleetConfig& config);
  ~Fleet();

  std::uint64_t now_ns() const noexcept { return clockwork_.now_ms() * kTickNs; }
  Network& network() noexcept { return network_; }

  // Gives a router that has not joined these agents: those with the numbers from `first` on.
  void fill(std::uint32_t router, std::uint64_t first, std::uint64_t count);
  // Connects a router to all that have joined before and exchange claims with it.
  void join(std::uint32_t router);
  // Starts the control plane of a router again, with its agents or without them.
  void restart(std::uint32_t router, bool with_agents);
  void add(std::uint32_t router, const Id& agent, bool standby = false);
  void remove(std::uint32_t router, const Id& agent);
  std::vector<Id> agents_of(std::uint32_t router) const;
  // Limits one direction of the stream between two routers that have joined; 0 removes the limit.
  void narrow(std::uint32_t from, std::uint32_t to, double bits_per_s);
  void set_clock(std::uint32_t router, std::int64_t ahead_ns);
  // Lets a router do something with its replica, such as pinging or sending a frame.
  void act(std::uint32_t router,
           const std::function<void(replication::Replica&, controlplane::Time)>& action);
  void at(std::uint64_t ns, std::function<void()> action);
  void run_for(std::uint64_t ns);
  // Returns the time until all replicas agree with everybody, or -1.
  std::int64_t run_until_level(std::uint64_t within_ns);

  // The first difference between a replica and a router; empty if there is none.
  std::string difference() const;
  // The first broken invariant; empty if there is none. For fleets of up to 100,000 claims.
  std::string check();
  // Called when a replica has a new leader for an agent.
  std::function<void(std::uint32_t replica, const Id& agent)> on_leader;
  // Called with each frame before its receiver reads it. It may change the frame.
  std::function<void(std::uint32_t from, std::uint32_t to, replication::Frame&)> on_frame;

  const replication::Replica& replica(std::uint32_t router) const;
  // Processor time of the router's control thread so far, with the assumed cost of its system
  // calls.
  std::uint64_t worked_ns(std::uint32_t router) const;
  const replication::ClaimTable& table(std::uint32_t router) const;

 private:
  struct Node;
  struct Pipe {  // one direction
    std::uint32_t from = 0;
    std::uint32_t to = 0;
    std::uint32_t peer_at_from = 0;
    std::uint32_t peer_at_to = 0;
    std::deque<replication::FrameBytes> sent;
    std::size_t bytes = 0;  // sent and not yet read
    std::uint64_t last_ns = 0;
    double bits_per_s = 0;      // 0: only the routers' links limit it
    std::uint64_t busy_ns = 0;  // until then bytes pass that limit
  };
  struct Stream {
    Pipe pipes[2];
    bool up = false;
    std::uint32_t life = 0;  // events of earlier connections are ignored
  };

  void start(std::uint32_t router, const std::vector<controlplane::Agent>& agents);
  bool claim(controlplane::Directory& directory, const Id& agent, std::uint32_t since_s,
             bool standby) const;
  std::vector<controlplane::Agent> copy_agents(std::uint32_t router) const;
  void connect(std::uint32_t stream);
  void disconnect(std::uint32_t stream);
  void redial(std::uint32_t stream);
  void handle(const Occurrence& occurrence);
  void arrive(std::uint32_t pipe);
  void work(Node& node);
  void read(Node& node, std::uint32_t pipe);
  void wake(Node& node);
  void settle(Node& node);
  void pump(std::uint32_t pipe);
  std::uint64_t arrival_ns(Node& from, Node& to, std::size_t bytes, std::uint64_t processor_ns);
  void set(std::uint64_t ns, Happening what, std::uint32_t node, std::uint32_t payload);
  controlplane::Time time(std::uint32_t router) const;
  Pipe& pipe_at(std::uint32_t pipe) { return streams_[pipe / 2].pipes[pipe % 2]; }
  bool is_replica(std::uint32_t router) const { return router < config_.replicas; }
  std::string check_mirror(Node& node, std::uint32_t peer);
  std::string check_leaders() const;
  std::string check_offers() const;

  FleetConfig config_;
  Clockwork clockwork_;
  Network network_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::vector<Stream> streams_;
  std::vector<std::function<void()>> actions_;
  std::string refused_;  // the last frame that was found to be bad
};

// The id of the agent with this number.
Id agent_id(std::uint64_t number);

}  // namespace sluice::simulation
