#include "sdk/core/engine/server/server_side.hpp"

namespace sluice::agentlib {

ServerSide::ServerSide(const EngineInputs& inputs, MemoryBudget& memory, Counters& tally,
                       CallCounts& call_counts, EventQueue& events, PeerTransport& transport,
                       const Access& access, ChildCalls& child_calls)
    : admission_(events),
      requests_(inputs, memory, events, transport, child_calls, drain_, admission_),
      handlers_(inputs, memory, tally, call_counts, events, access, admission_, requests_),
      streams_(inputs, memory, tally, events, transport, access, admission_, requests_, handlers_),
      gatekeeper_(inputs, transport, access, drain_, admission_, handlers_, streams_),
      watch_(inputs, transport, requests_),
      messages_(tally, transport, access, admission_, requests_, handlers_, streams_, gatekeeper_),
      posts_(inputs, memory, tally, access, drain_, handlers_),
      records_(inputs, memory, tally, transport, handlers_, messages_),
      shutdown_(inputs, tally, events, transport, drain_, admission_, requests_, handlers_,
                records_) {}

}  // namespace sluice::agentlib
