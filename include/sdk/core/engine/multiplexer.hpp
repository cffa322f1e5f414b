// Merges what the transport, the caller and the server have to send into one sequence of datagrams.
// It is the counterpart of the Demultiplexer. Has no state and no clock; one thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/caller/caller_side.hpp"
#include "sdk/core/engine/server/server_side.hpp"

namespace sluice::agentlib {

// Writes the next datagram, or returns false if nothing may be sent now. Refusals, invitations and
// offers go first, and then the peers take turns. A peer with nothing left to send gets its timer
// set. The server adds its current capacity to refusals and control frames.
[[gnu::always_inline]] inline bool write_next_datagram(PeerTransport& transport, CallerSide& caller,
                                                       ServerSide& server, Datagram& out,
                                                       std::uint64_t now_ns) {
  transport.size_limit().advance(now_ns);
  if (!transport.refusals().empty()) {
    transport.writer().write_refusal(transport.refusals().pop(), out, now_ns);
    server.gatekeeper().complete_refusal(RefusalWriter(out.head.frame));
    return true;
  }
  while (server.admission().is_due())
    if (server.gatekeeper().write_invitation(out, now_ns)) return true;
  if (caller.offers().is_due(now_ns) && caller.calls().write_offer(out, now_ns)) return true;
  while (Peer* peer = transport.peers().current()) {
    // A list acknowledges the latest packets, so older ones must be acknowledged before it.
    if (RequesterWatch::is_list_due(*peer) && !peer->acks().has_overflow()) {
      server.watch().write_list(*peer, out, now_ns);
    } else if (!transport.writer().write_next(*peer, out, now_ns)) {
      transport.peers().end_turn(ServerSide::next_ns(*peer));
      continue;
    } else if (out.head.frame.kind() != FrameKind::kPiece) {
      server.gatekeeper().complete_control_frame(*peer, out.head, now_ns);
    }
    transport.peers().count_datagram(out);
    return true;
  }
  return false;
}

}  // namespace sluice::agentlib
