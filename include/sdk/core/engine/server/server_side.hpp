// The engine's server part, which handles the calls to this agent: admission, access, handler
// slots, replies and draining. It uses the transport, and knows nothing of the caller part. Each
// class below uses only those that are declared before it. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sdk/core/engine/server/post_receiver.hpp"
#include "sdk/core/engine/server/requester_watch.hpp"
#include "sdk/core/engine/server/shutdown.hpp"

namespace sluice::agentlib {

class ServerSide {
 public:
  ServerSide(const EngineInputs& inputs, MemoryBudget& memory, Counters& tally,
             CallCounts& call_counts, EventQueue& events, PeerTransport& transport,
             const Access& access, ChildCalls& child_calls);

  // The classes that connect the parts reach the members through these; see the descriptions below.
  Admission& admission() noexcept { return admission_; }
  Requests& requests() noexcept { return requests_; }
  Handlers& handlers() noexcept { return handlers_; }
  StreamReceiver& streams() noexcept { return streams_; }
  Gatekeeper& gatekeeper() noexcept { return gatekeeper_; }
  RequesterWatch& watch() noexcept { return watch_; }
  MessageReceiver& messages() noexcept { return messages_; }
  PostReceiver& posts() noexcept { return posts_; }
  RecordReceiver& records() noexcept { return records_; }
  Shutdown& shutdown() noexcept { return shutdown_; }
  const Admission& admission() const noexcept { return admission_; }
  const Requests& requests() const noexcept { return requests_; }
  const Handlers& handlers() const noexcept { return handlers_; }
  const StreamReceiver& streams() const noexcept { return streams_; }
  const Shutdown& shutdown() const noexcept { return shutdown_; }
  const DrainState& drain_state() const noexcept { return drain_; }

  static bool has_requests_of(const Peer& peer) { return !requester_of(peer).requests.empty(); }
  // Returns when the server's next timer for this peer expires, or kNever.
  static std::uint64_t next_ns(const Peer& peer) {
    const Requester& requester = requester_of(peer);
    return std::min(std::min(requester.liveness.list_due_ns, requester.liveness.check_ns),
                    requester.records.next_ns());
  }
  // Delivers the records of the peer's previous process, and forgets that process's numbers.
  void note_restart(Peer& peer) {
    records_.handle_restart(peer);
    Requester& requester = requester_of(peer);
    requester.history.refused_offers = {};
    requester.history.refused_until_ns = 0;
  }

 private:
  DrainState drain_;          // how far the shutdown has come
  Admission admission_;       // keeps handler slots, message queues, tickets and invitations
  Requests requests_;         // owns the open requests, and sends their replies
  Handlers handlers_;         // gives messages to the program, and takes their outcomes
  StreamReceiver streams_;    // orders and joins the chunks of streamed requests
  Gatekeeper gatekeeper_;     // accepts or refuses offers and new messages, and writes invitations
  RequesterWatch watch_;      // sends lists of open requests, and cancels those of silent callers
  MessageReceiver messages_;  // turns fragments into requests and one-way messages
  PostReceiver posts_;        // receives unacknowledged datagrams and mirrored copies
  RecordReceiver records_;    // puts ordered messages in order, and splits batches
  Shutdown shutdown_;         // drains the server, and hands over to a successor
};

}  // namespace sluice::agentlib
