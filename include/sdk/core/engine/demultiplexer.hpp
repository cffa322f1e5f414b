// Passes each received frame to the transport, and then to the caller or the server. All input is
// untrusted, and malformed datagrams are counted and dropped. Has no clock; one thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/peer_lifecycle.hpp"

namespace sluice::agentlib {

class Demultiplexer {
 public:
  Demultiplexer(const EngineInputs& inputs, MemoryBudget& memory, Counters& tally,
                PeerTransport& transport, CallerSide& caller, ServerSide& server,
                PeerLifecycle& lifecycle)
      : inputs_(inputs),
        memory_(memory),
        tally_(tally),
        transport_(transport),
        caller_(caller),
        server_(server),
        lifecycle_(lifecycle) {}

  // Returns false if the datagram's type is not one for the engine.
  bool take_datagram(Bytes datagram, std::uint64_t now_ns);
  // Handles all frames of a datagram for which has_frame() holds.
  void take_frames(Received in, std::uint64_t now_ns);
  // Handles a datagram that cannot be decrypted. Returns false if it has no frame for this agent.
  bool take_unreadable(Bytes datagram, std::uint64_t now_ns);

 private:
  void take_frame(const Received& in, std::uint64_t now_ns);
  // Returns whether this frame from an unknown process may add a peer, and whether its sender is
  // told of a wrong clock.
  FirstFrameRules rules_for(const Envelope& envelope, const Frame& frame) const noexcept;
  // Returns the peer that has sent the frame, or null if the frame needs no further handling.
  Peer* identify_sender(const Received& in, const Frame& frame, std::uint64_t now_ns);
  void take_acknowledgement(Peer& peer, const Received& in, const Frame& frame,
                            std::uint64_t now_ns);
  void take_piece(Peer& peer, const Received& in, const Frame& frame, std::uint64_t now_ns);
  void take_offer(Peer& peer, const Received& in, const Frame& frame, std::uint64_t now_ns);
  void take_refusal(Peer& peer, const Frame& frame, std::uint64_t now_ns);
  // Handles a router's report that it could not deliver a datagram.
  void take_notice(const Received& in, std::uint64_t now_ns);
  void take_echo_reply(const Envelope& envelope, std::uint64_t now_ns);

  const EngineInputs& inputs_;
  MemoryBudget& memory_;
  Counters& tally_;
  PeerTransport& transport_;
  CallerSide& caller_;
  ServerSide& server_;
  PeerLifecycle& lifecycle_;
  Sender::Arrived arrived_;  // This is empty between frames, and only keeps its capacity.
};

}  // namespace sluice::agentlib
