// Manages the connections of this router to all others: dials the routers with a smaller id,
// accepts connections from the others, and reports events to the caller's inbox. Accepts only peers
// that connect() has named. All functions run on the thread of the io_context, which must have
// stopped before this object is destroyed.
#pragma once

#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>

#include <cstddef>
#include <deque>
#include <memory>
#include <random>
#include <string>
#include <unordered_map>
#include <vector>

#include "controlplane/cluster/replication/streams/backoff.hpp"
#include "controlplane/cluster/replication/streams/connection.hpp"
#include "controlplane/cluster/replication/streams/inbox.hpp"
#include "controlplane/cluster/replication/streams/listener.hpp"
#include "controlplane/cluster/replication/streams/stream_log.hpp"
#include "controlplane/cluster/replication/streams/streams.hpp"

namespace sluice::replication {

class Mesh {
 public:
  Mesh(asio::io_context& io, const StreamsOptions& options, std::shared_ptr<Inbox> inbox);
  Mesh(const Mesh&) = delete;
  Mesh& operator=(const Mesh&) = delete;

  Status open();
  Endpoint local() const { return listener_->local(); }
  void start();
  void stop() noexcept;

  void connect(const Id& id, std::vector<Endpoint> addresses);
  void forget(const Id& id);
  void resume_reading();
  void count_sent() noexcept { ++counters_.frames_out; }

  const StreamCounters& counters() const noexcept { return counters_; }

 private:
  struct Peer {
    explicit Peer(asio::io_context& io, const StreamSettings& settings)
        : backoff(settings.retry_min_ns, settings.retry_max_ns), timer(io) {}

    std::vector<Endpoint> addresses;
    std::size_t next = 0;  // address to try
    Backoff backoff;
    asio::steady_timer timer;  // until the next attempt
    std::shared_ptr<Handshake> dialing;
    bool waits = false;          // until another handshake ends
    std::shared_ptr<Lane> lane;  // set while the peer is up
    std::uint64_t up_ns = 0;     // when the connection was established
    std::uint64_t start = 0;     // of the process that has dialed it
    std::uint32_t failures = 0;  // failed attempts since the last connection
    std::string logged;          // the last failure in the log
  };

  struct Applicant {  // an incoming connection whose first frame has not arrived yet
    std::shared_ptr<Lane> lane;
    std::uint64_t since_ns = 0;
  };

  std::string why_not(const Pair& pair) const;
  void refuse(const Endpoint& from, const std::string& why);
  std::shared_ptr<Lane> make_lane(const Id& id, Established established);
  bool is_up(const std::shared_ptr<Lane>& lane) const;
  bool admit(const std::shared_ptr<Lane>& lane, std::string_view frame);
  std::string why_not(const Id& id, const Dialer& dialer, const Endpoint& from) const;
  void turn_away(const std::shared_ptr<Lane>& lane, const std::string& why);
  void dial(const Id& id);
  void dialed(const Id& id, const Endpoint& address, Result<Established> result);
  void dial_failed(const Id& id, Peer& peer, const Endpoint& address, const Error& why);
  void stop_dialing(Peer& peer);
  void dial_waiting();
  void retry_later(const Id& id, Peer& peer);
  void accepted(Result<Established> result, const Endpoint& from);
  void up(Peer& peer, const std::shared_ptr<Lane>& lane);
  void down(const std::shared_ptr<Lane>& lane, const std::string& reason);
  bool dials(const Id& id) const noexcept { return id < options_.self; }
  void check_later();
  void check();
  bool has_key(const std::string& fingerprint) const;

  asio::io_context& io_;
  const StreamsOptions& options_;
  const StreamSettings& settings_;
  std::shared_ptr<Inbox> inbox_;
  StreamLog log_;
  StreamCounters counters_;
  std::unique_ptr<Transports> transports_;
  std::unique_ptr<Listener> listener_;
  std::unordered_map<Id, Peer, IdHash> peers_;
  std::deque<Applicant> applicants_;  // the oldest first
  std::size_t dialing_ = 0;
  std::deque<Id> waiting_;  // peers to dial when other handshakes end
  asio::steady_timer check_timer_;
  std::mt19937_64 random_{std::random_device{}()};
};

}  // namespace sluice::replication
