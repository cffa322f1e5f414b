// Decides whether a call waits, tries again or fails when its message does not get through: after
// a refusal, a router's notice, or a restart of either agent. A message is sent to another process
// only if it certainly has not run, or is repeatable. Has no clock; one thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/caller/calls.hpp"

namespace sluice::agentlib {

class CallRecovery {
 public:
  CallRecovery(PeerTransport& transport, const CallErrors& errors, OfferSender& offers,
               Calls& calls)
      : transport_(transport), errors_(errors), offers_(offers), calls_(calls) {}

  // Handles the peer's refusal of a message or chunk. Returns false if it belongs to no open call.
  bool take_refusal(Peer& peer, const Outgoing& message, const Frame& frame, std::uint64_t now_ns);

  // These handle a router's notice about an undelivered datagram, whose envelope is `about`. It was
  // an offer to a capability, an offer to a named agent, or a fragment.
  void take_capability_notice(const Envelope& about, NoticeReason reason, std::uint64_t now_ns);
  void take_offer_notice(const Envelope& about, NoticeReason reason, std::uint64_t now_ns);
  void take_piece_notice(Peer& peer, const Outgoing& message, NoticeReason reason,
                         std::uint64_t now_ns);

  // Fails all calls to a program that does not use this library, and so acknowledges nothing.
  void fail_unsupported(Peer& peer, std::uint64_t now_ns);
  // Fails the streamed request whose chunks the transport has given up.
  void fail_upload(Peer& peer, std::uint64_t transfer, std::uint64_t now_ns);

  // Retries or fails the calls to a peer after a restart on either side. `first_new` is the first
  // packet that the new process has received, and `why` is the error text.
  void take_restart(Peer& peer, std::uint32_t first_new, const char* why, std::uint64_t now_ns);
  // Retries or fails the calls that take_restart() has left waiting for proof of non-delivery.
  void end_uncertain(Peer& peer, const char* why, std::uint64_t now_ns);
  // Fails all calls to all replicas, which would run twice after this agent's restart.
  void fail_fan_outs(const char* why, std::uint64_t now_ns);

 private:
  void take_busy(Call& call, Peer& peer, const Frame& frame, std::uint64_t now_ns);
  // Makes a refused one-way call wait for the successor that the peer has announced.
  void hold_for_successor(Peer& peer, const Call& refused, std::uint64_t now_ns);
  void note_undelivered(Call& call, NoticeReason reason, std::uint64_t now_ns);

  PeerTransport& transport_;
  const CallErrors& errors_;
  OfferSender& offers_;
  Calls& calls_;
};

}  // namespace sluice::agentlib
