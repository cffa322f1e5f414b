// Decides whether a call waits, tries again or fails when its message does not get through: after
// a refusal, a router's notice, or a restart of either agent. A message is sent to another process
// only if it certainly has not run, or if the program accepts a second run. Has no clock; one
// thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/caller/calls.hpp"
#include "sluice/wire/closed_port.hpp"

namespace sluice::agentlib {

class CallRecovery {
 public:
  CallRecovery(PeerTransport& transport, const CallErrors& errors, OfferSender& offers,
               Calls& calls)
      : transport_(transport), errors_(errors), offers_(offers), calls_(calls) {}

  // Handles the peer's refusal of a message or chunk. Returns false if it belongs to no open call.
  // A busy answer goes to handle_busy(). A denial or a refused chunk fails the call, and other
  // reasons try another replica if that is safe.
  bool handle_refusal(Peer& peer, const Outgoing& message, RefusalView refusal,
                      std::uint64_t now_ns);

  // These handle a router's notice about an undelivered datagram, whose envelope is `about`. It was
  // an offer to a capability, an offer to a named agent, or a fragment. Each finds the affected
  // calls, and passes them to note_undelivered(). The first one also reports a rate limit to the
  // transport, and notes that an undelivered direct offer cannot have run.
  void handle_capability_notice(const Envelope& about, NoticeReason reason, std::uint64_t now_ns);
  void handle_offer_notice(const Envelope& about, NoticeReason reason, std::uint64_t now_ns);
  void handle_fragment_notice(Peer& peer, const Outgoing& message, NoticeReason reason,
                              std::uint64_t now_ns);
  // Handles the report that the peer's host has refused a datagram. A request for which
  // Call::follows_closed_port() holds goes to another replica once every transmission of its first
  // fragment has been refused. Other messages stay, because the report may be forged, and the
  // network may have delivered a duplicate before the peer died.
  void handle_closed_port(Peer& peer, const ClosedPort& refused, std::uint64_t now_ns);
  // Handles such a report about a datagram to a capability. If that has carried a whole repeatable
  // request, the call makes the ordinary offer now that its timer would have made later.
  void handle_closed_port(const ClosedPort& refused, std::uint64_t now_ns);

  // Fails all calls to a program that does not use this library, and so acknowledges nothing.
  void fail_unsupported(Peer& peer, std::uint64_t now_ns);
  // Fails the streamed request whose chunks the transport has given up.
  void fail_upload(Peer& peer, std::uint64_t transfer, std::uint64_t now_ns);

  // Retries or fails the calls to a peer after a restart on either side. `first_new` is the first
  // packet that the new process has received, and `why` is the error text. A message that may not
  // have arrived first waits for proof of that, and then goes to the new process. In calls to all
  // replicas, only this peer's reply fails.
  void handle_restart(Peer& peer, std::uint32_t first_new, const char* why, std::uint64_t now_ns);
  // Retries or fails the calls that handle_restart() has left waiting for proof of non-delivery.
  void end_uncertain(Peer& peer, const char* why, std::uint64_t now_ns);
  // Fails all calls to all replicas, which would run twice after this agent's restart.
  void fail_fan_outs(const char* why, std::uint64_t now_ns);

 private:
  // Handles a busy answer to the message, and reports the progress. By default the transport
  // resends it after a pause. The call may instead wait for a successor, or fail as its RetryPolicy
  // says. If the peer certainly lacks the message, it may try another replica or return to offers.
  // Occupied handlers restart the accept timeout.
  void handle_busy(Call& call, Peer& peer, RefusalView refusal, std::uint64_t now_ns);
  // Marks the peer as moving, and restarts a refused one-way call, so that it waits for the
  // announced successor. If the call is ordered, the ordered calls behind it restart too.
  void hold_for_successor(Peer& peer, Call& refused, std::uint64_t now_ns);
  // Stores a router's notice in the call, and acts on it. A missing receiver starts the wait for
  // it, or makes a call that skipped its offer try again. A rejection by a tenant, a rule or the
  // limit of replicas fails the call. An offer that the first router has dropped is repeated.
  void note_undelivered(Call& call, NoticeReason reason, std::uint64_t now_ns);

  PeerTransport& transport_;  // is only told of rate limits
  const CallErrors& errors_;  // builds the errors of the calls that fail here
  OfferSender& offers_;       // finds the calls that are making offers
  Calls& calls_;
};

}  // namespace sluice::agentlib
