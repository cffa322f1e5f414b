// Receives single datagrams that are not acknowledged. Their senders cannot try again, so a post
// that the agent does not accept is dropped and counted. One thread.
#pragma once

#include "sdk/core/engine/server/handlers.hpp"

namespace sluice::agentlib {

class PostReceiver {
 public:
  PostReceiver(const EngineInputs& inputs, MemoryBudget& memory, Counters& tally,
               const Access& access, const DrainState& drain, Handlers& handlers)
      : inputs_(inputs),
        memory_(memory),
        tally_(tally),
        access_(access),
        drain_(drain),
        handlers_(handlers) {}

  // Handles a datagram from sluice_post(), or from a program that does not use this library. It is
  // queued as an unconfirmed one-way message, unless a shutdown, an access list or a lack of room
  // drops it. A moving client's own post to a capability is ignored.
  void handle_post(const Received& in);
  // Delivers a copy that a router's rule has made as a post. Another agent answers the original.
  // Only fragments and offers to a capability are delivered, each by itself and without its frame.
  void handle_mirrored(Received in);

 private:
  const EngineInputs& inputs_;
  MemoryBudget& memory_;
  Counters& tally_;  // counts received and dropped posts
  const Access& access_;
  const DrainState& drain_;
  Handlers& handlers_;
};

}  // namespace sluice::agentlib
