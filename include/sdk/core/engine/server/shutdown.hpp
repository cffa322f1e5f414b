// Drains the server. A draining agent refuses new messages as busy, so that they go to other
// replicas or to its successor, while its program finishes the accepted ones. What is left after
// EngineOptions::close_timeout_ns is given up. Has no clock; one thread.
#pragma once

#include <algorithm>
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

  // Starts draining, and discards all tickets and invitations. Posts are accepted until
  // `posts_until_ns`, which later calls can make earlier.
  void drain(std::uint64_t posts_until_ns, std::uint64_t now_ns);
  // Call this after drain(). Gives up unfinished work at this time, if that is earlier.
  void shorten(std::uint64_t until_ns) noexcept {
    drain_.until_ns = std::min(drain_.until_ns, until_ns);
  }
  // Makes new requests wait at their senders for a successor, or ends that wait. Requests whose
  // timeouts expire by `serves_until_ns` are exempt, because they cannot delay the move beyond it.
  void defer_requests(bool defers, std::uint64_t serves_until_ns = 0) noexcept {
    drain_.has_successor = defers;
    drain_.serves_until_ns = serves_until_ns;
  }
  // Starts draining, and tells all peers to hold their messages for the successor.
  void hand_over(std::uint64_t now_ns);
  // Call this when the program handles nothing any more. The first call ends the drain at once.
  // Returns whether the agent may still wait for messages in flight, which it may until the drain's
  // deadline, and at least while it lingers.
  bool finish(std::uint64_t now_ns);
  // Discards the unacknowledged replies other than errors, and counts them for the next warning.
  void abandon_replies();

  std::uint64_t next_ns() const noexcept { return check_ns_; }
  // Call this at next_ns(). Ends the drain if the work is done or the time is over.
  void advance(std::uint64_t now_ns);

  // Returns whether a request is open, or its reply is in flight to a peer heard within 3 s.
  bool has_requests() const;
  // Call this after finish(). Returns whether a live peer is sending a message, is about to, or has
  // a reply to acknowledge. While the agent lingers, any unacknowledged message counts.
  bool has_traffic(std::uint64_t now_ns) const;
  // Returns whether the peer seems dead, and its unacknowledged replies hold up the handover.
  bool delays_successor(const Peer& peer, std::uint64_t now_ns) const noexcept {
    return drain_.is_drained && drain_.has_successor &&
           now_ns >= peer.heard_ns() + limits::kSilenceNs;
  }

 private:
  // Marks the agent as drained, and gives up all accepted messages with a warning. Unfetched
  // requests go back to their senders, and unfetched one-way messages are dropped. Running requests
  // get an error reply, and their handlers and nested calls are cancelled.
  void end_drain();
  void deliver_held_records();
  // Returns true for 500 ms and two cluster round trips after the first finish().
  bool lingers(std::uint64_t now_ns) const noexcept;
  // Returns whether the peer has an incomplete message other than a reply, or records that wait for
  // earlier ones, and has been sending within the last 2 s.
  static bool is_receiving(const Peer& peer, std::uint64_t now_ns);
  // Returns whether a reply is in flight to a peer that was heard within kSilenceNs, or
  // within kOutageNs if this agent has lost its routers since. Error replies do not count.
  bool is_replying(const Peer& peer, std::uint64_t now_ns) const;

  const EngineInputs& inputs_;
  Counters& tally_;  // counts the requests that are returned or left unanswered, and warns at once
  EventQueue& events_;  // gets SLUICE_EVENT_CANCELLED for the handlers that are given up
  PeerTransport& transport_;
  DrainState& drain_;
  Admission& admission_;
  Requests& requests_;
  Handlers& handlers_;
  RecordReceiver& records_;          // releases the out-of-order records when the drain ends
  std::uint64_t check_ns_ = kNever;  // when advance() is due, which is every 5 ms during a drain
};

}  // namespace sluice::agentlib
