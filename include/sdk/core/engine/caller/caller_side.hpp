// The engine's caller part, which makes this agent's calls: replica selection, retries, deadlines
// and replies. It uses the transport, and knows nothing of the server part. Each class below uses
// only those that are declared before it. Has no clock; one thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/caller/call_recovery.hpp"
#include "sdk/core/engine/caller/post_writer.hpp"
#include "sdk/core/engine/caller/replica_selector.hpp"
#include "sdk/core/engine/caller/reply_receiver.hpp"

namespace sluice::agentlib {

// A snapshot of what this agent knows about an agent that it calls.
struct ReceiverStatus {
  bool has_answered = false;   // A frame has arrived from the agent.
  std::uint64_t heard_ns = 0;  // the time of its latest frame, or else of the first call to it
  ReceiverQueue queue = {};    // the room and the backlog that it has last stated
  // Its authenticated identity, which is null in plaintext, and valid until the next input.
  const PeerIdentity* identity =
      nullptr;                   // It is null in plaintext, and valid until the next input.
  std::uint32_t in_transit = 0;  // how many messages the path to it holds
};

class CallerSide {
 public:
  CallerSide(const EngineInputs& inputs, MemoryBudget& memory, Counters& tally,
             CallCounts& call_counts, EventQueue& events, PeerTransport& transport,
             const ReplicaAuthorizer& authorizer);

  // The classes that connect the parts reach the members through these; see the descriptions below.
  CallErrors& errors() noexcept { return errors_; }
  CallStatistics& statistics() noexcept { return statistics_; }
  PostWriter& posts() noexcept { return posts_; }
  OfferSender& offers() noexcept { return offers_; }
  Calls& calls() noexcept { return calls_; }
  ReplicaSelector& selector() noexcept { return selector_; }
  ReplyReceiver& replies() noexcept { return replies_; }
  CallRecovery& recovery() noexcept { return recovery_; }
  const Calls& calls() const noexcept { return calls_; }
  const OfferSender& offers() const noexcept { return offers_; }

  static ReceiverStatus status_of(const Peer& peer) {
    return {peer.incarnation() != 0, peer.heard_ns(), callee_of(peer).queue, peer.identity().get(),
            peer.sender().path().extra_messages()};
  }
  // The peer is passing its name to a successor, for which new calls must wait.
  static void note_successor(Peer& peer) { callee_of(peer).is_moving = true; }
  // Ends the wait for a successor, and resets the peer's queue state.
  static void note_restart(Peer& peer) {
    RecordSender::reset_queue(peer);
    callee_of(peer).is_moving = false;
  }

 private:
  CallErrors errors_;          // builds the errors of failed calls
  CallStatistics statistics_;  // counts calls for the reports to the router
  PostWriter posts_;           // builds plaintext posts
  OfferSender offers_;         // indexes, writes and times the offers of calls without a receiver
  Calls calls_;                // owns the open calls and their timers, and changes their states
  ReplicaSelector selector_;   // chooses receivers from the answers to offers
  ReplyReceiver replies_;      // handles replies, and the lists of requests in progress
  // Delays, retries or fails calls after refused messages, routers' notices and restarts.
  CallRecovery recovery_;
};

}  // namespace sluice::agentlib
