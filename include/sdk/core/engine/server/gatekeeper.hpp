// Decides whether the agent accepts an offer or a new message, and tells the sender. It applies the
// access lists, the memory limits, the shutdown and the verdict of Admission. It also adds the
// server's capacity to the transport's control frames. Has no clock; one thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/server/stream_receiver.hpp"

namespace sluice::agentlib {

class Gatekeeper {
 public:
  Gatekeeper(const EngineInputs& inputs, PeerTransport& transport, const Access& access,
             const DrainState& drain, Admission& admission, Handlers& handlers,
             StreamReceiver& streams)
      : inputs_(inputs),
        transport_(transport),
        access_(access),
        drain_(drain),
        admission_(admission),
        handlers_(handlers),
        streams_(streams) {}

  // Accepts or refuses an offer.
  void take_offer(Peer& peer, const Received& in, const Frame& frame, std::uint64_t now_ns);
  // Returns whether the agent takes this fragment of a new message. Otherwise it has refused or
  // ignored the fragment.
  bool admits(Peer& peer, const Received& in, const Frame& frame, std::uint64_t now_ns);
  // Remembers a refused packet, so that its late copies are refused as well.
  static void note_refused(Peer& peer, const Frame& frame, std::uint64_t now_ns);
  // The peer no longer needs the queue position of this offer.
  void take_returned_ticket(Peer& peer, std::uint64_t transfer);
  // Decides whether the peer may send its next one-way message to this address without an offer.
  void decide_run(Peer& peer, std::uint64_t sent_to, std::uint64_t now_ns);
  // Returns whether another replica could take the message in place of this one.
  bool is_for_any_member(const Peer& peer, const Envelope& envelope) const noexcept;

  // Invites the next waiting request. Returns false if it has written no datagram.
  bool write_invitation(Datagram& out, std::uint64_t now_ns);
  // These add the server's fields to a frame that the transport has written.
  void complete_control_frame(const Peer& peer, Datagram::Head& head, std::uint64_t now_ns);
  void complete_refusal(Frame& frame) const noexcept;

 private:
  // Asks Admission about an offer, and answers it unless the message is to be taken.
  Admission::Verdict judge_offer(Peer& peer, const Received& in, const Frame& frame,
                                 std::uint64_t now_ns);
  // Like admits(), for a message that follows an accepted offer or an invitation.
  bool admits_offered(Peer& peer, std::uint64_t sent_to, const Frame& frame, std::uint64_t now_ns);
  // Returns whether a shutdown or a handover keeps this message out.
  bool is_closed_to(const Peer& peer, const Frame& frame) const;
  bool ignores_broadcast(const Envelope& envelope, const Frame& frame,
                         std::uint64_t now_ns) const noexcept;
  // Refuses the frame because no handler is free.
  void refuse_occupied(const Peer& peer, const Frame& frame, std::uint64_t now_ns);
  void write_queue_state(Frame& acknowledgement, std::uint64_t now_ns) noexcept;

  const EngineInputs& inputs_;
  PeerTransport& transport_;
  const Access& access_;
  const DrainState& drain_;
  Admission& admission_;
  Handlers& handlers_;
  StreamReceiver& streams_;
};

}  // namespace sluice::agentlib
