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

  // Parses a datagram, and dispatches it as frames, a post, a mirrored copy, a router's notice or
  // an echo reply. Malformed and misaddressed ones are only counted. Returns false for other types.
  bool handle_datagram(Bytes datagram, std::uint64_t now_ns);
  // Splits a datagram for which has_frame() holds into its frames, and handles each one.
  void handle_frames(Received in, std::uint64_t now_ns);
  // Handles a datagram that cannot be decrypted. A fragment or an offer is refused with kNoKey, and
  // the same refusal from a peer fails or retries its calls. Other frames are ignored. Returns
  // false if the datagram has no frame for this agent.
  bool handle_unreadable(Bytes datagram, std::uint64_t now_ns);

 private:
  // Identifies the sender, reads its features and acknowledgement, and dispatches the frame by its
  // kind. Then it releases the records and calls that waited for this peer, and schedules the peer.
  void handle_frame(const Received& in, std::uint64_t now_ns);
  // Returns whether this frame from an unknown process may add a peer, and whether its sender is
  // told of a wrong clock.
  FirstFrameRules rules_for(const Envelope& envelope, FrameView frame) const noexcept;
  // Finds or adds the peer that has sent the frame, notes that it is alive, and handles its
  // restart. Renews this agent's incarnation if the frame shows that a later process has used its
  // name. Returns null for such a frame, for one that the transport does not admit, and for one to
  // an earlier process of this agent, which is refused.
  Peer* identify_sender(const Received& in, FrameView frame, std::uint64_t now_ns);
  // Gives the frame's acknowledgement to the transport, and tells the caller and the server which
  // of their messages and chunks have arrived. A kAck frame also states the peer's limits.
  void handle_acknowledgement(Peer& peer, const Received& in, FrameView frame,
                              std::uint64_t now_ns);
  // Validates a fragment, and passes it to the receiver of replies, chunks, records or messages.
  void handle_fragment(Peer& peer, const Received& in, FragmentView frame, std::uint64_t now_ns);
  // Lets the Gatekeeper answer an offer. If a peer of release 0.2.0 keeps ignoring the accept
  // frames, it may know a later process, so an idle agent then renews its incarnation.
  void handle_offer(Peer& peer, const Received& in, OfferView frame, std::uint64_t now_ns);
  // Dispatches a refuse frame. It announces a successor, refuses an offer, returns a ticket, or
  // refuses a fragment. The transport and the fragment's call then wait, retry or fail. A reply
  // that is refused for good is dropped, and its request is cancelled.
  void handle_refusal(Peer& peer, RefusalView refusal, std::uint64_t now_ns);
  // Stops receiving the message, and cancels its ticket or its request. A frame without a
  // message can introduce a stand-in.
  void handle_cancel(Peer& peer, const Received& in, CancelView cancel);
  // Handles a router's report that it could not deliver a datagram. The transport resends, slows
  // down or lowers the datagram size, and the affected calls wait, retry or fail.
  void handle_notice(const Received& in, std::uint64_t now_ns);
  // Completes the measurement of a replica's distance. Also fails the calls to a peer that has
  // answered several echoes but never sent a frame, because it does not use this library.
  void handle_echo_reply(const Envelope& envelope, std::uint64_t now_ns);

  const EngineInputs& inputs_;
  MemoryBudget& memory_;  // is only read, to find out whether the agent is idle
  Counters& tally_;       // counts malformed and misaddressed datagrams, and kFileShared
  PeerTransport& transport_;
  CallerSide& caller_;
  ServerSide& server_;
  PeerLifecycle& lifecycle_;  // handles restarts of peers, and renews this agent's incarnation
  // The messages that the current acknowledgement completes. It is a member to keep its capacity.
  Sender::Arrived arrived_;
};

}  // namespace sluice::agentlib
