// The protocol by which routers exchange their agents (replication.proto): takes frames and the
// time, and returns frames and events. It does no I/O, and has no clock and no thread. Control
// thread only.
//
// Each pair of routers has one stream. The owner of the connection calls open() when it is
// established, receive() with each frame, and next() whenever the connection can take another
// frame. It closes the connection when receive() returns an error.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/cluster/replication/protocol/clock_offset.hpp"
#include "controlplane/cluster/replication/protocol/follower.hpp"
#include "controlplane/cluster/replication/protocol/lag.hpp"
#include "controlplane/cluster/replication/protocol/mirror.hpp"
#include "controlplane/cluster/replication/protocol/round_trip.hpp"
#include "controlplane/cluster/replication/protocol/send_window.hpp"
#include "controlplane/cluster/replication/protocol/tenant_match.hpp"

namespace sluice::replication {

struct ReplicaConfig {
  Id router;
  std::uint64_t epoch = 0;                 // start of this control plane, ns since the Unix epoch
  std::array<std::uint8_t, 16> sum_key{};  // random key of the sums over this router's claims
  // The first change after a pause is sent at once. Later changes are collected for this long.
  std::uint64_t batch_ns = kNsPerMs;
  std::uint64_t batch_per_peer_ns = 70'000;  // for each connected peer; the longer time applies
  std::uint64_t beat_ns = 5 * kNsPerSecond;
  // Until this monotonic time, the other routers keep this router's earlier claims. A router that
  // started without its old store needs this, because it does not know all its agents yet.
  std::uint64_t keep_claims_until_ns = 0;
};

// Called from within functions of the replica. Must not call functions that change the replica.
class ReplicaEvents {
 public:
  virtual ~ReplicaEvents() = default;
  // next() returned null for this peer before, and now has a frame again.
  virtual void has_frames(std::uint32_t peer) = 0;
  // The peer has sent its ways and tenants, which may have changed.
  virtual void introduced(std::uint32_t /*peer*/) {}
  virtual void asked(std::uint32_t /*peer*/, const Take& /*take*/) {}
  virtual void answered(std::uint32_t /*peer*/, const Given& /*given*/) {}
  virtual void searched(std::uint32_t /*peer*/, const Find& /*find*/) {}
  virtual void found(std::uint32_t /*peer*/, const Found& /*found*/) {}
  virtual void wanted(std::uint32_t /*peer*/, const Wanted& /*wanted*/) {}
  virtual void fitting(std::uint32_t /*peer*/, const Fitting& /*fitting*/) {}
  // A checked frame of one of the kinds that concern revocations.
  virtual void revocations(std::uint32_t /*peer*/, const Frame& /*frame*/) {}
  virtual void told(std::uint32_t /*peer*/, const Settings& /*settings*/) {}
  virtual void matched(std::uint32_t /*peer*/, const NamePatterns& /*patterns*/) {}
  virtual void listed(std::uint32_t /*peer*/, const Rosters& /*rosters*/) {}
  // The peer is leaving the cluster: its claims are no longer needed.
  virtual void leaving(std::uint32_t /*peer*/) {}
  virtual void unreachable(const Unreachable& /*agents*/) {}

  // The next functions supply further frames, which share the peer's send window with the claims.
  // Returns a frame that must precede all further claims.
  virtual std::optional<Frame> take_leading(std::uint32_t /*peer*/) { return std::nullopt; }
  // Returns a frame of about this size at most. These frames take turns with the claims.
  virtual std::optional<Frame> take_alternate(std::uint32_t /*peer*/, std::size_t /*most_bytes*/) {
    return std::nullopt;
  }
  virtual bool has_alternate(std::uint32_t /*peer*/) const { return false; }
};

struct ReplicaCounters {
  std::uint64_t frames_in = 0;
  std::uint64_t frames_out = 0;
  std::uint64_t bytes_in = 0;
  std::uint64_t bytes_out = 0;
  std::uint64_t batches = 0;
  std::uint64_t bad_frames = 0;
};

class Replica {
 public:
  // The number of a peer never changes, and is also its number as an origin in `table`. The replica
  // makes all changes to `table`, except that others call ClaimTable::set_up(), and to offers().
  Replica(const ReplicaConfig& config, OwnLog& log, ClaimTable& table, ReplicaEvents& events);

