// Decides whether the agent accepts an offer or a new message, and tells the sender. It applies the
// access lists, the memory limits, the shutdown and the verdict of Admission. It also adds the
// server's capacity to the transport's control frames. Has no clock; one thread.
#pragma once

#include <cstdint>
#include <set>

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

  // Queues an accept frame or a refusal for an offer. It checks access, size, shutdown and room.
  // For an offer to one replica, or from a sender that needs free slots, it also asks Admission. A
  // broadcast outside this agent's period is ignored.
  void handle_offer(Peer& peer, const Received& in, OfferView frame, std::uint64_t now_ns);
  // Returns whether the agent takes this fragment of a new message. Otherwise it has refused or
  // ignored the fragment. It checks access, shutdown, earlier refusals and the handler's capacity,
  // but not memory. It also updates the sender's RequestPolicy, and uses up its acceptance or
  // invitation.
  bool admits(Peer& peer, const Received& in, FragmentView frame, std::uint64_t now_ns);
  // Remembers a refused packet, so that its late copies are refused as well.
  static void note_refused(Peer& peer, FragmentView frame, std::uint64_t now_ns);
  // Removes the ticket or invitation of an offer, because the peer no longer needs it.
  void handle_returned_ticket(Peer& peer, std::uint64_t transfer);
  // Decides whether the peer may send its next one-way message to this address without an offer. It
  // may if nothing waits and the agent is not draining. Acknowledgements carry the result, and the
  // message is expected like that of an accepted offer.
  void decide_run(Peer& peer, std::uint64_t sent_to, std::uint64_t now_ns);
  // Callers remember a replica for a moment after routers have removed it. Their calls to a
  // withdrawn capability are refused during that time, so that they go to another replica.
  void set_withdrawn(std::uint64_t capability, bool is_withdrawn, std::uint64_t now_ns);
  // A program that passes messages on sets this while their consumer is out of reach. New one-way
  // messages are then refused, because their confirmation could not be kept.
  void set_absent(bool is_absent) noexcept { is_absent_ = is_absent; }
  // Returns whether another replica could take the message in place of this one.
  bool is_for_any_member(const Peer& peer, const Envelope& envelope) const noexcept;

  // Writes the accept frame that invites the next waiting request, and notes that its message is
  // expected. Returns false if it has written no datagram.
  bool write_invitation(Datagram& out, std::uint64_t now_ns);
  // Adds the server's fields to a frame that the transport has written. An acknowledgement gets the
  // queue state, an accept frame the replica tag and tool support, and both may allow a run. A
  // probe to a peer with open requests asks the routers for a notice.
  void complete_control_frame(const Peer& peer, Datagram::Head& head, std::uint64_t now_ns);
  // Adds to a busy refusal that the handlers are occupied and how long the queue is, or that a
  // successor follows. Other refusals stay unchanged.
  void complete_refusal(RefusalWriter refusal) const noexcept;

 private:
  // Returns whether it has refused the frame; see is_own_message().
  bool refuse_if_own(const Peer& peer, const Received& in, MessageView frame);
  // Returns whether it has refused the frame; see set_withdrawn().
  bool refuse_if_withdrawn(const Peer& peer, const Received& in, MessageView frame,
                           std::uint64_t now_ns);
  // Builds a ticket with the offer's age and priority, and returns the verdict of Admission. For
  // kRefuse, it also queues the busy refusal.
  Admission::Verdict judge_offer(Peer& peer, const Received& in, MessageView frame,
                                 std::uint64_t now_ns);
  // Like admits(), for a message that follows an accepted offer or an invitation. One-way and
  // invited messages pass. An acceptance reserves no slot, so other requests are refused as busy if
  // they would now wait too long.
  bool admits_offered(Peer& peer, std::uint64_t sent_to, FragmentView frame, std::uint64_t now_ns);
  // Returns whether a shutdown or a handover keeps this message out.
  bool is_closed_to(const Peer& peer, MessageView frame) const;
  // Returns true for a call to all replicas that began outside the period from
  // EngineOptions::broadcasts_from_ns to broadcasts_until_ns.
  bool ignores_broadcast(const Envelope& envelope, MessageView frame,
                         std::uint64_t now_ns) const noexcept;
  // Refuses the frame as busy because no handler is free. It is counted as kRefusedStalled if the
  // program is slow, and otherwise as kRefusedPlaces.
  void refuse_occupied(const Peer& peer, MessageView frame, std::uint64_t now_ns);
  void refuse_for_absent(const Peer& peer, FragmentView frame);
  // Writes how many more messages the agent can queue (none during a drain). If a new
  // message would have to wait, also writes the backlog, or kStalledQueue during a stall.
  void write_queue_state(AckWriter ack, std::uint64_t now_ns) noexcept;

  const EngineInputs& inputs_;
  PeerTransport& transport_;
  const Access& access_;
  const DrainState& drain_;
  Admission& admission_;
  Handlers& handlers_;       // is only asked for room and for the number of waiting messages
  StreamReceiver& streams_;  // is only asked whether a new stream may start
  std::set<std::uint64_t> withdrawn_;  // the first 7 bytes of each capability's id
  std::uint64_t withdrawn_until_ns_ = 0;
  bool is_absent_ = false;
};

}  // namespace sluice::agentlib
