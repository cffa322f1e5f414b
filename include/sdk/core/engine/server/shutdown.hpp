// Drains the server. A draining agent refuses new messages as busy, so that they go to other
// replicas or to its successor, while its program finishes the accepted ones. What is left after
// EngineOptions::close_timeout_ns is given up. Has no clock; one thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/server/record_receiver.hpp"

namespace sluice::agentlib {

class Shutdown {
 public:
  Shutdown(const EngineInputs& inputs, Counters& tally, EventQueue& events,
           PeerTransport& transport, DrainState& drain, Admission& admission, Requests& requests,
           Handlers& handlers, RecordReceiver& records)
      : inputs_(inputs),
        tally_(tally),
        events_(events),
        transport_(transport),
        drain_(drain),
        admission_(admission),
        requests_(requests),
        handlers_(handlers),
        records_(records) {}

  // Starts draining. Posts are accepted until `posts_until_ns`, which later calls can make earlier.
  void drain(std::uint64_t posts_until_ns, std::uint64_t now_ns);
  // Makes new requests wait at their senders for a successor, or ends that wait.
  void defer_requests(bool defers) noexcept { drain_.has_successor = defers; }
  // Starts draining, and tells all peers to hold their messages for the successor.
  void hand_over(std::uint64_t now_ns);
  // Gives up all accepted messages. Requests that no handler has begun go back to their senders.
  void end_drain();

  std::uint64_t next_ns() const noexcept { return check_ns_; }
  // Call this at next_ns(). Ends the drain if the work is done or the time is over.
  void advance(std::uint64_t now_ns);

  // Returns whether a request is open, or its reply is still in flight.
  bool has_requests() const;
  // Returns whether a message from the peer, or a reply to it, is worth waiting for.
  static bool has_traffic(const Peer& peer, std::uint64_t now_ns);
  // Returns whether the peer seems dead, and its unacknowledged replies hold up the handover.
  bool delays_successor(const Peer& peer, std::uint64_t now_ns) const noexcept {
    return drain_.is_drained && drain_.has_successor &&
           now_ns >= peer.heard_ns() + limits::kSilenceNs;
  }

 private:
  static bool is_receiving(const Peer& peer, std::uint64_t now_ns);
  static bool is_replying(const Peer& peer, std::uint64_t now_ns);

  const EngineInputs& inputs_;
  Counters& tally_;
  EventQueue& events_;
  PeerTransport& transport_;
  DrainState& drain_;
  Admission& admission_;
  Requests& requests_;
  Handlers& handlers_;
  RecordReceiver& records_;
  std::uint64_t check_ns_ = kNever;
};

}  // namespace sluice::agentlib