  // Call this when a connection to this router is established. It replaces an earlier one. Returns
  // the number of the peer.
  std::uint32_t open(const Id& router);
  void close(std::uint32_t peer);
  // Erases up to `most` claims of a router that will not come back. Returns whether no claims are
  // left; always returns false while the router has a stream.
  bool forget(std::uint32_t peer, std::size_t most);
  // Handles a frame of a peer. After an error the stream is closed. The reason is kept: see
  // Peer::error.
  Status receive(std::uint32_t peer, std::string_view frame, controlplane::Time now);
  // Sends a frame before all others. Returns false if there is no stream to this peer. Closes the
  // stream if too many of these frames wait; the next receive() then returns the reason.
  bool send(std::uint32_t peer, const Frame& frame);
  // Measures the peer's round trip and lag, unless a measurement is under way. Call it regularly.
  void ping(std::uint32_t number, std::uint64_t now_ns);
  // Call this when this router has not run between these times, which is no peer's fault.
  void note_stall(std::uint64_t from_ns, std::uint64_t now_ns);
  // Returns for how many batches the peer's confirmation is overdue.
  std::uint64_t behind(std::uint32_t number, std::uint64_t now_ns) const;
  void set_reached(std::uint32_t number, bool is_reached) {
    peers_[number]->is_reached = is_reached;
  }
  // Returns the next frame to send. Null: none until has_frames() is called.
  FrameBytes next(std::uint32_t peer, controlplane::Time now);
  // Call this when ReplicaEvents can supply a frame for the peer again.
  void wake(std::uint32_t number);

  // Call this when next_timer_ns() is reached. Every change of the registry can make that time
  // earlier.
  void on_timer(controlplane::Time now);
  std::uint64_t next_timer_ns() const;

  // Sets the ways and tenants in this router's Hello, and sends it to all peers again.
  void introduce(std::vector<Way> ways, std::vector<Tenant> tenants);
  // Sets where this router takes connections, for the Hello of later streams.
  void set_listens(std::vector<Way> listens) { listens_ = std::move(listens); }
  void set_agent_endpoints(std::vector<Endpoint> endpoints) {
    agent_endpoints_ = std::move(endpoints);
  }

  struct Peer {
    Peer(const Id& id, OwnLog& log, ClaimTable& table, OfferTable& offers)
        : router(id), follower(log), mirror(table, offers, id) {}

    Id router;
    std::uint32_t newest = 0;  // protocol version that it supports, from its last Hello
    bool seals = false;        // Hello.seals
    bool knows_rosters_and_pings = false;
    bool open = false;
    bool greeted = false;  // its Hello has arrived
    bool idle = false;     // next() returned null
    Follower follower;     // which claims of this router it has
    Mirror mirror;         // which of its claims this router has
    std::vector<Way> ways;
    std::vector<Endpoint> agent_endpoints;
    std::shared_ptr<const TenantList> tenants;  // null: not known yet
    ClockOffset clock;
    RoundTrip round_trip;
    std::uint64_t distance_ns = 0;  // the round trip when neither router was behind the other
    SendWindow window;
    Lag lag;                              // behind this router
    std::uint64_t our_lag_ns = 0;         // behind the peer, according to its last ping
    std::uint64_t confirmed_version = 0;  // of this router's log
    std::uint64_t level_ns = 0;           // It has confirmed all batches that existed at this time.
    // The frames that arrive from now on were created after this monotonic time.
    std::uint64_t sent_after_ns = 0;
    bool awaits_ping = false;
    bool is_turn_of_claims = false;
    bool is_reached = false;      // by this router's messages
    bool reaches_us = false;      // according to its last reply to a ping
    bool lacked_rosters = false;  // It had an older release, and has sent no roster since.
    bool knew_us_without_rosters = false;
    bool said_hello = false;  // it has been sent the current ways and tenants
    FrameBytes answer;        // sums to send to it
    std::deque<FrameBytes> urgent;
    std::size_t urgent_bytes = 0;
    std::string error;  // why this router ended the last stream; empty: it did not

