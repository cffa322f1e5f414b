// Says how far the agent's orderly shutdown has come: it is serving, draining or drained. Shutdown
// changes this state, and the rest of the server only reads it. Has no clock; one thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/common/timers.hpp"

namespace sluice::agentlib {

struct DrainState {
  std::uint64_t until_ns = kNever;        // Unfinished work is given up at this time.
  std::uint64_t posts_until_ns = kNever;  // Posts that were in flight are accepted until then.
  std::uint64_t finished_ns = kNever;     // the time of the first Shutdown::finish()
  bool is_drained = false;                // All accepted messages are handled or given up.
  // Another process takes over the name. New requests are refused so that they wait for it, even
  // before the drain begins, and posts stay accepted.
  bool has_successor = false;
  // Until the drain begins, a request is still accepted if its timeout expires by this time.
  std::uint64_t serves_until_ns = 0;

  // Returns whether the shutdown has begun. This stays true when the agent is drained.
  bool is_draining() const noexcept { return until_ns != kNever; }
};

}  // namespace sluice::agentlib
