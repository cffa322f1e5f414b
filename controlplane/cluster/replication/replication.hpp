// Exchanges agents with the other routers of the cluster: connects the registry, the protocol, the
// connections and the routes to other routers' agents. The caller provides the list of routers.
// Control thread only.
#pragma once

#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "controlplane/cluster/replication/drain_follower.hpp"
#include "controlplane/cluster/replication/evacuation.hpp"
#include "controlplane/cluster/replication/exchange_log.hpp"
#include "controlplane/cluster/replication/protocol/claim_gate.hpp"
#include "controlplane/cluster/replication/protocol/expressions.hpp"
#include "controlplane/cluster/replication/protocol/finder.hpp"
#include "controlplane/cluster/replication/protocol/fleet_status.hpp"
#include "controlplane/cluster/replication/protocol/handover.hpp"
#include "controlplane/cluster/replication/protocol/pattern_exchange.hpp"
#include "controlplane/cluster/replication/protocol/replica.hpp"
#include "controlplane/cluster/replication/protocol/revocation_exchange.hpp"
#include "controlplane/cluster/replication/remote_members.hpp"
#include "controlplane/cluster/replication/remote_routes.hpp"
#include "controlplane/cluster/replication/router_file.hpp"
#include "controlplane/cluster/replication/service_state.hpp"
#include "controlplane/cluster/replication/standby_agents.hpp"
#include "controlplane/cluster/replication/streams/streams.hpp"
#include "controlplane/cluster/replication/witness_probe.hpp"