    // Such a router ends the stream when it gets a later kind of frame.
    bool is_of_version_1() const { return greeted && newest < kOffersProtocol; }
    // Returns whether the peer can take more claims without delaying other frames.
    bool has_room(std::uint64_t now_ns) const {
      return !knows_rosters_and_pings || window.is_open(now_ns);
    }
    bool is_congested(std::uint64_t now_ns) const { return lag.ns(now_ns) != 0 || our_lag_ns != 0; }
    // Returns the queueing that a wait for this peer allows for: what the send window permits, but
    // no backlog.
    std::uint64_t queueing_ns() const {
      return std::min(round_trip.ns() - distance_ns, SendWindow::kQueueingNs);
    }
    // Returns how its tenants differ from those of this router. Routers of version 1 send no
    // key_check, and different names alone do not prove two tenants.
    std::span<const TenantDifference> tenant_differences() const {
      if (tenants == nullptr || newest < kOffersProtocol) return {};
      return tenants->differences;
    }
  };
  const Peer& peer(std::uint32_t number) const { return *peers_[number]; }
  const Id& router() const { return config_.router; }
  OfferTable& offers() { return offers_; }
  const OfferTable& offers() const { return offers_; }
  std::uint32_t peers() const { return static_cast<std::uint32_t>(peers_.size()); }
  const ReplicaCounters& counters() const { return counters_; }

 private:
  Status handle(std::uint32_t number, const Frame& frame);
  Status greet(std::uint32_t number, const Hello& hello);
  // These functions are in replica_pacing.cpp.
  bool is_level(std::uint32_t number) const;
  Frame mark(std::uint32_t number, std::uint64_t now_ns, bool is_periodic);
  bool needs_mark(std::uint32_t number) const;
  void take_ping(std::uint32_t number, Frame frame, controlplane::Time now);
  static void confirm(Peer& peer, const SendWindow::Mark& mark, std::uint64_t now_ns);
  Follower::Pace pace_of(const Peer& peer, std::uint64_t now_ns) const;
  FrameBytes next_paced(std::uint32_t number, controlplane::Time now);
  FrameBytes next_in_turn(std::uint32_t number, controlplane::Time now);
  void prepare_parts(std::uint64_t now_ns);

  static void match_tenants(Peer& peer);
  Status answer(std::uint32_t number, Result<FrameBytes> frame);
  FrameBytes hello_for(const Peer& peer, std::uint64_t realtime_ns) const;
  void wake_all();
  std::uint64_t batch_interval_ns() const;

  ReplicaConfig config_;
  OwnLog& log_;
  ReplicaEvents& events_;
  ClaimTable& table_;
  OfferTable offers_;
  std::vector<Way> ways_;
  std::vector<Way> listens_;
  std::vector<Endpoint> agent_endpoints_;
  TenantLists tenants_;
  std::string own_tenants_;  // a serialized Hello with nothing but this router's tenants
  std::vector<std::unique_ptr<Peer>> peers_;
  std::unordered_map<Id, std::uint32_t, IdHash> by_router_;
  std::uint32_t open_peers_ = 0;
  std::uint64_t next_batch_ns_ = 0;
  std::uint64_t next_beat_ns_ = 0;
  ReplicaCounters counters_;
};

}  // namespace sluice::replication
