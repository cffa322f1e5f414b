// Tells the transport, the server and the caller, in the right order, of what concerns all three:
// a peer's timer, a peer's restart, and this agent's own new incarnation. Has no state; one thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/caller/caller_side.hpp"
#include "sdk/core/engine/server/server_side.hpp"

namespace sluice::agentlib {

class PeerLifecycle {
 public:
  PeerLifecycle(PeerTransport& transport, CallerSide& caller, ServerSide& server)
      : transport_(transport), caller_(caller), server_(server) {}

  // Runs the peer's timers for retransmission, liveness, waiting records and reassembly. If the
  // peer is unresponsive, this drops the replies and chunks to it, fails those uploads, and cancels
  // its requests. Finally it schedules the peer, or destroys one that has been idle for long.
  void advance(Peer& peer, std::uint64_t now_ns);
  // Delivers the waiting records of the peer's previous process, forgets what that process has
  // said, and calls end_transfers(). `frame` is the new process's first one.
  void handle_restart(Peer& peer, FrameView frame, std::uint64_t now_ns);
  // Takes an incarnation later than `known`, because peers know a later process with this agent's
  // name. To them this is a restart, so it ends what they will forget. Returns false if the last
  // renewal was too recent, or if the later process is this agent's successor.
  bool renew_incarnation(std::uint64_t known, std::uint64_t now_ns);

 private:
  // Drops the peer's incomplete messages and unsent accept frames, cancels its requests, and
  // retries or fails the calls to it with the text `why`. Messages that were first sent in packet
  // `first_new` or later can go to the new process.
  void end_transfers(Peer& peer, std::uint32_t first_new, const char* why, std::uint64_t now_ns);

  PeerTransport& transport_;
  CallerSide& caller_;
  ServerSide& server_;
};

}  // namespace sluice::agentlib
