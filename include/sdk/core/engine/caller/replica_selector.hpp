// Chooses the receiver of a call from the answers to its offers: acceptances, busy answers and
// invitations. server/admission.hpp describes the replica's side. Has no clock; one thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/caller/calls.hpp"

namespace sluice::agentlib {

class ReplicaSelector {
 public:
  ReplicaSelector(const EngineInputs& inputs, Counters& tally, PeerTransport& transport,
                  const ReplicaAuthorizer& authorizer, const CallErrors& errors,
                  OfferSender& offers, Calls& calls)
      : inputs_(inputs),
        tally_(tally),
        transport_(transport),
        authorizer_(authorizer),
        errors_(errors),
        offers_(offers),
        calls_(calls) {}

  // Handles an accept frame, which either answers an offer or invites a call that has waited. An
  // authorised replica becomes the call's receiver, or gets a child of a call to all replicas. An
  // unwanted invitation is declined. It also notes the replica's tag, tool support and distance.
  void handle_accept(Peer& peer, AcceptView accept, std::uint64_t now_ns);
  // Handles the refusal of an offer. Returns false if this agent has no such offer. A busy answer
  // goes to handle_busy(), and any other one fails the call. A call to all replicas only notes this
  // replica's error, or gives a busy replica a child call that waits.
  bool handle_refusal(Peer& peer, RefusalView refusal, std::uint64_t now_ns);
  // Call this after each frame. Sends the calls that only waited for a connection to the peer.
  void send_if_established(Peer& peer, std::uint64_t now_ns) {
    const Callee& callee = callee_of(peer);
    if (callee.has_first_calls && !callee.is_moving && transport_.is_established(peer, now_ns))
      end_first_contact(peer, now_ns);
  }
  // Handles an answer that came in plaintext although encryption is required. It counts as a
  // rejection, and the call fails as denied at its timeout or, if it is by name, after a grace
  // period.
  void handle_clear_answer(const Id& from, std::uint64_t offer, std::uint64_t now_ns);
  // Notes a handshake that answers this offer. `problem` says why it failed, or is null. Returns
  // whether its sender is a known peer or has received the offer. The problem is kept for the
  // call's error, and the peer is known to use this library.
  bool note_hello(const Id& from, std::uint64_t offer, const char* problem);

 private:
  // Handles an offer that has reached another agent of the same client. The next offers follow at
  // once with other keys. If they find nobody else, the caller counts as the only replica.
  void skip_own_agent(Call& call, std::uint64_t now_ns);
  // If the call's observer does not admit the replica, treats it as busy and returns true.
  bool pass_over(Call& call, Peer& replica, std::uint64_t now_ns);
  // Handles a busy answer to an offer, which is then repeated with a back-off. Occupied handlers
  // restart the accept timeout, and a request then waits for an invitation. A one-way message asks
  // other replicas at once, and then goes to the least busy one. If the agent is shutting down, the
  // call may wait for its successor, or fail.
  void handle_busy(Call& call, Peer& peer, BusyAnswer busy, std::uint64_t now_ns);
  // Lets a request wait for a free slot. It skips the back-off while its offers keep finding new
  // replicas, and also goes to a replica that is known to be free.
  void wait_for_slot(Call& call, const Peer& occupied, std::uint64_t now_ns);
  // Sends the calls that were offered only to make first contact, in the order of their submission.
  void end_first_contact(Peer& peer, std::uint64_t now_ns);
  // Returns whether the agent may serve the call's capability, and otherwise counts a rejection.
  // The call then keeps offering, and its error will name this cause.
  bool authorize(Call& call, const Peer& member);
  // Returns whether a call has followed this invitation already, and is still with this peer.
  bool is_following_invitation(const Peer& peer, std::uint64_t offer) const;

  const EngineInputs& inputs_;
  Counters& tally_;           // counts only the answers of unauthorised or plaintext replicas
  PeerTransport& transport_;  // finds peers, and says whether they are established
  const ReplicaAuthorizer& authorizer_;
  const CallErrors& errors_;
  OfferSender& offers_;
  Calls& calls_;
};

}  // namespace sluice::agentlib
