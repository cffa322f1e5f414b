#include "sdk/core/engine/caller/caller_side.hpp"

namespace sluice::agentlib {

CallerSide::CallerSide(const EngineInputs& inputs, MemoryBudget& memory, Counters& tally,
                       CallCounts& call_counts, EventQueue& events, PeerTransport& transport,
                       const ReplicaAuthorizer& authorizer)
    : errors_(inputs, transport),
      statistics_(inputs, call_counts),
      posts_(inputs, tally, transport),
      offers_(inputs, tally, transport),
      calls_(inputs, memory, tally, events, transport, authorizer, errors_, statistics_, offers_),
      selector_(inputs, tally, transport, authorizer, errors_, offers_, calls_),
      replies_(inputs, memory, transport, offers_, calls_),
      recovery_(transport, errors_, offers_, calls_) {}

}  // namespace sluice::agentlib
