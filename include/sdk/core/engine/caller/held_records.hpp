// A receiver acknowledges an ordered message at once, but holds it back until all earlier transfers
// of its sender have ended. The call stays open for that time, because its program may send the
// next message through another agent, as a gateway client does when it moves. One thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/caller/calls.hpp"

namespace sluice::agentlib {

// Returns whether the receiver has this call's ordered message, but may still hold it back.
inline bool is_held_record(const Call& call) noexcept {
  return call.options.is_ordered && call.is<AwaitingReply>();
}

// Returns the oldest transfer of this agent for which the peer may still be waiting.
std::uint64_t first_awaited_transfer(const Peer& peer) noexcept;

// Returns whether the peer may hold back an ordered message until this transfer ends.
bool delays_records(const Peer& peer, std::uint64_t transfer);

// Returns whether the receiver may have stopped waiting for this call's ordered message, and
// released later ones. Its next process would not know that it must reject the message.
bool may_be_skipped(const Call& call, std::uint64_t now_ns) noexcept;

// A gap is a transfer that has ended without the peer's knowledge. While an older transfer is open,
// the peer would make new ordered messages wait for the gap, too. Other messages are not affected.
void note_gap(Peer& peer, std::uint64_t transfer);
// After a restart of either agent, every transfer that has ended is a gap.
void note_gaps_after_restart(Peer& peer);
// Call this when an ordered message is sent. Queues cancellations for the gaps before it.
void cancel_gaps_before(Peer& peer, std::uint64_t transfer);

// Completes the calls of the held messages that the peer has certainly released. It skips the
// transfers before `first`.
void confirm_released_records(Calls& calls, const Peer& peer, std::uint64_t first);

}  // namespace sluice::agentlib
