// Turns the fragments of new messages into requests and one-way messages, and queues these for the
// handlers. It delivers each transfer at most once. Has no clock; one thread.
#pragma once

#include <cstdint>
#include <utility>

#include "sdk/core/engine/server/gatekeeper.hpp"

namespace sluice::agentlib {

class MessageReceiver {
 public:
  MessageReceiver(Counters& tally, PeerTransport& transport, const Access& access,
                  Admission& admission, Requests& requests, Handlers& handlers,
                  StreamReceiver& streams, Gatekeeper& gatekeeper)
      : tally_(tally),
        transport_(transport),
        access_(access),
        admission_(admission),
        requests_(requests),
        handlers_(handlers),
        streams_(streams),
        gatekeeper_(gatekeeper) {}

  // Handles a valid fragment of a whole message, or of a stream's first chunk.
  void handle_fragment(Peer& peer, const Received& in, FragmentView frame, std::uint64_t now_ns) {
    if (MessagePtr message = assemble(peer, in, frame, now_ns))
      deliver(peer, in, frame, std::move(message), now_ns);
  }
  // Acknowledges or refuses such a fragment. Returns the message that it completes, if any, without
  // delivering that message. It filters duplicates, asks the Gatekeeper and checks for room. A
  // complete transfer is marked as finished, and is confirmed with an accept frame if it came as an
  // offer.
  MessagePtr assemble(Peer& peer, const Received& in, FragmentView frame, std::uint64_t now_ns);
  // Counts a complete message, sets its address, rank and deadline, and queues it for a handler. A
  // request or stream gets a Request whose caller is watched, and a stream goes to the
  // StreamReceiver. A request that needs a free slot and finds none goes back to its sender.
  void deliver(Peer& peer, const Received& in, FragmentView frame, MessagePtr&& message,
               std::uint64_t now_ns);

 private:
  Counters& tally_;           // counts received messages and duplicates
  PeerTransport& transport_;  // queues refusals, and checks timestamps
  // Finds the server of a routed tool call, and says whether lists exist. The Gatekeeper checks
  // them.
  const Access& access_;
  Admission& admission_;
  Requests& requests_;
  Handlers& handlers_;
  StreamReceiver& streams_;
  Gatekeeper& gatekeeper_;
};

}  // namespace sluice::agentlib
