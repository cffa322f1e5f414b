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

  // Handles an accept frame, which either answers an offer or invites a call that has waited.
  void take_accept(Peer& peer, const Frame& frame, std::uint64_t now_ns);
  // Handles the refusal of an offer. Returns false if this agent has no such offer.
  bool take_refusal(Peer& peer, const Frame& frame, std::uint64_t now_ns);
  // Call this after each frame. Sends the calls that only waited for a connection to the peer.
  void send_if_established(Peer& peer, std::uint64_t now_ns) {
    const Callee& callee = callee_of(peer);
    if (callee.has_first_calls && !callee.is_moving && transport_.is_established(peer, now_ns))
      end_first_contact(peer, now_ns);
  }
  // Handles an answer that came in plaintext although encryption is required.
  void take_clear_answer(const Id& from, const Frame& frame, std::uint64_t now_ns);
  // Notes a handshake that answers this offer. `problem` says why it failed, or is null. Returns
  // whether its sender is a known peer or has received the offer.
  bool note_hello(const Id& from, std::uint64_t offer, const char* problem);

 private:
  void take_busy(Call& call, Peer& peer, const Frame& frame, std::uint64_t now_ns);
  void end_first_contact(Peer& peer, std::uint64_t now_ns);
  // Returns whether the agent may serve the call's capability, and otherwise counts a rejection.
  bool authorize(Call& call, const Peer& member);
  bool is_following_invitation(const Peer& peer, std::uint64_t offer) const;

  const EngineInputs& inputs_;
  Counters& tally_;
  PeerTransport& transport_;
  const ReplicaAuthorizer& authorizer_;
  const CallErrors& errors_;
  OfferSender& offers_;
  Calls& calls_;
};

}  // namespace sluice::agentlib