namespace sluice::replication {

struct ReplicationOptions {
  ReplicaConfig replica;
  std::size_t ring_bytes = std::size_t{64} << 20;  // for the latest changes of this router's agents
  std::size_t claims = 16'000'000;                 // agents of other routers
  std::uint32_t ports = 0;                         // a bit for each port that leads to routers
  StreamsOptions streams;                          // `run` is set by Replication
  // See ClaimGate::Path. Null: agents are announced to other routers at once.
  std::function<void(std::function<void(Status)>)> when_applied = nullptr;
  std::size_t expected_routers = 0;  // see RevocationExchange
  RouterExpiries remembered;         // by the previous control plane
};

class Replication final : public controlplane::OtherRouters,
                          private ReplicaEvents,
                          private controlplane::RegistryObserver {
 public:
  // Fails if the address for connections cannot be bound. Must be created after all objects that
  // observe the directory and program routes.
  static Result<std::unique_ptr<Replication>> start(
      asio::io_context& io, controlplane::Registry& registry, controlplane::NextHopTable& next_hops,
      controlplane::Programmer& programmer, LocalAnswers& answers, ReplicationOptions options);
  ~Replication() override;
  Replication(const Replication&) = delete;
  Replication& operator=(const Replication&) = delete;

  // Many agents that this router has at the start are taken in steps, from the event loop or all at
  // once. Only then may set_routers() be called.
  bool knows_own_agents() const { return knows_own_agents_; }
  void take_own_agents_now();

  // Replaces the list of the other routers.
  void set_routers(const std::vector<FleetRouter>& routers);
  // Forgets the agents of a router that, according to an operator, will not come back. Has no
  // effect while the router is up.
  void forget(const std::string& name);
  // A remembered router counts as silent until it expires, is forgotten or appears as a member.
  void note_member(const std::string& name) { remembered_.erase(name); }
  RouterExpiries routers_to_remember() const;
  // Announces this router's message endpoints and tenants to the other routers.
  void introduce(const std::vector<RouterWay>& ways, std::vector<Tenant> tenants);
  // Sets where agents reach this router. The next introduce() announces it.
  void set_agent_endpoints(const std::vector<Endpoint>& endpoints) {
    replica_.set_agent_endpoints(endpoints);
  }
  // Says where this router takes connections. Call this before set_routers().
  void set_listens(const std::vector<Endpoint>& endpoints);
  // Lets the other routers compare these settings with their own.
  void set_settings(Settings settings);
  // Takes what only the membership knows, for status().
  void set_troubles(std::vector<Namesake> namesakes, std::vector<std::string> lost);
  // Whether all routers that are up have sent all their agents at least once, or could not within
  // the time limit. Until then, routes of an earlier control plane must be kept.
  bool is_settled(std::uint64_t now_ns);
  std::uint64_t settles_by_ns() const { return settle_by_ns_; }

  // Call this every 50 ms.
  void tick(std::uint64_t now_ns);
  // Call this periodically. Returns whether this router, which has just started, may still lack
  // revocations that the others have; that lasts a few seconds at most.
  bool awaits_revocations(std::uint64_t now_ns);
  // Says for each other router whether the records up to this Revocations::version() are in effect
  // there.
  std::vector<Confirmation> confirmations(std::uint64_t version) const;

  // These make agents register again, which tells them this router's state.
  struct Reminders {
    std::function<void()> all = [] {};
    std::function<void(const Id&)> one = [](const Id&) {};
  };
  void set_reminders(Reminders reminders) { reminders_ = std::move(reminders); }
  // Call this every 50 ms with the facts about the dataplane and the ports.
  void watch_service(ServiceState::Facts facts, std::uint64_t now_ns);
  // Asks the agent's standby router to remind it, so that the agent fails over.
  void agent_unreachable(std::uint32_t slot);

  Evacuation& evacuation() { return evacuation_; }

  // These functions implement the interface OtherRouters, which describes them.
  bool is_leaving() const override;
  bool is_out_of_service() const override;
  bool allows_failback() const override { return all_know_rosters_; }
  void expect_move(const Id& id) override { evacuation_.expect_move(id); }
  bool is_alone() const override { return is_alone_ || evacuation_.is_finished(); }
  std::uint64_t round_trip_ns() const override { return round_trip_ns_; }
  bool is_handing_over(const Id& id) const override { return handover_.is_handing_over(id); }
  bool have(const Id& id) const override { return handover_.have(id); }
  bool is_taken(const Id& id, std::uint16_t tenant) const override {
    return handover_.is_taken(id, tenant);
  }
  bool is_drained(const Id& id, std::uint16_t tenant) const override {
    return drains_.is_drained(id, tenant);
  }
  void ask_for(const controlplane::Requester& who, std::function<void(Answer)> done) override;

  std::size_t routers() const { return peers_.size(); }
  const ClaimTable& claims() const { return claims_; }
  const OfferTable& offers() const { return replica_.offers(); }
  RemoteRoutes& routes() { return *routes_; }
  Finder& finder() { return finder_; }
  Expressions& expressions() { return expressions_; }
  PatternExchange& patterns() { return patterns_; }
  RosterExchange& rosters() { return rosters_; }
  void on_departing(Handover::Departing callback) { handover_.on_departing(std::move(callback)); }
  RemoteMembers& members() { return *members_; }
  // Returns the name of the router that receives messages at this address; empty: none.
  std::string router_at(const IpAddress& address) const;
  FleetStatus status() const;
  // Returns the counters of the connections. Any thread but that of the connections; waits for it.
  StreamCounters stream_counters() const { return streams_->counters(); }

 private:
  struct Peer {
    FleetRouter router;
    std::uint32_t number = kNoIndex;  // in the replica and in the claim table
    bool connected = false;
    bool was_complete = false;
    std::size_t claims = 0;                // received so far, until it was complete
    std::uint64_t grew_ns = 0;             // when that number last grew
    FrameBytes unsent;                     // the connection had no room for it
    std::uint64_t retry_ns = 0;            // after a bad frame: when to connect again; 0: none
    std::uint64_t forget_ns = UINT64_MAX;  // when to forget its agents
    bool removed = false;                  // by an operator, after it had failed
    bool said_farewell = false;            // it announced its leave, so its agents are forgotten
    std::string error;                     // why the last connection ended
    std::uint64_t down_since_ns = 0;       // 0: it is up
    std::uint64_t repaired = 0;            // corrected claims that were logged
    std::uint64_t repaired_at_ns = 0;
    std::shared_ptr<const Settings> settings;
    std::uint64_t epoch = 0;  // of its latest process, and of the one before
    std::uint64_t epoch_before = 0;
    IpAddress namesake;  // where a second process with its name and address has shown itself
    std::uint64_t namesake_until_ns = 0;
    std::uint64_t contact_ns = monotonic_ns();  // when it was last connected, or became known
  };

  Replication(asio::io_context& io, controlplane::Registry& registry, LocalAnswers& answers,
              const ReplicationOptions& options);
  // Adds the observers. Called last, after everything that can fail, because observers cannot be
  // removed.
  void observe(controlplane::Registry& registry, controlplane::NextHopTable& next_hops,
               controlplane::Programmer& programmer, ReplicationOptions& options);

  // These functions implement the interface ReplicaEvents, which describes them.
  void has_frames(std::uint32_t number) override;
  void introduced(std::uint32_t number) override;
  void asked(std::uint32_t number, const Take& take) override;
  void answered(std::uint32_t number, const Given& given) override;
  void searched(std::uint32_t number, const Find& find) override;
  void found(std::uint32_t number, const Found& found) override;
  void wanted(std::uint32_t number, const Wanted& wanted) override;
  void fitting(std::uint32_t number, const Fitting& fitting) override;
  void revocations(std::uint32_t number, const Frame& frame) override;
  void told(std::uint32_t number, const Settings& settings) override;
  void matched(std::uint32_t number, const NamePatterns& patterns) override;
  void listed(std::uint32_t number, const Rosters& rosters) override {
    rosters_.receive(number, rosters);
  }
  void leaving(std::uint32_t number) override;
  void unreachable(const Unreachable& agents) override;
  std::optional<Frame> take_leading(std::uint32_t number) override;
  std::optional<Frame> take_alternate(std::uint32_t number, std::size_t most_bytes) override {
    return expressions_.take_frame(number, most_bytes);
  }
  bool has_alternate(std::uint32_t number) const override {
    return expressions_.has_frames(number);
  }
  // These functions implement the interface RegistryObserver, which describes them.
  void agent_added(std::uint32_t slot) override { agent_changed(slot); }
  void agent_moved(std::uint32_t slot) override { agent_changed(slot); }
  void agent_removed(std::uint32_t slot) override;
  void member_added(std::uint32_t, std::uint32_t) override { arm(); }
  void member_removed(std::uint32_t, std::uint32_t) override { arm(); }

  StreamHandlers handlers();
  void connected(const Id& id);
  void received(const Id& id, const std::string& frame);
  void disconnected(const Id& id, const std::string& reason);
  void refuse(Peer& peer, const Error& error);
  void say_farewell();
  void tell_settings(std::uint32_t number);
  static void note_process(Peer& peer, std::uint64_t epoch);
  void note_namesake(const Id& id, const IpAddress& address);
  void add_troubles(FleetStatus& fleet) const;
  FleetRouterStatus status_of(const Peer& peer) const;
  void add_agents(FleetStatus& fleet) const;
  const FleetRouter& router(std::uint32_t number) const {
    return peers_.at(by_number_[number]).router;
  }
  void set_router(Peer& peer, const FleetRouter& router);
  static void set_forget_time(Peer& peer, const FleetRouter& before);
  void connect(Peer& peer);
  void apply_state(const Peer& peer);
  void rank_claims(const Peer& peer);
  bool is_gone(const Peer& peer) const;
  bool forget_lost(std::uint64_t now_ns);
  std::vector<KnownRouter> known_routers(std::uint32_t number) const;

  RevocationExchange::Parts revocation_parts();
  bool knows_revocations(std::uint32_t number) const;
  bool shares_tenant(std::uint32_t number, std::uint16_t tenant) const;
  Confirmation confirmation_of(const Peer& peer, std::uint64_t version) const;

  bool awaits_agents_of(Peer& peer, std::uint64_t now_ns);
  void ask_witnesses(std::uint64_t now_ns);
  std::vector<Endpoint> choose_witnesses() const;
  void report_unreachable();

  void note_running(std::uint64_t now_ns);
  bool have_all_responded(std::uint64_t since_ns);
  void measure_round_trip(std::uint64_t now_ns);
  void announce_round_trip(std::uint64_t now_ns);
  void take_own_agents();
  void send_later();
  void send_ready();
  void send(Peer& peer);
  void route_later();
  void look_after_questions();
  void agent_changed(std::uint32_t slot);
  void arm();
  void on_timer();

  asio::io_context& io_;
  controlplane::Registry& registry_;
  ClaimTable claims_;
  std::unique_ptr<RemoteRoutes> routes_;
  OwnLog log_;
  std::unique_ptr<ClaimGate> gate_;
  Replica replica_;
  Expressions expressions_;
  PatternExchange patterns_;
  RosterExchange rosters_{[this](std::uint32_t number) { has_frames(number); }};
  DrainFollower drains_{registry_.directory, claims_, rosters_};
  std::unique_ptr<RemoteMembers> members_;
  Handover handover_;
  Evacuation evacuation_;
  MoveWatch moves_;
  ExchangeLog lines_;
  Finder finder_;
  StandbyAgents standbys_;
  RevocationExchange revocations_;
  bool awaits_revocations_ = true;
  bool knows_own_agents_ = false;
  std::shared_ptr<const Settings> settings_;
  std::vector<Namesake> namesakes_;
  std::vector<std::string> lost_;
  RouterExpiries remembered_;
  std::uint64_t start_ns_ = monotonic_ns();
  std::unordered_map<Id, Peer, IdHash> peers_;
  std::vector<Id> by_number_;          // by the peer's number in the replica
  std::deque<std::uint32_t> ready_;    // peers that can be sent a frame
  bool sending_ = false;               // send_ready() will run
  bool routing_ = false;               // RemoteRoutes::work() will run
  std::uint64_t due_ns_ = UINT64_MAX;  // when timer_ expires
  std::uint64_t settle_by_ns_ = 0;
  bool settled_ = false;
  std::uint64_t running_ns_ = start_ns_;  // when the control thread was last seen to run
  std::uint64_t next_ping_ns_ = 0;
  std::uint64_t round_trip_ns_ = 0;
  std::uint64_t announced_round_trip_ns_ = 0;  // the shortest one that an agent may know
  std::uint64_t next_announcement_ns_ = 0;
  bool all_know_rosters_ = false;
  bool is_alone_ = true;
  ServiceState service_{replica_.router(), monotonic_ns()};
  WitnessProbe witnesses_{io_, replica_.router()};
  Reminders reminders_;
  std::map<std::uint32_t, std::set<Id>> unreachable_;  // agents, by their standby router
  asio::steady_timer timer_;
  asio::steady_timer question_timer_;
  bool has_questions_ = false;        // question_timer_ runs
  std::unique_ptr<Streams> streams_;  // last: its handlers use the others
};

}  // namespace sluice::replication
